//! Whether the sockets of a container accept a connection to an address and port, and how to make them.

use super::ClientService;
use super::edit::edit;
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

/// Why no socket accepts a connection to one of the addresses; `None` if one does. A UDP socket on the port is taken to be meant.
pub fn deaf(listeners: &[Listener], addrs: &[IpAddr], port: u16) -> Option<ListenerMismatch> {
    // A socket at `::` accepts IPv4, too; one at 0.0.0.0 accepts no IPv6.
    let takes = |own: IpAddr| {
        addrs.iter().any(|addr| {
            own.to_canonical() == *addr
                || (own.is_unspecified() && (own.is_ipv6() || addr.is_ipv4()))
        })
    };
    if listeners
        .iter()
        .any(|listener| listener.port == port && takes(listener.addr))
    {
        return None;
    }
    let at: BTreeSet<IpAddr> = sockets(listeners)
        .filter(|it| it.port == port)
        .map(|it| it.addr.to_canonical())
        .collect();
    let ports: BTreeSet<u16> = sockets(listeners)
        .filter(|it| takes(it.addr))
        .map(|it| it.port)
        .collect();
    Some(match (at.is_empty(), ports.is_empty()) {
        (false, _) => ListenerMismatch::Elsewhere(at.into_iter().collect()),
        (true, false) => ListenerMismatch::OtherPorts(ports.into_iter().collect()),
        (true, true) => ListenerMismatch::Silent,
    })
}

/// As it follows "listens".
impl fmt::Display for ListenerMismatch {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Elsewhere(addrs) => write!(f, "only on {}", join_names(addrs)),
            Self::OtherPorts(ports) => write!(f, "on {}", join_names(ports)),
            Self::Silent => f.write_str("on no port that others reach"),
        }
    }
}

/// The sockets, for evidence.
pub fn shown(listeners: &[Listener]) -> String {
    let all: Vec<String> = sockets(listeners)
        .map(|it| SocketAddr::new(it.addr, it.port).to_string())
        .collect();
    if all.is_empty() {
        "no TCP socket".to_owned()
    } else {
        all.join(", ")
    }
}

/// The name of the process that listens on the port.
pub fn owner(listeners: &[Listener], port: u16) -> &str {
    let named = sockets(listeners)
        .filter(|it| it.port == port)
        .find_map(|it| match &it.owner {
            Owner::Process { name, .. } => Some(name.as_str()),
            _ => None,
        });
    named.unwrap_or_default()
}

/// Whether the server is Next.js, by its process, or by a word in the image, the command or the variables of a service that runs
/// Node.js. It binds the address in `HOSTNAME`, which the engine sets to the hostname of the container; other servers ignore that.
fn is_next_js(program: &str, service: Option<&Service>) -> bool {
    let names_it = |service: &Service| {
        let texts = std::iter::once(&service.image)
            .chain(&service.command)
            .chain(&service.args)
            .chain(service.env.keys());
        let mut words =
            texts.flat_map(|text| text.split(|char: char| !char.is_ascii_alphanumeric()));
        words.any(|word| {
            ["next", "nextjs", "nextauth"]
                .iter()
                .any(|name| word.eq_ignore_ascii_case(name))
        })
    };
    program.starts_with("next-")
        || (["node", "bun"].iter().any(|name| program.starts_with(name))
            && service.is_some_and(names_it))
}

/// Makes a service listen on all addresses, with a command where its specification has the address.
pub fn listen_everywhere(
    name: &str,
    service: Option<&Service>,
    program: &str,
    port: u16,
    ctx: &CheckContext<'_>,
) -> Remedy {
    let change = service.and_then(|service| unbound(service, port));
    if let Some(owner) = ClientService::called(name, ctx)
        && change.is_none()
        && let Some(line) = owner
            .log_source
            .and_then(|(client, _)| client.loopback.as_ref())
    {
        let mut steps = edit(&owner, line, "0.0.0.0", ctx).into_iter();
        let opening = steps
            .next()
            .map(|step| step.with_effect(Effect::GrantsAccess));
        return remedy!(
            "paths/listen-on-all-addresses",
            Target::AnyManager,
            name,
            port
        )
        .then(opening.into_iter().chain(steps));
    }
    let setting = PROGRAMS
        .bind_settings
        .iter()
        .find(|(of, _)| program.starts_with(*of))
        .map(|(_, it)| it.as_str());
    let by_command = service.and_then(|service| {
        let words: Vec<String> = service
            .command
            .iter()
            .chain(&service.args)
            .cloned()
            .collect();
        Some(loopback_server(&words, service.env.keys().map(String::as_str))?.fix)
    });
    let of_node = program.starts_with("node") && !is_next_js(program, service);
    let by_command = by_command
        .or(of_node.then_some("listen(PORT, '0.0.0.0'); for Next.js set HOSTNAME=0.0.0.0"));
    let setting = setting
        .or(by_command)
        .map(|it| format!(" ({})", it.replace("PORT", &port.to_string())));
    let of_next_js = || ServiceChange::Environment {
        name: "HOSTNAME".into(),
        value: "0.0.0.0".into(),
    };
    let change = change.or_else(|| is_next_js(program, service).then(of_next_js));
    let text = format!(
        "make the program listen on all addresses{}, and update the stack file too",
        setting.unwrap_or_default()
    );
    remedy!(
        "paths/listen-on-all-addresses",
        Target::AnyManager,
        name,
        port
    )
    .then([Step::update(name, text, Vec::from_iter(change)).with_effect(Effect::GrantsAccess)])
}

/// Whether the settings of a service have the loopback address where a program takes the address that it binds.
pub(super) fn names_loopback(service: &Service, port: u16) -> bool {
    let variables = service
        .env
        .iter()
        .filter(|(name, _)| binds(name))
        .map(|(_, value)| value);
    let is_local = |text: &String| {
        ["127.0.0.1", "localhost"]
            .iter()
            .any(|it| text.ends_with(&format!("{it}:{port}")))
    };
    // The port may be in a setting of its own.
    let is_bare = |text: &String| {
        ["127.0.0.1", "localhost"]
            .iter()
            .any(|local| text.rsplit('=').next() == Some(local))
    };
    let mut options = service.args.windows(2).filter(|pair| {
        pair.iter().any(|word| {
            ["--host", "--bind"]
                .iter()
                .any(|flag| word.starts_with(flag))
        })
    });
    variables.clone().any(is_bare)
        || options.any(|pair| is_bare(&pair[1]))
        || variables
            .chain(&service.command)
            .chain(&service.args)
            .any(is_local)
}

/// The change that replaces the only loopback address in the settings that may be the one it binds.
fn unbound(service: &Service, port: u16) -> Option<ServiceChange> {
    let opened = |text: &str| {
        let (at, local) = ["127.0.0.1", "localhost"]
            .iter()
            .find_map(|local| Some((text.find(local)?, local.len())))?;
        let (before, after) = (&text[..at], &text[at + local..]);
        let other_port = after.starts_with(':') && !after.starts_with(&format!(":{port}"));
        let is_only = !other_port && !after.contains("127.0.0.1") && !after.contains("localhost");
        (is_only && !text.contains("***")).then(|| format!("{before}0.0.0.0{after}"))
    };
    let of_words = [
        (ServiceValue::Arguments, &service.args),
        (ServiceValue::Entrypoint, &service.command),
    ]
    .into_iter()
    .filter_map(|(place, words)| place.change(service, &opened(&shell_line(words))?));
    let variables = service.env.iter().filter(|(name, _)| binds(name));
    let of_env = variables
        .filter_map(|(name, value)| ServiceValue::Variable(name).change(service, &opened(value)?));
    let changes = of_words.chain(of_env);
    only(changes)
}

/// Whether a variable of this name may hold the address at which a program listens.
fn binds(name: &str) -> bool {
    ["HOST", "HOSTNAME", "ASPNETCORE_URLS"].contains(&name)
        || [
            "BIND",
            "LISTEN",
            "HTTP_HOST",
            "HTTP_ADDR",
            "SERVER_ADDRESS",
            "SERVER_HOST",
            "RUN_HOST",
        ]
        .iter()
        .any(|it| name.contains(it))
}
