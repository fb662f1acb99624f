//! How to let packets through that a rule blocks, with the commands of the tool that owns the rule.
//!
//! The rule stays, and gets an accepting rule in front of it. One that shuts single nodes out altogether is somebody's decision, so
//! only a person lifts it.

use super::required_flow::{FlowKind, Port};
use std::collections::BTreeSet;
use std::net::IpAddr;
use swarm_facts::firewall::{Condition, Field, Location, Rule, Ruleset, conditions};
use swarm_facts::host::Protocol;
use swarm_facts::{Host, NodeName, only};
use swarm_model::firewall::rule_owner::{BanProgram, RuleOwner};
use swarm_model::links::senders::{Sender, iptables_accept};
use swarm_model::remedy::shell_quote;
use swarm_model::{Change, Effect, FirewallChange, Step};

/// A rule or policy, and the flows that it blocks.
#[derive(Clone)]
pub(in crate::host) struct BlockingRule<'a> {
    pub(in crate::host) location: Location<'a>,
    pub(in crate::host) flows: BTreeSet<(FlowKind, Port)>,
    /// The addresses of the other nodes.
    pub(in crate::host) peers: BTreeSet<IpAddr>,
    /// The blocked local ports, each with the sender that must reach it.
    pub(in crate::host) inbound: BTreeSet<(Port, Sender)>,
    /// The blocked ports of other nodes, each with their addresses.
    pub(in crate::host) outbound: BTreeSet<(Port, Sender)>,
}

/// The changes to the firewall, with the explanation of the step.
pub(in crate::host) struct FirewallRemedy {
    text: String,
    changes: Vec<Edit>,
}

/// One change to the firewall.
#[derive(PartialEq, Eq)]
enum Edit {
    Automatic(FirewallChange),
    /// A command that an operator has to review first.
    Manual(String),
}

impl Edit {
    fn as_automatic(&self) -> Option<FirewallChange> {
        match self {
            Self::Automatic(change) => Some(change.clone()),
            Self::Manual(_) => None,
        }
    }

    fn command(&self) -> String {
        match self {
            Self::Automatic(change) => change.command(),
            Self::Manual(command) => command.clone(),
        }
    }

    /// A change that accepts packets from a sender, whose address a person may have to fill in.
    fn accepting(sender: Sender, change: FirewallChange) -> Self {
        if sender == Sender::Unknown {
            Self::Manual(change.command())
        } else {
            Self::Automatic(change)
        }
    }
}

impl FirewallRemedy {
    /// One step, which is manual if any of its changes is.
    pub(in crate::host) fn step(self, node: NodeName) -> Step {
        match self.changes.iter().map(Edit::as_automatic).collect() {
            Some(changes) => Step::saying(node, self.text, Change::Firewall { changes }),
            None => Step::manual(
                node,
                Effect::Configures,
                self.text,
                self.changes.iter().map(Edit::command),
            ),
        }
    }
}

/// The same rules with the private subnet of the nodes as their sender, if the nodes share one.
pub(super) fn with_whole_subnet<'a>(
    blocking: &[BlockingRule<'a>],
    host: &Host,
) -> Option<(Sender, Vec<BlockingRule<'a>>)> {
    let interfaces = host.interfaces.peek()?;
    let subnet_of = |sender: Sender| match sender {
        Sender::Node(addr) => Sender::subnet_of(addr, interfaces),
        Sender::Subnet(..) | Sender::Unknown => None,
    };
    let ends = blocking
        .iter()
        .filter(|blocker| !shuts_nodes_out(blocker))
        .flat_map(|blocker| blocker.inbound.iter().chain(&blocker.outbound));
    let subnet = only(BTreeSet::from_iter(ends.filter_map(|end| subnet_of(end.1))))?;

    let mut widened = blocking.to_vec();
    for blocker in &mut widened {
        for ends in [&mut blocker.inbound, &mut blocker.outbound] {
            let widen = |&(port, sender)| (port, subnet_of(sender).unwrap_or(sender));
            *ends = ends.iter().map(widen).collect();
        }
    }
    Some((subnet, widened))
}

/// The changes that let all blocked flows through.
pub(in crate::host) fn firewall_remedy(
    owner: &RuleOwner,
    blocking: &[BlockingRule<'_>],
    ruleset: &Ruleset,
) -> FirewallRemedy {
    let mut remedy = match owner {
        RuleOwner::Firewalld { panic: true, .. } => return FirewallRemedy {
            text: "firewalld is in panic mode and drops all packets: switch panic mode off".into(),
            changes: vec![Edit::Manual("firewall-cmd --panic-off".into())],
        },
        RuleOwner::Firewalld { zone, .. } => firewalld_remedy(zone.as_deref(), blocking),
        RuleOwner::Ufw => ufw_remedy(blocking),
        RuleOwner::Tailscale => return FirewallRemedy {
            text: "tailscaled drops packets from 100.64.0.0/10 that do not come through its tunnel: let the nodes advertise their \
                   Tailscale addresses, or leave the firewall to the host"
                .into(),
            changes: vec![Edit::Manual("tailscale set --netfilter-mode=off".into())],
        },
        RuleOwner::Ban(program) => return unban(*program, blocking),
        RuleOwner::Iptables { .. } => iptables_remedy(owner.program(ruleset), blocking),
        RuleOwner::Nft => nft_remedy(blocking),
    };

    // Several rules can block the same packets, so remove duplicate changes.
    for change in std::mem::take(&mut remedy.changes) {
        if !remedy.changes.contains(&change) {
            remedy.changes.push(change);
        }
    }

    // ufw and firewalld get accepting rules in front of a ban too, so there a person runs the commands.
    if matches!(owner, RuleOwner::Ufw | RuleOwner::Firewalld { .. })
        && blocking.iter().any(shuts_nodes_out)
    {
        remedy.text = format!("unless the node was shut out on purpose, {}", remedy.text);
        for change in &mut remedy.changes {
            *change = Edit::Manual(change.command());
        }
    }

    let admits_single_nodes = blocking
        .iter()
        .filter(|blocker| !shuts_nodes_out(blocker))
        .flat_map(|blocker| blocker.inbound.iter().chain(&blocker.outbound))
        .any(|(_, sender)| !sender.is_subnet());
    if admits_single_nodes {
        remedy
            .text
            .push_str(". Each further node needs the same rules for its address");
    }
    remedy
}

/// The program that banned a node has to lift the ban, and to leave the nodes alone from now on.
fn unban(program: BanProgram, blocking: &[BlockingRule<'_>]) -> FirewallRemedy {
    let peers: BTreeSet<IpAddr> = blocking
        .iter()
        .flat_map(|blocker| blocker.peers.iter().copied())
        .collect();
    let (text, command) = match program {
        BanProgram::Fail2ban => (
            "fail2ban banned the node after failed logins from it: lift the ban, and add the addresses of all nodes to ignoreip \
             in /etc/fail2ban/jail.local",
            "fail2ban-client unban",
        ),
        BanProgram::CrowdSec => (
            "CrowdSec banned the node: delete the decision, and add the addresses of all nodes to an allowlist",
            "cscli decisions delete --ip",
        ),
    };
    let changes = peers
        .iter()
        .map(|addr| Edit::Manual(format!("{command} {addr}")))
        .collect();
    FirewallRemedy {
        text: text.into(),
        changes,
    }
}

/// Each change is made twice, permanent and at run time, so that no reload is needed: on engines before 25.0.13 a reload
/// of firewalld removes Docker's rules.
fn firewalld_remedy(zone: Option<&str>, blocking: &[BlockingRule<'_>]) -> FirewallRemedy {
    let mut text =
        "open the port to the nodes in firewalld, permanently and at run time".to_owned();
    let mut changes = Vec::new();
    let zone = || zone.map(str::to_owned);

    for blocker in blocking {
        // A zone's `_deny` chain holds the rich rules that drop or reject, and its `_pre` chain those with a negative priority.
        // Both come before an accepting rich rule, unless that has a priority too.
        let is_denied = ["_deny", "_pre"]
            .iter()
            .any(|end| blocker.location.chain.name.ends_with(end));
        for permanent in [true, false] {
            for &(port, sender) in &blocker.inbound {
                let rule = sender.rich_rule(port.flow(), is_denied);
                changes.push(Edit::accepting(
                    sender,
                    FirewallChange::FirewalldAccept {
                        zone: zone(),
                        rule,
                        permanent,
                    },
                ));
            }
        }
    }

    // The changes above cover only inbound requests, so without any, a person has to find the rule.
    if changes.is_empty() {
        text = "find the policy or direct rule of firewalld that blocks outgoing packets, and remove it"
            .to_owned();
        changes.push(Edit::Manual("firewall-cmd --list-all-policies".to_owned()));
        changes.push(Edit::Manual(
            "firewall-cmd --direct --get-all-rules".to_owned(),
        ));
    }
    FirewallRemedy { text, changes }
}

/// The value that a rule requires in a field, if it is exactly one.
fn value_of_field<'a>(matches: &'a [Condition], field: &Field) -> Option<&'a str> {
    let condition = matches.iter().find(|condition| condition.field == *field)?;
    match condition.values.as_slice() {
        [value] if !condition.negated => Some(value),
        _ => None,
    }
}

fn ufw_remedy(blocking: &[BlockingRule<'_>]) -> FirewallRemedy {
    let mut changes: Vec<_> = blocking.iter().flat_map(ufw_changes).collect();
    let mut text =
        "allow the port for the nodes in ufw; the rule persists across restarts".to_owned();
    // `ufw_changes` covers all requests, so without a change only replies are blocked.
    if changes.is_empty() {
        text = "find the rule before or after those of ufw that blocks replies".to_owned();
        changes.push(Edit::Manual(
            "grep -n . /etc/ufw/before.rules /etc/ufw/after.rules".to_owned(),
        ));
    }
    FirewallRemedy { text, changes }
}

fn ufw_changes(blocker: &BlockingRule<'_>) -> Vec<Edit> {
    let location = &blocker.location;
    // ufw appends a new rule after the denying one, and ignores it if both match the same packets. So the new rule must go
    // first, and an identical denying rule must be deleted. The user's rules are in chains such as `ufw-user-input`.
    let is_in_user_chain = location.chain.name.contains("user");
    let deny_rule = if is_in_user_chain {
        location.rule
    } else {
        None
    };
    let (matches, actions) = deny_rule
        .map(|(_, rule)| conditions(location.table, rule))
        .unwrap_or_default();
    let denied_value = |field| value_of_field(&matches, &field);
    let verb = if actions.iter().any(|action| action == "drop") {
        "deny"
    } else {
        "reject"
    };
    let has_deny_rule = deny_rule.is_some();

    let mut changes = Vec::new();
    for &(port, sender) in &blocker.inbound {
        let packets = sender.ufw_match(port.flow());
        let denies_same_packets = denied_value(Field::Source) == Some(sender.to_string().as_str())
            && denied_value(Field::DestinationPort).is_some();
        if denies_same_packets {
            changes.push(Edit::Manual(format!("ufw delete {verb} {packets}")));
        }
        changes.push(Edit::accepting(
            sender,
            FirewallChange::UfwAllowFrom {
                packets: split_arguments(&packets),
                first: has_deny_rule,
            },
        ));
    }

    for &(port, nodes) in &blocker.outbound {
        changes.push(Edit::accepting(
            nodes,
            FirewallChange::UfwAllowFrom {
                packets: split_arguments(&nodes.ufw_outgoing_match(port.flow())),
                first: has_deny_rule,
            },
        ));
    }
    changes
}

fn blocks_replies(blocker: &BlockingRule<'_>) -> bool {
    let mut kinds = blocker.flows.iter().map(|(kind, _)| kind);
    kinds.any(|kind| matches!(kind, FlowKind::InboundReply | FlowKind::OutboundReply))
}

fn iptables_remedy(program: &'static str, blocking: &[BlockingRule<'_>]) -> FirewallRemedy {
    let mut changes = Vec::new();
    for blocker in blocking {
        let location = &blocker.location;
        if let Some(rule) = location.rule
            && shuts_nodes_out(blocker)
        {
            changes.push(
                iptables_delete(program, location, rule).map_or_else(Edit::Manual, Edit::Automatic),
            );
            continue;
        }

        // The new rule goes into the built-in chain by which the packet entered the table.
        let chain = location.path.first().copied().unwrap_or("INPUT");
        let insert = |rule: &str| iptables_insert(program, location, chain, rule);
        for &(port, sender) in &blocker.inbound {
            changes.push(Edit::accepting(
                sender,
                insert(&format!("-s {sender} {}", iptables_accept(port.flow()))),
            ));
        }
        for &(port, nodes) in &blocker.outbound {
            changes.push(Edit::accepting(
                nodes,
                insert(&format!("-d {nodes} {}", iptables_accept(port.flow()))),
            ));
        }
        if blocks_replies(blocker) {
            changes.push(Edit::Automatic(insert(
                "-m conntrack --ctstate ESTABLISHED,RELATED -j ACCEPT",
            )));
        }
    }

    let text = "change the rule, then save it so that it survives a reboot (`netfilter-persistent save` \
                on Debian, `service iptables save` on Red Hat)";
    FirewallRemedy {
        text: text.into(),
        changes,
    }
}

/// Builds the change that deletes a rule. If the rule has quotes or cannot be written in iptables syntax, the error is a
/// command for the operator to review.
pub(in crate::host) fn iptables_delete(
    program: &'static str,
    location: &Location<'_>,
    (number, rule): (usize, &Rule),
) -> Result<FirewallChange, String> {
    let table = location.table.name.clone();
    let chain = location.chain.name.clone();
    match rule.as_iptables(location.table) {
        Some(written) if !written.contains('"') => Ok(FirewallChange::IptablesDelete {
            program: program.into(),
            table,
            chain,
            rule: split_arguments(&written),
            number,
        }),
        written => {
            let table = if table == "filter" {
                String::new()
            } else {
                format!("-t {} ", shell_quote(&table))
            };
            let rule = written.unwrap_or_else(|| number.to_string());
            Err(format!(
                "{program} {table}-D {} {rule}",
                shell_quote(&chain)
            ))
        }
    }
}

/// The change that puts a rule first in a chain of the table at a location.
fn iptables_insert(
    program: &'static str,
    location: &Location<'_>,
    chain: &str,
    rule: &str,
) -> FirewallChange {
    let table = location.table.name.clone();
    let chain = chain.to_owned();
    FirewallChange::IptablesInsert {
        program: program.into(),
        table,
        chain,
        rule: split_arguments(rule),
    }
}

/// The change that puts a rule in front of a location. In front of a rule, nft needs its handle; in front of a policy any position
/// will do.
fn nft_insert(location: &Location<'_>, rule: &str) -> FirewallChange {
    let before = location.rule.map(|(_, rule)| rule.handle);
    FirewallChange::NftInsert {
        chain: nft_chain(location),
        before,
        rule: split_arguments(rule),
    }
}

/// The family, the table and the chain of a location.
pub(in crate::host) fn nft_chain(Location { table, chain, .. }: &Location<'_>) -> [String; 3] {
    [
        table.family.to_string(),
        table.name.clone(),
        chain.name.clone(),
    ]
}

fn nft_remedy(blocking: &[BlockingRule<'_>]) -> FirewallRemedy {
    let mut changes = Vec::new();
    for blocker in blocking {
        if let Some((_, rule)) = blocker.location.rule
            && shuts_nodes_out(blocker)
        {
            let chain = nft_chain(&blocker.location);
            changes.push(Edit::Automatic(FirewallChange::NftDelete {
                chain,
                handle: rule.handle,
            }));
            continue;
        }

        let insert = |rule: &str| nft_insert(&blocker.location, rule);
        for (field, ends) in [("saddr", &blocker.inbound), ("daddr", &blocker.outbound)] {
            for (port, nodes) in ends {
                let family = if nodes.is_ipv6() { "ip6" } else { "ip" };
                changes.push(Edit::accepting(
                    *nodes,
                    insert(&format!("{family} {field} {nodes} {}", nft_accept(port))),
                ));
            }
        }
        if blocks_replies(blocker) {
            changes.push(Edit::Automatic(insert(
                "ct state established,related accept",
            )));
        }
    }

    let text = "change the rule, and do the same in the file that is loaded at boot (/etc/nftables.conf, \
                /etc/sysconfig/nftables.conf)";
    FirewallRemedy {
        text: text.into(),
        changes,
    }
}

fn nft_accept(port: &Port) -> String {
    if has_port_number(port) {
        format!("{} dport {} accept", port.protocol, port.number)
    } else {
        format!("meta l4proto {} accept", port.protocol)
    }
}

/// ESP has no ports.
fn has_port_number(port: &Port) -> bool {
    port.protocol != Protocol::Esp
}

pub(super) fn split_arguments(text: &str) -> Vec<String> {
    text.split_whitespace().map(str::to_owned).collect()
}

/// Whether a rule drops all packets of single nodes, and nothing else.
fn shuts_nodes_out(blocker: &BlockingRule<'_>) -> bool {
    let Some((_, rule)) = blocker.location.rule else {
        return false;
    };
    let (matches, actions) = conditions(blocker.location.table, rule);
    // A rule that leads to another chain may do more there than block these flows.
    if actions
        .iter()
        .any(|action| action.starts_with("jump") || action.starts_with("goto"))
    {
        return false;
    }

    let is_peer = |addr: &String| {
        addr.parse()
            .is_ok_and(|addr: IpAddr| blocker.peers.contains(&addr))
    };
    let names_only_peers = |condition: &Condition| {
        condition.field == Field::Source
            && !condition.negated
            && condition.values.iter().all(is_peer)
    };
    // Deleting an inbound rule that is not limited to the nodes would open the port to strangers.
    if !blocker.inbound.is_empty() && !matches.iter().any(names_only_peers) {
        return false;
    }

    let names_traffic = !required_values(
        &matches,
        &[Field::DestinationPort, Field::SourcePort, Field::Protocol],
    )
    .is_empty();
    let addresses = required_values(&matches, &[Field::Source, Field::Destination]);
    !names_traffic
        && !addresses.is_empty()
        && addresses.iter().all(|addr| addr.parse::<IpAddr>().is_ok())
}

/// The values of all conditions on these fields that are not negated.
fn required_values<'a>(matches: &'a [Condition], fields: &[Field]) -> Vec<&'a String> {
    matches
        .iter()
        .filter(|condition| !condition.negated && fields.contains(&condition.field))
        .flat_map(|condition| &condition.values)
        .collect()
}
