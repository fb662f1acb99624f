//! A service that reserves more than any node has left.

use super::{Diagnosis, Scheduling};
use swarm_facts::TaskState;
use swarm_facts::service::{Resources, Task};
use swarm_facts::swarm::Node;
use swarm_model::UpdateOption;
use swarm_model::phrase::join_names;
use swarm_model::{ServiceChange, Step};

const MAX_LISTED_NODES: usize = 8;
const NANOS_PER_CPU: i64 = 1_000_000_000;
const BYTES_PER_MIB: i64 = 1 << 20;
/// The engine accepts no smaller reservation, except 0, which removes it.
const MIN_RESERVATION_MIB: i64 = 4;
/// Amounts below 10 GiB are shown in MiB.
const MIN_MIB_SHOWN_AS_GIB: i64 = 10 * 1024;

impl Scheduling<'_> {
    pub(super) fn explain_reservations(&self, available: &[&Node]) -> Diagnosis {
        // Find the kinds of generic resources, such as GPUs, of which no node has the reserved count.
        let lacking: Vec<_> = self
            .service
            .reserved_kinds
            .iter()
            .filter(|(kind, count)| {
                !available
                    .iter()
                    .any(|node| node.kinds.get(*kind) >= Some(count))
            })
            .collect();
        if !lacking.is_empty() {
            return self.explain_generic_resources(&lacking, available);
        }

        let nodes = available
            .iter()
            .take(MAX_LISTED_NODES)
            .map(|node| self.describe_reserved(node));
        let text = "reserve less, also in the stack file, unless you can add a node";
        let step = Step::update(
            &self.service.name,
            text,
            self.reservations_that_fit(available),
        )
        .needs_consent();
        Diagnosis::new(self.describe_shortage(available), nodes.collect(), [step])
    }

    fn describe_shortage(&self, available: &[&Node]) -> String {
        let asked = self.service.reserved;
        let max_memory = largest(available, |node| node.resources.memory_bytes);
        let max_cpus = largest(available, |node| node.resources.nano_cpus);

        let mut shortages = Vec::new();
        if asked.memory_bytes > max_memory {
            shortages.push(format!(
                "{} of memory, and no node has more than {}",
                format_bytes(asked.memory_bytes),
                format_bytes(max_memory)
            ));
        }
        if asked.nano_cpus > max_cpus {
            shortages.push(format!(
                "{} CPUs, and no node has more than {}",
                format_cpus(asked.nano_cpus),
                format_cpus(max_cpus)
            ));
        }

        if shortages.is_empty() {
            let asked = format!(
                "{} and {} CPUs",
                format_bytes(asked.memory_bytes),
                format_cpus(asked.nano_cpus)
            );
            format!(
                "each task reserves {asked}, and the reservations of other tasks leave no node that much"
            )
        } else {
            format!("each task reserves {}", shortages.join(", and "))
        }
    }

    fn describe_reserved(&self, node: &Node) -> String {
        let reserved = self.reserved_on(node);
        format!(
            "{}: {} of {} memory and {} of {} CPUs reserved",
            node.name,
            format_bytes(reserved.memory_bytes),
            format_bytes(node.resources.memory_bytes),
            format_cpus(reserved.nano_cpus),
            format_cpus(node.resources.nano_cpus)
        )
    }

    /// The reservations that leave room for all tasks on the node with the most free memory.
    fn reservations_that_fit(&self, available: &[&Node]) -> Vec<ServiceChange> {
        let free = available
            .iter()
            .map(|node| self.free_on(node))
            .max_by_key(|free| (free.memory_bytes, free.nano_cpus))
            .unwrap_or_default();
        let task_count = i64::try_from(self.service.replicas.unwrap_or(1))
            .unwrap_or(i64::MAX)
            .max(1);
        let memory_per_task = free.memory_bytes.max(0) / task_count;
        let cpus_per_task = free.nano_cpus.max(0) / task_count;
        let mut changes = Vec::new();

        // The engine refuses a limit above the CPUs of the node.
        let node_cpus = largest(available, |node| node.resources.nano_cpus);
        if self.service.limits.nano_cpus > node_cpus {
            let whole_cpus = u8::try_from(node_cpus / NANOS_PER_CPU).unwrap_or(u8::MAX);
            changes.push(ServiceChange::CpuLimit(whole_cpus));
        }

        if self.service.reserved.memory_bytes > memory_per_task {
            // Leave half for other services and for updates.
            let mib = memory_per_task / 2 / BYTES_PER_MIB;
            let accepted_mib = if mib >= MIN_RESERVATION_MIB { mib } else { 0 };
            changes.push(ServiceChange::MemoryReservation(accepted_mib));
        }
        if self.service.reserved.nano_cpus > cpus_per_task {
            let tenths = cpus_per_task / (NANOS_PER_CPU / 10);
            changes.push(ServiceChange::CpuReservation(tenths));
        }
        changes
    }

    fn free_on(&self, node: &Node) -> Resources {
        let reserved = self.reserved_on(node);
        Resources {
            memory_bytes: node
                .resources
                .memory_bytes
                .saturating_sub(reserved.memory_bytes),
            nano_cpus: node.resources.nano_cpus.saturating_sub(reserved.nano_cpus),
        }
    }

    /// A node has a generic resource only if its daemon.json lists it.
    fn explain_generic_resources(
        &self,
        lacking: &[(&String, &u64)],
        available: &[&Node],
    ) -> Diagnosis {
        let asked: Vec<String> = lacking
            .iter()
            .map(|(kind, count)| format!("{count} {kind}"))
            .collect();
        let nodes = available
            .iter()
            .take(MAX_LISTED_NODES)
            .map(|node| describe_generic_resources(node, lacking));

        let remove = lacking
            .iter()
            .map(|(kind, _)| UpdateOption::GenericResourceRm.with(kind));
        let text = "list the node's devices under `node-generic-resources` in its daemon.json and restart its engine, or reserve less";
        let step = Step::update_by_hand(&self.service.name, text, remove);
        let reason = format!(
            "each task reserves {}, and no node has that much",
            join_names(&asked)
        );
        Diagnosis::new(reason, nodes.collect(), [step])
    }

    fn reserved_on(&self, node: &Node) -> Resources {
        self.tasks
            .iter()
            .filter(|task| task.node.as_ref() == Some(&node.id) && holds_reservation(task))
            .map(|task| task.reserved)
            .fold(Resources::default(), Resources::saturating_add)
    }
}

fn holds_reservation(task: &Task) -> bool {
    use TaskState::{Complete, Failed, Pending, Ready, Rejected, Running, Shutdown};

    // The desired state of a running job is `Complete`.
    matches!(task.desired, Running | Ready | Complete)
        && !matches!(
            task.state,
            Failed | Rejected | Complete | Shutdown | Pending
        )
}

fn largest(nodes: &[&Node], amount: fn(&Node) -> i64) -> i64 {
    nodes.iter().map(|node| amount(node)).max().unwrap_or(0)
}

fn describe_generic_resources(node: &Node, wanted: &[(&String, &u64)]) -> String {
    let mut amounts = Vec::new();
    for (kind, _) in wanted {
        let count = node.kinds.get(*kind).copied().unwrap_or_default();
        amounts.push(format!("{count} {kind}"));
    }
    format!("{}: {}", node.name, amounts.join(", "))
}

fn format_bytes(bytes: i64) -> String {
    let mib = bytes / BYTES_PER_MIB;
    match mib {
        MIN_MIB_SHOWN_AS_GIB.. => format!("{} GiB", mib / 1024),
        _ => format!("{mib} MiB"),
    }
}

/// Shows up to three decimals: 1_500_000_000 gives `1.5`, and 2_000_000_000 gives `2`.
fn format_cpus(nano: i64) -> String {
    let text = format!(
        "{}.{:03}",
        nano / NANOS_PER_CPU,
        nano % NANOS_PER_CPU / 1_000_000
    );
    text.trim_end_matches('0').trim_end_matches('.').to_owned()
}
