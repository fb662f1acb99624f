use swarm_catalogue::{ErrorClass, has_error};
use swarm_facts::artifact::{Artifact as _, Info};
use swarm_facts::join_progress::since_start;
use swarm_facts::link::Probe;
use swarm_facts::log::{Line, Log};
use swarm_facts::swarm::MANAGER_PORT;
use swarm_facts::{FactGroup, Gap, GapReason, Host, SignedDuration, Source, Timestamp};
use swarm_model::engine::copied_log::is_copy;
use swarm_model::members::identity::{Identity, Membership};
use swarm_model::members::managers::{ManagerStatus, Managers};
use swarm_model::phrase::join_names;
use swarm_model::remedies::init_flags::init_flags;
use swarm_model::remedies::new_cluster::forced_cluster;
use swarm_model::{
    Change, CheckContext, CheckResult, Confidence, Evidence, Finding, Findings, Headline, Remedy,
    Step, Subject, Target, freshness,
};

check! {
    /// The swarm has no leader: no majority of its managers is reachable.
    ///
    /// ## Why it matters
    /// Containers keep running where they are, and nothing can be changed or rescheduled. Every command that reads or writes
    /// cluster state fails with "context deadline exceeded" or "does not have a leader", at first after 20 s.
    ///
    /// ## How to fix it
    /// Restore enough of the old managers: their hosts, engines, disks and clocks, and port 2377 between them.
    ///
    /// Only if they are permanently lost, run `docker swarm init --force-new-cluster` on one surviving manager, the one with the newest
    /// state, and never on two. With autolock enabled Docker refuses that command ("Swarm is encrypted") and leaves the
    /// engine in no swarm until it is started and unlocked again; only the old managers help then. After the end of a
    /// network partition, an election may take two minutes.
    ///
    /// That command restarts the tasks on its manager. If the overlay networks stay down afterwards, restart dockerd. A
    /// former manager that returns rejoins by itself, as a manager. Remove its entry only if it cannot return, because two
    /// removed managers would start the old swarm again.
    ///
    /// ## When it is wrong
    /// This finding can be wrong during an election, which takes seconds, and up to two minutes after a network partition.
    ///
    /// Source: swarmkit `manager/state/raft/raft.go`; moby#34384.
    "swarm/lost-quorum": Error, "the swarm has no leader";
    healthy "the swarm has a leader";
    needs Ping, Info, Nodes, Probes, Networks, SwarmState, Certificates, EngineLog;
    shows Quorum;
    it measures;
    for each Host: run
}

/// What the examined host itself adds to the count of managers that answer.
const OWN_VOTE_OF_MANAGER: usize = 1;
const OWN_VOTE_OF_WORKER: usize = 0;

/// First looks for a sign that the leader is missing: in the engine's error, in a failed request for the node list, or else in
/// the log or a worker's probes. The wording and the remedy then depend on the `standing` of each other manager, which is
/// the result of probing it.
fn run(host: &Host, ctx: &CheckContext<'_>, out: &mut Findings<'_>) -> CheckResult {
    if let Some(finding) = report_if_leaderless(host, ctx, out)? {
        name_departed_managers(finding, host, ctx);
    }
    Ok(())
}

/// Names the managers that have left, and offers a new cluster if too few others can come back.
fn name_departed_managers(finding: &mut Finding, host: &Host, ctx: &CheckContext<'_>) {
    let Ok(mut managers) = Managers::seen_from(host, OWN_VOTE_OF_MANAGER) else {
        return;
    };
    // The count above includes this host, and a new cluster would start from it, so its certificate must be that of a manager.
    if host.certified_manager() != Ok(true) {
        return;
    }

    // Two facts show that a manager has left: its port does not answer for this swarm, and its own engine is no member.
    // The second fact comes from the roster, which says what each examined host belongs to.
    let roster = ctx.roster();
    let mut departed = Vec::new();
    let mut removals = Vec::new();
    for manager in &mut managers.others {
        let may_have_left = matches!(
            manager.standing,
            ManagerStatus::EngineOff | ManagerStatus::PortShut | ManagerStatus::OtherSwarm
        );
        if may_have_left && let Some(outsider) = roster.non_member_at(manager.addr, host.swarm_id())
        {
            let name = &outsider.name;
            manager.standing = ManagerStatus::Left;
            manager.label = name.to_string();
            departed.push(name.to_string());
            finding.with(evidence_of_departure(outsider));
            if let Some(id) = &manager.id {
                removals.push(step!("swarm/remove-departed-manager", host, name, id));
            }
        }
    }
    // If a majority still answers, the departures do not explain the missing leader.
    if departed.is_empty() || has_majority(&managers) {
        return;
    }

    let names = join_names(&departed);
    let may_others_return = departed.len() < managers.others.len();
    if may_others_return {
        finding.restate(format!(
            "the swarm has no leader because {names} left it without being demoted, and only {} of {} managers answer",
            managers.present(),
            managers.known()
        ));
        finding.remedy(restore_managers(&managers, Some(host)));
        return;
    }

    // All other managers have left, so only a new cluster helps.
    let force = Step::new(
        host,
        Change::ForceNewCluster {
            lost: departed,
            flags: init_flags(host),
        },
    );
    finding.restate(format!(
        "the swarm has no leader because {names} left it without being demoted"
    ));
    finding
        .confidence(Confidence::High)
        .remedy(forced_cluster(&host.name).then([force]).then(removals));
}

fn evidence_of_departure(outsider: &Identity) -> Evidence {
    let source = Source {
        need: FactGroup::Info,
        artifact: Info::PATH.into(),
        origin: format!("GET /info of {}", outsider.name),
    };
    let shown = match &outsider.swarm {
        Some(other) => format!("a member of the swarm {other}"),
        None => "a member of no swarm, without a node certificate".to_owned(),
    };
    Evidence::Value { source, shown }
}

fn report_if_leaderless<'f>(
    host: &Host,
    ctx: &CheckContext<'_>,
    out: &'f mut Findings<'_>,
) -> Result<Option<&'f mut Finding>, Gap> {
    match host.info.get() {
        Ok(info) if has_error(ErrorClass::Leaderless, &info.swarm.error) => {
            let evidence = Evidence::value(info, format!("Swarm.Error: {}", info.swarm.error));
            return Ok(Some(report(host, evidence, out)));
        }
        // Files copied off a node have no engine to ask.
        Err(gap) if is_copy(host, &gap) => {
            let unknown_now = None;
            return report_from_log(host, gap, unknown_now, out).map(Some);
        }
        _ => {}
    }

    // Listing the nodes needs a leader. If that failed, the `gap` says how.
    let Err(gap) = ctx.snapshot.nodes.get() else {
        return Ok(None);
    };
    let finding = match &gap.why {
        GapReason::Refused { what, .. } if has_error(ErrorClass::Leaderless, what) => {
            report(host, Evidence::gap(&gap), out)
        }
        // In the first minute requests hang or time out: moby waits 20 s for the managers.
        GapReason::Refused { what, .. } if what.contains("deadline exceeded") => {
            report(host, Evidence::gap(&gap), out).confidence(Confidence::Medium)
        }
        // A timeout points to a missing leader only on a manager whose engine still answers a ping. An engine that does not
        // answer the ping hangs altogether, which `engine/unreachable` reports.
        GapReason::TimedOut { .. } if host.ping.get().is_ok() => match host.certified_manager() {
            Ok(true) => report(host, Evidence::gap(&gap), out).confidence(Confidence::Medium),
            Ok(false) => return Err(gap),
            Err(certificate_gap) => {
                report_from_log(host, certificate_gap, Some(ctx.snapshot.taken), out)?
            }
        },
        // This user may not ask the engine, but may be able to read its log.
        GapReason::Denied { .. } => report_from_log(host, gap, Some(ctx.snapshot.taken), out)?,
        // A worker has no node list.
        GapReason::NotApplicable { .. } => report_from_worker(host, gap, out)?,
        _ => return Err(gap),
    };
    Ok(Some(finding))
}

/// How far back from its end a log is searched. Managers without a leader start an election every 10 to 20 s.
const SEARCH_WINDOW: SignedDuration = freshness::RETRIED;
/// A restart of managers can explain fewer failed elections or "no leader" errors than this.
const MIN_LEADERLESS_LINES: usize = 3;
/// How old the last sign of a missing leader may be on a running node.
const MAX_LINE_AGE: SignedDuration = SignedDuration::from_secs(30);

/// Reports a log that ends without a leader, and returns `gap` otherwise. The log is the only source for a user who is not
/// root, and for files copied off a node. `now` is `None` for such a copy, which is judged as of its last line.
fn report_from_log<'f>(
    host: &Host,
    gap: Gap,
    now: Option<Timestamp>,
    out: &'f mut Findings<'_>,
) -> Result<&'f mut Finding, Gap> {
    let log = host.log.get()?;
    let lines = recent_leaderless_lines(log, now);
    let Some(newest) = lines.first() else {
        return Err(gap);
    };
    if now.is_some_and(|now| newest.age(now) > MAX_LINE_AGE.as_secs()) {
        return Err(gap);
    }

    let mut unreachable_addrs: Vec<String> = lines
        .iter()
        .filter_map(|line| unreachable_manager(line))
        .collect();
    unreachable_addrs.sort();
    unreachable_addrs.dedup();
    let others = match unreachable_addrs.as_slice() {
        [] => String::new(),
        [one] => format!(", and manager {one} does not accept connections"),
        many => format!(
            ", and the managers {} do not accept connections",
            many.join(" and ")
        ),
    };
    let when = if now.is_some() {
        ""
    } else {
        " when the log ends"
    };

    let summary = format!("the managers have no leader{when}{others}");
    let finding = out
        .report(Subject::Cluster, summary, Evidence::log(log, newest))
        .confidence(Confidence::Medium)
        .remedy(remedy!(
            "swarm/restore-other-managers",
            Target::OtherManager
        ));
    Ok(finding)
}

/// Collects the recent signs of a missing leader, newest first: elections, refusals and failed connections to other managers.
/// Lines before the last successful election do not count.
fn recent_leaderless_lines(log: &Log, now: Option<Timestamp>) -> Vec<&Line> {
    let Some(end) = now.or(log.ends) else {
        return Vec::new();
    };
    let is_recent = |line: &&Line| {
        line.at
            .is_none_or(|at| end.duration_since(at).as_secs() <= SEARCH_WINDOW.as_secs())
    };

    let lines = since_start(log).iter().rev().take_while(is_recent);
    let lines: Vec<&Line> = lines
        .take_while(|line| !has_error(ErrorClass::Elected, &line.message))
        .collect();

    // The first election starts up to 20 s after the leader is lost, so there may be no failed election yet.
    let is_running_node = now.is_some();
    let is_just_lost = is_running_node
        && lines
            .iter()
            .any(|line| line.message.contains(" lost leader "))
        && lines.iter().any(|line| unreachable_manager(line).is_some());
    // Failed connections alone prove nothing, because a worker whose session fails logs them too.
    let leaderless_lines = lines.iter().filter(|line| shows_missing_leader(line));
    if !is_just_lost && leaderless_lines.count() < MIN_LEADERLESS_LINES {
        return Vec::new();
    }
    lines
        .into_iter()
        .filter(|line| shows_missing_leader(line) || unreachable_manager(line).is_some())
        .collect()
}

fn shows_missing_leader(line: &Line) -> bool {
    has_error(ErrorClass::Leaderless, line.error())
        || line
            .message
            .contains(" is starting a new election at term ")
}

/// The address of a manager to which a connection failed.
fn unreachable_manager(line: &Line) -> Option<String> {
    let (addr, _) = line.dialled()?;
    (addr.port() == MANAGER_PORT).then(|| addr.to_string())
}

/// A worker's engine does not report that the managers have no leader. The worker sees that most managers are unreachable
/// while another answers, so it is not the worker that is cut off.
fn report_from_worker<'f>(
    host: &Host,
    gap: Gap,
    out: &'f mut Findings<'_>,
) -> Result<&'f mut Finding, Gap> {
    let managers = Managers::seen_from(host, OWN_VOTE_OF_WORKER)?;
    let may_be_cut_off = managers.present() == 0;
    if may_be_cut_off || has_majority(&managers) {
        return Err(gap);
    }

    let evidence = Evidence::value(host.probes.get()?, managers.states());
    let summary = headline!(
        "the managers have no quorum because only {}",
        managers.count()
    );
    let finding = out
        .report(Subject::Cluster, summary, evidence)
        .confidence(Confidence::Medium)
        .remedy(restore_managers(&managers, None));
    Ok(finding)
}

/// Restores the unreachable managers. If too few hosts are up for a quorum, the last step forces a new cluster on `survivor`.
/// If enough are up, that step is left out, because it would split the swarm.
fn restore_managers(managers: &Managers, survivor: Option<&Host>) -> Remedy {
    let mut steps = Vec::new();
    for manager in managers
        .silent()
        .filter(|manager| manager.standing != ManagerStatus::Left)
    {
        steps.push(
            manager
                .standing
                .advice(Target::Peer(manager.label.to_string())),
        );
    }
    steps.extend(
        managers
            .old_entries
            .iter()
            .map(|addr| step!("swarm/remove-earlier-manager", Target::AnyManager, addr)),
    );

    let can_regain_quorum = managers.present() + managers.recoverable() >= managers.needed();
    if can_regain_quorum {
        // A host whose engine left the swarm refuses connections like one whose engine is stopped.
        if managers
            .silent()
            .any(|manager| matches!(manager.standing, ManagerStatus::EngineOff))
        {
            steps.push(step!(
                "swarm/find-departed-managers",
                Target::RemainingManager
            ));
        }
        if managers
            .silent()
            .any(|manager| manager.standing == ManagerStatus::OtherSwarm)
        {
            steps.push(step!("swarm/confirm-other-swarm", Target::RemainingManager));
        }
        return remedy!("swarm/restore-unreachable-managers", Target::AnyManager).then(steps);
    }

    let node = survivor.map_or(Target::RemainingManager, |host| {
        Target::Node(host.name.clone())
    });
    let lost = managers
        .silent()
        .map(|manager| manager.label.to_string())
        .collect();
    let flags = survivor.map(init_flags).unwrap_or_default();
    steps.push(Step::new(node, Change::ForceNewCluster { lost, flags }));
    remedy!(
        "swarm/restore-managers-or-force-cluster",
        Target::AnyManager
    )
    .then(steps)
}

/// For a manager that sees no leader although enough managers accept connections, or that could not probe them.
fn run_on_another_manager(host: &Host) -> Remedy {
    remedy!("swarm/ask-another-manager", host)
}

/// Whether no other node answered any probe. This node cannot tell whether they are down or it is cut off itself.
fn reaches_no_peer(host: &Host) -> bool {
    let is_answered = |probe: &Probe| probe.outcome.is_answered();
    !host.probes.items().is_empty() && host.probes.lacks(is_answered)
}

fn report<'f>(host: &Host, evidence: Evidence, out: &'f mut Findings<'_>) -> &'f mut Finding {
    // A host that is not a member got the error from the swarm that it tries to join.
    if Identity::of_host(host).membership == Membership::Outside {
        let summary = format!("the swarm that {} tries to join has no leader", host.name);
        return out
            .report(Subject::Cluster, summary, evidence)
            .confidence(Confidence::Medium)
            .remedy(remedy!(
                "swarm/restore-other-managers",
                Target::OtherManager
            ));
    }

    let managers = Managers::seen_from(host, OWN_VOTE_OF_MANAGER);
    let (subject, summary) = match &managers {
        // Enough managers answer for a quorum, so the fault may be in this manager alone.
        Ok(managers) if has_majority(managers) => (
            Subject::Node(host.name.clone()),
            summarize_with_majority(managers),
        ),
        Ok(managers) => (Subject::Cluster, summarize_without_majority(managers, host)),
        Err(_) => (Subject::Cluster, "the managers have no leader".into()),
    };
    let finding = out.report(subject, summary, evidence);

    let (Ok(managers), Ok(probes)) = (&managers, host.probes.get()) else {
        return finding.remedy(run_on_another_manager(host));
    };
    finding.with(Evidence::value(probes, managers.states()));
    // A new cluster has to start from the surviving manager with the newest log.
    if let Ok(log) = host.raft_log.get()
        && let Some(end) = &log.value
    {
        finding.with(Evidence::value(
            log,
            format!("the raft log of {} ends with {end}", host.name),
        ));
    }

    if !has_majority(managers) {
        return finding.remedy(restore_managers(managers, Some(host)));
    }
    let remedy = if managers.known() == 1 {
        remedy!("swarm/relieve-only-manager", host)
    } else {
        run_on_another_manager(host)
    };
    finding.confidence(Confidence::Medium).remedy(remedy)
}

fn has_majority(managers: &Managers) -> bool {
    managers.present() >= managers.needed()
}

fn summarize_with_majority(managers: &Managers) -> Headline {
    let others = managers.present().saturating_sub(OWN_VOTE_OF_MANAGER);
    let detail = match managers.known() {
        1 => "and it is the only manager".to_owned(),
        2 => "although the other manager accepts connections".to_owned(),
        _ => format!(
            "although {others} of the {} other managers accept connections",
            managers.known() - 1
        ),
    };
    headline!("this manager sees no leader, {detail}")
}

fn summarize_without_majority(managers: &Managers, host: &Host) -> Headline {
    if let [manager] = managers.others.as_slice() {
        let other = Headline::name(&manager.label);
        // From outside, an engine that has left looks like one that is stopped.
        if manager.standing == ManagerStatus::EngineOff {
            return headline!(
                "the swarm has no leader because its other manager, {}, has left it or its dockerd is stopped",
                other
            );
        }
        if manager.standing == ManagerStatus::OtherSwarm {
            return headline!(
                "the swarm has no leader because its other manager, {}, now manages another swarm",
                other
            );
        }
    }

    if reaches_no_peer(host) {
        headline!(
            "this manager sees no leader because only {}. It may be the one that is cut off",
            managers.count()
        )
    } else {
        headline!(
            "this manager sees no leader because only {}",
            managers.count()
        )
    }
}
