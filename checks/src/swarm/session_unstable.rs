use swarm_catalogue::{ErrorClass, has_error};
use swarm_facts::log::{Line, Log, Program};
use swarm_facts::swarm::Node;
use swarm_facts::{Host, NodeName, SignedDuration, Sourced, Timestamp};
use swarm_model::phrase::joined;
use swarm_model::{
    CheckContext, CheckResult, Confidence, Evidence, Finding, Findings, Headline, Remedy, Subject,
    freshness,
};

check! {
    /// A node loses its session with the managers again and again, and gets it back within seconds.
    ///
    /// ## Why it matters
    /// The managers mark a node as down after three missed heartbeats. They start its tasks on other nodes, and the node
    /// stops its old containers when it comes back. So all services on the node restart, yet `docker node ls` shows nothing
    /// wrong a minute later.
    ///
    /// ## How to fix it
    /// Compare the times with those of backups, snapshots and migrations of the virtual machine, and with the load of both
    /// hosts. If such pauses are normal, let the managers wait longer: `docker swarm update --dispatcher-heartbeat 15s`.
    ///
    /// ## When it is wrong
    /// This finding can be wrong when the engine of the node, or the managers, were restarted several times in the last
    /// day.
    ///
    /// Source: swarmkit `agent/session.go`, `manager/dispatcher/dispatcher.go`; moby#36031, moby#38203, moby#40330, moby#43508.
    "swarm/session-unstable": Warning, "a node loses its session with the managers again and again";
    healthy "the sessions of the nodes are stable";
    needs EngineLog, Nodes;
    shows Steady;
    for each Host: run
}

/// Lines that are at most this far apart belong to the same loss of a session. The agent tries again after at most 8 s.
const MAX_GAP_WITHIN_LOSS: SignedDuration = SignedDuration::from_mins(1);
/// Maintenance does not explain this many losses, if they are spread over at least [`MIN_SPAN_OF_LOSSES`].
const MIN_LOSSES: usize = 4;
const MIN_SPAN_OF_LOSSES: SignedDuration = SignedDuration::from_hours(2);

/// Looks for this node's own missed heartbeats first. Otherwise, on a manager, looks for nodes that keep registering again.
fn run(host: &Host, ctx: &CheckContext<'_>, out: &mut Findings<'_>) -> CheckResult {
    let log = host.log.get()?;
    let now = log.now(ctx.snapshot.taken);

    let own_losses =
        Losses::new(recent_engine_lines(log, now).filter(|line| is_missed_heartbeat(line)));
    if own_losses.are_many() {
        let summary = headline!(
            "{} missed its heartbeats to the managers {}: the host, a manager or the path between them pauses",
            host.name,
            own_losses.describe_frequency(now)
        );
        own_losses
            .report(&host.name, summary, log, out)
            .remedy(find_the_pause(&host.name));
        return Ok(());
    }

    let nodes = match ctx.snapshot.nodes.get() {
        Ok(nodes) => nodes,
        Err(gap) if gap.why.is_inconclusive() => return Err(gap),
        // Only managers list nodes, and only the leader gives them sessions.
        Err(_) => return Ok(()),
    };

    // A manager starts its dispatcher when it becomes the leader. All nodes then register again, which does not count.
    let elections: Vec<Timestamp> = recent_engine_lines(log, now)
        .filter(|line| line.message == "dispatcher starting")
        .filter_map(|line| line.at)
        .collect();
    for node in nodes.iter() {
        let registered = Losses::new(
            recent_engine_lines(log, now)
                .filter(|line| is_registration_of(line, node))
                .filter(|line| !follows_election(line, &elections)),
        );
        if registered.are_many() {
            let summary = headline!(
                "{} reconnected to this manager {}: it keeps losing its session, or its dockerd keeps restarting",
                node.name,
                registered.describe_frequency(now)
            );
            registered
                .report(&node.name, summary, log, out)
                .confidence(Confidence::Medium)
                .remedy(find_the_pause(&node.name));
        }
    }
    Ok(())
}

fn recent_engine_lines(log: &Log, now: Timestamp) -> impl Iterator<Item = &Line> {
    log.lines.iter().filter(move |line| {
        line.program == Program::Engine && line.age(now) <= freshness::DAMAGE.as_secs()
    })
}

fn follows_election(line: &Line, elections: &[Timestamp]) -> bool {
    let Some(at) = line.at else {
        return false;
    };
    elections
        .iter()
        .any(|start| (0..=MAX_GAP_WITHIN_LOSS.as_secs()).contains(&seconds_between(*start, at)))
}

/// The last line of each loss of a session.
struct Losses<'a>(Vec<(Timestamp, &'a Line)>);

impl<'a> Losses<'a> {
    /// Groups lines that follow each other closely into one loss.
    fn new(lines: impl Iterator<Item = &'a Line>) -> Self {
        let mut losses: Vec<(Timestamp, &Line)> = Vec::new();
        for line in lines {
            let Some(at) = line.at else { continue };
            match losses.last_mut() {
                Some((last_at, last_line))
                    if seconds_between(*last_at, at) <= MAX_GAP_WITHIN_LOSS.as_secs() =>
                {
                    *last_at = at;
                    *last_line = line;
                }
                _ => losses.push((at, line)),
            }
        }
        Self(losses)
    }

    fn are_many(&self) -> bool {
        let [(first, _), .., (last, _)] = self.0[..] else {
            return false;
        };
        self.0.len() >= MIN_LOSSES && seconds_between(first, last) >= MIN_SPAN_OF_LOSSES.as_secs()
    }

    /// `14 times in the last 4 h`. The hours are rounded up.
    fn describe_frequency(&self, now: Timestamp) -> String {
        const HOUR: i64 = 3600;

        let seconds = self
            .0
            .first()
            .map_or(0, |(first, _)| seconds_between(*first, now));
        let hours = (seconds + HOUR - 1) / HOUR;
        format!("{} times in the last {hours} h", self.0.len())
    }

    fn report<'f>(
        &self,
        node: &NodeName,
        summary: Headline,
        log: &Sourced<Log>,
        out: &'f mut Findings<'_>,
    ) -> &'f mut Finding {
        let times = joined(
            self.0
                .iter()
                .map(|(at, _)| at.strftime("%m-%d %H:%M").to_string()),
        );
        let finding = out.report(
            Subject::Node(node.clone()),
            summary,
            Evidence::value(log, format!("at {times} UTC")),
        );
        if let Some((_, line)) = self.0.last() {
            finding.with(Evidence::log(log, line));
        }
        finding
    }
}

fn seconds_between(from: Timestamp, to: Timestamp) -> i64 {
    to.as_second() - from.as_second()
}

/// Whether a heartbeat got no answer, or reached a manager that had already marked the node as down. The restart of a manager
/// does not match, because it closes the connection instead.
fn is_missed_heartbeat(line: &Line) -> bool {
    let is_about_session = line.message == "agent: session failed"
        || line.message.starts_with("heartbeat to manager ");
    is_about_session && has_error(ErrorClass::HeartbeatMissed, line.error())
}

/// Whether the dispatcher gave this node a session: `worker i76v0tg886229zsx1qzgfuit9 was successfully registered`.
fn is_registration_of(line: &Line, node: &Node) -> bool {
    let id = line
        .message
        .strip_prefix("worker ")
        .and_then(|rest| rest.strip_suffix(" was successfully registered"));
    id == Some(node.id.as_str())
}

fn find_the_pause(node: &NodeName) -> Remedy {
    remedy!("swarm/find-pauses", node)
}
