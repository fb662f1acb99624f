//! One step of a remedy on one node. The printed command and the operation of `--fix` are two renderings of it.

mod address;
mod instruction;
mod known_error;
mod properties;
mod repair;

pub use address::add_address;
pub use instruction::Instruction;
pub use known_error::KnownRemedy;
pub use properties::Properties;
pub use repair::{LineEdit, Repair, RuleChain};
pub use swarm_catalogue::{Command, Effect};

use crate::FirewallPurpose;
use crate::remedies::BACKUP;
use crate::remedies::rejoin::{join_command, role_name};
use crate::remedies::remove_network::create_again;
use crate::service_change::update_command;
use crate::{FirewallChange, JsonRepair, ServiceChange, Target, UpdateOption, port_option};
use std::net::{IpAddr, SocketAddr};
use swarm_catalogue::quote::shell_line;
use swarm_catalogue::quote::shell_quote;
use swarm_facts::NodeName;
use swarm_facts::engine::{EngineAction, EngineService};
use swarm_facts::host::Address;
use swarm_facts::network::Network;
use swarm_facts::service::PublishedPort;

/// The file for the kernel settings of a swarm. The last file wins, and hardening scripts name theirs `99-*.conf`.
pub const SYSCTL_FILE: &str = "/etc/sysctl.d/zz-swarm.conf";

const LIVE_RESTORE: &str = "/live-restore";

const RENEW_CERTIFICATE_TEXT: &str = "back up the swarm state, start dockerd without it, then re-create the cluster \
                                      from it, which accepts the expired certificate and renews it";

/// One step of a remedy. The set is closed: each step can be displayed, backed up, applied, and either reverted or declared
/// irreversible.
///
/// In every variant, `node` is where the step is applied.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Step {
    /// Set or remove a key of a JSON file.
    EditJson {
        node: Target,
        file: String,
        /// The key, as a JSON pointer.
        pointer: String,
        /// The new value as JSON, or none to remove the key.
        to: Option<String>,
        /// Whether the edit is needed because dockerd rejects the key or its value. `--fix` then lets dockerd confirm that first.
        rejected: bool,
    },
    /// Repair the syntax of a JSON file.
    RepairJson {
        node: Target,
        file: String,
        /// The syntax errors, each with only one possible repair.
        repairs: Vec<JsonRepair>,
    },
    /// Remove `--live-restore` from the unit or the environment file that starts dockerd.
    RemoveLiveRestoreFlag { node: Target },
    /// Set a kernel parameter, now and at every boot.
    SetSysctl {
        node: Target,
        /// Its dotted name.
        key: String,
        to: String,
    },
    /// Load a kernel module, now and at every boot.
    LoadModule { node: Target, module: String },
    /// Change firewall rules so that they accept the swarm's packets.
    ChangeFirewall {
        node: Target,
        /// What the changes do, as an imperative.
        text: String,
        /// The changes, in order.
        changes: Vec<FirewallChange>,
    },
    /// Make dockerd reload its configuration (SIGHUP).
    ReloadEngine {
        node: Target,
        service: EngineService,
    },
    /// Start dockerd if it does not run.
    StartEngine {
        node: Target,
        service: EngineService,
    },
    /// Restart dockerd.
    RestartEngine {
        node: Target,
        service: EngineService,
    },
    /// Start a systemd unit that the engine needs.
    StartUnit { node: Target, unit: String },
    /// Make systemd start a unit at every boot.
    EnableUnit { node: Target, unit: String },
    /// Set the availability of a node to active.
    ActivateNode {
        node: Target,
        name: NodeName,
        id: String,
    },
    /// Remove an entry from the node list.
    RemoveNode {
        node: Target,
        /// The node id of the entry.
        id: String,
        /// The entry is a manager and is demoted first.
        manager: bool,
    },
    /// Change the specification of a service.
    UpdateService {
        node: Target,
        service: String,
        /// What the changes do, as an imperative.
        text: String,
        /// The changes, applied in one update.
        changes: Vec<ServiceChange>,
    },
    /// Create the ingress network.
    CreateIngress { node: Target },
    /// Create docker_gwbridge, for which the engine has found no subnet.
    CreateGatewayBridge {
        node: Target,
        /// A subnet that no network or route of that node overlaps.
        subnet: String,
    },
    /// Remove the ingress network and create it with another subnet.
    RecreateIngress {
        node: Target,
        network: String,
        /// The new subnet.
        subnet: String,
        /// The services that publish ports through it, each with its published and target ports.
        published: Vec<(String, Vec<PublishedPort>)>,
    },
    /// Unlock the manager; prompts for the unlock key.
    Unlock { node: Target },
    /// Re-create the cluster from the raft log of this manager (`--force-new-cluster`), without the other managers.
    ForceNewCluster {
        node: Target,
        /// The managers that are removed from the cluster, as displayed.
        lost: Vec<String>,
        /// The address and port flags that the engine recorded when it joined the swarm, each with a leading space.
        flags: String,
    },
    /// Renew the expired certificate of the only manager of a swarm.
    RenewCertificate {
        node: Target,
        /// The data root of its engine.
        root: String,
        /// The address and port flags that the engine recorded when the swarm was created, each with a leading space.
        flags: String,
    },
    /// Demote a manager to worker.
    DemoteManager {
        node: Target,
        name: NodeName,
        id: Option<String>,
    },
    /// Leave the swarm.
    Leave {
        node: Target,
        /// Needed for a manager, and for a node that no manager lists.
        force: bool,
    },
    /// Join the swarm again; prompts for the join token.
    Join {
        node: Target,
        /// The address to advertise; none keeps the previous one.
        advertise: Option<String>,
        /// Join as manager, not as worker.
        manager: bool,
        /// The manager through which it joins, if one is known.
        through: Option<SocketAddr>,
    },
    /// Create a swarm.
    Init {
        node: Target,
        /// The address to advertise.
        advertise: String,
    },
    /// Add an address to an interface.
    AddAddress {
        node: Target,
        device: String,
        addr: IpAddr,
        prefix: u8,
        /// Whether packets to its subnet have to leave from it, and not from another address of the interface.
        as_source: bool,
    },
    /// An instruction that a person has to carry out, or to agree to.
    Manual(Instruction),
    /// Another way for a person, in place of the steps before it. Its text starts with "or".
    Alternative(Instruction),
}

impl Step {
    pub fn set_sysctl(node: impl Into<Target>, key: &str, to: impl ToString) -> Self {
        Self::SetSysctl {
            node: node.into(),
            key: key.to_owned(),
            to: to.to_string(),
        }
    }

    /// Assumes systemd, until [`with_fitted_remedy`](crate::with_fitted_remedy) fills in the node's real service manager.
    pub fn reload_engine(node: impl Into<Target>) -> Self {
        Self::ReloadEngine {
            node: node.into(),
            service: EngineService::default(),
        }
    }

    /// Assumes systemd, like [`Self::reload_engine`].
    pub fn start_engine(node: impl Into<Target>) -> Self {
        Self::StartEngine {
            node: node.into(),
            service: EngineService::default(),
        }
    }

    /// Assumes systemd, like [`Self::reload_engine`].
    pub fn restart_engine(node: impl Into<Target>) -> Self {
        Self::RestartEngine {
            node: node.into(),
            service: EngineService::default(),
        }
    }

    #[doc(hidden)]
    pub fn turns_live_restore_off(&self) -> bool {
        matches!(
            self,
            Self::EditJson { pointer, to: Some(to), rejected: false, .. }
                if pointer == LIVE_RESTORE && to == "false"
        )
    }

    /// The effect of the step on the swarm.
    pub fn effect(&self) -> Effect {
        match self {
            Self::EditJson { .. } if self.turns_live_restore_off() => Effect::Configures,
            Self::RemoveLiveRestoreFlag { .. }
            | Self::ReloadEngine { .. }
            | Self::CreateIngress { .. } => Effect::Configures,
            Self::ChangeFirewall { changes, .. } => {
                let effects = changes.iter().map(|change| match change.purpose() {
                    FirewallPurpose::SwarmPort => Effect::Configures,
                    FirewallPurpose::EngineNat => Effect::ChangesTraffic,
                    _ => Effect::GrantsAccess,
                });
                effects.max().unwrap_or(Effect::Configures)
            }
            Self::EditJson { .. }
            | Self::RepairJson { .. }
            | Self::SetSysctl { .. }
            | Self::LoadModule { .. }
            | Self::EnableUnit { .. }
            | Self::CreateGatewayBridge { .. } => Effect::ChangesSettings,
            Self::StartEngine { .. }
            | Self::StartUnit { .. }
            | Self::ActivateNode { .. }
            | Self::Unlock { .. } => Effect::StartsTasks,
            Self::AddAddress { .. } => Effect::ChangesTraffic,
            Self::UpdateService { changes, .. } => changes
                .iter()
                .map(ServiceChange::effect)
                .max()
                .unwrap_or_default(),
            Self::RestartEngine { .. } => Effect::RestartsEngine,
            Self::RemoveNode { .. } => Effect::RemovesObject,
            Self::RecreateIngress { .. } => Effect::UnpublishesPorts,
            Self::DemoteManager { .. }
            | Self::Leave { .. }
            | Self::Join { .. }
            | Self::Init { .. }
            | Self::ForceNewCluster { .. }
            | Self::RenewCertificate { .. } => Effect::ResetsMembership,
            Self::Manual(instruction) | Self::Alternative(instruction) => instruction.effect,
        }
    }

    /// The node on which the step is applied.
    pub fn target(&self) -> &Target {
        match self {
            Self::EditJson { node, .. }
            | Self::RemoveLiveRestoreFlag { node }
            | Self::RepairJson { node, .. }
            | Self::SetSysctl { node, .. }
            | Self::LoadModule { node, .. }
            | Self::ChangeFirewall { node, .. }
            | Self::ReloadEngine { node, .. }
            | Self::StartEngine { node, .. }
            | Self::RestartEngine { node, .. }
            | Self::StartUnit { node, .. }
            | Self::EnableUnit { node, .. }
            | Self::ActivateNode { node, .. }
            | Self::RemoveNode { node, .. }
            | Self::UpdateService { node, .. }
            | Self::CreateIngress { node }
            | Self::CreateGatewayBridge { node, .. }
            | Self::RecreateIngress { node, .. }
            | Self::Unlock { node }
            | Self::ForceNewCluster { node, .. }
            | Self::RenewCertificate { node, .. }
            | Self::DemoteManager { node, .. }
            | Self::Leave { node, .. }
            | Self::Join { node, .. }
            | Self::Init { node, .. }
            | Self::AddAddress { node, .. }
            | Self::Manual(Instruction { node, .. })
            | Self::Alternative(Instruction { node, .. }) => node,
        }
    }

    swarm_facts::words! {
        /// Its kind in JSON reports.
        pub fn kind, const KINDS;
        Self::EditJson { .. } => "edit-json",
        Self::RepairJson { .. } => "repair-json",
        Self::RemoveLiveRestoreFlag { .. } => "remove-flag",
        Self::SetSysctl { .. } => "set-sysctl",
        Self::LoadModule { .. } => "load-module",
        Self::ChangeFirewall { .. } => "change-firewall",
        Self::ReloadEngine { .. } => "reload-engine",
        Self::StartEngine { .. } => "start-engine",
        Self::RestartEngine { .. } => "restart-engine",
        Self::StartUnit { .. } => "start-unit",
        Self::EnableUnit { .. } => "enable-unit",
        Self::ActivateNode { .. } => "activate-node",
        Self::RemoveNode { .. } => "remove-node",
        Self::UpdateService { .. } => "update-service",
        Self::CreateIngress { .. } => "create-ingress",
        Self::CreateGatewayBridge { .. } => "create-gateway-bridge",
        Self::RecreateIngress { .. } => "recreate-ingress",
        Self::Unlock { .. } => "unlock",
        Self::ForceNewCluster { .. } => "force-new-cluster",
        Self::RenewCertificate { .. } => "renew-certificate",
        Self::DemoteManager { .. } => "demote-manager",
        Self::Leave { .. } => "leave",
        Self::Join { .. } => "join",
        Self::Init { .. } => "init",
        Self::AddAddress { .. } => "add-address",
        Self::Manual { .. } | Self::Alternative { .. } => "manual",
    }

    /// Describes the step as an imperative.
    pub fn text(&self) -> String {
        match self {
            Self::EditJson {
                file,
                pointer,
                to: Some(value),
                ..
            } => {
                format!("in {file}, set {} to {value}", json_key(pointer))
            }
            Self::EditJson {
                file,
                pointer,
                to: None,
                ..
            } => {
                format!("in {file}, remove {}", json_key(pointer))
            }
            Self::RepairJson { file, repairs, .. } => {
                let repairs: Vec<_> = repairs.iter().map(JsonRepair::to_string).collect();
                format!("in {file}, {}", repairs.join(", then "))
            }
            Self::RemoveLiveRestoreFlag { node } => remove_live_restore_flag(node).text(),
            Self::SetSysctl { key, to, .. } => format!("set {key} to {to}, now and at every boot"),
            Self::LoadModule { module, .. } => {
                format!("load the kernel module {module}, now and at every boot")
            }
            Self::ChangeFirewall { text, .. }
            | Self::UpdateService { text, .. }
            | Self::Manual(Instruction { text, .. })
            | Self::Alternative(Instruction { text, .. }) => text.clone(),
            Self::ReloadEngine { .. } => {
                "reload dockerd's configuration, which restarts nothing".to_owned()
            }
            Self::StartEngine { .. } => "start dockerd if it is not running".to_owned(),
            Self::RestartEngine { .. } => "restart dockerd".to_owned(),
            Self::StartUnit { unit, .. } => format!("start {unit}"),
            Self::EnableUnit { unit, .. } => format!("let systemd start {unit} at every boot"),
            Self::ActivateNode { name, .. } => format!("set the availability of {name} to active"),
            Self::RemoveNode {
                id, manager: true, ..
            } => {
                format!("demote node {id} and remove it from the node list")
            }
            Self::RemoveNode {
                id, manager: false, ..
            } => format!("remove node {id} from the node list"),
            Self::CreateIngress { .. } => {
                "create the ingress network, and let each node join it".to_owned()
            }
            Self::CreateGatewayBridge { subnet, .. } => {
                format!("create docker_gwbridge with the free subnet {subnet}")
            }
            Self::RecreateIngress {
                network,
                subnet,
                published,
                ..
            } => describe_ingress_recreation(network, subnet, published),
            Self::Unlock { .. } => "unlock the manager with its unlock key".to_owned(),
            Self::ForceNewCluster { lost, .. } => describe_forced_cluster(lost),
            Self::RenewCertificate { .. } => RENEW_CERTIFICATE_TEXT.to_owned(),
            Self::DemoteManager { name, .. } => format!("demote {name} to worker"),
            Self::Leave { .. } => "leave the swarm".to_owned(),
            Self::Join { manager, .. } => {
                let role = role_name(*manager);
                format!(
                    "join the swarm. Get the token on a manager with `docker swarm join-token -q {role}`"
                )
            }
            Self::Init { advertise, .. } => format!("create a swarm that advertises {advertise}"),
            Self::AddAddress {
                device,
                addr,
                prefix,
                as_source,
                ..
            } => {
                let source = if *as_source {
                    ", and send from it: the other nodes accept overlay packets only from there"
                } else {
                    ""
                };
                format!("add the address {addr}/{prefix} to the interface {device}{source}")
            }
        }
    }

    /// The shell commands that carry out the step.
    pub fn commands(&self) -> Vec<String> {
        match self {
            // No reload may follow that would show the result.
            Self::EditJson { file, pointer, .. } if pointer == LIVE_RESTORE => {
                vec![format!("grep -n live-restore {}", shell_quote(file))]
            }
            Self::EditJson { .. } => Vec::new(),
            Self::RemoveLiveRestoreFlag { node } => remove_live_restore_flag(node).commands(),
            Self::RepairJson { .. } => vec!["dockerd --validate".to_owned()],
            Self::SetSysctl { key, to, .. } => {
                vec![
                    format!("sysctl -w {key}={to}"),
                    format!("echo '{key} = {to}' >> {SYSCTL_FILE}"),
                ]
            }
            Self::LoadModule { module, .. } => {
                vec![
                    format!("modprobe {module}"),
                    format!("echo {module} > /etc/modules-load.d/{module}.conf"),
                ]
            }
            Self::ChangeFirewall { changes, .. } => {
                changes.iter().map(FirewallChange::command).collect()
            }
            Self::ReloadEngine { service, .. } => vec![service.command(EngineAction::Reload)],
            Self::StartEngine { service, .. } => service.commands(EngineAction::Start),
            Self::RestartEngine { service, .. } => service.commands(EngineAction::Restart),
            Self::StartUnit { unit, .. } => vec![format!("systemctl start {}", shell_quote(unit))],
            Self::EnableUnit { unit, .. } => {
                vec![format!("systemctl enable {}", shell_quote(unit))]
            }
            Self::ActivateNode { name, .. } => {
                vec![format!(
                    "docker node update --availability active {}",
                    shell_quote(name.as_str())
                )]
            }
            Self::RemoveNode { id, manager, .. } => {
                let demote = format!("docker node demote {}", shell_quote(id));
                let remove = format!("docker node rm {}", shell_quote(id));
                if *manager {
                    vec![demote, remove]
                } else {
                    vec![remove]
                }
            }
            Self::UpdateService {
                service, changes, ..
            } => update_commands(service, changes),
            Self::CreateGatewayBridge { subnet, .. } => {
                vec![crate::remedies::gateway_bridge::create_command(subnet)]
            }
            Self::CreateIngress { .. } => {
                vec![
                    "docker network create --driver overlay --ingress ingress".to_owned(),
                    "docker node ls -q | xargs -n 1 docker node update".to_owned(),
                ]
            }
            Self::RecreateIngress {
                network,
                subnet,
                published,
                ..
            } => recreate_ingress_commands(network, subnet, published),
            Self::Unlock { .. } => vec!["docker swarm unlock".to_owned()],
            Self::ForceNewCluster { flags, .. } => {
                vec![
                    BACKUP.to_owned(),
                    format!("docker swarm init --force-new-cluster{flags}"),
                ]
            }
            Self::RenewCertificate { root, flags, .. } => {
                let state = shell_quote(&format!("{root}/swarm"));
                vec![
                    "systemctl stop docker docker.socket".to_owned(),
                    format!("cp -a {state} {state}.before"),
                    format!("rm {state}/docker-state.json"),
                    "systemctl start docker".to_owned(),
                    format!("docker swarm init --force-new-cluster{flags}"),
                ]
            }
            Self::DemoteManager { name, .. } => {
                vec![format!("docker node demote {}", shell_quote(name.as_str()))]
            }
            Self::Leave { force: true, .. } => vec!["docker swarm leave --force".to_owned()],
            Self::Leave { force: false, .. } => vec!["docker swarm leave".to_owned()],
            Self::Join {
                advertise, through, ..
            } => vec![join_command(advertise.as_deref(), *through)],
            Self::Init { advertise, .. } => {
                vec![format!("docker swarm init --advertise-addr {advertise}")]
            }
            Self::AddAddress {
                device,
                addr,
                prefix,
                as_source,
                ..
            } => {
                let address = Address {
                    addr: *addr,
                    prefix: *prefix,
                };
                let commands = add_address(device, address, *as_source);
                commands.iter().map(shell_line).collect()
            }
            Self::Manual(instruction) | Self::Alternative(instruction) => instruction
                .commands
                .iter()
                .flat_map(Command::lines)
                .collect(),
        }
    }
}

/// The same step, as a person carries it out.
fn remove_live_restore_flag(node: &Target) -> Step {
    step!(
        "engine/remove-flag",
        node.clone(),
        key = "live-restore",
        shell_flag = "--live-restore(=[a-z]+)?"
    )
}

fn describe_ingress_recreation(
    network: &str,
    subnet: &str,
    published: &[(String, Vec<PublishedPort>)],
) -> String {
    let recreate = format!("remove the network {network} and create it with the subnet {subnet}");
    if published.is_empty() {
        return recreate;
    }

    let services = crate::phrase::joined(published.iter().map(|(service, _)| service));
    format!("unpublish the ports of {services}; {recreate}; publish the ports again")
}

fn describe_forced_cluster(lost: &[String]) -> String {
    let lost = match lost {
        [] => "the other managers are".to_owned(),
        [manager] => format!("{manager} is"),
        managers => format!("{} are", managers.join(", ")),
    };
    format!(
        "only if {lost} permanently lost: back up, then make this the only manager. On a timeout, restart dockerd and try again"
    )
}

/// One update with all changes, followed by a further update for each change that takes two, such as that of a port.
fn update_commands(service: &str, changes: &[ServiceChange]) -> Vec<String> {
    let mut commands = vec![update_command(changes.iter().cloned(), service).line()];
    for change in changes.iter().filter_map(ServiceChange::later_changes) {
        commands.push(update_command(change, service).line());
    }
    commands
}

fn recreate_ingress_commands(
    network: &str,
    subnet: &str,
    published: &[(String, Vec<PublishedPort>)],
) -> Vec<String> {
    let mut unpublish = Vec::new();
    let mut publish = Vec::new();
    for (service, ports) in published {
        let remove = ports.iter().map(port_option::publish_rm_value);
        let remove = remove.map(|value| UpdateOption::PublishRm.with(value));
        unpublish.push(update_command(remove, service).line());
        publish.push(update_command(port_option::add_all(ports.iter().cloned()), service).line());
    }

    let wanted = Network {
        name: network.to_owned(),
        subnets: vec![subnet.to_owned()],
        ingress: true,
        ..Network::default()
    };
    [unpublish, create_again(&wanted), publish].concat()
}

/// A JSON pointer in readable form: `/log-opts/max-size` is `"log-opts" > "max-size"`.
fn json_key(pointer: &str) -> String {
    // Within a key, a JSON pointer writes `/` as `~1`, and `~` as `~0`.
    let quote_key = |key: &str| format!("{:?}", key.replace("~1", "/").replace("~0", "~"));
    pointer
        .split('/')
        .skip(1)
        .map(quote_key)
        .collect::<Vec<_>>()
        .join(" > ")
}

#[cfg(test)]
mod tests {
    use super::json_key;

    #[test]
    fn a_json_pointer_is_shown_as_keys() {
        assert_eq!(json_key("/live-restore"), r#""live-restore""#);
        assert_eq!(json_key("/log-opts/a~1b"), r#""log-opts" > "a/b""#);
    }
}
