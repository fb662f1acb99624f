//! Asks firewalld for its zones, and what they allow. With its iptables backend, the zones are the only way to distinguish its rules from an administrator's.

use crate::artifact::ArtifactLocation;
use crate::{Artifact, Session};
use std::collections::{BTreeSet, HashMap};
use swarm_facts::host::{Firewalld, Opening, ZoneOpenings};
use swarm_facts::{GapReason, artifact};
use zbus::proxy::{CacheProperties, MethodFlags};
use zbus::{Connection, OwnedObjectPath, Proxy, connection, proxy};

const SYSTEM_BUS: &str = "unix:path=/run/dbus/system_bus_socket";
const NAME: &str = "org.fedoraproject.FirewallD1";
const OBJECT: &str = "/org/fedoraproject/FirewallD1";
const ZONE_INTERFACE: &str = "org.fedoraproject.FirewallD1.zone";
const CONFIG_OBJECT: &str = "/org/fedoraproject/FirewallD1/config";
const CONFIG_INTERFACE: &str = "org.fedoraproject.FirewallD1.config";
const CONFIG_ZONE_INTERFACE: &str = "org.fedoraproject.FirewallD1.config.zone";
/// The engine's own zone, which it sets up at each start.
const ENGINE_ZONE: &str = "docker";

pub(crate) async fn collect_firewalld(session: &Session) -> Vec<Artifact> {
    let place = ArtifactLocation::of::<artifact::Firewalld>("D-Bus: getZones of firewalld");
    if let Some(why) = session.off_node_gap() {
        return vec![place.unavailable(why)];
    }

    // Most hosts have no firewalld, so the absence of an answer leaves no check incomplete.
    let deadline = session.options.probe_deadline;
    let Ok(Ok((bus, zones))) = tokio::time::timeout(deadline, query_zones()).await else {
        let reason = "no firewalld answers".into();
        return vec![place.unavailable(GapReason::NotApplicable { reason })];
    };
    let openings = tokio::time::timeout(deadline, query_openings(&bus)).await;
    let openings = openings.ok().and_then(Result::ok).unwrap_or_default();
    vec![place.collected_as_json(&Firewalld { zones, openings })]
}

async fn proxy_of<'a>(
    bus: &Connection,
    object: &'a str,
    interface: &'a str,
) -> zbus::Result<Proxy<'a>> {
    proxy::Builder::new(bus)
        .destination(NAME)
        .path(object)
        .interface(interface)
        .cache_properties(CacheProperties::No)
        .build()
        .await
}

async fn query_zones() -> zbus::Result<(Connection, Vec<String>)> {
    let bus = connection::Builder::address(SYSTEM_BUS).build().await?;
    let firewalld = proxy_of(&bus, OBJECT, ZONE_INTERFACE).await?;

    // Without this flag, the bus would start a firewalld that is installed and stopped.
    let flags = MethodFlags::NO_AUTO_START;
    let zones = firewalld.call_with_flags("getZones", flags, &()).await?;
    Ok((bus, zones.unwrap_or_default()))
}

/// Reads the zones that have an interface or a source, and the default zone, which has all other interfaces.
async fn query_openings(bus: &Connection) -> zbus::Result<Vec<ZoneOpenings>> {
    let runtime = proxy_of(bus, OBJECT, ZONE_INTERFACE).await?;
    let config = proxy_of(bus, CONFIG_OBJECT, CONFIG_INTERFACE).await?;
    let active: HashMap<String, HashMap<String, Vec<String>>> =
        runtime.call("getActiveZones", &()).await?;
    let default: String = proxy_of(bus, OBJECT, NAME)
        .await?
        .call("getDefaultZone", &())
        .await?;
    let zones = BTreeSet::from_iter(active.into_keys().chain([default]));

    let mut all = Vec::new();
    for zone in zones.into_iter().filter(|zone| zone != ENGINE_ZONE) {
        let mut unsaved_sources: Vec<String> = runtime.call("getSources", &zone).await?;
        let ports: Vec<Vec<String>> = runtime.call("getPorts", &zone).await?;
        let runtime = openings(
            ports.iter().map(|port| port.join("/")),
            runtime.call("getServices", &zone).await?,
            runtime.call("getRichRules", &zone).await?,
        );

        let object: OwnedObjectPath = config.call("getZoneByName", &zone).await?;
        let saved = proxy_of(bus, object.as_str(), CONFIG_ZONE_INTERFACE).await?;
        let ports: Vec<(String, String)> = saved.call("getPorts", &()).await?;
        let permanent = openings(
            ports
                .iter()
                .map(|(port, protocol)| format!("{port}/{protocol}")),
            saved.call("getServices", &()).await?,
            saved.call("getRichRules", &()).await?,
        );
        let saved_sources: Vec<String> = saved.call("getSources", &()).await?;
        unsaved_sources.retain(|source| !saved_sources.contains(source));
        let target: String = saved.call("getTarget", &()).await?;
        all.push(ZoneOpenings {
            accepts_all: target == "ACCEPT",
            unsaved_sources,
            zone,
            runtime,
            permanent,
        });
    }
    Ok(all)
}

fn openings(
    ports: impl Iterator<Item = String>,
    services: Vec<String>,
    rules: Vec<String>,
) -> Vec<Opening> {
    let services = services.into_iter().map(Opening::Service);
    let rules = rules.into_iter().map(Opening::RichRule);
    ports
        .map(Opening::Port)
        .chain(services)
        .chain(rules)
        .collect()
}
