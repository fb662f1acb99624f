//! The servers to which nginx forwards, and the lines that name them.

use super::configuration::{Configuration, FORWARDING};
use crate::connection::address::Address;
use crate::connection::{Dependency, FileLine, Origin, Proxy};
use std::collections::BTreeMap;
use std::ops::Range;

/// The most variables that one address may use, those in the values of others included.
const MAX_VARIABLES: usize = 16;
/// Variables that begin the path of a request.
const OF_PATH: [&str; 2] = ["request_uri", "uri"];

/// The address in a directive that forwards, with the values that `set` gives its variables.
#[derive(Default)]
pub(in crate::connection) struct Target {
    pub(in crate::connection) address: String,
    /// Each part of the address, with the directive in which it is written.
    parts: Vec<(Range<usize>, usize)>,
    variables: usize,
    has_ended: bool,
}

impl Target {
    /// `None` for another directive, and where the server depends on the request.
    pub(in crate::connection) fn of(at: usize, configuration: &Configuration<'_>) -> Option<Self> {
        let [name, written] = configuration.directives[at].words[..] else { return None };
        if !FORWARDING.contains(&name) {
            return None;
        }
        let mut target = Self::default();
        target.expand(written, at, at, configuration)?;
        Some(target)
    }

    fn expand<'a>(
        &mut self,
        text: &'a str,
        written_in: usize,
        user: usize,
        configuration: &Configuration<'a>,
    ) -> Option<()> {
        let mut pieces = text.split('$');
        self.push(pieces.next()?, written_in);
        for piece in pieces {
            let end = piece.find(|char: char| !char.is_ascii_alphanumeric() && char != '_');
            let (variable, rest) = piece.split_at(end.unwrap_or(piece.len()));
            self.has_ended |= OF_PATH.contains(&variable) || self.address.rsplit("://").next()?.contains('/');
            if self.has_ended {
                break;
            }
            self.variables += 1;
            if self.variables > MAX_VARIABLES {
                return None;
            }
            let set = configuration.assignment(user, variable)?;
            self.expand(configuration.directives[set].words[2], set, user, configuration)?;
            self.push(rest, written_in);
        }
        Some(())
    }

    fn push(&mut self, text: &str, written_in: usize) {
        if !self.has_ended && !text.is_empty() {
            let start = self.address.len();
            self.address += text;
            self.parts.push((start..self.address.len(), written_in));
        }
    }

    /// The directives that the address is made of.
    pub(in crate::connection) fn directives(&self) -> impl Iterator<Item = usize> {
        self.parts.iter().map(|(_, at)| *at)
    }

    /// The `upstream` block that it names.
    pub(in crate::connection) fn group(&self, configuration: &Configuration<'_>) -> Option<usize> {
        configuration.group(self.address.rsplit("://").next()?.split('/').next()?)
    }

    /// The directives with the host and with the port. `None` if the host is put together from several.
    fn written_in(&self) -> Option<(usize, usize)> {
        let address = Address::parse(&self.address)?;
        let after_scheme = self.address.find("://").unwrap_or(0);
        let start = after_scheme + self.address[after_scheme..].find(address.written)?;
        let part_at = |offset: usize| self.parts.iter().find(|(range, _)| range.contains(&offset));
        let (range, with_host) = part_at(start)?;
        let (_, with_port) = part_at(start + address.written.len() - 1)?;
        (start + address.host.len() <= range.end).then_some((*with_host, *with_port))
    }

    /// The server with its line. `None` if no change of one file would correct it.
    fn dependency(&self, sites: Vec<String>, configuration: &Configuration<'_>) -> Option<Dependency> {
        let address = Address::parse(&self.address)?;
        let (with_host, with_port) = self.written_in()?;
        let (of_host, of_port) = (&configuration.directives[with_host], &configuration.directives[with_port]);
        if of_host.file != of_port.file {
            return None;
        }
        let port_line = (with_host != with_port).then_some(of_port.line);
        let at = of_host.place(if port_line.is_some() { address.host } else { address.written });
        Some(named_in(at, port_line, sites, &address))
    }
}

/// The line that stands for the route of a directive. Many servers may include one file that forwards to their variables,
/// and only the line that sets the host then tells their routes apart.
pub(in crate::connection) fn route_line(at: usize, configuration: &Configuration<'_>) -> FileLine {
    let own = &configuration.directives[at];
    let written_in = Target::of(at, configuration).and_then(|target| target.written_in());
    let parts = written_in.into_iter().flat_map(|(with_host, with_port)| [with_host, with_port]);
    parts.map(|at| &configuration.directives[at]).find(|set| set.file != own.file).unwrap_or(own).place("")
}

/// The servers of all `upstream` blocks, and those that directives forward to.
pub(in crate::connection) fn upstreams(configuration: &Configuration<'_>) -> Vec<Dependency> {
    let mut found: Vec<Dependency> = Vec::new();
    let mut positions = BTreeMap::new();
    for at in 0..configuration.directives.len() {
        for server in servers_of(at, configuration) {
            let Origin::File { at: line, port_line, sites, .. } = &server.origin else { continue };
            // A file that many servers include names its backend once, for the sites of them all.
            let key = (line.path.clone(), line.line, *port_line, server.to_string(), sites.is_empty());
            let position = *positions.entry(key).or_insert(found.len());
            match found.get_mut(position).map(|known| &mut known.origin) {
                Some(Origin::File { sites: known, .. }) if known.ends_with(sites) => {}
                Some(Origin::File { sites: known, .. }) => known.extend_from_slice(sites),
                _ => found.push(server),
            }
        }
    }
    found
}

/// The servers that an `upstream` block has, or the one that a directive names without such a block.
pub(super) fn servers_of(at: usize, configuration: &Configuration<'_>) -> Vec<Dependency> {
    if let Some(target) = Target::of(at, configuration) {
        if target.group(configuration).is_some() {
            return Vec::new();
        }
        let sites = configuration.server_around(at).map(|server| configuration.server_names(server));
        return Vec::from_iter(target.dependency(sites.unwrap_or_default(), configuration));
    }
    let mut servers = Vec::new();
    if configuration.directives[at].words.first() != Some(&"upstream") {
        return servers;
    }
    for (server, words) in configuration.inside(at, "server") {
        let is_spare = words.iter().any(|word| ["down", "backup"].contains(word));
        if !is_spare && let Some(address) = words.first().copied().and_then(Address::parse) {
            let line = configuration.directives[server].place(address.written);
            servers.push(named_in(line, None, Vec::new(), &address));
        }
    }
    servers
}

fn named_in(at: FileLine, port_line: Option<u32>, sites: Vec<String>, address: &Address<'_>) -> Dependency {
    let origin = Origin::File { proxy: Some(Proxy::Nginx), at, port_line, sites };
    Dependency::new(address.host, address.port.or(Some(80)), origin)
}
