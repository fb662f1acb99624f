//! Moves the only manager to another address, and lets its workers join again. A later run resumes an unfinished move.
//!
//! 1. `propose_move` gets the consent. `move_swarm` applies the safeguards, which pin services to the nodes with their data. It then backs the swarm up, and
//!    restores it at the new address.
//! 2. `finish_move` lets each worker leave and join again over ssh, and stops at the first failure.
//! 3. `judge_move` checks that nothing was lost on the way.

use super::{Job, Move, ReachableNode, Session, Swarm};
use crate::api::{items, text};
use crate::backup::agree;
use crate::comparison::StateBeforeFix;
use crate::context::FixContext;
use crate::decision::{Approval, Assessment, ConsentTerms, PlanForecast, Purpose};
use crate::error::{Expected, FixError, Result};
use crate::fix_result::FixResult;
use crate::journal::{self, Outcome};
use crate::node_changes::NodeChanges;
use crate::permission::{ask_at_terminal, ask_yes_or_no};
use crate::show;
use crate::waiting::PollTimer;
use serde_json::Value;
use std::net::IpAddr;
use std::path::{Path, PathBuf};
use swarm_diagnosis::judge::Diagnosis;
use swarm_diagnosis::why::State;
use swarm_examine::fleet::Reach;
use swarm_facts::swarm::{Node, NodeState};
use swarm_facts::{NodeName, Snapshot, Timestamp};
use swarm_forecast::{Impact, LossKind};
use swarm_model::phrase::join_names;
use swarm_model::remedy::Relocation;
use swarm_model::tasks::local_data::rejoined_entry;
use swarm_model::{CheckContext, Effect, Step};
use swarm_options::Receipts;
use swarm_terminal::MessageKind;
use swarm_terminal::exit::ExitCode;

/// The check whose remedy is a move. `--confirm` also names it to resume a move.
const STALE_ADDRESS: &str = "swarm/stale-advertise-addr";
/// How a script agrees to a move.
pub(super) const SCRIPT_HINT: &str = "--yes with --confirm confirms it";

/// The result of letting the workers join again.
#[derive(Default)]
struct Rejoined {
    /// One comparison for each worker that has joined.
    comparisons: Vec<StateBeforeFix>,
    /// One line for each worker that has not.
    still_to_join: Vec<String>,
    has_failed: bool,
}

/// A manager that is at its new address, while its workers are not yet back.
pub(crate) struct MovedManager {
    check: String,
    place: ReachableNode,
    old_addr: Option<IpAddr>,
    /// The workers that have to join again. `None` for all that are absent.
    workers: Option<Vec<Node>>,
    comparison: StateBeforeFix,
}

/// A move that the user has agreed to.
pub(crate) struct AgreedMove {
    offer: Move,
    jobs: Vec<Job>,
    /// The facts on which the consent rests.
    facts: Snapshot,
    clearance: Approval,
    backup: PathBuf,
}

impl Session<'_> {
    /// Shows the move with its forecast, and gets the consent. `None` in a dry run.
    pub(crate) async fn propose_move(
        &self,
        offer: Move,
        swarm: &Swarm,
        context: &FixContext<'_>,
    ) -> Result<Option<AgreedMove>> {
        loop {
            let Some(mut agreed) = self.show_and_ask(offer.clone(), swarm, context).await? else {
                return Ok(None);
            };
            // With `--yes` there was no wait for an answer, so the forecast is still fresh.
            if self.permission.yes {
                return Ok(Some(agreed));
            }

            agreed.facts = self.survey(context).await?;
            let later = PlanForecast::of_jobs(&agreed.jobs, &agreed.facts);
            match agreed.clearance.renew(later) {
                Ok(clearance) => {
                    return Ok(Some(AgreedMove {
                        clearance,
                        ..agreed
                    }));
                }
                Err(why) => show::outdated(self.console, &why),
            }
        }
    }

    async fn show_and_ask(
        &self,
        offer: Move,
        swarm: &Swarm,
        context: &FixContext<'_>,
    ) -> Result<Option<AgreedMove>> {
        // This job has no operations. It only makes the forecast include what `relocate` does below.
        let work = NodeChanges {
            further_impacts: vec![Impact::RestartEngine, Impact::Move],
            ..NodeChanges::default()
        };
        let mut jobs = vec![Job::new(offer.manager.clone(), work)];
        let facts = self
            .prepare_with_safeguards(&mut jobs, swarm, context)
            .await?;
        let assessment = PlanForecast::of_jobs(&jobs, &facts).assess(&Purpose::Move);

        let time = context.system.now().strftime("%Y%m%dT%H%M%SZ");
        let state_dir = match offer.manager {
            (_, Reach::Here) => &self.fix_options.receipts.state_dir,
            (_, Reach::Ssh(_)) => &Receipts::default().state_dir,
        };
        let backup = state_dir.join(format!("before-move-{time}.tar.zst"));
        self.show_move(&offer.relocation, &backup, &assessment);
        self.show_safeguards(&jobs);
        if self.fix_options.dry_run {
            self.console.say(MessageKind::Plain, "Nothing was changed.");
            return Ok(None);
        }

        let losses = &assessment.forecast().losses;
        if losses.iter().any(|loss| loss.kind == LossKind::Locked) {
            return Err(FixError::Refused(
                "the swarm was not moved: with autolock, only the unlock key opens its backup"
                    .into(),
            ));
        }

        let terms = self.terms_of_move(&offer, context);
        let clearance = agree(assessment, &terms, SCRIPT_HINT, context, self.console).await?;
        Ok(Some(AgreedMove {
            offer,
            jobs,
            facts,
            clearance,
            backup,
        }))
    }

    /// Moves the manager and its workers, and gives the verdict.
    pub(crate) async fn move_swarm(
        &mut self,
        agreed: AgreedMove,
        context: &mut FixContext<'_>,
    ) -> Expected<FixResult> {
        let AgreedMove {
            offer,
            jobs,
            facts,
            clearance,
            backup,
        } = agreed;
        let Move {
            check, relocation, ..
        } = &offer;

        let comparison = StateBeforeFix::of_jobs(&jobs, facts, clearance.accepted());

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
                // The backup and the restore take the lock themselves.
                drop(self.state_lock.take());
                self.interrupts
                    .add_duty("finish the move, or put the old state back".into());
                Box::pin(job.relocate(relocation, &backup, &clearance, self, context)).await?;
                self.interrupts.clear_duties();
            }
        }

        context.identity = context.system.identity().await;
        let moved = MovedManager {
            check: offer.check,
            place: offer.manager,
            old_addr: Some(offer.relocation.old),
            workers: None,
            comparison,
        };
        Box::pin(self.finish_move(moved, context)).await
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

    /// Reports an earlier move that has left workers behind. Returns it if this run is to resume it.
    pub(crate) async fn unfinished_move(
        &self,
        swarm: &Swarm,
        context: &FixContext<'_>,
    ) -> Result<Option<MovedManager>> {
        if swarm.here().is_none() {
            return Ok(None);
        }
        let workers = self.workers_left_behind(swarm, context).await?;
        if workers.is_empty() {
            return Ok(None);
        }
        self.console
            .say(MessageKind::Bad, &describe_unfinished_move(&workers, swarm));

        let terms = ConsentTerms::new(self.permission, STALE_ADDRESS, context);
        let assessment = PlanForecast::of_jobs(&[], &swarm.snapshot).assess(&Purpose::Move);
        let is_asked_for = self.fix_options.advertise_addr.is_some();
        if !is_asked_for && (self.permission.yes || terms.ensure_level(assessment.level()).is_err())
        {
            let addr = text(&context.get("/info").await?["Swarm"]["NodeAddr"]).to_owned();
            let hint =
                format!("To finish the move, run: swarm-doctor run --fix --advertise-addr {addr}");
            self.console.say(MessageKind::Plain, &hint);
            return Ok(None);
        }

        let ask = async |name: Option<&str>| {
            ask_at_terminal(
                "Finish the move",
                &context.here,
                name,
                SCRIPT_HINT,
                context,
                self.console,
            )
            .await
        };
        match assessment.decide(&terms, ask).await {
            Ok(_) => Ok(Some(MovedManager {
                check: STALE_ADDRESS.into(),
                place: (context.here.clone(), Reach::Here),
                old_addr: None,
                workers: Some(workers),
                comparison: StateBeforeFix::default(),
            })),
            Err(FixError::Declined) => Ok(None),
            Err(error) => Err(error),
        }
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

        let mut workers = absent_workers(swarm);
        workers.retain(|node| ids_from_before_move.contains(&node.id.as_str()));
        Ok(workers)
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
        moved: MovedManager,
        context: &mut FixContext<'_>,
    ) -> Expected<FixResult> {
        let (check, manager) = (&moved.check, &moved.place);
        let mut swarm = self.examine().await?;
        let lost = swarm.nodes_in_lost_subnet(&manager.0, moved.old_addr);
        swarm.snapshot = self.survey(context).await?;
        let workers = moved.workers.unwrap_or_else(|| absent_workers(&swarm));

        let needs_login = workers.iter().any(|worker| !has_rejoined(worker, &swarm));
        let may_log_in = needs_login && self.may_log_in(&manager.0).await?;
        if may_log_in && (self.locate(lost, &swarm).await? || !self.run_options.fleet.all_nodes) {
            self.extend_to_all_nodes(&mut swarm).await;
        }

        let mut rejoined = Rejoined::default();
        for worker in &workers {
            context.ensure_not_interrupted().await?;
            let is_reachable = may_log_in && swarm.find(&(&worker.name).into()).is_some();
            // After one failure, no further worker is changed.
            if (is_reachable || has_rejoined(worker, &swarm)) && !rejoined.has_failed {
                let result = Box::pin(self.rejoin(worker, manager, check, &swarm, context)).await;
                self.note_rejoin(worker, result, &mut rejoined);
            } else {
                rejoined.still_to_join.push(describe_left_worker(worker));
            }
        }

        // A manager is not sent the token, because it may first start the old swarm again.
        let nodes = swarm.snapshot.nodes.items().iter();
        let former_managers =
            Vec::from_iter(nodes.filter(|node| node.wants_manager && node.manager.is_none()));
        for Node { name, .. } in &former_managers {
            rejoined.still_to_join.push(format!(
                "Left: {name} was a manager, and has to leave and join again."
            ));
        }

        let mut ended = self
            .judge_move(moved.comparison, rejoined, &swarm, context)
            .await?;
        if let (Some(diagnosis), Some(first)) = (&mut ended.diagnosis, former_managers.first()) {
            let text =
                "switch it on and leave the old swarm, then let it join with the commands above";
            let leave = ["docker swarm leave --force".to_owned()];
            diagnosis.next_after_fix = Some(Step::manual(
                &first.name,
                Effect::ResetsMembership,
                text,
                leave,
            ));
        }
        Ok(ended)
    }

    /// Asks whether to log in to the workers, unless this run has the leave already.
    async fn may_log_in(&self, manager: &NodeName) -> Result<bool> {
        if self.permission.yes || self.run_options.fleet.all_nodes {
            return Ok(self.run_options.fleet.all_nodes);
        }

        let question = "Log in to the workers over ssh, and let them join the manager";
        let name_to_type = None;
        ask_yes_or_no(
            self.console,
            &self.interrupts,
            question,
            manager,
            name_to_type,
        )
        .await
    }

    fn note_rejoin(&self, worker: &Node, result: Result<StateBeforeFix>, rejoined: &mut Rejoined) {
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
        mut manager_comparison: StateBeforeFix,
        mut rejoined: Rejoined,
        swarm: &Swarm,
        context: &FixContext<'_>,
    ) -> Expected<FixResult> {
        // The verdict says whether all works only if each worker has joined. Only then is it worth waiting for the tasks.
        let diagnosis = if rejoined.still_to_join.is_empty() {
            let mut waiting = PollTimer::watching(context, self.console);
            self.examine_after_start(&mut waiting, context)
                .await?
                .diagnosis
        } else {
            self.examine().await?.diagnosis
        };

        // These jobs are empty. They only say which nodes to ask for their containers.
        let jobs: Vec<Job> = swarm
            .reachable_nodes
            .iter()
            .map(|place| Job::new(place.clone(), NodeChanges::default()))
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
        Ok(FixResult {
            exit,
            diagnosis: Some(diagnosis),
            summary: lines.join("\n"),
            ..FixResult::default()
        })
    }
}

fn absent_workers(swarm: &Swarm) -> Vec<Node> {
    let nodes = swarm.snapshot.nodes.items().iter();
    let absent = nodes.filter(|node| !node.wants_manager && node.state != NodeState::Ready);
    absent.cloned().collect()
}

fn has_rejoined(old: &Node, swarm: &Swarm) -> bool {
    rejoined_entry(old, &CheckContext::new(&swarm.snapshot)).is_some()
}

fn describe_unfinished_move(workers: &[Node], swarm: &Swarm) -> String {
    let absent = workers.iter().filter(|worker| !has_rejoined(worker, swarm));
    match Vec::from_iter(absent.map(|worker| &worker.name)).as_slice() {
        [] => "This manager has moved. Its workers have joined again, but their old entries are still listed.".into(),
        [name] => format!("This manager has moved, and {name} knows only its old address."),
        names => format!("This manager has moved, and {} know only its old address.", join_names(names)),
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
    if all_works && rejoined.comparisons.is_empty() {
        "Fixed: the swarm has moved.".into()
    } else if all_works {
        "Fixed: the swarm has moved, and each worker has joined it again.".into()
    } else {
        "Not confirmed: the swarm has moved with its workers, but the report above does not show that all works.".into()
    }
}
