//! A gate passes only what it has seen, however it reaches the engine.
//!
//! node1 is the manager, node2 its worker, and node3 a CI runner with an engine of its own.

use crate::costs::shell;
use crate::harm::CREATE;
use crate::needs_a_lab;
use std::time::Duration;
use swarm_lab::{Lab, Node};

const LIMIT: Duration = Duration::from_secs(180);
const BLOCK: &str = "INPUT -p udp --dport 4789 -j DROP";

/// One way to run the doctor: its name, the node, and the start of its command line.
type Way = (&'static str, &'static str, &'static str);

const ROOT: Way = ("root", "node1", "swarm-doctor");
const GROUP: Way = ("docker group", "node1", "runuser -u deploy -- swarm-doctor");
const SOCKET: Way = (
    "mounted socket",
    "node1",
    "docker run --rm -i -v /run/docker.sock:/var/run/docker.sock lab/doctor:1",
);
const SSH: Way = (
    "ssh",
    "node3",
    "runuser -u admin -- env DOCKER_HOST=ssh://deploy@192.0.2.1 swarm-doctor",
);
const SSH_SOCKET: Way = (
    "ssh with the path of the socket",
    "node3",
    "runuser -u admin -- env DOCKER_HOST=ssh://deploy@192.0.2.1/run/docker.sock swarm-doctor",
);
const RESTRICTED: Way = (
    "a key for dial-stdio",
    "node3",
    "runuser -u admin -- env DOCKER_HOST=ssh://restricted@192.0.2.1 swarm-doctor",
);
const TLS: Way = (
    "TLS",
    "node3",
    "DOCKER_HOST=tcp://192.0.2.1:2376 DOCKER_TLS_VERIFY=1 DOCKER_CERT_PATH=/srv swarm-doctor",
);
const CONTEXT: Way = ("context", "node3", "DOCKER_CONTEXT=production swarm-doctor");
const TUNNEL: Way = (
    "tunnel to a port",
    "node3",
    "DOCKER_HOST=tcp://127.0.0.1:2375 swarm-doctor",
);
const FORWARDED: Way = (
    "tunnel to a socket",
    "node3",
    "DOCKER_HOST=unix:///tmp/forwarded.sock swarm-doctor",
);
const SUDO: Way = (
    "sudo",
    "node3",
    "runuser -u admin -- env DOCKER_HOST=ssh://deploy@192.0.2.1 sudo swarm-doctor",
);
const RUNNER: Way = ("the runner", "node3", "swarm-doctor");

const WITH_DEPLOY_CREDENTIALS: [Way; 9] = [
    GROUP, SOCKET, SSH, SSH_SOCKET, RESTRICTED, TLS, CONTEXT, TUNNEL, FORWARDED,
];

const SET_UP_MANAGER: &str = r#"
useradd -m -G docker -p '*' deploy
cp -r /home/admin/.ssh /home/deploy/
chown -R deploy /home/deploy
useradd -m -G docker -p '*' restricted
cp -r /home/admin/.ssh /home/restricted/
sed -i 's/^/restrict,command="docker system dial-stdio" /' /home/restricted/.ssh/authorized_keys
chown -R restricted /home/restricted
mkdir -p /srv /etc/systemd/system/docker.service.d
cd /srv
new() { openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -noenc -days 400 "$@" 2>/dev/null; }
new -subj /CN=ca -keyout ca.key -out ca.pem
new -subj /CN=node1 -CA ca.pem -CAkey ca.key -addext basicConstraints=CA:false \
    -addext subjectAltName=IP:192.0.2.1 -keyout key.pem -out cert.pem
echo 'DOCKER_OPTS="'"$(. /etc/default/docker; echo ${DOCKER_OPTS:-})"' -H tcp://127.0.0.1:2376 -H tcp://192.0.2.1:2376 --tlsverify' \
    '--tlscacert /srv/ca.pem --tlscert /srv/cert.pem --tlskey /srv/key.pem"' >> /etc/default/docker
systemctl restart docker
"#;

const SET_UP_RUNNER: &str = r"
mkdir -p /srv
runuser -u admin -- ssh 192.0.2.1 sudo tar -C /srv -c . | tar -C /srv -x
docker context create production --docker host=tcp://192.0.2.1:2376,ca=/srv/ca.pem,cert=/srv/cert.pem,key=/srv/key.pem
runuser -u admin -- ssh -fN -L 2375:/run/docker.sock -L /tmp/forwarded.sock:/run/docker.sock deploy@192.0.2.1 >/dev/null 2>&1
systemd-run -q --socket-property=ListenStream=/run/proxied.sock /usr/lib/systemd/systemd-socket-proxyd 127.0.0.1:2375
";

/// The snap's unit, flags and paths, and a mount namespace with its own /etc/docker.
const RUN_AS_SNAP: &str = r#"
systemctl disable -q --now docker.socket docker
data=/var/snap/docker
mkdir -p $data/1/config $data/1/etc $data/common/var-lib-docker /etc/docker
ln -s 1 $data/current
mv /var/lib/docker/* $data/common/var-lib-docker/
rm -f /usr/lib/systemd/system/docker.s* /etc/init.d/docker /run/docker.sock /etc/docker/daemon.json
echo '{"log-level": "error"}' > $data/1/config/daemon.json

cat > /etc/systemd/system/snap.docker.dockerd.service <<UNIT
[Service]
ExecStart=$(command -v dockerd) $(. /etc/default/docker; echo ${DOCKER_OPTS:-}) --exec-root=/run/snap.docker --data-root=$data/common/var-lib-docker \
    --pidfile=/run/snap.docker/docker.pid --config-file=$data/1/config/daemon.json
BindPaths=$data/1/etc:/etc/docker
SyslogIdentifier=docker.dockerd
Delegate=true
UNIT
systemctl daemon-reload
systemctl start snap.docker.dockerd
"#;

fn servers(runners: usize) -> Lab {
    let lab = Lab::builder()
        .managers(1)
        .workers(1)
        .nodes(runners)
        .systemd(true)
        .up()
        .unwrap();
    lab.install_doctor(&swarm_harness::built_doctor()).unwrap();
    for node in lab.nodes() {
        node.write_file(
            "/etc/swarm-doctor.toml",
            r#"checks = ["!host/ipvs-missing"]"#,
        )
        .unwrap();
    }
    lab
}

/// Runs the doctor one way, checks its answer, and returns that on one line.
#[track_caller]
fn expect(lab: &Lab, (name, node, doctor): Way, arguments: &str, code: i32, words: &str) -> String {
    let line = format!("cd /; {doctor} --timeout 10s {arguments} 2>&1");
    let output = lab
        .node(node)
        .command(&["sh", "-c", &line])
        .unwrap()
        .timeout(LIMIT)
        .run()
        .unwrap();
    let text = &output.stdout;
    println!("{name}: {arguments}\n{text}");

    let text = Vec::from_iter(text.split_whitespace()).join(" ");
    assert!(
        output.status.code() == Some(code) && text.contains(words),
        "{name}: expected {code} and {words:?}, got {}",
        output.status
    );
    text
}

/// One column of the table: what each way with deploy credentials says.
#[track_caller]
fn expect_through_api(lab: &Lab, arguments: &str, code: i32, words: &str) {
    for way in WITH_DEPLOY_CREDENTIALS {
        let text = expect(lab, way, &format!("{arguments} --api-only"), code, words);
        assert!(
            !text.contains("node3") && !text.contains("Healthy"),
            "{}",
            way.0
        );
    }
}

fn deploy_shop(manager: &Node) {
    shell(manager, "docker network create -d overlay app");
    for (name, node, options) in [
        ("api", "node2", "-p mode=host,published=8003,target=80"),
        ("web", "node1", "-e API_URL=http://api:80"),
    ] {
        shell(
            manager,
            &format!(
                "{CREATE} --name {name} --network app --constraint node.hostname=={node} {options} lab/busybox:1 httpd -f -p 80"
            ),
        );
    }
}

#[test]
#[ignore = "live: cargo xtask live NAME"]
fn each_way_names_the_fault_or_says_that_it_could_not_look() {
    needs_a_lab!();
    let lab = servers(1);
    let (manager, runner) = (lab.node("node1"), lab.node("node3"));
    shell(manager, SET_UP_MANAGER);
    shell(runner, SET_UP_RUNNER);
    lab.import_program(&swarm_harness::built_doctor(), "lab/doctor:1")
        .unwrap();
    deploy_shop(manager);

    expect(&lab, ROOT, "run --wait 3m", 0, "node1");
    expect_through_api(&lab, "run", 0, "No fault found through the API");
    expect_through_api(&lab, "why web --wait 1m", 0, "only the API was asked");
    preflight_sees_the_swarm(&lab);
    without_the_option(&lab);

    shell(manager, &format!("iptables -I {BLOCK}"));
    expect(&lab, ROOT, "run ports", 1, "4789/udp");
    expect(&lab, ROOT, "run 7946", 0, "outside this selection");
    expect(&lab, ROOT, "why web --wait 1m", 1, "4789/udp");
    expect(&lab, ROOT, "why web", 1, "4789/udp");
    expect_through_api(
        &lab,
        "run",
        0,
        "overlay traffic, daemon.json and the engine's log were not examined",
    );
    expect_through_api(&lab, "run ports", 3, "run this as root on a node");
    shell(manager, &format!("iptables -D {BLOCK}"));

    let (worker, redirect) = (
        lab.node("node2"),
        "PREROUTING -i eth0 -p tcp --dport 8003 -j DNAT --to 192.0.2.1:9",
    );
    shell(worker, &format!("iptables -t nat -I {redirect}"));
    expect(
        &lab,
        ("root", "node2", ROOT.2),
        "run firewall",
        1,
        "diverts packets to the published port 8003",
    );
    shell(worker, &format!("iptables -t nat -D {redirect}"));

    shell(
        manager,
        &format!("{CREATE} -d --name mail --restart-delay 1s lab/busybox:1 false"),
    );
    let has_crashed = || {
        Ok(manager
            .shell("docker service ps mail", &[])?
            .matches("Failed")
            .count()
            >= 4)
    };
    lab.wait("the crash loop", LIMIT, has_crashed).unwrap();
    expect(&lab, ROOT, "run", 1, "mail");
    expect_through_api(&lab, "run", 1, "mail");
    shell(manager, "docker service rm mail");

    manager
        .write_file("/etc/docker/daemon.json", r#"{"live-restore": true}"#)
        .unwrap();
    shell(
        manager,
        "systemctl reload docker; until docker info | grep -q 'Live Restore Enabled: true'; do sleep 1; done",
    );
    expect(&lab, ROOT, "run", 1, "live restore is on");
    expect_through_api(&lab, "run", 3, "live restore is on");
}

fn preflight_sees_the_swarm(lab: &Lab) {
    shell(
        lab.node("node1"),
        "echo word | docker secret create present -",
    );
    for (secret, code, words) in [
        ("present", 0, "docker stack deploy"),
        ("absent", 1, "absent"),
    ] {
        let stack = format!(
            "services: {{a: {{image: lab/busybox:1, secrets: [{secret}]}}}}\nsecrets: {{{secret}: {{external: true}}}}\n"
        );
        for node in lab.nodes() {
            node.write_file("/tmp/stack.yml", format!("version: '3.8'\n{stack}"))
                .unwrap();
        }
        expect_through_api(lab, "preflight - < /tmp/stack.yml", code, words);
    }
}

fn without_the_option(lab: &Lab) {
    for way in [GROUP, SOCKET, SSH] {
        let text = expect(lab, way, "run --wait 2m", 3, "--api-only");
        assert!(!text.contains("Waiting"), "{}", way.0);
    }

    // Neither the address nor the hostname tells the runner from the manager.
    shell(lab.node("node3"), "hostname node1");
    for way in [TLS, CONTEXT, TUNNEL, FORWARDED] {
        expect(lab, way, "run", 0, "No fault found through the API");
    }
    shell(lab.node("node3"), "hostname node3");

    let loopback =
        "DOCKER_HOST=tcp://127.0.0.1:2376 DOCKER_TLS=1 DOCKER_CERT_PATH=/srv swarm-doctor";
    expect(
        lab,
        ("its own port", "node1", loopback),
        "run 4789",
        0,
        "4789/udp on",
    );

    expect(lab, GROUP, "why web --wait 1m", 0, "only the API was asked");
    expect(lab, RUNNER, "run -H tcp://127.0.0.1:2379", 1, "any tunnel");
    expect(
        lab,
        RUNNER,
        "run -H unix:///tmp/closed.sock",
        1,
        "any tunnel",
    );
    expect(
        lab,
        RUNNER,
        "run -H unix:///run/proxied.sock",
        0,
        "No fault found through the API",
    );
    expect(
        lab,
        TLS,
        "run network/vxlan-blocked swarm/lost-quorum",
        3,
        "network/vxlan-blocked cannot run here",
    );
    expect(lab, SUDO, "run", 2, "sudo has dropped DOCKER_HOST");
    expect(lab, SUDO, "run --context default", 3, "Not in a swarm");
    expect(
        lab,
        RUNNER,
        "run --require-swarm",
        3,
        "node3 is in no swarm",
    );

    shell(lab.node("node3"), "echo '{' > /root/.docker/config.json");
    expect(lab, RUNNER, "run", 3, "config.json is ignored");
    shell(lab.node("node3"), "rm /root/.docker/config.json");
}

#[test]
#[ignore = "live: cargo xtask live NAME"]
fn an_engine_with_its_own_mounts_is_examined_and_repaired() {
    needs_a_lab!();
    let lab = servers(0);
    let manager = lab.node("node1");
    shell(manager, RUN_AS_SNAP);
    expect(&lab, ROOT, "run 4789 --wait 3m -v", 0, "1 of 1 reachable");
    expect(&lab, ROOT, "run --wait 3m", 0, "node1");

    shell(manager, &format!("iptables -I {BLOCK}"));
    expect(&lab, ROOT, "run", 1, "4789/udp");
    shell(manager, &format!("iptables -D {BLOCK}"));

    let (file, wrong) = (
        "/var/snap/docker/1/config/daemon.json",
        r#"{"log-level": "error", "live-restore": true}"#,
    );
    manager.write_file(file, wrong).unwrap();
    expect(
        &lab,
        ROOT,
        "run --fix --yes",
        0,
        "Fixed: live restore is off",
    );

    manager.write_file(file, wrong).unwrap();
    shell(
        manager,
        "systemctl restart snap.docker.dockerd; while systemctl -q is-active snap.docker.dockerd; do sleep 1; done",
    );
    expect(&lab, ROOT, "run", 1, file);
    expect(
        &lab,
        ROOT,
        "run --fix=disruptive --yes",
        0,
        ", and node1 takes part in the swarm",
    );

    shell(manager, "systemctl stop snap.docker.dockerd");
    assert!(!expect(&lab, ROOT, "run", 1, "dockerd is not running").contains("live restore"));
}

/// The commands of the pipeline in the manual.
fn documented_pipeline() -> String {
    let manual = include_str!("../../docs/pipeline.md");
    let commands = manual.split("```").nth(1).unwrap();
    commands.replace("deploy@manager1", "restricted@192.0.2.1")
}

#[test]
#[ignore = "live: cargo xtask live NAME"]
fn the_pipeline_of_the_manual_fails_a_broken_release_and_passes_its_repair() {
    needs_a_lab!();
    let lab = servers(1);
    let runner = lab.node("node3");
    shell(lab.node("node1"), SET_UP_MANAGER);
    let write = |name: &str, text: String| {
        let path = format!("/home/admin/{name}");
        runner.write_file(&path, text).unwrap();
    };
    write("pipeline.sh", documented_pipeline());
    write(
        "swarm-doctor.toml",
        r#"urls = ["http://192.0.2.1/"]"#.into(),
    );

    let serving = "echo shop > /tmp/index.html; exec httpd -f -h /tmp";
    for (command, code, words) in [
        (serving, 0, "Passed"),
        ("exec httpd -f -h /tmp", 1, "404"),
        (
            "echo no such module: shop; exit 1",
            1,
            "no such module: shop",
        ),
        (serving, 0, "Passed"),
    ] {
        let web = serde_json::json!({
            "image": swarm_lab::IMAGE,
            "command": ["sh", "-c", command],
            "stop_grace_period": "1s",
            "ports": [{"target": 80, "published": 80, "mode": "host"}],
            "deploy": {
                "endpoint_mode": "dnsrr",
                "placement": {"constraints": ["node.role==manager"]},
                "update_config": {"failure_action": "rollback"},
            },
        });
        let stack = serde_json::json!({"version": "3.8", "services": {"web": web}});
        write("shop.yml", stack.to_string());

        let script = "cd /home/admin; runuser -u admin -- sh -e pipeline.sh 2>&1";
        let pipeline = runner.command(&["sh", "-c", script]).unwrap();
        let output = pipeline.timeout(LIMIT).run().unwrap();
        println!("{command}\n{}", output.stdout);
        let text = Vec::from_iter(output.stdout.split_whitespace()).join(" ");
        assert!(
            output.status.code() == Some(code) && text.contains(words),
            "{command}"
        );
    }
}
