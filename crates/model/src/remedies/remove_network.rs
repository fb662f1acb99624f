//! The removal of a network, and the command that creates it again.

use super::with_retries;
use crate::Change;
use crate::CheckContext;
use crate::ServiceChange;
use crate::UpdateOption;
use crate::port_option::{publish_add_value, publish_rm_value};
use crate::remedy::shell_quote;
use crate::service_change::update_command;
use swarm_facts::network::Network;
use swarm_facts::service::Service;

/// How long a node takes to detach a task that has stopped.
const TEARDOWN_SECS: u64 = 15;

/// The remark on what happens to the services during [`create_again_in_use`].
pub fn about_services(ctx: &CheckContext<'_>) -> &'static str {
    let are_services_known = ctx.snapshot.services.get().is_ok();
    if are_services_known {
        "the services are down until you finish"
    } else {
        "first detach the services; a run on a manager prints those commands, too"
    }
}

/// Saves the specification, and removes the network only if that succeeded. It appends, so a second run loses nothing.
pub fn save_and_remove(network: &str) -> String {
    format!(
        "{} && docker network rm {}",
        save_command(network),
        shell_quote(network)
    )
}

fn save_command(network: &str) -> String {
    let file = shell_quote(&format!("{}.network.json", network.replace('/', "_")));
    format!("docker network inspect {} >> {file}", shell_quote(network))
}

/// Saves and removes an overlay, and creates it with the settings of `wanted`. IPv6 subnets are left out, as swarm assigns none.
pub fn create_again(wanted: &Network) -> Vec<String> {
    if wanted.ingress {
        recreate_with_retries(wanted).into()
    } else {
        vec![save_and_remove(&wanted.name), create_command(wanted)]
    }
}

/// Like [`create_again`], for networks in use: also stops and detaches their services, and brings them back afterwards.
/// Without the service list, which only a manager has, that part is left to the operator.
pub fn create_again_in_use(wanted: &[Network], ctx: &CheckContext<'_>) -> Vec<Change> {
    let updates: Vec<_> = ctx
        .snapshot
        .services
        .items()
        .iter()
        .filter_map(|service| Reattachment::plan(service, wanted))
        .collect();

    let mut commands: Vec<_> = updates
        .iter()
        .map(|update| update.command(&update.detach))
        .collect();
    // The managers remove the ingress network even while a task is still stopping, and its node then keeps a copy that blocks the
    // name. `docker service ps` does not list such a task, so wait for a fixed time.
    if let Some(stop_secs) = updates
        .iter()
        .map(|update| update.service.stop_seconds())
        .max()
    {
        commands.push(format!("sleep {}", stop_secs.saturating_add(TEARDOWN_SECS)).into());
    }
    commands.extend(
        wanted
            .iter()
            .flat_map(recreate_with_retries)
            .map(Change::from),
    );
    commands.extend(updates.iter().map(|update| update.command(&update.attach)));
    commands
}

/// The options of `docker service update` that take a service off some networks, and put it back.
struct Reattachment<'a> {
    service: &'a Service,
    detach: Vec<ServiceChange>,
    attach: Vec<ServiceChange>,
}

impl<'a> Reattachment<'a> {
    /// Returns `None` if the service is on none of the networks.
    fn plan(service: &'a Service, networks: &[Network]) -> Option<Self> {
        let mut detach = Vec::new();
        let mut attach = Vec::new();
        for network in networks {
            if network.ingress {
                for port in service.ports.iter().filter(|port| port.ingress) {
                    detach.push(UpdateOption::PublishRm.with(publish_rm_value(port)));
                    attach.push(UpdateOption::PublishAdd.with(publish_add_value(port)));
                }
            } else if service.networks.iter().any(|id| id == network.id.as_str()) {
                detach.push(UpdateOption::NetworkRm.with(&network.name));
                attach.push(network_add_option(service, network));
            }
        }
        if detach.is_empty() {
            return None;
        }

        // Tasks that start without the network might fail, and a failed update leaves old tasks on it. So run none meanwhile.
        if let Some(replicas) = service.replicas {
            detach.push(ServiceChange::Replicas(0));
            attach.push(ServiceChange::Replicas(replicas));
        } else {
            // A global service cannot be scaled, so give it a constraint that no node satisfies.
            detach.push(ServiceChange::Constraint("node.id==none".into()));
            attach.push(ServiceChange::ConstraintGone("node.id==none".into()));
        }
        Some(Self {
            service,
            detach,
            attach,
        })
    }

    fn command(&self, changes: &[ServiceChange]) -> Change {
        update_command(
            [&[UpdateOption::Detach.on()], changes].concat(),
            &self.service.name,
        )
    }
}

fn network_add_option(service: &Service, network: &Network) -> ServiceChange {
    let mut attachment = format!("name={}", network.name);
    for (id, alias) in &service.network_aliases {
        if id == network.id.as_str() {
            attachment += &format!(",alias={alias}");
        }
    }
    UpdateOption::NetworkAdd.with(attachment)
}

/// Docker refuses both the removal and the creation for some seconds, until tasks have stopped and the node has let go of the network.
fn recreate_with_retries(wanted: &Network) -> [String; 2] {
    // `docker network rm` asks before it removes the ingress network, and would take the next pasted line as the answer.
    let answer = if wanted.ingress { "echo y | " } else { "" };
    let remove = format!("{answer}docker network rm {}", shell_quote(&wanted.name));
    [
        format!(
            "{} && {}",
            save_command(&wanted.name),
            with_retries(&remove)
        ),
        with_retries(&create_command(wanted)),
    ]
}

fn create_command(wanted: &Network) -> String {
    let flags = [
        (wanted.ingress, "--ingress"),
        (wanted.internal, "--internal"),
        (wanted.attachable, "--attachable"),
        (wanted.encrypted, "--opt encrypted"),
    ];

    let mut words = vec!["docker network create --driver overlay".to_owned()];
    for (is_set, flag) in flags {
        if is_set {
            words.push(flag.to_owned());
        }
    }
    let ipv4_subnets = wanted.subnets.iter().filter(|subnet| !subnet.contains(':'));
    words.extend(ipv4_subnets.map(|subnet| format!("--subnet {}", shell_quote(subnet))));
    // `docker stack deploy` finds its networks by this label, and fails for a name that exists without it.
    if let Some(stack) = &wanted.stack {
        words.push(format!(
            "--label com.docker.stack.namespace={}",
            shell_quote(stack)
        ));
    }
    if let Some(mtu) = wanted.mtu {
        words.push(format!("--opt com.docker.network.driver.mtu={mtu}"));
    }
    words.push(shell_quote(&wanted.name));
    words.join(" ")
}

#[cfg(test)]
mod tests {
    use super::{Network, create_command, save_and_remove};

    #[test]
    fn a_network_keeps_its_other_settings() {
        let (name, stack) = ("shop_back".into(), Some("shop".into()));
        let network = Network {
            name,
            stack,
            attachable: true,
            encrypted: true,
            mtu: Some(1400),
            ..Network::default()
        };
        assert_eq!(
            create_command(&Network {
                subnets: vec!["10.9.0.0/22".into()],
                ..network
            }),
            "docker network create --driver overlay --attachable --opt encrypted --subnet 10.9.0.0/22 --label \
             com.docker.stack.namespace=shop --opt com.docker.network.driver.mtu=1400 shop_back"
        );
    }

    #[test]
    fn the_specification_is_saved_in_the_current_directory_before_the_removal() {
        assert_eq!(
            save_and_remove("/a b"),
            "docker network inspect '/a b' >> '_a b.network.json' && docker network rm '/a b'"
        );
    }
}
