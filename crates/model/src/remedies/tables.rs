//! The remedies, as tables in `tables/CATEGORY.toml`. A check names one with [`remedy!`].
//!
//! A table has a `title` and steps, and an `impact` where there is more to say than the effects of the steps do.
//! A step is a `text` with its [`effect`](Effect) and `commands`, or `engine = "start"` or `"restart"`.
//! With `replace-tasks = true` in place of commands it forces an update of `{service}`.
//! `repair` is the [`Repair`] that does the same as its commands.
//! With `alternative = true` it takes the place of the steps before it. Steps that a check computes follow with [`Remedy::then`].
//! A table with only the keys of a step is one step, which a check names with [`step!`].
//! A table with only a `title` and an `edit` changes a file of a stack before its deployment; a check names it with [`edit!`].
//!
//! A step is carried out at the site that the check names, unless it has `on = "manager"`, `"other-manager"`, `"each-node"`,
//! `"each-other-node"`, `"each-worker"` or `"{other_site}"`. The last one is a second site, which the check gives as that value.
//!
//! `{name}` is a value of the check, and one word in a command; a name that begins with `shell_` is inserted as it is. `{node}` is
//! the site. The command `{ engine = "restart" }` is written for the service manager of the node.

use crate::{
    Command, Effect, Instruction, Remedy, Repair, ServiceChange, Step, Target, shell_quote,
};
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

/// The same as [`remedy!`] for a table that is one step.
#[macro_export]
macro_rules! step {
    ($id:expr, $site:expr $(, $name:ident $(= $value:expr)?)* $(,)?) => {
        $crate::remedies::tables::filled_step($id, $site.into(), &[$((stringify!($name), $crate::remedy!(@ $name $(= $value)?))),*])
    };
}

/// The same for a table that is an edit, with the file in place of the site.
#[macro_export]
macro_rules! edit {
    ($id:expr, $file:expr $(, $name:ident $(= $value:expr)?)* $(,)?) => {
        $crate::remedies::tables::filled_edit($id, $file, &[$((stringify!($name), $crate::remedy!(@ $name $(= $value)?))),*])
    };
}

/// What a check gives to a table.
pub enum Value {
    Text(String),
    Site(Target),
}

#[derive(Deserialize)]
#[serde(untagged)]
enum Entry {
    Remedy(Table),
    Edit { title: String, edit: String },
    Step(Written),
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct Table {
    title: String,
    #[serde(default)]
    impact: String,
    #[serde(default)]
    step: Vec<Written>,
}

#[derive(Default, Deserialize)]
#[serde(default, deny_unknown_fields, rename_all = "kebab-case")]
struct Written {
    on: Option<On>,
    engine: Option<Engine>,
    alternative: bool,
    replace_tasks: bool,
    effect: Effect,
    text: String,
    commands: Vec<Command>,
    repair: Option<serde_json::Value>,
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

/// The tables of one category. A run needs few of them, and reading all takes longer than the checks.
struct File {
    category: &'static str,
    text: &'static str,
    tables: OnceLock<HashMap<&'static str, Unread>>,
}

/// The text of a table, and its content once it was needed.
type Unread = (&'static str, OnceLock<HashMap<String, Entry>>);

impl File {
    const fn new(category: &'static str, text: &'static str) -> Self {
        Self {
            category,
            text,
            tables: OnceLock::new(),
        }
    }

    fn entry(&self, name: &str) -> &Entry {
        let (text, table) = &self.tables.get_or_init(|| self.split())[name];
        &table.get_or_init(|| embedded(text))[name]
    }

    /// The tables by their names. Each begins with a line `[name]`.
    fn split(&self) -> HashMap<&'static str, Unread> {
        let mut tables = HashMap::new();
        let file = self.text;
        let mut end = file.len();
        for (start, _) in file.rmatch_indices("\n[") {
            let name = file[start + 2..].split(']').next().unwrap_or_default();
            let is_step = name.starts_with('[');
            if !is_step {
                tables.insert(name, (&file[start..end], OnceLock::new()));
                end = start;
            }
        }
        tables
    }
}

/// The site and the values of one call.
struct Call<'a>(Target, &'a [(&'a str, Value)]);

impl Call<'_> {
    fn given(&self, name: &str) -> Option<&Value> {
        self.1
            .iter()
            .find(|(other, _)| *other == name)
            .map(|(_, value)| value)
    }

    fn value(&self, name: &str) -> Option<String> {
        match self.given(name) {
            Some(Value::Text(text)) => Some(text.clone()),
            Some(Value::Site(target)) => Some(target.to_string()),
            None => (name == "node").then(|| self.0.to_string()),
        }
    }

    fn text(&self, template: &str) -> String {
        fill(template, |name, _| self.value(name))
    }

    fn command(&self, template: &str) -> String {
        fill(template, |name, _| match name {
            _ if name.starts_with("shell_") => self.value(name),
            _ => self.value(name).map(|value| shell_quote(&value)),
        })
    }

    fn remedy(&self, title: &str, impact: &str, steps: Vec<Step>) -> Remedy {
        Remedy::new(self.text(title), self.text(impact), steps)
    }

    fn repair(&self, mut written: serde_json::Value) -> Repair {
        let mut parts = vec![&mut written];
        while let Some(part) = parts.pop() {
            match part {
                serde_json::Value::String(text) => *text = self.text(text),
                serde_json::Value::Array(items) => parts.extend(items),
                serde_json::Value::Object(entries) => parts.extend(entries.values_mut()),
                _ => {}
            }
        }
        serde_json::from_value(written)
            .unwrap_or_else(|error| unreachable!("a table has a wrong repair: {error}"))
    }

    fn step(&self, step: &Written) -> Step {
        let node = match (step.on, self.given("other_site")) {
            (Some(On::Manager), _) => Target::AnyManager,
            (Some(On::OtherManager), _) => Target::OtherManager,
            (Some(On::EachNode), _) => Target::EachNode,
            (Some(On::EachOtherNode), _) => Target::EachOtherNode,
            (Some(On::EachWorker), _) => Target::EachWorker,
            (Some(On::OtherSite), Some(Value::Site(target))) => target.clone(),
            (Some(On::OtherSite) | None, _) => self.0.clone(),
        };
        let commands = step
            .commands
            .iter()
            .map(|command| command.filled(|line| self.command(line)))
            .collect();
        let text = self.text(&step.text);
        let repairs = Vec::from_iter(step.repair.clone().map(|repair| self.repair(repair)));
        let instruction = |node, text| Instruction {
            node,
            effect: step.effect,
            text,
            commands,
            logged: Vec::new(),
            repairs,
        };
        match step.engine {
            Some(Engine::Start) => Step::start_engine(node),
            Some(Engine::Restart) => Step::restart_engine(node),
            None if step.replace_tasks => {
                Step::update(&self.text("{service}"), text, [ServiceChange::Force])
            }
            None if step.alternative => Step::Alternative(instruction(node, text)),
            None => Step::Manual(instruction(node, text)),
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

/// What [`remedy!`] calls. A test compares each call with its table.
pub fn filled(id: &str, site: Target, values: &[(&str, Value)]) -> Remedy {
    let Entry::Remedy(table) = entry(id) else {
        unreachable!("{id} is no remedy")
    };
    let call = Call(site, values);
    let steps = table.step.iter().map(|step| call.step(step)).collect();
    call.remedy(&table.title, &table.impact, steps)
}

/// What [`step!`] calls.
pub fn filled_step(id: &str, site: Target, values: &[(&str, Value)]) -> Step {
    let Entry::Step(step) = entry(id) else {
        unreachable!("{id} is no step")
    };
    Call(site, values).step(step)
}

/// What [`edit!`] calls.
pub fn filled_edit(id: &str, file: &str, values: &[(&str, Value)]) -> Remedy {
    let Entry::Edit { title, edit } = entry(id) else {
        unreachable!("{id} is no edit")
    };
    let call = Call(Target::AnyManager, values);
    let text = format!("in {file}: {}", call.text(edit));
    let step = Step::manual(
        Target::Described("this host"),
        Effect::Configures,
        text,
        None,
    );
    call.remedy(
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
