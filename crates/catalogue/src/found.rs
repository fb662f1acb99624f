//! A row with the values of one text, and the pass that puts them into its templates.

use super::{ErrorSource, Kind, Meaning, Row, When};
use crate::claim::{Claim, Logged, ValueOrigin};
use crate::{Command, shell_quote};
use std::collections::BTreeMap;
use swarm_facts::service::Service;
use swarm_rows::Text;

/// A known error in a text.
#[derive(Clone, Debug)]
pub struct ErrorMatch {
    /// Its row.
    pub row: &'static Row,
    text: String,
    values: BTreeMap<String, Value>,
}

/// What fills a placeholder, with its origin.
#[derive(Clone, Debug)]
enum Value {
    /// A check has it from the engine's API or from the kernel.
    Fact(String),
    /// It is from the text, and may stand in a command.
    Logged(Logged),
    /// It is from the text, and only for sentences.
    Claim(String),
}

impl Value {
    fn text(&self) -> &str {
        match self {
            Self::Fact(text) | Self::Claim(text) => text,
            Self::Logged(logged) => logged.as_str(),
        }
    }
}

impl ErrorMatch {
    /// The row with what its patterns find in the text. The first value of each name counts.
    pub fn of(row: &'static Row, text: &str) -> Self {
        Self::new(
            row,
            text,
            row.place().is_some_and(ErrorSource::is_of_program),
        )
    }

    pub(crate) fn new(row: &'static Row, text: &str, is_of_program: bool) -> Self {
        let prepared = Text::of(text);
        let patterns = row
            .patterns
            .iter()
            .chain(&row.also)
            .chain(&row.values)
            .rev();
        let origin = if is_of_program {
            row.is_own.then_some(ValueOrigin::OwnRule)
        } else {
            Some(ValueOrigin::EngineMessage)
        };
        let mut values = BTreeMap::new();
        for (name, value) in patterns.flat_map(|pattern| pattern.values(&prepared)) {
            let logged = if is_cut(value, text) {
                None
            } else {
                origin.and_then(|origin| Logged::new(value, origin))
            };
            values.insert(
                name.to_owned(),
                logged.map_or_else(|| Value::Claim(value.to_owned()), Value::Logged),
            );
        }
        Self {
            row,
            text: text.to_owned(),
            values,
        }
    }

    /// What the text means in a circumstance, if that holds.
    pub fn when(self, when: When, holds: bool) -> Self {
        let replaces = |row: &&Row| {
            row.when == Some(when)
                && (row.instead_of.is_empty() || row.instead_of.contains(&self.row.id))
                && row.matches(&Text::of(&self.text))
        };
        let rows = if holds {
            self.row
                .place()
                .map(|place| place.rows())
                .unwrap_or_default()
        } else {
            Default::default()
        };
        match rows.iter().find(replaces) {
            Some(row) => Self { row, ..self },
            None => self,
        }
    }

    /// Adds a value from other facts.
    pub fn with(mut self, name: &str, value: impl Into<String>) -> Self {
        self.values
            .insert(name.to_owned(), Value::Fact(value.into()));
        self
    }

    /// Admits to its commands the claims that the settings of the service confirm.
    pub fn confirmed_by(mut self, service: &Service) -> Self {
        for value in self.values.values_mut() {
            if let Value::Claim(text) = value
                && let Some(confirmed) = Claim::new(text).in_settings(service)
            {
                *value = Value::Logged(confirmed);
            }
        }
        self
    }

    /// The value of a placeholder, unless it is only a claim.
    pub fn value(&self, name: &str) -> Option<&str> {
        self.values
            .get(name)
            .filter(|value| !matches!(value, Value::Claim(_)))
            .map(Value::text)
    }

    /// The value of a placeholder, whoever wrote it.
    pub fn claim(&self, name: &str) -> Option<Claim<'_>> {
        self.values.get(name).map(|value| Claim::new(value.text()))
    }

    /// The values from the text that the commands of the remedy have.
    pub fn logged(&self) -> Vec<Logged> {
        let mut logged = Vec::new();
        for (name, value) in &self.values {
            if let Value::Logged(value) = value
                && self
                    .row
                    .commands
                    .iter()
                    .any(|template| has_placeholder(template, name))
            {
                logged.push(value.clone());
            }
        }
        logged
    }

    /// Whether its row is of this kind.
    pub fn is(&self, kind: Kind) -> bool {
        self.row.kind == Some(kind)
    }

    /// The cause, as a clause.
    pub fn cause(&self) -> String {
        self.filled(&self.row.cause)
    }

    /// What to do.
    pub fn remedy(&self) -> String {
        self.filled(&self.row.remedy)
    }

    /// The commands of the remedy.
    pub fn commands(&self) -> Vec<String> {
        self.row
            .commands
            .iter()
            .map(|command| self.command(command).line())
            .collect()
    }

    /// Its meanings.
    pub fn meanings(&self) -> Vec<Meaning> {
        let filled = |meaning: &Meaning| Meaning {
            cause: self.filled(&meaning.cause),
            commands: meaning
                .commands
                .iter()
                .map(|command| self.command(command))
                .collect(),
            remedy: meaning.remedy.as_ref().map(|remedy| self.filled(remedy)),
            shown_by: None,
        };
        self.row.meanings.iter().map(filled).collect()
    }

    /// How many characters of the text its patterns demand. The more, the less likely another program wrote it.
    pub fn weight(&self) -> usize {
        let text = Text::of(&self.text);
        let longest = self
            .row
            .patterns
            .iter()
            .filter(|pattern| pattern.is_in(&text))
            .map(|pattern| pattern.length)
            .max();
        longest.unwrap_or(0) + self.row.also.iter().map(|it| it.length).sum::<usize>()
    }

    /// A text with its values.
    pub fn filled(&self, template: &str) -> String {
        fill(template, |name, _| {
            self.values.get(name).map(|value| value.text().to_owned())
        })
    }

    /// A command with its values. A claim stays a placeholder in capitals.
    pub fn command(&self, template: &Command) -> Command {
        template.filled(|line| self.line(line))
    }

    /// Each value is one word for the shell. Where the template may have opened quotes, only a value that needs none is safe.
    fn line(&self, template: &str) -> String {
        fill(template, |name, before| {
            let value = self.value(name)?;
            let is_open =
                before.contains(['"', '`', '\\']) || before.matches('\'').count() % 2 == 1;
            Some(shell_quote(value)).filter(|quoted| !is_open || quoted == value)
        })
    }
}

/// Whether the command of a row asks for this value.
pub fn has_placeholder(template: &Command, name: &str) -> bool {
    template.line().contains(&format!("{{{name}}}"))
}

/// `docker service ps` cuts its columns: a command must not take the beginning of a path for the path.
fn is_cut(value: &str, text: &str) -> bool {
    value.contains('…')
        || text
            .split_once('…')
            .is_some_and(|(before, _)| before.ends_with(value))
}

/// Replaces each `{name}` in one pass, by its name in capitals where it has no value. `value` also gets the template before it.
/// `{{end}}` of Go and `${name}` of a shell stay.
pub fn fill(template: &str, mut value: impl FnMut(&str, &str) -> Option<String>) -> String {
    let is_name = |name: &&str| {
        !name.is_empty() && name.chars().all(|it| it.is_ascii_lowercase() || it == '_')
    };
    let (mut filled, mut done) = (String::new(), 0);
    for (at, _) in template.match_indices('{') {
        let (before, rest) = (&template[..at], &template[at + 1..]);
        let name = rest.split_once('}').map(|(name, _)| name).filter(is_name);
        if before.ends_with(['{', '$']) {
            continue;
        }
        let Some(name) = name else { continue };
        filled += &template[done..at];
        filled += &value(name, before).unwrap_or_else(|| name.to_ascii_uppercase());
        done = at + name.len() + 2;
    }
    filled + &template[done..]
}
