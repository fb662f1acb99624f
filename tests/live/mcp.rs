//! A whole conversation with `mcp` on a node: it shows no secret, changes nothing, and opens or contacts nothing that an argument names.

use crate::doctor::{install, run};
use crate::needs_a_lab;
use crate::unchanged::{SNAPSHOT, same};
use serde_json::json;
use swarm_lab::Lab;
use swarm_validators::mcp::converse;

/// Each secret has the word `planted`.
const SERVICE: &str = r#"
echo planted-in-a-file > /root/private
printf planted-in-a-secret | docker secret create key -
printf 'port = 8080\npassword = planted-in-a-config\n' | docker config create settings -
echo "$1" > /srv/outsider
docker network create -d overlay app
docker service create -d -q --no-resolve-image --name web --replicas 0 --network app --endpoint-mode dnsrr -p mode=host,published=80,target=80 \
    --stop-grace-period 1s --update-monitor 1s --secret key --config src=settings,target=/app.conf -l api_token=planted-in-a-label \
    --mount type=bind,src=/srv/outsider,dst=/outsider -e DB_PASSWORD=planted-before -e QUEUE=amqp://app:planted-in-a-url@web:80/ lab/busybox:1 \
    sh -c 'echo "starting with $DB_PASSWORD and $(cat /run/secrets/key)"; echo "error: dial tcp $(cat /outsider):8080: connect: connection refused"; echo hello > /var/www/index.html; httpd -f -p 80 -h /var/www' sh --token=planted-in-a-flag
docker service update -q --no-resolve-image --replicas 1 --env-add DB_PASSWORD=planted-after web"#;

#[test]
#[ignore = "live: cargo xtask live NAME"]
fn a_conversation_shows_no_secret_and_changes_nothing() {
    needs_a_lab!();
    let lab = Lab::builder().managers(1).nodes(1).up().unwrap();
    let (node, outsider) = (lab.node("node1"), lab.node("node2").address());
    install(node);
    node.shell(SERVICE, &[outsider]).unwrap();
    let calls = [
        ("run", json!({}), Ok("web")),
        ("cancel", json!({}), Ok("cancelled: True")),
        (
            "why",
            json!({"what": format!("http://{outsider}/")}),
            Ok("no known address of a node"),
        ),
        (
            "why",
            json!({"what": "http://localhost:443/"}),
            Ok("No request was sent"),
        ),
        ("why", json!({"what": "web"}), Ok("web runs")),
        (
            "why",
            json!({"what": "http://shop.example/"}),
            Ok("HTTP 200"),
        ),
        (
            "why",
            json!({"what": "web", "target": format!("{outsider}:22")}),
            Err("neither in this swarm"),
        ),
        ("show", json!({"name": "web"}), Ok("port = 8080")),
        ("show", json!({"name": "node1"}), Ok("docker_gwbridge")),
        ("show", json!({"name": "../../root/private"}), Err("web")),
        ("logs", json!({"name": "web"}), Ok("starting with")),
        (
            "explain",
            json!({"text": "/root/private"}),
            Ok("No known error"),
        ),
        ("timeline", json!({}), Ok("UTC")),
        (
            "preflight",
            json!({"change": "drain", "target": "node1"}),
            Ok("web"),
        ),
    ];
    run(node);
    // To list the files that a container has written, the engine mounts its layers, which touches their folders.
    // containerd writes to its database on a schedule of its own.
    let state = || {
        node.shell(
            &format!("({SNAPSHOT}\n) | sed -E '/overlay2.* d |bolt.meta.db f /s/ [0-9.]+$//'"),
            &[],
        )
        .unwrap()
    };
    let before = state();
    // The delay makes each examination long enough to report progress and to be cancelled.
    let traced = "strace -f --seccomp-bpf -o /run/lab/trace -e trace=%file,connect,sendto,write,writev -e inject=connect:delay_exit=100000 swarm-doctor mcp --timeout 20s";
    let server = node
        .command(&Vec::from_iter(traced.split(' ')))
        .unwrap()
        .into_std();
    let Some(seen) = converse("auto", &server, &calls) else {
        return;
    };

    assert!(!seen.to_string().contains("planted"), "{seen:#}");
    assert_eq!(seen["answers"][0]["progress"][0], 1.0);
    same(&before, &state());
    let trace = node
        .shell("grep -v ' write(1,' /run/lab/trace", &[])
        .unwrap();
    assert!(trace.contains("\"GET /"));
    let outsider = format!("inet_addr(\"{outsider}\")");
    for forbidden in [
        "root/private",
        &outsider,
        "O_WRONLY",
        "O_CREAT",
        " unlink",
        " rename",
        " mkdir",
        "\"POST ",
        "\"PUT ",
        "\"DELETE ",
    ] {
        assert_eq!(trace.lines().find(|line| line.contains(forbidden)), None);
    }
}
