//! A doctor that cannot read one of its sources never passes a broken server, and the shipped units take no source away.

use crate::needs_a_lab;
use std::collections::BTreeSet;
use std::time::Duration;
use swarm_lab::{Lab, Node, REGISTRY};

/// nginx before a backend whose image comes from the registry. Only the file in the container says what nginx connects to.
const SITE: &str = r#"
docker tag lab/busybox:1 "$1/api:1"; docker push -q "$1/api:1"
docker config create nginx - <<'END'
user root; pid /tmp/nginx.pid; error_log stderr; daemon off; events {}
http { access_log /dev/stdout; resolver 127.0.0.11 valid=1s ipv6=off; resolver_timeout 1s; proxy_connect_timeout 1s;
  server { listen 80; set $api api; location / { proxy_pass http://$api:8000; } } }
END
docker network create -d overlay app
create='docker service create -d -q --stop-grace-period 1s --endpoint-mode dnsrr --network app'
$create --name api --constraint node.hostname==node2 "$1/api:1" httpd -f -p 8000 -h /etc
$create --name front --constraint node.hostname==node1 --no-resolve-image -p mode=host,published=80,target=80 \
    --config source=nginx,target=/etc/nginx/nginx.conf nginx:1.22 sh -c 'echo root:x:0: > /etc/group; exec nginx -e stderr'
until curl -fs -m 2 http://127.0.0.1/passwd; do sleep 0.5; done
mkdir -p /var/lib/prometheus/node-exporter
echo 'checks = ["!host/ipvs-missing"]' > /etc/swarm-doctor.toml
"#;

/// Each fault shows in other sources: its check, how to make it, and how to undo it.
const FAULTS: [(&str, &str, &str); 3] = [
    (
        "engine/live-restore",
        r#"echo '{"live-restore": true}' > /etc/docker/daemon.json"#,
        "rm /etc/docker/daemon.json",
    ),
    (
        "host/firewall-drops-swarm",
        "iptables -I INPUT -p udp --dport 4789 -j DROP",
        "iptables -D INPUT -p udp --dport 4789 -j DROP",
    ),
    (
        "service/dependency-unreachable",
        "docker service scale api=0; until curl -s -m 3 http://127.0.0.1/passwd | grep 502; do sleep 0.5; done",
        "true",
    ),
];

/// The settings with which systemd takes one source from a program.
const DENIALS: [&str; 12] = [
    "InaccessiblePaths=/run/docker.sock",
    "InaccessiblePaths=/etc/docker",
    "InaccessiblePaths=/var/lib/docker",
    "InaccessiblePaths=/var/log /run/log",
    "InaccessiblePaths=/run/docker/netns",
    "ProcSubset=pid",
    "RestrictNamespaces=yes",
    // It makes openat2 fail.
    "RestrictSUIDSGID=yes",
    "RestrictAddressFamilies=~AF_NETLINK",
    "CapabilityBoundingSet=~CAP_SYS_PTRACE",
    "CapabilityBoundingSet=~CAP_NET_ADMIN CAP_NET_RAW",
    "User=admin",
];

#[test]
#[ignore = "live: cargo xtask live NAME"]
fn a_broken_server_never_passes_and_the_units_see_what_a_shell_sees() {
    needs_a_lab!();
    let lab = Lab::builder()
        .managers(1)
        .workers(1)
        .systemd(true)
        .up()
        .unwrap();
    let (manager, worker) = (lab.node("node1"), lab.node("node2"));
    lab.start_registry().unwrap();
    lab.install_doctor(&swarm_harness::built_doctor()).unwrap();
    manager.import_packages("nginx", "nginx:1.22").unwrap();
    manager.shell(SITE, &[REGISTRY]).unwrap();

    let all_nodes = || {
        manager
            .operator(&["swarm-doctor", "run", "--all-nodes", "--via", "ssh"])
            .unwrap()
            .run()
            .unwrap()
    };
    let passes = lab.wait("health", Duration::from_secs(90), || {
        Ok(all_nodes().success())
    });
    passes.unwrap_or_else(|_| panic!("{:#?}", all_nodes()));
    worker.shell(FAULTS[0].1, &[]).unwrap();
    assert_eq!(all_nodes().status.code(), Some(1));
    worker
        .shell("iptables -I INPUT -p tcp --dport 22 -j REJECT", &[])
        .unwrap();
    assert_eq!(all_nodes().status.code(), Some(3));

    for (check, make, undo) in FAULTS {
        manager.shell(make, &[]).unwrap();
        let in_shell = verdicts(manager, "swarm-doctor run -o prometheus --fail-on never");
        assert!(
            in_shell
                .iter()
                .any(|line| line.contains(check) && line.contains("error")),
            "{in_shell:#?}"
        );
        for unit in [
            "systemctl restart swarm-doctor; curl -fsS http://127.0.0.1:9787/metrics; systemctl stop swarm-doctor",
            "systemctl start swarm-doctor-metrics; cat /var/lib/prometheus/node-exporter/swarm-doctor.prom",
        ] {
            assert_eq!(verdicts(manager, unit), in_shell, "{check}: {unit}");
        }
        for denial in DENIALS {
            // Without these two capabilities, root has to obey the mode of what systemd hides.
            let obey = "CapabilityBoundingSet=~CAP_DAC_OVERRIDE CAP_DAC_READ_SEARCH";
            let obey = if denial.starts_with("InaccessiblePaths") {
                obey
            } else {
                denial
            };
            let words = [
                "systemd-run",
                "--quiet",
                "--pipe",
                "--wait",
                "-p",
                denial,
                "-p",
                obey,
                "swarm-doctor",
                "run",
            ];
            let output = manager.exec(&words).unwrap();
            println!("{check}, {denial}: {}", output.status);
            assert!(
                matches!(output.status.code(), Some(1 | 3)),
                "{}{}",
                output.stdout,
                output.stderr
            );
        }
        manager.shell(undo, &[]).unwrap();
    }
}

/// The root causes, and the number of checks without a result, in the metrics that a script prints.
fn verdicts(node: &Node, script: &str) -> BTreeSet<String> {
    const WANTED: [&str; 2] = [
        "swarm_doctor_cause{",
        "swarm_doctor_checks{status=\"unknown\"}",
    ];
    let metrics = node.shell(script, &[]).unwrap();
    metrics
        .lines()
        .filter(|line| WANTED.iter().any(|name| line.starts_with(name)))
        .map(str::to_owned)
        .collect()
}
