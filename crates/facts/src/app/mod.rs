//! Applications that form their own cluster: how each is configured, and what it reports.

mod answers;
mod config_files;
mod nifi;
mod program;
mod programs;
mod service;
mod settings;

use crate::system::host::Address;
use crate::{ContainerId, ServiceId, TaskId};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use std::net::IpAddr;

pub use answers::{ClusterNode, Membership};
pub use config_files::logical_lines;
pub use nifi::{NifiPurpose, nifi_property, nifi_variable, nifi_web_host_variable};
pub use program::{
    Addressing, Config, Endpoint, HostCheck, HostSetting, Malformed, PROGRAMS, Program,
    Requirement, SERVICE_NAME, Version, version,
};
pub use service::is_settings;
pub use settings::{Origin, Setting, Settings, setting_names};

/// The option with which Consul finds its address. It names a subnet, because eth0 may be on the ingress network.
pub const CONSUL_BIND: &str = "-bind '{{ GetAllInterfaces | include \"network\" \"SUBNET\" | attr \"address\" }}' in the command, with the subnet of the network that its peers share";

/// The service or container label that names the program if it cannot be recognised otherwise.
pub const LABEL: &str = "swarm-doctor.app";

/// The applications on one node.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct Apps {
    /// The programs that the user has named, by service name.
    pub named: BTreeMap<String, String>,
    /// The containers that run a known program, or ran it last.
    pub apps: Vec<App>,
    /// The containers of tasks that exited within the last minutes, the newest of each service.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub exited: Vec<Exited>,
    /// The settings in the configs of services that have no running container here. Only a manager gets them.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub configured: BTreeMap<ServiceId, Settings>,
}

/// A container of a task that exited.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct Exited {
    /// Its name.
    pub name: String,
    /// The task it ran.
    pub task: TaskId,
    /// The task's service.
    pub service: ServiceId,
    /// The exit code.
    pub exit_code: i64,
    /// Whether the kernel's OOM killer killed a process of it.
    pub oom_killed: bool,
    /// The last lines of its output, oldest first. Empty if its log cannot be read.
    pub lines: Vec<String>,
    /// The output of its last health check, if that check failed.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    pub health: String,
}

/// A container of a task that runs a known program, or ran it and exited.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct App {
    /// Its id.
    pub container: ContainerId,
    /// Its name.
    pub name: String,
    /// The task it runs.
    pub task: TaskId,
    /// The task's service.
    pub service: ServiceId,
    /// The service's name.
    pub service_name: String,
    /// The program, by [`Program::name`].
    pub program: String,
    /// The image.
    pub image: String,
    /// Its hostname.
    pub hostname: String,
    /// Whether it runs.
    pub running: bool,
    /// The uptime in seconds, if the container is running.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub running_seconds: Option<i64>,
    /// The exit code, if the container has exited.
    pub exit_code: i64,
    /// Its addresses, with their networks. Empty if it is not running.
    pub addresses: Vec<Address>,
    /// The ports of its host that lead to it without the routing mesh.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub published: Vec<u16>,
    /// Its aliases on its networks.
    pub aliases: Vec<String>,
    /// The settings of the program that are about addresses.
    pub settings: Settings,
    /// Files that could not be read, and why.
    pub unread: Vec<String>,
    /// Why its log, its files or its network namespace could not be read while it ran.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub unseen: Option<crate::GapReason>,
    /// The names in those settings, as the container resolves them.
    pub names: Vec<Resolved>,
    /// The HTTP requests to it, and their results.
    #[serde(rename = "asked")]
    pub http_probes: Vec<HttpProbe>,
    /// Lines of its own log about addresses and limits.
    pub log: Vec<String>,
}

/// A name, as a container resolves it.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct Resolved {
    /// The name.
    pub name: String,
    /// The addresses in the container's hosts file, which takes precedence over DNS.
    pub hosts: Vec<IpAddr>,
    /// The answer of the engine's DNS server, or why there is no address.
    pub dns: Result<Vec<IpAddr>, String>,
    /// The DNS answer for `tasks.NAME`, which lists the tasks if the name is a service.
    pub tasks: Vec<IpAddr>,
}

impl Resolved {
    /// The addresses that the container itself uses.
    pub fn inside(&self) -> Vec<IpAddr> {
        match (self.hosts.is_empty(), &self.dns) {
            (false, _) => self.hosts.clone(),
            (true, Ok(addrs)) => addrs.clone(),
            (true, Err(_)) => Vec::new(),
        }
    }

    /// The addresses in the DNS answer that belong to no task, and are therefore VIPs.
    pub fn vips(&self) -> Vec<IpAddr> {
        let addrs = self.dns.as_deref().unwrap_or_default();
        // Only the name of a service has an answer for `tasks.NAME`, and only a service has a VIP.
        if self.tasks.is_empty() {
            return Vec::new();
        }
        addrs
            .iter()
            .filter(|addr| !self.tasks.contains(addr))
            .copied()
            .collect()
    }
}

/// One HTTP request from inside the container's network namespace.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct HttpProbe {
    /// The address with its scheme, name and port, such as `http://nifi1:8080/nifi-api/flow/about`.
    pub url: String,
    /// The `Host` header, if it differs from the host in the URL.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub host: Option<String>,
    /// What the name stands for: `its task's address`, `its VIP`, `localhost`.
    pub target: String,
    /// The address that was connected to.
    pub addr: Option<IpAddr>,
    /// The answer, or why there is none.
    pub result: Result<Reply, String>,
    /// The DNS names in the certificate of the server, if the name in the address is not among them.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub certified_instead: Vec<String>,
}

impl HttpProbe {
    /// The `host:port` part of the URL.
    pub fn authority(&self) -> &str {
        self.url.split('/').nth(2).unwrap_or_default()
    }

    /// The host in the URL.
    pub fn name(&self) -> &str {
        self.authority()
            .rsplit_once(':')
            .map_or(self.authority(), |(name, _)| name)
    }
}

/// An answer over HTTP.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct Reply {
    /// The status.
    pub status: u16,
    /// The beginning of the body.
    pub body: String,
}

/// The purpose of the endpoint at which browsers reach a program.
pub const WEB_SERVER: &str = "web server";
