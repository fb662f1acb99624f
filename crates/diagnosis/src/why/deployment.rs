//! The verdict on a deployment: what `why` says about each of its services, once waiting would change nothing.
//!
//! That is as soon as one service has failed for good, or once no service needs more time.

mod lines;
mod patience;
mod release;
mod streak;

pub use streak::Streak;

use super::explanation::mask_secrets;
use super::{AnswerBuilder, Explanation, Hop, State};
use crate::Examination;
use crate::judge::{Cause, Diagnosis};
use crate::policy::FOLDER_CONFIGURATION;
use lines::{Line, is_failed_dependency};
use patience::Patience;
use std::collections::BTreeSet;
use std::time::Duration;
use swarm_facts::connection::request::Url;
use swarm_facts::service::Service;
use swarm_facts::{ServiceId, SignedDuration, Vantage};
use swarm_model::conditions::observe::workload::unknown_condition;
use swarm_model::paths::running_workloads;
use swarm_model::phrase::join_names;
use swarm_model::requests::sent_requests;
use swarm_model::tasks::state::changed_at;
use swarm_model::vitals::{Component, Health};
use swarm_model::{CheckContext, Condition, Finding, Subject};
use swarm_terminal::error::ExpectedError;
use swarm_terminal::spelling::hint;

/// A deploy updates each service of its file, one after the other. One that was changed before such a pause is no longer in that file.
const MAX_PAUSE_IN_DEPLOY: SignedDuration = SignedDuration::from_mins(2);

/// The services that were just deployed.
pub struct Deployment {
    name: String,
    services: BTreeSet<ServiceId>,
    /// The services of the stack that this deployment did not touch.
    left_over: Vec<String>,
    /// How long each task has to run, beyond the time that `run` asks for.
    survival: SignedDuration,
    /// Whether the examinations are to request a URL.
    expects_request: bool,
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
            named_services.extend(CheckContext::new(&examination.snapshot).resolve_service(name));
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

        let times =
            BTreeSet::from_iter(named_services.iter().filter_map(|service| service.updated));
        let began = newest.map(|newest| {
            times.into_iter().rev().fold(newest, |began, earlier| {
                let is_of_deploy = began.duration_since(earlier) <= MAX_PAUSE_IN_DEPLOY;
                if is_of_deploy {
                    began.min(earlier)
                } else {
                    began
                }
            })
        });
        let is_left_over =
            |service: &&Service| service.updated.is_some() && service.updated < began;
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
            survival: SignedDuration::ZERO,
            expects_request: false,
        })
    }

    /// Lets it pass only once each task has run for this long.
    pub fn surviving(self, time: Duration) -> Self {
        let survival = SignedDuration::try_from(time).unwrap_or(SignedDuration::MAX);
        Self { survival, ..self }
    }

    /// Says whether the next examinations request a URL, so that one without a request cannot pass.
    pub fn expect_request(&mut self, is_expected: bool) {
        self.expects_request = is_expected;
    }

    /// How the deployment is now, and whether waiting could change that.
    pub fn verdict(&self, examination: &Examination) -> Progress {
        let ctx = CheckContext::new(&examination.snapshot);
        let diagnosis = &examination.diagnosis;
        let lines = self.lines(diagnosis, &ctx);

        let is_broken = |line: &Line| line.hop.state == State::Broken;
        let is_final = lines.iter().any(|line| line.is_final && is_broken(line))
            || lines.iter().all(|line| line.is_final);
        let worst = lines.iter().map(|line| line.hop.state).max();
        let failing = lines
            .iter()
            .filter(|line| Some(line.hop.state) == worst && line.hop.state != State::Holds);
        let related = Vec::from_iter(failing.flat_map(|line| &line.related));
        let is_related = |cause: &&Cause| cause.findings().any(|it| related.contains(&it));
        let causes = Vec::from_iter(diagnosis.findings.iter().filter(is_related).cloned());

        let mut hops = Vec::from_iter(lines.into_iter().map(|line| line.hop));
        mask_secrets(&mut hops, &mut [], ctx.snapshot);
        let answer = Explanation {
            question: self.name.clone(),
            is_masked: false,
            reply: None,
            hops,
            causes,
            elsewhere: Vec::new(),
            suspect: None,
            leads: Vec::new(),
            note: None,
            way_back: Vec::new(),
        };
        Progress { answer, is_final }
    }

    /// The most tasks that one of its services runs. Any of them may be behind a URL.
    pub fn most_replicas(&self, examination: &Examination) -> u64 {
        let ctx = CheckContext::new(&examination.snapshot);
        let deployed = self.deployed(&ctx).into_iter();
        let running = deployed.map(|service| ctx.state_of(service).running.len());
        running.max().unwrap_or(0) as u64
    }

    /// Refuses a URL from the current folder, unless this release or the last one routes it. Anyone may have put that file there.
    pub fn refusal_of(&self, url: &Url, examination: &Examination) -> Option<Hop> {
        let ctx = CheckContext::new(&examination.snapshot);
        if release::is_routed(url, &self.deployed(&ctx), &ctx) {
            return None;
        }
        let reason = format!(
            "no request was sent, because {} has no route for this host; to allow it, add --config {FOLDER_CONFIGURATION}",
            self.name
        );
        Some(Hop::new(
            url.host.as_str(),
            unknown_condition(Condition::Progress, &self.name, reason, &ctx),
        ))
    }

    /// Takes the lines about URLs out of an answer in which everything holds.
    pub fn take_url_hops(&self, progress: &mut Progress) -> Vec<Hop> {
        let hops = &mut progress.answer.hops;
        hops.split_off(self.services.len().min(hops.len()))
    }

    fn deployed<'a>(&self, ctx: &CheckContext<'a>) -> Vec<&'a Service> {
        let listed = ctx.snapshot.services.items().iter();
        listed
            .filter(|service| self.services.contains(&service.id))
            .collect()
    }

    /// One line for each service and for the URL that was asked, and one more if the deployment as a whole has to wait.
    fn lines(&self, diagnosis: &Diagnosis, ctx: &CheckContext<'_>) -> Vec<Line> {
        let deployed = self.deployed(ctx);
        let found = findings_about(&deployed, diagnosis);
        let workloads = running_workloads(ctx, |_, _| ());
        let mut builder = AnswerBuilder::new(ctx, &workloads, diagnosis, &found);
        let patience = Patience::new(&deployed, self.survival, diagnosis, ctx);

        // A busy manager may answer the next time.
        if let Err(gap) = ctx.snapshot.nodes.get().and(ctx.snapshot.tasks.get()) {
            let reason = format!("the manager has not listed its tasks: {}", gap.why);
            return vec![builder.open_line(&self.name, reason)];
        }

        let mut lines = Vec::new();
        for service in &deployed {
            lines.extend(builder.line_of(service, &patience));
        }
        let reason_to_wait = if lines.len() < self.services.len() {
            Some("the managers do not list all of its services".to_owned())
        } else {
            let starting = diagnosis.reason_swarm_is_starting();
            starting.map(|gap| gap.why.to_string())
        };
        lines.extend(reason_to_wait.map(|reason| builder.open_line(&self.name, reason)));
        lines.extend(builder.lines_of_urls(&patience));
        lines.extend(builder.lines_of_refused_sites(&patience));
        if self.expects_request {
            lines.extend(builder.line_of_unsent_request());
        }
        lines
    }

    /// Ends an answer with the verdict, and with what was not tried. `waited` is the time that the user has allowed.
    pub fn conclude(
        &self,
        progress: Progress,
        waited: Duration,
        examination: &Examination,
    ) -> Explanation {
        let diagnosis = &examination.diagnosis;
        let mut answer = progress.answer.with_missing_nodes(diagnosis);
        let name = &self.name;
        let mut sentences = vec![match answer.state() {
            State::Holds => format!("Passed: {name} runs as it was deployed."),
            State::Broken => format!("Failed: the deployment of {name} does not work."),
            State::Unknown if progress.is_final => {
                format!("Undecided: {name} was not seen to work.")
            }
            State::Unknown => format!("The outcome is still open after {} s.", waited.as_secs()),
        }];

        if answer.state() == State::Holds {
            sentences.extend(self.caveats(examination));
        }
        let ctx = CheckContext::new(&examination.snapshot);
        let deployed = self.deployed(&ctx);
        let lost_sites = release::lost_sites(&deployed, &ctx);
        if !lost_sites.is_empty() {
            sentences.push(format!(
                "Since this release, no service has a route for {}.",
                join_names(&lost_sites)
            ));
        }
        if answer.state() == State::Broken {
            answer.way_back = release::way_back(&deployed, &ctx);
            if deployed.iter().all(|it| it.previous_image.is_some()) && answer.way_back.is_empty() {
                sentences.push(
                    "Swarm has no other version to go back to; deploy the last file that worked."
                        .to_owned(),
                );
            }
        }
        let limits_of_vantage = answer.note.take();
        sentences.extend(limits_of_vantage.filter(|_| answer.state() != State::Broken));
        if !self.left_over.is_empty() {
            let names = self.left_over.join(", ");
            sentences.push(format!("Not part of this deployment: {names}."));
        }
        let quoted = answer.causes.iter().flat_map(Cause::findings);
        let warning = diagnosis.secrets.warning_for(quoted);
        sentences.extend(warning.map(|warning| format!("The {warning}.")));

        answer.note = Some(sentences.join(" "));
        answer
    }

    /// What a deployment that has passed was not tried for, and the failed connections that it may not need.
    fn caveats(&self, examination: &Examination) -> Vec<String> {
        let ctx = CheckContext::new(&examination.snapshot);
        let diagnosis = &examination.diagnosis;
        let header = &diagnosis.header;
        let deployed = self.deployed(&ctx);
        let names = BTreeSet::from_iter(deployed.iter().map(|service| &service.name));
        let dependencies = diagnosis.vitals.iter().filter(
            |vital| matches!(&vital.component, Component::Dependency(to) if names.contains(&to.client)),
        );

        let mut caveats = Vec::new();
        if sent_requests(&ctx).is_empty() {
            caveats.push(
                "No request was sent, so a site that answers with errors passes too; \
                 list it under `urls` in the configuration."
                    .to_owned(),
            );
        } else {
            let unsent = Vec::from_iter(release::unsent_sites(&deployed, &ctx).map(|it| &it.site));
            if !unsent.is_empty() {
                caveats.push(format!("No request was sent for {}.", join_names(&unsent)));
            }
        }
        let cannot_probe = header.vantage == Vantage::Container || header.unprivileged;
        let mut used = dependencies.clone().filter(|vital| !vital.is_unused);
        if cannot_probe && used.any(|vital| vital.health == Health::NotTried) {
            caveats.push("Its connections were not probed; that needs root on a node.".to_owned());
        // If a node was to be examined and was not, --all-nodes has already been tried.
        } else if header.other_task_nodes > 0 && diagnosis.not_examined().next().is_none() {
            caveats.push(format!(
                "The tasks on other nodes were not examined from inside; {}.",
                diagnosis.hint_for_other_nodes()
            ));
        }
        caveats.extend(describe_unread_output(&deployed, &ctx));
        for vital in dependencies.filter(|vital| is_failed_dependency(vital)) {
            caveats.push(format!("Warning: {}.", vital.evidence));
        }
        caveats
    }
}

/// The findings that say that something does not work, except those about other deployments.
fn findings_about(deployed: &[&Service], diagnosis: &Diagnosis) -> Vec<Finding> {
    let own = BTreeSet::from_iter(deployed.iter().map(|service| service.name.as_str()));
    let mut needed = own.clone();
    for vital in diagnosis.vitals.iter() {
        if let Component::Dependency(to) = &vital.component
            && own.contains(to.client.as_str())
        {
            needed.insert(&to.server);
        }
    }

    let is_of_others = |finding: &Finding| {
        let blamed = Vec::from_iter(finding.affected_subjects().chain(&finding.needs));
        // It is not enough that a proxy's routes lead there, because a wrong port may be the proxy's own mistake.
        let blames_other_backend = |backend: &Subject| {
            let is_other = service_name(backend).is_some_and(|name| {
                !own.contains(name) && diagnosis.vitals.of_service(name).is_some()
            });
            is_other && blamed.contains(&backend)
        };
        let named = blamed.iter().copied().chain(&finding.leads_to);
        let services = Vec::from_iter(named.filter_map(service_name));

        (!services.is_empty() && !services.iter().any(|name| needed.contains(name)))
            || (!finding.leads_to.is_empty() && finding.leads_to.iter().all(blames_other_backend))
    };
    diagnosis
        .all_findings()
        .filter(|finding| finding.broken().next().is_some() && !is_of_others(finding))
        .cloned()
        .collect()
}

fn service_name(subject: &Subject) -> Option<&str> {
    match subject {
        Subject::Service(name) => Some(name),
        _ => None,
    }
}

/// Names the running services whose output was not read.
fn describe_unread_output<'a>(deployed: &[&'a Service], ctx: &CheckContext<'a>) -> Option<String> {
    let hosts = ctx.snapshot.hosts.iter();
    let clients = hosts.filter_map(|host| host.clients.peek()).flatten();
    let read = clients.filter(|client| client.unseen.is_none() && client.unread_output.is_none());
    let read = BTreeSet::from_iter(read.map(|client| &client.service));

    let unread = deployed.iter().filter(|service| {
        !read.contains(&service.name) && !ctx.state_of(service).running.is_empty()
    });
    let names = Vec::from_iter(unread.map(|service| &service.name));
    match names.len() {
        0 => None,
        1..=3 => Some(format!("The log of {} was not read.", join_names(&names))),
        many => Some(format!("The logs of {many} services were not read.")),
    }
}
