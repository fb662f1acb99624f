//! The forecast of changes that connect or separate machines.

use super::forecast::{kinds, swarm, with_own_files};
use crate::fixes::harm::seen;
use swarm_facts::TaskState;
use swarm_facts::host::Interface;
use swarm_facts::swarm::NodeState;
use swarm_facts::{FactGroup, Snapshot};
use swarm_forecast::{Impact, LossKind};
use swarm_support::{fixtures, folder_bundle, hide};

fn uplink(snapshot: &mut Snapshot) -> &mut Interface {
    let mut interfaces = seen(&mut snapshot.hosts[0].interfaces).iter_mut();
    interfaces
        .find(|interface| interface.name == "eth0")
        .unwrap()
}

fn without_ingress() -> Snapshot {
    let mut snapshot = swarm();
    seen(&mut snapshot.hosts[0].networks).retain(|network| !network.ingress);
    snapshot
}

#[test]
fn a_new_ingress_network_hides_no_network_of_the_nodes() {
    for (lan, expected) in [
        ("10.0.0.7/24", &[LossKind::Address][..]),
        ("10.90.0.7/24", &[]),
    ] {
        let mut snapshot = without_ingress();
        uplink(&mut snapshot).addresses.push(lan.parse().unwrap());
        assert_eq!(
            kinds(&snapshot, &[Impact::CreateIngress]),
            expected,
            "{lan}"
        );
    }

    // A VPN adds routes without a gateway.
    let mut snapshot = without_ingress();
    let mut routes = seen(&mut snapshot.hosts[0].routes).iter_mut();
    let route = routes
        .find(|route| route.interface.as_deref() == Some("eth0"))
        .unwrap();
    (route.network, route.prefix, route.gateway) = ([10, 0, 0, 0].into(), 16, None);
    assert_eq!(
        kinds(&snapshot, &[Impact::CreateIngress]),
        [LossKind::Address]
    );
}

#[test]
fn a_node_that_comes_back_loses_a_task_that_was_last_seen_at_its_start() {
    let mut snapshot = with_own_files(Some(&[]));
    for node in seen(&mut snapshot.nodes) {
        node.state = NodeState::Down;
    }
    for task in seen(&mut snapshot.tasks) {
        task.state = TaskState::Starting;
    }

    let old_address = Impact::of_new_address("eth0", [192, 0, 2, 9].into(), 24);
    assert!(kinds(&snapshot, &[old_address]).contains(&LossKind::ReplacedTask));
}

#[test]
fn a_node_that_is_down_may_run_the_task_of_a_removed_service() {
    let mut snapshot = with_own_files(Some(&[]));
    let old_address = [Impact::of_new_address("eth0", [192, 0, 2, 9].into(), 24)];
    seen(&mut snapshot.services).clear();
    assert_eq!(kinds(&snapshot, &old_address), []);

    for node in seen(&mut snapshot.nodes) {
        node.state = NodeState::Down;
    }
    assert!(kinds(&snapshot, &old_address).contains(&LossKind::ReplacedTask));
}

#[test]
fn an_address_of_another_subnet_may_be_held_by_another_host() {
    let old_address = [Impact::of_new_address("eth0", [198, 51, 100, 9].into(), 24)];
    assert_eq!(kinds(&swarm(), &old_address), [LossKind::Stop]);
}

#[test]
fn the_port_of_the_managers_need_not_be_2377() {
    let mut snapshot = with_own_files(Some(&[]));
    let worker = seen(&mut snapshot.nodes)
        .iter()
        .find(|node| node.manager.is_none());
    let worker = worker.unwrap().id.clone();
    for task in seen(&mut snapshot.tasks) {
        task.node = Some(worker.clone());
    }
    let close = [Impact::ClosePorts(vec![2378])];
    assert_eq!(kinds(&snapshot, &close), []);

    seen(&mut snapshot.hosts[0].info).swarm.managers[0]
        .addr
        .set_port(2378);
    assert_eq!(kinds(&snapshot, &close), [LossKind::ReplacedTask]);
}

#[test]
fn a_manager_comes_back_without_a_question_only_if_its_port_is_seen_to_be_open() {
    let comes_back = [Impact::AwaitTask("cart".into())];
    let bundle = folder_bundle(&fixtures().join("healthy/stack-on-29/node1"));
    assert_eq!(kinds(&Snapshot::from_bundle(&bundle), &comes_back), []);

    let unseen = Snapshot::from_bundle(&hide(&bundle, FactGroup::Firewall));
    assert_eq!(kinds(&unseen, &comes_back), [LossKind::ReplacedTask]);
}

#[test]
fn forwarding_is_not_switched_off_unnoticed_between_two_networks() {
    let switch_off = Impact::of_sysctl("net.ipv4.ip_forward", "0");
    let mut snapshot = swarm();
    assert_eq!(kinds(&snapshot, &switch_off), []);

    let second = Interface {
        name: "wg0".into(),
        ..uplink(&mut snapshot).clone()
    };
    seen(&mut snapshot.hosts[0].interfaces).push(second);
    assert_eq!(kinds(&snapshot, &switch_off), [LossKind::Stop]);
}
