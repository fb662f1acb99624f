//! Properties of the model on the fixtures: `why` agrees with `run`, and a tick needs an observation.
//!
//! Each fixture is judged whole, again with one kind of fact hidden, and again with a request whose answer the seed picks.
//! `SWARM_DOCTOR_SEED` sets another seed.

use serde_json::json;
use std::collections::{BTreeMap, BTreeSet};
use swarm_diagnosis::judge::Diagnosis;
use swarm_diagnosis::policy::Policy;
use swarm_diagnosis::why::{Explanation, State, explain};
use swarm_facts::bundle::Bundle;
use swarm_facts::connection::Dependency;
use swarm_facts::connection::request::{Reply, Url};
use swarm_facts::{FactGroup, Snapshot};
use swarm_harness::sweep;
use swarm_model::conditions::{ConditionModel, Layer};
use swarm_model::paths::running_workloads;
use swarm_model::{CheckContext, Condition, Finding, Flow, Severity, Subject};
use swarm_support::{fixtures, folder_bundle, hide, swept_scenarios};

/// The bundles that are not scenarios, by path.
pub(crate) fn recordings() -> Vec<(String, Bundle)> {
    let mut all = Vec::new();
    let paths = |pattern| {
        glob::glob(&format!("{}/{pattern}", fixtures().display()))
            .unwrap()
            .map(Result::unwrap)
    };
    for path in paths("field/*.tar.zst").chain(paths("*.tar.zst")) {
        swarm_bundle::each(&path, &mut |bundle| {
            all.push((path.display().to_string(), bundle))
        })
        .unwrap();
    }
    for path in paths("healthy/*/*/manifest.json") {
        all.push((
            path.display().to_string(),
            folder_bundle(path.parent().unwrap()),
        ));
    }
    all
}

pub(crate) fn seeded() -> fastrand::Rng {
    fastrand::Rng::with_seed(sweep::seed())
}

/// The words of a question, and what the findings on its path are about.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord)]
enum Asked {
    Name(String, Subject),
    Port(u16),
    Connection(String, String),
    Url(String),
}

impl Asked {
    fn words(&self) -> (String, Option<&str>) {
        match self {
            Self::Name(text, _) | Self::Url(text) => (text.clone(), None),
            Self::Port(port) => (format!(":{port}"), None),
            Self::Connection(client, target) => (client.clone(), Some(target)),
        }
    }

    fn has_on_path(&self, finding: &Finding) -> bool {
        match self {
            Self::Name(_, subject) => finding.subject == *subject,
            Self::Port(port) => {
                finding.flows.contains(&Flow::tcp(*port))
                    && finding.links.layer() >= Some(Layer::Data)
            }
            Self::Connection(client, target) => finding
                .connections
                .contains(&(client.clone(), target.clone())),
            Self::Url(url) => finding.urls.contains(&swarm_os::sha256::of(url)),
        }
    }
}

/// Each node, service, published port and connection, and the URL of each site.
fn questions(snapshot: &Snapshot) -> BTreeSet<Asked> {
    let mut questions = BTreeSet::new();
    for name in snapshot
        .nodes
        .items()
        .iter()
        .map(|node| &node.name)
        .chain([&snapshot.hosts[0].name])
    {
        if snapshot
            .services
            .items()
            .iter()
            .all(|service| service.name != name.as_str())
        {
            questions.insert(Asked::Name(name.to_string(), Subject::Node(name.clone())));
        }
    }
    for service in snapshot.services.items() {
        questions.insert(Asked::Name(service.name.clone(), service.into()));
        questions.extend(service.ports.iter().map(|port| Asked::Port(port.published)));
    }
    for workload in running_workloads(&CheckContext::new(snapshot), |_, _| ()) {
        questions.extend(
            workload
                .published()
                .into_iter()
                .map(|(port, _)| Asked::Port(port)),
        );
        questions.extend(
            workload
                .dependencies
                .iter()
                .map(|to| Asked::Connection(workload.name.into(), to.to_string())),
        );
        let hosts = workload
            .routing()
            .into_iter()
            .flat_map(|table| &table.routes)
            .flat_map(|route| &route.hosts);
        questions.extend(hosts.flat_map(|host| {
            ["http", "https"].map(|scheme| Asked::Url(format!("{scheme}://{host}/")))
        }));
    }
    // A bundle has only the digest of its URL.
    if let Some(request) = snapshot.hosts[0].request.peek() {
        questions.extend(
            ["products", "report"]
                .map(|page| Asked::Url(format!("https://shop.example/api/{page}"))),
        );
        questions.extend(request.url.iter().map(|url| Asked::Url(url.to_string())));
    }
    questions
}

/// Lets a request to a published port end in a way that the seed picks. Returns its URL.
fn add_request(snapshot: &mut Snapshot, random: &mut fastrand::Rng) -> Option<Asked> {
    let mut entrances = Vec::new();
    for workload in running_workloads(&CheckContext::new(snapshot), |_, _| ()) {
        let backend =
            |to: &Dependency| Some(json!({"host": to.host, "port": to.port?, "tasks": []}));
        let backends = Vec::from_iter(random.choice(&workload.dependencies).and_then(backend));
        entrances.extend(
            workload
                .published()
                .into_iter()
                .map(|(port, _)| (workload.name, port, backends.clone())),
        );
    }
    let (service, port, backends) = random.choice(entrances)?;
    let url: Url = format!("http://shop.example:{port}/").parse().ok()?;
    let statuses = [200, 302, 401, 404, 500, 502, 504].map(Reply::Status);
    let reply = random.choice(
        [
            &statuses[..],
            &[Reply::Refused, Reply::Unreachable, Reply::Silent],
        ]
        .concat(),
    )?;
    let front = json!({"addr": format!("192.0.2.1:{port}"), "reply": reply, "took_ms": 3});
    let request = json!({"digest": swarm_os::sha256::of(url.to_string()), "url": url, "service": service, "front": front, "backends": backends});
    snapshot.hosts[0].request = snapshot.hosts[0]
        .ping
        .clone()
        .map(|_| serde_json::from_value(request).unwrap());
    Some(Asked::Url(url.to_string()))
}

fn judge(bundle: &Bundle) -> (Snapshot, Diagnosis) {
    let snapshot = Snapshot::from_bundle(bundle);
    let run = swarm_diagnosis::diagnose_snapshot(&snapshot, &bundle.manifest, &Policy::default());
    (snapshot, run)
}

/// The best state of each hop of each question. What an answer gets wrong is added to `wrong`.
fn ask(
    snapshot: &Snapshot,
    run: &Diagnosis,
    questions: &BTreeSet<Asked>,
    wrong: &mut Vec<String>,
) -> BTreeMap<String, State> {
    let mut states = BTreeMap::new();
    for asked in questions {
        let (first, target) = asked.words();
        let question = format!("{first} {}", target.unwrap_or_default());
        // With a fact hidden, the name may be unknown.
        let Ok(answer) = explain(&first, target, snapshot, run) else {
            continue;
        };
        wrong.extend(
            disagreement(&answer, asked, run, snapshot)
                .map(|what| format!("why {question}: {what}")),
        );
        for hop in answer.hops {
            let best = states
                .entry(format!("why {question}: {}", hop.what))
                .or_insert(hop.state);
            *best = hop.state.min(*best);
        }
    }
    states
}

fn disagreement(
    answer: &Explanation,
    asked: &Asked,
    run: &Diagnosis,
    snapshot: &Snapshot,
) -> Option<String> {
    let found: Vec<_> = run.all_findings().cloned().collect();
    let model = ConditionModel {
        ctx: &CheckContext::new(snapshot),
        observed: &run.observed,
        found: &found,
    };
    for hop in &answer.hops {
        if hop.detail.is_empty() || hop.observations.iter().all(|seen| seen.state != hop.state) {
            return Some(format!("a hop without an observation: {}", hop.what));
        }
        // A workload has many ports and connections, each with a state of its own.
        let has_one_state = |condition: Condition| {
            condition.layer() < Layer::Data || condition == Condition::Replicas
        };
        for seen in hop
            .observations
            .iter()
            .filter(|seen| has_one_state(seen.condition))
        {
            let states = [hop.state, model.state(seen.condition, &seen.subject)];
            if states.contains(&State::Holds) && states.contains(&State::Broken) {
                return Some(format!("{:?} is {states:?}", seen.condition));
            }
        }
    }
    let error = found
        .iter()
        .find(|finding| finding.severity == Severity::Error && asked.has_on_path(finding));
    if (answer.state() != State::Broken || answer.causes.is_empty())
        && let Some(error) = error
    {
        return Some(format!("it misses {}", error.check));
    }
    // A port that nothing publishes, or a node that has left, is wrong only for someone who asks about it.
    let mut broken = answer.hops.iter().filter(|hop| hop.state == State::Broken);
    if let Some(hop) = broken.find(|hop| matches!(hop.observations[0].subject, Subject::Service(_)))
        && answer.causes.is_empty()
    {
        return Some(format!(
            "the run has nothing on this broken hop: {}",
            hop.what
        ));
    }
    let rank = |finding: &Finding| {
        run.findings
            .iter()
            .position(|root| root.findings().any(|own| own == finding))
    };
    let ranks: Vec<_> = answer
        .causes
        .iter()
        .map(|cause| rank(&cause.finding))
        .collect();
    if ranks.contains(&None) || error.is_some_and(|error| !ranks.contains(&rank(error))) {
        return Some("it names another cause".to_owned());
    }
    (!ranks.is_sorted()).then(|| "its causes are in another order".to_owned())
}

#[test]
fn why_agrees_with_run_and_a_hidden_fact_makes_no_tick() {
    let mut random = seeded();
    let (mut failures, mut ticks, mut requests) = (Vec::new(), 0, 0);
    let mut test = |name: &str,
                    bundle: &Bundle,
                    snapshot: &Snapshot,
                    run: &Diagnosis,
                    likely: &[FactGroup]| {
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
        let mut requested = snapshot.clone();
        if let Some(url) = add_request(&mut requested, &mut random) {
            let run = swarm_diagnosis::diagnose_snapshot(
                &requested,
                &bundle.manifest,
                &Policy::default(),
            );
            ask(&requested, &run, &[url].into(), &mut wrong);
            requests += 1;
        }
        wrong.dedup();
        failures.extend(wrong.iter().map(|what| format!("{name}: {what}")));
    };
    for scenario in swept_scenarios() {
        // `why` does not run the checks that have to be asked for.
        if scenario.check.starts_with("posture/") {
            continue;
        }
        // The fault most likely rests on a fact that its check needs.
        let check = scenario.own_check();
        let name = format!("{}/{}", scenario.check, scenario.kind);
        test(
            &name,
            &scenario.bundle,
            scenario.snapshot(),
            scenario.diagnosis(),
            &check.meta.needs,
        );
    }
    for (name, bundle) in sweep::select(recordings()) {
        let (snapshot, run) = judge(&bundle);
        test(&name, &bundle, &snapshot, &run, &FactGroup::ALL);
    }
    assert!(
        failures.is_empty() && sweep::is_enough(ticks, 1_000) && sweep::is_enough(requests, 50),
        "{ticks} ticks, {requests} requests: {failures:#?}"
    );
}

#[test]
fn a_failed_lookup_gets_no_tick() {
    let mut states = Vec::new();
    swarm_bundle::each(
        &fixtures().join("field/firewall-on-each-node.tar.zst"),
        &mut |bundle| {
            let without_list = judge(&hide(&bundle, FactGroup::Tasks));
            let (mut stopped, _) = judge(&bundle);
            let server = stopped
                .services
                .items()
                .iter()
                .find(|service| service.name == "es_master2")
                .unwrap()
                .id
                .clone();
            crate::diagnoses::stories::seen(&mut stopped.tasks)
                .retain(|task| task.service != server);
            let run =
                swarm_diagnosis::diagnose_snapshot(&stopped, &bundle.manifest, &Policy::default());
            for (snapshot, run) in [without_list, (stopped, run)] {
                let questions = [Asked::Connection("es_master1".into(), "master2".into())].into();
                let hops = ask(&snapshot, &run, &questions, &mut Vec::new());
                let state = |hop| hops.get(&format!("why es_master1 master2: {hop}")).copied();
                states.push(["master2 resolves", "es_master2 runs"].map(state));
            }
        },
    )
    .unwrap();
    assert_eq!(
        states,
        [[Some(State::Unknown); 2], [None, Some(State::Broken)]]
    );
}

#[test]
fn a_broken_layer_of_a_node_does_not_hide_its_other_error() {
    let bundle = swarm_doctor::bundle::read(&fixtures().join("runc-too-old.tar.zst")).unwrap();
    let (snapshot, run) = judge(&hide(&bundle, FactGroup::Tasks));
    let node = Asked::Name("srv1".into(), Subject::Node(snapshot.hosts[0].name.clone()));
    let answer = explain("srv1", None, &snapshot, &run).unwrap();
    assert!(answer.causes.len() > 1, "{answer:#?}");
    assert_eq!(disagreement(&answer, &node, &run, &snapshot), None);
}
