//! The verdict on a deployment, with one hop for each service. It is unknown while the outcome is open.

use super::{Explanation, Hop, State, is_about};
use crate::Examination;
use crate::judge::Cause;
use std::collections::BTreeMap;
use swarm_facts::service::Service;
use swarm_facts::{ServiceId, SignedDuration, Timestamp};
use swarm_model::conditions::observe::Observer;
use swarm_model::tasks::rollout::{Stage, stage};
use swarm_model::{CheckContext, Condition, Finding, Severity, Subject};
use swarm_terminal::error::ExpectedError;
use swarm_terminal::spelling::hint;

/// A service that was last changed so long before the others is no longer in the stack file.
const LEFT_OVER: SignedDuration = SignedDuration::from_mins(15);

/// How long proxies may take to move to new tasks. Traefik reads them every 15 s.
const SWITCH_GRACE: SignedDuration = SignedDuration::from_secs(20);

/// The services that were just deployed.
pub struct Deployment {
    name: String,
    /// When each was changed. What ended before that does not count.
    began: BTreeMap<ServiceId, Option<Timestamp>>,
    left_over: Vec<String>,
}

impl Deployment {
    /// The stack or the service with this name.
    ///
    /// # Errors
    /// If there is none, or no manager answers.
    pub fn find(name: &str, seen: &Examination) -> Result<Self, ExpectedError> {
        let all = seen.snapshot.services.get().map_err(|gap| {
            ExpectedError::usage(format!("--wait needs a manager's list of services: {}", gap.why))
        })?;
        let mut own: Vec<&Service> = all.iter().filter(|service| service.stack() == Some(name)).collect();
        own.extend(CheckContext::new(&seen.snapshot).service_meant(name).filter(|_| own.is_empty()));
        let began =
            |service: &Service| service.update.as_ref().and_then(|update| update.started).or(service.updated);
        let Some(newest) = own.iter().map(|service| began(service)).max() else {
            let hint = hint(
                name,
                all.iter().flat_map(|service| service.stack().into_iter().chain([service.name.as_str()])),
            );
            return Err(ExpectedError::usage(format!("there is no stack or service {name:?}{hint}")));
        };
        let is_old = |service: &&Service| {
            newest.zip(service.updated).is_some_and(|(newest, own)| newest.duration_since(own) > LEFT_OVER)
        };
        let (old, new): (Vec<&Service>, Vec<&Service>) = own.into_iter().partition(is_old);
        Ok(Self {
            name: name.to_owned(),
            began: new.into_iter().map(|service| (service.id.clone(), began(service))).collect(),
            left_over: old.into_iter().map(|service| service.name.clone()).collect(),
        })
    }

    /// Whether a finding keeps one of the services from answering. A proxy is not to blame for the backends of other deployments.
    fn is_failed_by(&self, finding: &Finding, service: &Service, ctx: &CheckContext<'_>) -> bool {
        use Condition::{
            Entrance, Listening, Loaded, Name, Proxy, Published, Reach, Request, Serving, Working,
        };
        let is_foreign = |backend: &Subject| match backend {
            Subject::Service(name) => ctx
                .services_called(name)
                .any(|other| other.name == *name && !self.began.contains_key(&other.id)),
            _ => false,
        };
        // A missing network or a wrong port may just as well be the proxy's own mistake.
        let is_at_fault =
            |backend: &Subject| finding.places().chain(&finding.needs).any(|place| place == backend);
        let is_of_others = !finding.leads_to.is_empty()
            && finding.leads_to.iter().all(|backend| is_foreign(backend) && is_at_fault(backend));
        let subject = Subject::from(service);
        let cannot_be_found = finding.role.explains.contains(&Name) && is_at_fault(&subject);
        finding.severity == Severity::Error
            && (cannot_be_found
                || finding.leads_to.contains(&subject)
                || finding.subject == subject && !is_of_others)
            && finding.broken().any(|condition| {
                matches!(
                    condition,
                    Entrance
                        | Listening
                        | Loaded
                        | Name
                        | Proxy
                        | Published
                        | Reach
                        | Request
                        | Serving
                        | Working
                )
            })
    }

    /// Whether an error may end by itself: a server still opens its port, or a proxy still has the addresses of the old tasks.
    fn may_pass(&self, finding: &Finding, ctx: &CheckContext<'_>) -> bool {
        let services = self.began.keys().filter_map(|id| ctx.service(id));
        let newest = services
            .flat_map(|service| ctx.tasks_of(service))
            .filter(|task| task.state == swarm_facts::TaskState::Running)
            .filter_map(|task| task.since)
            .max();
        let is_of_connection = [Condition::Reach, Condition::Request, Condition::Serving]
            .into_iter()
            .any(|shown| finding.shows(shown));
        let listens_elsewhere = finding.rests_on.contains(&Condition::Published);
        finding.shows(Condition::Reach)
            && finding.needs.as_ref().is_some_and(|needed| *needed != finding.subject)
            || is_of_connection && !listens_elsewhere && newest.is_some() && ctx.age_of(newest) < SWITCH_GRACE
    }

    /// Where it stands now.
    pub fn verdict(&self, seen: &Examination) -> Explanation {
        let ctx = CheckContext::new(&seen.snapshot);
        let listed = seen.snapshot.services.items().iter().filter(|_| seen.snapshot.tasks.peek().is_some());
        let stages: Vec<(&Service, Stage)> = listed
            .filter_map(|service| Some((service, stage(service, *self.began.get(&service.id)?, &ctx))))
            .collect();
        let is_any_starting = stages.iter().any(|(_, stage)| matches!(stage, Stage::Starting(_)));
        let are_all_running = stages.iter().all(|(_, stage)| matches!(stage, Stage::Running(_)));
        let withheld = swarm_facts::hidden::withheld_on(&[&seen.snapshot]);
        let observer = Observer::of_swarm(&seen.snapshot);
        let mut hops = Vec::new();
        for (service, stage) in stages {
            let (state, detail) = match stage {
                Stage::Running(detail) => match seen
                    .diagnosis
                    .all_findings()
                    .find(|finding| self.is_failed_by(finding, service, &ctx))
                {
                    Some(finding) if !are_all_running || self.may_pass(finding, &ctx) => {
                        (State::Unknown, finding.summary.clone())
                    }
                    Some(finding) => (State::Broken, finding.summary.clone()),
                    None => match seen.diagnosis.start_of(&service.into()) {
                        Some(gap) => (State::Unknown, gap.why.to_string()),
                        None => (State::Holds, detail),
                    },
                },
                Stage::Exiting(detail) if is_any_starting => (State::Unknown, detail),
                Stage::Starting(detail) => (State::Unknown, detail),
                Stage::Exiting(detail) | Stage::Failed(detail) => (State::Broken, detail),
            };
            let reading = Ok((state, withheld.mask(&detail)));
            hops.push(Hop::new(&service.name, observer.reads(Condition::Progress, service.into(), reading)));
        }
        if hops.len() < self.began.len() {
            let reading = Ok((State::Unknown, "the managers do not list all of its services".to_owned()));
            hops.push(Hop::new(&self.name, observer.reads(Condition::Progress, Subject::Cluster, reading)));
        }
        let worst = hops.iter().map(|hop| hop.state).max().filter(|worst| *worst != State::Holds);
        let is_about_worst = |finding: &Finding| {
            hops.iter().any(|hop| Some(hop.state) == worst && is_about(finding, &hop.what))
        };
        let causes: Vec<Cause> = seen
            .diagnosis
            .findings
            .iter()
            .filter(|cause| cause.findings().any(is_about_worst))
            .cloned()
            .collect();
        let mut notes = Vec::from_iter(
            (!self.left_over.is_empty())
                .then(|| format!("Not part of this deployment: {}.", self.left_over.join(", "))),
        );
        if worst.is_none()
            && seen.diagnosis.header.other_task_nodes > 0
            && seen.diagnosis.not_examined().next().is_none()
        {
            notes.push(
                "The tasks on other nodes were not examined from inside; --all-nodes does that.".to_owned(),
            );
        }
        let warning = seen.diagnosis.secrets.warning_for(causes.iter().flat_map(Cause::findings));
        notes.extend(warning.map(|warning| format!("The {warning}.")));
        let note = notes.into_iter().reduce(|all, next| format!("{all} {next}"));
        Explanation {
            question: self.name.clone(),
            is_masked: false,
            reply: None,
            hops,
            causes,
            elsewhere: Vec::new(),
            suspect: None,
            leads: Vec::new(),
            note,
        }
    }
}
