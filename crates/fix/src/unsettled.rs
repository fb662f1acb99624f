//! Keeps the report after a fix from looking healthy too early. While tasks are not back, an earlier finding may be missing
//! only because its check cannot see them.

use crate::context::FixContext;
use crate::workload::{self, DownReason};
use std::time::Duration;
use swarm_diagnosis::judge::{Diagnosis, Status, Verdict};
use swarm_facts::{FactGroup, Gap, GapReason, Source};
use swarm_model::{Finding, Severity, Subject};

/// The id under which the report of a fix lists the tasks that it waited for.
const TASKS_NOT_BACK: &str = "change/tasks-not-running";

/// The tasks that the checks cannot see after dockerd was stopped or started.
#[derive(Default)]
pub(crate) struct UnseenTasks {
    outage: Option<DownReason>,
    /// The services that had a task on this node, and have none now.
    moved_away: Vec<String>,
}

/// The problems of an earlier diagnosis that this one does not have.
pub(crate) fn findings_now_gone<'a>(earlier: &'a [Finding], now: &Diagnosis) -> Vec<&'a Finding> {
    let is_found = |old: &Finding| {
        now.all_findings()
            .any(|new| new.check == old.check && new.subject == old.subject)
    };
    earlier
        .iter()
        .filter(|old| old.severity > Severity::Info && !is_found(old))
        .collect()
}

impl UnseenTasks {
    /// The services that ran in full before, and lack tasks now.
    pub(crate) fn between(before: &Diagnosis, after: &Diagnosis) -> Self {
        // Without an earlier list of services, as with a stopped engine, none is known to have run.
        if before.services.is_none() {
            return Self::default();
        }
        let already_down = services_lacking_tasks(before);
        let mut down = services_lacking_tasks(after);
        down.retain(|name| !already_down.contains(name));
        Self {
            outage: (!down.is_empty()).then_some(DownReason::Services(down)),
            moved_away: Vec::new(),
        }
    }

    pub(crate) fn has_outage(&self) -> bool {
        self.outage.is_some()
    }

    /// Asks the engine of this host which tasks are down or have left.
    pub(crate) async fn now(context: &FixContext<'_>) -> Self {
        let local = context.local_services().await.unwrap_or_default();
        let moved_away = match &context.ran_here {
            Some(before) => before.difference(&local).cloned().collect(),
            // The engine was down before the fix, so there is nothing to compare with.
            None => Vec::new(),
        };
        Self {
            outage: workload::outage(context).await,
            moved_away,
        }
    }

    /// Marks the checks that prove nothing yet as unknown. Returns a line for each open point.
    pub(crate) fn note(&self, earlier: &[Finding], diagnosis: &mut Diagnosis) -> Vec<String> {
        let mut lines = Vec::new();
        for finding in findings_now_gone(earlier, diagnosis) {
            // If its check can see the subject, the problem is really gone.
            let Some(why) = self.why_hidden(finding, diagnosis) else {
                continue;
            };
            lines.push(format!(
                "Still open: {} ({}). It could not be checked again: {why}.",
                finding.summary, finding.check
            ));
            mark_as_unknown(finding, why, diagnosis);
        }

        if let Some(outage) = &self.outage {
            lines.push(format!("Not finished: {outage}."));
            diagnosis.verdicts.push(Verdict {
                check: TASKS_NOT_BACK.into(),
                title: "tasks have not started again after a fix".into(),
                healthy: "".into(),
                status: Status::Unknown,
                unknown: vec![(Subject::Cluster, undecidable_gap(outage.to_string()))],
                took: Duration::ZERO,
            });
        } else if diagnosis.is_starting() {
            lines.push("Not finished: the swarm is still starting.".to_owned());
        }
        lines
    }

    /// Why the check of a finding cannot see its subject.
    fn why_hidden(&self, finding: &Finding, diagnosis: &Diagnosis) -> Option<String> {
        let verdict = diagnosis
            .verdicts
            .iter()
            .find(|verdict| verdict.check == finding.check)?;
        let mut unjudged_subjects = verdict.open();
        if let Some((_, gap)) =
            unjudged_subjects.find(|(subject, _)| subject.overlaps(&finding.subject))
        {
            return Some(gap.why.to_string());
        }

        // The checks of services and networks need running tasks. Without any, they find nothing and report no gap.
        match (&finding.subject, &self.outage) {
            (Subject::Service(_) | Subject::Network(_), Some(outage)) => Some(outage.to_string()),
            (Subject::Service(name), None) if self.moved_away.contains(name) => {
                Some(format!("the tasks of {name} have moved to other nodes"))
            }
            _ => None,
        }
    }
}

fn services_lacking_tasks(diagnosis: &Diagnosis) -> Vec<String> {
    let services = diagnosis.services.iter().flat_map(|map| &map.services);
    services
        .filter(|service| service.tasks.len() < service.wanted)
        .map(|service| service.name.clone())
        .collect()
}

fn mark_as_unknown(finding: &Finding, what: String, diagnosis: &mut Diagnosis) {
    let verdict = diagnosis
        .verdicts
        .iter_mut()
        .find(|verdict| verdict.check == finding.check);
    // A verdict that is already incomplete needs no further reason.
    let Some(verdict) = verdict.filter(|verdict| !verdict.is_open()) else {
        return;
    };
    verdict
        .unknown
        .push((finding.subject.clone(), undecidable_gap(what)));
    verdict.status = verdict.status.max(Status::Unknown);
}

/// A gap is the report's record of why a check could not decide.
fn undecidable_gap(what: String) -> Gap {
    let source = Source {
        need: FactGroup::Tasks,
        artifact: String::new(),
        origin: "the tasks after the fix".into(),
    };
    Gap {
        source,
        why: GapReason::Undecidable { what },
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use swarm_terminal::exit::{ExitCode, FailOn};

    #[test]
    fn a_service_is_lost_only_if_it_was_seen_running() {
        let with_tasks = |count: usize| {
            let mut diagnosis = swarm_diagnosis::demo::diagnosis().unwrap();
            let service = &mut diagnosis.services.as_mut().unwrap().services[0];
            service.wanted = service.tasks.len() + 1 - count;
            diagnosis
        };
        let (mut before, after) = (with_tasks(1), with_tasks(0));
        assert!(UnseenTasks::between(&before, &after).has_outage());
        before.services = None;
        assert!(!UnseenTasks::between(&before, &after).has_outage());
    }

    #[test]
    fn a_finding_stays_open_while_its_tasks_are_down_or_elsewhere() {
        let outcome = |unseen_tasks: UnseenTasks| {
            let mut diagnosis = swarm_diagnosis::demo::diagnosis().unwrap();
            let mut earlier = std::mem::take(&mut diagnosis.findings).remove(0).finding;
            earlier.subject = Subject::Service("web".into());
            diagnosis
                .verdicts
                .iter_mut()
                .for_each(|verdict| verdict.unknown.clear());
            let lines = unseen_tasks.note(&[earlier], &mut diagnosis);
            (lines.len(), diagnosis.exit_code(FailOn::Error, false))
        };
        let web = || vec!["web".to_owned()];
        assert_eq!(outcome(UnseenTasks::default()), (0, ExitCode::Healthy));
        assert_eq!(
            outcome(UnseenTasks {
                outage: None,
                moved_away: web()
            }),
            (1, ExitCode::Unknown)
        );
        assert_eq!(
            outcome(UnseenTasks {
                outage: Some(DownReason::Services(web())),
                moved_away: web()
            }),
            (2, ExitCode::Unknown)
        );
    }
}
