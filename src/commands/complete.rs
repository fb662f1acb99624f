//! `completions`: prints the completion script for a shell.
//!
//! The script lists the contexts and receipts that exist now. They stay current if the shell generates it at each start.

use super::print;
use crate::cli::Cli;
use clap::CommandFactory as _;
use clap::builder::PossibleValuesParser;
use clap_complete::Shell;
use serde_json::Value;
use std::collections::BTreeSet;
use std::path::{Path, PathBuf};
use swarm_terminal::error::ExpectedError;
use swarm_terminal::exit::ExitCode;

/// Where receipts are, unless `--state-dir` names another place.
const RECEIPTS: &str = "/var/lib/swarm-doctor/receipts";

pub(super) fn print_script(shell: Shell) -> Result<ExitCode, ExpectedError> {
    let mut generated = Vec::new();
    clap_complete::generate(
        shell,
        &mut cli_with_known_values(),
        "swarm-doctor",
        &mut generated,
    );

    // For a program with a hyphen in its name, clap's bash script sets one name for a subcommand and tests another.
    let script =
        String::from_utf8_lossy(&generated).replace("swarm__subcmd__doctor", "swarm__doctor");
    let script = with_completion_of_why(shell, script);
    print(|out| out.write_all(script.as_bytes()))
}

fn cli_with_known_values() -> clap::Command {
    let ids: Vec<&str> = swarm_checks::built_in()
        .map(|check| check.meta.id.as_ref())
        .collect();
    let categories: BTreeSet<&str> = ids.iter().filter_map(|id| id.split('/').next()).collect();
    let selections = categories.into_iter().chain(ids.iter().copied()).collect();
    let receipts = leak_plain_names(list_folder(Path::new(RECEIPTS)));
    let contexts = leak_plain_names(docker_contexts());

    let mut cli = Cli::command();
    cli = with_possible_values(cli, "run", "checks", selections);
    cli = with_possible_values(cli, "explain", "check", ids.clone());
    cli = with_possible_values(cli, "fix", "check", ids);
    cli = with_possible_values(cli, "undo", "receipt", receipts);

    for command in cli.clone().get_subcommands() {
        if command.get_arguments().any(|arg| arg.get_id() == "context") {
            cli = with_possible_values(cli, command.get_name(), "context", contexts.clone());
        }
    }
    cli
}

/// A shell command that lists the names which `why` accepts. It runs each time that the user completes one. A hostname may be
/// any text, so `grep` lets only plain words through.
const NAMES: &str = "{ docker service ls --format '{{.Name}}'; docker stack ls --format '{{.Name}}'; \
                     docker node ls --format '{{.Hostname}}'; docker ps --format '{{.Names}}'; } 2> /dev/null \
                     | grep -E '^[[:alnum:]][[:alnum:]._-]*$'";

/// The script with the completion of services, stacks, nodes and containers after `why`.
fn with_completion_of_why(shell: Shell, script: String) -> String {
    match shell {
        Shell::Bash => {
            // bash passes the word that is being completed as `$2`, and the word before it as `$3`.
            let names = format!(
                r#"_swarm__doctor_names() {{
    _swarm__doctor "$@"
    if [[ $3 == why && $2 != -* ]]; then mapfile -t COMPREPLY < <(compgen -W "$({NAMES})" -- "$2"); fi
}}
"#
            );
            script.replace("-F _swarm__doctor ", "-F _swarm__doctor_names ") + &names
        }
        Shell::Zsh => {
            let names = format!("\n_swarm_doctor_names() {{ compadd -- $({NAMES}) }}\n");
            // "PORT or URL" ends the help text of the argument of `why`. The function goes below the first line, because
            // `#compdef` has to stay at the top.
            script
                .replace("PORT or URL:_default", "PORT or URL:_swarm_doctor_names")
                .replacen('\n', &names, 1)
        }
        Shell::Fish => format!(
            "{script}function __swarm_doctor_names; sh -c {}; end\n\
             complete -c swarm-doctor -n '__fish_seen_subcommand_from why' -f -a '(__swarm_doctor_names)'\n",
            swarm_model::shell_quote(NAMES)
        ),
        _ => script,
    }
}

/// Sets the values that one argument of one command is completed with.
fn with_possible_values(
    cli: clap::Command,
    command: &str,
    argument: &str,
    values: Vec<&'static str>,
) -> clap::Command {
    if values.is_empty() {
        return cli;
    }
    let parser = PossibleValuesParser::new(values);
    cli.mut_subcommand(command, |command| {
        command.mut_arg(argument, |arg| arg.value_parser(parser))
    })
}

/// clap takes only static names. Leaking them is harmless, because the process ends once it has printed the script.
fn leak_plain_names(names: Vec<String>) -> Vec<&'static str> {
    names
        .into_iter()
        .filter(|name| is_plain_word(name))
        .map(|name| &*name.leak())
        .collect()
}

/// Whether a name has only characters that no shell interprets, so that it is safe in the script.
fn is_plain_word(name: &str) -> bool {
    !name.is_empty()
        && name
            .chars()
            .all(|letter| letter.is_ascii_alphanumeric() || "._-".contains(letter))
}

fn list_folder(folder: &Path) -> Vec<String> {
    let entries = std::fs::read_dir(folder).into_iter().flatten().flatten();
    let mut names: Vec<String> = entries
        .filter_map(|entry| entry.file_name().into_string().ok())
        .collect();
    names.sort();
    names
}

fn docker_contexts() -> Vec<String> {
    let Some(config) = docker_config_folder() else {
        return Vec::new();
    };
    let folder = config.join("contexts/meta");

    let mut contexts = vec!["default".to_owned()];
    for entry in list_folder(&folder) {
        contexts.extend(read_context_name(&folder.join(entry)));
    }
    contexts.sort();
    contexts
}

fn docker_config_folder() -> Option<PathBuf> {
    match std::env::var_os("DOCKER_CONFIG") {
        Some(folder) => Some(folder.into()),
        None => Some(PathBuf::from(std::env::var_os("HOME")?).join(".docker")),
    }
}

fn read_context_name(folder: &Path) -> Option<String> {
    let content = std::fs::read(folder.join("meta.json")).ok()?;
    let metadata: Value = serde_json::from_slice(&content).ok()?;
    metadata["Name"].as_str().map(str::to_owned)
}
