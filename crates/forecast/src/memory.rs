//! Recognizes the servers whose data is in memory. They save it only if they are set up to, and are given the time.

use swarm_facts::Host;
use swarm_facts::inventory::TaskContainer;
use swarm_facts::service::{Service, base_name};

/// How the names of their images and programs begin.
const STORES: [&str; 10] = [
    "activemq",
    "dragonfly",
    "hazelcast",
    "keydb",
    "mosquitto",
    "nats",
    "rabbitmq",
    "redis",
    "tarantool",
    "valkey",
];
/// How the names of their clients and tools end.
const TOOLS: [&str; 4] = ["-cli", "commander", "exporter", "insight"];

fn is_store(name: &str) -> bool {
    STORES.iter().any(|store| name.starts_with(store))
        && !TOOLS.iter().any(|tool| name.ends_with(tool))
}

fn runs_store<'a>(image: &str, command: impl IntoIterator<Item = &'a String>) -> bool {
    let words = command.into_iter().flat_map(|line| line.split_whitespace());
    let programs = Vec::from_iter(
        words
            .filter(|word| !word.contains([':', '=']))
            .map(base_name),
    );
    let runs_server = programs
        .iter()
        .any(|name| name.ends_with("-server") && is_store(name));
    // The image of a server is also used for its client.
    let runs_client = programs.iter().any(|name| name.ends_with("-cli"));
    runs_server || (is_store(base_name(image)) && !runs_client)
}

pub(crate) fn is_memory_store(service: &Service) -> bool {
    runs_store(&service.image, service.command.iter().chain(&service.args))
}

pub(crate) fn holds_memory_store(task: &TaskContainer, host: &Host) -> bool {
    let mut containers = host.containers.items().iter();
    let container = containers.find(|container| container.id == task.id);
    container.is_some_and(|container| runs_store(&container.image, &container.command))
}

#[cfg(test)]
mod tests {
    use super::runs_store;

    #[test]
    fn a_store_is_told_from_its_clients() {
        for (image, command, expected) in [
            ("bitnami/redis-cluster:7", "", true),
            ("shop:1", "sh -c /usr/bin/valkey-server --save 1", true),
            ("redis:7", "sh -c while redis-cli ping", false),
            ("oliver006/redis_exporter", "", false),
            (
                "shop:1",
                "worker --queue redis://cache --wait-for redis",
                false,
            ),
        ] {
            assert_eq!(
                runs_store(image, [&command.to_owned()]),
                expected,
                "{image}"
            );
        }
    }
}
