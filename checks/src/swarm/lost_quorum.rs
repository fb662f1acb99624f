use swarm_catalogue::{Kind, shows};
use swarm_facts::artifact::{Artifact as _, Info};
use swarm_facts::join_progress::since_start;
use swarm_facts::link::{Outcome, Probe};
use swarm_facts::log::{Line, Log};
use swarm_facts::swarm::MANAGER_PORT;
use swarm_facts::{FactGroup, Gap, GapReason, Host, SignedDuration, Source, Timestamp};
use swarm_model::engine::copied_log::is_copy;
use swarm_model::freshness;
use swarm_model::members::identity::{Identity, Membership};
use swarm_model::members::managers::{Managers, Standing};
use swarm_model::phrase::join_names;
use swarm_model::remedies::init_flags::init_flags;
use swarm_model::remedies::new_cluster::forced_cluster;
use swarm_model::{
    CheckContext, CheckResult, Confidence, Evidence, Finding, Findings, Remedy, Step, Subject,
    Target,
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
    /// Only if they
    /// are permanently lost, run `docker swarm init --force-new-cluster` on one surviving manager, the one with the newest
    /// state, and never on two. With autolock enabled Docker refuses that command ("Swarm is encrypted") and leaves the
    /// engine in no swarm until it is started and unlocked again; only the old managers help then. After the end of a
    /// network partition, an election may take two minutes.
    ///
    /// That command restarts the tasks on its manager. If the overlay networks stay down afterwards, restart dockerd.
    /// A former manager that returns
    /// rejoins by itself, as a manager. Remove its entry only if it cannot return: two removed managers start the old swarm again.
    ///
    /// ## When it is wrong
    /// During an election, which takes seconds, and up to two minutes after a network partition.
    ///
    /// Source: swarmkit `manager/state/raft/raft.go`; moby#34384.
    "swarm/lost-quorum": Error, "the swarm has no leader";
    healthy "the swarm has a leader";
    needs Ping, Info, Nodes, Probes, Networks, SwarmState, Certificates, EngineLog;
    shows Quorum;
    it measures;
    for each Host: run
}

fn run(host: &Host, ctx: &CheckContext<'_>, out: &mut Findings<'_>) -> CheckResult {
    let before = out.found.len();
    find_leaderless(host, ctx, out)?;
    if let Some(finding) = out.found.get_mut(before) {
        name_departed(finding, host, ctx);
    }
    Ok(())
}

/// Names the managers that have left, and offers a new cluster if too few others can come back.
fn name_departed(finding: &mut Finding, host: &Host, ctx: &CheckContext<'_>) {
    let Ok(mut managers) = Managers::seen_from(host, 1) else {
        return;
    };
    if host.certified_manager() != Ok(true) {
        return;
    }

    // Two facts show that a manager has left: its port does not answer for this swarm, and its own engine is no member.
    let roster = ctx.roster();
    let mut departed = Vec::new();
    let mut removals = Vec::new();
    for manager in &mut managers.others {
        let may_have_left = matches!(
            manager.standing,
            Standing::EngineOff | Standing::PortShut | Standing::OtherSwarm
        );
        if may_have_left && let Some(outsider) = roster.outsider_at(manager.addr, host.swarm_id()) {
            let name = &outsider.name;
            manager.standing = Standing::Left;
            manager.label = name.to_string();
            departed.push(name.to_string());
            finding.with(evidence_of_departure(outsider));
            if let Some(id) = &manager.id {
                removals.push(step!("swarm/remove-departed-manager", host, name, id));
            }
        }
    }
    if departed.is_empty() || managers.present() >= managers.needed() {
        return;
    }

    let names = join_names(&departed);
    if departed.len() < managers.others.len() {
        finding.summary = format!(
            "the swarm has no leader because {names} left it without being demoted, and only {} of {} managers answer",
            managers.present(),
            managers.known()
        );
        finding.remedy(restore(&managers, Some(host)));
        return;
    }

    let force = Step::ForceNewCluster {
        node: host.into(),
        lost: departed,
        flags: init_flags(host),
    };
    finding.summary =
        format!("the swarm has no leader because {names} left it without being demoted");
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

fn find_leaderless(host: &Host, ctx: &CheckContext<'_>, out: &mut Findings<'_>) -> CheckResult {
    match host.info.get() {
        Ok(info) if shows(Kind::Leaderless, &info.swarm.error) => {
            report(
                host,
                Evidence::value(info, format!("Swarm.Error: {}", info.swarm.error)),
                out,
            );
            return Ok(());
        }
        Err(gap) if is_copy(host, &gap) => return from_log(host, gap, None, out),
        _ => {}
    }
    let Err(gap) = ctx.snapshot.nodes.get() else {
        return Ok(());
    };
    match &gap.why {
        GapReason::Refused { what, .. } if shows(Kind::Leaderless, what) => {
            report(host, Evidence::gap(&gap), out)
        }
        // In the first minute requests hang or time out: moby waits 20 s for the managers.
        GapReason::Refused { what, .. } if what.contains("deadline exceeded") => {
            report(host, Evidence::gap(&gap), out).confidence(Confidence::Medium)
        }
        // An engine that answers no ping hangs altogether, and a worker has no node list: both are other findings.
        GapReason::TimedOut { .. } if host.ping.get().is_ok() => match host.certified_manager() {
            Ok(true) => report(host, Evidence::gap(&gap), out).confidence(Confidence::Medium),
            Ok(false) => return Err(gap),
            Err(unread) => return from_log(host, unread, Some(ctx.snapshot.taken), out),
        },
        GapReason::Denied { .. } => return from_log(host, gap, Some(ctx.snapshot.taken), out),
        GapReason::NotApplicable { .. } => return from_worker(host, gap, out),
        _ => return Err(gap),
    };
    Ok(())
}

/// How long before the end of a log it is searched for a leader. Managers without one begin an election every 10 to
/// 20 s.
const SEARCH_WINDOW: SignedDuration = freshness::RETRIED;
/// How many elections without a result, or answers that there is no leader, a restart of managers does not explain.
const FAILED: usize = 3;
/// How old the last sign of a missing leader may be on a running node.
const MAX_LINE_AGE: SignedDuration = SignedDuration::from_secs(30);

/// Whether the log ends without a leader. Little else is known of a copy, which has no `now`, or to a user who is not root.
fn from_log(host: &Host, gap: Gap, now: Option<Timestamp>, out: &mut Findings<'_>) -> CheckResult {
    let log = host.log.get()?;
    let lines = last_without_leader(log, now);
    let is_fresh = |line: &&&Line| now.is_none_or(|now| line.age(now) <= MAX_LINE_AGE.as_secs());
    let Some(last) = lines.first().filter(is_fresh) else {
        return Err(gap);
    };
    let mut refused: Vec<String> = lines.iter().filter_map(|line| unreached(line)).collect();
    refused.sort();
    refused.dedup();
    let others = match refused.as_slice() {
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
    out.report(Subject::Cluster, summary, Evidence::log(log, last))
        .confidence(Confidence::Medium)
        .remedy(remedy!(
            "swarm/restore-other-managers",
            Target::OtherManager
        ));
    Ok(())
}

/// The lines at the end of a log, the newest first, that show managers without a leader: elections, refusals, and connections to other
/// managers that fail. None where a leader was elected since.
fn last_without_leader(log: &Log, now: Option<Timestamp>) -> Vec<&Line> {
    let Some(end) = now.or(log.ends) else {
        return Vec::new();
    };
    let recent = |line: &&Line| {
        line.at
            .is_none_or(|at| end.duration_since(at).as_secs() <= SEARCH_WINDOW.as_secs())
    };

    let lines = since_start(log).iter().rev().take_while(recent);
    let lines: Vec<&Line> = lines
        .take_while(|line| !shows(Kind::Elected, &line.message))
        .collect();
    let is_sign = |line: &Line| {
        shows(Kind::Leaderless, line.error())
            || line
                .message
                .contains(" is starting a new election at term ")
    };
    // The first election begins up to 20 s after the loss.
    let is_just_lost = now.is_some()
        && lines
            .iter()
            .any(|line| line.message.contains(" lost leader "))
        && lines.iter().any(|line| unreached(line).is_some());
    // A worker whose session fails writes only about connections.
    if !is_just_lost && lines.iter().filter(|line| is_sign(line)).count() < FAILED {
        return Vec::new();
    }
    lines
        .into_iter()
        .filter(|line| is_sign(line) || unreached(line).is_some())
        .collect()
}

/// The address of a manager to which a connection failed.
fn unreached(line: &Line) -> Option<String> {
    let (addr, _) = line.dialled()?;
    (addr.port() == MANAGER_PORT).then(|| addr.to_string())
}

/// A worker's engine does not report that the managers have no leader. The worker sees that most managers are unreachable
/// while another answers, so it is not the worker that is cut off.
fn from_worker(host: &Host, gap: Gap, out: &mut Findings<'_>) -> CheckResult {
    let managers = Managers::seen_from(host, 0)?;
    if managers.present() == 0 || managers.present() >= managers.needed() {
        return Err(gap);
    }
    let first = Evidence::value(host.probes.get()?, managers.states());
    let summary = format!(
        "the managers have no quorum because only {}",
        managers.count()
    );
    out.report(Subject::Cluster, summary, first)
        .confidence(Confidence::Medium)
        .remedy(restore(&managers, None));
    Ok(())
}

/// Restores the unreachable managers. Where too few hosts are up for a quorum, a new cluster on `own` is the last step; where
/// enough are up, a new cluster would split the swarm.
fn restore(managers: &Managers, own: Option<&Host>) -> Remedy {
    let mut steps = Vec::new();
    for manager in managers
        .silent()
        .filter(|manager| manager.standing != Standing::Left)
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
    if managers.present() + managers.recoverable() >= managers.needed() {
        // A host whose engine left the swarm refuses connections like one whose engine is stopped.
        if managers
            .silent()
            .any(|manager| matches!(manager.standing, Standing::EngineOff))
        {
            steps.push(step!(
                "swarm/find-departed-managers",
                Target::RemainingManager
            ));
        }
        if managers
            .silent()
            .any(|manager| manager.standing == Standing::OtherSwarm)
        {
            steps.push(step!("swarm/confirm-other-swarm", Target::RemainingManager));
        }
        return remedy!("swarm/restore-unreachable-managers", Target::AnyManager).then(steps);
    }
    let node = own.map_or(Target::RemainingManager, |host| {
        Target::Node(host.name.clone())
    });
    let lost = managers
        .silent()
        .map(|manager| manager.label.to_string())
        .collect();
    let flags = own.map(init_flags).unwrap_or_default();
    steps.push(Step::ForceNewCluster { node, lost, flags });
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

/// Whether no probe of any other node was answered. From here, that looks the same as their loss.
fn reaches_nobody(host: &Host) -> bool {
    let is_answered =
        |probe: &Probe| matches!(probe.outcome, Outcome::Open | Outcome::Refused { .. });
    !host.probes.items().is_empty() && host.probes.lacks(is_answered)
}

fn report<'f>(host: &Host, first: Evidence, out: &'f mut Findings<'_>) -> &'f mut Finding {
    if Identity::of_host(host).membership == Membership::Outside {
        let summary = format!("the swarm that {} tries to join has no leader", host.name);
        return out
            .report(Subject::Cluster, summary, first)
            .confidence(Confidence::Medium)
            .remedy(remedy!(
                "swarm/restore-other-managers",
                Target::OtherManager
            ));
    }

    let managers = Managers::seen_from(host, 1);
    let enough = managers
        .as_ref()
        .is_ok_and(|managers| managers.present() >= managers.needed());
    let (subject, summary) = match &managers {
        Ok(managers) if enough => {
            let others = managers.present().saturating_sub(1);
            let all = match managers.known() {
                1 => "and it is the only manager".to_owned(),
                2 => "although the other manager accepts connections".to_owned(),
                _ => format!(
                    "although {others} of the {} other managers accept connections",
                    managers.known() - 1
                ),
            };
            (
                Subject::Node(host.name.clone()),
                format!("this manager sees no leader, {all}"),
            )
        }
        // From outside, an engine that has left looks like one that is stopped.
        Ok(Managers { others, .. })
            if others.len() == 1 && others[0].standing == Standing::EngineOff =>
        {
            let other = &others[0].label;
            (
                Subject::Cluster,
                format!(
                    "the swarm has no leader because its other manager, {other}, has left it or its dockerd is stopped"
                ),
            )
        }
        Ok(Managers { others, .. })
            if others.len() == 1 && others[0].standing == Standing::OtherSwarm =>
        {
            let other = &others[0].label;
            (
                Subject::Cluster,
                format!(
                    "the swarm has no leader because its other manager, {other}, now manages another swarm"
                ),
            )
        }
        Ok(managers) if reaches_nobody(host) => (
            Subject::Cluster,
            format!(
                "this manager sees no leader because only {}. It may be the one that is cut off",
                managers.count()
            ),
        ),
        Ok(managers) => (
            Subject::Cluster,
            format!(
                "this manager sees no leader because only {}",
                managers.count()
            ),
        ),
        Err(_) => (Subject::Cluster, "the managers have no leader".to_owned()),
    };
    let finding = out.report(subject, summary, first);
    if let (Ok(managers), Ok(probes)) = (&managers, host.probes.get()) {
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
        if enough && managers.known() == 1 {
            finding
                .confidence(Confidence::Medium)
                .remedy(remedy!("swarm/relieve-only-manager", host));
        } else if enough {
            finding
                .confidence(Confidence::Medium)
                .remedy(run_on_another_manager(host));
        } else {
            finding.remedy(restore(managers, Some(host)));
        }
    } else {
        finding.remedy(run_on_another_manager(host));
    }
    finding
}
