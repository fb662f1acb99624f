//! The invariants of the design that every check must satisfy, one test each.

use std::collections::{BTreeMap, BTreeSet};
use std::path::Path;
use swarm_checks::built_in;
use swarm_doctor::bundle::{read, withheld, write};
use swarm_doctor::examine::diagnose_by;
use swarm_doctor::judge::{Cause, Diagnosis};
use swarm_doctor::policy::{Policy, Selection};
use swarm_doctor::rules::Catalogue;
use swarm_facts::{FactGroup, NodeName, Snapshot};
use swarm_harness::sweep;
use swarm_model::Severity;
use swarm_model::{Check, CheckContext, EvidenceKind, Findings, Target};
use swarm_support::{
    Scenario, as_json, first_scenarios, fixtures, healthy, hide, report, report_by, scenarios,
    swept_scenarios,
};

/// What one check makes of a snapshot, with the needs that it read.
fn judge<'c>(
    check: &'c swarm_model::BuiltIn,
    snapshot: &swarm_facts::Snapshot,
) -> (Findings<'c>, BTreeSet<FactGroup>) {
    let mut out = Findings::new(&check.meta);
    let reads =
        crate::support::reads::during(|| check.judge(&CheckContext::new(snapshot), &mut out));
    (out, reads)
}

#[test]
fn the_id_is_the_path_of_the_check_its_fixtures_and_its_page() {
    let root = Path::new(env!("CARGO_MANIFEST_DIR"));
    for check in built_in() {
        let id = check.meta.id.as_ref();
        let (category, name) = id.split_once('/').unwrap();
        let (folder, file) = (
            format!("checks/src/{category}/"),
            format!("/{}.rs", name.replace('-', "_")),
        );
        assert!(
            check.file.starts_with(&folder) && check.file.ends_with(&file),
            "{id} is in {}",
            check.file
        );
        assert!(fixtures().join(id).is_dir(), "fixtures/{id} is missing");
        let page = root.join("docs/checks").join(format!("{id}.md"));
        assert!(
            page.is_file(),
            "docs/checks/{id}.md is missing: run `cargo xtask generate`"
        );
    }
}

#[test]
fn no_check_is_silent_when_it_is_blind() {
    let mut silent = Vec::new();
    for scenario in sweep::select(scenarios())
        .into_iter()
        .filter(|scenario| scenario.kind.starts_with("fires"))
    {
        let check = scenario.own_check();
        for need in check.meta.needs.iter() {
            let (out, _) = judge(
                check,
                &Snapshot::from_bundle(&hide(&scenario.bundle, *need)),
            );
            let open = out.unknown.iter().any(|(_, gap)| gap.why.is_inconclusive());
            if out.found.is_empty() && !open {
                silent.push(format!(
                    "{}/{} without {need:?}",
                    scenario.check, scenario.kind
                ));
            }
        }
    }
    assert!(silent.is_empty(), "{silent:#?}");
}

#[test]
fn checks_read_only_what_they_say_they_need() {
    let field = [
        "join-rejected",
        "join-rejected-on-worker",
        "managers-restarted",
        "nat-before-plain-proxy",
        "node-firewall",
        "same-name-in-proxy",
        "stale-log-line",
    ]
    .map(|name| fixtures().join(format!("field/{name}.tar.zst")));
    let bundles = healthy()
        .into_values()
        .chain(field.iter().map(|path| read(path).unwrap()));
    let recorded: Vec<Snapshot> = bundles
        .map(|bundle| Snapshot::from_bundle(&bundle))
        .collect();
    let mut read: BTreeMap<&str, BTreeSet<FactGroup>> = BTreeMap::new();
    let mut wrong = BTreeSet::new();
    let snapshots = sweep::select(scenarios())
        .into_iter()
        .map(Scenario::snapshot);
    for snapshot in snapshots.chain(sweep::select(&recorded)) {
        for check in built_in() {
            let (_, needs) = judge(check, snapshot);
            for need in &needs {
                if !check.meta.needs.contains(need) {
                    wrong.insert(format!(
                        "{} reads {need:?} and does not say so",
                        check.meta.id
                    ));
                }
            }
            read.entry(check.meta.id.as_ref())
                .or_default()
                .extend(needs);
        }
    }
    for check in built_in() {
        for need in check.meta.needs.iter() {
            // Only a full sweep reaches every branch of a check.
            if !sweep::is_sampled() && !read[check.meta.id.as_ref()].contains(need) {
                wrong.insert(format!("{} never reads {need:?}", check.meta.id));
            }
        }
    }
    assert!(wrong.is_empty(), "{wrong:#?}");
}

/// What is true of the kernel that the fixture was recorded on is no false alarm.
#[test]
fn no_check_fires_on_health() {
    let bundles = healthy();
    assert!(
        bundles.len() >= 3,
        "there are only {} healthy bundles",
        bundles.len()
    );
    for (name, bundle) in bundles {
        let snapshot = Snapshot::from_bundle(&bundle);
        // Advice on a swarm that works is not about its health.
        let about_health = |check: &&swarm_model::BuiltIn| {
            check.meta.id != "host/ipvs-missing" && !check.meta.id.starts_with("posture/")
        };
        for check in built_in().filter(about_health) {
            let (out, _) = judge(check, &snapshot);
            let found: Vec<_> = out.found.iter().map(|finding| &finding.summary).collect();
            assert!(
                found.is_empty(),
                "{} on healthy/{name}: {found:?}",
                check.meta.id
            );
        }
    }
}

#[test]
fn every_check_has_a_scenario_that_fires_and_one_that_only_looks_so() {
    let scenarios = scenarios();
    let mut wrong = Vec::new();
    for check in built_in() {
        for kind in ["fires", "near-miss"] {
            if !scenarios
                .iter()
                .any(|s| s.check == check.meta.id && s.kind.starts_with(kind))
            {
                wrong.push(format!("{} has no {kind} fixture", check.meta.id));
            }
        }
    }
    assert!(wrong.is_empty(), "{wrong:#?}");
}

#[test]
fn the_slow_sweeps_take_a_scenario_that_fires_for_every_check() {
    let fired = first_scenarios()
        .into_iter()
        .filter(|scenario| scenario.kind.starts_with("fires"));
    let checks: BTreeSet<&str> = fired.map(|scenario| scenario.check.as_str()).collect();
    assert_eq!(checks.len(), built_in().count());
}

#[test]
fn every_check_is_explained() {
    for check in built_in() {
        for heading in [
            "## Why it matters",
            "## How to fix it",
            "## When it is wrong",
        ] {
            assert!(
                check.meta.explain.contains(heading),
                "{} lacks {heading:?}",
                check.meta.id
            );
        }
        let title = check.meta.title.as_ref();
        assert!(
            !title.ends_with('.') && title.starts_with(|c: char| c.is_lowercase()),
            "{title:?}"
        );
    }
}

#[test]
fn the_order_of_the_input_does_not_show_in_the_report() {
    for scenario in swept_scenarios() {
        let mut turned = scenario.bundle.clone();
        turned.manifest.entries.reverse();
        for (name, content) in &mut turned.artifacts {
            if !name.starts_with("engine/") {
                continue;
            }
            if let Ok(serde_json::Value::Array(mut list)) = serde_json::from_slice(content) {
                list.reverse();
                *content = serde_json::to_vec(&list).unwrap();
            }
        }
        assert_eq!(
            as_json(scenario.diagnosis()),
            report_by(&turned, &scenario.policy()),
            "{}",
            scenario.folder.display()
        );
    }
}

/// For every fixture; the live tests hold it for a run.
#[test]
fn a_bundle_written_and_read_back_gives_the_same_report() {
    let path = std::env::temp_dir().join(format!(
        "swarm-doctor-contract-{}.tar.zst",
        std::process::id()
    ));
    // The archive does not depend on the check, so one scenario of each is enough.
    let firing = scenarios()
        .iter()
        .filter(|scenario| scenario.kind == "fires");
    for scenario in sweep::select(firing) {
        write(&scenario.bundle, &path).unwrap();
        let back = read(&path).unwrap();
        assert_eq!(
            report(&withheld(&scenario.bundle)),
            report(&back),
            "{}",
            scenario.folder.display()
        );
    }
    std::fs::remove_file(&path).unwrap();
}

/// Workers refuse commands about services, nodes, stacks, configs and secrets.
#[test]
fn no_worker_is_given_a_command_for_managers() {
    let for_managers =
        ["service", "node", "stack", "config", "secret"].map(|noun| format!("docker {noun} "));
    for scenario in scenarios()
        .iter()
        .filter(|scenario| scenario.kind.starts_with("fires"))
    {
        let snapshot = scenario.snapshot();
        let nodes = snapshot
            .nodes
            .get()
            .into_iter()
            .flat_map(|nodes| &nodes.value);
        let workers = nodes
            .filter(|node| node.manager.is_none())
            .map(|node| &node.name);
        let hosts = snapshot
            .hosts
            .iter()
            .filter(|host| host.is_manager() == Ok(false));
        let workers: BTreeSet<&NodeName> = workers.chain(hosts.map(|host| &host.name)).collect();
        for step in scenario
            .own_findings()
            .found
            .iter()
            .filter_map(|finding| finding.remedy.as_ref())
            .flat_map(|it| &it.steps)
        {
            let Target::Node(name) = &step.on else {
                continue;
            };
            let commands = step.commands();
            let refused =
                |command: &&String| for_managers.iter().any(|noun| command.starts_with(noun));
            let wrong = if workers.contains(name) {
                commands.iter().find(refused)
            } else {
                None
            };
            assert_eq!(
                wrong,
                None,
                "{}: {name} is a worker",
                scenario.folder.display()
            );
        }
    }
}

/// A gate may ask one check alone: then no more is collected than it and its causes need, and it says the same.
#[test]
fn a_check_that_is_asked_alone_says_what_it_says_among_all() {
    for scenario in swept_scenarios()
        .into_iter()
        .filter(|scenario| scenario.kind.starts_with("fires"))
    {
        let selection = Selection::of(
            std::slice::from_ref(&scenario.check),
            "a test",
            &Catalogue::default(),
        )
        .unwrap();
        let alone = Policy::from(selection);
        let mut bundle = scenario.bundle.clone();
        for need in FactGroup::ALL
            .into_iter()
            .filter(|need| !alone.selection.needs(*need))
        {
            bundle = hide(&bundle, need);
        }
        let said = |diagnosis: &Diagnosis| -> Vec<_> {
            let own = diagnosis
                .all_findings()
                .filter(|finding| finding.check == scenario.check);
            own.map(|finding| (finding.subject.to_string(), finding.summary.clone()))
                .collect()
        };
        let top = |diagnosis: &Diagnosis| {
            let holds = |cause: &&Cause| {
                std::iter::once(&cause.finding)
                    .chain(&cause.consequences)
                    .any(|one| one.check == scenario.check)
            };
            diagnosis
                .findings
                .iter()
                .find(holds)
                .map(|cause| cause.finding.check.clone())
        };
        let among = scenario.diagnosis();
        let alone = diagnose_by(&bundle, &alone);
        // A finding that only restates a vital gives way to the other checks.
        if alone
            .all_findings()
            .any(|finding| finding.check == scenario.check && finding.restates.is_some())
        {
            continue;
        }
        assert_eq!(said(among), said(&alone), "{}", scenario.folder.display());
        assert_eq!(top(among), top(&alone), "{}", scenario.folder.display());
    }
}

#[test]
fn no_id_is_used_twice() {
    let ids: Vec<&str> = built_in().map(|check| check.meta.id.as_ref()).collect();
    assert_eq!(ids.len(), ids.iter().collect::<BTreeSet<_>>().len());
}

#[test]
fn a_check_that_can_raise_an_error_says_how_it_knows() {
    let root = Path::new(env!("CARGO_MANIFEST_DIR"));
    for check in built_in().filter(|check| check.grounds.is_none()) {
        let source = std::fs::read_to_string(root.join(check.file)).unwrap();
        let own = scenarios()
            .iter()
            .filter(|scenario| scenario.check == check.meta.id);
        let mut found = own.flat_map(|scenario| &scenario.own_findings().found);

        let raises_error = check.meta.severity == Severity::Error
            || source.contains("Severity::Error")
            || found.any(|finding| finding.severity == Severity::Error);
        assert!(
            !raises_error,
            "{} needs `it measures`, `it infers` or `it predicts`",
            check.meta.id
        );
    }
}

/// A fact that could not be read is not an empty one.
#[test]
fn no_check_takes_what_it_could_not_read_for_missing() {
    let mut wrong = BTreeSet::new();
    for (name, bundle) in sweep::select(healthy()) {
        for need in FactGroup::ALL {
            let snapshot = Snapshot::from_bundle(&hide(&bundle, need));
            for check in built_in().filter(|check| check.meta.needs.contains(&need)) {
                // A denied ping is the finding of the one, and the kernel of the recordings has no IPVS.
                let is_right =
                    ["engine/unreachable", "host/ipvs-missing"].contains(&&*check.meta.id);
                let (out, _) = judge(check, &snapshot);
                if !is_right
                    && out
                        .found
                        .iter()
                        .any(|finding| finding.severity == Severity::Error)
                {
                    wrong.insert(format!("{} on {name} without {need:?}", check.meta.id));
                }
            }
        }
    }
    assert!(wrong.is_empty(), "{wrong:#?}");
}

/// What clears a suspect is a fact too. Without it, a check that infers or predicts does not know.
#[test]
fn no_near_miss_becomes_an_error_for_want_of_a_fact() {
    let has_error = |findings: &Findings<'_>| {
        let mut found = findings.found.iter();
        found.any(|finding| finding.severity == Severity::Error)
    };

    let mut wrong = Vec::new();
    for scenario in sweep::select(scenarios()) {
        if !scenario.kind.starts_with("near-miss") || has_error(scenario.own_findings()) {
            continue;
        }
        let check = scenario.own_check();
        if check.grounds == Some(EvidenceKind::Measured) {
            continue;
        }
        for need in check.meta.needs.iter() {
            let (out, _) = judge(
                check,
                &Snapshot::from_bundle(&hide(&scenario.bundle, *need)),
            );
            if has_error(&out) {
                wrong.push(format!(
                    "{}/{} without {need:?}",
                    scenario.check, scenario.kind
                ));
            }
        }
    }
    assert!(wrong.is_empty(), "{wrong:#?}");
}
