//! Looks further into a failure if no check has found the setting that causes it.
//!
//! It asks three questions. Does the error quote the value of a setting? How does the service differ from one that works? What
//! changed last? An answer counts as the cause if a second fact confirms it. Otherwise it is shown as a lead.
//!
//! A finding's [`Depth`] says how much is known: only the symptom, the meaning of the error, or the setting that causes it.
//! [`Vitals`] are the measured states of services, ports and connections.

mod changes;
mod failure;
mod leads;
mod overrides;
mod peers;

pub use leads::find_leads;
pub(super) use overrides::is_due_to_override;

use super::serving::find_quoted_setting;
use failure::{Failure, has_repair};
use swarm_model::vitals::{Health, Part, Vitals};
use swarm_model::{CheckContext, Depth, Finding, Severity, Subject, Target};

/// How many working ports and connections a finding lists at most.
const MAX_WORKING_PARTS: usize = 4;

/// Adds the cause, or else some leads, to a finding about a service.
pub fn inquire(finding: &mut Finding, vitals: &Vitals, ctx: &CheckContext<'_>) {
    let Subject::Service(name) = finding.subject.clone() else {
        return;
    };
    if finding.severity == Severity::Info {
        return;
    }

    if let Some(clause) = changes::describe_server_update(finding, vitals, ctx) {
        finding.summary += &clause;
    }
    if finding.depth == Depth::Setting {
        return;
    }

    // Each step raises the finding's depth to `Setting` if it finds the cause.
    if let Some(failure) = Failure::find(&name, ctx) {
        changes::name_last_change(finding, &failure, ctx);
        if finding.depth < Depth::Setting {
            overrides::name_override(finding, &failure, ctx);
        }
        if finding.depth < Depth::Setting {
            name_quoted_setting(finding, &failure);
        }
    }

    // If even the meaning of the error is unknown, list all leads. Otherwise add only how the failing node differs.
    if finding.depth == Depth::Symptom {
        finding.leads = find_leads(&name, &finding.summary, ctx);
        finding.working = list_working_parts(&name, vitals);
    } else {
        finding.leads = peers::node_differences(&name, ctx).into_iter().collect();
    }
}

/// Names the setting whose value an error repeats.
fn name_quoted_setting(finding: &mut Finding, failure: &Failure<'_>) {
    let Some(suspect) = failure
        .errors
        .iter()
        .find_map(|error| find_quoted_setting(error, &failure.client_service))
    else {
        return;
    };

    // The summary may already name the setting. A finding that has a command to repair it needs no further hint.
    if !finding.summary.contains(&suspect.name) && !has_repair(finding) {
        finding.summary += &format!(" ({})", suspect.text);
    }
    if finding.depth == Depth::Symptom {
        failure.replace_remedy(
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

/// Describes the ports and connections of the service that do work.
fn list_working_parts(name: &str, vitals: &Vitals) -> Vec<String> {
    let involves_service = |part: &Part| match part {
        Part::Service(owner)
        | Part::Port {
            workload: owner, ..
        } => owner == name,
        Part::Route(to) | Part::Dependency(to) => to.client == name || to.server == name,
        _ => false,
    };

    let working = vitals
        .iter()
        .filter(|vital| vital.health == Health::Holds && involves_service(&vital.part));
    working
        .map(|vital| vital.part.success())
        .take(MAX_WORKING_PARTS)
        .collect()
}
