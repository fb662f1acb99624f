use std::net::IpAddr;
use swarm_facts::host::{Listener, Owner, Protocol};
use swarm_facts::join_progress::since_gossip_start;
use swarm_facts::log::Line;
use swarm_facts::swarm::{GOSSIP_PORT, LocalState, MANAGER_PORT, SwarmState};
use swarm_facts::{Gap, Host};
use swarm_model::engine::copied_log::is_copy;
use swarm_model::{CheckContext, CheckResult, Confidence, Evidence, Findings, Flow, Severity};

check! {
    /// Another program listens on a port that swarm needs.
    ///
    /// ## Why it matters
    /// The engine cannot listen on the port. Without 2377, a manager cannot take part in raft. Without 7946, neither gossip
    /// nor the ingress network starts. Without 4789, no overlay carries packets. On a host that is not in a swarm,
    /// `docker swarm init` and `docker swarm join` fail.
    ///
    /// ## How to fix it
    /// Stop the other program or change its port, then restart the engine.
    ///
    /// ## When it is wrong
    /// A program on a worker may use 2377, which only managers need; the check ignores it.
    ///
    /// Source: moby `libnetwork/agent.go`, memberlist `net_transport.go`.
    "network/port-taken": Error, "another program listens on a port of the swarm";
    healthy "no other program listens on the ports of the swarm";
    needs Sockets, EngineProcess, Info, SwarmState, Certificates, Overlays, Join, EngineLog;
    explains ManagerPort, GossipPort, DataPort, Component;
    it measures;
    for each Host: run
}

/// A program other than the engine that listens on a port.
struct Holder<'a> {
    addr: IpAddr,
    pid: u32,
    name: &'a str,
}

fn run(host: &Host, _: &CheckContext<'_>, out: &mut Findings<'_>) -> CheckResult {
    let listeners = match host.listeners.get() {
        Err(gap) if is_copy(host, &gap) => return report_from_log(host, gap, out),
        listeners => listeners?,
    };
    let engine = host.engine.get();
    let engine_pid = engine
        .as_ref()
        .ok()
        .and_then(|engine| engine.process.as_ref())
        .map(|process| process.pid);
    let membership = membership(host);
    let data_path_port = host.data_path_port();
    let saved_state = host.swarm_state.peek().and_then(Option::as_ref);

    let mut has_unknown_owner = false;
    for (protocol, port, purpose) in needed_ports(&membership, saved_state, data_path_port) {
        let holders = listeners
            .iter()
            .filter(|listener| listener.protocol == protocol && listener.port == port);
        // The kernel's VXLAN socket belongs to no process, so its owner always looks unknown.
        has_unknown_owner |= port != data_path_port
            && holders
                .clone()
                .any(|listener| matches!(listener.owner, Owner::Unknown));

        if let Some(Holder { addr, pid, name }) = find_other_program(holders, engine_pid) {
            let summary = format!(
                "{name} (pid {pid}) listens on {port}/{protocol}, the port used by {purpose}"
            );
            let shown = format!("{protocol} {addr}:{port}: pid {pid}, {name}");
            let finding = out.report(host, summary, Evidence::value(listeners, shown));
            finding.about(Flow { protocol, port });
            // Outside a swarm, the port matters only if the host is meant to join one.
            if !membership.is_member && !is_asked_to_join(host) {
                finding.severity(Severity::Warning);
            }
            finding.remedy(remedy!(
                "network/stop-port-holder",
                host,
                port,
                protocol,
                name,
                pid
            ));
        }
    }

    if has_unknown_owner {
        // The unknown owner may be another program, so the check is undecided. A failure to read dockerd's process is shown first.
        engine?;
        let source = listeners.source.clone();
        let what = "the owner of a socket is visible to root only".to_owned();
        return Err(Gap {
            source,
            why: swarm_facts::GapReason::Denied { what },
        });
    }
    Ok(())
}

fn is_asked_to_join(host: &Host) -> bool {
    host.join.get().is_ok()
}

fn find_other_program<'a>(
    listeners: impl Iterator<Item = &'a Listener>,
    engine_pid: Option<u32>,
) -> Option<Holder<'a>> {
    for listener in listeners {
        if let Owner::Process { pid, name } = &listener.owner
            && Some(*pid) != engine_pid
            && !is_engine_program(name)
        {
            return Some(Holder {
                addr: listener.addr,
                pid: *pid,
                name,
            });
        }
    }
    None
}

/// The ports that the engine listens on, each with its purpose.
fn needed_ports(
    membership: &Membership,
    saved_state: Option<&SwarmState>,
    data_path_port: u16,
) -> Vec<(Protocol, u16, &'static str)> {
    let mut swarm_ports = vec![
        (Protocol::Tcp, GOSSIP_PORT, "gossip"),
        (Protocol::Udp, GOSSIP_PORT, "gossip"),
        (Protocol::Udp, data_path_port, "VXLAN"),
    ];
    // A host outside a swarm may yet become a manager.
    if membership.is_manager || !membership.is_member {
        let port = saved_state.map_or(MANAGER_PORT, SwarmState::manager_port);
        swarm_ports.insert(0, (Protocol::Tcp, port, "the manager API"));
    }
    swarm_ports
}

/// Some packages name the engine's program `dockerd-current` or `docker-current`.
fn is_engine_program(name: &str) -> bool {
    name.starts_with("dockerd") || name.starts_with("docker-current")
}

/// A copied log comes without sockets, but shows whether the last start of gossip found the port in use.
fn report_from_log(host: &Host, gap: Gap, out: &mut Findings<'_>) -> CheckResult {
    let log = host.log.get()?;
    let in_use = format!(":{GOSSIP_PORT}: bind: address already in use");
    // "rror" matches both "Error" and "error".
    let failed =
        |line: &&Line| line.message.contains("rror in agentInit") && line.text().contains(&in_use);
    let Some(line) = since_gossip_start(log).iter().rfind(failed) else {
        return Err(gap);
    };

    let summary = format!(
        "gossip and the ingress network do not start because port {GOSSIP_PORT} is already in use"
    );
    out.report(host, summary, Evidence::log(log, line))
        .confidence(Confidence::Medium)
        .remedy(remedy!(
            "network/free-gossip-port",
            host,
            port = GOSSIP_PORT
        ));
    Ok(())
}

struct Membership {
    is_member: bool,
    is_manager: bool,
}

/// Asks the engine, or reads its saved swarm state if it does not answer. Only an active member reports its role, so in
/// any other case the role comes from the node's certificate.
fn membership(host: &Host) -> Membership {
    let is_member = match host.info.get() {
        Ok(info) if info.swarm.state == LocalState::Active => {
            return Membership {
                is_member: true,
                is_manager: info.swarm.control_available,
            };
        }
        Ok(info) => info.swarm.state != LocalState::Inactive,
        Err(_) => host.swarm_state.get().is_ok_and(|state| state.is_some()),
    };
    Membership {
        is_member,
        is_manager: host.certified_manager().unwrap_or(false),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_manager_needs_its_saved_port() {
        let manager = Membership {
            is_member: true,
            is_manager: true,
        };
        let state = SwarmState {
            listen_addr: "0.0.0.0:2400".into(),
            ..SwarmState::default()
        };
        let (_, saved_port, _) = needed_ports(&manager, Some(&state), 4789)[0];
        let (_, default_port, _) = needed_ports(&manager, None, 4789)[0];
        assert_eq!(saved_port, 2400);
        assert_eq!(default_port, 2377);
    }
}
