//! The [`System`] that reads and changes this host and its engine.

use super::{
    Identity, NeighbourStatus, Pending, ServiceManager, System, copy, file, foreign, interfaces,
    program,
};
use crate::error::{Expected, FixError, Result};
use crate::raft;
use hyper::Method;
use nix::sys::signal::{Signal, kill};
use nix::unistd::Pid;
use serde_json::Value;
use std::fs::{self, DirBuilder, File, OpenOptions};
use std::io::{self, ErrorKind, Write as _};
use std::net::{IpAddr, Ipv4Addr, SocketAddr, TcpListener};
use std::os::unix::fs::{DirBuilderExt, OpenOptionsExt};
use std::path::{Path, PathBuf};
use std::time::{Duration, Instant};
use swarm_collect::{self, Engine, Options, Session};
use swarm_facts::join::TlsHandshake;
use swarm_facts::log::Log;
use swarm_facts::swarm::RaftLog;
use swarm_facts::{NodeName, Snapshot, Timestamp};
use swarm_forecast::{Impact, StrandedData};
use swarm_terminal::error::ExpectedError;
use tokio::net::TcpStream;

/// The time limit of one request. A manager itself waits 20 s for the other managers.
const REQUEST_TIMEOUT: Duration = Duration::from_secs(40);
/// The least time that a request gets during a survey. A late answer would make the forecast unknown, and the fix would be refused.
const SURVEY_REQUEST_TIMEOUT: Duration = Duration::from_secs(5);
/// The least time that all requests of a survey get together.
const WHOLE_SURVEY_TIMEOUT: Duration = Duration::from_secs(15);

/// This host, and the engine that the command line names.
pub struct RealSystem {
    /// How to reach the engine. `None` if only the files of this host are used.
    options: Option<Options>,
    began: Instant,
}

impl RealSystem {
    pub(crate) fn new(options: Options) -> Self {
        Self {
            options: Some(options),
            began: Instant::now(),
        }
    }

    /// This host without an engine.
    pub fn of_files() -> Self {
        Self {
            options: None,
            began: Instant::now(),
        }
    }

    pub(crate) fn hostname(&self) -> NodeName {
        let name = nix::unistd::gethostname().unwrap_or_default();
        NodeName(name.to_string_lossy().into_owned())
    }

    /// Refuses if changes by this process would not reach the host of the engine.
    pub(crate) fn ensure_is_engine_host(&self) -> Expected<()> {
        match self.foreign() {
            Some(why) => Err(not_on_engine_host(&why)),
            None => Ok(()),
        }
    }

    async fn engine(&self) -> Result<Engine> {
        let Some(options) = &self.options else {
            return Err(FixError::Refused("no engine is named".into()));
        };
        Engine::connect(options).await.map_err(FixError::NoEngine)
    }
}

pub(crate) fn not_on_engine_host(why: &str) -> ExpectedError {
    ExpectedError::usage(format!(
        "only the host of the engine is changed, and {why}; run swarm-doctor there, or use --dry-run or \
         --emit-script FILE"
    ))
}

/// Flushes the directory entry of a file to disk.
fn sync_parent(path: &Path) -> Result<()> {
    let parent = path.parent().unwrap_or(Path::new("/"));
    File::open(parent)
        .and_then(|parent| parent.sync_all())
        .map_err(FixError::io("write", parent))
}

impl System for RealSystem {
    fn config(&self, path: &Path) -> Result<Option<Vec<u8>>> {
        file::content(path)
    }

    fn replace(&self, path: &Path, before: Option<&[u8]>, after: Option<&[u8]>) -> Result<()> {
        file::replace(path, before, after)
    }

    fn read(&self, path: &Path) -> Result<Option<Vec<u8>>> {
        match fs::read(path) {
            Ok(content) => Ok(Some(content)),
            Err(error) if error.kind() == ErrorKind::NotFound => Ok(None),
            Err(error) => Err(FixError::io("read", path)(error)),
        }
    }

    fn size(&self, path: &Path) -> Option<u64> {
        Some(path.metadata().ok()?.len())
    }

    fn written(&self, path: &Path) -> Option<Timestamp> {
        path.metadata().ok()?.modified().ok()?.try_into().ok()
    }

    fn is_directory(&self, path: &Path) -> bool {
        path.is_dir()
    }

    fn remove_file(&self, path: &Path) -> Result<()> {
        fs::remove_file(path).map_err(FixError::io("remove", path))?;
        sync_parent(path)
    }

    fn create_directory(&self, path: &Path) -> Result<bool> {
        match DirBuilder::new().mode(0o700).create(path) {
            Ok(()) => sync_parent(path).map(|()| true),
            Err(error) if error.kind() == ErrorKind::AlreadyExists => Ok(false),
            Err(error) => Err(FixError::io("create", path)(error)),
        }
    }

    fn create(&self, path: &Path, content: &[u8]) -> Result<()> {
        let mut open = OpenOptions::new();
        let open = open
            .write(true)
            .create_new(true)
            .mode(0o600)
            .custom_flags(libc::O_NOFOLLOW);
        let written = open.open(path).and_then(|mut file| {
            file.write_all(content)?;
            file.sync_all()
        });
        written.map_err(FixError::io("write", path))?;
        sync_parent(path)
    }

    fn append(&self, path: &Path, content: &[u8]) -> Result<()> {
        let file = OpenOptions::new()
            .append(true)
            .custom_flags(libc::O_NOFOLLOW)
            .open(path);
        let mut file = file.map_err(FixError::io("write", path))?;
        let length = file.metadata().map_err(FixError::io("write", path))?.len();

        let written = file.write_all(content).and_then(|()| file.sync_data());
        written.map_err(|error| {
            // Remove a partial write, or the next record of the journal would follow half a record. If the removal fails too,
            // the journal's checksums reveal the damage.
            let _ = file.set_len(length);
            FixError::io("write", path)(error)
        })
    }

    fn truncate(&self, path: &Path, length: u64) -> Result<()> {
        let file = OpenOptions::new()
            .write(true)
            .custom_flags(libc::O_NOFOLLOW)
            .open(path);
        let truncated = file.and_then(|file| {
            file.set_len(length)?;
            file.sync_all()
        });
        truncated.map_err(FixError::io("write", path))
    }

    fn list(&self, directory: &Path) -> Result<Vec<String>> {
        let entries = match fs::read_dir(directory) {
            Err(error) if error.kind() == ErrorKind::NotFound => return Ok(Vec::new()),
            entries => entries.map_err(FixError::io("read", directory))?,
        };
        let mut names = Vec::new();
        for entry in entries {
            let entry = entry.map_err(FixError::io("read", directory))?;
            names.push(entry.file_name().to_string_lossy().into_owned());
        }
        names.sort();
        Ok(names)
    }

    fn copy_tree(&self, from: &Path, to: &Path, except: Option<&str>) -> Result<()> {
        copy::copy(from, to, except)
    }

    fn ensure_room_for_copy(&self, from: &Path, folder: &Path) -> Result<()> {
        copy::ensure_room_for(from, folder)
    }

    fn install_tree(&self, copy: &Path, place: &Path) -> Result<()> {
        copy::install(copy, place)
    }

    fn sysctl(&self, key: &str) -> Result<String> {
        let path = sysctl_path(key)?;
        let text = fs::read_to_string(&path).map_err(FixError::io("read", path))?;
        Ok(text.trim().to_owned())
    }

    fn set_sysctl(&self, key: &str, to: &str) -> Result<()> {
        let path = sysctl_path(key)?;
        fs::write(&path, format!("{to}\n")).map_err(FixError::io("write", path))
    }

    fn module_users(&self, name: &str) -> Option<u64> {
        let module = Path::new("/sys/module").join(name);
        if !module.exists() {
            return None;
        }
        let users = fs::read_to_string(module.join("refcnt"))
            .ok()
            .and_then(|text| text.trim().parse().ok());
        // A built-in module has no count. It counts as used, so that it is never unloaded.
        Some(users.unwrap_or(1))
    }

    fn run(&self, argv: &[String], limit: Duration) -> Result<String> {
        program::run(argv, limit)
    }

    fn holds(&self, addr: IpAddr) -> bool {
        interfaces::holds(addr)
    }

    fn interface_addresses(&self, name: &str) -> Vec<IpAddr> {
        interfaces::addresses(name)
    }

    fn has_route(&self, to: SocketAddr) -> bool {
        interfaces::has_route(to)
    }

    fn neighbour(&self, addr: IpAddr) -> io::Result<Option<NeighbourStatus>> {
        let entry = swarm_collect::neighbour(addr)?;
        Ok(entry.map(|entry| NeighbourStatus {
            failed: entry.failed,
            confirmed: entry.confirmed,
        }))
    }

    fn can_bind(&self, port: u16) -> io::Result<()> {
        TcpListener::bind((Ipv4Addr::UNSPECIFIED, port)).map(drop)
    }

    fn engine_pid(&self) -> Option<u32> {
        swarm_collect::dockerd().map(|process| process.pid)
    }

    fn service_manager(&self) -> Option<ServiceManager> {
        let runs_systemd = Path::new("/run/systemd/system").is_dir();
        if runs_systemd {
            let has_socket = swarm_collect::has_socket_unit(Path::new("/"));
            return Some(ServiceManager::Systemd {
                unit: swarm_collect::engine_unit(),
                has_socket,
            });
        }

        let script = Path::new("/etc/init.d/docker");
        script
            .is_file()
            .then(|| ServiceManager::InitScript(script.to_owned()))
    }

    fn reset_start_limit(&self) {
        // Only systemd limits the number of starts.
        let Some(ServiceManager::Systemd { unit, has_socket }) = self.service_manager() else {
            return;
        };

        let mut argv = vec!["systemctl".to_owned(), "reset-failed".to_owned()];
        if has_socket {
            argv.push("docker.socket".to_owned());
        }
        argv.push(unit);
        // The command fails for a unit that is not loaded, but such a unit has no failed starts.
        let _ = self.run(&argv, Duration::from_secs(10));
    }

    fn signal(&self, pid: u32, signal: Signal) -> Result<()> {
        let failed = |why: String| {
            FixError::Failed(format!("failed to send {signal} to process {pid}: {why}"))
        };
        let pid = i32::try_from(pid).map_err(|error| failed(error.to_string()))?;
        kill(Pid::from_raw(pid), signal).map_err(|error| failed(error.to_string()))
    }

    fn identity(&self) -> Pending<'_, Identity> {
        Box::pin(async {
            let engine = match self.api(Method::GET, "/info", &Value::Null).await {
                Ok(info) => Identity::from_info(&info),
                Err(_) => Identity::default(),
            };
            Identity {
                machine_id: read_id("/etc/machine-id"),
                boot_id: read_id("/proc/sys/kernel/random/boot_id"),
                ..engine
            }
        })
    }

    fn foreign(&self) -> Option<String> {
        foreign::why_foreign(self.options.as_ref()?)
    }

    fn api<'a>(
        &'a self,
        method: Method,
        path: &'a str,
        body: &'a Value,
    ) -> Pending<'a, Result<Value>> {
        Box::pin(async move {
            let engine = self.engine().await?;
            let request = format!("{method} {path}");
            let answer = engine.change(method, path, body, REQUEST_TIMEOUT).await;
            let answer = answer.map_err(|why| FixError::Api { request, why })?;
            // Some answers are empty, and a join answers with plain text that we do not need.
            Ok(serde_json::from_slice(&answer).unwrap_or(Value::Null))
        })
    }

    fn ping(&self) -> Pending<'_, Result<()>> {
        Box::pin(async { self.engine().await.map(drop) })
    }

    fn connect(&self, addr: SocketAddr, limit: Duration) -> Pending<'_, io::Result<()>> {
        Box::pin(async move {
            match tokio::time::timeout(limit, TcpStream::connect(addr)).await {
                Ok(connected) => connected.map(drop),
                Err(_) => Err(ErrorKind::TimedOut.into()),
            }
        })
    }

    fn greet(&self, addr: SocketAddr, limit: Duration) -> Pending<'_, TlsHandshake> {
        Box::pin(swarm_collect::greet(addr, limit))
    }

    fn raft_log(&self, state: &Path) -> Result<Option<RaftLog>> {
        swarm_collect::raft_log(state).map_err(FixError::io("read the raft log in", state))
    }

    fn engine_flags(&self) -> Vec<(String, String)> {
        swarm_collect::configured_flags(Path::new("/"))
    }

    fn impacts_of_return(&self, state: &Path, unlock_key: Option<&str>) -> Result<Vec<Impact>> {
        raft::impacts_of_return(state, unlock_key)
            .map_err(FixError::io("read the raft log in", state))
    }

    fn forced_rotations(&self, state: &Path) -> Result<u64> {
        raft::forced_rotations(state).map_err(FixError::io("read the raft log in", state))
    }

    fn data_on_other_managers(&self, state: &Path) -> Result<Vec<StrandedData>> {
        raft::data_on_other_managers(state).map_err(FixError::io("read the raft log in", state))
    }

    fn survey(&self) -> Pending<'_, Snapshot> {
        Box::pin(async {
            let Some(mut options) = self.options.clone() else {
                return Snapshot::empty(self.now());
            };
            options.request_deadline = options.request_deadline.max(SURVEY_REQUEST_TIMEOUT);
            options.deadline = options.deadline.max(WHOLE_SURVEY_TIMEOUT);
            Snapshot::from_bundle(&Session::open(options).await.bundle().await)
        })
    }

    fn engine_log(&self) -> Pending<'_, Option<Log>> {
        Box::pin(async {
            let session = Session::open(self.options.clone()?).await;
            let log = session.fact::<swarm_facts::artifact::EngineLog>().await;
            log.get().ok().map(|log| log.value.clone())
        })
    }

    fn now(&self) -> Timestamp {
        Timestamp::now()
    }

    fn uptime(&self) -> Duration {
        self.began.elapsed()
    }

    fn sleep(&self, time: Duration) -> Pending<'_, ()> {
        Box::pin(tokio::time::sleep(time))
    }
}

/// Empty if the file cannot be read.
fn read_id(path: &str) -> String {
    let content = fs::read_to_string(path).unwrap_or_default();
    content.trim().to_owned()
}

/// The file of a kernel parameter. A name that could lead out of `/proc/sys` is refused.
fn sysctl_path(key: &str) -> Result<PathBuf> {
    let is_allowed = |byte: u8| byte.is_ascii_alphanumeric() || b"_-".contains(&byte);
    let is_valid = key
        .split('.')
        .all(|part| !part.is_empty() && part.bytes().all(is_allowed));
    if !is_valid {
        return Err(FixError::Refused(format!(
            "{key:?} is not a kernel parameter"
        )));
    }
    Ok(PathBuf::from("/proc/sys").join(key.replace('.', "/")))
}

#[cfg(test)]
mod tests {
    use super::{RealSystem, sysctl_path};
    use crate::system::System as _;
    use clap::Parser;
    use std::os::unix::net::UnixListener;
    use swarm_examine::request::{ExtraFacts, options};
    use swarm_options::Source;

    #[derive(Parser)]
    struct Line {
        #[command(flatten)]
        source: Source,
    }

    fn foreign(arguments: &[&str]) -> Option<String> {
        let line = Line::parse_from(std::iter::once("x").chain(arguments.iter().copied()));
        RealSystem::new(options(&line.source, ExtraFacts::default()).unwrap()).foreign()
    }

    #[test]
    fn no_name_leads_out_of_the_kernel_parameters() {
        assert!(
            sysctl_path("net.ipv4.ip_forward")
                .unwrap()
                .ends_with("net/ipv4/ip_forward")
        );
        for key in ["", "..", "net/../x", "net..x", "net.ipv4/../../x"] {
            assert!(sysctl_path(key).is_err(), "{key}");
        }
    }

    #[test]
    fn an_engine_that_may_be_on_another_host_is_refused() {
        assert!(
            foreign(&["-H", "tcp://127.0.0.1:2375"])
                .unwrap()
                .contains("another host")
        );
        let directory = tempfile::tempdir().unwrap();
        assert!(
            foreign(&["--root", directory.path().to_str().unwrap()])
                .unwrap()
                .contains("--root")
        );
        // A forwarded socket is served by ssh, here by this test.
        let socket = directory.path().join("docker.sock");
        let _listener = UnixListener::bind(&socket).unwrap();
        let why = foreign(&["-H", &format!("unix://{}", socket.display())]).unwrap();
        assert!(why.contains("not by dockerd"), "{why}");
    }
}
