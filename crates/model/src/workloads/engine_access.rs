//! Traefik and Portainer's agent read the swarm through the socket of the engine.

use super::view::Mount;
use super::{Flaw, Setting, Workload};
use crate::Confidence;
use crate::apps::traefik::provider;

const SOCKET: &str = "/var/run/docker.sock";
/// The variable with the name by which the agents of Portainer find each other.
const CLUSTER: &str = "AGENT_CLUSTER_ADDR";

/// What a service needs of the engine.
pub struct Access {
    pub title: &'static str,
    /// Whether it has to run on a manager.
    pub manager: bool,
}

/// `None` for other programs, and for a Traefik with a TCP endpoint.
pub fn access(service: &Workload<'_>) -> Option<Access> {
    let (name, _) = swarm_facts::service::name_and_tag(service.image);
    if name == "portainer/agent" || name.ends_with("/portainer/agent") {
        return Some(Access {
            title: "Portainer's agent",
            manager: false,
        });
    }
    let env = service.env.iter().map(|(name, value)| (*name, value.value));
    let provider =
        provider(service.image, service.command.iter().copied(), env).filter(|it| !it.remote)?;
    let title = if provider.swarm {
        "Traefik with the swarm provider"
    } else {
        "Traefik with the Docker provider"
    };
    Some(Access {
        title,
        manager: provider.swarm,
    })
}

/// A socket that is not mounted, and agents that look for each other at a VIP.
pub fn flaws(service: &Workload<'_>, all: &[Workload<'_>]) -> Vec<Flaw> {
    let Some(access) = access(service) else {
        return Vec::new();
    };
    [socket(service, &access, all), cluster(service, all)]
        .into_iter()
        .flatten()
        .collect()
}

/// Whether a mount can bring the socket of an engine into the container.
fn brings_socket(mount: &Mount<'_>, service: &Workload<'_>, all: &[Workload<'_>]) -> bool {
    let (source, target) = (
        mount.source.trim_end_matches('/'),
        mount.target.trim_end_matches('/'),
    );
    let texts = service
        .command
        .iter()
        .map(|word| word.as_str())
        .chain(service.env.values().map(|it| it.value));
    let mut endpoints = texts
        .filter_map(|text| Some(text.split_once("unix://")?.1))
        .chain([SOCKET, "/run/docker.sock"]);
    let is_used = endpoints.any(|path| {
        path.strip_prefix(target)
            .is_some_and(|rest| rest.is_empty() || rest.starts_with('/'))
    });
    if mount.bind {
        // A configuration file may name an engine's socket at another path.
        let is_engine = ["docker.sock", "podman.sock"]
            .iter()
            .any(|name| source.ends_with(name));
        return is_engine || is_used;
    }
    // A volume has a socket only if another service, such as a socket proxy, puts it there.
    let mut others = all
        .iter()
        .filter(|other| other.name.value != service.name.value);
    is_used
        && !source.is_empty()
        && others.any(|other| {
            other
                .mounts
                .iter()
                .any(|it| it.value.source == mount.source)
        })
}

fn socket(service: &Workload<'_>, access: &Access, all: &[Workload<'_>]) -> Option<Flaw> {
    if service
        .mounts
        .iter()
        .any(|mount| brings_socket(&mount.value, service, all))
    {
        return None;
    }
    let name = service.name.value;
    let misplaced = service
        .env
        .iter()
        .find(|(key, it)| key.contains("docker.sock") || it.value.contains("docker.sock"));
    let misplaced = misplaced.map(|(key, it)| Setting {
        line: it.line,
        value: format!("{key} names the socket"),
    });
    Some(Flaw {
        summary: format!("{name} runs {} but does not mount {SOCKET}", access.title),
        settings: [service.shown(format!("no mount of {SOCKET}"))]
            .into_iter()
            .chain(misplaced)
            .collect(),
        confidence: Confidence::High,
        title: format!("Mount the Docker socket in {name}"),
        edit: format!("add `- {SOCKET}:{SOCKET}` under volumes"),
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
            "{name} looks for the other agents at {value} ({CLUSTER}), but its tasks answer at {wanted}"
        ),
        settings: vec![Setting {
            line,
            value: format!("{CLUSTER}={value}"),
        }],
        confidence: Confidence::High,
        title: format!("Correct {CLUSTER} of {name}"),
        edit: format!("write {CLUSTER}={wanted}"),
        update: (
            "name its tasks".to_owned(),
            Some(format!("--env-add {CLUSTER}={wanted}")),
        ),
    })
}
