//! A bundle that is written has no secret, and gives the same results or none.

use serde_json::{Value, json};
use swarm_doctor::bundle::{Pseudonyms, read_from, withheld, write_to};
use swarm_doctor::examine::{diagnose, diagnose_hosts};
use swarm_doctor::judge::{Diagnosis, ExaminedHost, Status};
use swarm_doctor::policy::Policy;
use swarm_facts::FactGroup;
use swarm_facts::bundle::{ArtifactStatus, Bundle, Entry};
use swarm_harness::sweep;
use swarm_support::{fixtures, folder_bundle, healthy, scenarios, swept_scenarios};

fn written(bundle: &Bundle) -> Bundle {
    let mut packed = Vec::new();
    write_to(bundle, &mut packed).unwrap();
    read_from(packed.as_slice()).unwrap()
}

fn manager() -> Bundle {
    folder_bundle(&fixtures().join("healthy/one-manager/node1"))
}

fn edit(bundle: &mut Bundle, artifact: &str, edit: impl FnOnce(&mut Value)) {
    let mut value = serde_json::from_slice(&bundle.artifacts[artifact]).unwrap();
    edit(&mut value);
    bundle
        .artifacts
        .insert(artifact.into(), value.to_string().into_bytes());
}

fn put(bundle: &mut Bundle, need: FactGroup, artifact: &str, origin: &str, text: &str) {
    let (artifact, origin, status) = (artifact.into(), origin.into(), ArtifactStatus::Collected);
    bundle.put(
        Entry {
            need,
            artifact,
            origin,
            status,
            written: None,
            took_us: 0,
        },
        Some(text.into()),
    );
}

fn put_stack(bundle: &mut Bundle, compose: &str, variables: Value) {
    let around =
        json!({"name": "acmestack", "directory": "/s", "variables": variables, "paths": {}});
    put(
        bundle,
        FactGroup::Stack,
        "stack/compose.yml",
        "/s/stack.yml",
        compose,
    );
    put(
        bundle,
        FactGroup::Stack,
        "stack/surroundings.json",
        "the shell",
        &around.to_string(),
    );
}

/// The lines of a bundle that have one of these words, in any case.
fn lines_with(bundle: &Bundle, words: &[&str]) -> Vec<String> {
    let lines = bundle.artifacts.iter().flat_map(|(name, content)| {
        let text = String::from_utf8_lossy(content).to_lowercase();
        text.split(['\n', ','])
            .map(|line| format!("{name}: {line}"))
            .collect::<Vec<_>>()
    });
    lines
        .filter(|line| words.iter().any(|word| line.contains(word)))
        .collect()
}

#[test]
fn every_fixture_keeps_its_results() {
    let scenarios = swept_scenarios()
        .into_iter()
        .map(|it| (it.folder.display().to_string(), it.bundle.clone()));
    let mut lost = Vec::new();
    for (at, bundle) in scenarios.chain(sweep::select(healthy())) {
        let notes = withheld(&bundle)
            .manifest
            .entries
            .split_off(bundle.manifest.entries.len());
        lost.extend(
            notes
                .iter()
                .map(|note| format!("{at}: {} on {}", note.artifact, note.origin)),
        );
    }
    assert!(lost.is_empty(), "{}", lost.join("\n"));
}

#[test]
fn no_place_keeps_a_secret() {
    let mut bundle = manager();
    let spec = json!({
        "Image": "x", "Env": ["A=planted1", "thing: planted2"], "Labels": {"note": "planted3"},
        "Command": ["tool", "planted4"], "Args": ["planted5"], "Healthcheck": {"Test": ["CMD-SHELL", "tool planted6"]},
        "Mounts": [{"VolumeOptions": {"DriverConfig": {"Options": {"o": "addr=filer,thing=planted7"}}}}],
    });
    let template = json!({"ContainerSpec": spec, "LogDriver": {"Options": {"thing": "planted8"}}});
    edit(&mut bundle, "engine/services.json", |it| {
        it[0]["Spec"]["TaskTemplate"] = template.clone();
        it[0]["PreviousSpec"] = json!({"TaskTemplate": template});
    });
    edit(&mut bundle, "engine/tasks.json", |it| {
        it[0]["Spec"] = template.clone();
        it[0]["Status"]["Err"] = "exec: planted4: not found".into();
    });
    edit(&mut bundle, "engine/nodes.json", |it| {
        it[0]["Spec"]["Labels"] = json!({"note": "planted9"})
    });
    edit(&mut bundle, "engine/networks.json", |it| {
        it[0]["Options"] = json!({"thing": "planted10"})
    });
    let daemon =
        "{\"labels\": [\"a=planted11\"], // planted12\n\"log-opts\": {\"thing\": \"planted13\"}}";
    put(
        &mut bundle,
        FactGroup::DaemonJson,
        "files/daemon.json",
        "/etc/docker/daemon.json",
        daemon,
    );
    let compose = "x-env: &env {A: planted14}\nservices:\n  a: # planted15\n    image: x\n    env_file: a.env\n    \
                   environment: {<<: *env, B: '${B}', test: planted24, C: '${C:-planted16}'}\n    command: tool planted17\n    \
                   labels:\n      name: |\n        first\n        planted18\n";
    put_stack(&mut bundle, compose, json!({"B": "planted19"}));
    put(
        &mut bundle,
        FactGroup::Stack,
        "stack/files/0",
        "/s/a.env",
        "A=planted20\n# planted21\n",
    );
    put(
        &mut bundle,
        FactGroup::Stack,
        "stack/files/1",
        "/s/a.conf",
        "thing planted22;\nplanted23\n",
    );
    let stored = written(&bundle);
    assert_eq!(lines_with(&stored, &["planted"]), [""; 0]);
    assert_eq!(written(&stored), stored);
}

#[test]
fn a_result_that_depends_on_a_withheld_value_is_unknown() {
    let mut bundle = manager();
    // The word tells the check that the servers replicate.
    let compose = "services:\n  db:\n    image: postgres:16\n    environment: {A: xreplx9}\n    volumes: [data:/data]\n    deploy: {replicas: 3}\n";
    put_stack(&mut bundle, compose, json!({}));
    let status = |bundle: &Bundle| {
        diagnose(bundle)
            .verdicts
            .iter()
            .find(|verdict| verdict.check == "stack/database-replicas")
            .unwrap()
            .status
    };
    assert_eq!(status(&bundle), Status::Healthy);
    assert_eq!(status(&written(&bundle)), Status::Unknown);
    assert_eq!(status(&written(&written(&bundle))), Status::Unknown);
}

#[test]
fn a_task_of_an_older_version_stays_one_if_only_a_withheld_value_differs() {
    let mut bundle = manager();
    let template = |value: &str| json!({"ContainerSpec": {"Env": [format!("A={value}")]}});
    edit(&mut bundle, "engine/tasks.json", |it| {
        *it = json!(
            [("a", "planted1"), ("b", "planted1"), ("c", "planted2")]
                .map(|(id, value)| json!({"ID": id, "Spec": template(value)}))
        );
    });
    let snapshot = swarm_facts::Snapshot::from_bundle(&written(&bundle));
    let digests: Vec<_> = snapshot
        .tasks
        .get()
        .unwrap()
        .iter()
        .map(|task| task.template)
        .collect();
    assert!(
        digests[0] == digests[1] && digests[1] != digests[2],
        "{digests:?}"
    );
}

#[test]
fn pseudonyms_cover_values_files_logs_and_the_stack() {
    let mut bundle = manager();
    edit(&mut bundle, "engine/services.json", |it| {
        it[0]["Spec"]["Name"] = "acmeshop".into();
        it[0]["Spec"]["TaskTemplate"]["ContainerSpec"] = json!({
            "Env": ["DB_HOST=db1.acmebank.example", "ADMIN=acmejane@acmemail.example", "ACMESHOP_URL=http://acmebox:80"],
            "Labels": {"traefik.http.routers.a.rule": "Host(`www.acmeweb.de`)"},
            "Hosts": ["198.51.100.78 acmeframe7"], "DNSConfig": {"Search": ["acmesearch"]},
            "Mounts": [{"VolumeOptions": {"DriverConfig": {"Options": {"o": "addr=filer.acmenas.example"}}}}],
        });
    });
    edit(&mut bundle, "engine/info.json", |it| {
        it["HttpProxy"] = "http://squid.acmeproxy.example:3128".into()
    });
    put(
        &mut bundle,
        FactGroup::Hosts,
        "files/hosts",
        "/etc/hosts",
        "198.51.100.9 acmebackup\n",
    );
    let daemon = r#"{"insecure-registries":["harbor.acmereg.example:5000"]}"#;
    put(
        &mut bundle,
        FactGroup::DaemonJson,
        "files/daemon.json",
        "/etc/docker/daemon.json",
        daemon,
    );
    let line = "Get https://old.acmelog.example/v2/: lookup ip-198-51-100-80.ec2.internal\n";
    put(
        &mut bundle,
        FactGroup::EngineLog,
        "log/other",
        "/var/log/other",
        line,
    );
    let compose = "services:\n  acmesvc:\n    image: acmeimages.example/x:1\n    networks: [acmenet]\nnetworks:\n  acmenet: {}\n";
    put_stack(&mut bundle, compose, json!({}));
    let stored = written(&Pseudonyms::of(&bundle).bundle(bundle));
    assert_eq!(lines_with(&stored, &["acme", "198-51-100-80"]), [""; 0]);
}

#[test]
fn withholding_costs_no_live_remedy_its_commands() {
    let steps = |diagnosis: &Diagnosis| -> Vec<swarm_model::Step> {
        diagnosis
            .all_findings()
            .flat_map(|finding| &finding.remedy)
            .flat_map(|remedy| remedy.steps.clone())
            .collect()
    };
    let (mut lost, mut rewritten) = (Vec::new(), 0);
    // Few scenarios have a remedy with a withheld value, so a full sweep takes all, and a sample may have none.
    for scenario in sweep::select(scenarios()) {
        let at = scenario.folder.display().to_string();
        if at.contains("/near-miss")
            || !["/apps/", "/dns/", "/service/"]
                .iter()
                .any(|category| at.contains(category))
        {
            continue;
        }
        let member = ExaminedHost::collected(scenario.bundle.clone());
        if member.snapshot.hosts[0].withheld.is_empty() {
            continue;
        }
        let (_, live) = diagnose_hosts(vec![member], &Policy::default()).unwrap();
        for (whole, masked) in steps(scenario.diagnosis()).iter().zip(steps(&live)) {
            rewritten += usize::from(whole.commands() != masked.commands());
            if (whole.kind(), whole.commands().len()) != (masked.kind(), masked.commands().len()) {
                lost.push(format!(
                    "{at}: {:?} became {:?}",
                    whole.commands(),
                    masked.text
                ));
            }
        }
    }
    assert!(lost.is_empty(), "{}", lost.join("\n"));
    assert!(
        sweep::is_enough(rewritten, 0),
        "no remedy has a withheld value"
    );
}

#[test]
fn only_the_matched_words_of_usable_lines_are_stored() {
    let mut bundle = manager();
    let lines = [
        "unused at the start",
        "tulip: connect db:5432: connection refused",
        "unused too",
        "a",
        "b",
        "c",
        "d",
        "crocus",
    ];
    let exited = swarm_facts::app::Exited {
        lines: lines.map(str::to_owned).into(),
        ..Default::default()
    };
    let apps = swarm_facts::app::Apps {
        exited: vec![exited],
        ..Default::default()
    };
    let client = swarm_facts::connection::Client {
        repeated: vec!["ERROR daisy".into()],
        errors: vec!["ERROR unused once".into()],
        requests: vec![swarm_facts::connection::access::Requests {
            route: "/api/tulip".into(),
            ..Default::default()
        }],
        ..Default::default()
    };
    put(
        &mut bundle,
        FactGroup::Apps,
        "apps.json",
        "containers",
        &json!(apps).to_string(),
    );
    put(
        &mut bundle,
        FactGroup::Connections,
        "connections.json",
        "containers",
        &json!([client]).to_string(),
    );
    let (stored, flowers) = (written(&bundle), ["tulip", "crocus", "daisy"]);
    assert_eq!(lines_with(&stored, &["unused "]), [""; 0]);
    let anonymous = written(&Pseudonyms::of(&bundle).bundle(bundle));
    for stored in [stored, anonymous] {
        assert_eq!(lines_with(&stored, &flowers), [""; 0]);
        assert_eq!(lines_with(&stored, &[":5432: connection refused"]).len(), 1);
    }
}
