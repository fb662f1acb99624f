//! The containers that run tasks here, and what was seen inside them.

use super::{RawArtifact, or_default};
use crate::bundle::{in_task, member};
use crate::container::{Attachment, Container, Health};
use crate::host::Protocol;
use crate::service::PublishedPort;
use crate::{ContainerId, Fact, FactGroup, NetworkId};
use serde::Deserialize;
use std::collections::BTreeMap;

#[derive(Deserialize)]
struct ContainerSummary {
    #[serde(rename = "Id")]
    id: ContainerId,
}

#[derive(Deserialize)]
#[serde(rename_all = "PascalCase")]
struct Inspected {
    #[serde(default, deserialize_with = "or_default")]
    name: String,
    #[serde(default, deserialize_with = "or_default")]
    created: String,
    #[serde(default, deserialize_with = "or_default")]
    state: State,
    #[serde(default, deserialize_with = "or_default")]
    config: Config,
    #[serde(default, deserialize_with = "or_default")]
    network_settings: NetworkSettings,
    #[serde(default, deserialize_with = "or_default")]
    host_config: HostConfig,
}

#[derive(Default, Deserialize)]
struct HostConfig {
    #[serde(rename = "Dns", default, deserialize_with = "or_default")]
    dns: Vec<String>,
}

#[derive(Default, Deserialize)]
struct State {
    #[serde(rename = "Pid", default, deserialize_with = "or_default")]
    pid: u32,
    #[serde(rename = "Paused", default, deserialize_with = "or_default")]
    paused: bool,
    #[serde(rename = "Health", default)]
    health: Option<HealthState>,
}

#[derive(Default, Deserialize)]
#[serde(rename_all = "PascalCase", default)]
struct HealthState {
    status: String,
    failing_streak: u32,
    #[serde(deserialize_with = "or_default")]
    log: Vec<HealthRun>,
}

#[derive(Default, Deserialize)]
#[serde(rename_all = "PascalCase", default)]
struct HealthRun {
    exit_code: i64,
    output: String,
}

#[derive(Default, Deserialize)]
struct Healthcheck {
    #[serde(rename = "Test", default, deserialize_with = "or_default")]
    test: Vec<String>,
}

#[derive(Deserialize)]
struct Binding {
    #[serde(rename = "HostPort", default, deserialize_with = "or_default")]
    port: String,
}

#[derive(Default, Deserialize)]
#[serde(rename_all = "PascalCase")]
struct Config {
    #[serde(default, deserialize_with = "or_default")]
    hostname: String,
    #[serde(default, deserialize_with = "or_default")]
    image: String,
    #[serde(default, deserialize_with = "or_default")]
    labels: BTreeMap<String, String>,
    #[serde(default, deserialize_with = "or_default")]
    healthcheck: Healthcheck,
}

#[derive(Default, Deserialize)]
struct NetworkSettings {
    #[serde(rename = "Networks", default, deserialize_with = "or_default")]
    networks: BTreeMap<String, EndpointSettings>,
    #[serde(rename = "Ports", default, deserialize_with = "or_default")]
    ports: BTreeMap<String, Option<Vec<Binding>>>,
}

#[derive(Deserialize)]
struct EndpointSettings {
    #[serde(rename = "NetworkID", default, deserialize_with = "or_default")]
    network: NetworkId,
    #[serde(rename = "IPAddress", default, deserialize_with = "or_default")]
    addr: String,
    #[serde(rename = "Aliases", default, deserialize_with = "or_default")]
    aliases: Vec<String>,
}

/// The containers of the list that could be inspected. One that could not be has ended since it was listed.
pub(crate) fn containers(list: RawArtifact<'_>) -> Fact<Vec<Container>> {
    list.json().map(|listed: Vec<ContainerSummary>| {
        let mut containers: Vec<_> = listed
            .into_iter()
            .filter_map(|it| container(list, it.id))
            .collect();
        containers.sort_by(|a, b| (&a.name, &a.id).cmp(&(&b.name, &b.id)));
        containers
    })
}

fn container(list: RawArtifact<'_>, id: ContainerId) -> Option<Container> {
    let inspected = list.bundle.artifacts.get(&member(list.path, id.as_str()))?;
    let seen: Inspected = serde_json::from_str(&super::lossy(inspected)).ok()?;
    let label = |name: &str| seen.config.labels.get(name).cloned().unwrap_or_default();
    let [netns, hosts, resolv_conf] =
        ["netns.json", "hosts", "resolv.conf"].map(|file| in_task(&id, file));
    let inside = |path| RawArtifact {
        need: FactGroup::TaskNetns,
        path,
        ..list
    };
    let attachment = |(name, settings): (&String, &EndpointSettings)| Attachment {
        network: settings.network.clone(),
        name: name.clone(),
        addr: settings.addr.parse().ok(),
        aliases: settings.aliases.clone(),
    };
    let health = |state: &HealthState| {
        let failed = state
            .log
            .last()
            .filter(|last| last.exit_code != 0 && state.status != "healthy");
        let failure = failed.map(|last| last.output.clone());
        Health {
            test: seen.config.healthcheck.test.clone(),
            streak: state.failing_streak,
            failure,
        }
    };
    let port = |(target, bindings): (&String, &Option<Vec<Binding>>)| {
        let (target, published) = (
            target.strip_suffix("/tcp")?,
            &bindings.as_ref()?.first()?.port,
        );
        let (published, target) = (published.parse().ok()?, target.parse().ok()?);
        Some(PublishedPort {
            protocol: Some(Protocol::Tcp),
            published,
            target,
            ingress: false,
        })
    };
    Some(Container {
        health: seen.state.health.as_ref().map(health),
        ports: seen
            .network_settings
            .ports
            .iter()
            .filter_map(port)
            .collect(),
        name: seen.name.trim_start_matches('/').to_owned(),
        task: label("com.docker.swarm.task.id").as_str().into(),
        service: label("com.docker.swarm.service.id").as_str().into(),
        service_name: label("com.docker.swarm.service.name"),
        image: seen.config.image.clone(),
        hostname: seen.config.hostname.clone(),
        pid: seen.state.pid,
        paused: seen.state.paused,
        created: seen.created.parse().ok(),
        attachments: seen
            .network_settings
            .networks
            .iter()
            .map(attachment)
            .collect(),
        dns: seen
            .host_config
            .dns
            .iter()
            .filter_map(|server| server.parse().ok())
            .collect(),
        netns: inside(&netns).json(),
        hosts: inside(&hosts)
            .text()
            .map(|text| super::hosts::hosts_file(&text)),
        resolv_conf: inside(&resolv_conf)
            .text()
            .map(|text| super::resolv_conf::resolv_conf(&text)),
        id,
    })
}
