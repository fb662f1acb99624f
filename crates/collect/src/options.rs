//! The options of a collection run.

use crate::{Endpoint, Program, StackFile, Target};
use std::net::IpAddr;
use std::path::PathBuf;
use std::time::Duration;
use swarm_facts::FactGroup;
use swarm_facts::connection::request::{Sites, Url};

/// What to collect, and from where.
#[derive(Clone, Debug)]
pub struct Options {
    /// The Docker API endpoint.
    pub endpoint: Endpoint,
    /// Whether an option chose the engine. By default it is this host's engine.
    pub engine_named: bool,
    /// Ask the engine's API, and read nothing of this host.
    pub api_only: bool,
    /// The swarm's secrets and configs, if they were listed on another host.
    pub stored_objects: Option<crate::StoredObjects>,
    /// The directory that stands for `/` when files are read.
    pub root: PathBuf,
    /// The path of daemon.json, if given by the user; else the flag of the running dockerd or the default.
    pub daemon_json: Option<PathBuf>,
    /// How far back the engine's log is read.
    pub since: Duration,
    /// Timeout of one request to the engine.
    pub request_deadline: Duration,
    /// Timeout of one probe of another node.
    pub probe_deadline: Duration,
    /// Maximum duration of the packet capture.
    pub listen: Duration,
    /// Timeout of one kind of artifact, in addition to the packet capture.
    pub deadline: Duration,
    /// The swarm to join, for `preflight --join`.
    pub join: Option<Target>,
    /// The program that a service runs, by name of the service, if given by the user.
    pub apps: std::collections::BTreeMap<String, String>,
    /// The connections that the user asks about.
    pub connections: Vec<swarm_facts::connection::Connection>,
    /// The URL to send a request for.
    pub request: Option<Url>,
    /// The URLs of the configuration.
    pub listed_urls: Vec<Url>,
    /// How the sites that the swarm serves are requested, if they are.
    pub sites: Option<Sites>,
    /// A node that serves the port of `request`, for a worker that knows of none.
    pub request_at: Option<IpAddr>,
    /// Further URLs whose secret parts are masked in logs.
    pub masked_urls: Vec<Url>,
    /// Contact only published ports, the swarm, and the hosts in the settings of a service.
    pub swarm_only: bool,
    /// The service or stack whose details are collected.
    pub focus: Option<String>,
    /// The stack to deploy, for `preflight --stack`.
    pub stack: Option<StackFile>,
    /// The external programs that the user has installed as checks.
    pub programs: Vec<Program>,
    /// The fact groups to collect, along with those they depend on. All others become a gap with the reason "not asked".
    pub needs: Vec<FactGroup>,
}

impl Options {
    /// Whether the run may send an HTTP request.
    pub(crate) fn has_requests(&self) -> bool {
        self.asks_for_request() || self.sites.is_some()
    }

    /// Whether the user has asked for one.
    pub(crate) fn asks_for_request(&self) -> bool {
        self.request.is_some() || self.sites == Some(Sites::Asked) || !self.listed_urls.is_empty()
    }
}
