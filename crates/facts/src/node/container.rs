//! The containers of tasks on this node, and the state inside each of them.

use crate::cluster::service::PublishedPort;
use crate::firewall::{Direction, Link, Packet, Ruleset};
use crate::net::link::Outcome;
use crate::system::host::{Interface, Listener, Protocol, Route};
use crate::{ContainerId, Fact, NetworkId, ServiceId, TaskId};
use jiff::Timestamp;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use std::net::IpAddr;

/// A container of a task on this node.
#[derive(Clone, Debug, PartialEq, Serialize, JsonSchema)]
pub struct Container {
    /// Its id.
    pub id: ContainerId,
    /// Its name.
    pub name: String,
    /// The task it runs.
    pub task: TaskId,
    /// The task's service.
    pub service: ServiceId,
    /// The service's name.
    pub service_name: String,
    /// The image.
    pub image: String,
    /// Its hostname.
    pub hostname: String,
    /// The pid of its first process; 0 if it does not run.
    pub pid: u32,
    /// Whether it is paused (`docker pause`).
    pub paused: bool,
    /// When it was created.
    pub created: Option<Timestamp>,
    /// Its health check, if it has one.
    pub health: Option<Health>,
    /// The TCP ports of its node that lead to it without the routing mesh.
    pub ports: Vec<PublishedPort>,
    /// Its networks.
    pub attachments: Vec<Attachment>,
    /// `HostConfig.Dns`: the upstream servers of the embedded DNS server, if the service configures some.
    pub dns: Vec<IpAddr>,
    /// Its network namespace.
    pub netns: Fact<Netns>,
    /// Its `/etc/hosts`.
    pub hosts: Fact<HostsFile>,
    /// Its `/etc/resolv.conf`.
    pub resolv_conf: Fact<ResolvConf>,
    /// Its entrypoint, with the arguments.
    #[serde(skip)]
    pub command: Vec<String>,
    /// The entries that the engine has added to its /etc/hosts, each as `NAME:ADDRESS`.
    #[serde(skip)]
    pub extra_hosts: Vec<String>,
    /// Its bind mounts, each as the path in the container and the path on the node.
    #[serde(skip)]
    pub binds: Vec<(String, String)>,
}

impl Container {
    /// The path on the node of what is mounted exactly at this path.
    pub fn bound_at(&self, path: &str) -> Option<&str> {
        let (_, source) = self.binds.iter().find(|(target, _)| target == path)?;
        Some(source)
    }
}

/// The health check of a running container.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, JsonSchema)]
pub struct Health {
    /// `CMD` or `CMD-SHELL`, and the command.
    pub test: Vec<String>,
    /// How many times in a row it failed, without those in the start period.
    pub streak: u32,
    /// The output of the last run, if that failed and the container is not healthy.
    pub failure: Option<String>,
}

/// The endpoint of a container on one network.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct Attachment {
    /// The network's id.
    pub network: NetworkId,
    /// The network's name.
    pub name: String,
    /// The address.
    pub addr: Option<IpAddr>,
    /// Its names on the network.
    pub aliases: Vec<String>,
}

/// The network namespace of a container.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct Netns {
    /// Interfaces and addresses.
    pub interfaces: Vec<Interface>,
    /// Listening sockets.
    pub listeners: Vec<Listener>,
    /// The answers of the embedded DNS server.
    pub answers: Vec<DnsAnswer>,
    /// A TCP connection to the embedded DNS server, 127.0.0.11:53. Older bundles lack it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub resolver: Option<Outcome>,
    /// Connections to the addresses of the service; empty if none was tried.
    #[serde(default)]
    pub connects: Vec<Connect>,
    /// Whether the DNS servers in [`Container::dns`] answer.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub servers: Vec<NameServer>,
    /// Whether the DNS servers of the node answer, if the service configures none. Older bundles lack them.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub upstream: Vec<NameServer>,
    /// Whether it has a default route. Older bundles lack it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub default_route: Option<bool>,
    /// Its IPv4 routes. Older bundles lack them.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub routes: Option<Vec<Route>>,
    /// Its firewall tables, if one of them may drop packets.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(with = "Option<serde_json::Value>")]
    pub firewall: Option<Ruleset>,
    /// Whether a signal has stopped the first process of the container (SIGSTOP).
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub stopped: bool,
}

/// A DNS server, and whether it answers from inside a container.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct NameServer {
    /// Its address.
    pub addr: IpAddr,
    /// `Ok` for an answer of any kind, else the reason why there was none.
    pub result: Result<(), String>,
}

/// What a DNS server of a node answers when it is asked for the servers of the root zone.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ServerAnswer {
    /// Its address.
    pub addr: IpAddr,
    /// The response code, such as `NOERROR`, or the reason why there was none.
    pub result: Result<String, String>,
    /// The duration in milliseconds.
    pub took_ms: u64,
}

/// A TCP connection to an address of a service, from inside a container or a load balancer.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct Connect {
    /// The VIP of the service, or the address of a task.
    pub addr: IpAddr,
    /// The TCP port.
    pub port: u16,
    /// The outcome.
    pub outcome: Outcome,
    /// The duration in microseconds.
    pub took_us: u64,
}

impl Netns {
    /// The addresses in the answer for a name; empty without an answer.
    pub fn addresses_of(&self, name: &str) -> &[IpAddr] {
        let answer = self.answers.iter().find(|answer| answer.name == name);
        answer
            .and_then(|answer| answer.result.as_ref().ok())
            .map_or(&[], Vec::as_slice)
    }

    /// The VIPs behind a name: its addresses without those of the tasks of the service.
    pub fn vips_of(&self, name: &str, service: &str) -> Vec<IpAddr> {
        let tasks = self.addresses_of(&format!("tasks.{service}"));
        self.addresses_of(name)
            .iter()
            .copied()
            .filter(|addr| !tasks.contains(addr))
            .collect()
    }
}

/// A query to the embedded DNS server, as the firewall of a container sees it.
pub fn dns_query() -> Packet {
    const DNS_PORT: u16 = 53;

    let client = IpAddr::from([127, 0, 0, 1]);
    let server = IpAddr::from([127, 0, 0, 11]);
    let link = Some(Link {
        name: "lo".into(),
        index: 1,
    });
    Packet {
        link,
        ..Packet::first(
            Direction::Out,
            Protocol::Udp,
            client,
            server,
            Some(DNS_PORT),
        )
    }
}

/// One question to the embedded DNS server, 127.0.0.11, and its answer.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[schemars(rename = "Answer")]
pub struct DnsAnswer {
    /// The name in the question.
    pub name: String,
    /// The addresses, sorted, or the reason why there are none.
    pub result: Result<Vec<IpAddr>, String>,
    /// The duration in microseconds.
    pub took_us: u64,
}

impl DnsAnswer {
    /// The prefix of the stored reason if the server did not answer.
    pub const SILENT: &str = "no answer";
    /// The stored reason if the name exists and has no address.
    pub const NO_ADDRESS: &str = "no address";

    /// Whether the server answered at all: a timeout says nothing about a name.
    pub fn is_answered(&self) -> bool {
        let codes = ["NXDOMAIN", "SERVFAIL", "REFUSED", Self::NO_ADDRESS];
        match &self.result {
            Ok(_) => true,
            Err(error) => codes.contains(&error.as_str()),
        }
    }

    /// Whether the question got no answer at all, not even NXDOMAIN.
    pub fn is_unanswered(&self) -> bool {
        self.result.as_ref().is_err_and(|error| {
            let has_timed_out = error.starts_with(Self::SILENT);
            // As in `Connection refused (os error 111)`.
            let is_socket_error = error.contains("os error");
            has_timed_out || is_socket_error
        })
    }
}

/// A hosts file.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, JsonSchema)]
pub struct HostsFile(pub Vec<HostsLine>);

/// One entry of a hosts file.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, JsonSchema)]
pub struct HostsLine {
    /// Its number, from 1.
    pub number: u32,
    /// The line.
    pub text: String,
    /// The address.
    pub addr: IpAddr,
    /// The names.
    pub names: Vec<String>,
}

impl HostsFile {
    /// The entries with the name, in any letter case.
    pub fn lines_for<'a>(&'a self, name: &'a str) -> impl Iterator<Item = &'a HostsLine> {
        self.0.iter().filter(move |line| {
            line.names
                .iter()
                .any(|other| other.eq_ignore_ascii_case(name))
        })
    }
}

/// A resolv.conf.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, JsonSchema)]
pub struct ResolvConf {
    /// The DNS servers.
    pub servers: Vec<String>,
    /// The search list.
    pub search: Vec<String>,
    /// The options.
    pub options: Vec<String>,
}
