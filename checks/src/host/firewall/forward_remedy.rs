//! How to let the traffic of containers through a firewall.
//!
//! A rule that drops too much also keeps strangers out, so `--fix` never deletes one. Without confirmation, it only accepts
//! what containers send and the replies to that. Opening a published port needs the operator's consent.

use super::published::{Published, filters_by_client};
use super::remedy::{iptables_delete, nft_chain, split_arguments};
use std::collections::{BTreeMap, BTreeSet};
use std::net::IpAddr;
use swarm_facts::Host;
use swarm_facts::firewall::{Direction, Flow, Hook, Location, Ruleset};
use swarm_model::firewall::rule_owner::{BanProgram, RuleOwner};
use swarm_model::networks::gateway_bridge::GATEWAY;
use swarm_model::phrase::joined;
use swarm_model::remedy::shell_quote;
use swarm_model::{Change, Effect, FirewallChange, Remedy, RuleChain, ServiceChange, Step, Target};

/// These ports are often meant to be public even if the firewall has a list of allowed clients.
const WEB_PORTS: [u16; 2] = [80, 443];

/// Stands in a command for an address that the operator has to fill in.
const ADDRESS_PLACEHOLDER: &str = "ADDRESS";

/// A rule or policy that stops forwarded packets.
pub(in crate::host) struct Obstacle<'a> {
    pub(in crate::host) host: &'a Host,
    pub(in crate::host) location: &'a Location<'a>,
    pub(in crate::host) ruleset: &'a Ruleset,
}

impl Obstacle<'_> {
    /// Lets containers connect to the outside. If only the replies are blocked, only those get a rule.
    pub(in crate::host) fn let_out(&self, blocked_flow: Flow) -> Remedy {
        let only_replies = blocked_flow == Flow::Answer;
        let Some(chain) = self.chain() else {
            return self.remedy_through_owner(ADDRESS_PLACEHOLDER);
        };

        let [accept_outgoing, accept_replies] = match chain {
            RuleChain::Iptables { .. } => [
                format!("-i {GATEWAY} ! -o {GATEWAY} -j {}", self.iptables_verdict()),
                format!("-o {GATEWAY} -m conntrack --ctstate RELATED,ESTABLISHED -j ACCEPT"),
            ],
            RuleChain::Nft { .. } => [
                format!("iifname {GATEWAY} accept"),
                format!("oifname {GATEWAY} ct state established,related accept"),
            ],
        };

        let (traffic, rules) = if only_replies {
            ("replies", vec![accept_replies])
        } else {
            (
                "packets of the bridge",
                vec![accept_outgoing, accept_replies],
            )
        };
        let text =
            format!("accept {traffic} now, and in the file that the rules are loaded from at boot");
        let accept = self.automatic_remedy(
            text,
            rules
                .iter()
                .map(|rule| chain.insert(split_arguments(rule)))
                .collect(),
        );

        // A person may delete the blocking rule instead.
        let deletion = if only_replies {
            None
        } else {
            self.deletion_step().map(Step::instead)
        };
        accept.then(deletion)
    }

    /// Ends the block of one task.
    pub(in crate::host) fn let_task_out(&self, task: IpAddr) -> Remedy {
        match (self.chain(), self.deletion_step()) {
            // Another program writes these rules.
            (None, _) => self.remedy_through_owner(&task.to_string()),
            (_, Some(deletion)) => remedy!("host/allow-forwarding", self.host).then([deletion]),
            // A policy blocks the task, so there is no rule to delete. Accepting rules would cover all containers, so a person decides.
            (_, None) => self.let_out(Flow::New).needs_consent(),
        }
    }

    /// Lets clients connect to published ports.
    pub(in crate::host) fn let_in(&self, ports: &[Published<'_>]) -> Remedy {
        if self.owner() == RuleOwner::Ufw {
            return let_in_by_ufw(self.host, ports);
        }
        let Some(chain) = self.chain() else {
            return self
                .remedy_through_owner(ADDRESS_PLACEHOLDER)
                .needs_consent();
        };

        // An allow list restricts the clients on purpose, so only the web ports are offered for opening then.
        let has_allow_list = filters_by_client(self.location);
        let opened = Vec::from_iter(
            ports
                .iter()
                .filter(|port| !has_allow_list || WEB_PORTS.contains(&port.port)),
        );
        if opened.is_empty() {
            return remedy!("host/review-allow-list", self.host);
        }

        // The tasks of one service share a rule. With nft, so do all containers that listen on the same port.
        let port_by_rule = BTreeMap::from_iter(
            opened
                .iter()
                .map(|port| (self.accept_rule(&chain, port), *port)),
        );

        let repairs = port_by_rule.iter().map(|(rule, port)| Change::AcceptPort {
            protocol: port.protocol.to_string(),
            port: port.forwarded(),
            only_published: sole_port_opened(&chain, port),
            chain: chain.clone(),
            rule: split_arguments(rule),
        });

        let text =
            "accept the connections now, and in the file that the rules are loaded from at boot";
        let step = Step::manual(self.host, Effect::GrantsAccess, text, None).deciding(repairs);
        let port_list = joined(
            opened
                .iter()
                .map(|port| format!("port {}", port.describe())),
        );
        remedy!("host/open-published-ports", self.host, ports = port_list).then([step])
    }

    /// In a table of the `bridge` family, a packet's interface is the bridge port, so the rule matches the veths.
    pub(in crate::host) fn accept_on_bridge(&self, side: Direction) -> Remedy {
        let table = shell_quote(&self.location.table.name);
        let chain = shell_quote(&self.location.chain.name);
        let interface_match = if side == Direction::In {
            "iifname"
        } else {
            "oifname"
        };
        let text = "accept the frames of containers now, and in the file that the table is loaded from at boot (nft or ebtables)";
        self.manual_remedy(
            text,
            format!("nft insert rule bridge {table} {chain} {interface_match} 'veth*' accept"),
        )
    }

    /// Where a new rule goes. `None` if another program writes these rules.
    pub(in crate::host) fn chain(&self) -> Option<RuleChain> {
        let Location {
            table, chain, rule, ..
        } = self.location;
        match self.owner() {
            RuleOwner::Iptables { legacy, .. } => Some(RuleChain::Iptables {
                needs_legacy: legacy && self.ruleset.tables.iter().any(|other| !other.legacy),
                table: table.name.clone(),
                chain: chain.name.clone(),
            }),
            RuleOwner::Nft => Some(RuleChain::Nft {
                chain: nft_chain(self.location),
                before: rule.map(|(_, rule)| rule.handle),
            }),
            _ => None,
        }
    }

    fn owner(&self) -> RuleOwner {
        RuleOwner::on(self.host, self.location)
    }

    /// A return from DOCKER-USER leaves the engine's own rules in force, which keep its networks apart.
    fn iptables_verdict(&self) -> &'static str {
        if self.location.chain.name == "DOCKER-USER" {
            "RETURN"
        } else {
            "ACCEPT"
        }
    }

    /// Whether the blocking rule sees the packet after routing. Before that, it still has the published port and no output interface.
    fn is_after_routing(&self) -> bool {
        let entry_chain = self
            .location
            .table
            .chains
            .iter()
            .find(|chain| self.location.path.first() == Some(&chain.name.as_str()));
        entry_chain
            .and_then(|chain| chain.base.as_ref())
            .is_none_or(|base| base.hook > Hook::Prerouting)
    }

    fn accept_rule(&self, chain: &RuleChain, port: &Published<'_>) -> String {
        let protocol = port.protocol;
        let inside = port.forwarded();
        let verdict = self.iptables_verdict();
        let is_routed = self.is_after_routing();

        match (chain, is_routed) {
            (RuleChain::Iptables { .. }, true) => {
                let origin = sole_port_opened(chain, port)
                    .map(|published| format!(" -m conntrack --ctorigdstport {published}"))
                    .unwrap_or_default();
                format!("-o {GATEWAY} -p {protocol} --dport {inside}{origin} -j {verdict}")
            }
            (RuleChain::Iptables { .. }, false) => {
                format!("-p {protocol} --dport {} -j ACCEPT", port.port)
            }
            (RuleChain::Nft { .. }, true) => {
                format!("oifname {GATEWAY} {protocol} dport {inside} accept")
            }
            (RuleChain::Nft { .. }, false) => format!("{protocol} dport {} accept", port.port),
        }
    }

    /// The step by which a person deletes the rule.
    fn deletion_step(&self) -> Option<Step> {
        let (number, rule) = self.location.rule?;
        let command = match self.chain()? {
            RuleChain::Nft { chain, .. } => FirewallChange::NftDelete {
                chain,
                handle: rule.handle,
            }
            .command(),
            RuleChain::Iptables { .. } => {
                let program = self.owner().program(self.ruleset);
                match iptables_delete(program, self.location, (number, rule)) {
                    Ok(change) => change.command(),
                    Err(manual_command) => manual_command,
                }
            }
        };
        Some(step!("host/delete-blocking-rule", self.host).with_commands([command]))
    }

    /// The remedy for rules that another program writes. `banned` is the address to unban, if that program bans addresses.
    fn remedy_through_owner(&self, banned: &str) -> Remedy {
        match self.owner() {
            RuleOwner::Firewalld { panic: true, .. } => self.manual_remedy(
                "firewalld is in panic mode and drops all packets: switch panic mode off",
                "firewall-cmd --panic-off",
            ),
            // With StrictForwardPorts, firewalld filters forwarded ports before zones.
            RuleOwner::Firewalld { .. } if self.location.chain.name.ends_with("_dnat") => self.manual_remedy(
                "StrictForwardPorts is on, so firewalld accepts only ports that it forwards itself, \
                 and none that Docker publishes; switch it off and restart firewalld",
                "sed -i 's/^StrictForwardPorts=.*/StrictForwardPorts=no/' /etc/firewalld/firewalld.conf \
                 && systemctl restart firewalld",
            ),
            RuleOwner::Firewalld { .. } => remedy!("host/rejoin-docker-zone", self.host),
            RuleOwner::Ufw => self.automatic_remedy(
                "let ufw route packets from the bridge; the rule persists across restarts".to_owned(),
                vec![FirewallChange::UfwRoute { interface: GATEWAY.into() }],
            ),
            RuleOwner::Ban(BanProgram::Fail2ban) => self.manual_remedy(
                "fail2ban banned the address: lift the ban, and add the address to ignoreip",
                format!("fail2ban-client unban {banned}"),
            ),
            RuleOwner::Ban(BanProgram::CrowdSec) => self.manual_remedy(
                "CrowdSec banned the address: delete the decision, and add the address to an allowlist",
                format!("cscli decisions delete --ip {banned}"),
            ),
            RuleOwner::Tailscale => self.manual_remedy(
                "switch off the stateful filtering of Tailscale, which drops new connections of containers",
                "tailscale set --stateful-filtering=false",
            ),
            RuleOwner::Iptables { .. } | RuleOwner::Nft => self.let_out(Flow::New),
        }
    }

    fn automatic_remedy(&self, text: String, changes: Vec<FirewallChange>) -> Remedy {
        remedy!("host/allow-forwarding", self.host).then([Step::saying(
            self.host,
            text,
            Change::Firewall { changes },
        )])
    }

    fn manual_remedy(&self, text: &str, command: impl Into<String>) -> Remedy {
        let step = Step::manual(self.host, Effect::ChangesTraffic, text, [command.into()]);
        remedy!("host/allow-forwarding", self.host).then([step])
    }
}

/// The published port that a new rule is limited to, because several published ports may lead to the same container port.
/// `None` for nft, whose rule has no such match, and if DNAT leaves the port unchanged.
fn sole_port_opened(chain: &RuleChain, port: &Published<'_>) -> Option<u16> {
    let is_iptables = matches!(chain, RuleChain::Iptables { .. });
    (is_iptables && port.port != port.forwarded()).then_some(port.port)
}

/// Restarts the containers behind host-mode ports, because the engine writes their rules when it starts a container.
pub(in crate::host) fn publish_again(ports: &[Published<'_>], host: &Host) -> Remedy {
    // For the port of a standalone container, `service` holds the container's name, and there is no service to update.
    let mut containers = host.clients.peek().into_iter().flatten();
    if let Some(standalone) =
        containers.find(|client| ports.iter().any(|port| port.service == client.name))
    {
        return remedy!("host/restore-task-rules", host, services = standalone.name)
            .with_commands([format!("docker restart {}", shell_quote(&standalone.name))]);
    }

    let services: BTreeSet<&str> = ports.iter().map(|port| port.service).collect();
    remedy!(
        "host/restore-task-rules",
        Target::AnyManager,
        services = Vec::from_iter(services.iter().copied()).join(", ")
    )
    .deciding(services.iter().map(|service| Change::UpdateService {
        service: (*service).to_owned(),
        changes: vec![ServiceChange::Force],
    }))
}

/// Routes new connections to published ports, which ufw-docker drops unless a rule of ufw allows them.
fn let_in_by_ufw(host: &Host, ports: &[Published<'_>]) -> Remedy {
    let opened = ports.iter().map(|port| (port.protocol, port.forwarded()));
    remedy!("host/route-in-ufw", host).deciding(opened.map(|(protocol, port)| Change::AllowPort {
        protocol: protocol.to_string(),
        port,
    }))
}
