//! Reads the tables of legacy iptables, which the kernel returns as a whole.
//!
//! Layouts: `struct ipt_entry` and `struct ip6t_entry` of the kernel's `ip_tables.h` and `ip6_tables.h`.

use super::attributes::{decode_ip, decode_text};
use super::xt;
use socket2::{Domain, Protocol, Socket, Type};
use std::collections::BTreeMap;
use std::os::fd::AsRawFd;
use std::{fs, io};
use swarm_facts::firewall::{Base, Chain, Expr, Family, Hook, Net, Rule, Table, Verdict, Xt};

/// `IPT_SO_GET_INFO` and `IP6T_SO_GET_INFO`, `..._GET_ENTRIES`.
const GET_INFO: libc::c_int = 64;
const GET_ENTRIES: libc::c_int = 65;
/// The length of the table name at the start of an answer.
const NAME_BYTES: usize = 32;
/// The offset of the entries in an answer, after the name and the size.
const ENTRIES_OFFSET: usize = 40;
/// The maximum size of a table.
const MAX_TABLE_BYTES: usize = 1 << 26;
/// The size of `struct ipt_getinfo`, and the offsets of its fields.
const INFO_BYTES: usize = 84;
const INFO_VALID_HOOKS: usize = 32;
const INFO_HOOK_ENTRIES: usize = 36;
const INFO_TABLE_SIZE: usize = 80;
/// The number of netfilter's hooks, from `PREROUTING` to `POSTROUTING`.
const HOOK_COUNT: usize = 5;

/// The layout for IPv4 or IPv6, which differ in the header of an entry.
struct Layout {
    family: Family,
    domain: Domain,
    level: libc::c_int,
    /// The file that lists the names of the tables.
    names_file: &'static str,
    /// The length of the part with addresses and interfaces.
    header_bytes: usize,
    /// The offset of the matches, behind counters that are aligned to eight bytes.
    matches_offset: usize,
    address_bytes: usize,
}

const LAYOUTS: [Layout; 2] = [
    Layout {
        family: Family::Ip,
        domain: Domain::IPV4,
        level: libc::IPPROTO_IP,
        names_file: "/proc/thread-self/net/ip_tables_names",
        header_bytes: 84,
        matches_offset: 112,
        address_bytes: 4,
    },
    Layout {
        family: Family::Ip6,
        domain: Domain::IPV6,
        level: libc::IPPROTO_IPV6,
        names_file: "/proc/thread-self/net/ip6_tables_names",
        header_bytes: 136,
        matches_offset: 168,
        address_bytes: 16,
    },
];

/// Reads the tables that `/proc` lists. No other table is queried, because a query would create it.
pub(super) fn read_tables() -> io::Result<Vec<Table>> {
    let mut tables = Vec::new();
    for layout in &LAYOUTS {
        let names = match fs::read_to_string(layout.names_file) {
            Err(error) if error.kind() == io::ErrorKind::NotFound => continue,
            names => names?,
        };
        let mut names: Vec<_> = names.lines().collect();
        names.sort();
        for name in names {
            tables.push(read_table(layout, name)?);
        }
    }
    Ok(tables)
}

fn read_table(layout: &Layout, name: &str) -> io::Result<Table> {
    let socket = Socket::new(
        layout.domain,
        Type::RAW,
        Some(Protocol::from(libc::IPPROTO_RAW)),
    )?;
    let mut padded_name = name.as_bytes().to_vec();
    padded_name.truncate(NAME_BYTES - 1);
    padded_name.resize(NAME_BYTES, 0);

    let mut info = padded_name.clone();
    info.resize(INFO_BYTES, 0);
    get_socket_option(&socket, layout.level, GET_INFO, &mut info)?;
    let info_field = |offset: usize| u32_at(&info, offset).ok_or_else(malformed);
    let size = info_field(INFO_TABLE_SIZE)?;
    if size as usize > MAX_TABLE_BYTES {
        return Err(malformed());
    }

    let mut entries = padded_name;
    entries.extend(size.to_ne_bytes());
    entries.resize(ENTRIES_OFFSET + size as usize, 0);
    get_socket_option(&socket, layout.level, GET_ENTRIES, &mut entries)?;

    let valid_hooks = info_field(INFO_VALID_HOOKS)?;
    let mut starts = Vec::new();
    for hook in (0..HOOK_COUNT).filter(|hook| valid_hooks & (1 << hook) != 0) {
        starts.push((
            info_field(INFO_HOOK_ENTRIES + size_of::<u32>() * hook)? as usize,
            hook,
        ));
    }

    let chains = TableParser {
        layout,
        name,
        entries: &entries[ENTRIES_OFFSET..],
        starts,
    }
    .parse_chains()
    .ok_or_else(malformed)?;
    let name = name.to_owned();
    Ok(Table {
        family: layout.family,
        name,
        legacy: true,
        dormant: false,
        chains,
        sets: Vec::new(),
    })
}

fn malformed() -> io::Error {
    io::Error::new(
        io::ErrorKind::InvalidData,
        "a table of iptables that does not hold together",
    )
}

/// Calls `getsockopt`. The answer overwrites the request in `buffer`.
#[expect(unsafe_code, reason = "no crate asks for options of this shape")]
fn get_socket_option(
    socket: &Socket,
    level: libc::c_int,
    option: libc::c_int,
    buffer: &mut [u8],
) -> io::Result<()> {
    let mut length = libc::socklen_t::try_from(buffer.len()).map_err(io::Error::other)?;
    // SAFETY: the kernel writes at most `length` bytes to the buffer, which has as many and lives through the call.
    match unsafe {
        libc::getsockopt(
            socket.as_raw_fd(),
            level,
            option,
            buffer.as_mut_ptr().cast(),
            &raw mut length,
        )
    } {
        -1 => Err(io::Error::last_os_error()),
        _ => Ok(()),
    }
}

fn u32_at(bytes: &[u8], offset: usize) -> Option<u32> {
    Some(u32::from_ne_bytes(
        bytes.get(offset..offset + 4)?.try_into().ok()?,
    ))
}

fn u16_at(bytes: &[u8], offset: usize) -> Option<usize> {
    Some(usize::from(u16::from_ne_bytes(
        bytes.get(offset..offset + 2)?.try_into().ok()?,
    )))
}

struct TableParser<'a> {
    layout: &'a Layout,
    name: &'a str,
    entries: &'a [u8],
    /// The offset and the hook number of each base chain.
    starts: Vec<(usize, usize)>,
}

/// A rule as the kernel stores it.
struct Entry<'a> {
    offset: usize,
    length: usize,
    matches: Vec<Expr>,
    target: Extension<'a>,
    is_goto: bool,
}

/// A match or a target: `struct xt_entry_match` or `struct xt_entry_target`.
struct Extension<'a> {
    size: usize,
    name: String,
    revision: u32,
    info: &'a [u8],
}

impl<'a> Extension<'a> {
    fn parse(entry: &'a [u8], offset: usize) -> Option<Self> {
        // The header has two bytes for the size, 29 for the name, and one for the revision.
        const HEADER_BYTES: usize = 32;
        let size = u16_at(entry, offset)?;
        let (header, info) = entry
            .get(offset..offset + size)?
            .split_at_checked(HEADER_BYTES)?;
        Some(Self {
            size,
            name: decode_text(&header[2..31]),
            revision: header[31].into(),
            info,
        })
    }
}

impl Entry<'_> {
    /// An `ERROR` entry is not a rule. It names the user-defined chain that follows, or ends the table.
    fn is_marker(&self) -> bool {
        self.target.name == "ERROR"
    }
}

impl TableParser<'_> {
    fn parse_chains(&self) -> Option<Vec<Chain>> {
        let mut entries = Vec::new();
        let mut offset = 0;
        while offset < self.entries.len() {
            let entry = self.parse_entry(offset)?;
            offset += entry.length;
            entries.push(entry);
        }

        let names = self.chain_names(&entries);
        let mut chains: Vec<Chain> = Vec::new();
        for entry in &entries {
            if let Some(name) = names.get(&entry.offset) {
                let hook = self
                    .starts
                    .iter()
                    .find(|(offset, _)| *offset == entry.offset)
                    .map(|(_, hook)| *hook);
                chains.push(Chain {
                    name: name.clone(),
                    base: hook.map(|hook| self.base(hook)),
                    rules: Vec::new(),
                });
            }
            if !entry.is_marker() {
                chains.last_mut()?.rules.push(self.to_rule(entry, &names)?);
            }
        }

        // Each chain ends with an implicit rule: the policy, or a return.
        for chain in &mut chains {
            let last = chain.rules.pop()?;
            if let Some(base) = &mut chain.base {
                base.drops = last.exprs.last()
                    == Some(&Expr::Verdict {
                        verdict: Verdict::Drop,
                    });
            }
        }
        Some(chains)
    }

    /// Maps the offset of each chain's first entry to the chain's name.
    fn chain_names(&self, entries: &[Entry<'_>]) -> BTreeMap<usize, String> {
        let mut names = BTreeMap::new();
        for &(offset, hook) in &self.starts {
            let (_, name) = hook_of(hook);
            names.insert(offset, name.to_owned());
        }
        for pair in entries.windows(2) {
            if let [marker, first] = pair
                && marker.is_marker()
            {
                names.insert(first.offset, decode_text(marker.target.info));
            }
        }
        names
    }

    /// Legacy iptables stores no priorities. The kernel has a fixed one for each table (`NF_IP_PRI_*`).
    fn base(&self, hook: usize) -> Base {
        let nat = self.name == "nat";
        let (hook, _) = hook_of(hook);
        let priority = match (self.name, hook) {
            ("raw", _) => -300,
            ("mangle", _) => -150,
            ("security", _) => 50,
            ("nat", Hook::Prerouting | Hook::Output) => -100,
            ("nat", _) => 100,
            _ => 0,
        };
        Base {
            hook,
            priority,
            nat,
            drops: false,
            devices: Vec::new(),
        }
    }

    fn is_v6(&self) -> bool {
        self.layout.family == Family::Ip6
    }

    fn parse_entry(&self, offset: usize) -> Option<Entry<'_>> {
        const IPT_F_GOTO: u8 = 2;
        const IP6T_F_GOTO: u8 = 4;

        let bytes = self.entries.get(offset..)?;
        // The header is followed by `nfcache` (4 bytes), `target_offset` (2) and `next_offset` (2).
        let target_offset = u16_at(bytes, self.layout.header_bytes + 4)?;
        let length = u16_at(bytes, self.layout.header_bytes + 6)?;
        // An entry is always longer than its header. A length of 0 would keep the caller at the same offset forever.
        if length <= self.layout.header_bytes {
            return None;
        }
        let bytes = bytes.get(..length)?;

        let (mut matches, flags) = self.parse_header(bytes)?;
        let mut match_offset = self.layout.matches_offset;
        while match_offset < target_offset {
            let extension = Extension::parse(bytes, match_offset)?;
            matches.extend(xt::decode_match(
                &extension.name,
                extension.revision,
                extension.info,
                self.is_v6(),
            ));
            match_offset += extension.size;
        }

        let goto_flag = if self.is_v6() {
            IP6T_F_GOTO
        } else {
            IPT_F_GOTO
        };
        Some(Entry {
            offset,
            length,
            matches,
            target: Extension::parse(bytes, target_offset)?,
            is_goto: flags & goto_flag != 0,
        })
    }

    /// Parses `struct ipt_ip` or `struct ip6t_ip6` into matches, and also returns its flags.
    ///
    /// It has two addresses and their masks, two interface names and their masks of 16 bytes each, the protocol and the flags.
    fn parse_header(&self, bytes: &[u8]) -> Option<(Vec<Expr>, u8)> {
        const IPT_F_FRAG: u8 = 1;
        const IPT_INV_VIA_IN: u8 = 0x01;
        const IPT_INV_VIA_OUT: u8 = 0x02;
        const IPT_INV_SRCIP: u8 = 0x08;
        const IPT_INV_DSTIP: u8 = 0x10;
        const IPT_INV_FRAG: u8 = 0x20;
        const IPT_INV_PROTO: u8 = 0x40;

        let (addresses, rest) = bytes.split_at_checked(4 * self.layout.address_bytes)?;
        let address =
            |index: usize| decode_ip(addresses.chunks(self.layout.address_bytes).nth(index)?);
        let source = Net {
            addr: address(0)?,
            mask: address(2)?,
        };
        let destination = Net {
            addr: address(1)?,
            mask: address(3)?,
        };
        let protocol = *rest.get(64)?;
        // IPv6 has a TOS byte before the flags.
        let flags_offset = if self.is_v6() { 67 } else { 66 };
        let flags = *rest.get(flags_offset)?;
        let inverted = *rest.get(flags_offset + 1)?;
        let is_inverted = |bit: u8| inverted & bit != 0;

        let (in_name, out_name) = (&rest[..16], &rest[16..32]);
        let (in_mask, out_mask) = (&rest[32..48], &rest[48..64]);

        let mut tests = Vec::new();
        // A mask of zeros matches every address, so it is a test only if it is inverted.
        if !source.mask.is_unspecified() || is_inverted(IPT_INV_SRCIP) {
            tests.push((Xt::Source(source), IPT_INV_SRCIP));
        }
        if !destination.mask.is_unspecified() || is_inverted(IPT_INV_DSTIP) {
            tests.push((Xt::Destination(destination), IPT_INV_DSTIP));
        }
        if let Some(name) = xt::decode_interface(in_name, in_mask) {
            tests.push((Xt::InInterface(name), IPT_INV_VIA_IN));
        }
        if let Some(name) = xt::decode_interface(out_name, out_mask) {
            tests.push((Xt::OutInterface(name), IPT_INV_VIA_OUT));
        }
        if protocol != 0 {
            tests.push((Xt::Protocol(protocol), IPT_INV_PROTO));
        }
        if !self.is_v6() && flags & IPT_F_FRAG != 0 {
            tests.push((Xt::Fragment, IPT_INV_FRAG));
        }

        let matches = tests.into_iter().map(|(ask, bit)| Expr::Match {
            ask,
            negated: is_inverted(bit),
        });
        Some((matches.collect(), flags))
    }

    fn to_rule(&self, entry: &Entry<'_>, names: &BTreeMap<usize, String>) -> Option<Rule> {
        let mut exprs = entry.matches.clone();
        let target = &entry.target;
        // The standard target, which is a verdict or a jump, has no name.
        let is_standard_target = target.name.is_empty();
        if !is_standard_target {
            exprs.extend(xt::decode_target(
                &target.name,
                target.revision,
                target.info,
                self.is_v6(),
            ));
            return Some(Rule {
                exprs,
                ..Rule::default()
            });
        }

        // A negative number is a verdict; any other is the offset to jump to, which may be the next rule.
        let verdict = match u32_at(target.info, 0)?.cast_signed() {
            -1 => Verdict::Drop,
            -2 => Verdict::Accept,
            -4 => Verdict::Queue,
            -5 => Verdict::Return,
            to => match names.get(&usize::try_from(to).ok()?) {
                Some(name) if entry.is_goto => Verdict::Goto(name.clone()),
                Some(name) => Verdict::Jump(name.clone()),
                None => Verdict::Continue,
            },
        };
        exprs.push(Expr::Verdict { verdict });
        Some(Rule {
            exprs,
            ..Rule::default()
        })
    }
}

fn hook_of(number: usize) -> (Hook, &'static str) {
    match number {
        0 => (Hook::Prerouting, "PREROUTING"),
        1 => (Hook::Input, "INPUT"),
        2 => (Hook::Forward, "FORWARD"),
        3 => (Hook::Output, "OUTPUT"),
        _ => (Hook::Postrouting, "POSTROUTING"),
    }
}
