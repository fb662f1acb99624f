use super::kernel_log::recent_kernel_lines;
use std::collections::BTreeMap;
use swarm_facts::log::{Line, Log};
use swarm_facts::{Host, Sourced};
use swarm_model::phrase::joined;
use swarm_model::{
    CheckContext, CheckResult, Evidence, Findings, Headline, Remedy, Severity, freshness,
};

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
    /// You can ignore this finding when a limit is meant to end a process that leaks memory.
    ///
    /// Source: Linux `mm/oom_kill.c`.
    "host/out-of-memory": Warning, "the OOM killer killed processes on this node";
    healthy "the OOM killer killed no process recently";
    needs EngineLog, Memory;
    explains Resources;
    it measures;
    for each Host: run
}

/// How many kills are quoted in addition to the newest one.
const MAX_OLDER_SHOWN: usize = 3;

/// Each kind of kill gets its own finding.
#[derive(Clone, Copy, PartialEq)]
enum KillKind {
    Engine,
    HostOutOfMemory,
    ContainerLimit,
}

/// A process that was killed.
struct Killed<'a> {
    line: &'a Line,
    pid: &'a str,
    name: &'a str,
    /// Whether the limit of a control group was reached, as opposed to the memory of the host.
    by_limit: bool,
}

impl<'a> Killed<'a> {
    /// `Out of memory: Killed process 12 (java) total-vm:...`, `Kill process` before Linux 5.1.
    fn find(line: &'a Line) -> Option<Self> {
        let message = line.message.as_str();
        let (_, rest) = message
            .split_once("Killed process ")
            .or_else(|| message.split_once("Kill process "))?;
        let (pid, rest) = rest.split_once(" (")?;
        let name = rest.split(')').next()?;
        let by_limit = message.contains("Memory cgroup out of memory");
        // The first letter is left out to match both "Out" and "out".
        (by_limit || message.contains("ut of memory")).then_some(Self {
            line,
            pid,
            name,
            by_limit,
        })
    }

    fn kind(&self) -> KillKind {
        if self.is_engine() {
            KillKind::Engine
        } else if self.by_limit {
            KillKind::ContainerLimit
        } else {
            KillKind::HostOutOfMemory
        }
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
    let kills: Vec<_> = recent_kernel_lines(log, ctx, freshness::EVENT)
        .filter_map(Killed::find)
        .collect();

    for kind in [
        KillKind::Engine,
        KillKind::HostOutOfMemory,
        KillKind::ContainerLimit,
    ] {
        let kills_of_kind: Vec<_> = kills
            .iter()
            .filter(|killed| killed.kind() == kind)
            .collect();
        report_kills(host, log, &kills_of_kind, ctx, out);
    }
    Ok(())
}

/// Reports kills of one kind, which are ordered newest first.
fn report_kills(
    host: &Host,
    log: &Sourced<Log>,
    kills: &[&Killed<'_>],
    ctx: &CheckContext<'_>,
    out: &mut Findings<'_>,
) {
    let [newest, older @ ..] = kills else {
        return;
    };

    let names = count_by_name(kills.iter().map(|killed| killed.name));
    let summary = summarize(newest, &names, host);
    let finding = out.report(host, summary, Evidence::log(log, newest.line));
    finding.with_all(
        older
            .iter()
            .take(MAX_OLDER_SHOWN)
            .map(|killed| Evidence::log(log, killed.line)),
    );

    // A kill of the engine is an error only while it is recent. If the engine stays down, `engine/unreachable` reports that.
    if newest.is_engine() && is_recent_and_since_boot(newest.line, log, ctx) {
        finding.severity(Severity::Error);
    }
    // The free memory of the host says nothing about a kill at the limit of a control group.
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
    finding.remedy(choose_remedy(newest, host));
}

/// The kernel logs its version when it boots, so the search goes back only to that line.
fn is_recent_and_since_boot(kill: &Line, log: &Sourced<Log>, ctx: &CheckContext<'_>) -> bool {
    recent_kernel_lines(log, ctx, freshness::RECENT)
        .take_while(|line| !line.message.contains("Linux version "))
        .any(|line| line == kill)
}

fn choose_remedy(killed: &Killed<'_>, host: &Host) -> Remedy {
    if let Some(remedy) = raise_unit_limit(killed.line, host) {
        remedy
    } else if killed.kind() == KillKind::ContainerLimit {
        remedy!("host/raise-memory-limit", host)
    } else {
        remedy!("host/reserve-memory", host)
    }
}

/// Lists each program with its number of kills: `java (2), node (1)`.
fn count_by_name<'a>(names: impl Iterator<Item = &'a str>) -> String {
    let mut counts: BTreeMap<&str, usize> = BTreeMap::new();
    for name in names {
        *counts.entry(name).or_default() += 1;
    }
    joined(
        counts
            .iter()
            .map(|(name, count)| format!("{name} ({count})")),
    )
}

fn summarize(newest: &Killed<'_>, names: &str, host: &Host) -> Headline {
    match newest.kind() {
        KillKind::Engine if newest.by_limit => headline!(
            "the OOM killer killed {} on {} at the memory limit of its unit",
            newest.name,
            host.name
        ),
        KillKind::Engine => {
            headline!(
                "the OOM killer killed {} (pid {}) on {}",
                newest.name,
                newest.pid,
                host.name
            )
        }
        KillKind::ContainerLimit => headline!(
            "the OOM killer killed {names} on {} for exceeding a container's memory limit",
            host.name
        ),
        KillKind::HostOutOfMemory => headline!(
            "the OOM killer killed {names} because {} ran out of memory",
            host.name
        ),
    }
}
