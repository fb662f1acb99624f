use super::firewall::forwarding::{Forwarding, on_bridge};
use super::firewall::published::{Block, Published, published_ports};
use super::firewall::remedy::{iptables_delete, iptables_insert, nft_chain, nft_insert};
use super::firewall::rule_owner::{BanProgram, RuleOwner, render};
use std::collections::BTreeSet;
use swarm_facts::firewall::{Direction, Flow, Location, Outcome, Ruleset, evaluate, evaluate_on_bridge};
use swarm_facts::{Host, Sourced};
use swarm_model::networks::gateway_bridge::{GATEWAY, working};
use swarm_model::phrase::joined;
use swarm_model::remedy::shell_quote;
use swarm_model::{
    CheckContext, CheckResult, Effect, Evidence, Findings, FirewallChange, Remedy, Repair, Severity, Step,
    Subject, Target,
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
    /// Run the commands of the remedy. They use the tool that owns the rule.
    ///
    /// ## When it is wrong
    /// When containers must not reach anything outside. A port of the routing mesh, or one that some clients reach,
    /// may be closed on purpose, so that is a warning. The check evaluates one outgoing connection, to port 443 of an address
    /// behind the default route, and connections from there and from the networks of the node to each published port.
    /// Rules for other addresses or ports are not detected. A rule that blocks single tasks is a warning, unless fail2ban or CrowdSec added it.
    ///
    /// Source: moby `libnetwork/drivers/bridge/setup_ip_tables.go`; Docker docs "Packet filtering and firewalls";
    /// tailscale#12206; firewalld.conf(5), `StrictForwardPorts`.
    "host/forward-drop": Error, "the firewall of the node does not forward container traffic";
    healthy "the firewall of the node forwards container traffic";
    needs Firewall, Interfaces, Routes, Networks, EngineProcess, Services, Containers, TaskNetns;
    shows ForwardRules;
    for each Host: run
}

fn run(host: &Host, ctx: &CheckContext<'_>, out: &mut Findings<'_>) -> CheckResult {
    let Some(forwarding) = Forwarding::of(host)? else { return Ok(()) };
    let firewall = host.firewall.get()?;
    for packet in &forwarding.outward() {
        let traffic = match packet.flow {
            Flow::Answer => format!("replies to containers on {GATEWAY}"),
            Flow::New | Flow::Further => format!("outgoing traffic from containers on {GATEWAY}"),
        };
        // Rules for bridges mostly name the ports of virtual machines, so only a certain drop counts.
        let side = if packet.flow == Flow::Answer { Direction::Out } else { Direction::In };
        if let Outcome::Blocked { location, .. } = evaluate_on_bridge(&firewall.value, packet, side) {
            let rule = render(&location);
            let summary = format!("a table of the family bridge on {} drops {traffic}: {rule}", host.name);
            out.report(host, summary, Evidence::value(firewall, rule))
                .remedy(accept_on_bridge(host, &location, side));
            return Ok(());
        }
        match evaluate(&firewall.value, packet) {
            Outcome::Passes => {}
            Outcome::Blocked { location, .. }
                if location.rule.is_none() && host.engine.get()?.running().is_none() =>
            {
                let reason = format!(
                    "dockerd is not running; it adds its forwarding rules when it starts ({})",
                    render(&location)
                );
                return Err(firewall.not_applicable(reason));
            }
            Outcome::Blocked { location, rejected, .. } => {
                let owner = RuleOwner::of(&location);
                let verb = if rejected.is_some() { "rejects" } else { "drops" };
                let summary =
                    format!("{} on {} {verb} {traffic}: {}", owner.name(), host.name, render(&location));
                let shown = Evidence::value(firewall, format!("{traffic}: {}", render(&location)));
                let finding = out.report(host, summary, shown);
                let replies = packet.flow == Flow::Answer;
                let accept = replies.then(|| accept_replies(&owner, &location, &firewall.value)).flatten();
                finding.remedy(accept.map_or_else(
                    || remedy(host, &owner, &location, &firewall.value),
                    |change| change_firewall(host, ACCEPT_REPLIES, Ok(vec![change])),
                ));
                return Ok(());
            }
            Outcome::Redirected { location, how } => {
                let what = format!("`{how}` in {} redirects {traffic}", render(&location));
                return Err(firewall.undecidable(what));
            }
            Outcome::Undetermined { location, depends_on, .. } => {
                let what = format!(
                    "whether {traffic} is forwarded depends on {depends_on} in {}",
                    render(&location)
                );
                return Err(firewall.undecidable(what));
            }
        }
    }
    let tasks = single_tasks(host, &forwarding, firewall, out);
    inward(host, ctx, &forwarding, firewall, out).and(tasks)
}

/// Rules that block the address of a task on the bridge. Only a certain drop counts.
fn single_tasks(
    host: &Host,
    forwarding: &Forwarding,
    firewall: &Sourced<Ruleset>,
    out: &mut Findings<'_>,
) -> CheckResult {
    let Some((_, subnet)) = working(host)? else { return Ok(()) };
    if !forwarding.may_differ(&firewall.value, subnet) {
        return Ok(());
    }
    let mut reported = BTreeSet::new();
    for container in host.containers.get()?.iter().filter(|container| container.pid != 0) {
        let subject = Subject::Service(container.service_name.clone());
        let Some(netns) = out.known(container, container.netns.get()) else { continue };
        let Some(addr) = on_bridge(&netns.interfaces, subnet) else { continue };
        for packet in &forwarding.with_container(addr).outward() {
            let Outcome::Blocked { location, .. } = evaluate(&firewall.value, packet) else { continue };
            if !reported.insert(&container.service_name) {
                break;
            }
            let (owner, rule) = (RuleOwner::of(&location), render(&location));
            let summary = format!(
                "{} on {} blocks traffic between task {} ({addr}) and the outside: {rule}",
                owner.name(),
                host.name,
                container.name
            );
            let (text, change) = changes(&owner, &location, &firewall.value, &addr.to_string());
            let severity =
                if matches!(owner, RuleOwner::Ban(_)) { Severity::Error } else { Severity::Warning };
            out.report(subject.clone(), summary, Evidence::value(firewall, rule))
                .with(Evidence::value(netns, format!("{} has {addr} on {GATEWAY}", container.name)))
                .on_nodes([host.name.clone()])
                .severity(severity)
                .remedy(change_firewall(host, text, change));
        }
    }
    Ok(())
}

/// Packets to published ports.
fn inward(
    host: &Host,
    ctx: &CheckContext<'_>,
    forwarding: &Forwarding,
    firewall: &Sourced<Ruleset>,
    out: &mut Findings<'_>,
) -> CheckResult {
    let mut blocked: Vec<(Block<'_>, Vec<Published<'_>>)> = Vec::new();
    let mut undetermined = None;
    for port in published_ports(host, ctx)? {
        match port.blocked(host, forwarding, firewall) {
            Ok(Some(block)) => match blocked.iter_mut().find(|(other, _)| other.is_like(&block)) {
                Some((other, ports)) => {
                    other.for_all |= block.for_all;
                    ports.push(port);
                }
                None => blocked.push((block, vec![port])),
            },
            Ok(None) => {}
            Err(what) => drop(undetermined.get_or_insert(what)),
        }
    }
    for (Block { location, rejects, lacks_engine_rule, for_all }, ports) in blocked {
        let (owner, rule, node) = (RuleOwner::of(&location), render(&location), &host.name);
        let listed = joined(ports.iter().map(Published::describe));
        let verb = if rejects { "rejects" } else { "drops" };
        let summary = match lacks_engine_rule {
            true => format!("dockerd's firewall rule for the published port {listed} is missing on {node}"),
            false => {
                format!("{} on {node} {verb} packets to the published port {listed}: {rule}", owner.name())
            }
        };
        let remedy = match owner {
            _ if lacks_engine_rule => publish_again(&ports, host),
            RuleOwner::Ufw => let_in_by_ufw(host, &ports),
            RuleOwner::Nft if location.rule.is_none() => let_in_by_nft(host, &location, &ports),
            _ => remedy(host, &owner, &location, &firewall.value),
        };
        let shown = Evidence::value(firewall, format!("published port {listed}: {rule}"));
        let severity = if for_all { Severity::Error } else { Severity::Warning };
        let finding = out.report(host, summary, shown).severity(severity).remedy(remedy);
        finding
            .flows
            .extend(ports.iter().map(|port| swarm_model::Flow { protocol: port.protocol, port: port.port }));
    }
    match undetermined {
        Some(what) => Err(firewall.undecidable(what)),
        None => Ok(()),
    }
}

/// The engine writes the rules for a port in host mode when it starts the container.
fn publish_again(ports: &[Published<'_>], host: &Host) -> Remedy {
    let mut containers = host.clients.peek().into_iter().flatten();
    if let Some(plain) = containers.find(|client| ports.iter().any(|port| port.service == client.name)) {
        return remedy!("host/restore-task-rules", host, services = plain.name)
            .running([format!("docker restart {}", shell_quote(&plain.name))]);
    }
    let services: BTreeSet<&str> = ports.iter().map(|port| port.service).collect();
    remedy!(
        "host/restore-task-rules",
        Target::AnyManager,
        services = Vec::from_iter(services.iter().copied()).join(", ")
    )
    .running(services.iter().map(|it| format!("docker service update --force {}", shell_quote(it))))
}

/// Routes new connections to published ports, which ufw-docker drops unless a rule of ufw allows them.
fn let_in_by_ufw(host: &Host, ports: &[Published<'_>]) -> Remedy {
    let opened = ports.iter().map(|port| (port.protocol, port.forwarded()));
    remedy!("host/route-in-ufw", host)
        .running(
            opened.clone().map(|(protocol, port)| {
                format!("ufw route allow proto {protocol} from any to any port {port}")
            }),
        )
        .offering(opened.map(|(protocol, port)| Repair::AllowPort { protocol: protocol.to_string(), port }))
}

/// Accepts published ports in a chain whose policy drops them. A person decides that, because it opens them to everyone.
fn let_in_by_nft(host: &Host, location: &Location<'_>, ports: &[Published<'_>]) -> Remedy {
    let (table, chain) = (shell_quote(&location.table.name), shell_quote(&location.chain.name));
    let accept = |port: &Published<'_>| {
        let rule = format!("oifname {GATEWAY} {} dport {} accept", port.protocol, port.forwarded());
        format!("nft insert rule {} {table} {chain} {rule}", location.table.family)
    };
    let text = "accept the published ports now, and in the file that the chain is loaded from at boot";
    let step =
        Step::manual(&host.name, Effect::GrantsAccess, text, ports.iter().map(accept).collect::<Vec<_>>());
    remedy!("host/allow-forwarding", host).then([step])
}

const ACCEPT_REPLIES: &str =
    "accept replies before that rule now, and in the file that the rules are loaded from at boot";

/// Accepts the replies to connections of containers before a rule of an operator, which keeps new connections out.
fn accept_replies(owner: &RuleOwner, location: &Location<'_>, ruleset: &Ruleset) -> Option<FirewallChange> {
    location.rule?;
    match owner {
        RuleOwner::Iptables { .. } => {
            Some(iptables_insert(owner.program(ruleset), location, &location.chain.name, &iptables_replies()))
        }
        RuleOwner::Nft => Some(nft_insert(location, &nft_replies())),
        _ => None,
    }
}

fn iptables_replies() -> String {
    format!("-o {GATEWAY} -m conntrack --ctstate RELATED,ESTABLISHED -j ACCEPT")
}

fn nft_replies() -> String {
    format!("oifname {GATEWAY} ct state established,related accept")
}

fn remedy(host: &Host, owner: &RuleOwner, location: &Location<'_>, ruleset: &Ruleset) -> Remedy {
    let (text, changes) = changes(owner, location, ruleset, "ADDRESS");
    change_firewall(host, text, changes)
}

/// In the family bridge the interface of a packet is the port.
fn accept_on_bridge(host: &Host, location: &Location<'_>, side: Direction) -> Remedy {
    let (table, chain) = (shell_quote(&location.table.name), shell_quote(&location.chain.name));
    let port = if side == Direction::In { "iifname" } else { "oifname" };
    let text = "accept the frames of containers now, and in the file that the table is loaded from at boot (nft or ebtables)";
    change_firewall(host, text, Err(format!("nft insert rule bridge {table} {chain} {port} 'veth*' accept")))
}

fn change_firewall(host: &Host, text: &'static str, changes: Result<Vec<FirewallChange>, String>) -> Remedy {
    let node = host.name.clone();
    let step = match changes {
        Ok(changes) => Step::ChangeFirewall { node: node.into(), text: text.into(), changes },
        Err(command) => Step::manual(node, Effect::ChangesTraffic, text, [command]),
    };
    remedy!("host/allow-forwarding", host).then([step])
}

/// What to change, and the changes; a command where an operator has to review it first.
fn changes(
    owner: &RuleOwner,
    location: &Location<'_>,
    ruleset: &Ruleset,
    banned: &str,
) -> (&'static str, Result<Vec<FirewallChange>, String>) {
    let (chain, program) = (location.chain, owner.program(ruleset));
    match (owner, location.rule) {
        (RuleOwner::Firewalld { panic: true, .. }, _) => (
            "firewalld is in panic mode and drops all packets: switch panic mode off",
            Err("firewall-cmd --panic-off".to_owned()),
        ),
        // Where it is strict, firewalld judges forwarded ports before zones.
        (RuleOwner::Firewalld { .. }, _) if chain.name.ends_with("_dnat") => (
            "StrictForwardPorts is on, the default of RHEL 10: firewalld accepts only ports that it forwards itself, and none that \
             Docker publishes; switch it off and restart firewalld",
            Err("sed -i 's/^StrictForwardPorts=.*/StrictForwardPorts=no/' /etc/firewalld/firewalld.conf && systemctl restart \
                 firewalld"
                .to_owned()),
        ),
        (RuleOwner::Firewalld { .. }, _) => (
            "assign the bridge to a zone that forwards everything, permanently and at run time",
            Ok([true, false]
                .map(|permanent| FirewallChange::FirewalldInterface {
                    zone: "trusted",
                    interface: GATEWAY,
                    permanent,
                })
                .to_vec()),
        ),
        (RuleOwner::Ufw, _) => (
            "let ufw route packets from the bridge; the rule persists across restarts",
            Ok(vec![FirewallChange::UfwRoute { interface: GATEWAY }]),
        ),
        (RuleOwner::Ban(BanProgram::Fail2ban), _) => (
            "fail2ban banned the address: lift the ban, and add the address to ignoreip",
            Err(format!("fail2ban-client unban {banned}")),
        ),
        (RuleOwner::Ban(BanProgram::CrowdSec), _) => (
            "CrowdSec banned the address: delete the decision, and add the address to an allowlist",
            Err(format!("cscli decisions delete --ip {banned}")),
        ),
        (RuleOwner::Tailscale, _) => (
            "switch off the stateful filtering of Tailscale, which drops new connections of containers",
            Err("tailscale set --stateful-filtering=false".to_owned()),
        ),
        (RuleOwner::Nft, Some((_, rule))) => (
"delete the rule now, and in the file that it is loaded from at boot",
Ok(vec![FirewallChange::NftDelete { chain: nft_chain(location), handle: rule.handle }]),
),
(RuleOwner::Nft, None) => (
"accept packets of the bridge now, and in the file that the chain is loaded from at boot",
Ok([format!("iifname {GATEWAY} accept"), nft_replies()].map(|rule| nft_insert(location, &rule)).to_vec()),
),
(RuleOwner::Iptables { .. }, Some(rule)) => (
"delete the rule, and do the same in the rules that are loaded at boot",
iptables_delete(program, location, rule).map(|change| vec![change]),
),
(RuleOwner::Iptables { .. }, None) => (
"accept packets of the bridge now, and in the file that the rules are loaded from at boot",
Ok([format!("-i {GATEWAY} ! -o {GATEWAY} -j ACCEPT"), iptables_replies()].map(|rule| iptables_insert(program, location, &chain.name, &rule)).to_vec()),
),
    }
}
