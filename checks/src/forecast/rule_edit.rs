//! Makes a change of the firewall in a copy of its rules, whichever program will make the real one.

use serde::{Deserialize, Serialize};
use std::net::{IpAddr, Ipv4Addr, Ipv6Addr};
use swarm_facts::firewall::{
    Chain, Expr, Family, Fib, Net, Range16, Rule, Ruleset, Table, Verdict, Xt,
};
use swarm_facts::host::Address;
use swarm_model::FirewallChange;

/// The bits of conntrack for established and related connections.
const KNOWN_CONNECTIONS: u32 = 2 | 4;

/// One change of one chain.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct RuleEdit {
    chain: ChainName,
    position: Position,
    /// The new rule. Without one, the rule at the position is deleted.
    inserted: Option<Rule>,
}

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
enum ChainName {
    Iptables {
        program: String,
        table: String,
        chain: String,
    },
    /// Family, table and chain.
    Nft([String; 3]),
    /// ufw's chain for the user's rules of `input`, `output` or `forward`.
    Ufw(String),
    /// The chain of a zone of firewalld that has this ending.
    Zone {
        zone: Option<String>,
        ending: String,
    },
}

#[derive(Clone, Copy, Debug, PartialEq, Serialize, Deserialize)]
enum Position {
    Index(usize),
    Handle(u64),
    End,
}

impl RuleEdit {
    /// Translates a change. `None` if its rule has a match that is not understood.
    pub fn new(change: &FirewallChange) -> Option<Self> {
        let insert = |chain, position, rule: &str| {
            Some(Self {
                chain,
                position,
                inserted: Some(parse_rule(rule)?),
            })
        };
        let delete = |chain, position| {
            Some(Self {
                chain,
                position,
                inserted: None,
            })
        };
        let iptables = |program: &str, table: &str, chain: &str| ChainName::Iptables {
            program: program.into(),
            table: table.into(),
            chain: chain.into(),
        };
        let in_ufw = |hook: &str, is_first: bool, rule: &str| {
            insert(
                ChainName::Ufw(hook.into()),
                if is_first {
                    Position::Index(0)
                } else {
                    Position::End
                },
                rule,
            )
        };
        let in_zone = |zone: &Option<String>, ending: &str, rule: &str| {
            insert(
                ChainName::Zone {
                    zone: zone.clone(),
                    ending: ending.into(),
                },
                Position::Index(0),
                rule,
            )
        };
        let hook = |is_outgoing: bool| if is_outgoing { "output" } else { "input" };
        let to_port = |port: &str| format!("dport {}", port.replace('/', " "));

        match change {
            FirewallChange::IptablesInsert {
                program,
                table,
                chain,
                rule,
            } => insert(
                iptables(program, table, chain),
                Position::Index(0),
                &rule.join(" "),
            ),
            FirewallChange::IptablesDelete {
                program,
                table,
                chain,
                number,
                ..
            } => delete(
                iptables(program, table, chain),
                Position::Index(number.checked_sub(1)?),
            ),
            FirewallChange::NftInsert {
                chain,
                before,
                rule,
            } => insert(
                ChainName::Nft(chain.clone()),
                before.map_or(Position::Index(0), Position::Handle),
                &rule.join(" "),
            ),
            FirewallChange::NftDelete { chain, handle } => {
                delete(ChainName::Nft(chain.clone()), Position::Handle(*handle))
            }
            FirewallChange::UfwAllowFrom { packets, first } => {
                in_ufw("input", *first, &packets.join(" "))
            }
            FirewallChange::UfwAllow { port, out, first } => {
                in_ufw(hook(*out), *first, &to_port(port))
            }
            FirewallChange::UfwRoute { interface } => {
                in_ufw("forward", false, &format!("iifname {interface}"))
            }
            FirewallChange::UfwRoutePort { port } => in_ufw("forward", false, &to_port(port)),
            FirewallChange::FirewalldPort { zone, port, .. } => {
                in_zone(zone, "_allow", &to_port(port))
            }
            FirewallChange::FirewalldAccept { zone, rule, .. } => in_zone(
                zone,
                if rule.contains("priority=-") {
                    "_pre"
                } else {
                    "_allow"
                },
                rule,
            ),
            // Deleting a rule opens no more than accepting its packets in its place.
            FirewallChange::UfwDelete { port, out, .. } => in_ufw(hook(*out), true, &to_port(port)),
            FirewallChange::FirewalldRichRule { zone, rule, .. } => {
                in_zone(zone, "_deny", rule.rsplit_once(' ')?.0)
            }
            FirewallChange::FirewalldInterface { .. } => None,
        }
    }

    /// Makes the change in `after`, a copy of `before`. Returns the new or deleted rule, or `None` if its place was not found.
    pub(super) fn apply<'a>(
        &'a self,
        before: &'a Ruleset,
        after: &mut Ruleset,
    ) -> Option<(&'a Table, &'a Rule)> {
        let mut changed = None;
        for (table, new_table) in before.tables.iter().zip(&mut after.tables) {
            for (chain, new_chain) in table.chains.iter().zip(&mut new_table.chains) {
                if self.chain.matches(chain, table, before) {
                    changed = Some((table, self.apply_to_chain(chain, &mut new_chain.rules)?));
                }
            }
        }
        changed
    }

    /// A position refers to the old chain, which earlier edits may have shifted in the new one.
    fn apply_to_chain<'a>(&'a self, old: &'a Chain, rules: &mut Vec<Rule>) -> Option<&'a Rule> {
        let anchor = match self.position {
            Position::Index(index) => old.rules.get(index),
            Position::Handle(handle) => Some(old.rules.iter().find(|rule| rule.handle == handle)?),
            Position::End => None,
        };
        let index = anchor.map_or(Some(rules.len()), |anchor| {
            rules.iter().position(|rule| rule == anchor)
        });

        if let Some(rule) = &self.inserted {
            rules.insert(index.unwrap_or(0), rule.clone());
            return Some(rule);
        }
        let deleted = anchor?;
        rules.remove(index?);
        Some(deleted)
    }
}

impl ChainName {
    fn matches(&self, chain: &Chain, table: &Table, ruleset: &Ruleset) -> bool {
        let name = chain.name.as_str();
        match self {
            Self::Iptables {
                program,
                table: wanted_table,
                chain: wanted,
            } => {
                let family = if program.starts_with("ip6") {
                    Family::Ip6
                } else {
                    Family::Ip
                };
                let is_legacy =
                    program.ends_with("legacy") || ruleset.tables.iter().all(|table| table.legacy);
                name == wanted
                    && table.name == *wanted_table
                    && table.family == family
                    && table.legacy == is_legacy
            }
            Self::Nft([family, wanted_table, wanted]) => {
                name == wanted
                    && table.name == *wanted_table
                    && table.family.to_string() == *family
                    && !table.legacy
            }
            Self::Ufw(hook) => matches!(
                name.strip_suffix(hook.as_str()),
                Some("ufw-user-" | "ufw6-user-")
            ),
            Self::Zone { zone, ending } => {
                let rest = name.trim_start_matches("filter_").strip_prefix("IN_");
                let own_zone = rest
                    .and_then(|rest| rest.strip_suffix(ending.as_str()))
                    .map(|own| own.trim_end_matches("_to_HOST"));
                own_zone.is_some_and(|own| zone.as_ref().is_none_or(|zone| zone == own))
            }
        }
    }
}

/// Parses a rule that accepts packets, in the syntax of iptables, nft, ufw or firewalld. They differ only in their keywords.
fn parse_rule(text: &str) -> Option<Rule> {
    let text = text.replace("port port=", "port=").replace(['=', '"'], " ");
    let mut words = text.split_whitespace();
    let mut exprs = Vec::new();
    let mut verdict = Verdict::Accept;
    let mut is_negated = false;

    while let Some(word) = words.next() {
        let ask = match word {
            "-s" | "saddr" | "from" | "address" => Xt::Source(parse_network(words.next()?)?),
            "-i" | "iifname" => Xt::InInterface(words.next()?.to_owned()),
            "-o" | "oifname" => Xt::OutInterface(words.next()?.to_owned()),
            "--dport" | "dport" | "port" => {
                let port = words.next()?.parse().ok()?;
                Xt::DestinationPorts(Range16(port, port))
            }
            "--ctorigdstport" => {
                let port = words.next()?.parse().ok()?;
                Xt::FirstPorts {
                    which: Fib::Destination,
                    ports: Range16(port, port),
                }
            }
            "tcp" => Xt::Protocol(6),
            "udp" => Xt::Protocol(17),
            "esp" => Xt::Protocol(50),
            "RELATED,ESTABLISHED" | "ESTABLISHED,RELATED" | "established,related" => {
                Xt::State(KNOWN_CONNECTIONS)
            }
            "!" => {
                is_negated = true;
                continue;
            }
            "RETURN" => {
                verdict = Verdict::Return;
                continue;
            }
            "-m" | "family" | "priority" => {
                words.next()?;
                continue;
            }
            "-p" | "-j" | "--ctstate" | "ACCEPT" | "accept" | "any" | "ct" | "ip" | "ip6"
            | "l4proto" | "meta" | "proto" | "protocol" | "rule" | "source" | "state" | "to"
            | "value" => continue,
            _ => return None,
        };
        exprs.push(Expr::Match {
            ask,
            negated: std::mem::take(&mut is_negated),
        });
    }

    exprs.push(Expr::Verdict { verdict });
    Some(Rule {
        exprs,
        ..Rule::default()
    })
}

fn parse_network(text: &str) -> Option<Net> {
    let (addr, prefix) = text.split_once('/').unwrap_or((text, ""));
    let addr: IpAddr = addr.parse().ok()?;
    let (all_ones, length) = if addr.is_ipv4() {
        (Ipv4Addr::BROADCAST.into(), 32)
    } else {
        (Ipv6Addr::from_bits(u128::MAX).into(), 128)
    };
    let prefix = if prefix.is_empty() {
        length
    } else {
        prefix.parse().ok()?
    };
    Some(Net {
        addr,
        mask: Address {
            addr: all_ones,
            prefix,
        }
        .network(),
    })
}
