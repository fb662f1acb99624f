//! The episodes of nodes: all that the sources say about one absence, with its cause.

use super::absences::{Absence, Ending, How, Seen};
use super::period::{Period, grouped};
use super::records::{NodeHistory, Records};
use super::{Episode, Kind};
use std::collections::BTreeMap;
use swarm_facts::SignedDuration;
use swarm_model::conditions::Condition;
use swarm_terminal::text::duration;

/// Sources notice the same absence up to this far apart.
const MAX_SOURCE_SPREAD: SignedDuration = SignedDuration::from_secs(5);

/// The episodes in which nodes were away. Sessions alone are left to [`of_sessions`].
pub(super) fn of(absences: &[Absence], records: &Records<'_>) -> Vec<Episode> {
    let mut by_node: BTreeMap<&str, Vec<&Absence>> = BTreeMap::new();
    for absence in absences
        .iter()
        .filter(|it| !matches!(it.seen, Seen::Session(_)))
    {
        by_node.entry(&absence.node).or_default().push(absence);
    }
    let mut episodes = Vec::new();
    for (node, own) in by_node {
        let sessions: Vec<_> = absences
            .iter()
            .filter(|it| it.node == node && matches!(it.seen, Seen::Session(_)))
            .collect();
        for (period, mut sources) in grouped(own, MAX_SOURCE_SPREAD.as_secs(), |it| it.period) {
            sources.extend(sessions.iter().filter(|it| it.period.overlaps(period)));
            episodes.push(outage(node, period, &sources, records));
        }
    }
    episodes
}

/// The sessions that failed while their node ran, and that no other episode explains.
pub(super) fn of_sessions(
    absences: &[Absence],
    known: &[Episode],
    records: &Records<'_>,
) -> Vec<Episode> {
    let unexplained = absences.iter().filter_map(|absence| {
        let Seen::Session(error) = &absence.seen else {
            return None;
        };
        let explains = |episode: &Episode| {
            let concerns = episode.subject == absence.node
                || episode.breaks(Condition::Session) && records.may_manage(&episode.subject);
            concerns
                && episode
                    .period()
                    .widened(MAX_SOURCE_SPREAD.as_secs(), MAX_SOURCE_SPREAD.as_secs())
                    .has(absence.period.start)
        };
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
        (!known.iter().any(explains)).then_some(episode)
    });
    unexplained.collect()
}

fn outage(node: &str, mut period: Period, sources: &[&Absence], records: &Records<'_>) -> Episode {
    let has = |wanted: fn(&Seen) -> bool| sources.iter().any(|it| wanted(&it.seen));
    let endings: Vec<_> = sources
        .iter()
        .filter_map(|it| {
            if let Seen::Engine(ending) = &it.seen {
                Some((it.period, ending))
            } else {
                None
            }
        })
        .collect();
    let is_down = has(|it| *it == Seen::Down);
    let in_gossip = sources
        .iter()
        .filter(|it| matches!(it.seen, Seen::Gossip { .. } | Seen::Isolated));
    let in_gossip = in_gossip.map(|it| it.period).reduce(Period::with);
    let session = sources.iter().find_map(|it| {
        if let Seen::Session(error) = &it.seen {
            Some((it.period, error))
        } else {
            None
        }
    });
    let history = records
        .history(node)
        .filter(|history| !history.written.is_empty());
    let (kind, what, cause) = if let Some((own, ending)) = endings.first() {
        // A node that stopped before it saw the return still misses it.
        let last = endings.last().and_then(|(own, _)| own.end);
        period.end = if period.end.is_none() && last.is_some() {
            last
        } else {
            period.end
        };
        let rebooted = endings.iter().any(|(_, it)| it.rebooted);
        let mut is_dated = period.start < own.start;
        // The host was also down before its boot, and only its last line says since when.
        let went_silent = if ending.rebooted && !is_dated {
            ending.last_line
        } else {
            None
        };
        if let Some(last_line) = went_silent {
            (period.start, is_dated) = (last_line, true);
        }
        let what = match (rebooted, endings.len()) {
            (true, _) if went_silent.is_some() => format!("{node} went silent and later rebooted"),
            (true, _) => format!("{node} rebooted"),
            (false, 1) => format!("dockerd on {node} was down"),
            (false, times) => format!("dockerd on {node} was down {times} times"),
        };
        (
            if rebooted { Kind::Reboot } else { Kind::Engine },
            what,
            ended(ending, *own, is_dated),
        )
    } else if has(|it| matches!(it, Seen::Gossip { left: true, .. })) {
        (
            Kind::Engine,
            format!("{node} was away"),
            "its dockerd was stopped, or it left the swarm".to_owned(),
        )
    } else if has(|it| {
        matches!(
            it,
            Seen::Gossip {
                restarted: true,
                ..
            }
        )
    }) {
        let cause = "it restarted without a shutdown: a crash, a kill or a reset of the host";
        (
            Kind::Engine,
            format!("dockerd on {node} was down"),
            cause.to_owned(),
        )
    } else if let Some(silence) =
        in_gossip.filter(|silence| history.is_some_and(|history| is_frozen(history, *silence)))
    {
        period = silence;
        let cause =
            "its dockerd or the whole host stood still: it logged nothing, and did not restart";
        (
            Kind::Heartbeat,
            format!("{node} did not answer"),
            cause.to_owned(),
        )
    } else if is_down || session.is_some() {
        let cause = match (in_gossip.is_some(), session) {
            (true, Some(_)) => {
                "it was cut off from the other nodes, while its dockerd kept running".to_owned()
            }
            (false, Some((own, error))) => {
                period.start = period.start.min(own.start);
                format!("it did not reach a manager: {error}")
            }
            (true, None) if period.end.is_some() => {
                "it was cut off or stood still; its dockerd did not restart".to_owned()
            }
            (_, None) => "the managers got no heartbeat; its own log may say why".to_owned(),
        };
        (
            Kind::Heartbeat,
            format!("{node} missed its heartbeats"),
            cause,
        )
    } else if history.is_some() {
        let cause =
            "packets to port 7946 did not pass, while its session with the managers went on";
        (
            Kind::Gossip,
            format!("gossip with {node} failed"),
            cause.to_owned(),
        )
    } else {
        let cause = "it did not answer on port 7946: the port was blocked, or the node was cut off or stood still";
        (
            Kind::Gossip,
            format!("gossip with {node} failed"),
            cause.to_owned(),
        )
    };
    let mut episode = Episode::new(kind, node, period, what);
    episode.broken = Some(match kind {
        Kind::Reboot | Kind::Engine => Condition::Engine,
        // Only the node's own log shows that its other connections went on.
        Kind::Gossip if history.is_some() => Condition::GossipPort,
        _ => Condition::Link,
    });
    episode.cause = Some(with_troubles(cause, node, period, records));
    if is_down {
        episode.effects.push("the managers marked it Down".into());
    }
    episode.evidence = sources.iter().map(|it| it.proof.clone()).collect();
    episode
}

/// Whether dockerd logged nothing while the others missed it. One that is cut off logs its failed probes every second.
fn is_frozen(history: &NodeHistory<'_>, period: Period) -> bool {
    let inner = period.widened(-1, -2);
    let covers = history
        .written
        .first()
        .is_some_and(|first| *first < period.start);
    let lasts = period
        .end
        .is_none_or(|end| end.duration_since(period.start) >= MAX_SOURCE_SPREAD);
    covers && lasts && !history.wrote(inner)
}

/// Why dockerd ended. `is_dated` says whether the episode already begins at that time.
fn ended(ending: &Ending, own: Period, is_dated: bool) -> String {
    let how = match (&ending.how, ending.rebooted) {
        (Some(How::Stopped), true) => "the host was shut down in order".to_owned(),
        (Some(How::Stopped), false) => {
            "it was stopped with a signal, as by systemctl or a package upgrade".to_owned()
        }
        (Some(How::Crashed(message)), _) => format!("dockerd crashed: {message}"),
        (Some(How::OutOfMemory), _) => "the kernel killed dockerd: out of memory".to_owned(),
        (Some(How::Killed(signal)), _) => format!("dockerd was killed by signal {signal}"),
        (None, true) if ending.last_line.is_none() => {
            "the log does not reach back before this boot".to_owned()
        }
        (None, true) => {
            "dockerd logged no shutdown: a power loss, a reset or a kernel panic".to_owned()
        }
        (None, false) if ending.last_line.is_none() => "it did not start".to_owned(),
        (None, false) => "it ended without a log line, as after SIGKILL or a power loss".to_owned(),
    };
    let before = if is_dated {
        None
    } else {
        ending.last_line.map(|last| {
            let millis = u64::try_from(own.start.duration_since(last).as_millis()).unwrap_or(0);
            format!("; that was up to {} earlier", duration(millis))
        })
    };
    let start = ending
        .start_error
        .as_ref()
        .map(|error| format!("; a start failed: {error}"));
    [Some(how), before, start].into_iter().flatten().collect()
}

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
