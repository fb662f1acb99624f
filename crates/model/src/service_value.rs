//! The option of `docker service update` that changes a value which may have a secret in it.
//!
//! Such a value is not printed. The option reads it from the service, and passes it through `sed`.

use crate::{ServiceChange, shell_quote};
use similar::{Algorithm, DiffTag, capture_diff_slices};
use std::ops::Range;
use swarm_facts::service::Service;

const SPEC: &str = ".Spec.TaskTemplate.ContainerSpec";
/// The template for one word in single quotes, which are \x27 there.
pub(crate) const QUOTED_WORD: &str =
    r#"{{printf "\x27%s\x27 " (join (split . "\x27") "\x27\"\x27\"\x27")}}"#;
/// The longest value that is compared, in bytes: the time can be quadratic.
const MAX_BYTES: usize = 16 << 10;

/// A value in the specification of a service.
#[derive(Clone, Copy)]
pub enum ServiceValue<'a> {
    Arguments,
    Entrypoint,
    Variable(&'a str),
    Label(&'a str),
    HealthCheck,
}

impl ServiceValue<'_> {
    /// The option that sets it, to a line for a shell where it is a list. `None` if it would have to show a secret.
    pub fn option(self, service: &Service, new: &str) -> Option<String> {
        let (flag, mut new) = match self {
            Self::Arguments => ("--args", new.to_owned()),
            Self::Entrypoint => ("--entrypoint", new.to_owned()),
            Self::Variable(name) => ("--env-add", format!("{name}={new}")),
            Self::Label(name) => ("--label-add", format!("{name}={new}")),
            Self::HealthCheck => ("--health-cmd", new.to_owned()),
        };
        // A known secret is no longer in the facts, so places in this value cannot be counted.
        if new.contains("***") {
            return None;
        }
        let (template, old) = self.present(service);
        let withheld: Vec<&str> = service
            .hidden
            .withheld
            .places(&old)
            .into_iter()
            .map(|place| &old[place])
            .collect();
        if !withheld.iter().any(|word| new.contains(word)) {
            return Some(format!("{flag} {}", shell_quote(&new)));
        }
        if self.is_list(service) {
            new = quoted_words(&shlex::split(&new)?);
        }
        let script = sed_script(&old, &new, &withheld)?;
        if old.contains("***") {
            return None;
        }
        let [template, name, script] =
            [&template, &service.name, &script].map(|word| shell_quote(word));
        Some(format!(
            "{flag} \"$(docker service inspect -f {template} {name} | sed {script})\""
        ))
    }

    /// The change that sets it, and that prints as [`Self::option`].
    pub fn change(self, service: &Service, new: &str) -> Option<ServiceChange> {
        let (option, new) = (self.option(service, new)?, new.to_owned());
        let change = match self {
            Self::Arguments => ServiceChange::Arguments(new),
            Self::Entrypoint => ServiceChange::Entrypoint(new),
            Self::Variable(name) => ServiceChange::Environment {
                name: name.to_owned(),
                value: new,
            },
            Self::Label(name) => ServiceChange::Label(name.to_owned(), new),
            Self::HealthCheck => ServiceChange::HealthCommand(new),
        };
        Some(if option == change.flag() {
            change
        } else {
            ServiceChange::Unprinted {
                change: Box::new(change),
                option,
            }
        })
    }

    fn is_list(self, service: &Service) -> bool {
        match self {
            Self::Arguments | Self::Entrypoint => true,
            Self::Variable(_) | Self::Label(_) => false,
            Self::HealthCheck => service
                .health_test
                .first()
                .is_some_and(|kind| kind == "CMD"),
        }
    }

    /// The template with which `docker service inspect` prints the value, and what it prints now.
    fn present(self, service: &Service) -> (String, String) {
        let list = |field: String, words: &[String]| {
            (
                format!("{{{{range {field}}}}}{QUOTED_WORD}{{{{end}}}}"),
                quoted_words(words),
            )
        };
        let entry = |name: &str, value: Option<&String>| {
            format!("{name}={}", value.map_or("", String::as_str))
        };
        let test = service.health_test.get(1..).unwrap_or_default();
        match self {
            Self::Arguments => list(format!("{SPEC}.Args"), &service.args),
            Self::Entrypoint => list(format!("{SPEC}.Command"), &service.command),
            Self::Variable(name) => {
                let is_named = format!(r#"eq (index (split . "=") 0) {name:?}"#);
                let template = format!(
                    "{{{{range {SPEC}.Env}}}}{{{{if {is_named}}}}}{{{{.}}}}{{{{end}}}}{{{{end}}}}"
                );
                (template, entry(name, service.env.get(name)))
            }
            Self::Label(name) => (
                format!("{{{{{name:?}}}}}={{{{index .Spec.Labels {name:?}}}}}"),
                entry(name, service.labels.get(name)),
            ),
            Self::HealthCheck if self.is_list(service) => {
                list(format!("slice {SPEC}.Healthcheck.Test 1"), test)
            }
            Self::HealthCheck => (
                format!("{{{{index {SPEC}.Healthcheck.Test 1}}}}"),
                test.concat(),
            ),
        }
    }
}

/// The option that lets docker split the first word of a command with a secret in it; `None` if the command can be printed.
pub fn split_unprinted(service: &Service) -> Option<String> {
    let (flag, field, words) = if service.command.is_empty() {
        ("--args", "Args", &service.args)
    } else {
        ("--entrypoint", "Command", &service.command)
    };
    let word = ["{{if $at}}", QUOTED_WORD, "{{else}}{{.}} {{end}}"].concat();
    let template = format!("{{{{range $at, $_ := {SPEC}.{field}}}}}{word}{{{{end}}}}");
    let option = format!(
        "{flag} \"$(docker service inspect -f '{template}' {})\"",
        shell_quote(&service.name)
    );
    service
        .hidden
        .withheld
        .mask(&words.join(" "))
        .contains("***")
        .then_some(option)
}

/// Words as [`QUOTED_WORD`] prints them.
fn quoted_words(words: &[String]) -> String {
    words
        .iter()
        .map(|word| format!("'{}' ", word.replace('\'', r#"'"'"'"#)))
        .collect()
}

/// The script that makes `new` of `old`; `None` if it would have one of the withheld words.
fn sed_script(old: &str, new: &str, withheld: &[&str]) -> Option<String> {
    if old.len() > MAX_BYTES || old.lines().count() != new.lines().count() {
        return None;
    }
    let mut commands = Vec::new();
    for (number, (old_line, new_line)) in (1..).zip(old.lines().zip(new.lines())) {
        let address = if old.contains('\n') {
            number.to_string()
        } else {
            String::new()
        };
        // From the end, so that no change moves the places of the others.
        let mut line = old_line.to_owned();
        for (place, replacement) in differences(old_line, new_line).into_iter().rev() {
            let replaced = &old_line[place.clone()];
            if withheld
                .iter()
                .any(|word| replacement.contains(word) || replaced.contains(word))
            {
                return None;
            }
            let earlier = line
                .match_indices(replaced)
                .position(|(at, _)| at == place.start)?;
            let occurrence = if earlier == 0 {
                String::new()
            } else {
                (earlier + 1).to_string()
            };
            let (pattern, text) = (escaped(replaced, r"\/.*[^$"), escaped(&replacement, r"\/&"));
            commands.push(match replaced {
                "" if place.start == 0 => format!("{address}s/^/{text}/"),
                "" => format!("{address}s/$/{text}/"),
                _ => format!("{address}s/{pattern}/{text}/{occurrence}"),
            });
            line.replace_range(place, &replacement);
        }
    }
    Some(commands.join(";"))
}

/// The places at which a line changes, each with its new text. Only a place at an end of the line is empty.
fn differences(old: &str, new: &str) -> Vec<(Range<usize>, String)> {
    let (old, new) = (tokens(old), tokens(new));
    let offset = |token: usize| old[..token].iter().map(|token| token.len()).sum::<usize>();
    let (mut differences, mut start) = (Vec::new(), 0);
    for operation in capture_diff_slices(Algorithm::Myers, &old, &new) {
        let (tag, gone, added) = operation.as_tag_tuple();
        let end = start + gone.len();
        if tag != DiffTag::Equal {
            // An insertion holds on to the token before it.
            let first = if gone.is_empty() && end < old.len() {
                start.saturating_sub(1)
            } else {
                start
            };
            differences.push((
                offset(first)..offset(end),
                old[first..start].concat() + &new[added].concat(),
            ));
        }
        start = end;
    }
    differences
}

/// Names, addresses, and each character between them.
fn tokens(mut line: &str) -> Vec<&str> {
    let mut tokens = Vec::new();
    while let Some(first) = line.chars().next() {
        let length = line
            .find(|char: char| !char.is_alphanumeric() && !"-_.".contains(char))
            .unwrap_or(line.len());
        let (token, rest) = line.split_at(length.max(first.len_utf8()));
        tokens.push(token);
        line = rest;
    }
    tokens
}

fn escaped(text: &str, special: &str) -> String {
    text.chars()
        .flat_map(|char| {
            special
                .contains(char)
                .then_some('\\')
                .into_iter()
                .chain([char])
        })
        .collect()
}

#[cfg(test)]
mod tests {
    use super::sed_script;

    #[test]
    #[expect(clippy::disallowed_methods, reason = "sed is the judge here")]
    fn sed_makes_the_new_value_without_being_told_the_secret() {
        for (old, new) in [
            ("db:5433 tulip db:5433", "db:5433 tulip db:5432"),
            ("pg://db/tulip", "pg://db:5432/tulip"),
            ("a 127.0.0.1 tulip [x]* $b", "a 0.0.0.0 tulip /&\\ $b"),
            ("--a tulip --b --c", "--z --a tulip --c --d=1"),
            ("x db\nx tulip db", "x db\nx tulip tasks.db"),
        ] {
            let script = sed_script(old, new, &["tulip"]).unwrap();
            let arguments = ["-c", r#"printf '%s\n' "$0" | sed "$1""#, old, &script];
            let printed = std::process::Command::new("sh")
                .args(arguments)
                .output()
                .unwrap()
                .stdout;
            assert_eq!(
                String::from_utf8_lossy(&printed).trim_end(),
                new,
                "{script}"
            );
            assert!(!script.contains("tulip"), "{script}");
        }
        assert_eq!(sed_script("a tulip", "a tulip tulip", &["tulip"]), None);
    }
}
