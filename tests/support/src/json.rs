//! Reports as JSON text, which tests compare.

use swarm_diagnosis::diagnose_by;
use swarm_diagnosis::judge::Diagnosis;
use swarm_diagnosis::policy::Policy;
use swarm_facts::bundle::Bundle;
use swarm_report::{Format, Json};

/// The JSON report on a bundle.
pub fn report(bundle: &Bundle) -> String {
    report_by(bundle, &Policy::default())
}

/// The same with a policy.
pub fn report_by(bundle: &Bundle, policy: &Policy) -> String {
    as_json(&diagnose_by(bundle, policy))
}

/// The JSON report of a diagnosis.
pub fn as_json(diagnosis: &Diagnosis) -> String {
    let mut out = Vec::new();
    Json.render(diagnosis, &mut out).unwrap();
    String::from_utf8(out).unwrap()
}
