//! The outcomes of the requests that the configuration asks for, as a part of a run.

use super::{Explanation, State};
use crate::judge::{Cause, Diagnosis, Requested, Status, Verdict};
use swarm_checks::request_failed::META;
use swarm_facts::connection::request::{Reply, Url};
use swarm_facts::{FactGroup, Gap, GapReason, Source};
use swarm_model::{Evidence, Findings, Subject};

impl Diagnosis {
    /// Puts each failed request under its cause, and that cause first.
    pub fn add_requests(&mut self, answers: Vec<(&Url, Explanation)>) {
        if answers.is_empty() {
            return;
        }
        let source = Source {
            need: FactGroup::Connections,
            artifact: "request.json".into(),
            origin: "the request that was sent".into(),
        };
        let of_checks = Vec::from_iter(self.all_findings().cloned());
        let mut out = Findings::new(&META);
        for (url, answer) in answers.into_iter().rev() {
            let worst = answer.hops.iter().find(|hop| hop.state == answer.state());
            let shown = answer
                .note
                .clone()
                .filter(|_| answer.reply.is_none())
                .or(worst.map(|hop| format!("{}: {}", hop.what, hop.detail)))
                .unwrap_or_default();
            let digest = swarm_os::sha256::of(url.to_string());
            if answer.state() != State::Broken {
                // A rate limit says nothing about the site behind it.
                let is_answered = matches!(answer.reply, Some(Reply::Status(..429) | Reply::Unfinished(_)));
                self.requested.push(Requested { digest, is_answered, findings: Vec::new() });
                if answer.state() == State::Unknown || answer.reply.is_none() {
                    let why = GapReason::Undecidable { what: format!("{}: {shown}", url.authority()) };
                    out.inconclusive(Subject::Cluster, Gap { source: source.clone(), why });
                }
                continue;
            }
            // The path may be a secret.
            let summary = format!("the request for {} fails", url.authority());
            let failed = out
                .report(Subject::Cluster, summary, Evidence::Value { source: source.clone(), shown })
                .clone();
            let own = answer.causes.iter().take(1).flat_map(Cause::findings);
            let own = own.filter(|finding| !of_checks.iter().any(|known| known.is_same_problem(finding)));
            let findings = Vec::from_iter(own.chain([&failed]).cloned());
            let warning =
                self.secrets.warning_for(findings.iter()).filter(|warning| !self.notes.contains(warning));
            self.notes.extend(warning);
            self.requested.push(Requested { digest, is_answered: false, findings });
            let Some(mut cause) = answer.causes.into_iter().next() else {
                self.findings.insert(0, Cause { finding: failed, consequences: Vec::new() });
                continue;
            };
            if let Some(known) =
                self.findings.iter().position(|known| known.finding.is_same_problem(&cause.finding))
            {
                cause = self.findings.remove(known);
            }
            cause.consequences.push(failed);
            self.findings.insert(0, cause);
        }
        let status = match (&out.found[..], &out.unknown[..]) {
            ([], []) => Status::Healthy,
            ([], _) => Status::Unknown,
            _ => Status::Error,
        };
        let (check, title, healthy) = (META.id.clone(), META.title.clone(), META.healthy.clone());
        self.verdicts.push(Verdict {
            check,
            title,
            healthy,
            status,
            unknown: out.unknown,
            took: Default::default(),
        });
    }
}
