//! The talk about one root cause: ask, show, apply, verify.

mod job;
mod proposal;
mod questions;
mod stack_edits;

use crate::consent::Consent;
use crate::error::{FixError, Result};
use crate::goal::{Goal, Verification};
use crate::journal::Shown;
use crate::sequence::Heading;
use crate::session::{Applied, Session, Swarm, Tally};
use crate::work::fate;
use crate::{FixContext, Level, Plan, Signal, show};
use proposal::{Part, Proposal};
use std::collections::BTreeSet;
use std::time::Duration;
use swarm_diagnosis::judge::Cause;
use swarm_examine::fleet::Reach;
use swarm_model::phrase::join_names;
use swarm_model::remedies::rejoin::promote_again;
use swarm_model::{Remedy, Repair, Severity, Step, Subject, Target};
use swarm_terminal::error::ExpectedError;
use swarm_terminal::writer::{Indent, Span};
use swarm_terminal::{MessageKind, risk_line};

/// How long the effect of steps by hand may take to show. The user can ask again.
const MANUAL_TIMEOUT: Duration = Duration::from_secs(15);
/// The same for any change that a service has to notice.
const SERVICE_TIMEOUT: Duration = Duration::from_secs(90);

pub(crate) struct Conversation<'a> {
    pub(crate) session: &'a Session<'a>,
    /// This host, which may be no node.
    pub(crate) context: &'a FixContext<'a>,
    pub(crate) swarm: &'a Swarm,
    pub(crate) cause: &'a Cause,
}

/// How it has ended.
#[derive(PartialEq, Eq)]
pub(crate) enum Turn {
    /// The swarm may have changed.
    Tried,
    /// The user wants the other nodes to be examined.
    GoElsewhere,
    Left,
    Quit,
}

/// Why it does not go on.
enum Halt {
    Declined,
    Quit,
    Error(FixError),
}

type Reply<T = ()> = std::result::Result<T, Halt>;

impl From<FixError> for Halt {
    fn from(error: FixError) -> Self {
        Self::Error(error)
    }
}

impl From<Signal> for Halt {
    fn from(signal: Signal) -> Self {
        Self::Error(signal.into())
    }
}

impl Conversation<'_> {
    /// `plan` has the steps that need no question.
    pub(crate) async fn hold(
        &self,
        plan: Plan,
        tally: &mut Tally,
    ) -> std::result::Result<Turn, ExpectedError> {
        let failed_before = tally.failures.len();
        let turn = match self.talk(plan, tally).await {
            Ok(turn) => turn,
            Err(Halt::Declined) => Turn::Left,
            Err(Halt::Quit | Halt::Error(FixError::Interrupted(_))) => Turn::Quit,
            Err(Halt::Error(why)) => {
                self.session
                    .console
                    .say(MessageKind::Bad, &format!("Not applied: {why}"));
                Turn::Left
            }
        };
        let Some(signal) = self.session.interrupts.caught() else {
            return Ok(turn);
        };
        let last = tally
            .failures
            .get(failed_before)
            .map(|why| format!(" ({why})"))
            .unwrap_or_default();
        let what = format!(
            "interrupted by {signal}{last}; finished fixes stay, and the same command continues with the rest"
        );
        Err(ExpectedError::interrupted(&what, signal.exit_code()))
    }

    async fn talk(&self, mut plan: Plan, tally: &mut Tally) -> Reply<Turn> {
        let (console, number, refusal) =
            (self.session.console, tally.tried.len(), self.refusal(&plan));
        let remedy = plan.finding.remedy.clone();
        let Some(remedy) =
            remedy.filter(|remedy| refusal.is_none() && self.is_worth_asking(&plan, remedy))
        else {
            show::plan(console, &plan, number, &[]);
            return refusal.map_or(Ok(Turn::Left), |why| Err(FixError::Refused(why).into()));
        };
        show::problem(console, &plan.finding, number);
        if plan.here.is_empty() && self.wants_other_nodes().await? {
            return Ok(Turn::GoElsewhere);
        }
        show::title(console, &plan, &remedy);
        if !self.session.permission.yes && self.host_of(&plan).is_none() {
            (plan.here, plan.rest) = (self.choose_way(&remedy).await?, Vec::new());
        }
        let proposal = Box::pin(self.propose(&plan)).await?;
        if proposal.jobs().next().is_none() {
            self.by_hand(plan, &remedy, tally).await?;
        } else {
            self.show(&proposal, &remedy, &plan);
            self.consent(&proposal, &plan).await?;
            Box::pin(self.try_out(proposal, plan, tally)).await?;
        }
        Ok(Turn::Tried)
    }

    fn is_worth_asking(&self, plan: &Plan, remedy: &Remedy) -> bool {
        match self.cause.severity() {
            _ if !plan.here.is_empty() => true,
            _ if self.session.permission.yes => false,
            Severity::Error => !remedy.steps.is_empty(),
            Severity::Warning => remedy
                .steps
                .iter()
                .any(|step| self.place_of(step).is_some()),
            Severity::Info => false,
        }
    }

    /// Why a plan is not even prepared.
    fn refusal(&self, plan: &Plan) -> Option<String> {
        let Some((node, reach)) = self.host_of(plan) else {
            return plan.too_weak.map(str::to_owned);
        };
        let is_of_fleet = matches!(reach, Reach::Ssh(_)) || self.session.run.fleet.all_nodes;
        match self
            .session
            .consent(plan.level(), &plan.finding.check, self.context)
        {
            _ if is_of_fleet && plan.level() == Level::Destructive => Some(format!(
                "it is destructive, so run `swarm-doctor run --fix` on {node}"
            )),
            _ if plan.level() > Level::Safe && self.swarm.is_needed_for_quorum(node) => {
                Some(format!(
                    "the quorum needs {node} while another manager is down or was not examined"
                ))
            }
            Consent::Withheld(why) => Some(why),
            Consent::Given | Consent::Asked { .. } => None,
        }
    }

    async fn consent(&self, proposal: &Proposal, plan: &Plan) -> Reply {
        let refused = |why: &str| Err(FixError::Refused(why.to_owned()).into());
        let agreed = self.session.fixing.agreed.as_ref();
        match self
            .session
            .consent(proposal.level, &plan.finding.check, self.context)
        {
            Consent::Withheld(why) => refused(&why),
            // The person has seen another plan, on a node with 1.0.0.
            Consent::Given
                if agreed.is_some()
                    && proposal
                        .jobs()
                        .all(|job| Some(&job.preview.digest) != agreed) =>
            {
                Err(Halt::Declined)
            }
            Consent::Given if proposal.jobs().any(|job| !job.preview.decisions.is_empty()) => {
                refused("only a person can accept that risk; run --fix without --yes")
            }
            Consent::Given => Ok(()),
            Consent::Asked { name } => {
                let nodes = BTreeSet::from_iter(proposal.jobs().map(|job| &job.node));
                self.agree(plan, &join_names(&Vec::from_iter(nodes)), name.as_deref())
                    .await
            }
        }
    }

    /// Applies the proposal, and keeps it unless it is seen to have failed.
    async fn try_out(&self, mut proposal: Proposal, plan: Plan, tally: &mut Tally) -> Reply {
        let changed = proposal
            .jobs()
            .flat_map(|job| &job.work.repairs)
            .filter_map(Repair::service);
        let mut goal = Goal::new(self.cause, changed, &self.swarm.diagnosis);
        goal.resolved = tally.resolved();
        goal.cycles_engine = proposal.jobs().any(|job| job.preview.cycles_engine);

        let applied = self.apply(&mut proposal, &plan).await;
        if goal.cycles_engine {
            tally.engine_cycled = Some(self.context.system.uptime());
        }
        let verified = match applied {
            Ok(()) if plan.is_shared() => Ok(Verification::NotEnough(
                "it is done on this node, and the other nodes still need their steps".into(),
            )),
            Ok(()) => {
                self.session
                    .verify(
                        &goal,
                        self.session.policy,
                        self.time_limit(&proposal),
                        self.context,
                    )
                    .await
            }
            Err(Halt::Error(error)) => Err(error),
            Err(halt) => {
                let remarks = self
                    .close(
                        &proposal,
                        &Verification::Failed("a step by hand was left out".into()),
                    )
                    .await;
                remarks.iter().for_each(|remark| self.say(remark));
                return Err(halt);
            }
        };
        let verification = verified.unwrap_or_else(|error| Verification::Failed(error.to_string()));
        let mut remarks = self.close(&proposal, &verification).await;
        if let Verification::Failed(why) = &verification {
            remarks.insert(0, why.clone());
        }
        if !remarks.is_empty() {
            tally.failures.push(remarks.join(". "));
            return Ok(());
        }

        show::to_make_it_last(self.session.console, &proposal.expiries);
        let mut plan = with_lost_role(&plan, self.context).await;
        for expiry in &proposal.expiries {
            let owner = proposal
                .jobs()
                .find(|job| job.preview.expiries.contains(expiry))
                .or(proposal.jobs().next());
            plan.rest
                .push(expiry.step(owner.map_or(Target::AnyManager, |job| (&job.node).into())));
        }
        let undo = proposal
            .jobs()
            .rev()
            .filter_map(|job| job.how_to_undo(self.session))
            .collect();
        tally.note(Applied {
            plan,
            goal,
            verification,
            expiries: proposal.expiries,
            remarks: undo,
        });
        Ok(())
    }

    fn time_limit(&self, proposal: &Proposal) -> Duration {
        let of_service =
            matches!(self.cause.finding.subject, Subject::Service(_)).then_some(SERVICE_TIMEOUT);
        proposal
            .jobs()
            .map(|job| job.preview.settles_within)
            .chain(of_service)
            .max()
            .unwrap_or_default()
    }

    async fn apply(&self, proposal: &mut Proposal, plan: &Plan) -> Reply {
        for part in &mut proposal.parts {
            self.context.ensure_not_interrupted().await?;
            match part {
                Part::ByHand(steps) => {
                    self.session
                        .console
                        .write(|writer| swarm_terminal::steps(writer, 0, steps));
                    self.confirm("Have you done that?", "when you have").await?;
                }
                Part::Job(job) => {
                    let (check, subject) = plan.key();
                    let shown = Shown {
                        changes: job.preview.changes.clone(),
                        expiries: proposal.expiries.clone(),
                        expiries_if_cut_off: if job.work.stack_edits.is_empty() {
                            proposal.averted.clone()
                        } else {
                            Vec::new()
                        },
                        object: plan.finding.object.clone(),
                    };
                    let title = plan
                        .finding
                        .remedy
                        .iter()
                        .map(|remedy| remedy.title.to_string())
                        .collect();
                    job.apply(
                        Heading {
                            check,
                            subject,
                            title,
                            is_shared: plan.is_shared(),
                            shown,
                        },
                        self,
                    )
                    .await?;
                }
            }
        }
        Ok(())
    }

    /// Closes the receipts, or rolls them back. Returns a sentence for each that does not stay in effect as it should.
    async fn close(&self, proposal: &Proposal, verification: &Verification) -> Vec<String> {
        let verified = || -> Result<_> {
            verification.outcome().map_err(|error| {
                self.session
                    .interrupts
                    .caught()
                    .map_or(error, FixError::Interrupted)
            })
        };
        let mut remarks = Vec::new();
        for job in proposal.jobs().rev() {
            let Some(id) = &job.receipt else { continue };
            match job.close(id, verified(), self).await {
                Ok(Some(outcome)) if verified().is_ok_and(|wanted| wanted == outcome) => {}
                Ok(outcome) => remarks.push(fate(id, outcome)),
                Err(why) => remarks.push(format!(
                    "{id} is still open: {why}. Run `swarm-doctor run --fix` on {}",
                    job.node
                )),
            }
        }
        remarks
    }

    /// Shows the steps, waits for the user, and checks until the problem is gone or the user moves on.
    async fn by_hand(&self, plan: Plan, remedy: &Remedy, tally: &mut Tally) -> Reply {
        self.indented(&risk_line(remedy));
        self.session
            .console
            .write(|writer| swarm_terminal::steps(writer, 0, &remedy.steps));
        let goal = Goal::new(self.cause, [], &self.swarm.diagnosis);
        loop {
            self.confirm(
                "Do that in another terminal. Check again now?",
                "when you are done",
            )
            .await?;
            match self
                .session
                .verify(&goal, self.session.policy, MANUAL_TIMEOUT, self.context)
                .await?
            {
                Verification::Failed(why) => self
                    .session
                    .console
                    .say(MessageKind::Bad, &format!("Not yet: {why}")),
                verification => {
                    let caveat = "You made that change yourself, so check that it outlasts a reboot and the next deploy.";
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

    fn indented(&self, text: &str) {
        self.session
            .console
            .write(|writer| writer.flow(Indent(2, 4), &[Span::plain(text)]));
    }
}

/// The plan with a promotion left to do, if a manager was given the token of a worker.
async fn with_lost_role(plan: &Plan, context: &FixContext<'_>) -> Plan {
    let mut plan = plan.clone();
    if plan
        .here
        .iter()
        .any(|step| matches!(step, Step::Join { manager: true, .. }))
        && let Ok(info) = context.get("/info").await
        && info["Swarm"]["ControlAvailable"] == false
        && let Some(id) = info["Swarm"]["NodeID"].as_str()
    {
        plan.rest.push(promote_again(&context.here, id));
    }
    plan
}
