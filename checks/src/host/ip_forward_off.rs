use std::net::IpAddr;
use swarm_facts::host::{Route, Sysctls};
use swarm_facts::swarm::LocalState;
use swarm_facts::{Gap, GapReason, Host};
use swarm_model::{CheckContext, CheckResult, Evidence, Findings, Step};

check! {
    /// IPv4 forwarding is disabled in the kernel.
    ///
    /// ## Why it matters
    /// Published ports do not work, and containers reach nothing outside. The engine enables forwarding when it starts. A
    /// hardening script, `sysctl --system` or a network restart can disable it afterwards. systemd-networkd can disable it
    /// for single interfaces.
    ///
    /// ## How to fix it
    /// Enable forwarding, and find the file in /etc/sysctl.d that disables it.
    ///
    /// ## When it is wrong
    /// You can ignore this finding on a node whose containers must not reach anything outside.
    ///
    /// Source: moby `libnetwork/drivers/bridge/setup_ip_forwarding.go`.
    "host/ip-forward-off": Error, "forwarding of IPv4 packets is disabled";
    healthy "IPv4 forwarding is enabled";
    needs Sysctls, Info, SwarmState, Interfaces, Routes;
    shows Forwarding;
    it infers;
    for each Host: run
}

const KEY: &str = "net.ipv4.ip_forward";

fn run(host: &Host, ctx: &CheckContext<'_>, out: &mut Findings<'_>) -> CheckResult {
    let sysctls = host.sysctls.get()?;
    let disabled = match sysctls.value(KEY) {
        Some("0") => {
            vec![(
                KEY.to_owned(),
                "published ports and outgoing container traffic do not work".to_owned(),
            )]
        }
        Some(_) => disabled_on_interfaces(host, sysctls),
        None => {
            let what = format!("{KEY} was not collected");
            return Err(Gap {
                source: sysctls.source.clone(),
                why: GapReason::Malformed { line: 0, what },
            });
        }
    };
    if disabled.is_empty() {
        return Ok(());
    }
    // Only a swarm member needs forwarding.
    if !is_swarm_member(host, ctx)? {
        return Ok(());
    }

    for (key, effect) in disabled {
        let evidence = Evidence::value(sysctls, format!("{key} = 0"));
        out.report(host, format!("{key} is 0: {effect}"), evidence)
            .remedy(
                remedy!("host/enable-forwarding", host).then([Step::set_sysctl(host, &key, 1)]),
            );
    }
    Ok(())
}

fn is_swarm_member(host: &Host, ctx: &CheckContext<'_>) -> Result<bool, Gap> {
    let gap = match host.info.get() {
        Ok(info) => return Ok(info.swarm.state != LocalState::Inactive),
        Err(gap) => gap,
    };

    // The engine does not answer, so the swarm state that it keeps on disk decides.
    let has_saved_swarm_state = host.swarm_state.get()?.is_some();
    if !has_saved_swarm_state {
        return Ok(false);
    }
    // After a boot, forwarding is off until dockerd has started, so it is too early to judge.
    if has_yet_to_start(host, ctx) {
        return Err(gap);
    }
    Ok(true)
}

/// Whether dockerd does not run, or is so young that it may still wait for containerd.
fn has_yet_to_start(host: &Host, ctx: &CheckContext<'_>) -> bool {
    let is_young =
        |started| ctx.snapshot.taken.duration_since(started) < swarm_model::freshness::RETRIED;
    host.engine.peek().is_some_and(|engine| {
        engine
            .running()
            .is_none_or(|dockerd| dockerd.started.is_some_and(is_young))
    })
}

/// The per-interface settings that are 0 on the path between containers and the outside, each with its effect. A packet
/// is forwarded if the interface that it arrives on allows it.
fn disabled_on_interfaces(host: &Host, sysctls: &Sysctls) -> Vec<(String, String)> {
    let routes = host.routes.items();
    let node_addr = host.info.get().ok().and_then(|info| info.swarm.node_addr);

    let mut disabled = Vec::new();
    for (key, _) in sysctls.0.iter().filter(|(_, value)| *value == "0") {
        let effect = match device_of_forwarding_key(key) {
            Some("docker_gwbridge") => {
                "outgoing task traffic and replies from published ports are dropped"
            }
            Some(device) if is_uplink(device, node_addr, routes, host) => {
                "packets that arrive on it do not reach tasks or published ports"
            }
            _ => continue,
        };
        disabled.push((key.clone(), effect.to_owned()));
    }
    disabled
}

fn device_of_forwarding_key(key: &str) -> Option<&str> {
    key.strip_prefix("net.ipv4.conf.")?
        .strip_suffix(".forwarding")
}

fn is_uplink(device: &str, node_addr: Option<IpAddr>, routes: &[Route], host: &Host) -> bool {
    let has_node_addr = host.interfaces.items().iter().any(|interface| {
        interface.name == device && node_addr.is_some_and(|addr| interface.holds(addr))
    });
    let has_default_route = routes
        .iter()
        .any(|route| route.prefix == 0 && route.interface.as_deref() == Some(device));
    has_node_addr || has_default_route
}
