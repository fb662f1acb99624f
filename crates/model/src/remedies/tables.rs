//! Remedies are written as tables in `tables/CATEGORY.toml`, and checks fill them in with macros.
//!
//! There are three kinds of table:
//!
//! - [`remedy!`]: a `title` and steps, and an `impact` if the effects of the steps do not say enough.
//!   A check can append computed steps with [`Remedy::then`].
//! - [`step!`]: only the keys of one step.
//! - [`edit!`]: a `title` and an `edit`, which changes a stack file before it is deployed.
//!
//! A step has these keys:
//!
//! - `text`, [`effect`](Effect) and `commands`. Or else `engine = "start"` or `"restart"`.
//! - `replace-tasks = true`, in place of commands, forces an update of `{service}`.
//! - `change`, in place of commands, is a [`Change`] that `--fix` makes as a decision.
//! - `alternative = true` offers the step in place of those before it.
//! - `on` moves the step from the site that the check names to `"manager"`, `"other-manager"`, `"each-node"`, `"each-other-node"`,
//!   `"each-worker"` or `"{other_site}"`. The last one is a second site, which the check passes as the value `other_site`.
//!
//! `{name}` inserts a value from the check, and `{node}` the site. In a command, a value is quoted as one word unless its name begins
//! with `shell_`. The command `{ engine = "restart" }` is written for the node's service manager.

use crate::{Change, Command, Effect, Remedy, ServiceChange, Step, Target, shell_quote};
use serde::Deserialize;
use std::collections::HashMap;
use std::sync::OnceLock;
use swarm_catalogue::{embedded, fill};

/// `remedy!("host/add-route", host, subnet, addr = own.addr)`: the remedy with this id, at a host or a [`Target`], with values.
#[macro_export]
macro_rules! remedy {
    (@ other_site = $target:expr) => { $crate::remedies::tables::Value::Site($target.into()) };
    (@ $name:ident) => { $crate::remedy!(@ $name = $name) };
    (@ $name:ident = $value:expr) => { $crate::remedies::tables::Value::Text($value.to_string()) };
    ($id:expr, $site:expr $(, $name:ident $(= $value:expr)?)* $(,)?) => {
        $crate::remedies::tables::filled($id, $site.into(), &[$((stringify!($name), $crate::remedy!(@ $name $(= $value)?))),*])
    };
}

/// Like [`remedy!`], for a table that is one step.
#[macro_export]
macro_rules! step {
    ($id:expr, $site:expr $(, $name:ident $(= $value:expr)?)* $(,)?) => {
        $crate::remedies::tables::filled_step($id, $site.into(), &[$((stringify!($name), $crate::remedy!(@ $name $(= $value)?))),*])
    };
}

/// Like [`remedy!`], for a table that is an edit. Takes the file in place of the site.
#[macro_export]
macro_rules! edit {
    ($id:expr, $file:expr $(, $name:ident $(= $value:expr)?)* $(,)?) => {
        $crate::remedies::tables::filled_edit($id, $file, &[$((stringify!($name), $crate::remedy!(@ $name $(= $value)?))),*])
    };
}

/// A value for a placeholder in a table.
pub enum Value {
    Text(String),
    Site(Target),
}

#[derive(Deserialize)]
#[serde(untagged)]
enum Entry {
    Remedy(RemedyTemplate),
    Edit { title: String, edit: String },
    Step(StepTemplate),
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct RemedyTemplate {
    title: String,
    #[serde(default)]
    impact: String,
    #[serde(default)]
    step: Vec<StepTemplate>,
}

#[derive(Default, Deserialize)]
#[serde(default, deny_unknown_fields, rename_all = "kebab-case")]
struct StepTemplate {
    on: Option<On>,
    engine: Option<Engine>,
    alternative: bool,
    replace_tasks: bool,
    effect: Effect,
    text: String,
    commands: Vec<Command>,
    change: Option<serde_json::Value>,
}

#[derive(Clone, Copy, Deserialize)]
#[serde(rename_all = "kebab-case")]
enum On {
    Manager,
    OtherManager,
    EachNode,
    EachOtherNode,
    EachWorker,
    #[serde(rename = "{other_site}")]
    OtherSite,
}

#[derive(Clone, Copy, Deserialize)]
#[serde(rename_all = "kebab-case")]
enum Engine {
    Start,
    Restart,
}

macro_rules! files {
    ($($category:literal)*) => { [$(File::new($category, include_str!(concat!("tables/", $category, ".toml")))),*] };
}

static FILES: [File; 14] = files!(
    "apps" "dns" "engine" "host" "join" "network" "paths" "posture" "scheduling" "service" "shared" "stack" "swarm" "what-if"
);

/// The tables of one category. Each is parsed on first use, because parsing all of them takes longer than the checks.
struct File {
    category: &'static str,
    text: &'static str,
    tables: OnceLock<HashMap<&'static str, LazyTable>>,
}

struct LazyTable {
    text: &'static str,
    parsed: OnceLock<HashMap<String, Entry>>,
}

impl File {
    const fn new(category: &'static str, text: &'static str) -> Self {
        Self {
            category,
            text,
            tables: OnceLock::new(),
        }
    }

    fn entry(&self, name: &str) -> &Entry {
        let table = &self.tables.get_or_init(|| self.split())[name];
        &table.parsed.get_or_init(|| embedded(table.text))[name]
    }

    /// Splits the file at each line `[name]`, working backwards. A line `[[name.step]]` belongs to the table above it.
    fn split(&self) -> HashMap<&'static str, LazyTable> {
        let mut tables = HashMap::new();
        let file = self.text;
        let mut end = file.len();
        for (start, opening) in file.rmatch_indices("\n[") {
            let name = file[start + opening.len()..]
                .split(']')
                .next()
                .unwrap_or_default();
            let is_step = name.starts_with('[');
            if !is_step {
                tables.insert(
                    name,
                    LazyTable {
                        text: &file[start..end],
                        parsed: OnceLock::new(),
                    },
                );
                end = start;
            }
        }
        tables
    }
}

/// The arguments of one macro call, with which templates are filled.
struct Call<'a> {
    site: Target,
    values: &'a [(&'a str, Value)],
}

impl Call<'_> {
    fn given(&self, name: &str) -> Option<&Value> {
        self.values
            .iter()
            .find(|(other, _)| *other == name)
            .map(|(_, value)| value)
    }

    fn value(&self, name: &str) -> Option<String> {
        match self.given(name) {
            Some(Value::Text(text)) => Some(text.clone()),
            Some(Value::Site(target)) => Some(target.to_string()),
            None => (name == "node").then(|| self.site.to_string()),
        }
    }

    fn fill_text(&self, template: &str) -> String {
        fill(template, |name, _| self.value(name))
    }

    fn fill_command(&self, template: &str) -> String {
        fill(template, |name, _| {
            let value = self.value(name)?;
            if name.starts_with("shell_") {
                Some(value)
            } else {
                Some(shell_quote(&value))
            }
        })
    }

    fn fill_remedy(&self, title: &str, impact: &str, steps: Vec<Step>) -> Remedy {
        Remedy::new(self.fill_text(title), self.fill_text(impact), steps)
    }

    /// Fills every string in the JSON form of a change.
    fn fill_change(&self, mut written: serde_json::Value) -> Change {
        let mut parts = vec![&mut written];
        while let Some(part) = parts.pop() {
            match part {
                serde_json::Value::String(text) => *text = self.fill_text(text),
                serde_json::Value::Array(items) => parts.extend(items),
                serde_json::Value::Object(entries) => parts.extend(entries.values_mut()),
                _ => {}
            }
        }
        serde_json::from_value(written)
            .unwrap_or_else(|error| unreachable!("a table has a wrong change: {error}"))
    }

    fn target_of(&self, step: &StepTemplate) -> Target {
        match (step.on, self.given("other_site")) {
            (Some(On::Manager), _) => Target::AnyManager,
            (Some(On::OtherManager), _) => Target::OtherManager,
            (Some(On::EachNode), _) => Target::EachNode,
            (Some(On::EachOtherNode), _) => Target::EachOtherNode,
            (Some(On::EachWorker), _) => Target::EachWorker,
            (Some(On::OtherSite), Some(Value::Site(target))) => target.clone(),
            (Some(On::OtherSite) | None, _) => self.site.clone(),
        }
    }

    fn fill_instruction(&self, step: &StepTemplate) -> Step {
        let commands = step.commands.iter();
        let commands = commands.map(|command| command.filled(|line| self.fill_command(line)));
        let text = self.fill_text(&step.text);
        Step {
            is_alternative: step.alternative,
            ..Step::manual(self.target_of(step), step.effect, text, None)
                .with_commands(commands)
                .deciding(step.change.clone().map(|change| self.fill_change(change)))
        }
    }

    fn fill_step(&self, step: &StepTemplate) -> Step {
        match step.engine {
            Some(Engine::Start) => Step::start_engine(self.target_of(step)),
            Some(Engine::Restart) => Step::restart_engine(self.target_of(step)),
            None if step.replace_tasks => Step::update(
                &self.fill_text("{service}"),
                self.fill_text(&step.text),
                [ServiceChange::Force],
            ),
            None => self.fill_instruction(step),
        }
    }
}

fn entry(id: &str) -> &'static Entry {
    let (category, name) = id.split_once('/').unwrap_or_default();
    let Some(file) = FILES.iter().find(|file| file.category == category) else {
        unreachable!("{id} has no file")
    };
    file.entry(name)
}

/// Implements [`remedy!`]. A test compares each call with its table.
pub fn filled(id: &str, site: Target, values: &[(&str, Value)]) -> Remedy {
    let Entry::Remedy(table) = entry(id) else {
        unreachable!("{id} is no remedy")
    };

    let call = Call { site, values };
    let steps = table.step.iter().map(|step| call.fill_step(step)).collect();
    call.fill_remedy(&table.title, &table.impact, steps)
}

/// Implements [`step!`].
pub fn filled_step(id: &str, site: Target, values: &[(&str, Value)]) -> Step {
    let Entry::Step(step) = entry(id) else {
        unreachable!("{id} is no step")
    };
    Call { site, values }.fill_step(step)
}

/// Implements [`edit!`].
pub fn filled_edit(id: &str, file: &str, values: &[(&str, Value)]) -> Remedy {
    let Entry::Edit { title, edit } = entry(id) else {
        unreachable!("{id} is no edit")
    };

    let call = Call {
        site: Target::AnyManager,
        values,
    };
    let text = format!("in {file}: {}", call.fill_text(edit));
    let step = Step::manual(
        Target::Described("this host"),
        Effect::Configures,
        text,
        None,
    );
    call.fill_remedy(
        title,
        "Nothing changes until you deploy the file.",
        vec![step],
    )
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_alternative_does_not_read_like_a_further_step() {
        for file in &FILES {
            for name in std::collections::BTreeSet::from_iter(file.split().into_keys()) {
                let steps = match file.entry(name) {
                    Entry::Remedy(table) => table.step.as_slice(),
                    Entry::Step(step) => std::slice::from_ref(step),
                    Entry::Edit { .. } => &[],
                };
                for step in steps.iter().filter(|step| step.alternative) {
                    assert!(
                        step.text.starts_with("or ") || step.text.starts_with("or, "),
                        "{name}: {}",
                        step.text
                    );
                }
            }
        }
    }
}
