//! Another service as the twin: one with the same image, or one that uses the same server.

use super::super::failure::Manner;
use super::super::{Failure, overrides, servers_of};
use super::node::describe_differences;
use super::{Difference, Reach, Twin};
use std::collections::BTreeMap;
use swarm_facts::connection::{Dependency, Origin};
use swarm_facts::service::Service;
use swarm_facts::workload::{self, Part, show};
use swarm_model::networks::network_names::network_name;
use swarm_model::paths::{RunningWorkload, Server};
use swarm_model::vitals::Health;
use swarm_model::{CheckContext, Target};

/// A service that differs in more settings is another program, although it has the same image.
const MAX_DIFFERENCES: usize = 6;
/// How many services with the same image are compared.
const MAX_CANDIDATES: usize = 16;

pub(super) fn differences<'a>(failure: &Failure<'a>, ctx: &CheckContext<'a>) -> Vec<Difference> {
    let workload = &failure.workload;
    let Some(service) = workload.service else {
        return Vec::new();
    };
    let mut all = of_same_image(service, failure, ctx);
    let mut servers = workload.dependencies.iter();
    let of_client = servers
        .find_map(|server| compare_with_working_client(server, workload, ctx))
        .filter(|_| all.is_empty());
    let unique = overrides::describe_unique_overrides(service, ctx);
    all.extend(
        of_client
            .into_iter()
            .chain(unique)
            .map(|text| Difference::lead(Twin::Sibling, text)),
    );
    all
}

fn of_same_image<'a>(
    service: &'a Service,
    failure: &Failure<'a>,
    ctx: &CheckContext<'a>,
) -> Vec<Difference> {
    let others = ctx.known_services().iter().zip(ctx.service_vitals());
    let running = others.filter(|(other, vital)| {
        other.image == service.image
            && other.id != service.id
            && other.replicas != Some(0)
            && !other.job
            && vital.health == Health::Holds
    });
    let nearest = running
        .take(MAX_CANDIDATES)
        .filter(|(other, _)| is_same_program(service, other) && if_quiet(other, ctx).is_some())
        .map(|(other, _)| (other, seen_by_program(other, service)))
        .filter(|(_, settings)| settings.len() <= MAX_DIFFERENCES)
        .min_by_key(|(_, settings)| settings.len());
    let Some((twin, settings)) = nearest else {
        return Vec::new();
    };

    let name = &service.name;
    let differences = settings.iter().map(|setting| {
        let key = setting.name();
        let is_named = failure.names(key) || (key.starts_with('/') && failure.names_path(key));
        // A program may well print a value of its own, such as its role. It does not print the name of what it lacks by chance.
        let reach = match (setting.new.is_null() && is_named, settings.len()) {
            (true, _) => Reach::Confirmed,
            // Services of one image often differ in just the variable that gives each its role.
            (false, 1) if setting.new.is_null() && !matches!(failure.manner, Manner::Errors) => {
                Reach::Possible
            }
            (false, _) => Reach::Unknown,
        };
        let difference = Difference {
            twin: Twin::Sibling,
            reach,
            text: format!(
                "{} runs the same image without errors, and {name} has {}",
                twin.name,
                describe(setting, service, ctx)
            ),
            remedy: Some(remedy!(
                "service/match-sibling",
                Target::AnyManager,
                name,
                key,
                twin = twin.name
            )),
        };
        ((!is_named, setting.part == Part::Command), difference)
    });
    let mut ranked = Vec::from_iter(differences);
    ranked.sort_by_key(|(order, _)| *order);
    ranked
        .into_iter()
        .map(|(_, difference)| difference)
        .take(2)
        .collect()
}

/// A general image, such as that of Python, runs any program.
fn is_same_program(service: &Service, other: &Service) -> bool {
    let mut names = service.env.keys();
    (service.command == other.command && service.args == other.args)
        || names.any(|name| other.env.contains_key(name))
}

/// Labels, ports, placement and the like differ between any two services, and the program does not see them.
fn seen_by_program(twin: &Service, failing: &Service) -> Vec<workload::Difference> {
    use Part::{Command, Config, Container, Mount, Networks, Resources, Secret, User, Variable};
    let mut settings = workload::differences(&twin.workload, &failing.workload);
    settings.retain(|it| match it.part {
        // The options of a mount that only one of them has are no further differences.
        Mount | Secret | Config => it.key.len() == 2,
        part => matches!(
            part,
            Command | Container | Networks | Resources | User | Variable
        ),
    });
    settings
}

fn describe(setting: &workload::Difference, service: &Service, ctx: &CheckContext<'_>) -> String {
    let key = setting.name();
    let shown = |value| {
        service
            .hidden
            .withheld
            .mask(&format!("{key}={}", show(value, ",")))
    };
    match setting.part {
        _ if setting.new.is_null() => format!("no {key}"),
        Part::Command => format!("another {key}"),
        Part::Networks => {
            let names = Vec::from_iter(service.networks.iter().map(|id| network_name(id, ctx)));
            format!("other networks ({})", names.join(", "))
        }
        _ if setting.old.is_null() => shown(&setting.new),
        _ => format!("{} instead of {}", shown(&setting.new), shown(&setting.old)),
    }
}

/// The service, if its log was read and shows no failure.
fn if_quiet<'a>(service: &Service, ctx: &CheckContext<'a>) -> Option<RunningWorkload<'a>> {
    let workload = RunningWorkload::failing_replica(&service.name, ctx)
        .or_else(|| RunningWorkload::called(&service.name, ctx))?;
    let (log, _) = workload.log_source?;
    (log.present_errors().next().is_none() && !workload.exits).then_some(workload)
}

/// Compares the variables for a server with those of another of its clients, which logs no error.
fn compare_with_working_client<'a>(
    dependency: &Dependency,
    workload: &RunningWorkload<'a>,
    ctx: &CheckContext<'a>,
) -> Option<String> {
    let service = workload.service?;
    let Origin::Variable { variable, .. } = &dependency.origin else {
        return None;
    };
    let server = Server::behind(&dependency.host, workload, ctx)?.name;
    let peer = ctx
        .known_services()
        .iter()
        .filter(|other| other.id != service.id && other.env.contains_key(variable))
        .find(|other| is_working_client(other, server, ctx))?;

    // DB_USER belongs to DB_HOST, and PGUSER to PGHOST.
    let prefix = variable
        .split_inclusive('_')
        .next()?
        .trim_end_matches("HOST");
    let differences = describe_differences(
        &variables_with_prefix(service, prefix),
        &variables_with_prefix(peer, prefix),
    );
    if differences.is_empty() {
        return None;
    }
    Some(format!(
        "{} uses {server} without errors, and {} has {}",
        peer.name,
        service.name,
        differences.join("; ")
    ))
}

fn is_working_client(service: &Service, server: &str, ctx: &CheckContext<'_>) -> bool {
    if_quiet(service, ctx).is_some_and(|client| {
        servers_of(&client, ctx)
            .iter()
            .any(|used| used.name == server)
    })
}

fn variables_with_prefix(service: &Service, prefix: &str) -> BTreeMap<String, String> {
    service
        .env
        .clone()
        .into_iter()
        .filter(|(name, _)| name.starts_with(prefix))
        .collect()
}
