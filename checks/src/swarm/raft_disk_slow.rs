use super::line_age::is_recent;
use swarm_catalogue::engine_version::EngineVersion;
use swarm_facts::log::{Line, Program, split_at_part};
use swarm_facts::{Host, SignedDuration};
use swarm_model::engine::copied_log::may_be_manager;
use swarm_model::phrase::counted;
use swarm_model::{CheckContext, CheckResult, Evidence, Findings, freshness};

check! {
    /// The disk of a manager is too slow for the raft log.
    ///
    /// ## Why it matters
    /// Raft writes each change to disk before it confirms it. A write that takes seconds delays heartbeats: the managers elect
    /// a new leader, nodes change to Unknown, and tasks restart on other nodes.
    ///
    /// ## How to fix it
    /// Put `swarm/` of the data root on a fast local disk, move other load off the disk, and do not suspend several manager
    /// VMs at once for snapshots.
    ///
    /// ## When it is wrong
    /// This finding can be wrong after a long stall that does not repeat, such as a VM snapshot. The check reports stalls
    /// of the last hour. Engines from 23.0 do not log slow writes. With these engines, only the kernel reports a stall,
    /// after two minutes. If the kernel has logged none, the check is skipped.
    ///
    /// Source: etcd `wal/wal.go` (the warning of engines up to 20.10), Linux `kernel/hung_task.c`; moby#36245, moby#35210.
    "swarm/raft-disk-slow": Warning, "the disk is too slow for the raft log";
    healthy "no slow write of the raft log in the last hour";
    needs Info, EngineLog, Version;
    shows RaftDisk;
    for each Host: run
}

/// This many stalls are reported, however short they are.
const MIN_SLOW_WRITES: u64 = 3;
/// A single stall is reported if it lasts this long.
const MIN_LONG_STALL: SignedDuration = SignedDuration::from_secs(5);
/// The first major version of the engine that no longer logs slow writes.
const FIRST_SILENT_MAJOR: u16 = 23;

fn run(host: &Host, ctx: &CheckContext<'_>, out: &mut Findings<'_>) -> CheckResult {
    // Only managers log etcd's warnings. A log that was copied off a node does not show the role, so it is searched too.
    if !may_be_manager(host)? {
        return Ok(());
    }

    let log = host.log.get()?;
    let now = log.now(ctx.snapshot.taken);
    // If the engine answers, `may_be_manager` has confirmed that it is a manager. A copied log may come from a worker,
    // so its kernel lines prove nothing about raft.
    let is_known_manager = host.info.get().is_ok();
    // etcd writes no timestamp, so its lines count as recent only if journald or syslog has added one.
    let slow: Vec<(&Line, f64)> = log
        .lines
        .iter()
        .filter(|line| is_recent(line, now, freshness::EVENT))
        .filter(|line| is_known_manager || line.program != Program::Kernel)
        .filter_map(|line| Some((line, stall_seconds(line)?)))
        .collect();
    // If the engine does not log slow writes, finding none must not count as healthy.
    if slow.is_empty()
        && EngineVersion::of_host(host).is_some_and(|version| version.0 >= FIRST_SILENT_MAJOR)
    {
        return Err(log.not_applicable("engines from 23.0 do not log slow writes of the raft log"));
    }
    let Some((last, _)) = slow.last() else {
        return Ok(());
    };

    let longest = slow.iter().map(|(_, seconds)| *seconds).fold(0.0, f64::max);
    let writes = slow
        .iter()
        .map(|(line, _)| u64::from(line.repeated.max(1)))
        .sum::<u64>();
    // One short stall is a busy moment, not a slow disk.
    if writes < MIN_SLOW_WRITES && longest < MIN_LONG_STALL.as_secs_f64() {
        return Ok(());
    }

    let stalls = counted(writes, "write stall");
    let summary = format!(
        "{stalls} on the disk of this manager in the last hour, the longest {longest:.1} s"
    );
    out.report(host, summary, Evidence::log(log, last))
        .remedy(remedy!("swarm/use-faster-disk", host));
    Ok(())
}

/// The seconds for which a write was stalled: etcd's `sync duration of 6.112075994s, expected less than 1s`, or the kernel's
/// `INFO: task dockerd:812 blocked for more than 120 seconds.`
fn stall_seconds(line: &Line) -> Option<f64> {
    if line.program == Program::Kernel {
        let (task, rest) = split_at_part(&line.message, " blocked for more than ")?;
        let seconds = rest.split_once(' ')?.0.parse().ok()?;
        return task.contains("task dockerd:").then_some(seconds);
    }

    let (_, rest) = split_at_part(&line.message, "sync duration of ")?;
    let (duration, _) = rest.split_once(", expected less than")?;
    if let Some(milliseconds) = duration.strip_suffix("ms") {
        return milliseconds.parse::<f64>().ok().map(|value| value / 1000.0);
    }
    // Go writes longer durations as `6.5s` or `1m2.5s`.
    let (minutes, seconds) = duration.split_once('m').unwrap_or(("0", duration));
    let seconds: f64 = seconds.strip_suffix('s')?.parse().ok()?;
    Some(minutes.parse::<f64>().ok()? * 60.0 + seconds)
}

#[cfg(test)]
mod tests {
    use super::stall_seconds;
    use std::collections::BTreeMap;
    use swarm_facts::log::{Level, Line, Program};

    fn stall(program: Program, message: &str) -> Option<f64> {
        stall_seconds(&Line {
            file: "messages".into(),
            number: 1,
            at: None,
            host: None,
            program,
            pid: None,
            level: Level::Unknown,
            message: message.into(),
            fields: BTreeMap::new(),
            repeated: 1,
            truncated: false,
        })
    }

    #[test]
    fn reads_the_stalls_of_etcd_and_of_the_kernel() {
        let etcd = |duration: &str| {
            stall(
                Program::Engine,
                &format!("sync duration of {duration}, expected less than 1s"),
            )
        };
        assert_eq!(etcd("6.5s"), Some(6.5));
        assert_eq!(etcd("1m2.5s"), Some(62.5));
        assert_eq!(etcd("1500ms"), Some(1.5));
        let kernel =
            |task: &str| format!("INFO: task {task}:812 blocked for more than 120 seconds.");
        assert_eq!(stall(Program::Kernel, &kernel("dockerd")), Some(120.0));
        assert_eq!(stall(Program::Kernel, &kernel("jbd2/sda1-8")), None);
        assert_eq!(etcd("soon"), None);
    }
}
