//! Which findings follow from which.

use swarm_checks::built_in;
use swarm_model::CheckContext;
use swarm_model::conditions::{Basis, ConditionModel, EDGES, Observation, State};
use swarm_model::{Condition, Confidence, Evidence, Finding, Findings, Flow, Severity, Subject};
use swarm_support::{fixtures, folder_bundle};

fn finding(check: &str, subject: Subject) -> Finding {
    let meta = &built_in().find(|it| it.meta.id == check).unwrap().meta;
    let source = swarm_facts::Source {
        need: swarm_facts::FactGroup::Probes,
        artifact: String::new(),
        origin: String::new(),
    };
    Findings::new(meta)
        .report(
            subject,
            "",
            Evidence::Value {
                source,
                shown: String::new(),
            },
        )
        .clone()
}

fn node(name: &str) -> Subject {
    Subject::Node(name.into())
}

fn link(from: &str, to: &str) -> Subject {
    Subject::Link {
        from: from.into(),
        to: to.into(),
    }
}

fn follows(effect: &Finding, cause: &Finding) -> bool {
    matches!(&roots(&[effect.clone(), cause.clone()], &[])[..], [root] if root.check == cause.check)
}

#[test]
fn a_firewall_rule_explains_its_own_flows_and_pairs_only() {
    let mut rule = finding("host/firewall-drops-swarm", node("node1"));
    rule.about(Flow::udp(7946)).between(["node2".into()]);
    let about = |check, subject, flow| finding(check, subject).about(flow).clone();
    let gossip = |subject, flow| about("network/gossip-port-blocked", subject, flow);
    assert!(follows(
        &gossip(link("node2", "node1"), Flow::udp(7946)),
        &rule
    ));
    assert!(
        !follows(&gossip(link("node2", "node1"), Flow::tcp(7946)), &rule),
        "another protocol"
    );
    assert!(
        !follows(&gossip(link("node1", "node3"), Flow::udp(7946)), &rule),
        "another pair"
    );
    assert!(
        !follows(&finding("swarm/node-down", node("node1")), &rule),
        "heartbeats use another port"
    );
    let overlay = about(
        "network/vxlan-blocked",
        link("node1", "node2"),
        Flow::udp(4789),
    );
    assert!(!follows(&overlay, &rule), "gossip goes on over TCP");
    assert!(
        follows(&overlay, rule.about(Flow::tcp(7946))),
        "an overlay needs gossip"
    );
}

#[test]
fn a_fault_spreads_over_many_needs_to_the_services_on_its_node() {
    let moved = finding("swarm/stale-advertise-addr", node("node2"));
    let mut missing = finding("network/endpoint-missing", Subject::Service("web".into()));
    assert!(!follows(missing.on_nodes(["node1".into()]), &moved));
    assert!(follows(missing.on_nodes(["node2".into()]), &moved));
}

#[test]
fn a_need_that_a_condition_survives_explains_nothing_above_it() {
    let latent = finding("engine/live-restore", node("node1"));
    assert!(follows(
        &finding("engine/unreachable", node("node1")),
        &latent
    ));
    assert!(!follows(
        &finding("network/gossip-port-blocked", link("node1", "node2")),
        &latent
    ));
}

#[test]
fn a_warning_explains_only_what_needs_it_directly() {
    let mut disk = finding("host/disk-full", node("node1"));
    let gossip = finding("network/gossip-join-failed", node("node1"));
    assert!(follows(&gossip, disk.severity(Severity::Error)));
    assert!(!follows(&gossip, disk.severity(Severity::Warning)));
}

#[test]
fn no_condition_needs_itself_and_each_has_a_check() {
    for condition in Condition::ALL {
        let mut needed = condition.needs().to_vec();
        let mut at = 0;
        while let Some(need) = needed.get(at).copied() {
            assert_ne!(need, *condition);
            let new: Vec<_> = need
                .needs()
                .iter()
                .filter(|it| !needed.contains(it))
                .collect();
            needed.extend(new);
            at += 1;
        }
        assert!(
            built_in().any(|check| check.meta.links.broken().any(|it| it == *condition)),
            "{condition:?}"
        );
    }
}

#[test]
fn few_edges_are_written_by_hand() {
    let marked: usize = built_in()
        .map(|check| check.meta.links.may_rest_on.len())
        .sum();
    assert!(EDGES.len() + marked <= 40, "{} and {marked}", EDGES.len());
    for (id, _, reason) in EDGES {
        assert!(
            built_in().any(|check| check.meta.id == *id) && !reason.is_empty(),
            "{id}"
        );
    }
}

#[test]
fn each_condition_that_a_row_names_exists() {
    let rows = swarm_catalogue::ErrorSource::ALL
        .iter()
        .flat_map(|place| place.rows());
    let names: Vec<_> = rows.filter_map(|row| row.condition.as_deref()).collect();
    assert!(
        !names.is_empty() && names.iter().all(|name| Condition::named(name).is_some()),
        "{names:?}"
    );
}

/// The root causes among these findings, on a manager whose service `web` has a published port.
fn roots(found: &[Finding], observed: &[Observation]) -> Vec<Finding> {
    let snapshot = swarm_facts::Snapshot::from_bundle(&folder_bundle(
        &fixtures().join("healthy/one-manager/node1"),
    ));
    let model = ConditionModel {
        ctx: &CheckContext::new(&snapshot),
        observed,
        found,
    };
    model
        .root_causes(&vec![true; found.len()], &[])
        .into_iter()
        .map(|cause| cause.finding)
        .collect()
}

#[test]
fn a_dead_site_comes_before_a_service_that_nothing_uses() {
    let crashing = |name: &str| finding("service/crash-loop", Subject::Service(name.into()));
    let roots = roots(
        &[
            crashing("batch"),
            crashing("web"),
            finding("host/disk-full", node("node3")),
        ],
        &[],
    );
    let subjects: Vec<_> = roots.iter().map(|root| root.subject.to_string()).collect();
    assert_eq!(subjects, ["node3", "service web", "service batch"]);
}

#[test]
fn an_unknown_need_lowers_the_confidence_and_says_what_settles_it() {
    let down =
        |name, observed| roots(&[finding("swarm/node-down", node(name))], observed).remove(0);
    let examined = down("node1", &[]);
    assert_eq!(
        (examined.confidence, examined.unsettled),
        (Confidence::High, None)
    );
    let denied = [Observation {
        condition: Condition::ManagerPort,
        subject: node("node1"),
        object: None,
        state: State::Unknown,
        basis: Basis::Gap { needs_root: true },
        evidence: "permission denied".into(),
        vantage: "node1".into(),
        at: swarm_facts::Timestamp::UNIX_EPOCH,
    }];
    for (root, advice) in [
        (down("node2", &[]), "Run swarm-doctor there"),
        (down("node1", &denied), "as root"),
    ] {
        assert_eq!(root.confidence, Confidence::Medium);
        assert!(root.unsettled.unwrap().contains(advice));
    }
}
