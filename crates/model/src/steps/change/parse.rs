//! Rows, tables and users' rules write their commands in Docker's own syntax, and this is the one place that reads it.

use super::Change;
use crate::ServiceChange;
use crate::steps::Command;

/// The options that take no value.
const SWITCHES: [&str; 13] = [
    "--detach",
    "--force",
    "--force-new-cluster",
    "--init",
    "--no-healthcheck",
    "--no-resolve-image",
    "--quiet",
    "--read-only",
    "--tty",
    "--with-registry-auth",
    "-d",
    "-f",
    "-q",
];

/// Shell words after which a new command can start.
const COMMAND_SEPARATORS: [&str; 8] = [";", "&&", "||", "|", "do", "then", "until", "sudo"];

impl From<Command> for Change {
    fn from(command: Command) -> Self {
        match command {
            Command::Engine { action } => action.into(),
            Command::Rollback { .. } => Self::NONE.then(changes_in(&command.line())),
            Command::Shell(ref line) => Self::Written {
                makes: changes_in(line),
                command,
            },
            Command::Log { .. } | Command::Install { .. } | Command::Examine { .. } => {
                Self::Written {
                    command,
                    makes: Vec::new(),
                }
            }
        }
    }
}

/// The changes of the swarm that a line for a shell makes, in their order.
fn changes_in(line: &str) -> Vec<Change> {
    // shlex splits only at spaces, so the `;` in `a; b` needs one before it to become a word.
    let words = shlex::split(&line.replace("; ", " ; ")).unwrap_or_default();
    let words: Vec<&str> = words.iter().map(String::as_str).collect();

    let mut changes = Vec::new();
    for command in words.split(|word| COMMAND_SEPARATORS.contains(word)) {
        if let ["docker", noun, verb, arguments @ ..] = command {
            changes.extend(parse(noun, verb, arguments));
        }
    }
    changes
}

fn parse(noun: &str, verb: &str, arguments: &[&str]) -> Vec<Change> {
    let (options, names) = split_options(arguments);
    let last = names.last().cloned();
    let each = |change: fn(String) -> Change| names.iter().cloned().map(change).collect();
    match (noun, verb) {
        ("service", "update") => {
            let options = options.iter();
            let changes = options.map(|(option, value)| ServiceChange::parse(option, value));
            Vec::from_iter(last.map(|service| Change::UpdateService {
                service,
                changes: changes.collect(),
            }))
        }
        ("service", "scale") => names.iter().filter_map(|it| parse_scale(it)).collect(),
        ("service", "rollback") => each(|service| Change::RollBack { service }),
        ("service", "rm") => each(|service| Change::RemoveService { service }),
        ("node", "update") => {
            let of_option = |option| parse_node_option(last.clone()?, option);
            options.into_iter().filter_map(of_option).collect()
        }
        ("node", "demote") => each(|name| Change::Demote { name, id: None }),
        ("node", "promote") => each(|node| Change::Promote { node }),
        ("node", "rm") => each(|id| Change::RemoveNode {
            id,
            manager: false,
            waits: false,
        }),
        ("swarm", "leave") => vec![Change::Leave {
            force: !options.is_empty(),
        }],
        ("swarm", "join") => vec![Change::Join {
            advertise: None,
            manager: false,
            through: None,
        }],
        ("swarm", "init") if arguments.contains(&"--force-new-cluster") => {
            vec![Change::ForceNewCluster {
                lost: Vec::new(),
                flags: String::new(),
            }]
        }
        ("swarm", "init") => {
            let mut options = options.into_iter();
            let advertise = options.find(|(option, _)| option == "--advertise-addr");
            vec![Change::Init {
                advertise: advertise.unwrap_or_default().1,
            }]
        }
        _ => Vec::new(),
    }
}

/// Parses `SERVICE=REPLICAS`.
fn parse_scale(argument: &str) -> Option<Change> {
    let (service, replicas) = argument.split_once('=')?;
    Some(Change::UpdateService {
        service: service.into(),
        changes: vec![ServiceChange::parse("--replicas", replicas)],
    })
}

fn parse_node_option(node: String, (option, value): (String, String)) -> Option<Change> {
    match option.as_str() {
        "--availability" => Some(Change::SetAvailability {
            name: node.clone(),
            id: node,
            to: value,
        }),
        "--label-rm" => Some(Change::UnlabelNode { node, label: value }),
        "--label-add" => {
            let (label, value) = value.split_once('=').unwrap_or((&value, ""));
            Some(Change::LabelNode {
                node,
                label: label.into(),
                value: value.into(),
            })
        }
        _ => None,
    }
}

/// Returns the options with their values, and the other arguments.
fn split_options(arguments: &[&str]) -> (Vec<(String, String)>, Vec<String>) {
    let mut options = Vec::new();
    let mut names = Vec::new();
    let mut words = arguments.iter().copied();

    while let Some(word) = words.next() {
        if !word.starts_with('-') {
            names.push(word.to_owned());
            continue;
        }
        let (option, value) = match word.split_once('=') {
            Some(pair) => pair,
            None if SWITCHES.contains(&word) => (word, ""),
            None => (word, words.next().unwrap_or_default()),
        };
        options.push((option.to_owned(), value.to_owned()));
    }
    (options, names)
}
