//! A failed connection is an error if its cause is one. By itself it is only a warning, because the service may never use the
//! setting that names the connection.

use super::broken_vitals::as_error;
use crate::judge::stages::Case;
use swarm_model::conditions::{ConditionModel, Observation};
use swarm_model::vitals::Vitals;
use swarm_model::{Finding, Meta, Severity};

/// The findings with each confirmed warning as an error, and the vitals with its connections as broken.
pub(super) fn confirmed(
    findings: Vec<Finding>,
    vitals: Vitals,
    observed: &[Observation],
    checks: &[&Meta],
    Case {
        ctx,
        policy,
        manifest,
        ..
    }: Case<'_, '_>,
) -> (Vec<Finding>, Vitals) {
    // A severity that the user has configured stays.
    let is_doubtful = |finding: &Finding| {
        finding.severity == Severity::Warning
            && !policy.severities.contains_key(finding.check.as_ref())
            && vitals.has_failed_probe_of(finding)
    };
    if !findings.iter().any(is_doubtful) {
        return (findings, vitals);
    }

    let (reasons, _notes) = policy.ignore_reason(&findings, manifest.taken, |_| false);
    let is_counted = Vec::from_iter(reasons.iter().map(Option::is_none));
    let model = ConditionModel {
        ctx,
        observed,
        found: &findings,
    };
    let roots = model.roots(&is_counted, checks);
    let is_confirmed = Vec::from_iter(findings.iter().zip(roots).map(|(finding, root)| {
        root.is_some_and(|root| findings[root].severity == Severity::Error) && is_doubtful(finding)
    }));

    let mut vitals = vitals;
    let findings = findings.into_iter().zip(is_confirmed);
    let findings = Vec::from_iter(findings.map(|(finding, is_confirmed)| {
        if !is_confirmed {
            return finding;
        }
        vitals.confirm_connections_of(&finding);
        as_error(finding)
    }));
    (findings, vitals)
}
