//! The changes that `--fix` can make once the user has agreed to a step.

use crate::service_change::update_command;
use crate::{Command, FirewallChange, Properties, ServiceChange, shell_quote};
use serde::{Deserialize, Serialize};
use std::net::IpAddr;
use swarm_catalogue::swarm_change::SwarmChange;

/// An ordinary repair. It is data, so that the node which finds a problem can hand it to the node which can repair it.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(tag = "kind", rename_all = "kebab-case")]
pub enum Repair {
    Update {
        service: String,
        changes: Vec<ServiceChange>,
    },
    RollBack {
        service: String,
    },
    /// The user is asked for the value.
    SetVariable {
        service: String,
        name: String,
    },
    /// The user is asked for the image.
    SetImage {
        service: String,
    },
    /// The user is asked for the node, with `node` as the suggestion.
    LabelNode {
        node: String,
        label: String,
        value: String,
    },
    CreateFolder {
        path: String,
    },
    StartContainer {
        name: String,
    },
    /// Edits a file on the node that a container mounts.
    EditFile {
        path: String,
        edit: LineEdit,
    },
    /// Gives a service an edited copy of one of its configs.
    ReplaceConfig {
        service: String,
        config: String,
        copy: String,
        edit: LineEdit,
    },
    /// Sets values in a properties file on the node that a container mounts.
    SetProperties {
        path: String,
        properties: Properties,
    },
    /// Gives a service a copy of its config of properties with other values, after some other changes.
    SetConfigProperties {
        service: String,
        config: String,
        copy: String,
        properties: Properties,
        changes: Vec<ServiceChange>,
    },
    /// Lets ufw forward new connections to a port of a container.
    AllowPort {
        protocol: String,
        port: u16,
    },
    /// Accepts new connections to a port of a container, in front of the rule that drops them.
    AcceptPort {
        protocol: String,
        port: u16,
        /// Set if the rule opens only this one of the published ports that lead to `port`.
        #[serde(default, skip_serializing_if = "Option::is_none")]
        only_published: Option<u16>,
        chain: RuleChain,
        /// The new rule, as arguments of the command.
        rule: Vec<String>,
    },
    /// Attaches a plain container to a network.
    ConnectContainer {
        name: String,
        network: String,
    },
    /// Gives an interface a second address.
    AddAddress {
        device: String,
        addr: IpAddr,
        prefix: u8,
    },
    RestartEngine,
}

/// Where a firewall rule is inserted.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum RuleChain {
    /// At the start of a chain for IPv4. `needs_legacy` is for a host that has rules in both backends.
    Iptables {
        needs_legacy: bool,
        table: String,
        chain: String,
    },
    /// In front of the rule with this handle, or else at the start.
    Nft {
        /// The family, the table and the name of the chain.
        chain: [String; 3],
        before: Option<u64>,
    },
}

impl RuleChain {
    pub fn insert(&self, rule: Vec<String>) -> FirewallChange {
        match self.clone() {
            Self::Iptables {
                needs_legacy,
                table,
                chain,
            } => {
                let program = if needs_legacy {
                    "iptables-legacy"
                } else {
                    "iptables"
                };
                FirewallChange::IptablesInsert {
                    program,
                    table,
                    chain,
                    rule,
                }
            }
            Self::Nft { chain, before } => FirewallChange::NftInsert {
                chain,
                before,
                rule,
            },
        }
    }
}

impl Repair {
    /// The command that makes the repair. Returns `None` if that depends on more than the repair holds, such as how a file is mounted.
    #[doc(hidden)]
    pub fn command(&self) -> Option<Command> {
        Some(match self {
            Self::Update { service, changes } => update_command(changes.clone(), service),
            Self::RollBack { service } => SwarmChange::RollBack(service.clone()).into(),
            Self::SetVariable { service, name } => {
                update_command([ServiceChange::variable(name, "VALUE")], service)
            }
            Self::SetImage { service } => {
                update_command([ServiceChange::Image("IMAGE".into())], service)
            }
            Self::LabelNode { node, label, value } => Command::from(SwarmChange::UpdateNode {
                node: node.clone(),
                options: vec![("--label-add".into(), format!("{label}={value}"))],
            }),
            Self::StartContainer { name } => format!("docker start {}", shell_quote(name)).into(),
            Self::ConnectContainer { name, network } => {
                let (name, network) = (shell_quote(name), shell_quote(network));
                format!("docker network connect {network} {name}").into()
            }
            Self::SetProperties { path, properties } => properties.command(path).into(),
            Self::AllowPort { protocol, port } => {
                format!("ufw route allow proto {protocol} from any to any port {port}").into()
            }
            Self::AcceptPort { chain, rule, .. } => chain.insert(rule.clone()).command().into(),
            Self::CreateFolder { .. }
            | Self::EditFile { .. }
            | Self::ReplaceConfig { .. }
            | Self::SetConfigProperties { .. }
            | Self::AddAddress { .. }
            | Self::RestartEngine => return None,
        })
    }

    /// The service whose specification it changes.
    pub fn service(&self) -> Option<&str> {
        match self {
            Self::Update { service, .. }
            | Self::RollBack { service }
            | Self::SetVariable { service, .. }
            | Self::SetImage { service }
            | Self::SetConfigProperties { service, .. }
            | Self::ReplaceConfig { service, .. } => Some(service),
            _ => None,
        }
    }
}

/// The replacement of one word in one line of a file.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct LineEdit {
    /// The line number, starting at 1.
    pub line: u32,
    pub old: String,
    pub new: String,
}

impl LineEdit {
    /// A script such as `7s|\bold\.host\b|new|`, which replaces the whole word `old.host` in line 7.
    pub(crate) fn sed_script(&self) -> String {
        format!(
            "{}s|\\b{}\\b|{}|",
            self.line,
            self.old.replace('.', "\\."),
            self.new
        )
    }

    /// Does the same as the sed script. Returns `None` if the line no longer has the word.
    pub fn apply(&self, text: &str) -> Option<String> {
        let mut lines: Vec<String> = text.split_inclusive('\n').map(str::to_owned).collect();
        let line = lines.get_mut(self.line.checked_sub(1)? as usize)?;

        let start = find_whole_word(line, &self.old)?;
        line.replace_range(start..start + self.old.len(), &self.new);
        Some(lines.concat())
    }
}

fn find_whole_word(line: &str, word: &str) -> Option<usize> {
    let is_word_char = |char: char| char.is_alphanumeric() || char == '_';
    line.match_indices(word)
        .map(|(start, _)| start)
        .find(|&start| {
            let end = start + word.len();
            !line[..start].ends_with(is_word_char) && !line[end..].starts_with(is_word_char)
        })
}
