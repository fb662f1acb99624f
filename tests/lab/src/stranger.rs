//! A host outside the swarm's network, which requests pages and scans the nodes. It lives in the namespace of the switch.

use std::collections::BTreeSet;
use std::net::{SocketAddr, TcpStream, UdpSocket};
use std::thread::sleep;
use std::time::Duration;

use anyhow::{Context, Result};

use crate::process::Process;
use crate::program::run;
use crate::{Lab, Node, namespaces};

const ADDRESS: &str = "203.0.113.9";
const PORTS: [u16; 17] = [
    22, 53, 80, 443, 2375, 2376, 2377, 3000, 4789, 5432, 6379, 7946, 8000, 8001, 8080, 8081, 9000,
];

const ADD_ROUTE: &str = r#"
ip route replace "$1" dev eth0
mkdir -p /etc/systemd/network/10-eth0.network.d
printf '[Route]\nDestination=%s/32\n' "$1" > /etc/systemd/network/10-eth0.network.d/stranger.conf
"#;

/// Counts the packets of $1 to the ports $2. These chains come after all filters.
const WATCH: &str = r#"
{
    echo '*nat'
    for chain in INPUT POSTROUTING; do for protocol in tcp udp; do for port in $2; do
        echo "-I $chain -s $1 -p $protocol -m conntrack --ctorigdstport $port"
    done; done; done
    echo COMMIT
} > /run/scan
iptables-restore --wait --noflush < /run/scan
"#;

/// Prints the chain, the protocol and the port of each of those rules that has counted a packet, and removes the rules.
const COLLECT: &str = r#"
iptables-save -c -t nat | sed -nE 's/^\[[1-9].* -A (\w+) .* -p (\w+) .* --ctorigdstport ([0-9]+) *$/\1 \2 \3/p'
sed s/^-I/-D/ /run/scan | iptables-restore --wait --noflush
"#;

/// A host outside the swarm's network.
pub struct Stranger(Process);

/// A port at which the firewall of a node lets the packets of a scan in, whether or not a program listens.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Opening {
    /// The name of the node.
    pub node: String,
    /// The port that the packet was sent to.
    pub port: u16,
    /// `tcp` or `udp`.
    pub protocol: String,
    /// Whether the packet went on to a container.
    pub is_forwarded: bool,
}

impl Stranger {
    /// Connects it to a lab. Servers keep their route to it through a reboot.
    pub fn connect(lab: &Lab) -> Result<Self> {
        lab.shell_on_switch(&format!(
            "ip addr add {ADDRESS}/32 dev br0; ip route add 192.0.2.0/24 dev br0"
        ))?;
        for node in lab.nodes() {
            node.shell(ADD_ROUTE, &[ADDRESS])?;
        }
        lab.switch().map(Self)
    }

    /// The page that curl gets.
    pub fn get(&self, node: &Node, port: u16, path: &str) -> Result<String> {
        let url = format!("http://{}:{port}{path}", node.address());
        run(namespaces::enter(self.0, &["--net"]).args([
            "curl",
            "-fsS",
            "--noproxy",
            "*",
            "-m",
            "5",
            &url,
        ]))
    }

    /// Sends a TCP and a UDP packet to each port that the swarm or a test may use.
    pub fn scan(&self, node: &Node) -> Result<BTreeSet<Opening>> {
        scan(self.0.pid, ADDRESS, node)
    }
}

impl Node {
    /// Scans another node as the stranger does, but from the address of this one.
    pub fn scan(&self, other: &Node) -> Result<BTreeSet<Opening>> {
        let pid1 = self.pid1().context("it is switched off")?;
        scan(pid1, self.address(), other)
    }
}

/// Scans the node from the network of this process, which has this address.
fn scan(pid: u32, address: &str, node: &Node) -> Result<BTreeSet<Opening>> {
    node.shell(
        WATCH,
        &[address, &PORTS.map(|port| port.to_string()).join(" ")],
    )?;
    namespaces::in_network(pid, || {
        for port in PORTS {
            let target = SocketAddr::new(node.address().parse()?, port);
            drop(TcpStream::connect_timeout(
                &target,
                Duration::from_millis(5),
            ));
            UdpSocket::bind((address, 0))?.send_to(&[], target)?;
        }
        Ok(())
    })?;
    sleep(Duration::from_millis(200));
    let opening = |line: &str| {
        let [chain, protocol, port] = Vec::from_iter(line.split(' '))[..] else {
            return None;
        };
        let (node, protocol) = (node.name().to_owned(), protocol.to_owned());
        Some(Opening {
            node,
            port: port.parse().ok()?,
            protocol,
            is_forwarded: chain == "POSTROUTING",
        })
    };
    let seen = node.shell(COLLECT, &[])?;
    seen.lines()
        .map(|line| opening(line).with_context(|| format!("iptables has printed {line:?}")))
        .collect()
}
