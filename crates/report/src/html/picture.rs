//! Decides the health of each node and link in the picture of the swarm. [`svg`] draws it.

mod svg;

use std::collections::BTreeMap;
use swarm_diagnosis::judge::{Diagnosis, Link, Map, MapNode};
use swarm_diagnosis::matrix::{Layer, State};
use swarm_model::{Severity, Subject};

/// The state of a node or a link.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Health {
    Unknown,
    Healthy,
    Warning,
    Error,
}

impl Health {
    pub(super) fn class(self) -> &'static str {
        match self {
            Self::Unknown => "open",
            Self::Healthy => "well",
            Self::Warning => "warn",
            Self::Error => "ill",
        }
    }

    fn new(severity: Severity) -> Self {
        match severity {
            Severity::Error => Self::Error,
            Severity::Warning => Self::Warning,
            Severity::Info => Self::Unknown,
        }
    }
}

/// The states of everything in the picture.
pub(super) struct Picture<'a> {
    map: &'a Map,
    /// The health of each node, in the order of the map's node list (`Map::spots`).
    node_health: Vec<Health>,
    /// The health of each link, by the indexes of its two nodes. Both directions count together.
    links: BTreeMap<(usize, usize), Health>,
    /// A short description of each broken link.
    labels: BTreeMap<(usize, usize), String>,
}

impl<'a> Picture<'a> {
    pub(super) fn new(diagnosis: &'a Diagnosis) -> Self {
        let map = &diagnosis.map;
        let mut picture = Self {
            map,
            node_health: map.spots.iter().map(health_in_node_list).collect(),
            links: BTreeMap::new(),
            labels: BTreeMap::new(),
        };
        let indexes: BTreeMap<&str, usize> = map
            .spots
            .iter()
            .enumerate()
            .map(|(index, node)| (node.label.as_str(), index))
            .collect();

        picture.add_probed_links();
        picture.mark_silent_nodes();
        picture.mark_nodes_at_fault(diagnosis, &indexes);
        picture.mark_links_with_findings(diagnosis, &indexes);
        picture.limit_to_verdict(diagnosis);
        picture
    }

    fn add_probed_links(&mut self) {
        for link in self.map.links.iter().filter(|link| link.from != link.to) {
            self.worsen_link(link.from, link.to, link_health(link));
            if let Some(label) = describe_breakage(link) {
                self.labels
                    .entry(link_key(link.from, link.to))
                    .or_insert(label);
            }
        }
    }

    /// Marks the nodes that were probed and answered on no path.
    fn mark_silent_nodes(&mut self) {
        let mut has_answered: BTreeMap<usize, bool> = BTreeMap::new();
        for link in &self.map.links {
            for path in &link.paths {
                if path.state != State::Unknown {
                    *has_answered.entry(link.to).or_default() |= path.state == State::Proven;
                }
            }
        }

        for (index, health) in self.node_health.iter_mut().enumerate() {
            if has_answered.get(&index) == Some(&false) {
                *health = Health::Error;
            }
        }
    }

    /// Marks the nodes that a root cause is about.
    fn mark_nodes_at_fault(&mut self, diagnosis: &Diagnosis, indexes: &BTreeMap<&str, usize>) {
        let mut culprits = Vec::new();
        for cause in &diagnosis.findings {
            if let Subject::Node(name) = &cause.finding.subject
                && let Some(&index) = indexes.get(name.as_str())
            {
                culprits.push((index, Health::new(cause.severity())));
            }
        }

        // Other nodes may only seem down or silent because a culprit cuts them off, so they get a warning at most.
        if culprits.iter().any(|(_, health)| *health == Health::Error) {
            for health in &mut self.node_health {
                *health = Health::Warning.min(*health);
            }
        }
        for (index, health) in culprits {
            self.node_health[index] = self.node_health[index].max(health);
        }
    }

    fn mark_links_with_findings(&mut self, diagnosis: &Diagnosis, indexes: &BTreeMap<&str, usize>) {
        for finding in diagnosis.all_findings() {
            if let Subject::Link { from, to } = &finding.subject
                && let Some(&from) = indexes.get(from.as_str())
                && let Some(&to) = indexes.get(to.as_str())
            {
                self.worsen_link(from, to, Health::new(finding.severity));
            }
        }
    }

    /// Turns the errors in the picture into warnings if the report has no error, so that the two agree.
    fn limit_to_verdict(&mut self, diagnosis: &Diagnosis) {
        if diagnosis
            .all_findings()
            .any(|finding| finding.severity == Severity::Error)
        {
            return;
        }
        for health in self.node_health.iter_mut().chain(self.links.values_mut()) {
            *health = Health::Warning.min(*health);
        }
    }

    fn worsen_link(&mut self, from: usize, to: usize, health: Health) {
        let current = self
            .links
            .entry(link_key(from, to))
            .or_insert(Health::Unknown);
        *current = health.max(*current);
    }

    /// Whether a link has a warning or an error, or a node has an error.
    pub(super) fn shows_trouble(&self) -> bool {
        self.links.values().any(|health| *health > Health::Healthy)
            || self.node_health.contains(&Health::Error)
    }

    /// The unhealthy nodes, each with how many of the paths to and from it are broken.
    pub(super) fn unhealthy(&self) -> impl Iterator<Item = (&'a MapNode, String)> {
        let mut link_counts = vec![(0_usize, 0_usize); self.node_health.len()];
        for ((from, to), health) in &self.links {
            for end in [from, to] {
                if let Some((broken, total)) = link_counts.get_mut(*end) {
                    *broken += usize::from(*health == Health::Error);
                    *total += 1;
                }
            }
        }

        let mut unhealthy = Vec::new();
        for (index, node) in self.map.spots.iter().enumerate() {
            if self.node_health[index] > Health::Healthy {
                let note = match link_counts[index] {
                    (0, _) => String::new(),
                    (broken, total) => format!(" ({broken} of {total} paths broken)"),
                };
                unhealthy.push((node, note));
            }
        }
        unhealthy.into_iter()
    }
}

/// Says what is broken between two nodes: the host is silent, its engine is down, or a layer is blocked.
fn describe_breakage(link: &Link) -> Option<String> {
    let state = |layer: Layer| {
        link.paths
            .iter()
            .find(|path| path.layer == layer)
            .map(|path| path.state)
    };
    let broken = |layer: &Layer| state(*layer) == Some(State::Refuted);
    let refused = link.paths.iter().any(|path| path.refused);

    if broken(&Layer::GossipTcp) && broken(&Layer::Icmp) {
        return Some("no answer".to_owned());
    }
    // The host answers a ping but refuses a connection, so nothing listens on a port of the engine.
    if refused && state(Layer::Icmp) == Some(State::Proven) {
        return Some("engine down".to_owned());
    }

    let layers_by_priority = [
        Layer::Manager,
        Layer::GossipTcp,
        Layer::GossipUdp,
        Layer::Vxlan,
        Layer::Mtu,
        Layer::Esp,
        Layer::Clock,
        Layer::Icmp,
    ];
    layers_by_priority
        .iter()
        .find(|layer| broken(layer))
        .map(|layer| format!("{layer} ✗"))
}

/// Both directions of a link share one key.
fn link_key(from: usize, to: usize) -> (usize, usize) {
    (from.min(to), from.max(to))
}

fn health_in_node_list(node: &MapNode) -> Health {
    match (node.state.as_deref(), node.availability.as_deref()) {
        (Some("down" | "disconnected"), _) => Health::Error,
        // The availability is only set if the node is not active.
        (Some("ready"), Some(_)) => Health::Warning,
        (Some("ready"), None) => Health::Healthy,
        // Without the managers' list there is no state, but a node that could be examined is up.
        (None, _) if node.looked_at => Health::Healthy,
        _ => Health::Unknown,
    }
}

fn link_health(link: &Link) -> Health {
    match link.state() {
        State::Refuted => Health::Error,
        State::Proven => Health::Healthy,
        State::Unknown | State::None => Health::Unknown,
    }
}
