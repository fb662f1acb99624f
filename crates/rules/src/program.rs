//! A check that runs a user's program.

use super::answer::{Answer, Found};
use super::rule::manual_remedy;
use crate::headline::read_headline;
use serde::Deserialize;
use swarm_facts::program::Program;
use swarm_facts::program::{ProgramEnd, ProgramRun};
use swarm_facts::{Gap, GapReason, Host, Sourced};
use swarm_model::{Check, CheckContext, Evidence, Findings, Meta, Subject, Target};

/// The most findings of one program on one node.
const MAX_FINDINGS: usize = 20;
/// The most pieces of evidence of one finding.
const MAX_EVIDENCE: usize = 8;

/// The program runs while the facts are collected, and this check turns its answer into findings.
pub struct ProgramCheck {
    pub(super) meta: Meta,
    /// The program, and how it is run.
    pub program: Program,
    pub(super) remedy: Option<Remedy>,
}

/// The `[remedy]` table of the file.
#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
pub(super) struct Remedy {
    text: String,
    #[serde(default)]
    commands: Vec<String>,
}

impl Check for ProgramCheck {
    fn meta(&self) -> &Meta {
        &self.meta
    }

    fn each_host(&self) -> bool {
        true
    }

    fn judge(&self, ctx: &CheckContext<'_>, out: &mut Findings<'_>) {
        for host in &ctx.snapshot.hosts {
            if let Err(gap) = self.judge_host(host, out) {
                out.inconclusive(Subject::Node(host.name.clone()), gap);
            }
        }
    }
}

impl ProgramCheck {
    fn judge_host(&self, host: &Host, out: &mut Findings<'_>) -> Result<(), Gap> {
        let runs = host.programs.get()?;
        let gap = |why| Gap {
            source: runs.source.clone(),
            why,
        };
        let Some(run) = runs.iter().find(|run| run.check == self.meta.id) else {
            let reason = "the program is not installed on this node".to_owned();
            return Err(gap(GapReason::NotApplicable { reason }));
        };

        let answer = match &run.end {
            ProgramEnd::Exited {
                status,
                output,
                errors,
            } => Answer::read(*status, output, errors),
            ProgramEnd::Failed { why } => Err(why.clone()),
        };
        let answer = answer.map_err(gap)?;

        for found in answer.findings.into_iter().take(MAX_FINDINGS) {
            self.report(found, host, runs, out);
        }
        match answer.unknown {
            Some(what) => Err(gap(GapReason::Undecidable { what })),
            None => Ok(()),
        }
    }

    fn report(
        &self,
        found: Found,
        host: &Host,
        runs: &Sourced<Vec<ProgramRun>>,
        out: &mut Findings<'_>,
    ) {
        let Found {
            summary,
            severity,
            service,
            evidence,
        } = found;
        let subject = service.map_or_else(|| Subject::Node(host.name.clone()), Subject::Service);
        let mut pieces = evidence.into_iter().take(MAX_EVIDENCE);
        // A finding needs evidence, so the summary stands in if the program gave none.
        let first = pieces.next().unwrap_or_else(|| summary.clone());

        let headline = read_headline(&summary, &subject);
        let finding = out.report(subject, headline, Evidence::value(runs, first));
        finding.may_omit_subject().on_nodes([host.name.clone()]);
        // The program may lower the severity that the rule file states, but not raise it.
        if let Some(severity) = severity {
            finding.severity = finding.severity.min(severity.into());
        }
        for text in pieces {
            finding.with(Evidence::value(runs, text));
        }
        if let Some(remedy) = &self.remedy {
            let node = Target::Node(host.name.clone());
            finding.remedy(manual_remedy(
                remedy.text.clone(),
                remedy.commands.clone(),
                node,
            ));
        }
    }
}
