//! Which findings account for a vital that does not hold.

use super::{Health, Outage, Part, Vital, Vitals};
use crate::conditions::Layer;
use crate::{Condition, Finding, Flow, Severity, Subject};
use std::collections::BTreeMap;
use swarm_facts::Gap;
use swarm_facts::host::Protocol;

/// What keeps a service from running its tasks.
const OF_TASKS: &[Condition] = {
    use Condition::*;
    &[
        Scheduled, Image, Started, Healthy, Running, Update, Replicas,
    ]
};

/// What keeps a running task from accepting connections at a published port.
const OF_LISTENER: &[Condition] = {
    use Condition::*;
    &[
        Settings, Bind, Advertise, Listening, Published, Entrance, Mesh,
    ]
};

/// What a connection passes on a node before it gets to a task.
const ON_THE_WAY: &[Condition] = {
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
        Overlay,
        ForwardRules,
        Entrance,
    ]
};

impl Vital {
    /// Whether a finding says that this vital fails, or why.
    pub fn is_explained_by(&self, finding: &Finding) -> bool {
        let subject = self.part.subject();
        let is_below = |layer: Layer| finding.role.layer().is_some_and(|own| own <= layer);
        let is_its_reason =
            !finding.role.explains.is_empty() && finding.places().any(|place| *place == subject);
        match &self.part {
            Part::Node(_) => is_below(Layer::Control) && finding.affected_by(&subject),
            Part::Control => finding.shows(Condition::Quorum) || is_below(Layer::Engine),
            Part::Link { .. } => {
                is_below(Layer::Data) && finding.places().any(|place| place.overlaps(&subject))
            }
            Part::Service(_) => finding.subject == subject && finding.breaks_any(OF_TASKS),
            Part::Port { port, .. } => {
                let is_of_workload = finding.subject == subject
                    || finding.leads_to.contains(&subject) && finding.shows(Condition::Published);
                let mut closed = self
                    .failed_hops()
                    .filter(|hop| hop.condition == Condition::Entrance);
                self.is_bypassed_by(finding)
                    || finding.concerns(*port)
                        && (is_of_workload
                            && (finding.breaks_any(OF_TASKS) || finding.breaks_any(OF_LISTENER))
                            || is_its_reason && finding.breaks_any(OF_LISTENER)
                            || finding.breaks_any(ON_THE_WAY)
                                && closed.any(|hop| finding.affected_by(&hop.subject)))
            }
            Part::Route(to) | Part::Dependency(to) => {
                let is_own = |(client, target): &(String, String)| {
                    (client, target) == (&to.client, &to.target)
                };
                finding.connections.iter().any(is_own)
                    || finding.connections.is_empty()
                        && finding.cuts_off(&Subject::workload(&to.server))
                    || finding.subject == subject
                        && finding.role.explains.contains(&Condition::Name)
            }
            Part::Site(site) => finding.urls.contains(&site.digest),
            Part::Member { .. } => {
                finding.places().any(|place| *place == subject)
                    && finding.role.layer() >= Some(Layer::Task)
            }
        }
    }

    /// Whether a finding shows that the probes of this port did not get into the routing mesh.
    fn is_bypassed_by(&self, finding: &Finding) -> bool {
        let Part::Port { port: own, .. } = &self.part else {
            return false;
        };
        let is_of_port =
            |outage: &Outage| matches!(outage, Outage::MeshBypassed { port, .. } if port == own);
        self.is_in_mesh && finding.outages.iter().any(is_of_port)
    }
}

impl Finding {
    pub fn breaks_any(&self, conditions: &[Condition]) -> bool {
        self.broken()
            .any(|condition| conditions.contains(&condition))
    }

    /// Whether it may be about connections to this published port. Those of the mesh also travel in overlay packets.
    fn concerns(&self, port: Flow) -> bool {
        self.flows.is_empty()
            || self
                .flows
                .iter()
                .any(|flow| *flow == port || flow.protocol != Protocol::Tcp)
    }
}

/// Findings by what they are about. There may be thousands of them, and as many vitals.
struct BySubject<'f> {
    of_workloads: BTreeMap<Subject, Vec<(usize, &'f Finding)>>,
    others: Vec<(usize, &'f Finding)>,
}

impl<'f> BySubject<'f> {
    fn new(findings: impl Iterator<Item = (usize, &'f Finding)>) -> Self {
        let mut all = Self {
            of_workloads: BTreeMap::new(),
            others: Vec::new(),
        };
        for (at, finding) in findings {
            let clients = finding
                .connections
                .iter()
                .map(|(client, _)| Subject::workload(client));
            for place in finding
                .places()
                .chain(&finding.leads_to)
                .cloned()
                .chain(clients)
            {
                all.of_workloads
                    .entry(place)
                    .or_default()
                    .push((at, finding));
            }
            if !matches!(finding.subject, Subject::Service(_)) || !finding.urls.is_empty() {
                all.others.push((at, finding));
            }
        }
        all
    }

    fn explaining<'v>(
        &'v self,
        vital: &'v Vital,
    ) -> impl Iterator<Item = (usize, &'f Finding)> + 'v {
        let server = match &vital.part {
            Part::Route(to) | Part::Dependency(to) => Some(Subject::workload(&to.server)),
            _ => None,
        };
        let subjects = server.into_iter().chain([vital.part.subject()]);
        let about = subjects
            .filter_map(|subject| self.of_workloads.get(&subject))
            .flatten();
        let others = if matches!(vital.part, Part::Service(_)) {
            &[][..]
        } else {
            &self.others
        };
        about
            .chain(others)
            .copied()
            .filter(|(_, finding)| vital.is_explained_by(finding))
    }
}

impl Vitals {
    /// The positions of the findings that explain each broken vital, other than those that only restate one.
    pub fn explanations(&self, findings: &[&Finding]) -> BTreeMap<&Part, Vec<usize>> {
        let mut broken = self
            .iter()
            .filter(|vital| vital.health == Health::Broken)
            .peekable();
        if broken.peek().is_none() {
            return BTreeMap::new();
        }
        let reasons = findings.iter().copied().enumerate();
        let reasons = BySubject::new(reasons.filter(|(_, finding)| {
            finding.restates.is_none() && finding.severity > Severity::Info
        }));
        broken
            .map(|vital| {
                (
                    &vital.part,
                    reasons.explaining(vital).map(|(at, _)| at).collect(),
                )
            })
            .collect()
    }

    /// Stops waiting for the vitals that an ignored finding is about, and returns the gaps that they had.
    pub fn accept_doubts(&mut self, ignored: &Finding) -> Vec<Gap> {
        let doubted = self.all.iter_mut().filter(|vital| {
            vital.is_open
                && vital.health == Health::NotTried
                && ignored.doubts.contains(&vital.part)
        });
        let accept = |vital: &mut Vital| {
            vital.is_open = false;
            vital.as_gap()
        };
        doubted.map(accept).collect()
    }

    /// Marks the connections of this finding as broken where their probe has failed. Returns whether there was one.
    pub fn confirm_connections_of(&mut self, finding: &Finding) -> bool {
        let mut is_confirmed = false;
        for vital in &mut self.all {
            if let Part::Route(to) | Part::Dependency(to) = &vital.part
                && vital.failed_hops().next().is_some()
                && finding
                    .connections
                    .contains(&(to.client.clone(), to.target.clone()))
            {
                vital.health = Health::Broken;
                is_confirmed = true;
            }
        }
        is_confirmed
    }

    /// Settles what the facts alone left open, by the findings that count.
    ///
    /// An error shows that a failure matters, and that waiting will not help. A broken vital that is left without any error is
    /// postponed after a restart, or else the user has chosen to ignore it.
    pub fn settle(&mut self, findings: &[&Finding], has_postponed: bool) {
        let errors = BySubject::new(
            findings
                .iter()
                .copied()
                .enumerate()
                .filter(|(_, finding)| finding.severity == Severity::Error),
        );
        for vital in &mut self.all {
            let is_in_doubt = vital.health >= Health::Starting
                || vital.failed_hops().next().is_some()
                || errors
                    .others
                    .iter()
                    .any(|(_, error)| vital.is_bypassed_by(error));
            // Between two exits, a task that keeps crashing is listed as running.
            if !is_in_doubt && !matches!(vital.part, Part::Service(_)) {
                continue;
            }
            let error = errors
                .explaining(vital)
                .next()
                .map(|(_, finding)| finding.summary.clone());
            match (vital.health, error) {
                (Health::Broken, None) if has_postponed => vital.health = Health::Starting,
                (Health::Broken, None) => vital.is_excused = true,
                (Health::Broken, Some(_)) | (_, None) => {}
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
