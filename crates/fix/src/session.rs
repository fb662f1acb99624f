//! One run of `--fix`: it goes through the root causes of the examined nodes, and holds a conversation about each.

mod forced;
mod moved;
mod recheck;
mod rejoin;
mod safeguards;
mod secrets;
mod swarm;
mod tally;

use crate::consent::{Consent, Permission};
use crate::conversation::{Conversation, Turn};
use crate::error::{FixError, Result};
use crate::goal::Goal;
use crate::journal::Record;
use crate::lock::State;
use crate::ops::Planned;
use crate::plan::note_open_steps;
use crate::problem::Problem;
use crate::stack_file::Origin;
use crate::system::System;
use crate::system::real::RealSystem;
use crate::system::replay::Replay;
use crate::unsettled::OutOfSight;
use crate::work::Worker;
use crate::{Ended, FixContext, Interrupts, Level, Plan, ensure_here, script, show};
use std::cell::OnceCell;
use std::path::PathBuf;
use std::time::Duration;
use swarm_diagnosis::judge::{Cause, Diagnosis};
use swarm_diagnosis::policy::Policy;
use swarm_examine::request::{ExtraFacts, options};
use swarm_facts::NodeName;
use swarm_model::remedy::Relocation;
use swarm_model::{Finding, Severity, Step};
use swarm_options::{Fixing, Run, Via};
use swarm_terminal::error::ExpectedError;
use swarm_terminal::exit::ExitCode;
use swarm_terminal::{Console, MessageKind};

pub(crate) use forced::LOST_QUORUM;
pub(crate) use swarm::{Place, Swarm};
pub(crate) use tally::{Applied, Tally};

/// How long the effects of a fix on other checks may take to settle.
const SETTLE_TIMEOUT: Duration = Duration::from_secs(15);

/// One run of `--fix`.
pub(super) struct Session<'a> {
    /// It gains `--all-nodes` if the user agrees to follow a cause to another node.
    pub(super) run: Run,
    pub(super) fixing: &'a Fixing,
    pub(super) permission: Permission<'a>,
    pub(super) only: Option<&'a str>,
    /// `--force-new-cluster`.
    pub(super) forces_cluster: bool,
    pub(super) stage: Stage<'a>,
    pub(super) policy: &'a Policy,
    pub(super) console: &'a Console,
    pub(super) interrupts: Interrupts,
    /// Whether the user can still be asked to go to other nodes.
    pub(super) may_offer_ssh: bool,
    pub(super) stack_file: Option<StackFile>,
    /// The lock on the receipts. A host that is no node needs it only for a stack file.
    pub(super) state: OnceCell<State>,
    /// The answer to the question for the unlock key.
    pub(super) unlock_key: OnceCell<Option<swarm_collect::Secret>>,
}

/// Where a session takes place.
#[derive(Clone, Copy)]
pub(crate) enum Stage<'a> {
    /// On this host, and perhaps on others over ssh.
    Live,
    /// On a recording. Nothing is locked, written or started.
    Recorded(&'a Replay),
}

/// The file of `--stack`.
pub(super) struct StackFile {
    /// Without links.
    pub(super) path: PathBuf,
    pub(super) text: String,
    /// It is worked out before the first repair, which would make one of two equal stacks differ.
    pub(super) origin: OnceCell<Origin>,
    /// The stack that the user has named, where that was in doubt.
    pub(super) confirmed: OnceCell<String>,
}

type Expected<T> = std::result::Result<T, ExpectedError>;

impl Session<'_> {
    pub(super) async fn run(mut self, plans_only: bool) -> Expected<Ended> {
        let mut swarm = self.examine().await?;
        if self.forces_cluster {
            swarm.ask_for_new_cluster()?;
        }

        let system = match swarm.here() {
            Some(_) => RealSystem::new(options(&self.run.source, ExtraFacts::default())?),
            None => RealSystem::of_files(),
        };
        if self.run.fleet.all_nodes && swarm.here().is_some() {
            ensure_here(false, &system)?;
        }
        let here = swarm.here().cloned().unwrap_or_else(|| system.hostname());
        let mut context = self.context(&system, here, &swarm).await;
        if let Some((check, relocation)) = self.requested_move(&swarm.diagnosis, &context.here) {
            let comparison = Box::pin(self.move_swarm(relocation, check, &swarm, &context)).await?;
            if plans_only {
                return Ok(Ended {
                    diagnosis: Some(swarm.diagnosis),
                    ..Ended::default()
                });
            }
            context.renew(&swarm.diagnosis).await;
            return Box::pin(self.finish_move(check, comparison, &context)).await;
        }
        if plans_only {
            self.show(&swarm.diagnosis, &context).await?;
            return Ok(Ended {
                diagnosis: Some(swarm.diagnosis),
                ..Ended::default()
            });
        }

        let mut tally = Tally::default();
        if swarm.here().is_some() && self.recover(&context, &mut tally).await? {
            swarm = self.examine().await?;
        }
        if let Some(check) = self.unfinished_move(&swarm, &context).await? {
            return Box::pin(self.finish_move(check, Default::default(), &context)).await;
        }
        let has_work = |cause: &Cause| {
            self.wanted(&cause.finding)
                && !swarm
                    .plan(&cause.finding, Level::Destructive)
                    .here
                    .is_empty()
        };
        if !swarm.diagnosis.is_settled() && !swarm.diagnosis.findings.iter().any(has_work) {
            self.console.say(
                MessageKind::Plain,
                "The swarm is still starting. Waiting to see what stays broken...",
            );
            swarm = self.after_start(&context).await?;
        }
        self.fix_and_end(swarm, &mut context, tally).await
    }

    /// Holds the same conversations on a recording.
    pub(super) async fn replay(mut self, replay: &Replay) -> Expected<Ended> {
        let swarm = self.examine().await?;
        let here = swarm.here().cloned().unwrap_or_default();
        let mut context = self.context(replay, here, &swarm).await;
        self.fix_and_end(swarm, &mut context, Tally::default())
            .await
    }

    async fn fix_and_end(
        &mut self,
        mut swarm: Swarm,
        context: &mut FixContext<'_>,
        mut tally: Tally,
    ) -> Expected<Ended> {
        tally.earlier = swarm
            .diagnosis
            .findings
            .iter()
            .map(|cause| cause.finding.clone())
            .collect();
        let out_of_sight = self.fix_each(&mut swarm, context, &mut tally).await?;
        if self.fixing.agreed.is_some() && tally.applied.is_empty() && tally.failed() == 0 {
            return Err(FixError::Changed {
                what: "the object of this fix".into(),
            }
            .into());
        }

        // The report must not recommend the new cluster that has just been refused.
        if self.forces_cluster && !tally.refused.is_empty() {
            swarm = self.examine().await?;
        }
        Ok(self.ended(swarm, &out_of_sight, tally))
    }

    async fn context<'s>(
        &self,
        system: &'s dyn System,
        here: NodeName,
        swarm: &Swarm,
    ) -> FixContext<'s> {
        FixContext {
            cluster: swarm.diagnosis.header.cluster_id.clone(),
            manager: self.fixing.manager.clone(),
            lost: self.fixing.lost.clone(),
            compare: self.fixing.compare.clone(),
            advertise: self.fixing.advertise_addr.clone(),
            ..FixContext::new(system, here, self.interrupts.clone()).await
        }
    }

    /// Goes through the root causes. Returns what the last examination cannot vouch for.
    async fn fix_each(
        &mut self,
        swarm: &mut Swarm,
        context: &mut FixContext<'_>,
        tally: &mut Tally,
    ) -> Expected<OutOfSight> {
        context.renew(&swarm.diagnosis).await;
        while let Some(cause) = self.next(swarm, tally) {
            context.departed = swarm.departed();
            let plan = swarm.plan(&cause.finding, self.permission.limit());
            let is_local = plan.here.iter().all(|step| step.target().is(&context.here));
            if is_local
                && !matches!(
                    self.consent(plan.level(), &plan.finding.check, context),
                    Consent::Withheld(_)
                )
            {
                self.secrets(&plan, context).await;
            }
            tally.tried.insert(Problem::of(&cause.finding));
            let conversation = Conversation {
                session: self,
                context,
                swarm,
                cause,
            };
            match Box::pin(conversation.hold(plan, tally)).await? {
                Turn::Left => {}
                Turn::Quit => break,
                Turn::GoElsewhere => {
                    tally.tried.remove(&Problem::of(&cause.finding));
                    self.reach_out(swarm).await;
                }
                Turn::Tried => {
                    let mut after = self.settled(swarm, tally, context).await?;
                    if !tally.resolved().is_empty() {
                        after.forget_cured_errors(&swarm.diagnosis);
                    }
                    let lost = OutOfSight::between(&swarm.diagnosis, &after.diagnosis);
                    *swarm = after;
                    // A recording has one repair.
                    if matches!(self.stage, Stage::Recorded(_)) {
                        break;
                    }
                    context.renew(&swarm.diagnosis).await;
                    // What has gone wrong on one node is not repeated on the next.
                    let has_gone_wrong = if self.permission.yes {
                        lost.has_outage() || tally.failed() > 0
                    } else {
                        lost.has_outage() && tally.engine_cycled.is_some()
                    };
                    if swarm.uses_ssh() && has_gone_wrong {
                        self.console
                            .say(MessageKind::Bad, "No further node is changed after that.");
                        return Ok(lost);
                    }
                }
            }
        }
        let is_blind = tally.engine_cycled.is_some() && !swarm.uses_ssh();
        Ok(if is_blind {
            OutOfSight::now(context).await
        } else {
            OutOfSight::default()
        })
    }

    /// Goes on with all nodes, if ssh reaches any other.
    async fn reach_out(&mut self, swarm: &mut Swarm) {
        (
            self.may_offer_ssh,
            self.run.fleet.all_nodes,
            self.run.fleet.via,
        ) = (false, true, Via::Ssh);
        let why = match self.examine().await {
            // A host that has gone to another swarm takes no fix, but it shows that it has left.
            Ok(all) if all.uses_ssh() || all.snapshot.hosts.len() > 1 => return *swarm = all,
            Ok(_) => "`swarm-doctor run --all-nodes` says why".to_owned(),
            Err(error) => error.to_string(),
        };
        self.console.say(
            MessageKind::Bad,
            &format!("ssh reaches no other node: {why}."),
        );
        self.run.fleet.all_nodes = false;
    }

    pub(crate) fn consent(&self, level: Level, check: &str, context: &FixContext<'_>) -> Consent {
        self.permission.consent(
            level,
            check,
            &context.here,
            context.cluster.as_deref(),
            "--fix=",
        )
    }

    /// What changes this host. The first call takes the lock.
    pub(crate) fn worker<'w>(&'w self, context: &'w FixContext<'w>) -> Result<Worker<'w>> {
        let state = match self.state.get() {
            Some(state) => state,
            None => {
                let locked = State::lock(&self.fixing.receipts.state_dir)?;
                self.state.get_or_init(|| locked)
            }
        };
        Ok(Worker {
            context,

            receipts: &state.receipts,
            console: self.console,
        })
    }

    /// Plans work for this host. A dry run takes no lock, because that would create the state directory.
    pub(crate) async fn plan_here(
        &self,
        work: &crate::work::Work,
        context: &FixContext<'_>,
    ) -> Result<Planned> {
        if !self.fixing.dry_run && matches!(self.stage, Stage::Live) {
            return self.worker(context)?.plan(work).await;
        }
        let receipts = &self.fixing.receipts.state_dir.join("receipts");
        Worker {
            context,
            receipts,
            console: self.console,
        }
        .plan(work)
        .await
    }

    /// The move of the swarm that `--advertise-addr` asks for, with the check that offers it.
    fn requested_move<'d>(
        &self,
        diagnosis: &'d Diagnosis,
        here: &NodeName,
    ) -> Option<(&'d str, &'d Relocation)> {
        if self.fixing.emit_script.is_some() {
            return None;
        }
        let addr = self.fixing.advertise_addr.as_ref()?;
        diagnosis.all_findings().find_map(|finding| {
            let offer = finding.remedy.as_ref()?.relocation.as_ref()?;
            let is_wanted = self.only.is_none_or(|only| finding.check == only);
            (is_wanted && offer.manager == *here && addr.parse() == Ok(offer.new))
                .then_some((&*finding.check, offer))
        })
    }

    /// The closing lines, and the exit code where a fix failed.
    fn ended(&self, mut swarm: Swarm, out_of_sight: &OutOfSight, mut tally: Tally) -> Ended {
        tally.judge_again(&swarm);
        let mut lines = tally.verdicts(&swarm.diagnosis);
        let has_verdict = !tally.applied.is_empty() || !tally.failures.is_empty();

        let mut left = Vec::from_iter(
            tally
                .cut_off
                .iter()
                .map(|expiry| format!("Left: {}.", expiry.advice)),
        );
        for cause in swarm
            .diagnosis
            .findings
            .iter()
            .filter(|cause| cause.severity() > Severity::Info)
        {
            let finding = &cause.finding;
            if self.wanted(finding) && !tally.has_verdict_on(&Problem::of(finding)) {
                left.push(format!(
                    "Left: {} ({}): {}.",
                    finding.subject,
                    finding.check,
                    self.why_left(finding, &swarm, &tally)
                ));
            }
        }
        left.extend(out_of_sight.note(&tally.earlier, &mut swarm.diagnosis));

        let plans = Vec::from_iter(tally.applied.iter().map(|fix| fix.plan.clone()));
        let count = tally.count(left.len(), note_open_steps(&plans, &mut swarm.diagnosis));
        lines.extend(left.into_iter().chain([count]));

        // A fix that failed or was refused must not look like a finding that was left alone.
        let exit = (tally.failed() > 0 || !tally.refused.is_empty()).then_some(ExitCode::Refused);
        Ended {
            diagnosis: Some(swarm.diagnosis),
            summary: lines.join("\n"),
            exit,
            has_verdict,
        }
    }

    fn why_left(&self, finding: &Finding, swarm: &Swarm, tally: &Tally) -> String {
        if tally.has_forced_a_cluster() && swarm.is_of_former_manager(finding) {
            return "it is a former manager; see above".to_owned();
        }
        swarm
            .plan(finding, Level::Destructive)
            .why_left(&swarm.diagnosis.header.host, self.permission.yes)
    }

    /// Prints all plans, or writes them as a script. Nothing else is touched.
    async fn show(&self, diagnosis: &Diagnosis, context: &FixContext<'_>) -> Expected<()> {
        let plans: Vec<_> = Plan::all(diagnosis, &context.here)
            .into_iter()
            .filter(|plan| self.wanted(&plan.finding))
            .collect();
        if let Some(path) = &self.fixing.emit_script {
            let allowed = self.permission.level.unwrap_or(Level::Safe);
            let text = script(&plans, allowed, &diagnosis.header.taken.to_string());
            return std::fs::write(path, text)
                .map_err(|error| ExpectedError::file("write", path, &error));
        }
        for (number, plan) in plans.iter().enumerate() {
            // Only file changes are prepared: the others ask programs, and a dry run starts none.
            let of_files =
                |step: &&Step| matches!(step, Step::EditJson { .. } | Step::RepairJson { .. });
            let steps: Vec<Step> = plan.here.iter().filter(of_files).cloned().collect();
            let (diff, why) = match Planned::new(&steps, context).await {
                Ok(planned) => (planned.diff(2), None),
                Err(why) => (Vec::new(), Some(why)),
            };
            show::plan(self.console, plan, number + 1, &diff);
            why.iter().for_each(|why| {
                self.console.say(
                    MessageKind::Bad,
                    &format!("This fix would be refused: {why}"),
                )
            });
        }
        if plans.is_empty() {
            self.console
                .say(MessageKind::Good, "There is nothing to fix.");
        } else {
            self.console.say(MessageKind::Plain, "Nothing was changed.");
        }
        Ok(())
    }

    fn wanted(&self, finding: &Finding) -> bool {
        self.only.is_none_or(|only| finding.check == only)
    }

    /// The next root cause that has not been answered yet. The user is not asked to restore a manager that they have just given up.
    fn next<'s>(&self, swarm: &'s Swarm, tally: &Tally) -> Option<&'s Cause> {
        swarm
            .diagnosis
            .findings
            .iter()
            .find(|Cause { finding, .. }| {
                let is_given_up =
                    tally.has_forced_a_cluster() && swarm.is_of_former_manager(finding);
                self.wanted(finding) && !is_given_up && !tally.tried.contains(&Problem::of(finding))
            })
    }

    /// Closes what earlier fixes left open, and returns whether there was anything.
    async fn recover(&self, context: &FixContext<'_>, tally: &mut Tally) -> Expected<bool> {
        let verify = async |record: &Record| {
            // The check of that fix runs, whichever checks are selected now.
            let (goal, policy) = (
                Goal::without_vitals(Problem::of_receipt(record)),
                self.policy.clone().for_one(),
            );
            self.verify(&goal, &policy, SETTLE_TIMEOUT, context).await
        };
        let worker = self.worker(context)?;
        let mut sequence = worker.sequence();
        let outcomes = sequence.resume(verify).await?;
        (tally.engine_cycled, tally.cut_off) = (sequence.engine_cycled, sequence.cut_off);
        Ok(!outcomes.is_empty())
    }
}
