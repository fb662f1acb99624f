//! What a request passes through, as the running swarm lists it, and the ways to break each part.

use std::fmt;

use anyhow::{Context, Result};
use swarm_lab::{Lab, Node};

use super::oracle::HEALTH;

/// Where a fault is.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Layer {
    /// dockerd, or the bridges and rules that it makes.
    Engine,
    /// The interfaces, routes and firewall of a host.
    Underlay,
    /// The namespace of an overlay or of a task.
    Overlay,
    /// A setting or a process of a service.
    Service,
}

/// One way to break one part.
#[derive(Clone, Debug)]
pub(super) struct Break {
    pub(super) layer: Layer,
    /// The node that runs the commands.
    on: String,
    /// The names of which a right finding has one.
    names: Vec<String>,
    make: String,
    undo: String,
}

impl Break {
    /// Whether a line of a report has one of its names.
    pub(super) fn is_named_in(&self, text: &str) -> bool {
        let mut words = text.split(|char: char| !char.is_ascii_alphanumeric() && char != '.');
        words.any(|word| {
            self.names
                .iter()
                .any(|name| word == name || word.starts_with(&format!("{name}.")))
        })
    }

    pub(super) fn make(&self, lab: &Lab) -> Result<()> {
        lab.node(&self.on).shell(&self.make, &[]).map(drop)
    }

    pub(super) fn undo(&self, lab: &Lab) -> Result<()> {
        lab.node(&self.on).shell(&self.undo, &[]).map(drop)
    }
}

impl fmt::Display for Break {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}: {}", self.on, self.make)
    }
}

/// SplitMix64.
pub(super) struct Random(u64);

impl Random {
    pub(super) fn new(seed: u64, number: u64) -> Self {
        Self(seed << 32 ^ number)
    }

    pub(super) fn one_in(&mut self, count: usize) -> bool {
        *self.pick(&Vec::from_iter(0..count)) == 0
    }

    pub(super) fn pick<'a, T>(&mut self, items: &'a [T]) -> &'a T {
        self.0 = self.0.wrapping_add(0x9e37_79b9_7f4a_7c15);
        let mixed = (self.0 ^ self.0 >> 30).wrapping_mul(0xbf58_476d_1ce4_e5b9);
        let mixed = (mixed ^ mixed >> 27).wrapping_mul(0x94d0_49bb_1331_11eb);
        &items[usize::try_from((mixed ^ mixed >> 31) % items.len() as u64).unwrap_or(0)]
    }
}

/// Commands that make and undo a fault.
type Ways = Vec<(String, String)>;
/// Lists the ways to break one kind of part on a node, which has the other one as its peer.
type Part = fn(&Node, &Node) -> Result<Ways>;

/// The kinds of parts, each with its layer and the services that a right finding may name in place of the node.
const PARTS: [(Layer, Part, &[&str]); 9] = [
    (Layer::Underlay, interface, &[]),
    (Layer::Underlay, routes, &[]),
    (Layer::Underlay, firewall, &[]),
    (Layer::Engine, engine, &[]),
    (Layer::Overlay, overlay, &[]),
    (Layer::Overlay, |node, _| task(node, "api"), &["api"]),
    (Layer::Overlay, |node, _| task(node, "web"), &["web"]),
    (Layer::Service, |_, _| Ok(settings_of_api()), &["api"]),
    (Layer::Service, |_, _| Ok(settings_of_web()), &["web"]),
];

/// So many faults: of different kinds, and on different nodes.
pub(super) fn choose(lab: &Lab, random: &mut Random, count: usize) -> Result<Vec<Break>> {
    let mut chosen: Vec<Break> = Vec::new();
    while chosen.len() < count {
        let (layer, part, services) = random.pick(&PARTS);
        // With two faults the manager stays, so that a setting can be changed.
        let node = random.pick(&lab.nodes()[usize::from(count > 1)..]);
        let peers: Vec<&Node> = lab
            .nodes()
            .iter()
            .filter(|other| other.name() != node.name())
            .collect();
        let peer = random.pick(&peers);
        let on = if *layer == Layer::Service {
            "node1"
        } else {
            node.name()
        };
        // A setting replaces the tasks, and a fault inside one of them goes with it.
        let of_same_service = |other: &Break| {
            services
                .iter()
                .any(|service| other.names.iter().any(|name| name == service))
        };
        if chosen
            .iter()
            .any(|other| other.on == on || of_same_service(other))
        {
            continue;
        }
        let (make, undo) = random.pick(&part(node, peer)?).clone();
        let of_node = if *layer == Layer::Service {
            Vec::new()
        } else {
            vec![node.name(), node.address()]
        };
        let names = of_node
            .into_iter()
            .chain(services.iter().copied())
            .map(str::to_owned)
            .collect();
        chosen.push(Break {
            layer: *layer,
            on: on.to_owned(),
            names,
            make,
            undo,
        });
    }
    // A setting replaces the tasks, whose interfaces another fault may name.
    chosen.sort_by_key(|it| it.layer == Layer::Service);
    Ok(chosen)
}

fn way(make: impl Into<String>, undo: impl Into<String>) -> (String, String) {
    (make.into(), undo.into())
}

fn interface(node: &Node, peer: &Node) -> Result<Ways> {
    let (own, peer) = (node.address(), peer.address());
    let mac = node.shell("cat /sys/class/net/eth0/address", &[])?;
    Ok(vec![
        way("ip link set eth0 down", "ip link set eth0 up"),
        way("ip link set eth0 mtu 1100", "ip link set eth0 mtu 1500"),
        way(
            "ip link set eth0 arp off; ip neigh flush dev eth0",
            "ip link set eth0 arp on",
        ),
        way(
            format!("ip addr del {own}/24 dev eth0"),
            format!("ip addr add {own}/24 dev eth0"),
        ),
        way(
            "ip link add br9 type bridge; ip link set eth0 master br9",
            format!("ip link del br9; ip link set eth0 address {mac}"),
        ),
        way(
            format!("ip neigh replace {peer} dev eth0 lladdr 02:00:00:00:00:99 nud permanent"),
            format!("ip neigh del {peer} dev eth0"),
        ),
        way(
            format!("ip addr add {peer}/32 dev lo"),
            format!("ip addr del {peer}/32 dev lo"),
        ),
    ])
}

fn routes(node: &Node, peer: &Node) -> Result<Ways> {
    let peer = peer.address();
    let mut ways = Ways::new();
    for route in node.shell("ip route show dev eth0", &[])?.lines() {
        ways.push(way(
            format!("ip route del {route} dev eth0"),
            format!("ip route replace {route} dev eth0"),
        ));
    }
    for to in [
        format!("blackhole {peer}"),
        format!("prohibit {peer}"),
        format!("{peer} dev docker_gwbridge"),
        format!("{peer} via 192.0.2.250"),
    ] {
        ways.push(way(
            format!("ip route add {to}"),
            format!("ip route del {to}"),
        ));
    }
    for rule in [
        format!("to {peer} blackhole"),
        format!("to {peer} unreachable"),
        "ipproto udp dport 4789 prohibit".to_owned(),
    ] {
        ways.push(way(
            format!("ip rule add {rule}"),
            format!("ip rule del {rule}"),
        ));
    }
    Ok(ways)
}

/// A rule in a table of its own, in the namespace that `prefix` enters.
fn rule(prefix: &str, hook: &str, rule: &str) -> (String, String) {
    // Before DNAT, so that the rule sees the published port.
    let table = format!(
        "table inet site {{ chain guard {{ type filter hook {hook} priority -150; {rule}; }}; }}"
    );
    way(
        format!("{prefix}nft '{table}'"),
        format!("{prefix}nft delete table inet site"),
    )
}

fn firewall(_: &Node, peer: &Node) -> Result<Ways> {
    let mut ways = vec![
        rule("", "forward", "tcp dport 8081 drop"),
        rule("", "prerouting", "tcp dport 8000 drop"),
    ];
    for (hook, end) in [
        ("prerouting", "saddr"),
        ("input", "saddr"),
        ("output", "daddr"),
        ("postrouting", "daddr"),
    ] {
        let of_peer = format!("ip {end} {}", peer.address());
        for flow in [
            "tcp dport 2377",
            "th dport 7946",
            "udp dport 4789",
            &of_peer,
            &format!("{of_peer} meta l4proto udp"),
        ] {
            ways.push(rule("", hook, &format!("{flow} drop")));
        }
    }
    Ok(ways)
}

fn engine(node: &Node, _: &Node) -> Result<Ways> {
    let start = "/etc/init.d/docker start < /dev/null > /dev/null 2>&1";
    let signal = |name: &str| format!("kill -{name} $(cat /run/docker.pid)");
    let mut ways = vec![
        way("/etc/init.d/docker stop", start),
        way(signal("STOP"), signal("CONT")),
        way(
            "sysctl -qw net.ipv4.ip_forward=0",
            "sysctl -qw net.ipv4.ip_forward=1",
        ),
        way(
            "ip link set docker_gwbridge down",
            "ip link set docker_gwbridge up",
        ),
    ];
    for (table, chain) in [
        ("nat", "DOCKER"),
        ("nat", "PREROUTING"),
        ("filter", "DOCKER"),
    ] {
        let rules = node.shell(r#"iptables -t "$1" -S "$2""#, &[table, chain])?;
        for rule in rules
            .lines()
            .filter(|rule| rule.contains("8081") || rule.ends_with("-j DOCKER"))
            .filter_map(|line| line.strip_prefix("-A "))
        {
            ways.push(way(
                format!("iptables -t {table} -D {rule}"),
                format!("iptables -t {table} -I {rule}"),
            ));
        }
    }
    Ok(ways)
}

fn overlay(node: &Node, peer: &Node) -> Result<Ways> {
    let namespace = node.shell(
        r#"find /run/docker/netns -name "*-$(docker network inspect -f '{{.Id}}' app | cut -c 1-10)*""#,
        &[],
    )?;
    let inside = format!("nsenter --net={namespace} ");
    let mut ways = vec![rule(&inside, "forward", "drop")];
    for link in node
        .shell(
            &format!("{inside}ip -o link | sed -n 's/^[0-9]*: \\([^:@]*\\).*/\\1/p'"),
            &[],
        )?
        .lines()
        .filter(|it| it.starts_with("br") || it.starts_with("vxlan") || it.starts_with("veth"))
    {
        let set = format!("{inside}ip link set {link}");
        ways.push(way(format!("{set} down"), format!("{set} up")));
        if link != "br0" {
            ways.push(way(format!("{set} nomaster"), format!("{set} master br0")));
            ways.push(way(format!("{set} mtu 600"), format!("{set} mtu 1450")));
        }
    }
    let entries = node.shell(&format!("{inside}bridge fdb show dev vxlan0"), &[])?;
    let of_peer = entries
        .lines()
        .filter(|entry| entry.contains(&format!("dst {} ", peer.address())));
    let each = |verb: &str, to: &str| {
        let macs = of_peer.clone().filter_map(|entry| entry.split(' ').next());
        macs.map(|mac| format!("{inside}bridge fdb {verb} {mac} dev vxlan0 dst {to} self"))
            .collect::<Vec<_>>()
            .join("; ")
    };
    ways.extend(
        [each("del", peer.address()), each("replace", "192.0.2.250")]
            .map(|make| (make, each("replace", peer.address()))),
    );
    Ok(ways)
}

fn task(node: &Node, service: &str) -> Result<Ways> {
    let found = node.shell(
        r#"docker inspect -f '{{.Id}} {{.State.Pid}}' "$(docker ps -q -f "name=^$1" | head -n 1)""#,
        &[service],
    )?;
    let (id, pid) = found.split_once(' ').context("no task runs")?;
    let inside = format!("nsenter -t {pid} -n ");
    // A new task has none of these faults.
    let replace = format!("docker rm -f {id} || true");
    let mut makes = vec![
        format!("docker pause {}", &id[..12]),
        rule(
            &inside,
            "input",
            "tcp dport { 8080, 8081 } iifname != lo drop",
        )
        .0,
    ];
    let links = node.shell(
        &format!("{inside}ip -o -4 addr | awk '$2 != \"lo\" {{ print $2 }}'"),
        &[],
    )?;
    for link in links.lines() {
        makes.extend(
            [
                format!("link set {link} down"),
                format!("addr flush dev {link}"),
                format!("route flush dev {link}"),
            ]
            .map(|it| format!("{inside}ip {it}")),
        );
    }
    makes.push(rule(&inside, "output", "ip daddr 127.0.0.11 drop").0);
    Ok(makes
        .into_iter()
        .map(|make| (make, replace.clone()))
        .collect())
}

fn updates(service: &str, options: &[(&str, &str)]) -> Ways {
    let update =
        |option: &str| format!("docker service update -d --no-resolve-image {option} {service}");
    options
        .iter()
        .map(|(make, undo)| (update(make), update(undo)))
        .collect()
}

fn settings_of_api() -> Ways {
    let bind = "--env-add BIND=0.0.0.0:8080";
    updates(
        "api",
        &[
            ("--env-add BIND=127.0.0.1:8080", bind),
            ("--env-add BIND=0.0.0.0:9090", bind),
            ("--env-add BIND=192.0.2.250:8080", bind),
            ("--network-rm app", "--network-add app"),
            ("--image lab/missing:1", "--image lab/busybox:1"),
            (
                "--constraint-add node.labels.ssd==true",
                "--constraint-rm node.labels.ssd==true",
            ),
            (
                "--mount-add type=bind,src=/srv/missing,dst=/data",
                "--mount-rm /data",
            ),
            ("--read-only", "--read-only=false"),
            ("--user nosuchuser", "--user root"),
        ],
    )
}

fn settings_of_web() -> Ways {
    let url = "--env-add API_URL=http://api:8080/";
    let (health, port) = (
        format!("--health-cmd '{HEALTH}'"),
        "--publish-add mode=host,published=8000,target",
    );
    updates(
        "web",
        &[
            ("--env-add API_URL=http://api:80/", url),
            ("--env-add API_URL=http://localhost:8080/", url),
            ("--env-add API_URL=http://app_api_1:8080/", url),
            ("--network-rm app", "--network-add app"),
            ("--host-add api:192.0.2.250", "--host-rm api:192.0.2.250"),
            (
                "--health-cmd 'wget -q -O /dev/null http://127.0.0.1:80/'",
                &health,
            ),
            ("--health-cmd 'curl -f http://127.0.0.1:8081/'", &health),
            (
                "--health-cmd 'wget -q -O /dev/null http://127.0.0.1:8081/missing'",
                &health,
            ),
            (
                &format!("--publish-rm mode=host,target=8081 {port}=80"),
                &format!("--publish-rm mode=host,target=80 {port}=8081"),
            ),
        ],
    )
}
