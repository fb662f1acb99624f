use std::collections::BTreeSet;
use swarm_catalogue::{ErrorClass, has_error};
use swarm_facts::host::{Bulk, ContainerLog, Disk};
use swarm_facts::log::{Level, Line, Log, Program};
use swarm_facts::{Gap, Host};
use swarm_model::UpdateOption;
use swarm_model::phrase::mebibytes;
use swarm_model::remedy::shell_quote;
use swarm_model::service_change::update_command;
use swarm_model::{
    CheckContext, CheckResult, Condition, Evidence, Findings, Remedy, Severity, Target, Thresholds,
    freshness,
};

check! {
    /// The file system of the engine's data root is out of space, out of inodes, or read-only.
    ///
    /// ## Why it matters
    /// Tasks are rejected because images and containers cannot be written. A manager cannot append to the raft log and
    /// drops out of the quorum. An engine that starts on a full disk may leave a truncated raft log. The file systems of
    /// /var/lib/containerd, /var/log and /run are checked as well. If only a copy of the log is available, the check looks
    /// for errors that dockerd logged about its own files.
    ///
    /// ## How to fix it
    /// Free space before the engine is started again: old images and build caches, container logs without a size limit,
    /// unused volumes. A file system that became read-only usually had a disk error: check the kernel log.
    ///
    /// ## When it is wrong
    /// You can ignore this finding on a disk where so little free space is planned and monitored.
    /// `--threshold host/disk-full=10%` warns earlier.
    ///
    /// Source: etcd `wal` preallocates segments of 64 MB; Docker docs "Prune unused Docker objects".
    "host/disk-full": Error, "the disk of the engine's data root is full or read-only";
    healthy "the engine's data root has free space and is writable";
    needs Disk, EngineLog, Containers;
    explains DiskSpace;
    may rest on TaskDatabase;
    it measures;
    for each Host: run
}

const CONTAINERD_ROOT: &str = "/var/lib/containerd";

/// The size of a new segment of the raft log, in bytes.
const RAFT_SEGMENT_BYTES: u64 = 64 << 20;

/// The files that fill the disk of the data root.
enum Culprit<'a> {
    /// Container logs that each take more than a tenth of the disk.
    Logs(Vec<&'a ContainerLog>),
    /// The largest file or folder.
    Path(&'a Bulk),
    Unknown,
}

fn run(host: &Host, ctx: &CheckContext<'_>, out: &mut Findings<'_>) -> CheckResult {
    let disk = match host.disk.get() {
        Ok(disk) => disk,
        Err(gap) => return report_from_log(host, gap, ctx, out),
    };
    report_other_disks(host, ctx, out);
    let Some((severity, state)) = assess_disk(disk, ctx.thresholds) else {
        return Ok(());
    };

    let mut shown = describe_usage(disk);
    if disk.read_only {
        shown.push_str(", mounted read-only");
    }

    let culprit = find_culprit(disk);
    let summary = format!(
        "the data root {} {state}{}",
        disk.path,
        describe_culprit(&culprit, host).unwrap_or_default()
    );

    let finding = out.report(host, summary, Evidence::value(disk, shown));
    finding.severity(severity);
    let has_large_task_database = disk
        .task_database_bytes
        .is_some_and(|bytes| bytes > disk.size_bytes / 4);
    // A tasks.db that takes a quarter of the disk can explain why it is full, but not why it is read-only.
    if has_large_task_database && !disk.read_only {
        finding.may_be_caused_by(Condition::TaskDatabase);
    }
    if let Ok(log) = host.log.get()
        && let Some(line) = find_write_error(log)
    {
        finding.with(Evidence::log(log, line));
    }
    finding.remedy(choose_remedy(host, disk, &culprit));
    Ok(())
}

fn find_culprit(disk: &Disk) -> Culprit<'_> {
    let large_logs: Vec<_> = disk
        .largest_logs
        .iter()
        .filter(|log| log.bytes > disk.size_bytes / 10)
        .collect();
    // Logs on a read-only disk cannot be emptied.
    if large_logs.is_empty() || disk.read_only {
        disk.largest.first().map_or(Culprit::Unknown, Culprit::Path)
    } else {
        Culprit::Logs(large_logs)
    }
}

/// The clause that ends the summary.
fn describe_culprit(culprit: &Culprit<'_>, host: &Host) -> Option<String> {
    match culprit {
        Culprit::Logs(logs) => {
            let log = logs.first()?;
            let short_id = log.container.get(..12).unwrap_or(&log.container);
            let writer = service_of_log(log, host).unwrap_or(short_id);
            Some(format!(
                "; the log of {writer} takes {}",
                mebibytes(log.bytes)
            ))
        }
        Culprit::Path(bulk) => Some(format!("; {} takes {}", bulk.path, mebibytes(bulk.bytes))),
        Culprit::Unknown => None,
    }
}

fn describe_usage(disk: &Disk) -> String {
    format!(
        "{}: {} of {} free, {} of {} inodes free",
        disk.path,
        mebibytes(disk.available_bytes),
        mebibytes(disk.size_bytes),
        disk.inodes_free,
        disk.inodes
    )
}

fn choose_remedy(host: &Host, disk: &Disk, culprit: &Culprit<'_>) -> Remedy {
    match culprit {
        Culprit::Logs(logs) => limit_logs(host, disk, logs),
        Culprit::Path(bulk) if !can_be_pruned(bulk) => {
            // The journal of a database also ends in .log and must not be emptied, so require a log folder too.
            let is_log_file =
                bulk.is_file && bulk.path.ends_with(".log") && bulk.path.contains("/log/");
            let is_in_data_root = bulk.is_inside;
            if is_log_file && !is_in_data_root {
                remedy!("host/empty-other-log", host, path = bulk.path)
            } else {
                remedy!("host/shrink-bulk", host, path = bulk.path)
            }
        }
        Culprit::Path(_) | Culprit::Unknown => {
            with_step_to_make_room(restore_writes(host, &disk.path, disk.read_only), host, disk)
        }
    }
}

/// The free space of the data root, if all disks of the host were seen to have room.
pub(crate) fn free_space(host: &Host, ctx: &CheckContext<'_>) -> Option<Evidence> {
    let disk = host.disk.get().ok()?;
    let others = host.other_disks.get().ok()?;
    let has_room = others
        .iter()
        .chain([&disk.value])
        .all(|disk| assess_disk(disk, ctx.thresholds).is_none());
    has_room.then(|| {
        Evidence::value(
            disk,
            format!("{} has {} free", disk.path, mebibytes(disk.available_bytes)),
        )
    })
}

/// Pruning frees space in the data root and in the image store of containerd, but not in volumes.
fn can_be_pruned(bulk: &Bulk) -> bool {
    // The folders of the store are named after containerd's plugins. Deleting files there by hand damages images.
    let is_in_store = bulk.path.contains("/io.containerd.");
    (bulk.is_inside || is_in_store) && !bulk.path.contains("/volumes/")
}

fn service_of_log<'a>(log: &ContainerLog, host: &'a Host) -> Option<&'a str> {
    let container = host.containers.items().iter().find(|container| {
        container.id.as_str() == log.container && !container.service_name.is_empty()
    })?;
    Some(&container.service_name)
}

/// Without a single free block, the engine cannot record that an image is gone, so room must be made before pruning.
fn with_step_to_make_room(mut remedy: Remedy, host: &Host, disk: &Disk) -> Remedy {
    if disk.available_bytes == 0 && !disk.read_only {
        let logs = disk.largest_logs.iter().filter(|log| log.bytes > 0).take(1);
        remedy.steps.insert(
            0,
            step!("host/make-room", host)
                .with_commands(logs.map(|log| truncate_command(log, disk))),
        );
    }
    remedy
}

fn truncate_command(log: &ContainerLog, disk: &Disk) -> String {
    format!(
        "truncate -s 0 {}",
        shell_quote(&format!("{}/{}", disk.path, log.path()))
    )
}

fn limit_logs(host: &Host, disk: &Disk, logs: &[&ContainerLog]) -> Remedy {
    let services: BTreeSet<&str> = logs
        .iter()
        .filter_map(|log| service_of_log(log, host))
        .collect();
    let limit = |service: &&str| {
        let changes = [
            UpdateOption::Detach.on(),
            UpdateOption::LogDriver.with("json-file"),
            UpdateOption::LogOpt.with("max-size=10m"),
            UpdateOption::LogOpt.with("max-file=3"),
        ];
        update_command(changes, service)
    };

    let mut steps = vec![
        step!("host/empty-log", host)
            .with_commands(logs.iter().map(|log| truncate_command(log, disk))),
    ];
    if !services.is_empty() {
        steps.push(
            step!("host/limit-log-size", Target::AnyManager)
                .with_commands(services.iter().map(limit)),
        );
    }
    remedy!("host/empty-largest-log", host, path = disk.path).then(steps)
}

fn restore_writes(host: &Host, folder: &str, read_only: bool) -> Remedy {
    if read_only {
        remedy!("host/make-writable", host, folder)
    } else {
        remedy!("host/free-data-root", host, folder)
    }
}

/// How many failed writes the log must show if the file system itself cannot be inspected.
const MIN_FAILED_WRITES: u32 = 2;

/// If the file system cannot be inspected, as with a copied log, looks for recent failed writes of the engine.
/// Without enough of them the check stays undecided, and returns `gap`: the reason why the disk was not read.
fn report_from_log(
    host: &Host,
    gap: Gap,
    ctx: &CheckContext<'_>,
    out: &mut Findings<'_>,
) -> CheckResult {
    let log = host.log.get()?;
    let now = log.now(ctx.snapshot.taken);
    let is_recent = |line: &&Line| {
        line.at
            .is_none_or(|at| now.duration_since(at) <= freshness::RECENT)
    };
    // The error with which dockerd exits has another log level, and `engine/unreachable` judges it.
    let by_engine = |line: &&Line| line.program == Program::Engine && line.level == Level::Error;
    let lines = log.lines.iter().filter(by_engine).filter(is_recent);
    let failed: Vec<_> = lines
        .filter_map(|line| Some((line, find_failed_write(line)?)))
        .collect();
    let Some((last, FailedWrite { folder, read_only })) = failed.last() else {
        return Err(gap);
    };
    let failure_count = failed.iter().map(|(line, _)| line.repeated).sum();
    let has_too_few_failures = log.shows_less(failure_count, MIN_FAILED_WRITES);
    if has_too_few_failures {
        return Err(gap);
    }

    let state = if *read_only {
        "is on a file system that is mounted read-only"
    } else {
        "is full"
    };
    let summary = format!("dockerd cannot write its files because the data root {folder} {state}");
    out.report(host, summary, Evidence::log(log, last))
        .remedy(restore_writes(host, folder, *read_only));
    Ok(())
}

struct FailedWrite<'a> {
    /// The data root.
    folder: &'a str,
    read_only: bool,
}

fn find_failed_write(line: &Line) -> Option<FailedWrite<'_>> {
    parse_failed_write(&line.message).or_else(|| parse_failed_write(line.error()))
}

/// Finds the data root in a text such as `write /var/lib/docker/image/x: no space left on device`.
///
/// Accepts only dockerd's own files, because control groups and paths that services mount cause the same errors.
fn parse_failed_write(text: &str) -> Option<FailedWrite<'_>> {
    let read_only = text.contains(": read-only file system");
    let at = text
        .find(": no space left on device")
        .or_else(|| text.find(": read-only file system"))?;
    let start = text.get(..at)?.rfind(char::is_whitespace)? + 1;
    let path = text.get(start..at)?;

    let folders_in_data_root = [
        "/containers/",
        "/overlay2/",
        "/image/",
        "/swarm/",
        "/network/files/",
        "/tmp/",
    ];
    let end = folders_in_data_root
        .iter()
        .filter_map(|folder| path.find(folder))
        .min()?;
    let folder = path.get(..end)?;
    folder
        .ends_with("docker")
        .then_some(FailedWrite { folder, read_only })
}

/// Checks the other file systems that the engine and the host write to, as far as they are visible.
fn report_other_disks(host: &Host, ctx: &CheckContext<'_>, out: &mut Findings<'_>) {
    let Ok(disks) = host.other_disks.get() else {
        return;
    };
    for disk in disks.iter() {
        let Some((severity, state)) = assess_disk(disk, ctx.thresholds) else {
            continue;
        };

        let (impact, severity) = match disk.path.as_str() {
            CONTAINERD_ROOT => ("containerd cannot store images and containers", severity),
            "/run" => ("the engine cannot start containers", severity),
            // A full log disk stops the log, and mostly nothing else.
            _ => ("log lines are lost", Severity::Warning),
        };
        let summary = format!("{} {state}: {impact}", disk.path);
        let shown = describe_usage(disk);
        let remedy = match disk.path.as_str() {
            CONTAINERD_ROOT => restore_writes(host, CONTAINERD_ROOT, disk.read_only),
            path => remedy!("host/free-disk", host, path),
        };
        out.report(host, summary, Evidence::value(disks, shown))
            .severity(severity)
            .remedy(remedy);
    }
}

/// Returns the severity and a phrase such as "is full", or `None` for a healthy disk.
fn assess_disk(disk: &Disk, thresholds: Thresholds) -> Option<(Severity, String)> {
    // /run is small and holds no raft log, so 2% of free space is enough there.
    if disk.path == "/run" && !disk.read_only && disk.available_bytes > disk.size_bytes / 50 {
        return None;
    }
    let free = mebibytes(disk.available_bytes);

    if disk.read_only {
        return Some((
            Severity::Error,
            "is on a file system that is mounted read-only".to_owned(),
        ));
    }
    let is_size_known = disk.size_bytes > 0;
    if is_size_known && disk.available_bytes < RAFT_SEGMENT_BYTES {
        return Some((Severity::Error, format!("is full: {free} free")));
    }
    // Less than 1% of free inodes counts as none.
    if disk.inodes_free < disk.inodes / 100 {
        return Some((
            Severity::Error,
            format!(
                "has no free inodes: {} of {} free",
                disk.inodes_free, disk.inodes
            ),
        ));
    }

    let is_almost_full = match thresholds.disk_free_percent {
        Some(percent) => disk.available_bytes < disk.size_bytes / 100 * u64::from(percent),
        // The default is less than 2% and less than 1 GiB.
        None => disk.available_bytes < disk.size_bytes / 50 && disk.available_bytes < 1 << 30,
    };
    if is_almost_full {
        return Some((
            Severity::Warning,
            format!(
                "is almost full: {free} of {} free",
                mebibytes(disk.size_bytes)
            ),
        ));
    }
    None
}

fn find_write_error(log: &Log) -> Option<&Line> {
    log.lines
        .iter()
        .rfind(|line| has_error(ErrorClass::WriteRefused, &line.text()))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn disk(size_mib: u64, free_mib: u64, inodes_free: u64) -> Disk {
        Disk {
            task_database_bytes: None,
            largest_logs: Vec::new(),
            largest: Vec::new(),
            path: "/var/lib/docker".into(),
            size_bytes: size_mib << 20,
            available_bytes: free_mib << 20,
            inodes: 1000,
            inodes_free,
            read_only: false,
            file_system: None,
        }
    }

    #[test]
    fn the_severity_follows_the_free_space() {
        let severity =
            |disk: &Disk| assess_disk(disk, Thresholds::default()).map(|(severity, _)| severity);
        assert_eq!(severity(&disk(100_000, 63, 500)), Some(Severity::Error));
        assert_eq!(severity(&disk(100_000, 900, 500)), Some(Severity::Warning));
        assert_eq!(severity(&disk(20_000, 900, 500)), None);
        assert_eq!(severity(&disk(100_000, 50_000, 9)), Some(Severity::Error));
        assert_eq!(
            severity(&Disk {
                inodes: 0,
                ..disk(100_000, 50_000, 0)
            }),
            None
        );
        assert_eq!(
            severity(&Disk {
                read_only: true,
                ..disk(100_000, 50_000, 500)
            }),
            Some(Severity::Error)
        );
        let early = Thresholds {
            disk_free_percent: Some(10),
            ..Thresholds::default()
        };
        let severity =
            |free| assess_disk(&disk(100_000, free, 500), early).map(|(severity, _)| severity);
        assert_eq!(
            [severity(9_999), severity(10_001), severity(63)],
            [Some(Severity::Warning), None, Some(Severity::Error)]
        );
    }
}
