//! The dialogue about one root cause: ask the user, show the plan, apply it and verify the result.
//!
//! `plan.here` holds the steps that `--fix` applies, and `plan.rest` those that are left to the user.
//! `permission.yes` is `--yes`: the run is unattended, so no question can be asked.

mod attempt;
mod bring_back;
mod later_parts;
mod proposal;
mod questions;
mod stack_edits;

use crate::consent::{Purpose, Situation};
use crate::context::FixContext;
use crate::decision::{Approval, Assessment, ConsentTerms, PlanForecast};
use crate::error::{Expected, FixError};
use crate::plan::{Plan, with_choice};
use crate::problem::Problem;
use crate::session::{Applied, Session, Swarm, Tally};
use crate::show;
use crate::signals::Signal;
use crate::success_criteria::{SuccessCriteria, Verification};
use proposal::Proposal;
use std::collections::BTreeSet;
use std::time::Duration;
use swarm_diagnosis::judge::Cause;
use swarm_facts::Snapshot;
use swarm_forecast::{Loss, LossKind};
use swarm_model::CheckContext;
use swarm_model::phrase::join_names;
use swarm_model::{Change, Effect, Remedy, Severity, Step, Target};
use swarm_options::Level;
use swarm_report::risk_line;
use swarm_terminal::MessageKind;
use swarm_terminal::error::ExpectedError;
use swarm_terminal::writer::{Indent, Span};

/// How long the effect of manual steps may take to show. If it takes longer, the user can ask for another check.
const MANUAL_TIMEOUT: Duration = Duration::from_secs(15);

pub(crate) struct Conversation<'a> {
    pub(crate) session: &'a Session<'a>,
    /// This host, which need not be a node of the swarm.
    pub(crate) context: &'a FixContext<'a>,
    pub(crate) swarm: &'a Swarm,
    pub(crate) cause: &'a Cause,
}

/// How a conversation ended.
#[derive(PartialEq, Eq)]
pub(crate) enum ConversationEnd {
    /// The swarm may have changed.
    Tried,
    /// Likewise, and the user wants the other nodes to confirm the fix.
    ConfirmOnOtherNodes,
    /// The user wants the other nodes to be examined.
    ExamineOtherNodes,
    /// The user does not, and now has to be asked for what a manager would have given.
    NeedsSecret,
    /// The problem was left as it is.
    Left,
    Quit,
}

/// Why a conversation stops early.
enum EarlyExit {
    Declined,
    /// The user has typed the value of another form of the remedy.
    Chosen(String),
    /// A further loss has appeared while the user was asked.
    Outdated(FixError),
    Quit,
    Error(FixError),
}

type Reply<T = ()> = std::result::Result<T, EarlyExit>;

impl From<FixError> for EarlyExit {
    fn from(error: FixError) -> Self {
        Self::Error(error)
    }
}

impl From<Signal> for EarlyExit {
    fn from(signal: Signal) -> Self {
        Self::Error(signal.into())
    }
}

impl Conversation<'_> {
    /// Holds the whole conversation. `plan` has the steps that need no input from the user.
    pub(crate) async fn hold(&self, plan: Plan, tally: &mut Tally) -> Expected<ConversationEnd> {
        let earlier_failure_count = tally.failures.len();
        let end = match self.discuss(plan, tally).await {
            Ok(end) => end,
            Err(EarlyExit::Declined | EarlyExit::Chosen(_)) => ConversationEnd::Left,
            Err(EarlyExit::Quit | EarlyExit::Error(FixError::Interrupted(_))) => {
                ConversationEnd::Quit
            }
            Err(EarlyExit::Error(why) | EarlyExit::Outdated(why)) => {
                // A plan above the level that the command line allows is only skipped, and does not count as refused.
                if !matches!(why, FixError::AboveLevel(_)) {
                    tally.refused.insert(Problem::of(&self.cause.finding));
                }
                self.session
                    .console
                    .say(MessageKind::Bad, &format!("Not applied: {why}"));
                ConversationEnd::Left
            }
        };

        self.session.interrupts.clear_duties();
        let Some(signal) = self.session.interrupts.caught() else {
            return Ok(end);
        };
        // If the interrupted fix has recorded a failure, the message quotes it.
        let failure_note = match tally.failures.get(earlier_failure_count) {
            Some((_, why)) => format!(" ({why})"),
            None => String::new(),
        };
        let message = format!(
            "interrupted by {signal}{failure_note}; finished fixes stay, and the same command continues with the rest"
        );
        Err(ExpectedError::interrupted(&message, signal.exit_code()))
    }

    async fn discuss(&self, mut plan: Plan, tally: &mut Tally) -> Reply<ConversationEnd> {
        let console = self.session.console;
        let problem_number = tally.tried.len();
        self.take_repairs_for_script(&mut plan);
        if let Some(refusal) = self.find_refusal(&plan) {
            show::plan(console, &plan, problem_number, &[]);
            return Err(refusal.into());
        }
        let remedy = match &plan.finding.remedy {
            Some(remedy) if self.is_worth_asking(&plan, remedy) => remedy.clone(),
            _ => {
                show::plan(console, &plan, problem_number, &[]);
                return Ok(ConversationEnd::Left);
            }
        };

        show::problem(console, &plan.finding, problem_number);
        if let Some(question) = self.question_of_ssh(&plan) {
            if self.says_yes(&question, "Type y to log in there").await? {
                return Ok(ConversationEnd::ExamineOtherNodes);
            }
            self.session.has_declined_ssh.set(true);
            if plan.needs_secret() {
                return Ok(ConversationEnd::NeedsSecret);
            }
        }

        show::title(console, &plan, &remedy);
        if self.may_choose_way(&plan) {
            // The chosen way includes its manual steps, so it replaces the whole plan.
            plan.here = self.choose_way(&remedy).await?;
            plan.rest.clear();
        }

        loop {
            let earlier_count = tally.applied.len();
            let value = match self.offer_until_answered(&plan, tally).await {
                Err(EarlyExit::Chosen(value)) => value,
                Err(exit) => return Err(exit),
                Ok(()) if tally.applied.len() == earlier_count => {
                    return Ok(ConversationEnd::Tried);
                }
                Ok(()) => return self.apply_later_parts(tally).await,
            };
            let chosen = with_choice(&self.cause.finding, &value).ok_or(EarlyExit::Declined)?;
            plan = self.swarm.plan(&chosen, self.session.permission.limit());
            if self.node_for_host_steps(&plan).is_none() {
                plan.here = main_steps(&plan);
                plan.rest.clear();
            }
        }
    }

    /// Asks again if a further loss appears while the question is open.
    async fn offer_until_answered(&self, plan: &Plan, tally: &mut Tally) -> Reply {
        loop {
            match Box::pin(self.offer(plan.clone(), tally)).await {
                Err(EarlyExit::Outdated(why)) => show::outdated(self.session.console, &why),
                answered => return answered,
            }
        }
    }

    /// Shows what a plan changes and costs, and applies it once it has its consent.
    async fn offer(&self, plan: Plan, tally: &mut Tally) -> Reply {
        let remedy = plan.finding.remedy.clone().ok_or(EarlyExit::Declined)?;
        let mut proposal = Box::pin(self.propose(&plan)).await?;
        if proposal.jobs.is_empty() {
            return self.guide_manual_steps(plan, &remedy, tally).await;
        }

        let facts = Box::pin(self.prepare(&mut proposal)).await?;
        let assessment = self.assess(&plan, &proposal, &facts);
        proposal.level = assessment.level();
        self.show(&proposal, assessment.forecast(), &remedy, &plan);
        let clearance = self.decide(assessment, &proposal, &plan).await?;
        Box::pin(self.apply_and_verify(proposal, plan, clearance, facts, tally)).await
    }

    /// A script gets the same decisions as a person, if the main steps of the remedy need no further value and no hand.
    fn take_repairs_for_script(&self, plan: &mut Plan) {
        let limit = self.session.permission.limit_for(&plan.finding.check);
        if !self.session.permission.yes || !plan.here.is_empty() || limit == Level::Safe {
            return;
        }

        let needs_value = |repair: &Change| {
            matches!(
                repair,
                Change::SetVariable { .. } | Change::SetImage { .. } | Change::LabelNode { .. }
            )
        };
        let mut steps = main_steps(plan);
        steps.retain(|step| step.effect != Effect::Reads);
        let is_complete = |step: &Step| {
            self.node_for_repairs(step).is_some() && !step.repairs().iter().any(needs_value)
        };
        if !steps.is_empty() && steps.iter().all(is_complete) {
            plan.here = steps;
            plan.rest.clear();
        }
    }

    /// Whether the user picks the steps to apply, among the main steps of the remedy and its alternatives. That needs a user
    /// at the terminal. A plan that changes a host is never replaced, because its steps are applied together or not at all.
    fn may_choose_way(&self, plan: &Plan) -> bool {
        !self.session.permission.yes && self.node_for_host_steps(plan).is_none()
    }

    /// A plan with automatic steps is always offered. Any other needs a user at the terminal. An error is then offered if its
    /// remedy has any step, and a warning only if `--fix` can apply one of the steps or ask a manager.
    fn is_worth_asking(&self, plan: &Plan, remedy: &Remedy) -> bool {
        if !plan.here.is_empty() {
            return true;
        }
        if self.session.permission.yes {
            return false;
        }

        match self.cause.severity() {
            Severity::Error => !remedy.steps.is_empty(),
            Severity::Warning => {
                let mut steps = remedy.steps.iter();
                // A worker may only warn of what a manager knows to be an error.
                let asks_manager = |step: &Step| {
                    step.effect == Effect::Reads
                        && step.on == Target::AnyManager
                        && self.question_of_ssh(plan).is_some()
                };
                remedy.steps.first().is_some_and(asks_manager)
                    || steps.any(|step| self.node_for_repairs(step).is_some())
            }
            Severity::Info => false,
        }
    }

    /// The reason to refuse a plan before it is prepared, if there is one.
    fn find_refusal(&self, plan: &Plan) -> Option<FixError> {
        match self.node_for_host_steps(plan) {
            // `too_weak` holds a reason if a destructive remedy was withheld for lack of evidence.
            None => plan
                .too_weak
                .map(|reason| self.refuse_destructive_plan(reason.to_owned())),
            Some(_) => self.terms(plan).ensure_level(plan.level()).err(),
        }
    }

    /// The error for a destructive plan that cannot be applied.
    ///
    /// `Refused` is listed in the summary and changes the exit code. If the command line does not allow destructive fixes,
    /// the plan would have been skipped anyway, so the error is `AboveLevel`, which does neither.
    fn refuse_destructive_plan(&self, why: String) -> FixError {
        if self.session.permission.limit() == Level::Destructive {
            FixError::Refused(why)
        } else {
            FixError::AboveLevel(why)
        }
    }

    fn terms<'t>(&'t self, plan: &'t Plan) -> ConsentTerms<'t> {
        let node = self
            .node_for_host_steps(plan)
            .map_or(&self.context.here, |(node, _)| node);
        // A node has one place in the swarm to lose, and a swarm has one ingress network.
        let is_unique = |step: &Step| {
            let change = &step.change;
            step.is_automatic()
                && (change.is_of_membership() || matches!(change, Change::RecreateIngress { .. }))
        };
        ConsentTerms {
            node,
            is_asked_for: plan.is_later_part,
            is_ambiguous: !plan.here.iter().any(is_unique),
            ..ConsentTerms::new(self.session.permission, &plan.finding.check, self.context)
        }
    }

    async fn decide(
        &self,
        assessment: Assessment,
        proposal: &Proposal,
        plan: &Plan,
    ) -> Reply<Approval> {
        let nodes = BTreeSet::from_iter(proposal.jobs.iter().map(|job| &job.node));
        let node_names = join_names(&Vec::from_iter(nodes));
        let ask = async |name: Option<&str>| self.agree(plan, &node_names, name).await;
        let losses = &assessment.forecast().losses;
        let is_choice = |loss: &Loss| matches!(loss.kind, LossKind::Unproven | LossKind::Guess);
        // A recurring job must not fail for ever over a warning that is somebody's choice, or over advice for a person.
        let is_optional = losses.iter().any(is_choice)
            && (self.cause.severity() < Severity::Error
                || plan.here.iter().any(|step| !step.is_automatic()));
        match assessment.decide(&self.terms(plan), ask).await {
            Err(EarlyExit::Error(FixError::Refused(why))) if is_optional => {
                Err(FixError::AboveLevel(why).into())
            }
            decided => decided,
        }
    }

    /// A safeguard needs no consent of its own, because it only keeps what is there.
    fn assess(&self, plan: &Plan, proposal: &Proposal, facts: &Snapshot) -> Assessment {
        if plan.is_later_part {
            let purpose = Purpose::LaterPart(proposal.level);
            return PlanForecast::of_jobs(&proposal.jobs, facts).assess(&purpose);
        }
        let mut steps = plan.here.clone();
        if self.node_for_host_steps(plan).is_none() {
            steps.retain(|step| self.node_for_repairs(step).is_some());
        }
        let situation = Situation {
            finding: &plan.finding,
            steps: &steps,
            level: proposal.level,
            is_error: self.cause.severity() == Severity::Error,
            ctx: &CheckContext::new(facts),
        };
        PlanForecast::of_jobs(&proposal.jobs, facts).assess(&Purpose::Remedy(situation))
    }

    /// Shows the steps, waits for the user, and checks until the problem is gone or the user moves on.
    async fn guide_manual_steps(&self, plan: Plan, remedy: &Remedy, tally: &mut Tally) -> Reply {
        self.say_indented(&risk_line(remedy));
        self.session
            .console
            .write(|writer| swarm_report::losses(writer, 2, remedy));
        self.session
            .console
            .write(|writer| swarm_report::steps(writer, 0, &remedy.steps));

        let goal = SuccessCriteria::new(self.cause, [], &self.swarm.diagnosis);
        loop {
            self.confirm(
                "Do that in another terminal. Check again now?",
                "Type y when you are done",
            )
            .await?;
            let verification = self
                .session
                .verify(&goal, self.session.policy, MANUAL_TIMEOUT, self.context)
                .await?;
            match verification {
                Verification::Failed(why) | Verification::Harmed(why) => self
                    .session
                    .console
                    .say(MessageKind::Bad, &format!("Not yet: {why}")),
                verification => {
                    let caveat = "The doctor changed nothing for it. If you did, check that your change outlasts a reboot and the next deploy.";
                    tally.note(Applied {
                        plan,
                        goal,
                        verification,
                        expiries: Vec::new(),
                        remarks: vec![caveat.to_owned()],
                    });
                    return Ok(());
                }
            }
        }
    }

    fn say(&self, text: &str) {
        self.session.console.say(MessageKind::Plain, text);
    }

    fn say_indented(&self, text: &str) {
        self.session
            .console
            .write(|writer| writer.flow(Indent(2, 4), &[Span::plain(text)]));
    }
}

fn main_steps(plan: &Plan) -> Vec<Step> {
    let main = plan.steps().iter().filter(|step| !step.is_alternative);
    main.cloned().collect()
}
