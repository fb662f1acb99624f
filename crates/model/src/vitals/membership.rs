//! Whether a running member of an application has started and joined its cluster, by its sockets, its API and its output.

use crate::CheckContext;
use crate::apps::app_member::Member;
use crate::paths::startup::start_time;
use swarm_catalogue::{ErrorMatch, ErrorSource, Kind, KnownErrors, Row};
use swarm_facts::SignedDuration;
use swarm_facts::app::{App, HttpProbe};
use swarm_facts::connection::sockets;

/// Where NiFi lists its cluster.
pub const NODE_LIST: &str = "/nifi-api/controller/cluster";

/// Members that start together miss each other for a while.
const FORMATION_TIME: SignedDuration = SignedDuration::from_mins(1);

/// How far a member has come. `is_late` says that waiting will not help.
#[derive(Debug, PartialEq, Eq)]
pub enum Standing {
    /// It runs alone, and has started.
    Serves,
    Joined,
    NotStarted {
        is_late: bool,
    },
    NotJoined {
        is_late: bool,
    },
    /// Its certificate lacks the name by which its peers call it.
    Uncertified {
        name: String,
    },
    Unknown,
}

pub fn standing(member: &Member<'_>, app: &App, ctx: &CheckContext<'_>) -> Standing {
    if member.is_nifi() {
        return of_nifi(member, app, ctx);
    }
    match last_sign(member.program.name, &app.log) {
        Some(Sign::Joined) => Standing::Joined,
        Some(Sign::Alone(..)) => Standing::NotJoined {
            is_late: app
                .running_seconds
                .is_none_or(|age| age >= FORMATION_TIME.as_secs()),
        },
        None => Standing::Unknown,
    }
}

fn of_nifi(member: &Member<'_>, app: &App, ctx: &CheckContext<'_>) -> Standing {
    if let Some(probe) = uncertified(member, app) {
        return Standing::Uncertified {
            name: probe.name().to_owned(),
        };
    }
    let (is_late, is_listening) = (!is_new(app), listens(member, app, ctx));
    if !member.config.clustered {
        return match is_listening {
            Some(true) => Standing::Serves,
            Some(false) => Standing::NotStarted { is_late },
            None => Standing::Unknown,
        };
    }
    // What its API says is newer than its log.
    let by_api = app
        .membership()
        .filter(|cluster| cluster.clustered)
        .map(|cluster| cluster.connected_to_cluster);
    if app
        .answer(NODE_LIST)
        .is_some_and(|(_, reply)| reply.status == 200)
    {
        return Standing::Joined;
    }
    match (logged_by_nifi(&app.log), by_api) {
        (Some((line, _)), None)
            if line.is(Kind::Connected) && !is_late && awaits_admission(&app.log) =>
        {
            Standing::NotJoined { is_late }
        }
        (Some((line, _)), None | Some(true)) if line.is(Kind::Connected) => Standing::Joined,
        (Some((line, _)), _) if line.row.ambiguous => Standing::Unknown,
        (Some((line, _)), _) if !line.is(Kind::Connected) => Standing::NotJoined {
            is_late: is_late || !line.is(Kind::Joining),
        },
        (_, Some(true)) => Standing::Joined,
        _ if is_listening == Some(false) => Standing::NotStarted { is_late },
        (_, Some(false)) => Standing::NotJoined { is_late },
        _ if is_late || app.unseen.is_some() => Standing::Unknown,
        _ => Standing::NotJoined { is_late: false },
    }
}

/// A node also sends heartbeats while the coordinator lists it as CONNECTING.
fn awaits_admission(log: &[String]) -> bool {
    log.iter().enumerate().any(|(at, line)| {
        let found = KnownErrors::BUILT_IN.find(ErrorSource::Nifi, line);
        found.is_some_and(|found| {
            found.is(Kind::Joining)
                && !found.row.over.is_empty()
                && !log[at..].iter().any(|later| found.row.is_ended_by(later))
        })
    })
}

/// Whether it may still be starting.
pub fn is_new(app: &App) -> bool {
    app.running_seconds
        .is_some_and(|seconds| seconds < start_time("nifi").as_secs())
}

/// Whether it has opened its web port; `None` if its sockets were not seen.
fn listens(member: &Member<'_>, app: &App, ctx: &CheckContext<'_>) -> Option<bool> {
    if app.http_probes.iter().any(|probe| probe.result.is_ok()) {
        return Some(true);
    }
    let containers = member.host(ctx)?.containers.peek()?;
    let netns = containers
        .iter()
        .find(|container| container.id == app.container)?
        .netns
        .peek()?;
    let port = member.config.endpoints.first()?.port?;
    Some(sockets(&netns.listeners).any(|socket| socket.port == port))
}

/// The request that met a certificate without the name that the member gives its peers.
pub fn uncertified<'a>(member: &Member<'_>, app: &'a App) -> Option<&'a HttpProbe> {
    let is_advertised = |probe: &HttpProbe| {
        member
            .advertised()
            .any(|(_, own)| own.host.eq_ignore_ascii_case(probe.name()))
    };
    let is_own = |probe: &HttpProbe| app.addresses.iter().any(|own| Some(own.addr) == probe.addr);
    let mut probes = app
        .http_probes
        .iter()
        .filter(|probe| !probe.certified_instead.is_empty());
    probes.find(|probe| member.config.clustered && is_own(probe) && is_advertised(probe))
}

/// The state in the log of NiFi: of the lines from its last heartbeat on that no later line ended, the one whose row comes first.
pub fn logged_by_nifi(log: &[String]) -> Option<(ErrorMatch, &String)> {
    let mut open = Vec::new();
    for (at, line) in log.iter().enumerate().rev() {
        let Some(found) = KnownErrors::BUILT_IN.find(ErrorSource::Nifi, line) else {
            continue;
        };
        let is_last = found.is(Kind::Connected);
        if !log
            .iter()
            .skip(at + 1)
            .any(|later| found.row.is_ended_by(later))
        {
            open.push((found, line));
        }
        if is_last {
            break;
        }
    }
    open.into_iter().min_by_key(|(found, _)| {
        ErrorSource::Nifi
            .rows()
            .iter()
            .position(|row| row.id == found.row.id)
    })
}

/// What a line says about the cluster of a program.
pub enum Sign<'a> {
    Joined,
    Alone(ErrorMatch, &'a str),
}

/// The newest line that tells whether a program has its cluster.
pub fn last_sign<'a>(program: &str, log: &'a [String]) -> Option<Sign<'a>> {
    let is_own = |row: &&Row| row.programs.iter().any(|name| name == program);
    for line in log.iter().rev() {
        if let Some(row) = KnownErrors::BUILT_IN
            .matching(ErrorSource::AppCluster, line)
            .find(is_own)
        {
            return Some(Sign::Alone(ErrorMatch::of(row, line), line));
        }
        if ErrorSource::AppCluster
            .rows()
            .iter()
            .filter(is_own)
            .any(|row| row.is_ended_by(line))
        {
            return Some(Sign::Joined);
        }
    }
    None
}

#[cfg(test)]
mod tests {
    use super::{Sign, awaits_admission, last_sign};

    #[test]
    fn a_heartbeat_does_not_show_that_the_coordinator_has_admitted_a_node() {
        let log = ["o.a.nifi.controller.StandardFlowService Connecting Node: nifi-1:8443",
"Heartbeat created at 2027-01-02T06:26:19.781Z and sent to nifi-2:11443",
"Status of nifi-1:8443 changed from NodeConnectionStatus[state=CONNECTING] to NodeConnectionStatus[nodeId=nifi-1:8443, state=CONNECTED]"].map(str::to_owned);
        assert!(awaits_admission(&log[..2]) && !awaits_admission(&log));
    }

    #[test]
    fn a_member_that_found_its_cluster_later_is_in_order() {
        let waits = "Cannot open channel to 2 at election address zoo2/10.0.1.5:3888".to_owned();
        let follows = "[QuorumPeer] INFO FOLLOWING - LEADER ELECTION TOOK - 212 MS".to_owned();
        let log = [waits.clone(), follows.clone()];
        assert!(matches!(last_sign("zookeeper", &log), Some(Sign::Joined)));
        assert!(matches!(
            last_sign("zookeeper", &[follows, waits]),
            Some(Sign::Alone(..))
        ));
        assert!(last_sign("kafka", &log).is_none());
    }
}
