//! Calls the fixer on a fake host, with all consent given. No check can run there, so the operations verify themselves.

use super::FakeSystem;
use super::RECEIPTS;
use std::ops::ControlFlow;
use std::path::Path;
use swarm_collect::Secret;
use swarm_fix::decision::{ConsentTerms, Permission, PlanForecast, Preview, Purpose};
use swarm_fix::error::Result;
use swarm_fix::sequence::{
    FixDescription, FixRunner, Outcome, PlannedOperations, Record, ShownChanges, Verification,
    prepare,
};
use swarm_fix::spec::diff::ServiceDiff;
use swarm_fix::system::System as _;
use swarm_fix::{FixContext, Interrupts, Level, UndoRequest};
use swarm_model::Step;
use swarm_options::Confirmation;
use swarm_terminal::error::ExpectedError;
use swarm_terminal::exit::ExitCode;
use swarm_terminal::{Console, Stream, Terminal};

/// One process of the fixer on a fake host.
pub struct Trial<'a> {
    system: &'a FakeSystem,
    interrupts: Interrupts,
    console: Console,
}

/// Starts a process of the fixer, which receives these signals.
pub fn trial<'a>(system: &'a FakeSystem, interrupts: &Interrupts) -> Trial<'a> {
    Trial {
        system,
        interrupts: interrupts.clone(),
        console: Console::new(Terminal::PLAIN, Stream::Discard),
    }
}

/// Each method that changes the host returns `None` if it closed no receipt.
impl<'a> Trial<'a> {
    /// The context in which a fix on this host runs.
    pub async fn context(&self) -> FixContext<'a> {
        let mut context =
            FixContext::new(self.system, "node1".into(), self.interrupts.clone()).await;
        context.token = Some(Secret(FakeSystem::token().into()));
        context.key = Some(Secret("key".into()));
        context
    }

    /// Prepares the steps without applying them.
    pub async fn plan(&self, steps: &[Step]) -> Result<PlannedOperations> {
        prepare(steps, Path::new(RECEIPTS), &self.context().await).await
    }

    /// Applies the steps, and lets each operation verify itself.
    pub async fn apply(&self, steps: &[Step]) -> Result<Option<Outcome>> {
        self.apply_and_verify(steps, async |planned, context| {
            Ok(verdict(planned.has_taken_effect(context).await?))
        })
        .await
    }

    /// Applies the steps, and takes the verdict from `verify`.
    pub async fn apply_and_verify(
        &self,
        steps: &[Step],
        verify: impl AsyncFnOnce(&PlannedOperations, &FixContext<'_>) -> Result<Verification>,
    ) -> Result<Option<Outcome>> {
        let context = self.context().await;
        let planned = prepare(steps, Path::new(RECEIPTS), &context).await?;
        if planned.is_empty() {
            return Ok(None);
        }
        self.carry_out(planned, verify, &context).await
    }

    async fn carry_out(
        &self,
        planned: PlannedOperations,
        verify: impl AsyncFnOnce(&PlannedOperations, &FixContext<'_>) -> Result<Verification>,
        context: &FixContext<'_>,
    ) -> Result<Option<Outcome>> {
        let permission = Permission {
            yes: false,
            level: None,
            confirm: &[],
        };
        let terms = ConsentTerms::new(permission, "a/b", context);
        let assessment =
            PlanForecast::of_this_host(&Preview::new(&planned, context).await?, context).await?;
        // The terminal agrees to everything, so the kind of change does not matter.
        let planned = assessment
            .assess(&Purpose::Restore)
            .decide(&terms, async |_| Result::Ok(()))
            .await?
            .admit(planned)?;

        let mut sequence = FixRunner::new(context, Path::new(RECEIPTS), &self.console);
        let heading = FixDescription {
            check: "a/b".into(),
            subject: "node1".into(),
            title: "title".into(),
            is_shared: false,
            shown: ShownChanges::default(),
        };
        match sequence.begin(heading, &planned).await? {
            ControlFlow::Break(failed) => Ok(failed.outcome),
            ControlFlow::Continue(id) => {
                sequence
                    .close(
                        &id,
                        verify(&planned, context)
                            .await
                            .and_then(|verdict| verdict.outcome()),
                    )
                    .await
            }
        }
    }

    /// Writes the change of a service into a stack file.
    pub async fn write_stack_file(
        &self,
        path: &Path,
        diff: &ServiceDiff,
    ) -> Result<Option<Outcome>> {
        let (context, mut planned) = (self.context().await, PlannedOperations::default());
        planned.write_stack_file(path, diff, &context)?;
        self.carry_out(planned, async |_, _| Ok(Verification::Fixed), &context)
            .await
    }

    /// Completes or rolls back what an earlier process left open.
    pub async fn recover(&self) -> Result<Option<Outcome>> {
        let context = self.context().await;
        let verify = async |record: &Record| Ok(verdict(record.is_complete(&context).await));
        Ok(FixRunner::new(&context, Path::new(RECEIPTS), &self.console)
            .resume(verify)
            .await?
            .pop())
    }

    /// Undoes the last receipt.
    pub async fn undo(&self) -> std::result::Result<Option<Outcome>, ExpectedError> {
        let receipts = Path::new(RECEIPTS);
        let id = self.system.list(receipts)?.into_iter().max().unwrap();
        let consent = Confirmation {
            yes: true,
            level: Some(Level::Destructive),
            confirm: vec![format!("{id}=node1")],
        };
        let acts_before = self.system.acts();
        let request = UndoRequest {
            id: &id,
            is_named: true,
            confirmation: &consent,
        };
        let ended =
            swarm_fix::undo_receipt(&request, receipts, &self.context().await, &self.console)
                .await?;
        Ok(match ended.exit {
            Some(ExitCode::Healthy) if self.system.acts() == acts_before => None,
            Some(ExitCode::Healthy) => Some(Outcome::RolledBack),
            _ => Some(Outcome::PartlyRolledBack),
        })
    }
}

fn verdict(is_in_effect: bool) -> Verification {
    if is_in_effect {
        Verification::Fixed
    } else {
        Verification::Failed("it had no effect".into())
    }
}
