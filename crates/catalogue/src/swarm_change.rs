//! The commands of Docker that change a service, a node or the membership, as typed values.
//!
//! Code builds these values. Rows, tables and users' rules write them in Docker's own syntax, and this is the one place that reads it.

use crate::{ServiceChange, shell_quote};

/// What one docker command asks of the swarm.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum SwarmChange {
    /// `docker service update` or `scale`.
    UpdateService {
        service: String,
        changes: Vec<ServiceChange>,
    },
    /// `docker service rollback`.
    RollBack(String),
    /// `docker service rm`.
    RemoveService(String),
    /// `docker node update`, with each option and its value.
    UpdateNode {
        node: String,
        options: Vec<(String, String)>,
    },
    /// `docker node demote`.
    Demote(String),
    /// `docker node promote`.
    Promote(String),
    /// `docker node rm`.
    RemoveNode(String),
    /// `docker swarm leave`.
    Leave,
    /// `docker swarm join`.
    Join,
    /// `docker swarm init`.
    Init { is_forced: bool },
}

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

impl SwarmChange {
    /// The command that makes the change.
    #[doc(hidden)]
    pub fn line(&self) -> String {
        let (words, name) = match self {
            Self::UpdateService { service, changes } => {
                if let [ServiceChange::Replicas(count)] = changes[..] {
                    return format!("docker service scale {}={count}", shell_quote(service));
                }
                let flags = Vec::from_iter(changes.iter().map(ServiceChange::flag));
                (format!("service update {}", flags.join(" ")), service)
            }
            Self::UpdateNode { node, options } => {
                let options = options.iter();
                let flags =
                    options.map(|(option, value)| format!(" {option} {}", shell_quote(value)));
                (format!("node update{}", String::from_iter(flags)), node)
            }
            Self::RollBack(service) => ("service rollback".to_owned(), service),
            Self::RemoveService(service) => ("service rm".to_owned(), service),
            Self::Demote(node) => ("node demote".to_owned(), node),
            Self::Promote(node) => ("node promote".to_owned(), node),
            Self::RemoveNode(node) => ("node rm".to_owned(), node),
            Self::Leave => return "docker swarm leave".to_owned(),
            Self::Join => return "docker swarm join".to_owned(),
            Self::Init { is_forced: false } => return "docker swarm init".to_owned(),
            Self::Init { is_forced: true } => {
                return "docker swarm init --force-new-cluster".to_owned();
            }
        };
        format!("docker {words} {}", shell_quote(name))
    }

    /// The changes that a line for a shell makes, in their order.
    pub fn in_line(line: &str) -> Vec<Self> {
        // shlex splits only at spaces, so the `;` in `a; b` needs one before it to become a word.
        let words = shlex::split(&line.replace("; ", " ; ")).unwrap_or_default();
        let words: Vec<&str> = words.iter().map(String::as_str).collect();

        let mut changes = Vec::new();
        for command in words.split(|word| COMMAND_SEPARATORS.contains(word)) {
            if let ["docker", noun, verb, arguments @ ..] = command {
                changes.extend(Self::parse(noun, verb, arguments));
            }
        }
        changes
    }

    fn parse(noun: &str, verb: &str, arguments: &[&str]) -> Vec<Self> {
        let (options, mut names) = split_options(arguments);
        match (noun, verb) {
            ("service", "update") => {
                let options = options.iter();
                let changes = options.map(|(option, value)| ServiceChange::parse(option, value));
                Vec::from_iter(names.pop().map(|service| Self::UpdateService {
                    service,
                    changes: changes.collect(),
                }))
            }
            ("service", "scale") => names
                .iter()
                .filter_map(|argument| Self::parse_scale(argument))
                .collect(),
            ("service", "rollback") => names.into_iter().map(Self::RollBack).collect(),
            ("service", "rm") => names.into_iter().map(Self::RemoveService).collect(),
            ("node", "update") => {
                Vec::from_iter(names.pop().map(|node| Self::UpdateNode { node, options }))
            }
            ("node", "demote") => names.into_iter().map(Self::Demote).collect(),
            ("node", "promote") => names.into_iter().map(Self::Promote).collect(),
            ("node", "rm") => names.into_iter().map(Self::RemoveNode).collect(),
            ("swarm", "leave") => vec![Self::Leave],
            ("swarm", "join") => vec![Self::Join],
            ("swarm", "init") => vec![Self::Init {
                is_forced: arguments.contains(&"--force-new-cluster"),
            }],
            _ => Vec::new(),
        }
    }

    /// Parses `SERVICE=REPLICAS`.
    fn parse_scale(argument: &str) -> Option<Self> {
        let (service, replicas) = argument.split_once('=')?;
        Some(Self::UpdateService {
            service: service.into(),
            changes: vec![ServiceChange::parse("--replicas", replicas)],
        })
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
