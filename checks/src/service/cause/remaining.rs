//! Completes the findings about services: searches for a cause that no check has searched for, and lists leads if there is none.

use super::{Failure, find_leads, twin};
use swarm_model::vitals::{Component, Health, Vitals};
use swarm_model::{CheckContext, ExplanationDepth, Finding, Severity, Subject};

/// How many working ports and connections a finding lists at most.
const MAX_WORKING_PARTS: usize = 4;

/// Adds the cause, or else some leads, to a finding about a service.
pub fn with_cause(mut finding: Finding, vitals: &Vitals, ctx: &CheckContext<'_>) -> Finding {
    let Subject::Service(name) = finding.subject.clone() else {
        return finding;
    };
    if finding.severity == Severity::Info {
        return finding;
    }

    let server_update = twin::predecessor::describe_server_update(&finding, vitals, ctx);
    finding.add_clauses(server_update);
    if finding.depth < ExplanationDepth::Setting
        && !finding.is_searched
        && let Some(failure) = Failure::behind(&finding, &name, ctx)
    {
        let mut cause = failure.find_cause(ctx);
        // The check may have named a change or a server already.
        cause
            .clauses
            .retain(|clause| !finding.clauses().contains(clause));
        if cause.is_reason || failure.ended().is_some() {
            cause.write(&mut finding, failure.depth);
        }
    }
    if finding.depth == ExplanationDepth::Setting
        && !finding.is_searched
        && finding.twin.is_none()
        && finding.severity == Severity::Error
        && let Some(failure) = Failure::behind(&finding, &name, ctx)
        && let Some(cause) = twin::explain_by_stack_file(&failure, ctx)
    {
        cause.write(&mut finding, failure.depth);
    }
    if let Some(service) = ctx.service_named(&name) {
        twin::predecessor::offer_way_back(&mut finding, service, ctx);
    }

    match finding.depth {
        ExplanationDepth::Symptom => {
            finding.leads = find_leads(&name, Some(&finding), ctx);
            finding.working = list_working_parts(&name, vitals);
        }
        ExplanationDepth::Meaning => finding.leads = find_leads(&name, Some(&finding), ctx),
        ExplanationDepth::Setting => {}
    }
    finding
}

/// Describes the ports and connections of the service that do work.
fn list_working_parts(name: &str, vitals: &Vitals) -> Vec<String> {
    let involves_service = |part: &Component| match part {
        Component::Service(owner)
        | Component::Port {
            workload: owner, ..
        } => owner == name,
        Component::Route(to) | Component::Dependency(to) => to.client == name || to.server == name,
        _ => false,
    };

    let working = vitals
        .iter()
        .filter(|vital| vital.health == Health::Holds && involves_service(&vital.component));
    working
        .map(|vital| vital.component.success())
        .take(MAX_WORKING_PARTS)
        .collect()
}
