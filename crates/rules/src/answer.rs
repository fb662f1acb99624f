//! Parses the answer of a user's check program: findings as JSON, or the exit status and text of a Nagios plugin.

use schemars::JsonSchema;
use serde::Deserialize;
use swarm_facts::GapReason;
use swarm_model::Severity;

/// The exit statuses of a Nagios plugin, from the Monitoring Plugins Development Guidelines.
const OK: i32 = 0;
const WARNING: i32 = 1;
const CRITICAL: i32 = 2;
const UNKNOWN: i32 = 3;

/// What a program may write to standard output, as JSON. No findings mean that the check passed.
#[derive(Debug, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub(super) struct Answer {
    /// The problems that the program found.
    #[serde(default)]
    pub(super) findings: Vec<Found>,
    /// The reason, if the program could not decide.
    #[serde(default)]
    pub(super) unknown: Option<String>,
}

/// One problem.
#[derive(Debug, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub(super) struct Found {
    /// The problem in one sentence, with its values.
    pub(super) summary: String,
    /// The severity. The check's own severity is both the default and the maximum.
    #[serde(default)]
    pub(super) severity: Option<Level>,
    /// The service that has the problem. By default, the finding is about the node.
    #[serde(default)]
    pub(super) service: Option<String>,
    /// The evidence, one line for each piece. The default is the summary.
    #[serde(default)]
    pub(super) evidence: Vec<String>,
}

/// A severity as it is written.
#[derive(Clone, Copy, Debug, Deserialize, JsonSchema)]
#[serde(rename_all = "lowercase")]
pub(super) enum Level {
    Info,
    Warning,
    Error,
}

impl From<Level> for Severity {
    fn from(level: Level) -> Self {
        match level {
            Level::Info => Self::Info,
            Level::Warning => Self::Warning,
            Level::Error => Self::Error,
        }
    }
}

/// The JSON Schema of an answer, as `schema answer` prints it.
pub fn answer_schema() -> String {
    format!("{:#}\n", schemars::schema_for!(Answer).to_value())
}

impl Answer {
    /// Reads what a program wrote: JSON if it exited with 0 and begins with a brace, otherwise the text of a Nagios plugin.
    pub(super) fn read(status: i32, output: &str, errors: &str) -> Result<Self, GapReason> {
        let output = output.trim();
        if status == OK && output.starts_with('{') {
            return serde_json::from_str(output).map_err(|error| GapReason::Malformed {
                line: u32::try_from(error.line()).unwrap_or_default(),
                what: format!("the answer of the program is not valid: {error}"),
            });
        }
        Self::from_nagios_plugin(status, output, errors)
    }

    fn from_nagios_plugin(status: i32, output: &str, errors: &str) -> Result<Self, GapReason> {
        // The first line has the text, and then performance data: `DISK WARNING - 9 % free | /=5MB`.
        let text = output
            .lines()
            .next()
            .and_then(|line| line.split('|').next())
            .unwrap_or_default()
            .trim();
        let last_error = errors.trim().lines().last().unwrap_or_default();
        let shown = [text, last_error]
            .into_iter()
            .find(|text| !text.is_empty())
            .unwrap_or("it printed nothing");

        let severity = match status {
            OK => {
                return Ok(Self {
                    findings: Vec::new(),
                    unknown: None,
                });
            }
            WARNING => Level::Warning,
            CRITICAL => Level::Error,
            UNKNOWN => {
                return Err(GapReason::Undecidable {
                    what: shown.to_owned(),
                });
            }
            other => {
                let what = format!("exit status {other}, where 0 to 3 are expected: {shown}");
                return Err(GapReason::Undecidable { what });
            }
        };

        let found = Found {
            summary: shown.to_owned(),
            severity: Some(severity),
            service: None,
            evidence: Vec::new(),
        };
        Ok(Self {
            findings: vec![found],
            unknown: None,
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn reads_findings_and_what_is_unknown() {
        let text = r#"{"findings": [{"summary": "s", "severity": "info", "service": "web", "evidence": ["e"]}]}"#;
        let answer = Answer::read(0, text, "").unwrap();
        assert_eq!(answer.findings[0].service.as_deref(), Some("web"));
        assert_eq!(
            Answer::read(0, r#"{"unknown": "no key"}"#, "")
                .unwrap()
                .unknown
                .as_deref(),
            Some("no key")
        );
        let wrong = Answer::read(0, "{\n\"finding\": []}", "")
            .unwrap_err()
            .to_string();
        assert!(
            wrong.contains("line 2") && wrong.contains("unknown field `finding`"),
            "{wrong}"
        );
    }

    #[test]
    fn reads_a_nagios_plugin() {
        let first = |status, output| {
            let answer = Answer::read(status, output, "").unwrap();
            answer
                .findings
                .into_iter()
                .next()
                .map(|found| (found.summary, found.severity.map(Severity::from)))
        };
        assert_eq!(first(0, "DISK OK | /=5MB"), None);
        assert_eq!(
            first(1, "DISK WARNING - 9 % free | /=5MB\nmore"),
            Some(("DISK WARNING - 9 % free".into(), Some(Severity::Warning)))
        );
        assert_eq!(first(2, "{x"), Some(("{x".into(), Some(Severity::Error))));
        for (status, output, errors, expected) in [
            (3, "no such disk", "", "no such disk"),
            (3, "", "", "it printed nothing"),
            (
                127,
                "",
                "env: python3: not found\n",
                "exit status 127, where 0 to 3 are expected: env: python3: not found",
            ),
        ] {
            let why = Answer::read(status, output, errors).unwrap_err();
            assert_eq!(
                why,
                GapReason::Undecidable {
                    what: expected.into()
                }
            );
        }
    }
}
