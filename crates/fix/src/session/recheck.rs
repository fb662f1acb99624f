//! Examines the node before and after a fix, and waits until its effects show.

use super::{Expected, SETTLE_TIMEOUT, Session, Tally};
use crate::error::{FixError, Result};
use crate::plan::{Verification, returned, verification};
use crate::unsettled::vanished;
use crate::{FixContext, Plan};
use std::collections::BTreeSet;
use std::time::Duration;
use swarm_diagnosis::judge::Diagnosis;
use swarm_diagnosis::policy::{Policy, Selection};
use swarm_examine::examine;
use swarm_examine::request::ExtraFacts;
use swarm_facts::Snapshot;
use swarm_model::tasks::state::Phase;
use swarm_model::{CheckContext, Finding, Severity, Subject};
use swarm_options::Run;
use swarm_terminal::MessageKind;

/// How long new tasks are watched for a problem that the old ones had. Checks give a young task some time.
const WARM_UP_TIME: Duration = Duration::from_secs(30);

/// How much longer a fix waits for a swarm that is still starting.
const STARTING_GRACE: Duration = Duration::from_secs(100);

/// The pause between two examinations.
const POLL_INTERVAL: Duration = Duration::from_millis(700);

/// The checks that find a running dockerd unable to start again.
const NEXT_START: [&str; 5] = [
    "engine/unit-refused",
    "engine/daemon-json-malformed",
    "engine/daemon-json-refused",
    "engine/live-restore",
    "engine/nftables-backend",
];

impl Session<'_> {
    pub(super) async fn examine(&self) -> Expected<(Snapshot, Diagnosis)> {
        self.interrupts.unless_caught(examine(self.run, self.policy, ExtraFacts::default())).await?
    }

    /// The diagnosis once the swarm has started, or at the time limit.
    pub(super) async fn after_start(&self, context: &FixContext<'_>) -> Expected<(Snapshot, Diagnosis)> {
        let deadline = context.system.uptime() + STARTING_GRACE;
        loop {
            let (snapshot, diagnosis) = self.examine().await?;
            if diagnosis.is_settled() || context.system.uptime() >= deadline {
                return Ok((snapshot, diagnosis));
            }
            self.interrupts.unless_caught(context.system.sleep(POLL_INTERVAL)).await?;
        }
    }

    /// Refuses to stop a dockerd that would stay down, whichever checks the user has selected or ignored.
    pub(super) async fn ensure_engine_would_start(
        &self,
        plan: &Plan,
        context: &FixContext<'_>,
    ) -> Result<()> {
        if context.system.engine_pid().is_none() || NEXT_START.contains(&&*plan.finding.check) {
            return Ok(());
        }
        let catalogue = self.policy.catalogue.clone();
        let selection =
            Selection::of(&NEXT_START.map(str::to_owned), "the fix", &catalogue).map_err(FixError::Failed)?;
        let (run, policy) = (Run { save: None, ..self.run.clone() }, Policy::of_checks(catalogue, selection));
        let examined = self.interrupts.unless_caught(examine(&run, &policy, ExtraFacts::default())).await?;
        let (_, diagnosis) = examined.map_err(|error| FixError::Failed(error.to_string()))?;
        let is_obstacle =
            |finding: &&Finding| finding.severity == Severity::Error && NEXT_START.contains(&&*finding.check);
        let Some(obstacle) = diagnosis.all_findings().find(is_obstacle) else { return Ok(()) };
        Err(FixError::Refused(format!(
            "dockerd would not start again; first run `swarm-doctor fix {}`",
            obstacle.check
        )))
    }

    /// What the check says by the end of the limit, or once it no longer finds it.
    ///
    /// A new task has not failed yet, so `services` also have to run for a while. One that does not work is returned too.
    pub(crate) async fn verify(
        &self,
        (check, subject): &(String, String),
        services: &BTreeSet<&str>,
        resolved: &BTreeSet<(String, String)>,
        policy: &Policy,
        limit: Duration,
        context: &FixContext<'_>,
    ) -> Result<(Verification, Option<String>)> {
        self.console.say(MessageKind::Plain, "Checking again...");
        let deadline = context.system.uptime() + limit;
        loop {
            let work = examine(self.run, policy, ExtraFacts::default());
            let (snapshot, diagnosis) = self
                .interrupts
                .unless_caught(work)
                .await?
                .map_err(|error| FixError::Failed(error.to_string()))?;
            let verification = match verification(check, subject, &diagnosis) {
                Verification::Fixed => returned(resolved, &diagnosis).unwrap_or(Verification::Fixed),
                other => other,
            };
            let is_too_early = matches!(verification, Verification::Unknown(_)) && diagnosis.is_starting();
            let deadline = if is_too_early { deadline + STARTING_GRACE } else { deadline };
            let ctx = CheckContext::new(&snapshot);
            let has_error = |name: &&str| {
                diagnosis.all_findings().any(|finding| {
                    finding.severity == Severity::Error && finding.subject == Subject::workload(name)
                })
            };
            let unsteady = services.iter().copied().find(|name| !runs_steadily(name, &ctx));
            if verification == Verification::Fixed && unsteady.is_none()
                || context.system.uptime() >= deadline
            {
                return Ok((
                    verification,
                    unsteady.or_else(|| services.iter().copied().find(has_error)).map(str::to_owned),
                ));
            }
            self.interrupts.unless_caught(context.system.sleep(POLL_INTERVAL)).await?;
        }
    }

    /// The diagnosis once it finds nothing new and new tasks had the time to fail like the old ones, or after some time.
    pub(super) async fn settled(
        &self,
        familiar: &BTreeSet<(String, String)>,
        tally: &Tally,
        context: &FixContext<'_>,
    ) -> Expected<(Snapshot, Diagnosis)> {
        let deadline = context.system.uptime() + SETTLE_TIMEOUT;
        loop {
            let (snapshot, diagnosis) = self.after_start(context).await?;
            let plans = Plan::all(&diagnosis, &context.here);
            let known = plans.iter().all(|plan| familiar.contains(&plan.key()));
            let now = context.system.uptime();
            let may_return = tally.engine_cycled.is_some_and(|since| now < since + WARM_UP_TIME)
                && vanished(&tally.earlier, &diagnosis)
                    .iter()
                    .any(|old| matches!(old.subject, Subject::Service(_)));
            if !may_return && (known || now >= deadline) {
                return Ok((snapshot, diagnosis));
            }
            self.interrupts.unless_caught(context.system.sleep(POLL_INTERVAL)).await?;
        }
    }
}

/// Whether a service has the tasks that it wants, and they have had the time to fail.
fn runs_steadily(name: &str, ctx: &CheckContext<'_>) -> bool {
    let mut named = ctx.services_called(name).filter(|service| service.name == name);
    named.all(|service| {
        service.job || matches!(ctx.state_of(service).phase, Phase::Running | Phase::AtRest(_))
    })
}
