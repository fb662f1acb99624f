//! A program that reaches the engine through a socket proxy gets a worker's answers if that proxy runs on a worker.

use super::Reason;
use swarm_facts::TaskState;
use swarm_facts::only;
use swarm_facts::service::{Service, Task};
use swarm_model::{CheckContext, Target};

pub(super) fn explain(client: &Service, ctx: &CheckContext<'_>) -> Option<Reason> {
    let services = ctx.snapshot.services.get().ok()?;
    // A client that has the socket itself needs no proxy.
    if client.mounts_engine_socket() {
        return None;
    }

    let proxies = services
        .iter()
        .filter(|other| other.mounts_engine_socket() && share_a_network(other, client));
    // With several proxies, it is unknown which one the client uses.
    let proxy = only(proxies)?;
    let is_on_worker = ctx.tasks_of(proxy).any(|task| runs_on_worker(task, ctx));
    is_on_worker.then(|| Reason {
        clause: format!("{} has the socket and runs there", proxy.name),
        remedy: remedy!(
            "service/keep-on-managers",
            Target::AnyManager,
            service = proxy.name
        ),
    })
}

fn share_a_network(left: &Service, right: &Service) -> bool {
    left.networks
        .iter()
        .any(|network| right.networks.contains(network))
}

fn runs_on_worker(task: &Task, ctx: &CheckContext<'_>) -> bool {
    let node = task
        .node
        .as_ref()
        .and_then(|id| ctx.node(id).ok().flatten());
    task.state == TaskState::Running && node.is_some_and(|node| !node.wants_manager)
}
