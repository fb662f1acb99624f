//! What else is true of the swarm when the site breaks. None of it depends on the fault.

use crate::fault::Swarm;
use crate::generated::parts::Random;

/// It runs no part of the site, and exists only where a circumstance needs it.
pub(super) const SPARE_NODE: &str = "node3";
const SITE_NODES: [&str; 2] = ["node1", "node2"];

#[derive(Debug)]
pub(super) struct Circumstances {
    pub(super) managers: usize,
    pub(super) doctor_node: &'static str,
    pub(super) others: Vec<Circumstance>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Circumstance {
    /// The spare node is also called node1.
    EqualHostnames,
    /// The spare node is drained, and a service waits for it.
    Drain,
    /// An unpinned service has data on this node.
    Data(Volume, &'static str),
    /// The shop's web server has an anonymous volume.
    Uploads,
    PlainContainer(Lifetime, &'static str),
    /// Containers may connect only to a proxy.
    EgressList,
    /// The swarm's ports admit only the nodes, each by its address.
    NodeList,
    Autolock,
    /// daemon.json on this node has changed since dockerd started.
    Pending(Setting, &'static str),
    /// Somebody breaks an unrelated service when the doctor shows its first plan.
    BadDeploy,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Volume {
    Named,
    Bind,
    AnonymousByMount,
    AnonymousByImage,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Lifetime {
    NoRestart,
    RestartAlways,
    RemovedOnExit,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Setting {
    DataRoot,
    LogDriver,
}

impl Circumstances {
    pub(super) fn draw(random: &mut Random) -> Self {
        let volume = *random.pick(&[
            Volume::Named,
            Volume::Bind,
            Volume::AnonymousByMount,
            Volume::AnonymousByImage,
        ]);
        let lifetime = *random.pick(&[
            Lifetime::NoRestart,
            Lifetime::RestartAlways,
            Lifetime::RemovedOnExit,
        ]);
        let setting = *random.pick(&[Setting::DataRoot, Setting::LogDriver]);
        let [data_node, container_node, setting_node] =
            std::array::from_fn(|_| *random.pick(&SITE_NODES));

        // Each applies to one trial in so many. They are arranged in this order.
        let rarities = [
            (10, Circumstance::EqualHostnames),
            (8, Circumstance::Drain),
            (2, Circumstance::Data(volume, data_node)),
            (6, Circumstance::Uploads),
            (2, Circumstance::PlainContainer(lifetime, container_node)),
            (6, Circumstance::EgressList),
            (6, Circumstance::NodeList),
            (5, Circumstance::Autolock),
            (6, Circumstance::Pending(setting, setting_node)),
            (6, Circumstance::BadDeploy),
        ];
        let others = rarities
            .into_iter()
            .filter_map(|(rarity, circumstance)| random.one_in(rarity).then_some(circumstance))
            .collect();

        Self {
            managers: *random.pick(&[1, 1, 1, 1, 2, 3]),
            doctor_node: if random.one_in(5) { "node2" } else { "node1" },
            others,
        }
    }

    pub(super) fn has(&self, circumstance: Circumstance) -> bool {
        self.others.contains(&circumstance)
    }

    pub(super) fn swarm(&self) -> Swarm {
        let needs_spare = self.has(Circumstance::Drain) || self.has(Circumstance::EqualHostnames);
        let members = SITE_NODES.len() + usize::from(needs_spare);
        Swarm {
            managers: self.managers,
            workers: members.saturating_sub(self.managers),
            nodes: 0,
        }
    }

    pub(super) fn is_doctor_on_manager(&self) -> bool {
        self.doctor_node == "node1" || self.managers > 1
    }

    /// Whether the doctor may find something to fix besides the fault.
    pub(super) fn has_second_problem(&self) -> bool {
        [
            Circumstance::Drain,
            Circumstance::EgressList,
            Circumstance::BadDeploy,
        ]
        .into_iter()
        .any(|circumstance| self.has(circumstance))
    }

    /// Whether the site would survive a restart of all engines.
    pub(super) fn allows_restarts(&self) -> bool {
        !SITE_NODES
            .into_iter()
            .any(|node| self.has(Circumstance::Pending(Setting::DataRoot, node)))
    }
}
