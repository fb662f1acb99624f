//! TCP probes of the VIP and the tasks of a service, from inside one of its tasks.

use crate::join_all;
use crate::network::probe::tcp;
use std::collections::BTreeSet;
use std::io;
use std::net::SocketAddr;
use std::time::{Duration, Instant};
use swarm_facts::container::{Connect, Netns};
use swarm_facts::host::Protocol;

/// Timeout of one connection.
const CONNECT_TIMEOUT: Duration = Duration::from_millis(300);
/// The maximum number of ports.
const MAX_PORTS: usize = 3;
/// The maximum number of task addresses for each port.
const MAX_TASKS: usize = 8;
/// Connections to each VIP and port. IPVS sends each one to another task.
const VIP_ATTEMPTS: usize = 3;

/// Lists the VIPs and the tasks of the service, on each port on which this task listens.
pub(super) fn list_targets(netns: &Netns, service: &str) -> Vec<SocketAddr> {
    let vips = netns.vips_of(service, service);
    // A service in dnsrr mode has no VIP to test.
    if service.is_empty() || vips.is_empty() {
        return Vec::new();
    }

    let listening = netns
        .listeners
        .iter()
        .filter(|listener| listener.protocol == Protocol::Tcp && !listener.addr.is_loopback());
    let ports: BTreeSet<u16> = listening.map(|listener| listener.port).collect();
    let tasks = netns.addresses_of(&format!("tasks.{service}"));

    let mut targets = Vec::new();
    for port in ports.into_iter().take(MAX_PORTS) {
        for vip in &vips {
            targets.extend([SocketAddr::new(*vip, port); VIP_ATTEMPTS]);
        }
        for task in tasks.iter().take(MAX_TASKS) {
            targets.push(SocketAddr::new(*task, port));
        }
    }
    targets
}

/// Connects to all targets at once, from the namespace of this thread. Each connection is reset before the program
/// accepts it.
pub(crate) fn connect_all(targets: Vec<SocketAddr>) -> io::Result<Vec<Connect>> {
    if targets.is_empty() {
        return Ok(Vec::new());
    }
    let runtime = tokio::runtime::Builder::new_current_thread()
        .enable_all()
        .build()?;
    Ok(runtime.block_on(join_all(targets.into_iter().map(timed_connect))))
}

async fn timed_connect(target: SocketAddr) -> Connect {
    let began = Instant::now();
    let outcome = tcp::connect(target, CONNECT_TIMEOUT).await;
    let took_us = u64::try_from(began.elapsed().as_micros()).unwrap_or(u64::MAX);
    Connect {
        addr: target.ip(),
        port: target.port(),
        outcome,
        took_us,
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use swarm_facts::container::DnsAnswer;
    use swarm_facts::host::{Listener, Owner};

    fn answer(name: &str, addrs: &[&str]) -> DnsAnswer {
        let addrs = addrs.iter().map(|addr| addr.parse().unwrap()).collect();
        DnsAnswer {
            name: name.into(),
            result: Ok(addrs),
            took_us: 0,
        }
    }

    fn listener(addr: &str, port: u16) -> Listener {
        Listener {
            protocol: Protocol::Tcp,
            addr: addr.parse().unwrap(),
            port,
            owner: Owner::Unknown,
            queued: None,
            unread_seconds: None,
        }
    }

    fn netns(web: &[&str], tasks: &[&str]) -> Netns {
        Netns {
            answers: vec![answer("web", web), answer("tasks.web", tasks)],
            listeners: vec![
                listener("::", 8080),
                listener("127.0.0.11", 40000),
                listener("0.0.0.0", 8080),
            ],
            ..Netns::default()
        }
    }

    #[test]
    fn each_vip_is_tried_several_times_and_each_task_once() {
        let targets = |netns| {
            list_targets(&netns, "web")
                .iter()
                .map(ToString::to_string)
                .collect::<Vec<_>>()
        };
        // The name has task addresses as well if the hostname is the service name.
        let mixed = targets(netns(&["10.0.1.2", "10.0.1.3"], &["10.0.1.3"]));
        assert_eq!(
            mixed,
            [
                "10.0.1.2:8080",
                "10.0.1.2:8080",
                "10.0.1.2:8080",
                "10.0.1.3:8080"
            ]
        );
        let dnsrr = targets(netns(&["10.0.1.3", "10.0.1.4"], &["10.0.1.3", "10.0.1.4"]));
        assert!(dnsrr.is_empty(), "{dnsrr:?}");
    }
}
