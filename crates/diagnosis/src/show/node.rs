//! A node: who it is, its network, its firewall, its disks, and how it differs from the others.

use super::sheet::{Row, Section, join_present, row};
use super::{Showing, log, settings};
use std::collections::{BTreeMap, BTreeSet};
use std::net::SocketAddr;
use swarm_facts::host::{Address, Owner, Route};
use swarm_facts::swarm::Node;
use swarm_facts::{Fact, Host, TaskState};
use swarm_model::Subject;
use swarm_model::links::local_addresses::OUTSIDE;
use swarm_model::phrase::bytes;

impl Showing<'_> {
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
            let mut harmless = swarm_bundle::harmless(self.ctx.snapshot);
            let tasks = self.ctx.snapshot.tasks.items().iter().filter(|task| {
                task.state == TaskState::Running && task.node.as_ref() == Some(&node.id)
            });
            identity.extend([
                row("ID", &node.id),
                row("listed as", listed(node)),
                row("resources", settings::resources(node.resources)),
                row(
                    "labels",
                    join_present(
                        node.labels
                            .iter()
                            .map(|(name, value)| harmless.entry(&format!("{name}={value}"))),
                    ),
                ),
                row(
                    "runs",
                    join_present(
                        tasks
                            .filter_map(|task| self.ctx.service(&task.service))
                            .map(|service| &service.name),
                    ),
                ),
            ]);
        }
        identity.extend(host.into_iter().flat_map(own_view));
        let mut sections = vec![
            self.findings(|place| {
                place.overlaps(&Subject::Node(swarm_facts::NodeName(name.to_owned())))
            }),
            Section::new("Identity", identity).untrusted(),
        ];
        if let Some(host) = host {
            sections.extend(network(host));
            sections.push(Section::new("Name servers", name_servers(host)));
            sections.push(Section::new(
                "Firewall",
                seen(&host.firewall, |rules| {
                    swarm_checks::host::telling_rules(rules)
                        .into_iter()
                        .map(|rule| row("", rule))
                        .collect()
                }),
            ));
            sections.push(Section::new("Disks", disks(host)));
            sections.push(Section::new("Unlike other nodes", self.differences(host)));
        }
        sections.push(self.engine_log(name, "", log::SHORT / 2));
        sections
    }

    fn differences(&self, host: &Host) -> Vec<Row> {
        let mut harmless = swarm_bundle::harmless(self.ctx.snapshot);
        let others: Vec<_> = self
            .hosts()
            .filter(|other| other.name != host.name)
            .map(|other| traits(other, &mut harmless))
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
        let own = traits(host, &mut harmless);
        let names: BTreeSet<&String> = others
            .iter()
            .chain([&own])
            .flat_map(BTreeMap::keys)
            .collect();
        let value = |traits: &BTreeMap<String, String>, name| {
            traits
                .get(name)
                .cloned()
                .unwrap_or_else(|| "none".to_owned())
        };
        let differing = names.into_iter().filter_map(|name| {
            let unlike: Vec<String> = others
                .iter()
                .map(|other| value(other, name))
                .filter(|other| *other != value(&own, name))
                .collect();
            (unlike.len() * 2 > others.len()).then(|| {
                row(
                    name,
                    format!(
                        "{} here, and {} elsewhere",
                        value(&own, name),
                        join_present(BTreeSet::from_iter(unlike))
                    ),
                )
            })
        });
        differing.collect()
    }
}

/// The rows of a fact, or the reason why there is none.
fn seen<T>(fact: &Fact<T>, rows: impl FnOnce(&T) -> Vec<Row>) -> Vec<Row> {
    fact.get().map_or_else(
        |gap| vec![row("not seen", gap.why)],
        |seen| rows(&seen.value),
    )
}

/// A node as the managers list it.
pub(super) fn listed(node: &Node) -> String {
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
    let mut rows = seen(&host.info, |info| {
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
    rows.extend(host.os.peek().map(|os| {
        row(
            "system",
            format!("{}, kernel {}", os.pretty_name, os.kernel),
        )
    }));
    let certificate = host.certificate.peek().and_then(Option::as_ref);
    rows.extend(certificate.map(|own| {
        row(
            "certificate",
            format!("{} until {}", own.unit, own.not_after.strftime("%F")),
        )
    }));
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

fn name_servers(host: &Host) -> Vec<Row> {
    let Some(answers) = host.name_servers.peek() else {
        return seen(&host.resolv_conf, |file| {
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

fn route(route: &Route) -> Row {
    let via = route.gateway.map(|gateway| format!("via {gateway}"));
    let kind = (!route.kind.leads()).then(|| route.kind.as_str().to_owned());
    row(
        format!("{}/{}", route.network, route.prefix),
        join_present([kind, via, route.interface.clone()].into_iter().flatten()),
    )
}

fn network(host: &Host) -> [Section; 5] {
    let interfaces = seen(&host.interfaces, |all| {
        // The ports of tasks are listed only where they differ from their bridge.
        let is_usual = |link: &swarm_facts::host::Interface| {
            link.running
                && !link.blocked
                && all
                    .iter()
                    .any(|bridge| Some(bridge.index) == link.master && bridge.mtu == link.mtu)
        };
        let rows = all
            .iter()
            .filter(|link| link.name != "lo" && !is_usual(link))
            .map(|link| {
                let state = match (link.up, link.running, link.blocked) {
                    (false, ..) => "down",
                    (_, false, _) => "no carrier",
                    (.., true) => "not forwarding",
                    _ => "up",
                };
                let addresses = link
                    .addresses
                    .iter()
                    .map(cidr)
                    .filter(|address| !address.starts_with("fe80:"));
                row(
                    &link.name,
                    join_present([
                        state.to_owned(),
                        format!("mtu {}", link.mtu),
                        join_present(addresses),
                    ]),
                )
            });
        rows.collect()
    });
    let routes = seen(&host.routes, |all| {
        all.iter()
            .map(route)
            .filter(|row| !row.key.starts_with("fe80:"))
            .collect()
    });
    let rules = host.policy_rules.items().iter().map(|rule| {
        let [from, to] =
            [&rule.from, &rule.to].map(|end| end.as_ref().map_or_else(|| "all".to_owned(), cidr));
        let action = rule.table.as_ref().map_or_else(
            || rule.kind.as_str().to_owned(),
            |table| {
                format!(
                    "table {}: {}",
                    table.number,
                    join_present(
                        table
                            .routes
                            .iter()
                            .map(route)
                            .map(|row| format!("{} {}", row.key, row.value))
                    )
                )
            },
        );
        row(rule.priority, format!("from {from} to {to} {action}"))
    });
    let listeners = host.listeners.items().iter().map(|socket| {
        let owner = match &socket.owner {
            Owner::Process { name, .. } => name,
            Owner::Kernel => "the kernel",
            Owner::Unknown => "unknown",
        };
        row(
            format!(
                "{}/{}",
                SocketAddr::new(socket.addr, socket.port),
                socket.protocol
            ),
            owner,
        )
    });
    let losses = host
        .losses
        .items()
        .iter()
        .filter_map(|loss| swarm_checks::service::lost_packet::way(host, loss))
        .map(|way| row("", way));
    [
        Section::new("Interfaces", interfaces),
        Section::new("Routes", routes),
        Section::new("Policy rules", rules),
        Section::new("Listening on the host", listeners),
        Section::new("Lost probes", losses),
    ]
}

fn disks(host: &Host) -> Vec<Row> {
    let mut rows = seen(&host.disk, |_| Vec::new());
    for disk in host.disk.peek().into_iter().chain(host.other_disks.items()) {
        rows.push(row(
            &disk.path,
            format!(
                "{} of {} free{}",
                bytes(disk.available_bytes),
                bytes(disk.size_bytes),
                if disk.read_only { ", read-only" } else { "" }
            ),
        ));
        rows.extend(
            disk.largest
                .iter()
                .map(|bulk| row("", format!("{} takes {}", bulk.path, bytes(bulk.bytes)))),
        );
        rows.extend(disk.largest_logs.iter().map(|log| {
            row(
                "",
                format!(
                    "the log of the container {:.12} takes {}",
                    log.container,
                    bytes(log.bytes)
                ),
            )
        }));
    }
    rows
}

/// What is usually the same on all nodes.
fn traits(host: &Host, harmless: &mut swarm_redaction::Harmless) -> BTreeMap<String, String> {
    let mut rows = Vec::from_iter(
        host.version
            .peek()
            .map(|version| row("engine", &version.engine)),
    );
    rows.extend(
        host.os
            .peek()
            .into_iter()
            .flat_map(|os| [row("system", &os.pretty_name), row("kernel", &os.kernel)]),
    );
    let links = host
        .interfaces
        .items()
        .iter()
        .filter(|link| link.master.is_none() && link.name != "lo");
    rows.extend(links.map(|link| row(format!("MTU of {}", link.name), link.mtu)));
    rows.extend(
        Route::to(OUTSIDE, host.routes.items())
            .map(|default| row("default route", route(default).value)),
    );
    rows.extend(
        host.resolv_conf
            .peek()
            .map(|file| row("DNS servers", join_present(&file.servers))),
    );
    let sysctls = host.sysctls.peek().into_iter().flat_map(|all| &all.0);
    rows.extend(
        sysctls
            .filter(|(name, _)| !name.contains("veth") && !name.ends_with("_count"))
            .map(|(name, value)| row(name, value)),
    );
    let options = host.daemon_options().ok().flatten().into_iter().flatten();
    rows.extend(options.map(|(name, value)| row(name, harmless.value(name, &value.to_string()))));
    rows.into_iter().map(|row| (row.key, row.value)).collect()
}
