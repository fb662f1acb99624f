//! Operations that give a setting another value.
//!
//! The old value must never have worked, although it had time to. The facts must leave one new value, which stays inside the stack
//! and lets no new caller in. Otherwise a server that was removed on purpose looks like a typing error.

use super::{ConditionFacts, UnmetCondition};
use serde::{Deserialize, Serialize};
use std::collections::BTreeSet;
use std::net::IpAddr;
use swarm_facts::service::Service;
use swarm_facts::swarm::NodeState;
use swarm_facts::{NodeId, SignedDuration, TaskState};
use swarm_model::paths::has_address;
use swarm_model::tasks::task_slots::task_lifetime;
use swarm_model::{CheckContext, ServiceChange};

/// A task that has run for this long has worked.
const LASTING: SignedDuration = SignedDuration::from_mins(1);
/// Swarm keeps only the last few tasks, so for an older specification they do not show how it began.
const RECENT_DEPLOY: SignedDuration = SignedDuration::from_hours(1);
const HTTPS_PORT: u16 = 443;
/// The ports that are meant for visitors.
const WEB_PORTS: [u16; 2] = [80, HTTPS_PORT];

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub(crate) enum Edit {
    /// An option of daemon.json that dockerd rejects. `dockerd --validate` confirms that before the file is written.
    RejectedOption,
    /// The firewall backend, which an earlier engine does not accept in a swarm.
    FirewallBackend,
    /// The host gets back the address that the swarm knows. The plan has seen that no other host answers there.
    OldAddress,
    /// The firewall lets containers out, and their replies in. The forecast evaluates the packets.
    ContainerTraffic,
    /// An entry leaves the node list, after its host has joined again.
    OldEntry(NodeId),
    Service(ServiceEdit),
}

#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub(crate) struct ServiceEdit {
    pub(crate) service: String,
    pub(crate) changes: Vec<ServiceChange>,
    /// The target ports of its previous specification.
    pub(crate) earlier_targets: Vec<u16>,
    /// The variables that have the same value in its previous specification.
    pub(crate) kept_variables: Vec<String>,
    /// The networks of its previous specification.
    pub(crate) earlier_networks: Vec<String>,
    /// The ports that its image exposes, if the planning node has that image.
    pub(crate) exposed: Vec<u16>,
}

impl Edit {
    pub(super) fn doubt(&self, situation: &ConditionFacts<'_>) -> Option<UnmetCondition> {
        match self {
            Self::RejectedOption | Self::OldAddress => None,
            Self::FirewallBackend => (!situation.is_broken).then(|| {
                let node = situation.node;
                UnmetCondition::new(
                    node,
                    format!("the firewall backend of {node} works as long as it is in no swarm"),
                )
            }),
            Self::ContainerTraffic => (!situation.is_broken).then(|| {
                let node = situation.node;
                let summary = format!("the firewall of {node} may keep containers in on purpose");
                UnmetCondition::new(node, summary)
            }),
            Self::OldEntry(id) => (!has_joined_again(id, situation.ctx)).then(|| {
                let summary = format!("the fix assumes that the node {id} never comes back");
                UnmetCondition::new(id, summary)
            }),
            Self::Service(edit) => Some(UnmetCondition::new(&edit.service, edit.doubt(situation)?)),
        }
    }
}

fn has_joined_again(id: &NodeId, ctx: &CheckContext<'_>) -> bool {
    let Ok(Some(old)) = ctx.node(id) else {
        return false;
    };
    let mut nodes = ctx.snapshot.nodes.items().iter();
    nodes.any(|new| new.id != old.id && new.name == old.name && new.state == NodeState::Ready)
}

impl ServiceEdit {
    fn doubt(&self, situation: &ConditionFacts<'_>) -> Option<String> {
        let name = &self.service;
        let Some(service) = situation.ctx.service_named(name) else {
            return Some(format!("the specification of {name} could not be read"));
        };
        let has_never_worked = |change| mends_false_name(change, service, situation.ctx);
        if !situation.is_broken && !self.changes.iter().all(has_never_worked) {
            return Some(format!(
                "{name} works with its present settings, which may be intended"
            ));
        }
        let mut changes = self.changes.iter();
        changes.find_map(|change| self.doubt_about(change, service, situation.ctx))
    }

    fn doubt_about(
        &self,
        change: &ServiceChange,
        service: &Service,
        ctx: &CheckContext<'_>,
    ) -> Option<String> {
        let name = &service.name;
        match change {
            ServiceChange::Unprinted { change, .. } => self.doubt_about(change, service, ctx),
            // These concern only the service itself, and nothing is taken from it.
            ServiceChange::Force
            | ServiceChange::StopFirst
            | ServiceChange::Hostname(_)
            | ServiceChange::Constraint(_)
            | ServiceChange::RestartAny
            | ServiceChange::AttemptsUnlimited => None,
            ServiceChange::Environment { name: variable, value } => {
                let is_new = !self.kept_variables.contains(variable);
 doubt_about_variable(variable, value, is_new, service, ctx)
            }
            ServiceChange::Network(network) => self.doubt_about_network(network, service, ctx),
            ServiceChange::Port { published, from, to, .. } => self.doubt_about_target(*published, *from, *to, service),
            ServiceChange::HostEntryGone { name: host, addr } => (!is_inside_swarm(addr, ctx)).then(|| {
                format!("somebody has pointed {host} in {name} at {addr}, outside the swarm, which may be down only for a while")
            }),
            ServiceChange::Label(key, _) | ServiceChange::LabelGone(key) => {
                (!corrects_route(key, service)).then(|| format!("the fix assumes that {name} is meant to be public"))
            }
            ServiceChange::ConstraintGone(_)
            | ServiceChange::MemoryLimit(_)
            | ServiceChange::HealthCommand(_) => (!has_never_run(service, false, ctx)).then(|| {
                format!("{name} may have worked with its present settings, so the cause may lie elsewhere")
            }),
            ServiceChange::HostEntry(..)
            | ServiceChange::MemoryReservation(_)
            | ServiceChange::CpuReservation(_)
            | ServiceChange::Replicas(_)
            | ServiceChange::Image(_)
            | ServiceChange::Arguments(_)
            | ServiceChange::Entrypoint(_)
            | ServiceChange::CpuLimit(_)
            | ServiceChange::ProcessLimit(_)
            | ServiceChange::FileLimit(_)
            | ServiceChange::HealthStartPeriod(_)
            | ServiceChange::Other(..)
            | ServiceChange::Unknown(..) => Some(format!(
                "the facts leave more than one way to change {name}, and the fix assumes this one"
            )),
        }
    }

    /// An open socket alone is not enough. A program may open its debugger long before its web port, or lose only the latter.
    fn doubt_about_target(
        &self,
        published: u16,
        from: u16,
        to: u16,
        service: &Service,
    ) -> Option<String> {
        let name = &service.name;
        // A server opens 443 only once it has a certificate, and its other ports are not encrypted.
        let may_open_old_target =
            from == HTTPS_PORT || self.exposed.contains(&from) || mentions_port(service, from);
        if may_open_old_target && !self.earlier_targets.contains(&to) {
            return Some(format!(
                "{name} is set up for port {from}, and may still open it"
            ));
        }

        let is_meant = self.earlier_targets.contains(&to)
            || self.exposed.contains(&to)
            || WEB_PORTS.contains(&to)
            || to == published;
        (!is_meant)
            .then(|| format!("the fix assumes that port {to} of {name} is meant for its clients"))
    }

    fn doubt_about_network(
        &self,
        name: &str,
        service: &Service,
        ctx: &CheckContext<'_>,
    ) -> Option<String> {
        let client = &service.name;
        let hosts = ctx.snapshot.hosts.iter();
        let mut networks = hosts.flat_map(|host| host.networks.items());
        let Some(network) = networks.find(|own| own.name == name || own.id.as_str() == name) else {
            return Some(format!("the network {name} could not be read"));
        };

        let is_it = |id: &String| id == network.id.as_str();
        let is_way_back = self.earlier_networks.iter().any(is_it);
        let is_foreign = |other: &&Service| match is_way_back {
            true => other.stack() != service.stack(),
            false => !are_in_one_stack(service, other),
        };
        let services = ctx.known_services().iter();
        let mut members = services.filter(|other| other.networks.iter().any(is_it));
        Some(format!(
            "over the network {name}, {client} would reach {}, which is not in a stack with it",
            members.find(is_foreign)?.name
        ))
    }
}

/// A false line in /etc/hosts is false from the first task on, although no request has been seen to fail.
fn mends_false_name(change: &ServiceChange, service: &Service, ctx: &CheckContext<'_>) -> bool {
    match change {
        // Stored data may be filed under the hostname.
        ServiceChange::Hostname(_) => service.mounts.iter().all(|mount| mount.read_only),
        ServiceChange::HostEntryGone { addr, .. } => addr.parse().is_ok_and(|addr: IpAddr| {
            let mut services = ctx.known_services().iter();
            !addr.is_loopback() && !services.any(|other| has_address(other, addr, ctx))
        }),
        _ => false,
    }
}

fn mentions_port(service: &Service, port: u16) -> bool {
    let texts = service
        .command
        .iter()
        .chain(&service.args)
        .chain(service.env.values());
    let mut numbers = texts.flat_map(|text| text.split(|letter: char| !letter.is_ascii_digit()));
    numbers.any(|number| number.parse() == Ok(port))
}

/// A value that leads to another service than before has to stay in the stack, and the old one must never have worked.
fn doubt_about_variable(
    variable: &str,
    value: &str,
    is_new: bool,
    service: &Service,
    ctx: &CheckContext<'_>,
) -> Option<String> {
    let name = &service.name;
    let old = hosts_in(service.env.get(variable).map_or("", String::as_str));
    let new = hosts_in(value);
    let named = new
        .difference(&old)
        .flat_map(|host| services_called(host, service, ctx));
    let servers = Vec::from_iter(named.filter(|server| server.id != service.id));

    if let Some(foreign) = servers
        .iter()
        .find(|server| !are_in_one_stack(service, server))
    {
        return Some(format!(
            "{name} would use {}, which is not in a stack with it",
            foreign.name
        ));
    }
    let server = &servers.first()?.name;
    let has_never_worked =
        is_new && has_never_run(service, fails_since_start(&old, service, ctx), ctx);
    (!has_never_worked).then(|| {
        format!("the present {variable} of {name} may have worked, so {server} may not be the server that is meant")
    })
}

/// Without stacks, nothing tells a test service from one in production.
fn are_in_one_stack(service: &Service, other: &Service) -> bool {
    service.stack().is_some() && service.stack() == other.stack()
}

fn hosts_in(value: &str) -> BTreeSet<&str> {
    let words =
        value.split(|letter: char| !letter.is_ascii_alphanumeric() && !"-_.".contains(letter));
    words
        .map(|word| word.trim_start_matches("tasks."))
        .collect()
}

/// The services that a client reaches under a name, which may be an alias.
fn services_called<'a>(host: &str, client: &Service, ctx: &CheckContext<'a>) -> Vec<&'a Service> {
    let is_called = |server: &&Service| {
        let mut aliases = server.network_aliases.iter();
        server.name == host
            || aliases.any(|(network, alias)| alias == host && client.networks.contains(network))
    };
    ctx.known_services().iter().filter(is_called).collect()
}

/// Whether a task has logged in its first seconds that it cannot reach one of these hosts.
fn fails_since_start(hosts: &BTreeSet<&str>, service: &Service, ctx: &CheckContext<'_>) -> bool {
    let clients = ctx
        .snapshot
        .hosts
        .iter()
        .flat_map(|host| host.clients.items());
    let own = clients.filter(|client| client.service == service.name);
    own.flat_map(|client| &client.dependencies)
        .any(|server| server.fails_since_start && hosts.contains(server.host.as_str()))
}

/// Whether no task has lasted since the specification was deployed. A running task that has failed from its start does not count.
fn has_never_run(service: &Service, fails_since_start: bool, ctx: &CheckContext<'_>) -> bool {
    let tasks = ctx.tasks_of(service);
    let tasks = Vec::from_iter(tasks.filter(|task| task.template == service.template));
    let has_lasted = tasks
        .iter()
        .filter(|task| task.container.is_some())
        .any(|task| match task.state {
            TaskState::Running => !fails_since_start && ctx.age_of(task.since) > LASTING,
            _ => task_lifetime(task, ctx) > LASTING,
        });

    let deployed_ago = ctx.age_of(service.updated);
    let has_first_task = tasks
        .iter()
        .any(|task| ctx.age_of(task.created) + LASTING > deployed_ago);
    !has_lasted && (has_first_task || deployed_ago < RECENT_DEPLOY)
}

/// Whether the address is that of a VIP, of a task, or of the container itself.
fn is_inside_swarm(addr: &str, ctx: &CheckContext<'_>) -> bool {
    let Ok(addr) = addr.parse::<IpAddr>() else {
        return false;
    };
    let networks = ctx
        .snapshot
        .hosts
        .iter()
        .flat_map(|host| host.networks.items());
    let mut overlays = networks.filter(|network| network.driver == "overlay");
    addr.is_loopback() || overlays.any(|network| network.subnet_of(addr).is_some())
}

/// Whether the label belongs to a route that the service already asks Traefik for.
fn corrects_route(key: &str, service: &Service) -> bool {
    const SWITCH: &str = "traefik.enable";
    let is_enabled = service
        .labels
        .get(SWITCH)
        .is_none_or(|value| value != "false");
    let has_route = service
        .labels
        .keys()
        .any(|label| label.starts_with("traefik."));
    key != SWITCH && is_enabled && has_route
}

#[cfg(test)]
mod tests {
    use super::super::UnattendedRule;
    use super::super::sample::{Change, SERVICE, Sample, assert_doubts, seen};
    use super::*;

    fn edit(change: ServiceChange) -> Edit {
        Edit::Service(ServiceEdit {
            service: SERVICE.into(),
            changes: vec![change],
            earlier_targets: vec![3000],
            kept_variables: vec!["KEPT".into()],
            earlier_networks: Vec::new(),
            exposed: vec![9000],
        })
    }

    fn add_server(sample: &mut Sample, is_of_same_stack: bool) {
        let mut server = sample.service().clone();
        (server.id, server.name) = ("other".into(), "cache".into());
        if !is_of_same_stack {
            server.labels.clear();
        }
        seen(&mut sample.snapshot.services).push(server);
    }

    fn run_for_days(sample: &mut Sample) {
        sample.snapshot.taken += SignedDuration::from_hours(48);
    }

    fn never_run(sample: &mut Sample) {
        for task in seen(&mut sample.snapshot.tasks) {
            task.container = None;
        }
    }

    #[test]
    fn a_service_is_led_only_to_its_own_stack_and_only_from_a_value_that_never_worked() {
        let url = || edit(ServiceChange::variable("URL", "redis://cache:6379"));
        let network = || {
            edit(ServiceChange::Network(
                Sample::new().service().networks[0].clone(),
            ))
        };
        let entry = |addr: &str| {
            edit(ServiceChange::HostEntryGone {
                name: "cache".into(),
                addr: addr.into(),
            })
        };
        let work: Change = |sample| sample.is_broken = false;
        let without_stacks: Change = |sample| {
            sample.service().labels.clear();
            add_server(sample, false);
        };
        let cases: [(Edit, Change, Option<&str>); 14] = [
            (
                edit(ServiceChange::variable("KEPT", "redis://cache:6379")),
                |sample| {
                    add_server(sample, true);
                    never_run(sample)
                },
                Some("may have worked"),
            ),
            (url(), without_stacks, Some("not in a stack with it")),
            (network(), without_stacks, Some("not in a stack with it")),
            (entry("10.0.1.77"), work, None),
            (entry("127.0.0.1"), work, Some("may be intended")),
            (url(), |_| (), None),
            (
                url(),
                |sample| sample.is_broken = false,
                Some("may be intended"),
            ),
            (
                url(),
                |sample| add_server(sample, false),
                Some("not in a stack with it"),
            ),
            (
                url(),
                |sample| {
                    add_server(sample, true);
                    run_for_days(sample)
                },
                Some("may have worked"),
            ),
            (
                url(),
                |sample| {
                    add_server(sample, true);
                    never_run(sample)
                },
                None,
            ),
            (network(), |sample| add_server(sample, true), None),
            (
                network(),
                |sample| add_server(sample, false),
                Some("not in a stack with it"),
            ),
            (entry("10.0.1.77"), |_| (), None),
            (entry("203.0.113.9"), |_| (), Some("outside the swarm")),
        ];
        assert_doubts(cases, UnattendedRule::Edit);
    }

    #[test]
    fn a_new_caller_needs_a_second_fact() {
        let port = |from, to| {
            edit(ServiceChange::Port {
                published: 80,
                from,
                to,
                ingress: true,
                beside: Vec::new(),
            })
        };
        let label = |key: &str| edit(ServiceChange::Label(key.into(), "1".into()));
        let add_route: Change = |sample| {
            sample
                .service()
                .labels
                .insert("traefik.enable".into(), "true".into());
        };
        let name_old_port: Change = |sample| sample.service().args = vec!["--port=81".into()];
        let cases: [(Edit, Change, Option<&str>); 11] = [
            (port(443, 80), |_| (), Some("may still open it")),
            (port(81, 80), |_| (), None),
            (port(81, 3000), |_| (), None),
            (port(81, 9000), |_| (), None),
            (port(81, 5005), |_| (), Some("meant for its clients")),
            (port(81, 8080), run_for_days, Some("meant for its clients")),
            (port(9000, 80), |_| (), Some("may still open it")),
            (port(81, 80), name_old_port, Some("may still open it")),
            (label("traefik.docker.network"), add_route, None),
            (label("traefik.docker.network"), |_| (), Some("public")),
            (label("traefik.enable"), add_route, Some("public")),
        ];
        assert_doubts(cases, UnattendedRule::Edit);
    }

    #[test]
    fn what_has_worked_or_has_several_cures_is_left_to_a_person() {
        let unpin = || edit(ServiceChange::ConstraintGone("node.hostname==node2".into()));
        let old_entry = || Edit::OldEntry(seen(&mut Sample::new().snapshot.nodes)[0].id.clone());
        let join_again: Change = |sample| {
            let nodes = seen(&mut sample.snapshot.nodes);
            let mut new = nodes[0].clone();
            new.id = "new".into();
            nodes.push(new);
        };
        let rename = || edit(ServiceChange::Hostname("{{.Task.Name}}".into()));
        let work_with_data: Change = |sample| {
            sample.is_broken = false;
            sample.service().mounts.push(Default::default());
        };
        let cases: [(Edit, Change, Option<&str>); 11] = [
            (rename(), |sample| sample.is_broken = false, None),
            (rename(), work_with_data, Some("may be intended")),
            (Edit::FirewallBackend, |_| (), None),
            (
                Edit::FirewallBackend,
                |sample| sample.is_broken = false,
                Some("works"),
            ),
            (unpin(), never_run, None),
            (unpin(), run_for_days, Some("may have worked")),
            (
                edit(ServiceChange::Replicas(1)),
                |_| (),
                Some("more than one way"),
            ),
            (old_entry(), |_| (), Some("never comes back")),
            (old_entry(), join_again, None),
            (Edit::ContainerTraffic, |_| (), None),
            (
                Edit::ContainerTraffic,
                |sample| sample.is_broken = false,
                Some("on purpose"),
            ),
        ];
        assert_doubts(cases, UnattendedRule::Edit);
    }
}
