//! How a fault spreads: which finding follows from which, through the needs of their conditions.

use super::dependencies::Dependencies;
use super::{Basis, Condition, Model, State, edges};
use crate::{CheckContext, Finding, Flow, Meta, Severity, Str, Subject};
use std::cell::OnceCell;
use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet, VecDeque};
use swarm_facts::host::Protocol;
use swarm_facts::swarm::GOSSIP_PORT;
use swarm_facts::{NodeName, Timestamp};

/// Findings, each with its position.
type Listed<'a> = Vec<(usize, &'a Finding)>;

/// The findings of one run, by the conditions that they say are broken.
pub(super) struct Spread<'a> {
    found: &'a [Finding],
    /// Grouped by check: its findings do not explain each other, and there may be thousands.
    broken: BTreeMap<Condition, BTreeMap<&'a str, Listed<'a>>>,
    by_check: BTreeMap<&'a str, Listed<'a>>,
    /// What a probe has shown to work.
    working: BTreeSet<(&'a Subject, Condition)>,
    /// Worked out on first use, because only a failed request needs it.
    dependencies: OnceCell<Dependencies<'a>>,
    ctx: &'a CheckContext<'a>,
    now: Timestamp,
    has_several_hosts: bool,
}

impl<'a> Spread<'a> {
    pub(super) fn new(model: Model<'a>) -> Self {
        let (found, snapshot) = (model.found, model.ctx.snapshot);
        let mut spread = Self {
            found,
            broken: BTreeMap::new(),
            by_check: BTreeMap::new(),
            working: working(model),
            dependencies: OnceCell::new(),
            ctx: model.ctx,
            now: snapshot.taken,
            has_several_hosts: snapshot.hosts.len() > 1,
        };
        for (at, finding) in found.iter().enumerate() {
            spread
                .by_check
                .entry(finding.check.as_ref())
                .or_default()
                .push((at, finding));
            for condition in finding.broken() {
                let checks = spread.broken.entry(condition).or_default();
                checks
                    .entry(finding.check.as_ref())
                    .or_default()
                    .push((at, finding));
            }
        }
        spread
    }

    /// The positions of the findings from which this one may follow, the best first: one about the same subject, then the
    /// nearest condition, then an error of the service that it needs. A request looks at that service first.
    pub(super) fn causes(&self, effect: &Finding) -> Vec<usize> {
        let mut causes = Vec::new();
        let works = |need| self.working.contains(&(&effect.subject, need));
        for (condition, distance) in
            below(&effect.check, effect.role.shows, &effect.rests_on, &works)
        {
            let checks = self.broken.get(&condition).into_iter().flatten();
            let others = checks.filter(|(check, _)| **check != effect.check);
            for &(at, cause) in others.flat_map(|(_, findings)| findings) {
                // Two findings that only show the same condition do not explain each other.
                let is_reason = distance > 0 || cause.role.explains.contains(&condition);
                let is_effect = cause
                    .role
                    .shows
                    .iter()
                    .any(|shown| effect.role.explains.contains(shown));
                let is_near =
                    distance <= self.range(cause, effect) && cause.meets(effect, condition);
                if is_reason && !is_effect && is_near {
                    let elsewhere = !cause.subject.overlaps(&effect.subject);
                    causes.push((elsewhere, distance, Reverse(cause.severity), at));
                }
            }
        }
        causes.sort();
        let by_condition = causes.into_iter().map(|(.., at)| at);
        let of_needed = effect
            .needs
            .as_ref()
            .and_then(|needed| self.error_of(needed, effect));
        if effect.shows(Condition::Request) {
            let of_route = effect
                .leads_to
                .iter()
                .filter_map(|backend| self.error_of(backend, effect));
            return of_needed
                .into_iter()
                .chain(of_route)
                .chain(by_condition)
                .chain(self.error_behind(effect))
                .collect();
        }
        by_condition
            .chain(of_needed)
            .chain(self.own_request(effect))
            .collect()
    }

    /// The error of a workload that a finding needs.
    fn error_of(&self, needed: &Subject, effect: &Finding) -> Option<usize> {
        let is_on_route = [Condition::Request, Condition::Loaded, Condition::Entrance]
            .into_iter()
            .any(|own| effect.shows(own));
        let fits = |cause: &Finding| {
            if is_on_route {
                cause.check != effect.check && cause.cuts_off(needed)
            } else {
                cause.stops(needed)
            }
        };
        let errors = self
            .found
            .iter()
            .enumerate()
            .filter(|(_, cause)| fits(cause));
        // One that needs nothing further comes first: services may need each other in a ring.
        errors
            .min_by_key(|(_, cause)| (Reverse(cause.severity), cause.needs.is_some()))
            .map(|(at, _)| at)
    }

    /// The error of a server on which an application depends that fails a request.
    fn error_behind(&self, effect: &Finding) -> Option<usize> {
        if !effect.shows(Condition::Response) {
            return None;
        }
        let Some(Subject::Service(application)) = &effect.needs else {
            return None;
        };
        let servers = self
            .dependencies
            .get_or_init(|| Dependencies::new(self.ctx))
            .behind(application);
        servers
            .into_iter()
            .find_map(|server| self.error_of(&Subject::Service(server.to_owned()), effect))
    }

    /// The doctor's own request, where an access log shows others to fail at the same workload. It was followed further.
    fn own_request(&self, effect: &Finding) -> Option<usize> {
        if !effect.shows(Condition::Serving) {
            return None;
        }
        let mut requests = self.broken.get(&Condition::Request)?.values().flatten();
        let same = requests.find(|(_, request)| {
            request.severity >= effect.severity && request.subject == effect.subject
        });
        same.map(|(at, _)| *at)
    }

    /// The cause among the findings of the checks that a rule of a user names.
    pub(super) fn named(&self, effect: &Finding, checks: &[Str]) -> Option<usize> {
        let mut of_checks = checks
            .iter()
            .filter_map(|check| self.by_check.get(check.as_ref()))
            .flatten();
        of_checks
            .find(|(_, cause)| cause.reaches(effect))
            .map(|(at, _)| *at)
    }

    /// The same broken paths as another node reports them: the finding about most paths, and of these the first.
    pub(super) fn other_end(&self, finding: &Finding) -> Option<usize> {
        let (node, peers) = finding
            .ends()
            .filter(|(_, peers)| self.has_several_hosts && !peers.is_empty())?;
        let mut reports = Vec::new();
        for (at, other) in self.by_check.get(&*finding.check)? {
            if let Some((reporter, its_peers)) = other.ends()
                && other.has_any(&finding.flows)
            {
                reports.push((*at, reporter, its_peers));
            }
        }
        // A node that names no peers is cut off from all of them.
        let cut_off: BTreeSet<_> = reports
            .iter()
            .filter(|(.., its_peers)| its_peers.is_empty())
            .map(|(_, reporter, _)| *reporter)
            .collect();
        let are_peers_cut_off = peers.iter().all(|peer| cut_off.contains(peer));
        let rank = |reporter, its_peers: &[NodeName]| {
            (!its_peers.is_empty(), its_peers.len() == 1, reporter)
        };

        let (mut best, mut best_rank) = (None, rank(node, peers));
        for (at, reporter, its_peers) in reports {
            if rank(reporter, its_peers) >= best_rank {
                continue;
            }
            let has_same_paths = match peers {
                // A wider report of this very node.
                [peer] if reporter == node => its_peers.is_empty() || its_peers.contains(peer),
                // Each peer has lost all nodes, so the fault is on their side.
                _ if its_peers.is_empty() => are_peers_cut_off && peers.contains(reporter),
                // A node on the same side of a partition, or on the other side.
                _ => its_peers == peers || peers.contains(reporter) && its_peers.contains(node),
            };
            if has_same_paths {
                (best, best_rank) = (Some(at), rank(reporter, its_peers));
            }
        }
        best
    }

    /// Over how many needs a finding explains another. What is only at risk, or was broken some time ago, does not spread.
    fn range(&self, cause: &Finding, effect: &Finding) -> usize {
        match cause.severity {
            Severity::Error if !cause.is_past(self.now) || effect.is_past(self.now) => usize::MAX,
            Severity::Info => 0,
            _ => 1,
        }
    }
}

/// The conditions that all probes of a subject show to hold.
fn working(model: Model<'_>) -> BTreeSet<(&Subject, Condition)> {
    let mut worst = BTreeMap::new();
    for seen in model
        .observed
        .iter()
        .filter(|seen| seen.basis == Basis::Probe)
    {
        let state = worst
            .entry((&seen.subject, seen.condition))
            .or_insert(seen.state);
        *state = seen.state.max(*state);
    }
    worst
        .into_iter()
        .filter(|(_, state)| *state == State::Holds)
        .map(|(key, _)| key)
        .collect()
}

/// The conditions whose failure may lead to a finding of a check, each with the number of needs between them. A need that
/// `works` clears all that is below it.
fn below(
    check: &str,
    shown: &[Condition],
    rests_on: &[Condition],
    works: &dyn Fn(Condition) -> bool,
) -> BTreeMap<Condition, usize> {
    let mut distances = BTreeMap::new();
    let rests_on = edges::of(check).chain(rests_on.iter().copied());
    let mut next: VecDeque<_> = shown
        .iter()
        .map(|it| (*it, 0))
        .chain(rests_on.map(|it| (it, 1)))
        .collect();
    while let Some((condition, distance)) = next.pop_front() {
        if distances.contains_key(&condition) {
            continue;
        }
        distances.insert(condition, distance);
        if distance == 0 || !condition.may_survive() && !works(condition) {
            next.extend(condition.needs().iter().map(|need| (*need, distance + 1)));
        }
    }
    distances
}

impl Condition {
    /// Whether it breaks when the other one does. This is the rule by which a finding follows from another.
    pub fn fails_with(self, other: Self) -> bool {
        below("", &[self], &[], &|_| false).contains_key(&other)
    }
}

/// The checks from whose findings those of this check may follow directly.
pub fn possible_causes(check: &Meta, all: impl Iterator<Item = &'static Meta>) -> Vec<&str> {
    let below = below(&check.id, check.role.shows, check.role.may_rest_on, &|_| {
        false
    });
    let is_cause = |other: &&Meta| {
        let shown = other
            .role
            .shows
            .iter()
            .any(|it| below.get(it).is_some_and(|distance| *distance > 0));
        other.id != check.id
            && (shown || other.role.explains.iter().any(|it| below.contains_key(it)))
    };
    let named = check.caused_by.iter().map(AsRef::as_ref);
    named
        .chain(all.filter(is_cause).map(|other| other.id.as_ref()))
        .collect()
}

/// The condition that a flow between nodes belongs to.
pub fn port_of(flow: Flow) -> Condition {
    match (flow.protocol, flow.port) {
        (_, GOSSIP_PORT) => Condition::GossipPort,
        (Protocol::Tcp, _) => Condition::ManagerPort,
        (Protocol::Esp, _) => Condition::Encryption,
        _ => Condition::DataPort,
    }
}

impl Finding {
    /// The conditions that it says are broken.
    pub fn broken(&self) -> impl Iterator<Item = Condition> {
        self.role
            .broken()
            .filter(|condition| self.breaks(*condition))
    }

    /// Whether it breaks this condition of its check. A finding about some flows leaves the other ports open.
    pub fn breaks(&self, condition: Condition) -> bool {
        use Condition::{DataPort, Encryption, GossipPort, ManagerPort};
        !matches!(condition, ManagerPort | GossipPort | DataPort | Encryption)
            || self.flows.is_empty()
            || self.flows.iter().any(|flow| port_of(*flow) == condition)
    }

    /// Whether it is an error of this service, or the reason for one.
    fn stops(&self, service: &Subject) -> bool {
        let is_reason = !self.role.explains.is_empty() && self.places().any(|it| it == service);
        let is_symptom = self.shows(Condition::Serving) || self.shows(Condition::Request);
        self.severity == Severity::Error && !is_symptom && (self.subject == *service || is_reason)
    }

    /// Whether it shows this condition to be broken.
    pub fn shows(&self, condition: Condition) -> bool {
        self.role.shows.contains(&condition)
    }

    /// Whether it keeps requests from a workload. A fault of one route leaves the proxy and its other routes alone.
    pub fn cuts_off(&self, workload: &Subject) -> bool {
        if self.shows(Condition::Request) {
            return false;
        }
        if self.leads_to.is_empty() {
            return self.stops(workload)
                || self.shows(Condition::Loaded) && self.subject == *workload;
        }
        self.leads_to.contains(workload)
            && (self.severity == Severity::Error || self.shows(Condition::Loaded))
    }

    /// The node at which the paths begin that it shows broken, and those at which they end; none for all.
    pub fn ends(&self) -> Option<(&NodeName, &[NodeName])> {
        match &self.subject {
            // Each node has its own reason, such as a firewall rule, whatever the paths are.
            Subject::Node(node) => Some((
                node,
                if self.role.shows.is_empty() {
                    &[]
                } else {
                    &self.peers
                },
            )),
            Subject::Link { from, to } => Some((from, std::slice::from_ref(to))),
            _ => None,
        }
    }

    /// Whether it is about one of these flows. None stands for all.
    fn has_any(&self, flows: &[Flow]) -> bool {
        self.flows.is_empty()
            || flows.is_empty()
            || flows.iter().any(|flow| self.flows.contains(flow))
    }

    /// Whether both are about a common node, network or service, and a path of the other one is among its own.
    fn reaches(&self, other: &Self) -> bool {
        let is_own = |one, another| {
            self.subject == Subject::Node(NodeName::clone(one)) && self.peers.contains(another)
        };
        let is_other_path = matches!(&other.subject, Subject::Link { from, to } if !is_own(from, to) && !is_own(to, from));
        (self.peers.is_empty() || !is_other_path)
            && self
                .places()
                .any(|it| other.places().any(|its| it.overlaps(its)))
    }

    /// Whether both are about the same nodes, network or service, and the same flow.
    fn meets(&self, effect: &Self, condition: Condition) -> bool {
        let flows_of = |port| {
            Vec::from_iter(
                effect
                    .flows
                    .iter()
                    .copied()
                    .filter(|flow| port_of(*flow) == port),
            )
        };
        // Without its datagrams gossip goes on over TCP, so the nodes keep each other's forwarding entries.
        let goes_on =
            condition == Condition::GossipPort && !self.has_any(&[Flow::tcp(GOSSIP_PORT)]);
        if !self.has_any(&flows_of(condition))
            || goes_on && !flows_of(Condition::DataPort).is_empty()
        {
            return false;
        }
        if matches!(condition, Condition::ForwardRules | Condition::Entrance)
            && effect.shows(Condition::Entrance)
            && !self.has_any(&effect.flows)
        {
            return false;
        }
        let on = |node: &NodeName| effect.on_nodes.contains(node);
        // A service is affected by the nodes that it runs on, and by the path between them.
        let hosts_it = match &self.subject {
            Subject::Node(node) => on(node),
            Subject::Link { from, to } => {
                on(from) && on(to) || effect.on_nodes.len() == 1 && (on(from) || on(to))
            }
            _ => matches!(&effect.subject, Subject::Node(node) if self.on_nodes.contains(node)),
        };
        hosts_it || self.reaches(effect)
    }
}
