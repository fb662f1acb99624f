use super::firewall::forward_remedy::{Obstacle, publish_again};
use super::firewall::published::{Block, Published, published_ports};
use std::collections::BTreeSet;
use std::net::IpAddr;
use swarm_facts::firewall::Location;
use swarm_facts::firewall::{
    Direction, Flow, Outcome, Packet, Ruleset, evaluate, evaluate_on_bridge,
};
use swarm_facts::{Host, Sourced};
use swarm_model::firewall::forwarding::{Forwarding, address_on_bridge};
use swarm_model::firewall::policy::is_egress_policy;
use swarm_model::firewall::rule_owner::{RuleOwner, removal_command, render_rule};
use swarm_model::networks::gateway_bridge::{GATEWAY, working_gateway_bridge};
use swarm_model::phrase::joined;
use swarm_model::remedy::StatedLoss;
use swarm_model::{
    CheckContext, CheckResult, Effect, Evidence, Findings, Headline, Remedy, Severity, Subject,
};

check! {
    /// The firewall of this node does not forward outgoing traffic of containers on overlay networks, or the replies.
    ///
    /// ## Why it matters
    /// Tasks on overlay networks reach the outside through the bridge docker_gwbridge, and published ports come in over it.
    /// When forwarding between it and the outside is dropped, tasks run and find one another, while external databases,
    /// registries and APIs time out.
    ///
    /// ## How to fix it
    /// Run the commands of the remedy. They use the tool that owns the rule, and put a new rule in front of it. `--fix`
    /// opens a published port only after asking you. If the rules allow only some sources, it offers to open only ports 80
    /// and 443.
    ///
    /// ## When it is wrong
    /// Containers may be cut off from the outside on purpose. The check assumes so if the rules allow some destinations or
    /// only replies, and gives only a warning until a container fails to connect. A port of the routing mesh, or one that
    /// some clients reach, may be closed on purpose, so that is a warning. The check evaluates one outgoing connection, to
    /// port 443 of an address behind the default route. It also evaluates connections to each published port, from that
    /// address and from the node's networks. Rules for other addresses or ports are not detected. A rule that blocks single
    /// tasks is a warning, unless fail2ban or CrowdSec added it.
    ///
    /// Source: moby `libnetwork/drivers/bridge/setup_ip_tables.go`; Docker docs "Packet filtering and firewalls";
    /// tailscale#12206; firewalld.conf(5), `StrictForwardPorts`.
    "host/forward-drop": Error, "the firewall of the node does not forward container traffic";
    healthy "the firewall of the node forwards container traffic";
    needs Firewall, Interfaces, Routes, Networks, EngineProcess, Services, Containers, TaskNetns;
    shows ForwardRules;
    it infers;
    for each Host: run
}

/// Runs sample packets through the rules: first a connection from any container to the outside, then the same connection
/// from each task's own address, and last a connection to each published port.
fn run(host: &Host, ctx: &CheckContext<'_>, out: &mut Findings<'_>) -> CheckResult {
    // A host without docker_gwbridge, or without a route to the outside, has nothing to forward.
    let Some(forwarding) = Forwarding::of(host)? else {
        return Ok(());
    };
    let firewall = host.firewall.get()?;

    for packet in &forwarding.outward() {
        let is_dropped_on_bridge = report_drop_on_bridge(host, firewall, packet, out);
        if is_dropped_on_bridge {
            return Ok(());
        }

        let traffic = describe_traffic(packet);
        match evaluate(&firewall.value, packet) {
            Outcome::Passes => {}
            Outcome::Blocked { location, .. }
                if is_chain_policy(&location) && host.engine.get()?.running().is_none() =>
            {
                let reason = format!(
                    "dockerd is not running; it adds its forwarding rules when it starts ({})",
                    render_rule(&location)
                );
                return Err(firewall.not_applicable(reason));
            }
            Outcome::Blocked {
                location, rejected, ..
            } => {
                let verb = if rejected.is_some() {
                    "rejects"
                } else {
                    "drops"
                };
                let obstacle = Obstacle {
                    host,
                    location: &location,
                    ruleset: firewall,
                };
                return report_outgoing_block(&obstacle, verb, packet, &forwarding, ctx, out);
            }
            Outcome::Redirected { location, how } => {
                let reason = format!("`{how}` in {} redirects {traffic}", render_rule(&location));
                return Err(firewall.undecidable(reason));
            }
            Outcome::Undetermined {
                location,
                depends_on,
                ..
            } => {
                let reason = format!(
                    "whether {traffic} is forwarded depends on {depends_on} in {}",
                    render_rule(&location)
                );
                return Err(firewall.undecidable(reason));
            }
        }
    }

    let tasks_result = report_single_tasks(host, &forwarding, firewall, out);
    report_published_ports(host, ctx, &forwarding, firewall, out).and(tasks_result)
}

/// Whether the location is the default policy of a chain, and not one of its rules.
fn is_chain_policy(location: &Location<'_>) -> bool {
    location.rule.is_none()
}

fn report_outgoing_block(
    obstacle: &Obstacle<'_>,
    verb: &str,
    packet: &Packet,
    forwarding: &Forwarding,
    ctx: &CheckContext<'_>,
    out: &mut Findings<'_>,
) -> CheckResult {
    let Obstacle { host, location, .. } = *obstacle;
    let firewall = host.firewall.get()?;
    let traffic = describe_traffic(packet);
    let owner = RuleOwner::on(host, location);
    let rule = render_rule(location);
    let summary = headline!(
        "{} on {} {verb} {traffic}: {}",
        owner.name(),
        host.name,
        Headline::with_ids(&rule)
    );
    let shown = Evidence::value(firewall, format!("{traffic}: {rule}"));
    let remedy = obstacle.let_out(packet.flow);

    // A new rule for outgoing traffic leaves the published ports closed, so they get their own finding.
    let remedy_adds_rule = obstacle.chain().is_some();
    let ports_result = if remedy_adds_rule {
        report_published_ports(host, ctx, forwarding, firewall, out)
    } else {
        Ok(())
    };

    let finding = out.report(host, summary, shown);
    // The operator may block new outgoing connections on purpose. That is only a warning until a container fails to connect.
    let is_harmless_policy = packet.flow == Flow::New
        && is_egress_policy(firewall, forwarding, location)
        && !has_failed_outside_connection(host);
    if is_harmless_policy {
        finding
            .severity(Severity::Warning)
            .remedy(as_policy_change(remedy, host));
    } else {
        finding.remedy(remedy);
    }
    ports_result
}

fn describe_traffic(packet: &Packet) -> String {
    match packet.flow {
        Flow::Answer => format!("replies to containers on {GATEWAY}"),
        Flow::New | Flow::Further => format!("outgoing traffic from containers on {GATEWAY}"),
    }
}

/// Reports a table of the `bridge` family that drops the packet, and returns whether there is one. Such rules mostly name
/// the ports of virtual machines, so an undetermined outcome is ignored.
fn report_drop_on_bridge(
    host: &Host,
    firewall: &Sourced<Ruleset>,
    packet: &Packet,
    out: &mut Findings<'_>,
) -> bool {
    let side = if packet.flow == Flow::Answer {
        Direction::Out
    } else {
        Direction::In
    };
    let Outcome::Blocked { location, .. } = evaluate_on_bridge(&firewall.value, packet, side)
    else {
        return false;
    };

    let traffic = describe_traffic(packet);
    let rule = render_rule(&location);
    let summary = headline!(
        "a table of the family bridge on {} drops {traffic}: {}",
        host.name,
        Headline::with_ids(&rule)
    );
    let obstacle = Obstacle {
        host,
        location: &location,
        ruleset: firewall,
    };
    out.report(host, summary, Evidence::value(firewall, rule))
        .remedy(obstacle.accept_on_bridge(side));
    true
}

/// Leaves the remedy to the operator's choice. As long as nothing fails, `--fix` has nothing to repair.
fn as_policy_change(mut remedy: Remedy, host: &Host) -> Remedy {
    remedy.steps = remedy
        .steps
        .into_iter()
        .map(|step| step.with_effect(Effect::GrantsAccess))
        .collect();
    remedy
        .warn("These rules look like a policy, and no container is seen to fail because of them.");
    remedy.losses.push(StatedLoss {
        object: host.name.to_string(),
        summary: format!(
            "containers on {} could then connect to any outside host",
            host.name
        ),
        commands: Vec::new(),
        in_alternative: false,
    });
    remedy
}

/// Whether a container has failed to connect to a server outside the swarm. A name without a dot counts as a service.
fn has_failed_outside_connection(host: &Host) -> bool {
    let mut dependencies = host
        .clients
        .peek()
        .into_iter()
        .flatten()
        .flat_map(|client| &client.dependencies);
    dependencies.any(|server| {
        server.failure.is_some()
            && !server.is_loopback()
            && server.host.trim_start_matches("tasks.").contains('.')
    })
}

/// Reports rules that block the bridge address of a single task, once for each service. Undetermined outcomes are ignored.
fn report_single_tasks(
    host: &Host,
    forwarding: &Forwarding,
    firewall: &Sourced<Ruleset>,
    out: &mut Findings<'_>,
) -> CheckResult {
    let Some((_, subnet)) = working_gateway_bridge(host)? else {
        return Ok(());
    };
    let may_single_out_tasks = forwarding.may_differ(&firewall.value, subnet);
    if !may_single_out_tasks {
        return Ok(());
    }

    let mut reported = BTreeSet::new();
    let containers = host.containers.get()?;
    let running_containers = containers.iter().filter(|container| container.pid != 0);
    for container in running_containers {
        let subject = Subject::Service(container.service_name.clone());
        let Some(netns) = out.known(container, container.netns.get()) else {
            continue;
        };
        let Some(addr) = address_on_bridge(&netns.interfaces, subnet) else {
            continue;
        };

        // The tasks of a service share one finding.
        if let Some(location) = find_outgoing_block(addr, forwarding, firewall)
            && reported.insert(&container.service_name)
        {
            let owner = RuleOwner::on(host, &location);
            let rule = render_rule(&location);
            let summary = headline!(
                "{} on {} blocks traffic between task {} ({addr}) and the outside: {}",
                owner.name(),
                host.name,
                Headline::with_ids(&container.name),
                Headline::with_ids(&rule)
            );
            // The operator may cut off a task on purpose, but a ban by fail2ban or CrowdSec is automatic.
            let severity = if matches!(owner, RuleOwner::Ban(_)) {
                Severity::Error
            } else {
                Severity::Warning
            };
            let obstacle = Obstacle {
                host,
                location: &location,
                ruleset: firewall,
            };

            out.report(subject.clone(), summary, Evidence::value(firewall, rule))
                .with(Evidence::value(
                    netns,
                    format!("{} has {addr} on {GATEWAY}", container.name),
                ))
                .on_nodes([host.name.clone()])
                .severity(severity)
                .remedy(obstacle.let_task_out(addr));
        }
    }
    Ok(())
}

fn find_outgoing_block<'a>(
    task: IpAddr,
    forwarding: &Forwarding,
    ruleset: &'a Ruleset,
) -> Option<Location<'a>> {
    for packet in &forwarding.with_container(task).outward() {
        if let Outcome::Blocked { location, .. } = evaluate(ruleset, packet) {
            return Some(location);
        }
    }
    None
}

/// Reports blocked published ports, with one finding for each rule.
fn report_published_ports(
    host: &Host,
    ctx: &CheckContext<'_>,
    forwarding: &Forwarding,
    firewall: &Sourced<Ruleset>,
    out: &mut Findings<'_>,
) -> CheckResult {
    let mut blocked: Vec<(Block<'_>, Vec<Published<'_>>)> = Vec::new();
    let mut undetermined = None;
    for port in published_ports(host, ctx)? {
        match port.find_block(host, forwarding, firewall) {
            Ok(Some(block)) => match blocked
                .iter_mut()
                .find(|(other, _)| other.has_same_cause(&block))
            {
                Some((other, ports)) => {
                    other.stops_all_clients |= block.stops_all_clients;
                    ports.push(port);
                }
                None => blocked.push((block, vec![port])),
            },
            Ok(None) => {}
            Err(reason) => {
                undetermined.get_or_insert(reason);
            }
        }
    }

    for (block, ports) in blocked {
        report_block(host, block, &ports, firewall, out);
    }
    match undetermined {
        Some(reason) => Err(firewall.undecidable(reason)),
        None => Ok(()),
    }
}

fn report_block(
    host: &Host,
    block: Block<'_>,
    ports: &[Published<'_>],
    firewall: &Sourced<Ruleset>,
    out: &mut Findings<'_>,
) {
    let Block {
        location,
        rejects,
        lacks_engine_rule,
        stops_all_clients,
        diverts,
    } = block;
    let owner = RuleOwner::on(host, &location);
    let rule = render_rule(&location);
    let node = &host.name;
    let listed = joined(ports.iter().map(Published::describe));
    let verb = if diverts {
        "diverts"
    } else if rejects {
        "rejects"
    } else {
        "drops"
    };
    let summary = if lacks_engine_rule {
        headline!(
            "dockerd's firewall rule for the published port {listed} is missing on {}",
            node
        )
    } else {
        headline!(
            "{} on {} {verb} packets to the published port {listed}: {}",
            owner.name(),
            node,
            Headline::with_ids(&rule)
        )
    };

    let obstacle = Obstacle {
        host,
        location: &location,
        ruleset: firewall,
    };
    let remedy = if lacks_engine_rule {
        publish_again(ports, host)
    } else if diverts {
        remedy!("host/remove-redirect", host).with_commands([removal_command(&location, firewall)])
    } else {
        obstacle.let_in(ports)
    };

    let shown = Evidence::value(firewall, format!("published port {listed}: {rule}"));
    let severity = if stops_all_clients {
        Severity::Error
    } else {
        Severity::Warning
    };
    let finding = out
        .report(host, summary, shown)
        .severity(severity)
        .remedy(remedy)
        .of_object(listed);
    finding
        .flows
        .extend(ports.iter().map(|port| swarm_model::Flow {
            protocol: port.protocol,
            port: port.port,
        }));
}
