use swarm_facts::Host;
use swarm_model::networks::gateway_bridge::{GATEWAY, ensure_set_up};
use swarm_model::{CheckContext, CheckResult, Evidence, Findings, Severity};

check! {
    /// A bridge that the engine created for a network is missing or down.
    ///
    /// ## Why it matters
    /// Tasks on overlays reach other networks through `docker_gwbridge`, and packets for a published port reach the
    /// ingress network through it. Without the bridge the node is Ready and its tasks run, but neither the tasks nor the
    /// ports published on this node can exchange packets with the outside. The bridges of other networks isolate their
    /// containers in the same way.
    ///
    /// ## How to fix it
    /// Bring the bridge up. A missing bridge is created when the engine starts; containers that were attached to it have to
    /// be re-created.
    ///
    /// ## When it is wrong
    /// This finding can be wrong if a program moves the bridge to another network namespace on purpose.
    ///
    /// Source: libnetwork `drivers/bridge/setup_device.go`; moby `daemon/container_operations_unix.go`, `DefaultGwBridge`.
    "network/bridge-down": Error, "a bridge of a Docker network is missing or down";
    healthy "the bridges of the Docker networks are up";
    needs Networks, Interfaces;
    explains Bridge;
    it infers;
    for each Host: run
}

fn run(host: &Host, ctx: &CheckContext<'_>, out: &mut Findings<'_>) -> CheckResult {
    let networks = host.networks.get()?;
    let interfaces = host.interfaces.get()?;

    for network in &networks.value {
        let Some(bridge) = &network.bridge else {
            continue;
        };
        let interface = interfaces
            .iter()
            .find(|interface| interface.name == *bridge);
        if interface.is_some_and(|interface| interface.up) {
            continue;
        }
        // The engine may still be creating the bridge of a network that is only seconds old.
        if let Err(gap) = ensure_set_up(network, networks, ctx) {
            out.inconclusive(host, gap);
            continue;
        }

        let is_missing = interface.is_none();
        let state = if is_missing { "is missing" } else { "is down" };
        let effect = match network.name.as_str() {
            GATEWAY => "overlay tasks cannot reach the outside, and published ports do not answer",
            _ => "its containers are cut off",
        };
        let summary = headline!(
            "bridge {bridge} of the network {} {state} on {}, so {effect}",
            network.name,
            host.name
        );
        let evidence = if is_missing {
            Evidence::absent(interfaces, format!("no interface {bridge}"))
        } else {
            Evidence::value(interfaces, format!("{bridge}: state DOWN"))
        };

        let finding = out.report(host, summary, evidence);
        finding.with(Evidence::value(
            networks,
            format!("{}: bridge {bridge}", network.name),
        ));
        // A bridge without containers affects nothing yet, except docker_gwbridge, which published ports need too.
        if network.name != GATEWAY && network.endpoints.is_empty() {
            finding.severity(Severity::Warning);
        }
        finding.remedy(if is_missing {
            remedy!("network/restore-bridge", host, bridge)
        } else {
            remedy!("network/bring-bridge-up", host, bridge)
        });
    }
    Ok(())
}
