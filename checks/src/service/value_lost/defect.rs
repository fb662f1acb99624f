//! The ways in which a value gets damaged between the stack file and the program, and how each is repaired.

use swarm_catalogue::programs::PROGRAMS;
use swarm_facts::connection::traefik_rule;
use swarm_facts::hidden::{ValueFlaw, is_password};
use swarm_facts::service::Service;
use swarm_model::ServiceChange;
use swarm_model::Severity;
use swarm_model::UpdateOption;
use swarm_model::remedies::spec_value;
use swarm_model::workloads::variables::Mistake;

/// The placeholder for a secret.
const REDACTED: &str = "***";
/// The last words of variables whose value is never a path.
const NEVER_A_PATH: [&str; 10] = [
    "DATABASE", "DB", "HOST", "PORT", "SERVER", "TOKEN", "URI", "URL", "USER", "USERNAME",
];

/// A variable or a label with a defect.
pub(super) struct WrongValue<'a> {
    pub(super) service: &'a Service,
    pub(super) variable: &'a str,
    pub(super) defect: Defect<'a>,
}

#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Defect<'a> {
    /// The value has stray characters, or has lost some.
    Flaw(ValueFlaw),
    /// The entry is written wrongly.
    Entry(Mistake),
    /// The value is the path of a secret, although few programs accept a path in this variable.
    SuspectPath,
    Empty,
    /// A host in a Traefik rule lacks the part that a variable was to fill.
    IncompleteHost(&'a str),
}

/// Finds the defects in the environment and the labels of a service.
pub(super) fn wrong_values(service: &Service) -> Vec<WrongValue<'_>> {
    let mut wrong = Vec::new();
    // These flaws were recorded before the values were redacted.
    for (variable, flaw) in &service.hidden.flaws {
        wrong.push(WrongValue {
            service,
            variable,
            defect: Defect::Flaw(*flaw),
        });
    }
    for (variable, value) in &service.env {
        if let Some(defect) = defect_of_entry(service, variable, value) {
            wrong.push(WrongValue {
                service,
                variable,
                defect,
            });
        }
    }
    wrong.extend(rule_without_host(service));
    wrong
}

fn defect_of_entry(service: &Service, variable: &str, value: &str) -> Option<Defect<'static>> {
    if let Some(mistake) = Mistake::in_entry(variable, value, &service.image) {
        return Some(Defect::Entry(mistake));
    }

    let last_word = variable.rsplit('_').next().unwrap_or_default();
    if value.starts_with("/run/secrets/")
        && (is_password(variable) || NEVER_A_PATH.contains(&last_word))
    {
        return Some(Defect::SuspectPath);
    }

    // An empty value is suspect only in a stack, because `docker stack deploy` does not read .env. It is fine if a `_FILE`
    // variable supplies the value.
    if value.is_empty()
        && service.stack().is_some()
        && !service.env.contains_key(&format!("{variable}_FILE"))
    {
        return Some(Defect::Empty);
    }
    None
}

/// Finds the first Traefik rule in which every host is incomplete.
fn rule_without_host(service: &Service) -> Option<WrongValue<'_>> {
    for (label, rule) in &service.labels {
        if !label.starts_with("traefik.") || !label.ends_with(".rule") {
            continue;
        }
        let hosts = traefik_rule::values(rule, "Host");
        if let Some(first) = hosts.first()
            && hosts.iter().all(|host| is_incomplete(host))
        {
            return Some(WrongValue {
                service,
                variable: label,
                defect: Defect::IncompleteHost(first),
            });
        }
    }
    None
}

/// Whether an empty variable has left a gap in the host, as in `.example.com`, `app..com` or `app.`.
fn is_incomplete(host: &str) -> bool {
    let lacks_domain = host
        .strip_suffix('.')
        .is_some_and(|name| !name.contains('.'));
    host.is_empty() || host.starts_with('.') || host.contains("..") || lacks_domain
}

impl Defect<'_> {
    /// Tells the user what to change.
    pub(super) fn advice(self) -> &'static str {
        match self {
            Self::Flaw(ValueFlaw::Quoted) => {
                "remove the quotes, in the env_file or the stack file too"
            }
            Self::Flaw(ValueFlaw::TrailingBlank) => {
                "remove it, in the env_file too; save that file with Unix line endings"
            }
            Self::Flaw(ValueFlaw::Unexpanded) => {
                "give the path in the variable that ends with _FILE, or export the value in the command of the service"
            }
            Self::Flaw(ValueFlaw::CutHash) => {
                "write $$ for each $ of the hash in the stack file, and deploy it again"
            }
            Self::Flaw(ValueFlaw::DoubledDollars) => "write a single $ where the hash is set",
            Self::Entry(Mistake::Colon) => "write NAME=value in the list under environment",
            Self::Entry(Mistake::SpaceInName) => {
                "write NAME=value without spaces in the stack file"
            }
            Self::Entry(Mistake::PathAsValue) => {
                "add _FILE to the name, and update the stack file too; a database that was created with the path as its password keeps it until you change it there"
            }
            Self::SuspectPath => {
                "many images read the file if the name ends in _FILE; others want a prefix such as file://, or an entry point that exports the content: see its manual, and change the stack file too"
            }
            Self::Empty | Self::IncompleteHost(_) => {
                "export the variables and deploy again: `set -a; . ./.env; set +a` before `docker stack deploy`"
            }
        }
    }
}

impl WrongValue<'_> {
    /// The value in the environment, or `None` for a label.
    pub(super) fn value(&self) -> Option<&str> {
        self.service.env.get(self.variable).map(String::as_str)
    }

    /// The severity if the program does not complain. `None` means that the value may well be intended.
    pub(super) fn severity(&self) -> Option<Severity> {
        match self.defect {
            Defect::Empty => None,
            // The program reads this variable as source code, in which a string needs its quotes.
            Defect::Flaw(ValueFlaw::Quoted) if PROGRAMS.is_code(self.variable) => None,
            // Some programs read the value as YAML, which removes the quotes.
            Defect::Flaw(ValueFlaw::Quoted) if !is_password(self.variable) => Some(Severity::Info),
            Defect::Flaw(ValueFlaw::Quoted | ValueFlaw::TrailingBlank | ValueFlaw::Unexpanded)
            | Defect::Entry(Mistake::Colon | Mistake::SpaceInName)
            | Defect::SuspectPath => Some(Severity::Warning),
            Defect::Flaw(ValueFlaw::CutHash | ValueFlaw::DoubledDollars)
            | Defect::Entry(Mistake::PathAsValue)
            | Defect::IncompleteHost(_) => Some(Severity::Error),
        }
    }

    /// Says what the program gets, in words that follow the name of the service.
    pub(super) fn describe(&self) -> String {
        let variable = self.variable;
        match self.defect {
            Defect::Flaw(ValueFlaw::Quoted) => {
                format!(
                    "gets {variable} with its quotes: docker stack deploy keeps them, unlike Compose"
                )
            }
            Defect::Flaw(ValueFlaw::TrailingBlank) => {
                format!("gets {variable} with a space or a carriage return at its end")
            }
            Defect::Flaw(ValueFlaw::Unexpanded) => {
                format!("gets the command in {variable} as text: no shell expands the environment")
            }
            Defect::Flaw(ValueFlaw::CutHash) => format!(
                "gets a truncated password hash in {variable}: docker stack deploy reads what follows a single $ as a variable"
            ),
            Defect::Flaw(ValueFlaw::DoubledDollars) => {
                format!(
                    "gets a password hash with $$ in {variable}: only a stack file turns $$ into $"
                )
            }
            Defect::Entry(Mistake::Colon) => {
                let name = variable.split(':').next().unwrap_or_default();
                format!("does not get the variable {name}: its entry has a colon in place of =")
            }
            Defect::Entry(Mistake::SpaceInName) => {
                let name = variable.trim();
                format!(
                    "does not get the variable {name}: the space before the = is part of its name"
                )
            }
            Defect::Entry(Mistake::PathAsValue) | Defect::SuspectPath => {
                let path = self.value().unwrap_or_default();
                format!(
                    "uses the path {path} as the value of {variable} instead of reading the file"
                )
            }
            Defect::Empty => {
                format!("gets an empty {variable}: docker stack deploy does not read .env")
            }
            Defect::IncompleteHost(host) => format!(
                "asks Traefik for a route for Host(`{host}`), which no request has: a variable was empty at the deployment"
            ),
        }
    }

    /// The options of `docker service update` that repair the value, if the right one can be worked out.
    pub(super) fn changes(&self) -> Option<Vec<ServiceChange>> {
        match self.defect {
            Defect::Flaw(ValueFlaw::Quoted) => {
                Some(self.option_to_trim(r"s/=.\(.*\).$/=\1/", |value| {
                    value.trim_matches(['"', '\''])
                }))
            }
            Defect::Flaw(ValueFlaw::TrailingBlank) => {
                Some(self.option_to_trim("s/[[:space:]]*$//", str::trim_end))
            }
            // The hash is in a label or is redacted, so the shell has to read it from the service.
            Defect::Flaw(ValueFlaw::DoubledDollars)
                if self.value().is_none_or(|value| value.contains(REDACTED)) =>
            {
                Some(self.edit_without_printing("s/[$][$]/$/g"))
            }
            // An entry such as `NAME: value` has no `=`, so all of it became the name. A redacted value cannot be set again.
            Defect::Entry(Mistake::Colon) => {
                let (name, value) = self.variable.split_once(':')?;
                (!value.contains(REDACTED)).then(|| self.replace_entry(name, value.trim()))
            }
            Defect::Entry(Mistake::SpaceInName) => {
                let value = self.value()?;
                (!value.contains(REDACTED))
                    .then(|| self.replace_entry(self.variable.trim(), value.trim()))
            }
            Defect::Entry(Mistake::PathAsValue) | Defect::SuspectPath => {
                Some(self.replace_entry(&format!("{}_FILE", self.variable), self.value()?))
            }
            Defect::Flaw(_) | Defect::Empty | Defect::IncompleteHost(_) => None,
        }
    }

    fn replace_entry(&self, name: &str, value: &str) -> Vec<ServiceChange> {
        vec![
            UpdateOption::EnvRm.with(self.variable),
            ServiceChange::variable(name, value),
        ]
    }

    /// Sets the trimmed value. For a secret, the sed script does the same without printing it.
    fn option_to_trim(&self, sed_script: &str, trim: fn(&str) -> &str) -> Vec<ServiceChange> {
        let variable = self.variable;
        let withheld = &self.service.hidden.withheld;
        // The command may show the value only if no part of it is redacted or must be withheld from reports.
        if let Some(value) = self.value()
            && !value.contains(REDACTED)
            && withheld.places(&format!("{variable}={value}")).is_empty()
        {
            return vec![ServiceChange::variable(variable, trim(value))];
        }
        self.edit_without_printing(sed_script)
    }

    /// Makes the shell read the value from the service and pass it through a sed script.
    fn edit_without_printing(&self, script: &str) -> Vec<ServiceChange> {
        let is_label = self.value().is_none();
        let option = if is_label {
            UpdateOption::LabelAdd
        } else {
            UpdateOption::EnvAdd
        };
        // The script edits and prints only the line `NAME=...`.
        // In the pattern, `.` stands in for `/` and `[`, which are special to sed.
        let script = format!(
            "/^{}=/{{{script};p}}",
            self.variable.replace(['/', '['], ".")
        );
        let value = spec_value(self.service, is_label, &script);
        let printed = format!("{} \"{value}\"", option.name());
        vec![option.with(self.variable).printed_as(printed)]
    }
}
