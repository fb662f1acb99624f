//! The removal of a network, and the command that creates it again.

use super::retried;
use crate::CheckContext;
use crate::port_option::{added, removed};
use crate::remedy::shell_quote;
use swarm_facts::network::Network;
use swarm_facts::service::Service;

/// The seconds in which a node detaches a task that has stopped.
const TEARDOWN: u64 = 15;

/// What happens to the services in the block of [`create_again_in_use`].
pub fn about_services(ctx: &CheckContext<'_>) -> &'static str {
    match ctx.snapshot.services.get() {
        Ok(_) => "the services are down until you finish",
        Err(_) => "first detach the services; a run on a manager prints those commands, too",
    }
}

/// Saves the specification, and removes the network only if that succeeded. It appends, so a second run loses nothing.
pub fn save_and_remove(network: &str) -> String {
    format!(
        "{} && docker network rm {}",
        save(network),
        shell_quote(network)
    )
}

fn save(network: &str) -> String {
    let file = shell_quote(&format!("{}.network.json", network.replace('/', "_")));
    format!("docker network inspect {} >> {file}", shell_quote(network))
}

/// Saves and removes an overlay, and creates it with the settings of `wanted`, but for IPv6 subnets, which swarm does not assign.
pub fn create_again(wanted: &Network) -> Vec<String> {
    if wanted.ingress {
        patiently(wanted).into()
    } else {
        vec![save_and_remove(&wanted.name), create(wanted)]
    }
}

/// The same for networks in use, as one block for a manager: it stops and detaches their services, and brings them back. Without
/// the list of services, which only a manager has, that is left to the operator.
pub fn create_again_in_use(wanted: &[Network], ctx: &CheckContext<'_>) -> Vec<String> {
    let services = ctx.snapshot.services.items().iter();
    let (graces, (detach, attach)): (Vec<_>, (Vec<_>, Vec<_>)) = services
        .filter_map(|service| Some((service.stop_seconds(), updates(service, wanted)?)))
        .unzip();
    // The managers remove the ingress network under a task that still stops, and its node then keeps a copy that blocks the name.
    // `docker service ps` does not list such a task.
    let wait = graces
        .into_iter()
        .max()
        .map(|grace| format!("sleep {}", grace.saturating_add(TEARDOWN)));
    detach
        .into_iter()
        .chain(wait)
        .chain(wanted.iter().flat_map(patiently))
        .chain(attach)
        .collect()
}

/// The commands that take a service off the networks and put it back; `None` if it is on none of them.
fn updates(service: &Service, networks: &[Network]) -> Option<(String, String)> {
    let mut options = Vec::new();
    for network in networks {
        let name = &network.name;
        if network.ingress {
            let ports = service.ports.iter().filter(|port| port.ingress);
            options.extend(ports.map(|it| {
                (
                    format!("--publish-rm {}", removed(it)),
                    format!("--publish-add {}", added(it)),
                )
            }));
        } else if service.networks.iter().any(|id| id == network.id.as_str()) {
            let aliases = service
                .network_aliases
                .iter()
                .filter(|(on, _)| on == network.id.as_str());
            let aliases: String = aliases
                .map(|(_, alias)| format!(",alias={alias}"))
                .collect();
            let attachment = shell_quote(&format!("name={name}{aliases}"));
            options.push((
                format!("--network-rm {}", shell_quote(name)),
                format!("--network-add {attachment}"),
            ));
        }
    }
    options.first()?;
    // Tasks that started without the network might fail, and a failed update leaves old tasks on it.
    options.push(match service.replicas {
        Some(replicas) => ("--replicas 0".to_owned(), format!("--replicas {replicas}")),
        None => (
            "--constraint-add node.id==none".to_owned(),
            "--constraint-rm node.id==none".to_owned(),
        ),
    });
    let (detach, attach): (Vec<_>, Vec<_>) = options.into_iter().unzip();
    let update = |options: Vec<String>| {
        format!(
            "docker service update -d {} {}",
            options.join(" "),
            shell_quote(&service.name)
        )
    };
    Some((update(detach), update(attach)))
}

/// Removes and creates a network. Both are refused for some seconds, until tasks have stopped and the node has let the old one go.
fn patiently(wanted: &Network) -> [String; 2] {
    // The command asks before it removes the ingress network, and would take the next pasted line as the answer.
    let answer = if wanted.ingress { "echo y | " } else { "" };
    let remove = format!("{answer}docker network rm {}", shell_quote(&wanted.name));
    [
        format!("{} && {}", save(&wanted.name), retried(&remove)),
        retried(&create(wanted)),
    ]
}

fn create(wanted: &Network) -> String {
    let flags = [
        (wanted.ingress, "--ingress"),
        (wanted.internal, "--internal"),
        (wanted.attachable, "--attachable"),
        (wanted.encrypted, "--opt encrypted"),
    ];
    let mut words = vec!["docker network create --driver overlay".to_owned()];
    words.extend(
        flags
            .iter()
            .filter(|(is_set, _)| *is_set)
            .map(|(_, flag)| (*flag).to_owned()),
    );
    let subnets = wanted.subnets.iter().filter(|subnet| !subnet.contains(':'));
    words.extend(subnets.map(|subnet| format!("--subnet {}", shell_quote(subnet))));
    // `docker stack deploy` finds its networks by this label, and fails for a name that exists without it.
    words.extend(
        wanted
            .stack
            .iter()
            .map(|stack| format!("--label com.docker.stack.namespace={}", shell_quote(stack))),
    );
    words.extend(
        wanted
            .mtu
            .map(|mtu| format!("--opt com.docker.network.driver.mtu={mtu}")),
    );
    words.push(shell_quote(&wanted.name));
    words.join(" ")
}

#[cfg(test)]
mod tests {
    use super::{Network, create, save_and_remove};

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
            create(&Network {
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
