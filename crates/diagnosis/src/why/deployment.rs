//! The verdict on a deployment, with one line of the answer (a [`Hop`]) for each service.
//!
//! The verdict is final as soon as one service has failed for good, or once no service needs more time.

mod dependencies;
mod status;

use super::{Explanation, Hop, State, is_about};
use crate::Examination;
use crate::judge::{Cause, Diagnosis};
use dependencies::warn_of_failed_connections;
use status::ServiceStatus;
use std::collections::BTreeSet;
use swarm_facts::service::Service;
use swarm_facts::{ServiceId, SignedDuration};
use swarm_model::conditions::observe::workload::unknown_condition;
use swarm_model::tasks::state::changed_at;
use swarm_model::{CheckContext, Condition, Finding};
use swarm_terminal::error::ExpectedError;
use swarm_terminal::spelling::hint;

/// A service that was last changed this long before the others is no longer in the stack file.
const MIN_LEFT_OVER_AGE: SignedDuration = SignedDuration::from_mins(15);

/// The services that were just deployed.
pub struct Deployment {
    name: String,
    services: BTreeSet<ServiceId>,
    /// The services of the stack that this deployment did not touch.
    left_over: Vec<String>,
}

/// How far a deployment has come.
#[derive(Debug)]
pub struct Progress {
    /// One hop for each service.
    pub answer: Explanation,
    /// Whether waiting would change nothing.
    pub is_final: bool,
}

impl Deployment {
    /// Whether a manager was asked and has not listed the services, as happens while there is no leader.
    pub fn awaits_managers(examination: &Examination) -> bool {
        let mut engines = examination
            .snapshot
            .hosts
            .iter()
            .filter_map(|host| host.info.peek());
        let has_asked_manager = engines.any(|info| info.swarm.control_available);
        has_asked_manager && examination.snapshot.services.peek().is_none()
    }

    /// The stack or the service with this name.
    ///
    /// # Errors
    /// If there is none, or no manager answers.
    pub fn find(name: &str, examination: &Examination) -> Result<Self, ExpectedError> {
        let listed = examination.snapshot.services.get().map_err(|gap| {
            ExpectedError::usage(format!(
                "--wait needs a manager's list of services: {}",
                gap.why
            ))
        })?;

        let mut named_services: Vec<&Service> = listed
            .iter()
            .filter(|service| service.stack() == Some(name))
            .collect();
        if named_services.is_empty() {
            named_services.extend(CheckContext::new(&examination.snapshot).service_meant(name));
        }
        let Some(newest) = named_services
            .iter()
            .map(|service| changed_at(service))
            .max()
        else {
            let hint = hint(
                name,
                listed
                    .iter()
                    .flat_map(|service| service.stack().into_iter().chain([service.name.as_str()])),
            );
            return Err(ExpectedError::usage(format!(
                "there is no stack or service {name:?}{hint}"
            )));
        };

        let is_left_over = |service: &&Service| {
            newest
                .zip(service.updated)
                .is_some_and(|(newest, updated)| newest.duration_since(updated) > MIN_LEFT_OVER_AGE)
        };
        let (left_over, deployed): (Vec<&Service>, Vec<&Service>) =
            named_services.into_iter().partition(is_left_over);
        Ok(Self {
            name: name.to_owned(),
            services: deployed
                .into_iter()
                .map(|service| service.id.clone())
                .collect(),
            left_over: left_over
                .into_iter()
                .map(|service| service.name.clone())
                .collect(),
        })
    }

    /// Judges the deployment as it is now, and says whether waiting could change that.
    pub fn verdict(&self, examination: &Examination) -> Progress {
        let ctx = CheckContext::new(&examination.snapshot);
        let diagnosis = &examination.diagnosis;
        let mut statuses = Vec::new();
        for service in examination.snapshot.services.items() {
            if self.services.contains(&service.id)
                && let Some(status) = self.status(service, diagnosis, &ctx)
            {
                statuses.push((service, status));
            }
        }

        let reason_to_wait = if statuses.len() < self.services.len() {
            Some("the managers do not list all of its services".to_owned())
        } else {
            diagnosis
                .reason_swarm_is_starting()
                .map(|gap| gap.why.to_string())
        };
        let has_failed = statuses
            .iter()
            .any(|(_, status)| status.is_final && status.seen.state == State::Broken);
        let has_settled =
            reason_to_wait.is_none() && statuses.iter().all(|(_, status)| status.is_final);

        let hops = self.hops(&statuses, reason_to_wait, &ctx);
        let worst = hops
            .iter()
            .map(|hop| hop.state)
            .max()
            .unwrap_or(State::Holds);
        let mut notes = Vec::new();
        if !self.left_over.is_empty() {
            notes.push(format!(
                "Not part of this deployment: {}.",
                self.left_over.join(", ")
            ));
        }

        let mut causes = Vec::new();
        if worst == State::Holds {
            notes.extend(caveats_on_success(&statuses, diagnosis));
        } else {
            causes = find_causes(worst, &statuses, diagnosis);
        }
        if let Some(warning) = diagnosis
            .secrets
            .warning_for(causes.iter().flat_map(Cause::findings))
        {
            notes.push(format!("The {warning}."));
        }

        let answer = Explanation {
            question: self.name.clone(),
            is_masked: false,
            reply: None,
            hops,
            causes,
            elsewhere: Vec::new(),
            suspect: None,
            leads: Vec::new(),
            note: (!notes.is_empty()).then(|| notes.join(" ")),
        };
        Progress {
            answer,
            is_final: has_failed || has_settled,
        }
    }

    /// One hop for each service, and an unknown hop if the deployment as a whole has to wait.
    fn hops(
        &self,
        statuses: &[(&Service, ServiceStatus<'_>)],
        reason_to_wait: Option<String>,
        ctx: &CheckContext<'_>,
    ) -> Vec<Hop> {
        let mut observations: Vec<_> = statuses
            .iter()
            .map(|(service, status)| (service.name.as_str(), status.seen.clone()))
            .collect();
        if let Some(reason) = reason_to_wait {
            observations.push((
                &self.name,
                unknown_condition(Condition::Progress, &self.name, reason, ctx),
            ));
        }

        let withheld = swarm_facts::hidden::withheld_on(&[ctx.snapshot]);
        let mut hops = Vec::new();
        for (name, mut observation) in observations {
            observation.evidence = withheld.mask(&observation.evidence);
            hops.push(Hop::new(name, observation));
        }
        hops
    }
}

/// The root causes that concern the services in this state.
fn find_causes(
    state: State,
    statuses: &[(&Service, ServiceStatus<'_>)],
    diagnosis: &Diagnosis,
) -> Vec<Cause> {
    let is_relevant = |finding: &Finding| {
        statuses
            .iter()
            .filter(|(_, status)| status.seen.state == state)
            .any(|(service, status)| {
                is_about(finding, &service.name) || status.error == Some(finding)
            })
    };
    diagnosis
        .findings
        .iter()
        .filter(|cause| cause.findings().any(is_relevant))
        .cloned()
        .collect()
}

fn caveats_on_success(
    statuses: &[(&Service, ServiceStatus<'_>)],
    diagnosis: &Diagnosis,
) -> Vec<String> {
    let mut caveats = Vec::new();
    let has_unexamined_tasks = diagnosis.header.other_task_nodes > 0;
    // If a node was to be examined and was not, --all-nodes has already been tried.
    let has_missed_node = diagnosis.not_examined().next().is_some();
    if has_unexamined_tasks && !has_missed_node {
        caveats.push(
            "The tasks on other nodes were not examined from inside; --all-nodes does that."
                .to_owned(),
        );
    }
    caveats.extend(warn_of_failed_connections(statuses, diagnosis));
    caveats
}
