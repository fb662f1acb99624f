//! Error lines in a copied log whose check needs an engine to ask. On a running host that check decides; here the line is all
//! that there is.

use super::{Known, known_line};
use crate::built_in;
use std::collections::BTreeMap;
use swarm_catalogue::KnownErrors;
use swarm_facts::log::{Level, Log, Program};
use swarm_facts::{FactGroup, Host, Sourced};
use swarm_model::freshness;
use swarm_model::{Confidence, Evidence, Finding, Findings, Severity, Target};

/// Reports the last line for each such check.
pub(super) fn report(host: &Host, log: &Sourced<Log>, found: &[Finding], out: &mut Findings<'_>) {
    let Some(end) = log.ends else { return };
    let errors = log
        .lines
        .iter()
        .filter(|line| line.program == Program::Engine && line.level >= Level::Error);
    let judged = errors
        .filter(|line| line.age(end) <= freshness::RECENT.as_secs())
        .filter_map(|line| match known_line(line, KnownErrors::BUILT_IN)? {
            Known::JudgedBy(check) => Some((check, line)),
            _ => None,
        });
    for (check, line) in judged.collect::<BTreeMap<_, _>>() {
        let Some(meta) = built_in().map(|it| &it.meta).find(|meta| meta.id == check) else {
            continue;
        };
        let evidence = Evidence::log(log, line);
        // A check that only shows a failure has other checks that read the log for it.
        let is_left = !meta.needs.contains(&FactGroup::EngineLog) && !meta.role.explains.is_empty();
        if !is_left
            || found
                .iter()
                .any(|other| other.check == check || other.evidence().contains(&evidence))
        {
            continue;
        }
        let summary = format!("the log shows that {}: {}", meta.title, line.text());
        let finding = out.report(host, summary, evidence);
        finding
            .severity(Severity::Warning)
            .confidence(Confidence::Medium)
            .remedy(remedy!("engine/run-check", Target::AnyManager, check));
    }
}
