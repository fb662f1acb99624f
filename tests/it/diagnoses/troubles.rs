//! Recordings of the seven troubles on which an answer was once wrong. `tests/troubles` makes the troubles themselves.

use crate::fixes::harm::seen;
use swarm_diagnosis::judge::Diagnosis;
use swarm_doctor::policy::Policy;
use swarm_facts::Snapshot;
use swarm_facts::bundle::Bundle;
use swarm_facts::host::Firewalld;
use swarm_model::{Finding, Severity, Subject};
use swarm_support::{Scenario, fixtures};

pub(super) fn bundle(name: &str) -> Bundle {
    swarm_doctor::bundle::read(&fixtures().join(format!("troubles/{name}.tar.zst"))).unwrap()
}

/// The diagnosis of a bundle, after a change of its facts.
pub(super) fn diagnosis_after(bundle: &Bundle, change: impl FnOnce(&mut Snapshot)) -> Diagnosis {
    let mut snapshot = Snapshot::from_bundle(bundle);
    change(&mut snapshot);
    swarm_diagnosis::diagnose_snapshot(&snapshot, &bundle.manifest, &Policy::default())
}

pub(super) fn findings_after(bundle: &Bundle, change: impl FnOnce(&mut Snapshot)) -> Vec<Finding> {
    diagnosis_after(bundle, change)
        .all_findings()
        .cloned()
        .collect()
}

fn findings(name: &str) -> Vec<Finding> {
    findings_after(&bundle(name), |_| {})
}

pub(super) fn commands(finding: &Finding) -> String {
    let steps = &finding.remedy.as_ref().unwrap().steps;
    Vec::from_iter(steps.iter().flat_map(|step| step.commands())).join("\n")
}

#[test]
fn one_plan_with_one_restart_gives_nifi_all_that_it_needs() {
    for (name, wanted, update) in [
        ("nifi-hostname", &[][..], "--force"),
        ("nifi-service-name", &[], "--hostname nifi1 "),
        (
            "nifi-blank-with-hostname",
            &[r"nifi.web.http.host=nifi1\n"],
            "--force",
        ),
        (
            "nifi-blank",
            &[
                "nifi.web.http.host=nifi1-1",
                "nifi.cluster.node.address=nifi1-1",
            ],
            "--hostname nifi1-1 ",
        ),
    ] {
        let commands = commands(&findings(name)[0]);
        let updates: Vec<&str> = commands
            .lines()
            .filter(|line| line.starts_with("docker service update"))
            .collect();

        assert!(
            matches!(updates[..], [only] if only.contains(update)),
            "{name}: {commands}"
        );
        for text in wanted
            .iter()
            .chain(&["network.interface.lo=lo", "network.interface.eth2=eth2"])
        {
            assert!(commands.contains(text), "{name} lacks {text}: {commands}");
        }
    }
}

#[test]
fn the_hostname_that_nifi_binds_is_not_taken_away() {
    let all = findings("nifi-hostname");

    assert!(!all.is_empty());
    for finding in &all {
        assert_ne!(finding.check, "dns/vip-pinned-in-hosts");
        let is_changed = finding.remedy.is_some() && commands(finding).contains("--hostname");
        assert!(!is_changed, "{}", commands(finding));
    }
}

#[test]
fn the_address_of_a_task_is_a_warning() {
    let all = findings("nifi-task-address");
    let fixed = all
        .iter()
        .find(|finding| finding.check == "apps/fixed-task-address")
        .unwrap();

    assert_eq!(fixed.severity, Severity::Warning);
    assert!(
        commands(fixed).contains("nifi.web.http.host=nifi1"),
        "{}",
        commands(fixed)
    );
}

#[test]
fn the_first_label_of_a_hostname_is_not_blamed_on_extra_hosts() {
    let all = findings("hostname-with-dot");
    let line = all
        .iter()
        .find(|finding| finding.summary.contains("odd_store"))
        .unwrap();

    assert_eq!(line.severity, Severity::Info);
    assert!(commands(line).contains("--hostname"), "{}", commands(line));
}

#[test]
fn firewalld_owns_the_chains_of_the_zones_that_it_names() {
    let bundle = bundle("firewalld-with-iptables");
    let with_zone = |zone: &str| {
        let answered = findings_after(&bundle, |snapshot| {
            let host = &mut snapshot.hosts[0];
            host.firewalld = host.os.clone().map(|_| Firewalld {
                zones: vec![zone.into()],
                openings: Vec::new(),
            });
        });
        commands(&answered[0])
    };

    assert!(with_zone("public").starts_with("firewall-cmd --zone=public --permanent"));
    assert!(with_zone("internal").starts_with("iptables "));
    assert!(commands(&findings("firewalld-with-iptables")[0]).starts_with("firewall-cmd "));
}

#[test]
fn the_bridge_is_created_only_with_a_subnet_that_no_route_covers() {
    let bundle = bundle("pools-covered");
    let is_automatic = |all: Vec<Finding>| all[0].remedy.as_ref().unwrap().steps[0].is_automatic();

    assert!(is_automatic(findings_after(&bundle, |_| {})));
    assert!(!is_automatic(findings_after(&bundle, route_to_company)));
}

#[test]
fn no_printed_subnet_lies_behind_a_route() {
    let all = findings_after(&bundle("pools-covered"), route_to_company);

    assert!(
        commands(&all[0]).contains("--subnet SUBNET "),
        "{}",
        commands(&all[0])
    );
}

fn route_to_company(snapshot: &mut Snapshot) {
    let routes = seen(&mut snapshot.hosts[0].routes);
    let mut company = routes[0].clone();
    (company.network, company.prefix) = ([10, 0, 0, 0].into(), 8);
    routes.push(company);
}

#[test]
fn what_an_old_engine_never_had_is_not_missing() {
    let bundle = bundle("imitated-17.03");
    let without_later_chains = findings_after(&bundle, |snapshot| {
        for table in &mut seen(&mut snapshot.hosts[0].firewall).tables {
            if table.name == "filter" {
                table
                    .chains
                    .iter_mut()
                    .for_each(|chain| chain.rules.clear());
                table
                    .chains
                    .retain(|chain| !chain.name.starts_with("DOCKER-"));
            }
        }
    });

    let never_had = [
        "network/ingress-missing",
        "network/endpoint-missing",
        "host/docker-chains-missing",
    ];
    for finding in without_later_chains {
        assert!(!never_had.contains(&&*finding.check), "{}", finding.summary);
    }
    let report = swarm_support::report(&bundle).to_string();
    assert!(report.contains("engine 17.03.0-ce is older than any"));
}

#[test]
fn a_remedy_uses_the_package_manager_of_its_node() {
    let bundle = &Scenario::named("engine/unreachable/fires-containerd-exits").bundle;
    for (id, kernel, wanted) in [
        (
            "debian",
            "6.1.0-18-amd64",
            "apt-get install --only-upgrade libseccomp2\n",
        ),
        ("rocky", "5.14.0-1.el9.x86_64", "dnf upgrade libseccomp\n"),
        (
            "centos",
            "3.10.0-1160.el7.x86_64",
            "yum update libseccomp\n",
        ),
    ] {
        let all = findings_after(bundle, |snapshot| {
            let os = seen(&mut snapshot.hosts[0].os);
            (os.id, os.id_like, os.kernel) = (id.into(), Vec::new(), kernel.into());
        });
        assert!(
            commands(&all[0]).contains(wanted),
            "{id}: {}",
            commands(&all[0])
        );
    }
}

#[test]
fn the_quorum_is_restored_before_a_manager_of_another_swarm_rejoins() {
    let path = fixtures().join("troubles/manager-founded-swarm.tar.zst");
    let (_, diagnosis) = swarm_diagnosis::offline(&[path], &Policy::default()).unwrap();

    let first = &diagnosis.findings[0].finding;
    assert_eq!(first.check, "swarm/lost-quorum");
    assert!(commands(first).contains("--force-new-cluster"));
    assert_eq!(diagnosis.header.host.as_str(), "node1");

    let strays = diagnosis
        .all_findings()
        .filter(|finding| finding.check == "swarm/different-swarms");
    let strays: Vec<String> = strays.map(|finding| finding.subject.to_string()).collect();
    assert_eq!(strays, ["node2"]);
}

#[test]
fn a_manager_of_another_swarm_sends_no_healthy_worker_away() {
    let path = fixtures().join("troubles/recovered-beside-other-swarm.tar.zst");
    let (_, diagnosis) = swarm_diagnosis::offline(&[path], &Policy::default()).unwrap();

    let checks: Vec<&str> = diagnosis
        .all_findings()
        .map(|finding| &*finding.check)
        .collect();
    assert!(checks.contains(&"swarm/different-swarms"), "{checks:?}");
    assert!(!checks.contains(&"swarm/foreign-gossip"), "{checks:?}");
}

fn findings_of_check(name: &str, check: &str) -> Vec<Finding> {
    let mut all = findings(name);
    all.retain(|finding| finding.check == check);
    all
}

#[test]
fn a_pin_that_works_is_neither_an_outage_nor_removed_unattended() {
    assert!(findings_of_check("working-pin", "service/dependency-unreachable").is_empty());

    let pins = findings_of_check("working-pin", "dns/vip-pinned-in-hosts");
    let removal = &pins[0].remedy.as_ref().unwrap().steps[0];
    assert!(!removal.is_automatic());
    assert_eq!(removal.repairs().len(), 1);
}

#[test]
fn each_stale_pin_is_a_problem_of_its_own() {
    let pins = findings_of_check("two-stale-pins", "dns/vip-pinned-in-hosts");

    assert_ne!(pins[0].object, pins[1].object);
    for pin in pins {
        assert!(pin.remedy.unwrap().steps[0].is_automatic());
    }
}

#[test]
fn a_manager_that_has_left_is_not_waited_for() {
    for name in ["one-manager-off-one-left", "departed-manager-is-joining"] {
        let path = fixtures().join(format!("troubles/{name}.tar.zst"));
        let (_, diagnosis) = swarm_diagnosis::offline(&[path], &Policy::default()).unwrap();

        let first = &diagnosis.findings[0].finding;
        assert!(first.summary.contains("node2 left"), "{}", first.summary);
        assert!(commands(first).contains("--force-new-cluster"), "{name}");
    }
}

#[test]
fn rejections_are_over_once_a_task_has_run_on_that_node() {
    let mut errors = findings("nifi-after-passed-overlap");
    errors.retain(|finding| finding.severity == Severity::Error);

    assert_eq!(errors[0].check, "apps/binds-foreign-address");
    for error in errors {
        assert!(!error.summary.contains("overlap"), "{}", error.summary);
    }
}

#[test]
fn a_single_nifi_binds_all_addresses_in_place_of_a_pinned_public_one() {
    let commands = commands(&findings("nifi-binds-pinned-name")[0]);

    assert!(
        commands.contains("NIFI_WEB_HTTPS_HOST=0.0.0.0"),
        "{commands}"
    );
}

#[test]
fn a_plain_network_gives_up_the_name_ingress_first() {
    let missing = findings_of_check("ingress-name-taken", "network/ingress-missing");

    assert!(commands(&missing[0]).starts_with("docker network rm ingress\n"));
}

#[test]
fn a_task_that_was_cancelled_while_it_was_prepared_is_not_rejected() {
    let bundle = &swarm_support::Scenario::named("service/task-rejected/fires").bundle;
    let is_rejected = |error: &str| {
        let findings = findings_after(bundle, |snapshot| {
            let swarm_facts::Fact::Seen(tasks) = &mut snapshot.tasks else {
                panic!("the scenario has tasks");
            };
            for task in tasks.value.iter_mut().filter(|task| !task.error.is_empty()) {
                error.clone_into(&mut task.error);
            }
        });
        findings
            .iter()
            .any(|finding| finding.check == "service/task-rejected")
    };
    assert!(is_rejected("failed to read config content"));
    assert!(!is_rejected(
        "failed to read config content: context canceled"
    ));
}

#[test]
fn an_update_may_wait_for_its_old_task_to_release_a_host_port_but_not_forever() {
    let bundle = bundle("update-awaits-host-port");
    let errors_after = |seconds| {
        let mut all = findings_after(&bundle, |snapshot| {
            snapshot.taken += swarm_facts::SignedDuration::from_secs(seconds);
        });
        all.retain(|finding| finding.severity == Severity::Error);
        all
    };

    // The old task has a grace period of 20 s, and the new one has waited for 14.
    for seconds in [0, 60] {
        assert_eq!(errors_after(seconds), [], "after {seconds} s");
    }
    let late = errors_after(120);
    let stuck = late.iter().find(|it| it.check == "service/unschedulable");
    assert_eq!(commands(stuck.unwrap()), "docker service ps shop_web");
}

#[test]
fn a_task_waits_only_for_room_that_will_become_free() {
    use swarm_facts::TaskState::{Pending, Running, Shutdown};

    let bundle = bundle("update-awaits-host-port");
    // The old task belongs to another service here. Its state, whether that service gives the port up, and the new task's memory:
    for (desired, gives_port_up, reserved_gib, is_stuck) in [
        (Shutdown, true, 0, false),
        (Running, true, 0, false),
        (Running, false, 0, true),
        (Shutdown, true, 100, true),
    ] {
        let all = findings_after(&bundle, |snapshot| {
            let services = seen(&mut snapshot.services);
            let mut other = services[0].clone();
            (other.id, other.name) = ("other".into(), "other".into());
            if gives_port_up {
                other.ports.clear();
            } else {
                other.update = None;
            }
            services.push(other);

            for task in seen(&mut snapshot.tasks) {
                if task.state == Pending {
                    task.reserved.memory_bytes = reserved_gib << 30;
                } else {
                    (task.service, task.desired) = ("other".into(), desired.clone());
                }
            }
        });

        let is_reported = all.iter().any(|it| it.check == "service/unschedulable");
        assert_eq!(
            is_reported, is_stuck,
            "{desired:?}, {gives_port_up}, {reserved_gib}"
        );
    }
}

#[test]
fn an_update_that_lacks_room_is_stuck_only_if_it_cannot_go_on() {
    for (name, stuck) in [
        // Another service has the same number for UDP.
        ("update-beside-udp-port", &[][..]),
        // Two large tasks become four small ones, and the first large one is stopping.
        ("update-splits-tasks", &[]),
        // The only change of the other service is its port, and its update pauses between two nodes.
        ("update-hands-over-port", &[]),
        // Both start their new task first, on a node with room for two.
        ("updates-block-each-other", &["mutual_a", "mutual_b"]),
        // A third replica has taken the port that the first replacement needs. The service has no update settings.
        ("update-loses-its-port", &["three_a"]),
    ] {
        let diagnosis = diagnosis_after(&bundle(name), |_| {});
        let reported = diagnosis
            .all_findings()
            .filter(|finding| finding.check == "service/unschedulable")
            .map(|finding| finding.subject.clone());
        let expected = stuck
            .iter()
            .map(|name| Subject::Service((*name).to_owned()));

        assert_eq!(Vec::from_iter(reported), Vec::from_iter(expected), "{name}");
        let exit_code = if stuck.is_empty() { 3 } else { 1 };
        assert_eq!(diagnosis.outcome().exit_code() as u8, exit_code, "{name}");
    }
}

#[test]
fn a_network_that_the_engine_is_still_setting_up_is_waited_for() {
    for name in [
        "network/load-balancer-down/fires",
        "network/bridge-down/fires",
        "host/bridge-route-missing/fires",
    ] {
        let diagnosis = diagnosis_after(&Scenario::named(name).bundle, |snapshot| {
            for network in seen(&mut snapshot.hosts[0].networks) {
                network.created = Some(snapshot.taken);
            }
        });
        assert!(!diagnosis.is_settled(), "{name}");
    }
}

#[test]
fn a_request_that_only_dockerd_accepts_follows_from_the_missing_rule() {
    let diagnosis = diagnosis_after(&bundle("mesh-rules-flushed"), |_| {});

    let [cause] = &diagnosis.findings[..] else {
        panic!("{:#?}", diagnosis.findings);
    };
    assert_eq!(cause.finding.check, "host/ingress-rules-missing");
    assert_eq!(cause.consequences[0].check, "service/request-failed");
}

#[test]
fn a_node_with_two_cards_rejoins_on_the_one_of_the_swarm() {
    let findings = findings("second-card-renumbered");
    let commands = commands(&findings[0]);
    assert!(
        commands.contains("--advertise-addr 10.10.0.50 "),
        "{commands}"
    );
}

#[test]
fn a_worker_sees_a_copied_hostname_in_its_container() {
    let findings = findings("hostname-copied-on-worker");
    let summary = &findings[0].summary;
    assert!(summary.contains("its own hostname is app"), "{summary}");
}

#[test]
fn a_peer_that_only_ignores_pings_is_reachable() {
    let diagnosis = diagnosis_after(&bundle("healthy-without-pings"), |_| {});
    let [peer] = &diagnosis.header.peers[..] else {
        panic!("{:?}", diagnosis.header.peers);
    };
    assert!(peer.all_open, "{peer:?}");
}

#[test]
fn a_service_that_needs_its_own_alias_is_not_told_to_use_another_name() {
    let bundle = &Scenario::named("service/crash-loop/fires-needed").bundle;
    let says_other_name = |has_alias: bool| {
        let findings = findings_after(bundle, |snapshot| {
            let swarm_facts::Fact::Seen(services) = &mut snapshot.services else {
                panic!("no services");
            };
            for service in &mut services.value {
                service.network_aliases.clear();
                match service.name.as_str() {
                    "api" => service.name = "backend".into(),
                    "proxy" => service.name = "shop_api".into(),
                    _ => {}
                }
                if has_alias && service.name == "shop_api" {
                    let alias = (service.networks[0].clone(), "api".into());
                    service.network_aliases.push(alias);
                }
            }
        });
        let mut summaries = findings.iter().map(|finding| &finding.summary);
        summaries.any(|summary| summary.contains("the service is called shop_api"))
    };
    assert!(says_other_name(false));
    assert!(!says_other_name(true));
}
