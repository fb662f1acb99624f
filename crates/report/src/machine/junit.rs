//! The report as JUnit's XML: a suite for each category, a case for each check.

use crate::Format;
use crate::parts::finding;
use std::collections::BTreeSet;
use std::io::{self, Write};
use std::time::Duration;
use swarm_diagnosis::judge::{Diagnosis, Status, Verdict};
use swarm_model::Finding;
use swarm_terminal::exit::FailOn;
use swarm_terminal::text::escape_markup;

/// The report as JUnit XML, for tools that show test results.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Junit {
    /// The minimum severity that is a failure.
    pub fail_on: FailOn,
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum Outcome {
    Passed,
    Failed,
    Incomplete,
    Skipped,
}

impl Format for Junit {
    fn render(&self, diagnosis: &Diagnosis, out: &mut dyn Write) -> io::Result<()> {
        let mut suites: Vec<(&str, Vec<&Verdict>)> = Vec::new();
        for verdict in &diagnosis.verdicts {
            let category = category(&verdict.check);
            match suites.iter_mut().find(|(name, _)| *name == category) {
                Some((_, verdicts)) => verdicts.push(verdict),
                None => suites.push((category, vec![verdict])),
            }
        }

        let all_verdicts: Vec<&Verdict> = diagnosis.verdicts.iter().collect();
        writeln!(out, r#"<?xml version="1.0" encoding="UTF-8"?>"#)?;
        writeln!(
            out,
            r#"<testsuites name="swarm-doctor"{}>"#,
            self.count_attributes(&all_verdicts)
        )?;
        for (id, (name, verdicts)) in suites.iter().enumerate() {
            self.write_suite(diagnosis, id, name, verdicts, out)?;
        }
        writeln!(out, "</testsuites>")
    }
}

impl Junit {
    fn write_suite(
        &self,
        diagnosis: &Diagnosis,
        id: usize,
        name: &str,
        verdicts: &[&Verdict],
        out: &mut dyn Write,
    ) -> io::Result<()> {
        let header = &diagnosis.header;
        let skipped = self.count_cases(verdicts, Outcome::Skipped);
        writeln!(
            out,
            r#"  <testsuite name="{}" id="{id}" package="swarm-doctor"{} skipped="{skipped}" timestamp="{}" hostname="{}">"#,
            escape_markup(name),
            self.count_attributes(verdicts),
            header.taken.strftime("%Y-%m-%dT%H:%M:%S"),
            escape_markup(header.host.as_str()),
        )?;

        writeln!(out, "    <properties>")?;
        let properties = [
            ("swarm-doctor", Some(env!("CARGO_PKG_VERSION"))),
            ("engine", header.engine.as_deref()),
            ("role", Some(&*header.role)),
            ("node", header.node_id.as_deref()),
            ("cluster", header.cluster_id.as_deref()),
            ("kernel", Some(&*header.kernel)),
        ];
        for (name, value) in properties {
            if let Some(value) = value {
                writeln!(
                    out,
                    r#"      <property name="{name}" value="{}"/>"#,
                    escape_markup(value)
                )?;
            }
        }
        writeln!(out, "    </properties>")?;

        for verdict in verdicts {
            self.write_case(diagnosis, verdict, out)?;
        }
        writeln!(out, "  </testsuite>")
    }

    fn write_case(
        &self,
        diagnosis: &Diagnosis,
        verdict: &Verdict,
        out: &mut dyn Write,
    ) -> io::Result<()> {
        let findings: Vec<&Finding> = diagnosis
            .all_findings()
            .filter(|finding| finding.check == verdict.check)
            .collect();
        let outcome = self.outcome(verdict);
        let name = escape_markup(&verdict.check);
        let class = escape_markup(category(&verdict.check));
        write!(
            out,
            r#"    <testcase name="{name}" classname="swarm-doctor.{class}" time="{}""#,
            format_seconds(verdict.took)
        )?;
        if outcome == Outcome::Passed && findings.is_empty() {
            return writeln!(out, "/>");
        }
        writeln!(out, ">")?;

        let reasons = describe_reasons(diagnosis, verdict);
        match outcome {
            Outcome::Skipped => {
                writeln!(out, "      <skipped>{}</skipped>", escape_markup(&reasons))?
            }
            Outcome::Incomplete => {
                let reasons = escape_markup(&reasons);
                writeln!(
                    out,
                    r#"      <error type="unknown" message="{reasons}">{reasons}</error>"#
                )?;
            }
            Outcome::Failed => {
                let first = findings
                    .first()
                    .map(|first| format!("{}: {}", first.subject, first.summary));
                writeln!(
                    out,
                    r#"      <failure type="{}" message="{}">{}</failure>"#,
                    verdict.status.as_str(),
                    escape_markup(&first.unwrap_or_default()),
                    describe_findings(diagnosis, &findings)?,
                )?;
            }
            // The check has findings, but they are below the severity that fails.
            Outcome::Passed => writeln!(
                out,
                "      <system-out>{}</system-out>",
                describe_findings(diagnosis, &findings)?
            )?,
        }
        writeln!(out, "    </testcase>")
    }

    fn outcome(&self, verdict: &Verdict) -> Outcome {
        match verdict.status {
            Status::Error if self.fail_on != FailOn::Never => Outcome::Failed,
            Status::Warning if self.fail_on == FailOn::Warning => Outcome::Failed,
            Status::Unknown => Outcome::Incomplete,
            Status::Skipped | Status::Ignored => Outcome::Skipped,
            Status::Healthy | Status::Info | Status::Warning | Status::Error => Outcome::Passed,
        }
    }

    fn count_cases(&self, verdicts: &[&Verdict], outcome: Outcome) -> usize {
        verdicts
            .iter()
            .filter(|verdict| self.outcome(verdict) == outcome)
            .count()
    }

    fn count_attributes(&self, verdicts: &[&Verdict]) -> String {
        let failures = self.count_cases(verdicts, Outcome::Failed);
        let errors = self.count_cases(verdicts, Outcome::Incomplete);
        let took = verdicts.iter().map(|verdict| verdict.took).sum();
        format!(
            r#" tests="{}" failures="{failures}" errors="{errors}" time="{}""#,
            verdicts.len(),
            format_seconds(took)
        )
    }
}

/// Says why a check was ignored, skipped or incomplete.
fn describe_reasons(diagnosis: &Diagnosis, verdict: &Verdict) -> String {
    let mut reasons = Vec::new();
    for ignored in &diagnosis.ignored {
        if ignored.finding.check == verdict.check {
            reasons.push(format!("ignored: {}", ignored.why.reason));
        }
    }

    let gaps: BTreeSet<String> = verdict
        .unknown
        .iter()
        .map(|(_, gap)| format!("{} ({})", gap.why, gap.source.origin))
        .collect();
    reasons.extend(gaps);
    reasons.join("; ")
}

fn describe_findings(diagnosis: &Diagnosis, findings: &[&Finding]) -> io::Result<String> {
    let mut text = String::new();
    for finding in findings {
        for line in describe_finding(diagnosis, finding)? {
            text.push_str(&escape_markup(&line));
            text.push('\n');
        }
    }
    Ok(text)
}

/// Describes a root cause in full, and a consequence in one line that names its cause.
fn describe_finding(diagnosis: &Diagnosis, finding: &Finding) -> io::Result<Vec<String>> {
    let is_this_finding = |other: &Finding| std::ptr::eq(other, finding);
    let causes = &diagnosis.findings;
    if let Some(cause) = causes.iter().find(|cause| is_this_finding(&cause.finding)) {
        return finding::render_plain_lines(cause, diagnosis.header.taken);
    }

    let mut line = format!("{}: {}", finding.subject, finding.summary);
    if let Some(cause) = causes
        .iter()
        .find(|cause| cause.consequences.iter().any(is_this_finding))
    {
        line += &format!(" ({})", finding::caused_by(cause));
    }
    Ok(vec![line])
}

fn format_seconds(took: Duration) -> String {
    format!("{:.6}", took.as_secs_f64())
}

fn category(check: &str) -> &str {
    check
        .split_once('/')
        .map_or(check, |(category, _)| category)
}
