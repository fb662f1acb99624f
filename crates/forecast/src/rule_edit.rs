//! Simulates a change of iptables, nftables, ufw or firewalld on a copy of the firewall rules.

use serde::{Deserialize, Serialize};
use std::net::{IpAddr, Ipv4Addr, Ipv6Addr};
use swarm_facts::firewall::{
    Chain, Expr, Family, Fib, Net, Range16, Rule, Ruleset, Table, Verdict, Xt,
};
use swarm_facts::host::Address;
use swarm_model::FirewallChange;

/// The state bits of conntrack for established (2) and related (4) connections.
const ESTABLISHED_OR_RELATED: u32 = 2 | 4;
const TCP: u8 = 6;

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
    /// The chain of a firewalld zone whose name has this ending, such as `_allow`.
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

impl Position {
    const START: Self = Self::Index(0);

    fn start_or_end(is_first: bool) -> Self {
        if is_first { Self::START } else { Self::End }
    }
}

impl RuleEdit {
    /// Translates a change. `None` if its rule has a match that is not understood.
    pub fn new(change: &FirewallChange) -> Option<Self> {
        match change {
            FirewallChange::IptablesInsert {
                program,
                table,
                chain,
                rule,
            } => insert_rule(
                iptables_chain(program, table, chain),
                Position::START,
                &rule.join(" "),
            ),
            FirewallChange::IptablesDelete {
                program,
                table,
                chain,
                number,
                ..
            } => Some(delete_rule(
                iptables_chain(program, table, chain),
                // iptables counts its rules from 1.
                Position::Index(number.checked_sub(1)?),
            )),
            FirewallChange::NftInsert {
                chain,
                before,
                rule,
            } => insert_rule(
                ChainName::Nft(chain.clone()),
                before.map_or(Position::START, Position::Handle),
                &rule.join(" "),
            ),
            FirewallChange::NftDelete { chain, handle } => Some(delete_rule(
                ChainName::Nft(chain.clone()),
                Position::Handle(*handle),
            )),
            FirewallChange::UfwAllowFrom { packets, first } => {
                let packets = packets.join(" ");
                let hook = ufw_hook(packets.starts_with("out "));
                let rule = packets.replace("out to ", "daddr ");
                insert_in_ufw(hook, Position::start_or_end(*first), &rule)
            }
            FirewallChange::UfwAllow { port, out, first } => insert_in_ufw(
                ufw_hook(*out),
                Position::start_or_end(*first),
                &rule_for_port(port),
            ),
            FirewallChange::UfwRoute { interface } => {
                insert_in_ufw("forward", Position::End, &format!("iifname {interface}"))
            }
            FirewallChange::UfwRoutePort { port } => {
                insert_in_ufw("forward", Position::End, &rule_for_port(port))
            }
            FirewallChange::FirewalldPort { zone, port, .. } => {
                insert_in_zone(zone.clone(), "_allow", &rule_for_port(port))
            }
            FirewallChange::FirewalldAccept { zone, rule, .. } => {
                // firewalld puts a rich rule with a negative priority into the zone's `_pre` chain.
                let ending = if rule.contains("priority=-") {
                    "_pre"
                } else {
                    "_allow"
                };
                insert_in_zone(zone.clone(), ending, rule)
            }
            // Deleting a rule opens no more than accepting its packets would, so the deletions in ufw and firewalld
            // are simulated as a new rule that accepts them.
            FirewallChange::UfwDelete { port, out, .. } => {
                insert_in_ufw(ufw_hook(*out), Position::START, &rule_for_port(port))
            }
            FirewallChange::FirewalldRichRule { zone, rule, .. } => {
                // The last word of the rich rule is `drop` or `reject`.
                let (without_verdict, _) = rule.rsplit_once(' ')?;
                insert_in_zone(zone.clone(), "_deny", without_verdict)
            }
            FirewallChange::FirewalldInterface { .. } | FirewallChange::EngineNat { .. } => None,
        }
    }

    /// Whether ufw makes the change.
    pub fn is_in_ufw(&self) -> bool {
        matches!(self.chain, ChainName::Ufw(_))
    }

    /// Whether the change may let a node reach this TCP port of another.
    pub(crate) fn may_open(&self, port: u16) -> bool {
        let excludes_it = |expr: &Expr| match expr {
            Expr::Match {
                ask,
                negated: false,
            } => match ask {
                Xt::DestinationPorts(Range16(first, last)) => !(*first..=*last).contains(&port),
                Xt::Protocol(number) => *number != TCP,
                Xt::InInterface(_) | Xt::OutInterface(_) => true,
                _ => false,
            },
            _ => false,
        };
        !self
            .inserted
            .iter()
            .any(|rule| rule.exprs.iter().any(excludes_it))
    }

    /// Makes the change in `after`, a copy of `before`. Returns the new or deleted rule, or `None` if its place was not found.
    pub(crate) fn apply<'a>(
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

    /// Edits `rules`, the new version of the chain `old`. Earlier edits may have shifted them, so the position is first resolved
    /// to a rule of `old`, the anchor, which is then looked up in `rules`.
    fn apply_to_chain<'a>(&'a self, old: &'a Chain, rules: &mut Vec<Rule>) -> Option<&'a Rule> {
        let anchor = match self.position {
            Position::Index(index) => old.rules.get(index),
            Position::Handle(handle) => Some(old.rules.iter().find(|rule| rule.handle == handle)?),
            Position::End => None,
        };
        let index = match anchor {
            Some(anchor) => rules.iter().position(|rule| rule == anchor),
            None => Some(rules.len()),
        };

        if let Some(rule) = &self.inserted {
            // If an earlier edit has deleted the anchor, the rule goes first.
            rules.insert(index.unwrap_or(0), rule.clone());
            return Some(rule);
        }
        let deleted = anchor?;
        rules.remove(index?);
        Some(deleted)
    }
}

fn insert_rule(chain: ChainName, position: Position, rule: &str) -> Option<RuleEdit> {
    Some(RuleEdit {
        chain,
        position,
        inserted: Some(parse_rule(rule)?),
    })
}

fn delete_rule(chain: ChainName, position: Position) -> RuleEdit {
    RuleEdit {
        chain,
        position,
        inserted: None,
    }
}

fn insert_in_ufw(hook: &str, position: Position, rule: &str) -> Option<RuleEdit> {
    insert_rule(ChainName::Ufw(hook.into()), position, rule)
}

fn insert_in_zone(zone: Option<String>, ending: &str, rule: &str) -> Option<RuleEdit> {
    let ending = ending.into();
    insert_rule(ChainName::Zone { zone, ending }, Position::START, rule)
}

fn iptables_chain(program: &str, table: &str, chain: &str) -> ChainName {
    ChainName::Iptables {
        program: program.into(),
        table: table.into(),
        chain: chain.into(),
    }
}

fn ufw_hook(is_outgoing: bool) -> &'static str {
    if is_outgoing { "output" } else { "input" }
}

/// Turns `80/tcp` into `dport 80 tcp`.
fn rule_for_port(port: &str) -> String {
    format!("dport {}", port.replace('/', " "))
}

/// Returns `public` for `filter_IN_public_allow` and the ending `_allow`.
fn zone_of_chain<'a>(chain: &'a str, ending: &str) -> Option<&'a str> {
    let rest = chain.trim_start_matches("filter_").strip_prefix("IN_")?;
    Some(rest.strip_suffix(ending)?.trim_end_matches("_to_HOST"))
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
                // Plain `iptables` means the legacy backend on a host that has no other tables.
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
            Self::Zone { zone, ending } => zone_of_chain(name, ending)
                .is_some_and(|found| zone.as_ref().is_none_or(|wanted| wanted == found)),
        }
    }
}

/// Parses a rule that accepts packets, in the syntax of iptables, nft, ufw or firewalld. They differ only in their keywords.
fn parse_rule(text: &str) -> Option<Rule> {
    // This turns firewalld's `port port="80" protocol="tcp"` into the words `port 80 protocol tcp`.
    let text = text.replace("port port=", "port=").replace(['=', '"'], " ");
    let mut words = text.split_whitespace();
    let mut exprs = Vec::new();
    let mut verdict = Verdict::Accept;
    let mut is_negated = false;

    while let Some(word) = words.next() {
        let ask = match word {
            "-s" | "saddr" | "from" | "address" => Xt::Source(parse_network(words.next()?)?),
            "-d" | "daddr" => Xt::Destination(parse_network(words.next()?)?),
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
            // The numbers are those of the IP header's protocol field.
            "tcp" => Xt::Protocol(TCP),
            "udp" => Xt::Protocol(17),
            "esp" => Xt::Protocol(50),
            "RELATED,ESTABLISHED" | "ESTABLISHED,RELATED" | "established,related" => {
                Xt::State(ESTABLISHED_OR_RELATED)
            }
            "!" => {
                is_negated = true;
                continue;
            }
            "RETURN" => {
                verdict = Verdict::Return;
                continue;
            }
            // The values of these keywords do not matter here.
            "-m" | "family" | "priority" => {
                words.next()?;
                continue;
            }
            // These keywords add no condition of their own.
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

    let mask = Address {
        addr: all_ones,
        prefix,
    }
    .network();
    Some(Net { addr, mask })
}
