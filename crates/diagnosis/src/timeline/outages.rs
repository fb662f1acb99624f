//! Merges the sources' records of a node's absence into one episode, and infers its cause.

use super::absences::{Absence, Ending, ExitKind, Seen};
use super::period::{Period, group_by_time};
use super::records::{NodeHistory, Records};
use super::{Episode, Kind};
use std::collections::BTreeMap;
use swarm_facts::SignedDuration;
use swarm_model::conditions::Condition;
use swarm_terminal::text::duration;

/// Sources notice the same absence up to this far apart.
const MAX_SOURCE_SPREAD: SignedDuration = SignedDuration::from_secs(5);
/// A frozen dockerd may still log this long after its peers date the start of its silence.
const FREEZE_START_MARGIN_SECS: i64 = 1;
/// A dockerd that runs again may log this long before its peers notice.
const FREEZE_END_MARGIN_SECS: i64 = 2;

/// The episodes in which nodes were away. Sessions alone are left to [`find_unexplained_sessions`].
pub(super) fn find(absences: &[Absence], records: &Records<'_>) -> Vec<Episode> {
    let mut by_node: BTreeMap<&str, Vec<&Absence>> = BTreeMap::new();
    for absence in absences
        .iter()
        .filter(|absence| !matches!(absence.seen, Seen::Session(_)))
    {
        by_node.entry(&absence.node).or_default().push(absence);
    }

    let mut episodes = Vec::new();
    for (node, node_absences) in by_node {
        let sessions: Vec<_> = absences
            .iter()
            .filter(|absence| absence.node == node && matches!(absence.seen, Seen::Session(_)))
            .collect();
        for (period, mut sources) in
            group_by_time(node_absences, MAX_SOURCE_SPREAD.as_secs(), |absence| {
                absence.period
            })
        {
            sources.extend(
                sessions
                    .iter()
                    .filter(|absence| absence.period.overlaps(period)),
            );
            episodes.push(outage_episode(node, period, &sources, records));
        }
    }
    episodes
}

/// The sessions that failed while their node ran, and that no other episode explains.
pub(super) fn find_unexplained_sessions(
    absences: &[Absence],
    known: &[Episode],
    records: &Records<'_>,
) -> Vec<Episode> {
    let mut episodes = Vec::new();
    for absence in absences {
        let Seen::Session(error) = &absence.seen else {
            continue;
        };
        if known
            .iter()
            .any(|episode| explains_lost_session(episode, absence, records))
        {
            continue;
        }

        let what = format!("{} lost its session with the managers", absence.node);
        let mut episode = Episode::new(Kind::Heartbeat, &absence.node, absence.period, what);
        episode.cause = Some(with_troubles(
            error.clone(),
            &absence.node,
            absence.period,
            records,
        ));
        episode.broken = Some(Condition::ManagerPort);
        episode.evidence.push(absence.proof.clone());
        episodes.push(episode);
    }
    episodes
}

fn explains_lost_session(episode: &Episode, absence: &Absence, records: &Records<'_>) -> bool {
    let is_manager_outage =
        episode.breaks(Condition::Session) && records.may_be_manager(&episode.subject);
    let is_related = episode.subject == absence.node || is_manager_outage;
    let spread = MAX_SOURCE_SPREAD.as_secs();
    is_related
        && episode
            .period()
            .widened(spread, spread)
            .contains(absence.period.start)
}

/// Everything that the sources say about one absence of a node.
#[derive(Default)]
struct Symptoms<'a> {
    /// The downtimes of dockerd in the node's own log.
    endings: Vec<(Period, &'a Ending)>,
    /// When gossip did not work.
    gossip_silence: Option<Period>,
    left_gossip: bool,
    restarted_gossip: bool,
    is_marked_down: bool,
    /// The first lost session, with its error.
    lost_session: Option<(Period, &'a str)>,
}

impl<'a> Symptoms<'a> {
    fn from_sources(sources: &[&'a Absence]) -> Self {
        let mut symptoms = Self::default();
        for source in sources {
            match &source.seen {
                Seen::Engine(ending) => symptoms.endings.push((source.period, ending)),
                Seen::Gossip {
                    left, restarted, ..
                } => {
                    symptoms.left_gossip |= left;
                    symptoms.restarted_gossip |= restarted;
                    symptoms.add_gossip_silence(source.period);
                }
                Seen::Isolated => symptoms.add_gossip_silence(source.period),
                Seen::Down => symptoms.is_marked_down = true,
                Seen::Session(error) => {
                    symptoms.lost_session.get_or_insert((source.period, error));
                }
            }
        }
        symptoms
    }

    fn add_gossip_silence(&mut self, period: Period) {
        self.gossip_silence = Some(self.gossip_silence.unwrap_or(period).with(period));
    }
}

/// What happened to a node, as inferred from its symptoms.
struct Outage {
    kind: Kind,
    period: Period,
    what: String,
    cause: String,
}

/// Takes the first explanation that fits: a downtime in the node's own log, a stop or restart that its peers saw, a frozen
/// dockerd, missed heartbeats, and otherwise a failure of gossip alone.
fn outage_episode(
    node: &str,
    period: Period,
    sources: &[&Absence],
    records: &Records<'_>,
) -> Episode {
    let symptoms = Symptoms::from_sources(sources);
    // A log without any line of dockerd says nothing about what dockerd did.
    let own_log = records
        .history(node)
        .filter(|history| !history.line_times.is_empty());
    let outage = logged_downtime(node, period, &symptoms.endings)
        .or_else(|| downtime_seen_by_gossip(node, period, &symptoms))
        .or_else(|| freeze(node, symptoms.gossip_silence?, own_log?))
        .or_else(|| missed_heartbeats(node, period, &symptoms))
        .unwrap_or_else(|| gossip_failure(node, period, own_log));

    let mut episode = Episode::new(outage.kind, node, outage.period, outage.what);
    episode.broken = Some(match outage.kind {
        Kind::Reboot | Kind::Engine => Condition::Engine,
        // Only the node's own log shows that its other connections kept working.
        Kind::Gossip if own_log.is_some() => Condition::GossipPort,
        _ => Condition::Link,
    });
    episode.cause = Some(with_troubles(outage.cause, node, outage.period, records));
    if symptoms.is_marked_down {
        episode.effects.push("the managers marked it Down".into());
    }
    episode.evidence = sources.iter().map(|source| source.proof.clone()).collect();
    episode
}

fn logged_downtime(
    node: &str,
    mut period: Period,
    endings: &[(Period, &Ending)],
) -> Option<Outage> {
    let &(first, ending) = endings.first()?;
    let &(last, _) = endings.last()?;
    // A peer that stopped before the node returned never logs the return, so fall back to the node's own log.
    period.end = period.end.or(last.end);

    // The host was already down before its boot. Unless a peer noticed, only its last line says since when.
    let was_noticed_earlier = period.start < first.start;
    let silent_since = if ending.rebooted && !was_noticed_earlier {
        ending.last_line
    } else {
        None
    };
    period.start = silent_since.unwrap_or(period.start);

    let rebooted = endings.iter().any(|(_, ending)| ending.rebooted);
    let what = match endings.len() {
        _ if silent_since.is_some() => format!("{node} went silent and later rebooted"),
        _ if rebooted => format!("{node} rebooted"),
        1 => format!("dockerd on {node} was down"),
        times => format!("dockerd on {node} was down {times} times"),
    };
    let starts_at_exit = was_noticed_earlier || silent_since.is_some();
    Some(Outage {
        kind: if rebooted { Kind::Reboot } else { Kind::Engine },
        period,
        what,
        cause: describe_ending(ending, first, starts_at_exit),
    })
}

fn downtime_seen_by_gossip(node: &str, period: Period, symptoms: &Symptoms<'_>) -> Option<Outage> {
    let (what, cause) = if symptoms.left_gossip {
        (
            format!("{node} was away"),
            "its dockerd was stopped, or it left the swarm",
        )
    } else if symptoms.restarted_gossip {
        (
            format!("dockerd on {node} was down"),
            "it restarted without a shutdown: a crash, a kill or a reset of the host",
        )
    } else {
        return None;
    };
    Some(Outage {
        kind: Kind::Engine,
        period,
        what,
        cause: cause.to_owned(),
    })
}

fn freeze(node: &str, silence: Period, own_log: &NodeHistory<'_>) -> Option<Outage> {
    let cause = "its dockerd or the whole host stood still: it logged nothing, and did not restart";
    is_frozen(own_log, silence).then(|| Outage {
        kind: Kind::Heartbeat,
        period: silence,
        what: format!("{node} did not answer"),
        cause: cause.to_owned(),
    })
}

fn missed_heartbeats(node: &str, mut period: Period, symptoms: &Symptoms<'_>) -> Option<Outage> {
    if !symptoms.is_marked_down && symptoms.lost_session.is_none() {
        return None;
    }

    let lost_gossip = symptoms.gossip_silence.is_some();
    let has_returned = period.end.is_some();
    let cause = match symptoms.lost_session {
        // Only a running dockerd logs that it has lost its session.
        Some(_) if lost_gossip => {
            "it was cut off from the other nodes, while its dockerd kept running".to_owned()
        }
        Some((session, error)) => {
            period.start = period.start.min(session.start);
            format!("it did not reach a manager: {error}")
        }
        None if lost_gossip && has_returned => {
            "it was cut off or stood still; its dockerd did not restart".to_owned()
        }
        None => "the managers got no heartbeat; its own log may say why".to_owned(),
    };
    Some(Outage {
        kind: Kind::Heartbeat,
        period,
        what: format!("{node} missed its heartbeats"),
        cause,
    })
}

fn gossip_failure(node: &str, period: Period, own_log: Option<&NodeHistory<'_>>) -> Outage {
    let cause = if own_log.is_some() {
        "packets to port 7946 did not pass, while its session with the managers went on"
    } else {
        "it did not answer on port 7946: the port was blocked, or the node was cut off or stood still"
    };
    Outage {
        kind: Kind::Gossip,
        period,
        what: format!("gossip with {node} failed"),
        cause: cause.to_owned(),
    }
}

/// Whether dockerd logged nothing while the others missed it. If it were only cut off, it would log failed probes every second.
fn is_frozen(history: &NodeHistory<'_>, period: Period) -> bool {
    let without_margins = period.widened(-FREEZE_START_MARGIN_SECS, -FREEZE_END_MARGIN_SECS);
    let log_reaches_back = history
        .line_times
        .first()
        .is_some_and(|first| *first < period.start);
    let is_long_enough = period
        .end
        .is_none_or(|end| end.duration_since(period.start) >= MAX_SOURCE_SPREAD);
    log_reaches_back && is_long_enough && !history.has_logged_in(without_margins)
}

/// Why dockerd ended. Unless the episode `starts_at_exit`, the text says how much earlier the exit may have been.
fn describe_ending(ending: &Ending, downtime: Period, starts_at_exit: bool) -> String {
    let mut text = match (&ending.how, ending.rebooted) {
        (Some(ExitKind::Stopped), true) => "the host was shut down in order".to_owned(),
        (Some(ExitKind::Stopped), false) => {
            "it was stopped with a signal, as by systemctl or a package upgrade".to_owned()
        }
        (Some(ExitKind::Crashed(message)), _) => format!("dockerd crashed: {message}"),
        (Some(ExitKind::OutOfMemory), _) => "the kernel killed dockerd: out of memory".to_owned(),
        (Some(ExitKind::Killed(signal)), _) => format!("dockerd was killed by signal {signal}"),
        (None, true) if ending.last_line.is_none() => {
            "the log does not reach back before this boot".to_owned()
        }
        (None, true) => {
            "dockerd logged no shutdown: a power loss, a reset or a kernel panic".to_owned()
        }
        (None, false) if ending.last_line.is_none() => "it did not start".to_owned(),
        (None, false) => "it ended without a log line, as after SIGKILL or a power loss".to_owned(),
    };

    if !starts_at_exit && let Some(last_line) = ending.last_line {
        let millis =
            u64::try_from(downtime.start.duration_since(last_line).as_millis()).unwrap_or(0);
        text += &format!("; that was up to {} earlier", duration(millis));
    }
    if let Some(error) = &ending.start_error {
        text += &format!("; a start failed: {error}");
    }
    text
}

/// Appends the other problems that the node logged around that time, such as a lack of memory.
fn with_troubles(cause: String, node: &str, period: Period, records: &Records<'_>) -> String {
    let troubles = records
        .history(node)
        .map(|history| history.troubles(period))
        .unwrap_or_default();
    [cause]
        .into_iter()
        .chain(troubles)
        .collect::<Vec<_>>()
        .join("; ")
}
