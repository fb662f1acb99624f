//! A node: who it is, its network, its firewall, its disks, and how it differs from the others.

use super::sheet::{Row, Section, join_present, row};
use super::{SheetBuilder, log, settings};
use std::collections::{BTreeMap, BTreeSet};
use std::net::SocketAddr;
use swarm_facts::host::{Address, Interface, Owner, Route};
use swarm_facts::swarm::Node;
use swarm_facts::{Fact, Host, TaskState};
use swarm_model::Subject;
use swarm_model::links::local_addresses::OUTSIDE;
use swarm_model::phrase::format_bytes;

/// The start of an IPv6 link-local address. Every interface has one, so they are left out.
const LINK_LOCAL_PREFIX: &str = "fe80:";

impl SheetBuilder<'_> {
    pub(super) fn node(&self, name: &str) -> Vec<Section> {
        let host = self.hosts().find(|host| host.name.as_str() == name);
        let mut identity = Vec::new();
        for node in self
            .ctx
            .snapshot
            .nodes
            .items()
            .iter()
            .filter(|node| node.name.as_str() == name)
        {
            identity.extend(self.managers_view(node));
        }
        identity.extend(host.into_iter().flat_map(own_view));

        let mut sections = vec![
            self.findings(|place| {
                place.overlaps(&Subject::Node(swarm_facts::NodeName(name.to_owned())))
            }),
            Section::new("Identity", identity).untrusted(),
        ];
        if let Some(host) = host {
            sections.extend([
                Section::new(
                    "Interfaces",
                    rows_or_reason(&host.interfaces, |interfaces| interface_rows(interfaces)),
                ),
                Section::new(
                    "Routes",
                    rows_or_reason(&host.routes, |routes| route_rows(routes)),
                ),
                Section::new("Policy rules", policy_rule_rows(host)),
                Section::new("Listening on the host", listener_rows(host)),
                Section::new("Lost probes", lost_probe_rows(host)),
                Section::new("Name servers", name_server_rows(host)),
                Section::new("Firewall", firewall_rows(host)),
                Section::new("Disks", disk_rows(host)),
                Section::new("Unlike other nodes", self.differences(host)),
            ]);
        }
        sections.push(self.engine_log(name, log::ANY_TEXT, log::EXCERPT_LINES / 2));
        sections
    }

    fn managers_view(&self, node: &Node) -> [Row; 5] {
        let mut redactor = swarm_bundle::harmless(self.ctx.snapshot);
        let labels = node
            .labels
            .iter()
            .map(|(name, value)| redactor.entry(&format!("{name}={value}")));
        let services = self
            .ctx
            .snapshot
            .tasks
            .items()
            .iter()
            .filter(|task| task.state == TaskState::Running && task.node.as_ref() == Some(&node.id))
            .filter_map(|task| self.ctx.service(&task.service))
            .map(|service| &service.name);

        [
            row("ID", &node.id),
            row("listed as", summarize(node)),
            row("resources", settings::describe_resources(node.resources)),
            row("labels", join_present(labels)),
            row("runs", join_present(services)),
        ]
    }

    /// The settings in which this host differs from most other hosts.
    fn differences(&self, host: &Host) -> Vec<Row> {
        let mut redactor = swarm_bundle::harmless(self.ctx.snapshot);
        let others: Vec<_> = self
            .hosts()
            .filter(|other| other.name != host.name)
            .map(|other| comparable_settings(other, &mut redactor))
            .collect();
        if others.is_empty() {
            return vec![row(
                "",
                format!(
                    "no other node was examined; {}",
                    self.examination.diagnosis.hint_for_other_nodes()
                ),
            )];
        }

        let own = comparable_settings(host, &mut redactor);
        let names: BTreeSet<&String> = others
            .iter()
            .chain([&own])
            .flat_map(BTreeMap::keys)
            .collect();

        let mut rows = Vec::new();
        for name in names {
            let here = value_or_none(&own, name);
            let unlike: Vec<&str> = others
                .iter()
                .map(|other| value_or_none(other, name))
                .filter(|value| *value != here)
                .collect();
            let differs_from_most = unlike.len() * 2 > others.len();
            if differs_from_most {
                let elsewhere = join_present(BTreeSet::from_iter(unlike));
                rows.push(row(name, format!("{here} here, and {elsewhere} elsewhere")));
            }
        }
        rows
    }
}

fn value_or_none<'a>(settings: &'a BTreeMap<String, String>, name: &str) -> &'a str {
    settings.get(name).map_or("none", String::as_str)
}

/// The rows of a fact, or the reason why there is none.
fn rows_or_reason<T>(fact: &Fact<T>, rows: impl FnOnce(&T) -> Vec<Row>) -> Vec<Row> {
    match fact.get() {
        Ok(fact) => rows(&fact.value),
        Err(gap) => vec![row("not seen", gap.why)],
    }
}

/// A node as the managers list it.
pub(super) fn summarize(node: &Node) -> String {
    let role = match &node.manager {
        Some(manager) if manager.leader => "leader",
        Some(manager) if manager.reachable => "manager",
        Some(_) => "unreachable manager",
        None => "worker",
    };
    join_present([
        role,
        node.state.as_str(),
        &node.availability.to_string(),
        &join_present(node.addr),
        &format!("engine {}", node.engine),
        &node.message,
    ])
}

fn own_view(host: &Host) -> Vec<Row> {
    let mut rows = rows_or_reason(&host.info, |info| {
        let swarm = &info.swarm;
        vec![
            row(
                "its engine says",
                join_present([&format!("swarm {}", swarm.state.as_str()), &swarm.error]),
            ),
            row("advertises", join_present(swarm.node_addr)),
            row(
                "knows managers",
                join_present(swarm.managers.iter().map(|manager| manager.addr)),
            ),
        ]
    });

    if let Some(os) = host.os.peek() {
        rows.push(row(
            "system",
            format!("{}, kernel {}", os.pretty_name, os.kernel),
        ));
    }
    if let Some(Some(certificate)) = host.certificate.peek() {
        rows.push(row(
            "certificate",
            format!(
                "{} until {}",
                certificate.unit,
                certificate.not_after.strftime("%F")
            ),
        ));
    }

    // Other values than booleans and numbers may hold secrets, so only their names are shown.
    let options = host.daemon_options().ok().flatten().into_iter().flatten();
    rows.push(row(
        "daemon.json",
        join_present(options.map(|(name, value)| {
            if value.is_boolean() || value.is_number() {
                format!("{name}={value}")
            } else {
                name.clone()
            }
        })),
    ));
    rows
}

/// The answer of each name server. If none was probed, only lists those in resolv.conf.
fn name_server_rows(host: &Host) -> Vec<Row> {
    let Some(answers) = host.name_servers.peek() else {
        return rows_or_reason(&host.resolv_conf, |file| {
            file.servers
                .iter()
                .map(|server| row(server, "not asked"))
                .collect()
        });
    };
    let rows = answers.iter().map(|answer| match &answer.result {
        Ok(code) => row(
            answer.addr,
            format!("answers {code} for the root zone in {} ms", answer.took_ms),
        ),
        Err(error) => row(answer.addr, error),
    });
    rows.collect()
}

fn cidr(address: &Address) -> String {
    format!("{}/{}", address.addr, address.prefix)
}

fn route_row(route: &Route) -> Row {
    let via = route.gateway.map(|gateway| format!("via {gateway}"));
    let forwards_packets = route.kind.leads();
    let kind = (!forwards_packets).then(|| route.kind.as_str().to_owned());
    row(
        format!("{}/{}", route.network, route.prefix),
        join_present([kind, via, route.interface.clone()].into_iter().flatten()),
    )
}

fn interface_rows(interfaces: &[Interface]) -> Vec<Row> {
    interfaces
        .iter()
        .filter(|link| link.name != "lo" && !is_ordinary_bridge_port(link, interfaces))
        .map(interface_row)
        .collect()
}

/// The bridge ports of tasks are listed only if they differ from their bridge.
fn is_ordinary_bridge_port(link: &Interface, interfaces: &[Interface]) -> bool {
    link.running
        && !link.blocked
        && interfaces
            .iter()
            .any(|bridge| Some(bridge.index) == link.master && bridge.mtu == link.mtu)
}

fn interface_row(link: &Interface) -> Row {
    let state = if !link.up {
        "down"
    } else if !link.running {
        "no carrier"
    } else if link.blocked {
        "not forwarding"
    } else {
        "up"
    };
    let mtu = format!("mtu {}", link.mtu);
    let addresses = link
        .addresses
        .iter()
        .map(cidr)
        .filter(|address| !address.starts_with(LINK_LOCAL_PREFIX));
    row(
        &link.name,
        join_present([state, &mtu, &join_present(addresses)]),
    )
}

fn route_rows(routes: &[Route]) -> Vec<Row> {
    routes
        .iter()
        .map(route_row)
        .filter(|row| !row.key.starts_with(LINK_LOCAL_PREFIX))
        .collect()
}

fn policy_rule_rows(host: &Host) -> Vec<Row> {
    let mut rows = Vec::new();
    for rule in host.policy_rules.items() {
        let from = rule.from.as_ref().map_or_else(|| "all".to_owned(), cidr);
        let to = rule.to.as_ref().map_or_else(|| "all".to_owned(), cidr);
        let action = match &rule.table {
            Some(table) => {
                let routes = table
                    .routes
                    .iter()
                    .map(route_row)
                    .map(|row| format!("{} {}", row.key, row.value));
                format!("table {}: {}", table.number, join_present(routes))
            }
            None => rule.kind.as_str().to_owned(),
        };
        rows.push(row(rule.priority, format!("from {from} to {to} {action}")));
    }
    rows
}

fn listener_rows(host: &Host) -> Vec<Row> {
    let mut rows = Vec::new();
    for socket in host.listeners.items() {
        let owner = match &socket.owner {
            Owner::Process { name, .. } => name,
            Owner::Kernel => "the kernel",
            Owner::Unknown => "unknown",
        };
        let address = SocketAddr::new(socket.addr, socket.port);
        rows.push(row(format!("{address}/{}", socket.protocol), owner));
    }
    rows
}

fn lost_probe_rows(host: &Host) -> Vec<Row> {
    host.losses
        .items()
        .iter()
        .filter_map(|loss| swarm_checks::service::lost_packet::describe_probe_path(host, loss))
        .map(|path| row("", path))
        .collect()
}

fn firewall_rows(host: &Host) -> Vec<Row> {
    rows_or_reason(&host.firewall, |ruleset| {
        let rules = swarm_checks::host::notable_rules(ruleset);
        rules.into_iter().map(|rule| row("", rule)).collect()
    })
}

fn disk_rows(host: &Host) -> Vec<Row> {
    // This yields a row only if the engine's own disk was not seen.
    let mut rows = rows_or_reason(&host.disk, |_| Vec::new());
    for disk in host.disk.peek().into_iter().chain(host.other_disks.items()) {
        rows.push(row(
            &disk.path,
            format!(
                "{} of {} free{}",
                format_bytes(disk.available_bytes),
                format_bytes(disk.size_bytes),
                if disk.read_only { ", read-only" } else { "" }
            ),
        ));
        for bulk in &disk.largest {
            rows.push(row(
                "",
                format!("{} takes {}", bulk.path, format_bytes(bulk.bytes)),
            ));
        }
        for log in &disk.largest_logs {
            let usage = format!(
                "the log of the container {:.12} takes {}",
                log.container,
                format_bytes(log.bytes)
            );
            rows.push(row("", usage));
        }
    }
    rows
}

/// The settings that are usually the same on all nodes.
fn comparable_settings(
    host: &Host,
    redactor: &mut swarm_redaction::Harmless,
) -> BTreeMap<String, String> {
    let mut rows = Vec::new();
    if let Some(version) = host.version.peek() {
        rows.push(row("engine", &version.engine));
    }
    if let Some(os) = host.os.peek() {
        rows.extend([row("system", &os.pretty_name), row("kernel", &os.kernel)]);
    }

    // Ports of a bridge come and go with containers, so they are not compared.
    let links = host
        .interfaces
        .items()
        .iter()
        .filter(|link| link.master.is_none() && link.name != "lo");
    rows.extend(links.map(|link| row(format!("MTU of {}", link.name), link.mtu)));
    if let Some(default) = Route::to(OUTSIDE, host.routes.items()) {
        rows.push(row("default route", route_row(default).value));
    }
    if let Some(file) = host.resolv_conf.peek() {
        rows.push(row("DNS servers", join_present(&file.servers)));
    }

    let sysctls = host
        .sysctls
        .peek()
        .into_iter()
        .flat_map(|sysctls| &sysctls.0);
    // The names of veth interfaces and the number of tracked connections differ on every node.
    rows.extend(
        sysctls
            .filter(|(name, _)| !name.contains("veth") && !name.ends_with("nf_conntrack_count"))
            .map(|(name, value)| row(name, value)),
    );
    let options = host.daemon_options().ok().flatten().into_iter().flatten();
    rows.extend(options.map(|(name, value)| row(name, redactor.value(name, &value.to_string()))));
    rows.into_iter().map(|row| (row.key, row.value)).collect()
}
