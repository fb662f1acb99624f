//! Secrets that programs, errors of tasks and remedies repeat. Each made-up one has `tulip` in it.

use crate::doctor::install;
use crate::needs_a_lab;
use serde_json::Value;
use std::time::Duration;
use swarm_lab::{Lab, Node};

const SERVICES: &str = r#"
docker network create -d overlay app
printf 'mountedtulip\n' | docker secret create usual -
printf movedtulip | docker secret create moved -
on() { node=$1; shift; docker service create -q -d --no-resolve-image --stop-grace-period 1s --constraint node.hostname==$node "$@"; }
on node1 --name near -e 'CACHE_PASSWORD=Made-tulip-2020!' -e API_TOKEN=plaintulip -e URL=pg://ann:urltulip@pg/x \
    --secret usual --secret source=moved,target=/etc/moved lab/busybox:1 sh -c \
    'while sleep 1; do u=${URL%@*}; echo "ERROR near rejects $CACHE_PASSWORD $API_TOKEN ${u##*:}" $(cat /run/secrets/usual /etc/moved) 7f3a9c1e5b$(echo pilut | rev)2d8e4a; done'
on node2 --name far -e 'DB_PASSWORD=far tulip words' lab/busybox:1 sh -c 'while sleep 1; do echo "ERROR far rejects $DB_PASSWORD"; done'
# An unknown error that a service has logged from its start is reported only after an update.
for name in near far; do docker service update -d --label-add release=2 $name; done
on node1 --name sick -e DB_PASSWORD=sicktulip --secret usual --health-interval 1s --health-retries 9999 \
    --health-cmd 'echo "sick rejects $DB_PASSWORD $(cat /run/secrets/usual)"; exit 1' lab/busybox:1 sleep 100000
ends='--restart-delay 1s --restart-max-attempts 2'
on node1 --name dies $ends -e DB_PASSWORD=lasttulip lab/busybox:1 sh -c 'echo "FATAL dies rejects $DB_PASSWORD"; exit 1'
on node1 --name parses $ends -e 'URL=postgres://app:port41tulip#q@pg/app' lab/busybox:1 sh -c \
    'u=${URL%#*}; echo "panic: parse \"$URL\": invalid port \":${u##*:}\" after host"; exit 2'
on node1 --name unsplit $ends lab/busybox:1 'sleep 100000 commandtulip'
on node1 --name unmounted $ends \
    --mount dst=/data,volume-opt=type=tmpfs,volume-opt=device=tmpfs,volume-opt=o=thing=optiontulip lab/busybox:1 sleep 100000
on node1 --name db --network app --endpoint-mode dnsrr lab/busybox:1 httpd -f -p 5432
on node1 --name byargument --network app lab/busybox:1 sh -c \
    'while sleep 1; do nc ${0%:*} ${0#*:} < /dev/null || echo "dial tcp $0: connect: connection refused"; done' db:5433 ann argumenttulip "it's"
for name in typed fixed; do
    on node1 --name $name --network app -e 'DB_URL=pg://db:5433/app?thing=variabletulip' lab/busybox:1 sh -c \
        'a=$(echo $DB_URL | cut -d/ -f3); while sleep 1; do nc ${a%:*} ${a#*:} < /dev/null || echo "dial tcp $a: connect: connection refused"; done'
done
"#;

/// What the report has to quote, so that the test cannot pass by silence.
const QUOTED: [&str; 10] = [
    "near rejects",
    "far rejects",
    "sick rejects",
    "dies rejects",
    "invalid port",
    "sleep 100000 ",
    "thing=*",
    "Point byargument at",
    "Point typed at",
    "Point fixed at",
];

/// Prints each kind of output.
const EVERYTHING: &str = r#"
set +e; mkdir /root/out; cd /root/out
swarm-doctor run -v --debug --save /root/saved.tar.zst $(for f in short json jsonl html markdown sarif junit github; do echo --report $f=$f; done)
cat short json jsonl html markdown sarif junit github || exit
swarm-doctor run --dry-run
swarm-doctor why byargument db:5433 -o json --debug
swarm-doctor why unsplit -o json
swarm-doctor timeline -o json
swarm-doctor collect --anonymize -f /root/anonymous.tar.zst
"#;

#[test]
#[ignore = "live: cargo xtask live NAME"]
fn repeated_secrets_are_not_shown_and_remedies_keep_them() {
    needs_a_lab!();
    let lab = Lab::builder().managers(1).workers(1).up().unwrap();
    let node = lab.node("node1");
    install(node);
    node.shell(SERVICES, &[]).unwrap();
    let mut report = String::new();
    let waited = lab.wait(
        "a finding for each service",
        Duration::from_secs(180),
        || {
            report = node.exec(&["swarm-doctor", "run", "-o", "json"])?.stdout;
            Ok(QUOTED.iter().all(|words| report.contains(words)))
        },
    );
    assert!(
        waited.is_ok(),
        "no {:?} in {report}",
        QUOTED.iter().find(|words| !report.contains(**words))
    );

    let everything = node
        .command(&["sh", "-c", EVERYTHING])
        .unwrap()
        .timeout(Duration::from_secs(300));
    let printed = everything.run().unwrap();
    assert!(printed.success(), "{}", printed.stderr);
    let mut shown = [report.as_str(), &printed.stdout, &printed.stderr].concat();
    for file in ["/root/saved.tar.zst", "/root/anonymous.tar.zst"] {
        let bundle = swarm_doctor::bundle::read_from(&node.read_file(file).unwrap()[..]).unwrap();
        shown.extend(
            bundle
                .artifacts
                .values()
                .map(|content| String::from_utf8_lossy(content)),
        );
    }
    let leaks: Vec<&str> = shown
        .split(['\n', ','])
        .filter(|part| part.contains("tulip"))
        .collect();
    assert_eq!(leaks, [""; 0]);
    let report = serde_json::from_str(&report).unwrap();
    remedies_change_only_the_port(node, &report);
    the_remedy_splits_the_command(node, &report);
}

fn the_remedy_splits_the_command(node: &Node, report: &Value) {
    let findings = report["findings"].as_array().unwrap().iter();
    let mut commands =
        findings.filter_map(|finding| finding["remedy"]["steps"][0]["commands"][0].as_str());
    let command = commands
        .find(|command| command.ends_with(" unsplit"))
        .unwrap();
    node.shell(&format!("{command} --detach"), &[]).unwrap();
    let arguments = node.docker(&[
        "service",
        "inspect",
        "-f",
        "{{json .Spec.TaskTemplate.ContainerSpec.Args}}",
        "unsplit",
    ]);
    assert_eq!(arguments.unwrap(), r#"["sleep","100000","commandtulip"]"#);
}

fn remedies_change_only_the_port(node: &Node, report: &Value) {
    let settings = "{{with .Spec.TaskTemplate.ContainerSpec}}{{json .Args}}{{json .Env}}{{end}}";
    let inspect = || {
        node.docker(&[
            "service",
            "inspect",
            "-f",
            settings,
            "byargument",
            "typed",
            "fixed",
        ])
        .unwrap()
    };
    let before = inspect();
    let finding = |service: &str| {
        let title = format!("Point {service} at db:5432");
        report["findings"]
            .as_array()
            .unwrap()
            .iter()
            .find(|finding| finding["remedy"]["title"] == title)
            .unwrap()
    };
    for service in ["byargument", "typed"] {
        node.shell(
            finding(service)["remedy"]["steps"][0]["commands"][0]
                .as_str()
                .unwrap(),
            &[],
        )
        .unwrap();
    }
    assert_eq!(inspect(), before.replacen("5433", "5432", 2));
    let said = crate::harm::decide(node, finding("fixed")["check"].as_str().unwrap());
    assert_eq!(inspect(), before.replace("5433", "5432"), "{said}");
    assert!(!said.contains("tulip"), "{said}");
}
