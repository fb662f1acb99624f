use std::net::SocketAddr;
use swarm_facts::engine::Process;
use swarm_facts::host::{Listener, Owner, Protocol};
use swarm_facts::{Gap, GapReason, Host};
use swarm_model::{CheckContext, CheckResult, Evidence, Findings};

check! {
    /// The engine exposes its API over TCP without authentication.
    ///
    /// ## Why it matters
    /// A client of the API has root access to the host, and on a manager to the whole swarm. Scanners find such a port
    /// within hours.
    ///
    /// ## How to fix it
    /// Let the engine listen on its unix socket only, and use SSH from other hosts (`docker context create --docker
    /// host=ssh://…`); or require client certificates with `--tlsverify` on port 2376.
    ///
    /// ## When it is wrong
    /// You can ignore this finding if a firewall admits one trusted host only.
    ///
    /// Source: Docker docs "Protect the Docker daemon socket"; moby `cmd/dockerd/daemon.go` (`loadListeners` warns of it).
    "engine/api-exposed": Warning, "the Docker API is exposed over TCP without authentication";
    healthy "the Docker API is not exposed without authentication";
    needs Sockets, EngineProcess, DaemonJson;
    for each Host: run
}

/// The conventional ports of the Docker API, without and with TLS.
const USUAL_API_PORTS: [u16; 2] = [2375, 2376];

fn run(host: &Host, _: &CheckContext<'_>, out: &mut Findings<'_>) -> CheckResult {
    let engine = host.engine.get()?;
    let Some(process) = engine.running() else {
        return Ok(());
    };
    // A running process always has arguments, so an empty list means that they could not be read.
    if process.args.is_empty() {
        return Err(Gap {
            source: engine.source.clone(),
            why: GapReason::Denied {
                what: "dockerd's arguments".into(),
            },
        });
    }

    let listeners = host.listeners.get()?;
    let open: Vec<SocketAddr> = listeners
        .iter()
        .filter(|listener| serves_api_remotely(listener, process))
        .map(|listener| SocketAddr::new(listener.addr, listener.port))
        .collect();
    let Some(first) = open.first() else {
        return Ok(());
    };
    if verifies_clients(host, process)? {
        return Ok(());
    }

    let summary = format!(
        "dockerd (pid {}) exposes the Docker API at {first} without authentication",
        process.pid
    );
    let finding = out.report(
        host,
        summary,
        Evidence::value(listeners, format!("dockerd listens at {first}/tcp")),
    );
    finding.with(Evidence::value(
        engine,
        "neither its flags nor daemon.json turn on tlsverify",
    ));
    finding.remedy(remedy!("engine/require-client-certificates", host));
    Ok(())
}

/// dockerd also holds sockets for services, so only those on an API port count.
fn serves_api_remotely(listener: &Listener, process: &Process) -> bool {
    let is_dockerd = matches!(listener.owner, Owner::Process { pid, .. } if pid == process.pid);
    let is_remote_tcp = listener.protocol == Protocol::Tcp && !listener.addr.is_loopback();
    is_dockerd && is_remote_tcp && is_api_port(listener.port, process)
}

/// Whether the port is a usual one, or appears in an argument such as `-H tcp://0.0.0.0:4243`.
fn is_api_port(port: u16, process: &Process) -> bool {
    USUAL_API_PORTS.contains(&port)
        || process
            .args
            .iter()
            .any(|arg| arg.contains("tcp://") && arg.ends_with(&format!(":{port}")))
}

/// Whether the engine requires client certificates.
fn verifies_clients(host: &Host, process: &Process) -> Result<bool, Gap> {
    if let Some(on) = process.switched_on("tlsverify") {
        return Ok(on);
    }

    let file = host.daemon_json.get()?;
    let verifies = file
        .value
        .as_ref()
        .and_then(|file| file.key("tlsverify")?.as_bool());
    Ok(verifies.unwrap_or(false))
}
