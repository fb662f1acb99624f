//! Findings that come from outside the facts, such as from the receipts of this host.

use super::stages::verdict;
use super::{Cause, Diagnosis, Ignored};
use crate::policy::Policy;
use swarm_model::Findings;

impl Diagnosis {
    /// Puts these findings first among those of their severity, unless the policy excludes their check by name or ignores them.
    #[must_use]
    pub fn with_first(mut self, out: Findings<'_>, policy: &Policy) -> Self {
        if out.found.is_empty() || policy.selection.excludes(out.meta) {
            return self;
        }
        let found = Vec::from_iter(out.found.into_iter().map(|finding| policy.weigh(finding)));
        // No check is called complete here, because that only matters for the notes, which are dropped.
        let (reasons, _notes) = policy.ignore_reason(&found, self.header.taken, |_| false);

        // Each finding is inserted at the front of its severity, so going backwards keeps their order.
        for (mut finding, why) in found.into_iter().zip(reasons).rev() {
            finding.write_summary();
            match why {
                Some(why) => self.ignored.push(Ignored { finding, why }),
                None => {
                    let position = self
                        .findings
                        .partition_point(|cause| cause.severity() > finding.severity);
                    let consequences = Vec::new();
                    self.findings.insert(
                        position,
                        Cause {
                            finding,
                            consequences,
                        },
                    );
                }
            }
        }
        let counting = Vec::from_iter(self.all_findings());
        let verdict = verdict(out.meta, out.unknown, &counting, &self.ignored);
        self.verdicts.push(verdict);
        self
    }
}
