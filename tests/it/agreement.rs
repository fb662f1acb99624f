//! Properties of the model on all fixtures: `why` agrees with `run`, and a tick needs an observation.
//!
//! Each fixture is judged whole, and again with one kind of fact hidden that the seed picks. `SWARM_DOCTOR_SEED` sets another seed.

#![expect(clippy::unwrap_used, reason = "a broken fixture has to stop the test")]

use crate::support::{fixtures, folder_bundle, hide, scenarios};
use std::collections::BTreeMap;
use swarm_diagnosis::judge::Diagnosis;
use swarm_diagnosis::policy::Policy;
use swarm_diagnosis::why::{Explanation, State, explain};
use swarm_facts::bundle::Bundle;
use swarm_facts::{FactGroup, Snapshot};
use swarm_model::conditions::Model;
use swarm_model::{CheckContext, Severity, Subject};

/// The bundles that are not scenarios, by path.
fn recordings() -> Vec<(String, Bundle)> {
    let mut all = Vec::new();
    let paths =
        |pattern| glob::glob(&format!("{}/{pattern}", fixtures().display())).unwrap().map(Result::unwrap);
    for path in paths("field/*.tar.zst").chain(paths("*.tar.zst")) {
        swarm_bundle::each(&path, &mut |bundle| all.push((path.display().to_string(), bundle))).unwrap();
    }
    for path in paths("healthy/*/*/manifest.json") {
        all.push((path.display().to_string(), folder_bundle(path.parent().unwrap())));
    }
    all
}

/// Each node, service and published port, with the subject that findings have for it.
fn questions(snapshot: &Snapshot) -> BTreeMap<String, Option<Subject>> {
    let mut questions = BTreeMap::new();
    for name in snapshot.nodes.items().iter().map(|node| &node.name).chain([&snapshot.hosts[0].name]) {
        questions.insert(name.to_string(), Some(Subject::Node(name.clone())));
    }
    for service in snapshot.services.items() {
        questions.insert(service.name.clone(), Some(service.into()));
        questions.extend(service.ports.iter().map(|port| (format!(":{}", port.published), None)));
    }
    questions
}

fn judge(bundle: &Bundle) -> (Snapshot, Diagnosis) {
    let snapshot = Snapshot::from_bundle(bundle);
    let run = swarm_diagnosis::judged(&snapshot, &bundle.manifest, &Policy::default());
    (snapshot, run)
}

/// The best state of each hop of each question. What an answer gets wrong is added to `wrong`.
fn ask(
    snapshot: &Snapshot,
    run: &Diagnosis,
    questions: &BTreeMap<String, Option<Subject>>,
    wrong: &mut Vec<String>,
) -> BTreeMap<String, State> {
    let mut states = BTreeMap::new();
    for (question, subject) in questions {
        // With a fact hidden, the name may be unknown.
        let Ok(answer) = explain(question, None, snapshot, run) else { continue };
        wrong.extend(
            disagreement(&answer, subject.as_ref(), run, snapshot)
                .map(|what| format!("why {question}: {what}")),
        );
        for hop in answer.hops {
            let best = states.entry(format!("why {question}: {}", hop.what)).or_insert(hop.state);
            *best = hop.state.min(*best);
        }
    }
    states
}

fn disagreement(
    answer: &Explanation,
    subject: Option<&Subject>,
    run: &Diagnosis,
    snapshot: &Snapshot,
) -> Option<String> {
    let found: Vec<_> = run.all_findings().cloned().collect();
    let model = Model { ctx: &CheckContext::new(snapshot), observed: &run.observed, found: &found };
    for hop in &answer.hops {
        if hop.state == State::Holds && hop.detail.is_empty() {
            return Some(format!("a tick without an observation: {}", hop.what));
        }
        for seen in &hop.observations {
            let states = [hop.state, model.state(seen.condition, &seen.subject)];
            if states.contains(&State::Holds) && states.contains(&State::Broken) {
                return Some(format!("{:?} is {states:?}", seen.condition));
            }
        }
    }
    let error =
        found.iter().find(|finding| finding.severity == Severity::Error && Some(&finding.subject) == subject);
    if let Some(error) = error.filter(|_| answer.state() != State::Broken || answer.causes.is_empty()) {
        return Some(format!("it misses {}", error.check));
    }
    let ranks = answer
        .causes
        .iter()
        .filter_map(|cause| run.findings.iter().position(|root| root.finding == cause.finding));
    (!ranks.is_sorted()).then(|| "its causes are in another order".to_owned())
}

#[test]
fn why_agrees_with_run_and_a_hidden_fact_makes_no_tick() {
    let mut random =
        fastrand::Rng::with_seed(std::env::var("SWARM_DOCTOR_SEED").map_or(49, |seed| seed.parse().unwrap()));
    let (mut failures, mut ticks) = (Vec::new(), 0);
    let mut test =
        |name: &str, bundle: &Bundle, snapshot: &Snapshot, run: &Diagnosis, likely: &[FactGroup]| {
            let (questions, mut wrong) = (questions(snapshot), Vec::new());
            let before = ask(snapshot, run, &questions, &mut wrong);
            if let Some(need) = random.choice(likely) {
                let (snapshot, run) = judge(&hide(bundle, *need));
                for (hop, state) in ask(&snapshot, &run, &questions, &mut wrong) {
                    ticks += usize::from(state == State::Holds);
                    if state == State::Holds && before.get(&hop) > Some(&State::Holds) {
                        wrong.push(format!("without {need:?} it is a tick: {hop}"));
                    }
                }
            }
            wrong.dedup();
            failures.extend(wrong.iter().map(|what| format!("{name}: {what}")));
        };
    for scenario in scenarios() {
        // The fault most likely rests on a fact that its check needs.
        let check = swarm_checks::built_in().find(|check| check.meta.id == scenario.check).unwrap();
        let name = format!("{}/{}", scenario.check, scenario.kind);
        test(&name, &scenario.bundle, scenario.snapshot(), scenario.diagnosis(), &check.meta.needs);
    }
    for (name, bundle) in recordings() {
        let (snapshot, run) = judge(&bundle);
        test(&name, &bundle, &snapshot, &run, &FactGroup::ALL);
    }
    assert!(failures.is_empty() && ticks > 1_000, "{ticks} ticks: {failures:#?}");
}
