//! Faults that are made with commands on a node.

use super::{Change, Kind};
use crate::generated::parts::Random;
use crate::generated::site::layout::Layout;
use crate::generated::site::setup::{PARTS, Setup};

/// The commands that make and undo a fault, and the words for its setting. [`TASK`] defines the variables.
type Way = (&'static str, &'static str, &'static [&'static str]);

const PROCESSES: [Way; 3] = [
    ("kill -STOP $pid", "kill -CONT $pid", &["stopped"]),
    ("kill -STOP $last", "kill -CONT $all", &["stopped"]),
    ("docker pause $id", "docker unpause $id", &["paused"]),
];

/// Those that name `$outer` or `$published` are on the way of clients, so they are made at the proxy.
const PATHS: [Way; 11] = [
    (
        "$task ip route add blackhole ${addr%.*}.0/25",
        "$task ip route del ${addr%.*}.0/25",
        &["route"],
    ),
    (
        "$task ip rule add pref 9 to ${addr%.*}.0/24 prohibit",
        "$task ip rule del pref 9",
        &["rule"],
    ),
    (
        "ip route add unreachable $outer_addr",
        "ip route del $outer_addr",
        &["route"],
    ),
    (
        "ip rule add pref 9 from $outer_addr blackhole",
        "ip rule del pref 9",
        &["rule"],
    ),
    (
        "iptables -t nat -I PREROUTING -p tcp --dport $published -j REDIRECT --to 8443",
        "iptables -t nat -D PREROUTING -p tcp --dport $published -j REDIRECT --to 8443",
        &["PREROUTING"],
    ),
    (
        "iptables -t nat -I DOCKER -p tcp --dport $published -j DNAT --to 172.18.0.99",
        "iptables -t nat -D DOCKER -p tcp --dport $published -j DNAT --to 172.18.0.99",
        &["nat"],
    ),
    (
        "$task iptables -t nat -I PREROUTING -p tcp -j DNAT --to 198.51.100.9",
        "$task iptables -t nat -F PREROUTING",
        &["PREROUTING"],
    ),
    (
        "$overlay ip link set $port mtu 1000",
        "$overlay ip link set $port mtu 1450",
        &["MTU"],
    ),
    (
        "ip link set $outer mtu 600",
        "ip link set $outer mtu 1500",
        &["MTU"],
    ),
    (
        "$overlay bridge link set dev $port state 0",
        "$overlay bridge link set dev $port state 3",
        &["state"],
    ),
    (
        "bridge link set dev $outer state 0",
        "bridge link set dev $outer state 3",
        &["state"],
    ),
];

/// Finds the processes, namespaces and interfaces of a container of the workload `$1` on the network `$2`. `$3` is the published port.
pub(crate) const TASK: &str = r#"
published=$3; id=$(docker ps -q -f name=$1 | head -n 1); pid=$(docker inspect -f '{{.State.Pid}}' $id)
all="$pid $(ps -o pid=,etimes= --ppid $pid | awk '$2 > 3 {print $1}' | xargs)"; last=$(echo $all | awk '{print $NF}')
task="nsenter -t $pid -n"
overlay="nsenter --net=$(find /run/docker/netns -name "*-$(docker network ls -q -f name=^$2$ | cut -c1-9)*")"
address() { $task ip -o -4 addr show to $1 | awk '{sub("/.*", "", $4); print $'$2'}'; }
peer() { $2 ip -o link | sed -n "s/^$($task ip -o link show $(address $1 2) | sed 's/.*@if\([0-9]*\):.*/\1/'): \([^@]*\)@.*/\1/p"; }
subnet=$(docker network inspect -f '{{range .IPAM.Config}}{{.Subnet}}{{end}}' $2)
addr=$(address $subnet 4); port=$(peer $subnet "$overlay")
outer_addr=$(address 172.16.0.0/12 4); outer=$(peer 172.16.0.0/12 "")
"#;

fn on_node(kind: Kind, part: &'static str, (make, undo, words): Way) -> Change {
    Change {
        commands: Some((make.to_owned(), undo.to_owned())),
        ..Change::new(kind, part, make, words)
    }
}

pub(super) fn process(_: &mut Setup, random: &mut Random) -> Option<Change> {
    let part = *random.pick(&PARTS);
    Some(on_node(Kind::Application, part, *random.pick(&PROCESSES)))
}

pub(super) fn packet_path(_: &mut Setup, random: &mut Random) -> Option<Change> {
    let (way, part) = (*random.pick(&PATHS), *random.pick(&PARTS));
    if way.0.contains("$outer") || way.0.contains("$published") {
        return Some(on_node(Kind::Port, "front", way));
    }
    Some(on_node(Kind::Connection, part, way))
}

pub(super) fn firewall(setup: &mut Setup, random: &mut Random) -> Option<Change> {
    const CLIENTS: Way = (
        "iptables -I DOCKER-USER -i eth0 -p tcp --dport $published -j DROP",
        "iptables -D DOCKER-USER -i eth0 -p tcp --dport $published -j DROP",
        &["DOCKER-USER"],
    );
    const OVERLAY: Way = (
        "iptables -I INPUT -p udp --dport 4789 -j DROP",
        "iptables -D INPUT -p udp --dport 4789 -j DROP",
        &["4789"],
    );
    let drawn = &setup.circumstances;
    let crosses_nodes = drawn.api_node != Some(drawn.proxy_node);
    if drawn.uses_mesh() || crosses_nodes && random.one_in(2) {
        return Some(on_node(Kind::Connection, "front", OVERLAY));
    }
    Some(on_node(Kind::Port, "front", CLIENTS))
}

pub(super) fn proxy_container(setup: &mut Setup, random: &mut Random) -> Option<Change> {
    const WAYS: [Way; 2] = [
        (
            "docker stop -t 2 $id",
            "",
            &["stopped", "exited", "docker start"],
        ),
        (
            "docker rm -f $id",
            "",
            &["removed", "missing", "gone", "not exist"],
        ),
    ];
    (setup.layout() == Layout::Dokploy).then(|| on_node(Kind::Port, "front", *random.pick(&WAYS)))
}

/// A web server of the host gets the port while the proxy restarts.
pub(super) fn port_taken(setup: &mut Setup, _: &mut Random) -> Option<Change> {
    const WAY: Way = (
        "docker stop -t 2 $id; cd /srv/site/empty; setsid python3 -m http.server $published > /dev/null 2>&1 &
        echo $! > /run/other-server.pid; sleep 2; [ $1 != dokploy-traefik ] || ! docker start $id",
        "kill $(cat /run/other-server.pid)",
        &["python3"],
    );
    let said = "a program of the host takes its port".to_owned();
    (!setup.circumstances.uses_mesh()).then(|| Change {
        said,
        ..on_node(Kind::Port, "front", WAY)
    })
}

pub(super) fn database_rights(_: &mut Setup, _: &mut Random) -> Option<Change> {
    const WAY: Way = (
        "docker exec $id /usr/lib/postgresql/15/bin/psql -h /tmp store -c 'revoke all on products from clerk'",
        "docker exec $id /usr/lib/postgresql/15/bin/psql -h /tmp store -c 'grant all on products to clerk'",
        &["table products"],
    );
    Some(on_node(Kind::Application, "db", WAY))
}
