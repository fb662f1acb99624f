//! The forecast on recorded swarms. The live tests in `costs` make the changes themselves.

use crate::fixes::harm::seen;
use swarm_checks::BUILT_IN;
use swarm_facts::TaskState;
use swarm_facts::bundle::Bundle;
use swarm_facts::engine::DaemonJson;
use swarm_facts::inventory::{Inventory, NO_AUTO_FIX_LABEL, PlainContainer, TaskContainer};
use swarm_facts::service::Task;
use swarm_facts::service::{Mount, RestartCondition, Service};
use swarm_facts::{Availability, Fact, FactGroup, Snapshot};
use swarm_forecast::printed::{forecast_steps, reviewed, step_indexes_by_alternative};
use swarm_forecast::{Forecast, Impact, Loss, LossKind, Prevention, ServiceUpdate, Site};
use swarm_model::{Change, CheckContext, Command, Effect, Remedy, ServiceChange, Step, Target};
use swarm_support::{Scenario, as_json, fixtures, folder_bundle, hide, scenarios};

const DATABASE: &str = "shop_db";

/// Two nodes and one service, which runs on node1 without a mount or a constraint.
pub(super) fn swarm() -> Snapshot {
    let mut snapshot = Snapshot::from_bundle(&folder_bundle(
        &fixtures().join("healthy/stack-on-29/node1"),
    ));
    seen(&mut snapshot.services).retain(|service| service.name == DATABASE);
    database(&mut snapshot).placement.constraints.clear();
    database(&mut snapshot).mounts.clear();

    let host = &mut snapshot.hosts[0];
    host.inventory = host.info.clone().map(|_| Inventory::default());
    snapshot
}

fn with_volume() -> Snapshot {
    let mut snapshot = swarm();
    database(&mut snapshot).mounts.push(Mount {
        kind: "volume".into(),
        source: "rows".into(),
        ..Mount::default()
    });
    snapshot
}

fn database(snapshot: &mut Snapshot) -> &mut Service {
    &mut seen(&mut snapshot.services)[0]
}

fn update(change: ServiceChange) -> Impact {
    Impact::UpdateService(ServiceUpdate::with_changes(DATABASE, vec![change]))
}

fn losses(snapshot: &Snapshot, impacts: &[Impact]) -> Vec<Loss> {
    let ctx = CheckContext::new(snapshot);
    let site = Site::named(&"node1".into(), &ctx);
    let plan: Vec<_> = impacts
        .iter()
        .map(|impact| (site.clone(), impact.clone()))
        .collect();
    Forecast::new(&plan, &ctx, &BUILT_IN).losses
}

pub(super) fn kinds(snapshot: &Snapshot, impacts: &[Impact]) -> Vec<LossKind> {
    losses(snapshot, impacts)
        .iter()
        .map(|loss| loss.kind)
        .collect()
}

fn write_daemon_json(snapshot: &mut Snapshot, text: &str) {
    let host = &mut snapshot.hosts[0];
    *seen(&mut host.daemon_json) = Some(DaemonJson::with_text(
        host.daemon_json_path(),
        text.into(),
        host.taken,
    ));
}

#[test]
fn a_stateless_swarm_loses_nothing() {
    assert_eq!(
        kinds(
            &swarm(),
            &[Impact::RestartEngine, update(ServiceChange::Force)]
        ),
        []
    );
}

/// The swarm, whose examined node has a container with these files for each task.
pub(super) fn with_own_files(files: Option<&[&str]>) -> Snapshot {
    let mut snapshot = swarm();
    let service = database(&mut snapshot).id.clone();
    let tasks = seen(&mut snapshot.tasks).iter();
    let containers = tasks
        .filter(|task| task.service == service)
        .filter_map(|task| {
            Some(TaskContainer {
                id: task.container.clone()?,
                service: DATABASE.into(),
                own_files: files.map(|files| files.iter().map(ToString::to_string).collect()),
                ..TaskContainer::default()
            })
        });
    let containers = containers.collect();
    seen(&mut snapshot.hosts[0].inventory).tasks = containers;
    snapshot
}

#[test]
fn a_restart_of_dockerd_names_each_task_that_it_stops() {
    let found = losses(&with_own_files(Some(&[])), &[Impact::RestartEngine]);
    assert_eq!(found.len(), 1, "{found:?}");
    assert!(found[0].kind == LossKind::Stop && found[0].summary.contains(DATABASE));
}

#[test]
fn a_replaced_task_loses_its_files_and_its_memory() {
    let replace = [update(ServiceChange::Force)];
    assert_eq!(
        kinds(&with_own_files(Some(&[])), &replace),
        [LossKind::Stop]
    );

    let written = losses(&with_own_files(Some(&["/app/data.sqlite"])), &replace);
    assert!(written[1].kind == LossKind::OwnFiles && !written[1].is_unknown);
    assert!(written[1].commands[0].contains(":/app/data.sqlite"));

    let unlisted = losses(&with_own_files(None), &replace);
    assert!(unlisted[1].kind == LossKind::OwnFiles && unlisted[1].is_unknown);

    let mut store = with_own_files(Some(&[]));
    database(&mut store).image = "redis:7".into();
    assert_eq!(kinds(&store, &replace), [LossKind::Memory]);
}

#[test]
fn what_was_not_seen_is_unknown() {
    let blind = Snapshot::empty(swarm().taken);
    for impact in [
        Impact::RestartEngine,
        Impact::Leave,
        Impact::Move,
        Impact::Demote("a".into()),
        update(ServiceChange::Force),
    ] {
        assert!(
            losses(&blind, std::slice::from_ref(&impact))
                .iter()
                .any(|loss| loss.is_unknown),
            "{impact:?}"
        );
    }
}

#[test]
fn each_fact_that_could_not_be_read_leaves_its_question_open() {
    use FactGroup::{Containers, DaemonJson, EngineProcess, Firewall, Interfaces, Networks};
    let written = Impact::WriteDaemonJson("{}".into());

    for (impact, hidden, kind) in [
        (Impact::RestartEngine, Firewall, LossKind::Opening),
        (Impact::RestartEngine, DaemonJson, LossKind::PendingSetting),
        (Impact::EnableForwarding, Interfaces, LossKind::Opening),
        (Impact::ReloadEngine, DaemonJson, LossKind::PendingSetting),
        (
            Impact::ReloadEngine,
            EngineProcess,
            LossKind::PendingSetting,
        ),
        (written, DaemonJson, LossKind::PendingSetting),
        (update(ServiceChange::Force), Containers, LossKind::Decision),
        (update(ServiceChange::Force), Networks, LossKind::Decision),
    ] {
        let is_open = |bundle: &Bundle| {
            let mut snapshot = Snapshot::from_bundle(bundle);
            let host = &mut snapshot.hosts[0];
            host.inventory = host.info.clone().map(|_| Inventory::default());
            let found = losses(&snapshot, std::slice::from_ref(&impact));
            found
                .iter()
                .any(|loss| loss.is_unknown && loss.kind == kind)
        };
        let bundle = folder_bundle(&fixtures().join("healthy/stack-on-29/node1"));

        assert!(!is_open(&bundle), "{impact:?} with all facts");
        assert!(
            is_open(&hide(&bundle, hidden)),
            "{impact:?} without {hidden:?}"
        );
    }
}

#[test]
fn a_repair_of_daemon_json_names_the_settings_that_it_unblocks() {
    use LossKind::{Opening, PendingSetting};
    for (settings, expected) in [
        (r#""log-opts": {"max-size": "10m"}, "mtu": 1400"#, &[][..]),
        (r#""hosts": ["unix:///run/docker.sock"]"#, &[]),
        (r#""hosts": ["fd://", "0.0.0.0:2375"]"#, &[Opening]),
        (r#""metrics-addr": "0.0.0.0:9323""#, &[PendingSetting]),
        (r#""data-root": "/srv/copy""#, &[PendingSetting]),
        (r#""log-driver": "gelf""#, &[PendingSetting]),
    ] {
        let repair = [Impact::WriteDaemonJson(format!("{{{settings}}}"))];
        let mut snapshot = swarm();
        write_daemon_json(&mut snapshot, &format!("{{{settings},}}"));
        assert_eq!(kinds(&snapshot, &repair), expected, "{settings}");

        // A file that dockerd accepts takes effect at the next start anyway.
        write_daemon_json(&mut snapshot, &format!("{{{settings}}}"));
        assert_eq!(kinds(&snapshot, &repair), [], "{settings}");
    }
}

#[test]
fn work_that_may_be_meant_to_run_once_is_named_when_it_is_stopped_or_resumed() {
    let mut snapshot = with_own_files(Some(&[]));
    let service = database(&mut snapshot);
    service.restart = RestartCondition::OnFailure;
    service.health_test.clear();
    let node = snapshot.hosts[0].own_id().unwrap();
    let drain = Impact::SetAvailability {
        node,
        to: "drain".into(),
    };
    assert!(kinds(&snapshot, &[drain]).contains(&LossKind::Rerun));

    database(&mut snapshot).replicas = None;
    for task in seen(&mut snapshot.tasks) {
        task.desired = TaskState::Shutdown;
    }
    assert_eq!(kinds(&snapshot, &[Impact::ResumeTasks]), [LossKind::Rerun]);
}

#[test]
fn a_tag_that_could_not_be_looked_up_is_unknown() {
    let pull = Impact::PullUnknownImage {
        service: DATABASE.into(),
        why: "no answer within 3 s".into(),
    };
    let found = losses(&swarm(), &[update(ServiceChange::Force), pull]);

    assert_eq!(found.len(), 2, "{found:?}");
    assert!(found[1].is_unknown && found[1].kind == LossKind::Start);
}

#[test]
fn a_pin_prevents_the_loss_also_between_nodes_of_one_name() {
    let mut namesakes = with_volume();
    for node in seen(&mut namesakes.nodes) {
        node.name = "node1".into();
    }

    for (snapshot, key) in [(with_volume(), "node.hostname=="), (namesakes, "node.id==")] {
        let Some(Prevention::Pin(pin)) = losses(&snapshot, &[Impact::RestartEngine])
            .remove(0)
            .prevention
        else {
            unreachable!("no pin is offered")
        };
        assert!(pin.constraint.starts_with(key), "{pin:?}");
        assert_eq!(
            kinds(
                &snapshot,
                &[
                    update(ServiceChange::Constraint(pin.constraint)),
                    Impact::RestartEngine
                ]
            ),
            []
        );
    }
}

#[test]
fn a_restart_names_what_would_not_come_back() {
    type Edit = fn(&mut Snapshot);
    let cases: [(Edit, LossKind); 11] = [
        (
            |swarm| {
                database(swarm).replicas = None;
                seen(&mut swarm.nodes)
                    .iter_mut()
                    .for_each(|node| node.availability = Availability::Pause);
            },
            LossKind::Task,
        ),
        (
            |swarm| {
                database(swarm).unplaced_template = Some(1);
                database(swarm).update.get_or_insert_default().state = "paused".into();
            },
            LossKind::Start,
        ),
        (
            |swarm| {
                database(swarm).mounts.push(Mount {
                    kind: "volume".into(),
                    source: "site".into(),
                    read_only: true,
                    ..Mount::default()
                })
            },
            LossKind::LocalData,
        ),
        (
            |swarm| database(swarm).restart = RestartCondition::None,
            LossKind::Task,
        ),
        (
            |swarm| {
                seen(&mut swarm.nodes)
                    .iter_mut()
                    .for_each(|node| node.availability = Availability::Pause)
            },
            LossKind::Task,
        ),
        (
            |swarm| {
                seen(&mut swarm.hosts[0].inventory)
                    .plain
                    .push(PlainContainer {
                        is_auto_removed: true,
                        ..PlainContainer::default()
                    })
            },
            LossKind::Container,
        ),
        (
            |swarm| seen(&mut swarm.cluster).autolock = true,
            LossKind::Locked,
        ),
        (
            |swarm| write_daemon_json(swarm, r#"{"userns-remap": "default"}"#),
            LossKind::PendingSetting,
        ),
        (
            |swarm| write_daemon_json(swarm, r#"{"bip": "10.9.0.1/24"}"#),
            LossKind::PendingSetting,
        ),
        (
            |swarm| write_daemon_json(swarm, r#"{"live-restore": true}"#),
            LossKind::EngineStaysDown,
        ),
        (
            |swarm| {
                drop(
                    database(swarm)
                        .labels
                        .insert(NO_AUTO_FIX_LABEL.into(), "true".into()),
                )
            },
            LossKind::Forbidden,
        ),
    ];

    for (edit, kind) in cases {
        let mut snapshot = swarm();
        edit(&mut snapshot);
        let mut found = kinds(&snapshot, &[Impact::RestartEngine, Impact::StartContainers]);
        found.retain(|found| *found != LossKind::Stop);
        assert_eq!(found, [kind]);
    }
}

#[test]
fn the_only_manager_neither_leaves_nor_is_demoted_unnoticed() {
    let snapshot = swarm();
    assert!(kinds(&snapshot, &[Impact::Leave]).contains(&LossKind::Swarm));
    assert!(
        losses(
            &snapshot,
            &[Impact::Demote(snapshot.hosts[0].own_id().unwrap())]
        )
        .iter()
        .any(Loss::is_fatal)
    );
}

/// A diagnosis whose first remedy is this command, as it would be printed for the swarm.
fn printed(command: &str, snapshot: &Snapshot) -> swarm_diagnosis::judge::Diagnosis {
    let mut diagnosis = Scenario::named("service/crash-loop/fires")
        .diagnosis()
        .clone();
    let finding = &mut diagnosis.findings[0].finding;
    let step = Step::manual(Target::AnyManager, Effect::RestartsTasks, "update it", None)
        .with_commands([Command::Shell(command.to_owned())]);
    let remedy = Remedy::new("Update it", "", vec![step]);
    finding.remedy = Some(reviewed(
        remedy,
        &finding.check,
        &CheckContext::new(snapshot),
        &BUILT_IN,
    ));
    diagnosis
}

#[test]
fn a_constraint_that_contradicts_the_service_is_not_printed() {
    let mut snapshot = swarm();
    let command = "docker service update --constraint-add node.role==worker shop_db";
    assert!(as_json(&printed(command, &snapshot)).contains(command));

    database(&mut snapshot)
        .placement
        .constraints
        .push("node.hostname==node1".into());
    let report = as_json(&printed(command, &snapshot));
    assert!(
        !report.contains(command) && report.contains("no node satisfies"),
        "{report}"
    );
}

#[test]
fn a_loss_stands_above_its_command() {
    let command = "docker service update --init=false shop_db";
    let diagnosis = printed(command, &with_volume());
    let script = swarm_fix::script(
        &swarm_fix::Plan::all(&diagnosis, &"node1".into()),
        swarm_fix::Level::Destructive,
        "",
    );

    for text in [as_json(&diagnosis), script] {
        assert!(
            text.find("shop_db keeps its volume rows on node1").unwrap()
                < text.find(command).unwrap(),
            "{text}"
        );
    }
}

#[test]
fn no_printed_remedy_makes_a_new_error_or_escapes_the_forecast() {
    let changes_swarm = regex::Regex::new(r"\bdocker (service (update|scale|rollback|rm)|node (update|demote|promote|rm)|swarm (leave|init)) ").unwrap();
    let mut wrong = Vec::new();

    for scenario in scenarios() {
        let ctx = CheckContext::new(scenario.snapshot());
        for remedy in scenario
            .diagnosis()
            .all_findings()
            .flat_map(|finding| &finding.remedy)
        {
            for way in step_indexes_by_alternative(remedy) {
                let losses = forecast_steps(
                    way.iter().map(|index| &remedy.steps[*index]),
                    &ctx,
                    &BUILT_IN,
                )
                .losses;
                let errors = losses
                    .into_iter()
                    .filter(|loss| loss.kind == LossKind::NewError);
                wrong.extend(errors.map(|loss| format!("{}: {loss}", scenario.check)));
            }

            // Such a command has to carry its change as a value.
            let changes = remedy.steps.iter().flat_map(|step| step.change.parts());
            let untyped = changes.filter(|change| change.meaning().is_empty());
            wrong.extend(
                untyped
                    .map(Change::line)
                    .filter(|line| changes_swarm.is_match(line)),
            );
        }
    }
    assert!(wrong.is_empty(), "{wrong:#?}");
}

#[test]
fn no_change_that_a_fix_proposes_has_a_placeholder() {
    let placeholder =
        regex::Regex::new(r"\b(\w*ADDRESS|SUBNET|PREFIX|INTERFACE|NETWORK)( |$)").unwrap();
    let mut wrong = Vec::new();
    for scenario in scenarios() {
        let findings = scenario.diagnosis().all_findings();
        let steps = findings.flat_map(|it| &it.remedy).flat_map(|it| &it.steps);
        let proposed = steps.filter(|step| step.is_automatic());
        wrong.extend(
            proposed
                .flat_map(|step| step.commands())
                .filter(|line| placeholder.is_match(line)),
        );
    }
    assert!(wrong.is_empty(), "{wrong:#?}");
}

#[test]
fn each_firewall_remedy_can_be_evaluated() {
    for scenario in scenarios() {
        let remedies = scenario
            .diagnosis()
            .all_findings()
            .flat_map(|finding| &finding.remedy);
        for step in remedies.flat_map(|remedy| &remedy.steps) {
            let (true, Change::Firewall { changes }) = (step.is_automatic(), &step.change) else {
                continue;
            };
            assert!(
                changes
                    .iter()
                    .all(|change| swarm_forecast::RuleEdit::new(change).is_some()),
                "{changes:?}"
            );

            let losses =
                forecast_steps([step], &CheckContext::new(scenario.snapshot()), &BUILT_IN).losses;
            assert!(
                losses.iter().all(|loss| !loss.is_unknown),
                "{}: {losses:?}",
                scenario.folder.display()
            );
        }
    }
}

#[test]
fn an_update_that_starts_first_needs_room_for_two_tasks() {
    let mut snapshot = swarm();
    let service = database(&mut snapshot);
    service
        .placement
        .constraints
        .push("node.hostname==node1".into());
    service.placement.max_replicas = 1;
    service.update_config.start_first = true;

    assert_eq!(
        kinds(&snapshot, &[update(ServiceChange::Force)]),
        [LossKind::Stop, LossKind::Start]
    );
    assert_eq!(
        kinds(
            &snapshot,
            &[
                update(ServiceChange::StopFirst),
                update(ServiceChange::Force)
            ]
        ),
        [LossKind::Stop]
    );
}

#[test]
fn a_failed_update_to_another_node_has_not_moved_the_data() {
    let mut snapshot = with_volume();
    let id = database(&mut snapshot).id.clone();
    let bad_pin = "node.hostname==node2".to_owned();
    database(&mut snapshot)
        .placement
        .constraints
        .push(bad_pin.clone());

    let node = seen(&mut snapshot.nodes)
        .iter()
        .find(|node| node.manager.is_none())
        .map(|node| node.id.clone());
    let tasks = seen(&mut snapshot.tasks);
    tasks.retain(|task| task.service == id && task.state == TaskState::Running);
    (tasks[0].state, tasks[0].desired) = (TaskState::Shutdown, TaskState::Shutdown);
    tasks.push(Task {
        id: "crashed".into(),
        node,
        state: TaskState::Failed,
        error: "task: non-zero exit (1)".into(),
        ..tasks[0].clone()
    });

    let loss = losses(&snapshot, &[update(ServiceChange::ConstraintGone(bad_pin))]).remove(0);
    assert!(
        matches!(loss.prevention, Some(Prevention::Pin(pin)) if pin.constraint == "node.hostname==node1")
    );
}

fn end_tasks(snapshot: &mut Snapshot, state: swarm_facts::TaskState) {
    for task in seen(&mut snapshot.tasks) {
        task.state = state.clone();
        task.desired = swarm_facts::TaskState::Shutdown;
        task.exit_code = Some(1);
    }
}

#[test]
fn a_task_that_has_ended_still_has_its_anonymous_volume() {
    let mut snapshot = with_volume();
    database(&mut snapshot).mounts[0].source.clear();
    end_tasks(&mut snapshot, swarm_facts::TaskState::Complete);

    assert!(
        kinds(&snapshot, &[update(ServiceChange::RestartAny)]).contains(&LossKind::AnonymousVolume)
    );
}

#[test]
fn crashed_tasks_do_not_show_where_the_data_was_before_a_move() {
    let (mut snapshot, constraint) = (with_volume(), "node.hostname==node1".to_owned());
    database(&mut snapshot)
        .placement
        .constraints
        .push(constraint.clone());
    database(&mut snapshot)
        .changed_parts
        .push(swarm_facts::service::SpecPart::Placement);
    end_tasks(&mut snapshot, swarm_facts::TaskState::Failed);

    let loss = losses(
        &snapshot,
        &[update(ServiceChange::ConstraintGone(constraint))],
    )
    .remove(0);
    assert!(
        loss.kind == LossKind::LocalData && loss.prevention.is_none(),
        "{loss:?}"
    );
}

/// The errors of a node whose port 9000 leads to port 8080, with a rule that drops connections made to `original_port`.
fn errors_with_dropped_original_port(original_port: u16) -> (Snapshot, Vec<swarm_model::Finding>) {
    use swarm_facts::firewall::{Expr, Fib, Range16, Verdict, Xt};

    let scenario = Scenario::named("host/forward-drop/fires-host-mode");
    let mut snapshot = scenario.snapshot().clone();
    let Fact::Seen(firewall) = &mut snapshot.hosts[0].firewall else {
        unreachable!("the scenario has a firewall");
    };

    let mut chains = firewall
        .value
        .tables
        .iter_mut()
        .flat_map(|table| &mut table.chains);
    let ask = Xt::FirstPorts {
        which: Fib::Destination,
        ports: Range16(original_port, original_port),
    };
    chains
        .find(|chain| chain.name == "DOCKER-USER")
        .unwrap()
        .rules[0]
        .exprs = vec![
        Expr::Match {
            ask,
            negated: false,
        },
        Expr::Verdict {
            verdict: Verdict::Drop,
        },
    ];

    let diagnosis = swarm_diagnosis::diagnose_snapshot(
        &snapshot,
        &scenario.bundle.manifest,
        &Default::default(),
    );
    let errors = diagnosis
        .all_findings()
        .filter(|finding| {
            finding.check == scenario.check
                && finding
                    .summary
                    .contains("drops packets to the published port 9000")
        })
        .cloned()
        .collect();
    (snapshot, errors)
}

#[test]
fn a_rule_for_the_original_port_concerns_the_published_port_alone() {
    assert!(errors_with_dropped_original_port(8080).1.is_empty());

    let (mut snapshot, errors) = errors_with_dropped_original_port(9000);
    let commands = errors[0].remedy.as_ref().unwrap().steps[0].commands();
    assert!(commands[0].contains("--ctorigdstport 9000"), "{commands:?}");

    let change = swarm_model::FirewallChange::IptablesInsert {
        program: "iptables".into(),
        table: "filter".into(),
        chain: "DOCKER-USER".into(),
        rule: commands[0].split(' ').skip(3).map(str::to_owned).collect(),
    };
    let edit = swarm_forecast::RuleEdit::new(&change).unwrap();

    // The recording lacks the engine's own rule for the port, so the policy stands in for it.
    for table in &mut seen(&mut snapshot.hosts[0].firewall).tables {
        for base in table.chains.iter_mut().flat_map(|chain| &mut chain.base) {
            base.drops = false;
        }
    }
    let ctx = CheckContext::new(&snapshot);
    let plan = [(
        Site::named(&snapshot.hosts[0].name, &ctx),
        Impact::EditFirewall(edit),
    )];
    let losses = Forecast::new(&plan, &ctx, &BUILT_IN).losses;
    assert!(
        matches!(&losses[..], [loss] if loss.kind == LossKind::Opening && !loss.is_unknown),
        "{losses:?}"
    );
}

#[test]
fn a_restart_names_a_guard_that_dockerd_would_overtake() {
    use swarm_facts::firewall::{Expr, Range16, Rule, Verdict, Xt};

    let guard = Rule {
        exprs: vec![
            Expr::Match {
                ask: Xt::DestinationPorts(Range16(5432, 5432)),
                negated: false,
            },
            Expr::Verdict {
                verdict: Verdict::Drop,
            },
        ],
        ..Rule::default()
    };
    for (chain, expected) in [
        ("FORWARD", &[LossKind::Opening][..]),
        ("DOCKER", &[LossKind::Opening]),
        ("DOCKER-USER", &[]),
    ] {
        let mut snapshot = swarm();
        let tables = &mut seen(&mut snapshot.hosts[0].firewall).tables;
        let filter = tables
            .iter_mut()
            .find(|table| table.name == "filter")
            .unwrap();
        filter
            .chains
            .iter_mut()
            .find(|own| own.name == chain)
            .unwrap()
            .rules
            .insert(0, guard.clone());

        assert_eq!(
            kinds(&snapshot, &[Impact::RestartEngine]),
            expected,
            "{chain}"
        );
    }
}

#[test]
fn a_restart_pins_a_host_port_to_its_node() {
    let mut snapshot = swarm();
    database(&mut snapshot)
        .ports
        .push(swarm_facts::service::PublishedPort {
            published: 80,
            target: 80,
            protocol: None,
            ingress: false,
        });

    let mut with_data = with_volume();
    database(&mut with_data).ports = database(&mut snapshot).ports.clone();
    assert_eq!(
        kinds(&with_data, &[Impact::RestartEngine]),
        [LossKind::LocalData]
    );

    let losses = losses(&snapshot, &[Impact::RestartEngine]);
    assert!(
        matches!(&losses[..], [Loss { kind: LossKind::Address, prevention: Some(Prevention::Pin(pin)), .. }] if pin.constraint == "node.hostname==node1"),
        "{losses:?}"
    );
}

#[test]
fn a_folder_on_a_node_that_was_not_examined_is_unknown() {
    let mut snapshot = swarm();
    snapshot.hosts.clear();
    database(&mut snapshot).mounts.push(Mount {
        kind: "bind".into(),
        source: "/srv/site".into(),
        read_only: true,
        ..Mount::default()
    });

    let losses = losses(&snapshot, &[update(ServiceChange::Force)]);
    assert!(
        losses
            .iter()
            .any(|loss| loss.kind == LossKind::Start && loss.is_unknown),
        "{losses:?}"
    );
}

#[test]
fn an_edit_or_a_reload_names_the_setting_that_it_brings_into_effect() {
    let mut snapshot = swarm();
    write_daemon_json(&mut snapshot, r#"{"labels": ["disk=hdd"]}"#);
    assert_eq!(
        kinds(&snapshot, &[Impact::ReloadEngine]),
        [LossKind::PendingSetting]
    );

    write_daemon_json(&mut snapshot, r#"{"default-runtime": "nvidia"}"#);
    assert_eq!(
        kinds(&snapshot, &[Impact::ReloadEngine]),
        [LossKind::PendingSetting]
    );

    write_daemon_json(&mut snapshot, r#"{"storage_driver": "btrfs"}"#);
    let corrected = Impact::WriteDaemonJson(r#"{"storage-driver": "btrfs"}"#.into());
    assert_eq!(kinds(&snapshot, &[corrected]), [LossKind::PendingSetting]);

    write_daemon_json(&mut snapshot, r#"{"data_root": "/srv/docker"}"#);
    let corrected = Impact::WriteDaemonJson(r#"{"data-root": "/srv/docker"}"#.into());
    assert_eq!(kinds(&snapshot, &[corrected]), [LossKind::PendingSetting]);
    assert_eq!(
        kinds(&snapshot, &[Impact::ReloadEngine, Impact::EnableForwarding]),
        []
    );
}

#[test]
fn a_further_network_names_the_alias_that_it_makes_ambiguous() {
    let mut snapshot = swarm();
    let client = database(&mut snapshot).clone();
    for (name, network) in [
        ("shop_redis", client.networks[0].as_str()),
        ("billing_redis", "billing"),
    ] {
        seen(&mut snapshot.services).push(Service {
            id: name.into(),
            name: name.into(),
            network_aliases: vec![(network.into(), "redis".into())],
            ..client.clone()
        });
    }

    let join = |network: &str| kinds(&snapshot, &[update(ServiceChange::Network(network.into()))]);
    assert!(join("billing").contains(&LossKind::Address));
    assert!(!join("metrics").contains(&LossKind::Address));
}

#[test]
fn a_row_or_a_rule_is_read_into_changes_and_an_unknown_option_is_an_unknown() {
    let snapshot = with_volume();
    let losses_of = |options: &str| {
        let command = Command::Shell(format!("docker service update {options} {DATABASE}"));
        let step =
            Step::manual(Target::AnyManager, Effect::Varies, "", None).with_commands([command]);
        forecast_steps([&step], &CheckContext::new(&snapshot), &BUILT_IN).losses
    };

    assert!(losses_of("-d --label-add a=b").is_empty());
    assert!(losses_of("--force").iter().all(|loss| !loss.is_unknown));
    let unknown = losses_of("--new-option 1");
    assert!(
        unknown
            .iter()
            .any(|loss| loss.is_unknown && loss.summary.contains("--new-option"))
    );
}

#[test]
fn two_tasks_must_not_write_to_one_volume() {
    let mut snapshot = with_volume();
    database(&mut snapshot).update_config.start_first = true;
    let overlaps = |changes: Vec<ServiceChange>| {
        let update = Impact::UpdateService(ServiceUpdate::with_changes(DATABASE, changes));
        losses(&snapshot, &[update])
            .iter()
            .any(|loss| loss.summary.contains("at once"))
    };
    assert!(overlaps(vec![ServiceChange::Force]));
    assert!(!overlaps(vec![
        ServiceChange::Force,
        ServiceChange::StopFirst
    ]));
    assert!(!overlaps(vec![ServiceChange::Label(
        "a".into(),
        "b".into()
    )]));
}
