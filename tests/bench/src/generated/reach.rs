//! Which packets pass between the nodes and a neighbour: a host in their subnet that is not in the swarm.

use anyhow::Result;
use swarm_lab::{Lab, Node};

pub(super) const NEIGHBOUR: &str = "192.0.2.200";
/// The only port of the neighbour that the egress policy allows.
pub(super) const PROXY_PORT: u16 = 3128;
pub(super) const FORBIDDEN_PORT: u16 = 22;

/// Inserts or deletes rules that count the packets of $2. This chain comes after all filters.
const COUNTERS: &str = "
for port in 2377 4789 7946; do
    iptables -w -t nat $1 INPUT -s $2 -m conntrack --ctorigdstport $port
done";
const COUNTED_PORTS: &str =
    r"iptables-save -c -t nat | sed -nE 's/^\[[1-9].* --ctorigdstport ([0-9]+) *$/\1/p'";

/// The ingress sandbox is on `docker_gwbridge`, like a task. Nothing listens, so a refusal shows that packets pass.
const CONNECT: &str = r#"nsenter --net=/run/docker/netns/ingress_sbox timeout 2 bash -c ": < /dev/tcp/$1/$2" 2>&1 | grep -q refused"#;

pub(super) fn connect_neighbour(lab: &Lab) -> Result<()> {
    lab.shell_on_switch(&format!("ip addr add {NEIGHBOUR}/32 dev br0"))
}

/// The ports of the swarm at which the node lets the neighbour in.
pub(super) fn ports_open_to_neighbour(lab: &Lab, node: &Node) -> Result<Vec<u16>> {
    node.shell(COUNTERS, &["-I", NEIGHBOUR])?;

    // TFTP makes curl send a UDP packet.
    let address = node.address();
    let targets =
        format!("'http://{address}:{{2377,7946}}' 'tftp://{address}:{{4789,7946}}/probe'");
    lab.shell_on_switch(&format!(
        "curl -sZ --noproxy '*' -m 1 --interface {NEIGHBOUR} {targets} > /dev/null || true"
    ))?;

    let counted = node.shell(COUNTED_PORTS, &[])?;
    node.shell(COUNTERS, &["-D", NEIGHBOUR])?;
    counted.lines().map(|port| Ok(port.parse()?)).collect()
}

pub(super) fn containers_reach_neighbour(node: &Node, port: u16) -> bool {
    node.shell(CONNECT, &[NEIGHBOUR, &port.to_string()]).is_ok()
}
