//! The seven troubles, asked on a node that has only a part of the facts.

use swarm_doctor::judge::{Diagnosis, Outcome};
use swarm_doctor::policy::{Policy, Selection};
use swarm_facts::{Fact, SignedDuration};
use swarm_rules::Catalogue;
use swarm_support::{Scenario, fixtures};

fn ask(recording: &str, words: &[&str]) -> Diagnosis {
    let words = Vec::from_iter(words.iter().map(|word| (*word).to_owned()));
    let policy = Policy::from(Selection::of(&words, "a test", &Catalogue::default()).unwrap());
    let members = swarm_diagnosis::read_hosts(&[fixtures().join(format!("{recording}.tar.zst"))]);
    swarm_diagnosis::diagnose_hosts(members.unwrap(), &policy)
        .unwrap()
        .1
}

/// Each recording, with the words of its first cause and of the remedy's commands.
const FIRST_ANSWERS: &[(&str, &str, &str)] = &[
    (
        "troubles/nifi-binds-address-of-node",
        "an address of the node and not of its container",
        "--all-nodes",
    ),
    (
        "all-nodes/vip/a-client-on-the-worker-mounts-the-file-of-its-host/node2",
        "its /etc/hosts has 192.0.2.3",
        "grep -nw web /etc/hosts",
    ),
    (
        "troubles/ingress-without-endpoint",
        "no endpoint on the ingress network",
        "docker restart",
    ),
    (
        "troubles/nifi-typo-beside-closed-port",
        "the mesh delivers to",
        "nifi.web.http.network.interface",
    ),
    (
        "troubles/nifi-variables-on-worker",
        "the mesh delivers to",
        "NIFI_WEB_HTTP_HOST=0.0.0.0",
    ),
    (
        "troubles/initialised-again",
        "was initialised again",
        "docker swarm join",
    ),
    (
        "all-nodes/ingress/a-local-network-of-the-worker-has-its-subnet/node2",
        "old_default (10.0.0.0/24) overlaps",
        "docker network rm old_default",
    ),
    (
        "all-nodes/live-restore/the-worker-has-it-as-a-flag/node2",
        "from flag: true",
        "--live-restore",
    ),
];

#[test]
fn the_first_answer_has_the_cause_and_a_remedy_for_it() {
    for (recording, cause, command) in FIRST_ANSWERS {
        let diagnosis = ask(recording, &[]);
        let first = &diagnosis.findings[0].finding;
        let steps = &first.remedy.as_ref().unwrap().steps;
        let commands = Vec::from_iter(steps.iter().flat_map(|step| step.commands())).join("\n");

        assert_eq!(diagnosis.outcome(), Outcome::Unhealthy, "{recording}");
        assert!(
            first.summary.contains(cause),
            "{recording}: {}",
            first.summary
        );
        assert!(commands.contains(command), "{recording}: {commands}");
    }
}

#[test]
fn a_manager_names_the_worker_that_can_read_the_settings_of_nifi() {
    let plain = ask("troubles/nifi-serves-on-worker", &[]);
    assert_eq!(plain.outcome(), Outcome::NoErrors);
    assert!(
        plain
            .notes
            .iter()
            .any(|note| note.contains("were not read; run swarm-doctor on node2"))
    );
    assert_eq!(
        ask("troubles/nifi-serves-on-worker", &["nifi"]).outcome(),
        Outcome::Incomplete
    );
}

#[test]
fn the_topic_of_nifi_says_that_it_found_none() {
    let notes = ask("healthy", &["nifi"]).notes;
    assert!(
        notes
            .iter()
            .any(|note| note.starts_with("no NiFi was found")),
        "{notes:?}"
    );
}

#[test]
fn a_join_that_a_firewall_has_stopped_fails_the_topic_of_its_port() {
    for topic in ["ports", "2377"] {
        assert_eq!(
            ask("troubles/join-rejected", &[topic]).outcome(),
            Outcome::Unhealthy
        );
    }
}

#[test]
fn a_worker_without_tasks_does_not_vouch_for_its_place_in_the_swarm() {
    let notes = ask("troubles/idle-worker-listed-as-down", &[]).notes;
    assert!(
        notes.iter().any(|note| note.ends_with("ask on a manager")),
        "{notes:?}"
    );
}

#[test]
fn a_manager_that_votes_is_not_out_because_its_engine_keeps_an_old_error() {
    assert_eq!(
        ask("troubles/promoted-with-old-error", &[]).outcome(),
        Outcome::NoErrors
    );
}

#[test]
fn lost_overlay_packets_are_no_fault_in_the_first_seconds_after_a_join() {
    let scenario = Scenario::named("network/vxlan-blocked/fires");
    let outcome_after = |seconds| {
        let mut snapshot = scenario.snapshot().clone();
        let host = &mut snapshot.hosts[0];
        let Fact::Seen(log) = &mut host.log else {
            panic!("the scenario has a log");
        };
        let mut join = log
            .lines
            .iter()
            .rfind(|line| line.is_gossip_start())
            .unwrap()
            .clone();
        join.at = Some(host.taken - SignedDuration::from_secs(seconds));
        log.value.lines.push(join);
        swarm_diagnosis::diagnose_snapshot(&snapshot, &scenario.bundle.manifest, &Policy::default())
            .outcome()
    };
    assert_eq!(
        [3, 60].map(outcome_after),
        [Outcome::Starting, Outcome::Unhealthy]
    );
}

#[test]
fn a_node_without_the_ingress_network_does_not_pass_its_topic() {
    assert_eq!(
        ask("troubles/worker-without-ingress", &["ingress"]).outcome(),
        Outcome::Unhealthy
    );
    assert_eq!(
        ask("troubles/ingress-not-joined-yet", &["ingress"]).outcome(),
        Outcome::Starting
    );
}

#[test]
fn a_worker_forgets_the_crashes_of_a_removed_service() {
    assert_eq!(
        ask("troubles/entrypoint-writes-hosts", &[]).outcome(),
        Outcome::NoErrors
    );
}

#[test]
fn an_entry_that_the_container_wrote_itself_is_not_removed_from_extra_hosts() {
    let diagnosis = ask("troubles/entrypoint-writes-hosts", &["hosts"]);
    let step = &diagnosis.findings[0].finding.remedy.as_ref().unwrap().steps[0];
    assert_eq!(step.commands(), [""; 0]);
}

#[test]
fn an_entry_that_leads_to_a_published_port_does_not_fail_the_topic() {
    assert_eq!(
        ask("troubles/pin-to-published-port", &["hosts"]).outcome(),
        Outcome::NoErrors
    );
}

#[test]
fn the_topic_of_nifi_does_not_pass_while_its_port_is_closed() {
    assert_eq!(
        ask("troubles/nifi-port-closed-on-worker", &["nifi"]).outcome(),
        Outcome::Incomplete
    );
}
