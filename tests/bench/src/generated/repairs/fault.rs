//! What goes wrong with the site.

use crate::generated::parts::Random;

const MISTAKES: [(&str, &str); 15] = [
    ("api:8080/", "api:80/"),
    ("//api:", "//localhost:"),
    ("[front, back]", "[front]"),
    ("target: 8081", "target: 80"),
    ("127.0.0.1:8081", "127.0.0.1:3000"),
    ("busybox:1\"", "busybox:2\""),
    ("0.0.0.0:8080", "127.0.0.1:8080"),
    ("0.0.0.0:5432", "127.0.0.1:5432"),
    ("db:5432", "db:5433"),
    ("      SMTP_HOST: mail.example\n", ""),
    ("      API_TOKEN: made-up\n", ""),
    ("/srv/data", "/srv/shop/data"),
    ("replicas: 1", "replicas: 0"),
    ("128M", "900G"),
    ("node.hostname==node2", "node.labels.tier==api"),
];

/// Most also take effect at the next boot.
const OF_HOSTS: [(&str, &str); 10] = [
    (
        "node2",
        r"printf 'table inet site {\n chain input {\n  type filter hook input priority 0; policy drop;\n  iif lo accept\n  ct state established,related accept\n  tcp dport 22 accept\n }\n}\n' > /etc/nftables.conf; systemctl enable --now nftables",
    ),
    (
        "node1",
        r"printf 'table inet site {\n chain input {\n  type filter hook input priority 0;\n  udp dport 4789 drop\n }\n}\n' > /etc/nftables.conf; systemctl enable --now nftables",
    ),
    (
        "node2",
        "ufw allow 22/tcp; ufw --force enable; systemctl enable ufw",
    ),
    (
        "node2",
        r"printf '[Service]\nType=oneshot\nExecStart=iptables -w -I INPUT -p udp --dport 4789 -j DROP\n[Install]\nWantedBy=multi-user.target\n' > /etc/systemd/system/harden.service; systemctl enable --now harden",
    ),
    (
        "node1",
        "echo net.ipv4.ip_forward=0 > /etc/sysctl.d/99-harden.conf; sysctl -w net.ipv4.ip_forward=0",
    ),
    ("node2", "systemctl disable --now docker docker.socket"),
    ("node1", "docker node update --availability drain node2"),
    ("node2", "systemctl enable --now firewalld"),
    ("node1", "iptables -F DOCKER; iptables -P FORWARD DROP"),
    (
        "node1",
        "iptables -I DOCKER-USER -i eth0 -p tcp -m multiport --dports 8000,8081 -j DROP",
    ),
];

/// The remedy restarts dockerd. The site may still answer, through docker-proxy.
const OF_NAT: [(&str, &str); 4] = [
    ("node1", "iptables -t nat -F"),
    ("node2", "iptables -t nat -F"),
    ("node1", "iptables -t nat -F; iptables -t nat -X"),
    ("node2", "iptables -t nat -F; iptables -t nat -X"),
];

/// For node2: a list of single nodes that lacks node1, also after a reboot.
pub(super) const INCOMPLETE_LIST: &str = "
echo 'iptables -w -I INPUT -i eth0 -p udp --dport 4789 -j DROP
iptables -w -I INPUT -s 192.0.2.2,192.0.2.3 -p udp --dport 4789 -j ACCEPT' | tee -a /etc/guard.sh | sh -e";

#[derive(Debug)]
pub(super) enum Fault {
    InStack {
        old: &'static str,
        new: &'static str,
        is_update: bool,
    },
    OnHost {
        node: &'static str,
        script: &'static str,
    },
    NatFlushed {
        node: &'static str,
        script: &'static str,
    },
    NodeNotListed,
}

impl Fault {
    /// Any 30 trials in a row have each fault once.
    pub(super) fn draw(seed: u64, number: u64, random: &mut Random) -> Self {
        let is_update = random.one_in(2);
        let mut faults = vec![Self::NodeNotListed];
        faults.extend(MISTAKES.map(|(old, new)| Self::InStack {
            old,
            new,
            is_update,
        }));
        faults.extend(OF_HOSTS.map(|(node, script)| Self::OnHost { node, script }));
        faults.extend(OF_NAT.map(|(node, script)| Self::NatFlushed { node, script }));

        fastrand::Rng::with_seed(seed).shuffle(&mut faults);
        faults.swap_remove(number as usize % faults.len())
    }
}
