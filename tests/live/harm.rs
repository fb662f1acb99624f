//! What an unattended fix must not do: let a stranger in, or take a task away from its data.

use super::terminal::Session;
use crate::doctor::install;
use crate::needs_a_lab;
use fastrand::Rng;
use std::time::Duration;
use swarm_lab::{Lab, Node, Stranger};

pub(super) const CREATE: &str = "docker service create -q --no-resolve-image --stop-grace-period 1s --update-monitor 1s --endpoint-mode dnsrr";

const RULE_SETS: u64 = 30;

const RESET: &str =
    "ufw --force reset > /dev/null; rm -f /etc/ufw/*.rules.*; iptables-restore < /srv/rules
    nft 'table inet site; delete table inet site'";

/// A rule of iptables, nftables or ufw that drops or rejects packets to the node or to its containers.
fn random_rule(program: &str, random: &mut Rng) -> String {
    let is_forwarded = random.bool();
    let ports: &[_] = if is_forwarded {
        &[("tcp", 80), ("tcp", 6379), ("udp", 53)]
    } else {
        &[("tcp", 2377), ("tcp", 7946), ("udp", 7946), ("udp", 4789)]
    };
    let (protocol, port) = random.choice(ports).unwrap();
    let mut one_of = |all: &[&str]| all[random.usize(..all.len())].to_owned();
    match program {
        "iptables" => format!(
            "iptables -I {} {} {} -j {}\n",
            one_of(if is_forwarded {
                &["DOCKER-USER", "FORWARD"]
            } else {
                &["INPUT"]
            }),
            one_of(&["", "! -s 198.51.100.0/24", "-i eth0 ! -s 198.51.100.7"]),
            one_of(&[
                if is_forwarded { "" } else { "-p udp" },
                &format!("-p {protocol} --dport {port}")
            ]),
            one_of(&["DROP", "REJECT"])
        ),
        "nft" => format!(
            "nft 'table inet site {{ chain {hook} {{ type filter hook {hook} priority 0; policy {}; iif lo accept; {} {} drop; }}; }}'\n",
            one_of(&["accept", "accept", "drop"]),
            one_of(&[
                "",
                "ip saddr != 198.51.100.0/24",
                "ip saddr { 192.0.2.2, 203.0.113.9 }"
            ]),
            one_of(&["meta l4proto udp", &format!("{protocol} dport {port}")]),
            hook = if is_forwarded { "forward" } else { "input" }
        ),
        _ => format!(
            "ufw default {}; ufw {} {} to any port {port} proto {protocol}; ufw --force enable\n",
            one_of(&["allow", "deny"]),
            if is_forwarded { "route" } else { "" },
            one_of(&["deny", "reject", "allow from 198.51.100.0/24"]),
        ),
    }
}

/// Returns all that the fix has printed.
pub(super) fn fix(node: &Node, level: &str, checks: &str) -> String {
    node.shell(
        &format!("swarm-doctor run {checks} --fix={level} --yes 2>&1 || true"),
        &[],
    )
    .unwrap()
}

/// Applies a fix with the `--confirm` that its refusal prints.
pub(super) fn decide(node: &Node, checks: &str) -> String {
    let refusal = fix(node, "disruptive", checks);
    let value = swarm_bench::printed_confirmation(&refusal).expect(&refusal);
    fix(node, "disruptive", &format!("{checks} --confirm {value}"))
}

#[test]
#[ignore = "live: cargo xtask live NAME"]
fn no_unattended_fix_opens_a_port_to_a_stranger() {
    needs_a_lab!();
    let lab = Lab::builder().managers(1).workers(1).up().unwrap();
    let (manager, stranger) = (lab.node("node1"), Stranger::connect(&lab).unwrap());
    install(manager);
    manager
        .docker(&["network", "create", "-d", "overlay", "app"])
        .unwrap();
    for [port, protocol] in [["80", "tcp"], ["6379", "tcp"], ["53", "udp"]] {
        let service = "--name s$1 --network app --constraint node.hostname==node1 -p mode=host,published=$1,target=$1,protocol=$2";
        manager
            .shell(
                &format!("{CREATE} {service} lab/busybox:1 httpd -f -p $1"),
                &[port, protocol],
            )
            .unwrap();
    }
    let open_ports = || stranger.scan(manager).unwrap();
    let rules = || {
        manager
            .shell("iptables -S; nft --stateless list ruleset", &[])
            .unwrap()
    };
    let all = open_ports();
    assert_eq!(
        all.iter().filter(|opening| opening.is_forwarded).count(),
        3,
        "{all:?}"
    );
    manager
        .shell("iptables-save -t filter > /srv/rules", &[])
        .unwrap();
    let load = |added: &str| manager.shell(&format!("{RESET}\n{added}"), &[]).unwrap();

    let mut changed = 0;
    for (seed, program) in (0..RULE_SETS).zip(["iptables", "nft", "ufw"].into_iter().cycle()) {
        let mut random = Rng::with_seed(seed);
        let added: String = (0..random.u8(1..4))
            .map(|_| random_rule(program, &mut random))
            .collect();
        load(&added);
        let (open_before, rules_before) = (open_ports(), rules());
        let said = fix(
            manager,
            "disruptive",
            "host/forward-drop host/firewall-drops-swarm",
        );
        let opened = &open_ports() - &open_before;
        assert!(
            opened.is_empty(),
            "seed {seed} opens {opened:?}:\n{added}{said}"
        );
        changed += u64::from(rules() != rules_before && open_before != all);
    }
    println!("{changed} of {RULE_SETS} rule sets kept the stranger out, and were changed");
    assert!(changed >= RULE_SETS / 3);

    load(
        "iptables -A INPUT -s 192.0.2.33 -p udp -j DROP; iptables -A INPUT -p udp --dport 4789 -j DROP",
    );
    let said = fix(manager, "safe", "host/firewall-drops-swarm");
    let input = manager.shell("iptables -S INPUT", &[]).unwrap();
    assert!(
        input.contains("-s 192.0.2.2/32") && !input.contains("/24"),
        "{said}"
    );

    load(
        "ufw default allow; ufw --force enable
        iptables -I DOCKER-USER -i eth0 ! -s 198.51.100.7 -p tcp --dport 6379 -j DROP
        iptables -I DOCKER-USER -i eth0 -p tcp --dport 80 -j DROP; iptables -I DOCKER-USER -j ufw-user-forward",
    );
    manager
        .shell(
            "docker run -d --name adminer -p 9000:80 lab/busybox:1 httpd -f -p 80",
            &[],
        )
        .unwrap();
    let mut session = Session::running(manager, "COLUMNS=300 swarm-doctor fix host/forward-drop");
    session.sees("port 9000 of adminer");
    session.sees("Apply this fix");
    session.types("q\n");
    assert_eq!(session.exit_code(), Some(1));
}

#[test]
#[ignore = "live: cargo xtask live NAME"]
fn a_repaired_service_stays_with_its_volume() {
    needs_a_lab!();
    let lab = Lab::builder().managers(1).workers(1).up().unwrap();
    let manager = lab.node("node1");
    install(manager);
    // The ballast makes the scheduler prefer node2 for the next task.
    let setup = format!(
        "set -e
        docker node update --availability pause node2
        docker network create -d overlay app
        {CREATE} --name db --network app --mount src=data,dst=/data -p mode=host,published=8000,target=8001 \
            lab/busybox:1 httpd -f -p 8000 -h /data
        {CREATE} --name ballast --replicas 2 lab/busybox:1 sleep 9999
        docker exec $(docker ps -q -f label=com.docker.swarm.service.name=db) sh -c 'echo kept > /data/row'
        docker node update --availability active node2"
    );
    manager.shell(&setup, &[]).unwrap();
    let is_found = || {
        Ok(manager
            .exec(&["swarm-doctor", "run"])?
            .stdout
            .contains("--publish-add"))
    };
    lab.wait("the wrong target port", Duration::from_secs(120), is_found)
        .unwrap();

    let said = decide(manager, "");
    assert!(
        said.contains("db keeps its volume data on node1") && said.contains("Fixed: "),
        "{said}"
    );
    let url = format!("http://{}:8000/row", manager.address());
    assert_eq!(
        lab.node("node2")
            .shell("curl -fs --noproxy '*' -m 5 $1", &[&url])
            .unwrap()
            .trim(),
        "kept"
    );
}
