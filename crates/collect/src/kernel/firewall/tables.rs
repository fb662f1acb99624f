//! Reads the tables, chains and rules of nftables over netlink.

use super::attributes::{Attributes, decode_text, encode_text};
use super::expressions::decode_expressions;
use super::message::Message;
use super::sets::decode_set;
use super::uapi::*;
use crate::kernel::netlink::dump;
use libc::NETLINK_NETFILTER;
use std::io;
use swarm_facts::firewall::{Base, Chain, Family, Hook, Rule, Table};

/// How often the rules are read if they keep changing meanwhile.
const MAX_ATTEMPTS: u32 = 4;
/// The type under which `nft` stores a comment in the user data of a rule (libnftnl's `udata.h`).
const NFTNL_UDATA_RULE_COMMENT: u8 = 0;

/// Reads all tables of the families that see packets of this host.
pub(super) fn read_tables() -> io::Result<Vec<Table>> {
    for _ in 0..MAX_ATTEMPTS {
        let mut reader = Reader::default();
        match reader.read_tables() {
            // The parts that were read belong to different generations of the rules, so try again.
            Ok(_) if reader.rules_changed => {}
            // A table or a set was deleted between two requests.
            Err(error) if error.kind() == io::ErrorKind::NotFound => {}
            result => return result,
        }
    }
    Err(io::Error::other(format!(
        "the rules changed {MAX_ATTEMPTS} times while they were read"
    )))
}

/// Sends the requests of one attempt, and notices if the rules change between them.
#[derive(Default)]
struct Reader {
    first_generation: Option<u16>,
    rules_changed: bool,
}

impl Reader {
    fn read_tables(&mut self) -> io::Result<Vec<Table>> {
        let mut tables: Vec<Table> = self
            .list(NFT_MSG_GETTABLE)?
            .iter()
            .filter_map(decode_table)
            .collect();

        for message in self.list(NFT_MSG_GETCHAIN)? {
            let Some(table) = owning_table(&mut tables, &message, NFTA_CHAIN_TABLE) else {
                continue;
            };
            table.chains.extend(decode_chain(&message));
        }

        for message in self.list(NFT_MSG_GETRULE)? {
            let Some(table) = owning_table(&mut tables, &message, NFTA_RULE_TABLE) else {
                continue;
            };
            let chain_name = Attributes(&message.attributes)
                .text(NFTA_RULE_CHAIN)
                .unwrap_or_default();
            if let Some(chain) = table
                .chains
                .iter_mut()
                .find(|chain| chain.name == chain_name)
            {
                chain.rules.push(decode_rule(&message));
            }
        }

        for message in self.list(NFT_MSG_GETSET)? {
            let Some(table) = owning_table(&mut tables, &message, NFTA_SET_TABLE) else {
                continue;
            };
            let attributes = Attributes(&message.attributes);
            let name = attributes.text(NFTA_SET_NAME).unwrap_or_default();
            let mut selector = encode_text(NFTA_SET_ELEM_LIST_TABLE, &table.name);
            selector.extend(encode_text(NFTA_SET_ELEM_LIST_SET, &name));
            let elements = self.request(NFT_MSG_GETSETELEM, message.family, selector)?;
            table.sets.push(decode_set(name, attributes, &elements));
        }
        Ok(tables)
    }

    /// Lists the objects of one kind in all families.
    fn list(&mut self, command: u16) -> io::Result<Vec<Message>> {
        self.request(command, NFPROTO_UNSPEC, Vec::new())
    }

    fn request(
        &mut self,
        command: u16,
        family: u8,
        attributes: Vec<u8>,
    ) -> io::Result<Vec<Message>> {
        let kind = NFNL_SUBSYS_NFTABLES << 8 | command;
        let replies = dump(
            NETLINK_NETFILTER,
            Message {
                kind,
                family,
                generation: 0,
                attributes,
            },
        )?;
        for reply in &replies {
            let first = *self.first_generation.get_or_insert(reply.generation);
            self.rules_changed |= reply.generation != first;
        }
        Ok(replies)
    }
}

/// Finds the table that a chain, a rule or a set names in this attribute.
fn owning_table<'t>(
    tables: &'t mut [Table],
    message: &Message,
    attribute: u16,
) -> Option<&'t mut Table> {
    let name = Attributes(&message.attributes).text(attribute)?;
    let family = decode_family(message.family)?;
    tables
        .iter_mut()
        .find(|table| table.family == family && table.name == name)
}

fn decode_family(number: u8) -> Option<Family> {
    match number {
        NFPROTO_INET => Some(Family::Inet),
        NFPROTO_IPV4 => Some(Family::Ip),
        NFPROTO_IPV6 => Some(Family::Ip6),
        NFPROTO_ARP => Some(Family::Arp),
        NFPROTO_BRIDGE => Some(Family::Bridge),
        NFPROTO_NETDEV => Some(Family::Netdev),
        _ => None,
    }
}

fn decode_table(message: &Message) -> Option<Table> {
    let attributes = Attributes(&message.attributes);
    Some(Table {
        family: decode_family(message.family)?,
        name: attributes.text(NFTA_TABLE_NAME)?,
        legacy: false,
        dormant: attributes.u32(NFTA_TABLE_FLAGS).unwrap_or(0) & NFT_TABLE_F_DORMANT != 0,
        chains: Vec::new(),
        sets: Vec::new(),
    })
}

fn decode_chain(message: &Message) -> Option<Chain> {
    let attributes = Attributes(&message.attributes);
    let name = attributes.text(NFTA_CHAIN_NAME)?;
    Some(Chain {
        name,
        base: decode_base(message.family, attributes),
        rules: Vec::new(),
    })
}

/// Decodes where a chain is attached. Returns `None` for a chain that is only jumped to.
fn decode_base(family: u8, chain: Attributes<'_>) -> Option<Base> {
    let hook = chain.nested(NFTA_CHAIN_HOOK)?;
    let mut devices = Vec::from_iter(hook.text(NFTA_HOOK_DEV));
    for Attributes(name) in hook.list(NFTA_HOOK_DEVS) {
        devices.push(decode_text(name));
    }
    Some(Base {
        hook: decode_hook(family, hook.u32(NFTA_HOOK_HOOKNUM)?),
        priority: hook.u32(NFTA_HOOK_PRIORITY)?.cast_signed(),
        nat: chain.text(NFTA_CHAIN_TYPE).as_deref() == Some("nat"),
        drops: chain.u32(NFTA_CHAIN_POLICY) == Some(libc::NF_DROP.cast_unsigned()),
        devices,
    })
}

/// The families netdev and arp number their hooks in their own way.
fn decode_hook(family: u8, number: u32) -> Hook {
    match (family, number) {
        (NFPROTO_NETDEV, NF_NETDEV_INGRESS) | (NFPROTO_INET, NF_INET_INGRESS) => Hook::Ingress,
        (NFPROTO_NETDEV, _) => Hook::Egress,
        (NFPROTO_ARP, NF_ARP_IN) => Hook::Input,
        (NFPROTO_ARP, NF_ARP_OUT) => Hook::Output,
        (_, NF_INET_PRE_ROUTING) => Hook::Prerouting,
        (_, NF_INET_LOCAL_IN) => Hook::Input,
        (_, NF_INET_FORWARD) => Hook::Forward,
        (_, NF_INET_LOCAL_OUT) => Hook::Output,
        _ => Hook::Postrouting,
    }
}

fn decode_rule(message: &Message) -> Rule {
    let attributes = Attributes(&message.attributes);
    let exprs = match attributes.nested(NFTA_RULE_EXPRESSIONS) {
        Some(list) => decode_expressions(list, message.family == NFPROTO_IPV6),
        None => Vec::new(),
    };
    Rule {
        handle: attributes.u64(NFTA_RULE_HANDLE).unwrap_or(0),
        comment: attributes.get(NFTA_RULE_USERDATA).and_then(find_comment),
        exprs,
    }
}

/// Finds the comment in the user data of a rule, whose entries each have a type, a length and a value.
fn find_comment(mut user_data: &[u8]) -> Option<String> {
    while let [kind, length, rest @ ..] = user_data {
        let (value, later_entries) = rest.split_at_checked(usize::from(*length))?;
        if *kind == NFTNL_UDATA_RULE_COMMENT {
            return Some(decode_text(value));
        }
        user_data = later_entries;
    }
    None
}
