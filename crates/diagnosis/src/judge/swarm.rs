//! Judging several hosts as one swarm. Checks of a host run on the facts of that host alone, as they do there, with the
//! hostnames of all; checks of the swarm run once over all hosts. A host's checks do not see the node list of a manager: for
//! a node that is cut off, the list is out of date.
//!
//! Hosts are judged while others are read. Afterwards only the facts stay that the checks of the swarm read, so that memory does
//! not limit how many nodes there are.

use super::conclude::conclude;
use super::gather::Gathered;
use super::map::{OnHosts, PathsTo, observe_host};
use super::runner::run_check;
use super::scattered::note_scattered_causes;
use super::{Diagnosis, Header, Map, header};
use super::{Member, Profile};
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

/// Findings are ordered by the index ("place") of their host. Those of swarm-wide checks come last.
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

/// Like [`judge_swarm`], for hosts that `read` yields one at a time, in the order of their profiles.
///
/// # Errors
/// Those of `read`.
pub fn judge_each<'a, M: Into<Member> + Send, E>(
    checks: impl IntoIterator<Item = &'a dyn Check>,
    profiles: Vec<Profile>,
    read: impl FnOnce(&mut dyn FnMut(M)) -> Result<(), E>,
    policy: &Policy,
) -> Result<Option<(Snapshot, Diagnosis)>, E> {
    let judging = SwarmJudge::new(checks, Gathered::new(profiles), policy);
    let judged = Mutex::new(judging.begin());

    let workers = thread::available_parallelism().map_or(1, NonZero::get);
    let (sender, receiver) = mpsc::sync_channel::<(usize, M)>(workers);
    // Only the workers hold the receiver, so that sending fails instead of blocking if they all die.
    let receiver = Arc::new(Mutex::new(receiver));
    thread::scope(|scope| {
        for receiver in vec![receiver; workers] {
            let judging = &judging;
            let judged = &judged;
            scope.spawn(move || judging.work(&receiver, judged));
        }

        let mut places = judging.gathered.places.iter();
        let read = read(&mut |member| {
            if let Some(Some(place)) = places.next() {
                let _ = sender.send((*place, member));
            }
        });
        // Closing the channel ends the workers.
        drop(sender);
        read
    })?;
    Ok(judging.conclude(judged.into_inner().unwrap_or_else(PoisonError::into_inner)))
}

/// The checks and settings that all workers share.
struct SwarmJudge<'a, 'p> {
    checks: Vec<&'a dyn Check>,
    gathered: Gathered,
    /// The kinds of facts that stay after a host was judged.
    kept: BTreeSet<FactGroup>,
    policy: &'p Policy,
}

/// A host after its checks.
struct JudgedHost<'a> {
    host: KeptFacts,
    /// The host's view of the swarm.
    cluster: Snapshot,
    manifest: Manifest,
    /// One for each check; `None` for a check of the swarm.
    outs: Vec<Option<(Findings<'a>, Duration)>>,
}

/// The facts that are kept of a host after its checks have run.
struct KeptFacts {
    place: usize,
    host: Host,
    paths: Vec<PathsTo>,
    measured: OnHosts,
    /// Whether its log has errors that its own findings do not explain. They are compared with the findings of all nodes.
    unexplained: bool,
}

/// All that was judged so far.
struct Progress<'a> {
    hosts: Vec<KeptFacts>,
    /// The view of the swarm from the host at index `lead`.
    lead_view: Option<(Snapshot, Manifest)>,
    lead: usize,
    outs: Vec<CheckResults<'a>>,
}

/// The results of one check on all hosts.
struct CheckResults<'a> {
    check: &'a dyn Check,
    /// Each finding with the place of its host.
    found: Vec<(usize, Finding)>,
    unknown: Vec<(Subject, Gap)>,
    /// Whether any host passed. If so, hosts to which the check does not apply no longer keep it from passing.
    healthy: bool,
    took: Duration,
}

impl<'a, 'p> SwarmJudge<'a, 'p> {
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

    fn begin(&self) -> Progress<'a> {
        let empty_results = |check: &&'a dyn Check| CheckResults {
            check: *check,
            found: Vec::new(),
            unknown: Vec::new(),
            healthy: false,
            took: Duration::ZERO,
        };
        Progress {
            hosts: Vec::new(),
            lead_view: None,
            lead: self.gathered.lead,
            outs: self.checks.iter().map(empty_results).collect(),
        }
    }

    /// Judges hosts from the queue until it is closed.
    fn work<M: Into<Member>>(
        &self,
        queue: &Mutex<mpsc::Receiver<(usize, M)>>,
        judged: &Mutex<Progress<'a>>,
    ) {
        loop {
            // A separate statement, so that the lock is released before the host is judged.
            let next = queue.lock().unwrap_or_else(PoisonError::into_inner).recv();
            let Ok((place, member)) = next else { break };
            if let Some(host) = self.judge_host(place, member.into()) {
                judged
                    .lock()
                    .unwrap_or_else(PoisonError::into_inner)
                    .add(host);
            }
        }
    }

    /// Returns one result for each check, which is `None` for a swarm-wide check.
    fn run_host_checks(
        &self,
        host: &NodeName,
        ctx: &CheckContext<'_>,
    ) -> Vec<Option<(Findings<'a>, Duration)>> {
        let mut outs = Vec::new();
        for check in &self.checks {
            let runs_first = check.each_host() && !check.meta().remaining;
            outs.push(runs_first.then(|| self.run_host_check(*check, host, ctx, &[])));
        }

        // Some checks report only what the others have left unexplained, so they run last.
        let earlier: Vec<Finding> = outs
            .iter()
            .flatten()
            .flat_map(|(out, _)| out.found.iter().cloned())
            .collect();
        for (check, out) in self.checks.iter().zip(&mut outs) {
            if check.each_host() && check.meta().remaining {
                *out = Some(self.run_host_check(*check, host, ctx, &earlier));
            }
        }
        outs
    }

    fn run_host_check(
        &self,
        check: &'a dyn Check,
        host: &NodeName,
        ctx: &CheckContext<'_>,
        earlier: &[Finding],
    ) -> (Findings<'a>, Duration) {
        let began = Instant::now();
        let mut out = run_check(check, ctx, earlier);
        if self.gathered.roster.is_stranger(host) {
            out.found
                .retain(|finding| !is_about_other_nodes(finding, host));
        }
        attribute_to_host(&mut out, ctx.snapshot.hosts.first());
        (out, began.elapsed())
    }

    /// Runs the checks of one host, and drops the facts that no other check reads.
    fn judge_host(&self, place: usize, member: Member) -> Option<JudgedHost<'a>> {
        let Member {
            mut snapshot,
            mut manifest,
        } = member;
        if let Some(name) = self.gathered.hosts.get(place) {
            manifest.host.clone_from(name);
            for host in &mut snapshot.hosts {
                host.name.clone_from(name);
            }
        }

        let ctx = build_context(&snapshot, &self.gathered, self.policy);
        let outs = self.run_host_checks(&manifest.host, &ctx);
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
                    || gossip_members::parse_gossip_event(&line.message).is_some()
            });
            log.value.lines.shrink_to_fit();
        }

        let host = KeptFacts {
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
    fn conclude(self, judged: Progress<'a>) -> Option<(Snapshot, Diagnosis)> {
        let Progress {
            hosts: mut finished_hosts,
            lead_view,
            lead,
            mut outs,
        } = judged;
        let (mut snapshot, manifest) = lead_view?;

        // The workers finish in any order. Put the host with the best view of the swarm first.
        finished_hosts.sort_by_key(|host| (host.place != lead, host.place));
        let mut paths = Vec::new();
        let mut places = Vec::new();
        let mut measured = OnHosts::default();
        for KeptFacts {
            place,
            host,
            paths: from_host,
            measured: on_host,
            unexplained,
        } in finished_hosts
        {
            measured.observed.extend(on_host.observed);
            measured.links.extend(on_host.links);
            snapshot.hosts.push(host);
            paths.push(from_host);
            places.push((place, unexplained));
        }

        let Gathered { hosts, notes, .. } = &self.gathered;
        let ctx = build_context(&snapshot, &self.gathered, self.policy);
        for out in outs.iter_mut().filter(|out| !out.check.each_host()) {
            let began = Instant::now();
            let mut judged = run_check(out.check, &ctx, &[]);
            update_sources(&mut judged, |source| {
                if is_cluster_wide(source.need) {
                    source.set_node(&manifest.host);
                }
            });
            out.add(OF_SWARM, judged, began.elapsed());
        }
        explain_remaining(
            &mut snapshot,
            &places,
            &mut outs,
            &self.gathered,
            self.policy,
        );

        let results = outs.into_iter().map(|out| out.merge(hosts)).collect();
        let header = Header {
            members: hosts.clone(),
            ..header::header(&snapshot, &manifest)
        };
        let map = Map::of(&snapshot, paths);
        let ctx = build_context(&snapshot, &self.gathered, self.policy);
        let mut diagnosis = conclude(results, measured, &ctx, header, map, &manifest, self.policy);
        diagnosis.notes.splice(0..0, notes.clone());
        diagnosis
            .notes
            .extend(note_scattered_causes(&diagnosis.findings));
        Some((snapshot, diagnosis))
    }
}

impl<'a> Progress<'a> {
    fn add(&mut self, host: JudgedHost<'a>) {
        let JudgedHost {
            host,
            cluster,
            manifest,
            outs,
        } = host;
        for (results, out) in self.outs.iter_mut().zip(outs) {
            if let Some((out, took)) = out {
                results.add(host.place, out, took);
            }
        }
        if host.place == self.lead {
            self.lead_view = Some((cluster, manifest));
        }
        self.hosts.push(host);
    }
}

/// Runs the checks that explain what is left again, with the findings of all nodes, on the hosts where they found something.
fn explain_remaining(
    snapshot: &mut Snapshot,
    places: &[(usize, bool)],
    outs: &mut [CheckResults<'_>],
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

    // Each host is judged alone, so the snapshot holds one host at a time and is restored afterwards.
    let taken = snapshot.taken;
    let mut finished_hosts = Vec::new();
    for (host, (place, unexplained)) in std::mem::take(&mut snapshot.hosts).into_iter().zip(places)
    {
        snapshot.taken = host.taken;
        snapshot.hosts.push(host);
        for out in outs
            .iter_mut()
            .filter(|out| *unexplained && out.check.meta().remaining)
        {
            let began = Instant::now();
            let ctx = build_context(snapshot, gathered, policy);
            let mut judged = run_check(out.check, &ctx, &found);
            attribute_to_host(&mut judged, snapshot.hosts.first());
            out.found
                .retain(|(finding_place, _)| finding_place != place);
            out.add(*place, judged, began.elapsed());
        }
        finished_hosts.append(&mut snapshot.hosts);
    }
    snapshot.hosts = finished_hosts;
    snapshot.taken = taken;
}

impl<'a> CheckResults<'a> {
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

    /// Merges the results. For each subject, one host's findings are kept: the most severe, the most confident, or the subject's own.
    fn merge(mut self, hosts: &[NodeName]) -> (Findings<'a>, Duration) {
        // The workers finish in any order.
        self.found.sort_by_key(|(place, _)| *place);
        let mut best_by_subject: BTreeMap<Subject, (usize, (Severity, Confidence, bool))> =
            BTreeMap::new();
        for (place, finding) in &self.found {
            let is_about_itself = hosts
                .get(*place)
                .is_some_and(|host| finding.subject == Subject::Node(host.clone()));
            let rank = (finding.severity, finding.confidence, is_about_itself);
            let (best_place, best_rank) = best_by_subject
                .entry(finding.subject.clone())
                .or_insert((*place, rank));
            if rank > *best_rank {
                *best_place = *place;
                *best_rank = rank;
            }
        }

        let mut merged = Findings::new(self.check.meta());
        for (place, finding) in self.found {
            let (best_place, _) = best_by_subject[&finding.subject];
            if place == best_place {
                merged.found.push(finding);
            }
        }
        merged.unknown = self.unknown;
        (merged, self.took)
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
pub(super) fn is_cluster_wide(need: FactGroup) -> bool {
    matches!(
        need,
        FactGroup::Swarm | FactGroup::Nodes | FactGroup::Services | FactGroup::Tasks
    )
}

/// Adds the name of the host that was judged to each source.
fn attribute_to_host(out: &mut Findings<'_>, host: Option<&Host>) {
    let name = host.map(|host| host.name.as_str()).unwrap_or_default();
    for finding in &mut out.found {
        finding.vantage = Some(name.into());
    }
    update_sources(out, |source| source.set_node(name));
}

fn update_sources(out: &mut Findings<'_>, update: impl Fn(&mut Source)) {
    for finding in &mut out.found {
        finding.sources(&update);
    }
    for (_, gap) in &mut out.unknown {
        update(&mut gap.source);
    }
}

/// What checks see of a snapshot, with the names and identities of all nodes.
fn build_context<'a>(
    snapshot: &'a Snapshot,
    gathered: &'a Gathered,
    policy: &Policy,
) -> CheckContext<'a> {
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
