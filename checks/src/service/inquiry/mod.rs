//! Three questions for a failure whose setting no check has found: where do the names in its error end, what differs from
//! what works, and what changed last? An answer is a cause if a second fact confirms it, and otherwise a lead.

mod changes;
mod failure;
mod leads;
mod overrides;
mod peers;

pub use leads::leads;
pub(super) use overrides::is_due_to_override;

use super::serving::quoted_by;
use failure::{Failure, has_repair};
use swarm_model::vitals::{Health, Part, Vitals};
use swarm_model::{CheckContext, Depth, Finding, Severity, Subject, Target};

/// The most things that are listed as working.
const MAX_WORKING: usize = 4;

/// Completes a finding about a service with the answers.
pub fn inquire(finding: &mut Finding, vitals: &Vitals, ctx: &CheckContext<'_>) {
    let Subject::Service(name) = finding.subject.clone() else {
        return;
    };
    if finding.severity == Severity::Info {
        return;
    }
    changes::name_update_of_server(finding, vitals, ctx);
    if finding.depth == Depth::Setting {
        return;
    }
    if let Some(failure) = Failure::find(&name, ctx) {
        changes::name_last_change(finding, &failure, ctx);
        if finding.depth < Depth::Setting {
            overrides::name_override(finding, &failure, ctx);
        }
        if finding.depth < Depth::Setting {
            follow_names(finding, &failure);
        }
    }
    if finding.depth == Depth::Symptom {
        finding.leads = leads(&name, &finding.summary, ctx);
        finding.working = working(&name, vitals);
    } else {
        finding.leads = peers::node_differences(&name, ctx).into_iter().collect();
    }
}

/// Names the setting whose value an error repeats.
fn follow_names(finding: &mut Finding, failure: &Failure<'_>) {
    let Some(suspect) = failure
        .errors
        .iter()
        .find_map(|error| quoted_by(error, &failure.client_service))
    else {
        return;
    };
    if !finding.summary.contains(&suspect.name) && !has_repair(finding) {
        finding.summary += &format!(" ({})", suspect.text);
    }
    if finding.depth == Depth::Symptom {
        failure.advise(
            finding,
            remedy!(
                "paths/check-setting",
                Target::AnyManager,
                name = suspect.owner,
                setting = suspect.name
            ),
        );
    }
    finding.depth = Depth::Setting;
}

fn working(name: &str, vitals: &Vitals) -> Vec<String> {
    let is_near = |part: &Part| match part {
        Part::Service(own) | Part::Port { workload: own, .. } => own == name,
        Part::Route(to) | Part::Dependency(to) => to.client == name || to.server == name,
        _ => false,
    };
    let holding = vitals
        .iter()
        .filter(|vital| vital.health == Health::Holds && is_near(&vital.part));
    holding
        .map(|vital| vital.part.success())
        .take(MAX_WORKING)
        .collect()
}
