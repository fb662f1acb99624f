//! The connections of a node's containers.
//!
//! Each container is a [`Client`]. Its settings and its output name [`Dependency`] values, which are probed from inside the container.

pub mod access;
mod address;
mod announced;
mod errors;
mod files;
mod new_failure;
mod nginx;
mod output;
mod port_probe;
mod proxy;
mod quoted;
pub mod refusal;
pub mod request;
pub mod router;
pub mod routes;
mod settings;
mod stopped;
mod traefik;
pub mod traefik_rule;

pub use address::typed_address;
pub use announced::find_announced_listeners;
pub use errors::{
    continuation_lines, errors_since, group_errors, group_errors_since, has_any_error,
    is_same_error, long_messages,
};
pub use files::{FileLine, dependencies_in_files, is_settings_file, loopback_line};
pub use new_failure::{NewFailure, is_sure_error};
pub use nginx::nginx_route;
pub use output::{Line, add_failures, has_failure};
pub use port_probe::PortProbe;
pub use proxy::{PROXY_FILES, Proxy, included_path, includes, matches_include, prometheus_targets};
pub use quoted::{echoed_setting, named_setting, quoted_setting, quoted_words};
pub use settings::dependencies_in_settings;
pub use stopped::StoppedContainer;
pub use traefik::{
    traefik_arguments, traefik_files, traefik_flags, traefik_options, traefik_routes,
    with_joined_values,
};

use crate::node::container::{Attachment, Connect};
use crate::system::host::{Listener, Protocol};
use crate::{ContainerId, GapReason, TaskId, Timestamp};
use jiff::SignedDuration;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use std::fmt;
use std::net::{IpAddr, Ipv4Addr};

/// The ports of PostgreSQL, MySQL and MongoDB.
pub const DATABASE_PORTS: [u16; 3] = [5432, 3306, 27017];
/// The port of Redis and Valkey.
pub const REDIS_PORT: u16 = 6379;

/// The address of the engine's DNS server, whose sockets are in each container.
const EMBEDDED_DNS: IpAddr = IpAddr::V4(Ipv4Addr::new(127, 0, 0, 11));

/// A failed connection in the output of a running program is ignored if it is older than this.
pub const MAX_FAILURE_AGE: SignedDuration = SignedDuration::from_mins(10);

/// The TCP sockets of the program in a container, without those of the engine's DNS server.
pub fn sockets(listeners: &[Listener]) -> impl Iterator<Item = &Listener> + Clone {
    listeners
        .iter()
        .filter(|listener| listener.protocol == Protocol::Tcp && listener.addr != EMBEDDED_DNS)
}

/// A task's container or a plain container, with its connections and recent errors.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct Client {
    /// Its id.
    pub container: ContainerId,
    /// Its name.
    pub name: String,
    /// The name of its service; empty for a plain container.
    pub service: String,
    /// The task, if the container runs on another node. Only its output and its configs are then known, through the swarm API.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub elsewhere: Option<TaskId>,
    /// Its networks.
    pub attachments: Vec<Attachment>,
    /// Its listening sockets.
    pub listeners: Vec<Listener>,
    /// The TCP ports that a container outside any service publishes, each with the port inside.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub published: BTreeMap<u16, u16>,
    /// The image of a plain container that serves the swarm: it is on an overlay, or it is a proxy that publishes a port.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub image: Option<String>,
    /// The ID of the image that a task runs. The same tag may be another image on each node.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub image_id: Option<String>,
    /// The address to which the published ports of a plain container lead.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub outer_address: Option<IpAddr>,
    /// When it started.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub started: Option<Timestamp>,
    /// The last line from the health check of a plain container, if it is unhealthy.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub health: Option<String>,
    /// Its routes, if it is a proxy.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub routing: Option<routes::RouteTable>,
    /// What it connects to.
    pub dependencies: Vec<Dependency>,
    /// The errors, other than failed connections, that the program wrote at least three times in five minutes and also in the last minute.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub repeated: Vec<String>,
    /// Whether the program already wrote one of the repeated errors in its first seconds.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub fails_since_start: bool,
    /// What it keeps writing, and its service did not write before the last release. Collected only soon after that release.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub new_failure: Option<NewFailure>,
    /// The errors that it wrote while the request of `why URL` was under way, or in the minute before if a login stopped it.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub meanwhile: Vec<String>,
    /// The setting in the container's files whose value a current error quotes. `written` is the setting's name.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub quoted_setting: Option<FileLine>,
    /// A setting of one of the container's servers that a current error names.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub server_setting: Option<ServerSetting>,
    /// The errors that span several lines.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub long_messages: Vec<LongMessage>,
    /// The newest configuration file that is mounted from the node. Collected only if the program wrote errors.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub edited_file: Option<EditedFile>,
    /// The requests of the last two minutes in the last lines of its output, by route.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub requests: Vec<access::Requests>,
    /// The latest errors that are not repeated.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub errors: Vec<String>,
    /// The time of the last output, if the program listens on no TCP port and has been silent for some time.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub silent_since: Option<Timestamp>,
    /// The sockets that the output announces. Collected only for a task on another node.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub announced: Vec<Listener>,
    /// The line of its files that makes it listen on a loopback address.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub loopback: Option<FileLine>,
    /// The file with the static configuration of a Traefik, and its options.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub traefik: Option<(String, Vec<String>)>,
    /// The one-line files in `/run/secrets` that end with a line break, as `echo` writes them. Collected only if the program wrote errors.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub with_line_break: Vec<String>,
    /// The name of the image, if that name now refers to another image on this node.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub replaced_image: Option<String>,
    /// The paths of its mounts whose file or folder was replaced or deleted on the node.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub replaced_mounts: Vec<String>,
    /// An anonymous volume with data that was meant to be kept.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub anonymous_volume: Option<AnonymousVolume>,
    /// Why it could not be examined from inside.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub unseen: Option<GapReason>,
    /// Why its output could not be read.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub unread_output: Option<GapReason>,
    /// Why some of its files or its sockets could not be read.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub unread_inside: Option<GapReason>,
}

/// A line in a config of a server.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct ServerSetting {
    /// The server.
    pub service: String,
    /// The line; `written` is the name of the setting.
    pub at: FileLine,
}

/// An error of several lines.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct LongMessage {
    /// The lines of the message.
    pub lines: Vec<String>,
}

/// A mounted file with the time of its last change.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct EditedFile {
    /// Its path on the node.
    pub source: String,
    /// When it was changed.
    pub at: Timestamp,
}

/// A volume without a name, which swarm removes with its task.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct AnonymousVolume {
    /// Its path in the container.
    pub path: String,
    /// Its folder on the node.
    pub source: String,
    /// The mount that contains this volume, because the image has a `VOLUME` inside that mount.
    pub inside: Option<String>,
}

impl Client {
    /// The current errors, most relevant first.
    pub fn present_errors(&self) -> impl Iterator<Item = &String> {
        self.meanwhile
            .iter()
            .rev()
            .chain(self.repeated.iter().rev())
    }

    /// One of its errors, with the lines that continue it.
    pub fn whole_message(&self, error: &str) -> String {
        let message = self
            .long_messages
            .iter()
            .find(|message| message.lines.first().is_some_and(|first| first == error));
        message.map_or_else(|| error.to_owned(), |message| message.lines.join(" "))
    }

    /// The name of its service, else its own.
    pub fn label(&self) -> &str {
        if self.service.is_empty() {
            &self.name
        } else {
            &self.service
        }
    }
}

/// A host, and usually a TCP port, that a container connects to.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct Dependency {
    /// A name or an address.
    pub host: String,
    /// The port, if known.
    pub port: Option<u16>,
    /// Where it is named.
    pub origin: Origin,
    /// Whether a setting names only the host, and the port is from the output of the program.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub port_is_logged: bool,
    /// An attempt of the program that failed.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub failure: Option<Failure>,
    /// Whether an attempt already failed in the first seconds of the program.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub fails_since_start: bool,
    /// The result of probing the dependency now. A host outside the swarm is probed only if a failure names it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub probe: Option<Probe>,
}

impl Dependency {
    /// A dependency without a failure or a probe.
    pub fn new(host: &str, port: Option<u16>, origin: Origin) -> Self {
        Self {
            host: host.to_owned(),
            port,
            origin,
            port_is_logged: false,
            failure: None,
            fails_since_start: false,
            probe: None,
        }
    }

    /// Whether this is a Prometheus target inside the swarm. Prometheus polls its targets, and logs no failure.
    pub fn is_polled(&self) -> bool {
        let is_prometheus_target = matches!(
            self.origin,
            Origin::File {
                proxy: Some(Proxy::Prometheus),
                ..
            }
        );
        let is_short_name = !self.host.trim_start_matches("tasks.").contains('.');
        is_prometheus_target && (self.is_loopback() || is_short_name)
    }

    /// Whether a variable names the usual port of a database or cache, at a host that looks like one in the swarm.
    pub fn is_inner_database(&self) -> bool {
        let has_database_port = self
            .port
            .is_some_and(|port| port == REDIS_PORT || DATABASE_PORTS.contains(&port));
        // The name of a service has no dot, and a colon would be part of an IPv6 address.
        let is_short_name = !self.host.contains(['.', ':']);
        let is_in_swarm = self.is_loopback() || is_short_name;
        matches!(self.origin, Origin::Variable { .. }) && has_database_port && is_in_swarm
    }

    /// Whether a setting of the program itself names it. The route of a proxy is no such setting.
    pub fn is_configured(&self) -> bool {
        matches!(
            self.origin,
            Origin::Variable { .. } | Origin::Argument | Origin::File { proxy: None, .. }
        )
    }

    /// Whether its host is the container itself.
    pub fn is_loopback(&self) -> bool {
        self.host.eq_ignore_ascii_case("localhost")
            || self
                .host
                .parse::<IpAddr>()
                .is_ok_and(|addr| addr.is_loopback())
    }
}

impl fmt::Display for Dependency {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self.port {
            Some(port) if self.host.contains(':') => write!(f, "[{}]:{port}", self.host),
            Some(port) => write!(f, "{}:{port}", self.host),
            None => f.write_str(&self.host),
        }
    }
}

/// Where a dependency is named.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(tag = "kind", rename_all = "kebab-case")]
pub enum Origin {
    /// In the environment.
    Variable {
        /// The variable with the host.
        variable: String,
        /// The variable with the port, if the port has its own.
        port_variable: Option<String>,
    },
    /// On the command line.
    Argument,
    /// In a file.
    File {
        /// The proxy that this file configures, if any.
        proxy: Option<Proxy>,
        /// The line with the address.
        #[serde(flatten)]
        at: FileLine,
        /// The line with the port, if the port is set separately from the host.
        #[serde(default, skip_serializing_if = "Option::is_none")]
        port_line: Option<u32>,
        /// The host names that the proxy serves with it; empty for all.
        sites: Vec<String>,
    },
    /// In a label for Traefik on the service that is the host.
    Label,
    /// Only in the output of the program.
    Output,
    /// A socket waits for an answer from there.
    Socket,
    /// In a question to `why`.
    Asked,
    /// In a route that a proxy has loaded, and in none of the files or labels that were read.
    LoadedRoute,
}

/// An attempt that failed.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct Failure {
    /// How the connection failed.
    pub error: Error,
    /// The line of the output.
    pub line: String,
    /// When it was written, if known.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub at: Option<Timestamp>,
    /// How many earlier lines of those that were read report a failure, too.
    #[serde(default)]
    pub earlier: u32,
    /// When the first of those was written.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub first_at: Option<Timestamp>,
}

impl Failure {
    /// A first failure, at an unknown time.
    pub fn new(error: Error, line: String) -> Self {
        Self {
            error,
            line,
            at: None,
            earlier: 0,
            first_at: None,
        }
    }

    /// Whether the program has failed again and again, and its next attempt is not overdue. Most recover without a word.
    pub fn goes_on(&self, now: Timestamp) -> bool {
        const MIN_EARLIER: u32 = 2;
        /// The lines of one attempt come within this time.
        const MIN_SPAN: SignedDuration = SignedDuration::from_secs(4);
        const MIN_PATIENCE: SignedDuration = SignedDuration::from_secs(8);
        const MAX_PATIENCE: SignedDuration = SignedDuration::from_secs(45);

        let Some(last) = self.at.filter(|_| self.earlier >= MIN_EARLIER) else {
            return false;
        };
        let span = self.first_at.map(|first| last.duration_since(first));
        let pauses = i32::try_from(self.earlier).unwrap_or(i32::MAX);
        let patience = span.map_or(MAX_PATIENCE, |span| {
            (span / pauses * 2).clamp(MIN_PATIENCE, MAX_PATIENCE)
        });
        span.is_none_or(|span| span >= MIN_SPAN) && now.duration_since(last) <= patience
    }
}

/// The few ways in which a connection fails, whatever the program.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "kebab-case")]
pub enum Error {
    /// The name does not resolve.
    Unresolved,
    /// Nothing listens.
    Refused,
    /// A timeout, or no route.
    Unanswered,
    /// The program does not say why it has no connection.
    Unspecified,
}

/// A lookup and half-open connections from the network namespace of a container.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct Probe {
    /// The addresses of the host, or the reason why it has none.
    pub resolved: Result<Vec<IpAddr>, String>,
    /// Whether they are from `/etc/hosts` of the container, and not from DNS.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub from_hosts_file: bool,
    /// The connections to them, and to the tasks behind a VIP.
    pub connects: Vec<Connect>,
}

/// A connection that the user asks about.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Connection {
    /// The service or container that connects.
    pub client: String,
    /// The name or address that it connects to.
    pub host: String,
    /// The TCP port.
    pub port: Option<u16>,
}

/// `CLIENT=HOST:PORT`.
impl fmt::Display for Connection {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(
            f,
            "{}={}",
            self.client,
            Dependency::new(&self.host, self.port, Origin::Asked)
        )
    }
}

impl std::str::FromStr for Connection {
    type Err = &'static str;

    fn from_str(text: &str) -> Result<Self, Self::Err> {
        const USAGE: &str = "write CLIENT=NAME:PORT, such as web=db:5432";

        let (client, address) = text.split_once('=').ok_or(USAGE)?;
        let (host, port) = typed_address(address).ok_or(USAGE)?;
        Ok(Self {
            client: client.to_owned(),
            host,
            port,
        })
    }
}

/// The host and the port in an address or URL such as `db:5432`, as settings and logs write it.
pub fn host_and_port(text: &str) -> Option<(&str, Option<u16>)> {
    address::Address::parse(text).map(|address| (address.host, address.port))
}
