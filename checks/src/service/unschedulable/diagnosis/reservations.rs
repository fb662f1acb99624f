//! A service that reserves more than any node has left.

use super::{Diagnosis, Scheduling};
use swarm_facts::TaskState;
use swarm_facts::service::Resources;
use swarm_facts::swarm::Node;
use swarm_model::phrase::join_names;
use swarm_model::remedy::shell_quote;
use swarm_model::{ServiceChange, Step};

impl Scheduling<'_> {
    pub(super) fn resources(&self, open: &[&Node]) -> Diagnosis {
        let asked = self.service.reserved;
        let mut reason = Vec::new();
        let lacks = |(kind, count): &(&String, &u64)| {
            !open
                .iter()
                .any(|node| node.kinds.get(*kind).is_some_and(|has| has >= count))
        };
        let lacking: Vec<_> = self.service.reserved_kinds.iter().filter(lacks).collect();
        if !lacking.is_empty() {
            return self.kinds(&lacking, open);
        }
        let most = |of: fn(&Node) -> i64| open.iter().map(|node| of(node)).max().unwrap_or(0);
        let (memory, cpus) = (
            most(|node| node.resources.memory_bytes),
            most(|node| node.resources.nano_cpus),
        );
        if asked.memory_bytes > memory {
            reason.push(format!(
                "{} of memory, and no node has more than {}",
                bytes(asked.memory_bytes),
                bytes(memory)
            ));
        }
        if asked.nano_cpus > cpus {
            reason.push(format!(
                "{} CPUs, and no node has more than {}",
                cores(asked.nano_cpus),
                cores(cpus)
            ));
        }
        let reason = if reason.is_empty() {
            let asked = format!(
                "{} and {} CPUs",
                bytes(asked.memory_bytes),
                cores(asked.nano_cpus)
            );
            format!(
                "each task reserves {asked}, and the reservations of other tasks leave no node that much"
            )
        } else {
            format!("each task reserves {}", reason.join(", and "))
        };
        let nodes = open.iter().take(8).map(|node| {
            let reserved = self.reserved_on(node);
            let (memory, cpus) = (node.resources.memory_bytes, node.resources.nano_cpus);
            format!(
                "{}: {} of {} memory and {} of {} CPUs reserved",
                node.name,
                bytes(reserved.memory_bytes),
                bytes(memory),
                cores(reserved.nano_cpus),
                cores(cpus)
            )
        });
        let step = Step::update(
            &self.service.name,
            "reserve less, also in the stack file, unless you can add a node",
            self.what_fits(open),
        )
        .by_hand();
        Diagnosis::new(reason, nodes.collect(), [step])
    }

    /// The reservations that leave room for all tasks on the node with the most free memory.
    fn what_fits(&self, open: &[&Node]) -> Vec<ServiceChange> {
        let free = |node: &&Node| {
            let reserved = self.reserved_on(node);
            (
                node.resources
                    .memory_bytes
                    .saturating_sub(reserved.memory_bytes),
                node.resources.nano_cpus.saturating_sub(reserved.nano_cpus),
            )
        };
        let (memory, cpus) = open.iter().map(free).max().unwrap_or_default();
        let tasks = i64::try_from(self.service.replicas.unwrap_or(1))
            .unwrap_or(i64::MAX)
            .max(1);
        let (asked, memory, cpus) = (
            self.service.reserved,
            memory.max(0) / tasks,
            cpus.max(0) / tasks,
        );
        // Half stays for other services and for updates. The engine takes no reservation below 4 MiB; 0 is none.
        let mib = Some((memory / 2) >> 20)
            .filter(|mib| *mib >= 4)
            .unwrap_or(0);
        // The engine refuses a limit above the CPUs of the node.
        let most = open
            .iter()
            .map(|node| node.resources.nano_cpus)
            .max()
            .unwrap_or(0);
        let all_cpus = u8::try_from(most / 1_000_000_000).unwrap_or(u8::MAX);
        let changes = [
            (self.service.limits.nano_cpus > most).then_some(ServiceChange::CpuLimit(all_cpus)),
            (asked.memory_bytes > memory).then_some(ServiceChange::MemoryReservation(mib)),
            (asked.nano_cpus > cpus).then_some(ServiceChange::CpuReservation(cpus / 100_000_000)),
        ];
        changes.into_iter().flatten().collect()
    }

    /// Generic resources, which a node only has where its configuration names them.
    fn kinds(&self, lacking: &[(&String, &u64)], open: &[&Node]) -> Diagnosis {
        let asked: Vec<String> = lacking
            .iter()
            .map(|(kind, count)| format!("{count} {kind}"))
            .collect();
        let has = |node: &&Node| {
            let kinds = lacking.iter().map(|(kind, _)| {
                format!(
                    "{} {kind}",
                    node.kinds.get(*kind).copied().unwrap_or_default()
                )
            });
            format!("{}: {}", node.name, kinds.collect::<Vec<_>>().join(", "))
        };
        let remove = lacking
            .iter()
            .map(|(kind, _)| format!("--generic-resource-rm {}", shell_quote(kind)));
        let text = "list the node's devices under `node-generic-resources` in its daemon.json and restart its engine, or reserve less";
        let step = Step::update_by_hand(
            &self.service.name,
            text,
            remove.collect::<Vec<_>>().join(" "),
        );
        let reason = format!(
            "each task reserves {}, and no node has that much",
            join_names(&asked)
        );
        Diagnosis::new(reason, open.iter().take(8).map(has).collect(), [step])
    }

    /// What the tasks of a node reserve, those of running jobs included.
    fn reserved_on(&self, node: &Node) -> Resources {
        let here = self.tasks.iter().filter(|task| {
            task.node.as_ref() == Some(&node.id)
                && matches!(
                    task.desired,
                    TaskState::Running | TaskState::Ready | TaskState::Complete
                )
                && !matches!(
                    task.state,
                    TaskState::Failed
                        | TaskState::Rejected
                        | TaskState::Complete
                        | TaskState::Shutdown
                        | TaskState::Pending
                )
        });
        here.map(|task| task.reserved)
            .fold(Resources::default(), Resources::saturating_add)
    }
}

fn bytes(bytes: i64) -> String {
    let mib = bytes / (1 << 20);
    match mib {
        10_240.. => format!("{} GiB", mib / 1024),
        _ => format!("{mib} MiB"),
    }
}

fn cores(nano: i64) -> String {
    let text = format!(
        "{}.{:03}",
        nano / 1_000_000_000,
        nano % 1_000_000_000 / 1_000_000
    );
    text.trim_end_matches('0').trim_end_matches('.').to_owned()
}
