//! The processes of a container. A proxy is often the child of a shell or of a supervisor such as s6.

use std::collections::BTreeMap;
use std::fs::{self, File};
use std::io::Read;
use std::path::{Path, PathBuf};
use std::time::Duration;
use swarm_facts::Timestamp;

const MAX_PROCESSES: usize = 1_024;
/// The most threads of a container whose children are read.
const MAX_THREADS: usize = 4_096;
/// The most processes of the node whose parent is read.
const MAX_ON_NODE: usize = 32_768;
const MAX_FILE_BYTES: u64 = 64 << 10;
/// Positions in `/proc/PID/stat`, counted from the field after the name.
const STATE: usize = 0;
const PARENT: usize = 1;
const START: usize = 19;

/// A process and its descendants, parents first.
pub(super) struct Processes {
    pub(super) all: Vec<RunningProcess>,
    /// False if a limit was reached, or if no process could be read.
    pub(super) is_complete: bool,
}

pub(super) struct RunningProcess {
    /// The name of its executable, as the kernel has it.
    pub(super) name: String,
    folder_in_proc: PathBuf,
    /// In hundredths of a second since the boot.
    start: Option<u64>,
}

impl Processes {
    /// Reads the process tree of `first`. Only tests pass anything other than `/proc` as `proc`.
    pub(super) fn below(first: u32, proc: &Path) -> Self {
        // A kernel without `CONFIG_PROC_CHILDREN` has no `children` files, so the parent of every process has to be read.
        let lists_children = proc.join(format!("{first}/task/{first}/children")).exists();
        let mut by_parent = if lists_children {
            BTreeMap::new()
        } else {
            children_by_parent(proc)
        };

        let mut pids = vec![first];
        let mut all = Vec::new();
        let mut threads = 0;
        let mut next = 0;
        while next < pids.len().min(MAX_PROCESSES) {
            let pid = pids[next];
            next += 1;
            let folder = proc.join(pid.to_string());
            pids.extend(by_parent.remove(&pid).unwrap_or_default());

            // A child is listed under the thread that started it.
            for thread in list_pids(&folder.join("task")).take(MAX_THREADS - threads) {
                threads += 1;
                let children = read_proc_file(&folder.join(format!("task/{thread}/children")));
                pids.extend(
                    children
                        .split_whitespace()
                        .filter_map(|pid| pid.parse::<u32>().ok()),
                );
            }
            all.extend(RunningProcess::read(folder));
        }

        let is_within_limits = next == pids.len() && threads < MAX_THREADS;
        let is_complete = !all.is_empty() && is_within_limits;
        Self { all, is_complete }
    }

    /// When the youngest worker of nginx started. Each reload replaces the workers.
    pub(super) fn newest_nginx_worker(&self) -> Option<Timestamp> {
        const TICKS_PER_SECOND: f64 = 100.0;
        let newest = self
            .all
            .iter()
            .filter(|process| process.is_nginx_worker())
            .filter_map(|worker| worker.start)
            .max()?;

        let uptime: f64 = fs::read_to_string("/proc/uptime")
            .ok()?
            .split(' ')
            .next()?
            .parse()
            .ok()?;
        let age = Duration::try_from_secs_f64(uptime - newest as f64 / TICKS_PER_SECOND).ok()?;
        Timestamp::now().checked_sub(age).ok()
    }
}

impl RunningProcess {
    /// `None` for a process that has ended, and for a zombie.
    fn read(folder_in_proc: PathBuf) -> Option<Self> {
        let stat = read_proc_file(&folder_in_proc.join("stat"));
        let (name, fields) = parse_stat(&stat)?;
        let start = fields.get(START).and_then(|ticks| ticks.parse().ok());
        (*fields.get(STATE)? != "Z").then(|| Self {
            name: name.to_owned(),
            folder_in_proc,
            start,
        })
    }

    pub(super) fn command_line(&self) -> Vec<String> {
        let line = read_proc_file(&self.folder_in_proc.join("cmdline"));
        line.split('\0')
            .filter(|word| !word.is_empty())
            .map(str::to_owned)
            .collect()
    }

    fn is_nginx_worker(&self) -> bool {
        self.command_line()
            .first()
            .is_some_and(|title| title.starts_with("nginx: worker"))
    }

    /// The path is relative to the container's root.
    pub(super) fn working_dir(&self) -> Option<String> {
        fs::read_link(self.folder_in_proc.join("cwd"))
            .ok()?
            .into_os_string()
            .into_string()
            .ok()
    }
}

/// The children of each process of the node, for a kernel without `CONFIG_PROC_CHILDREN`.
fn children_by_parent(proc: &Path) -> BTreeMap<u32, Vec<u32>> {
    let mut by_parent: BTreeMap<u32, Vec<u32>> = BTreeMap::new();
    for pid in list_pids(proc).take(MAX_ON_NODE) {
        let stat = read_proc_file(&proc.join(format!("{pid}/stat")));
        if let Some(parent) =
            parse_stat(&stat).and_then(|(_, fields)| fields.get(PARENT)?.parse().ok())
        {
            by_parent.entry(parent).or_default().push(pid);
        }
    }
    by_parent
}

/// Splits `13 (nginx) S 11 …` into the name and the fields after it. The name may itself contain spaces and parentheses.
fn parse_stat(stat: &str) -> Option<(&str, Vec<&str>)> {
    let (name, rest) = stat.split_once('(')?.1.rsplit_once(')')?;
    Some((name, rest.split_whitespace().collect()))
}

fn list_pids(folder: &Path) -> impl Iterator<Item = u32> + use<> {
    let entries = fs::read_dir(folder).into_iter().flatten().flatten();
    entries.filter_map(|entry| entry.file_name().to_str()?.parse().ok())
}

/// Empty for a process that has ended.
fn read_proc_file(path: &Path) -> String {
    let mut content = Vec::new();
    match File::open(path).and_then(|file| file.take(MAX_FILE_BYTES).read_to_end(&mut content)) {
        Ok(_) => String::from_utf8_lossy(&content).into_owned(),
        Err(_) => String::new(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_children_of_a_supervisor_are_found_with_and_without_the_lists_of_the_kernel() {
        for lists_children in [true, false] {
            let proc = tempfile::tempdir().unwrap();
            for (pid, name, state, parent, children) in [
                (10, "s6-svscan", "S", 1, "11 12"),
                (11, "s6-supervise", "S", 10, "13"),
                (12, "caddy", "Z", 10, ""),
                (13, "nginx", "S", 11, ""),
                (20, "haproxy", "S", 1, ""),
            ] {
                let thread = proc.path().join(format!("{pid}/task/{pid}"));
                fs::create_dir_all(&thread).unwrap();
                fs::write(
                    proc.path().join(format!("{pid}/stat")),
                    format!("{pid} ({name}) {state} {parent}"),
                )
                .unwrap();
                if lists_children {
                    fs::write(thread.join("children"), children).unwrap();
                }
            }
            let found = Processes::below(10, proc.path());
            let names: Vec<_> = found
                .all
                .iter()
                .map(|process| process.name.as_str())
                .collect();
            assert_eq!(names, ["s6-svscan", "s6-supervise", "nginx"]);
            assert!(found.is_complete);
            assert!(!Processes::below(99, proc.path()).is_complete);
        }
    }
}
