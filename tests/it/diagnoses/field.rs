//! Public reports, made again on real engines: each gives its true cause first. `fixtures/field/README.md` names the sources.

use regex::Regex;
use swarm_diagnosis::why::State;
use swarm_doctor::examine::offline;
use swarm_doctor::judge::{Cause, Diagnosis};
use swarm_doctor::policy::Policy;
use swarm_doctor::why::explain;
use swarm_facts::Snapshot;
use swarm_model::{Finding, Severity};
use swarm_support::fixtures;

fn examined(name: &str) -> (Snapshot, Diagnosis) {
    offline(
        &[fixtures().join(format!("field/{name}.tar.zst"))],
        &Policy::default(),
    )
    .unwrap()
}

/// The root causes, without the lack of IPVS in the kernel that they were recorded on.
fn causes(diagnosis: &Diagnosis) -> impl Iterator<Item = &Cause> {
    diagnosis
        .findings
        .iter()
        .filter(|cause| cause.finding.check != "host/ipvs-missing")
}

/// Id, summary and commands in one line.
fn said(finding: &Finding) -> String {
    let commands: Vec<String> = finding
        .remedy
        .iter()
        .flat_map(|it| &it.steps)
        .flat_map(|step| step.commands())
        .collect();
    format!(
        "{} {} {}",
        finding.check,
        finding.summary,
        commands.join("; ")
    )
}

#[test]
fn the_true_cause_comes_first() {
    for (name, right) in [
        (
            "join-to-wrong-host",
            "nothing shows that this host is a manager.*join-token.*TOKEN MANAGER:2377",
        ),
        (
            "nat-address-on-manager",
            r"node1 advertises 10\.0\.2\.15.*--advertise-addr 192\.0\.2\.1 ",
        ),
        (
            "nat-address-on-worker",
            r"node2 dials itself.*--advertise-addr 192\.0\.2\.1 ",
        ),
        (
            "release-drops-route",
            r"removed the only route for front\.example.*--label-add",
        ),
        (
            "container-ports-unserved",
            r"target-port-closed.*publishes 18080:18080.*listens on 80, 443",
        ),
        (
            "disk-without-a-block",
            r"disk-full.*truncate -s 0.*image prune",
        ),
        (
            "docker0-covers-server",
            r"because docker0 on node1 uses 172\.17\.0\.0/16",
        ),
        (
            "ended-with-engine",
            "not-restarted.*--restart-condition any",
        ),
        (
            "firewall-on-each-node",
            "firewall-drops-swarm.*--dport 4789 -j ACCEPT.*swarm-doctor run --fix",
        ),
        (
            "gwbridge-hides-route",
            "subnet-overlap.*network disconnect.*docker_gwbridge",
        ),
        (
            "health-check-inherited",
            "changed the health check of desk_worker.*rollback desk_worker",
        ),
        ("host-rule-cut", r"value-lost.*Host\(`swarmpit\.`\)"),
        (
            "image-on-one-node",
            r"node2 does not have image.*ssh 192\.0\.2\.2 docker load.*--force",
        ),
        (
            "join-given-up",
            "manager-port-blocked.*leave --force; docker swarm join",
        ),
        ("join-own-address", "join-failed.*an address of this host"),
        (
            "join-rejected",
            "firewall-drops-swarm.*-j REJECT.*--dport 2377 -j ACCEPT",
        ),
        (
            "join-rejected-on-worker",
            r"join-failed.*its firewall rejects.*port=2377(.*port=4789){4}.*swarm join",
        ),
        (
            "local-image-removed",
            "image-unavailable.*docker image ls img-platform--mydb",
        ),
        (
            "loopback-on-other-node",
            r"only on 127\.0\.0\.1.*LISTEN_ADDRESS=0\.0\.0\.0:7050",
        ),
        (
            "manager-left",
            "lost-quorum.*node1 left it.*init --force-new-cluster.*node rm",
        ),
        ("request-flood", "at shop_cart; loadgen.*scale loadgen=0"),
        (
            "secret-ignored",
            "does not send the secret dokploy_postgres_password",
        ),
        (
            "subnet-changed",
            r"subnet changed from 192\.0\.2\.0/24(.*ip addr (add|replace) 192\.0\.2\.\d/24){3}",
        ),
        (
            "manager-listed-twice",
            r"2 of 4 managers.*an earlier manager at 192\.0\.2\.3",
        ),
        (
            "manager-new-address",
            r"stale-advertise-addr.*src 192\.0\.2\.1\b",
        ),
        (
            "managers-renumbered",
            "stale-advertise-addr.*ip addr add.*swarm-doctor run",
        ),
        (
            "mesh-port-leads-elsewhere",
            "mesh-connection-refused.*on node2 refuses connections to port 81",
        ),
        (
            "name-in-brackets",
            r"cannot resolve dokploy-postgres: no running service",
        ),
        (
            "name-only-in-hosts",
            r"only its /etc/hosts.*=http://172\.17\.0\.1:8080",
        ),
        (
            "next-healthcheck-localhost",
            r"health check of admin_studio.*localhost.*HOSTNAME=0\.0\.0\.0",
        ),
        (
            "next-healthcheck-localhost-early",
            r"health check of admin_studio.*listens only on.*HOSTNAME=0\.0\.0\.0",
        ),
        (
            "node-firewall",
            r"the firewall of node1.*ufw allow in on docker_gwbridge to any port 9323",
        ),
        (
            "own-domain-inside",
            "cannot resolve auth.*alias=auth.docker.domain.com app_proxy",
        ),
        ("password-not-sent", "shop_cart.*it sends none.*shop_cache"),
        (
            "peers-wait-for-health",
            "health-check-deadlock.*--no-healthcheck store_minio4",
        ),
        (
            "pending-overlooked",
            "unschedulable.*could use node2 now.*--force reports",
        ),
        (
            "promotion-unreached",
            r"join-failed.*10\.0\.2\.15.*--advertise-addr 192\.0\.2\.2 ",
        ),
        (
            "proxy-config-broken",
            r"crash-loop.*not terminated.*/captain/\S+:ro .*4,7p /mounted/captain\.conf",
        ),
        (
            "proxy-gave-up",
            "geo-agent, which started only after.*--restart-max-attempts 0 --force geo-nginx",
        ),
        (
            "proxy-keeps-address",
            r"gallery_frontend still connects to 10\.0\.1\.2.*--force gallery_frontend",
        ),
        (
            "public-and-private-address",
            "in different networks.*swarm leave.*swarm join --advertise-addr",
        ),
        ("same-name-in-proxy", "name-shared.*connects to app.*_app"),
        ("same-short-name", "name-shared.*DB_HOST=api-server_db"),
        ("secret-path-as-host", "value-lost.*POSTGRES_SERVER_FILE="),
        (
            "secret-path-as-password",
            "value-lost scan_db.*POSTGRES_PASSWORD_FILE=",
        ),
        ("snap-takes-socket", "second-engine.*snap"),
        (
            "socket-proxy-on-worker",
            r"error-repeated traefik.*node\.role==manager \S*proxy",
        ),
        (
            "started-too-early",
            r"dokploy listens on no port.*dokploy-postgres.*--force dokploy",
        ),
        (
            "traefik-endpoint-2377",
            r"traefik.*2377.*endpoint=unix:///var/run/docker\.sock",
        ),
        (
            "update-removed-config",
            "replicas-missing.*last update removed /app/config.json.*rollback job_renamer",
        ),
        ("update-rolled-back", "update-paused.*mkdir -p /srv/"),
        (
            "variable-required",
            "crash-loop.*because MODE is not set.*--env-add MODE=",
        ),
        ("vpn-mtu", r"path-mtu.*driver\.mtu=1420"),
        (
            "worker-behind-nat",
            r"advertise-addr.*--advertise-addr 192\.0\.2\.2",
        ),
    ] {
        let first = causes(&examined(name).1)
            .next()
            .map(|cause| said(&cause.finding))
            .unwrap_or_default();
        assert!(
            Regex::new(right).unwrap().is_match(&first),
            "{name}: {first}"
        );
    }
}

#[test]
fn a_remedy_says_what_its_first_step_leaves_open() {
    for (name, last_step) in [
        (
            "logs-of-replaced-nodes",
            "`docker service logs shop_app` fails",
        ),
        ("secret-with-line-break", "the file of the stack store"),
    ] {
        let (_, diagnosis) = examined(name);
        let steps = &causes(&diagnosis)
            .next()
            .unwrap()
            .finding
            .remedy
            .as_ref()
            .unwrap()
            .steps;
        assert!(steps.last().unwrap().text.contains(last_step), "{steps:?}");
    }
}

#[test]
fn a_lead_is_looked_up_in_the_catalogue() {
    let (snapshot, diagnosis) = examined("upload-too-large");
    let leads = explain("captain-nginx", None, &snapshot, &diagnosis)
        .unwrap()
        .leads;
    assert!(leads[0].contains("client_max_body_size"), "{leads:?}");
}

#[test]
fn an_error_in_the_log_is_history_once_tasks_start() {
    let (_, diagnosis) = examined("stale-log-line");
    assert_eq!(
        diagnosis
            .all_findings()
            .find(|it| it.severity == Severity::Error)
            .map(said),
        None
    );
}

#[test]
fn refused_connections_are_history_once_the_manager_answers() {
    assert_eq!(
        causes(&examined("managers-restarted").1)
            .next()
            .map(|cause| said(&cause.finding)),
        None
    );
}

#[test]
fn a_connection_to_a_task_that_just_ended_is_no_kept_address() {
    assert_eq!(
        causes(&examined("socket-left-over").1)
            .next()
            .map(|cause| said(&cause.finding)),
        None
    );
}

#[test]
fn a_stopped_server_is_one_cause_for_all_its_clients() {
    let (_, diagnosis) = examined("nifi-without-zookeeper");
    let about = |server: &str| {
        causes(&diagnosis)
            .filter(|it| it.finding.summary.contains(server))
            .count()
    };
    assert_eq!(
        [
            "flow_zookeeper2 is scaled to 0",
            "flow_zookeeper3 is scaled to 0"
        ]
        .map(about),
        [1, 1]
    );
}

#[test]
fn each_fault_of_a_node_has_its_own_consequences() {
    let (_, diagnosis) = examined("two-faults");
    let below = |cause: &Cause, check: &str| cause.consequences.iter().any(|it| it.check == check);
    let [engine, firewall, others @ ..] = &causes(&diagnosis).collect::<Vec<_>>()[..] else {
        unreachable!("two faults")
    };
    assert_eq!(
        [&engine.finding.check, &firewall.finding.check],
        ["engine/live-restore", "host/firewall-drops-swarm"]
    );
    assert!(
        below(engine, "swarm/manager-unreachable") && !below(firewall, "swarm/manager-unreachable")
    );
    assert!(below(firewall, "network/endpoint-missing"));
    // The stack in this swarm has two faults of its own: a wrong target port, and a database on the loopback address.
    let others: Vec<&str> = others
        .iter()
        .map(|cause| cause.finding.check.as_ref())
        .collect();
    assert_eq!(
        others,
        [
            "service/target-port-closed",
            "service/dependency-unreachable"
        ]
    );
}

#[test]
fn a_container_that_does_not_start_follows_from_its_runtime() {
    let (_, diagnosis) = examined("containerd-gone");
    let roots: Vec<&str> = causes(&diagnosis)
        .map(|cause| cause.finding.check.as_ref())
        .collect();
    assert_eq!(roots, ["engine/containerd-unresponsive"]);
}

#[test]
fn a_question_ends_at_the_broken_hop_and_names_its_cause() {
    let (snapshot, diagnosis) = examined("two-faults");
    let ask = |subject, target| explain(subject, target, &snapshot, &diagnosis);
    for (subject, target, hop, cause) in [
        (
            "shop_web",
            Some("db:5432"),
            "shop_db listens on 5432",
            "only on 127.0.0.1",
        ),
        (
            ":443",
            None,
            "shop_proxy listens on 443",
            "listens on 8443 instead",
        ),
        ("node3", None, "its engine runs", "live restore"),
        ("node4", None, "the swarm ports are reachable", "7946"),
    ] {
        let answer = ask(subject, target).unwrap();
        assert!(
            answer
                .hops
                .iter()
                .any(|it| it.what == hop && it.state == State::Broken),
            "{answer:#?}"
        );
        assert!(
            answer
                .causes
                .iter()
                .any(|it| it.finding.summary.contains(cause)),
            "{answer:#?}"
        );
    }
    assert_eq!(ask(":444", None).unwrap().state(), State::Broken);
    let misspelt = ask("shop_wbe", None).unwrap_err().to_string();
    assert!(misspelt.ends_with("did you mean shop_web?"), "{misspelt}");
}

#[test]
fn a_proxy_that_found_the_new_task_has_no_stale_address() {
    // The one fault of this recording is a policy rule that drops the answers to clients.
    let found: Vec<_> = causes(&examined("proxy-recovered").1)
        .flat_map(Cause::findings)
        .map(said)
        .collect();
    assert!(
        matches!(&found[..], [only] if only.contains("blackhole")),
        "{found:?}"
    );
}

#[test]
fn an_unknown_user_is_no_reason_to_change_a_password() {
    let first = said(&causes(&examined("user-renamed").1).next().unwrap().finding);
    assert!(
        first.contains("shop_api") && !first.contains("ALTER USER"),
        "{first}"
    );
}

#[test]
fn a_backend_at_its_limit_is_not_blamed_on_the_network() {
    for (name, page, remedy) in [
        ("backend-killed", "report", "--limit-memory"),
        ("backend-killed-in-request", "report", "--limit-memory"),
        ("backend-throttled", "products", "--limit-cpu"),
    ] {
        let (snapshot, diagnosis) = examined(name);
        let answer = explain(
            &format!("https://shop.example/api/{page}"),
            None,
            &snapshot,
            &diagnosis,
        )
        .unwrap();
        let first = said(&answer.causes[0].finding);
        assert!(
            first.contains("because shop_api") && first.contains(remedy),
            "{name}: {first}"
        );
    }
}

#[test]
fn a_small_mtu_that_stops_only_some_clients_is_named() {
    let (snapshot, diagnosis) = examined("proxy-interface-narrow");
    let answer = explain(
        "https://shop.example/api/products",
        None,
        &snapshot,
        &diagnosis,
    )
    .unwrap();
    let request = answer
        .hops
        .iter()
        .find(|hop| hop.what == "the request succeeds")
        .unwrap();
    // Whether a client gets through depends on that client, and the answer still names the interface.
    assert_eq!(
        (request.state, answer.state()),
        (State::Unknown, State::Unknown),
        "{answer:#?}"
    );
    assert!(
        said(&answer.causes[0].finding).contains("MTU 600"),
        "{answer:#?}"
    );
}

#[test]
fn a_task_whose_container_has_just_exited_is_not_missed_in_discovery() {
    let scenario = swarm_support::Scenario::named("network/endpoint-missing/fires");
    let mut snapshot = scenario.snapshot().clone();
    let own = snapshot.hosts[0].own_id();
    if let swarm_facts::Fact::Seen(tasks) = &mut snapshot.tasks {
        tasks
            .value
            .iter_mut()
            .for_each(|task| task.node.clone_from(&own));
    }

    let diagnosis = swarm_diagnosis::diagnose_snapshot(
        &snapshot,
        &scenario.bundle.manifest,
        &Policy::default(),
    );
    assert!(
        diagnosis
            .all_findings()
            .all(|finding| finding.check != scenario.check)
    );
}
