use super::firewall::blocked::report_blocked;
use super::firewall::required_flow::inbound_flows;
use swarm_facts::host::{Listener, Protocol};
use swarm_facts::swarm::LocalState;
use swarm_facts::{Gap, Host};
use swarm_model::{CheckContext, CheckResult, Findings, Severity};

check! {
    /// This node listens for remote Docker clients or SSH, and its own firewall blocks the other nodes.
    ///
    /// ## Why it matters
    /// An engine that is configured to listen on 2376 (2375 without TLS) expects remote clients: `docker -H`, CI jobs,
    /// management tools. When the firewall blocks that port, the client reports only that it cannot connect. The swarm
    /// itself does not need the port. `docker context` over SSH and operators need port 22.
    ///
    /// ## How to fix it
    /// Open the port for the clients that need it, or let the engine listen on its local socket only. Open 2376 only to
    /// holders of a client certificate, and 2375 to no one.
    ///
    /// ## When it is wrong
    /// You can ignore this finding when only hosts outside the swarm are meant to connect and the firewall allows them. For
    /// SSH the severity is info.
    ///
    /// Source: Docker docs "Protect the Docker daemon socket", "Configure remote access for Docker daemon".
    "host/firewall-drops-access": Warning, "the firewall of the node blocks the Docker API port or SSH";
    healthy "the firewall of the node passes the Docker API port and SSH";
    needs Sockets, Info, Firewall, Interfaces, Routes, Neighbours, Nodes, Networks, SwarmState, Overlays;
    shows Access;
    for each Host: run
}

const API_PORTS: [u16; 2] = [2375, 2376];
const SSH_PORTS: [u16; 1] = [22];

fn run(host: &Host, ctx: &CheckContext<'_>, out: &mut Findings<'_>) -> CheckResult {
    // Without a swarm there are no other nodes that could connect.
    if host.info.get()?.swarm.state != LocalState::Active {
        return Ok(());
    }

    for (ports, severity) in [
        (API_PORTS.as_slice(), Severity::Warning),
        (SSH_PORTS.as_slice(), Severity::Info),
    ] {
        let open = listening_ports(host, ports)?;
        report_blocked(
            host,
            ctx,
            &inbound_flows(ctx.snapshot, host, &open)?,
            severity,
            out,
        )?;
    }
    Ok(())
}

/// Selects the ports on which a program listens for remote clients.
fn listening_ports(host: &Host, ports: &[u16]) -> Result<Vec<u16>, Gap> {
    let listeners = host.listeners.get()?;
    Ok(ports
        .iter()
        .copied()
        .filter(|port| {
            listeners
                .iter()
                .any(|listener| accepts_remote_clients(listener, *port))
        })
        .collect())
}

fn accepts_remote_clients(listener: &Listener, port: u16) -> bool {
    listener.protocol == Protocol::Tcp && listener.port == port && !listener.addr.is_loopback()
}
