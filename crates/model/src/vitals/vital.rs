//! A vital is something that users rely on and that the doctor measures, such as a published port.
//!
//! It names the [`Component`] of the swarm that was measured, its [`Health`], and the *hops*: one observation for each stage on the way,
//! such as "the name resolves" and "the program listens". A [`Gap`] is the reason why a question has no answer.

use crate::conditions::observe::Observer;
use crate::conditions::{Basis, Observation, State};
use crate::{Condition, Evidence, Flow, Headline, Subject};
use std::fmt;
use swarm_facts::hidden::Withheld;
use swarm_facts::{Gap, GapReason, NodeName, Source, Timestamp};

/// What a vital is about.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Component {
    /// A node's engine answers, and the node is Ready.
    Node(NodeName),
    /// A leader answers.
    Control,
    /// Packets of one kind pass between two nodes.
    Link {
        from: NodeName,
        to: NodeName,
        channel: Channel,
    },
    /// A service runs its wanted tasks in the present version, or is at rest on purpose.
    Service(String),
    /// A published port answers on each node that should serve it.
    Port { workload: String, port: Flow },
    /// A proxy reaches a backend.
    Route(Connection),
    /// A URL answers.
    Site(Site),
    /// A client reaches a server that it uses.
    Dependency(Connection),
    /// A node of a clustered application has started and joined.
    Member {
        service: String,
        name: String,
        program: &'static str,
    },
}

/// A kind of traffic between nodes.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, serde::Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Channel {
    Manager,
    GossipTcp,
    GossipUdp,
    Overlay,
}

#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Connection {
    pub client: String,
    pub host: String,
    pub port: Option<u16>,
    /// The host with the port, as findings name it.
    pub target: String,
    /// The workload behind the host, or else the host.
    pub server: String,
}

#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Site {
    pub host: String,
    /// The digest of the URL.
    pub digest: String,
    /// The workload or node that received the request.
    pub entrance: Subject,
    /// The host and port of the backend that took no connection, if the request failed.
    pub unreached: Option<(String, u16)>,
}

/// The health of a vital, from the best to the worst.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Health {
    /// It was seen to work.
    Holds,
    /// It was not tried, or the trial does not show what users get.
    NotTried,
    /// It is too early to tell.
    Starting,
    Broken,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Vital {
    pub component: Component,
    pub health: Health,
    /// What was seen, or why nothing was.
    pub evidence: String,
    /// The node from which it was seen.
    pub vantage: NodeName,
    pub at: Timestamp,
    /// If set, a run cannot pass while this vital is starting or untried. It is not set for a service that only scales up.
    pub is_open: bool,
    /// A task of this service has only just started, and swarm lists even a program that exits at once as running.
    pub is_on_probation: bool,
    /// Nothing shows that this is in use, so it appears only if the user asks about it.
    pub is_unused: bool,
    /// The vital is broken only because a program has not opened its port, which it may yet do.
    pub may_recover: bool,
    /// Whether it is a port of the routing mesh.
    pub is_in_mesh: bool,
    /// Whether it is a connection that fails because /etc/hosts and DNS disagree.
    pub fails_by_hosts_file: bool,
    /// The unexamined nodes that would show more.
    pub elsewhere: Vec<NodeName>,
    /// The vital is broken, but the user's configuration ignores that.
    pub(super) is_excused: bool,
    /// The observations along the path, in order.
    pub(super) hops: Vec<Observation>,
    pub(super) source: Source,
}

impl Vital {
    /// Creates a vital that has not been tried yet.
    pub(super) fn new(component: Component, observer: Observer, source: &Source) -> Self {
        Self {
            component,
            health: Health::NotTried,
            evidence: "it was not probed".to_owned(),
            vantage: observer.vantage,
            at: observer.at,
            is_open: false,
            is_on_probation: false,
            is_unused: false,
            may_recover: false,
            is_in_mesh: false,
            fails_by_hosts_file: false,
            elsewhere: Vec::new(),
            is_excused: false,
            hops: Vec::new(),
            source: source.clone(),
        }
    }

    pub(super) fn with_health(self, health: Health, evidence: impl Into<String>) -> Self {
        Self {
            health,
            evidence: evidence.into(),
            ..self
        }
    }

    /// Sets [`Self::is_open`], which keeps the run from passing until this vital is decided.
    pub(super) fn blocking(self) -> Self {
        self.blocking_if(true)
    }

    pub(super) fn blocking_if(self, is_open: bool) -> Self {
        Self { is_open, ..self }
    }

    /// Records an observation at one hop, and returns it so that details can be added.
    pub(super) fn record_hop(
        &mut self,
        condition: Condition,
        subject: Subject,
        state: State,
        evidence: impl Into<String>,
    ) -> &mut Observation {
        self.add(
            self.observer()
                .observation(condition, subject, Ok((state, evidence.into()))),
        )
    }

    pub(super) fn add(&mut self, hop: Observation) -> &mut Observation {
        let index = self.hops.len();
        self.hops.push(hop);
        &mut self.hops[index]
    }

    fn observer(&self) -> Observer {
        Observer {
            vantage: self.vantage.clone(),
            at: self.at,
        }
    }

    /// The health as it counts for a verdict.
    pub fn state(&self) -> State {
        match self.health {
            Health::Holds => State::Holds,
            Health::Broken if !self.is_excused => State::Broken,
            Health::Broken | Health::Starting | Health::NotTried => State::Unknown,
        }
    }

    /// The vital as a whole, as one observation.
    pub fn observation(&self) -> Observation {
        let reading = Ok((self.state(), self.evidence.clone()));
        self.observer().observation(
            self.component.condition(),
            self.component.subject(),
            reading,
        )
    }

    /// The observations along the path. Unless the vital is broken, a failed hop is only unknown, as it may be starting or unused.
    pub fn hops(&self) -> impl Iterator<Item = Observation> {
        let is_broken = self.state() == State::Broken;
        self.hops
            .iter()
            .cloned()
            .map(move |hop| if is_broken { hop } else { hop.in_doubt() })
    }

    /// Like [`Self::hops`], without downgrading failed hops.
    pub(super) fn raw_hops(&self) -> &[Observation] {
        &self.hops
    }

    /// The hops that failed, whether or not that matters.
    pub fn failed_hops(&self) -> impl Iterator<Item = &Observation> {
        self.hops.iter().filter(|hop| hop.state == State::Broken)
    }

    pub(super) fn has_failed_hop(&self) -> bool {
        self.failed_hops().next().is_some()
    }

    /// Whether a probe got through at this hop.
    pub(super) fn probe_passed(&self, condition: Condition, subject: &Subject) -> bool {
        self.hops
            .iter()
            .filter(|hop| hop.condition == condition && hop.subject == *subject)
            .any(|hop| hop.basis == Basis::Probe && hop.state == State::Holds)
    }

    /// Whether it is a published port that does not answer on a node that was not examined.
    pub fn fails_on_unexamined_node(&self) -> bool {
        matches!(self.component, Component::Port { .. })
            && !self.is_unused
            && !self.elsewhere.is_empty()
            && self.has_failed_hop()
    }

    /// Whether a deployment gate waits for this vital.
    pub fn is_awaited(&self) -> bool {
        (self.health == Health::Starting && !self.is_unused) || self.gap().is_some()
    }

    /// Whether it is about a service, about one of its ports or members, or about a connection from it or to it.
    pub fn belongs_to(&self, service: &str) -> bool {
        match &self.component {
            Component::Route(to) => to.server == service,
            Component::Dependency(to) => to.client == service || to.server == service,
            other => matches!(other.subject(), Subject::Service(name) if name == service),
        }
    }

    /// The gap with which this vital keeps a run from passing, if it does.
    pub fn gap(&self) -> Option<Gap> {
        (self.is_open && self.health != Health::Broken).then(|| self.as_gap())
    }

    /// The vital as a gap, even if [`Self::is_open`] is not set. A deployment gate waits for a starting vital in that case too.
    pub fn as_gap(&self) -> Gap {
        let what = self.evidence.clone();
        let why = match self.health {
            Health::Starting => GapReason::Starting { what },
            _ => GapReason::Undecidable { what },
        };
        Gap {
            source: self.source.clone(),
            why,
        }
    }

    pub fn as_evidence(&self) -> Evidence {
        Evidence::Value {
            source: self.source.clone(),
            shown: self.evidence.clone(),
        }
    }

    /// Orders several results for one part: the worst trouble wins, then a result that is in use, then one that holds.
    pub(super) fn rank(&self) -> impl Ord + use<> {
        let is_trouble =
            matches!(self.health, Health::Starting | Health::Broken) || self.has_failed_hop();
        let trouble = is_trouble.then_some(self.health);
        (trouble, !self.is_unused, self.health == Health::Holds)
    }

    pub(super) fn withhold(&mut self, withheld: &Withheld) {
        self.evidence = withheld.mask(&self.evidence);
        for hop in &mut self.hops {
            hop.evidence = withheld.mask(&hop.evidence);
        }
    }
}

impl Component {
    pub fn tcp_port(workload: &str, number: u16) -> Self {
        Self::Port {
            workload: workload.to_owned(),
            port: Flow::tcp(number),
        }
    }

    pub fn kind(&self) -> &'static str {
        match self {
            Self::Node(_) => "node",
            Self::Control => "control",
            Self::Link { .. } => "link",
            Self::Service(_) => "service",
            Self::Port { .. } => "port",
            Self::Route(_) | Self::Site(_) => "route",
            Self::Dependency(_) => "dependency",
            Self::Member { .. } => "member",
        }
    }

    /// The subject of findings about this part.
    pub fn subject(&self) -> Subject {
        match self {
            Self::Node(node) => Subject::Node(node.clone()),
            Self::Control => Subject::Cluster,
            Self::Link { from, to, .. } => Subject::Link {
                from: from.clone(),
                to: to.clone(),
            },
            Self::Service(name)
            | Self::Port { workload: name, .. }
            | Self::Member { service: name, .. } => Subject::workload(name),
            Self::Route(connection) | Self::Dependency(connection) => {
                Subject::workload(&connection.client)
            }
            Self::Site(site) => site.entrance.clone(),
        }
    }

    /// The conditions that break with this part, the main one first.
    pub fn conditions(&self) -> &'static [Condition] {
        match self {
            Self::Node(_) => &[Condition::Ready],
            Self::Control => &[Condition::Quorum],
            Self::Link { channel, .. } => match channel {
                Channel::Manager => &[Condition::ManagerPort],
                Channel::GossipTcp | Channel::GossipUdp => &[Condition::GossipPort],
                Channel::Overlay => &[Condition::Overlay],
            },
            Self::Service(_) => &[Condition::Replicas],
            Self::Port { .. } => &[Condition::Entrance, Condition::Mesh],
            Self::Route(_) | Self::Dependency(_) => &[Condition::Reach],
            Self::Site(_) => &[Condition::Request],
            Self::Member { .. } => &[Condition::AppCluster],
        }
    }

    pub fn condition(&self) -> Condition {
        self.conditions()[0]
    }

    /// The sentence to show if this part works.
    pub fn success(&self) -> String {
        self.success_headline().text()
    }

    #[doc(hidden)]
    pub fn success_headline(&self) -> Headline {
        match self {
            Self::Node(node) => headline!("{} takes part in the swarm", node),
            Self::Control => "a leader answers".into(),
            Self::Link { from, to, channel } => {
                headline!("{channel} passes from {} to {}", from, to)
            }
            Self::Service(name) => headline!("{name} runs"),
            Self::Port { workload, port } => headline!("port {} of {workload} works", port.port),
            Self::Route(to) | Self::Dependency(to) => {
                headline!("{} reaches {}", to.client, to.target)
            }
            Self::Site(site) => headline!("the request for {} succeeds", site.host),
            Self::Member { name, program, .. } => {
                headline!("{program} in {} is in service", Headline::with_ids(name))
            }
        }
    }

    /// The sentence to show if this part is broken.
    pub fn failure(&self) -> String {
        self.failure_headline().text()
    }

    #[doc(hidden)]
    pub fn failure_headline(&self) -> Headline {
        match self {
            Self::Node(node) => headline!("{} does not take part in the swarm", node),
            Self::Control => "no leader answers".into(),
            Self::Link { from, to, channel } => {
                headline!("{channel} does not pass from {} to {}", from, to)
            }
            Self::Service(name) => headline!("{name} does not run all its tasks"),
            Self::Port { workload, port } => {
                headline!("port {} of {workload} does not work", port.port)
            }
            Self::Route(to) | Self::Dependency(to) => {
                headline!("{} cannot reach {}", to.client, to.target)
            }
            Self::Site(site) => headline!("the request for {} fails", site.host),
            Self::Member { name, program, .. } => headline!(
                "{program} in {} is not in service",
                Headline::with_ids(name)
            ),
        }
    }
}

/// Its name, such as `80/tcp of shop_web`.
impl fmt::Display for Component {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Node(node) => write!(f, "{node}"),
            Self::Control => f.write_str("the leader"),
            Self::Link { from, to, channel } => write!(f, "{channel} from {from} to {to}"),
            Self::Service(name) | Self::Member { name, .. } => f.write_str(name),
            Self::Port { workload, port } => write!(f, "{port} of {workload}"),
            Self::Route(to) | Self::Dependency(to) => write!(f, "{} to {}", to.client, to.target),
            Self::Site(site) => f.write_str(&site.host),
        }
    }
}

impl fmt::Display for Channel {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::Manager => "2377/tcp",
            Self::GossipTcp => "7946/tcp",
            Self::GossipUdp => "7946/udp",
            Self::Overlay => "overlay traffic",
        })
    }
}
