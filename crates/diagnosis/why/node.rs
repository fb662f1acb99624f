//! The hops of a node: its layers, from the host to the overlays. Each holds only by something that was seen.

use super::{Asking, State};
use facts::link::{Attempt, Outcome};
use facts::swarm::{LocalState, NodeState};
use facts::{Host, NodeName};
use model::conditions::Layer;
use model::{Condition, Finding, Path, Severity, Subject, paths};

/// What was seen of a layer; `None` where the node has nothing to test there.
type Observed = Option<(State, String)>;

impl<'a> Asking<'a, '_> {
    pub(super) fn node(&mut self, node: &NodeName) {
        let host = self.view.snapshot.hosts.iter().find(|host| host.name == *node);
        let found = self.found;
        let has_error = |other: &NodeName| {
            found.iter().any(|finding| {
                finding.subject == Subject::Node(other.clone()) && finding.severity == Severity::Error
            })
        };
        // What this node sees of another one is about that one.
        let is_about = |finding: &Finding| match &finding.subject {
            Subject::Link { from, to } => to == node || (from == node && !has_error(to)),
            _ => finding.affected_by(&Subject::Node(node.clone())),
        };
        let mut probed = Vec::new();
        for from in &self.view.snapshot.hosts {
            for path in paths(from).unwrap_or_default() {
                let to = self.view.name_of_peer(path.reach.peer);
                if to == *node || (from.name == *node && !has_error(&to)) {
                    probed.push(path);
                }
            }
        }
        let not_examined = || Some((State::Unknown, format!("{node} was not examined")));
        for (layer, what, observed) in [
            (Layer::Host, "the host is healthy", host.map_or_else(not_examined, free_space)),
            (Layer::Engine, "its engine runs", host.map_or_else(not_examined, engine)),
            (Layer::Underlay, "the swarm ports are reachable", ports(&probed)),
            (Layer::Control, "it takes part in the swarm", self.membership(node, host)),
            (Layer::Data, "its overlay networks work", echoes(&probed)),
        ] {
            let is_of_layer =
                |condition: Condition| condition.layer() == layer && condition != Condition::Firewall;
            // A node that was examined and has no peer has no paths to test.
            let observed = observed.or_else(|| not_examined().filter(|_| host.is_none()));
            self.of_conditions(what, is_of_layer, is_about, observed);
        }
        if host.is_none() {
            self.answer.elsewhere.insert(node.clone());
        }
    }

    fn membership(&self, node: &NodeName, host: Option<&'a Host>) -> Observed {
        let entries = self.view.snapshot.nodes.items().iter().filter(|entry| entry.name == *node);
        // A node that has joined again has an old entry, too.
        if let Some(entry) = entries.max_by_key(|entry| entry.state == NodeState::Ready) {
            let state = if entry.state == NodeState::Ready { State::Holds } else { State::Broken };
            return Some((state, format!("the managers list it as {}", entry.state.as_str())));
        }
        Some(match host?.info.get() {
            Ok(info) if info.swarm.state == LocalState::Active => {
                (State::Holds, "its engine reports the state active".to_owned())
            }
            Ok(info) => {
                (State::Broken, format!("its engine reports the state {}", info.swarm.state.as_str()))
            }
            Err(gap) => (State::Unknown, gap.why.to_string()),
        })
    }
}

fn free_space(host: &Host) -> Observed {
    Some(match host.disk.get() {
        Ok(disk) => (State::Holds, format!("{} MiB are free in {}", disk.available_bytes >> 20, disk.path)),
        Err(gap) => (State::Unknown, gap.why.to_string()),
    })
}

fn engine(host: &Host) -> Observed {
    Some(match host.ping.get() {
        Ok(_) => (State::Holds, "its API answers".to_owned()),
        Err(gap) => (State::Unknown, gap.why.to_string()),
    })
}

fn ports(paths: &[Path<'_>]) -> Observed {
    let probes = paths.iter().flat_map(|path| path.reach.probes);
    let connects: Vec<_> = probes.filter(|probe| matches!(probe.attempt, Attempt::Connect { .. })).collect();
    if let Some(failed) = connects.iter().find(|probe| probe.outcome != Outcome::Open) {
        let state = if failed.outcome.is_untested() { State::Unknown } else { State::Broken };
        return Some((state, format!("{} of {}: {}", failed.attempt, failed.peer.label(), failed.outcome)));
    }
    (!connects.is_empty()).then(|| (State::Holds, format!("{0} of {0} TCP probes connect", connects.len())))
}

fn echoes(paths: &[Path<'_>]) -> Observed {
    let sent: Vec<_> = paths.iter().flat_map(|path| &path.echoes.echoes).collect();
    let answered = sent.iter().filter(|echo| echo.peer.answers()).count();
    // A task may have ended since its address was listed, so only a check can call a lost echo a fault.
    let state = if answered == sent.len() { State::Holds } else { State::Unknown };
    (!sent.is_empty()).then(|| (state, format!("{answered} of {} echoes come back", sent.len())))
}
