//! The program as a plugin of the docker command: `docker doctor` starts `docker-doctor` with the whole command line, docker's
//! own options first (docker/cli, cli-plugins/manager).

use super::{Cli, ordered};
use clap::CommandFactory as _;
use serde_json::json;
use std::ffi::OsString;
use std::path::Path;

/// The name of the plugin's program, and the command it is in `docker`.
const PROGRAM: &str = "docker-doctor";
const COMMAND: &str = "doctor";
/// With this word docker asks a plugin what it is.
const METADATA: &str = "docker-cli-plugin-metadata";

/// What the program was started for.
#[derive(Debug, PartialEq, Eq)]
pub enum Invocation {
    /// A command line of swarm-doctor.
    Arguments(Vec<OsString>),
    /// Docker asks for this description of the plugin.
    Metadata(String),
}

/// One of docker's own options that chooses the engine, under the name that it has here.
struct EngineOption {
    name: &'static str,
    value: OsString,
}

/// Works out what the program was started for. Fails for an option of docker that cannot be passed on.
pub fn invocation(words: impl IntoIterator<Item = OsString>) -> Result<Invocation, String> {
    let mut words: Vec<OsString> = words.into_iter().collect();
    let program = words.first().and_then(|path| Path::new(path).file_name());
    if program.is_none_or(|name| name != PROGRAM) {
        return Ok(Invocation::Arguments(ordered(words)));
    }
    if words.get(1).is_some_and(|word| word == METADATA) {
        return Ok(Invocation::Metadata(plugin_metadata()));
    }

    // If the plugin is started by hand, the word `doctor` is missing.
    let Some(position) = words.iter().position(|word| word == COMMAND) else {
        return Ok(Invocation::Arguments(ordered(words)));
    };
    let engine_options = parse_docker_options(&words[1..position])?;
    words.drain(1..=position);

    // `ordered` puts the command at index 1. Each option is inserted right behind it, so the last one goes first.
    let mut arguments = ordered(words);
    for option in engine_options.iter().rev() {
        // A command that needs no engine, such as `list`, would reject the option.
        if command_has_option(&arguments[1], option.name) {
            let mut word = OsString::from(format!("--{}=", option.name));
            word.push(&option.value);
            arguments.insert(2, word);
        }
    }
    Ok(Invocation::Arguments(arguments))
}

fn command_has_option(command: &OsString, option: &str) -> bool {
    let cli = Cli::command();
    let Some(command) = cli.find_subcommand(command) else {
        return false;
    };
    command
        .get_arguments()
        .any(|arg| arg.get_long() == Some(option))
}

/// Returns the options that choose the engine. Those for docker's own logging are dropped, and any other is an error.
fn parse_docker_options(words: &[OsString]) -> Result<Vec<EngineOption>, String> {
    let mut engine_options = Vec::new();
    let mut words = words.iter();
    while let Some(word) = words.next() {
        let word = word.to_string_lossy();
        let (name, attached_value) = match word.split_once('=') {
            Some((name, value)) => (name, Some(OsString::from(value))),
            None => (word.as_ref(), None),
        };
        if matches!(name, "-D" | "--debug") {
            continue;
        }

        let value = attached_value.or_else(|| words.next().cloned());
        let own_name = match name {
            "-c" | "--context" => "context",
            "-H" | "--host" => "host",
            "-l" | "--log-level" => continue,
            _ => return Err(explain_unsupported_option(name)),
        };

        let value = value.ok_or_else(|| format!("docker {name} needs a value"))?;
        engine_options.push(EngineOption {
            name: own_name,
            value,
        });
    }
    Ok(engine_options)
}

fn explain_unsupported_option(name: &str) -> String {
    if name == "--config" {
        "docker --config is not passed on; set DOCKER_CONFIG instead".to_owned()
    } else if name.starts_with("--tls") {
        format!(
            "docker {name} is not passed on; set DOCKER_TLS_VERIFY and DOCKER_CERT_PATH, or use a docker context"
        )
    } else {
        format!("docker {name} is not known to {PROGRAM}")
    }
}

fn plugin_metadata() -> String {
    json!({
        "SchemaVersion": "0.1.0",
        "Vendor": "swarm-doctor",
        "Version": env!("CARGO_PKG_VERSION"),
        "ShortDescription": "Diagnose a Docker Swarm",
        "URL": format!("file://{}/README.md", swarm_report::MANUAL),
    })
    .to_string()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn line(words: &str) -> Result<String, String> {
        match invocation(words.split(' ').map(OsString::from))? {
            Invocation::Arguments(words) => Ok(words
                .into_iter()
                .map(|word| word.into_string().unwrap())
                .collect::<Vec<_>>()
                .join(" ")),
            Invocation::Metadata(text) => Ok(text),
        }
    }

    #[test]
    fn the_engine_of_docker_is_taken_over() {
        for (docker, own) in [
            ("/p/docker-doctor doctor", "/p/docker-doctor run"),
            (
                "/p/docker-doctor doctor run dns -v",
                "/p/docker-doctor run dns -v",
            ),
            (
                "/p/docker-doctor --context prod doctor run dns",
                "/p/docker-doctor run --context=prod dns",
            ),
            (
                "/p/docker-doctor -c prod doctor",
                "/p/docker-doctor run --context=prod",
            ),
            (
                "/p/docker-doctor -H tcp://a:1 doctor matrix",
                "/p/docker-doctor matrix --host=tcp://a:1",
            ),
            (
                "/p/docker-doctor --host=tcp://a:1 doctor -q",
                "/p/docker-doctor run --host=tcp://a:1 -q",
            ),
            (
                "/p/docker-doctor -D -l debug --context x doctor list",
                "/p/docker-doctor list",
            ),
            ("/p/docker-doctor doctor --help", "/p/docker-doctor --help"),
            ("/p/docker-doctor run dns", "/p/docker-doctor run dns"),
            (
                "/p/swarm-doctor --context prod run",
                "/p/swarm-doctor run --context prod",
            ),
        ] {
            assert_eq!(line(docker), Ok(own.to_owned()), "{docker}");
        }
    }

    #[test]
    fn an_option_that_cannot_be_taken_over_is_an_error() {
        for wrong in [
            "--config /x",
            "--tlsverify",
            "--tlscacert=/x",
            "--what",
            "-H",
        ] {
            assert!(
                line(&format!("/p/docker-doctor {wrong} doctor run")).is_err(),
                "{wrong}"
            );
        }
    }

    #[test]
    fn docker_is_answered_what_the_plugin_is() {
        let text = line("/p/docker-doctor docker-cli-plugin-metadata").unwrap();
        let metadata: serde_json::Value = serde_json::from_str(&text).unwrap();
        assert_eq!(metadata["SchemaVersion"], "0.1.0");
        assert!(
            metadata["Vendor"]
                .as_str()
                .is_some_and(|vendor| !vendor.is_empty())
        );
        assert!(
            line("/p/swarm-doctor docker-cli-plugin-metadata")
                .unwrap()
                .contains("docker-cli-plugin-metadata")
        );
    }
}
