//! The servers to which nginx forwards, and the lines that name them.

use super::configuration::{Configuration, FORWARDING};
use crate::connection::FileLine;
use crate::connection::address::Address;
use crate::connection::routes::Upstream;
use std::ops::Range;

/// The most variables that one address may use, those in the values of others included.
const MAX_VARIABLES: usize = 16;
/// Variables that begin the path of a request.
const OF_PATH: [&str; 2] = ["request_uri", "uri"];

/// The address in a directive that forwards, with the values that `set` gives its variables.
#[derive(Default)]
pub(in crate::connection) struct Target {
    address: String,
    /// Each part of the address, with the directive in which it is written.
    parts: Vec<(Range<usize>, usize)>,
    variables: usize,
    has_ended: bool,
}

impl Target {
    /// `None` for another directive, and where the server depends on the request.
    pub(in crate::connection) fn of(at: usize, configuration: &Configuration<'_>) -> Option<Self> {
        let [name, written] = configuration.directives[at].words[..] else {
            return None;
        };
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
            self.has_ended |=
                OF_PATH.contains(&variable) || self.address.rsplit("://").next()?.contains('/');
            if self.has_ended {
                break;
            }
            self.variables += 1;
            if self.variables > MAX_VARIABLES {
                return None;
            }
            let set = configuration.assignment(user, variable)?;
            self.expand(
                configuration.directives[set].words[2],
                set,
                user,
                configuration,
            )?;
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

    /// The server. It has a line only if a change of one file would correct it.
    pub(in crate::connection) fn backend(
        &self,
        configuration: &Configuration<'_>,
    ) -> Option<Upstream> {
        let (address, mut backend) = (
            Address::parse(&self.address)?,
            Upstream::parse(&self.address)?,
        );
        let Some((with_host, with_port)) = self.written_in() else {
            return Some(backend);
        };
        let (of_host, of_port) = (
            &configuration.directives[with_host],
            &configuration.directives[with_port],
        );
        if of_host.file == of_port.file {
            backend.port_line = (with_host != with_port).then_some(of_port.line);
            let written = if backend.port_line.is_some() {
                address.host
            } else {
                address.written
            };
            backend.file = Some(of_host.place(written));
        }
        Some(backend)
    }
}

/// The line that stands for the route of a directive. Many servers may include one file that forwards to their variables,
/// and only the line that sets the host then tells their routes apart.
pub(in crate::connection) fn route_line(at: usize, configuration: &Configuration<'_>) -> FileLine {
    let own = &configuration.directives[at];
    let written_in = Target::of(at, configuration).and_then(|target| target.written_in());
    let parts = written_in
        .into_iter()
        .flat_map(|(with_host, with_port)| [with_host, with_port]);
    parts
        .map(|at| &configuration.directives[at])
        .find(|set| set.file != own.file)
        .unwrap_or(own)
        .place("")
}
