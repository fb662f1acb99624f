//! Whether a running member of an application has started and joined its cluster, by its sockets, its API and its output.
//!
//! A [`Member`] is one instance of a clustered application, and its [`Standing`] is the answer. Most programs are judged by their log
//! alone, which is matched against the rows of the catalogue of known errors.

use crate::CheckContext;
use crate::apps::app_member::Member;
use crate::paths::startup::start_time;
use swarm_catalogue::{ErrorClass, ErrorMatch, ErrorSource, KnownErrors, Row};
use swarm_facts::SignedDuration;
use swarm_facts::app::{App, HttpProbe};
use swarm_facts::connection::sockets;

/// Where NiFi lists its cluster.
pub const NODE_LIST: &str = "/nifi-api/controller/cluster";

/// Members that start together miss each other for a while.
const FORMATION_TIME: SignedDuration = SignedDuration::from_mins(1);

/// How far a member has come. `is_late` means that waiting will not help.
#[derive(Debug, PartialEq, Eq)]
pub enum Standing {
    /// The member is not clustered, and has started.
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

pub fn member_standing(member: &Member<'_>, app: &App, ctx: &CheckContext<'_>) -> Standing {
    if member.is_nifi() {
        return nifi_standing(member, app, ctx);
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

/// Uses the best evidence first: the certificate, NiFi's list of nodes, its log, its own connection status, and its web port.
fn nifi_standing(member: &Member<'_>, app: &App, ctx: &CheckContext<'_>) -> Standing {
    if let Some(probe) = probe_with_wrong_certificate(member, app) {
        return Standing::Uncertified {
            name: probe.name().to_owned(),
        };
    }

    let is_late = !is_new(app);
    let is_listening = has_opened_web_port(member, app, ctx);
    if !member.config.clustered {
        return match is_listening {
            Some(true) => Standing::Serves,
            Some(false) => Standing::NotStarted { is_late },
            None => Standing::Unknown,
        };
    }

    let lists_nodes = app
        .answer(NODE_LIST)
        .is_some_and(|(_, reply)| reply.status == 200);
    if lists_nodes {
        return Standing::Joined;
    }

    let is_connected = app
        .membership()
        .filter(|cluster| cluster.clustered)
        .map(|cluster| cluster.connected_to_cluster);
    if let Some(standing) = standing_by_log(app, is_connected) {
        return standing;
    }

    match is_connected {
        Some(true) => Standing::Joined,
        _ if is_listening == Some(false) => Standing::NotStarted { is_late },
        // The API gave no answer. That suggests a node that is still joining only if it is new, and if its log and files were read.
        None if is_late || app.unseen.is_some() => Standing::Unknown,
        Some(false) | None => Standing::NotJoined { is_late },
    }
}

/// `is_connected` is what NiFi's API says, if it answered.
fn standing_by_log(app: &App, is_connected: Option<bool>) -> Option<Standing> {
    let (message, _) = logged_by_nifi(&app.log)?;
    let is_late = !is_new(app);
    let is_heartbeat = message.is(ErrorClass::Connected);

    // A heartbeat counts unless the API, whose answer is newer than the log, says that the node is not connected.
    if is_heartbeat && is_connected != Some(false) {
        let is_waiting = is_connected.is_none() && !is_late && awaits_admission(&app.log);
        return Some(if is_waiting {
            Standing::NotJoined { is_late }
        } else {
            Standing::Joined
        });
    }

    if message.row.ambiguous {
        // The message has several possible causes.
        Some(Standing::Unknown)
    } else if is_heartbeat {
        // The API contradicts the heartbeat, so the log decides nothing.
        None
    } else {
        // Any message but one about joining reports a problem that waiting will not solve.
        Some(Standing::NotJoined {
            is_late: is_late || !message.is(ErrorClass::Joining),
        })
    }
}

/// A node also sends heartbeats while the coordinator still lists it as CONNECTING, so those alone do not show that it has joined.
fn awaits_admission(log: &[String]) -> bool {
    log.iter().enumerate().any(|(index, line)| {
        let found = KnownErrors::BUILT_IN.find(ErrorSource::Nifi, line);
        found.is_some_and(|found| {
            // `over` lists the messages that end this state. Without any, the log cannot show that the node still waits.
            found.is(ErrorClass::Joining)
                && !found.row.over.is_empty()
                && !is_resolved(found.row, &log[index..])
        })
    })
}

fn is_resolved(row: &Row, later_lines: &[String]) -> bool {
    later_lines.iter().any(|line| row.is_ended_by(line))
}

/// Whether a NiFi container is so new that it may still be starting.
pub fn is_new(app: &App) -> bool {
    app.running_seconds
        .is_some_and(|seconds| seconds < start_time("nifi").as_secs())
}

/// Whether the member has opened its web port. Returns `None` if its sockets were not read.
fn has_opened_web_port(member: &Member<'_>, app: &App, ctx: &CheckContext<'_>) -> Option<bool> {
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

/// Finds a probe that got a certificate without the name that the member advertises to its peers.
pub fn probe_with_wrong_certificate<'a>(
    member: &Member<'_>,
    app: &'a App,
) -> Option<&'a HttpProbe> {
    if !member.config.clustered {
        return None;
    }

    app.http_probes.iter().find(|probe| {
        let reached_member = app
            .addresses
            .iter()
            .any(|address| Some(address.addr) == probe.addr);
        let used_advertised_name = member
            .advertised()
            .any(|(_, setting)| setting.host.eq_ignore_ascii_case(probe.name()));
        reached_member && used_advertised_name && !probe.certified_instead.is_empty()
    })
}

/// Finds the line that describes NiFi's present state.
///
/// It considers the unresolved lines from the last heartbeat on, and picks the one that comes first in the catalogue.
pub fn logged_by_nifi(log: &[String]) -> Option<(ErrorMatch, &String)> {
    let mut unresolved = Vec::new();
    for (index, line) in log.iter().enumerate().rev() {
        let Some(found) = KnownErrors::BUILT_IN.find(ErrorSource::Nifi, line) else {
            continue;
        };
        let is_heartbeat = found.is(ErrorClass::Connected);
        if !is_resolved(found.row, &log[index + 1..]) {
            unresolved.push((found, line));
        }
        if is_heartbeat {
            break;
        }
    }

    unresolved.into_iter().min_by_key(|(found, _)| {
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

/// The newest line that shows whether a program has joined its cluster or is alone.
pub fn last_sign<'a>(program: &str, log: &'a [String]) -> Option<Sign<'a>> {
    let is_for_program = |row: &&Row| row.programs.iter().any(|name| name == program);
    // A row matches the complaint of a member that is alone, and also lists the messages that end that state.
    for line in log.iter().rev() {
        if let Some(row) = KnownErrors::BUILT_IN
            .matching(ErrorSource::AppCluster, line)
            .find(is_for_program)
        {
            return Some(Sign::Alone(ErrorMatch::of(row, line), line));
        }
        if ErrorSource::AppCluster
            .rows()
            .iter()
            .filter(is_for_program)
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
