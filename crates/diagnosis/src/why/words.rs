//! The wording of *hops*, the steps in an answer of `why`: one sentence for a hop that works, and one for a hop that fails.

use swarm_model::conditions::{Observation, Statement};
use swarm_model::vitals::{Component, Connection};
use swarm_model::{Condition, Subject};

/// The wording for a whole *vital*: a measured service, port or connection.
pub(super) fn describe_vital(part: &Component) -> Statement {
    match part {
        Component::Service(name) => runs(name),
        Component::Route(connection) | Component::Dependency(connection) => {
            reaches(&connection.client, &connection.target)
        }
        other => Statement {
            holds: other.success(),
            fails: other.failure(),
        },
    }
}

pub(super) fn runs(service: &str) -> Statement {
    statement!("{service} runs", "{service} does not run all its tasks")
}

pub(super) fn reaches(client: &str, target: &str) -> Statement {
    statement!(
        "{client} reaches {target}",
        "{client} cannot reach {target}"
    )
}

/// The wording for one hop of a vital.
pub(super) fn describe_hop(part: &Component, hop: &Observation) -> Statement {
    let name = service_name(&hop.subject);
    let node = &hop.vantage;
    let object = hop.object.as_deref();
    match (hop.condition, part) {
        // The wording claims only one container: without a manager's task list, it is unknown whether all tasks run.
        (Condition::Replicas, _) => {
            statement!("a container of {name} runs", "no container of {name} runs")
        }
        (Condition::Backends, _) => {
            statement!("{node} balances {name}", "{node} does not balance {name}")
        }
        (Condition::Mesh, _) => {
            statement!(
                "the mesh on {node} reaches {name}",
                "the mesh on {node} cannot reach {name}"
            )
        }
        (_, Component::Route(connection) | Component::Dependency(connection)) => {
            describe_connection(connection, hop.condition, name)
        }
        (condition, Component::Port { port, .. }) => {
            describe_port(port.port, condition, name, object)
        }
        (condition, Component::Member { program, .. }) => {
            describe_clustered_app(program, condition, object)
        }
        (condition, _) => describe_request(condition, object),
    }
}

fn describe_connection(connection: &Connection, condition: Condition, server: &str) -> Statement {
    let Connection {
        client,
        host,
        target,
        ..
    } = connection;
    let port = connection.port.unwrap_or_default();
    match condition {
        Condition::Name => statement!("{host} resolves", "{host} does not resolve"),
        Condition::Working => statement!("{client} connects", "{client} no longer connects"),
        Condition::Delivery => {
            statement!("packets reach {server}", "packets do not reach {server}")
        }
        Condition::Listening => {
            statement!(
                "{server} listens on {port}",
                "{server} does not listen on {port}"
            )
        }
        Condition::Vip => statement!(
            "the VIP of {server} answers",
            "the VIP of {server} does not answer"
        ),
        _ => statement!(
            "{target} accepts connections",
            "{target} accepts no connections"
        ),
    }
}

pub(super) fn describe_port(
    port: u16,
    condition: Condition,
    name: &str,
    target: Option<&str>,
) -> Statement {
    match (condition, target) {
        (Condition::Settings, _) => {
            statement!("port {port} is published", "port {port} is not published")
        }
        (Condition::Published, Some(target)) => {
            statement!(
                "{name} listens on {target}",
                "{name} does not listen on {target}"
            )
        }
        (Condition::Published, None) => statement!("{name} listens", "{name} does not listen"),
        _ => statement!(
            "port {port} accepts connections",
            "port {port} accepts no connections"
        ),
    }
}

fn describe_clustered_app(program: &str, condition: Condition, address: Option<&str>) -> Statement {
    match (condition, address) {
        (Condition::Serving, Some(address)) => format!("{program} answers at {address}").into(),
        (Condition::Serving, None) => format!("{program} answers").into(),
        // This hop follows one in which the program answered at an address. Its other addresses were silent.
        (Condition::Listening, _) => format!("{program} listens only there").into(),
        _ => statement!(
            "{program} is in its cluster",
            "{program} is not in its cluster"
        ),
    }
}

/// The wording for a hop of an HTTP request. `object` is the address, backend or port that the hop is about.
fn describe_request(condition: Condition, object: Option<&str>) -> Statement {
    match (condition, object) {
        (Condition::Certificate, _) => {
            statement!("the certificate is valid", "the certificate is not valid")
        }
        (Condition::PublicAddress, Some(addr)) => {
            statement!(
                "{addr} leads to the site",
                "{addr} does not lead to the site"
            )
        }
        (Condition::PublicAddress, None) => "IPv6 does not hold clients up".into(),
        (Condition::Response, Some(backend)) => {
            statement!("{backend} serves it", "{backend} does not serve it")
        }
        (Condition::Entrance, Some(port)) => format!("clients reach port {port}").into(),
        _ => statement!("the request succeeds", "the request fails"),
    }
}

fn service_name(subject: &Subject) -> &str {
    match subject {
        Subject::Service(name) => name,
        _ => "",
    }
}
