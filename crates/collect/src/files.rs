//! Files of the node: the engine configuration, the swarm state, and some files in /etc.

use super::{Artifact, ArtifactLocation, Session, io_gap, spawn_detached};
use jiff::tz::TimeZone;
use nix::fcntl::{OFlag, open};
use nix::sys::stat::Mode;
use std::fs::File;
use std::io::Read as _;
use std::os::unix::fs::{FileTypeExt, MetadataExt};
use std::path::{Path, PathBuf};
use swarm_facts::bundle::ArtifactStatus;
use swarm_facts::engine::{EngineService, ServiceManager};
use swarm_facts::host::OsRelease;
use swarm_facts::{GapReason, Timestamp, artifact};

const SIZE_LIMIT: u64 = 1 << 20;

#[derive(Debug)]
pub(super) struct FileContent {
    pub(super) content: Vec<u8>,
    /// The time of the last change, of content or metadata.
    pub(super) written: Option<Timestamp>,
}

/// The configuration file of the engine.
pub(super) async fn collect_daemon_json(session: &Session) -> Vec<Artifact> {
    let path = match &session.options.daemon_json {
        Some(path) => path.clone(),
        None => match find_flag(session, &["--config-file"]).await {
            Some(path) => path,
            None => default_daemon_json(&engine_service(session).await),
        },
    };
    vec![collect_file::<artifact::DaemonJson>(session, &path).await]
}

/// The snap's `current` is a link to the folder of its revision. A fix never writes through a link, so resolve it here.
fn default_daemon_json(service: &EngineService) -> PathBuf {
    let path = PathBuf::from(service.default_daemon_json());
    if service.manager == ServiceManager::Snap
        && let Some(folder) = path.parent()
        && let Ok(revision) = folder.canonicalize()
    {
        return revision.join("daemon.json");
    }
    path
}

/// The engine's record of how it joined the swarm.
pub(super) async fn collect_docker_state(session: &Session) -> Vec<Artifact> {
    let path = data_root(session).await.join("swarm/docker-state.json");
    vec![collect_file::<artifact::DockerState>(session, &path).await]
}

/// The managers that the engine remembers.
pub(super) async fn collect_remote_managers(session: &Session) -> Vec<Artifact> {
    let path = data_root(session).await.join("swarm/state.json");
    vec![collect_file::<artifact::RemoteManagers>(session, &path).await]
}

/// Collects the swarm certificate with the same file name as the artifact. Keys are removed.
pub(super) async fn collect_certificate<A: artifact::Artifact>(session: &Session) -> Vec<Artifact> {
    let name = Path::new(A::PATH).file_name().unwrap_or_default();
    let path = data_root(session)
        .await
        .join("swarm/certificates")
        .join(name);
    let mut artifact = collect_file::<A>(session, &path).await;
    artifact.content = artifact.content.map(without_keys);
    vec![artifact]
}

/// The hosts file of the node.
pub(super) async fn collect_hosts(session: &Session) -> Vec<Artifact> {
    vec![collect_file::<artifact::HostsFile>(session, Path::new("/etc/hosts")).await]
}

/// The resolver configuration of the node.
pub(super) async fn collect_resolv_conf(session: &Session) -> Vec<Artifact> {
    vec![collect_file::<artifact::ResolvConf>(session, Path::new("/etc/resolv.conf")).await]
}

/// The operating system, the kernel and the name of the node.
pub(super) async fn collect_os_release(session: &Session) -> Vec<Artifact> {
    let mut place = ArtifactLocation::of::<artifact::OsRelease>("/etc/os-release");
    let mut file = collect_file::<artifact::OsRelease>(session, Path::new("/etc/os-release")).await;
    if file.entry.status == ArtifactStatus::Absent {
        file = collect_file::<artifact::OsRelease>(session, Path::new("/usr/lib/os-release")).await;
    }

    // A container without the node's file still shares its kernel, so that part is worth collecting.
    let hidden = unmounted_gap(session, Path::new("/etc/os-release")).is_some();
    if let ArtifactStatus::Failed { .. } = &file.entry.status
        && !hidden
    {
        return vec![file];
    }

    place.origin = file.entry.origin;
    let text = String::from_utf8_lossy(file.content.as_deref().unwrap_or_default()).into_owned();
    vec![place.collected_as_json(&operating_system(&text, &session.options.root))]
}

/// The name of a host whose hostname is unknown.
pub(super) const UNKNOWN_HOSTNAME: &str = "unknown";

/// The hostname of the system with this root directory.
pub(super) fn hostname(root: &Path) -> String {
    if root == Path::new("/") {
        return nix::unistd::gethostname()
            .unwrap_or_default()
            .to_string_lossy()
            .into_owned();
    }

    let file = read_in(root, Path::new("/etc/hostname")).ok().flatten();
    let text = file
        .map(|read| String::from_utf8_lossy(&read.content).into_owned())
        .unwrap_or_default();
    text.lines()
        .map(str::trim)
        .find(|line| !line.is_empty() && !line.starts_with('#'))
        .unwrap_or(UNKNOWN_HOSTNAME)
        .into()
}

/// Returns the UTC offset in seconds from `/etc/localtime` below `root`, or from this machine's if a copy lacks the file.
///
/// `TimeZone::system` would search the zone database for the zone's name, which takes milliseconds.
pub(super) fn utc_offset(root: &Path, at: Timestamp) -> i32 {
    let zone = |root: &Path| {
        let file = read_in(root, Path::new("/etc/localtime")).ok()??;
        TimeZone::tzif("local", &file.content).ok()
    };
    zone(root)
        .or_else(|| zone(Path::new("/")))
        .map_or(0, |zone| zone.to_offset(at).seconds())
}

/// The data root of the engine, from its process and files. The engine is not queried, because it may hang.
pub async fn data_root(session: &Session) -> PathBuf {
    let root = find_setting(
        session,
        &["--data-root", "--graph", "-g"],
        &["data-root", "graph"],
    )
    .await;
    let service = engine_service(session).await;
    let root = root.unwrap_or_else(|| service.default_data_root().into());
    if find_setting(session, &["--userns-remap"], &["userns-remap"])
        .await
        .is_none()
    {
        return root;
    }

    let seen = session.path(&root);
    let remapped = super::spawn_detached(move || Ok(find_remapped_folder(&seen))).await;
    root.join(remapped.ok().flatten().unwrap_or_default())
}

/// With `userns-remap`, the engine keeps its data in a folder named `UID.GID`. This finds the newest one.
fn find_remapped_folder(root: &Path) -> Option<String> {
    let mut newest = None;
    for entry in std::fs::read_dir(root).ok()?.flatten() {
        if let Ok(name) = entry.file_name().into_string()
            && is_uid_and_gid(&name)
            && let Ok(modified) = entry.metadata().and_then(|metadata| metadata.modified())
        {
            newest = newest.max(Some((modified, name)));
        }
    }
    newest.map(|(_, name)| name)
}

fn is_uid_and_gid(name: &str) -> bool {
    name.split_once('.')
        .is_some_and(|(uid, gid)| uid.parse::<u32>().is_ok() && gid.parse::<u32>().is_ok())
}

/// The folder in which the engine keeps its network namespaces, as this process can open it.
pub(super) async fn namespace_folder(session: &Session) -> PathBuf {
    let exec_root = find_setting(session, &["--exec-root"], &["exec-root"]).await;
    let engine = session.fact::<artifact::EngineProcess>().await.peek();
    let process = engine.and_then(|engine| engine.running());
    swarm_facts::engine::namespace_folder(process, exec_root.as_deref().and_then(Path::to_str))
        .into()
}

/// Whether the engine may have mounted a network namespace. The files of removed ones stay in their folder for a while.
pub(super) async fn may_have_namespaces(session: &Session) -> bool {
    let engine = session.fact::<artifact::EngineProcess>().await.peek();
    let Some(dockerd) = engine.and_then(|engine| engine.running()) else {
        return true;
    };

    let path = format!("/proc/{}/mountinfo", dockerd.pid);
    let Ok(Some(mounts)) = read(Path::new(&path)) else {
        return true;
    };
    String::from_utf8_lossy(&mounts.content).contains(" - nsfs ")
}

/// The service that starts the engine. It decides the paths of an engine that does not run.
async fn engine_service(session: &Session) -> EngineService {
    let engine = session.fact::<artifact::EngineProcess>().await.peek();
    engine
        .and_then(|engine| engine.service.clone())
        .unwrap_or_default()
}

/// Looks a setting up in dockerd's flags, and then in daemon.json.
async fn find_setting(session: &Session, flags: &[&str], keys: &[&str]) -> Option<PathBuf> {
    if let Some(path) = find_flag(session, flags).await {
        return Some(path);
    }
    let file = session.fact::<artifact::DaemonJson>().await;
    let file = file.get().ok().and_then(|file| file.value.as_ref());
    let named = file.and_then(|file| keys.iter().find_map(|key| file.key(key)?.as_str()));
    named.filter(|path| !path.is_empty()).map(PathBuf::from)
}

/// The value of the first of these flags in the arguments of the running engine.
async fn find_flag(session: &Session, names: &[&str]) -> Option<PathBuf> {
    let engine = session.fact::<artifact::EngineProcess>().await;
    let args = &engine.get().ok()?.process.as_ref()?.args;
    names
        .iter()
        .find_map(|name| flag_value(args, name))
        .map(PathBuf::from)
}

/// The value of a flag as dockerd reads it: the last one wins.
fn flag_value<'a>(args: &'a [String], name: &str) -> Option<&'a str> {
    let is_short_flag = !name.starts_with("--");
    let mut last = None;
    for (position, arg) in args.iter().enumerate().skip(1) {
        let value = match arg.strip_prefix(name) {
            Some("") => args.get(position + 1).map(String::as_str),
            Some(rest) if rest.starts_with('=') => Some(&rest[1..]),
            // A short flag needs no separator.
            Some(rest) if is_short_flag => Some(rest),
            _ => None,
        };
        last = value.or(last);
    }
    last.filter(|value| !value.is_empty())
}

/// Returns a gap if the doctor runs in a container into which the node's file is not mounted.
pub(super) fn unmounted_gap(session: &Session, path: &Path) -> Option<GapReason> {
    if !session.foreign().hides_node_files() {
        return None;
    }

    let mounts = read(Path::new("/proc/self/mountinfo")).ok().flatten()?;
    let mounts = String::from_utf8_lossy(&mounts.content).into_owned();
    let mounted = Mount::find(&mounts, path)
        .is_some_and(|mount| mount.point != "/" && !mount.is_generated_by_docker());
    if mounted {
        return None;
    }

    let what = format!(
        "{} of the node is not mounted into this container",
        path.display()
    );
    Some(GapReason::Unreachable { what })
}

/// A line of `/proc/PID/mountinfo`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Mount<'a> {
    /// The directory of the file system that is mounted.
    pub(super) root: &'a str,
    /// Where it is mounted.
    pub(super) point: &'a str,
    /// The type of the file system.
    pub(super) kind: &'a str,
    /// Whether the file system itself is read-only, and not only this mount of it.
    pub(super) read_only: bool,
}

impl<'a> Mount<'a> {
    /// Finds the mount that contains a path. The longest mount point wins, and then the last one.
    pub(super) fn find(mountinfo: &'a str, path: &Path) -> Option<Self> {
        let mounts = mountinfo.lines().filter_map(Self::parse);
        mounts
            .filter(|mount| path.starts_with(mount.point))
            .max_by_key(|mount| mount.point.len())
    }

    fn parse(line: &'a str) -> Option<Self> {
        let (mount, file_system) = line.split_once(" - ")?;
        let mut mount = mount.split(' ').skip(3);
        let mut file_system = file_system.split(' ');
        Some(Self {
            root: mount.next()?,
            point: mount.next()?,
            kind: file_system.next()?,
            read_only: file_system.nth(1)?.split(',').any(|option| option == "ro"),
        })
    }

    /// Whether Docker made it for the container, as it does for hosts, hostname and resolv.conf.
    fn is_generated_by_docker(self) -> bool {
        self.root.contains("/containers/")
    }
}

/// One file of the host as an artifact.
async fn collect_file<A: artifact::Artifact>(session: &Session, path: &Path) -> Artifact {
    let place = ArtifactLocation::of::<A>(path.display().to_string());
    if let Some(why) = session.api_only_gap() {
        return place.unavailable(why);
    }
    if let Some(why) = unmounted_gap(session, path) {
        return place.unavailable(why);
    }

    let root = session.options.root.clone();
    let path = path.to_owned();
    match spawn_detached(move || read_in(&root, &path)).await {
        Ok(Some(read)) => {
            let mut artifact = place.collected(read.content);
            artifact.entry.written = read.written;
            artifact
        }
        Ok(None) => place.absent(),
        Err(why) => place.unavailable(why),
    }
}

/// Reads a file under the root directory; `None` if it does not exist.
pub(super) fn read_in(root: &Path, path: &Path) -> Result<Option<FileContent>, GapReason> {
    if root == Path::new("/") {
        return read(path);
    }

    let doing = format!("read {}", path.display());
    // Absolute symbolic links must stay under the root; otherwise they lead to files of this host.
    let directory =
        File::open(root).map_err(|error| io_gap(&error, &format!("open {}", root.display())))?;
    match crate::in_root::open(&directory, path, open_flags()) {
        Ok(file) => read_open_file(file.into(), &doing).map(Some),
        Err(error) => classify_open_error(error, &doing),
    }
}

/// Reads a file; `None` if it does not exist.
pub(super) fn read(path: &Path) -> Result<Option<FileContent>, GapReason> {
    let doing = format!("read {}", path.display());
    match open(path, open_flags(), Mode::empty()) {
        Ok(file) => read_open_file(file.into(), &doing).map(Some),
        Err(error) => classify_open_error(error, &doing),
    }
}

/// With O_NONBLOCK, a FIFO without a writer and a device that is not ready are opened at once.
fn open_flags() -> OFlag {
    OFlag::O_RDONLY | OFlag::O_NONBLOCK | OFlag::O_NOCTTY | OFlag::O_CLOEXEC
}

fn classify_open_error(error: nix::Error, doing: &str) -> Result<Option<FileContent>, GapReason> {
    match error {
        nix::Error::ENOENT | nix::Error::ENOTDIR => Ok(None),
        nix::Error::ENXIO => Err(GapReason::Malformed {
            line: 0,
            what: "it is a socket, not a file".into(),
        }),
        error => Err(io_gap(&error.into(), doing)),
    }
}

fn read_open_file(file: File, doing: &str) -> Result<FileContent, GapReason> {
    let irregular = |what: &str| GapReason::Malformed {
        line: 0,
        what: what.to_owned(),
    };
    let metadata = file.metadata().map_err(|error| io_gap(&error, doing))?;
    let kind = metadata.file_type();
    if kind.is_dir() {
        return Err(irregular("it is a directory, not a file"));
    }
    if kind.is_fifo() {
        return Err(irregular("it is a FIFO, not a file"));
    }
    // A link to /dev/null disables a file; other devices may return data without end.
    if !kind.is_file() && metadata.rdev() != libc::makedev(1, 3) {
        return Err(irregular("it is a device, not a file"));
    }

    let mut content = Vec::new();
    // The reported size is not used: files in /proc report none, and others may grow.
    file.take(SIZE_LIMIT + 1)
        .read_to_end(&mut content)
        .map_err(|error| io_gap(&error, doing))?;
    if content.len() as u64 > SIZE_LIMIT {
        return Err(GapReason::Undecidable {
            what: "the file is larger than the 1 MiB that swarm-doctor reads".into(),
        });
    }

    let modified = metadata
        .modified()
        .ok()
        .and_then(|time| Timestamp::try_from(time).ok());
    let changed = Timestamp::new(
        metadata.ctime(),
        i32::try_from(metadata.ctime_nsec()).unwrap_or(0),
    )
    .ok();
    let written = modified.max(changed);
    Ok(FileContent { content, written })
}

/// Removes everything but certificates from a PEM file that contains a key.
fn without_keys(pem: Vec<u8>) -> Vec<u8> {
    let text = String::from_utf8_lossy(&pem);
    if !text.contains("PRIVATE KEY") {
        return pem;
    }

    let mut inside = false;
    let mut kept = String::new();
    for line in text.lines() {
        if line.starts_with("-----BEGIN CERTIFICATE-----") {
            inside = true;
        }
        if inside {
            kept.push_str(line);
            kept.push('\n');
        }
        if line.starts_with("-----END") {
            inside = false;
        }
    }
    kept.into_bytes()
}

fn operating_system(text: &str, root: &Path) -> OsRelease {
    let mut os = OsRelease {
        hostname: hostname(root),
        pretty_name: os_release_value(text, "PRETTY_NAME"),
        id: os_release_value(text, "ID"),
        id_like: os_release_value(text, "ID_LIKE")
            .split_whitespace()
            .map(str::to_owned)
            .collect(),
        kernel: String::new(),
        in_container: in_container(),
        container: None,
        kernel_replaced: None,
        machine_digest: None,
    };

    let is_running_system = root == Path::new("/");
    if is_running_system {
        if let Ok(uname) = nix::sys::utsname::uname() {
            os.kernel = uname.release().to_string_lossy().into_owned();
        }
        os.container = container_manager();
        os.kernel_replaced = kernel_replaced(root);
        os.machine_digest = machine_digest();
    }
    os
}

fn os_release_value(text: &str, key: &str) -> String {
    let value = text
        .lines()
        .rev()
        .find_map(|line| line.trim().strip_prefix(key)?.strip_prefix('='));
    value.map(unquote).unwrap_or_default()
}

fn machine_digest() -> Option<String> {
    let file = read(Path::new("/etc/machine-id")).ok()??;
    let id = file.content.trim_ascii();
    if id.len() != 32 {
        return None;
    }
    Some(
        swarm_os::sha256::of([b"swarm-doctor ", id].concat())
            .chars()
            .take(16)
            .collect(),
    )
}

/// Unquotes a value of os-release as a shell does.
fn unquote(value: &str) -> String {
    let quote = value.chars().next().filter(|c| ['"', '\''].contains(c));
    let inner = quote
        .and_then(|quote| value.strip_prefix(quote)?.strip_suffix(quote))
        .unwrap_or(value);
    if quote == Some('\'') {
        return inner.to_owned();
    }

    let mut unescaped = String::new();
    let mut chars = inner.chars();
    while let Some(char) = chars.next() {
        if char == '\\' {
            unescaped.extend(chars.next());
        } else {
            unescaped.push(char);
        }
    }
    unescaped
}

/// Whether this process is outside the initial pid namespace, which has a fixed inode number.
fn in_container() -> bool {
    const PROC_PID_INIT_INO: u32 = 0xEFFF_FFFC;
    let initial = format!("pid:[{PROC_PID_INIT_INO}]");
    std::fs::read_link("/proc/self/ns/pid").is_ok_and(|namespace| namespace != Path::new(&initial))
}

/// The container manager that started the system, such as `lxc`, as systemd and process 1 record it.
fn container_manager() -> Option<String> {
    let recorded = std::fs::read_to_string("/run/systemd/container").unwrap_or_default();
    if !recorded.trim().is_empty() {
        return Some(recorded.trim().to_owned());
    }

    let environment = std::fs::read("/proc/1/environ").unwrap_or_default();
    let mut variables = environment.split(|byte| *byte == 0);
    if let Some(name) = variables.find_map(|variable| variable.strip_prefix(b"container=")) {
        return (!name.is_empty()).then(|| String::from_utf8_lossy(name).into_owned());
    }

    let is_openvz_guest = Path::new("/proc/vz").exists() && !Path::new("/proc/bc").exists();
    is_openvz_guest.then(|| "openvz".to_owned())
}

/// Whether a package update has removed the modules of the running kernel. Returns `None` if the kernel loads no modules, or if
/// the system has none at all, as in a container.
fn kernel_replaced(root: &Path) -> Option<bool> {
    if !root.join("proc/modules").exists() {
        return None;
    }

    let release = std::fs::read_to_string(root.join("proc/sys/kernel/osrelease")).ok()?;
    let modules = root.join("lib/modules");
    let kernels = std::fs::read_dir(&modules).ok()?;
    if modules.join(release.trim()).exists() {
        return Some(false);
    }
    let has_other_kernel = kernels
        .flatten()
        .any(|entry| entry.path().join("modules.dep").exists());
    has_other_kernel.then_some(true)
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::os::unix::fs::{PermissionsExt, symlink};
    use std::os::unix::net::UnixListener;

    fn args(args: &[&str]) -> Vec<String> {
        args.iter().map(|arg| (*arg).to_owned()).collect()
    }

    #[test]
    fn reads_flags_as_dockerd_does() {
        let args = args(&[
            "dockerd",
            "-g/a",
            "--data-root",
            "/b",
            "--data-root=/c",
            "--config-files=/d",
        ]);
        assert_eq!(flag_value(&args, "--data-root"), Some("/c"));
        assert_eq!(flag_value(&args, "-g"), Some("/a"));
        assert_eq!(flag_value(&args, "--config-file"), None);
        assert_eq!(flag_value(&args[..3], "--data-root"), None);
    }

    #[test]
    fn irregular_files_are_rejected_with_the_reason() {
        let directory = tempfile::tempdir().unwrap();
        let path = |name: &str| directory.path().join(name);
        let what = |name: &str| match read(&path(name)) {
            Err(GapReason::Malformed { line: 0, what }) => what,
            other => panic!("{other:?}"),
        };
        std::fs::create_dir(path("directory")).unwrap();
        assert_eq!(what("directory"), "it is a directory, not a file");
        nix::unistd::mkfifo(&path("fifo"), Mode::S_IRWXU).unwrap();
        assert_eq!(what("fifo"), "it is a FIFO, not a file");
        let _listener = UnixListener::bind(path("socket")).unwrap();
        assert_eq!(what("socket"), "it is a socket, not a file");
        File::create(path("large"))
            .unwrap()
            .set_len(SIZE_LIMIT + 1)
            .unwrap();
        assert!(matches!(
            read(&path("large")),
            Err(GapReason::Undecidable { .. })
        ));
        symlink("/dev/zero", path("endless")).unwrap();
        assert_eq!(what("endless"), "it is a device, not a file");
        File::create(path("full"))
            .unwrap()
            .set_len(SIZE_LIMIT)
            .unwrap();
        assert_eq!(
            read(&path("full")).unwrap().unwrap().content.len() as u64,
            SIZE_LIMIT
        );
        assert!(read(&path("none")).unwrap().is_none());
        assert!(read(&path("full/none")).unwrap().is_none());
        assert!(
            read(Path::new("/dev/null"))
                .unwrap()
                .unwrap()
                .content
                .is_empty()
        );
    }

    #[test]
    fn a_forbidden_file_is_not_an_absent_one() {
        swarm_harness::unprivileged(|| {
            let directory = tempfile::tempdir().unwrap();
            let closed = directory.path().join("closed");
            std::fs::create_dir(&closed).unwrap();
            std::fs::set_permissions(&closed, PermissionsExt::from_mode(0o000)).unwrap();
            let denied = read(&closed.join("none")).unwrap_err();
            assert!(
                matches!(&denied, GapReason::Denied { what } if what.starts_with("read /")),
                "{denied}"
            );
            std::fs::remove_dir(closed).unwrap();
        });
    }

    #[test]
    fn stays_below_another_root() {
        let directory = tempfile::tempdir().unwrap();
        let root = directory.path();
        std::fs::create_dir_all(root.join("etc")).unwrap();
        std::fs::create_dir_all(root.join("run")).unwrap();
        std::fs::write(root.join("run/resolv.conf"), "nameserver 192.0.2.1\n").unwrap();
        symlink("/run/resolv.conf", root.join("etc/resolv.conf")).unwrap();
        let read = read_in(root, Path::new("/etc/resolv.conf"))
            .unwrap()
            .unwrap();
        assert_eq!(read.content, b"nameserver 192.0.2.1\n");
        assert!(read.written.is_some());
        assert_eq!(hostname(root), "unknown");
        std::fs::write(root.join("etc/hostname"), "# a comment\nm1\n").unwrap();
        assert_eq!(hostname(root), "m1");
    }

    #[test]
    fn keys_are_removed_from_a_certificate_file() {
        let pem = "-----BEGIN CERTIFICATE-----\nA\n-----END CERTIFICATE-----\n\
                   -----BEGIN EC PRIVATE KEY-----\nSECRET\n-----END EC PRIVATE KEY-----\n\
                   -----BEGIN CERTIFICATE-----\nB\n-----END CERTIFICATE-----\n";
        let kept = String::from_utf8(without_keys(pem.into())).unwrap();
        assert!(!kept.contains("KEY") && !kept.contains("SECRET"), "{kept}");
        assert_eq!(kept.matches("BEGIN CERTIFICATE").count(), 2);
        assert_eq!(without_keys(b"# chain\n".to_vec()), b"# chain\n");
    }

    #[test]
    fn a_path_is_on_the_mount_with_the_longest_mount_point() {
        let mounts = "22 1 0:20 / / rw - overlay overlay rw,lowerdir=/a\n\
                      23 22 8:1 /var/lib/docker /var/lib/docker ro,relatime master:1 - ext4 /dev/sda1 rw\n\
                      24 22 8:1 /var/lib/docker/containers/c1/hosts /etc/hosts rw - ext4 /dev/sda1 rw\n\
                      25 23 8:2 / /var/lib/docker/swarm rw - xfs /dev/sdb1 ro\n";
        let of = |path: &str| Mount::find(mounts, Path::new(path)).unwrap();
        assert_eq!(
            (of("/etc/os-release").point, of("/etc/os-release").kind),
            ("/", "overlay")
        );
        assert!(
            of("/etc/hosts").is_generated_by_docker()
                && !of("/var/lib/docker/x").is_generated_by_docker()
        );
        assert!(!of("/var/lib/docker/x").read_only && of("/var/lib/docker/swarm/x").read_only);
        assert_eq!(of("/var/lib/dockerd").point, "/");
        assert_eq!(Mount::find("no mount", Path::new("/")), None);
    }

    #[test]
    fn a_kernel_without_its_module_directory_was_replaced() {
        let root = tempfile::tempdir().unwrap();
        let put = |path: &str, text: &str| {
            let path = root.path().join(path);
            std::fs::create_dir_all(path.parent().unwrap()).unwrap();
            std::fs::write(path, text).unwrap();
        };
        put("proc/sys/kernel/osrelease", "6.1.0-9-amd64\n");
        assert_eq!(kernel_replaced(root.path()), None);
        put("proc/modules", "");
        assert_eq!(kernel_replaced(root.path()), None);
        put("lib/modules/6.1.0-10-amd64/modules.dep", "");
        assert_eq!(kernel_replaced(root.path()), Some(true));
        put("lib/modules/6.1.0-9-amd64/modules.dep", "");
        assert_eq!(kernel_replaced(root.path()), Some(false));
    }

    #[test]
    fn reads_os_release() {
        let text = "NAME=x\nID=rocky\nID_LIKE=\"rhel centos fedora\"\nPRETTY_NAME='Rocky 9'\nBUILD_ID=\"a\\$b\"\n";
        let os = operating_system(text, Path::new("/"));
        assert_eq!(
            (os.id.as_str(), os.pretty_name.as_str()),
            ("rocky", "Rocky 9")
        );
        assert_eq!(os.id_like, ["rhel", "centos", "fedora"]);
        assert!(!os.kernel.is_empty() && !os.hostname.is_empty());
        assert_eq!(unquote("\"a\\$b\""), "a$b");
        assert_eq!(operating_system("", Path::new("/nonexistent")).kernel, "");
    }
}
