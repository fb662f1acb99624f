//! Law 2: who sees less knows less, and nothing else.

use super::{Case, assert_holds, judge};
use std::collections::BTreeSet;
use swarm_doctor::judge::{Diagnosis, ExaminedHost};
use swarm_facts::bundle::{ArtifactStatus, Bundle};
use swarm_facts::{FactGroup, GapReason, Host, Vantage};
use swarm_model::vitals::Health;
use swarm_model::{Condition, Finding, Look, Severity, Subject};

/// The views that need not hold the law: words of their name, and the reason.
const EXEMPTIONS: [(&str, &str); 11] = [
    (
        "a-host-cannot-join on node1",
        "the engine refuses the join before it calls the manager",
    ),
    ("a-host-cannot-join through the API of node1", "likewise"),
    (
        "the-only-manager-has-initialised-the-swarm-again on node1",
        "it names the same fault and remedy by the worker's gossip, with another check",
    ),
    (
        "the-worker-has-got-another-address on node1",
        "the new address answers and the old one does not, and both are node2's",
    ),
    (
        "field/two-faults.tar.zst on node4",
        "it names its own fault, and a worker does not see the engine of another",
    ),
    (
        "field/mesh-rule-flushed.tar.zst on node1",
        "dockerd's own socket on node2 accepts the connection, and `run` sends no request",
    ),
    (
        "field/backend-killed-in-request.tar.zst on node1",
        "the task was seen right after its process had been killed",
    ),
    (
        "timeline/incidents",
        "the nodes were examined seconds apart, and a third crash fell in between",
    ),
    (
        "fires-clock-at-boot through the API",
        "it repeats the engine's error about the certificate, whose cause is in the log",
    ),
    (
        "manager-returning.tar.zst through the API",
        "the manager is unreachable, and only a probe shows that it is starting",
    ),
    (
        "service/health-check-failing/",
        "the managers count a task as running until its check has failed often enough",
    ),
];

/// What the engine's API tells.
const OF_API: [FactGroup; 9] = [
    FactGroup::Ping,
    FactGroup::Info,
    FactGroup::Version,
    FactGroup::Swarm,
    FactGroup::Nodes,
    FactGroup::Services,
    FactGroup::Tasks,
    FactGroup::Networks,
    FactGroup::Containers,
];

/// The answer from a part of the facts of a case.
struct View {
    name: String,
    diagnosis: Diagnosis,
}

#[test]
fn the_wide_view_confirms_each_error_and_each_tick_of_a_narrow_one() {
    let mut judged = 0;
    let mut violations = Vec::new();
    for case in Case::swept() {
        for view in narrow_views(case) {
            judged += 1;
            let errors = view.diagnosis.findings.iter().map(|cause| &cause.finding);
            let errors = errors.filter(|finding| finding.severity == Severity::Error);
            for error in errors.filter(|error| !is_confirmed(error, &case.diagnosis)) {
                violations.push(format!(
                    "{} alone says {}: {}",
                    view.name, error.check, error.summary
                ));
            }

            let ticks = view
                .diagnosis
                .vitals
                .iter()
                .filter(|vital| vital.health == Health::Holds);
            for tick in ticks {
                let wide = case
                    .diagnosis
                    .vitals
                    .iter()
                    .filter(|vital| vital.component == tick.component);
                if wide.clone().any(|vital| vital.health == Health::Holds) {
                    continue;
                }
                // The managers may list a node as Ready whose own engine reports an error. Both statements are true.
                let refuting =
                    wide.filter(|vital| !vital.evidence.starts_with("its engine reports"));
                for broken in refuting.filter(|vital| vital.health == Health::Broken) {
                    violations.push(format!(
                        "{} says {:?}, but {}",
                        view.name, tick.evidence, broken.evidence
                    ));
                }
            }
        }
    }
    assert_holds(judged, &violations);
}

#[test]
fn a_narrow_view_without_the_cause_wants_the_look_that_has_it() {
    let mut judged = 0;
    let mut violations = Vec::new();
    for case in Case::swept() {
        let Some(cause) = case.first_error() else {
            continue;
        };
        for view in narrow_views(case) {
            judged += 1;
            let has_cause = view
                .diagnosis
                .all_findings()
                .any(|finding| is_same_fault(finding, cause));
            if !has_cause && !points_to(cause, case, &view.diagnosis) {
                violations.push(format!(
                    "{} does not lead to {}: {}",
                    view.name, cause.check, cause.summary
                ));
            }
        }
    }
    assert_holds(judged, &violations);
}

#[test]
fn each_trouble_is_recorded_on_all_nodes_in_three_forms() {
    for (trouble, _) in super::asked_trouble::TROUBLES {
        let forms = Case::with_all_nodes()
            .iter()
            .filter(|case| case.name.starts_with(&format!("all-nodes/{trouble}/")));
        let broken = forms.filter(|case| !case.name.ends_with("-repaired"));
        assert!(broken.count() >= 3, "{trouble}");
    }
}

/// The answers from each single node of several, and through the API of each running engine.
fn narrow_views(case: &Case) -> Vec<View> {
    let mut views = Vec::new();
    for (member, bundle) in case.members.iter().zip(&case.bundles) {
        if has_left_swarm(member, case) {
            continue;
        }
        let node = &member.manifest.host;
        let mut add = |name: String, member: ExaminedHost| {
            if !EXEMPTIONS.iter().any(|(words, _)| name.contains(words)) {
                let diagnosis = judge(vec![member], &case.policy);
                views.push(View { name, diagnosis });
            }
        };
        if case.members.len() > 1 {
            add(format!("{} on {node}", case.name), member.clone());
        }
        if member
            .snapshot
            .hosts
            .iter()
            .any(|host| host.info.peek().is_some())
        {
            add(
                format!("{} through the API of {node}", case.name),
                ExaminedHost::of(through_api(bundle)),
            );
        }
    }
    views
}

/// A host that has left the swarm knows nothing of it, and rightly speaks of its own state or swarm.
fn has_left_swarm(member: &ExaminedHost, case: &Case) -> bool {
    let says_so = format!("{} left", member.manifest.host);
    let mut summaries = case
        .diagnosis
        .all_findings()
        .map(|finding| finding.summary.replace(" has left", " left"));
    case.members.len() > 1 && summaries.any(|summary| summary.contains(&says_so))
}

/// The bundle as `--api-only` collects it.
fn through_api(bundle: &Bundle) -> Bundle {
    let mut narrow = bundle.clone();
    for entry in &mut narrow.manifest.entries {
        if entry.artifact == "vantage.json" {
            narrow.artifacts.insert(
                entry.artifact.clone(),
                serde_json::to_vec(&Vantage::Api).unwrap(),
            );
        } else if !(OF_API.contains(&entry.need) || entry.artifact == "inventory.json")
            || entry.artifact == "events.json"
        {
            let reason = "only the engine's API was asked".to_owned();
            narrow.artifacts.remove(&entry.artifact);
            entry.status = ArtifactStatus::Failed {
                why: GapReason::NotApplicable { reason },
            };
        }
    }
    narrow
}

/// Whether the wide view has the error too, or one about the same condition, or about a condition that this needs.
fn is_confirmed(error: &Finding, wide: &Diagnosis) -> bool {
    let mut conditions = BTreeSet::from_iter(error.broken().chain(error.rests_on.iter().copied()));
    conditions.extend(
        conditions
            .clone()
            .into_iter()
            .flat_map(Condition::all_needs),
    );

    let mut errors = wide
        .all_findings()
        .filter(|finding| finding.severity == Severity::Error);
    errors.any(|other| {
        let is_alike =
            other.check == error.check || other.broken().any(|broken| conditions.contains(&broken));
        is_alike && may_be_same_subject(error, other)
    })
}

/// One check must not blame one node here, and another there. A worker knows other nodes only by their addresses.
fn may_be_same_subject(error: &Finding, other: &Finding) -> bool {
    match (&error.subject, &other.subject) {
        (Subject::Node(name), Subject::Node(_)) if error.check == other.check => {
            name.as_str().parse::<std::net::IpAddr>().is_ok() || other.affected_by(&error.subject)
        }
        // A request fails at the proxy, and the wide view may follow it to the backend.
        (Subject::Service(_), Subject::Service(_)) if error.check == other.check => {
            other.affected_by(&error.subject)
                || error.urls.iter().any(|url| other.urls.contains(url))
        }
        _ => true,
    }
}

/// A worker may report with another check what a manager sees in its list of tasks.
fn is_same_fault(finding: &Finding, cause: &Finding) -> bool {
    let breaks_same = finding
        .broken()
        .any(|broken| cause.broken().any(|other| other == broken));
    let title = |finding: &Finding| finding.remedy.as_ref().map(|remedy| remedy.title.clone());
    let is_mended_alike = title(cause).is_some() && title(finding) == title(cause);
    finding.check == cause.check
        || is_mended_alike
        || (finding.subject == cause.subject && breaks_same)
}

/// Whether the narrow view wants a look at a node on which the cause shows.
fn points_to(cause: &Finding, case: &Case, narrow: &Diagnosis) -> bool {
    // A cause that the wide view saw from this very node, or from none, needs the facts of another one.
    let hosts = case
        .members
        .iter()
        .flat_map(|member| &member.snapshot.hosts);
    let is_unseen =
        |host: &&Host| host.name != narrow.header.host || narrow.header.vantage == Vantage::Api;
    let mut others = Vec::from_iter(hosts.filter(is_unseen));
    if let Some(host) = others
        .iter()
        .find(|host| Some(&host.name) == cause.vantage.as_ref())
    {
        others = vec![*host];
    }

    narrow.wanted.iter().any(|wanted| match &wanted.look {
        Look::Node(name) => others.iter().any(|host| is_called(host, name.as_str())),
        Look::Manager => others.iter().any(|host| host.is_manager() != Ok(false)),
        Look::AllNodes => true,
        Look::Gossip | Look::SlowSites => false,
    })
}

fn is_called(host: &Host, name: &str) -> bool {
    let interfaces = host.interfaces.peek().into_iter().flatten();
    let addresses = interfaces
        .flat_map(|interface| &interface.addresses)
        .map(|address| address.addr);
    let advertised = host.info.peek().and_then(|info| info.swarm.node_addr);
    host.name.as_str() == name
        || addresses
            .chain(advertised)
            .any(|addr| addr.to_string() == name)
}
