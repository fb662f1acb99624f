//! Forecasts the jobs of a fix, and adds safeguards: steps that prevent the forecast losses.
//!
//! A safeguard is the unlock key for a manager that restarts, a pin (a constraint that keeps a task on the node with its data),
//! or another repair, such as a node label.

use super::one_update::join_service_updates;
use super::{Job, Session, Swarm};
use crate::comparison::StateBeforeFix;
use crate::context::FixContext;
use crate::decision::PlanForecast;
use crate::error::{FixError, Result};
use crate::node_changes::NodeChanges;
use swarm_facts::Snapshot;
use swarm_forecast::{Forecast, Loss, Prevention};

/// How often the forecast is repeated, because a safeguard may itself cause a loss. For example, a new node label may let
/// a database move to that node.
const MAX_ROUNDS: usize = 3;

impl PlanForecast {
    pub(crate) fn of_jobs(jobs: &[Job], facts: &Snapshot) -> Self {
        Self::new(jobs.iter().map(|job| (&job.node, &job.preview)), facts)
    }
}

impl StateBeforeFix {
    pub(crate) fn of_jobs(jobs: &[Job], before: Snapshot, accepted: &Forecast) -> Self {
        let mut comparison = Self::new(before, accepted);
        for job in jobs {
            comparison.add_plan(&job.node, &job.preview, &job.work.pins);
        }
        comparison
    }
}

impl Session<'_> {
    /// Collects the facts that a forecast needs from each node of this run.
    pub(crate) async fn survey(&self, context: &FixContext<'_>) -> Result<Snapshot> {
        if !self.run_options.fleet.all_nodes {
            return Ok(self
                .interrupts
                .unless_interrupted(context.system.survey())
                .await?);
        }

        let (inquiry, policy) = (self.inquiry(), swarm_diagnosis::policy::Policy::default());
        let record = self
            .interrupts
            .unless_interrupted(Box::pin(inquiry.record(&policy)))
            .await?;
        let members = record
            .map_err(|error| FixError::Failed(error.to_string()))?
            .members;
        let mut snapshots: Vec<Snapshot> =
            members.into_iter().map(|member| member.snapshot).collect();
        let hosts = snapshots
            .iter_mut()
            .flat_map(|snapshot| std::mem::take(&mut snapshot.hosts))
            .collect();

        // Only a manager can list nodes and tasks. Take the first snapshot that has the nodes, and preferably the tasks too.
        let most_complete = snapshots.into_iter().min_by_key(|snapshot| {
            let lacks_nodes = snapshot.nodes.peek().is_none();
            let lacks_tasks = snapshot.tasks.peek().is_none();
            (lacks_nodes, lacks_tasks)
        });
        Ok(Snapshot {
            hosts,
            ..most_complete.unwrap_or_else(|| Snapshot::empty(context.system.now()))
        })
    }

    /// Plans the jobs, and adds safeguards until the forecast suggests no more. Returns the facts behind that forecast.
    pub(crate) async fn prepare_with_safeguards(
        &self,
        jobs: &mut Vec<Job>,
        swarm: &Swarm,
        context: &FixContext<'_>,
    ) -> Result<Snapshot> {
        join_service_updates(jobs)?;
        self.prepare_all(jobs, context).await?;
        let facts = self.survey(context).await?;

        for _ in 0..MAX_ROUNDS {
            let mut has_added = false;
            for loss in &PlanForecast::of_jobs(jobs, &facts).forecast().losses {
                has_added |= self.add_safeguard(loss, jobs, swarm).await?;
            }
            if !has_added {
                break;
            }
            self.prepare_all(jobs, context).await?;
        }
        Ok(facts)
    }

    /// Adds the step that prevents a loss, and returns whether the jobs have changed.
    async fn add_safeguard(&self, loss: &Loss, jobs: &mut Vec<Job>, swarm: &Swarm) -> Result<bool> {
        match &loss.prevention {
            Some(Prevention::Unlock) => self.add_unlock_key(&loss.object, jobs).await,
            Some(Prevention::Pin(pin)) => {
                let work = work_for_pin(&pin.service, jobs, swarm);
                Ok(work.is_some_and(|work| add_once(&mut work.pins, pin)))
            }
            Some(Prevention::Change(repair)) => {
                let work = safeguard_work(jobs, swarm);
                Ok(work.is_some_and(|work| add_once(&mut work.changes, repair)))
            }
            None => Ok(false),
        }
    }

    async fn prepare_all(&self, jobs: &mut [Job], context: &FixContext<'_>) -> Result<()> {
        for job in jobs {
            Box::pin(job.prepare(self, context)).await?;
        }
        Ok(())
    }

    /// Adds the unlock key to the jobs on `manager`. Returns false if the user has given no key.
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

/// A pin goes into the job that updates its service anyway, if there is one.
fn work_for_pin<'j>(
    service: &str,
    jobs: &'j mut Vec<Job>,
    swarm: &Swarm,
) -> Option<&'j mut NodeChanges> {
    let updating = jobs
        .iter()
        .position(|job| job.preview.updated_services().any(|name| name == service));
    match updating {
        Some(index) => Some(&mut jobs[index].work),
        None => safeguard_work(jobs, swarm),
    }
}

/// The work that a manager does before all other jobs, which is added on first use. `None` if no manager can be reached.
fn safeguard_work<'j>(jobs: &'j mut Vec<Job>, swarm: &Swarm) -> Option<&'j mut NodeChanges> {
    let has_safeguard_job = jobs.first()?.work.is_safeguard;
    if !has_safeguard_job {
        let work = NodeChanges {
            is_safeguard: true,
            ..NodeChanges::default()
        };
        jobs.insert(0, Job::new(swarm.manager()?.clone(), work));
    }
    Some(&mut jobs[0].work)
}

/// Returns whether the list has grown.
fn add_once<T: Clone + PartialEq>(list: &mut Vec<T>, item: &T) -> bool {
    if list.contains(item) {
        return false;
    }
    list.push(item.clone());
    true
}
