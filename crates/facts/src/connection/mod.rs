//! What the containers of a node connect to, by their settings and their output, and what a probe from inside gets there.

pub mod access;
mod address;
mod announced;
mod errors;
mod files;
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
pub use announced::announced;
pub use errors::{continuation, errors, errors_since, has_any_error, long_messages};
pub use files::{FileLine, is_settings_file, loopback_line, of_files};
pub use nginx::nginx_route;
pub use output::{Line, add_failures, has_failure};
pub use port_probe::PortProbe;
pub use proxy::{PROXY_FILES, Proxy, included_path, includes, matches_include, prometheus_targets};
pub use quoted::{echoed_setting, named_setting, quoted, quoted_setting};
pub use settings::of_settings;
pub use stopped::StoppedContainer;
pub use traefik::{
    traefik_arguments, traefik_files, traefik_flags, traefik_options, traefik_routes,
    with_joined_values,
};

use crate::container::{Attachment, Connect};
use crate::host::{Listener, Protocol};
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

/// The age up to which a failed connection in the output of a program that goes on counts.
pub const MAX_FAILURE_AGE: SignedDuration = SignedDuration::from_mins(10);

/// The TCP sockets of the program in a container.
pub fn sockets(listeners: &[Listener]) -> impl Iterator<Item = &Listener> + Clone {
    listeners
        .iter()
        .filter(|listener| listener.protocol == Protocol::Tcp && listener.addr != EMBEDDED_DNS)
}

/// A container: that of a task, or a plain one.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct Client {
    /// Its id.
    pub container: ContainerId,
    /// Its name.
    pub name: String,
    /// The name of its service; empty for a plain container.
    pub service: String,
    /// Its task, where the container does not run on this node: the swarm gave its output and its configs, and it was not entered.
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
    /// The address to which the published ports of such a container lead.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub outer_address: Option<IpAddr>,
    /// When it started.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub started: Option<Timestamp>,
    /// The last line from the health check of such a container, while that is unhealthy.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub health: Option<String>,
    /// Its routes, if it is a proxy.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub routing: Option<routes::RouteTable>,
    /// What it connects to.
    pub dependencies: Vec<Dependency>,
    /// The errors that the program of a task wrote three times or more in five minutes, and last in the last minute, other than failed connections.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub repeated: Vec<String>,
    /// Whether it wrote one of those errors in its first seconds already.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub fails_since_start: bool,
    /// The errors that it wrote while the request of `why URL` was under way, or in the minute before if a login stopped it.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub meanwhile: Vec<String>,
    /// The setting in its files whose value those errors or the repeated ones quote; `written` is its name.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub quoted_setting: Option<FileLine>,
    /// The setting of one of its servers that those errors name.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub server_setting: Option<ServerSetting>,
    /// Those of the errors that go on over several lines.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub long_messages: Vec<LongMessage>,
    /// The newest file of settings that it mounts from its node; only where it wrote errors.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub edited_file: Option<EditedFile>,
    /// The requests of the last two minutes in the last lines of its output, by route.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub requests: Vec<access::Requests>,
    /// Its last other errors.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub errors: Vec<String>,
    /// When it wrote its last line, where it has listened on no TCP port and written nothing for some time.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub silent_since: Option<Timestamp>,
    /// Where its output says that it listens; only for a task elsewhere.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub announced: Vec<Listener>,
    /// The line of its files that makes it listen on a loopback address.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub loopback: Option<FileLine>,
    /// The file with the static configuration of a Traefik, and its options.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub traefik: Option<(String, Vec<String>)>,
    /// The files in `/run/secrets` that are one line with a line break at its end, as `echo` writes it; only where it wrote errors.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub with_line_break: Vec<String>,
    /// The name of its image, where that name now stands for another image on this node.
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
    /// All of them.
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
    /// The path of the mount in which it lies because the image has a `VOLUME` there.
    pub inside: Option<String>,
}

impl Client {
    /// The errors that show its present state, the most telling first.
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
    /// The port, where it is known.
    pub port: Option<u16>,
    /// Where it is named.
    pub origin: Origin,
    /// Whether a setting names only the host, and the port is from the output of the program.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub port_is_logged: bool,
    /// An attempt of the program that failed.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub failure: Option<Failure>,
    /// The same attempt, made now. Absent for a host outside the swarm that no failure names.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub probe: Option<Probe>,
}

impl Dependency {
    /// One that was neither seen to fail nor probed.
    pub fn new(host: &str, port: Option<u16>, origin: Origin) -> Self {
        Self {
            host: host.to_owned(),
            port,
            origin,
            port_is_logged: false,
            failure: None,
            probe: None,
        }
    }

    /// Whether the program connects to it all the time, inside the swarm, and says nothing where that fails.
    pub fn is_polled(&self) -> bool {
        matches!(
            self.origin,
            Origin::File {
                proxy: Some(Proxy::Prometheus),
                ..
            }
        ) && (self.is_loopback() || !self.host.trim_start_matches("tasks.").contains('.'))
    }

    /// Whether a variable names the usual port of a database or cache, at a host that looks like one in the swarm.
    pub fn is_inner_database(&self) -> bool {
        matches!(self.origin, Origin::Variable { .. })
            && self
                .port
                .is_some_and(|port| port == REDIS_PORT || DATABASE_PORTS.contains(&port))
            && (self.is_loopback() || !self.host.contains(['.', ':']))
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
        /// The variable with the port, where that is another one.
        port_variable: Option<String>,
    },
    /// On the command line.
    Argument,
    /// In a file.
    File {
        /// The proxy, where the file is the configuration of one.
        proxy: Option<Proxy>,
        /// The line with the address.
        #[serde(flatten)]
        at: FileLine,
        /// The line with the port, where it stands apart from the host.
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
    /// How.
    pub error: Error,
    /// The line of the output.
    pub line: String,
    /// When it was written, where that is known.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub at: Option<Timestamp>,
    /// How many earlier lines of those that were read report a failure, too.
    #[serde(default)]
    pub earlier: u32,
}

impl Failure {
    /// The first one, at an unknown time.
    pub fn new(error: Error, line: String) -> Self {
        Self {
            error,
            line,
            at: None,
            earlier: 0,
        }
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
        let parts = text
            .split_once('=')
            .and_then(|(client, to)| Some((client, typed_address(to)?)));
        let (client, (host, port)) = parts.ok_or("write CLIENT=NAME:PORT, such as web=db:5432")?;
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
