//! A broken vital shows up as one error: that which explains it, or else the first that restates it.

use super::is_shown;
use crate::policy::Selection;
use std::collections::BTreeSet;
use swarm_model::vitals::{Component, Vitals};
use swarm_model::{Finding, Findings, Severity, Subject};

/// What the findings say about the broken vitals.
#[derive(Default)]
struct Explanations<'v> {
    explained: BTreeSet<&'v Component>,
    /// The positions of the warnings that alone explain one, which makes them errors.
    raised: BTreeSet<usize>,
}

pub(super) fn reported_once<'c>(
    results: Vec<Findings<'c>>,
    vitals: &Vitals,
    selection: &Selection,
) -> Vec<Findings<'c>> {
    let shown = results.iter().filter(|out| is_shown(out, selection));
    let Explanations { explained, raised } =
        Explanations::of(&Vec::from_iter(shown.flat_map(|out| &out.found)), vitals);

    let mut positions = 0..;
    let mut restated = BTreeSet::new();
    let mut judged = |finding: Finding| {
        let is_raised = positions.next().is_some_and(|at| raised.contains(&at));
        let is_repetition = finding.restates.as_ref().is_some_and(|component| {
            explained.contains(component) || !restated.insert(component.clone())
        });
        (!is_repetition).then(|| {
            if is_raised {
                as_error(finding)
            } else {
                finding
            }
        })
    };
    let results = results.into_iter().map(|out| {
        if !is_shown(&out, selection) {
            return out;
        }
        let found = out.found.into_iter().filter_map(&mut judged).collect();
        Findings { found, ..out }
    });
    results.collect()
}

pub(super) fn as_error(mut finding: Finding) -> Finding {
    finding.severity = Severity::Error;
    finding
}

impl<'v> Explanations<'v> {
    fn of(findings: &[&Finding], vitals: &'v Vitals) -> Self {
        let mut all = Self::default();
        for (component, positions) in vitals.explanations(findings) {
            let mut explaining = positions.into_iter().map(|at| (at, findings[at]));
            let is_error = |(_, finding): (_, &Finding)| finding.severity == Severity::Error;
            if explaining.clone().any(is_error) {
                all.explained.insert(component);
                continue;
            }

            // A warning about a node may be about something else, so only a service's own warning is raised.
            let subject = component.subject();
            if matches!(subject, Subject::Service(_))
                && let Some((at, _)) = explaining.find(|(_, finding)| finding.subject == subject)
            {
                all.explained.insert(component);
                all.raised.insert(at);
            }
        }
        all
    }
}
