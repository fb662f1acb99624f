//! A stack before its deployment: the content of its file, with the line of each value.

use crate::cluster::service::{Resources, name_and_tag};
use crate::node::engine::ParseError;
use crate::system::host::Protocol;
use crate::{Fact, Source, Sourced, Text};
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use std::fmt;

/// The artifact that holds the [`Surroundings`].
pub const SURROUNDINGS: &str = "stack/surroundings.json";
/// The artifact that holds the [plan](super::plan::Plan).
pub const PLAN: &str = "stack/plan.json";
/// The folder of the artifacts that hold the files that a stack mounts.
pub const MOUNTED_FILES: &str = "stack/files/";
/// The most bytes that are read of a mounted file.
pub const MAX_FILE_BYTES: u64 = 256 << 10;
/// The folder of the artifacts that hold the second and later files of a stack.
pub const OVERRIDES: &str = "stack/overrides/";
/// The origin of a file that was piped in.
pub const STANDARD_INPUT: &str = "standard input";

/// How reports call a file that the user has named.
pub fn name_of(path: &std::path::Path) -> String {
    match path.to_string_lossy() {
        dash if dash == "-" => STANDARD_INPUT.to_owned(),
        name => name.into_owned(),
    }
}

/// The files that are read in a mounted folder. Others there may hold keys.
pub const IN_FOLDERS: [&str; 6] = [
    "nifi.properties",
    "prometheus.yml",
    "prometheus.yaml",
    "haproxy.cfg",
    "nginx.conf",
    "default.conf",
];

/// The stack, and what was collected for it.
#[derive(Clone, Debug, PartialEq)]
pub struct Stack {
    /// The name of the stack, if it was given.
    pub name: Option<String>,
    /// Its files, one after the other. Each line number of a stack counts in this text; [`Self::locate`] finds the file.
    pub text: Text,
    /// Its files in the order of the command line, each with the number of lines before it.
    pub parts: Vec<Sourced<u32>>,
    /// The content of the file, or why it cannot be parsed.
    pub parsed: Result<Compose, ParseError>,
    pub surroundings: Fact<Surroundings>,
    /// The configuration files on this node that it mounts, if they could be read.
    pub files: Vec<Sourced<MountedFile>>,
    /// What its deployment changes, if a manager has listed its services.
    pub plan: Option<super::plan::Plan>,
}

impl Stack {
    /// The name that was given, or else that of the deployed stack which the file is for.
    pub fn deployed_name(&self) -> Option<&str> {
        self.name
            .as_deref()
            .or_else(|| self.plan.as_ref()?.stack.as_deref())
    }

    /// The file that has a line of [`Self::text`], and the number of the line in that file.
    pub fn locate(&self, line: u32) -> Option<(&Source, u32)> {
        // The value of a part is the number of lines before its file.
        let part = self
            .parts
            .iter()
            .rfind(|part| part.value < line)
            .or(self.parts.first())?;
        Some((&part.source, line.saturating_sub(part.value)))
    }

    /// Resolves a path from the stack file against the file's directory.
    pub fn path(&self, source: &str) -> String {
        let directory = match &self.surroundings {
            Fact::Seen(seen) => seen.directory.as_str(),
            Fact::Unseen(_) => "",
        };
        resolve_path(directory, source)
    }
}

/// A path, resolved in a directory if it is relative. `~` stays: only the shell that deploys knows it.
pub fn resolve_path(directory: &str, source: &str) -> String {
    if source.starts_with(['/', '~']) {
        return source.to_owned();
    }
    let mut parts: Vec<&str> = directory
        .split('/')
        .filter(|part| !part.is_empty())
        .collect();
    for part in source.split('/') {
        match part {
            "" | "." => {}
            ".." => {
                parts.pop();
            }
            part => parts.push(part),
        }
    }
    format!("/{}", parts.join("/"))
}

/// Whether docker accepts the text as an image: `[REGISTRY/]path[:TAG][@DIGEST]`, with the path in lower case.
pub fn is_image_reference(text: &str) -> bool {
    // A redacted value cannot be judged.
    if text.contains("***") {
        return true;
    }

    let (name, tag) = name_and_tag(text);
    let digest = text.split_once('@').map(|(_, digest)| digest);
    let repository = match name.split_once('/') {
        Some((first, rest)) if is_registry(first) => rest,
        _ => name,
    };

    repository.split('/').all(is_path_component)
        && tag.is_none_or(is_tag)
        && digest.is_none_or(is_digest)
}

/// Whether the text has the form `ALGORITHM:HASH`, as in `sha256:4f5a`.
fn is_digest(text: &str) -> bool {
    text.contains(':') && !text.ends_with(':')
}

/// Whether docker takes the first component of a name for a host. A path cannot have capitals, so a component with one is a host.
fn is_registry(component: &str) -> bool {
    component.contains(['.', ':'])
        || component == "localhost"
        || component.to_lowercase() != component
}

fn is_path_component(component: &str) -> bool {
    let is_alphanumeric = |char: char| char.is_ascii_lowercase() || char.is_ascii_digit();
    component.starts_with(is_alphanumeric)
        && component.ends_with(is_alphanumeric)
        && component
            .chars()
            .all(|char| is_alphanumeric(char) || "._-".contains(char))
}

fn is_tag(tag: &str) -> bool {
    const MAX_LENGTH: usize = 128;

    let is_word = |char: char| char.is_ascii_alphanumeric() || char == '_';
    tag.starts_with(is_word)
        && tag.len() <= MAX_LENGTH
        && tag.chars().all(|char| is_word(char) || ".-".contains(char))
}

/// A configuration file that is mounted into a service.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct MountedFile {
    /// Its path on this node.
    pub path: String,
    pub text: Text,
}

/// The state of this node and swarm that matters to a stack, beyond what every run collects.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Surroundings {
    /// The name of the stack, if it was given.
    pub name: Option<String>,
    /// The directory of relative paths.
    pub directory: String,
    /// The variables that the file names, with their values in this shell.
    pub variables: BTreeMap<String, Option<String>>,
    /// The mounted paths, and whether they exist on this node.
    pub paths: BTreeMap<String, bool>,
    /// The names of the swarm's secrets; none if they could not be listed.
    pub secrets: Option<Vec<String>>,
    /// The names of the swarm's configs; none if they could not be listed.
    pub configs: Option<Vec<String>>,
    /// The configs of the stack that exist in the swarm with other content.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub changed_configs: Vec<String>,
    /// The sizes of the files of secrets and configs, and of other files that were too large to be read, in bytes.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub sizes: BTreeMap<String, u64>,
    /// How many mounted files were not read, because there are more than [`MAX_FILES`].
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub unread_files: Option<usize>,
    /// Whether this host resolves the NFS and CIFS servers of the volumes; absent if it was not tried.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub servers: BTreeMap<String, bool>,
    /// The servers whose lookup took longer than [`LOOKUP_TIMEOUT`], and those past [`MAX_SERVERS`].
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub unknown_servers: Vec<String>,
    /// The variables that this shell lacks and a `.env` file beside the stack has; docker does not read that file.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub in_dotenv: Vec<String>,
    /// Why a shell cannot load that file.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub dotenv_flaw: Option<crate::compose::dotenv::DotenvFlaw>,
    /// The paths that the deployed image of a service declares as `VOLUME`, if the manager has that image.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub image_volumes: Vec<(String, Vec<String>)>,
    /// The addresses of the host names that the plan removes, and of some that it keeps.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub sites: Vec<(String, Vec<std::net::IpAddr>)>,
    /// Whether the files are checked alone, away from the host that deploys them.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub offline: bool,
}

/// The most mounted files of a stack that are read.
pub const MAX_FILES: usize = 1_000;
/// The most servers of volumes whose names are resolved.
pub const MAX_SERVERS: usize = 32;
/// The time to resolve a name that a stack has.
pub const LOOKUP_TIMEOUT: std::time::Duration = std::time::Duration::from_secs(2);

/// The variable that stands in a redacted file for a password hash with single dollars, which docker reads as variables.
pub const SINGLE_DOLLAR_HASH: &str = "SINGLE_DOLLAR_HASH";
/// Likewise for the part of another secret that follows a `$` and names no variable of the shell.
pub const SINGLE_DOLLAR_SECRET: &str = "SINGLE_DOLLAR_SECRET";

/// A value and the line it stands on.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct WithLine<T> {
    /// The line, from 1.
    pub line: u32,
    pub value: T,
}

impl<T> WithLine<T> {
    pub(crate) fn new(line: u32, value: T) -> Self {
        Self { line, value }
    }
}

/// What docker refuses in a compose file.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Refused {
    /// The line, from 1.
    pub line: u32,
    /// The keys that lead to it, such as `services`, `web`, `deploy`; none for the file as a whole.
    pub path: Vec<String>,
    /// The reason, with the place.
    pub what: String,
    /// Whether the deploy succeeds all the same, and only the service cannot work.
    pub is_deployed: bool,
}

impl Refused {
    pub(crate) fn new(line: u32, path: &[&str], message: impl Into<String>) -> Self {
        Self {
            line,
            path: path.iter().map(|key| (*key).to_owned()).collect(),
            what: message.into(),
            is_deployed: false,
        }
    }

    /// A fault whose message is the dotted path, followed by `problem`.
    pub(crate) fn at_path(line: u32, path: &[impl AsRef<str>], problem: &str) -> Self {
        let path: Vec<&str> = path.iter().map(AsRef::as_ref).collect();
        let place = if path.is_empty() {
            "the file".to_owned()
        } else {
            path.join(".")
        };
        Self::new(line, &path, format!("{place} {problem}"))
    }

    /// Whether it is at or below these keys.
    pub fn is_below(&self, keys: &[&str]) -> bool {
        self.path.len() >= keys.len() && self.path.iter().zip(keys).all(|(own, key)| own == key)
    }
}

/// An option of a service that swarm ignores.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Ignored {
    /// A key of the service.
    Key(String),
    /// A `network_mode` with the interfaces of another container or service.
    SharedNetworkMode,
    /// An entry of `extra_hosts` without an address.
    BareHost(String),
    /// An `ipv4_address` or `ipv6_address`.
    FixedAddress(String),
    /// The address before a published port.
    HostAddress {
        address: String,
        /// The port or range.
        port: String,
    },
    /// An SELinux label among the options of a volume (`z`, `Z`).
    Label,
    /// An option that docker passes over before a major version.
    Before {
        /// The version that uses it.
        version: u32,
        /// The key, with its value if only that is ignored.
        option: String,
    },
}

impl fmt::Display for Ignored {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Key(key) => f.write_str(key),
            Self::SharedNetworkMode => f.write_str("the shared network_mode"),
            Self::BareHost(entry) => {
                write!(f, "the extra_hosts entry {entry}, which has no address,")
            }
            Self::FixedAddress(address) => write!(f, "the address {address}"),
            Self::HostAddress { address, port } => {
                write!(f, "the host address {address} of port {port}")
            }
            Self::Label => f.write_str("SELinux labels (:z, :Z)"),
            Self::Before { option, .. } => f.write_str(option),
        }
    }
}

/// The content of a compose file.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct Compose {
    pub version: Option<WithLine<String>>,
    /// Whether `version` is a number.
    pub version_is_number: bool,
    /// Its services, in their order.
    pub services: Vec<StackService>,
    /// Its networks, volumes, secrets and configs.
    pub resources: Vec<StackResource>,
    /// What docker refuses in it, whatever its version.
    pub faults: Vec<Refused>,
    /// The keys that need a file format above 3.0, as pairs of the minor version and the key.
    pub since: Vec<WithLine<(u32, String)>>,
    /// The faults that only newer versions of docker refuse, as pairs of the first such major version and the message.
    pub refused_from: Vec<WithLine<(u32, String)>>,
    /// The faults that only older versions of docker refuse, as pairs of the first major version that accepts them and the message.
    pub refused_before: Vec<WithLine<(u32, String)>>,
    /// The keys that stand twice in one mapping, which docker refuses from 28 on.
    pub repeated: Vec<WithLine<String>>,
    /// The keys whose value YAML reads as a tag or an anchor, because it begins with `!` or `&`.
    pub swallowed: Vec<WithLine<String>>,
    /// The variables it names.
    pub variables: Vec<Variable>,
}

impl Compose {
    /// The bind mounts and the configs of a service, as pairs of the source that the file writes and the path in the container.
    pub fn given_files<'a>(
        &'a self,
        service: &'a StackService,
    ) -> impl Iterator<Item = (&'a str, &'a str)> {
        let binds = service
            .mounts
            .iter()
            .map(|mount| &mount.value)
            .filter(|mount| mount.bind);
        let configs = service.config_targets.iter().filter_map(|(name, target)| {
            let mut configs = self.resources.iter().filter(|it| it.kind == Kind::Config);
            let file = configs.find(|it| it.key.value == *name)?.file.as_ref()?;
            Some((file.value.as_str(), target.as_str()))
        });
        binds
            .map(|mount| (mount.source.as_str(), mount.target.as_str()))
            .chain(configs)
    }
}

/// A `$NAME` in the file.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Variable {
    pub line: u32,
    pub name: String,
    /// Whether the file has a default for it.
    pub has_default: bool,
    /// Whether the deployment stops if it is not set.
    pub required: bool,
    /// Whether an empty value counts as none (`:-`, `:?`).
    pub empty_is_unset: bool,
    /// Whether the variable starts a longer value, as in `${PREFIX}data`.
    pub is_prefix: bool,
}

impl Variable {
    /// Whether it stands for a part of a secret that was redacted.
    pub fn is_part_of_secret(&self) -> bool {
        [SINGLE_DOLLAR_HASH, SINGLE_DOLLAR_SECRET].contains(&self.name.as_str())
    }
}

/// The kind of a resource.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Kind {
    Network,
    Volume,
    Secret,
    Config,
}

impl Kind {
    pub fn as_str(self) -> &'static str {
        match self {
            Self::Network => "network",
            Self::Volume => "volume",
            Self::Secret => "secret",
            Self::Config => "config",
        }
    }
}

/// A network, volume, secret or config at the top of the file.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct StackResource {
    pub kind: Kind,
    /// The name it has in the file.
    pub key: WithLine<String>,
    /// Its name in the swarm, if that differs.
    pub name: Option<String>,
    /// Whether it must exist already.
    pub external: bool,
    /// The file that a secret or config is read from.
    pub file: Option<WithLine<String>>,
    /// The driver of a network or volume.
    pub driver: Option<String>,
    /// The options of a volume's driver.
    pub driver_opts: BTreeMap<String, WithLine<String>>,
}

/// A service of the stack.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct StackService {
    pub name: WithLine<String>,
    pub image: Option<WithLine<String>>,
    /// The hostname of its containers.
    pub hostname: Option<WithLine<String>>,
    /// Its other names on its networks.
    pub aliases: Vec<String>,
    /// The names in its `extra_hosts`.
    pub hosts: Vec<String>,
    /// The labels of the service (`deploy.labels`).
    pub labels: BTreeMap<String, WithLine<String>>,
    /// The labels of its containers (`labels`).
    pub container_labels: BTreeMap<String, WithLine<String>>,
    pub global: bool,
    /// Its tasks; 1 is the default.
    pub replicas: WithLine<u64>,
    /// Whether its name resolves to its tasks (`endpoint_mode: dnsrr`) instead of a VIP.
    pub dnsrr: bool,
    /// The words of its entry point and its command.
    pub command: Vec<String>,
    /// Its environment, with what its `env_file`s hold.
    pub env: BTreeMap<String, WithLine<String>>,
    /// Its `env_file`s, as written.
    pub env_files: Vec<WithLine<String>>,
    /// The addresses that it wants on its networks, which swarm ignores.
    pub fixed_addresses: Vec<WithLine<String>>,
    /// What its health check runs, if the file sets one.
    pub health_test: Option<WithLine<String>>,
    /// The first item of its health check, if that is a list.
    pub health_kind: Option<WithLine<String>>,
    /// The variables whose value ends with blanks, which an `env_file` keeps.
    pub blank_ends: Vec<WithLine<String>>,
    /// The variables of an `env_file` whose value has a comment or a reference, which only Compose interprets.
    pub literal: Vec<WithLine<String>>,
    /// Whether swarm starts a task again that has ended without an error.
    pub always_restarts: bool,
    /// The server that its log driver sends to, if an option names one.
    pub log_server: Option<WithLine<LogServer>>,
    /// The variables whose value keeps its quotes: in a list and in an `env_file` they belong to the value.
    pub quoted: Vec<WithLine<String>>,
    /// The kernel settings of its containers (`sysctls`), by name.
    pub sysctls: Vec<WithLine<String>>,
    /// The names of its `ulimits`.
    pub ulimits: Vec<String>,
    /// The ports it publishes.
    pub ports: Vec<WithLine<StackPort>>,
    pub mounts: Vec<WithLine<StackMount>>,
    pub constraints: Vec<WithLine<String>>,
    /// The most tasks on one node; 0 is no limit.
    pub max_replicas: WithLine<u64>,
    /// What each task reserves.
    pub reserved: WithLine<Resources>,
    /// What each task may use; 0 is no limit.
    pub limits: WithLine<Resources>,
    /// How long a task may take to stop, in seconds; `None` is the engine's default of 10 s.
    pub stop_grace: Option<u64>,
    /// Whether an update starts the new task before it stops the old one.
    pub start_first: Option<WithLine<()>>,
    /// The networks, secrets and configs it names.
    pub uses: Vec<(Kind, WithLine<String>)>,
    /// The paths that it gives its configs.
    pub config_paths: Vec<WithLine<String>>,
    /// The keys of those configs, each with its path.
    pub config_targets: Vec<(String, String)>,
    /// The names of the files in `/run/secrets` of its containers.
    pub secret_files: Vec<String>,
    /// The names of its secrets that others than their owner may read.
    pub open_secrets: Vec<WithLine<String>>,
    /// The modes of secrets and configs that are written as decimal numbers and mean octal ones.
    pub decimal_modes: Vec<WithLine<u32>>,
    /// Options that swarm ignores.
    pub ignored: Vec<WithLine<Ignored>>,
    /// The values of those that are whole keys.
    pub dropped: BTreeMap<String, WithLine<Vec<String>>>,
}

impl StackResource {
    /// Its name in the swarm; `None` if that depends on a stack name that is not given.
    pub fn name_in(&self, stack: Option<&str>) -> Option<String> {
        self.name
            .clone()
            .or_else(|| Some(format!("{}_{}", stack?, self.key.value)))
    }

    /// Its name in the swarm. Unless the file gives a name, an external one goes by its key.
    pub fn full_name(&self, stack: &str) -> String {
        match &self.name {
            Some(name) => name.clone(),
            None if self.external => self.key.value.clone(),
            None => format!("{stack}_{}", self.key.value),
        }
    }

    /// The server of an NFS or CIFS volume, with its line.
    pub fn server(&self) -> Option<(&str, u32)> {
        let kind = self.driver_opts.get("type")?.value.as_str();
        if !matches!(kind, "nfs" | "nfs4" | "cifs") {
            return None;
        }

        // The mount options may name the server, as in `o: addr=10.0.0.5,rw`.
        if let Some(options) = self.driver_opts.get("o") {
            for option in options.value.split(',') {
                if let Some(server) = option.trim().strip_prefix("addr=") {
                    return Some((server, options.line));
                }
            }
        }

        // Otherwise the device does: `//server/share` for CIFS, and `server:/export` for NFS.
        let device = self.driver_opts.get("device")?;
        let server = match kind {
            "cifs" => device.value.trim_start_matches('/').split('/').next()?,
            _ => device.value.split_once(":/")?.0,
        };
        (!server.is_empty()).then_some((server, device.line))
    }
}

impl StackService {
    /// Whether it may have more than one task.
    pub fn has_several_tasks(&self) -> bool {
        if self.global {
            !self.is_pinned()
        } else {
            self.replicas.value > 1
        }
    }

    /// Whether a constraint names the one node on which it may run.
    fn is_pinned(&self) -> bool {
        let names_node = |constraint: &WithLine<String>| {
            let constraint = constraint.value.replace(' ', "");
            constraint.starts_with("node.hostname==") || constraint.starts_with("node.id==")
        };
        self.constraints.iter().any(names_node)
    }

    /// Whether a name is the one of the service or an alias, so that it resolves to the VIP.
    pub fn is_called(&self, name: &str) -> bool {
        let mut names = std::iter::once(&self.name.value).chain(&self.aliases);
        names.any(|own| crate::host_name::is_same(own, name))
    }

    /// The networks that it names.
    pub fn networks(&self) -> impl Iterator<Item = &str> {
        self.uses
            .iter()
            .filter(|(kind, _)| *kind == Kind::Network)
            .map(|(_, name)| name.value.as_str())
    }
}

/// The server that a log driver sends to.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct LogServer {
    /// Its name or address.
    pub host: String,
    /// Its port, if the option names one.
    pub port: Option<u16>,
}

/// A published port.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct StackPort {
    /// The port outside; none if swarm may choose.
    pub published: Option<u16>,
    /// The port inside.
    pub target: u16,
    /// The protocol, if it is TCP or UDP; `None` is SCTP.
    pub protocol: Option<Protocol>,
    /// Whether it goes through the routing mesh.
    pub ingress: bool,
}

/// A mount.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct StackMount {
    /// The path on the node or the name of the volume, as written.
    pub source: String,
    /// The path in the container.
    pub target: String,
    /// Whether it is a path on the node.
    pub bind: bool,
}
