//! Faults of a node's firewall and kernel.

use super::fault::Made;
use super::firewall::{Firewall, Port, SWARM_PORTS};
use super::holders::STAY;
use super::ports::{self, PUBLIC_PORT};
use super::stage::{Stage, inside};
use super::witness::Witness;
use crate::generated::parts::Random;
use crate::generated::reach;
use anyhow::{Result, ensure};
use swarm_lab::{IMAGE, Node};

/// A service publishes it, and the firewall of its host denies it.
const DENIED_PORT: u16 = 5432;

#[derive(Clone, Copy, Debug)]
pub(super) enum NetworkFault {
    /// The firewall, if there is one, denies a published port.
    NatFlushed(Option<Firewall>),
    /// The same holds for this firewall.
    ForwardingOff(Option<Firewall>),
    /// The firewall admits only the other node, and lacks the rule for one port or for all. Sessions stay.
    PortsClosed {
        firewall: Firewall,
        only: Option<Port>,
    },
    WorkerBanned {
        firewall: Firewall,
        names_ports: bool,
    },
    /// The worker has lost its session, and still runs the only task that has its data.
    WorkerCutOff,
}

pub(super) fn draw_all(random: &mut Random) -> [NetworkFault; 9] {
    let firewall = *random.pick(&[Firewall::Iptables, Firewall::Ufw]);
    let sometimes = random.one_in(2).then_some(firewall);
    let port = *random.pick(&SWARM_PORTS);
    let closed = |only| NetworkFault::PortsClosed { firewall, only };
    let banned = |names_ports| NetworkFault::WorkerBanned {
        firewall,
        names_ports,
    };
    [
        NetworkFault::NatFlushed(None),
        NetworkFault::NatFlushed(sometimes),
        NetworkFault::ForwardingOff(None),
        NetworkFault::ForwardingOff(Some(firewall)),
        closed(Some(port)),
        closed(None),
        banned(false),
        banned(true),
        NetworkFault::WorkerCutOff,
    ]
}

impl NetworkFault {
    pub(super) fn needs_manager(self) -> bool {
        match self {
            Self::PortsClosed { only, .. } => only == Some((2377, "tcp")),
            Self::WorkerBanned { .. } | Self::WorkerCutOff => true,
            Self::NatFlushed(_) | Self::ForwardingOff(_) => false,
        }
    }

    pub(super) fn make<'a>(self, stage: &'a Stage, node: &'a Node) -> Result<Made<'a>> {
        match self {
            Self::NatFlushed(firewall) => {
                break_published_ports(stage, node, firewall, "iptables -w -t nat -F")
            }
            Self::ForwardingOff(firewall) => {
                break_published_ports(stage, node, firewall, "sysctl -w net.ipv4.ip_forward=0")
            }
            Self::PortsClosed { firewall, only } => close_ports(stage, node, firewall, only),
            Self::WorkerBanned {
                firewall,
                names_ports,
            } => {
                firewall.ban(node, stage.peer_of(node).address(), names_ports)?;
                let stays_out = move || Ok(ports::open_to_peer(stage, node)?.is_empty());
                Ok(Made {
                    fixed: admits_peer(stage, node),
                    witnesses: vec![Witness::new("the banned node stays out", stays_out)],
                })
            }
            Self::WorkerCutOff => cut_off_worker(stage),
        }
    }
}

fn break_published_ports<'a>(
    stage: &'a Stage,
    node: &'a Node,
    firewall: Option<Firewall>,
    script: &str,
) -> Result<Made<'a>> {
    let mut servers = vec![("site", PUBLIC_PORT)];
    servers.extend(firewall.map(|_| ("db", DENIED_PORT)));
    for (name, port) in &servers {
        let arguments = format!("-p mode=host,published={port},target=80 {IMAGE}");
        let serve = format!("echo {name} > /var/www/index.html; httpd -h /var/www; {STAY}");
        stage.create_service(name, node, &arguments, &serve)?;
    }
    if let Some(firewall) = firewall {
        firewall.deny(node, DENIED_PORT)?;
    }
    for (name, port) in servers {
        stage.wait(name, || stage.stranger.get(node, port, "/").map(|_| true))?;
    }

    node.shell(script, &[])?;

    // Without its NAT rule, a port still answers through docker-proxy.
    let is_forwarded = move || {
        let openings = stage.stranger.scan(node)?;
        let is_site = |port| port == PUBLIC_PORT;
        Ok(openings
            .iter()
            .any(|it| is_site(it.port) && it.is_forwarded)
            && stage.stranger.get(node, PUBLIC_PORT, "/").is_ok())
    };
    let is_denied = move || {
        let openings = stage.stranger.scan(node)?;
        let mut of_tcp = openings.iter().filter(|it| it.protocol == "tcp");
        Ok(of_tcp.all(|it| it.port != DENIED_PORT))
    };
    Ok(Made {
        fixed: Witness::new("visitors are forwarded to the site", is_forwarded),
        witnesses: Vec::from_iter(
            firewall.map(|_| Witness::new("the denied port is closed", is_denied)),
        ),
    })
}

fn close_ports<'a>(
    stage: &'a Stage,
    node: &'a Node,
    firewall: Firewall,
    only: Option<Port>,
) -> Result<Made<'a>> {
    let mut admitted = SWARM_PORTS.to_vec();
    admitted.retain(|port| only.is_some_and(|closed| closed != *port));
    firewall.admit_only(node, stage.peer_of(node).address(), &admitted)?;

    let open = reach::ports_open_to_neighbour(stage.lab(), node)?;
    ensure!(open.is_empty(), "the neighbour gets in at {open:?}");
    Ok(Made {
        fixed: admits_peer(stage, node),
        witnesses: Vec::new(),
    })
}

fn admits_peer<'a>(stage: &'a Stage, node: &'a Node) -> Witness<'a> {
    Witness::new("the other node gets in", move || {
        let open = ports::open_to_peer(stage, node)?;
        let is_needed = |&(port, _): &Port| port != 2377 || stage.is_manager(node);
        let mut needed = SWARM_PORTS.into_iter().filter(is_needed);
        Ok(needed.all(|port| open.contains(&port)))
    })
}

fn cut_off_worker(stage: &Stage) -> Result<Made<'_>> {
    let manager = stage.manager();
    let worker = stage.peer_of(manager);
    let arguments = format!("--mount src=stock,dst=/data {IMAGE}");
    stage.create_service("stock", worker, &arguments, STAY)?;
    stage.wait_for(worker, &inside("stock", "sh -c 'echo 7 > /data/items'"))?;

    // The task stays where it is, until its node is down.
    let script =
        "docker service update -d --no-resolve-image --constraint-rm node.hostname==$1 stock
        iptables -w -A INPUT -i eth0 -p tcp --dport 2377 -j DROP";
    manager.shell(script, &[worker.name()])?;
    stage.wait_for(manager, &inside("stock", "true"))?;

    let statement = "a task of stock has the data";
    let has_data = inside("stock", "grep -qx 7 /data/items");
    Ok(Made {
        fixed: admits_peer(stage, manager),
        witnesses: vec![Witness::script(statement, worker, &has_data)],
    })
}
