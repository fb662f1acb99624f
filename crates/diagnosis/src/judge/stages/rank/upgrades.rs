//! Says what was upgraded on the node of an error. An upgrade is often innocent, so it never changes the remedy.

use swarm_facts::upgrade::Upgrade;
use swarm_facts::{Host, SignedDuration, Snapshot, Timestamp};
use swarm_model::conditions::Cause;
use swarm_model::phrase::{format_minute, join_names};
use swarm_model::{Evidence, Finding, Severity, Subject};

/// How soon after an upgrade an error has to be logged to be named with it.
/// Packages that were upgraded this shortly before the last one count as part of the same upgrade.
const MAX_DELAY: SignedDuration = SignedDuration::from_mins(10);
const MAX_NAMED: usize = 3;

/// Names the last upgrade in the headline of the first cause, if that was logged right after it. Otherwise returns a note.
pub(super) fn with_last_upgrade(
    mut causes: Vec<Cause>,
    snapshot: &Snapshot,
) -> (Vec<Cause>, Option<String>) {
    let note = causes
        .first_mut()
        .and_then(|first| mention(first, snapshot));
    (causes, note)
}

fn mention(cause: &mut Cause, snapshot: &Snapshot) -> Option<String> {
    if cause.severity() < Severity::Error {
        return None;
    }
    let finding = &mut cause.finding;
    let (host, upgrades) = find_upgraded_host(finding, snapshot)?;

    let last = upgrades.last()?.at;
    let packages: Vec<String> = upgrades
        .iter()
        .rev()
        .take(MAX_NAMED)
        .filter(|upgrade| last.duration_since(upgrade.at) <= MAX_DELAY)
        .map(|upgrade| format!("{} to {}", upgrade.package, upgrade.version))
        .collect();
    let names = join_names(&packages);

    let delay = first_logged(finding).map(|logged| logged.duration_since(last));
    if delay.is_some_and(|delay| (SignedDuration::ZERO..=MAX_DELAY).contains(&delay)) {
        finding.also_say(format!("this came right after the upgrade of {names}"));
        return None;
    }
    Some(format!(
        "{} upgraded {names} at {}",
        host.name,
        format_minute(last)
    ))
}

/// The first host with recorded upgrades that the finding concerns. A run on one host attributes every finding to that host.
fn find_upgraded_host<'a>(
    finding: &Finding,
    snapshot: &'a Snapshot,
) -> Option<(&'a Host, &'a [Upgrade])> {
    for host in &snapshot.hosts {
        let is_affected =
            snapshot.hosts.len() == 1 || finding.affected_by(&Subject::Node(host.name.clone()));
        if is_affected
            && let Some(upgrades) = host.upgrades.peek()
            && !upgrades.is_empty()
        {
            return Some((host, upgrades));
        }
    }
    None
}

fn first_logged(finding: &Finding) -> Option<Timestamp> {
    finding
        .evidence()
        .iter()
        .filter_map(|evidence| match evidence {
            Evidence::Line { at, .. } => *at,
            _ => None,
        })
        .min()
}
