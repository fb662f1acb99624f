//! The option of `docker service update` that changes a value which may have a secret in it.
//!
//! Such a value is not printed. The option reads it from the service, and passes it through `sed`.
//! For example, to change the port in `DB=pg://app:secret@db:5433`, it pipes `docker service inspect` through `sed s/5433/5432/`.
//!
//! A secret is either *withheld*, which means known but never printed, or *redacted*, which means replaced by `***` and so unknown.

use crate::{ServiceChange, shell_quote};
use similar::{Algorithm, DiffTag, capture_diff_slices};
use std::ops::Range;
use swarm_facts::service::Service;

const SPEC: &str = ".Spec.TaskTemplate.ContainerSpec";
/// A Go template that prints one word in single quotes. It spells the quote `\x27`.
pub(crate) const QUOTED_WORD: &str =
    r#"{{printf "\x27%s\x27 " (join (split . "\x27") "\x27\"\x27\"\x27")}}"#;
/// Longer values are not compared, because a diff can take quadratic time.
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
    /// The option that sets this value. For a list, `new` is a shell command line. Returns `None` if a secret would have to be shown.
    pub fn option(self, service: &Service, new: &str) -> Option<String> {
        let (flag, mut new) = match self {
            Self::Arguments => ("--args", new.to_owned()),
            Self::Entrypoint => ("--entrypoint", new.to_owned()),
            Self::Variable(name) => ("--env-add", format!("{name}={new}")),
            Self::Label(name) => ("--label-add", format!("{name}={new}")),
            Self::HealthCheck => ("--health-cmd", new.to_owned()),
        };
        // The option would write `***` into the service in place of the real secret.
        if new.contains("***") {
            return None;
        }

        let old = self.current_text(service);
        let withheld: Vec<&str> = service
            .hidden
            .withheld
            .places(&old)
            .into_iter()
            .map(|place| &old[place])
            .collect();
        let keeps_secret = withheld.iter().any(|word| new.contains(word));
        if !keeps_secret {
            return Some(format!("{flag} {}", shell_quote(&new)));
        }

        // sed will run on the real value, whose redacted part is unknown here, so no reliable script can be written.
        if old.contains("***") {
            return None;
        }
        if self.is_list(service) {
            new = quoted_words(&shlex::split(&new)?);
        }
        let script = shell_quote(&sed_script(&old, &new, &withheld)?);
        let template = shell_quote(&self.inspect_template(service));
        let name = shell_quote(&service.name);
        Some(format!(
            "{flag} \"$(docker service inspect -f {template} {name} | sed {script})\""
        ))
    }

    /// The change that sets this value, and that is printed as [`Self::option`].
    pub fn change(self, service: &Service, new: &str) -> Option<ServiceChange> {
        let option = self.option(service, new)?;
        let new = new.to_owned();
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

        // The two differ only if `option` hides a secret that the plain flag would print.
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

    /// The Go template with which `docker service inspect` prints this value.
    fn inspect_template(self, service: &Service) -> String {
        match self {
            Self::Arguments => list_template(&format!("{SPEC}.Args")),
            Self::Entrypoint => list_template(&format!("{SPEC}.Command")),
            Self::Variable(name) => {
                let is_named = format!(r#"eq (index (split . "=") 0) {name:?}"#);
                format!(
                    "{{{{range {SPEC}.Env}}}}{{{{if {is_named}}}}}{{{{.}}}}{{{{end}}}}{{{{end}}}}"
                )
            }
            Self::Label(name) => format!("{{{{{name:?}}}}}={{{{index .Spec.Labels {name:?}}}}}"),
            Self::HealthCheck if self.is_list(service) => {
                list_template(&format!("slice {SPEC}.Healthcheck.Test 1"))
            }
            Self::HealthCheck => format!("{{{{index {SPEC}.Healthcheck.Test 1}}}}"),
        }
    }

    /// The text that [`Self::inspect_template`] prints for the service as it is now.
    fn current_text(self, service: &Service) -> String {
        // The first word of a health test is its kind: `CMD` for a list of words, or `CMD-SHELL` for one line.
        let health_command = service.health_test.get(1..).unwrap_or_default();
        match self {
            Self::Arguments => quoted_words(&service.args),
            Self::Entrypoint => quoted_words(&service.command),
            Self::Variable(name) => format_entry(name, service.env.get(name)),
            Self::Label(name) => format_entry(name, service.labels.get(name)),
            Self::HealthCheck if self.is_list(service) => quoted_words(health_command),
            Self::HealthCheck => health_command.concat(),
        }
    }
}

fn list_template(field: &str) -> String {
    format!("{{{{range {field}}}}}{QUOTED_WORD}{{{{end}}}}")
}

fn format_entry(name: &str, value: Option<&String>) -> String {
    format!("{name}={}", value.map_or("", String::as_str))
}

/// The option that makes docker split the first word of a command at its spaces, without printing the secret in that command.
/// Returns `None` if the command has no secret.
pub fn split_unprinted(service: &Service) -> Option<ServiceChange> {
    let (flag, field, words) = if service.command.is_empty() {
        ("--args", "Args", &service.args)
    } else {
        ("--entrypoint", "Command", &service.command)
    };
    let has_secret = service
        .hidden
        .withheld
        .mask(&words.join(" "))
        .contains("***");
    if !has_secret {
        return None;
    }

    // Print the first word without quotes, and all others with them.
    let word = ["{{if $at}}", QUOTED_WORD, "{{else}}{{.}} {{end}}"].concat();
    let template = format!("{{{{range $at, $_ := {SPEC}.{field}}}}}{word}{{{{end}}}}");
    let option = format!(
        "{flag} \"$(docker service inspect -f '{template}' {})\"",
        shell_quote(&service.name)
    );
    let line = words.join(" ");
    let change = if service.command.is_empty() {
        ServiceChange::Arguments(line)
    } else {
        ServiceChange::Entrypoint(line)
    };
    Some(change.printed_as(option))
}

/// Words as [`QUOTED_WORD`] prints them.
fn quoted_words(words: &[String]) -> String {
    words
        .iter()
        .map(|word| format!("'{}' ", word.replace('\'', r#"'"'"'"#)))
        .collect()
}

/// The sed script that turns `old` into `new`. Returns `None` if it would contain one of the withheld words.
fn sed_script(old: &str, new: &str, withheld: &[&str]) -> Option<String> {
    if old.len() > MAX_BYTES || old.lines().count() != new.lines().count() {
        return None;
    }

    let mut commands = Vec::new();
    for (number, (old_line, new_line)) in (1..).zip(old.lines().zip(new.lines())) {
        // In a value with several lines, each sed command needs its line number.
        let address = if old.contains('\n') {
            number.to_string()
        } else {
            String::new()
        };
        for command in line_substitutions(old_line, new_line, withheld)? {
            commands.push(format!("{address}{command}"));
        }
    }
    Some(commands.join(";"))
}

fn line_substitutions(old: &str, new: &str, withheld: &[&str]) -> Option<Vec<String>> {
    let mut commands = Vec::new();
    let mut line = old.to_owned();
    // Work backwards, so that no change moves the positions of the remaining ones.
    for (range, replacement) in differences(old, new).into_iter().rev() {
        let replaced = &old[range.clone()];
        if withheld
            .iter()
            .any(|word| replacement.contains(word) || replaced.contains(word))
        {
            return None;
        }

        let earlier_matches = line
            .match_indices(replaced)
            .position(|(start, _)| start == range.start)?;
        let pattern = escape_chars(replaced, r"\/.*[^$");
        let text = escape_chars(&replacement, r"\/&");
        // An empty match is an insertion at the start or the end. `s/a/b/2` replaces only the second `a`.
        commands.push(match replaced {
            "" if range.start == 0 => format!("s/^/{text}/"),
            "" => format!("s/$/{text}/"),
            _ if earlier_matches == 0 => format!("s/{pattern}/{text}/"),
            _ => format!("s/{pattern}/{text}/{}", earlier_matches + 1),
        });
        line.replace_range(range, &replacement);
    }
    Some(commands)
}

/// The byte ranges of `old` that change, each with its new text. A range is empty only at the start or the end of the line.
fn differences(old: &str, new: &str) -> Vec<(Range<usize>, String)> {
    let old = tokenize(old);
    let new = tokenize(new);
    let byte_offset = |index: usize| old[..index].iter().map(|token| token.len()).sum::<usize>();

    let mut differences = Vec::new();
    let mut start = 0;
    for operation in capture_diff_slices(Algorithm::Myers, &old, &new) {
        let (tag, removed, added) = operation.as_tag_tuple();
        let end = start + removed.len();
        if tag != DiffTag::Equal {
            // sed needs something to match, so an insertion also replaces the token before it.
            let first = if removed.is_empty() && end < old.len() {
                start.saturating_sub(1)
            } else {
                start
            };
            differences.push((
                byte_offset(first)..byte_offset(end),
                old[first..start].concat() + &new[added].concat(),
            ));
        }
        start = end;
    }
    differences
}

/// Splits a line into names and addresses, and the single characters between them.
fn tokenize(mut line: &str) -> Vec<&str> {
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

fn escape_chars(text: &str, special: &str) -> String {
    let mut escaped = String::new();
    for char in text.chars() {
        if special.contains(char) {
            escaped.push('\\');
        }
        escaped.push(char);
    }
    escaped
}

#[cfg(test)]
mod tests {
    use super::sed_script;

    #[test]
    #[expect(clippy::disallowed_methods, reason = "sed is the judge here")]
    fn sed_makes_the_new_value_without_the_secret_in_its_script() {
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
