//! The servers to which nginx forwards, and the lines that name them.
//!
//! An address may be spread over several directives, as in `set $app web; proxy_pass http://$app:80;`. Directives are identified
//! by their index in [`Configuration::directives`].

use super::configuration::{Configuration, FORWARDING};
use crate::connection::FileLine;
use crate::connection::address::Address;
use crate::connection::routes::Upstream;
use std::ops::Range;

/// The most variables that one address may use, those in the values of others included.
const MAX_VARIABLES: usize = 16;
/// Variables that begin the path of a request.
const PATH_VARIABLES: [&str; 2] = ["request_uri", "uri"];

/// The address in a directive such as `proxy_pass`, with its variables expanded from `set` directives.
#[derive(Default)]
pub(in crate::connection) struct Target {
    address: String,
    /// Each part of the address, with the directive in which it is written.
    parts: Vec<(Range<usize>, usize)>,
    expanded_variables: usize,
    /// Whether the address is complete, because the request's path has begun.
    has_reached_path: bool,
}

impl Target {
    /// Returns `None` if the directive does not forward, or if the server depends on the request.
    pub(in crate::connection) fn of(
        index: usize,
        configuration: &Configuration<'_>,
    ) -> Option<Self> {
        let [name, written] = configuration.directives[index].words[..] else {
            return None;
        };
        if !FORWARDING.contains(&name) {
            return None;
        }

        let mut target = Self::default();
        // The outermost text is written in the forwarding directive itself.
        let (written_in, forwarder) = (index, index);
        target.expand(written, written_in, forwarder, configuration)?;
        Some(target)
    }

    /// Appends `text` from the directive `written_in`. Variables have the values that they have at the directive `forwarder`.
    ///
    /// Returns `None` if no `set` defines a variable, or if there are too many variables.
    fn expand<'a>(
        &mut self,
        text: &'a str,
        written_in: usize,
        forwarder: usize,
        configuration: &Configuration<'a>,
    ) -> Option<()> {
        let mut pieces = text.split('$');
        self.push(pieces.next()?, written_in);
        for piece in pieces {
            let end = piece.find(|char: char| !char.is_ascii_alphanumeric() && char != '_');
            let (variable, rest) = piece.split_at(end.unwrap_or(piece.len()));

            // Variables in the path do not affect which server gets the request.
            let has_path = self.address.rsplit("://").next()?.contains('/');
            self.has_reached_path |= has_path || PATH_VARIABLES.contains(&variable);
            if self.has_reached_path {
                break;
            }

            self.expanded_variables += 1;
            if self.expanded_variables > MAX_VARIABLES {
                return None;
            }

            let set_index = configuration.assignment(forwarder, variable)?;
            // The words are `set`, the variable and its value.
            let assigned_value = configuration.directives[set_index].words[2];
            self.expand(assigned_value, set_index, forwarder, configuration)?;
            self.push(rest, written_in);
        }
        Some(())
    }

    /// Appends literal text to the address, unless the path has begun.
    fn push(&mut self, text: &str, written_in: usize) {
        if !self.has_reached_path && !text.is_empty() {
            let start = self.address.len();
            self.address += text;
            self.parts.push((start..self.address.len(), written_in));
        }
    }

    /// The directives that the address is made of.
    pub(in crate::connection) fn directives(&self) -> impl Iterator<Item = usize> {
        self.parts.iter().map(|(_, index)| *index)
    }

    /// The `upstream` block that the address names.
    pub(in crate::connection) fn upstream_block(
        &self,
        configuration: &Configuration<'_>,
    ) -> Option<usize> {
        let host = self.address.rsplit("://").next()?.split('/').next()?;
        configuration.upstream_block(host)
    }

    /// The directives with the host and with the port. `None` if the host is put together from several.
    fn host_and_port_directives(&self) -> Option<(usize, usize)> {
        let address = Address::parse(&self.address)?;
        // The search starts after the scheme, which may contain the host, as in `http://http`.
        let after_scheme = self.address.find("://").unwrap_or(0);
        let start = after_scheme + self.address[after_scheme..].find(address.written)?;

        let part_at = |offset: usize| self.parts.iter().find(|(range, _)| range.contains(&offset));
        let (range, host_index) = part_at(start)?;
        let (_, port_index) = part_at(start + address.written.len() - 1)?;
        let is_host_in_one_part = start + address.host.len() <= range.end;
        is_host_in_one_part.then_some((*host_index, *port_index))
    }

    /// The server at this address. It gets a source line only if its host and port are written in the same file.
    pub(in crate::connection) fn backend(
        &self,
        configuration: &Configuration<'_>,
    ) -> Option<Upstream> {
        let address = Address::parse(&self.address)?;
        let mut backend = Upstream::parse(&self.address)?;
        let Some((host_index, port_index)) = self.host_and_port_directives() else {
            return Some(backend);
        };

        let host_directive = &configuration.directives[host_index];
        let port_directive = &configuration.directives[port_index];
        if host_directive.file == port_directive.file {
            backend.port_line = (host_index != port_index).then_some(port_directive.line);
            let written = if backend.port_line.is_some() {
                address.host
            } else {
                address.written
            };
            backend.file = Some(host_directive.place(written));
        }
        Some(backend)
    }
}

/// The line at which a route is reported: that of the directive, or of a `set` in another file that gives it its host or port.
///
/// Many servers may include one file with `proxy_pass http://$app`. Only their `set $app` lines then tell their routes apart.
pub(in crate::connection) fn route_line(
    index: usize,
    configuration: &Configuration<'_>,
) -> FileLine {
    let forwarder = &configuration.directives[index];
    if let Some(target) = Target::of(index, configuration)
        && let Some((host_index, port_index)) = target.host_and_port_directives()
    {
        for part in [host_index, port_index] {
            let set = &configuration.directives[part];
            if set.file != forwarder.file {
                return set.place_without_address();
            }
        }
    }
    forwarder.place_without_address()
}
