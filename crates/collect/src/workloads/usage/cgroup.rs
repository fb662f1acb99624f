//! The limits and counters of a control group, in version 1 and 2.

use crate::io_gap;
use crate::workloads::netns::Process;
use std::path::{Path, PathBuf};
use swarm_facts::usage::{Gauge, Resource};
use swarm_facts::{ContainerId, GapReason};

/// The most processes of a task that are looked at.
const MAX_PROCESSES: usize = 128;
/// Version 1 writes a number near 2^63 for no limit.
const UNLIMITED: u64 = 1 << 60;

/// The folder of each controller. In cgroup v2 all are the same. In v1, a disabled controller has none.
pub(super) struct Cgroup {
    cpu: Option<PathBuf>,
    memory: Option<PathBuf>,
    pids: Option<PathBuf>,
}

/// The counters of a CPU limit.
#[derive(Clone, Copy)]
pub(super) struct Throttling {
    millicpus: u64,
    periods: u64,
    throttled: u64,
}

impl Throttling {
    /// Nearly every task with a limit is throttled a few times while it starts.
    pub(super) fn is_frequent(self) -> bool {
        const MIN_THROTTLED_PERIODS: u64 = 20;
        self.throttled >= MIN_THROTTLED_PERIODS
    }

    /// Computes the percentage of throttled periods since `before`. If too few periods have passed, it counts from the task's start.
    pub(super) fn since(self, before: Self) -> Gauge {
        const MIN_PERIODS: u64 = 3;
        let periods = self.periods.saturating_sub(before.periods);
        let hits = self.throttled.saturating_sub(before.throttled);
        let used = if periods >= MIN_PERIODS {
            hits * 100 / periods
        } else {
            self.throttled * 100 / self.periods.max(1)
        };
        Gauge {
            resource: Resource::Cpu,
            used,
            limit: self.millicpus,
            hits,
        }
    }
}

impl Cgroup {
    pub(super) fn find(process: &Process, container: &ContainerId) -> Option<Self> {
        Self::parse(
            &process.table("cgroup"),
            container.as_str(),
            Path::new("/sys/fs/cgroup"),
        )
    }

    /// Parses `/proc/PID/cgroup`, whose lines have the form `ID:CONTROLLERS:/PATH`.
    fn parse(table: &str, container: &str, root: &Path) -> Option<Self> {
        let hierarchies: Vec<_> = table
            .lines()
            .filter_map(|line| line.split_once(':')?.1.split_once(":/"))
            // A group without the container's ID in its path is not its own, and counts other processes too.
            .filter(|(_, path)| path.contains(container))
            .collect();
        if hierarchies.is_empty() {
            return None;
        }

        let folder = |controller| controller_folder(controller, &hierarchies, root);
        Some(Self {
            cpu: folder("cpu"),
            memory: folder("memory"),
            pids: folder("pids"),
        })
    }

    fn any_folder(&self) -> Option<&PathBuf> {
        [&self.pids, &self.cpu, &self.memory]
            .into_iter()
            .flatten()
            .next()
    }

    /// The reason, if this process may not read the control group.
    pub(super) fn denial(&self) -> Option<GapReason> {
        let path = self.any_folder()?.join("cgroup.procs");
        let why = io_gap(
            &std::fs::File::open(&path).err()?,
            &format!("read {}", path.display()),
        );
        matches!(why, GapReason::Denied { .. }).then_some(why)
    }

    pub(super) fn pids(&self) -> Vec<u32> {
        let Some(folder) = self.any_folder() else {
            return Vec::new();
        };
        read_first(folder, &["cgroup.procs"])
            .lines()
            .filter_map(|pid| pid.parse().ok())
            .take(MAX_PROCESSES)
            .collect()
    }

    pub(super) fn throttling(&self) -> Option<Throttling> {
        let folder = self.cpu.as_ref()?;
        let limit = read_first(folder, &["cpu.max", "cpu.cfs_quota_us"]);
        let quota = parse_number(&limit)?;
        // v2 has the period in the same file as the quota.
        let period = match limit.split_once(' ') {
            Some((_, period)) => parse_number(period)?,
            None => parse_number(&read_first(folder, &["cpu.cfs_period_us"]))?,
        };

        let counters = read_first(folder, &["cpu.stat"]);
        Some(Throttling {
            millicpus: quota * 1000 / period.max(1),
            periods: parse_field(&counters, "nr_periods")?,
            throttled: parse_field(&counters, "nr_throttled")?,
        })
    }

    pub(super) fn memory(&self) -> Option<Gauge> {
        let folder = self.memory.as_ref()?;
        let limit = parse_number(&read_first(
            folder,
            &["memory.max", "memory.limit_in_bytes"],
        ))?;
        let counters = read_first(folder, &["memory.stat"]);
        // This leaves out the page cache, which the kernel can reclaim. The first name is that of v2, the second that of v1.
        let used = parse_field(&counters, "anon").or(parse_field(&counters, "total_rss"))?;

        let events = read_first(folder, &["memory.events", "memory.oom_control"]);
        // `oom_kill` also counts processes that were killed because the whole node ran out of memory. In v2, `oom` says how
        // often the task reached its own limit. v1 lacks that counter, so there a peak within 5% of the limit is the sign.
        let was_at_limit = match parse_field(&events, "oom") {
            Some(times) => times > 0,
            None => parse_number(&read_first(folder, &["memory.max_usage_in_bytes"]))
                .is_none_or(|peak| peak >= limit - limit / 20),
        };
        let hits = if was_at_limit {
            parse_field(&events, "oom_kill").unwrap_or(0)
        } else {
            0
        };
        Some(Gauge {
            resource: Resource::Memory,
            used,
            limit,
            hits,
        })
    }

    pub(super) fn processes(&self) -> Option<Gauge> {
        let folder = self.pids.as_ref()?;
        let limit = parse_number(&read_first(folder, &["pids.max"]))?;
        let hits = parse_field(&read_first(folder, &["pids.events"]), "max").unwrap_or(0);
        Some(Gauge {
            resource: Resource::Processes,
            used: parse_number(&read_first(folder, &["pids.current"]))?,
            limit,
            hits,
        })
    }
}

/// Prefers the v1 hierarchy that names the controller. The v2 hierarchy names none.
fn controller_folder(
    controller: &str,
    hierarchies: &[(&str, &str)],
    root: &Path,
) -> Option<PathBuf> {
    let v1 = hierarchies
        .iter()
        .find(|(controllers, _)| controllers.split(',').any(|name| name == controller));
    let v2 = hierarchies
        .iter()
        .find(|(controllers, _)| controllers.is_empty());
    let (controllers, path) = v1.or(v2)?;
    Some(root.join(controllers).join(path))
}

/// Reads the first of these files that exists, because v1 and v2 use different names.
fn read_first(folder: &Path, names: &[&str]) -> String {
    names
        .iter()
        .find_map(|name| std::fs::read_to_string(folder.join(name)).ok())
        .unwrap_or_default()
}

/// Parses the first word. Returns `None` if it means "no limit".
fn parse_number(text: &str) -> Option<u64> {
    text.split_whitespace()
        .next()?
        .parse()
        .ok()
        .filter(|number| *number < UNLIMITED)
}

/// The number after a name at the start of a line.
pub(super) fn parse_field(text: &str, name: &str) -> Option<u64> {
    text.lines()
        .find_map(|line| parse_number(line.strip_prefix(name)?.strip_prefix([' ', '\t'])?))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn version_2_has_all_controllers_in_one_folder() {
        let root = tempfile::tempdir().unwrap();
        let folder = root.path().join("docker-abc.scope");
        std::fs::create_dir(&folder).unwrap();
        for (name, text) in [
            ("cpu.max", "50000 100000\n"),
            ("cpu.stat", "usage_usec 9\nnr_periods 40\nnr_throttled 30\n"),
            ("memory.max", "4096\n"),
            ("memory.stat", "anon_thp 0\nanon 1024\n"),
            ("memory.events", "oom 3\noom_kill 2\n"),
            ("pids.max", "max\n"),
        ] {
            std::fs::write(folder.join(name), text).unwrap();
        }
        let cgroup = Cgroup::parse("0::/docker-abc.scope\n", "abc", root.path()).unwrap();
        let cpu = cgroup.throttling().unwrap();
        assert_eq!(
            cpu.since(cpu),
            Gauge {
                resource: Resource::Cpu,
                used: 75,
                limit: 500,
                hits: 0
            }
        );
        assert_eq!(
            cgroup.memory(),
            Some(Gauge {
                resource: Resource::Memory,
                used: 1024,
                limit: 4096,
                hits: 2
            })
        );
        assert_eq!(cgroup.processes(), None);

        // The node ran out of memory, and not the task.
        std::fs::write(folder.join("memory.events"), "oom 0\noom_kill 2\n").unwrap();
        assert_eq!(cgroup.memory().unwrap().hits, 0);
    }

    #[test]
    fn version_1_works_with_some_controllers_and_blames_only_a_limit_that_was_reached() {
        let root = tempfile::tempdir().unwrap();
        let folder = root.path().join("memory/abc");
        std::fs::create_dir_all(&folder).unwrap();
        let write = |name: &str, text: &str| std::fs::write(folder.join(name), text).unwrap();
        write("memory.limit_in_bytes", "4096\n");
        write("memory.stat", "total_rss 1024\n");
        write(
            "memory.oom_control",
            "oom_kill_disable 0\nunder_oom 0\noom_kill 2\n",
        );
        let cgroup = Cgroup::parse("4:memory:/abc\n", "abc", root.path()).unwrap();
        for (peak, hits) in [("2048\n", 0), ("4096\n", 2)] {
            write("memory.max_usage_in_bytes", peak);
            assert_eq!(cgroup.memory().unwrap().hits, hits);
        }
    }
}
