//! One run of `--fix`: it goes through the root causes, and applies each plan that the user accepts.

mod dialogue;
mod recheck;
mod tally;

use crate::backup::relocate;
use crate::consent::Permission;
use crate::conversation::{Conversation, Nodes, Turn};
use crate::error::{FixError, Result};
use crate::journal::{Outcome, Record};
use crate::lock::State;
use crate::ops::{Operation, Planned, show_aftermath};
use crate::plan::note_open_steps;
use crate::sequence::{self, Attempt, Purpose, Sequence};
use crate::system::real::RealSystem;
use crate::unsettled::OutOfSight;
use crate::{Ended, FixContext, Interrupts, Level, Plan, script, show};
use dialogue::Decision;
use std::collections::BTreeSet;
use std::path::{Path, PathBuf};
use std::time::Duration;
use swarm_diagnosis::judge::Diagnosis;
use swarm_diagnosis::policy::Policy;
use swarm_examine::fleet::Reach;
use swarm_facts::NodeName;
use swarm_model::remedies::rejoin::promote_again;
use swarm_model::remedy::Relocation;
use swarm_model::{Severity, Step};
use swarm_options::{Fixing, Run};
use swarm_terminal::error::ExpectedError;
use swarm_terminal::exit::ExitCode;
use swarm_terminal::{Console, MessageKind};

pub(super) use dialogue::confirmed;
pub(super) use tally::Tally;

/// How long the effects of a fix on other checks may take to settle.
const SETTLE_TIMEOUT: Duration = Duration::from_secs(15);

const MOVED: &str =
    "The swarm has moved. Let each worker join again first, with the commands above this report.";

/// One run of `--fix`.
pub(super) struct Session<'a> {
    pub(super) run: &'a Run,
    pub(super) fixing: &'a Fixing,
    pub(super) permission: Permission<'a>,
    pub(super) only: Option<&'a str>,
    pub(super) policy: &'a Policy,
    pub(super) console: &'a Console,
    pub(super) interrupts: Interrupts,
    /// The real path of `--stack`.
    pub(super) stack_file: Option<PathBuf>,
}

type Expected<T> = std::result::Result<T, ExpectedError>;

impl Session<'_> {
    pub(super) async fn run(&self, system: &RealSystem, plans_only: bool) -> Expected<Ended> {
        let (mut snapshot, mut diagnosis) = self.examine().await?;
        let here = snapshot.hosts.first().map(|host| host.name.clone()).unwrap_or_default();
        let mut context = FixContext::new(system, here, self.interrupts.clone()).await;
        context.cluster = diagnosis.header.cluster_id.clone();
        context.manager = self.fixing.manager.clone();
        context.lost = self.fixing.lost.clone();
        context.compare = self.fixing.compare.clone();
        context.advertise = self.fixing.advertise_addr.clone();
        if let Some((check, relocation)) = self.requested_move(&diagnosis, &context.here) {
            let consent = self.permission.consent(
                Level::Destructive,
                check,
                &context.here,
                context.cluster.as_deref(),
                "--fix=",
            );
            relocate(relocation, consent, &self.run.source, self.fixing, &context, self.console).await?;
            let summary = if plans_only { String::new() } else { MOVED.to_owned() };
            return Ok(Ended { diagnosis: Some(self.examine().await?.1), summary, exit: None });
        }
        if plans_only {
            self.show(&diagnosis, &context).await?;
            return Ok(Ended { diagnosis: Some(diagnosis), summary: String::new(), exit: None });
        }
        let state = State::lock(&self.fixing.receipts.state_dir)?;
        let mut tally = Tally::default();
        if self.recover(&state.receipts, &context, &mut tally).await? {
            // What was rolled back may have been the membership.
            (snapshot, diagnosis) = self.examine().await?;
            context.renew(&diagnosis).await;
        }
        let has_work = |plan: &Plan| self.wanted(plan) && !plan.here.is_empty();
        if !diagnosis.is_settled() && !Plan::all(&diagnosis, &context.here).iter().any(has_work) {
            self.console
                .say(MessageKind::Plain, "The swarm is still starting. Waiting to see what stays broken...");
            (snapshot, diagnosis) = self.after_start(&context).await?;
            context.renew(&diagnosis).await;
        }
        let familiar: BTreeSet<_> = Plan::all(&diagnosis, &context.here).iter().map(Plan::key).collect();
        tally.earlier = diagnosis.findings.iter().map(|cause| cause.finding.clone()).collect();
        while let Some(plan) = self.next(&diagnosis, &context, &tally) {
            tally.tried.insert(plan.key());
            let reach = [(context.here.clone(), Reach::Here)];
            let nodes = Nodes {
                reach: &reach,
                context: &context,
                console: self.console,
                state_dir: &self.fixing.receipts.state_dir,
                state: Some(&state),
            };
            let conversation = Conversation {
                session: self,
                nodes: &nodes,
                snapshot: &snapshot,
                diagnosis: &diagnosis,
                finding: &plan.finding,
            };
            let turn = if self.fixing.agreed.is_none() && conversation.is_due() {
                Box::pin(conversation.hold(&mut tally)).await?
            } else {
                match self.ask(plan, &tally, &mut context).await? {
                    Decision::Apply(plan, planned) => {
                        self.apply(&plan, planned, &state.receipts, &context, &mut tally).await?;
                        Turn::Tried
                    }
                    Decision::Skip => Turn::Left,
                    Decision::Quit => Turn::Quit,
                }
            };
            match turn {
                Turn::Tried => {
                    (snapshot, diagnosis) = self.settled(&familiar, &tally, &context).await?;
                    context.renew(&diagnosis).await;
                }
                Turn::Left => {}
                Turn::Quit => break,
            }
        }
        if self.fixing.agreed.is_some() && tally.applied.is_empty() && tally.failed == 0 {
            return Err(FixError::Changed { what: "the object of this fix".into() }.into());
        }
        Ok(self.ended(diagnosis, &context, &tally).await)
    }

    /// The move of the swarm that `--advertise-addr` asks for, with the check that offers it.
    fn requested_move<'d>(
        &self,
        diagnosis: &'d Diagnosis,
        here: &NodeName,
    ) -> Option<(&'d str, &'d Relocation)> {
        let addr = self.fixing.advertise_addr.as_ref().filter(|_| self.fixing.emit_script.is_none())?;
        diagnosis.all_findings().find_map(|finding| {
            let offer = finding.remedy.as_ref()?.relocation.as_ref()?;
            let is_wanted = self.only.is_none_or(|only| finding.check == only);
            (is_wanted && offer.manager == *here && addr.parse() == Ok(offer.new))
                .then_some((&*finding.check, offer))
        })
    }

    /// The last line, and the exit code where a fix failed.
    async fn ended(&self, mut diagnosis: Diagnosis, context: &FixContext<'_>, tally: &Tally) -> Ended {
        let problems = diagnosis.findings.iter().filter(|cause| cause.severity() > Severity::Info);
        let mut plans: Vec<Plan> = problems.map(|cause| Plan::of(&cause.finding, &context.here)).collect();
        plans.retain(|plan| self.wanted(plan));
        let reason = |plan: &Plan| {
            format!(
                "Left: {} ({}): {}.\n",
                plan.finding.subject,
                plan.finding.check,
                plan.why_left(&context.here, self.permission.yes)
            )
        };
        let mut reasons: String = plans.iter().map(reason).collect();
        let out_of_sight = if tally.engine_cycled.is_some() {
            OutOfSight::now(context).await
        } else {
            OutOfSight::default()
        };
        let unsettled = out_of_sight.note(&tally.earlier, &mut diagnosis);
        reasons.extend(unsettled.iter().flat_map(|line| [line.as_str(), "\n"]));
        let left = plans.len() + unsettled.len() + note_open_steps(&tally.applied, &mut diagnosis);
        let undo = tally
            .undoable
            .as_ref()
            .map(|id| format!("\nUndo: {}", self.fixing.receipts.undo_command(id)))
            .unwrap_or_default();
        Ended {
            diagnosis: Some(diagnosis),
            summary: format!("{reasons}{}{undo}", tally.summary(left)),
            // A fix that failed must not look like a finding that was left alone.
            exit: (tally.failed > 0).then_some(ExitCode::Refused),
        }
    }

    /// Prints all plans, or writes them as a script. Nothing else is touched.
    async fn show(&self, diagnosis: &Diagnosis, context: &FixContext<'_>) -> Expected<()> {
        let plans: Vec<_> =
            Plan::all(diagnosis, &context.here).into_iter().filter(|plan| self.wanted(plan)).collect();
        if let Some(path) = &self.fixing.emit_script {
            let allowed = self.permission.level.unwrap_or(Level::Safe);
            let text = script(&plans, allowed, &diagnosis.header.taken.to_string());
            return std::fs::write(path, text).map_err(|error| ExpectedError::file("write", path, &error));
        }
        for (number, plan) in plans.iter().enumerate() {
            // Only file changes are prepared: the others ask programs, and a dry run starts none.
            let of_files = |step: &&Step| matches!(step, Step::EditJson { .. } | Step::RepairJson { .. });
            let steps: Vec<Step> = plan.here.iter().filter(of_files).cloned().collect();
            let (diff, why) = match Planned::new(&steps, context).await {
                Ok(planned) => (planned.diff(2), None),
                Err(why) => (Vec::new(), Some(why)),
            };
            show::plan(self.console, plan, number + 1, &[], &diff);
            why.iter().for_each(|why| {
                self.console.say(MessageKind::Bad, &format!("This fix would be refused: {why}"))
            });
        }
        if plans.is_empty() {
            self.console.say(MessageKind::Good, "There is nothing to fix.");
        } else {
            self.console.say(MessageKind::Plain, "Nothing was changed.");
        }
        Ok(())
    }

    fn wanted(&self, plan: &Plan) -> bool {
        self.only.is_none_or(|only| plan.finding.check == only)
    }

    /// The next plan that has not been answered yet.
    fn next(&self, diagnosis: &Diagnosis, context: &FixContext<'_>, tally: &Tally) -> Option<Plan> {
        let mut plans = Plan::all(diagnosis, &context.here).into_iter();
        plans.find(|plan| self.wanted(plan) && !tally.tried.contains(&plan.key()))
    }

    /// The operations of a plan, once all that they need is known to be there.
    async fn prepare(&self, plan: &Plan, context: &FixContext<'_>) -> Result<Planned> {
        let planned = sequence::prepare(&plan.here, &self.fixing.receipts.state_dir, context).await?;
        // A fix that edits the engine's configuration has dockerd validate it.
        if planned.operations.iter().any(Operation::cycles_engine) && planned.files().next().is_none() {
            self.ensure_engine_would_start(plan, context).await?;
        }
        Ok(planned)
    }

    /// Applies a plan, with its own check as the verification. What earlier fixes resolved has to stay away as well.
    async fn apply(
        &self,
        plan: &Plan,
        planned: Planned,
        receipts: &Path,
        context: &FixContext<'_>,
        tally: &mut Tally,
    ) -> Expected<()> {
        let (check, subject) = &plan.key();
        let title = plan.finding.remedy.as_ref().map_or("", |remedy| &remedy.title);
        let purpose = Purpose { check, subject, title, is_shared: plan.is_shared() };
        let verify = async |planned: &Planned| {
            let limit = planned.operations.iter().map(Operation::settles_within).max().unwrap_or_default();
            Ok(self
                .verify(&plan.key(), &BTreeSet::new(), &tally.resolved, self.policy, limit, context)
                .await?
                .0)
        };
        let mut sequence = Sequence::new(context, receipts, self.console);
        let Attempt { outcome, record, error } = sequence.apply(&purpose, planned, verify).await?;
        tally.engine_cycled = sequence.engine_cycled.or(tally.engine_cycled);

        match (error, outcome) {
            (None, Some(outcome)) => {
                self.report(with_lost_role(plan, context).await, outcome, &record, &context.here, tally);
                show_aftermath(&record, receipts, context, self.console).await;
            }
            (Some(FixError::Interrupted(signal)), _) => {
                let state = match outcome {
                    Some(outcome) => {
                        format!("is {}; run the same command again to continue", outcome.as_str())
                    }
                    None => "was applied and cannot be rolled back; run swarm-doctor run --fix to check it"
                        .to_owned(),
                };
                let what = format!("interrupted by {signal}. {} {state}", record.id);
                return Err(ExpectedError::interrupted(&what, signal.exit_code()));
            }
            _ => tally.failed += 1,
        }
        Ok(())
    }

    fn report(&self, mut plan: Plan, outcome: Outcome, record: &Record, here: &NodeName, tally: &mut Tally) {
        let id = &record.id;
        let undo = if record.may_be_irreversible() {
            format!("It cannot be undone (receipt {id}).")
        } else if record.needs_no_undo() {
            format!("Nothing to undo (receipt {id}).")
        } else {
            tally.undoable = Some(id.clone());
            format!("Undo: {}", self.fixing.receipts.undo_command(id))
        };
        let expiries = &record.begun.shown.expiries;
        let result = match outcome {
            Outcome::DoneHere => "Done on this node. The other nodes still need their steps.".to_owned(),
            _ => show::result(&plan, expiries),
        };
        self.console.say(MessageKind::Good, &format!("{result} {undo}"));
        show::to_make_it_last(self.console, expiries);
        tally.note_expiries(&mut plan, expiries, &here.into());
        if outcome == Outcome::Fixed { tally.note_fixed(plan) } else { tally.applied.push(plan) }
    }

    /// Closes what earlier fixes left open, and returns whether there was anything.
    async fn recover(&self, receipts: &Path, context: &FixContext<'_>, tally: &mut Tally) -> Expected<bool> {
        let verify = async |record: &Record| {
            // The check of that fix runs, whichever checks are selected now.
            let policy = self.policy.clone().for_one();
            let key = (record.begun.check.clone(), record.begun.subject.clone());
            Ok(self
                .verify(&key, &BTreeSet::new(), &BTreeSet::new(), &policy, SETTLE_TIMEOUT, context)
                .await?
                .0)
        };
        let mut sequence = Sequence::new(context, receipts, self.console);
        let outcomes = sequence.resume(verify).await?;
        tally.engine_cycled = sequence.engine_cycled;
        Ok(!outcomes.is_empty())
    }
}

/// The plan with a promotion left to do, if a manager was given the token of a worker.
async fn with_lost_role(plan: &Plan, context: &FixContext<'_>) -> Plan {
    let mut plan = plan.clone();
    if plan.here.iter().any(|step| matches!(step, Step::Join { manager: true, .. }))
        && let Ok(info) = context.get("/info").await
        && info["Swarm"]["ControlAvailable"] == false
        && let Some(id) = info["Swarm"]["NodeID"].as_str()
    {
        plan.rest.push(promote_again(&context.here, id));
    }
    plan
}
