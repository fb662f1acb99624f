//! One vital: what it is about, how it is, and the observations behind that.

use crate::conditions::observe::Observer;
use crate::conditions::{Basis, Observation, State};
use crate::{Condition, Evidence, Flow, Subject};
use std::fmt;
use swarm_facts::hidden::Withheld;
use swarm_facts::{Gap, GapReason, NodeName, Source, Timestamp};

/// What a vital is about.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Part {
    /// Its engine answers, and it is Ready.
    Node(NodeName),
    /// A leader answers.
    Control,
    /// Packets of one kind pass between two nodes.
    Link {
        from: NodeName,
        to: NodeName,
        channel: Channel,
    },
    /// The wanted tasks run in the present version, or it is at rest on purpose.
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

/// What nodes send each other.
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
    /// What got the request.
    pub entrance: Subject,
    /// The backend that took no connection when the request had failed.
    pub unreached: Option<(String, u16)>,
}

/// How a vital is, from the best to the worst.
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
    pub part: Part,
    pub health: Health,
    /// What was seen, or why nothing was.
    pub evidence: String,
    /// The node from which it was seen.
    pub vantage: NodeName,
    pub at: Timestamp,
    /// Whether a run cannot pass while it is starting or not tried. A service that scales up does not keep a run from passing.
    pub is_open: bool,
    /// Whether nothing shows that anyone uses it, so that only a question about it gets it as an answer.
    pub is_unused: bool,
    /// Whether it is broken only because a program has not opened its port, which it may yet do.
    pub may_recover: bool,
    /// Whether it is a port of the routing mesh.
    pub is_in_mesh: bool,
    /// Whether it is a connection that fails because /etc/hosts and DNS disagree.
    pub fails_by_hosts_file: bool,
    /// The nodes on which more can be seen.
    pub elsewhere: Vec<NodeName>,
    /// Whether it is broken, and the user's configuration says that this does not count.
    pub(super) is_excused: bool,
    /// What was seen on the way, in order.
    pub(super) hops: Vec<Observation>,
    pub(super) source: Source,
}

impl Vital {
    /// One that was not tried so far.
    pub(super) fn new(part: Part, observer: Observer, source: &Source) -> Self {
        Self {
            part,
            health: Health::NotTried,
            evidence: "it was not probed".to_owned(),
            vantage: observer.vantage,
            at: observer.at,
            is_open: false,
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

    pub(super) fn with(self, health: Health, evidence: impl Into<String>) -> Self {
        Self {
            health,
            evidence: evidence.into(),
            ..self
        }
    }

    /// The same where a run cannot pass until it holds.
    pub(super) fn open_if(self, is_open: bool) -> Self {
        Self { is_open, ..self }
    }

    /// Notes what was seen at one hop, and returns that for further details.
    pub(super) fn saw(
        &mut self,
        condition: Condition,
        subject: Subject,
        state: State,
        evidence: impl Into<String>,
    ) -> &mut Observation {
        self.add(
            self.observer()
                .reads(condition, subject, Ok((state, evidence.into()))),
        )
    }

    pub(super) fn add(&mut self, hop: Observation) -> &mut Observation {
        let at = self.hops.len();
        self.hops.push(hop);
        &mut self.hops[at]
    }

    fn observer(&self) -> Observer {
        Observer {
            vantage: self.vantage.clone(),
            at: self.at,
        }
    }

    /// What it means for a verdict.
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
        self.observer()
            .reads(self.part.condition(), self.part.subject(), reading)
    }

    /// What was seen on the way. A hop that fails is broken only if the vital is: it may be starting, or not matter.
    pub fn hops(&self) -> impl Iterator<Item = Observation> {
        let is_broken = self.state() == State::Broken;
        self.hops
            .iter()
            .cloned()
            .map(move |hop| if is_broken { hop } else { hop.in_doubt() })
    }

    /// The same as they were seen.
    pub(super) fn raw_hops(&self) -> &[Observation] {
        &self.hops
    }

    /// The hops that failed, whether or not that matters.
    pub fn failed_hops(&self) -> impl Iterator<Item = &Observation> {
        self.hops.iter().filter(|hop| hop.state == State::Broken)
    }

    /// Whether a probe got through at this hop.
    pub(super) fn probe_passed(
        &self,
        condition: Condition,
        subject: &Subject,
    ) -> Option<&Observation> {
        self.hops.iter().find(|hop| {
            (hop.condition, &hop.subject, hop.state, hop.basis)
                == (condition, subject, State::Holds, Basis::Probe)
        })
    }

    /// Whether it is a published port that does not answer on a node that was not examined.
    pub fn fails_on_unexamined_node(&self) -> bool {
        matches!(self.part, Part::Port { .. })
            && !self.is_unused
            && !self.elsewhere.is_empty()
            && self.failed_hops().next().is_some()
    }

    /// Whether a gate waits for it.
    pub fn is_awaited(&self) -> bool {
        self.health == Health::Starting && !self.is_unused || self.gap().is_some()
    }

    /// Whether it is about a service, about one of its ports or members, or about a connection from it or to it.
    pub fn belongs_to(&self, service: &str) -> bool {
        match &self.part {
            Part::Route(to) => to.server == service,
            Part::Dependency(to) => to.client == service || to.server == service,
            other => matches!(other.subject(), Subject::Service(name) if name == service),
        }
    }

    /// Why a run cannot pass yet, if that is so.
    pub fn gap(&self) -> Option<Gap> {
        (self.is_open && self.health != Health::Broken).then(|| self.as_gap())
    }

    /// The same for a gate, which also waits for what still serves.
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

    /// Of several results for one part, the greatest counts.
    pub(super) fn rank(&self) -> impl Ord + use<> {
        let has_failed = self.failed_hops().next().is_some();
        let is_trouble = self.health > Health::NotTried || has_failed;
        (
            is_trouble,
            is_trouble.then_some(self.health),
            !self.is_unused,
            self.health == Health::Holds,
        )
    }

    pub(super) fn withhold(&mut self, withheld: &Withheld) {
        for text in self
            .hops
            .iter_mut()
            .map(|hop| &mut hop.evidence)
            .chain([&mut self.evidence])
        {
            *text = withheld.mask(text);
        }
    }
}

impl Part {
    pub fn tcp_port(workload: &str, number: u16) -> Self {
        Self::Port {
            workload: workload.to_owned(),
            port: Flow::tcp(number),
        }
    }

    /// The word for its kind.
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

    /// What findings about it have as their subject.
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

    /// The conditions that are broken with it. The first one is its own.
    pub fn conditions(&self) -> &'static [Condition] {
        match self {
            Self::Node(_) => &[Condition::Ready],
            Self::Control => &[Condition::Quorum],
            Self::Link {
                channel: Channel::Manager,
                ..
            } => &[Condition::ManagerPort],
            Self::Link {
                channel: Channel::GossipTcp | Channel::GossipUdp,
                ..
            } => &[Condition::GossipPort],
            Self::Link {
                channel: Channel::Overlay,
                ..
            } => &[Condition::Overlay],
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

    /// What is true where it holds, as a sentence.
    pub fn success(&self) -> String {
        match self {
            Self::Node(node) => format!("{node} takes part in the swarm"),
            Self::Control => "a leader answers".to_owned(),
            Self::Link { from, to, channel } => format!("{channel} passes from {from} to {to}"),
            Self::Service(name) => format!("{name} runs"),
            Self::Port { workload, port } => format!("port {} of {workload} works", port.port),
            Self::Route(to) | Self::Dependency(to) => {
                format!("{} reaches {}", to.client, to.target)
            }
            Self::Site(site) => format!("the request for {} succeeds", site.host),
            Self::Member { name, program, .. } => format!("{program} in {name} is in service"),
        }
    }

    /// What is wrong where it is broken, as a sentence.
    pub fn failure(&self) -> String {
        match self {
            Self::Node(node) => format!("{node} does not take part in the swarm"),
            Self::Control => "no leader answers".to_owned(),
            Self::Link { from, to, channel } => {
                format!("{channel} does not pass from {from} to {to}")
            }
            Self::Service(name) => format!("{name} does not run all its tasks"),
            Self::Port { workload, port } => {
                format!("port {} of {workload} does not work", port.port)
            }
            Self::Route(to) | Self::Dependency(to) => {
                format!("{} cannot reach {}", to.client, to.target)
            }
            Self::Site(site) => format!("the request for {} fails", site.host),
            Self::Member { name, program, .. } => format!("{program} in {name} is not in service"),
        }
    }
}

/// Its name, such as `80/tcp of shop_web`.
impl fmt::Display for Part {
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
