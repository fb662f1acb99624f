//! A stand-in for a rule that could not be loaded. Its verdict is unknown, and names the error in the file.

use super::rule_error::RuleError;
use std::borrow::Cow;
use std::path::Path;
use swarm_facts::{FactGroup, Gap, GapReason, Source};
use swarm_model::{Check, CheckContext, Findings, Meta, Severity, Subject};

pub(super) struct Broken {
    meta: Meta,
    gap: Gap,
}

impl Broken {
    /// The stand-in takes the rule's ID if that could be read, and otherwise the name of the file.
    ///
    /// Returns `None` if there are no errors.
    pub(super) fn from_errors(path: &Path, errors: &[RuleError]) -> Option<Self> {
        let first = errors.first()?;
        let name = path.file_stem().unwrap_or_default().to_string_lossy();
        let id = first.id.clone().unwrap_or_else(|| format!("rules/{name}"));
        // Every source must name a group of facts. A rule file belongs to none, so `Info` is only a placeholder.
        let source = Source {
            need: FactGroup::Info,
            artifact: path.display().to_string(),
            origin: path.display().to_string(),
        };
        let what = format!("column {}: {}", first.column, first.what);

        Some(Self {
            meta: Meta {
                id: Cow::Owned(id),
                title: Cow::Borrowed("the rule file is not valid"),
                healthy: Cow::Borrowed(""),
                severity: Severity::Error,
                explain: Cow::Owned(format!(
                    "The rule is not valid:\n\n{}",
                    RuleError::list(errors)
                )),
                needs: Cow::Borrowed(&[]),
                caused_by: Cow::Borrowed(&[]),
                links: swarm_model::CausalLinks::NONE,
                remaining: false,
            },
            gap: Gap {
                source,
                why: GapReason::Malformed {
                    line: first.line,
                    what,
                },
            },
        })
    }
}

impl Check for Broken {
    fn meta(&self) -> &Meta {
        &self.meta
    }

    fn judge(&self, _: &CheckContext<'_>, out: &mut Findings<'_>) {
        out.inconclusive(Subject::Cluster, self.gap.clone());
    }
}
