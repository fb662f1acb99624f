//! The engine as the operating system reports it: its process, its socket, its program and its service.

use crate::engine::namespaces::Scope;
use crate::engine::service::{
    detect_service, find_unit_mistake, settings_changed, unit_file, unit_written,
};
use crate::host::files;
use crate::{Artifact, Endpoint, Session};
use nix::unistd::{AccessFlags, eaccess};
use std::os::unix::fs::{FileTypeExt, MetadataExt, PermissionsExt};
use std::path::{Path, PathBuf};
use swarm_facts::engine::{EngineProcess, Process, SocketFile};
use swarm_facts::{Timestamp, artifact};

/// Where packages install dockerd.
const PROGRAMS: [&str; 6] = [
    "/usr/bin/dockerd",
    "/usr/sbin/dockerd",
    "/usr/local/bin/dockerd",
    "/usr/local/sbin/dockerd",
    "/snap/bin/dockerd",
    "/snap/docker/current/bin/dockerd",
];

/// The states in `/proc/PID/stat` of a process that has ended.
const ZOMBIE: char = 'Z';
const DEAD: char = 'X';

/// The numbers of fields in `/proc/PID/stat`, as in proc(5).
const PARENT_PID_FIELD: usize = 4;
const START_TIME_FIELD: usize = 22;

/// The running dockerd, without its API.
pub(crate) async fn collect_engine_process(session: &Session) -> Vec<Artifact> {
    let endpoint = session.options.endpoint.clone();
    let origin = format!("/proc and {endpoint}");
    session
        .collect_in::<artifact::EngineProcess>(Scope::Processes, &origin, move || {
            // Without the list of processes, dockerd would seem to be dead.
            std::fs::read_dir("/proc").map_err(|error| crate::io_gap(&error, "list /proc"))?;
            Ok(read_engine_process(&endpoint))
        })
        .await
}

fn read_engine_process(endpoint: &Endpoint) -> EngineProcess {
    let root = Path::new("/");
    let proc = Path::new("/proc");
    let process = find_dockerd(proc, Path::new("/run/docker.pid"));
    let pid = process.as_ref().map(|process| process.pid);
    let service = detect_service(root, pid);

    EngineProcess {
        socket: endpoint.local_socket().and_then(describe_socket),
        endpoint: endpoint.to_string(),
        containerd: Some(find_containerds(proc, pid)),
        booted: boot_time(proc),
        unit_written: unit_written(root, &service),
        settings_changed: settings_changed(root, &service),
        unit_mistake: find_unit_mistake(root, &service),
        service: Some(service),
        others: pid
            .map(|pid| find_other_dockerds(proc, pid))
            .unwrap_or_default(),
        process,
        program: find_program().map(str::to_owned),
    }
}

/// The version in `DOCKER_MIN_API_VERSION`. Nothing else of an environment is kept: it may hold passwords.
fn min_api_variable(environ: &[u8]) -> Option<String> {
    let mut variables = environ.split(|byte| *byte == 0);
    let minor =
        variables.find_map(|variable| variable.strip_prefix(b"DOCKER_MIN_API_VERSION=1."))?;
    Some(format!(
        "1.{}",
        str::from_utf8(minor).ok()?.parse::<u16>().ok()?
    ))
}

fn find_program() -> Option<&'static str> {
    PROGRAMS.into_iter().find(|path| Path::new(path).exists())
}

/// Whether this host has an engine, running or not.
pub(crate) fn is_installed() -> bool {
    find_program().is_some()
}

/// The dockerd that runs on this host now.
pub(crate) fn running_dockerd() -> Option<Process> {
    let process = find_dockerd(Path::new("/proc"), Path::new("/run/docker.pid"));
    process.filter(is_alive)
}

fn is_alive(process: &Process) -> bool {
    !matches!(process.state, ZOMBIE | DEAD)
}

/// Whether systemd listens at the socket for an engine that does not run, so that a connection would start it
/// (`docker.socket`). An operator may have stopped it on purpose, for example to copy its raft log.
pub(crate) fn awaits_activation(root: &Path, socket: &Path) -> bool {
    let proc = root.join("proc");
    let pid_file = root.join("run/docker.pid");
    if !has_socket_unit(root) {
        return false;
    }

    // An engine may run under a name that we do not know, so any process in the pid file counts.
    if read_pid_file(&pid_file).is_some_and(|pid| proc.join(pid.to_string()).exists()) {
        return false;
    }
    // With hidepid, a user sees neither process 1 nor dockerd, so a missing dockerd proves nothing.
    if !proc.join("1/comm").exists() {
        return false;
    }

    is_socket_of_unit(root, socket)
        && find_dockerd(&proc, &pid_file).is_none_or(|process| process.state == ZOMBIE)
        && swarm_os::proc_table::text(proc.join("net/unix")).is_ok_and(|table| has_listener(&table))
}

/// Whether `socket` is the one that the unit `docker.socket` listens on.
///
/// Podman and Docker Desktop link /run/docker.sock to their own sockets, so a link does not count.
fn is_socket_of_unit(root: &Path, socket: &Path) -> bool {
    let unit_socket = root.join("run/docker.sock");
    match (unit_socket.canonicalize(), socket.canonicalize()) {
        (Ok(expected), Ok(actual)) => expected == actual && !unit_socket.is_symlink(),
        _ => false,
    }
}

/// The systemd unit of the engine, whether or not it runs.
pub fn engine_unit() -> String {
    crate::engine::service::find_unit(Path::new("/"), running_dockerd().map(|process| process.pid))
}

/// Whether systemd runs, and has the unit `docker.socket`.
pub fn has_socket_unit(root: &Path) -> bool {
    root.join("run/systemd/system").is_dir() && unit_file(root, "docker.socket").is_some()
}

/// Whether `/proc/net/unix` lists a listening socket at the path of `docker.socket`.
fn has_listener(table: &str) -> bool {
    // The columns are Num, RefCount, Protocol, Flags, Type, St, Inode and Path. The flag is the kernel's `__SO_ACCEPTCON`.
    const LISTENS: &str = "00010000";
    table.lines().any(|line| {
        let columns: Vec<&str> = line.split_whitespace().collect();
        let [_, _, _, flags, _, _, _, path] = columns[..] else {
            return false;
        };
        flags == LISTENS && matches!(path, "/run/docker.sock" | "/var/run/docker.sock")
    })
}

fn read_pid_file(pid_file: &Path) -> Option<u32> {
    String::from_utf8_lossy(&files::read(pid_file).ok()??.content)
        .trim()
        .parse()
        .ok()
}

fn describe_socket(path: &Path) -> Option<SocketFile> {
    let metadata = path
        .metadata()
        .ok()
        .filter(|metadata| metadata.file_type().is_socket())?;
    Some(SocketFile {
        path: path.display().to_string(),
        mode: metadata.permissions().mode() & 0o7777,
        uid: metadata.uid(),
        gid: metadata.gid(),
        writable: eaccess(path, AccessFlags::W_OK).is_ok(),
    })
}

/// Finds the dockerd that the pid file names, or else the one with the lowest pid. Engines inside containers are skipped,
/// and a zombie is the last choice.
fn find_dockerd(proc: &Path, pid_file: &Path) -> Option<Process> {
    let named = read_pid_file(pid_file)
        .and_then(|pid| read_dockerd(proc, pid))
        .filter(|process| process.state != ZOMBIE);
    if named.is_some() {
        return named;
    }

    list_pids(proc)
        .filter(|pid| !is_in_other_pid_namespace(proc, *pid))
        .filter_map(|pid| read_dockerd(proc, pid))
        .min_by_key(|process| (process.state == ZOMBIE, process.pid))
}

fn list_pids(proc: &Path) -> impl Iterator<Item = u32> {
    let entries = std::fs::read_dir(proc).into_iter().flatten();
    entries.filter_map(|entry| entry.ok()?.file_name().to_str()?.parse().ok())
}

/// Finds the dockerd processes that compete with `first`.
fn find_other_dockerds(proc: &Path, first: u32) -> Vec<Process> {
    let first_args = read_dockerd(proc, first).map(|process| process.args);
    list_pids(proc)
        .filter(|pid| *pid != first)
        .filter_map(|pid| read_dockerd(proc, pid))
        .filter(is_alive)
        // A forked child looks like dockerd until it executes another program.
        .filter(|other| Some(&other.args) != first_args.as_ref())
        // An engine in a container has its own pid namespace, and a rootless one its own network namespace. Neither competes.
        .filter(|other| {
            !is_in_other_pid_namespace(proc, other.pid) && share_network(proc, other.pid, first)
        })
        .collect()
}

fn share_network(proc: &Path, pid: u32, other_pid: u32) -> bool {
    let namespace_of =
        |pid: u32| std::fs::read_link(proc.join(pid.to_string()).join("ns/net")).ok();
    let namespace = namespace_of(pid);
    namespace.is_some() && namespace == namespace_of(other_pid)
}

/// The containerd that the dockerd with this pid started, otherwise all that run in this pid namespace.
fn find_containerds(proc: &Path, dockerd: Option<u32>) -> Vec<Process> {
    let mut found: Vec<_> = list_pids(proc)
        .filter(|pid| !is_in_other_pid_namespace(proc, *pid))
        .filter_map(|pid| read_containerd(proc, pid))
        .collect();
    let has_own_containerd =
        dockerd.is_some() && found.iter().any(|(parent, _)| *parent == dockerd);
    if has_own_containerd {
        found.retain(|(parent, _)| *parent == dockerd);
    }
    found.into_iter().map(|(_, process)| process).collect()
}

/// Returns the parent's pid and the process, if the process is a living containerd.
fn read_containerd(proc: &Path, pid: u32) -> Option<(Option<u32>, Process)> {
    let comm = std::fs::read_to_string(proc.join(pid.to_string()).join("comm")).ok()?;
    // Until 18.06 the name was docker-containerd, which the kernel truncates.
    if !matches!(comm.trim_end(), "containerd" | "docker-containe") {
        return None;
    }

    let (process, stat) = read_process(proc, pid)?;
    let parent = stat_field(&stat, PARENT_PID_FIELD)?.parse().ok();
    is_alive(&process).then_some((parent, process))
}

/// Whether a process is in another pid namespace than this one, such as that of a container.
///
/// Comparing namespaces needs privileges. Without them, this uses `NSpid`, which lists several pids in a nested namespace.
fn is_in_other_pid_namespace(proc: &Path, pid: u32) -> bool {
    let namespace = |of: PathBuf| std::fs::read_link(proc.join(of).join("ns/pid")).ok();
    match namespace(pid.to_string().into()) {
        Some(theirs) => Some(theirs) != namespace("self".into()),
        None => {
            let status = std::fs::read_to_string(proc.join(pid.to_string()).join("status"));
            status.is_ok_and(|status| {
                let pids = status.lines().find_map(|line| line.strip_prefix("NSpid:"));
                pids.is_some_and(|pids| pids.split_whitespace().count() > 1)
            })
        }
    }
}

/// The process with this pid, if it is a dockerd.
fn read_dockerd(proc: &Path, pid: u32) -> Option<Process> {
    let directory = proc.join(pid.to_string());
    let comm = std::fs::read_to_string(directory.join("comm")).ok()?;
    // Rule out most processes by their name, before their other files are read.
    if !comm.starts_with("docker") {
        return None;
    }
    let (process, _) = read_process(proc, pid)?;
    is_dockerd(comm.trim_end(), &process.args).then_some(process)
}

/// A process with the text of its stat file.
fn read_process(proc: &Path, pid: u32) -> Option<(Process, String)> {
    let directory = proc.join(pid.to_string());
    let cmdline = std::fs::read(directory.join("cmdline")).unwrap_or_default();
    let mut args: Vec<_> = cmdline
        .split(|byte| *byte == 0)
        .map(|arg| String::from_utf8_lossy(arg).into_owned())
        .collect();
    // Each argument ends with a zero byte, so that splitting leaves an empty one at the end.
    args.pop();

    let stat = std::fs::read(directory.join("stat")).ok()?;
    let stat = String::from_utf8_lossy(&stat).into_owned();
    let limits = std::fs::read_to_string(directory.join("limits")).unwrap_or_default();
    let started = start_time(proc, &stat);
    let open_files = std::fs::read_dir(directory.join("fd"))
        .ok()
        .map(|entries| entries.count() as u64);
    let mount_namespace = |folder: &Path| std::fs::read_link(folder.join("ns/mnt")).ok();

    let process = Process {
        has_own_mounts: mount_namespace(&directory)
            .zip(mount_namespace(&proc.join("1")))
            .is_some_and(|(own, of_host)| own != of_host),
        pid,
        args,
        state: parse_state(&stat)?,
        started,
        max_open_files: open_file_limit(&limits),
        min_api_variable: min_api_variable(
            &std::fs::read(directory.join("environ")).unwrap_or_default(),
        ),
        open_files,
        memory_bytes: resident_memory(
            &std::fs::read_to_string(directory.join("status")).unwrap_or_default(),
        ),
    };
    Some((process, stat))
}

/// The bytes of `VmRSS:   123456 kB` in `/proc/PID/status`.
fn resident_memory(status: &str) -> Option<u64> {
    let line = status
        .lines()
        .find_map(|line| line.strip_prefix("VmRSS:"))?;
    line.trim()
        .strip_suffix("kB")?
        .trim()
        .parse::<u64>()
        .ok()?
        .checked_mul(1024)
}

/// The soft limit of `Max open files` in `/proc/PID/limits`; `None` for `unlimited`.
fn open_file_limit(limits: &str) -> Option<u64> {
    let line = limits
        .lines()
        .find_map(|line| line.strip_prefix("Max open files"))?;
    line.split_whitespace().next()?.parse().ok()
}

/// The names of the engine: Docker's, those of distributions, and the old command that was client and daemon.
fn is_dockerd(comm: &str, args: &[String]) -> bool {
    match comm {
        "dockerd" | "dockerd-current" | "dockerd-ce" | "dockerd-ee" => true,
        "docker" | "docker-current" => args.iter().skip(1).any(|arg| arg == "daemon"),
        _ => false,
    }
}

/// The state in `/proc/PID/stat`: it follows the name, which is in parentheses and may contain some.
fn parse_state(stat: &str) -> Option<char> {
    stat.rsplit_once(')')?.1.trim_start().chars().next()
}

/// Returns a field of `/proc/PID/stat` that follows the name, by its number in proc(5). In `7 (dockerd) S 1 ...`, the name is
/// field 2 and may contain spaces, so the counting starts behind it.
fn stat_field(stat: &str, number: usize) -> Option<&str> {
    const FIRST_AFTER_NAME: usize = 3;
    let (_, after_name) = stat.rsplit_once(") ")?;
    after_name.split(' ').nth(number - FIRST_AFTER_NAME)
}

/// When a process started. Its stat has that time in clock ticks since boot.
fn start_time(proc: &Path, stat: &str) -> Option<Timestamp> {
    let ticks: i64 = stat_field(stat, START_TIME_FIELD)?.parse().ok()?;
    let per_second = nix::unistd::sysconf(nix::unistd::SysconfVar::CLK_TCK).ok()??;
    let since_boot = ticks.checked_mul(1000)?.checked_div(per_second)?;
    Timestamp::from_millisecond(boot_time(proc)?.as_millisecond().checked_add(since_boot)?).ok()
}

fn boot_time(proc: &Path) -> Option<Timestamp> {
    let stat = std::fs::read_to_string(proc.join("stat")).ok()?;
    let seconds = stat.lines().find_map(|line| line.strip_prefix("btime "))?;
    Timestamp::from_second(seconds.trim().parse().ok()?).ok()
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::os::unix::fs::symlink;
    use std::os::unix::net::UnixListener;

    fn put(proc: &Path, pid: u32, comm: &str, cmdline: &str, state: char, namespace: &str) {
        let directory = proc.join(pid.to_string());
        std::fs::create_dir_all(directory.join("ns")).unwrap();
        std::fs::write(directory.join("comm"), format!("{comm}\n")).unwrap();
        std::fs::write(directory.join("cmdline"), cmdline).unwrap();
        std::fs::write(
            directory.join("stat"),
            format!("{pid} ({comm}) {state} 1 1 1 0"),
        )
        .unwrap();
        symlink(namespace, directory.join("ns/pid")).unwrap();
    }

    fn proc() -> tempfile::TempDir {
        let proc = tempfile::tempdir().unwrap();
        std::fs::create_dir_all(proc.path().join("self/ns")).unwrap();
        symlink("pid:[1]", proc.path().join("self/ns/pid")).unwrap();
        put(
            proc.path(),
            50,
            "dockerd",
            "/usr/bin/dockerd\0-H\0fd://\0",
            'S',
            "pid:[2]",
        );
        put(proc.path(), 70, "docker", "docker\0ps\0", 'S', "pid:[1]");
        put(proc.path(), 80, "dockerd-rootles", "sh\0", 'S', "pid:[1]");
        put(proc.path(), 90, "dockerd", "", 'Z', "pid:[1]");
        put(
            proc.path(),
            900,
            "dockerd",
            "dockerd\0--debug\0",
            'T',
            "pid:[1]",
        );
        put(proc.path(), 1000, "dockerd", "dockerd\0\0", 'S', "pid:[1]");
        proc
    }

    #[test]
    fn finds_the_engine_of_this_host() {
        let proc = proc();
        let found = find_dockerd(proc.path(), Path::new("/nonexistent")).unwrap();
        assert_eq!((found.pid, found.state), (900, 'T'));
        assert_eq!(found.args, ["dockerd", "--debug"]);
    }

    #[test]
    fn an_unreadable_process_in_a_nested_namespace_is_not_the_engine_of_this_host() {
        let proc = tempfile::tempdir().unwrap();
        put(proc.path(), 300, "dockerd", "dockerd\0", 'S', "pid:[2]");
        put(
            proc.path(),
            400,
            "dockerd",
            "dockerd\0--debug\0",
            'S',
            "pid:[1]",
        );
        for (pid, pids) in [(300, "300\t18"), (400, "400")] {
            let directory = proc.path().join(pid.to_string());
            std::fs::remove_file(directory.join("ns/pid")).unwrap();
            std::fs::write(
                directory.join("status"),
                format!("Name:\tdockerd\nNSpid:\t{pids}\n"),
            )
            .unwrap();
        }
        assert_eq!(
            find_dockerd(proc.path(), Path::new("/nonexistent"))
                .unwrap()
                .pid,
            400
        );
    }

    #[test]
    fn uses_a_pid_file_only_for_a_dockerd() {
        let proc = proc();
        let pid_file = proc.path().join("docker.pid");
        std::fs::write(&pid_file, "1000").unwrap();
        let found = find_dockerd(proc.path(), &pid_file).unwrap();
        assert_eq!(found.args, ["dockerd", ""]);
        for other in ["70\n", "90\n", "5\n", "-\n"] {
            std::fs::write(&pid_file, other).unwrap();
            assert_eq!(find_dockerd(proc.path(), &pid_file).unwrap().pid, 900);
        }
    }

    #[test]
    fn prefers_the_containerd_that_the_engine_started() {
        let proc = proc();
        put(
            proc.path(),
            910,
            "containerd",
            "containerd\0",
            'T',
            "pid:[1]",
        );
        put(
            proc.path(),
            40,
            "containerd",
            "/usr/bin/containerd\0",
            'S',
            "pid:[1]",
        );
        put(
            proc.path(),
            41,
            "containerd-shim",
            "containerd-shim\0",
            'S',
            "pid:[1]",
        );
        std::fs::write(proc.path().join("910/stat"), "910 (containerd) T 900 1 1 0").unwrap();
        let pids = |dockerd| {
            let mut pids: Vec<_> = find_containerds(proc.path(), dockerd)
                .iter()
                .map(|one| one.pid)
                .collect();
            pids.sort_unstable();
            pids
        };
        assert_eq!(pids(Some(900)), [910]);
        assert_eq!(pids(Some(1000)), [40, 910]);
    }

    #[test]
    fn reads_the_limit_of_open_files() {
        let limits = "Limit  Soft Limit  Hard Limit  Units\nMax open files            1024                 524288               files\n";
        assert_eq!(open_file_limit(limits), Some(1024));
        assert_eq!(
            open_file_limit("Max open files  unlimited  unlimited  files"),
            None
        );
    }

    #[test]
    fn reads_the_resident_memory() {
        let status = "Name:\tdockerd\nVmHWM:\t  180000 kB\nVmRSS:\t  120000 kB\n";
        assert_eq!(resident_memory(status), Some(122_880_000));
        assert_eq!(resident_memory("Name:\tkthreadd\n"), None);
    }

    #[test]
    fn recognises_an_engine_by_its_names() {
        let args = |text: &str| text.split(' ').map(str::to_owned).collect::<Vec<_>>();
        assert!(is_dockerd("docker", &args("docker daemon --debug")));
        assert!(is_dockerd("dockerd-current", &args("dockerd-current")));
        assert!(!is_dockerd("docker", &args("docker ps")));
        assert!(!is_dockerd("docker-proxy", &args("docker-proxy")));
    }

    #[test]
    fn a_socket_awaits_activation_only_where_no_engine_runs() {
        let root = tempfile::tempdir().unwrap();
        let path = |path: &str| root.path().join(path);
        let write = |file: &str, text: &str| {
            std::fs::create_dir_all(path(file).parent().unwrap()).unwrap();
            std::fs::write(path(file), text).unwrap();
        };
        let listener =
            "0000000000000000: 00000002 00000000 00010000 0001 01 18007 /run/docker.sock\n";
        let needed = [
            ("run/systemd/system/a.service", ""),
            ("lib/systemd/system/docker.socket", "[Socket]"),
            ("run/docker.sock", ""),
            ("proc/1/comm", "systemd\n"),
            ("proc/net/unix", listener),
        ];
        let awaits = || awaits_activation(root.path(), &path("run/docker.sock"));
        for (file, text) in needed {
            assert!(!awaits(), "{file}");
            write(file, text);
        }
        assert!(awaits());
        write("run/user/1000/docker.sock", "");
        assert!(!awaits_activation(
            root.path(),
            &path("run/user/1000/docker.sock")
        ));
        write("run/docker.pid", "7");
        assert!(awaits(), "the pid file of an engine that was killed");
        write("proc/7/comm", "engine-of-vendor\n");
        assert!(!awaits());
        assert!(!has_listener(&listener.replace("00010000", "00000000")));
    }

    #[test]
    fn reads_a_state_after_any_name() {
        assert_eq!(parse_state("7 (dockerd) S 1 7 7"), Some('S'));
        assert_eq!(parse_state("7 (a) R (b) D 1 7 7"), Some('D'));
        assert_eq!(parse_state("7"), None);
        let own = std::fs::read_to_string("/proc/self/stat").unwrap();
        assert!(matches!(parse_state(&own), Some('R' | 'S')));
    }

    #[test]
    fn describes_a_socket() {
        let directory = tempfile::tempdir().unwrap();
        let path = directory.path().join("docker.sock");
        assert_eq!(describe_socket(&path), None);
        let _listener = UnixListener::bind(&path).unwrap();
        std::fs::set_permissions(&path, PermissionsExt::from_mode(0o660)).unwrap();
        let seen = describe_socket(&path).unwrap();
        assert_eq!((seen.mode, seen.writable), (0o660, true));
        std::fs::write(directory.path().join("file"), "").unwrap();
        assert_eq!(describe_socket(&directory.path().join("file")), None);
    }
}
