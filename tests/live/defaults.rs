//! What a command does without an option: it asks where visitors do, reads all of a release, repeats no job, and blocks no step in vain.

use crate::costs::{shell, swarm};
use crate::doctor::install;
use crate::needs_a_lab;
use std::time::{Duration, Instant};
use swarm_lab::{Lab, Node};

const CREATE: &str = "docker service create -q --no-resolve-image --stop-grace-period 1s";

fn doctor(node: &Node, arguments: &str) -> (Option<i32>, String) {
    let script = format!("swarm-doctor {arguments} 2>&1");
    let command = node.command(&["sh", "-c", &script]).unwrap();
    let output = command.timeout(Duration::from_mins(3)).run().unwrap();
    let said = Vec::from_iter(output.stdout.split_whitespace()).join(" ");
    (output.status.code(), said)
}

#[test]
#[ignore = "live: cargo xtask live NAME"]
fn a_listed_site_fails_if_its_public_address_does() {
    needs_a_lab!();
    let lab = Lab::builder().managers(1).nodes(1).up().unwrap();
    let (node, front) = (lab.node("node1"), lab.node("node2"));
    install(node);
    let serve = "sh -c 'mkdir /www; echo shop > /www/index.html; httpd -f -p 80 -h /www'";
    shell(
        node,
        &format!(
            "{CREATE} --update-monitor 1s --name site -p mode=host,published=8000,target=80 lab/busybox:1 {serve}"
        ),
    );
    node.write_file("/root/site.toml", r#"urls = ["http://shop.example:8000/"]"#)
        .unwrap();

    for (address, has_finding) in [(node.address(), false), (front.address(), true)] {
        node.write_file(
            "/etc/hosts",
            format!("127.0.0.1 localhost\n{address} shop.example\n"),
        )
        .unwrap();
        let (_, said) = doctor(node, "run --config /root/site.toml -o short");
        assert_eq!(
            said.contains("service/request-failed"),
            has_finding,
            "{said}"
        );
    }

    let gate = "--api-only why site --wait 30s";
    let (code, said) = doctor(node, gate);
    assert_eq!(code, Some(0), "{said}");
    shell(
        node,
        "docker service update -q --no-resolve-image --args 'httpd -f -p 81' site",
    );
    let (code, said) = doctor(node, gate);
    assert!(code == Some(3) && said.contains("refuses"), "{said}");
}

#[test]
#[ignore = "live: cargo xtask live NAME"]
fn an_undo_runs_no_job_again_unasked() {
    needs_a_lab!();
    let lab = swarm(1, 0);
    let node = lab.node("node1");
    shell(
        node,
        &format!(
            "{CREATE} -d --name once --mode replicated-job --constraint node.role==Manger lab/busybox:1 true"
        ),
    );
    let fix = |more: &str| {
        doctor(
            node,
            &format!("fix service/unschedulable --level disruptive --yes {more}"),
        )
        .1
    };
    let mut value = None;
    lab.wait("a fix", Duration::from_mins(2), || {
        value = swarm_bench::printed_confirmation(&fix(""));
        Ok(value.is_some())
    })
    .unwrap();
    let said = fix(&format!("--confirm {}", value.unwrap()));
    assert!(said.contains("Fixed 1"), "{said}");

    let runs = || {
        shell(
            node,
            "docker service inspect -f '{{.JobStatus.JobIteration.Index}}' once",
        )
    };
    let before = runs();
    let (code, said) = doctor(
        node,
        "undo $(ls /var/lib/swarm-doctor/receipts) --level disruptive --yes",
    );
    assert!(
        code != Some(0) && said.contains("does its work again"),
        "{said}"
    );
    assert_eq!(runs(), before);
}

#[test]
#[ignore = "live: cargo xtask live NAME"]
fn each_log_of_a_large_release_is_read() {
    const SERVICES: usize = 34;
    needs_a_lab!();
    let lab = swarm(1, 1);
    let node = lab.node("node1");
    shell(
        node,
        &format!(
            "for i in $(seq {SERVICES}); do {CREATE} -d --name part$i --constraint node.role==worker lab/busybox:1 sleep 1d; done"
        ),
    );
    lab.wait("all tasks", Duration::from_mins(3), || {
        Ok(node.docker(&["service", "ls"])?.matches(" 1/1 ").count() == SERVICES)
    })
    .unwrap();

    shell(
        node,
        "swarm-doctor collect --timeout 10s -f /root/all.tar.zst",
    );
    let copy = tempfile::NamedTempFile::new().unwrap();
    std::fs::write(&copy, node.read_file("/root/all.tar.zst").unwrap()).unwrap();
    let hosts = swarm_doctor::examine::read_hosts(&[copy.path().to_owned()]).unwrap();
    assert_eq!(hosts[0].snapshot.hosts[0].clients.items().len(), SERVICES);
}

#[test]
#[ignore = "live: cargo xtask live NAME"]
fn a_preflight_is_not_blocked_by_what_its_step_does_not_need() {
    needs_a_lab!();
    let lab = swarm(1, 1);
    let (manager, worker) = (lab.node("node1"), lab.node("node2"));
    let stack = "version: '3.8'\nservices: {web: {image: 'lab/busybox:1', command: sleep 1d, deploy: {endpoint_mode: dnsrr, placement: {constraints: [node.role==manager]}}}}";
    manager.write_file("/root/shop.yml", stack).unwrap();
    shell(
        manager,
        "docker stack deploy --resolve-image never -c /root/shop.yml shop",
    );
    lab.wait("a settled swarm", Duration::from_mins(3), || {
        Ok(!doctor(manager, "run").1.contains("Starting"))
    })
    .unwrap();

    worker.stop_engine().unwrap();
    worker.start_engine(&[]).unwrap();
    let (began, mut was_settling) = (Instant::now(), false);
    while began.elapsed() < Duration::from_secs(15) {
        let (_, said) = doctor(manager, "preflight /root/shop.yml --stack-name shop");
        assert!(!said.contains("node2 has just started"), "{said}");
        was_settling |= doctor(manager, "run").1.contains("node2 has just started");
    }
    assert!(was_settling);

    let on_worker = format!("{CREATE} -d --restart-delay 1s --constraint node.role==worker");
    shell(
        manager,
        &format!(
            "{on_worker} --name typo lab/busybox:1 nosuch; {on_worker} --name crash lab/busybox:1 false"
        ),
    );
    let checks = [
        "service/container-not-started",
        "service/crashing-container",
    ];
    let is_error = |said: &str, check| {
        said.contains(&format!("error (high) {check}"))
            || said.contains(&format!("error (medium) {check}"))
    };
    lab.wait("both failures", Duration::from_mins(2), || {
        let (_, said) = doctor(worker, "run -o short");
        Ok(checks.iter().all(|check| is_error(&said, check)))
    })
    .unwrap();
    shell(worker, "docker swarm leave");
    let (_, said) = doctor(
        worker,
        &format!("preflight --join {}:2377 -o short", manager.address()),
    );
    assert!(
        said.contains(checks[0]) && !checks.iter().any(|check| is_error(&said, check)),
        "{said}"
    );
}
