use super::kernel_log::recent_kernel_lines;
use swarm_catalogue::{ErrorClass, has_error};
use swarm_facts::log::{Line, Log};
use swarm_facts::{Host, Sourced};
use swarm_model::phrase::counted;
use swarm_model::{
    CheckContext, CheckResult, Condition, Confidence, Evidence, Findings, Remedy, Severity,
    freshness,
};

check! {
    /// The kernel reports disk errors, or processes that wait for a disk for minutes.
    ///
    /// ## Why it matters
    /// A manager writes each change to its raft log and waits for the disk. On a disk that fails or stalls it loses the leader
    /// role or drops out of the quorum. dockerd and tasks that wait for the disk do not answer. A file system with errors becomes
    /// read-only.
    ///
    /// ## How to fix it
    /// Check the disk and its connection: SMART values, the storage network, the limits of the cloud volume.
    ///
    /// Drain the node, and replace the disk if it fails.
    ///
    /// ## When it is wrong
    /// This finding can be wrong when the errors come from a device that the engine does not use, such as a removable
    /// medium. Errors of floppy and optical drives and of loop and network block devices are ignored.
    ///
    /// Source: Linux `block/blk-core.c`, `fs/ext4/super.c`, `fs/xfs/xfs_fsops.c`, `fs/btrfs/messages.c`, `kernel/hung_task.c`; swarmkit#2939.
    "host/disk-errors": Error, "the kernel reports disk errors";
    healthy "the kernel reports no disk errors";
    needs EngineLog, Disk;
    explains DiskIo;
    may rest on DiskIo;
    it measures;
    for each Host: run
}

/// How many log lines a finding quotes after the first one.
const MAX_FURTHER_LINES: usize = 3;

fn run(host: &Host, ctx: &CheckContext<'_>, out: &mut Findings<'_>) -> CheckResult {
    let log = host.log.get()?;
    let errors: Vec<_> = recent_kernel_lines(log, ctx, freshness::DAMAGE)
        .filter(|line| has_error(ErrorClass::DiskError, &line.message))
        .collect();
    let hung: Vec<_> = recent_kernel_lines(log, ctx, freshness::DAMAGE)
        .filter(|line| line.message.contains("blocked for more than"))
        .collect();

    if errors.is_empty() {
        report_hung_processes(host, log, &hung, out);
    } else {
        report_errors(host, log, &errors, &hung, out);
    }
    Ok(())
}

fn report_errors(
    host: &Host,
    log: &Sourced<Log>,
    errors: &[&Line],
    hung: &[&Line],
    out: &mut Findings<'_>,
) {
    let Some(first) = errors.first() else {
        return;
    };

    let on_device = parse_device(first)
        .map(|device| format!(" on {device}"))
        .unwrap_or_default();
    let summary = headline!(
        "the kernel of {} logged {}{on_device} in the last 24 hours",
        host.name,
        counted(errors.len(), "disk error")
    );

    let finding = out.report(host, summary, Evidence::log(log, first));
    finding.with_all(
        errors
            .iter()
            .skip(1)
            .chain(hung)
            .take(MAX_FURTHER_LINES)
            .map(|line| Evidence::log(log, line)),
    );
    if let Ok(disk) = host.disk.get() {
        let kind = disk.file_system.as_deref().unwrap_or("unknown file system");
        finding.with(Evidence::value(
            disk,
            format!("data root {} ({kind})", disk.path),
        ));
    }
    finding.remedy(check_disks(host));
}

/// Without a disk error, hung processes only suggest a stalled disk, so they are a warning.
fn report_hung_processes(host: &Host, log: &Sourced<Log>, hung: &[&Line], out: &mut Findings<'_>) {
    let Some(first) = hung.first() else {
        return;
    };

    let blocked = describe_blocked(first, hung.len());
    let summary = headline!(
        "{blocked} blocked for minutes on {}, which usually means a stalled disk",
        host.name
    );

    let finding = out.report(host, summary, Evidence::log(log, first));
    finding.with_all(
        hung.iter()
            .skip(1)
            .take(MAX_FURTHER_LINES)
            .map(|line| Evidence::log(log, line)),
    );
    finding
        .severity(Severity::Warning)
        .confidence(Confidence::Medium)
        .remedy(check_disks(host));
    finding.may_be_caused_by(Condition::DiskIo);
}

/// Reads the device from `dev sda`, `(device sda1)` or `XFS (dm-0)`.
fn parse_device(line: &Line) -> Option<&str> {
    let (_, rest) = ["dev ", "(device ", "XFS ("]
        .iter()
        .find_map(|prefix| line.message.split_once(prefix))?;
    let name = rest
        .split(|char: char| !char.is_ascii_alphanumeric() && char != '-')
        .next()?;
    (!name.is_empty()).then_some(name)
}

/// The subject and verb of the summary, such as "dockerd:812 and 2 other processes were".
fn describe_blocked(first: &Line, count: usize) -> String {
    // The line reads "INFO: task dockerd:812 blocked for more than 120 seconds."
    let process = first
        .message
        .split("task ")
        .nth(1)
        .and_then(|rest| rest.split(' ').next())
        .unwrap_or("a process");
    match count.saturating_sub(1) {
        0 => format!("{process} was"),
        1 => format!("{process} and 1 other process were"),
        others => format!("{process} and {others} other processes were"),
    }
}

fn check_disks(host: &Host) -> Remedy {
    remedy!("host/check-disks", host)
}
