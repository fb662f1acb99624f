//! The shell commands that make a change.

use super::{Change, LIVE_RESTORE};
use crate::remedies::rejoin::join_command;
use crate::remedies::remove_network::create_again;
use crate::remedies::{BACKUP, with_retries};
use crate::steps::add_address;
use crate::{FirewallChange, ServiceChange, Target, UpdateOption, port_option};
use swarm_catalogue::quote::{shell_line, shell_quote};
use swarm_facts::host::Address;
use swarm_facts::network::Network;
use swarm_facts::service::PublishedPort;

/// The file for the kernel settings of a swarm. The last file wins, and hardening scripts name theirs `99-*.conf`.
pub const SYSCTL_FILE: &str = "/etc/sysctl.d/zz-swarm.conf";

impl Change {
    pub fn commands(&self) -> Vec<String> {
        let ending_in = |start: &str, name: &str| vec![format!("{start} {}", shell_quote(name))];
        match self {
            // No reload may follow that would show the result.
            Self::EditJson { file, pointer, .. } if pointer == LIVE_RESTORE => {
                ending_in("grep -n live-restore", file)
            }
            Self::EditJson { .. } => Vec::new(),
            Self::RemoveLiveRestoreFlag => remove_live_restore_flag().commands(),
            Self::RepairJson { file, .. } => vec![format!(
                "dockerd --validate --config-file {}",
                shell_quote(file)
            )],
            Self::SetSysctl { key, to } => vec![
                format!("sysctl -w {key}={to}"),
                format!("echo '{key} = {to}' >> {SYSCTL_FILE}"),
            ],
            Self::LoadModule { module } => vec![
                format!("modprobe {module}"),
                format!("echo {module} > /etc/modules-load.d/{module}.conf"),
            ],
            Self::Firewall { .. } | Self::AllowPort { .. } | Self::AcceptPort { .. } => {
                let changes = self.firewall_changes();
                changes.iter().map(FirewallChange::command).collect()
            }
            Self::Engine { action, service } => service.commands(*action),
            Self::StartUnit { unit } => ending_in("systemctl start", unit),
            Self::EnableUnit { unit } => ending_in("systemctl enable", unit),
            Self::AddAddress {
                device,
                addr,
                prefix,
                as_source,
            } => {
                let address = Address {
                    addr: *addr,
                    prefix: *prefix,
                };
                let commands = add_address(device, address, *as_source);
                commands.iter().map(shell_line).collect()
            }
            Self::CreateFolder { path } => ending_in("mkdir -p", path),
            Self::EditFile { path, edit } => vec![edit.command(path)],
            Self::StartContainer { name } => ending_in("docker start", name),
            Self::ConnectContainer { name, network } => ending_in(
                &format!("docker network connect {}", shell_quote(network)),
                name,
            ),
            Self::CreateGatewayBridge { subnet } => {
                vec![crate::remedies::gateway_bridge::create_command(subnet)]
            }

            Self::UpdateService { service, .. }
            | Self::SetVariable { service, .. }
            | Self::SetImage { service } => update_commands(service, &self.service_changes()),
            Self::ReplaceConfig {
                service,
                config,
                copy,
                edit,
                ..
            } => [
                vec![crate::service_edit::copy_config(
                    config,
                    copy,
                    &edit.sed_script(),
                )],
                update_commands(service, &self.service_changes()),
            ]
            .concat(),
            Self::RollBack { service } => ending_in("docker service rollback", service),
            Self::RemoveService { service } => ending_in("docker service rm", service),

            Self::RemoveNetwork { name } => ending_in("docker network rm", name),
            Self::CreateIngress {
                name,
                subnet,
                options,
            } => {
                let mut create = "docker network create --driver overlay --ingress".to_owned();
                if let Some(subnet) = subnet {
                    create += &format!(" --subnet {}", shell_quote(subnet));
                }
                for (key, value) in options {
                    create += &format!(" --opt {}", shell_quote(&format!("{key}={value}")));
                }
                let attach_nodes = "docker node ls -q | xargs -n 1 docker node update";
                vec![
                    format!("{create} {}", shell_quote(name)),
                    attach_nodes.to_owned(),
                ]
            }
            Self::RecreateIngress {
                network,
                subnet,
                published,
            } => recreate_ingress_commands(network, subnet, published),

            Self::SetAvailability { name, to, .. } => update_node("--availability", to, name),
            Self::LabelNode { node, label, value } => {
                update_node("--label-add", &format!("{label}={value}"), node)
            }
            Self::UnlabelNode { node, label } => update_node("--label-rm", label, node),
            Self::Promote { node } => ending_in("docker node promote", node),
            Self::Demote { name, .. } => ending_in("docker node demote", name),
            Self::RemoveNode { id, manager, waits } => {
                let id = shell_quote(id);
                let demote = manager.then(|| format!("docker node demote {id}"));
                let remove = format!("docker node rm {id}");
                let remove = if *waits {
                    with_retries(&remove)
                } else {
                    remove
                };
                demote.into_iter().chain([remove]).collect()
            }

            Self::Unlock => vec!["docker swarm unlock".to_owned()],
            Self::ForceNewCluster { flags, .. } => vec![
                BACKUP.to_owned(),
                format!("docker swarm init --force-new-cluster{flags}"),
            ],
            Self::RenewCertificate { root, flags } => {
                let state = shell_quote(&format!("{root}/swarm"));
                vec![
                    "systemctl stop docker docker.socket".to_owned(),
                    format!("cp -a {state} {state}.before"),
                    format!("rm {state}/docker-state.json"),
                    "systemctl start docker".to_owned(),
                    format!("docker swarm init --force-new-cluster{flags}"),
                ]
            }
            Self::Leave { force: true } => vec!["docker swarm leave --force".to_owned()],
            Self::Leave { force: false } => vec!["docker swarm leave".to_owned()],
            Self::Join {
                advertise, through, ..
            } => vec![join_command(advertise.as_deref(), *through)],
            Self::Init { advertise } => {
                vec![format!("docker swarm init --advertise-addr {advertise}")]
            }

            Self::Several(parts) => parts.iter().flat_map(Self::commands).collect(),
            Self::Written { command, .. } => vec![command.line()],
        }
    }

    /// Its commands on one line.
    pub fn line(&self) -> String {
        self.commands().join("; ")
    }

    /// The rules that it adds or deletes.
    pub fn firewall_changes(&self) -> Vec<FirewallChange> {
        match self {
            Self::Firewall { changes } => changes.clone(),
            Self::AllowPort { protocol, port } => vec![FirewallChange::UfwRoutePort {
                port: format!("{port}/{protocol}"),
            }],
            Self::AcceptPort { chain, rule, .. } => vec![chain.insert(rule.clone())],
            _ => Vec::new(),
        }
    }
}

/// How a person does that.
pub(super) fn remove_live_restore_flag() -> crate::Step {
    step!(
        "engine/remove-flag",
        Target::EachNode,
        key = "live-restore",
        shell_flag = "--live-restore(=[a-z]+)?"
    )
}

fn update_node(option: &str, value: &str, node: &str) -> Vec<String> {
    let (value, node) = (shell_quote(value), shell_quote(node));
    vec![format!("docker node update {option} {value} {node}")]
}

/// One update with all changes, followed by a further update for each change that takes two, such as that of a port.
fn update_commands(service: &str, changes: &[ServiceChange]) -> Vec<String> {
    let mut commands = vec![update_line(service, changes.iter().cloned())];
    let later = changes.iter().filter_map(ServiceChange::later_changes);
    commands.extend(later.map(|changes| update_line(service, changes)));
    commands
}

fn update_line(service: &str, changes: impl IntoIterator<Item = ServiceChange>) -> String {
    let service = shell_quote(service);
    match Vec::from_iter(changes)[..] {
        [ServiceChange::Replicas(count)] => format!("docker service scale {service}={count}"),
        ref changes => {
            let flags = Vec::from_iter(changes.iter().map(ServiceChange::flag));
            format!("docker service update {} {service}", flags.join(" "))
        }
    }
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
        unpublish.push(update_line(service, remove));
        publish.push(update_line(
            service,
            port_option::add_all(ports.iter().cloned()),
        ));
    }

    let wanted = Network {
        name: network.to_owned(),
        subnets: vec![subnet.to_owned()],
        ingress: true,
        ..Network::default()
    };
    [unpublish, create_again(&wanted), publish].concat()
}
