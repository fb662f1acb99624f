//! Rules in nft and iptables syntax.

mod decode;
mod values;

use super::{Rule, Table};
use decode::Decoder;

/// One condition of a rule.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Condition {
    /// The property.
    pub field: Field,
    /// The result is negated.
    pub negated: bool,
    /// The values; any of them matches.
    pub values: Vec<String>,
}

/// The property that a condition tests.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Field {
    /// The IP family.
    Family,
    /// The transport protocol.
    Protocol,
    /// The source address.
    Source,
    /// The destination address.
    Destination,
    /// The source port.
    SourcePort,
    /// The destination port.
    DestinationPort,
    /// The input interface.
    InInterface,
    /// The output interface.
    OutInterface,
    /// The connection state.
    State,
    /// Membership in an ipset, with the directions (`src`, `dst`).
    IpSet(String),
    /// Another property, in nft syntax.
    Other(String),
}

/// The conditions of a rule, as far as they are known, and its actions in nft syntax.
pub fn conditions(table: &Table, rule: &Rule) -> (Vec<Condition>, Vec<String>) {
    Decoder::decode(table, rule)
}

impl Rule {
    /// The rule in nft syntax.
    pub fn as_nft(&self, table: &Table) -> String {
        let (conditions, actions) = conditions(table, self);
        let protocol = only_protocol(&conditions);
        let has_ports = conditions
            .iter()
            .any(|condition| matches!(condition.field, Field::SourcePort | Field::DestinationPort));

        let mut words: Vec<String> = Vec::new();
        for condition in &conditions {
            // `tcp dport 80` already names the protocol, so `meta l4proto tcp` is left out.
            if condition.field == Field::Protocol && has_ports && protocol.is_some() {
                continue;
            }
            words.push(condition.as_nft(table, protocol.as_deref()));
        }
        words.extend(actions);
        if let Some(comment) = &self.comment {
            words.push(format!("comment \"{comment}\""));
        }
        words.join(" ")
    }

    /// The rule as `iptables -S` prints it after the name of the chain; none if a part of it has no iptables syntax
    /// here.
    pub fn as_iptables(&self, table: &Table) -> Option<String> {
        let (conditions, actions) = conditions(table, self);
        let mut words: Vec<String> = conditions
            .iter()
            .map(Condition::as_iptables)
            .collect::<Option<_>>()?;
        if let Some(comment) = &self.comment {
            words.push(format!("-m comment --comment \"{comment}\""));
        }

        for action in actions {
            let (verb, argument) = action.split_once(' ').unwrap_or((&action, ""));
            match verb {
                "accept" | "drop" | "return" => words.push(format!("-j {}", verb.to_uppercase())),
                "jump" => words.push(format!("-j {argument}")),
                "goto" => words.push(format!("-g {argument}")),
                "reject" => words.push(format!("-j REJECT{}", reject_with(argument, table))),
                "counter" => {}
                _ => return None,
            }
        }
        Some(words.join(" "))
    }
}

/// The `--reject-with` option for an nft rejection. It is empty for the default.
fn reject_with(argument: &str, table: &Table) -> String {
    // The argument ends with the kind, as in `with icmp host-prohibited`.
    let kind = argument.rsplit(' ').next().unwrap_or_default();
    match (argument, table.family) {
        ("with tcp reset", _) => " --reject-with tcp-reset".to_owned(),
        ("", _) | ("with icmp port-unreachable", _) => String::new(),
        (_, super::Family::Ip6) => format!(" --reject-with icmp6-{kind}"),
        _ => format!(" --reject-with icmp-{kind}"),
    }
}

/// The protocol that the rule requires, if it names exactly one.
fn only_protocol(conditions: &[Condition]) -> Option<String> {
    let condition = conditions
        .iter()
        .find(|condition| condition.field == Field::Protocol && !condition.negated)?;
    match condition.values.as_slice() {
        [protocol] => Some(protocol.clone()),
        _ => None,
    }
}

impl Condition {
    fn as_nft(&self, table: &Table, protocol: Option<&str>) -> String {
        let ip = match (self.values.first(), table.family) {
            (_, super::Family::Ip6) => "ip6",
            (Some(value), _) if value.contains(':') => "ip6",
            _ => "ip",
        };
        // Without a single protocol, nft names a port by `th`, the transport header.
        let field = match &self.field {
            Field::Family => "meta nfproto".to_owned(),
            Field::Protocol => "meta l4proto".to_owned(),
            Field::Source => format!("{ip} saddr"),
            Field::Destination => format!("{ip} daddr"),
            Field::SourcePort => format!("{} sport", protocol.unwrap_or("th")),
            Field::DestinationPort => format!("{} dport", protocol.unwrap_or("th")),
            Field::InInterface => "iifname".to_owned(),
            Field::OutInterface => "oifname".to_owned(),
            Field::State => "ct state".to_owned(),
            Field::IpSet(ends) => format!("-m set --match-set ({ends})"),
            Field::Other(words) => words.clone(),
        };

        let not = if self.negated { "!= " } else { "" };
        match self.values.as_slice() {
            [] => field,
            [value] => format!("{field} {not}{}", self.quote_for_nft(value)),
            many if self.field == Field::State => format!("{field} {not}{}", many.join(",")),
            many => {
                let values: Vec<_> = many.iter().map(|value| self.quote_for_nft(value)).collect();
                format!("{field} {not}{{ {} }}", values.join(", "))
            }
        }
    }

    /// nft quotes interface names, and writes their wildcard as `*`. A set such as `@lan` is not quoted.
    fn quote_for_nft(&self, value: &str) -> String {
        let is_interface = matches!(self.field, Field::InInterface | Field::OutInterface);
        if is_interface && !value.starts_with('@') {
            format!("\"{}\"", value.replace('+', "*"))
        } else {
            value.to_owned()
        }
    }

    fn as_iptables(&self) -> Option<String> {
        let not = if self.negated { "! " } else { "" };
        let all = self.values.join(",");
        // iptables writes the port range `80-90` as `80:90`.
        let ranges = all.replace('-', ":");
        // iptables has no syntax for a named nft set, such as `@lan`.
        let is_named_set = all.starts_with('@');
        let is_single = self.values.len() == 1 && !is_named_set;

        Some(match &self.field {
            Field::Protocol if is_single => format!("{not}-p {all}"),
            Field::Source if is_single => format!("{not}-s {all}"),
            Field::Destination if is_single => format!("{not}-d {all}"),
            Field::InInterface if is_single => format!("{not}-i {all}"),
            Field::OutInterface if is_single => format!("{not}-o {all}"),
            Field::SourcePort if is_single => format!("{not}--sport {ranges}"),
            Field::DestinationPort if is_single => format!("{not}--dport {ranges}"),
            Field::SourcePort if !is_named_set => {
                format!("-m multiport {not}--sports {ranges}")
            }
            Field::DestinationPort if !is_named_set => {
                format!("-m multiport {not}--dports {ranges}")
            }
            // The value is the name of the ipset, which is empty if it could not be read.
            Field::IpSet(ends) if !all.is_empty() => {
                format!("-m set {not}--match-set {all} {ends}")
            }
            Field::State => format!("-m conntrack {not}--ctstate {}", all.to_uppercase()),
            _ => return None,
        })
    }
}

#[cfg(test)]
mod tests {
    use crate::*;
    use std::net::Ipv4Addr;

    /// Such a rule from a damaged bundle took 8 GB of memory, and its text overflowed.
    #[test]
    fn a_rule_may_name_any_length() {
        let what = Load::Transport {
            offset: u32::MAX,
            length: u32::MAX,
        };
        let compare = Expr::Compare {
            op: Op::Eq,
            reg: 1,
            data: Bytes(vec![0; 100]),
        };
        let rule = Rule {
            exprs: vec![Expr::Load { what, to: 1 }, compare],
            ..Rule::default()
        };
        let base = Base {
            hook: Hook::Input,
            priority: 0,
            nat: false,
            drops: false,
            devices: Vec::new(),
        };
        let chain = Chain {
            name: "input".into(),
            base: Some(base),
            rules: vec![rule.clone()],
        };
        let (family, name) = (Family::Inet, "filter".to_owned());
        let table = Table {
            family,
            name,
            legacy: false,
            dormant: false,
            chains: vec![chain],
            sets: Vec::new(),
        };
        assert!(!rule.as_nft(&table).is_empty());
        let host = std::net::IpAddr::V4(Ipv4Addr::LOCALHOST);
        let packet = Packet::first(Direction::In, Protocol::Udp, host, host, Some(7946));
        let ruleset = Ruleset {
            tables: vec![table],
            ipsets: Vec::new(),
        };
        assert_eq!(evaluate(&ruleset, &packet), Outcome::Passes);
    }
}
