//! Moves the only manager to another address, and lets its workers join again. A later run resumes an unfinished move.
//!
//! 1. `move_swarm` applies the safeguards, which pin services to the nodes with their data. It then backs the swarm up, and
//!    restores it at the new address.
//! 2. `finish_move` lets each worker leave and join again over ssh, and stops at the first failure.
//! 3. `judge_move` checks that nothing was lost on the way.

use super::{Job, Session, Swarm};
use crate::api::{items, text};
use crate::backup::{agree, relocate};
use crate::comparison::Comparison;
use crate::consent::ask_yes_or_no;
use crate::context::FixContext;
use crate::decision::{Assessment, Terms};
use crate::ended::Ended;
use crate::error::{Expected, Result};
use crate::journal::{self, Outcome};
use crate::show;
use crate::work::Work;
use serde_json::Value;
use std::path::Path;
use swarm_checks::forecast::{Impact, LossKind};
use swarm_diagnosis::judge::Diagnosis;
use swarm_diagnosis::why::State;
use swarm_examine::fleet::Reach;
use swarm_facts::Timestamp;
use swarm_facts::swarm::{Node, NodeState};
use swarm_model::remedy::Relocation;
use swarm_options::Level;
use swarm_terminal::MessageKind;
use swarm_terminal::error::ExpectedError;
use swarm_terminal::exit::ExitCode;

/// The check whose remedy is a move. `--confirm` also names it to resume a move.
const STALE_ADDRESS: &str = "swarm/stale-advertise-addr";

/// The result of letting the workers join again.
#[derive(Default)]
struct Rejoined {
    /// One comparison for each worker that has joined.
    comparisons: Vec<Comparison>,
    /// One line for each worker that has not.
    still_to_join: Vec<String>,
    has_failed: bool,
}

impl Session<'_> {
    /// Shows the move with its forecast, gets the consent, and moves the manager.
    pub(crate) async fn move_swarm(
        &mut self,
        relocation: &Relocation,
        check: &str,
        swarm: &Swarm,
        context: &FixContext<'_>,
    ) -> Expected<Comparison> {
        // This job has no operations. It only makes the forecast include what `relocate` does below.
        let work = Work {
            further_impacts: vec![Impact::RestartEngine, Impact::Move],
            ..Work::default()
        };
        let mut jobs = vec![Job::new((context.here.clone(), Reach::Here), work)];
        let facts = self
            .prepare_with_safeguards(&mut jobs, swarm, context)
            .await?;
        let assessment = Assessment::of_jobs(&jobs, &facts);

        let time = context.system.now().strftime("%Y%m%dT%H%M%SZ");
        let backup = self
            .fix_options
            .receipts
            .state_dir
            .join(format!("before-move-{time}.tar.zst"));
        self.show_move(relocation, &backup, &assessment);
        self.show_safeguards(&jobs);
        if self.fix_options.dry_run {
            self.console.say(MessageKind::Plain, "Nothing was changed.");
            return Ok(Comparison::default());
        }

        let losses = &assessment.forecast().losses;
        if losses.iter().any(|loss| loss.kind == LossKind::Locked) {
            return Err(ExpectedError::refused(
                "the swarm was not moved: with autolock, only the unlock key opens its backup"
                    .into(),
            ));
        }

        let terms = Terms::new(self.permission, Level::Destructive, check, context);
        let hint = "--yes with --confirm confirms it";
        let clearance = agree(assessment, &terms, hint, context, self.console).await?;

        // The swarm may have changed while the user was asked.
        let facts = self.survey(context).await?;
        let clearance = clearance.renew(Assessment::of_jobs(&jobs, &facts))?;
        let comparison = Comparison::of_jobs(&jobs, facts, clearance.accepted());

        for mut job in jobs {
            if job.work.is_safeguard {
                self.apply_and_close(
                    &mut job,
                    check,
                    "Pin services to their data",
                    &clearance,
                    context,
                )
                .await?;
            } else {
                let cleared = clearance.admit(job.planned)?;
                // The backup and the restore take the lock themselves.
                drop(self.state_lock.take());
                Box::pin(relocate(
                    relocation,
                    &cleared,
                    backup.clone(),
                    &self.run_options.source,
                    self.fix_options,
                    context,
                    self.console,
                ))
                .await?;
            }
        }
        Ok(comparison)
    }

    fn show_move(&self, relocation: &Relocation, backup: &Path, assessment: &Assessment) {
        let addr = relocation.new;
        self.console
            .say(MessageKind::Plain, &format!("Move the swarm to {addr}:"));
        show::forecast(self.console, assessment.forecast());
        self.console.lines(&[
            format!("back it up to {}", backup.display()),
            "stop dockerd, and all tasks on this node with it".to_owned(),
            format!("restore the backup at {addr}. Each worker then has to leave and join again"),
        ]);
    }

    /// Reports an earlier move that has left workers behind. If this run is to resume it, returns the ID of its check.
    pub(crate) async fn unfinished_move(
        &self,
        swarm: &Swarm,
        context: &FixContext<'_>,
    ) -> Result<Option<&'static str>> {
        let is_node_of_swarm = swarm.here().is_some();
        if !is_node_of_swarm || self.workers_left_behind(swarm, context).await?.is_empty() {
            return Ok(None);
        }

        let is_asked_for = self.fix_options.advertise_addr.is_some();
        let addr = text(&context.get("/info").await?["Swarm"]["NodeAddr"]).to_owned();
        self.console.say(
            MessageKind::Bad,
            "This manager has moved, and some workers know only its old address.",
        );
        if is_asked_for {
            // Resuming a move needs the same level as starting one.
            Terms::new(self.permission, Level::Destructive, STALE_ADDRESS, context)
                .ensure_level()?;
        } else {
            self.console.say(
                MessageKind::Plain,
                &format!(
                    "To let them join again, run: swarm-doctor run --fix --advertise-addr {addr}"
                ),
            );
        }
        Ok(is_asked_for.then_some(STALE_ADDRESS))
    }

    /// The entries of workers that are older than the last move of this manager, and have not connected since.
    async fn workers_left_behind(
        &self,
        swarm: &Swarm,
        context: &FixContext<'_>,
    ) -> Result<Vec<Node>> {
        let Some(moved_at) = self.time_of_last_move(context)? else {
            return Ok(Vec::new());
        };

        let entries = context.get("/nodes").await.unwrap_or_default();
        let ids_from_before_move: Vec<&str> = items(&entries)
            .filter(|entry| was_created_before(entry, moved_at))
            .map(|entry| text(&entry["ID"]))
            .collect();

        let absent_workers = swarm
            .snapshot
            .nodes
            .items()
            .iter()
            .filter(|node| !node.wants_manager && node.state != NodeState::Ready);
        Ok(absent_workers
            .filter(|node| ids_from_before_move.contains(&node.id.as_str()))
            .cloned()
            .collect())
    }

    fn time_of_last_move(&self, context: &FixContext<'_>) -> Result<Option<Timestamp>> {
        let records = journal::records(self.executor(context)?.receipts, context.system)?;
        Ok(records
            .into_iter()
            .filter_map(|(_, record)| record.ok())
            .filter(|record| record.outcome != Some(Outcome::RolledBack))
            .filter(|record| record.steps.iter().any(|step| step.operation.is_move()))
            .map(|record| record.begun.at)
            .max())
    }

    /// Lets the workers join again over ssh, and gives the verdict on the move.
    pub(crate) async fn finish_move(
        &mut self,
        check: &str,
        comparison: Comparison,
        context: &FixContext<'_>,
    ) -> Expected<Ended> {
        let mut swarm = self.examine().await?;
        swarm.snapshot = self.survey(context).await?;
        let workers = self.workers_left_behind(&swarm, context).await?;

        let may_log_in = self.may_log_in(&workers, context).await?;
        if may_log_in && !self.run_options.fleet.all_nodes {
            self.extend_to_all_nodes(&mut swarm).await;
        }

        let mut rejoined = Rejoined::default();
        for worker in &workers {
            context.ensure_not_interrupted().await?;
            let is_reachable = swarm.find(&(&worker.name).into()).is_some();
            // After one failure, no further worker is changed.
            if may_log_in && is_reachable && !rejoined.has_failed {
                let result = Box::pin(self.rejoin(worker, check, &swarm, context)).await;
                self.note_rejoin(worker, result, &mut rejoined);
            } else {
                rejoined.still_to_join.push(describe_left_worker(worker));
            }
        }

        self.judge_move(comparison, rejoined, &swarm, context).await
    }

    /// Asks whether to log in to the workers. With `--yes`, or without any worker, `--all-nodes` decides instead.
    async fn may_log_in(&self, workers: &[Node], context: &FixContext<'_>) -> Result<bool> {
        if self.permission.yes || workers.is_empty() {
            return Ok(self.run_options.fleet.all_nodes);
        }

        let question = "Log in to the workers over ssh, and let them join the manager";
        let name_to_type = None;
        ask_yes_or_no(
            self.console,
            &self.interrupts,
            question,
            &context.here,
            name_to_type,
        )
        .await
    }

    fn note_rejoin(&self, worker: &Node, result: Result<Comparison>, rejoined: &mut Rejoined) {
        match result {
            Ok(comparison) => rejoined.comparisons.push(comparison),
            Err(why) => {
                let name = &worker.name;
                self.console.say(
                    MessageKind::Bad,
                    &format!("Failed on {name}: {why}. No further node is changed."),
                );
                rejoined.has_failed = true;
                rejoined.still_to_join.push(describe_left_worker(worker));
            }
        }
    }

    async fn judge_move(
        &self,
        mut manager_comparison: Comparison,
        mut rejoined: Rejoined,
        swarm: &Swarm,
        context: &FixContext<'_>,
    ) -> Expected<Ended> {
        // The verdict says whether all works only if each worker has joined. Only then is it worth waiting for the tasks.
        let diagnosis = if rejoined.still_to_join.is_empty() {
            self.examine_after_start(context).await?.diagnosis
        } else {
            self.examine().await?.diagnosis
        };

        // These jobs are empty. They only say which nodes to ask for their containers.
        let jobs: Vec<Job> = swarm
            .reachable_nodes
            .iter()
            .map(|place| Job::new(place.clone(), Work::default()))
            .collect();
        let mut unexpected_loss = self
            .find_unexpected_loss(&mut manager_comparison, &jobs, context)
            .await?;
        for comparison in &mut rejoined.comparisons {
            unexpected_loss = unexpected_loss.or(self
                .find_unexpected_loss(comparison, &jobs, context)
                .await?);
        }

        let exit = (rejoined.has_failed || unexpected_loss.is_some()).then_some(ExitCode::Refused);
        let mut lines = vec![verdict(unexpected_loss, &rejoined, &diagnosis)];
        lines.extend(rejoined.still_to_join);
        Ok(Ended {
            exit,
            diagnosis: Some(diagnosis),
            summary: lines.join("\n"),
            ..Ended::default()
        })
    }
}

fn was_created_before(node: &Value, time: Timestamp) -> bool {
    text(&node["CreatedAt"])
        .parse()
        .is_ok_and(|created: Timestamp| created < time)
}

fn describe_left_worker(worker: &Node) -> String {
    let name = &worker.name;
    format!(
        "Left: {name} has to join again. Once ssh reaches it, the same command goes on with that; with --yes it needs --all-nodes."
    )
}

fn verdict(unexpected_loss: Option<String>, rejoined: &Rejoined, diagnosis: &Diagnosis) -> String {
    if let Some(loss) = unexpected_loss {
        return format!("Failed: the swarm has moved, but {loss}.");
    }
    if !rejoined.still_to_join.is_empty() {
        return "The swarm has moved.".into();
    }

    let all_works = diagnosis.is_settled()
        && diagnosis
            .vitals
            .iter()
            .all(|vital| vital.state() != State::Broken);
    if all_works {
        "Fixed: the swarm has moved, and each worker has joined it again.".into()
    } else {
        "Not confirmed: the swarm has moved with its workers, but the report above does not show that all works.".into()
    }
}
