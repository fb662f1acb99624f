//! Says what was upgraded on the node of an error. An upgrade is often innocent, so it never changes the remedy.

use swarm_facts::upgrade::Upgrade;
use swarm_facts::{Host, SignedDuration, Snapshot};
use swarm_model::conditions::Cause;
use swarm_model::phrase::{join_names, minute};
use swarm_model::{Evidence, Severity, Subject};

/// How soon after an upgrade an error has to be logged to be named with it.
const MAX_DELAY: SignedDuration = SignedDuration::from_mins(10);
const MAX_NAMED: usize = 3;

/// Adds the last upgrade to the headline of a cause that was logged right after it. Otherwise returns a note.
pub(super) fn mention(cause: &mut Cause, snapshot: &Snapshot) -> Option<String> {
    if cause.severity() < Severity::Error {
        return None;
    }
    let finding = &mut cause.finding;
    let is_concerned = |host: &&Host| {
        snapshot.hosts.len() == 1 || finding.affected_by(&Subject::Node(host.name.clone()))
    };
    let mut concerned = snapshot.hosts.iter().filter(is_concerned);
    let (host, all) = concerned
        .find_map(|host| Some((host, host.upgrades.peek().filter(|all| !all.is_empty())?)))?;
    let last = all.last()?.at;
    let together = all
        .iter()
        .rev()
        .take(MAX_NAMED)
        .filter(|upgrade| last.duration_since(upgrade.at) <= MAX_DELAY);
    let names = join_names(&Vec::from_iter(together.map(
        |Upgrade {
             package, version, ..
         }| format!("{package} to {version}"),
    )));

    let logged = finding.evidence().iter().filter_map(|piece| {
        if let Evidence::Line { at, .. } = piece {
            *at
        } else {
            None
        }
    });
    if logged.min().is_some_and(|first| {
        (SignedDuration::ZERO..=MAX_DELAY).contains(&first.duration_since(last))
    }) {
        finding.summary += &format!("; this came right after the upgrade of {names}");
        return None;
    }
    Some(format!(
        "{} upgraded {names} at {}",
        host.name,
        minute(last)
    ))
}
