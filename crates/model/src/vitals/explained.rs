//! Matches findings with the failing vitals that they account for.
//!
//! A [`Vital`] is something that users rely on and that was measured, such as a published port. A finding explains a vital if it is
//! about the same place, and breaks a condition that the vital needs. [`Layer`] orders the conditions from the host upwards.

use super::{Component, Connection, Health, InferredFailure, Vital, Vitals};
use crate::conditions::Layer;
use crate::{Condition, Finding, Flow, Severity, Subject};
use std::collections::BTreeMap;
use swarm_facts::Gap;
use swarm_facts::host::Protocol;

/// The conditions that a service needs to run its tasks.
const TASK_CONDITIONS: &[Condition] = {
    use Condition::*;
    &[
        Scheduled, Image, Started, Healthy, Running, Update, Replicas,
    ]
};

/// The conditions that a running task needs to accept connections at a published port.
const LISTENER_CONDITIONS: &[Condition] = {
    use Condition::*;
    &[
        Settings, Bind, Advertise, Listening, Published, Entrance, Mesh,
    ]
};

/// The conditions that a connection needs on a node, before it gets to a task.
const NODE_PATH_CONDITIONS: &[Condition] = {
    use Condition::*;
    &[
        Ipvs,
        Chains,
        Forwarding,
        Bridge,
        DataPort,
        Ingress,
        IngressSandbox,
        MeshRules,
        Balancer,
        Backends,
        MeshBalancer,
        Overlay,
        ForwardRules,
        Entrance,
    ]
};

impl Vital {
    /// Whether a finding says that this vital fails, or why.
    pub fn is_explained_by(&self, finding: &Finding) -> bool {
        let subject = self.component.subject();
        let is_at_or_below =
            |limit: Layer| finding.links.layer().is_some_and(|layer| layer <= limit);

        match &self.component {
            Component::Node(_) => is_at_or_below(Layer::Control) && finding.affected_by(&subject),
            Component::Control => finding.shows(Condition::Quorum) || is_at_or_below(Layer::Engine),
            Component::Link { .. } => {
                is_at_or_below(Layer::Data)
                    && finding
                        .affected_subjects()
                        .any(|place| place.overlaps(&subject))
            }
            Component::Service(_) => {
                finding.subject == subject && finding.breaks_any(TASK_CONDITIONS)
            }
            Component::Port { port, .. } => self.is_port_explained_by(finding, *port),
            Component::Route(connection) | Component::Dependency(connection) => {
                finding.explains_connection(connection)
            }
            Component::Site(site) => finding.urls.contains(&site.digest),
            Component::Member { .. } => {
                finding.affected_subjects().any(|place| *place == subject)
                    && finding.links.layer() >= Some(Layer::Task)
            }
        }
    }

    fn is_failed_probe_of(&self, finding: &Finding) -> bool {
        matches!(&self.component, Component::Route(connection) | Component::Dependency(connection)
            if self.has_failed_hop() && finding.names_connection(connection))
    }

    fn is_port_explained_by(&self, finding: &Finding, port: Flow) -> bool {
        if self.is_bypassed_by(finding) {
            return true;
        }
        if !finding.may_affect_port(port) {
            return false;
        }

        let workload = self.component.subject();
        let is_about_workload = finding.subject == workload
            || (finding.leads_to.contains(&workload) && finding.shows(Condition::Published));
        if is_about_workload && finding.breaks_any(TASK_CONDITIONS) {
            return true;
        }

        let gives_reason = !finding.links.explains.is_empty()
            && finding.affected_subjects().any(|place| *place == workload);
        if (is_about_workload || gives_reason) && finding.breaks_any(LISTENER_CONDITIONS) {
            return true;
        }

        // Otherwise the finding has to be about a node on which the port is closed.
        finding.breaks_any(NODE_PATH_CONDITIONS)
            && self.failed_hops().any(|hop| {
                hop.condition == Condition::Entrance && finding.affected_by(&hop.subject)
            })
    }

    /// Whether a finding shows that the probes of this port did not get into the routing mesh.
    fn is_bypassed_by(&self, finding: &Finding) -> bool {
        let Component::Port { port: own_port, .. } = &self.component else {
            return false;
        };
        self.is_in_mesh
            && finding.outages.iter().any(|outage| match outage {
                InferredFailure::MeshBypassed { port, .. } => port == own_port,
                _ => false,
            })
    }
}

impl Finding {
    pub fn breaks_any(&self, conditions: &[Condition]) -> bool {
        self.broken()
            .any(|condition| conditions.contains(&condition))
    }

    pub(super) fn names_connection(&self, connection: &Connection) -> bool {
        self.connections
            .iter()
            .any(|(client, target)| *client == connection.client && *target == connection.target)
    }

    fn explains_connection(&self, connection: &Connection) -> bool {
        // A finding that lists connections explains only those. One that lists none may explain all connections to the server.
        let cuts_off_server =
            self.connections.is_empty() && self.cuts_off(&Subject::workload(&connection.server));
        let breaks_client_lookups = self.links.explains.contains(&Condition::Name)
            && self.subject == Subject::workload(&connection.client);
        self.names_connection(connection) || cuts_off_server || breaks_client_lookups
    }

    /// Whether the finding may affect this published port. A finding about UDP or ESP may affect any port, because the
    /// routing mesh forwards connections in overlay packets.
    fn may_affect_port(&self, port: Flow) -> bool {
        self.flows.is_empty()
            || self
                .flows
                .iter()
                .any(|flow| *flow == port || flow.protocol != Protocol::Tcp)
    }
}

/// An index of findings, each with its position. There may be thousands of them, and as many vitals.
struct FindingIndex<'f> {
    by_subject: BTreeMap<Subject, Vec<(usize, &'f Finding)>>,
    /// The findings that may also explain the vitals of other subjects.
    wide_reaching: Vec<(usize, &'f Finding)>,
}

impl<'f> FindingIndex<'f> {
    fn new(findings: impl Iterator<Item = (usize, &'f Finding)>) -> Self {
        let mut index = Self {
            by_subject: BTreeMap::new(),
            wide_reaching: Vec::new(),
        };
        for (position, finding) in findings {
            let clients = finding
                .connections
                .iter()
                .map(|(client, _)| Subject::workload(client));
            let places = finding
                .affected_subjects()
                .chain(&finding.leads_to)
                .cloned();
            for place in places.chain(clients) {
                index
                    .by_subject
                    .entry(place)
                    .or_default()
                    .push((position, finding));
            }
            // A finding about a node or a network can affect any workload, and one with URLs is matched by those.
            if !matches!(finding.subject, Subject::Service(_)) || !finding.urls.is_empty() {
                index.wide_reaching.push((position, finding));
            }
        }
        index
    }

    fn explaining<'v>(
        &'v self,
        vital: &'v Vital,
    ) -> impl Iterator<Item = (usize, &'f Finding)> + 'v {
        let server = match &vital.component {
            Component::Route(connection) | Component::Dependency(connection) => {
                Some(Subject::workload(&connection.server))
            }
            _ => None,
        };
        let subjects = server.into_iter().chain([vital.component.subject()]);
        let about_subjects = subjects
            .filter_map(|subject| self.by_subject.get(&subject))
            .flatten();
        // Only a finding about the service itself can explain the vital of a service.
        let wide_reaching = if matches!(vital.component, Component::Service(_)) {
            &[][..]
        } else {
            &self.wide_reaching
        };
        about_subjects
            .chain(wide_reaching)
            .copied()
            .filter(|(_, finding)| vital.is_explained_by(finding))
    }
}

impl Vitals {
    /// For each broken vital, the positions of the warnings and errors that explain it. A finding that only reports a broken
    /// vital, without a reason, does not count.
    pub fn explanations(&self, findings: &[&Finding]) -> BTreeMap<&Component, Vec<usize>> {
        let mut broken = self
            .iter()
            .filter(|vital| vital.health == Health::Broken)
            .peekable();
        if broken.peek().is_none() {
            return BTreeMap::new();
        }

        let numbered = findings.iter().copied().enumerate();
        let reasons = FindingIndex::new(numbered.filter(|(_, finding)| {
            finding.restates.is_none() && finding.severity > Severity::Info
        }));
        let mut explanations = BTreeMap::new();
        for vital in broken {
            let positions = reasons.explaining(vital).map(|(position, _)| position);
            explanations.insert(&vital.component, positions.collect());
        }
        explanations
    }

    /// Stops waiting for the vitals that an ignored finding is about, and returns the gaps that they had.
    pub fn accept_doubts(&mut self, ignored: &Finding) -> Vec<Gap> {
        let mut gaps = Vec::new();
        for vital in &mut self.all {
            if vital.is_open
                && vital.health == Health::NotTried
                && ignored.doubts.contains(&vital.component)
            {
                vital.is_open = false;
                gaps.push(vital.as_gap());
            }
        }
        gaps
    }

    /// Whether the probe of a connection has failed that this finding is about.
    pub fn has_failed_probe_of(&self, finding: &Finding) -> bool {
        !finding.connections.is_empty()
            && self.iter().any(|vital| vital.is_failed_probe_of(finding))
    }

    /// Marks each connection of this finding as broken if its probe has failed.
    pub fn confirm_connections_of(&mut self, finding: &Finding) {
        for vital in &mut self.all {
            if vital.is_failed_probe_of(finding) {
                vital.health = Health::Broken;
            }
        }
    }

    /// Decides the vitals that the facts alone left open, using the findings that the user does not ignore.
    /// `has_postponed` says that some findings were held back because of a recent restart.
    pub fn settle(&mut self, findings: &[&Finding], has_postponed: bool) {
        let errors = FindingIndex::new(
            findings
                .iter()
                .copied()
                .enumerate()
                .filter(|(_, finding)| finding.severity == Severity::Error),
        );

        for vital in &mut self.all {
            let is_in_doubt = matches!(vital.health, Health::Starting | Health::Broken)
                || vital.has_failed_hop()
                || errors
                    .wide_reaching
                    .iter()
                    .any(|(_, error)| vital.is_bypassed_by(error));
            // A service is always in doubt, because a task that keeps crashing is listed as running between two exits.
            if !is_in_doubt && !matches!(vital.component, Component::Service(_)) {
                continue;
            }

            let error_summary = errors
                .explaining(vital)
                .next()
                .map(|(_, finding)| finding.draft());
            match (vital.health, error_summary) {
                // No error is left for a broken vital, so its finding was either postponed after a restart, or ignored.
                (Health::Broken, None) if has_postponed => vital.health = Health::Starting,
                (Health::Broken, None) => vital.is_excused = true,
                (Health::Broken, Some(_)) | (_, None) => {}
                // An error shows that the failure matters, and that waiting will not help.
                (health, Some(summary)) => {
                    vital.health = Health::Broken;
                    if health != Health::NotTried {
                        vital.evidence = summary;
                    }
                }
            }
        }
    }
}
