//! A client may only be passing on an error of its server. This module finds that server.

use super::{Cause, Failure, Setting, servers_of};
use swarm_catalogue::{ErrorClass, ErrorSource};
use swarm_facts::connection::{Client, DATABASE_PORTS};
use swarm_facts::service::{Mount, Service, base_name};
use swarm_facts::volume::Volume;
use swarm_facts::{NodeName, SignedDuration};
use swarm_model::apps::workload::is_stateful;
use swarm_model::paths::{RunningWorkload, Server};
use swarm_model::tasks::task_slots::nodes_of;
use swarm_model::{CheckContext, Clause, Effect, Remedy, Target};

/// How many words in a row two lines have to share to be the same message.
const SHARED_WORDS: usize = 4;
/// The volumes of one deployment are created within this time.
const SAME_DEPLOYMENT: SignedDuration = SignedDuration::from_secs(5);
/// How long a volume counts as new.
const MAX_NEW_VOLUME_AGE: SignedDuration = SignedDuration::from_hours(24);

/// Names the server that the error of a running program comes from.
pub(super) fn explain<'a>(failure: &Failure<'a>, ctx: &CheckContext<'a>) -> Option<Cause> {
    if failure.ended().is_some() {
        return None;
    }
    let workload = &failure.workload;
    let relayed = Relayed::find(failure.errors.first()?, workload, ctx)?;

    let cause = Cause::hint(failure.observed(), failure.advice.clone());
    Some(relayed.add_to(cause, ctx))
}

/// The server from which an error comes.
pub(in crate::service) struct Relayed<'a> {
    pub(in crate::service) server: &'a Service,
    /// The same error in the server's own log.
    pub(in crate::service) echo: Option<&'a str>,
    /// Whether the server already wrote one of its repeated errors in its first seconds.
    fails_since_start: bool,
    /// Whether the error says that a table or a database is missing.
    pub(in crate::service) lacks_data: bool,
}

impl<'a> Relayed<'a> {
    /// Prefers a database that logs the same message. Otherwise takes the client's only database if the error is typical of one,
    /// or else the server that the error names.
    pub(in crate::service) fn find(
        error: &str,
        workload: &RunningWorkload<'a>,
        ctx: &CheckContext<'a>,
    ) -> Option<Self> {
        let known = ctx
            .errors
            .find(ErrorSource::Program, error)
            .or_else(|| ctx.errors.find_as_pasted(error));
        let kind = known.and_then(|known| known.row.kind);
        let lacks_data = kind == Some(ErrorClass::MissingData);

        if let Some((server, container, echo)) = find_database_logging(error, workload, ctx) {
            return Some(Self {
                server,
                echo: Some(echo),
                fails_since_start: container.fails_since_start,
                lacks_data,
            });
        }

        let database = if lacks_data || kind == Some(ErrorClass::DatabaseRefusal) {
            only_database(workload, ctx)
        } else {
            None
        };
        let server = database.or_else(|| server_named_in(error, workload, ctx))?;
        Some(Self {
            server,
            echo: None,
            fails_since_start: false,
            lacks_data,
        })
    }

    /// Whether there is better evidence than the server's name in the error.
    pub(in crate::service) fn is_certain(&self) -> bool {
        self.echo.is_some() || self.lacks_data
    }

    /// Whether the server was changed after the client, or the client has no known change.
    pub(in crate::service) fn is_newer_than(&self, workload: &RunningWorkload<'_>) -> bool {
        workload
            .service
            .is_none_or(|client| client.changed.is_empty() || client.updated < self.server.updated)
    }

    /// Whether the server was changed last, and what is known about it explains the error.
    pub(in crate::service) fn is_to_blame(
        &self,
        client: &RunningWorkload<'_>,
        advice: &Remedy,
        ctx: &CheckContext<'a>,
    ) -> bool {
        let cause = self.add_to(Cause::hint([], advice.clone()), ctx);
        self.is_newer_than(client) && cause.beside_predecessor(ctx).is_reason
    }

    /// Names the server, and places the fault there.
    fn add_to(&self, mut lead: Cause, ctx: &CheckContext<'a>) -> Cause {
        let server = self.server;
        let name = &server.name;
        lead.clauses.push(Clause::Also(match self.echo {
            Some(_) => format!("that error comes from {name}"),
            None => format!("that is about its connection to {name}"),
        }));

        if self.lacks_data
            && let Some(mount) = server.mounts.iter().find(|mount| mount.is_local_volume())
        {
            lead = self.add_volume(lead, mount, ctx);
        }
        let at_start = self.fails_since_start.then_some(Setting::OfContainer);
        let of_data = self.lacks_data.then_some(Setting::AnyMount);
        let settings = [Some(Setting::AnyConfig), at_start, of_data];
        lead.placed_in(Some(server), settings.into_iter().flatten())
    }

    /// A server that lacks its data may be running on the wrong volume.
    fn add_volume(&self, mut lead: Cause, mount: &Mount, ctx: &CheckContext<'a>) -> Cause {
        let server = self.server;
        let name = &server.name;
        let Mount { source, target, .. } = mount;

        if let Some((node, old)) = earlier_volume(server, source, ctx) {
            let volumes = format!(
                "{name} runs on the new volume {source}, while no service uses the older {old}"
            );
            lead.clauses.push(Clause::Also(volumes));
            lead = Cause::reason(
                lead.clauses,
                remedy!(
                    "service/return-to-volume",
                    node,
                    name,
                    old,
                    new = source,
                    target
                ),
            );
        } else if lead.remedy.effect() == Effect::Reads {
            // The remedy so far only looks at things, so searching for the data is the better advice.
            let newest = ctx.tasks_of(server).max_by_key(|task| task.created);
            lead.clauses
                .push(Clause::Also(format!("{name} runs on the volume {source}")));
            lead.remedy = remedy!(
                "service/find-data",
                Target::manager(nodes_of(newest, ctx).pop()),
                name,
                source
            );
        }
        lead
    }
}

/// The server that an error names by its host or its program.
fn server_named_in<'a>(
    error: &str,
    workload: &RunningWorkload<'a>,
    ctx: &CheckContext<'a>,
) -> Option<&'a Service> {
    let has_word = |name: &str| {
        error
            .split(|char: char| !char.is_alphanumeric() && char != '_')
            .any(|word| word.eq_ignore_ascii_case(name))
    };
    servers_of(workload, ctx)
        .into_iter()
        .filter_map(|server| server.service)
        .find(|server| has_word(base_name(&server.image)) || server.names().any(has_word))
}

/// Finds a database on one of the client's networks that logs the same error. Returns it with its container and the line.
fn find_database_logging<'a>(
    error: &str,
    workload: &RunningWorkload<'a>,
    ctx: &CheckContext<'a>,
) -> Option<(&'a Service, &'a Client, &'a str)> {
    let networks = workload.networks();
    for server in ctx.snapshot.services.items() {
        let shares_network = server.name != workload.name
            && server
                .networks
                .iter()
                .any(|id| networks.contains(&id.as_str()));
        if shares_network
            && is_stateful(&server.image)
            && let Some((container, _)) =
                RunningWorkload::called(&server.name, ctx).and_then(|server| server.log_source)
            && let Some(echo) = container
                .present_errors()
                .find(|line| is_same_message(line, error))
        {
            return Some((server, container, echo));
        }
    }

    None
}

fn is_same_message(left: &str, right: &str) -> bool {
    let left = split_words(left);
    let right = split_words(right);
    left.windows(SHARED_WORDS)
        .any(|phrase| right.windows(SHARED_WORDS).any(|other| other == phrase))
}

/// Leaves out digits and single letters, so that times and process IDs do not count as words.
fn split_words(line: &str) -> Vec<&str> {
    line.split(|char: char| !char.is_alphabetic() && char != '_')
        .filter(|word| word.len() > 1)
        .collect()
}

fn only_database<'a>(
    workload: &RunningWorkload<'a>,
    ctx: &CheckContext<'a>,
) -> Option<&'a Service> {
    let on_database_ports = workload.dependencies.iter().filter(|dependency| {
        dependency
            .port
            .is_some_and(|port| DATABASE_PORTS.contains(&port))
    });
    let mut databases = on_database_ports
        .filter_map(|dependency| Server::behind(&dependency.host, workload, ctx)?.service);
    let first = databases.next()?;
    databases.all(|other| other.id == first.id).then_some(first)
}

/// If a server's volume is new, finds an older, unused one with a similar name on the same node.
fn earlier_volume<'a>(
    server: &Service,
    mounted: &str,
    ctx: &CheckContext<'a>,
) -> Option<(&'a NodeName, &'a str)> {
    let nodes = nodes_of(ctx.tasks_of(server).max_by_key(|task| task.created), ctx);
    let host = ctx
        .snapshot
        .hosts
        .iter()
        .find(|host| nodes.contains(&host.name))?;
    let volumes = host.volumes.peek()?;
    let current = volumes.iter().find(|volume| volume.name == mounted)?;
    let age = ctx.age_of(Some(current.created?));

    let likeness = |volume: &Volume| count_shared_name_parts(&volume.name, mounted);
    let mounts = ctx
        .snapshot
        .services
        .listed()
        .ok()?
        .iter()
        .flat_map(|service| &service.mounts);
    let candidates = volumes.iter().filter(|volume| {
        let is_older = ctx.age_of(volume.created) > age + SAME_DEPLOYMENT;
        let is_unused = || mounts.clone().all(|mount| mount.source != volume.name);
        likeness(volume) > 0 && is_older && is_unused()
    });
    let old = candidates.max_by_key(|volume| (likeness(volume), volume.created))?;
    (age <= MAX_NEW_VOLUME_AGE).then_some((&host.name, &old.name))
}

fn count_shared_name_parts(name: &str, other: &str) -> usize {
    let other_parts: Vec<&str> = other.split(['_', '-']).collect();
    name.split(['_', '-'])
        .filter(|part| other_parts.contains(part))
        .count()
}
