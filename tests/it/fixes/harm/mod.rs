//! Remedies do no harm. The program never reads its own commands, so these tests do, as a second opinion on what steps declare.

mod claims;
mod commands;
mod effects;

use regex::Regex;
use std::sync::LazyLock;
use swarm_facts::{Fact, Snapshot};
use swarm_model::{Check as _, CheckContext, Finding, Findings, Step};

/// Whether a text has a command that can lose membership, state or data.
pub(crate) fn loses_state(text: &str) -> bool {
    static COMMANDS: LazyLock<Regex> = LazyLock::new(|| {
        let commands = [
            "swarm-doctor restore|swarm leave|force-new-cluster|node demote|availability drain",
            r"\b(docker|node|service|stack|network|volume|image) rm\b|(system|image|volume|container|network) prune",
            r"\brm -[rf]|mv /var/lib/|\b(mkfs|fsck)\b|systemctl reboot|snap remove",
            "removenode|etcdctl member remove|patronictl remove|force_boot",
        ];
        Regex::new(&commands.join("|")).unwrap()
    });
    COMMANDS.is_match(text)
}

/// The facts of a scenario, by its path below `fixtures`.
fn snapshot(path: &str) -> Snapshot {
    swarm_support::Scenario::named(path).snapshot().clone()
}

pub(crate) fn seen<T>(fact: &mut Fact<T>) -> &mut T {
    let Fact::Seen(seen) = fact else {
        unreachable!("the fixture lacks this fact")
    };
    &mut seen.value
}

/// What the checks whose ids begin so find, with remedies as they are printed.
fn findings(snapshot: &Snapshot, prefix: &str) -> Vec<Finding> {
    let ctx = CheckContext::new(snapshot);
    let mut found = Vec::new();
    for check in swarm_checks::built_in().filter(|check| check.meta.id.starts_with(prefix)) {
        let mut out = Findings::new(&check.meta);
        check.judge(&ctx, &mut out);
        found.extend(
            out.found
                .into_iter()
                .map(|finding| swarm_model::with_fitted_remedy(finding, &ctx)),
        );
    }
    found.iter_mut().for_each(Finding::write_summary);
    found
}

fn steps(findings: &[Finding]) -> impl Iterator<Item = &Step> {
    findings
        .iter()
        .flat_map(|finding| &finding.remedy)
        .flat_map(|remedy| &remedy.steps)
}

fn commands(findings: &[Finding]) -> Vec<String> {
    steps(findings).flat_map(Step::commands).collect()
}
