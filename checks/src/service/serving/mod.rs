//! Finds out why a running service does not serve its requests, for `service/requests-failing` and `service/request-failed`.
//!
//! [`follow_failure`] follows a failure to the last service that fails. [`find_lead`] then returns the best [`Hypothesis`] for that service.
//! A hypothesis is also called a lead. A [`ClientService`] is a service or a plain container, with its log and connections.

mod chain;
mod flood;
mod limits;
pub mod lost_packet;
mod named_setting;
mod overload;
mod relayed;
mod route;
mod setting;
mod waiting;

pub use chain::{follow_failure, servers_of};
pub use limits::{blocking_limit, describe_gauge};
pub(super) use limits::{describe_reached_limit, raise_limit};
pub(super) use named_setting::{name_port_setting, name_quoted_setting};
pub use overload::find_overload;
pub(super) use relayed::Relayed;
pub use route::{explain_missing_route, scaled_down};
pub(super) use setting::find_quoted_setting;

use super::reasons::find_reason;
use setting::Suspect;
use swarm_catalogue::claim::Writer;
use swarm_facts::service::{Service, base_name};
use swarm_model::paths::ClientService;
use swarm_model::phrase::because;
use swarm_model::remedies::roll_back::{describe_rollback, has_way_back, roll_back};
use swarm_model::tasks::exit_output::{Explained, explain_last_lines, is_error};
use swarm_model::tasks::last_update::main_edits;
use swarm_model::tasks::usage::usage_of;
use swarm_model::{CheckContext, Confidence, Depth, Effect, Finding, Remedy, Target};
use waiting::{describe_open_connections, describe_timeouts};

/// How requests fail.
#[derive(Clone, Copy, PartialEq, Eq)]
pub enum Symptom {
    Error,
    /// They are slow, or get no answer.
    Delay,
}

/// A possible reason for a failure.
pub struct Hypothesis {
    /// The text to append to the symptom, with its leading punctuation.
    pub clause: String,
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
        // After a mere hint, record how little is known, so that the search for the cause goes on. A remedy that only reads,
        // such as showing the log, means that not even the meaning of the error is known.
        if !self.is_reason {
            finding.depth = if self.remedy.effect() == Effect::Reads {
                Depth::Symptom
            } else {
                Depth::Meaning
            };
        }
        finding.confidence(Confidence::Medium).remedy(self.remedy);
    }

    /// Names a recent update of the service, and offers a rollback as the last step.
    pub(super) fn mentioning_update(
        self,
        service: Option<&Service>,
        ctx: &CheckContext<'_>,
    ) -> Self {
        let is_update_the_cause = false;
        self.with_update(service, is_update_the_cause, ctx)
    }

    /// Names a recent update of the service. The rollback replaces the remedy only if the update is known to be the cause,
    /// because an update may just as well have repaired something else.
    pub fn with_update(
        mut self,
        service: Option<&Service>,
        is_update_the_cause: bool,
        ctx: &CheckContext<'_>,
    ) -> Self {
        let Some(service) = service.filter(|service| service.was_just_updated(ctx.snapshot.taken))
        else {
            return self;
        };
        // An update that changed only labels has replaced no task.
        let changed_only_labels = service.changed.is_empty() && !service.edits.is_empty();
        let can_roll_back = has_way_back(service, ctx) || changed_only_labels;
        if !can_roll_back {
            return self;
        }

        let name = &service.name;
        if let Some(edits) = main_edits(service, ctx) {
            self.clause += &format!("; the last update of {name} {edits}");
        }
        if is_update_the_cause {
            return Self::reason(self.clause, roll_back(service));
        }
        self.remedy.steps.push(step!(
            "paths/roll-back-if-it-worked",
            Target::AnyManager,
            name,
            reverts = describe_rollback(service)
        ));
        self
    }
}

/// Finds the best lead at the service where requests fail. The kernel's counters take priority over the program's log.
pub fn find_lead<'a>(
    client_service: &ClientService<'a>,
    symptom: Symptom,
    ctx: &CheckContext<'a>,
) -> Hypothesis {
    // Another replica may have got the request.
    let failing_replica = ClientService::failing_replica(client_service.name, ctx);
    let client_service = failing_replica.as_ref().unwrap_or(client_service);
    let name = client_service.name;
    let error = last_logged_error(client_service, symptom);

    if let Some(lead) = limits::find_limit(name, symptom, error.map(String::as_str), ctx) {
        return lead;
    }
    let unknown_client = None;
    if symptom == Symptom::Delay
        && let Some(lead) = flood::find_flooding_client(name, ctx)
            .or_else(|| find_overload(name, unknown_client, ctx))
    {
        return lead;
    }

    match error {
        Some(error) => lead_from_error(error, client_service, ctx),
        None => lead_from_connections(client_service, symptom, ctx),
    }
}

/// The last error among those that the program keeps repeating and those that it logged during the request (`meanwhile`).
/// For a delay, only the latter count.
fn last_logged_error<'a>(
    client_service: &ClientService<'a>,
    symptom: Symptom,
) -> Option<&'a String> {
    let (client, _) = client_service.log_source?;
    let repeated: &[String] = match symptom {
        Symptom::Error => &client.repeated,
        Symptom::Delay => &[],
    };
    repeated
        .iter()
        .chain(&client.meanwhile)
        .rfind(|line| is_error(line))
}

fn hint_to_read_log(clause: String, client_service: &ClientService<'_>) -> Hypothesis {
    let name = client_service.name;
    let remedy = if client_service.is_plain() {
        remedy!("service/read-container-output", client_service.node(), name)
    } else {
        remedy!("paths/read-request-log", Target::AnyManager, name)
    };
    Hypothesis {
        clause,
        remedy,
        is_reason: false,
    }
}

fn lead_from_connections<'a>(
    client_service: &ClientService<'a>,
    symptom: Symptom,
    ctx: &CheckContext<'a>,
) -> Hypothesis {
    let mut clause = describe_timeouts(client_service, ctx);
    if clause.is_none() && symptom == Symptom::Delay {
        clause = describe_open_connections(client_service, ctx);
    }
    hint_to_read_log(clause.unwrap_or_default(), client_service)
        .mentioning_update(last_updated_service(client_service, ctx), ctx)
}

/// Quotes the error, and adds the first of these that is found: a reason in the service's spec, a setting whose value the error
/// repeats, or else the error's general meaning together with a recent update or the server that it comes from.
fn lead_from_error<'a>(
    error: &String,
    client_service: &ClientService<'a>,
    ctx: &CheckContext<'a>,
) -> Hypothesis {
    let name = client_service.name;
    let message = match client_service.log_source {
        Some((client, _)) => client.whole_message(error),
        None => error.clone(),
    };
    let quote = format!("; {name} logs: {}", without_time(&message).trim());
    let known = known_cause(std::slice::from_ref(error), client_service, ctx);
    let suspect = setting::find_quoted_setting(error, client_service);
    let is_update_the_cause = began_with_update(error, suspect.as_ref(), client_service, ctx);

    if let Some(cause) = &known
        && let Some(service) = client_service.service
        && let Some(found) = find_reason(cause, service, ctx)
    {
        let clause = format!("{}, because {}", quote, found.clause);
        return Hypothesis::reason(clause, found.remedy).with_update(
            Some(service),
            is_update_the_cause,
            ctx,
        );
    }

    if let Some(suspect) = suspect {
        let remedy = remedy!(
            "paths/check-setting",
            Target::AnyManager,
            name = suspect.owner,
            setting = suspect.name
        );
        let lead = Hypothesis::reason(format!("{} ({})", quote, suspect.text), remedy);
        // If the setting belongs to a server, that server's update is the one to name.
        return match ctx.service_meant(&suspect.owner) {
            Some(server) if server.name != name => {
                let error_names_server_edit = setting::was_edited(error, None, server, ctx);
                lead.with_update(Some(server), error_names_server_edit, ctx)
            }
            _ => lead.with_update(client_service.service, is_update_the_cause, ctx),
        };
    }

    let mut hint = hint_to_read_log(quote, client_service);
    if let Some(cause) = known.filter(|cause| !cause.error.row.ambiguous) {
        hint.clause = format!("{}{}", because(&cause.error.cause()), hint.clause);
        hint.remedy = remedy_for(&cause, client_service, ctx);
    }
    blame_update_or_server(hint, error, is_update_the_cause, client_service, ctx)
}

fn began_with_update(
    error: &str,
    suspect: Option<&Suspect>,
    client_service: &ClientService<'_>,
    ctx: &CheckContext<'_>,
) -> bool {
    let fails_since_start = client_service
        .log_source
        .is_some_and(|(client, _)| client.fails_since_start);
    fails_since_start
        || client_service
            .service
            .is_some_and(|service| setting::was_edited(error, suspect, service, ctx))
}

/// Extends a hint with the service's own update, or with the server that the error comes from.
fn blame_update_or_server<'a>(
    mut lead: Hypothesis,
    error: &str,
    is_update_the_cause: bool,
    client_service: &ClientService<'a>,
    ctx: &CheckContext<'a>,
) -> Hypothesis {
    let Some(relayed) = Relayed::find(error, client_service, ctx) else {
        return lead.with_update(client_service.service, is_update_the_cause, ctx);
    };

    // If both the client and the server were updated, the later update is the suspect.
    let is_server_to_blame =
        relayed.is_newer_than(client_service) && relayed.lead(lead.remedy.clone(), ctx).is_reason;
    if !is_server_to_blame {
        lead = lead.with_update(client_service.service, is_update_the_cause, ctx);
    }
    // The client's own update explains the error, so there is no need to name the server.
    if lead.is_reason {
        return lead;
    }

    let at_server = relayed.lead(lead.remedy, ctx);
    Hypothesis {
        clause: lead.clause + &at_server.clause,
        ..at_server
    }
}

/// Of a service and its servers, the one with the latest update.
fn last_updated_service<'a>(
    client_service: &ClientService<'a>,
    ctx: &CheckContext<'a>,
) -> Option<&'a Service> {
    let on_path = servers_of(client_service, ctx)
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
    explain_last_lines(lines, Writer::Running, ctx.errors).filter(|cause| {
        !client_service
            .service
            .is_some_and(|service| cause.is_contradicted_by(service))
    })
}

/// The server that an error names by its host or its program.
fn server_named_in<'a>(
    error: &str,
    client_service: &ClientService<'a>,
    ctx: &CheckContext<'a>,
) -> Option<&'a Service> {
    let has_word = |name: &str| {
        error
            .split(|char: char| !char.is_alphanumeric() && char != '_')
            .any(|word| word.eq_ignore_ascii_case(name))
    };
    servers_of(client_service, ctx)
        .into_iter()
        .filter_map(|server| server.service)
        .find(|server| has_word(base_name(&server.image)) || server.names().any(has_word))
}

/// A line of a log without the date and the time at its start.
pub(super) fn without_time(line: &str) -> &str {
    const MIN_LENGTH: usize = "12:00:00".len();
    // The date and the time may be separate words, as in `2025/01/31 12:00:00`.
    const MAX_WORDS: usize = 2;

    let is_time = |word: &str| {
        word.len() >= MIN_LENGTH
            && word
                .chars()
                .all(|char| char.is_ascii_digit() || "-/:.,TZ+[]".contains(char))
    };
    let length: usize = line
        .split_inclusive(' ')
        .take(MAX_WORDS)
        .take_while(|word| is_time(word.trim_end()))
        .map(str::len)
        .sum();
    &line[length..]
}
