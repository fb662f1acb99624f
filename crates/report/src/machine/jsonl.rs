//! The report as JSON Lines: one line for the run, and one for each cause, check, peer and next step.

use super::json::{self, Report};
use crate::Format;
use serde::Serialize;
use serde_json::Value;
use std::io::{self, Write};
use swarm_diagnosis::judge::Diagnosis;

/// The JSON report, split up for programs that read line by line.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct JsonLines;

#[derive(Serialize)]
struct Line<'a> {
    schema: &'a Value,
    kind: &'static str,
    #[serde(flatten)]
    content: &'a Value,
}

impl Format for JsonLines {
    fn render(&self, diagnosis: &Diagnosis, out: &mut dyn Write) -> io::Result<()> {
        let mut report = serde_json::to_value(Report::new(diagnosis))?;
        let lists = [
            ("finding", take_list(&mut report, "findings")),
            ("check", take_list(&mut report, "checks")),
            ("peer", take_list(&mut report, "peers")),
            ("next", take_list(&mut report, "next")),
        ];
        let Some(schema) = report.get_mut("schema").map(Value::take) else {
            return Ok(());
        };

        // Taking a value leaves a null behind. The remaining fields describe the run.
        if let Value::Object(head) = &mut report {
            head.retain(|_, value| !value.is_null());
        }
        let run = Line {
            schema: &schema,
            kind: "run",
            content: &report,
        };
        json::write_line(&run, out)?;

        for (kind, list) in &lists {
            for content in list {
                let line = Line {
                    schema: &schema,
                    kind,
                    content,
                };
                json::write_line(&line, out)?;
            }
        }
        Ok(())
    }
}

fn take_list(report: &mut Value, key: &str) -> Vec<Value> {
    match report.get_mut(key).map(Value::take) {
        Some(Value::Array(list)) => list,
        _ => Vec::new(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{SCHEMA, sample};

    #[test]
    fn each_line_holds_what_the_document_holds() {
        let diagnosis = sample::rich();
        let mut out = Vec::new();
        JsonLines.render(&diagnosis, &mut out).unwrap();
        let text = String::from_utf8(out).unwrap();
        let schema: Value = serde_json::from_str(SCHEMA).unwrap();
        let mut seen = Vec::new();
        for line in text.lines() {
            let mut line: Value = serde_json::from_str(line).unwrap();
            assert_eq!(
                line["schema"].take(),
                schema["properties"]["schema"]["const"]
            );
            let kind = line["kind"].take().as_str().unwrap().to_owned();
            seen.push(kind);
        }
        assert_eq!(seen[0], "run");
        assert_eq!(
            seen.iter().filter(|kind| *kind == "finding").count(),
            diagnosis.findings.len()
        );
        assert_eq!(
            seen.iter().filter(|kind| *kind == "check").count(),
            diagnosis.verdicts.len()
        );
    }
}
