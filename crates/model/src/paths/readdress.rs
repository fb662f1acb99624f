//! Points a client at another host or port, in whichever setting it has the address.

use super::Trace;
use super::edit::edit_address_steps;
use crate::remedy::shell_line;
use crate::service_value::ServiceValue;
use crate::{CheckContext, Remedy, ServiceChange, Step, Target};
use std::fmt;
use std::ops::Range;
use swarm_facts::connection::{Dependency, FileLine, Origin};
use swarm_facts::only;
use swarm_facts::service::Service;

#[derive(Clone, Copy)]
struct NewAddress<'a> {
    host: &'a str,
    port: Option<u16>,
}

impl fmt::Display for NewAddress<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self.port {
            Some(port) => write!(f, "{}:{port}", self.host),
            None => f.write_str(self.host),
        }
    }
}

/// The remedy that makes the client of a trace connect to `host` and `port`.
pub fn readdress(
    trace: &Trace<'_, '_>,
    host: &str,
    port: Option<u16>,
    ctx: &CheckContext<'_>,
) -> Remedy {
    let client = trace.workload.name;
    let new = NewAddress { host, port };

    let steps = match &trace.dependency.origin {
        Origin::Variable {
            variable,
            port_variable,
        } => {
            let changes = trace.workload.service.and_then(|service| {
                change_variables(
                    service,
                    trace.dependency,
                    variable,
                    port_variable.as_deref(),
                    new,
                )
            });
            let changes_both = changes.as_ref().is_some_and(|changes| changes.len() > 1);
            let text = match port_variable {
                Some(port_variable) if changes_both => {
                    format!("write {new} in {variable} and {port_variable}")
                }
                _ => format!("write {new} in {variable}"),
            };
            vec![Step::update(client, text, changes.unwrap_or_default())]
        }
        Origin::Argument => {
            let text = format!("write {new} in its command, and update the stack file too");
            let change = change_arguments(trace, new);
            vec![Step::update(client, text, Vec::from_iter(change)).needs_consent()]
        }
        Origin::File { at, port_line, .. } => edit_file(trace, at, *port_line, new, ctx),
        Origin::Label => {
            vec![change_port_label(trace, port).unwrap_or_else(|| change_by_hand(trace, new))]
        }
        Origin::Output | Origin::Socket | Origin::Asked | Origin::LoadedRoute => {
            vec![change_by_hand(trace, new)]
        }
    };
    let old = trace.dependency;
    let doubt = format!(
        "only you know whether {client} is meant to use {new}. If {old} is another server, {client} would read and write the wrong data"
    );
    remedy!("paths/point-client", Target::AnyManager, client, new)
        .then(steps)
        .guessing(new, doubt)
}

/// `port_variable` is set if the port has a variable of its own.
fn change_variables(
    service: &Service,
    old: &Dependency,
    variable: &str,
    port_variable: Option<&str>,
    mut new: NewAddress<'_>,
) -> Option<Vec<ServiceChange>> {
    let mut port_change = None;
    if let Some(port_variable) = port_variable {
        let set_port = new.port.map(|port| ServiceChange::Environment {
            name: port_variable.to_owned(),
            value: port.to_string(),
        });
        if new.host == old.host {
            return Some(vec![set_port?]);
        }
        if new.port != old.port {
            port_change = set_port;
        }
        // The host changes, and its variable must not get a port.
        new.port = None;
    }

    let mut changes = vec![ServiceChange::Environment {
        name: variable.to_owned(),
        value: replace_address(service.env.get(variable)?, old, new)?,
    }];
    changes.extend(port_change);
    Some(changes)
}

fn change_arguments(trace: &Trace<'_, '_>, new: NewAddress<'_>) -> Option<ServiceChange> {
    let service = trace.workload.service?;
    let line = replace_address(&shell_line(&service.args), trace.dependency, new)?;
    ServiceValue::Arguments.change(service, &line)
}

/// `port_line` is set if the port has a line of its own.
fn edit_file(
    trace: &Trace<'_, '_>,
    location: &FileLine,
    port_line: Option<u32>,
    new: NewAddress<'_>,
    ctx: &CheckContext<'_>,
) -> Vec<Step> {
    let client = trace.workload;
    let old = trace.dependency;
    if let Some(line) = port_line
        && new.host == old.host
    {
        let port_location = FileLine {
            line,
            written: old.port.unwrap_or_default().to_string(),
            ..location.clone()
        };
        let port = new.port.unwrap_or_default().to_string();
        return edit_address_steps(client, &port_location, &port, ctx);
    }

    let needs_only_host = location.written == old.host && new.port == old.port;
    if needs_only_host {
        edit_address_steps(client, location, new.host, ctx)
    } else {
        edit_address_steps(client, location, &new.to_string(), ctx)
    }
}

/// Traefik takes the port from a label of the server, so it is the server that has to change.
fn change_port_label(trace: &Trace<'_, '_>, port: Option<u16>) -> Option<Step> {
    let (label, _) = trace.server_service()?.traefik_port()?;
    let change = port.map(|port| ServiceChange::Label(label.to_owned(), port.to_string()));
    Some(Step::update(
        trace.server_name(),
        "set the port in the label",
        Vec::from_iter(change),
    ))
}

fn change_by_hand(trace: &Trace<'_, '_>, new: NewAddress<'_>) -> Step {
    let client = trace.workload.name;
    let old = trace.dependency;
    step!(
        "paths/write-in-configuration",
        Target::AnyManager,
        new,
        client,
        old
    )
}

/// Returns `None` if the text has a redacted secret, or if it is not certain where the address is.
fn replace_address(text: &str, old: &Dependency, new: NewAddress<'_>) -> Option<String> {
    if text.contains("***") {
        return None;
    }

    let mut replaced = text.to_owned();
    if old.port.is_some()
        && let Some(range) = find_only_occurrence(text, &old.to_string())
    {
        replaced.replace_range(range, &new.to_string());
        return Some(replaced);
    }

    // The text has the host without a port. Only in a URL is it clear how to add one.
    let range = find_only_occurrence(text, &old.host)?;
    if new.port.is_none() || new.port == old.port {
        replaced.replace_range(range, new.host);
    } else if text.contains("://") {
        replaced.replace_range(range, &new.to_string());
    } else {
        return None;
    }
    Some(replaced)
}

fn find_only_occurrence(text: &str, address: &str) -> Option<Range<usize>> {
    let ranges = text
        .match_indices(address)
        .map(|(start, _)| start..start + address.len());
    only(ranges.filter(|range| is_whole_address(&text[..range.start], &text[range.end..])))
}

/// Whether the match between these texts is a whole address, rather than part of a longer name, a path or credentials.
fn is_whole_address(before: &str, after: &str) -> bool {
    let is_name_char = |char: char| char.is_ascii_alphanumeric() || "-_.".contains(char);
    let is_in_name = before.ends_with(is_name_char) || after.starts_with(is_name_char);
    let is_in_path = before.ends_with('/') && !before.ends_with("//");
    // In `pg://db:db@db:5432`, a `:` follows the user and an `@` the password. A host with a port is not whole without that port.
    let continues = after.starts_with([':', '@']);

    !is_in_name && !is_in_path && !continues
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn host_and_port_change_in_their_own_variables() {
        let mut service = Service::default();
        service.env.insert("DB_HOST".into(), "localhost".into());
        let old = Dependency::new("localhost", Some(15432), Origin::Asked);
        let changes = |port| {
            let new = NewAddress { host: "db", port };
            change_variables(&service, &old, "DB_HOST", Some("DB_PORT"), new).unwrap()
        };
        let set = |name: &str, value: &str| ServiceChange::Environment {
            name: name.into(),
            value: value.into(),
        };
        assert_eq!(
            changes(Some(5432)),
            [set("DB_HOST", "db"), set("DB_PORT", "5432")]
        );
        assert_eq!(changes(old.port), [set("DB_HOST", "db")]);
    }
}
