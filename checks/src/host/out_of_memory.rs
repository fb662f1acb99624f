use super::kernel_log::recent_kernel;
use std::collections::BTreeMap;
use swarm_facts::Host;
use swarm_facts::log::Line;
use swarm_model::freshness;
use swarm_model::phrase::joined;
use swarm_model::{CheckContext, CheckResult, Evidence, Findings, Remedy, Severity};

check! {
    /// The out-of-memory (OOM) killer of the kernel killed dockerd, containerd or another process on this node.
    ///
    /// ## Why it matters
    /// When dockerd is killed, its node is Down until it runs again, and a manager is missing from the quorum. When the host has no
    /// free memory the kernel kills whatever uses most, and that is often a database in a task. A process that exceeds the memory
    /// limit of its container is killed as well (`Memory cgroup out of memory`), and the task fails with exit code 137.
    /// A kill of the engine is an error for ten minutes, or until the host reboots, and then a warning.
    ///
    /// ## How to fix it
    /// Reserve memory for services (`--reserve-memory`) so that the scheduler does not overfill the node, set limits, drain
    /// managers, or add memory. Raise the limit of a container that needs more.
    ///
    /// ## When it is wrong
    /// When a limit is meant to end a process that leaks memory.
    ///
    /// Source: Linux `mm/oom_kill.c`.
    "host/out-of-memory": Warning, "the OOM killer killed processes on this node";
    healthy "the OOM killer killed no process recently";
    needs EngineLog, Memory;
    explains Resources;
    it measures;
    for each Host: run
}

/// A process that was killed.
struct Killed<'a> {
    pid: &'a str,
    name: &'a str,
    /// By the limit of a control group, and not because the host had no memory.
    by_limit: bool,
}

impl<'a> Killed<'a> {
    /// `Out of memory: Killed process 12 (java) total-vm:...`, `Kill process` before Linux 5.1.
    fn find(line: &'a Line) -> Option<Self> {
        let message = line.message.as_str();
        let rest = message
            .split_once("Killed process ")
            .or_else(|| message.split_once("Kill process "))?
            .1;
        let (pid, rest) = rest.split_once(" (")?;
        let name = rest.split(')').next()?;
        let by_limit = message.contains("Memory cgroup out of memory");
        (by_limit || message.contains("ut of memory")).then_some(Self {
            pid,
            name,
            by_limit,
        })
    }

    fn is_engine(&self) -> bool {
        matches!(self.name, "dockerd" | "containerd" | "dockerd-current")
    }
}

/// The remedy, if the line says that a program of the engine was killed at its own limit. Tasks do not count towards that limit.
pub(crate) fn raise_unit_limit(line: &Line, host: &Host) -> Option<Remedy> {
    let killed = Killed::find(line).filter(|killed| killed.is_engine() && killed.by_limit)?;
    let unit = if killed.name == "containerd" {
        "containerd.service"
    } else {
        "docker.service"
    };
    Some(remedy!("host/raise-unit-memory", host, unit))
}

fn run(host: &Host, ctx: &CheckContext<'_>, out: &mut Findings<'_>) -> CheckResult {
    let log = host.log.get()?;
    let kills: Vec<(&Line, Killed<'_>)> = recent_kernel(log, ctx, freshness::EVENT)
        .filter_map(|line| Some((line, Killed::find(line)?)))
        .collect();
    for (engine, by_limit) in [(true, false), (false, false), (false, true)] {
        let of_kind = |killed: &Killed<'_>| {
            killed.is_engine() == engine && (engine || killed.by_limit == by_limit)
        };
        let mut seen: BTreeMap<&str, usize> = BTreeMap::new();
        let mut lines = Vec::new();
        for (line, killed) in kills.iter().filter(|(_, killed)| of_kind(killed)) {
            *seen.entry(killed.name).or_default() += 1;
            lines.push((line, killed));
        }
        let Some((first, newest)) = lines.first() else {
            continue;
        };
        let names = joined(seen.iter().map(|(name, count)| format!("{name} ({count})")));
        let summary = match (engine, by_limit) {
            (true, _) if newest.by_limit => format!(
                "the OOM killer killed {} on {} at the memory limit of its unit",
                newest.name, host.name
            ),
            (true, _) => {
                format!(
                    "the OOM killer killed {} (pid {}) on {}",
                    newest.name, newest.pid, host.name
                )
            }
            (_, true) => format!(
                "the OOM killer killed {names} on {} for exceeding a container's memory limit",
                host.name
            ),
            _ => format!(
                "the OOM killer killed {names} because {} ran out of memory",
                host.name
            ),
        };
        let finding = out.report(host, summary, Evidence::log(log, first));
        finding.with_all(
            lines
                .iter()
                .skip(1)
                .take(3)
                .map(|(line, _)| Evidence::log(log, line)),
        );
        // If the engine stays down, `engine/unreachable` is the error.
        let mut of_this_boot = recent_kernel(log, ctx, freshness::RECENT)
            .take_while(|line| !line.message.contains("Linux version "));
        if engine && of_this_boot.any(|line| line == **first) {
            finding.severity(Severity::Error);
        }
        if let Ok(memory) = host.memory.get()
            && !newest.by_limit
        {
            let mib = |bytes: u64| bytes >> 20;
            let shown = format!(
                "{} MiB of {} MiB memory available now",
                mib(memory.available_bytes),
                mib(memory.total_bytes)
            );
            finding.with(Evidence::value(memory, shown));
        }
        finding.remedy(if let Some(remedy) = raise_unit_limit(first, host) {
            remedy
        } else if by_limit {
            remedy!("host/raise-memory-limit", host)
        } else {
            remedy!("host/reserve-memory", host)
        });
    }
    Ok(())
}
