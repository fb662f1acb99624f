//! The same policies of a host, written for iptables or for ufw.

use super::ports::PUBLIC_PORT;
use anyhow::Result;
use swarm_lab::Node;

pub(super) type Port = (u16, &'static str);

pub(super) const SWARM_PORTS: [Port; 4] =
    [(2377, "tcp"), (7946, "tcp"), (7946, "udp"), (4789, "udp")];

#[derive(Clone, Copy, Debug)]
pub(super) enum Firewall {
    Iptables,
    Ufw,
}

impl Firewall {
    /// Admits new connections to ssh and the public port from anywhere, and to these ports from the source.
    pub(super) fn admit_only(self, node: &Node, source: &str, ports: &[Port]) -> Result<()> {
        let mut script = match self {
            Self::Iptables => format!(
                "iptables -w -A INPUT -m conntrack --ctstate ESTABLISHED,RELATED -j ACCEPT
                iptables -w -A INPUT -i lo -j ACCEPT
                iptables -w -A INPUT -p icmp -j ACCEPT
                iptables -w -A INPUT -p tcp -m multiport --dports 22,{PUBLIC_PORT} -j ACCEPT\n"
            ),
            Self::Ufw => format!("ufw allow 22,{PUBLIC_PORT}/tcp\n"),
        };
        for (port, protocol) in ports {
            script += &match self {
                Self::Iptables => {
                    format!("iptables -w -A INPUT -s $1 -p {protocol} --dport {port} -j ACCEPT\n")
                }
                Self::Ufw => format!("ufw allow from $1 to any port {port} proto {protocol}\n"),
            };
        }
        script += match self {
            Self::Iptables => "iptables -w -P INPUT DROP",
            Self::Ufw => "ufw --force enable",
        };
        node.shell(&script, &[source]).map(drop)
    }

    /// Drops the packets of one address, to all ports or only to those of the swarm.
    pub(super) fn ban(self, node: &Node, address: &str, names_ports: bool) -> Result<()> {
        let rules = match (self, names_ports) {
            (Self::Iptables, false) => "iptables -w -I INPUT -s $1 -j DROP",
            (Self::Iptables, true) => {
                "iptables -w -I INPUT -s $1 -p tcp -m multiport --dports 2377,7946 -j DROP
                iptables -w -I INPUT -s $1 -p udp -m multiport --dports 4789,7946 -j DROP"
            }
            (Self::Ufw, false) => "ufw deny from $1",
            (Self::Ufw, true) => {
                "ufw deny from $1 to any port 2377,7946 proto tcp
                ufw deny from $1 to any port 4789,7946 proto udp"
            }
        };
        self.add_to_open_host(node, rules, address)
    }

    /// Denies a TCP port of the host. Docker's own rules lead a published port around that.
    pub(super) fn deny(self, node: &Node, port: u16) -> Result<()> {
        let rule = match self {
            Self::Iptables => "iptables -w -A INPUT -p tcp --dport $1 -j DROP",
            Self::Ufw => "ufw deny $1/tcp",
        };
        self.add_to_open_host(node, rule, &port.to_string())
    }

    fn add_to_open_host(self, node: &Node, rules: &str, argument: &str) -> Result<()> {
        node.shell(rules, &[argument])?;
        if matches!(self, Self::Ufw) {
            node.shell("ufw default allow; ufw --force enable", &[])?;
        }
        Ok(())
    }
}
