//! `preflight --drain`, `--reboot` and `--upgrade` on recorded swarms.

use std::path::Path;
use swarm_doctor::cli::Change;
use swarm_doctor::examine::read_hosts;
use swarm_doctor::exit::{ExitCode, FailOn};
use swarm_doctor::judge::Diagnosis;
use swarm_doctor::policy::Policy;
use swarm_doctor::what_if::predict;
use swarm_facts::inventory::{DataMount, Inventory, MountKind, TaskContainer};
use swarm_facts::service::{Mount, RestartCondition, Service, Task};
use swarm_facts::{Availability, Fact, NodeId, Snapshot, TaskState, Timestamp};

fn predicted(base: &str, change: &Change, edit: impl FnOnce(&mut Snapshot)) -> Diagnosis {
    let path = Path::new(env!("CARGO_MANIFEST_DIR"))
        .join("fixtures/healthy")
        .join(base);
    let mut members = read_hosts(&[path]).unwrap();
    edit(&mut members[0].snapshot);
    predict(change, members, &Policy::default()).unwrap()
}

/// Lets the examined host see a container with these mounts for each task.
fn show_containers(snapshot: &mut Snapshot, mounts: &[DataMount]) {
    let tasks = seen(&mut snapshot.tasks).iter().filter_map(|task| {
        Some(TaskContainer {
            id: task.container.clone()?,
            service: "db".into(),
            mounts: mounts.to_vec(),
            own_files: Some(Vec::new()),
            ..TaskContainer::default()
        })
    });
    let inventory = Inventory {
        tasks: tasks.collect(),
        ..Inventory::default()
    };
    let host = &mut snapshot.hosts[0];
    host.inventory = host.info.clone().map(|_| inventory);
}

fn lines(diagnosis: &Diagnosis) -> String {
    diagnosis
        .all_findings()
        .map(|it| format!("{} {}\n", it.severity.as_str(), it.summary))
        .collect()
}

/// The prediction for draining node1, where `shop_db` runs, after a change of that service.
fn drained(edit: impl FnOnce(&mut Service)) -> Diagnosis {
    predicted(
        "stack-on-29/node1",
        &Change {
            drain: Some("node1".into()),
            ..Change::default()
        },
        |snapshot| {
            let Fact::Seen(services) = &mut snapshot.services else {
                panic!("no services")
            };
            for service in &mut services.value {
                service.placement.constraints.clear();
                service.mounts.clear();
            }
            edit(
                services
                    .value
                    .iter_mut()
                    .find(|service| service.name == "shop_db")
                    .unwrap(),
            );
            show_containers(snapshot, &[]);
        },
    )
}

#[test]
fn a_drain_without_an_error_ends_with_its_steps() {
    let diagnosis = drained(|_| ());
    assert!(
        lines(&diagnosis).contains("warning shop_db would be down until its task has started"),
        "{}",
        lines(&diagnosis)
    );
    assert_eq!(diagnosis.exit_code(FailOn::Error, false), ExitCode::Healthy);
    assert!(diagnosis.next[0].commands()[0].contains("--availability drain"));
}

#[test]
fn a_pinned_service_and_a_local_volume_stop_a_drain() {
    let pinned = drained(|db| db.placement.constraints.push("node.hostname==node1".into()));
    assert!(lines(&pinned).contains(
        "error without node1, shop_db would run 0 of 1 tasks because no other node satisfies"
    ));
    assert!(pinned.next.is_empty());
    let volume = Mount {
        kind: "volume".into(),
        source: "data".into(),
        ..Mount::default()
    };
    assert!(
        lines(&drained(|db| db.mounts.push(volume.clone())))
            .contains("its local volume data would stay on node1")
    );
    let shared = Mount {
        options: [("device".into(), ":/export".into())].into(),
        ..volume
    };
    assert!(!lines(&drained(|db| db.mounts.push(shared))).contains("volume"));
}

#[test]
fn a_manager_may_reboot_only_while_the_others_have_a_quorum() {
    let reboot = Change {
        reboot: Some("node1".into()),
        ..Change::default()
    };
    assert!(
        !lines(&predicted("three-managers/node1", &reboot, |_| ()))
            .contains("managers would be left")
    );
    let diagnosis = predicted("three-managers/node1", &reboot, |snapshot| {
        let Fact::Seen(nodes) = &mut snapshot.nodes else {
            panic!("no nodes")
        };
        let other = nodes
            .value
            .iter_mut()
            .find(|node| node.name.as_str() == "node3")
            .unwrap();
        other.manager.as_mut().unwrap().reachable = false;
    });
    assert!(
        lines(&diagnosis).contains("error without node1, 1 of 3 managers would be left"),
        "{}",
        lines(&diagnosis)
    );
}

/// The prediction for a swarm with an old Traefik, on an engine with this version, oldest API and variable.
fn upgraded(from: &str, min_api: &str, variable: Option<&str>, to: &str) -> String {
    let upgrade = Change {
        upgrade: Some(to.into()),
        ..Change::default()
    };
    lines(&predicted(
        "client-and-server/node1",
        &upgrade,
        |snapshot| {
            let version = seen(&mut snapshot.hosts[0].version);
            (version.engine, version.min_api) = (from.into(), min_api.into());
            seen(&mut snapshot.hosts[0].engine)
                .process
                .as_mut()
                .unwrap()
                .min_api_variable = variable.map(str::to_owned);
            let traefik = &mut seen(&mut snapshot.services)[0];
            traefik.image = "traefik:v2.10.4".into();
            traefik.mounts.push(Mount {
                source: "/var/run/docker.sock".into(),
                ..Mount::default()
            });
        },
    ))
}

#[test]
fn an_upgrade_finds_the_client_that_the_new_engine_rejects() {
    assert!(upgraded("28.0.0", "1.24", None, "29.1").contains("1.44"));
    assert!(!upgraded("28.0.0", "1.24", None, "28.5.2").contains("API"));
}

#[test]
fn an_upgrade_keeps_the_oldest_api_that_a_variable_sets() {
    assert!(!upgraded("29.7.2", "1.24", None, "29.7.2").contains("API"));
    assert!(!upgraded("28.0.0", "1.24", Some("1.24"), "29.1").contains("API"));
}

fn upgrade_to(version: &str) -> Change {
    Change {
        upgrade: Some(version.into()),
        ..Change::default()
    }
}

#[test]
fn an_upgrade_beyond_the_tables_is_incomplete() {
    let doubts = |version: &str| {
        let diagnosis = predicted("nftables/node1", &upgrade_to(version), |_| ());
        let open = diagnosis
            .open()
            .filter(|verdict| verdict.check == "change/upgrade-breaks");
        let gaps = open.flat_map(|verdict| &verdict.unknown);
        gaps.map(|(_, gap)| gap.why.to_string()).collect::<String>()
    };
    let newest = swarm_model::engine::regressions::newest_known_release().to_string();
    assert_eq!(doubts(&newest), "");
    assert!(doubts("99").contains(&format!("only up to {newest}")));
}

#[test]
fn an_upgrade_finds_the_local_registry_that_is_no_longer_insecure() {
    let scenario = swarm_support::Scenario::named("engine/loopback-registry-unlisted/fires");
    let after = |version: &str| {
        lines(&predicted(
            "nftables/node1",
            &upgrade_to(version),
            |snapshot| {
                *snapshot = scenario.snapshot().clone();
                seen(&mut snapshot.hosts[0].version).engine = "29.9.0".into();
            },
        ))
    };
    assert!(after("29.10.2").contains("cannot pull from 127.0.0.1:5000"));
    assert!(!after("29.9.3").contains("127.0.0.1:5000"));
}

#[test]
fn a_downgrade_finds_that_nftables_is_not_allowed_there() {
    let diagnosis = predicted("nftables/node1", &upgrade_to("29.9.3"), |_| ());
    assert!(lines(&diagnosis).contains("the firewall backend is set to nftables"));
}

#[test]
fn a_worker_cannot_tell() {
    let drain = Change {
        drain: Some("node2".into()),
        ..Change::default()
    };
    let diagnosis = predicted("one-manager/node2", &drain, |_| ());
    assert_eq!(diagnosis.exit_code(FailOn::Error, false), ExitCode::Unknown);
    assert!(diagnosis.next.is_empty());
}

fn seen<T>(fact: &mut Fact<T>) -> &mut T {
    let Fact::Seen(seen) = fact else {
        panic!("the fixture lacks a fact")
    };
    &mut seen.value
}

/// The services and tasks of a swarm of two nodes. It begins with one task of `db`, on node1.
struct Swarm {
    services: Vec<Service>,
    tasks: Vec<Task>,
    node2: NodeId,
    /// What node1 sees of the mounts of each task. `None` if its containers were not listed.
    seen_mounts: Option<Vec<DataMount>>,
}

impl Swarm {
    /// Gives the slot of `db` an older task that failed.
    fn add_failure(&mut self, created: i64) -> &mut Task {
        let (state, desired) = (TaskState::Failed, TaskState::Shutdown);
        self.tasks.push(Task {
            id: format!("failed{created}").as_str().into(),
            state,
            desired,
            created: at(created),
            ..self.tasks[0].clone()
        });
        self.tasks.last_mut().unwrap()
    }

    /// Adds a service like `db`, with a task on node2.
    fn add_neighbour(&mut self) {
        self.services.push(Service {
            id: "other".into(),
            name: "other".into(),
            ..self.services[0].clone()
        });
        self.tasks.push(Task {
            id: "other1".into(),
            service: "other".into(),
            reserved: self.services[0].reserved,
            node: Some(self.node2.clone()),
            ..self.tasks[0].clone()
        });
    }
}

fn at(second: i64) -> Option<Timestamp> {
    Timestamp::from_second(second).ok()
}

fn without_node1(edit: impl FnOnce(&mut Swarm)) -> Diagnosis {
    predicted(
        "stack-on-29/node1",
        &Change {
            drain: Some("node1".into()),
            ..Change::default()
        },
        |snapshot| {
            let nodes = seen(&mut snapshot.nodes);
            nodes.sort_by(|one, other| one.name.cmp(&other.name));
            nodes.truncate(2);
            nodes[1].resources.memory_bytes = 1000;
            let service = Service {
                id: "db".into(),
                name: "db".into(),
                image: "db:1".into(),
                replicas: Some(1),
                updated: at(0),
                ..Service::default()
            };
            let task = Task {
                id: "db1".into(),
                service: "db".into(),
                image: "db:1".into(),
                slot: 1,
                node: Some(nodes[0].id.clone()),
                state: TaskState::Running,
                desired: TaskState::Running,
                container: Some("c1".into()),
                created: at(1000),
                since: at(1005),
                ..Task::default()
            };
            let mut swarm = Swarm {
                services: vec![service],
                tasks: vec![task],
                node2: nodes[1].id.clone(),
                seen_mounts: None,
            };
            edit(&mut swarm);
            (*seen(&mut snapshot.services), *seen(&mut snapshot.tasks)) =
                (swarm.services, swarm.tasks);
            if let Some(mounts) = swarm.seen_mounts {
                show_containers(snapshot, &mounts);
            }
        },
    )
}

/// The impact and the commands of each remedy.
fn advice(diagnosis: &Diagnosis) -> String {
    let mut all = Vec::new();
    for remedy in diagnosis
        .all_findings()
        .filter_map(|finding| finding.remedy.as_ref())
    {
        all.push(remedy.impact.to_string());
        all.extend(remedy.steps.iter().flat_map(swarm_model::Step::commands));
    }
    all.join("\n")
}

#[test]
fn a_drain_needs_a_restart_attempt() {
    // The slot was restarted at 500 and at 1000.
    for (attempts, window, changed, is_lost) in [
        (2, None, 0, true),
        (3, None, 0, false),
        (2, Some(600), 0, true),
        (2, Some(60), 0, false),
        (2, None, 700, false),
        (2, None, 2000, true),
    ] {
        let found = lines(&without_node1(|swarm| {
            let db = &mut swarm.services[0];
            (db.restart_attempts, db.restart_window, db.updated) = (attempts, window, at(changed));
            swarm.add_failure(1);
            swarm.add_failure(500);
        }));
        let lost = "error without node1, db would run 0 of 1 tasks because its restart attempts are used up";
        assert_eq!(
            found.contains(lost),
            is_lost,
            "{attempts} {window:?} {changed}: {found}"
        );
    }
}

#[test]
fn a_task_that_is_never_restarted_does_not_return_with_its_node() {
    let advice = advice(&without_node1(|swarm| {
        swarm.services[0].restart = RestartCondition::None
    }));
    assert!(
        advice.contains("does not return when node1 is active again"),
        "{advice}"
    );
}

fn volume(options: &[(&str, &str)]) -> Mount {
    let options = options
        .iter()
        .map(|(name, value)| (name.to_string(), value.to_string()))
        .collect();
    Mount {
        kind: "volume".into(),
        source: "data".into(),
        options,
        ..Mount::default()
    }
}

#[test]
fn a_folder_or_a_disk_behind_a_volume_stays_on_its_node() {
    for (kind, flags, device, is_local) in [
        ("none", "bind", "/srv/data", true),
        ("nfs", "rw,bind", "/srv/data", true),
        ("ext4", "", "/dev/sdb1", true),
        ("nfs", "addr=192.0.2.9", ":/export", false),
        ("cifs", "", "//files/share", false),
        ("tmpfs", "size=1m", "tmpfs", false),
    ] {
        let mount = volume(&[("type", kind), ("o", flags), ("device", device)]);
        let diagnosis = without_node1(|swarm| swarm.services[0].mounts.push(mount));
        assert_eq!(lines(&diagnosis).contains(device), is_local, "{device}");
        assert_eq!(
            advice(&diagnosis).contains("start-first"),
            !is_local,
            "{device}"
        );
    }
}

fn seen_mount(kind: MountKind, is_shared: bool) -> DataMount {
    DataMount {
        kind,
        source: "/srv/data".into(),
        target: "/data".into(),
        is_shared,
    }
}

fn assert_verdict(diagnosis: &Diagnosis, expected: ExitCode) {
    let found = lines(diagnosis);
    let exit_code = diagnosis.exit_code(FailOn::Error, false);
    assert_eq!(exit_code, expected, "{found}");
    let has_steps = !diagnosis.next.is_empty();
    assert_eq!(has_steps, expected == ExitCode::Healthy, "{found}");
}

#[test]
fn a_drain_passes_only_after_the_containers_were_seen() {
    let anonymous = seen_mount(MountKind::Anonymous, false);
    for (mounts, expected) in [
        (None, ExitCode::Unknown),
        (Some(vec![]), ExitCode::Healthy),
        (Some(vec![anonymous]), ExitCode::Errors),
    ] {
        assert_verdict(&without_node1(|swarm| swarm.seen_mounts = mounts), expected);
    }

    let is_idle = |swarm: &mut Swarm| swarm.tasks[0].node = Some(swarm.node2.clone());
    assert_verdict(&without_node1(is_idle), ExitCode::Healthy);
}

#[test]
fn a_written_folder_stops_a_drain_unless_it_is_on_shared_storage() {
    for (read_only, is_shared, expected) in [
        (false, false, ExitCode::Errors),
        (false, true, ExitCode::Healthy),
        (true, false, ExitCode::Healthy),
    ] {
        let diagnosis = without_node1(|swarm| {
            swarm.services[0].mounts.push(Mount {
                kind: "bind".into(),
                source: "/srv/data".into(),
                target: "/data".into(),
                read_only,
                ..Mount::default()
            });
            swarm.seen_mounts = Some(vec![seen_mount(MountKind::Bind, is_shared)]);
        });
        assert_verdict(&diagnosis, expected);
    }
}

#[test]
fn a_service_with_replicas_elsewhere_is_not_pinned() {
    let alone = without_node1(|swarm| swarm.services[0].mounts.push(volume(&[])));
    assert!(advice(&alone).contains("--constraint-add node.hostname==node1"));
    let spread = without_node1(|swarm| {
        swarm.services[0].mounts.push(volume(&[]));
        swarm.services[0].replicas = Some(2);
        swarm.tasks.push(Task {
            id: "second".into(),
            slot: 2,
            node: Some(swarm.node2.clone()),
            ..swarm.tasks[0].clone()
        });
    });
    assert!(
        lines(&spread).contains("its local volume data")
            && !advice(&spread).contains("--constraint-add")
    );
}

#[test]
fn an_image_has_to_be_in_a_registry_or_on_the_next_node() {
    const RESOLVED: &str = "db:1@sha256:0123";
    let warns =
        |edit: fn(&mut Swarm)| lines(&without_node1(edit)).contains("unable to get its image db:1");
    assert!(warns(|_| ()));
    assert!(!warns(Swarm::add_neighbour));
    assert!(!warns(|swarm| swarm.services[0].image = RESOLVED.into()));
    assert!(warns(|swarm| {
        swarm.services[0].image = RESOLVED.into();
        let node2 = Some(swarm.node2.clone());
        let rejected = swarm.add_failure(1);
        (rejected.node, rejected.container, rejected.image) = (node2, None, RESOLVED.into());
        rejected.error = format!("No such image: {RESOLVED}");
    }));
}

#[test]
fn a_job_takes_room_until_it_is_complete() {
    for (state, is_full) in [(TaskState::Running, true), (TaskState::Complete, false)] {
        let found = lines(&without_node1(|swarm| {
            swarm.services[0].reserved.memory_bytes = 600;
            swarm.add_neighbour();
            swarm.services[1].job = true;
            (swarm.tasks[1].state, swarm.tasks[1].desired) = (state, TaskState::Complete);
        }));
        assert_eq!(found.contains("no other node has room"), is_full, "{found}");
    }
}

#[test]
fn a_task_keeps_its_reservation_until_an_update_replaces_it() {
    for (of_task, of_service, is_full) in [(600, 100, true), (100, 600, false)] {
        let found = lines(&without_node1(|swarm| {
            swarm.services[0].reserved.memory_bytes = 600;
            swarm.add_neighbour();
            swarm.tasks[1].reserved.memory_bytes = of_task;
            swarm.services[1].reserved.memory_bytes = of_service;
        }));
        assert_eq!(found.contains("no other node has room"), is_full, "{found}");
    }
}

#[test]
fn a_reboot_ends_with_the_availability_of_before() {
    let reboot = Change {
        reboot: Some("node1".into()),
        ..Change::default()
    };
    for (availability, last) in [
        (Availability::Active, "--availability active"),
        (Availability::Pause, "--availability pause"),
        (Availability::Drain, "reboot"),
    ] {
        let diagnosis = predicted("three-managers/node1", &reboot, |snapshot| {
            let node1 = seen(&mut snapshot.nodes)
                .iter_mut()
                .find(|node| node.name.as_str() == "node1");
            node1.unwrap().availability = availability;
            show_containers(snapshot, &[]);
        });
        assert!(
            diagnosis.next.last().unwrap().commands()[0].contains(last),
            "{:?}",
            diagnosis.next
        );
    }
}

#[test]
fn a_folder_below_var_log_is_data_unless_it_is_mounted_for_logs() {
    for (target, expected) in [
        ("/var/log/nginx", ExitCode::Healthy),
        ("/app/logs", ExitCode::Healthy),
        ("/srv/blog", ExitCode::Errors),
    ] {
        let diagnosis = without_node1(|swarm| {
            swarm.services[0].mounts.push(Mount {
                kind: "bind".into(),
                source: "/var/log/shop".into(),
                target: target.into(),
                ..Mount::default()
            });
            swarm.seen_mounts = Some(Vec::new());
        });
        assert_verdict(&diagnosis, expected);
    }
}

#[test]
fn a_store_in_memory_stops_a_drain_even_while_it_starts() {
    for state in [TaskState::Running, TaskState::Starting] {
        let diagnosis = without_node1(|swarm| {
            swarm.services[0].image = "redis:7".into();
            swarm.tasks[0].state = state;
            swarm.seen_mounts = Some(Vec::new());
        });
        assert_verdict(&diagnosis, ExitCode::Errors);
    }
}
