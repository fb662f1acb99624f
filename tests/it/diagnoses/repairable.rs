//! Recordings of troubles that `--fix` repairs: the first cause has its typed change, and fails its topic.

use super::troubles::{bundle, commands, diagnosis_after, findings_after};
use crate::fixes::harm::seen;
use swarm_checks::what_if;
use swarm_doctor::policy::{Policy, Selection};
use swarm_doctor::rules::Catalogue;
use swarm_facts::host::Listener;
use swarm_facts::{Snapshot, TaskState};
use swarm_model::links::gossip::service_discovery::find_unheard_task;
use swarm_model::tasks::last_update::Predecessor;
use swarm_model::vitals::{Channel, Component, Health};
use swarm_model::{Check, CheckContext, Consent, Finding, Findings, Severity};
use swarm_support::Scenario;

fn first_cause(name: &str, words: &[&str]) -> Finding {
    let bundle = bundle(name);
    let words = words.iter().chain(&["!host/ipvs-missing"]);
    let words = Vec::from_iter(words.map(|word| (*word).to_owned()));
    let policy = Policy::from(Selection::of(&words, "a test", &Catalogue::default()).unwrap());
    let snapshot = Snapshot::from_bundle(&bundle);
    let mut diagnosis = swarm_diagnosis::diagnose_snapshot(&snapshot, &bundle.manifest, &policy);
    diagnosis.findings.remove(0).finding
}

#[test]
fn the_printed_command_is_one_that_a_fix_makes() {
    for (name, topic, command) in [
        ("binds-vip-in-command", "vip", "--bind 0.0.0.0 3000"),
        (
            "hostname-copied-on-worker",
            "hosts",
            "--hostname '' web_front",
        ),
        (
            "nifi-binds-node-address",
            "nifi",
            "--env-add NIFI_WEB_HTTP_HOST=0.0.0.0",
        ),
        (
            "ingress-without-flag",
            "ingress",
            "--opt com.docker.network.driver.mtu=1400",
        ),
    ] {
        for words in [&[][..], &[topic]] {
            let cause = first_cause(name, words);
            assert_eq!(cause.severity, Severity::Error, "{name}");
            assert!(commands(&cause).contains(command), "{}", commands(&cause));
            let mut steps = cause.remedy.iter().flat_map(|remedy| &remedy.steps);
            assert!(steps.all(|step| step.consent != Consent::Manual), "{name}");
        }
    }
}

#[test]
fn only_a_variable_that_alone_can_say_where_to_listen_is_blamed() {
    let remedy = |variables: [&str; 2]| {
        let findings = findings_after(&bundle("binds-vip-in-command"), |snapshot| {
            let mut services = seen(&mut snapshot.services).iter_mut();
            let app = services.find(|service| service.name == "web_app").unwrap();
            app.args.clear();
            app.env = variables
                .map(|it| it.split_once('=').unwrap_or((it, "app")))
                .map(|(name, value)| (name.to_owned(), value.to_owned()))
                .into();
        });
        commands(
            findings
                .iter()
                .find(|it| it.check == "service/crash-loop")
                .unwrap(),
        )
    };
    assert!(remedy(["ADVERTISE_ADDR", "HTTP_HOST"]).contains("HTTP_HOST=0.0.0.0"));
    assert!(remedy(["API_ADDR", "LISTEN_ON"]).contains("LISTEN_ON=0.0.0.0"));
    assert!(!remedy(["API_ADDR", "HTTP_HOST"]).contains("0.0.0.0"));
    assert!(remedy(["APP_HOST", "BIND=tcp://app:3000"]).contains("BIND=tcp://0.0.0.0:3000"));
    assert!(!remedy(["APP_HOST", "BIND=[fd00::1]:3000"]).contains("0.0.0.0"));
    assert!(remedy(["APP_HOST", "LISTEN_PORT=3000"]).contains("APP_HOST=0.0.0.0"));
}

#[test]
fn a_network_named_ingress_stays_if_a_service_uses_it() {
    let findings = findings_after(&bundle("ingress-without-flag"), |snapshot| {
        let mut other = Snapshot::from_bundle(&bundle("binds-vip-in-command"));
        let mut user = seen(&mut other.services).remove(0);
        user.networks = vec!["ingress".into()];
        seen(&mut snapshot.services).push(user);
    });
    let missing = findings
        .iter()
        .find(|it| it.check == "network/ingress-missing");
    let commands = commands(missing.unwrap());
    assert!(
        commands.contains("mtu=1400 routing-mesh") && !commands.contains(" rm "),
        "{commands}"
    );
}

#[test]
fn one_ingress_network_under_another_name_is_no_duplicate() {
    let is_reported = |is_namesake_ingress: bool| {
        let findings = findings_after(&bundle("ingress-without-flag"), |snapshot| {
            let networks = seen(&mut snapshot.hosts[0].networks);
            let namesake = networks.iter_mut().find(|it| it.name == "ingress").unwrap();
            namesake.ingress = is_namesake_ingress;
            let mut mesh = namesake.clone();
            (mesh.name, mesh.ingress) = ("routing-mesh".into(), true);
            networks.push(mesh);
        });
        findings
            .iter()
            .any(|it| it.check == "network/duplicate-name")
    };
    assert!(is_reported(true) && !is_reported(false));
}

#[test]
fn a_task_is_unheard_until_its_record_arrives() {
    let mut snapshot = Snapshot::from_bundle(&bundle("healthy-on-separate-data-path"));
    assert!(find_unheard_task(&CheckContext::new(&snapshot)).is_none());
    for network in seen(&mut snapshot.hosts[0].networks) {
        network.records.iter_mut().for_each(Vec::clear);
    }
    assert!(find_unheard_task(&CheckContext::new(&snapshot)).is_some());
}

#[test]
fn a_subnet_that_is_taken_on_another_node_fails_the_topic_of_ingress() {
    let cause = first_cause("docker0-overlaps-ingress", &["ingress"]);
    assert_eq!(cause.known_error, Some("task-start/pool-overlap"));
}

#[test]
fn a_manager_with_a_new_lease_names_its_own_move() {
    let cause = first_cause("manager-with-new-lease", &["advertise"]);
    assert!(
        cause.summary.contains("from 192.0.2.3 to 192.0.2.33"),
        "{}",
        cause.summary
    );

    // Outside its subnets, the address in raft may be that of a NAT.
    let behind_nat = findings_after(&bundle("manager-with-new-lease"), |snapshot| {
        let swarm = &mut seen(&mut snapshot.hosts[0].info).swarm;
        let own = swarm
            .managers
            .iter_mut()
            .find(|it| it.node_id == swarm.node_id);
        own.unwrap().addr.set_ip([198, 51, 100, 3].into());
    });
    assert!(behind_nat.iter().all(|it| it.check != cause.check));
}

#[test]
fn a_rejoin_offers_both_addresses_if_the_old_subnet_has_no_manager() {
    let choices = |manager: &str| {
        let findings = findings_after(&bundle("second-card-renumbered"), |snapshot| {
            let host = &mut snapshot.hosts[0];
            let reported = &mut seen(&mut host.info).swarm.managers;
            for known in reported
                .iter_mut()
                .chain(seen(&mut host.remembered_managers))
            {
                known.addr.set_ip(manager.parse().unwrap());
            }
        });
        assert!(commands(&findings[0]).contains("--advertise-addr 10.10.0.50 "));
        let choices = findings[0].remedy.iter().flat_map(|remedy| &remedy.choices);
        Vec::from_iter(choices.map(|choice| choice.value.clone()))
    };
    assert_eq!(choices("10.10.0.3"), [""; 0]);
    assert_eq!(choices("192.0.2.3"), ["192.0.2.4"]);
}

#[test]
fn a_manager_and_a_worker_advise_one_variable_for_a_single_nifi() {
    let diagnosis = diagnosis_after(&bundle("nifi-crashes-in-java"), |_| {});
    let [crash, closed_port] = &diagnosis.findings[..] else {
        panic!("{:#?}", diagnosis.findings);
    };
    let summary = &crash.finding.summary;
    assert!(
        summary.contains("No implementations found") && !summary.contains("Bean"),
        "{summary}"
    );
    assert_eq!(
        commands(&closed_port.finding),
        "docker service update --env-add NIFI_WEB_HTTPS_HOST=0.0.0.0 flow_nifi"
    );
}

#[test]
fn an_old_task_that_was_stopped_early_does_not_blame_the_update() {
    let is_blamed = |old_lifetime_secs: i64| {
        let mut snapshot = Snapshot::from_bundle(&bundle("nifi-crashes-in-java"));
        let taken = snapshot.taken;
        let service = &mut seen(&mut snapshot.services)[0];
        service.changed = vec![swarm_facts::service::Changed::Command];
        service.update = Some(swarm_facts::service::UpdateStatus {
            state: "completed".into(),
            started: Some(taken),
            message: String::new(),
        });

        let tasks = seen(&mut snapshot.tasks);
        let old = tasks.iter_mut().min_by_key(|task| task.created).unwrap();
        old.template = old.template.map(|digest| digest ^ 1);
        old.state = TaskState::Shutdown;
        let lifetime = swarm_facts::SignedDuration::from_secs(old_lifetime_secs);
        old.created = old.since.map(|since| since - lifetime);

        let ctx = CheckContext::new(&snapshot);
        Predecessor::of(&ctx.known_services()[0], &ctx).is_some_and(|update| update.has_worked)
    };
    assert!(is_blamed(3600) && !is_blamed(3));
}

#[test]
fn a_reboot_needs_a_file_for_forwarding_only_with_nftables() {
    let warnings = |name: &str, saved: &str| {
        let mut snapshot = Snapshot::from_bundle(&bundle(name));
        let settings = &mut seen(&mut snapshot.hosts[0].boot_sysctls).0;
        settings.insert("net.ipv4.ip_forward".into(), saved.into());

        let reboot = what_if::Change::Reboot(snapshot.hosts[0].own_id().unwrap());
        let mut found = Vec::new();
        for check in &reboot.predictions() {
            let mut out = Findings::new(check.meta());
            check.judge(&CheckContext::new(&snapshot), &mut out);
            found.append(&mut out.found);
        }
        found
            .iter()
            .filter(|it| it.draft().contains("ip_forward"))
            .count()
    };
    assert_eq!(warnings("binds-vip-in-command", "0"), 1);
    assert_eq!(warnings("binds-vip-in-command", "1"), 0);
    assert_eq!(warnings("healthy-on-separate-data-path", "0"), 0);
}

#[test]
fn a_separate_data_path_that_answers_is_tried() {
    let diagnosis = diagnosis_after(&bundle("healthy-on-separate-data-path"), |_| {});
    let links = Vec::from_iter(diagnosis.vitals.iter().filter(|vital| {
        matches!(
            vital.component,
            Component::Link {
                channel: Channel::Overlay,
                ..
            }
        )
    }));
    assert!(
        matches!(links[..], [link] if link.health == Health::Holds),
        "{links:#?}"
    );
}

#[test]
fn nifi_on_loopback_fails_its_topic_unless_its_task_has_a_proxy() {
    let severity = |has_proxy: bool| {
        let bundle = &Scenario::named("apps/binds-loopback/fires-without-callers").bundle;
        let mut snapshot = Snapshot::from_bundle(bundle);
        for container in seen(&mut snapshot.hosts[0].containers) {
            let listeners = &mut seen(&mut container.netns).listeners;
            listeners.retain(|socket| socket.addr.is_loopback());
            let proxy = listeners.first().cloned().filter(|_| has_proxy);
            listeners.extend(proxy.map(|socket| Listener {
                addr: [0; 4].into(),
                port: 443,
                ..socket
            }));
        }
        let topic = Selection::of(&["nifi".into()], "a test", &Catalogue::default()).unwrap();
        swarm_diagnosis::diagnose_snapshot(&snapshot, &bundle.manifest, &topic.into())
            .worst_severity()
    };
    assert_eq!(severity(false), Some(Severity::Error));
    assert_eq!(severity(true), Some(Severity::Info));
}
