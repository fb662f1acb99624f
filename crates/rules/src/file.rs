//! The file of a rule: how it is written, and what is wrong with it.

use super::expression::{Expression, Wrong};
use super::log_lines::LogLines;
use super::message::Message;
use super::program::{self, ProgramCheck};
use super::rule::{Remedy, Rule, Subjects};
use super::schema::Shape;
use regex::RegexBuilder;
use serde::Deserialize;
use serde::de::{DeserializeOwned, IgnoredAny};
use std::borrow::Cow;
use std::collections::BTreeMap;
use std::fmt;
use std::ops::Range;
use std::path::Path;
use std::time::Duration;
use swarm_checks::built_in;
use swarm_facts::program::Program;
use swarm_facts::{FactGroup, SignedDuration};
use swarm_model::{Meta, Severity};
use swarm_options::duration;
use swarm_terminal::spelling::hint;
use swarm_terminal::toml_place::{place, wrong};
use toml::Spanned;

/// How long a program may run where its file does not say it.
const TIMEOUT: Duration = Duration::from_secs(5);
/// The longest time that a file may say.
const MAX_TIMEOUT: Duration = Duration::from_secs(60);
/// The largest compiled pattern of a log rule, in bytes.
const MAX_PATTERN_BYTES: usize = 1 << 20;

/// Something wrong in the file of a rule.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct RuleError {
    /// The file, or the rule where the fault is between files.
    pub file: String,
    /// The line, from 1; 0 for the whole file.
    pub line: u32,
    /// The column, from 1.
    pub column: u32,
    /// What is wrong.
    pub what: String,
    /// The id of the rule, where it could be read.
    pub id: Option<String>,
}

impl fmt::Display for RuleError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self.line {
            0 => write!(f, "{}: {}", self.file, self.what),
            line => write!(f, "{}:{line}:{}: {}", self.file, self.column, self.what),
        }
    }
}

impl RuleError {
    /// A fault that has no place in a file.
    pub(super) fn of_rule(rule: &str, what: String) -> Self {
        Self {
            file: format!("rule {rule}"),
            line: 0,
            column: 0,
            what,
            id: Some(rule.to_owned()),
        }
    }

    /// All of them, one on each line.
    pub(super) fn list(faults: &[Self]) -> String {
        faults.iter().map(|fault| format!("- {fault}\n")).collect()
    }
}

/// The file as it is written.
#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct Written {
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

/// A check that a file declares.
pub enum Declared {
    /// With a condition.
    Rule(Rule),
    /// With a program.
    Program(ProgramCheck),
    /// No check, but known errors for the built-in ones.
    Errors(&'static [swarm_catalogue::Row]),
}

/// Reads the check in a file; `taken` is whether another check has an id.
pub fn read(path: &Path, taken: &dyn Fn(&str) -> bool) -> Result<Declared, Vec<RuleError>> {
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
    if super::errors::has_errors(&text) {
        return super::errors::read(&text, &file, taken).map(Declared::Errors);
    }
    if names_program(&text) {
        checked(&text, &file, |reading, written| {
            reading.program(written, path, taken)
        })
        .map(Declared::Program)
    } else {
        parse(&text, &file, taken).map(Declared::Rule)
    }
}

/// Whether a file has a `[program]` table.
fn names_program(text: &str) -> bool {
    #[derive(Deserialize)]
    struct RuleKind {
        program: Option<IgnoredAny>,
    }
    toml::from_str::<RuleKind>(text).is_ok_and(|kind| kind.program.is_some())
}

pub(super) fn parse(
    text: &str,
    file: &str,
    taken: &dyn Fn(&str) -> bool,
) -> Result<Rule, Vec<RuleError>> {
    checked(text, file, |reading, written| reading.rule(written, taken))
}

/// Makes a check of what is written in a file, or lists what is wrong with it.
fn checked<W: DeserializeOwned, T>(
    text: &str,
    file: &str,
    make: impl FnOnce(&mut Reading<'_>, W) -> Option<T>,
) -> Result<T, Vec<RuleError>> {
    let mut reading = Reading {
        text,
        file,
        id: None,
        faults: Vec::new(),
    };
    let made = match toml::from_str(text) {
        Ok(written) => make(&mut reading, written),
        Err(error) => {
            let (at, what) = wrong(text, &error);
            reading.fault(at, what);
            None
        }
    };
    match made {
        Some(made) if reading.faults.is_empty() => Ok(made),
        _ => Err(reading.faults),
    }
}

/// The file of a program as it is written.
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

/// A file while it is read.
struct Reading<'a> {
    text: &'a str,
    file: &'a str,
    id: Option<String>,
    faults: Vec<RuleError>,
}

impl Reading<'_> {
    fn fault(&mut self, at: usize, what: String) {
        let (line, column) = place(self.text, at);
        self.faults.push(RuleError {
            file: self.file.to_owned(),
            line,
            column,
            what,
            id: self.id.clone(),
        });
    }

    fn rule(&mut self, written: Written, taken: &dyn Fn(&str) -> bool) -> Option<Rule> {
        let id = self.id(written.id, taken);
        let title = self.title(written.title);
        let severity = self.one_of(&written.severity, &SEVERITIES);
        let subjects = self.one_of(&written.subject, &SUBJECTS);
        let log = match written.log {
            Some(log) => self.log(&log),
            None => None,
        };
        let subjects = subjects?;
        let is_log = subjects == Subjects::Log;
        if is_log && log.is_none() && self.faults.is_empty() {
            self.fault(
                written.subject.span().start,
                "a rule about log lines needs a [log] table".to_owned(),
            );
        }
        if !is_log && log.is_some() {
            self.fault(
                written.subject.span().start,
                "a [log] table needs subject = \"log\"".to_owned(),
            );
        }
        let variables = subjects.variables();
        let when = match &written.when {
            Some(when) => self.parsed(when, |text| Expression::parse(text, &variables)),
            None => {
                if !is_log {
                    self.fault(0, "missing field `when`".to_owned());
                }
                None
            }
        };
        if let (Some(when), Some(written)) = (&when, &written.when)
            && when.facts.is_empty()
        {
            self.fault(
                written.span().start,
                "the condition reads no fact".to_owned(),
            );
        }
        let message = self.parsed(&written.message, |text| Message::parse(text, &variables));
        let evidence: Vec<Expression> = written
            .evidence
            .iter()
            .filter_map(|path| self.parsed(path, |text| Expression::parse(text, &variables)))
            .collect();
        let remedy = written.remedy.and_then(|remedy| {
            let text = self.parsed(&remedy.text, |text| Message::parse(text, &variables))?;
            let commands = remedy.commands.iter();
            let commands = commands.filter_map(|command| {
                self.parsed(command, |text| Message::parse(text, &variables))
            });
            Some(Remedy {
                text,
                commands: commands.collect(),
            })
        });
        let values = when.iter().flat_map(|when| &when.values);
        let values = values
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
                role: swarm_model::Role::NONE,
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

    fn program(
        &mut self,
        written: WrittenCheck,
        path: &Path,
        taken: &dyn Fn(&str) -> bool,
    ) -> Option<ProgramCheck> {
        let id = self.id(written.id, taken);
        let title = self.title(written.title);
        let severity = self.one_of(&written.severity, &SEVERITIES);
        let WrittenProgram {
            command,
            facts,
            timeout,
            user,
        } = written.program;
        if command.get_ref().first().is_none_or(String::is_empty) {
            self.fault(command.span().start, "a program is expected".to_owned());
        }
        let readable: BTreeMap<String, FactGroup> = Program::readable().collect();
        for fact in facts
            .iter()
            .filter(|fact| !readable.contains_key(fact.get_ref()))
        {
            let hint = hint(fact.get_ref(), readable.keys().map(String::as_str));
            self.fault(
                fact.span().start,
                format!("there is no fact {:?}{hint}", fact.get_ref()),
            );
        }
        let limit = timeout
            .as_ref()
            .map_or(Some(TIMEOUT), |timeout| self.duration(timeout))?;
        if let Some(timeout) = timeout
            && limit > MAX_TIMEOUT
        {
            let what = format!("a program may run for {} s at most", MAX_TIMEOUT.as_secs());
            self.fault(timeout.span().start, what);
        }
        let program = Program {
            check: id.clone(),
            file: std::path::absolute(path).unwrap_or_else(|_| path.to_owned()),
            command: command.into_inner(),
            facts: facts.into_iter().map(Spanned::into_inner).collect(),
            user,
            timeout: limit,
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
            role: swarm_model::Role::NONE,
            remaining: false,
        };
        Some(ProgramCheck {
            meta,
            program,
            remedy: written.remedy,
        })
    }

    fn id(&mut self, written: Spanned<String>, taken: &dyn Fn(&str) -> bool) -> String {
        let (at, id) = (written.span().start, written.into_inner());
        match id_fault(&id, taken) {
            Some(what) => self.fault(at, what),
            None => self.id = Some(id.clone()),
        }
        id
    }

    fn title(&mut self, written: Spanned<String>) -> String {
        if written.get_ref().trim().is_empty() {
            self.fault(written.span().start, "a title is expected".to_owned());
        }
        written.into_inner()
    }

    /// A duration such as `10m`.
    fn duration(&mut self, written: &Spanned<String>) -> Option<Duration> {
        let duration = duration(written.get_ref()).ok();
        if duration.is_none() {
            let what = format!("{:?} is not a duration, such as 10m", written.get_ref());
            self.fault(written.span().start, what);
        }
        duration
    }

    fn one_of<T: Copy>(&mut self, written: &Spanned<String>, known: &[(&str, T)]) -> Option<T> {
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
            self.fault(written.span().start, what);
        }
        found
    }

    /// What a text is parsed as; a fault in it gets its place in the file.
    fn parsed<T>(
        &mut self,
        written: &Spanned<String>,
        parse: impl FnOnce(&str) -> Result<T, Vec<Wrong>>,
    ) -> Option<T> {
        match parse(written.get_ref()) {
            Ok(parsed) => Some(parsed),
            Err(wrong) => {
                for Wrong { at, what } in wrong {
                    let at = self.byte_in_file(written.span(), written.get_ref(), at);
                    self.fault(at, what);
                }
                None
            }
        }
    }

    /// Where a byte of a text stands in the file. A text with escapes is longer there; then it is where the text begins.
    fn byte_in_file(&self, span: Range<usize>, text: &str, at: usize) -> usize {
        let raw = self.text.get(span.clone()).unwrap_or_default();
        raw.find(text)
            .map_or(span.start, |begin| span.start + begin + at)
    }

    fn log(&mut self, written: &WrittenLog) -> Option<LogLines> {
        let built = RegexBuilder::new(written.r#match.get_ref())
            .size_limit(MAX_PATTERN_BYTES)
            .build();
        let pattern = match built {
            Ok(pattern) => Some(pattern),
            Err(error) => {
                let text = error.to_string();
                let last = text
                    .lines()
                    .last()
                    .unwrap_or_default()
                    .trim_start_matches("error: ")
                    .to_owned();
                self.fault(
                    written.r#match.span().start,
                    format!("the pattern is not valid: {last}"),
                );
                None
            }
        };
        let count = written.count.as_ref().map_or(1, |count| *count.get_ref());
        if let Some(written) = written.count.as_ref()
            && count == 0
        {
            self.fault(
                written.span().start,
                "a count of at least 1 is expected".to_owned(),
            );
        }
        let window = written
            .window
            .as_ref()
            .and_then(|window| self.duration(window));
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

/// What is wrong with the id of a rule.
fn id_fault(id: &str, taken: &dyn Fn(&str) -> bool) -> Option<String> {
    let word = |word: &str| {
        !word.is_empty()
            && word
                .chars()
                .all(|char| char.is_ascii_lowercase() || char.is_ascii_digit() || char == '-')
    };
    let Some((category, _)) = id
        .split_once('/')
        .filter(|(category, name)| word(category) && word(name))
    else {
        return Some(format!(
            "{id:?} is not an id: a category and a name in lower case are expected, such as site/nifi-ports"
        ));
    };
    let ours = built_in()
        .filter_map(|check| check.meta.id.split('/').next())
        .any(|ours| ours == category);
    if ours || category == "rules" {
        return Some(format!(
            "the category {category:?} belongs to swarm-doctor; use another, such as site"
        ));
    }
    taken(id).then(|| format!("another rule has the id {id:?}"))
}

impl Subjects {
    /// The variables of an expression about such a subject.
    pub(super) fn variables(self) -> BTreeMap<&'static str, Shape> {
        let mut variables = BTreeMap::new();
        variables.insert("hosts", Shape::named("Host").list());
        variables.extend(
            ["cluster", "nodes", "services", "tasks"].map(|name| (name, Shape::root(name))),
        );
        let host = ("host", Shape::named("Host"));
        match self {
            Self::Swarm => {}
            Self::Host => variables.extend([host]),
            Self::Node => variables.extend([("node", Shape::named("Node"))]),
            Self::Service => variables.extend([("service", Shape::named("Service"))]),
            Self::Task => variables.extend([("task", Shape::named("Task"))]),
            Self::Network => variables.extend([host, ("network", Shape::named("Network"))]),
            Self::Link => variables.extend([host, ("link", Shape::named("Probe"))]),
            Self::Log => variables.extend([host, ("count", Shape::Any), ("line", Shape::Any)]),
        }
        variables
    }
}
