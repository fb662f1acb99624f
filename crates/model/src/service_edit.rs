//! Changes one part of the command of a service, or of one of its configs.

use crate::Change;
use crate::ServiceChange;
use crate::UpdateOption;
use crate::remedy::{shell_line, shell_quote};
use crate::service_change::update_command;
use crate::service_value::QUOTED_WORD;
use swarm_catalogue::quote::csv_field;
use swarm_facts::service::{ConfigFile, Service};

/// The change that applies `(old, new)` replacements to the command.
/// Returns `None` unless each old text occurs exactly once.
///
/// A command with a secret is not printed: the option then takes it from the service.
pub fn edit_command(service: &Service, edits: &[(String, String)]) -> Option<ServiceChange> {
    let (option, field, words, change): (_, _, _, fn(String) -> ServiceChange) =
        if service.args.is_empty() {
            (
                "--entrypoint",
                "Command",
                &service.command,
                ServiceChange::Entrypoint,
            )
        } else {
            ("--args", "Args", &service.args, ServiceChange::Arguments)
        };
    let has_no_secret = service
        .hidden
        .withheld
        .places(&shell_line(words))
        .is_empty();
    let line = shell_line(&replace_each_once(words, edits)?);
    let is_redacted = line.contains("***");
    if has_no_secret && !is_redacted {
        return Some(change(line));
    }

    let script = shell_quote(&sed_script(edits)?);
    let template =
        format!("{{{{range .Spec.TaskTemplate.ContainerSpec.{field}}}}}{QUOTED_WORD}{{{{end}}}}");
    let value = format!(
        "$(docker service inspect -f '{template}' {} | sed {script})",
        shell_quote(&service.name)
    );
    Some(change(line).printed_as(format!("{option} \"{value}\"")))
}

fn replace_each_once(words: &[String], edits: &[(String, String)]) -> Option<Vec<String>> {
    let mut words = words.to_vec();
    for (old, new) in edits {
        let occurrences = words.iter().flat_map(|word| word.matches(old)).count();
        if occurrences != 1 {
            return None;
        }
        for word in &mut words {
            *word = word.replace(old, new);
        }
    }
    Some(words)
}

/// Returns `None` if a text has a character that would need escaping.
fn sed_script(edits: &[(String, String)]) -> Option<String> {
    const SPECIAL: [char; 7] = ['*', '|', '&', '\\', '\'', '[', '\n'];

    let mut commands = Vec::new();
    for (old, new) in edits {
        if old.contains(SPECIAL) || new.contains(SPECIAL) {
            return None;
        }
        commands.push(format!("s|{}|{new}|", old.replace('.', "[.]")));
    }
    Some(commands.join(";"))
}

/// A config cannot be changed. These commands pass it through `sed` into a copy, and give the copy to the service.
pub fn edit_config(service: &str, config: &ConfigFile, script: &str) -> [Change; 2] {
    let copy = next_name(&config.name);
    [
        copy_config(config, &copy, script).into(),
        update_command(swap_config(config, &copy), service),
    ]
}

/// Mounts a copy in place of a config.
pub(crate) fn swap_config(config: &ConfigFile, copy: &str) -> [ServiceChange; 2] {
    [
        UpdateOption::ConfigRm.with(&config.name),
        add_config(copy, config),
    ]
}

/// The command that stores a config under another name, changed by a script for `sed`.
pub(crate) fn copy_config(config: &ConfigFile, name: &str, script: &str) -> String {
    let old = shell_quote(&config.name);
    let read = format!("docker config inspect -f '{{{{printf \"%s\" .Spec.Data}}}}' {old}");

    // A script that writes a placeholder such as `{{.Task.Slot}}` makes the copy a template. Otherwise the copy stays what it was.
    // A service does not show whether its config is a template, so the command looks up the old config's template driver.
    // For a config that is no template, that lookup prints an empty string.
    let driver = if script.contains("{{.") {
        "golang".to_owned()
    } else {
        format!(
            "\"$(docker config inspect -f '{{{{with .Spec.Templating}}}}{{{{.Name}}}}{{{{end}}}}' {old})\""
        )
    };
    format!(
        "{} --template-driver {driver}",
        create_config(&read, script, name)
    )
}

/// The command that stores what `read` prints, changed by a script for `sed`.
pub(crate) fn create_config(read: &str, script: &str, name: &str) -> String {
    format!(
        "{read} | sed {} | docker config create {} -",
        shell_quote(script),
        shell_quote(name)
    )
}

/// `site.2` after `site`, and `site.3` after that.
pub(crate) fn next_name(name: &str) -> String {
    if let Some((stem, version)) = name.rsplit_once('.')
        && let Ok(version) = version.parse::<u16>()
    {
        format!("{stem}.{}", u32::from(version) + 1)
    } else {
        format!("{name}.2")
    }
}

/// The value of `--config-add` that mounts a config as this file.
pub(crate) fn add_config(name: &str, file: &ConfigFile) -> ServiceChange {
    UpdateOption::ConfigAdd.with(config_fields(name, file))
}

/// The quoted value of `--config-add`.
pub fn config_add_value(name: &str, file: &ConfigFile) -> String {
    shell_quote(&config_fields(name, file))
}

fn config_fields(name: &str, file: &ConfigFile) -> String {
    format!(
        "source={name},{}{}",
        csv_field("target", &file.path),
        owner_and_mode_fields(file)
    )
}

/// The fields that keep the owner and the mode of a config, each after a comma. Docker's defaults, root and 0444, are left out.
pub fn owner_and_mode_fields(file: &ConfigFile) -> String {
    let mut fields = String::new();
    for (key, id) in [("uid", &file.uid), ("gid", &file.gid)] {
        if !id.is_empty() && id != "0" {
            fields += &format!(",{key}={id}");
        }
    }
    if file.mode != 0o444 {
        fields += &format!(",mode=0{:o}", file.mode);
    }
    fields
}
