//! The service through which a program without the engine's socket asks the engine.

use super::Reason;
use swarm_facts::TaskState;
use swarm_facts::only;
use swarm_facts::service::{Service, Task};
use swarm_model::{CheckContext, Target};

pub(super) fn reason(client: &Service, ctx: &CheckContext<'_>) -> Option<Reason> {
    let has_socket = Service::mounts_engine_socket;
    let is_near = |other: &Service| {
        other
            .networks
            .iter()
            .any(|network| client.networks.contains(network))
    };
    let services = ctx.snapshot.services.get().ok()?;
    if has_socket(client) {
        return None;
    }
    let proxies = services
        .iter()
        .filter(|other| has_socket(other) && is_near(other));
    let proxy = only(proxies)?;
    let is_on_worker = |task: &Task| {
        let node = task
            .node
            .as_ref()
            .and_then(|id| ctx.node(id).ok().flatten());
        task.state == TaskState::Running && node.is_some_and(|node| !node.wants_manager)
    };
    ctx.tasks_of(proxy).any(is_on_worker).then(|| Reason {
        clause: format!("{} has the socket and runs there", proxy.name),
        remedy: remedy!(
            "service/keep-on-managers",
            Target::AnyManager,
            service = proxy.name
        ),
    })
}
