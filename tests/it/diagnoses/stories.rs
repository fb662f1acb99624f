//! Faults that invite a wrong explanation. `fixtures/field/README.md` names the sources.

use crate::support::isolated::doctor;
use regex::Regex;
use swarm_doctor::bundle::{read, write};
use swarm_doctor::examine::offline;
use swarm_doctor::judge::Diagnosis;
use swarm_doctor::policy::Policy;
use swarm_facts::connection::{Client, Dependency, Origin};
use swarm_facts::{Availability, Fact, FactGroup, Snapshot, TaskState};
use swarm_model::remedies::after_all_nodes::without_hint;
use swarm_model::{Finding, Severity};
use swarm_support::{fixtures, scenario};

pub(crate) fn path(name: &str) -> std::path::PathBuf {
    fixtures().join(format!("field/{name}.tar.zst"))
}

pub(crate) fn seen<T>(fact: &mut Fact<T>) -> &mut T {
    let Fact::Seen(seen) = fact else {
        unreachable!("the fixture lacks this fact")
    };
    &mut seen.value
}

fn client<'a>(snapshot: &'a mut Snapshot, name: &str) -> &'a mut Client {
    seen(&mut snapshot.hosts[0].clients)
        .iter_mut()
        .find(|client| client.label() == name)
        .unwrap()
}

pub(crate) fn judged(name: &str, change: impl FnOnce(&mut Snapshot)) -> Diagnosis {
    let bundle = read(&path(name)).unwrap();
    let mut snapshot = Snapshot::from_bundle(&bundle);
    change(&mut snapshot);
    swarm_diagnosis::diagnose_snapshot(&snapshot, &bundle.manifest, &Policy::default())
}

/// `CHECK: SUMMARY => TITLE: TEXT $ COMMANDS`, with the last two for each step.
fn said(finding: &Finding) -> String {
    let remedy = finding.remedy.as_ref().unwrap();
    let steps: Vec<_> = remedy
        .steps
        .iter()
        .map(|step| format!("{} $ {}", step.text.clone(), step.commands().join("; ")))
        .collect();
    format!(
        "{}: {} => {}: {}",
        finding.check,
        finding.summary,
        remedy.title,
        steps.join(" ")
    )
}

pub(crate) fn errors(diagnosis: &Diagnosis) -> Vec<String> {
    let errors = diagnosis
        .findings
        .iter()
        .filter(|cause| cause.severity() == Severity::Error);
    errors.map(|cause| said(&cause.finding)).collect()
}

#[track_caller]
fn assert_one_cause(diagnosis: &Diagnosis, right: &str) {
    let errors = errors(diagnosis);
    assert!(
        errors.len() == 1 && Regex::new(right).unwrap().is_match(&errors[0]),
        "{right}: {errors:#?}"
    );
}

#[test]
fn the_true_cause_is_the_only_error() {
    for (name, right) in [
        (
            "database-rights-revoked",
            "lacks a privilege on table.*comes from shop_db",
        ),
        (
            "database-requires-tls",
            "requires a client certificate.*=> Roll back the last update of shop_db",
        ),
        (
            "listens-at-own-name",
            r"HOST=nifi1 tells it to listen.*--env-add HOST=0\.0\.0\.0 nifi1",
        ),
        (
            "database-stopped",
            "not-restarted.*--restart-condition any --force shop_db",
        ),
        (
            "update-hangs",
            r"in the command.* => [^$]*\$ docker service rollback shop_api",
        ),
        (
            "nat-before-plain-proxy",
            "port 80 of the container dokploy-traefik.*NAT rule.*-D DOCKER",
        ),
        (
            "service-removed",
            "cannot resolve cart.*=> Deploy the service cart",
        ),
        (
            "descriptors-used-up",
            "shop_front has reached its limit of 64 open files",
        ),
        ("variable-set-twice", "API_HOST is set more than once"),
        (
            "only-manager-left",
            "the only manager, node1, left.*06:03.*docker inspect.*restore.*swarm init",
        ),
        (
            "only-manager-left-on-worker",
            "192.0.2.1 is up.*has left the swarm",
        ),
        (
            "init-with-router-address",
            r"none of its own addresses \(192.0.2.1 on eth0 and 192.168.10.183",
        ),
        (
            "certificate-of-earlier-swarm",
            "different root CAs.*xargs -r docker node rm.*node promote node2",
        ),
        (
            "pinned-to-old-node",
            "pin it to node1.*--constraint-add node.id==ayktaxecskservsmbdc17751b",
        ),
        ("image-for-arm", "todo_api.*another processor architecture"),
        (
            "header-too-big",
            "do not fit into the buffer.*proxy_buffer_size 16k",
        ),
        (
            "network-not-external",
            "notes_caddy instead of joining caddy.*--network-add caddy notes_web",
        ),
        (
            "listens-at-own-vip",
            "BIND=flow resolves to the VIP.*BIND=0.0.0.0 flow",
        ),
        (
            "volume-renamed",
            "does not exist.*shop_db runs on the new volume shop_db-broken.*older shop_db",
        ),
    ] {
        assert_one_cause(&judged(name, |_| ()), right);
    }
}

#[test]
fn the_errors_of_a_worker_follow_from_the_manager_that_left() {
    let both = ["only-manager-left", "only-manager-left-on-worker"].map(path);
    assert_one_cause(
        &offline(&both, &Policy::default()).unwrap().1,
        "the only manager, node1, left",
    );
}

#[test]
fn an_error_that_no_row_fits_is_quoted_whole() {
    let error = format!(
        "ERROR {}: permission denied by the policy",
        "while loading the order ".repeat(9)
    );
    let diagnosis = judged("database-rights-revoked", |snapshot| {
        client(snapshot, "shop_api").repeated = vec![error.clone()];
    });
    assert_one_cause(&diagnosis, &format!("at shop_api; shop_api logs: {error}"));
}

#[test]
fn an_unknown_error_leads_to_the_update_of_the_server_that_logs_it_too() {
    let diagnosis = judged("database-requires-tls", |snapshot| {
        for name in ["shop_api", "shop_db"] {
            client(snapshot, name).repeated =
                vec!["ERROR: canceling statement due to statement timeout".into()];
        }
    });
    assert_one_cause(
        &diagnosis,
        "comes from shop_db.*=> Roll back the last update of shop_db",
    );
}

#[test]
fn three_failures_of_three_are_an_error_unless_successes_are_not_logged() {
    for (omits_successes, count, wanted) in [(false, 3, 1), (false, 2, 0), (true, 5, 0)] {
        let diagnosis = judged("database-rights-revoked", |snapshot| {
            client(snapshot, "shop_api").repeated.clear();
            let routes = &mut client(snapshot, "shop_front").requests;
            routes.truncate(1);
            let route = &mut routes[0];
            (
                route.total,
                route.failed,
                route.streak,
                route.omits_successes,
            ) = (count, count, count, omits_successes);
        });
        assert_eq!(errors(&diagnosis).len(), wanted, "{count} failures");
    }
}

#[test]
fn a_plain_container_gets_one_cause_and_commands_for_a_container() {
    for (line, check) in [
        (
            "ERR Error response from daemon: client version 1.24 is too old. Minimum supported API version is 1.40",
            "engine/api-version-too-old",
        ),
        (
            "[error] 7#7: *16 upstream sent too big header",
            "service/error-repeated",
        ),
    ] {
        let diagnosis = judged("plain-proxy-too-old", |snapshot| {
            client(snapshot, "dokploy-traefik").repeated = vec![line.into()]
        });
        assert_one_cause(
            &diagnosis,
            &format!("^{check}.*docker logs --tail 50 dokploy-traefik"),
        );
        assert!(!errors(&diagnosis)[0].contains("docker service"));
    }
}

#[test]
fn a_failure_at_a_task_that_still_ran_shows_no_kept_address() {
    let diagnosis = judged("proxy-recovered", |snapshot| {
        seen(&mut snapshot.hosts[0].clients)
            .iter_mut()
            .for_each(|client| client.requests.clear());
    });
    assert!(
        diagnosis
            .all_findings()
            .all(|finding| !finding.summary.contains("only once"))
    );
}

#[test]
fn a_drained_swarm_with_only_a_global_service_is_an_error() {
    let diagnosis = judged("pinned-to-old-node", |snapshot| {
        seen(&mut snapshot.nodes)[0].availability = Availability::Drain;
        seen(&mut snapshot.tasks).clear();
        let service = &mut seen(&mut snapshot.services)[0];
        (service.replicas, service.placement.constraints) = (None, Vec::new());
    });
    assert_one_cause(&diagnosis, "node1 is drained.*--availability active");
}

#[test]
fn a_host_in_no_swarm_says_so_and_passes() {
    let output = doctor()
        .args(["run", "swarm/autolock-locked", "--bundle"])
        .arg(path("only-manager-left"))
        .output()
        .unwrap();
    let report = String::from_utf8_lossy(&output.stdout);
    assert!(
        output.status.success() && report.contains("Not in a swarm:"),
        "{report}"
    );
}

#[test]
fn a_run_on_all_nodes_does_not_recommend_itself() {
    let diagnosis = judged("image-for-arm", |snapshot| {
        snapshot.hosts[0].name = "another".into();
        seen(&mut snapshot.hosts[0].apps).exited.clear();
    });
    let finding = &diagnosis.findings[0].finding;
    assert!(
        said(finding).contains("run --all-nodes"),
        "{}",
        said(finding)
    );
    for unreached in [vec![], vec!["node1".into()]] {
        let mut finding = finding.clone();
        finding.remedy = finding
            .remedy
            .map(|remedy| without_hint(remedy, &finding.on_nodes, &unreached));
        assert!(!said(&finding).contains("run --all-nodes"));
        assert_eq!(
            said(&finding).contains("log in to node1"),
            !unreached.is_empty()
        );
    }
}

#[test]
fn a_preflight_passes_a_good_file_while_a_running_service_fails() {
    let good = scenario("", &fixtures().join("stack/command-exits/near-miss")).bundle;
    let mut bundle = read(&path("image-for-arm")).unwrap();
    bundle
        .manifest
        .entries
        .retain(|entry| entry.need != FactGroup::Stack);
    for entry in good.entries(FactGroup::Stack) {
        bundle.put(entry.clone(), good.artifacts.get(&entry.artifact).cloned());
    }
    let folder = tempfile::tempdir().unwrap();
    let file = folder.path().join("bundle.tar.zst");
    write(&bundle, &file).unwrap();
    let output = doctor()
        .args(["preflight", "--bundle"])
        .arg(file)
        .output()
        .unwrap();
    let report = String::from_utf8_lossy(&output.stdout);
    assert!(
        output.status.success() && report.contains("this deployment, todo_api crashes"),
        "{report}"
    );
}

#[test]
fn an_idle_application_needs_its_database() {
    let stopped = |names: &[&str]| {
        judged("database-rights-revoked", |snapshot| {
            for client in seen(&mut snapshot.hosts[0].clients) {
                (client.repeated, client.errors, client.requests) = Default::default();
                client
                    .dependencies
                    .iter_mut()
                    .for_each(|dependency| dependency.probe = None);
            }
            let origin = Origin::Variable {
                variable: "DB_HOST".into(),
                port_variable: None,
            };
            client(snapshot, "shop_api")
                .dependencies
                .push(Dependency::new("db", Some(5432), origin));
            for service in seen(&mut snapshot.services)
                .iter_mut()
                .filter(|service| names.contains(&service.name.as_str()))
            {
                service.replicas = Some(0);
                seen(&mut snapshot.tasks).retain(|task| task.service != service.id);
            }
        })
    };
    assert_one_cause(
        &stopped(&["shop_db"]),
        "shop_api.*docker service scale shop_db=1",
    );
    assert_eq!(
        errors(&stopped(&["shop_db", "shop_api", "shop_front"])),
        [""; 0]
    );
}

#[test]
fn a_rollback_says_that_it_gives_up_tls() {
    for (name, warns) in [("database-requires-tls", true), ("update-hangs", false)] {
        let remedy = judged(name, |_| ())
            .findings
            .remove(0)
            .finding
            .remedy
            .unwrap();
        assert_eq!(remedy.impact.contains("TLS"), warns, "{}", remedy.impact);
    }
}

#[test]
fn an_empty_folder_is_no_remedy_where_the_service_needs_its_content() {
    let check = "service/task-rejected";
    let bundle = scenario(check, &fixtures().join(check).join("fires")).bundle;
    let remedy = |is_read_only, runs_elsewhere| {
        let mut snapshot = Snapshot::from_bundle(&bundle);
        let web = seen(&mut snapshot.services)
            .iter_mut()
            .find(|service| !service.mounts.is_empty())
            .unwrap();
        web.mounts[0].read_only = is_read_only;
        web.replicas = Some(2);
        let id = web.id.clone();
        if runs_elsewhere {
            let tasks = seen(&mut snapshot.tasks);
            let mut twin = tasks
                .iter()
                .find(|task| task.service == id)
                .unwrap()
                .clone();
            tasks.retain(|task| task.service != id || task.node != twin.node);
            (twin.slot, twin.state, twin.desired) = (2, TaskState::Running, TaskState::Running);
            tasks.push(twin);
        }
        errors(&swarm_diagnosis::diagnose_snapshot(
            &snapshot,
            &bundle.manifest,
            &Policy::default(),
        ))
        .concat()
    };
    assert!(remedy(false, false).contains("mkdir -p /no/such"));
    for (said, right) in [
        (remedy(true, false), "with its content"),
        (remedy(false, true), "--constraint-add node.hostname=="),
    ] {
        assert!(said.contains(right) && !said.contains("mkdir"), "{said}");
    }
}

#[test]
fn a_node_without_the_folder_stays_a_warning_until_the_service_is_pinned() {
    let warning = |constraints: Vec<String>| {
        let diagnosis = judged("folder-on-one-node", |snapshot| {
            seen(&mut snapshot.services)
                .iter_mut()
                .for_each(|service| service.placement.constraints = constraints.clone());
        });
        diagnosis
            .all_findings()
            .find(|finding| finding.check == "service/task-rejected")
            .map(|finding| (finding.severity, said(finding)))
    };
    let (severity, text) = warning(Vec::new()).unwrap();
    assert!(
        severity == Severity::Warning
            && text.contains("site_pages cannot fail over to node2")
            && text.contains("node.hostname==node1"),
        "{text}"
    );
    assert_eq!(warning(vec!["node.hostname==node1".into()]), None);
}
