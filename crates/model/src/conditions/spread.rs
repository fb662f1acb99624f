//! Works out which finding follows from which.
//!
//! A [`Condition`] is something that has to hold, such as "the gossip port is open", and it may need other conditions. A finding
//! *shows* a condition if it only sees it fail, and *explains* it if it is the reason. To find the causes of a finding:
//!
//! 1. Walk from the conditions that it shows to those that they need. The number of steps is the *distance*.
//! 2. Keep the findings that break one of these conditions, in the same place and for the same traffic.
//! 3. Add the errors of the services that it depends on.

use super::dependencies::Dependencies;
use super::{Basis, Condition, ConditionModel, State, edges};
use crate::{CheckContext, Finding, Flow, Meta, Severity, Str, Subject};
use std::cell::OnceCell;
use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet, VecDeque};
use swarm_facts::host::Protocol;
use swarm_facts::swarm::GOSSIP_PORT;
use swarm_facts::{NodeName, Timestamp};

/// Findings, each with its index in [`Spread::found`].
type IndexedFindings<'a> = Vec<(usize, &'a Finding)>;

/// A possible cause of a finding. The best one sorts first.
#[derive(PartialEq, Eq, PartialOrd, Ord)]
struct Candidate {
    has_other_subject: bool,
    distance: usize,
    severity: Reverse<Severity>,
    index: usize,
}

/// The findings of one run, by the conditions that they say are broken.
pub(super) struct Spread<'a> {
    found: &'a [Finding],
    /// Grouped by check, so that a check's own findings can be skipped at once. They never explain each other, and there may be thousands.
    broken: BTreeMap<Condition, BTreeMap<&'a str, IndexedFindings<'a>>>,
    by_check: BTreeMap<&'a str, IndexedFindings<'a>>,
    /// The conditions that probes have shown to hold.
    working: BTreeSet<(&'a Subject, Condition)>,
    /// Worked out on first use, because only a failed request needs it.
    dependencies: OnceCell<Dependencies<'a>>,
    ctx: &'a CheckContext<'a>,
    now: Timestamp,
    has_several_hosts: bool,
}

impl<'a> Spread<'a> {
    pub(super) fn new(model: ConditionModel<'a>) -> Self {
        let found = model.found;
        let snapshot = model.ctx.snapshot;
        let mut spread = Self {
            found,
            broken: BTreeMap::new(),
            by_check: BTreeMap::new(),
            working: conditions_proven_by_probes(model),
            dependencies: OnceCell::new(),
            ctx: model.ctx,
            now: snapshot.taken,
            has_several_hosts: snapshot.hosts.len() > 1,
        };

        for (index, finding) in found.iter().enumerate() {
            spread
                .by_check
                .entry(finding.check.as_ref())
                .or_default()
                .push((index, finding));
            for condition in finding.broken() {
                let checks = spread.broken.entry(condition).or_default();
                checks
                    .entry(finding.check.as_ref())
                    .or_default()
                    .push((index, finding));
            }
        }
        spread
    }

    /// The indices of the findings from which `effect` may follow, the best first.
    pub(super) fn causes(&self, effect: &Finding) -> Vec<usize> {
        let by_condition = self.causes_by_condition(effect);
        let in_needed_service = effect
            .needs
            .as_ref()
            .and_then(|needed| self.find_error_of(needed, effect));

        let mut causes = Vec::new();
        if effect.shows(Condition::Request) {
            causes.extend(self.found.iter().position(|cause| cause.diverts(effect)));
            // A request that got into the swarm is put down to the services that should answer it first.
            causes.extend(in_needed_service);
            for backend in &effect.leads_to {
                causes.extend(self.find_error_of(backend, effect));
            }
            causes.extend(by_condition);
            causes.extend(self.find_error_in_dependencies(effect));
        } else {
            causes.extend(by_condition);
            causes.extend(in_needed_service);
            causes.extend(self.find_failed_test_request(effect));
        }
        causes
    }

    /// The findings that break a condition on which `effect` depends, the best first.
    fn causes_by_condition(&self, effect: &Finding) -> Vec<usize> {
        let works = |need| self.working.contains(&(&effect.subject, need));
        let distances =
            needs_by_distance(&effect.check, effect.links.shows, &effect.rests_on, &works);

        let mut candidates = Vec::new();
        for (condition, distance) in distances {
            let checks = self.broken.get(&condition).into_iter().flatten();
            let other_checks = checks.filter(|(check, _)| **check != effect.check);
            for &(index, cause) in other_checks.flat_map(|(_, findings)| findings) {
                if self.can_explain(cause, effect, condition, distance) {
                    candidates.push(Candidate {
                        has_other_subject: !cause.subject.overlaps(&effect.subject),
                        distance,
                        severity: Reverse(cause.severity),
                        index,
                    });
                }
            }
        }

        candidates.sort();
        candidates.iter().map(|candidate| candidate.index).collect()
    }

    /// Whether `cause` can be the reason for `effect`. It breaks `condition`, which is `distance` steps from what `effect` shows.
    fn can_explain(
        &self,
        cause: &Finding,
        effect: &Finding,
        condition: Condition,
        distance: usize,
    ) -> bool {
        // Two findings that only show the same condition do not explain each other.
        let is_reason = distance > 0 || cause.links.explains.contains(&condition);
        // If `effect` is the reason for what `cause` shows, the two are the wrong way round.
        let is_reversed = cause
            .links
            .shows
            .iter()
            .any(|shown| effect.links.explains.contains(shown));

        is_reason
            && !is_reversed
            && distance <= self.max_distance(cause, effect)
            && cause.shares_flow(effect, condition)
            && (cause.shares_node(effect) || cause.shares_place(effect))
            && !self.are_about_different_services(cause, effect)
    }

    /// A worker reports the failing tasks of a service as a problem of the node. Sharing that node does not link two services.
    fn are_about_different_services(&self, cause: &Finding, effect: &Finding) -> bool {
        let Some(id) = &effect.logged_service else {
            return false;
        };
        match (&cause.logged_service, &cause.subject) {
            (Some(other), _) => other != id,
            (None, Subject::Service(name)) => {
                let is_logged = self
                    .ctx
                    .service(id)
                    .is_some_and(|service| service.name == *name);
                !is_logged && !cause.shares_place(effect)
            }
            (None, _) => false,
        }
    }

    /// Finds the most severe error of the workload `needed`, on which `effect` depends.
    fn find_error_of(&self, needed: &Subject, effect: &Finding) -> Option<usize> {
        let is_on_route = [Condition::Request, Condition::Loaded, Condition::Entrance]
            .into_iter()
            .any(|condition| effect.shows(condition));
        let errors = self.found.iter().enumerate().filter(|(_, cause)| {
            // A request also fails if its backend runs and only the route to it is broken. Findings of one check never explain
            // each other.
            if is_on_route {
                cause.check != effect.check && cause.cuts_off(needed)
            } else {
                cause.stops(needed)
            }
        });

        // A connection that nobody accepts is best explained by an error about the listener of its port.
        let is_refused = effect.shows(Condition::Request) && effect.shows(Condition::Entrance);
        let closes_port = |cause: &Finding| {
            is_refused && cause.breaks_any(&[Condition::Listening, Condition::Published])
        };
        // Services may need each other in a ring, so prefer an error that points at no further service.
        errors
            .min_by_key(|(_, cause)| {
                let best = Reverse((cause.severity, closes_port(cause)));
                (best, cause.needs.is_some())
            })
            .map(|(index, _)| index)
    }

    /// If an application fails a request, finds an error in one of the servers that it depends on.
    fn find_error_in_dependencies(&self, effect: &Finding) -> Option<usize> {
        if !effect.shows(Condition::Response) {
            return None;
        }
        let Some(Subject::Service(application)) = &effect.needs else {
            return None;
        };

        let servers = self
            .dependencies
            .get_or_init(|| Dependencies::new(self.ctx))
            .all_servers_of(application);
        servers
            .into_iter()
            .find_map(|server| self.find_error_of(&Subject::Service(server.to_owned()), effect))
    }

    /// If an access log shows failures, finds the doctor's own failed request to the same workload, which was traced further.
    fn find_failed_test_request(&self, effect: &Finding) -> Option<usize> {
        if !effect.shows(Condition::Serving) {
            return None;
        }

        let mut requests = self.broken.get(&Condition::Request)?.values().flatten();
        // A cause has to be at least as severe as its effect.
        let to_same_workload = requests.find(|(_, request)| {
            request.severity >= effect.severity && request.subject == effect.subject
        });
        to_same_workload.map(|(index, _)| *index)
    }

    /// Finds a cause among the findings of the checks that a user's rule lists in `caused_by`.
    pub(super) fn named_cause(&self, effect: &Finding, checks: &[Str]) -> Option<usize> {
        let mut of_checks = checks
            .iter()
            .filter_map(|check| self.by_check.get(check.as_ref()))
            .flatten();
        of_checks
            .find(|(_, cause)| cause.shares_place(effect))
            .map(|(index, _)| *index)
    }

    /// Finds a better report of the same broken paths, usually from the node at their other end.
    pub(super) fn other_end(&self, finding: &Finding) -> Option<usize> {
        let (node, peers) = finding.ends()?;
        // With a single examined host, no other end reports anything. A report about all peers is already the best kind.
        let is_about_all_peers = peers.is_empty();
        if !self.has_several_hosts || is_about_all_peers {
            return None;
        }

        let mut reports = Vec::new();
        for (index, other) in self.by_check.get(&*finding.check)? {
            if let Some((reporter, reported_peers)) = other.ends()
                && other.has_any_flow(&finding.flows)
            {
                reports.push((*index, reporter, reported_peers));
            }
        }

        // A report without peers is about all of them, so that node is cut off completely.
        let cut_off: BTreeSet<_> = reports
            .iter()
            .filter(|(.., reported_peers)| reported_peers.is_empty())
            .map(|(_, reporter, _)| *reporter)
            .collect();
        let are_peers_cut_off = peers.iter().all(|peer| cut_off.contains(peer));

        let mut best = None;
        let mut best_rank = rank_report(node, peers);
        for (index, reporter, reported_peers) in reports {
            let rank = rank_report(reporter, reported_peers);
            // Only a better report can take the place of the best one so far.
            if rank >= best_rank {
                continue;
            }

            let has_same_paths = match peers {
                // The same node reports this peer together with others.
                [peer] if reporter == node => {
                    reported_peers.is_empty() || reported_peers.contains(peer)
                }
                // The reporter has lost all nodes. If it is one of the peers, and all peers have, the fault is on their side.
                _ if reported_peers.is_empty() => are_peers_cut_off && peers.contains(reporter),
                // In a partition, a node on the same side reports the same peers, and one on the other side reports this node.
                _ => {
                    reported_peers == peers
                        || (peers.contains(reporter) && reported_peers.contains(node))
                }
            };
            if has_same_paths {
                best = Some(index);
                best_rank = rank;
            }
        }
        best
    }

    /// The greatest distance at which `cause` can still explain `effect`. A mere risk, or a failure in the past, does not spread far.
    fn max_distance(&self, cause: &Finding, effect: &Finding) -> usize {
        let is_older_than_effect = || cause.is_past(self.now) && !effect.is_past(self.now);
        match cause.severity {
            Severity::Error if is_older_than_effect() => 1,
            Severity::Error => usize::MAX,
            Severity::Warning => 1,
            Severity::Info => 0,
        }
    }
}

/// A report about all peers sorts first, then one about several, then one about a single peer. The node's name breaks ties.
fn rank_report<'n>(reporter: &'n NodeName, peers: &[NodeName]) -> (u8, &'n NodeName) {
    let narrowness = match peers {
        [] => 0,
        [_, _, ..] => 1,
        [_] => 2,
    };
    (narrowness, reporter)
}

/// The conditions that all probes of a subject show to hold.
fn conditions_proven_by_probes(model: ConditionModel<'_>) -> BTreeSet<(&Subject, Condition)> {
    let mut worst = BTreeMap::new();
    for observation in model
        .observed
        .iter()
        .filter(|observation| observation.basis == Basis::Probe)
    {
        let state = worst
            .entry((&observation.subject, observation.condition))
            .or_insert(observation.state);
        *state = observation.state.max(*state);
    }

    worst
        .into_iter()
        .filter(|(_, state)| *state == State::Holds)
        .map(|(key, _)| key)
        .collect()
}

/// The conditions whose failure may lead to a finding of a check, each with its distance in the graph of needs.
/// The search does not go past a condition that `works`, or that may survive a broken need.
fn needs_by_distance(
    check: &str,
    shown: &[Condition],
    rests_on: &[Condition],
    works: &dyn Fn(Condition) -> bool,
) -> BTreeMap<Condition, usize> {
    let mut distances = BTreeMap::new();
    let extra_needs = edges::extra_causes_of(check).chain(rests_on.iter().copied());
    let mut unvisited: VecDeque<_> = shown
        .iter()
        .map(|condition| (*condition, 0))
        .chain(extra_needs.map(|condition| (condition, 1)))
        .collect();

    while let Some((condition, distance)) = unvisited.pop_front() {
        if distances.contains_key(&condition) {
            continue;
        }
        distances.insert(condition, distance);
        // A condition at distance 0 is seen to be broken, so it has not survived, and the search always goes on to its needs.
        let passes_failures_on = distance == 0 || (!condition.may_survive() && !works(condition));
        if passes_failures_on {
            unvisited.extend(condition.needs().iter().map(|need| (*need, distance + 1)));
        }
    }
    distances
}

impl Condition {
    /// Whether this condition breaks when `other` does. Findings follow from each other by the same rule.
    pub fn fails_with(self, other: Self) -> bool {
        // No check has an empty id, so no check's extra causes are added. No condition is assumed to work.
        needs_by_distance("", &[self], &[], &|_| false).contains_key(&other)
    }
}

/// The checks from whose findings those of this check may follow directly.
pub fn possible_causes(check: &Meta, all: impl Iterator<Item = &'static Meta>) -> Vec<&str> {
    let nothing_works = |_: Condition| false;
    let distances = needs_by_distance(
        &check.id,
        check.links.shows,
        check.links.may_rest_on,
        &nothing_works,
    );

    let mut causes: Vec<&str> = check.caused_by.iter().map(AsRef::as_ref).collect();
    for other in all.filter(|other| other.id != check.id) {
        // A check that only shows the same condition (distance 0) is no cause. One that explains that condition is.
        let shows_need = other
            .links
            .shows
            .iter()
            .filter_map(|shown| distances.get(shown))
            .any(|distance| *distance > 0);
        let explains_need = other
            .links
            .explains
            .iter()
            .any(|explained| distances.contains_key(explained));
        if shows_need || explains_need {
            causes.push(other.id.as_ref());
        }
    }
    causes
}

/// The condition that a flow between nodes belongs to.
pub fn condition_of_flow(flow: Flow) -> Condition {
    // The ports of the managers and of the data path can be changed, so these two are recognised by their protocol.
    match (flow.protocol, flow.port) {
        (_, GOSSIP_PORT) => Condition::GossipPort,
        (Protocol::Tcp, _) => Condition::ManagerPort,
        (Protocol::Esp, _) => Condition::Encryption,
        _ => Condition::DataPort,
    }
}

impl Finding {
    /// The conditions that this finding reports as broken.
    pub fn broken(&self) -> impl Iterator<Item = Condition> {
        self.links
            .broken()
            .filter(|condition| self.breaks(*condition))
    }

    /// Whether the finding breaks this condition of its check. A finding about specific flows breaks only their ports.
    pub fn breaks(&self, condition: Condition) -> bool {
        use Condition::{DataPort, Encryption, GossipPort, ManagerPort};
        let is_about_port = matches!(condition, ManagerPort | GossipPort | DataPort | Encryption);
        if !is_about_port {
            return true;
        }

        self.flows.is_empty()
            || self
                .flows
                .iter()
                .any(|flow| condition_of_flow(*flow) == condition)
    }

    /// Whether the finding is an error of this service, or the reason for one.
    fn stops(&self, service: &Subject) -> bool {
        let is_reason = !self.links.explains.is_empty()
            && self.affected_subjects().any(|place| place == service);
        // Failing requests are what a stopped service leads to, so they do not count as what stops it.
        let is_symptom = self.shows(Condition::Serving) || self.shows(Condition::Request);
        // A user's rule, or an error in an unused setting, breaks no condition that the service needs.
        let breaks_something = self.broken().next().is_some();
        self.severity == Severity::Error
            && breaks_something
            && !is_symptom
            && (self.subject == *service || is_reason)
    }

    pub fn shows(&self, condition: Condition) -> bool {
        self.links.shows.contains(&condition)
    }

    /// Whether the finding keeps requests from a workload. A fault of one route does not affect the proxy's other routes.
    pub fn cuts_off(&self, workload: &Subject) -> bool {
        // A failed request is the result of being cut off, and never the reason.
        if self.shows(Condition::Request) {
            return false;
        }
        // A route that the proxy has not loaded gets no requests, whatever the severity of the finding.
        let is_route_not_loaded = self.shows(Condition::Loaded);

        // Without `leads_to`, the finding is not limited to particular routes of a proxy.
        if self.leads_to.is_empty() {
            return self.stops(workload) || (is_route_not_loaded && self.subject == *workload);
        }
        self.leads_to.contains(workload)
            && (self.severity == Severity::Error || is_route_not_loaded)
    }

    /// The node at which the broken paths begin, and the peers at which they end. An empty list means all peers.
    pub fn ends(&self) -> Option<(&NodeName, &[NodeName])> {
        match &self.subject {
            // A finding that only gives a reason, such as a firewall rule, belongs to its node, so its peers are ignored.
            Subject::Node(node) if self.links.shows.is_empty() => Some((node, &[])),
            Subject::Node(node) => Some((node, &self.peers)),
            Subject::Link { from, to } => Some((from, std::slice::from_ref(to))),
            _ => None,
        }
    }

    /// Whether the finding is about one of these flows. On either side, an empty list means all flows.
    fn has_any_flow(&self, flows: &[Flow]) -> bool {
        self.flows.is_empty()
            || flows.is_empty()
            || flows.iter().any(|flow| self.flows.contains(flow))
    }

    /// Whether both findings are about a common node, network or service.
    fn shares_place(&self, other: &Self) -> bool {
        // A finding that names its peers says nothing about the links to other nodes.
        if let Subject::Link { from, to } = &other.subject
            && !self.peers.is_empty()
        {
            let covers_link = self.covers_path(from, to) || self.covers_path(to, from);
            if !covers_link {
                return false;
            }
        }

        self.affected_subjects().any(|place| {
            other
                .affected_subjects()
                .any(|other_place| place.overlaps(other_place))
        })
    }

    fn covers_path(&self, from: &NodeName, to: &NodeName) -> bool {
        matches!(&self.subject, Subject::Node(node) if node == from) && self.peers.contains(to)
    }

    fn flows_of(&self, condition: Condition) -> Vec<Flow> {
        self.flows
            .iter()
            .copied()
            .filter(|flow| condition_of_flow(*flow) == condition)
            .collect()
    }

    /// Whether the traffic that this finding blocks matters to `effect`.
    fn shares_flow(&self, effect: &Self, condition: Condition) -> bool {
        if !self.has_any_flow(&effect.flows_of(condition)) {
            return false;
        }

        match condition {
            // Without UDP, gossip continues over TCP. The nodes keep their forwarding entries, so the data path is not affected.
            Condition::GossipPort => {
                self.has_any_flow(&[Flow::tcp(GOSSIP_PORT)])
                    || effect.flows_of(Condition::DataPort).is_empty()
            }
            // A fault of one published port does not explain why clients cannot reach another.
            Condition::ForwardRules | Condition::Entrance if effect.shows(Condition::Entrance) => {
                self.has_any_flow(&effect.flows)
            }
            _ => true,
        }
    }

    /// Whether one finding is about a service, and the other about a node that it runs on or a path that it uses.
    fn shares_node(&self, effect: &Self) -> bool {
        let runs_on = |node: &NodeName| effect.on_nodes.contains(node);
        match &self.subject {
            Subject::Node(node) => runs_on(node),
            // If the effect shows on a single node, any path of that node counts. Otherwise the path has to join two of its nodes.
            Subject::Link { from, to } if effect.on_nodes.len() == 1 => {
                runs_on(from) || runs_on(to)
            }
            Subject::Link { from, to } => runs_on(from) && runs_on(to),
            // The other way round: this finding shows on the node that the effect is about.
            _ => matches!(&effect.subject, Subject::Node(node) if self.on_nodes.contains(node)),
        }
    }
}
