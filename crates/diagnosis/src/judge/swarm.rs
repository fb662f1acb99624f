//! Judging several hosts as one swarm. Checks of a host run on the facts of that host alone, as they do there, with the
//! hostnames of all; checks of the swarm run once over all hosts. A host's checks do not see the node list of a manager: for
//! a node that is cut off, the list is out of date.
//!
//! Hosts are judged while others are read. Afterwards only the facts stay that the checks of the swarm read, so that memory does
//! not limit how many nodes there are.

use super::gather::Gathered;
use super::map::{HostMeasurements, PathsTo, observe_host};
use super::output::WITH_OUTPUT;
use super::runner::run_check;
use super::scattered::note_scattered_causes;
use super::stages::Case;
use super::{Diagnosis, Header, Map, header};
use super::{ExaminedHost, HostSummary};
use crate::policy::Policy;
use std::collections::{BTreeMap, BTreeSet};
use std::num::NonZero;
use std::sync::{Arc, Mutex, PoisonError, mpsc};
use std::thread;
use std::time::{Duration, Instant};
use swarm_facts::bundle::Manifest;
use swarm_facts::log::Level;
use swarm_facts::{Fact, FactGroup, Gap, Host, NodeName, Snapshot, Source};
use swarm_model::engine_history::is_history;
use swarm_model::links::gossip::gossip_members;
use swarm_model::{Check, CheckContext, Confidence, Finding, Findings, Look, Severity, Subject};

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

/// Findings are ordered by the index of their host. Swarm-wide checks use this index, so their findings come last.
const SWARM_WIDE_INDEX: usize = usize::MAX;

/// Runs the checks over several hosts, and returns their common snapshot as well; `None` without any host.
pub fn judge_swarm<'a>(
    checks: impl IntoIterator<Item = &'a dyn Check>,
    members: Vec<ExaminedHost>,
    policy: &Policy,
) -> Option<(Snapshot, Diagnosis)> {
    let profiles = members.iter().map(HostSummary::of).collect();
    let read = |judge: &mut dyn FnMut(ExaminedHost)| {
        members.into_iter().for_each(judge);
        Ok::<(), !>(())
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
pub fn judge_each<'a, M: Into<ExaminedHost> + Send, E>(
    checks: impl IntoIterator<Item = &'a dyn Check>,
    profiles: Vec<HostSummary>,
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

        let mut host_indexes = judging.gathered.host_indexes.iter();
        let read_result = read(&mut |member| {
            // An input has no index if a later bundle of the same machine replaces it.
            if let Some(Some(host_index)) = host_indexes.next() {
                let _ = sender.send((*host_index, member));
            }
        });
        // Closing the channel ends the workers.
        drop(sender);
        read_result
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
    by_check: Vec<Option<(Findings<'a>, Duration)>>,
}

/// The facts that are kept of a host after its checks have run.
struct KeptFacts {
    host_index: usize,
    host: Host,
    paths: Vec<PathsTo>,
    measured: HostMeasurements,
    /// Whether its log has errors that its own findings do not explain. They are compared with the findings of all nodes.
    has_unexplained_errors: bool,
}

/// All that was judged so far.
struct Progress<'a> {
    hosts: Vec<KeptFacts>,
    /// The view of the swarm from the host at index `lead`.
    lead_view: Option<(Snapshot, Manifest)>,
    /// The index of the host with the best view of the swarm.
    lead: usize,
    by_check: Vec<CheckResults<'a>>,
}

/// The results of one check on all hosts.
struct CheckResults<'a> {
    check: &'a dyn Check,
    /// Each finding with the index of its host.
    found: Vec<(usize, Finding)>,
    unknown: Vec<(Subject, Gap)>,
    wanted: Vec<Look>,
    /// Whether any host passed. If so, hosts to which the check does not apply no longer keep it from passing.
    has_any_host_passed: bool,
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
        // Markdown can leave out the words of a log only if it knows them, also in a run with few checks.
        let kept = needs.chain(ALWAYS_KEPT).chain(WITH_OUTPUT).collect();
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
            wanted: Vec::new(),
            has_any_host_passed: false,
            took: Duration::ZERO,
        };
        Progress {
            hosts: Vec::new(),
            lead_view: None,
            lead: self.gathered.lead,
            by_check: self.checks.iter().map(empty_results).collect(),
        }
    }

    /// Judges hosts from the queue until it is closed.
    fn work<M: Into<ExaminedHost>>(
        &self,
        queue: &Mutex<mpsc::Receiver<(usize, M)>>,
        judged: &Mutex<Progress<'a>>,
    ) {
        loop {
            // A separate statement, so that the lock is released before the host is judged.
            let next = queue.lock().unwrap_or_else(PoisonError::into_inner).recv();
            let Ok((host_index, member)) = next else {
                break;
            };
            if let Some(host) = self.judge_host(host_index, member.into()) {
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
        let mut by_check = Vec::new();
        for check in &self.checks {
            let runs_first = check.each_host() && !check.meta().remaining;
            by_check.push(runs_first.then(|| self.run_host_check(*check, host, ctx, &[])));
        }

        // Some checks report only what the others have left unexplained, so they run last.
        let earlier: Vec<Finding> = by_check
            .iter()
            .flatten()
            .flat_map(|(out, _)| out.found.iter().cloned())
            .collect();
        for (check, out) in self.checks.iter().zip(&mut by_check) {
            if check.each_host() && check.meta().remaining {
                *out = Some(self.run_host_check(*check, host, ctx, &earlier));
            }
        }
        by_check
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
        let is_of_other_swarm = self.gathered.roster.is_stranger(host);
        if is_of_other_swarm {
            out.found
                .retain(|finding| !is_about_other_nodes(finding, host));
        }
        attribute_to_host(&mut out, ctx.snapshot.hosts.first());
        (out, began.elapsed())
    }

    /// Runs the checks of one host, and drops the facts that no other check reads.
    fn judge_host(&self, host_index: usize, member: ExaminedHost) -> Option<JudgedHost<'a>> {
        let ExaminedHost {
            mut snapshot,
            mut manifest,
        } = member;
        // From here on, the host goes by the name that it has in the report on all hosts.
        if let Some(name) = self.gathered.hosts.get(host_index) {
            manifest.host.clone_from(name);
            for host in &mut snapshot.hosts {
                host.name.clone_from(name);
            }
        }

        let ctx = build_context(&snapshot, &self.gathered, self.policy);
        let by_check = self.run_host_checks(&manifest.host, &ctx);
        // A `remaining` check reports only what the other checks have left unexplained.
        let has_unexplained_errors = self.checks.iter().zip(&by_check).any(|(check, out)| {
            check.meta().remaining && out.as_ref().is_some_and(|(out, _)| !out.found.is_empty())
        });
        let mut measured = HostMeasurements::default();
        let paths = observe_host(
            snapshot.hosts.first()?,
            &ctx,
            self.gathered.hosts.len(),
            &mut measured,
        );

        snapshot.keep(&self.kept);
        let mut host = snapshot.hosts.pop()?;
        // A host with unexplained errors keeps its whole log, because `review_unexplained_errors` reads it again.
        if let Fact::Seen(log) = &mut host.log
            && !has_unexplained_errors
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
            host_index,
            host,
            paths,
            measured,
            has_unexplained_errors,
        };
        Some(JudgedHost {
            host,
            cluster: snapshot,
            manifest,
            by_check,
        })
    }

    /// Runs the checks of the swarm over all hosts.
    fn conclude(self, judged: Progress<'a>) -> Option<(Snapshot, Diagnosis)> {
        let Progress {
            hosts: mut finished_hosts,
            lead_view,
            lead,
            mut by_check,
        } = judged;
        let (mut snapshot, manifest) = lead_view?;

        // The workers finish in any order. Put the host with the best view of the swarm first.
        finished_hosts.sort_by_key(|host| (host.host_index != lead, host.host_index));
        let mut paths = Vec::new();
        let mut reviews = Vec::new();
        let mut measured = HostMeasurements::default();
        for KeptFacts {
            host_index,
            host,
            paths: from_host,
            measured: on_host,
            has_unexplained_errors,
        } in finished_hosts
        {
            measured.observed.extend(on_host.observed);
            measured.links.extend(on_host.links);
            snapshot.hosts.push(host);
            paths.push(from_host);
            reviews.push(HostToReview {
                host_index,
                has_unexplained_errors,
            });
        }

        let Gathered { hosts, notes, .. } = &self.gathered;
        let ctx = build_context(&snapshot, &self.gathered, self.policy);
        run_swarm_checks(&mut by_check, &ctx, &manifest.host);
        review_unexplained_errors(
            &mut snapshot,
            &reviews,
            &mut by_check,
            &self.gathered,
            self.policy,
        );

        let results = by_check.into_iter().map(|out| out.merge(hosts)).collect();
        let header = Header {
            members: hosts.clone(),
            ..header::header(&snapshot, &manifest)
        };
        let map = Map::of(&snapshot, paths);
        let ctx = build_context(&snapshot, &self.gathered, self.policy);
        let case = Case {
            ctx: &ctx,
            header: &header,
            manifest: &manifest,
            policy: self.policy,
        };
        let mut diagnosis = case.conclude(results, measured, map);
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
            by_check,
        } = host;
        for (results, out) in self.by_check.iter_mut().zip(by_check) {
            if let Some((out, took)) = out {
                results.add(host.host_index, out, took);
            }
        }
        if host.host_index == self.lead {
            self.lead_view = Some((cluster, manifest));
        }
        self.hosts.push(host);
    }
}

/// Runs the swarm-wide checks. `lead` is the host whose lists of nodes, services and tasks they read.
fn run_swarm_checks(by_check: &mut [CheckResults<'_>], ctx: &CheckContext<'_>, lead: &NodeName) {
    for out in by_check.iter_mut().filter(|out| !out.check.each_host()) {
        let began = Instant::now();
        let mut judged = run_check(out.check, ctx, &[]);
        update_sources(&mut judged, |source| {
            if is_cluster_wide(source.need) {
                source.set_node(lead);
            }
        });
        out.add(SWARM_WIDE_INDEX, judged, began.elapsed());
    }
}

struct HostToReview {
    host_index: usize,
    has_unexplained_errors: bool,
}

/// Repeats the checks that report unexplained errors, because a finding on another node may explain such an error.
///
/// `reviews` has one entry for each host of the snapshot, in the same order.
fn review_unexplained_errors(
    snapshot: &mut Snapshot,
    reviews: &[HostToReview],
    by_check: &mut [CheckResults<'_>],
    gathered: &Gathered,
    policy: &Policy,
) {
    if !reviews.iter().any(|review| review.has_unexplained_errors) {
        return;
    }
    let others = by_check.iter().filter(|out| !out.check.meta().remaining);
    let found: Vec<Finding> = others
        .flat_map(|out| &out.found)
        .map(|(_, finding)| finding.clone())
        .collect();

    // Each host is judged alone, so the snapshot holds one host at a time and is restored afterwards.
    let swarm_taken = snapshot.taken;
    let mut finished_hosts = Vec::new();
    for (host, review) in std::mem::take(&mut snapshot.hosts).into_iter().zip(reviews) {
        snapshot.taken = host.taken;
        snapshot.hosts.push(host);
        for out in by_check
            .iter_mut()
            .filter(|out| review.has_unexplained_errors && out.check.meta().remaining)
        {
            let began = Instant::now();
            let ctx = build_context(snapshot, gathered, policy);
            let mut judged = run_check(out.check, &ctx, &found);
            attribute_to_host(&mut judged, snapshot.hosts.first());
            out.found
                .retain(|(host_index, _)| *host_index != review.host_index);
            out.add(review.host_index, judged, began.elapsed());
        }
        finished_hosts.append(&mut snapshot.hosts);
    }
    snapshot.hosts = finished_hosts;
    snapshot.taken = swarm_taken;
}

/// Decides whose finding about a subject is kept. The first field that differs decides, and the greater rank wins.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
struct FindingRank {
    severity: Severity,
    confidence: Confidence,
    is_about_itself: bool,
}

impl<'a> CheckResults<'a> {
    fn add(&mut self, host_index: usize, out: Findings<'_>, took: Duration) {
        self.took += took;
        self.wanted.extend(out.wanted);
        let has_passed = out.found.is_empty() && out.unknown.is_empty();
        if has_passed && !self.has_any_host_passed {
            // From now on, only the gaps count that leave the check incomplete, not those that say "does not apply here".
            self.has_any_host_passed = true;
            self.unknown.retain(|(_, gap)| gap.why.is_inconclusive());
        }
        self.found
            .extend(out.found.into_iter().map(|finding| (host_index, finding)));
        let is_kept =
            |(_, gap): &(Subject, Gap)| !self.has_any_host_passed || gap.why.is_inconclusive();
        self.unknown.extend(out.unknown.into_iter().filter(is_kept));
    }

    /// Merges the results. For each subject, one host's findings are kept: the most severe, the most confident, or the subject's own.
    fn merge(mut self, hosts: &[NodeName]) -> (Findings<'a>, Duration) {
        // The workers finish in any order.
        self.found.sort_by_key(|(host_index, _)| *host_index);
        let mut best_by_subject: BTreeMap<Subject, (usize, FindingRank)> = BTreeMap::new();
        for (host_index, finding) in &self.found {
            let is_about_itself = hosts
                .get(*host_index)
                .is_some_and(|host| finding.subject == Subject::Node(host.clone()));
            let rank = FindingRank {
                severity: finding.severity,
                confidence: finding.confidence,
                is_about_itself,
            };
            let (best_host, best_rank) = best_by_subject
                .entry(finding.subject.clone())
                .or_insert((*host_index, rank));
            if rank > *best_rank {
                *best_host = *host_index;
                *best_rank = rank;
            }
        }

        let mut merged = Findings::new(self.check.meta());
        for (host_index, finding) in self.found {
            let (best_host, _) = best_by_subject[&finding.subject];
            if host_index == best_host {
                merged.found.push(finding);
            }
        }
        merged.unknown = self.unknown;
        merged.wanted = self.wanted;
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
        working_manager: gathered.working_manager.as_ref(),
        thresholds: policy.thresholds,
        errors: policy.catalogue.errors,
        interest: policy.interest.clone(),
        stack_files: policy.stack_files(),
        ..CheckContext::new(snapshot)
    }
}
