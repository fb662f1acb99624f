//! Asks firewalld for its zones. With its iptables backend, that is the only way to distinguish its rules from an administrator's.

use crate::artifact::ArtifactLocation;
use crate::{Artifact, Session};
use swarm_facts::host::Firewalld;
use swarm_facts::{GapReason, artifact};
use zbus::proxy::{CacheProperties, MethodFlags};
use zbus::{Proxy, connection, proxy};

const SYSTEM_BUS: &str = "unix:path=/run/dbus/system_bus_socket";
const NAME: &str = "org.fedoraproject.FirewallD1";
const OBJECT: &str = "/org/fedoraproject/FirewallD1";
const ZONE_INTERFACE: &str = "org.fedoraproject.FirewallD1.zone";

pub(crate) async fn collect_firewalld(session: &Session) -> Vec<Artifact> {
    let place = ArtifactLocation::of::<artifact::Firewalld>("D-Bus: getZones of firewalld");
    if let Some(why) = session.off_node_gap() {
        return vec![place.unavailable(why)];
    }

    // Only the choice of a remedy depends on the answer, so its absence leaves no check incomplete.
    let answer = tokio::time::timeout(session.options.probe_deadline, query_zones()).await;
    vec![match answer {
        Ok(Ok(zones)) => place.collected_as_json(&Firewalld { zones }),
        Ok(Err(_)) | Err(_) => place.unavailable(GapReason::NotApplicable {
            reason: "no firewalld answers".into(),
        }),
    }]
}

async fn query_zones() -> zbus::Result<Vec<String>> {
    let bus = connection::Builder::address(SYSTEM_BUS)?.build().await?;
    let firewalld: Proxy<'_> = proxy::Builder::new(&bus)
        .destination(NAME)?
        .path(OBJECT)?
        .interface(ZONE_INTERFACE)?
        .cache_properties(CacheProperties::No)
        .build()
        .await?;

    // Without this flag, the bus would start a firewalld that is installed and stopped.
    let flags = MethodFlags::NoAutoStart.into();
    let zones = firewalld.call_with_flags("getZones", flags, &()).await?;
    Ok(zones.unwrap_or_default())
}
