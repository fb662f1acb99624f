//! A known error that was found in a text, and the filling of its templates with the values from that text.

use super::{ErrorClass, ErrorSource, Meaning, Row, When};
use crate::claim::{Claim, Logged, ValueOrigin};
use crate::{Command, shell_quote};
use std::collections::BTreeMap;
use swarm_facts::service::Service;
use swarm_rows::Text;

/// A known error in a text.
#[derive(Clone, Debug)]
pub struct ErrorMatch {
    pub row: &'static Row,
    text: String,
    values: BTreeMap<String, Value>,
}

/// The value of a placeholder, by how far it can be trusted.
#[derive(Clone, Debug)]
enum Value {
    /// From the engine's API or from the kernel.
    Fact(String),
    /// From the text, and safe to use in a command.
    Logged(Logged),
    /// From the text, and only for use in sentences.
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
    /// Extracts the values of the row's placeholders from the text. If several patterns fill a name, the first wins.
    pub fn of(row: &'static Row, text: &str) -> Self {
        if row.place().is_some_and(ErrorSource::is_of_program) {
            Self::in_program_output(row, text)
        } else {
            Self::new(row, text, Some(ValueOrigin::EngineMessage))
        }
    }

    /// Anyone may have caused a line of a program, so its values stay out of commands, unless the user wrote the row.
    pub(crate) fn in_program_output(row: &'static Row, text: &str) -> Self {
        Self::new(row, text, row.is_own.then_some(ValueOrigin::OwnRule))
    }

    /// Without a trusted `origin`, all values are claims.
    fn new(row: &'static Row, text: &str, origin: Option<ValueOrigin>) -> Self {
        let prepared = Text::of(text);
        // In reverse, so that earlier patterns overwrite the values of later ones.
        let patterns = row
            .patterns
            .iter()
            .chain(&row.also)
            .chain(&row.values)
            .rev();

        let mut values = BTreeMap::new();
        for (name, value) in patterns.flat_map(|pattern| pattern.values(&prepared)) {
            let logged = if is_truncated(value, text) {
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

    /// Switches to the row for the circumstance `when`, if that `holds` and such a row matches.
    pub fn when(self, when: When, holds: bool) -> Self {
        if !holds {
            return self;
        }

        let rows = self.row.place().map(ErrorSource::rows).unwrap_or_default();
        match rows
            .iter()
            .find(|row| row.when == Some(when) && self.is_replaceable_by(row))
        {
            Some(row) => Self { row, ..self },
            None => self,
        }
    }

    fn is_replaceable_by(&self, row: &Row) -> bool {
        let replaces_this_row = row.instead_of.is_empty() || row.instead_of.contains(&self.row.id);
        replaces_this_row && row.matches(&Text::of(&self.text))
    }

    /// Adds a value from other facts.
    pub fn with(mut self, name: &str, value: impl Into<String>) -> Self {
        self.values
            .insert(name.to_owned(), Value::Fact(value.into()));
        self
    }

    /// Allows claims in commands if the settings of the service confirm them.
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

    /// The value of a placeholder, whether or not it can be trusted.
    pub fn claim(&self, name: &str) -> Option<Claim<'_>> {
        self.values.get(name).map(|value| Claim::new(value.text()))
    }

    /// The values from the text that appear in the remedy's commands.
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

    pub fn is(&self, kind: ErrorClass) -> bool {
        self.row.kind == Some(kind)
    }

    /// The cause, as a clause.
    pub fn cause(&self) -> String {
        self.filled(&self.row.cause)
    }

    pub fn remedy(&self) -> String {
        self.filled(&self.row.remedy)
    }

    pub fn commands(&self) -> Vec<String> {
        self.row
            .commands
            .iter()
            .map(|command| self.command(command).line())
            .collect()
    }

    /// The possible meanings of the text, with their values filled in.
    pub fn meanings(&self) -> Vec<Meaning> {
        self.row
            .meanings
            .iter()
            .map(|meaning| self.fill_meaning(meaning))
            .collect()
    }

    fn fill_meaning(&self, meaning: &Meaning) -> Meaning {
        Meaning {
            cause: self.filled(&meaning.cause),
            commands: meaning
                .commands
                .iter()
                .map(|command| self.command(command))
                .collect(),
            remedy: meaning.remedy.as_ref().map(|remedy| self.filled(remedy)),
            shown_by: meaning.shown_by.clone(),
        }
    }

    /// How many characters the row's patterns require. The more there are, the less likely the match is a coincidence.
    pub fn weight(&self) -> usize {
        let text = Text::of(&self.text);
        let longest_matching = self
            .row
            .patterns
            .iter()
            .filter(|pattern| pattern.is_in(&text))
            .map(|pattern| pattern.length)
            .max();
        let also_required: usize = self.row.also.iter().map(|pattern| pattern.length).sum();
        longest_matching.unwrap_or(0) + also_required
    }

    /// Fills in the placeholders of a sentence.
    pub fn filled(&self, template: &str) -> String {
        fill(template, |name, _| {
            self.values.get(name).map(|value| value.text().to_owned())
        })
    }

    /// Fills in the placeholders of a command. A claim is left as a placeholder in capitals.
    pub fn command(&self, template: &Command) -> Command {
        template.filled(|line| self.fill_shell_line(line))
    }

    /// Quotes each value for the shell. If the template may have opened quotes itself, only a value that needs none is safe.
    fn fill_shell_line(&self, template: &str) -> String {
        fill(template, |name, before| {
            let value = self.value(name)?;
            let has_open_single_quote = before.matches('\'').count() % 2 == 1;
            // Double quotes, backticks and escapes are not tracked, so any of them counts as still open.
            let may_be_in_quotes = has_open_single_quote || before.contains(['"', '`', '\\']);
            let quoted = shell_quote(value);
            if may_be_in_quotes && quoted != value {
                return None;
            }
            Some(quoted)
        })
    }
}

/// Whether the command of a row asks for this value.
pub fn has_placeholder(template: &Command, name: &str) -> bool {
    template.line().contains(&format!("{{{name}}}"))
}

/// Whether the value is cut short, as in `/srv/da…`. `docker service ps` cuts its columns like that, and a command must not
/// use such a beginning as if it were the whole path.
fn is_truncated(value: &str, text: &str) -> bool {
    value.contains('…')
        || text
            .split_once('…')
            .is_some_and(|(before, _)| before.ends_with(value))
}

/// Replaces each `{name}` with its value, or with `NAME` if it has none. The values are not searched for further placeholders.
///
/// `value` gets the name and the part of the template before it.
pub fn fill(template: &str, mut value: impl FnMut(&str, &str) -> Option<String>) -> String {
    let mut filled = String::new();
    let mut copied = 0;
    for (brace, _) in template.match_indices('{') {
        if let Some(name) = placeholder_at(template, brace) {
            filled += &template[copied..brace];
            filled += &value(name, &template[..brace]).unwrap_or_else(|| name.to_ascii_uppercase());
            copied = brace + name.len() + "{}".len();
        }
    }
    filled + &template[copied..]
}

fn placeholder_at(template: &str, brace: usize) -> Option<&str> {
    // Go's `{{end}}` and the shell's `${name}` are not placeholders.
    if template[..brace].ends_with(['{', '$']) {
        return None;
    }

    let (name, _) = template[brace + 1..].split_once('}')?;
    let is_name = !name.is_empty()
        && name
            .chars()
            .all(|char| char.is_ascii_lowercase() || char == '_');
    is_name.then_some(name)
}
