//! Finds mistakes in the setup of Traefik and Portainer's agent, which read the swarm through the Docker socket.

use super::view::Mount;
use super::{Flaw, Setting, Workload};
use crate::Confidence;
use crate::ServiceChange;
use crate::UpdateOption;
use crate::apps::traefik::docker_provider;

const SOCKET: &str = "/var/run/docker.sock";
/// The variable with the name by which the agents of Portainer find each other.
const CLUSTER: &str = "AGENT_CLUSTER_ADDR";

/// A program that needs the Docker socket.
pub struct Access {
    pub title: &'static str,
    /// Whether it has to run on a manager.
    pub manager: bool,
}

/// Recognises Portainer's agent, and a Traefik that uses the socket rather than a TCP endpoint.
pub fn needed_engine_access(service: &Workload<'_>) -> Option<Access> {
    let (name, _) = swarm_facts::service::name_and_tag(service.image);
    if name == "portainer/agent" || name.ends_with("/portainer/agent") {
        return Some(Access {
            title: "Portainer's agent",
            manager: false,
        });
    }

    let env = service.env.iter().map(|(name, value)| (*name, value.value));
    let provider = docker_provider(service.image, service.command.iter().copied(), env)
        .filter(|provider| !provider.remote)?;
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

/// Finds a socket that is not mounted, and Portainer agents that look for each other at a VIP.
pub fn flaws(service: &Workload<'_>, workloads: &[Workload<'_>]) -> Vec<Flaw> {
    let Some(access) = needed_engine_access(service) else {
        return Vec::new();
    };
    [
        find_missing_socket(service, &access, workloads),
        find_wrong_cluster_address(service, workloads),
    ]
    .into_iter()
    .flatten()
    .collect()
}

/// Whether a mount can bring the socket of an engine into the container.
fn brings_socket(mount: &Mount<'_>, service: &Workload<'_>, workloads: &[Workload<'_>]) -> bool {
    let source = mount.source.trim_end_matches('/');
    let is_at_socket_path = covers_socket_path(mount, service);
    if mount.bind {
        // A configuration file may name another path, so an engine's socket counts wherever it is mounted.
        return is_at_socket_path
            || source.ends_with("docker.sock")
            || source.ends_with("podman.sock");
    }

    // A volume has a socket only if another service, such as a socket proxy, puts it there.
    let mut other_mounts = workloads
        .iter()
        .filter(|other| other.name.value != service.name.value)
        .flat_map(|other| &other.mounts);
    is_at_socket_path
        && !source.is_empty()
        && other_mounts.any(|other| other.value.source == mount.source)
}

/// Whether the mount covers a default path of the socket, or a `unix://` endpoint in the service's settings.
fn covers_socket_path(mount: &Mount<'_>, service: &Workload<'_>) -> bool {
    let target = mount.target.trim_end_matches('/');
    let arguments = service.command.iter().map(|word| word.as_str());
    let variables = service.env.values().map(|setting| setting.value);
    let endpoints = arguments
        .chain(variables)
        .filter_map(|text| text.split_once("unix://"))
        .map(|(_, path)| path);

    endpoints
        .chain([SOCKET, "/run/docker.sock"])
        .filter_map(|path| path.strip_prefix(target))
        .any(|rest| rest.is_empty() || rest.starts_with('/'))
}

fn find_missing_socket(
    service: &Workload<'_>,
    access: &Access,
    workloads: &[Workload<'_>],
) -> Option<Flaw> {
    if service
        .mounts
        .iter()
        .any(|mount| brings_socket(&mount.value, service, workloads))
    {
        return None;
    }

    // The socket may have been put under `environment` instead of `volumes`.
    let name = service.name.value;
    let misplaced = service.env.iter().find(|(key, setting)| {
        key.contains("docker.sock") || setting.value.contains("docker.sock")
    });
    let mut settings = vec![service.shown(format!("no mount of {SOCKET}"))];
    if let Some((key, setting)) = misplaced {
        settings.push(Setting {
            line: setting.line,
            value: format!("{key} names the socket"),
        });
    }

    Some(Flaw {
        summary: format!("{name} runs {} but does not mount {SOCKET}", access.title),
        settings,
        confidence: Confidence::High,
        title: format!("Mount the Docker socket in {name}"),
        edit: format!("add `- {SOCKET}:{SOCKET}` under volumes"),
        update: (
            "mount the socket".to_owned(),
            Some(UpdateOption::MountAdd.with(format!("type=bind,src={SOCKET},dst={SOCKET}"))),
        ),
    })
}

/// The agents find each other only through `tasks.SERVICE`. A single agent, or a name that is no known service, is not judged.
fn find_wrong_cluster_address(service: &Workload<'_>, workloads: &[Workload<'_>]) -> Option<Flaw> {
    let Setting { line, value } = *service.env.get(CLUSTER)?;
    let host = value.trim_start_matches("tasks.");
    let names_own_tasks = value.starts_with("tasks.") && service.is_called(host);
    let names_known_service = workloads.iter().any(|other| other.is_called(host));
    if names_own_tasks || !service.has_several_tasks || !names_known_service {
        return None;
    }

    let name = service.name.value;
    let wanted = format!("tasks.{name}");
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
            Some(ServiceChange::variable(CLUSTER, wanted)),
        ),
    })
}
