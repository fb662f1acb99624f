//! Forecasts the jobs of a fix, and adds the steps that prevent its losses.

use super::{Session, Swarm};
use crate::FixContext;
use crate::decision::Assessment;
use crate::error::{FixError, Result};
use crate::job::Job;
use crate::work::Work;
use swarm_checks::forecast::Prevention;
use swarm_facts::Snapshot;

/// A step that prevents one loss may cause another, such as a label that opens a node to a database.
const MAX_ROUNDS: usize = 3;

impl Assessment {
    pub(crate) fn of_jobs(jobs: &[Job], facts: &Snapshot) -> Self {
        Self::new(jobs.iter().map(|job| (&job.node, &job.preview)), facts)
    }
}

impl Session<'_> {
    /// Measures all that a forecast needs, on each node of this run.
    pub(crate) async fn survey(&self, context: &FixContext<'_>) -> Result<Snapshot> {
        if !self.run.fleet.all_nodes {
            return Ok(self
                .interrupts
                .unless_caught(context.system.survey())
                .await?);
        }

        let gathered = self
            .interrupts
            .unless_caught(Box::pin(swarm_examine::gather(&self.run)))
            .await?;
        let members = gathered
            .map_err(|error| FixError::Failed(error.to_string()))?
            .members;
        let mut snapshots: Vec<Snapshot> =
            members.into_iter().map(|member| member.snapshot).collect();
        let hosts = snapshots
            .iter_mut()
            .flat_map(|snapshot| std::mem::take(&mut snapshot.hosts))
            .collect();

        let of_manager = snapshots.into_iter().min_by_key(|snapshot| {
            (
                snapshot.nodes.peek().is_none(),
                snapshot.tasks.peek().is_none(),
            )
        });
        Ok(Snapshot {
            hosts,
            ..of_manager.unwrap_or_else(|| Snapshot::empty(context.system.now()))
        })
    }

    /// Plans the jobs, and adds to them until the forecast knows no further prevention. Returns the facts that it rests on.
    pub(crate) async fn prepare_safely(
        &self,
        jobs: &mut Vec<Job>,
        swarm: &Swarm,
        context: &FixContext<'_>,
    ) -> Result<Snapshot> {
        self.prepare_all(jobs, context).await?;
        let facts = self.survey(context).await?;

        for _ in 0..MAX_ROUNDS {
            let mut has_added = false;
            for loss in &Assessment::of_jobs(jobs, &facts).forecast().losses {
                has_added |= match &loss.prevention {
                    Some(Prevention::Unlock) => self.add_unlock_key(&loss.object, jobs).await?,
                    Some(Prevention::Pin(pin)) => add_once(
                        work_for(Some(&pin.service), jobs, swarm).map(|work| &mut work.pins),
                        pin,
                    ),
                    Some(Prevention::Repair(repair)) => add_once(
                        work_for(None, jobs, swarm).map(|work| &mut work.repairs),
                        repair,
                    ),
                    None => false,
                };
            }
            if !has_added {
                break;
            }
            self.prepare_all(jobs, context).await?;
        }
        Ok(facts)
    }

    async fn prepare_all(&self, jobs: &mut [Job], context: &FixContext<'_>) -> Result<()> {
        for job in jobs {
            Box::pin(job.prepare(self, context)).await?;
        }
        Ok(())
    }

    /// Gives the key to the jobs of a manager. Returns whether the user has one.
    async fn add_unlock_key(&self, manager: &str, jobs: &mut [Job]) -> Result<bool> {
        let Some(key) = self.key_for_restart(manager).await? else {
            return Ok(false);
        };
        for job in jobs.iter_mut().filter(|job| job.node.as_str() == manager) {
            job.work.unlock_key = Some(key.0.clone());
        }
        Ok(true)
    }
}

/// The work that updates this service anyway, or else that of a manager before all other jobs.
fn work_for<'j>(
    service: Option<&str>,
    jobs: &'j mut Vec<Job>,
    swarm: &Swarm,
) -> Option<&'j mut Work> {
    let updating = jobs.iter().position(|job| {
        job.preview
            .updated_services()
            .any(|name| Some(name) == service)
    });
    if updating.is_none() && !jobs.first()?.work.is_safeguard {
        let manager = swarm.manager()?.clone();
        jobs.insert(
            0,
            Job::new(
                manager,
                Work {
                    is_safeguard: true,
                    ..Work::default()
                },
            ),
        );
    }
    Some(&mut jobs[updating.unwrap_or(0)].work)
}

/// Returns whether the list has grown.
fn add_once<T: Clone + PartialEq>(list: Option<&mut Vec<T>>, item: &T) -> bool {
    let Some(list) = list.filter(|list| !list.contains(item)) else {
        return false;
    };
    list.push(item.clone());
    true
}
