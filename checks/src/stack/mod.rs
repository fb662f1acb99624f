//! Checks that read a stack file and predict what will fail when it is deployed.

mod address_cached;
mod app_address;
mod bind_source_missing;
mod caddy_route;
mod client_address_hidden;
mod command_exits;
mod config_changed;
mod data_folder_unmounted;
mod data_left_behind;
mod database_replicas;
mod decimal_mode;
mod dnsrr_ingress_port;
mod engine_access;
mod entrance_removed;
mod external_missing;
mod health_check_deadlock;
mod health_check_program;
mod heap_exceeds_limit;
mod host_network_port;
mod local_volume;
mod log_driver_localhost;
mod loopback_listener;
mod malformed;
mod memory_lock;
mod mode_changed;
mod name_unresolved;
mod nfs_server_unresolved;
mod option_ignored;
mod port_conflict;
mod port_mismatch;
mod request_refused;
mod secret_path;
mod secret_readable;
mod start_first_conflict;
mod sysctl_refused;
mod target_behind_vip;
mod template_refused;
mod traefik_option;
mod traefik_route;
mod unplaceable;
mod value_lost;
mod variable_unset;
mod volume_changed;
mod volume_unmountable;

pub use malformed::refusals;

use std::collections::BTreeMap;
use swarm_facts::plan::{Action, Plan, ServicePlan};
use swarm_facts::service::Service;
use swarm_facts::stack::{Compose, Kind, Stack, StackService, Surroundings, Variable, WithLine};
use swarm_facts::{Gap, GapReason, Sourced};
use swarm_model::apps::stack_app::{self, Member, quote_stack_line, stack_file_names};
use swarm_model::workloads::{Rule, Workload};
use swarm_model::{BuiltIn, CheckContext, CheckResult, Findings, Subject};

/// The check of the keys that a deploy drops.
pub static OPTION_IGNORED: &swarm_model::Meta = &option_ignored::CHECK.meta;

/// The checks of this folder.
pub const CHECKS: &[&BuiltIn] = &[
    &malformed::CHECK,
    &template_refused::CHECK,
    &external_missing::CHECK,
    &unplaceable::CHECK,
    &bind_source_missing::CHECK,
    &port_conflict::CHECK,
    &config_changed::CHECK,
    &mode_changed::CHECK,
    &volume_changed::CHECK,
    &data_left_behind::CHECK,
    &entrance_removed::CHECK,
    &dnsrr_ingress_port::CHECK,
    &host_network_port::CHECK,
    &nfs_server_unresolved::CHECK,
    &volume_unmountable::CHECK,
    &sysctl_refused::CHECK,
    &engine_access::CHECK,
    &name_unresolved::CHECK,
    &app_address::CHECK,
    &traefik_option::CHECK,
    &traefik_route::CHECK,
    &caddy_route::CHECK,
    &client_address_hidden::CHECK,
    &database_replicas::CHECK,
    &address_cached::CHECK,
    &target_behind_vip::CHECK,
    &secret_path::CHECK,
    &secret_readable::CHECK,
    &health_check_deadlock::CHECK,
    &health_check_program::CHECK,
    &command_exits::CHECK,
    &loopback_listener::CHECK,
    &log_driver_localhost::CHECK,
    &port_mismatch::CHECK,
    &request_refused::CHECK,
    &heap_exceeds_limit::CHECK,
    &memory_lock::CHECK,
    &start_first_conflict::CHECK,
    &decimal_mode::CHECK,
    &value_lost::CHECK,
    &variable_unset::CHECK,
    &option_ignored::CHECK,
    &local_volume::CHECK,
    &data_folder_unmounted::CHECK,
];

fn parsed_compose(stack: &Sourced<Stack>) -> Result<&Compose, Gap> {
    stack.parsed.as_ref().map_err(|fault| {
        let reason = format!("the file cannot be parsed: {}", fault.what);
        stack.not_applicable(reason)
    })
}

/// Applies a rule to each service of the file, and reports each flaw with the lines of the settings that cause it.
fn report_flaws(rule: Rule, ctx: &CheckContext<'_>, out: &mut Findings<'_>) -> CheckResult {
    let stack = ctx.snapshot.stack.get()?;
    let workloads: Vec<_> = parsed_compose(stack)?
        .services
        .iter()
        .map(Workload::planned)
        .collect();

    for service in &workloads {
        for flaw in rule(service, &workloads) {
            // A finding needs at least one line as evidence.
            let Some(first) = flaw.settings.first() else {
                continue;
            };
            let subject = Subject::Service(service.name.value.to_owned());
            let lines = flaw
                .settings
                .iter()
                .map(|setting| quote_stack_line(stack, setting.line));
            let Some(finding) = out.report_all(subject, flaw.summary, lines) else {
                continue;
            };
            finding.confidence(flaw.confidence).remedy(edit!(
                "stack/correct-flaw",
                &file_and_line(stack, first.line),
                title = flaw.title,
                edit = flaw.edit
            ));
        }
    }
    Ok(())
}

/// Returns the "members", the services that run a known clustered program. A member whose configuration file was not read
/// is marked as inconclusive instead, because the program's defaults prove nothing then.
fn known_members<'a>(
    stack: &'a Sourced<Stack>,
    compose: &'a Compose,
    out: &mut Findings<'_>,
) -> Vec<Member<'a>> {
    let mut known = Vec::new();
    for member in stack_app::stack_members(stack, compose) {
        match configuration_gap(&member, stack) {
            Some(gap) => out.inconclusive(subject_of(member.service), gap),
            None => known.push(member),
        }
    }
    known
}

/// Says why the member's configuration file was not read, if it was not.
fn configuration_gap(member: &Member<'_>, stack: &Sourced<Stack>) -> Option<Gap> {
    if let Some(path) = member.oversized_config() {
        let what = format!("{path} is larger than the 256 KiB that swarm-doctor reads");
        return Some(stack.undecidable(what));
    }

    let path = member.unread_file()?;
    let what = format!(
        "{} is configured by {path}, which was not read on this host",
        member.name()
    );
    let why = if is_offline(stack) {
        GapReason::NotAsked { reason: what }
    } else {
        GapReason::Undecidable { what }
    };
    Some(Gap {
        source: stack.source.clone(),
        why,
    })
}

/// Whether the files are checked alone, away from the host that deploys them.
fn is_offline(stack: &Stack) -> bool {
    surroundings(stack).is_ok_and(|known| known.offline)
}

/// What the host knows about the variables, paths and resources that the stack names.
fn surroundings(stack: &Stack) -> Result<&Surroundings, Gap> {
    stack.surroundings.get().map(|sourced| &sourced.value)
}

/// The variables that are empty in the stack, because this shell does not have them and the file has no default.
fn unset_variables<'a>(
    compose: &'a Compose,
    known: &'a Surroundings,
) -> impl Iterator<Item = &'a Variable> {
    compose.variables.iter().filter(|variable| {
        let value = known
            .variables
            .get(&variable.name)
            .and_then(Option::as_deref);
        // In the forms `${NAME:-...}` and `${NAME:?...}`, an empty value counts as unset too.
        !variable.has_default
            && value.is_none_or(|value| value.is_empty() && variable.empty_is_unset)
    })
}

/// The plan of the release. There is none for files that docker refuses.
fn plan_of(stack: &Sourced<Stack>) -> Result<&Plan, Gap> {
    let plan = stack.plan.as_ref();
    plan.ok_or_else(|| stack.not_applicable("the files cannot be deployed as they are"))
}

/// A service that is deployed already, and that the release changes.
struct Updated<'a> {
    plan: &'a ServicePlan,
    in_file: &'a StackService,
    running: &'a Service,
}

fn updated_services<'a>(ctx: &CheckContext<'a>) -> Result<Vec<Updated<'a>>, Gap> {
    let stack = ctx.snapshot.stack.get()?;
    let compose = parsed_compose(stack)?;
    let services = ctx.snapshot.services.get()?;
    let plan = plan_of(stack)?;
    let in_file = BTreeMap::from_iter(
        compose
            .services
            .iter()
            .map(|it| (it.name.value.as_str(), it)),
    );
    let running = BTreeMap::from_iter(services.iter().map(|it| (&it.name, it)));
    let updates = plan
        .services
        .iter()
        .filter(|it| it.action == Action::Update);
    let updated = updates.filter_map(|update| {
        Some(Updated {
            plan: update,
            in_file: in_file.get(plan.key_of(&update.name))?,
            running: running.get(&update.name)?,
        })
    });
    Ok(updated.collect())
}

/// Empty if the service has no image.
fn image_of(service: &StackService) -> &str {
    service.image.as_ref().map_or("", |image| &image.value)
}

fn constraints_of(service: &StackService) -> Vec<String> {
    let constraints = service.constraints.iter();
    constraints.map(|text| text.value.clone()).collect()
}

/// Labels or variables, without their line numbers.
fn as_pairs(
    entries: &BTreeMap<String, WithLine<String>>,
) -> impl Iterator<Item = (&str, &str)> + Clone {
    entries
        .iter()
        .map(|(name, value)| (name.as_str(), value.value.as_str()))
}

/// A service that lists no network is on `default`.
fn network_keys(service: &StackService) -> Vec<&str> {
    let listed: Vec<&str> = service.networks().collect();
    if listed.is_empty() {
        vec!["default"]
    } else {
        listed
    }
}

/// A stack joins the host network through an external network whose key, or whose `name`, is `host`.
fn is_on_host_network(service: &StackService, compose: &Compose) -> bool {
    service.networks().any(|key| {
        compose.resources.iter().any(|resource| {
            let name = resource.name.as_deref().unwrap_or(&resource.key.value);
            resource.kind == Kind::Network
                && resource.external
                && resource.key.value == key
                && name == "host"
        })
    })
}

fn subject_of(service: &StackService) -> Subject {
    Subject::Service(service.name.value.clone())
}

/// Returns "line 3", or "line 3 of FILE" if the stack has several files.
fn describe_line(stack: &Stack, number: u32) -> String {
    match stack.locate(number) {
        Some((file, number)) if stack.parts.len() > 1 => {
            format!("line {number} of {}", file.origin)
        }
        _ => format!("line {number}"),
    }
}

/// Returns "FILE, line 3", for the step of a remedy.
fn file_and_line(stack: &Sourced<Stack>, number: u32) -> String {
    let (file, number) = stack.locate(number).unwrap_or((&stack.source, number));
    format!("{}, line {number}", file.origin)
}
