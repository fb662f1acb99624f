//! What it takes to judge many nodes as one swarm: `cargo speed scale` makes a
//! bundle of 1,000 nodes (`SWARM_DOCTOR_NODES`) with 20 that no overlay reaches, judges it, prints seconds and memory, and fails
//! unless those 20 are found as the causes. `SWARM_DOCTOR_SCALE=FILE` keeps the bundle.
//! It also times rules over the 5,000 tasks of 1,000 nodes; one should take less than 50 ms.

use serde_json::{Value, json};
use std::collections::BTreeSet;
use std::net::IpAddr;
use std::path::PathBuf;
use std::time::Instant;
use swarm_diagnosis::Examination;
use swarm_diagnosis::why::Deployment;
use swarm_doctor::bundle::Writer;
use swarm_doctor::examine::offline;
use swarm_doctor::policy::Policy;
use swarm_doctor::rules::Catalogue;
use swarm_facts::bundle::Bundle;
use swarm_facts::{Snapshot, Vantage, are_paired};
use swarm_model::{CheckContext, Findings};
use swarm_support::{fixtures, folder_bundle};

/// The number of nodes that no overlay reaches.
const CUT_OFF: usize = 20;

/// Whether no overlay reaches the node.
fn is_cut_off(node: usize, nodes: usize) -> bool {
    node > 1 && node % (nodes / CUT_OFF) == 7
}

fn name(node: usize) -> String {
    format!("node{node}")
}

fn ip(node: usize) -> IpAddr {
    [192, 168, (node / 200) as u8, (node % 200 + 1) as u8].into()
}

fn addr(node: usize) -> String {
    ip(node).to_string()
}

fn id(node: usize) -> String {
    format!("i{node:024}")
}

/// A node of the swarm, made of one that was recorded: a manager where it is the first.
fn node(number: usize, nodes: usize, base: &Bundle) -> Bundle {
    let mut bundle = base.clone();
    let old: [(String, String, &str); 2] = [
        ("node1".into(), "192.0.2.1".into(), "manager"),
        ("node2".into(), "192.0.2.2".into(), "worker"),
    ];
    let (old_name, old_addr, _) = &old[usize::from(number > 1)];
    let text = |content: &[u8]| {
        let text = String::from_utf8_lossy(content);
        let own = text
            .replace(old_name.as_str(), &name(number))
            .replace(&format!("{old_addr}\""), &format!("{}\"", addr(number)));
        own.replace(&format!("{old_addr}:"), &format!("{}:", addr(number)))
    };
    for content in bundle.artifacts.values_mut() {
        *content = text(content).into_bytes();
    }
    bundle.manifest.host = name(number).as_str().into();
    let edit = |bundle: &mut Bundle, artifact: &str, change: &dyn Fn(&mut Value)| {
        let content = bundle.artifacts.get_mut(artifact).unwrap();
        let mut value = serde_json::from_slice(content).unwrap();
        change(&mut value);
        *content = serde_json::to_vec(&value).unwrap();
    };
    edit(&mut bundle, "engine/info.json", &|info| {
        info["Swarm"]["NodeID"] = id(number).into();
        info["Swarm"]["NodeAddr"] = addr(number).into();
        info["Swarm"]["RemoteManagers"] =
            json!([{ "NodeID": id(1), "Addr": format!("{}:2377", addr(1)) }]);
    });
    if number == 1 {
        edit(&mut bundle, "engine/nodes.json", &|listed| {
            let all = listed.as_array().unwrap();
            let of = |manager| {
                all.iter()
                    .find(|node| node["ManagerStatus"].is_object() == manager)
                    .unwrap()
            };
            let many = (1..=nodes).map(|number| {
                let mut node = of(number == 1).clone();
                node["ID"] = id(number).into();
                node["Description"]["Hostname"] = name(number).into();
                node["Status"]["Addr"] = addr(number).into();
                if number == 1 {
                    node["ManagerStatus"]["Addr"] = format!("{}:2377", addr(1)).into();
                }
                node
            });
            *listed = many.collect();
        });
    }
    let is_probed = |other: &usize| {
        *other != number && (*other == 1 || are_paired(ip(number), ip(*other), nodes))
    };
    let probed: Vec<usize> = (1..=nodes).filter(is_probed).collect();
    let others = || probed.iter().copied();
    edit(&mut bundle, "probes.json", &|probes| {
        let attempts = |other: usize| {
            let peer = json!({
                "addr": addr(other),
                "name": (number == 1).then(|| name(other)),
                "node_id": (number == 1).then(|| id(other)),
                "manager_port": (other == 1).then_some(2377),
            });
            let echo = json!({ "kind": "echo" });
            let gossip = json!({ "kind": "connect", "protocol": "tcp", "port": 7946 });
            let open = move |attempt: Value| json!({ "peer": peer.clone(), "attempt": attempt, "outcome": { "kind": "open" }, "took_us": 900 });
            [open(echo), open(gossip)]
        };
        *probes = others().flat_map(attempts).collect();
    });
    edit(&mut bundle, "overlays.json", &|overlays| {
        for overlay in overlays
            .as_array_mut()
            .unwrap()
            .iter_mut()
            .filter(|it| it["data_plane"]["Ok"].is_object())
        {
            let peers = &mut overlay["data_plane"]["Ok"]["peers"];
            let one = peers[0].clone();
            let many = others().map(|other| {
                let mut peer = one.clone();
                peer["node"] = addr(other).into();
                peer["endpoint"] = format!("10.0.{}.{}", other / 200, other % 200 + 2).into();
                if is_cut_off(number, nodes) || is_cut_off(other, nodes) {
                    peer["small"] = json!({ "kind": "lost" });
                    peer["full"] = json!({ "kind": "lost" });
                }
                peer
            });
            *peers = many.collect();
        }
    });
    bundle
}

fn status(line: &str) -> String {
    let text = std::fs::read_to_string("/proc/self/status").unwrap();
    let value = text
        .lines()
        .find_map(|it| it.strip_prefix(line))
        .unwrap_or_default();
    value.trim().to_owned()
}

/// A manager that lists this many nodes, and five tasks for each.
fn with_many_tasks(nodes: usize) -> Bundle {
    let mut bundle = folder_bundle(&fixtures().join("healthy/one-manager/node1"));
    let listed = |bundle: &Bundle, artifact: &str| -> Vec<Value> {
        serde_json::from_slice(&bundle.artifacts[artifact]).unwrap()
    };
    let several =
        |bundle: &mut Bundle, artifact: &str, count: usize, change: &dyn Fn(usize, &mut Value)| {
            let recorded = listed(bundle, artifact);
            let many = (0..count).map(|at| {
                let mut one = recorded[at % recorded.len()].clone();
                change(at, &mut one);
                one
            });
            let many = serde_json::to_vec(&many.collect::<Vec<_>>()).unwrap();
            bundle.artifacts.insert(artifact.to_owned(), many);
        };
    several(&mut bundle, "engine/nodes.json", nodes, &|at, node| {
        node["ID"] = id(at).into()
    });
    several(&mut bundle, "engine/tasks.json", nodes * 5, &|at, task| {
        task["ID"] = format!("t{at:024}").into();
        task["NodeID"] = id(at % nodes).into();
    });
    bundle
}

#[test]
#[ignore = "a benchmark"]
fn a_rule_over_many_tasks() {
    let snapshot = Snapshot::from_bundle(&with_many_tasks(1000));
    let folder = tempfile::tempdir().unwrap();
    for (subject, when) in [
        (
            "task",
            "task.desired == 'running' && task.state != 'running'",
        ),
        ("node", "node.state != 'ready'"),
        (
            "swarm",
            "nodes.exists(n, n.state != 'ready') || tasks.exists(t, t.state == 'failed')",
        ),
    ] {
        let file = folder.path().join("rule.toml");
        let head = "id = 'site/rule'\ntitle = 't'\nseverity = 'error'\nmessage = 'm'";
        std::fs::write(
            &file,
            format!("{head}\nsubject = '{subject}'\nwhen = \"{when}\"\n"),
        )
        .unwrap();
        let rules = Catalogue::of_files(&[file]);
        let rule = rules.rules().next().unwrap();
        let took = (0..10).map(|_| {
            let began = Instant::now();
            let mut out = Findings::new(rule.meta());
            rule.judge(&CheckContext::new(&snapshot), &mut out);
            assert!(out.unknown.is_empty(), "{:?}", out.unknown);
            began.elapsed()
        });
        let load = std::fs::read_to_string("/proc/loadavg").unwrap();
        println!(
            "{when}: {:.1?} at best, load average {}",
            took.min().unwrap(),
            load.trim()
        );
    }
}

/// The manager of a healthy swarm with so many more services of nine tasks each.
fn with_services(count: usize) -> Bundle {
    let mut bundle = folder_bundle(&fixtures().join("healthy/one-manager/node1"));
    let list = |name: &str| serde_json::from_slice::<Vec<Value>>(&bundle.artifacts[name]).unwrap();
    let (services, tasks) = (list("engine/services.json"), list("engine/tasks.json"));
    let info: Value = serde_json::from_slice(&bundle.artifacts["engine/info.json"]).unwrap();
    let elsewhere =
        |task: &&Value| task["NodeID"] != info["Swarm"]["NodeID"] && task["Slot"].is_number();
    let mut task = tasks.iter().find(elsewhere).unwrap().clone();
    let mut service = services
        .iter()
        .find(|service| service["ID"] == task["ServiceID"])
        .unwrap()
        .clone();
    service["Spec"]["TaskTemplate"]["Networks"] = json!([]);
    service["Spec"]["Mode"]["Replicated"]["Replicas"] = 9.into();
    service["Spec"]["EndpointSpec"] = json!({});
    service["Endpoint"] = json!({});
    service["Spec"]["Labels"] = json!({"com.docker.stack.namespace": "many"});
    task["Spec"] = service["Spec"]["TaskTemplate"].clone();
    task["NetworksAttachments"] = json!([]);
    // Written one by one: as values they would take more memory than the run that is measured.
    let begin = |list: &[Value]| {
        serde_json::to_string(list)
            .unwrap()
            .trim_end_matches(']')
            .to_owned()
    };
    let (mut services, mut tasks) = (begin(&services), begin(&tasks));
    for number in 0..count {
        service["ID"] = format!("s{number:024}").into();
        service["Spec"]["Name"] = format!("service{number}").into();
        service["Spec"]["TaskTemplate"]["ContainerSpec"]["Env"] =
            json!([format!("DB_HOST=db{number}")]);
        services += &format!(",{service}");
        for slot in 1..=9 {
            task["ID"] = format!("t{number:022}{slot:02}").into();
            task["ServiceID"] = service["ID"].clone();
            task["Slot"] = slot.into();
            tasks += &format!(",{task}");
        }
    }
    bundle
        .artifacts
        .insert("engine/services.json".into(), (services + "]").into_bytes());
    bundle
        .artifacts
        .insert("engine/tasks.json".into(), (tasks + "]").into_bytes());
    bundle
}

#[test]
#[ignore = "a benchmark"]
fn many_services() {
    let [tenth, whole] = [500, 5000].map(|count| {
        let bundle = with_services(count);
        if let Some(kept) = std::env::var_os("SWARM_DOCTOR_SCALE") {
            swarm_doctor::bundle::write(&bundle, kept.as_ref()).unwrap();
        }
        let judge = |_| {
            let began = Instant::now();
            let diagnosis = swarm_doctor::examine::diagnose(&bundle);
            assert!(diagnosis.verdicts.iter().all(|verdict| !verdict.is_open()));
            began.elapsed()
        };
        let mut passes: Vec<_> = (0..5).map(judge).collect();
        passes.sort();
        let took = passes[2];
        println!(
            "{count} services, {} tasks: {took:.2?}, {} at most",
            count * 9,
            status("VmHWM:")
        );
        took
    });
    println!(
        "ten times the services take {:.1} times as long",
        whole.div_duration_f64(tenth)
    );
}

/// One round of `why STACK --wait --api-only`, without the engine's time to answer.
#[test]
#[ignore = "a benchmark"]
fn gate_of_many_services() {
    let [tenth, whole] = [50, 500].map(|count| {
        let mut bundle = with_services(count);
        bundle.set_vantage(Vantage::Api);
        let round = |_| {
            let began = Instant::now();
            let seen = Examination::of(vec![bundle.clone().into()]).unwrap();
            let verdict = Deployment::find("many", &seen).unwrap().verdict(&seen);
            assert_eq!(verdict.answer.hops.len(), count);
            began.elapsed()
        };
        let mut rounds: Vec<_> = (0..5).map(round).collect();
        rounds.sort();
        let took = rounds[2];
        println!("{count} services: {took:.2?}, {} at most", status("VmHWM:"));
        took
    });
    let ratio = whole.div_duration_f64(tenth);
    println!("ten times the services take {ratio:.1} times as long");
}

#[test]
#[ignore = "a benchmark"]
fn many_nodes() {
    let healthy = fixtures().join("healthy/one-manager");
    let [manager, worker] = ["node1", "node2"].map(|node| folder_bundle(&healthy.join(node)));
    let nodes = std::env::var("SWARM_DOCTOR_NODES").map_or(1000, |count| count.parse().unwrap());
    let kept = std::env::var_os("SWARM_DOCTOR_SCALE").map(PathBuf::from);
    let file = kept
        .clone()
        .unwrap_or_else(|| std::env::temp_dir().join("swarm-doctor-many-nodes.tar.zst"));
    let began = Instant::now();
    let mut writer = Writer::of_several(&file).unwrap();
    for number in 1..=nodes {
        writer
            .machine(&node(
                number,
                nodes,
                if number == 1 { &manager } else { &worker },
            ))
            .unwrap();
    }
    writer.end().unwrap();
    let written = began.elapsed();
    let size = std::fs::metadata(&file).unwrap().len();
    println!(
        "written in {written:.1?}, {} KiB; {} so far",
        size >> 10,
        status("VmHWM:")
    );
    let began = Instant::now();
    let (_, diagnosis) = offline(std::slice::from_ref(&file), &Policy::default()).unwrap();
    let load = std::fs::read_to_string("/proc/loadavg").unwrap();
    println!(
        "{nodes} nodes read and judged in {:.1?}, {} at most, load average {}",
        began.elapsed(),
        status("VmHWM:"),
        load.trim()
    );
    for cause in diagnosis.findings.iter().take(25) {
        let finding = &cause.finding;
        println!(
            "{} {}: {} (+{})",
            finding.check,
            finding.subject,
            finding.summary,
            cause.consequences.len()
        );
    }
    println!(
        "{} causes, notes {:?}",
        diagnosis.findings.len(),
        diagnosis.notes
    );
    let cut_off: BTreeSet<String> = (1..=nodes)
        .filter(|number| is_cut_off(*number, nodes))
        .map(name)
        .collect();
    let blocked = diagnosis
        .findings
        .iter()
        .filter(|cause| cause.finding.check == "network/vxlan-blocked");
    let found: BTreeSet<String> = blocked
        .map(|cause| cause.finding.subject.to_string())
        .collect();
    assert_eq!(
        found, cut_off,
        "each node that no overlay reaches is a cause, and no other node is"
    );
    if kept.is_none() {
        std::fs::remove_file(file).unwrap();
    }
}
