//! The kinds of subjects that a rule can be about, and the variables that each provides.

use super::schema::Shape;
use std::collections::BTreeMap;

pub(super) type Variables = BTreeMap<&'static str, Shape>;

/// A rule is evaluated once for each subject of its kind.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Subjects {
    Swarm,
    /// Each host that was examined.
    Host,
    /// Each entry of the node list.
    Node,
    Service,
    Task,
    /// Each network that the engine of a host lists.
    Network,
    /// Each probe from a host to another one.
    Link,
    /// The matching lines in the log of each host.
    Log,
}

impl Subjects {
    /// The variables that an expression about such a subject can use.
    pub(super) fn variables(self) -> Variables {
        let mut variables = BTreeMap::new();
        variables.insert("hosts", Shape::named("Host").list());
        variables.extend(
            ["cluster", "nodes", "services", "tasks"].map(|name| (name, Shape::root(name))),
        );

        let host = ("host", Shape::named("Host"));
        match self {
            Self::Swarm => {}
            Self::Host => variables.extend([host]),
            Self::Node => variables.extend([("node", Shape::named("Node"))]),
            Self::Service => variables.extend([("service", Shape::named("Service"))]),
            Self::Task => variables.extend([("task", Shape::named("Task"))]),
            Self::Network => variables.extend([host, ("network", Shape::named("Network"))]),
            Self::Link => variables.extend([host, ("link", Shape::named("Probe"))]),
            Self::Log => variables.extend([host, ("count", Shape::Any), ("line", Shape::Any)]),
        }
        variables
    }

    /// The fact about the swarm that lists the subjects.
    pub(super) fn list_in_swarm(self) -> Option<&'static str> {
        match self {
            Self::Node => Some("nodes"),
            Self::Service => Some("services"),
            Self::Task => Some("tasks"),
            Self::Swarm | Self::Host | Self::Network | Self::Link | Self::Log => None,
        }
    }

    /// The fact of a host that lists the subjects.
    pub(super) fn list_in_host(self) -> Option<&'static str> {
        match self {
            Self::Network => Some("networks"),
            Self::Link => Some("probes"),
            Self::Swarm | Self::Host | Self::Node | Self::Service | Self::Task | Self::Log => None,
        }
    }

    /// The variable that holds the subject.
    pub(super) fn variable(self) -> &'static str {
        match self {
            Self::Node => "node",
            Self::Service => "service",
            Self::Task => "task",
            Self::Network => "network",
            Self::Link => "link",
            Self::Swarm | Self::Host | Self::Log => "host",
        }
    }
}
