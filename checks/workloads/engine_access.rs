//! Traefik and Portainer's agent read the swarm through the socket of the engine.

use super::{Flaw, Setting, Workload};
use crate::Confidence;
use crate::model::traefik::provider;

const SOCKET: &str = "/var/run/docker.sock";
/// The variable with the name by which the agents of Portainer find each other.
const CLUSTER: &str = "AGENT_CLUSTER_ADDR";

/// What a service needs of the engine.
pub(crate) struct Access {
    pub(crate) title: &'static str,
    /// Whether it has to run on a manager.
    pub(crate) manager: bool,
}

/// `None` for other programs, and for a Traefik with a TCP endpoint.
pub(crate) fn access(service: &Workload<'_>) -> Option<Access> {
    let (name, _) = facts::service::name_and_tag(service.image);
    if name == "portainer/agent" || name.ends_with("/portainer/agent") {
        return Some(Access { title: "Portainer's agent", manager: false });
    }
    let env = service.env.iter().map(|(name, value)| (*name, value.value));
    let provider = provider(service.image, service.command.iter().copied(), env).filter(|it| !it.remote)?;
    let title =
        if provider.swarm { "Traefik with the swarm provider" } else { "Traefik with the Docker provider" };
    Some(Access { title, manager: provider.swarm })
}

/// A socket that is not mounted, and agents that look for each other at a VIP.
pub(crate) fn flaws(service: &Workload<'_>, all: &[Workload<'_>]) -> Vec<Flaw> {
    let Some(access) = access(service) else { return Vec::new() };
    [socket(service, &access), cluster(service, all)].into_iter().flatten().collect()
}

fn socket(service: &Workload<'_>, access: &Access) -> Option<Flaw> {
    // The socket of Podman or of a rootless engine, or the folder that has it.
    let has_it = |path: &str| path.ends_with(".sock") || path.trim_end_matches('/').ends_with("/run");
    if service.mounts.iter().any(|it| has_it(it.value.source) || !it.value.bind && has_it(it.value.target)) {
        return None;
    }
    let name = service.name.value;
    let misplaced =
        service.env.iter().find(|(key, it)| key.contains("docker.sock") || it.value.contains("docker.sock"));
    let misplaced =
        misplaced.map(|(key, it)| Setting { line: it.line, value: format!("{key} names the socket") });
    Some(Flaw {
        summary: format!("{name} runs {}, and {SOCKET} is not mounted", access.title),
        settings: [service.shown(format!("no mount of {SOCKET}"))].into_iter().chain(misplaced).collect(),
        confidence: Confidence::High,
        title: format!("Mount the Docker socket in {name}"),
        edit: format!("add under volumes: - {SOCKET}:{SOCKET}"),
        update: (
            "mount the socket".to_owned(),
            Some(format!("--mount-add type=bind,src={SOCKET},dst={SOCKET}")),
        ),
    })
}

fn cluster(service: &Workload<'_>, all: &[Workload<'_>]) -> Option<Flaw> {
    let Setting { line, value } = *service.env.get(CLUSTER)?;
    let host = value.trim_start_matches("tasks.");
    let is_right = host != value && service.is_called(host);
    if is_right || !service.has_several_tasks || !all.iter().any(|it| it.is_called(host)) {
        return None;
    }
    let (name, wanted) = (service.name.value, format!("tasks.{}", service.name.value));
    Some(Flaw {
        summary: format!(
            "{name} looks for the other agents at {value} ({CLUSTER}), and its tasks answer at {wanted}"
        ),
        settings: vec![Setting { line, value: format!("{CLUSTER}={value}") }],
        confidence: Confidence::High,
        title: format!("Correct {CLUSTER} of {name}"),
        edit: format!("line {line}: {CLUSTER}={wanted}"),
        update: ("name its tasks".to_owned(), Some(format!("--env-add {CLUSTER}={wanted}"))),
    })
}
