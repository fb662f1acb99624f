//! Moves the only manager to another address, and lets its workers follow. A later run resumes that.

use super::{Expected, Session, Swarm};
use crate::backup::{agree, relocate};
use crate::comparison::Comparison;
use crate::consent::confirmed;
use crate::decision::{Assessment, Terms};
use crate::error::Result;
use crate::job::Job;
use crate::journal::{self, Outcome};
use crate::ops::{items, text};
use crate::work::Work;
use crate::{Ended, FixContext, Level, show};
use swarm_checks::forecast::{Impact, LossKind};
use swarm_diagnosis::why::State;
use swarm_examine::fleet::Reach;
use swarm_facts::Timestamp;
use swarm_facts::swarm::{Node, NodeState};
use swarm_model::remedy::Relocation;
use swarm_terminal::MessageKind;
use swarm_terminal::error::ExpectedError;
use swarm_terminal::exit::ExitCode;

/// The check whose remedy a move is, and which `--confirm` names for the rest of it.
const STALE_ADDRESS: &str = "swarm/stale-advertise-addr";

impl Session<'_> {
    /// Forecasts the move, and makes it once that is decided.
    pub(super) async fn move_swarm(
        &mut self,
        relocation: &Relocation,
        check: &str,
        swarm: &Swarm,
        context: &FixContext<'_>,
    ) -> Expected<Comparison> {
        let work = Work {
            further_impacts: vec![Impact::RestartEngine, Impact::Move],
            ..Work::default()
        };
        let mut jobs = vec![Job::new((context.here.clone(), Reach::Here), work)];
        let facts = self.prepare_safely(&mut jobs, swarm, context).await?;
        let assessment = Assessment::of_jobs(&jobs, &facts);

        let addr = relocation.new;
        let time = context.system.now().strftime("%Y%m%dT%H%M%SZ");
        let backup = self
            .fixing
            .receipts
            .state_dir
            .join(format!("before-move-{time}.tar.zst"));
        self.console
            .say(MessageKind::Plain, &format!("Move the swarm to {addr}:"));
        show::forecast(self.console, assessment.forecast());
        self.console.lines(&[
            format!("back it up to {}", backup.display()),
            "stop dockerd, and all tasks on this node with it".to_owned(),
            format!("restore the backup at {addr}. Each worker then has to leave and join again"),
        ]);
        self.show_safeguards(&jobs);
        if self.fixing.dry_run {
            self.console.say(MessageKind::Plain, "Nothing was changed.");
            return Ok(Comparison::default());
        }

        if assessment
            .forecast()
            .losses
            .iter()
            .any(|loss| loss.kind == LossKind::Locked)
        {
            return Err(ExpectedError::refused(
                "the swarm was not moved: with autolock, only the unlock key opens its backup"
                    .into(),
            ));
        }
        let terms = Terms::new(self.permission, Level::Destructive, check, context);
        let clearance = agree(
            assessment,
            &terms,
            "--yes with --confirm confirms it",
            context,
            self.console,
        )
        .await?;
        let facts = self.survey(context).await?;
        let clearance = clearance.renew(Assessment::of_jobs(&jobs, &facts))?;
        let comparison = Comparison::new(&jobs, facts, clearance.accepted());

        for mut job in jobs {
            if job.work.is_safeguard {
                self.apply_for_good(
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
                drop(self.state.take());
                Box::pin(relocate(
                    relocation,
                    &cleared,
                    backup.clone(),
                    &self.run.source,
                    self.fixing,
                    context,
                    self.console,
                ))
                .await?;
            }
        }
        Ok(comparison)
    }

    /// The check of a move that has left workers behind, if this run may go on with it.
    pub(super) async fn unfinished_move(
        &self,
        swarm: &Swarm,
        context: &FixContext<'_>,
    ) -> Result<Option<&'static str>> {
        if swarm.here().is_none() || self.workers_left_behind(swarm, context).await?.is_empty() {
            return Ok(None);
        }

        let is_asked_for = self.fixing.advertise_addr.is_some();
        let addr = text(&context.get("/info").await?["Swarm"]["NodeAddr"]).to_owned();
        self.console.say(
            MessageKind::Bad,
            "This manager has moved, and some workers know only its old address.",
        );
        if is_asked_for {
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
        let records = journal::records(self.worker(context)?.receipts, context.system)?;
        let kept = records
            .into_iter()
            .filter_map(|(_, record)| record.ok())
            .filter(|record| record.outcome != Some(Outcome::RolledBack));
        let moves = kept.filter(|record| record.steps.iter().any(|step| step.operation.is_move()));
        let Some(moved_at) = moves.map(|record| record.begun.at).max() else {
            return Ok(Vec::new());
        };

        let entries = context.get("/nodes").await.unwrap_or_default();
        let older = items(&entries).filter(|entry| {
            text(&entry["CreatedAt"])
                .parse()
                .is_ok_and(|created: Timestamp| created < moved_at)
        });
        let older: Vec<&str> = older.map(|entry| text(&entry["ID"])).collect();

        let absent = swarm
            .snapshot
            .nodes
            .items()
            .iter()
            .filter(|node| !node.wants_manager && node.state != NodeState::Ready);
        Ok(absent
            .filter(|node| older.contains(&node.id.as_str()))
            .cloned()
            .collect())
    }

    /// Lets the workers join again over ssh, and gives the verdict on the move.
    pub(super) async fn finish_move(
        &mut self,
        check: &str,
        comparison: Comparison,
        context: &FixContext<'_>,
    ) -> Expected<Ended> {
        let mut swarm = self.examine().await?;
        swarm.snapshot = self.survey(context).await?;
        let workers = self.workers_left_behind(&swarm, context).await?;

        let question = "Log in to the workers over ssh, and let them join the manager";
        let is_agreed = if self.permission.yes || workers.is_empty() {
            self.run.fleet.all_nodes
        } else {
            confirmed(
                self.console,
                &self.interrupts,
                question,
                &context.here,
                None,
            )
            .await?
        };
        if is_agreed && !self.run.fleet.all_nodes {
            self.reach_out(&mut swarm).await;
        }

        let mut comparisons = vec![comparison];
        let mut lines = Vec::new();
        let mut has_failed = false;
        for worker in &workers {
            let name = &worker.name;
            context.ensure_not_interrupted().await?;
            if is_agreed && !has_failed && swarm.find(&name.into()).is_some() {
                match Box::pin(self.rejoin(worker, check, &swarm, context)).await {
                    Ok(comparison) => {
                        comparisons.push(comparison);
                        continue;
                    }
                    Err(why) => self.console.say(
                        MessageKind::Bad,
                        &format!("Failed on {name}: {why}. No further node is changed."),
                    ),
                }
                has_failed = true;
            }
            lines.push(format!(
                "Left: {name} has to join again. Once ssh reaches it, the same command goes on with that; with --yes it needs --all-nodes."
            ));
        }

        let diagnosis = if lines.is_empty() {
            self.after_start(context).await?
        } else {
            self.examine().await?
        }
        .diagnosis;
        let nodes = Vec::from_iter(
            swarm
                .places
                .iter()
                .map(|place| Job::new(place.clone(), Work::default())),
        );
        let mut vanished = None;
        for comparison in &mut comparisons {
            vanished = vanished.or(self.find_vanished(comparison, &nodes, context).await?);
        }
        let all_works = diagnosis.is_settled()
            && diagnosis
                .vitals
                .iter()
                .all(|vital| vital.state() != State::Broken);

        let exit = (has_failed || vanished.is_some()).then_some(ExitCode::Refused);
        lines.insert(0, verdict(vanished, lines.is_empty(), all_works));
        Ok(Ended {
            exit,
            diagnosis: Some(diagnosis),
            summary: lines.join("\n"),
            ..Ended::default()
        })
    }
}

fn verdict(vanished: Option<String>, have_all_joined: bool, all_works: bool) -> String {
    match vanished {
        Some(what) => format!("Failed: the swarm has moved, but {what}."),
        None if !have_all_joined => "The swarm has moved.".into(),
        None if all_works => "Fixed: the swarm has moved, and each worker has joined it again.".into(),
        None => "Not confirmed: the swarm has moved with its workers, but the report above does not show that all works.".into(),
    }
}
