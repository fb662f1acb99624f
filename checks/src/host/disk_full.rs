use std::collections::BTreeSet;
use swarm_catalogue::{Kind, shows};
use swarm_facts::host::{Bulk, ContainerLog, Disk};
use swarm_facts::log::{Level, Line, Log, Program};
use swarm_facts::{Gap, Host};
use swarm_model::freshness;
use swarm_model::phrase::mebibytes;
use swarm_model::remedy::shell_quote;
use swarm_model::{
    CheckContext, CheckResult, Condition, Evidence, Findings, Remedy, Severity, Target, Thresholds,
};

check! {
    /// The file system of the engine's data root has no free space, no free inodes, or is read-only. The file systems of
    /// /var/lib/containerd, /var/log and /run are checked as well. Of a host of which only the log was copied, the errors of dockerd
    /// about its own files count.
    ///
    /// ## Why it matters
    /// Tasks are rejected because images and containers cannot be written. A manager cannot append to the raft log and
    /// drops out of the quorum. An engine that starts on a full disk may leave a truncated raft log.
    ///
    /// ## How to fix it
    /// Free space before the engine is started again: old images and build caches, container logs without a size limit,
    /// unused volumes. A file system that became read-only usually had a disk error: check the kernel log.
    ///
    /// ## When it is wrong
    /// On a disk where so little free space is planned and monitored. `--threshold host/disk-full=10%` warns earlier.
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
const SEGMENT: u64 = 64 << 20;

fn run(host: &Host, ctx: &CheckContext<'_>, out: &mut Findings<'_>) -> CheckResult {
    let disk = match host.disk.get() {
        Ok(disk) => disk,
        Err(gap) => return by_log(host, gap, ctx, out),
    };
    others(host, ctx, out);
    let Some((severity, state)) = problem(disk, ctx.thresholds) else {
        return Ok(());
    };
    let shown = format!(
        "{}: {} of {} free, {} of {} inodes free{}",
        disk.path,
        mebibytes(disk.available_bytes),
        mebibytes(disk.size_bytes),
        disk.inodes_free,
        disk.inodes,
        if disk.read_only {
            ", mounted read-only"
        } else {
            ""
        }
    );
    // A log that takes a tenth of the disk.
    let logs = disk
        .largest_logs
        .iter()
        .filter(|log| !disk.read_only && log.bytes > disk.size_bytes / 10);
    let logs: Vec<&ContainerLog> = logs.collect();
    let of_log = logs.first().map(|log| {
        format!(
            "; the log of {} takes {}",
            owner(log, host).0,
            mebibytes(log.bytes)
        )
    });
    let bulk = if logs.is_empty() {
        disk.largest.first()
    } else {
        None
    };
    let of_bulk = bulk.map(|bulk| format!("; {} takes {}", bulk.path, mebibytes(bulk.bytes)));
    let summary = format!(
        "the data root {} {state}{}",
        disk.path,
        of_log.or(of_bulk).unwrap_or_default()
    );
    let finding = out.report(host, summary, Evidence::value(disk, shown));
    finding.severity(severity);
    if !disk.read_only
        && disk
            .task_database_bytes
            .is_some_and(|bytes| bytes > disk.size_bytes / 4)
    {
        finding.rests_on(Condition::TaskDatabase);
    }
    if let Ok(log) = host.log.get()
        && let Some(line) = write_error(log)
    {
        finding.with(Evidence::log(log, line));
    }
    finding.remedy(
        if let Some(bulk) = bulk.filter(|bulk| !can_be_pruned(bulk)) {
            // The journal of a database is a .log too, so the folder has to say the same.
            if bulk.is_file
                && !bulk.is_inside
                && bulk.path.ends_with(".log")
                && bulk.path.contains("/log/")
            {
                remedy!("host/empty-other-log", host, path = bulk.path)
            } else {
                remedy!("host/shrink-bulk", host, path = bulk.path)
            }
        } else if logs.is_empty() {
            with_room(remedy(host, &disk.path, disk.read_only), host, disk)
        } else {
            limit_logs(host, disk, &logs)
        },
    );
    Ok(())
}

/// The free space of the data root, if all disks of the host were seen to have room.
pub(crate) fn free_space(host: &Host, ctx: &CheckContext<'_>) -> Option<Evidence> {
    let (disk, others) = (host.disk.get().ok()?, host.other_disks.get().ok()?);
    let has_room = others
        .iter()
        .chain([&disk.value])
        .all(|disk| problem(disk, ctx.thresholds).is_none());
    has_room.then(|| {
        Evidence::value(
            disk,
            format!("{} has {} free", disk.path, mebibytes(disk.available_bytes)),
        )
    })
}

/// Pruning frees nothing in a volume or outside the data root, except in the image store of containerd. Its folders are named after
/// its plugins, and deleting files there damages images.
fn can_be_pruned(bulk: &Bulk) -> bool {
    let is_in_store = bulk.path.contains("/io.containerd.");
    (bulk.is_inside || is_in_store) && !bulk.path.contains("/volumes/")
}

/// The service that writes a log, or else its container; and whether it is a service.
fn owner<'a>(log: &'a ContainerLog, host: &'a Host) -> (&'a str, bool) {
    let mut containers = host.containers.items().iter();
    match containers.find(|container| {
        container.id.as_str() == log.container && !container.service_name.is_empty()
    }) {
        Some(container) => (&container.service_name, true),
        None => (log.container.get(..12).unwrap_or(&log.container), false),
    }
}

/// Without a free block the engine cannot store that an image is gone, and prunes nothing.
fn with_room(mut remedy: Remedy, host: &Host, disk: &Disk) -> Remedy {
    if disk.available_bytes == 0 && !disk.read_only {
        let logs = disk.largest_logs.iter().filter(|log| log.bytes > 0).take(1);
        remedy.steps.insert(
            0,
            step!("host/make-room", host).running(logs.map(|log| emptied(log, disk))),
        );
    }
    remedy
}

fn emptied(log: &ContainerLog, disk: &Disk) -> String {
    format!(
        "truncate -s 0 {}",
        shell_quote(&format!("{}/{}", disk.path, log.path()))
    )
}

fn limit_logs(host: &Host, disk: &Disk, logs: &[&ContainerLog]) -> Remedy {
    let services: BTreeSet<&str> = logs
        .iter()
        .map(|log| owner(log, host))
        .filter(|it| it.1)
        .map(|it| it.0)
        .collect();
    let limit = |service: &&str| {
        let options = "--log-driver json-file --log-opt max-size=10m --log-opt max-file=3";
        format!(
            "docker service update -d {options} {}",
            shell_quote(service)
        )
    };
    let mut steps =
        vec![step!("host/empty-log", host).running(logs.iter().map(|log| emptied(log, disk)))];
    if !services.is_empty() {
        steps.push(
            step!("host/limit-log-size", Target::AnyManager).running(services.iter().map(limit)),
        );
    }
    remedy!("host/empty-largest-log", host, path = disk.path).then(steps)
}

fn remedy(host: &Host, folder: &str, read_only: bool) -> Remedy {
    if read_only {
        remedy!("host/make-writable", host, folder)
    } else {
        remedy!("host/free-data-root", host, folder)
    }
}

/// How often a failed write has to be logged where the file system itself is not visible, and how old the last may be.
const OFTEN: u32 = 2;

/// A file system that is not visible, as that of a host whose log was copied: what the running engine could not write there.
fn by_log(host: &Host, gap: Gap, ctx: &CheckContext<'_>, out: &mut Findings<'_>) -> CheckResult {
    let log = host.log.get()?;
    let now = log.now(ctx.snapshot.taken);
    let is_present = |line: &&Line| {
        line.at
            .is_none_or(|at| now.duration_since(at) <= freshness::RECENT)
    };
    // The error with which dockerd exits is judged by `engine/unreachable`; it has another level.
    let by_engine = |line: &&Line| line.program == Program::Engine && line.level == Level::Error;
    let lines = log.lines.iter().filter(by_engine).filter(is_present);
    let failed: Vec<_> = lines
        .filter_map(|line| Some((line, own_file(line)?)))
        .collect();
    let Some((last, (folder, read_only))) = failed.last() else {
        return Err(gap);
    };
    if log.shows_less(failed.iter().map(|(line, _)| line.repeated).sum(), OFTEN) {
        return Err(gap);
    }
    let state = if *read_only {
        "is on a file system that is mounted read-only"
    } else {
        "is full"
    };
    let summary = format!("dockerd cannot write its files because the data root {folder} {state}");
    out.report(host, summary, Evidence::log(log, last))
        .remedy(remedy(host, folder, *read_only));
    Ok(())
}

/// The data root in which dockerd could not write a file of its own, and whether that is read-only. Control groups and the paths
/// that services mount give the same errors.
fn own_file(line: &Line) -> Option<(&str, bool)> {
    let of_text = |text: &'_ str| {
        let read_only = text.contains(": read-only file system");
        let at = text
            .find(": no space left on device")
            .or_else(|| text.find(": read-only file system"))?;
        let start = text.get(..at)?.rfind(char::is_whitespace)? + 1;
        let folders = [
            "/containers/",
            "/overlay2/",
            "/image/",
            "/swarm/",
            "/network/files/",
            "/tmp/",
        ];
        let path = text.get(start..at)?;
        let end = folders
            .iter()
            .filter_map(|folder| path.find(folder))
            .min()?;
        path.get(..end)?
            .ends_with("docker")
            .then_some((start..start + end, read_only))
    };
    [line.message.as_str(), line.error()]
        .into_iter()
        .find_map(|text| {
            let (range, read_only) = of_text(text)?;
            Some((text.get(range)?, read_only))
        })
}

/// The other file systems that the engine and the host write to. Nothing is judged of what is not visible.
fn others(host: &Host, ctx: &CheckContext<'_>, out: &mut Findings<'_>) {
    let Ok(disks) = host.other_disks.get() else {
        return;
    };
    for disk in disks.iter() {
        let Some((severity, state)) = problem(disk, ctx.thresholds) else {
            continue;
        };
        let (use_of, severity) = match disk.path.as_str() {
            CONTAINERD_ROOT => ("containerd cannot store images and containers", severity),
            "/run" => ("the engine cannot start containers", severity),
            // A full log disk stops the log, and mostly nothing else.
            _ => ("log lines are lost", Severity::Warning),
        };
        let summary = format!("{} {state}: {use_of}", disk.path);
        let shown = format!(
            "{}: {} of {} free, {} of {} inodes free",
            disk.path,
            mebibytes(disk.available_bytes),
            mebibytes(disk.size_bytes),
            disk.inodes_free,
            disk.inodes
        );
        let remedy = match disk.path.as_str() {
            CONTAINERD_ROOT => remedy(host, CONTAINERD_ROOT, disk.read_only),
            path => remedy!("host/free-disk", host, path),
        };
        out.report(host, summary, Evidence::value(disks, shown))
            .severity(severity)
            .remedy(remedy);
    }
}

/// The severity and the state, as a phrase that follows the path.
fn problem(disk: &Disk, thresholds: Thresholds) -> Option<(Severity, String)> {
    // Small file systems in memory need no segment of the raft log.
    if disk.path == "/run" && !disk.read_only && disk.available_bytes > disk.size_bytes / 50 {
        return None;
    }
    let free = mebibytes(disk.available_bytes);
    let below = |part: u64, of: u64, whole: u64| whole > 0 && part < whole / of;
    if disk.read_only {
        return Some((
            Severity::Error,
            "is on a file system that is mounted read-only".to_owned(),
        ));
    }
    if disk.size_bytes > 0 && disk.available_bytes < SEGMENT {
        return Some((Severity::Error, format!("is full: {free} free")));
    }
    if below(disk.inodes_free, 100, disk.inodes) {
        return Some((
            Severity::Error,
            format!(
                "has no free inodes: {} of {} free",
                disk.inodes_free, disk.inodes
            ),
        ));
    }
    let low = match thresholds.disk_free_percent {
        Some(percent) => disk.available_bytes < disk.size_bytes / 100 * u64::from(percent),
        None => below(disk.available_bytes, 50, disk.size_bytes) && disk.available_bytes < 1 << 30,
    };
    if low {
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

fn write_error(log: &Log) -> Option<&Line> {
    log.lines
        .iter()
        .rev()
        .find(|line| shows(Kind::WriteRefused, &line.text()))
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
            |disk: &Disk| problem(disk, Thresholds::default()).map(|(severity, _)| severity);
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
            |free| problem(&disk(100_000, free, 500), early).map(|(severity, _)| severity);
        assert_eq!(
            [severity(9_999), severity(10_001), severity(63)],
            [Some(Severity::Warning), None, Some(Severity::Error)]
        );
    }
}
