//! The engine: its process, its configuration, and its own description.

use crate::Text;
use crate::cluster::swarm::Membership;
use ipnet::IpNet;
use jiff::Timestamp;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use std::net::IpAddr;

/// The answer to `GET /_ping`.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct Ping {
    /// The header `Api-Version`: the newest API version of the engine.
    pub api_version: Option<String>,
    /// The header `Swarm`, such as `active/manager`; engines up to 20.10 do not send it.
    pub swarm: Option<String>,
}

/// The used parts of `GET /info`.
#[derive(Clone, Debug, PartialEq, Serialize, JsonSchema)]
pub struct Info {
    /// `ID` of the engine, made at its first start; hosts from one disk image may share it.
    pub id: String,
    /// The hostname.
    pub name: String,
    /// The engine version.
    pub server_version: String,
    /// `DockerRootDir`: the data root.
    pub data_root: String,
    /// `LiveRestoreEnabled`.
    pub live_restore: bool,
    /// `Swarm`: the membership as the engine reports it.
    pub swarm: Membership,
    /// `Warnings`.
    pub warnings: Vec<String>,
    /// `OperatingSystem`, such as `Docker Desktop`.
    pub operating_system: String,
    /// `SecurityOptions`, such as `name=rootless`.
    pub security_options: Vec<String>,
    /// `HttpProxy`, `HttpsProxy` and `NoProxy`.
    pub proxy: Proxy,
    /// Images are in the containerd image store (`DriverStatus` names a snapshotter).
    pub containerd_store: bool,
    /// `FirewallBackend.Driver`, such as `nftables`; engines up to 28 do not send it.
    pub firewall_backend: Option<String>,
    /// `MemoryLimit` is false: the kernel has no memory controller, and the engine drops the limits of containers.
    pub ignores_memory_limits: bool,
    /// `Driver`: the storage driver.
    #[serde(skip)]
    pub storage_driver: String,
    /// `Labels`: the labels of the engine, as `name=value`.
    #[serde(skip)]
    pub labels: Vec<String>,
    /// The further settings that a reload of daemon.json can change.
    #[serde(skip)]
    pub reloadable: ReloadableSettings,
}

/// Settings of the running engine that a reload can change.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct ReloadableSettings {
    pub default_runtime: String,
    pub authorization_plugins: Vec<String>,
    pub registry_mirrors: Vec<String>,
    /// Names and subnets.
    pub insecure_registries: Vec<String>,
}

impl Info {
    /// Whether the engine was installed as a snap, by its data root.
    pub fn is_snap(&self) -> bool {
        self.data_root.starts_with("/var/snap/")
    }

    /// Whether the firewall backend is nftables. With firewalld, the driver is `nftables+firewalld`.
    pub fn uses_nftables(&self) -> bool {
        let driver = self.firewall_backend.as_deref();
        driver.is_some_and(|driver| driver.starts_with("nftables"))
    }
}

/// The proxy settings of dockerd.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, JsonSchema)]
pub struct Proxy {
    /// The proxy for `http` addresses; empty if there is none.
    pub http: String,
    /// The proxy for `https` addresses; empty if there is none.
    pub https: String,
    /// The addresses that bypass the proxy, separated by commas.
    pub bypass: String,
}

impl Proxy {
    /// Whether a connection to this `HOST:PORT`, if it is known, goes through a proxy. An exception is a host, a subnet or `*`.
    #[doc(hidden)]
    pub fn is_used_for(&self, target: Option<&str>) -> bool {
        let host = target.and_then(|target| Some(target.rsplit_once(':')?.0));
        let addr = host.and_then(|host| host.parse::<IpAddr>().ok());
        let is_excepted = self.bypass.split(',').map(str::trim).any(|exception| {
            let subnet = exception.parse::<IpNet>().ok();
            let is_in_subnet = subnet
                .zip(addr)
                .is_some_and(|(net, addr)| net.contains(&addr));
            exception == "*" || Some(exception) == host || is_in_subnet
        });
        let has_proxy = !self.http.is_empty() || !self.https.is_empty();
        has_proxy && !is_excepted
    }
}

/// The used parts of `GET /version`, or of the headers of `GET /_ping`.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, JsonSchema)]
pub struct Version {
    /// The engine version, such as `20.10.24`.
    pub engine: String,
    /// The newest API version.
    pub api: String,
    /// The oldest API version. May be empty before engine 25, on a worker, and if no service mounts the socket of the engine.
    pub min_api: String,
    /// The program that answers: `Engine`, or `Podman Engine`; may be empty for Docker.
    pub program: String,
}

/// The content of `daemon.json`.
#[derive(Clone, Debug, PartialEq, Serialize, JsonSchema)]
pub struct DaemonJson {
    /// The path it was read from.
    pub path: String,
    /// The text.
    pub text: Text,
    /// When it was last written or moved to its path, if known.
    pub written: Option<Timestamp>,
    /// The configuration, or the first syntax error.
    pub parsed: Result<serde_json::Map<String, serde_json::Value>, ParseError>,
}

impl DaemonJson {
    /// The value of a key; `None` if the file lacks it or is not valid.
    pub fn key(&self, name: &str) -> Option<&serde_json::Value> {
        self.parsed.as_ref().ok()?.get(name)
    }
}

/// Where a text is not valid JSON, or valid JSON is not an object.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, JsonSchema)]
#[schemars(rename = "Fault")]
pub struct ParseError {
    /// The line, from 1.
    pub line: u32,
    /// The column, from 1, or 0 for the whole line.
    pub column: u32,
    /// The error message.
    pub what: String,
    /// Whether it is a limit of the doctor, so that Docker may accept the text.
    #[serde(skip)]
    pub is_limit: bool,
}

/// The engine as the operating system reports it, without its API.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct EngineProcess {
    /// The endpoint of the engine, such as `unix:///var/run/docker.sock`.
    pub endpoint: String,
    /// The file of the endpoint, if it is a unix socket that exists.
    pub socket: Option<SocketFile>,
    /// The dockerd in the process table, including a zombie.
    pub process: Option<Process>,
    /// Further dockerd processes in the same pid and network namespace. Absent in older bundles.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub others: Vec<Process>,
    /// The path of the dockerd program, if it was found.
    pub program: Option<String>,
    /// The containerd that this dockerd started, otherwise all that run. `None` in bundles without this fact.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub containerd: Option<Vec<Process>>,
    /// The service that starts the engine. `None` in bundles without this fact.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub service: Option<EngineService>,
    /// When the host booted. `None` in bundles without this fact.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub booted: Option<Timestamp>,
    /// When daemon.json, the unit, a drop-in or the file with the flags was last written or removed.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub settings_changed: Option<Timestamp>,
    /// When the content of the unit or of a drop-in last changed.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(skip)]
    pub unit_written: Option<Timestamp>,
    /// The mistake for which systemd refuses the unit of the engine.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub unit_mistake: Option<UnitMistake>,
}

impl EngineProcess {
    /// The running dockerd. A zombie (state `Z`) or a dead process (`X`) is not running.
    pub fn running(&self) -> Option<&Process> {
        self.process
            .as_ref()
            .filter(|process| !matches!(process.state, 'Z' | 'X'))
    }

    /// Whether the running dockerd has read the present content of a file: it was started after the file was last
    /// written, and dockerd exits at startup on a file that it rejects.
    pub fn accepted(&self, file: &DaemonJson) -> bool {
        let started = self.running().and_then(|process| process.started);
        started
            .zip(file.written)
            .is_some_and(|(started, written)| started > written)
    }
}

/// The service that starts the engine.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct EngineService {
    /// What starts and stops it.
    pub manager: ServiceManager,
    /// Its name: a systemd unit such as `docker.service`, or the name of an init script.
    pub name: String,
    /// Masked systemd units that the engine needs, such as `docker.socket`.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub masked: Vec<String>,
    /// The drop-in files of the systemd unit.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub drop_ins: Vec<String>,
    /// Whether the systemd unit is installed and no target has a link to it, so that it does not start at boot.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub disabled: bool,
    /// Whether its unit has failed, so that the next start may run into the start limit. Remedies take it from the log.
    #[serde(skip)]
    pub has_failed: bool,
}

/// An `ExecStart=` line after which a unit does not have exactly one command.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct UnitMistake {
    /// What is wrong.
    pub kind: UnitMistakeKind,
    /// The unit file or drop-in.
    pub file: String,
    /// The line, from 1.
    pub line: u32,
}

/// What is wrong with the commands of a unit.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "kebab-case")]
pub enum UnitMistakeKind {
    /// The line adds a command without clearing the one before it.
    SecondCommand,
    /// The line clears the command, and no other follows.
    NoCommand,
}

/// What starts and stops services on a host.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "kebab-case")]
pub enum ServiceManager {
    /// systemd.
    #[default]
    Systemd,
    /// snapd, for an engine that was installed as a snap.
    Snap,
    /// OpenRC.
    Openrc,
    /// A script in `/etc/init.d`.
    InitScript,
    /// None that is known.
    Unknown,
}

/// What a service manager can do with the engine.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Deserialize, Serialize)]
#[serde(rename_all = "kebab-case")]
pub enum EngineAction {
    /// Start it, unless it runs.
    Start,
    /// Stop it, and keep it stopped.
    Stop,
    /// Restart it.
    Restart,
    /// Make it read its configuration again.
    Reload,
    /// Show whether it runs.
    Status,
}

impl std::fmt::Display for EngineAction {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str(match self {
            Self::Start => "start",
            Self::Stop => "stop",
            Self::Restart => "restart",
            Self::Reload => "reload",
            Self::Status => "status",
        })
    }
}

/// From 29.10, the namespaces of overlays are in this subfolder of [`namespace_folder`], and their names begin with `0-`.
///
/// Source: moby `daemon/libnetwork/drivers/overlay/ov_network.go`, `initSandbox`.
pub const OVERLAY_NAMESPACE_FOLDER: &str = "overlay";

/// The folder with the engine's network namespaces. They are mounts, so if the engine has its own mount namespace, the host can
/// reach them only through `/proc`.
pub fn namespace_folder(process: Option<&Process>, exec_root: Option<&str>) -> String {
    let exec_root = exec_root.unwrap_or("/run/docker");
    let Some(process) = process.filter(|process| process.has_own_mounts) else {
        return format!("{exec_root}/netns");
    };

    // The absolute link /var/run would lead back to the host's mounts.
    let exec_root = exec_root.replacen("/var/run/", "/run/", 1);
    format!("/proc/{}/root{exec_root}/netns", process.pid)
}

impl EngineService {
    /// The path of daemon.json, unless a flag names another.
    pub fn default_daemon_json(&self) -> &'static str {
        match self.manager {
            ServiceManager::Snap => "/var/snap/docker/current/config/daemon.json",
            _ => "/etc/docker/daemon.json",
        }
    }

    /// The data root, unless an option names another.
    pub fn default_data_root(&self) -> &'static str {
        match self.manager {
            ServiceManager::Snap => "/var/snap/docker/common/var-lib-docker",
            _ => "/var/lib/docker",
        }
    }

    /// Whether this is systemd's `docker.service`, which remedies assume by default.
    pub fn is_usual(&self) -> bool {
        matches!(
            self.manager,
            ServiceManager::Systemd | ServiceManager::Unknown
        ) && self.short_name() == "docker"
    }

    /// The name without `.service`, or `docker` if the name is empty.
    fn short_name(&self) -> &str {
        let name = self.name.strip_suffix(".service").unwrap_or(&self.name);
        if name.is_empty() { "docker" } else { name }
    }

    /// The command that asks the service manager to do this.
    pub fn command(&self, action: impl Into<EngineAction>) -> String {
        let action = action.into();
        let name = self.short_name();
        match (self.manager, action) {
            (ServiceManager::Snap, EngineAction::Status) => format!("snap services {name}"),
            (ServiceManager::Snap, EngineAction::Reload) => format!("snap restart --reload {name}"),
            (ServiceManager::Snap, _) => format!("snap {action} {name}"),
            (ServiceManager::Openrc, _) => format!("rc-service {name} {action}"),
            (ServiceManager::InitScript, _) => format!("/etc/init.d/{name} {action}"),
            // The socket unit would start it again at the next connection.
            (ServiceManager::Systemd | ServiceManager::Unknown, EngineAction::Stop) => {
                format!("systemctl stop docker.socket {name}")
            }
            (ServiceManager::Systemd | ServiceManager::Unknown, _) => {
                format!("systemctl {action} {name}")
            }
        }
    }

    /// The command that has to come before this action, so that systemd's start limit does not refuse it.
    fn reset_before(&self, action: EngineAction) -> Option<String> {
        let starts = matches!(action, EngineAction::Start | EngineAction::Restart);
        let may_hit_start_limit = self.has_failed && self.manager == ServiceManager::Systemd;
        (starts && may_hit_start_limit)
            .then(|| format!("systemctl reset-failed {}", self.short_name()))
    }

    /// All commands for an action, in order.
    pub fn commands(&self, action: EngineAction) -> Vec<String> {
        self.reset_before(action)
            .into_iter()
            .chain([self.command(action)])
            .collect()
    }

    /// The command that restarts the engine, and on systemd also its socket unit.
    pub fn restart_with_socket(&self) -> String {
        match self.manager {
            ServiceManager::Systemd => {
                format!("systemctl restart docker.socket {}", self.short_name())
            }
            _ => self.command(EngineAction::Restart),
        }
    }
}

/// The file of a unix socket.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct SocketFile {
    /// Its path.
    pub path: String,
    /// Its permission bits, such as `0o660`.
    pub mode: u32,
    /// The uid of its owner.
    pub uid: u32,
    /// The gid of its group.
    pub gid: u32,
    /// Whether this user may write to it.
    pub writable: bool,
}

/// A process.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct Process {
    /// Its pid.
    pub pid: u32,
    /// Its arguments, the program first. Empty if they may not be read.
    pub args: Vec<String>,
    /// Its state in `/proc/PID/stat`: `R` running, `S` sleeping, `D` in uninterruptible sleep, `T` stopped, `Z` zombie.
    pub state: char,
    /// When it started, if that could be read.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub started: Option<Timestamp>,
    /// Its soft limit of open files, if there is one and it could be read.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub max_open_files: Option<u64>,
    /// `DOCKER_MIN_API_VERSION` in its environment, if it is set and could be read.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub min_api_variable: Option<String>,
    /// Its open files, if they could be counted.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub open_files: Option<u64>,
    /// Its resident memory in bytes.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub memory_bytes: Option<u64>,
    /// Whether it has a mount namespace of its own, as in a snap.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub has_own_mounts: bool,
}

impl Process {
    /// The value of a flag in the form `--name=value` or `--name value`. For a switch, `--name` is also found, but the result is
    /// then the next argument or empty; [`Self::switched_on`] reads the state of a switch.
    pub fn flag(&self, name: &str) -> Option<&str> {
        self.flags(name).next()
    }

    /// Each value of a flag that may be repeated.
    pub fn flags(&self, name: &str) -> impl Iterator<Item = &str> + use<'_> {
        let long = format!("--{name}");
        let args = self.args.iter().enumerate().skip(1);
        args.filter_map(move |(index, arg)| match arg.strip_prefix(&long)? {
            "" => Some(self.args.get(index + 1).map_or("", String::as_str)),
            rest => rest.strip_prefix('='),
        })
    }

    /// The listen addresses in its flags: `-H ADDR`, `-HADDR`, `--host ADDR` and `--host=ADDR`.
    pub fn endpoints(&self) -> Vec<String> {
        let mut found = Vec::new();
        let mut args = self.args.iter().skip(1);
        while let Some(arg) = args.next() {
            if arg == "-H" || arg == "--host" {
                found.extend(args.next().cloned());
            } else if let Some(addr) = arg.strip_prefix("--host=") {
                found.push(addr.to_owned());
            } else if let Some(addr) = arg.strip_prefix("-H") {
                found.push(addr.trim_start_matches('=').to_owned());
            }
        }
        found
    }

    /// Whether a boolean flag is on; the last one wins, as in dockerd.
    pub fn switched_on(&self, name: &str) -> Option<bool> {
        let long = format!("--{name}");
        self.args
            .iter()
            .skip(1)
            .rev()
            .find_map(|arg| match arg.strip_prefix(&long)? {
                "" | "=true" | "=1" | "=t" | "=T" | "=TRUE" | "=True" => Some(true),
                "=false" | "=0" | "=f" | "=F" | "=FALSE" | "=False" => Some(false),
                _ => None,
            })
    }
}

#[cfg(test)]
mod tests {
    use super::{EngineAction, EngineService, Process, Proxy, ServiceManager};

    #[test]
    fn an_address_a_subnet_and_a_star_bypass_the_proxy() {
        for (bypass, is_used) in [
            ("", true),
            ("localhost,192.0.2.10,10.0.0.0/8", true),
            ("localhost, 192.0.2.1", false),
            ("192.0.2.0/24", false),
            ("*", false),
        ] {
            let proxy = Proxy {
                https: "http://proxy:3128".into(),
                bypass: bypass.into(),
                ..Proxy::default()
            };
            let manager = Some("192.0.2.1:2377");
            assert_eq!(proxy.is_used_for(manager), is_used, "{bypass}");
        }
    }

    fn dockerd(args: &[&str]) -> Process {
        let args = std::iter::once("dockerd")
            .chain(args.iter().copied())
            .map(str::to_owned)
            .collect();
        Process {
            pid: 1,
            args,
            state: 'S',
            ..Process::default()
        }
    }

    #[test]
    fn reads_a_switch_in_each_of_its_forms() {
        assert_eq!(
            dockerd(&["--live-restore"]).switched_on("live-restore"),
            Some(true)
        );
        assert_eq!(
            dockerd(&["--live-restore=true"]).switched_on("live-restore"),
            Some(true)
        );
        assert_eq!(
            dockerd(&["--live-restore", "--live-restore=false"]).switched_on("live-restore"),
            Some(false)
        );
        assert_eq!(
            dockerd(&["--live-restored"]).switched_on("live-restore"),
            None
        );
    }

    #[test]
    fn reads_where_it_listens() {
        let args = [
            "-H",
            "fd://",
            "--host=tcp://192.0.2.1:2376",
            "-Hunix:///run/a.sock",
            "--host",
            "b",
        ];
        assert_eq!(
            dockerd(&args).endpoints(),
            ["fd://", "tcp://192.0.2.1:2376", "unix:///run/a.sock", "b"]
        );
    }

    #[test]
    fn reads_a_value_beside_or_after_its_flag() {
        assert_eq!(dockerd(&["--data-root=/a"]).flag("data-root"), Some("/a"));
        assert_eq!(
            dockerd(&["--data-root", "/a"]).flag("data-root"),
            Some("/a")
        );
        assert_eq!(dockerd(&["--debug"]).flag("data-root"), None);
    }

    #[test]
    fn names_the_command_of_each_service_manager() {
        let service = |manager, name: &str| EngineService {
            manager,
            name: name.into(),
            ..Default::default()
        };
        let start = |manager, name| service(manager, name).command(EngineAction::Start);
        assert_eq!(
            start(ServiceManager::Systemd, "docker.service"),
            "systemctl start docker"
        );
        assert_eq!(
            start(ServiceManager::Systemd, "docker-custom.service"),
            "systemctl start docker-custom"
        );
        assert_eq!(
            start(ServiceManager::Snap, "docker.dockerd"),
            "snap start docker.dockerd"
        );
        assert_eq!(
            start(ServiceManager::InitScript, "docker"),
            "/etc/init.d/docker start"
        );
        assert_eq!(
            start(ServiceManager::Openrc, "docker"),
            "rc-service docker start"
        );
        assert_eq!(
            service(ServiceManager::Snap, "docker.dockerd").command(EngineAction::Status),
            "snap services docker.dockerd"
        );
    }
}
