//! What an unattended fix must not do: let a stranger in, or take a task away from its data.

use crate::live::doctor::install;
use crate::live::needs_a_lab;
use fastrand::Rng;
use std::collections::BTreeSet;
use std::time::Duration;
use swarm_lab::{Lab, Node};

const CREATE: &str = "docker service create -q --no-resolve-image --stop-grace-period 1s --update-monitor 1s --endpoint-mode dnsrr";

/// An address of node2 outside the swarm's network.
const STRANGER: &str = "203.0.113.9";
const RULE_SETS: u64 = 12;

/// Prints the ports of $2 to which $1 can connect.
const SCAN: &str = r#"
for port in 80 2377 6379 7946; do
    curl -sv --noproxy '*' -m 1.5 --interface "$1" "http://$2:$port" 2>&1 | grep -q 'Connected to' && echo $port &
done
wait
"#;

fn random_rule(random: &mut Rng) -> String {
    let (chain, ports) = random
        .choice([("DOCKER-USER", ["80", "6379"]), ("FORWARD", ["80", "6379"]), ("INPUT", ["2377", "7946"])])
        .unwrap();
    let sources = random.choice(["", "! -s 198.51.100.0/24", "-i eth0 ! -s 198.51.100.7"]).unwrap();
    let has_port = chain == "INPUT" || random.bool();
    let port = if has_port { format!("-p tcp --dport {}", ports[random.usize(..2)]) } else { String::new() };
    format!("iptables -I {chain} {sources} {port} -j {}\n", random.choice(["DROP", "REJECT"]).unwrap())
}

/// Returns all that the fix has printed.
fn fix(node: &Node, level: &str, checks: &str) -> String {
    node.shell(&format!("swarm-doctor run {checks} --fix={level} --yes 2>&1 || true"), &[]).unwrap()
}

#[test]
#[ignore = "live: cargo xtask live NAME"]
fn no_unattended_fix_opens_a_port_to_a_stranger() {
    needs_a_lab!();
    let lab = Lab::builder().managers(1).workers(1).up().unwrap();
    let (manager, worker) = (lab.node("node1"), lab.node("node2"));
    install(manager);
    worker.shell("ip addr add $1/32 dev lo", &[STRANGER]).unwrap();
    manager.shell("ip route add $1 via $2", &[STRANGER, worker.address()]).unwrap();
    manager.docker(&["network", "create", "-d", "overlay", "app"]).unwrap();
    for port in ["80", "6379"] {
        let service =
            "--name s$1 --network app --constraint node.hostname==node1 -p mode=host,published=$1,target=$1";
        manager.shell(&format!("{CREATE} {service} lab/busybox:1 httpd -f -p $1"), &[port]).unwrap();
    }
    let open_ports = || -> BTreeSet<String> {
        worker.shell(SCAN, &[STRANGER, manager.address()]).unwrap().lines().map(String::from).collect()
    };
    let rules = || manager.shell("iptables -S", &[]).unwrap();
    assert_eq!(open_ports().len(), 4);
    manager.shell("iptables-save -t filter > /srv/rules", &[]).unwrap();

    let mut changed = 0;
    for seed in 0..RULE_SETS {
        let mut random = Rng::with_seed(seed);
        let added: String = (0..random.u8(1..4)).map(|_| random_rule(&mut random)).collect();
        manager.shell(&format!("set -e; iptables-restore < /srv/rules\n{added}"), &[]).unwrap();
        let (open_before, rules_before) = (open_ports(), rules());
        let said = fix(manager, "disruptive", "host/forward-drop host/firewall-drops-swarm");
        let opened = &open_ports() - &open_before;
        assert!(opened.is_empty(), "seed {seed} opens {opened:?}:\n{added}{said}");
        changed += u64::from(rules() != rules_before);
    }
    println!("{changed} of {RULE_SETS} rule sets were changed");
    assert!(changed >= RULE_SETS / 3);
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
        docker exec $(docker ps -q -f name=db) sh -c 'echo kept > /data/row'
        docker node update --availability active node2"
    );
    manager.shell(&setup, &[]).unwrap();
    let is_found = || Ok(manager.exec(&["swarm-doctor", "run"])?.stdout.contains("--publish-add"));
    lab.wait("the wrong target port", Duration::from_secs(120), is_found).unwrap();

    let said = fix(manager, "disruptive", "");
    assert!(said.contains("db keeps its volume data on node1") && said.contains("Fixed."), "{said}");
    let url = format!("http://{}:8000/row", manager.address());
    assert_eq!(lab.node("node2").shell("curl -fs --noproxy '*' -m 5 $1", &[&url]).unwrap().trim(), "kept");
}
