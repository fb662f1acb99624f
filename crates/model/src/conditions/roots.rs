//! The root causes, in the order in which to deal with them.

use super::impact::{Impact, Impacts};
use super::spread::Spread;
use super::{Basis, Condition, ConditionModel, Layer};
use crate::{Confidence, Finding, Meta, Severity, Subject};
use std::cmp::Reverse;
use std::collections::BTreeMap;
use tracing::debug;

/// A finding with what follows from it.
#[derive(Clone, Debug)]
pub struct Cause {
    pub finding: Finding,
    /// Findings that would not be there without it.
    pub consequences: Vec<Finding>,
}

impl Cause {
    /// The finding, and then its consequences.
    pub fn findings(&self) -> impl Iterator<Item = &Finding> {
        std::iter::once(&self.finding).chain(&self.consequences)
    }

    /// The highest severity among the findings, so a warning that stops the engine counts as an error.
    pub fn severity(&self) -> Severity {
        self.findings()
            .map(|finding| finding.severity)
            .fold(Severity::Info, Ord::max)
    }
}

/// The place of a root cause in a report. The first field that differs decides, and `false` comes first.
#[derive(PartialEq, Eq, PartialOrd, Ord)]
struct Priority {
    severity: Reverse<Severity>,
    /// The cause is behind none of the requests that the user asked about.
    fails_no_request: bool,
    /// The cause is an error that breaks no condition, and nothing is seen to fail because of it.
    is_no_outage: bool,
    /// The cause breaks a user's rule, and nothing else.
    only_breaks_user_rule: bool,
    /// Only old log lines show it.
    is_past: bool,
    /// The cause is a warning about a host or an engine, and has broken nothing yet.
    is_risk: bool,
    impact: Impact,
    has_no_consequence: bool,
}

impl Priority {
    /// Names the field that puts this cause before the next one.
    fn advantage_over(&self, next: &Self) -> &'static str {
        if self.severity != next.severity {
            "it is more severe"
        } else if self.fails_no_request != next.fails_no_request {
            "it makes a request fail"
        } else if self.is_no_outage != next.is_no_outage {
            "the next is no outage"
        } else if self.only_breaks_user_rule != next.only_breaks_user_rule {
            "the next only breaks a rule"
        } else if self.is_past != next.is_past {
            "only old log lines show the next"
        } else if self.is_risk != next.is_risk {
            "the next has broken nothing yet"
        } else if self.impact != next.impact {
            "it breaks more for users"
        } else if self.has_no_consequence != next.has_no_consequence {
            "it explains other findings"
        } else {
            "both do the same damage, so their own severity, their confidence and the order of the checks decide"
        }
    }
}

/// The checks of a run, in the order that breaks ties between their findings.
struct CheckOrder<'a> {
    checks: &'a [&'a Meta],
    positions: BTreeMap<&'a str, usize>,
}

impl<'a> CheckOrder<'a> {
    fn new(checks: &'a [&'a Meta]) -> Self {
        let positions = checks
            .iter()
            .enumerate()
            .map(|(position, check)| (check.id.as_ref(), position))
            .collect();
        Self { checks, positions }
    }

    fn position_of(&self, finding: &Finding) -> Option<usize> {
        self.positions.get(finding.check.as_ref()).copied()
    }

    fn meta_of(&self, finding: &Finding) -> Option<&'a Meta> {
        Some(self.checks[self.position_of(finding)?])
    }

    fn sort_key(&self, finding: &Finding) -> impl Ord + use<> {
        (
            Reverse((finding.severity, finding.confidence)),
            self.position_of(finding),
            finding.subject.clone(),
            finding.sentence.clone(),
        )
    }
}

impl ConditionModel<'_> {
    /// Puts each finding under its root cause, and orders the causes by what they break.
    ///
    /// `is_counted` has one entry for each finding, which is false if the user ignores it. The consequences of an ignored finding go
    /// to the next cause, or stand alone. Equal causes keep the order of `checks`.
    pub fn root_causes(self, is_counted: &[bool], checks: &[&Meta]) -> Vec<Cause> {
        let checks = CheckOrder::new(checks);
        let mut causes = self.group_by_root(&self.roots_by(is_counted, &checks));

        let impacts = Impacts::new(self.ctx);
        // A single cause needs no ranking, which saves working out the impact of every service.
        if causes.len() > 1 {
            causes.sort_by_cached_key(|cause| {
                (
                    self.priority(cause, &impacts),
                    checks.sort_key(&cause.finding),
                )
            });
        }

        for cause in &mut causes {
            cause
                .consequences
                .sort_by_cached_key(|finding| checks.sort_key(finding));

            let root = &mut cause.finding;
            // No other finding explains a root cause, so its own guess is shown. A possible hidden cause lowers its confidence.
            root.state_suspicion();
            root.unsettled = self.hint_at_hidden_cause(root);
            if root.unsettled.is_some() {
                root.confidence = root.confidence.min(Confidence::Medium);
            }
        }
        causes
    }

    /// For each counted finding, the index of the last counted one in its chain of causes.
    pub fn roots(self, is_counted: &[bool], checks: &[&Meta]) -> Vec<Option<usize>> {
        self.roots_by(is_counted, &CheckOrder::new(checks))
    }

    fn roots_by(self, is_counted: &[bool], checks: &CheckOrder<'_>) -> Vec<Option<usize>> {
        let parents = self.find_direct_causes(checks);
        let root_of = |index: usize| {
            let counted = lineage(index, &parents).filter(|ancestor| is_counted[*ancestor]);
            is_counted[index].then(|| counted.last().unwrap_or(index))
        };
        (0..self.found.len()).map(root_of).collect()
    }

    /// For each finding, the index of the finding that it follows from.
    ///
    /// The first choice is a cause that the check names in `caused_by`, the second one that the conditions lead to, and the last
    /// a better report of the same broken path.
    fn find_direct_causes(self, checks: &CheckOrder<'_>) -> Vec<Option<usize>> {
        let spread = Spread::new(self);
        let mut parents = vec![None; self.found.len()];
        for (index, finding) in self.found.iter().enumerate() {
            let named = checks
                .meta_of(finding)
                .and_then(|check| spread.named_cause(finding, &check.caused_by));
            let avoids_cycle =
                |cause: &usize| lineage(*cause, &parents).all(|ancestor| ancestor != index);
            let parent = named
                .into_iter()
                .chain(spread.causes(finding))
                .find(avoids_cycle);
            parents[index] = parent.or_else(|| spread.other_end(finding).filter(avoids_cycle));
        }
        parents
    }

    fn group_by_root(self, roots: &[Option<usize>]) -> Vec<Cause> {
        let mut by_root: BTreeMap<usize, Cause> = BTreeMap::new();
        for (index, root) in roots.iter().enumerate() {
            let Some(root) = *root else { continue };
            let cause = by_root.entry(root).or_insert_with(|| Cause {
                finding: self.found[root].clone(),
                consequences: Vec::new(),
            });
            if root != index {
                let mut consequence = self.found[index].clone();
                // The remedy of the cause is the remedy of its consequences.
                consequence.remedy = None;
                cause.consequences.push(consequence);
            }
        }
        by_root.into_values().collect()
    }

    /// Writes to the debug log why each of these root causes has its place.
    pub fn log_ranking(self, causes: &[Cause]) {
        if !tracing::enabled!(tracing::Level::DEBUG) {
            return;
        }

        let impacts = Impacts::new(self.ctx);
        for (rank, cause) in (1..).zip(causes) {
            let priority = self.priority(cause, &impacts);
            let Finding {
                check,
                subject,
                confidence,
                ..
            } = &cause.finding;
            debug!(severity = ?cause.severity(), impact = ?priority.impact, ?confidence, "cause {rank} is {check} on {subject}");
            for consequence in &cause.consequences {
                debug!(
                    "cause {rank} explains {} on {}",
                    consequence.check, consequence.subject
                );
            }
            // Ranks count from 1, so this rank is the index of the next cause.
            if let Some(next) = causes.get(rank) {
                let reason = priority.advantage_over(&self.priority(next, &impacts));
                debug!("cause {rank} comes before cause {}: {reason}", rank + 1);
            }
        }
    }

    fn priority(self, cause: &Cause, impacts: &Impacts<'_>) -> Priority {
        let severity = cause.severity();
        let has_no_consequence = cause.consequences.is_empty();
        // Advice breaks no condition and so has no layer. `None` sorts first, so advice is included.
        let is_at_most_engine_layer = cause.finding.links.layer() <= Some(Layer::Engine);

        // A built-in check that raises errors always has grounds, and a user's rule has neither grounds nor links.
        let is_error_of_user_rule = severity == Severity::Error
            && cause.finding.grounds.is_none()
            && cause.finding.links == super::CausalLinks::NONE;

        Priority {
            severity: Reverse(severity),
            fails_no_request: cause.findings().all(|finding| finding.urls.is_empty()),
            is_no_outage: severity == Severity::Error
                && cause
                    .findings()
                    .all(|finding| finding.broken().next().is_none()),
            only_breaks_user_rule: has_no_consequence && is_error_of_user_rule,
            is_past: has_no_consequence && cause.finding.is_past(self.ctx.snapshot.taken),
            is_risk: has_no_consequence && severity < Severity::Error && is_at_most_engine_layer,
            impact: cause
                .findings()
                .map(|finding| impacts.of_finding(finding))
                .fold(Impact::Isolated, Ord::min),
            has_no_consequence,
        }
    }

    /// If the real cause may be something that could not be examined, tells the user how to find out.
    fn hint_at_hidden_cause(self, root: &Finding) -> Option<String> {
        let is_explained = !root.links.explains.is_empty() || root.known_error.is_some();
        if is_explained || root.severity < Severity::Error {
            return None;
        }

        let needs: Vec<Condition> = root
            .links
            .shows
            .iter()
            .flat_map(|shown| shown.needs())
            .copied()
            .collect();
        // The failure may come from the engine of that node, and only a run on the node can look at it.
        if let Subject::Node(node) = &root.subject
            && needs.contains(&Condition::Engine)
            && !self.ctx.is_examined(node)
        {
            return Some(format!(
                "The cause may be on {node}, which was not examined. Run swarm-doctor there."
            ));
        }

        // Consider only what could not be read without root. Other failures to read, such as a timeout, are usually effects of the fault.
        let hidden = self.observed.iter().find(|observation| {
            observation.basis == Basis::Gap { needs_root: true }
                && needs.contains(&observation.condition)
                && root.affected_by(&observation.subject)
        })?;
        Some(format!(
            "It is unknown whether {}. Run swarm-doctor as root to find out.",
            hidden.condition.text()
        ))
    }
}

/// A finding, its cause, the cause of that one, and so on. The chain ends, because `find_direct_causes` creates no cycle.
fn lineage(from: usize, parents: &[Option<usize>]) -> impl Iterator<Item = usize> {
    std::iter::successors(Some(from), |index| parents[*index])
}
