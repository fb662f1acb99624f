//! Explains why a container's sockets refuse a connection, and how to make its program listen on all addresses.

use super::RunningWorkload;
use super::edit::edit_address_steps;
use crate::apps::loopback_servers::loopback_server;
use crate::phrase::join_names;
use crate::remedy::shell_line;
use crate::service_value::ServiceValue;
use crate::{CheckContext, Effect, Remedy, ServiceChange, Step, Target};
use std::collections::BTreeSet;
use std::fmt;
use std::net::{IpAddr, SocketAddr};
use swarm_catalogue::programs::PROGRAMS;
pub use swarm_facts::connection::sockets;
use swarm_facts::host::{Listener, Owner};
use swarm_facts::only;
use swarm_facts::service::Service;

const LOOPBACK_HOSTS: [&str; 2] = ["127.0.0.1", "localhost"];

/// Why a container refuses a connection.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum ListenerMismatch {
    /// It listens on the port, at other addresses.
    Elsewhere(Vec<IpAddr>),
    /// It listens on other ports.
    OtherPorts(Vec<u16>),
    /// It listens on no port.
    Silent,
}

/// Says why no socket accepts a connection to any of `addrs`, or returns `None` if one does.
/// A UDP socket on the port also counts, since the client may mean that one.
pub fn find_listener_mismatch(
    listeners: &[Listener],
    addrs: &[IpAddr],
    port: u16,
) -> Option<ListenerMismatch> {
    let is_reachable = |listener: &Listener| addrs.iter().any(|addr| accepts(listener.addr, *addr));
    if listeners
        .iter()
        .any(|listener| listener.port == port && is_reachable(listener))
    {
        return None;
    }

    let other_addrs: BTreeSet<IpAddr> = sockets(listeners)
        .filter(|socket| socket.port == port)
        .map(|socket| socket.addr.to_canonical())
        .collect();
    if !other_addrs.is_empty() {
        return Some(ListenerMismatch::Elsewhere(
            other_addrs.into_iter().collect(),
        ));
    }

    let other_ports: BTreeSet<u16> = sockets(listeners)
        .filter(|socket| is_reachable(socket))
        .map(|socket| socket.port)
        .collect();
    if !other_ports.is_empty() {
        return Some(ListenerMismatch::OtherPorts(
            other_ports.into_iter().collect(),
        ));
    }
    Some(ListenerMismatch::Silent)
}

fn accepts(bound: IpAddr, destination: IpAddr) -> bool {
    // A socket at `::` accepts IPv4 too, but one at 0.0.0.0 accepts no IPv6.
    let covers_family = bound.is_ipv6() || destination.is_ipv4();
    bound.to_canonical() == destination || (bound.is_unspecified() && covers_family)
}

/// Completes the sentence "the server listens ...".
impl fmt::Display for ListenerMismatch {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Elsewhere(addrs) => write!(f, "only on {}", join_names(addrs)),
            Self::OtherPorts(ports) => write!(f, "on {}", join_names(ports)),
            Self::Silent => f.write_str("on no port that others reach"),
        }
    }
}

/// Lists the TCP sockets, for evidence.
pub fn describe_sockets(listeners: &[Listener]) -> String {
    let addresses: Vec<String> = sockets(listeners)
        .map(|socket| SocketAddr::new(socket.addr, socket.port).to_string())
        .collect();
    if addresses.is_empty() {
        "no TCP socket".to_owned()
    } else {
        addresses.join(", ")
    }
}

/// The name of the process that listens on the port, or an empty string if it is unknown.
pub fn listening_program(listeners: &[Listener], port: u16) -> &str {
    let process_name = sockets(listeners)
        .filter(|socket| socket.port == port)
        .find_map(|socket| match &socket.owner {
            Owner::Process { name, .. } => Some(name.as_str()),
            _ => None,
        });
    process_name.unwrap_or_default()
}

/// Unlike other servers, Next.js binds the address in `HOSTNAME`, which the engine sets to the container's hostname.
fn is_next_js(program: &str, service: Option<&Service>) -> bool {
    let runs_javascript = program.starts_with("node") || program.starts_with("bun");
    program.starts_with("next-") || (runs_javascript && service.is_some_and(mentions_next_js))
}

fn mentions_next_js(service: &Service) -> bool {
    const NAMES: [&str; 3] = ["next", "nextjs", "nextauth"];

    std::iter::once(&service.image)
        .chain(&service.command)
        .chain(&service.args)
        .chain(service.env.keys())
        .flat_map(|text| text.split(|char: char| !char.is_ascii_alphanumeric()))
        .any(|word| NAMES.iter().any(|name| word.eq_ignore_ascii_case(name)))
}

/// Makes a service listen on all addresses. The remedy has a command if the loopback address is found in a setting or a file.
pub fn listen_everywhere(
    name: &str,
    service: Option<&Service>,
    program: &str,
    port: u16,
    ctx: &CheckContext<'_>,
) -> Remedy {
    let mut remedy = remedy!(
        "paths/listen-on-all-addresses",
        Target::AnyManager,
        name,
        port
    );
    let mut published = service.iter().flat_map(|service| &service.ports);
    if published.any(|mapping| mapping.target == port) {
        remedy.basis = crate::remedy::Basis::PublishedPort;
    }
    let mut change = service.and_then(|service| replace_loopback_setting(service, port));

    // If no setting has the loopback address, a line in a configuration file may. The first step edits that line.
    if let Some(workload) = RunningWorkload::called(name, ctx)
        && change.is_none()
        && let Some((container, _)) = workload.log_source
        && let Some(loopback_line) = &container.loopback
    {
        let mut steps = edit_address_steps(&workload, loopback_line, "0.0.0.0", ctx).into_iter();
        let file_edit = steps
            .next()
            .map(|step| step.with_effect(Effect::GrantsAccess));
        return remedy.then(file_edit).then(steps);
    }

    if change.is_none() && is_next_js(program, service) {
        change = Some(ServiceChange::Environment {
            name: "HOSTNAME".into(),
            value: "0.0.0.0".into(),
        });
    }
    let text = format!(
        "make the program listen on all addresses{}, and update the stack file too",
        format_bind_hint(suggest_bind_setting(program, service), port)
    );
    remedy
        .then([Step::update(name, text, Vec::from_iter(change)).with_effect(Effect::GrantsAccess)])
}

/// The setting with which a well-known program listens on all addresses.
pub(super) fn known_bind_setting(program: &str) -> Option<&'static str> {
    let (_, setting) = PROGRAMS
        .bind_settings
        .iter()
        .find(|(name, _)| program.starts_with(*name))?;
    Some(setting)
}

fn suggest_bind_setting(program: &str, service: Option<&Service>) -> Option<&'static str> {
    if let Some(setting) = known_bind_setting(program) {
        return Some(setting);
    }

    if let Some(service) = service {
        let words = [service.command.as_slice(), &service.args].concat();
        if let Some(server) = loopback_server(&words, service.env.keys().map(String::as_str)) {
            return Some(server.fix);
        }
    }

    let is_plain_node_js = program.starts_with("node") && !is_next_js(program, service);
    is_plain_node_js.then_some("listen(PORT, '0.0.0.0'); for Next.js set HOSTNAME=0.0.0.0")
}

/// Formats a setting as a remark in parentheses, with the real port.
pub(super) fn format_bind_hint(setting: Option<&str>, port: u16) -> String {
    match setting {
        Some(setting) => format!(" ({})", setting.replace("PORT", &port.to_string())),
        None => String::new(),
    }
}

/// Whether the variables or arguments of a service tell its program to bind the loopback address.
pub(super) fn names_loopback(service: &Service, port: u16) -> bool {
    let variables = service
        .env
        .iter()
        .filter(|(name, _)| is_bind_variable(name))
        .map(|(_, value)| value);
    let options = bind_option_values(&service.args);

    // The port may be in a setting of its own, so a host alone counts too.
    let has_host = variables
        .clone()
        .chain(options)
        .any(|text| is_bare_loopback(text));
    has_host
        || variables
            .chain(&service.command)
            .chain(&service.args)
            .any(|text| ends_with_loopback_port(text, port))
}

/// Returns the word that holds the value of each bind option: `--host=localhost`, or the word after `--host`.
fn bind_option_values(args: &[String]) -> Vec<&String> {
    let mut values = Vec::new();
    for (index, word) in args.iter().enumerate() {
        if !is_bind_option(word) {
            continue;
        }
        if word.contains('=') {
            values.push(word);
        } else {
            values.extend(args.get(index + 1));
        }
    }
    values
}

fn is_bind_option(word: &str) -> bool {
    word.starts_with("--host") || word.starts_with("--bind")
}

/// Whether the value is a loopback host without a port, as in `localhost` or `--host=127.0.0.1`.
fn is_bare_loopback(text: &str) -> bool {
    let value = text.rsplit('=').next().unwrap_or(text);
    LOOPBACK_HOSTS.contains(&value)
}

fn ends_with_loopback_port(text: &str, port: u16) -> bool {
    LOOPBACK_HOSTS
        .iter()
        .any(|host| text.ends_with(&format!("{host}:{port}")))
}

/// The change from loopback to 0.0.0.0, if exactly one setting can hold the address that the program binds.
fn replace_loopback_setting(service: &Service, port: u16) -> Option<ServiceChange> {
    let mut settings = vec![
        (ServiceValue::Arguments, shell_line(&service.args)),
        (ServiceValue::Entrypoint, shell_line(&service.command)),
    ];
    for (name, value) in &service.env {
        if is_bind_variable(name) {
            settings.push((ServiceValue::Variable(name), value.clone()));
        }
    }

    let changes = settings
        .into_iter()
        .filter_map(|(setting, text)| setting.change(service, &replace_loopback(&text, port)?));
    only(changes)
}

/// Turns `--bind 127.0.0.1:80` into `--bind 0.0.0.0:80`. Returns `None` unless the text can be rewritten with certainty.
fn replace_loopback(text: &str, port: u16) -> Option<String> {
    let (before, after) = LOOPBACK_HOSTS
        .iter()
        .find_map(|host| text.split_once(host))?;

    let has_other_port = after.starts_with(':') && !after.starts_with(&format!(":{port}"));
    let is_ambiguous = LOOPBACK_HOSTS.iter().any(|host| after.contains(host));
    let is_redacted = text.contains("***");
    if has_other_port || is_ambiguous || is_redacted {
        return None;
    }
    Some(format!("{before}0.0.0.0{after}"))
}

/// Whether a variable of this name may hold the address at which a program listens.
fn is_bind_variable(name: &str) -> bool {
    const NAMES: [&str; 3] = ["HOST", "HOSTNAME", "ASPNETCORE_URLS"];
    const PARTS: [&str; 7] = [
        "BIND",
        "LISTEN",
        "HTTP_HOST",
        "HTTP_ADDR",
        "SERVER_ADDRESS",
        "SERVER_HOST",
        "RUN_HOST",
    ];

    NAMES.contains(&name) || PARTS.iter().any(|part| name.contains(part))
}

#[cfg(test)]
mod tests {
    use super::{Service, names_loopback};

    #[test]
    fn a_bind_option_counts_in_any_position() {
        for (args, is_loopback) in [
            ("--host=localhost", true),
            ("serve --host localhost", true),
            ("--host=0.0.0.0 localhost", false),
        ] {
            let service = Service {
                args: args.split(' ').map(str::to_owned).collect(),
                ..Service::default()
            };
            assert_eq!(names_loopback(&service, 80), is_loopback, "{args}");
        }
    }
}
