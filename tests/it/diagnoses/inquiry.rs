//! A failure is followed to its setting. `fixtures/inquiry/README.md` says what is broken in each bundle.

use swarm_diagnosis::why::State;
use swarm_doctor::examine::offline;
use swarm_doctor::judge::Diagnosis;
use swarm_doctor::policy::Policy;
use swarm_facts::Snapshot;
use swarm_model::{Finding, Subject};
use swarm_support::fixtures;

fn examined(name: &str) -> (Snapshot, Diagnosis) {
    offline(
        &[fixtures().join(format!("inquiry/{name}.tar.zst"))],
        &Policy::default(),
    )
    .unwrap()
}

fn cause<'a>(service: &str, diagnosis: &'a Diagnosis) -> &'a Finding {
    diagnosis
        .findings
        .iter()
        .map(|cause| &cause.finding)
        .find(|finding| finding.subject == Subject::workload(service))
        .unwrap()
}

#[test]
fn a_confirmed_answer_is_in_the_headline() {
    let (_, diagnosis) = examined("services");
    for (service, words) in [
        ("files", "files has ulimits.nofile=4"),
        ("caps", "caps has cap_drop=ALL"),
        ("report", "line 1 of /etc/report.ini spells it colum"),
        ("edited", "/srv/app.conf on node1 was edited"),
        ("edited", ": - no mode - no "),
        ("named", "its own hostname is db"),
    ] {
        let summary = &cause(service, &diagnosis).summary;
        assert!(summary.contains(words), "{summary}");
    }
}

#[test]
fn a_difference_without_a_second_fact_is_a_lead() {
    let (_, diagnosis) = examined("services");
    for (service, words) in [
        ("agent", "dns-search"),
        ("bad", "DB_SSL=true"),
        ("bad", "working_dir=/tmp"),
    ] {
        let finding = cause(service, &diagnosis);
        assert_eq!(finding.unexplained_service(), Some(service));
        assert!(!finding.summary.contains(words), "{}", finding.summary);
        assert!(
            finding.leads.iter().any(|lead| lead.contains(words)),
            "{:?}",
            finding.leads
        );
    }
}

#[test]
fn a_panel_has_its_database_and_the_engine_as_hops() {
    let (snapshot, diagnosis) = examined("services");
    let hops = swarm_doctor::why::explain("portainer", None, &snapshot, &diagnosis)
        .unwrap()
        .hops;
    for what in [
        "portainer has its database",
        "portainer has access to the engine",
    ] {
        assert!(
            hops.iter()
                .any(|hop| hop.what == what && hop.state == State::Holds),
            "{hops:?}"
        );
    }
}

#[test]
fn an_address_is_followed_to_its_route_and_its_owner() {
    for (name, words) in [
        (
            "route-to-loopback",
            "a route on node1 sends 192.0.2.3 to lo instead of eth0",
        ),
        ("address-of-task", "node2 has the address 172.18.0.3 itself"),
    ] {
        assert!(
            examined(name)
                .1
                .findings
                .iter()
                .any(|cause| cause.finding.summary.contains(words)),
            "{name}"
        );
    }
}

#[test]
fn an_error_behind_a_login_leads_to_the_setting_of_its_server() {
    let question =
        swarm_diagnosis::why::Question::of("https://shop.example/api/cart", None).unwrap();
    let policy = Policy {
        interest: question.interest(),
        ..Policy::default()
    };
    let (_, diagnosis) = offline(
        &[fixtures().join("inquiry/error-behind-login.tar.zst")],
        &policy,
    )
    .unwrap();
    let finding = cause("shop_api", &diagnosis);
    assert!(
        finding
            .summary
            .contains("shop_cache sets maxmemory in line 3"),
        "{}",
        finding.summary
    );
    assert_eq!(
        finding.remedy.as_ref().unwrap().steps[0].commands(),
        ["docker service rollback shop_cache"]
    );
}

#[test]
fn a_bridge_in_the_subnet_of_nodes_that_answer_is_a_warning() {
    let (_, diagnosis) = examined("bridge-bypassed");
    let overlap = diagnosis
        .all_findings()
        .find(|finding| finding.check == "network/subnet-overlap")
        .unwrap();
    assert_eq!(overlap.severity, swarm_model::Severity::Warning);
}
