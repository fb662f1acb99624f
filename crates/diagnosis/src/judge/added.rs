//! Findings that come from outside the facts, such as from the receipts of this host.

use super::conclude::{override_severity, verdict};
use super::{Cause, Diagnosis, Ignored};
use crate::policy::Policy;
use std::time::Duration;
use swarm_model::Findings;

impl Diagnosis {
    /// Puts these findings first among those of their severity, unless the policy excludes their check by name or ignores them.
    pub fn add_first(&mut self, mut out: Findings<'_>, policy: &Policy) {
        if out.found.is_empty() || policy.selection.excludes(out.meta) {
            return;
        }
        override_severity(&mut out, policy);

        // No check is called complete here, because that only matters for the notes, which are dropped.
        let (excuses, _notes) = policy.ignore_reason(&out.found, self.header.taken, |_| false);
        let is_counted: Vec<bool> = excuses.iter().map(Option::is_none).collect();
        self.verdicts.push(verdict(
            &out,
            out.found.iter().zip(&is_counted),
            Duration::ZERO,
        ));

        // Each finding is inserted at the front of its severity, so going backwards keeps their order.
        for (mut finding, excuse) in out.found.into_iter().zip(excuses).rev() {
            finding.write_summary();
            match excuse {
                Some(excuse) => self.ignored.push(Ignored { finding, excuse }),
                None => {
                    let position = self
                        .findings
                        .partition_point(|cause| cause.severity() > finding.severity);
                    self.findings.insert(
                        position,
                        Cause {
                            finding,
                            consequences: Vec::new(),
                        },
                    );
                }
            }
        }
    }
}
