//! Why a service that runs does not serve its requests. `service/requests-failing` and `service/request-failed` share this.

mod chain;
mod flood;
mod limits;
mod named_setting;
mod overload;
mod relayed;
mod route;
mod setting;
mod waiting;

pub use chain::{chain, servers};
pub use limits::{blocking_limit, describe as describe_gauge};
pub(super) use limits::{raise, state};
pub(super) use named_setting::{name_port_setting, name_quoted_setting};
pub use overload::overload;
pub(super) use relayed::Relayed;
pub use route::{scaled_down, unrouted};
pub(super) use setting::quoted_by;

use super::reasons::reason;
use swarm_catalogue::claim::Writer;
use swarm_facts::service::{Service, base_name};
use swarm_model::paths::ClientService;
use swarm_model::phrase::because;
use swarm_model::remedies::roll_back::{has_way_back, reverts, roll_back};
use swarm_model::tasks::exit_output::{Explained, explained, is_error};
use swarm_model::tasks::last_update::main_edits;
use swarm_model::tasks::usage::usage_of;
use swarm_model::{CheckContext, Confidence, Depth, Effect, Finding, Remedy, Target};
use waiting::{timing_out, waiting};

/// How requests fail.
#[derive(Clone, Copy, PartialEq, Eq)]
pub enum Symptom {
    /// With an error.
    Error,
    /// They are slow, or get no answer.
    Delay,
}

/// What points to the reason.
pub struct Hypothesis {
    /// As it follows the symptom, with the punctuation before it.
    pub clause: String,
    /// What to do about it.
    pub remedy: Remedy,
    /// Whether it is more than a hint.
    pub is_reason: bool,
}

impl Hypothesis {
    fn reason(clause: String, remedy: Remedy) -> Self {
        Self {
            clause,
            remedy,
            is_reason: true,
        }
    }

    /// Completes a finding whose summary is the symptom.
    pub fn complete(self, finding: &mut Finding) {
        finding.summary += &self.clause;
        if !self.is_reason {
            finding.depth = if self.remedy.effect() == Effect::Reads {
                Depth::Symptom
            } else {
                Depth::Meaning
            };
        }
        finding.confidence(Confidence::Medium).remedy(self.remedy);
    }

    /// Adds what a recent update of the service changed. The rollback comes first only if `is_tied`: an update may just as well have
    /// been the repair of something else.
    pub fn with_update(
        mut self,
        service: Option<&Service>,
        is_tied: bool,
        ctx: &CheckContext<'_>,
    ) -> Self {
        let is_recent = |service: &&Service| service.was_just_updated(ctx.snapshot.taken);
        // A change of labels alone replaces no task.
        let can_return = |service: &&Service| {
            has_way_back(service, ctx) || service.changed.is_empty() && !service.edits.is_empty()
        };
        let Some(service) = service.filter(is_recent).filter(can_return) else {
            return self;
        };
        let name = &service.name;
        self.clause.extend(
            main_edits(service, ctx).map(|edits| format!("; the last update of {name} {edits}")),
        );
        if is_tied {
            return Self::reason(self.clause, roll_back(service));
        }
        self.remedy.steps.push(step!(
            "paths/roll-back-if-it-worked",
            Target::AnyManager,
            name,
            reverts = reverts(service)
        ));
        self
    }
}

/// The best lead at the service where requests fail. What the kernel shows comes before what the program says.
pub fn lead<'a>(
    client_service: &ClientService<'a>,
    symptom: Symptom,
    ctx: &CheckContext<'a>,
) -> Hypothesis {
    // Another replica may have got the request.
    let other = ClientService::failing_replica(client_service.name, ctx);
    let client_service = other.as_ref().unwrap_or(client_service);
    let (name, client) = (
        client_service.name,
        client_service.log_source.map(|(client, _)| client),
    );
    let errors = client.into_iter().flat_map(|client| {
        if symptom == Symptom::Delay {
            &[][..]
        } else {
            &client.repeated
        }
        .iter()
        .chain(&client.meanwhile)
    });
    let error = errors.rev().find(|line| is_error(line));
    let known = error.and_then(|line| known_cause(std::slice::from_ref(line), client_service, ctx));
    if let Some(lead) = limits::lead(name, symptom, error.map(String::as_str), ctx) {
        return lead;
    }
    if symptom == Symptom::Delay
        && let Some(lead) = flood::flood(name, ctx).or_else(|| overload(name, None, ctx))
    {
        return lead;
    }
    let mut lead = Hypothesis {
        clause: String::new(),
        remedy: if client_service.is_plain() {
            remedy!("service/read-container-output", client_service.node(), name)
        } else {
            remedy!("paths/read-request-log", Target::AnyManager, name)
        },
        is_reason: false,
    };
    let Some(error) = error else {
        lead.clause = timing_out(client_service, ctx)
            .or_else(|| {
                if symptom == Symptom::Delay {
                    waiting(client_service, ctx)
                } else {
                    None
                }
            })
            .unwrap_or_default();
        return lead.with_update(updated_last(client_service, ctx), false, ctx);
    };
    let message = client.map_or_else(|| error.clone(), |client| client.whole_message(error));
    lead.clause = format!("; {name} logs: {}", without_time(&message).trim());
    let suspect = setting::quoted_by(error, client_service);
    if let Some(found) = known
        .as_ref()
        .zip(client_service.service)
        .and_then(|(cause, service)| reason(cause, service, ctx))
    {
        lead = Hypothesis::reason(
            format!("{}, because {}", lead.clause, found.clause),
            found.remedy,
        );
    } else if let Some(suspect) = &suspect {
        lead = Hypothesis::reason(
            format!("{} ({})", lead.clause, suspect.text),
            remedy!(
                "paths/check-setting",
                Target::AnyManager,
                name = suspect.owner,
                setting = suspect.name
            ),
        );
        if let Some(server) = ctx
            .service_meant(&suspect.owner)
            .filter(|owner| owner.name != name)
        {
            return lead.with_update(
                Some(server),
                setting::was_edited(error, None, server, ctx),
                ctx,
            );
        }
    }
    if let Some(cause) = known.filter(|cause| !cause.error.row.ambiguous && !lead.is_reason) {
        lead.clause = format!("{}{}", because(&cause.error.cause()), lead.clause);
        lead.remedy = remedy_for(&cause, client_service, ctx);
    }
    let of_server = if lead.is_reason {
        None
    } else {
        Relayed::find(error, client_service, ctx)
    };
    // Of two updates, the later one is the suspect.
    let is_server_newer = of_server.as_ref().is_some_and(|relayed| {
        relayed.is_newer_than(client_service) && relayed.lead(lead.remedy.clone(), ctx).is_reason
    });
    let is_tied = client.is_some_and(|client| client.fails_since_start)
        || client_service
            .service
            .is_some_and(|service| setting::was_edited(error, suspect.as_ref(), service, ctx));
    if !is_server_newer {
        lead = lead.with_update(client_service.service, is_tied, ctx);
    }
    if lead.is_reason {
        return lead;
    }
    let Some(relayed) = of_server else {
        return lead;
    };
    let behind = relayed.lead(lead.remedy, ctx);
    Hypothesis {
        clause: lead.clause + &behind.clause,
        ..behind
    }
}

/// Of a service and its servers, the one with the latest update.
fn updated_last<'a>(
    client_service: &ClientService<'a>,
    ctx: &CheckContext<'a>,
) -> Option<&'a Service> {
    let on_path = servers(client_service, ctx)
        .into_iter()
        .filter_map(|server| server.service)
        .chain(client_service.service);
    // A deployment also touches the services that it does not change.
    let changed = on_path.filter(|service| {
        service.was_just_updated(ctx.snapshot.taken) && main_edits(service, ctx).is_some()
    });
    changed.max_by_key(|service| service.updated)
}

/// What to do about a known error of a service or a plain container that keeps running.
pub(super) fn remedy_for(
    cause: &Explained<'_>,
    client_service: &ClientService<'_>,
    ctx: &CheckContext<'_>,
) -> Remedy {
    let title = format!("Fix the error that {} logs", client_service.name);
    if client_service.is_plain() {
        return cause.container_remedy(title, client_service.name, client_service.node());
    }
    cause.remedy(
        title,
        client_service.name,
        client_service.service,
        client_service.node(),
        ctx,
    )
}

/// The known error in the lines of a running program, unless its specification rules that out.
pub(super) fn known_cause<'l>(
    lines: &'l [String],
    client_service: &ClientService<'_>,
    ctx: &CheckContext<'_>,
) -> Option<Explained<'l>> {
    explained(lines, Writer::Running, ctx.errors).filter(|cause| {
        !client_service
            .service
            .is_some_and(|service| cause.is_contradicted_by(service))
    })
}

/// The server that an error names by its host or its program.
fn answering<'a>(
    error: &str,
    client_service: &ClientService<'a>,
    ctx: &CheckContext<'a>,
) -> Option<&'a Service> {
    let has = |name: &str| {
        error
            .split(|char: char| !char.is_alphanumeric() && char != '_')
            .any(|word| word.eq_ignore_ascii_case(name))
    };
    servers(client_service, ctx)
        .into_iter()
        .filter_map(|server| server.service)
        .find(|server| has(base_name(&server.image)) || server.names().any(has))
}

/// A line of a log without the date and the time at its start.
pub(super) fn without_time(line: &str) -> &str {
    let is_time = |word: &str| {
        word.len() >= 8
            && word
                .chars()
                .all(|char| char.is_ascii_digit() || "-/:.,TZ+[]".contains(char))
    };
    let length: usize = line
        .split_inclusive(' ')
        .take(2)
        .take_while(|word| is_time(word.trim_end()))
        .map(str::len)
        .sum();
    &line[length..]
}
