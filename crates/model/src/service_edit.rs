//! Changes one part of the command of a service, or of one of its configs.

use crate::remedy::{shell_line, shell_quote};
use crate::service_change::update_command;
use crate::service_value::QUOTED_WORD;
use swarm_catalogue::quote::field;
use swarm_facts::service::{ConfigFile, Service};

/// The option of `docker service update` that replaces parts of the command. `None` unless each occurs once.
///
/// A command with a secret is not printed: the option then takes it from the service.
pub fn edit_command(service: &Service, edits: &[(String, String)]) -> Option<String> {
    let (option, field, words) = if service.args.is_empty() {
        ("--entrypoint", "Command", &service.command)
    } else {
        ("--args", "Args", &service.args)
    };
    let is_public = service
        .hidden
        .withheld
        .places(&shell_line(words))
        .is_empty();
    let mut words = words.clone();
    for (old, new) in edits {
        let is_single = words
            .iter()
            .map(|word| word.matches(old.as_str()).count())
            .sum::<usize>()
            == 1;
        let word = words
            .iter_mut()
            .find(|word| is_single && word.contains(old.as_str()))?;
        *word = word.replace(old.as_str(), new);
    }
    let line = shell_line(&words);
    if is_public && !line.contains("***") {
        return Some(format!("{option} {}", shell_quote(&line)));
    }
    let is_plain = |text: &str| !text.contains(['*', '|', '&', '\\', '\'', '[', '\n']);
    let script = edits
        .iter()
        .map(|(old, new)| format!("s|{}|{new}|", old.replace('.', "[.]")));
    let script = shell_quote(&script.collect::<Vec<_>>().join(";"));
    let read =
        format!("{{{{range .Spec.TaskTemplate.ContainerSpec.{field}}}}}{QUOTED_WORD}{{{{end}}}}");
    let value = format!(
        "$(docker service inspect -f '{read}' {} | sed {script})",
        shell_quote(&service.name)
    );
    edits
        .iter()
        .all(|(old, new)| is_plain(old) && is_plain(new))
        .then(|| format!("{option} \"{value}\""))
}

/// The commands that pass a config through `sed` into a new one, and give that to the service: a config cannot change.
pub fn edit_config(service: &str, config: &ConfigFile, script: &str) -> [String; 2] {
    edit_config_as(&next_name(&config.name), service, config, script, &[])
}

/// The same, with a name for the copy and further flags for the update of the service.
pub(crate) fn edit_config_as(
    name: &str,
    service: &str,
    config: &ConfigFile,
    script: &str,
    flags: &[String],
) -> [String; 2] {
    let old = shell_quote(&config.name);
    let read = format!("docker config inspect -f '{{{{printf \"%s\" .Spec.Data}}}}' {old}");
    let swap = format!("--config-rm {old} --config-add {}", mounted(name, config));
    let options = [&[swap], flags].concat().join(" ");
    // The old config may be a template, which no service shows. An empty driver is none.
    let driver = if script.contains("{{.") {
        "golang".to_owned()
    } else {
        format!(
            "\"$(docker config inspect -f '{{{{with .Spec.Templating}}}}{{{{.Name}}}}{{{{end}}}}' {old})\""
        )
    };
    [
        format!(
            "{} --template-driver {driver}",
            create_config(&read, script, name)
        ),
        update_command(options, service),
    ]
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
    match name
        .rsplit_once('.')
        .and_then(|(stem, version)| Some((stem, version.parse::<u16>().ok()?)))
    {
        Some((stem, version)) => format!("{stem}.{}", u32::from(version) + 1),
        None => format!("{name}.2"),
    }
}

/// The value of `--config-add` that mounts a config as this file.
pub fn mounted(name: &str, file: &ConfigFile) -> String {
    shell_quote(&format!(
        "source={name},{}{}",
        field("target", &file.path),
        rights(file)
    ))
}

/// The fields that keep the owner and the mode of a config, each after a comma.
pub fn rights(file: &ConfigFile) -> String {
    let ids = [("uid", &file.uid), ("gid", &file.gid)]
        .into_iter()
        .filter(|(_, id)| !["", "0"].contains(&id.as_str()));
    let ids: String = ids.map(|(key, id)| format!(",{key}={id}")).collect();
    let mode = if file.mode == 0o444 {
        String::new()
    } else {
        format!(",mode=0{:o}", file.mode)
    };
    ids + &mode
}
