//! The hops of `why` on recorded load balancers and applications.

use swarm_diagnosis::Examination;
use swarm_diagnosis::why::State;
use swarm_doctor::bundle::read;
use swarm_doctor::why::explain;
use swarm_facts::bundle::Bundle;
use swarm_support::{Scenario, fixtures, folder_bundle};

fn hops(bundle: &Bundle, subject: &str) -> Vec<(State, String)> {
    hops_in(
        &Examination::of(vec![bundle.clone().into()]).unwrap(),
        subject,
    )
}

fn hops_in(seen: &Examination, subject: &str) -> Vec<(State, String)> {
    let answer = explain(subject, None, &seen.snapshot, &seen.diagnosis).unwrap();
    answer
        .hops
        .iter()
        .map(|hop| (hop.state, format!("{}: {}", hop.what, hop.detail)))
        .collect()
}

#[track_caller]
fn assert_has(hops: &[(State, String)], state: State, text: &str) {
    assert!(
        hops.iter()
            .any(|hop| hop.0 == state && hop.1.contains(text)),
        "{text}: {hops:#?}"
    );
}

#[test]
fn a_published_port_passes_ipvs_and_the_mesh() {
    let mut recorded = folder_bundle(&fixtures().join("healthy/ipvs/node1"));
    // Its tasks had run for 6 s, so they were still on probation.
    recorded.manifest.taken += swarm_facts::SignedDuration::from_secs(5);
    let healthy = hops(&recorded, ":8080");
    assert!(
        healthy.iter().all(|(state, _)| *state == State::Holds),
        "{healthy:#?}"
    );
    assert_has(&healthy, State::Holds, "its ports to 10.0.0.5 and 10.0.0.6");
    assert_has(&healthy, State::Holds, "2 of 2 tasks answer");
    let missing = hops_in(
        Scenario::named("network/ipvs-backend-stale/fires-missing").examination(),
        ":8080",
    );
    assert_has(
        &missing,
        State::Broken,
        "node1 balances web: the load balancer of ingress",
    );
    let refused = hops_in(
        Scenario::named("network/mesh-connection-refused/fires").examination(),
        ":8080",
    );
    assert_has(
        &refused,
        State::Broken,
        "the mesh on node1 reaches web: the task at 10.0.0.6",
    );
}

#[test]
fn nifi_shows_where_it_answers() {
    let hops = hops_in(
        Scenario::named("apps/port-disagrees/fires").examination(),
        "web",
    );
    assert_has(
        &hops,
        State::Holds,
        "NiFi answers at nifi-1:8080: its hostname: HTTP 200",
    );
}

#[test]
fn a_host_that_several_settings_name_is_one_hop() {
    let hops = hops(
        &read(&fixtures().join("field/nifi-without-zookeeper.tar.zst")).unwrap(),
        "flow_nifi2",
    );
    assert_eq!(
        hops.iter()
            .filter(|(_, text)| text.contains("reaches zookeeper3"))
            .count(),
        1,
        "{hops:#?}"
    );
    assert_has(&hops, State::Unknown, "NiFi answers: no answer at");
}

#[test]
fn the_hop_of_the_cause_is_not_left_without_text() {
    let scenario = Scenario::named("network/mesh-connection-refused/fires");
    let answer = explain(":8080", None, scenario.snapshot(), scenario.diagnosis()).unwrap();
    let mut text = Vec::new();
    swarm_doctor::report::why(
        &answer,
        swarm_doctor::report::Page::PLAIN.terminal,
        &mut text,
    )
    .unwrap();
    let text = String::from_utf8(text).unwrap();
    assert!(text.contains("the task at 10.0.0.6: refused"), "{text}");
}
