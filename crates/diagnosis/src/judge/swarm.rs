//! Judging several hosts as one swarm. Checks of a host run on the facts of that host alone, as they do there, with the
//! hostnames of all; checks of the swarm run once over all hosts. A host's checks do not see the node list of a manager: for
//! a node that is cut off, the list is out of date.
//!
//! Hosts are judged while others are read. Afterwards only the facts stay that the checks of the swarm read, so that memory does
//! not limit how many nodes there are.

use super::conclude::conclude;
use super::gather::{Gathered, Member, Profile};
use super::map::{OnHosts, PathsTo, observe_host};
use super::runner::run_check;
use super::scattered::scattered;
use super::{Diagnosis, Header, Map, header};
use crate::policy::Policy;
use std::collections::{BTreeMap, BTreeSet};
use std::convert::Infallible;
use std::num::NonZero;
use std::sync::{Arc, Mutex, PoisonError, mpsc};
use std::thread;
use std::time::{Duration, Instant};
use swarm_facts::bundle::Manifest;
use swarm_facts::log::Level;
use swarm_facts::{Fact, FactGroup, Gap, Host, NodeName, Snapshot, Source};
use swarm_model::engine_history::is_history;
use swarm_model::links::gossip::gossip_members;
use swarm_model::{Check, CheckContext, Confidence, Finding, Findings, Severity, Subject};

/// What the head of the report and the remedies read of a host, besides what the checks of the swarm need.
const ALWAYS_KEPT: [FactGroup; 8] = [
    FactGroup::Swarm,
    FactGroup::Nodes,
    FactGroup::Info,
    FactGroup::Version,
    FactGroup::OsRelease,
    FactGroup::Certificates,
    FactGroup::DaemonJson,
    FactGroup::EngineProcess,
];

/// The place of what the checks of the swarm found: after all hosts.
const OF_SWARM: usize = usize::MAX;

/// Runs the checks over several hosts, and returns their common snapshot as well; `None` without any host.
pub fn judge_swarm<'a>(
    checks: impl IntoIterator<Item = &'a dyn Check>,
    members: Vec<Member>,
    policy: &Policy,
) -> Option<(Snapshot, Diagnosis)> {
    let profiles = members.iter().map(Profile::of).collect();
    let read = |judge: &mut dyn FnMut(Member)| {
        members.into_iter().for_each(judge);
        Ok::<(), Infallible>(())
    };
    match judge_each(checks, profiles, read, policy) {
        Ok(judged) => judged,
        Err(never) => match never {},
    }
}

/// The same over hosts that `read` gives one after the other, in the order of their profiles.
///
/// # Errors
/// Those of `read`.
pub fn judge_each<'a, M: Into<Member> + Send, E>(
    checks: impl IntoIterator<Item = &'a dyn Check>,
    profiles: Vec<Profile>,
    read: impl FnOnce(&mut dyn FnMut(M)) -> Result<(), E>,
    policy: &Policy,
) -> Result<Option<(Snapshot, Diagnosis)>, E> {
    let judging = Judging::new(checks, Gathered::new(profiles), policy);
    let judged = Mutex::new(judging.begin());
    let workers = thread::available_parallelism().map_or(1, NonZero::get);
    let (sender, receiver) = mpsc::sync_channel::<(usize, M)>(workers);
    // The workers alone hold it: if they die, sending fails instead of waiting.
    let receiver = Arc::new(Mutex::new(receiver));
    thread::scope(|scope| {
        for receiver in vec![receiver; workers] {
            let (judging, judged) = (&judging, &judged);
            scope.spawn(move || {
                loop {
                    let next = receiver
                        .lock()
                        .unwrap_or_else(PoisonError::into_inner)
                        .recv();
                    let Ok((place, member)) = next else { break };
                    if let Some(host) = judging.host(place, member.into()) {
                        judged
                            .lock()
                            .unwrap_or_else(PoisonError::into_inner)
                            .add(host);
                    }
                }
            });
        }
        let mut places = judging.gathered.places.iter();
        let read = read(&mut |member| {
            if let Some(Some(place)) = places.next() {
                // The workers end after the last host was sent.
                drop(sender.send((*place, member)));
            }
        });
        drop(sender);
        read
    })?;
    Ok(judging.conclude(judged.into_inner().unwrap_or_else(PoisonError::into_inner)))
}

/// What is the same for all hosts.
struct Judging<'a, 'p> {
    checks: Vec<&'a dyn Check>,
    gathered: Gathered,
    /// The kinds of facts that stay after a host was judged.
    kept: BTreeSet<FactGroup>,
    policy: &'p Policy,
}

/// A host after its checks.
struct JudgedHost<'a> {
    host: JudgedFacts,
    /// What its bundle says of the swarm.
    cluster: Snapshot,
    manifest: Manifest,
    /// One for each check; `None` for a check of the swarm.
    outs: Vec<Option<(Findings<'a>, Duration)>>,
}

/// What stays of a host after its checks.
struct JudgedFacts {
    place: usize,
    host: Host,
    paths: Vec<PathsTo>,
    measured: OnHosts,
    /// Whether its log has errors that its own findings do not explain. They are compared with the findings of all nodes.
    unexplained: bool,
}

/// All that was judged so far.
struct Judged<'a> {
    hosts: Vec<JudgedFacts>,
    /// What the host says that speaks for the swarm.
    speaker: Option<(Snapshot, Manifest)>,
    lead: usize,
    outs: Vec<Whole<'a>>,
}

/// One check over all hosts.
struct Whole<'a> {
    check: &'a dyn Check,
    /// Each finding with the place of its host.
    found: Vec<(usize, Finding)>,
    unknown: Vec<(Subject, Gap)>,
    /// Whether one host at least passed. Then a question that does not apply to others does not keep the check from passing.
    healthy: bool,
    took: Duration,
}

impl<'a, 'p> Judging<'a, 'p> {
    fn new(
        checks: impl IntoIterator<Item = &'a dyn Check>,
        gathered: Gathered,
        policy: &'p Policy,
    ) -> Self {
        let judges = |check: &&dyn Check| policy.selection.judges(check.meta());
        let checks: Vec<&dyn Check> = checks.into_iter().filter(judges).collect();
        let of_swarm = checks.iter().filter(|check| !check.each_host());
        let needs = of_swarm.flat_map(|check| check.meta().needs.iter().copied());
        let kept = needs.chain(ALWAYS_KEPT).collect::<BTreeSet<_>>();
        Self {
            checks,
            gathered,
            kept,
            policy,
        }
    }

    fn begin(&self) -> Judged<'a> {
        let whole = |check: &&'a dyn Check| Whole {
            check: *check,
            found: Vec::new(),
            unknown: Vec::new(),
            healthy: false,
            took: Duration::ZERO,
        };
        Judged {
            hosts: Vec::new(),
            speaker: None,
            lead: self.gathered.lead,
            outs: self.checks.iter().map(whole).collect(),
        }
    }

    /// Runs the checks of one host, and drops the facts that no other check reads.
    fn host(&self, place: usize, member: Member) -> Option<JudgedHost<'a>> {
        let Member {
            mut snapshot,
            mut manifest,
        } = member;
        if let Some(name) = self.gathered.hosts.get(place) {
            manifest.host.clone_from(name);
            snapshot
                .hosts
                .iter_mut()
                .for_each(|host| host.name.clone_from(name));
        }
        let ctx = ctx(&snapshot, &self.gathered, self.policy);
        let mut outs: Vec<Option<(Findings<'_>, Duration)>> =
            self.checks.iter().map(|_| None).collect();
        let mut found = Vec::new();
        for remaining in [false, true] {
            for (check, out) in self.checks.iter().zip(&mut outs) {
                if !check.each_host() || check.meta().remaining != remaining {
                    continue;
                }
                let began = Instant::now();
                let mut judged = run_check(*check, &ctx, &found);
                if self.gathered.roster.is_stranger(&manifest.host) {
                    judged
                        .found
                        .retain(|finding| !is_about_other_nodes(finding, &manifest.host));
                }
                locate_on(&mut judged, ctx.snapshot.hosts.first());
                *out = Some((judged, began.elapsed()));
            }
            found = outs
                .iter()
                .flatten()
                .flat_map(|(out, _)| out.found.iter().cloned())
                .collect();
        }
        let unexplained = self.checks.iter().zip(&outs).any(|(check, out)| {
            check.meta().remaining && out.as_ref().is_some_and(|(out, _)| !out.found.is_empty())
        });
        let mut measured = OnHosts::default();
        let paths = observe_host(
            snapshot.hosts.first()?,
            &ctx,
            self.gathered.hosts.len(),
            &mut measured,
        );
        snapshot.keep(&self.kept);
        let mut host = snapshot.hosts.pop()?;
        if let Fact::Seen(log) = &mut host.log
            && !unexplained
        {
            // Checks of the swarm look for errors and restarts in the logs of the nodes.
            log.value.lines.retain(|line| {
                line.level >= Level::Warning
                    || is_history(line)
                    || gossip_members::event(&line.message).is_some()
            });
            log.value.lines.shrink_to_fit();
        }
        let host = JudgedFacts {
            place,
            host,
            paths,
            measured,
            unexplained,
        };
        Some(JudgedHost {
            host,
            cluster: snapshot,
            manifest,
            outs,
        })
    }

    /// Runs the checks of the swarm over all hosts.
    fn conclude(self, judged: Judged<'a>) -> Option<(Snapshot, Diagnosis)> {
        let Judged {
            hosts: mut seen,
            speaker,
            lead,
            mut outs,
        } = judged;
        let (mut whole, manifest) = speaker?;
        // The host with the best view of the swarm comes first. They ended in no order.
        seen.sort_by_key(|host| (host.place != lead, host.place));
        let (mut paths, mut places, mut measured) = (Vec::new(), Vec::new(), OnHosts::default());
        for JudgedFacts {
            place,
            host,
            paths: from_host,
            measured: on_host,
            unexplained,
        } in seen
        {
            measured.observed.extend(on_host.observed);
            measured.links.extend(on_host.links);
            whole.hosts.push(host);
            paths.push(from_host);
            places.push((place, unexplained));
        }
        let Gathered { hosts, notes, .. } = &self.gathered;
        let ctx = ctx(&whole, &self.gathered, self.policy);
        for out in outs.iter_mut().filter(|out| !out.check.each_host()) {
            let began = Instant::now();
            let mut judged = run_check(out.check, &ctx, &[]);
            locate(&mut judged, |source| {
                if of_cluster(source.need) {
                    source.set_node(&manifest.host);
                }
            });
            out.add(OF_SWARM, judged, began.elapsed());
        }
        explain_remaining(&mut whole, &places, &mut outs, &self.gathered, self.policy);
        let looked = outs.into_iter().map(|out| out.united(hosts)).collect();
        let header = Header {
            members: hosts.clone(),
            ..header::header(&whole, &manifest)
        };
        let map = Map::of(&whole, paths);
        let ctx = self::ctx(&whole, &self.gathered, self.policy);
        let mut diagnosis = conclude(looked, measured, &ctx, header, map, &manifest, self.policy);
        diagnosis.notes.splice(0..0, notes.clone());
        diagnosis.notes.extend(scattered(&diagnosis.findings));
        Some((whole, diagnosis))
    }
}

impl<'a> Judged<'a> {
    fn add(&mut self, host: JudgedHost<'a>) {
        let JudgedHost {
            host,
            cluster,
            manifest,
            outs,
        } = host;
        for (whole, out) in self.outs.iter_mut().zip(outs) {
            if let Some((out, took)) = out {
                whole.add(host.place, out, took);
            }
        }
        if host.place == self.lead {
            self.speaker = Some((cluster, manifest));
        }
        self.hosts.push(host);
    }
}

/// Runs the checks that explain what is left again, with the findings of all nodes, on the hosts where they found something.
fn explain_remaining(
    whole: &mut Snapshot,
    places: &[(usize, bool)],
    outs: &mut [Whole<'_>],
    gathered: &Gathered,
    policy: &Policy,
) {
    if !places.iter().any(|(_, unexplained)| *unexplained) {
        return;
    }
    let others = outs.iter().filter(|out| !out.check.meta().remaining);
    let found: Vec<Finding> = others
        .flat_map(|out| &out.found)
        .map(|(_, finding)| finding.clone())
        .collect();
    let taken = whole.taken;
    let mut seen = Vec::new();
    for (host, (place, unexplained)) in std::mem::take(&mut whole.hosts).into_iter().zip(places) {
        whole.taken = host.taken;
        whole.hosts.push(host);
        for out in outs
            .iter_mut()
            .filter(|out| *unexplained && out.check.meta().remaining)
        {
            let began = Instant::now();
            let ctx = ctx(whole, gathered, policy);
            let mut judged = run_check(out.check, &ctx, &found);
            locate_on(&mut judged, whole.hosts.first());
            out.found.retain(|(of, _)| of != place);
            out.add(*place, judged, began.elapsed());
        }
        seen.append(&mut whole.hosts);
    }
    (whole.hosts, whole.taken) = (seen, taken);
}

impl<'a> Whole<'a> {
    fn add(&mut self, place: usize, out: Findings<'_>, took: Duration) {
        self.took += took;
        if out.found.is_empty() && out.unknown.is_empty() && !self.healthy {
            self.healthy = true;
            self.unknown.retain(|(_, gap)| gap.why.is_inconclusive());
        }
        self.found
            .extend(out.found.into_iter().map(|finding| (place, finding)));
        let counts = |(_, gap): &(Subject, Gap)| !self.healthy || gap.why.is_inconclusive();
        self.unknown.extend(out.unknown.into_iter().filter(counts));
    }

    /// The findings of all hosts, one for each subject: the gravest, the most confident, or the subject's own.
    fn united(mut self, hosts: &[NodeName]) -> (Findings<'a>, Duration) {
        // The hosts ended in no order.
        self.found.sort_by_key(|(place, _)| *place);
        let mut reported: BTreeMap<&Subject, (usize, (Severity, Confidence, bool))> =
            BTreeMap::new();
        for (place, finding) in &self.found {
            let own = hosts
                .get(*place)
                .is_some_and(|host| finding.subject == Subject::Node(host.clone()));
            let rank = (finding.severity, finding.confidence, own);
            let best = reported.entry(&finding.subject).or_insert((*place, rank));
            if rank > best.1 {
                *best = (*place, rank);
            }
        }
        let best = |(place, finding): &(usize, Finding)| {
            reported
                .get(&finding.subject)
                .is_some_and(|best| best.0 == *place)
        };
        let stays: Vec<bool> = self.found.iter().map(best).collect();
        let found = self
            .found
            .into_iter()
            .zip(stays)
            .filter(|(_, stays)| *stays);
        let mut whole = Findings::new(self.check.meta());
        whole.found = found.map(|((_, finding), _)| finding).collect();
        whole.unknown = self.unknown;
        (whole, self.took)
    }
}

/// To a host of another swarm, the nodes of this one look like intruders. What it says about them does not count.
fn is_about_other_nodes(finding: &Finding, host: &NodeName) -> bool {
    match &finding.subject {
        Subject::Node(name) => name != host,
        Subject::Cluster | Subject::Link { .. } => true,
        _ => false,
    }
}

/// Whether an artifact is about the swarm, and not about one host.
pub(super) fn of_cluster(need: FactGroup) -> bool {
    matches!(
        need,
        FactGroup::Swarm | FactGroup::Nodes | FactGroup::Services | FactGroup::Tasks
    )
}

/// Adds the name of the host that was judged to each source.
fn locate_on(out: &mut Findings<'_>, host: Option<&Host>) {
    let name = host.map(|host| host.name.as_str()).unwrap_or_default();
    out.found
        .iter_mut()
        .for_each(|finding| finding.vantage = Some(name.into()));
    locate(out, |source| source.set_node(name));
}

/// Changes where each thing was seen.
fn locate(out: &mut Findings<'_>, place: impl Fn(&mut Source)) {
    out.found
        .iter_mut()
        .for_each(|finding| finding.sources(&place));
    out.unknown
        .iter_mut()
        .for_each(|(_, gap)| place(&mut gap.source));
}

/// What checks see of a snapshot, with the names and identities of all nodes.
fn ctx<'a>(snapshot: &'a Snapshot, gathered: &'a Gathered, policy: &Policy) -> CheckContext<'a> {
    CheckContext {
        names: Some(&gathered.names),
        roster: Some(&gathered.roster),
        examined: &gathered.hosts,
        with_firewall: &gathered.with_firewall,
        thresholds: policy.thresholds,
        errors: policy.catalogue.errors,
        interest: policy.interest.clone(),
        ..CheckContext::new(snapshot)
    }
}
