use swarm_catalogue::{ErrorClass, has_error};
use swarm_facts::log::{Line, Log, Program};
use swarm_facts::swarm::LocalState;
use swarm_facts::{Host, SignedDuration, Sourced, Timestamp};
use swarm_model::members::departure::Departure;
use swarm_model::phrase::{counted, format_minute};
use swarm_model::{
    Change, CheckContext, CheckResult, Condition, Confidence, Evidence, Findings, Remedy, Severity,
    Step, Target, freshness,
};

check! {
    /// This engine is no longer in its swarm, because it lost its state or left as the only manager.
    ///
    /// ## Why it matters
    /// The data root holds the identity of a node. When the engine starts with another data root, an unmounted disk or an
    /// emptied one, it starts without errors and without any state: no swarm, no images, no volumes. The managers show the
    /// node as Down, and a manager that starts this way is missing from the quorum.
    /// When the only manager leaves, it deletes the state of the swarm, and its workers go on without a manager. That is reported for an hour.
    ///
    /// ## How to fix it
    /// Restore the old data root: mount the disk, or set `data-root` to the old path, and restart the engine. If the data is
    /// lost, join again and remove the old entry.
    ///
    /// ## When it is wrong
    /// You can ignore this finding when the data root was emptied on purpose, to take the host out of the swarm, or when
    /// the whole swarm is being taken down.
    ///
    /// Source: moby `daemon/cluster/cluster.go` (the engine resumes its swarm if `swarm/docker-state.json` exists).
    "swarm/membership-lost": Error, "the engine has lost its membership in the swarm";
    healthy "the engine kept its swarm membership over its last start";
    needs Info, SwarmState, Certificates, EngineLog, DaemonJson;
    shows Membership;
    it measures;
    for each Host: run
}

/// If the engine has no swarm state at all, its log decides: either it was a member until its last stop and lost the state,
/// or it left on purpose, which matters only if that left other nodes without a manager.
fn run(host: &Host, ctx: &CheckContext<'_>, out: &mut Findings<'_>) -> CheckResult {
    let info = host.info.get()?;
    if info.swarm.state != LocalState::Inactive {
        return Ok(());
    }
    let state = host.swarm_state.get()?;
    // If the state file or the certificate still exists, the state is damaged rather than lost, which other checks report.
    if state.value.is_some() || host.certificate.get()?.value.is_some() {
        return Ok(());
    }

    let log = host.log.get()?;
    let Some(EarlierMembership { id, line, started }) = earlier_membership(log) else {
        report_departure(host, log, ctx, out);
        return Ok(());
    };

    let root = if info.data_root.is_empty() {
        DEFAULT_ROOT
    } else {
        &info.data_root
    };
    let file_with_remapping = host
        .daemon_json
        .get()?
        .value
        .as_ref()
        .filter(|file| file.key(REMAP).is_some_and(|user| user != ""));
    let summary = match file_with_remapping {
        Some(_) => format!(
            "node {id} lost its swarm: {REMAP} has moved its data root to {root}, which has no swarm state"
        ),
        None => format!(
            "node {id} lost its swarm between {} and {}: its data root {root} has no swarm state",
            format_time(line.at),
            format_time(started.at)
        ),
    };

    let manager = Target::manager(ctx.manager().filter(|manager| *manager != host.name));
    let remedy = match file_with_remapping {
        Some(file) => end_remapping(host, file.path.clone()),
        None => restore_data_root(host, root, id, manager),
    };

    let finding = out.report(
        host,
        summary,
        Evidence::value(
            info,
            format!("LocalNodeState: inactive; DockerRootDir: {root}"),
        ),
    );
    finding
        .with(Evidence::absent(state, "docker-state.json"))
        .with(Evidence::log(log, line))
        .with(Evidence::log(log, started))
        .confidence(Confidence::Medium)
        .remedy(remedy);
    Ok(())
}

fn format_time(at: Option<Timestamp>) -> String {
    at.map_or_else(
        || "an unknown time".to_owned(),
        |at| at.strftime("%Y-%m-%d %H:%M:%S UTC").to_string(),
    )
}

fn end_remapping(host: &Host, file: String) -> Remedy {
    let node = Target::from(&host.name);
    let pointer = format!("/{REMAP}");
    let edit = Step::new(
        node.clone(),
        Change::EditJson {
            file,
            pointer,
            to: None,
            rejected: false,
        },
    );
    remedy!("swarm/end-remapping", host).then([edit, Step::restart_engine(node)])
}

fn restore_data_root(host: &Host, root: &str, id: &str, manager: Target) -> Remedy {
    let mut remedy = remedy!(
        "swarm/restore-data-root",
        host,
        root,
        id,
        other_site = manager
    );
    // The data root may have been moved without its content, which is then still in the default folder.
    if root != DEFAULT_ROOT {
        remedy
            .steps
            .insert(1, step!("swarm/copy-data-root", host, root));
    }
    remedy
}

/// Reports a manager that recently left other nodes behind.
fn report_departure(
    host: &Host,
    log: &Sourced<Log>,
    ctx: &CheckContext<'_>,
    out: &mut Findings<'_>,
) {
    let Some(Departure {
        line,
        abandoned,
        managers,
    }) = Departure::find(log)
    else {
        return;
    };
    // `managers` is the number of managers at that time, or `None` if the log does not show it.
    let had_other_managers = managers.is_some_and(|count| count > 1);
    let was_only_manager = managers.is_some() && !had_other_managers;
    let is_old = ctx.age_of(line.at) > freshness::EVENT;
    // `preflight --join` asks whether the host can join a swarm, and having left another one does not prevent that.
    let is_preflight = host.join.peek().is_some();
    if had_other_managers || is_old || is_preflight {
        return;
    }

    let name = &host.name;
    let at = line.at.map(format_minute).unwrap_or_default();
    let nodes = counted(abandoned, "node");
    let (summary, severity) = if was_only_manager {
        (
            headline!(
                "the only manager, {}, left the swarm at {at} and left {nodes} behind",
                name
            ),
            Severity::Error,
        )
    } else {
        (
            headline!(
                "the manager {} left the swarm at {at}, while it served {nodes}",
                name
            ),
            Severity::Warning,
        )
    };

    let finding = out.report(host, summary, Evidence::log(log, line));
    finding
        .severity(severity)
        .remedy(remedy!("swarm/replace-departed-manager", host));
    if was_only_manager {
        // The only manager took the quorum with it.
        finding.links.shows = &[Condition::Membership, Condition::Quorum];
    }
}

const DEFAULT_ROOT: &str = "/var/lib/docker";

/// The key of daemon.json with which the engine uses a folder below its data root.
const REMAP: &str = "userns-remap";

/// The membership before the last start.
struct EarlierMembership<'a> {
    id: &'a str,
    /// The last line that the swarm node logged.
    line: &'a Line,
    /// The last start of the engine.
    started: &'a Line,
}

/// How long a leaving node may still log lines.
const LEAVE_GRACE: SignedDuration = SignedDuration::from_secs(15);

/// Finds the membership that the engine had when it last stopped, if it has logged nothing about a swarm since.
fn earlier_membership(log: &Log) -> Option<EarlierMembership<'_>> {
    let last_start = log.lines.iter().rposition(Line::is_engine_start)?;
    let (past, present) = log.lines.split_at(last_start);
    let (started, since_start) = present.split_first()?;
    // If the engine has mentioned a swarm since its start, it did not lose its state at that start: either it joined and left
    // again, or its swarm component failed and still has the state.
    if since_start.iter().any(mentions_swarm) {
        return None;
    }

    let previous_start = past.iter().rposition(Line::is_engine_start).unwrap_or(0);
    let previous_run = &past[previous_start..];
    let line = previous_run.iter().rfind(|line| is_from_swarm_node(line))?;
    if has_left_on_purpose(previous_run, line) {
        return None;
    }

    Some(EarlierMembership {
        id: line.fields.get("node.id")?,
        line,
        started,
    })
}

fn is_from_swarm_node(line: &Line) -> bool {
    line.program == Program::Engine && line.fields.contains_key("node.id")
}

fn mentions_swarm(line: &Line) -> bool {
    is_from_swarm_node(line)
        || line.message.contains("swarm")
        || line.message.contains("cluster exited")
}

/// Whether the node ran `docker swarm leave`: its agent ended although the engine had not been asked to stop. If the node
/// logged more than [`LEAVE_GRACE`] later, it was a member again.
fn has_left_on_purpose(previous_run: &[Line], last_of_node: &Line) -> bool {
    let Some(end) = previous_run
        .iter()
        .rposition(|line| has_error(ErrorClass::AgentEnds, &line.message))
    else {
        return false;
    };
    let was_shutdown = previous_run[..=end]
        .iter()
        .any(|line| line.message.starts_with("Processing signal '"));
    if was_shutdown {
        return false;
    }

    match (last_of_node.at, previous_run[end].at) {
        (Some(last), Some(left)) => last.duration_since(left).as_secs() <= LEAVE_GRACE.as_secs(),
        // Without timestamps nothing shows that the node was a member again.
        _ => true,
    }
}

#[cfg(test)]
mod tests {
    use super::earlier_membership;
    use swarm_facts::log::Log;
    use swarm_facts::parse::log::{Reading, read};

    fn log(lines: &[(u32, &str, bool)]) -> Log {
        let text: String = lines
            .iter()
            .map(|(second, message, node)| {
                let node = if *node { " node.id=abc" } else { "" };
                format!("time=\"2026-11-22T21:00:{second:02}Z\" level=info msg={message:?}{node}\n")
            })
            .collect();
        let written = "2026-11-22T22:00:00Z".parse().unwrap();
        read(
            "messages",
            &text,
            &Reading {
                written,
                offset_seconds: 0,
                since: None,
            },
        )
    }

    const UP: (u32, &str, bool) = (1, "Starting up", false);
    const SELECTED: (u32, &str, bool) = (2, "manager selected by agent for new session", true);
    const ENDED: (u32, &str, bool) = (30, "shutting down certificate renewal routine", true);
    const ASKED: (u32, &str, bool) = (29, "Processing signal 'terminated'", false);
    const AGAIN: (u32, &str, bool) = (40, "Starting up", false);

    #[test]
    fn a_node_that_did_not_leave_was_a_member_to_the_end() {
        assert_eq!(
            earlier_membership(&log(&[UP, SELECTED, AGAIN])).unwrap().id,
            "abc"
        );
        assert!(earlier_membership(&log(&[UP, SELECTED, ASKED, ENDED, AGAIN])).is_some());
    }

    #[test]
    fn a_node_that_left_or_joined_since_has_lost_nothing() {
        assert!(earlier_membership(&log(&[UP, SELECTED, ENDED, AGAIN])).is_none());
        assert!(
            earlier_membership(&log(&[
                UP,
                SELECTED,
                ENDED,
                (35, "session was closed", true),
                AGAIN
            ]))
            .is_none()
        );
        assert!(earlier_membership(&log(&[UP, SELECTED, AGAIN, (41, "session", true)])).is_none());
        assert!(earlier_membership(&log(&[UP, AGAIN])).is_none());
        assert!(earlier_membership(&log(&[SELECTED])).is_none());
    }
}
