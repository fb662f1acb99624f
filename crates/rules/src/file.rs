//! Parses and validates the TOML file of a rule.
//!
//! A file declares a rule with a condition, a check that runs a program, or known errors. The `Written` types mirror the TOML.
//! [`Validator`] builds a check from them. It parses as many fields as it can before it gives up, so that one run shows all mistakes.

use super::expression::{Expression, ExpressionError};
use super::log_lines::LogLines;
use super::message::Message;
use super::program::{self, ProgramCheck};
use super::rule::{Remedy, Rule};
use super::rule_error::RuleError;
use super::subjects::{Subjects, Variables};
use regex::{Regex, RegexBuilder};
use serde::Deserialize;
use serde::de::{DeserializeOwned, IgnoredAny};
use std::borrow::Cow;
use std::collections::BTreeMap;
use std::ops::Range;
use std::path::Path;
use std::time::Duration;
use swarm_checks::built_in;
use swarm_facts::program::Program;
use swarm_facts::{FactGroup, SignedDuration};
use swarm_model::{Meta, Severity};
use swarm_options::duration;
use swarm_terminal::spelling::hint;
use swarm_terminal::toml_place::describe_error;
use toml::Spanned;

/// How long a program may run, unless its file sets a timeout.
const DEFAULT_TIMEOUT: Duration = Duration::from_secs(5);
const MAX_TIMEOUT: Duration = Duration::from_secs(60);
/// The largest compiled pattern of a log rule, in bytes.
const MAX_PATTERN_BYTES: usize = 1 << 20;

/// The file of a rule with a condition.
#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct WrittenRule {
    id: Spanned<String>,
    title: Spanned<String>,
    #[serde(default)]
    healthy: String,
    severity: Spanned<String>,
    subject: Spanned<String>,
    when: Option<Spanned<String>>,
    message: Spanned<String>,
    #[serde(default)]
    evidence: Vec<Spanned<String>>,
    #[serde(default)]
    explain: String,
    #[serde(default)]
    causes: Vec<String>,
    remedy: Option<WrittenRemedy>,
    log: Option<WrittenLog>,
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct WrittenRemedy {
    text: Spanned<String>,
    #[serde(default)]
    commands: Vec<Spanned<String>>,
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct WrittenLog {
    r#match: Spanned<String>,
    count: Option<Spanned<u64>>,
    window: Option<Spanned<String>>,
}

/// The content of a rule file.
pub enum Declared {
    /// A check with a condition.
    Rule(Rule),
    /// A check that runs a program.
    Program(ProgramCheck),
    /// Additional known errors for the built-in checks.
    Errors(&'static [swarm_catalogue::Row]),
}

/// Reads a rule file. `is_taken` says whether an ID is already in use.
pub fn read(path: &Path, is_taken: &dyn Fn(&str) -> bool) -> Result<Declared, Vec<RuleError>> {
    let text = swarm_os::input::RULE.text(path).map_err(|error| {
        let what = format!("cannot read the file: {error}");
        vec![RuleError {
            file: path.display().to_string(),
            line: 0,
            column: 0,
            what,
            id: None,
        }]
    })?;

    let file = path.display().to_string();
    let declares_known_errors = super::errors::has_errors(&text);
    if declares_known_errors {
        return super::errors::read(&text, &file, is_taken).map(Declared::Errors);
    }
    if has_program_table(&text) {
        validate_file(&text, &file, |validator, written| {
            validator.build_program_check(written, path, is_taken)
        })
        .map(Declared::Program)
    } else {
        parse(&text, &file, is_taken).map(Declared::Rule)
    }
}

/// Whether a file has a `[program]` table.
fn has_program_table(text: &str) -> bool {
    #[derive(Deserialize)]
    struct RuleKind {
        program: Option<IgnoredAny>,
    }
    toml::from_str::<RuleKind>(text).is_ok_and(|kind| kind.program.is_some())
}

pub(super) fn parse(
    text: &str,
    file: &str,
    is_taken: &dyn Fn(&str) -> bool,
) -> Result<Rule, Vec<RuleError>> {
    validate_file(text, file, |validator, written| {
        validator.build_rule(written, is_taken)
    })
}

/// Deserializes a file and passes it to `build`. Fails if any error was reported on the way.
fn validate_file<W: DeserializeOwned, T>(
    text: &str,
    file: &str,
    build: impl FnOnce(&mut Validator<'_>, W) -> Option<T>,
) -> Result<T, Vec<RuleError>> {
    let mut validator = Validator {
        text,
        file,
        id: None,
        errors: Vec::new(),
    };
    let built = match toml::from_str(text) {
        Ok(written) => build(&mut validator, written),
        Err(error) => {
            let (offset, what) = describe_error(text, &error);
            validator.report(offset, what);
            None
        }
    };

    match built {
        Some(built) if validator.errors.is_empty() => Ok(built),
        _ => Err(validator.errors),
    }
}

/// The file of a check that runs a program.
#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct WrittenCheck {
    id: Spanned<String>,
    title: Spanned<String>,
    #[serde(default)]
    healthy: String,
    severity: Spanned<String>,
    #[serde(default)]
    explain: String,
    #[serde(default)]
    causes: Vec<String>,
    program: WrittenProgram,
    remedy: Option<program::Remedy>,
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct WrittenProgram {
    command: Spanned<Vec<String>>,
    #[serde(default)]
    facts: Vec<Spanned<String>>,
    timeout: Option<Spanned<String>>,
    user: Option<String>,
}

/// Collects the errors of one file, so that the user sees all of them at once.
struct Validator<'a> {
    text: &'a str,
    file: &'a str,
    id: Option<String>,
    errors: Vec<RuleError>,
}

impl Validator<'_> {
    fn report(&mut self, offset: usize, what: String) {
        let error = RuleError::at_offset(self.file, self.text, offset, what);
        self.errors.push(RuleError {
            id: self.id.clone(),
            ..error
        });
    }

    fn build_rule(
        &mut self,
        written: WrittenRule,
        is_taken: &dyn Fn(&str) -> bool,
    ) -> Option<Rule> {
        let id = self.parse_id(written.id, is_taken);
        let title = self.parse_title(written.title);
        let severity = self.parse_choice(&written.severity, &SEVERITIES);
        let subjects = self.parse_choice(&written.subject, &SUBJECTS);
        let log = written.log.and_then(|log| self.parse_log(&log));

        let subjects = subjects?;
        let is_log = subjects == Subjects::Log;
        // An invalid [log] table has been reported already, and must not be called missing too.
        if is_log && log.is_none() && self.errors.is_empty() {
            self.report(
                written.subject.span().start,
                "a rule about log lines needs a [log] table".to_owned(),
            );
        }
        if !is_log && log.is_some() {
            self.report(
                written.subject.span().start,
                "a [log] table needs subject = \"log\"".to_owned(),
            );
        }

        let variables = subjects.variables();
        let when = self.parse_condition(written.when.as_ref(), subjects, &variables);
        let message = self.parse_message(&written.message, &variables);
        let evidence: Vec<Expression> = written
            .evidence
            .iter()
            .filter_map(|path| self.parse_string(path, |text| Expression::parse(text, &variables)))
            .collect();
        let remedy = written
            .remedy
            .and_then(|remedy| self.parse_remedy(&remedy, &variables));
        // The single values that the condition reads serve as evidence if the rule names none.
        let value_texts = when.iter().flat_map(|when| &when.values);
        let values = value_texts
            .filter_map(|text| Expression::parse(text, &variables).ok())
            .collect();

        let mut rule = Rule {
            meta: Meta {
                id: Cow::Owned(id),
                title: Cow::Owned(title),
                healthy: Cow::Owned(written.healthy),
                severity: severity?,
                explain: Cow::Owned(written.explain),
                needs: Cow::Borrowed(&[]),
                caused_by: written.causes.into_iter().map(Cow::Owned).collect(),
                links: swarm_model::CausalLinks::NONE,
                remaining: false,
            },
            subjects,
            when,
            values,
            message: message?,
            evidence,
            remedy,
            log,
        };
        rule.meta.needs = rule.needs().into_iter().collect();
        Some(rule)
    }

    fn parse_condition(
        &mut self,
        written: Option<&Spanned<String>>,
        subjects: Subjects,
        variables: &Variables,
    ) -> Option<Expression> {
        let Some(written) = written else {
            // A log rule needs no condition, because its pattern already decides.
            if subjects != Subjects::Log {
                self.report(0, "missing field `when`".to_owned());
            }
            return None;
        };

        let condition = self.parse_string(written, |text| Expression::parse(text, variables))?;
        if condition.facts.is_empty() {
            self.report(
                written.span().start,
                "the condition reads no fact".to_owned(),
            );
        }
        Some(condition)
    }

    fn parse_message(
        &mut self,
        written: &Spanned<String>,
        variables: &Variables,
    ) -> Option<Message> {
        self.parse_string(written, |text| Message::parse(text, variables))
    }

    fn parse_remedy(&mut self, written: &WrittenRemedy, variables: &Variables) -> Option<Remedy> {
        let text = self.parse_message(&written.text, variables)?;
        let commands = written
            .commands
            .iter()
            .filter_map(|command| self.parse_message(command, variables))
            .collect();
        Some(Remedy { text, commands })
    }

    fn build_program_check(
        &mut self,
        written: WrittenCheck,
        path: &Path,
        is_taken: &dyn Fn(&str) -> bool,
    ) -> Option<ProgramCheck> {
        let id = self.parse_id(written.id, is_taken);
        let title = self.parse_title(written.title);
        let severity = self.parse_choice(&written.severity, &SEVERITIES);

        let WrittenProgram {
            command,
            facts,
            timeout,
            user,
        } = written.program;
        if command.get_ref().first().is_none_or(String::is_empty) {
            self.report(command.span().start, "a program is expected".to_owned());
        }
        self.check_fact_names(&facts);
        let timeout = match &timeout {
            Some(timeout) => self.parse_timeout(timeout)?,
            None => DEFAULT_TIMEOUT,
        };

        let program = Program {
            check: id.clone(),
            file: std::path::absolute(path).unwrap_or_else(|_| path.to_owned()),
            command: command.into_inner(),
            facts: facts.into_iter().map(Spanned::into_inner).collect(),
            user,
            timeout,
        };
        let needs = program
            .needs()
            .into_iter()
            .chain([FactGroup::Programs])
            .collect();
        let meta = Meta {
            id: Cow::Owned(id),
            title: Cow::Owned(title),
            healthy: Cow::Owned(written.healthy),
            severity: severity?,
            explain: Cow::Owned(written.explain),
            needs,
            caused_by: written.causes.into_iter().map(Cow::Owned).collect(),
            links: swarm_model::CausalLinks::NONE,
            remaining: false,
        };
        Some(ProgramCheck {
            meta,
            program,
            remedy: written.remedy,
        })
    }

    fn check_fact_names(&mut self, facts: &[Spanned<String>]) {
        let readable: BTreeMap<String, FactGroup> = Program::readable().collect();
        for fact in facts {
            let name = fact.get_ref();
            if !readable.contains_key(name) {
                let hint = hint(name, readable.keys().map(String::as_str));
                self.report(
                    fact.span().start,
                    format!("there is no fact {name:?}{hint}"),
                );
            }
        }
    }

    fn parse_timeout(&mut self, written: &Spanned<String>) -> Option<Duration> {
        let timeout = self.parse_duration(written)?;
        if timeout > MAX_TIMEOUT {
            let what = format!("a program may run for {} s at most", MAX_TIMEOUT.as_secs());
            self.report(written.span().start, what);
        }
        Some(timeout)
    }

    fn parse_id(&mut self, written: Spanned<String>, is_taken: &dyn Fn(&str) -> bool) -> String {
        let offset = written.span().start;
        let id = written.into_inner();
        match find_id_error(&id, is_taken) {
            Some(what) => self.report(offset, what),
            None => self.id = Some(id.clone()),
        }
        id
    }

    fn parse_title(&mut self, written: Spanned<String>) -> String {
        if written.get_ref().trim().is_empty() {
            self.report(written.span().start, "a title is expected".to_owned());
        }
        written.into_inner()
    }

    /// A duration such as `10m`.
    fn parse_duration(&mut self, written: &Spanned<String>) -> Option<Duration> {
        let duration = duration(written.get_ref()).ok();
        if duration.is_none() {
            let what = format!("{:?} is not a duration, such as 10m", written.get_ref());
            self.report(written.span().start, what);
        }
        duration
    }

    fn parse_choice<T: Copy>(
        &mut self,
        written: &Spanned<String>,
        known: &[(&str, T)],
    ) -> Option<T> {
        let found = known
            .iter()
            .find(|(name, _)| name == written.get_ref())
            .map(|(_, value)| *value);
        if found.is_none() {
            let names: Vec<&str> = known.iter().map(|(name, _)| *name).collect();
            let hint = hint(written.get_ref(), names.iter().copied());
            let what = format!(
                "{:?} is not one of {}{hint}",
                written.get_ref(),
                names.join(", ")
            );
            self.report(written.span().start, what);
        }
        found
    }

    /// Parses a TOML string, and reports its errors at their positions in the file.
    fn parse_string<T>(
        &mut self,
        written: &Spanned<String>,
        parse: impl FnOnce(&str) -> Result<T, Vec<ExpressionError>>,
    ) -> Option<T> {
        match parse(written.get_ref()) {
            Ok(parsed) => Some(parsed),
            Err(errors) => {
                for error in errors {
                    let offset = self.byte_in_file(written.span(), written.get_ref(), error.at);
                    self.report(offset, error.what);
                }
                None
            }
        }
    }

    /// Maps an offset in a TOML string to the file. Escapes make that impossible, and then the start of the string is used.
    fn byte_in_file(&self, span: Range<usize>, text: &str, offset: usize) -> usize {
        let raw = self.text.get(span.clone()).unwrap_or_default();
        raw.find(text)
            .map_or(span.start, |begin| span.start + begin + offset)
    }

    fn parse_pattern(&mut self, written: &Spanned<String>) -> Option<Regex> {
        let built = RegexBuilder::new(written.get_ref())
            .size_limit(MAX_PATTERN_BYTES)
            .build();
        match built {
            Ok(pattern) => Some(pattern),
            Err(error) => {
                // The regex crate draws the pattern over several lines, and ends with one like "error: unclosed group".
                let text = error.to_string();
                let reason = text
                    .lines()
                    .last()
                    .unwrap_or_default()
                    .trim_start_matches("error: ")
                    .to_owned();
                self.report(
                    written.span().start,
                    format!("the pattern is not valid: {reason}"),
                );
                None
            }
        }
    }

    fn parse_log(&mut self, written: &WrittenLog) -> Option<LogLines> {
        let pattern = self.parse_pattern(&written.r#match);
        let count = written.count.as_ref().map_or(1, |count| *count.get_ref());
        if let Some(written) = written.count.as_ref()
            && count == 0
        {
            self.report(
                written.span().start,
                "a count of at least 1 is expected".to_owned(),
            );
        }

        let window = written
            .window
            .as_ref()
            .and_then(|window| self.parse_duration(window));
        let window = window.and_then(|window| SignedDuration::try_from(window).ok());
        Some(LogLines {
            pattern: pattern?,
            count,
            window,
        })
    }
}

const SEVERITIES: [(&str, Severity); 3] = [
    ("info", Severity::Info),
    ("warning", Severity::Warning),
    ("error", Severity::Error),
];

const SUBJECTS: [(&str, Subjects); 8] = [
    ("swarm", Subjects::Swarm),
    ("host", Subjects::Host),
    ("node", Subjects::Node),
    ("service", Subjects::Service),
    ("task", Subjects::Task),
    ("network", Subjects::Network),
    ("link", Subjects::Link),
    ("log", Subjects::Log),
];

fn is_id_part(part: &str) -> bool {
    !part.is_empty()
        && part
            .chars()
            .all(|char| char.is_ascii_lowercase() || char.is_ascii_digit() || char == '-')
}

fn find_id_error(id: &str, is_taken: &dyn Fn(&str) -> bool) -> Option<String> {
    let Some((category, _)) = id
        .split_once('/')
        .filter(|(category, name)| is_id_part(category) && is_id_part(name))
    else {
        return Some(format!(
            "{id:?} is not an id: a category and a name in lower case are expected, such as site/nifi-ports"
        ));
    };

    let is_built_in = built_in().any(|check| check.meta.id.split('/').next() == Some(category));
    // A broken rule file without a readable ID is reported as `rules/FILE`, so that category is reserved too.
    if is_built_in || category == "rules" {
        return Some(format!(
            "the category {category:?} belongs to swarm-doctor; use another, such as site"
        ));
    }
    is_taken(id).then(|| format!("another rule has the id {id:?}"))
}
