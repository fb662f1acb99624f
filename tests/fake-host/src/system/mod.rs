//! A host and an engine in memory. Each durable act can fail or be the last before a crash, so that tests see what a fix
//! leaves behind at every point.

mod engine;
mod prepare;
mod programs;

use hyper::Method;
use serde_json::{Value, json};
use std::cell::{Cell, RefCell};
use std::collections::{BTreeMap, BTreeSet};
use std::io::{self, ErrorKind};
use std::net::{IpAddr, SocketAddr};
use std::path::{Path, PathBuf};
use std::time::Duration;
use swarm_facts::Snapshot;
use swarm_facts::join::{RootCa, TlsAnswer, TlsHandshake};
use swarm_facts::log::Log;
use swarm_facts::swarm::RaftLog;
use swarm_facts::{GapReason, Timestamp};
use swarm_fix::error::{CommandFailure, FixError, Result};
use swarm_fix::system::{Identity, NeighbourStatus, Pending, ServiceManager, System};
use swarm_fix::{Interrupts, Signal};
use swarm_forecast::{Impact, StrandedData};
use swarm_model::Step;

/// Where the engine keeps its swarm state.
const STATE: &str = "/var/lib/docker/swarm";
const DOCKER_STATE: &str = "/var/lib/docker/swarm/docker-state.json";
const CERTIFICATE: &str = "/var/lib/docker/swarm/certificates/swarm-node.crt";
/// The certificate of a manager of the cluster `cluster1`.
const PEM: &str = "-----BEGIN CERTIFICATE-----\n\
MIIB0TCCAXegAwIBAgIUIQ2J540eOWMM1wx8W9b0M6tcRGgwCgYIKoZIzj0EAwIw\n\
PTERMA8GA1UECgwIY2x1c3RlcjExFjAUBgNVBAsMDXN3YXJtLW1hbmFnZXIxEDAO\n\
BgNVBAMMB25vZGUxaWQwIBcNMjYxMjAxMTMzODExWhgPMjEyNjExMDcxMzM4MTFa\n\
MD0xETAPBgNVBAoMCGNsdXN0ZXIxMRYwFAYDVQQLDA1zd2FybS1tYW5hZ2VyMRAw\n\
DgYDVQQDDAdub2RlMWlkMFkwEwYHKoZIzj0CAQYIKoZIzj0DAQcDQgAEZ3Hu/LZ5\n\
RmK5zxS2kFhWZqAGgu2w0T19hWDLKWZxCknAp0/Xs5J8h+Q55sZY2hGIeo/wQgSo\n\
u/MkPwoKdPAvP6NTMFEwHQYDVR0OBBYEFHOw9EdPxhn7+FBLhY5PvL70pUe3MB8G\n\
A1UdIwQYMBaAFHOw9EdPxhn7+FBLhY5PvL70pUe3MA8GA1UdEwEB/wQFMAMBAf8w\n\
CgYIKoZIzj0EAwIDSAAwRQIhALUGxSsshy4rsIrbLh/vb+1h8D610OQJPw6kglwh\n\
/X9yAiAMkroN5Z5yFX3IVCiYvPaGJNR8CA1o+79gmt3wd+F6gQ==\n\
-----END CERTIFICATE-----\n\
";
/// The node that the fake is.
const NODE: &str = "node1id";
const TOKEN: &str =
    "SWMTKN-1-3pu6hszjas19xyp7ghgosyx9k8atbfcr8p2is99znpy26u2lkl-1awxwuwd3z9j1z3puu7rcgdbx";

/// How a durable act goes wrong.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Failure {
    /// The system refuses it.
    Error(ErrorKind),
    /// It takes effect, and an error is reported all the same.
    ErrorAfter(ErrorKind),
    /// The process ends before it.
    CrashBefore,
    /// The process ends right after it.
    CrashAfter,
    /// A signal comes with it.
    Signal(Signal),
}

/// What survives the end of a process.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct State {
    files: BTreeMap<PathBuf, Vec<u8>>,
    directories: BTreeSet<PathBuf>,
    sysctls: BTreeMap<String, String>,
    modules: BTreeMap<String, u64>,
    enabled_units: BTreeSet<String>,
    addresses: BTreeSet<IpAddr>,
    /// The rules of each chain of iptables and nft, with their handles.
    chains: BTreeMap<String, Vec<(String, u64)>>,
    firewalld: BTreeSet<String>,
    ufw: BTreeSet<String>,
    engine_runs: bool,
    locked: bool,
    no_leader: bool,
    nodes: BTreeMap<String, Value>,
    services: BTreeMap<String, Value>,
    tasks: Vec<Value>,
    networks: BTreeMap<String, Value>,
    configs: BTreeMap<String, Value>,
    /// The networks of the one container that a case connects.
    attached: BTreeSet<String>,
    running_containers: BTreeSet<String>,
}

/// A host in memory.
pub struct FakeSystem {
    state: RefCell<State>,
    clock: Cell<Duration>,
    acts: Cell<usize>,
    failure: Cell<Option<(usize, Failure)>>,
    crashed: Cell<bool>,
    /// Until when an engine outside a swarm holds its ports.
    ports_held: Cell<Duration>,
    /// systemd is at its start limit, unless this was set since the last start.
    may_start: Cell<bool>,
    disk_full: Cell<bool>,
    /// The next looks at the neighbour table, the last one first. Until they are used up, other hosts are unreachable.
    neighbours: RefCell<Vec<Option<NeighbourStatus>>>,
    interrupts: RefCell<Interrupts>,
}

fn crashed() -> FixError {
    FixError::Failed("the process has ended".into())
}

fn program_failed(argv: &[String], status: i32) -> FixError {
    let failure = CommandFailure::Exit {
        status: Some(status),
        output: String::new(),
    };
    FixError::Command {
        command: argv.join(" "),
        failure,
    }
}

impl FakeSystem {
    /// A host on which these steps have something to do. The configuration files are those that were examined.
    pub fn for_steps(steps: &[Step], files: Vec<(PathBuf, Vec<u8>)>) -> Self {
        let mut state = State {
            engine_runs: true,
            ..State::default()
        };
        state.files.extend(files);
        state
            .enabled_units
            .extend(["netfilter-persistent", "nftables"].map(String::from));
        state.files.insert(
            "/proc/net/tcp".into(),
            b"0: 00000000:1F0A 00000000:0000 0A".to_vec(),
        );
        state.files.insert(CERTIFICATE.into(), PEM.into());
        state.files.insert(
            "/etc/default/docker".into(),
            b"DOCKER_OPTS=--live-restore\n".to_vec(),
        );
        state
            .files
            .insert(format!("{STATE}/state.json").into(), b"[]".to_vec());
        state.files.insert(
            DOCKER_STATE.into(),
            br#"{"ListenAddr":"0.0.0.0:2377"}"#.to_vec(),
        );
        state.files.insert(
            format!("{STATE}/raft/wal-v3/0.wal").into(),
            b"raft".to_vec(),
        );
        let node = |id: &str, role: &str, status: &str| {
            json!({
                "ID": id, "Version": {"Index": 1},
                "Spec": {"Role": role, "Availability": "drain"}, "Status": {"State": status},
            })
        };
        state
            .nodes
            .insert(NODE.into(), node(NODE, "manager", "ready"));
        for step in steps {
            state.prepare(step, &node);
        }
        Self {
            state: RefCell::new(state),
            clock: Cell::default(),
            acts: Cell::default(),
            failure: Cell::default(),
            crashed: Cell::default(),
            ports_held: Cell::default(),
            may_start: Cell::default(),
            disk_full: Cell::default(),
            neighbours: RefCell::default(),
            interrupts: RefCell::default(),
        }
    }

    /// A join token that the fake managers accept.
    pub fn token() -> &'static str {
        TOKEN
    }

    /// What is there now, without the receipts below a directory.
    pub fn state(&self, receipts: &Path) -> State {
        let mut state = self.state.borrow().clone();
        state.files.retain(|path, _| !path.starts_with(receipts));
        state.directories.retain(|path| !path.starts_with(receipts));
        for value in state.nodes.values_mut().chain(state.services.values_mut()) {
            value["Version"]["Index"] = 0.into();
            // What the engine adds by itself.
            value
                .as_object_mut()
                .and_then(|value| value.remove("UpdateStatus"));
        }
        state.chains.retain(|_, rules| !rules.is_empty());
        // Handles and ids are assigned again.
        for rules in state.chains.values_mut() {
            rules.iter_mut().for_each(|(_, handle)| *handle = 0);
        }
        for network in state.networks.values_mut() {
            network["Id"] = Value::Null;
        }
        state.networks = state
            .networks
            .into_values()
            .map(|network| (network["Name"].to_string(), network))
            .collect::<BTreeMap<_, _>>();
        state
    }

    /// Whether dockerd runs.
    pub fn engine_runs(&self) -> bool {
        self.state.borrow().engine_runs
    }

    /// How many durable acts there were.
    pub fn acts(&self) -> usize {
        self.acts.get()
    }

    /// Lets the durable act with this number, from 1, go wrong.
    pub fn fail_at(&self, number: usize, failure: Failure, interrupts: Interrupts) {
        self.failure.set(Some((number, failure)));
        self.interrupts.replace(interrupts);
    }

    /// The next process on the same host.
    pub fn next_process(&self) {
        self.crashed.set(false);
        self.failure.set(None);
    }

    /// Another swarm is joined, outside of swarm-doctor.
    pub fn joins_another_swarm(&self) {
        let mut state = self.state.borrow_mut();
        state
            .files
            .insert(DOCKER_STATE.into(), br#"{"ListenAddr":"other"}"#.to_vec());
        state
            .files
            .insert(CERTIFICATE.into(), b"another certificate".to_vec());
    }

    /// The specification of a service is changed or created, outside of swarm-doctor.
    pub fn edit_service(&self, name: &str, edit: impl FnOnce(&mut Value)) {
        let new = json!({"ID": name, "Version": {"Index": 1}, "Spec": {"Name": name}});
        edit(
            &mut self
                .state
                .borrow_mut()
                .services
                .entry(name.into())
                .or_insert(new)["Spec"],
        );
    }

    /// Replaces the list of tasks, which no update changes by itself.
    pub fn set_tasks(&self, tasks: Vec<Value>) {
        self.state.borrow_mut().tasks = tasks;
    }

    /// The engine keeps its ports for so long, or until it is restarted.
    pub fn hold_ports_after_leave(&self, time: Duration) {
        self.ports_held.set(time);
    }

    /// Leaves no room for a copy of the swarm state.
    pub fn fill_disk(&self) {
        self.disk_full.set(true);
    }

    /// The next connections fail as unreachable, and the neighbour table then has these entries.
    pub fn answer_with_neighbours(&self, entries: &[Option<NeighbourStatus>]) {
        self.neighbours
            .replace(entries.iter().rev().copied().collect());
    }

    /// Damages a file.
    pub fn flip_a_bit_of(&self, path: &Path) {
        if let Some(byte) = self
            .state
            .borrow_mut()
            .files
            .get_mut(path)
            .and_then(|content| content.get_mut(30))
        {
            *byte ^= 1;
        }
    }

    fn see<T>(&self, look: impl FnOnce(&State) -> T) -> Result<T> {
        if self.crashed.get() {
            return Err(crashed());
        }
        Ok(look(&self.state.borrow()))
    }

    fn act<T>(&self, path: &str, effect: impl FnOnce(&mut State) -> Result<T>) -> Result<T> {
        if self.crashed.get() {
            return Err(crashed());
        }
        self.acts.set(self.acts.get() + 1);
        let failure = self
            .failure
            .get()
            .filter(|(at, _)| *at == self.acts.get())
            .map(|(_, failure)| failure);
        match failure {
            None => effect(&mut self.state.borrow_mut()),
            Some(Failure::Error(kind)) => Err(FixError::io("change", path)(kind.into())),
            Some(Failure::ErrorAfter(kind)) => {
                effect(&mut self.state.borrow_mut())?;
                Err(FixError::io("change", path)(kind.into()))
            }
            Some(Failure::CrashBefore) => {
                self.crashed.set(true);
                Err(crashed())
            }
            Some(Failure::CrashAfter) => {
                drop(effect(&mut self.state.borrow_mut()));
                self.crashed.set(true);
                Err(crashed())
            }
            Some(Failure::Signal(signal)) => {
                self.interrupts.borrow().raise(signal);
                effect(&mut self.state.borrow_mut())
            }
        }
    }
}

impl State {
    /// Whether dockerd runs.
    pub fn engine_runs(&self) -> bool {
        self.engine_runs
    }

    /// Takes over whether dockerd runs.
    pub fn keep_engine_of(&mut self, other: &Self) {
        self.engine_runs = other.engine_runs;
    }

    fn in_swarm(&self) -> bool {
        self.files.contains_key(Path::new(DOCKER_STATE))
    }

    fn node_id(&self) -> String {
        match self.files.get(Path::new(CERTIFICATE)) {
            Some(pem) if self.in_swarm() && pem.starts_with(PEM.as_bytes()) => NODE.to_owned(),
            Some(other) if self.in_swarm() => format!("other{}", other.len()),
            _ => String::new(),
        }
    }

    fn copy(&mut self, from: &Path, to: &Path, except: Option<&str>) {
        self.remove(to);
        let inside: Vec<_> = self
            .files
            .iter()
            .filter_map(|(path, content)| {
                let rest = path.strip_prefix(from).ok()?;
                (except.map(Path::new) != Some(rest)).then(|| (to.join(rest), content.clone()))
            })
            .collect();
        self.files.extend(inside);
    }

    fn remove(&mut self, directory: &Path) {
        self.files.retain(|path, _| !path.starts_with(directory));
    }

    fn join(&mut self, request: &Value, certificate: &[u8]) {
        self.files
            .insert(DOCKER_STATE.into(), request.to_string().into_bytes());
        self.files.insert(CERTIFICATE.into(), certificate.to_vec());
    }
}

impl System for FakeSystem {
    fn config(&self, path: &Path) -> Result<Option<Vec<u8>>> {
        self.see(|state| state.files.get(path).cloned())
    }

    fn replace(&self, path: &Path, before: Option<&[u8]>, after: Option<&[u8]>) -> Result<()> {
        self.act("a file", |state| {
            if state.files.get(path).map(Vec::as_slice) != before {
                return Err(FixError::Changed {
                    what: path.display().to_string(),
                });
            }
            match after {
                Some(after) => drop(state.files.insert(path.into(), after.to_vec())),
                None => drop(state.files.remove(path)),
            }
            Ok(())
        })
    }

    fn read(&self, path: &Path) -> Result<Option<Vec<u8>>> {
        self.config(path)
    }

    fn size(&self, path: &Path) -> Option<u64> {
        Some(self.state.borrow().files.get(path)?.len() as u64)
    }

    fn is_directory(&self, path: &Path) -> bool {
        let state = self.state.borrow();
        state.directories.contains(path)
            || state
                .files
                .keys()
                .any(|file| file != path && file.starts_with(path))
    }

    fn remove_file(&self, path: &Path) -> Result<()> {
        self.act("a file", |state| {
            let removed = state.files.remove(path);
            removed
                .map(drop)
                .ok_or_else(|| FixError::io("remove", path)(ErrorKind::NotFound.into()))
        })
    }

    fn create_directory(&self, path: &Path) -> Result<bool> {
        self.act("a directory", |state| {
            Ok(state.directories.insert(path.into()))
        })
    }

    fn create(&self, path: &Path, content: &[u8]) -> Result<()> {
        self.act("a file", |state| {
            state.files.insert(path.into(), content.to_vec());
            Ok(())
        })
    }

    fn append(&self, path: &Path, content: &[u8]) -> Result<()> {
        self.act("a file", |state| {
            state.files.entry(path.into()).or_default().extend(content);
            Ok(())
        })
    }

    fn truncate(&self, path: &Path, length: u64) -> Result<()> {
        self.act("a file", |state| {
            let length = usize::try_from(length).unwrap_or(usize::MAX);
            state.files.entry(path.into()).or_default().truncate(length);
            Ok(())
        })
    }

    fn list(&self, directory: &Path) -> Result<Vec<String>> {
        self.see(|state| {
            let all = state.files.keys().chain(&state.directories);
            let names: BTreeSet<String> = all
                .filter_map(|path| path.strip_prefix(directory).ok()?.components().next())
                .map(|name| name.as_os_str().to_string_lossy().into_owned())
                .collect();
            names.into_iter().collect()
        })
    }

    fn copy_tree(&self, from: &Path, to: &Path, except: Option<&str>) -> Result<()> {
        self.act("a directory", |state| {
            state.copy(from, to, except);
            Ok(())
        })
    }

    fn ensure_room_for_copy(&self, _from: &Path, _folder: &Path) -> Result<()> {
        if self.disk_full.get() {
            Err(FixError::Refused("the disk is full".into()))
        } else {
            Ok(())
        }
    }

    fn install_tree(&self, copy: &Path, place: &Path) -> Result<()> {
        self.act("a directory", |state| {
            state.copy(copy, place, None);
            Ok(())
        })
    }

    fn sysctl(&self, key: &str) -> Result<String> {
        self.see(|state| state.sysctls.get(key).cloned().unwrap_or_default())
    }

    fn set_sysctl(&self, key: &str, to: &str) -> Result<()> {
        self.act("a kernel parameter", |state| {
            state.sysctls.insert(key.into(), to.into());
            Ok(())
        })
    }

    fn module_users(&self, name: &str) -> Option<u64> {
        self.state.borrow().modules.get(name).copied()
    }

    fn run(&self, argv: &[String], _limit: Duration) -> Result<String> {
        let is_of_engine = argv.iter().any(|word| word.contains("docker"));
        if is_of_engine
            && argv.iter().any(|word| word == "start" || word == "restart")
            && !self.may_start.take()
        {
            return Err(program_failed(argv, 1));
        }
        if argv.iter().any(|word| word == "restart") {
            self.ports_held.take();
        }
        let asks = [
            "is-",
            "--query-",
            "--list-all",
            "--get-",
            "-C",
            "-S",
            "--stateless",
            "show",
            "--validate",
        ];
        let only_asks = argv
            .iter()
            .any(|word| asks.iter().any(|ask| word.starts_with(ask)));
        if only_asks {
            return self.see(|state| state.clone().run(argv))?;
        }
        self.act("a program", |state| state.run(argv))
    }

    fn holds(&self, addr: IpAddr) -> bool {
        self.state.borrow().addresses.contains(&addr)
    }

    fn interface_addresses(&self, _name: &str) -> Vec<IpAddr> {
        self.state.borrow().addresses.iter().copied().collect()
    }

    fn has_route(&self, _to: SocketAddr) -> bool {
        true
    }

    fn neighbour(&self, _addr: IpAddr) -> io::Result<Option<NeighbourStatus>> {
        Ok(self.neighbours.borrow_mut().pop().flatten())
    }

    fn can_bind(&self, _port: u16) -> io::Result<()> {
        if self.clock.get() < self.ports_held.get() {
            Err(ErrorKind::AddrInUse.into())
        } else {
            Ok(())
        }
    }

    fn engine_pid(&self) -> Option<u32> {
        self.state.borrow().engine_runs.then_some(1)
    }

    fn service_manager(&self) -> Option<ServiceManager> {
        Some(ServiceManager::Systemd {
            unit: "docker.service".into(),
            has_socket: true,
        })
    }

    fn reset_start_limit(&self) {
        self.may_start.set(true);
    }

    fn signal(&self, _pid: u32, _: swarm_fix::system::ProcessSignal) -> Result<()> {
        self.act("dockerd", |_| Ok(()))
    }

    fn identity(&self) -> Pending<'_, Identity> {
        let state = self.state.borrow();
        let node_id = state.engine_runs.then(|| state.node_id());
        let cluster_id = node_id.as_ref().map(|id| {
            if id == NODE {
                "cluster1".to_owned()
            } else {
                String::new()
            }
        });
        let identity = Identity {
            node_id,
            cluster_id,
            machine_id: "host".into(),
            boot_id: "boot".into(),
        };
        Box::pin(std::future::ready(identity))
    }

    fn foreign(&self) -> Option<String> {
        None
    }

    fn api<'a>(
        &'a self,
        method: Method,
        path: &'a str,
        body: &'a Value,
    ) -> Pending<'a, Result<Value>> {
        let answer = || {
            if !self.see(|state| state.engine_runs)? {
                return Err(FixError::NoEngine(GapReason::Unreachable {
                    what: "connection refused".into(),
                }));
            }
            let failed = |why| FixError::Api {
                request: format!("{method} {path}"),
                why,
            };
            if method == Method::GET {
                return self.state.borrow().read_api(path).map_err(failed);
            }
            self.act(path, |state| {
                state.change_api(&method, path, body).map_err(failed)
            })
        };
        Box::pin(std::future::ready(answer()))
    }

    fn ping(&self) -> Pending<'_, Result<()>> {
        let answer = match self.see(|state| state.engine_runs) {
            Ok(true) => Ok(()),
            Ok(false) => Err(FixError::NoEngine(GapReason::Unreachable {
                what: "connection refused".into(),
            })),
            Err(error) => Err(error),
        };
        Box::pin(std::future::ready(answer))
    }

    fn connect(&self, _addr: SocketAddr, _limit: Duration) -> Pending<'_, io::Result<()>> {
        let kind = if self.neighbours.borrow().is_empty() {
            ErrorKind::TimedOut
        } else {
            ErrorKind::HostUnreachable
        };
        Box::pin(std::future::ready(Err(kind.into())))
    }

    fn greet(&self, _addr: SocketAddr, _limit: Duration) -> Pending<'_, TlsHandshake> {
        let digest = match swarm_facts::parse::parse_join_token(TOKEN) {
            swarm_facts::join::Token::Valid { root_ca, .. } => root_ca,
            swarm_facts::join::Token::Malformed { .. } => String::new(),
        };
        let root_ca = RootCa::Returned {
            certificate: None,
            digest,
        };
        let answer = TlsAnswer {
            protocol: None,
            certificate: None,
            root_ca,
        };
        Box::pin(std::future::ready(TlsHandshake::Tls(Box::new(answer))))
    }

    fn raft_log(&self, _state: &Path) -> Result<Option<RaftLog>> {
        self.see(|_| Some(RaftLog { term: 1, index: 1 }))
    }

    fn engine_flags(&self) -> Vec<(String, String)> {
        Vec::new()
    }

    fn impacts_of_return(&self, _: &Path, _: Option<&str>) -> Result<Vec<Impact>> {
        Ok(Vec::new())
    }

    fn forced_rotations(&self, _state: &Path) -> Result<u64> {
        self.see(|_| 0)
    }

    fn data_on_other_managers(&self, _state: &Path) -> Result<Vec<StrandedData>> {
        self.see(|_| Vec::new())
    }

    fn survey(&self) -> Pending<'_, Snapshot> {
        let list = |path| {
            self.state
                .borrow()
                .read_api(path)
                .unwrap_or_default()
                .to_string()
                .into_bytes()
        };
        let lists = ["/nodes", "/services", "/tasks"].map(list);
        Box::pin(std::future::ready(Snapshot::from_lists(
            "node1".into(),
            self.now(),
            lists,
        )))
    }

    fn engine_log(&self) -> Pending<'_, Option<Log>> {
        Box::pin(std::future::ready(None))
    }

    fn now(&self) -> Timestamp {
        Timestamp::UNIX_EPOCH
    }

    fn uptime(&self) -> Duration {
        self.clock.get()
    }

    fn sleep(&self, time: Duration) -> Pending<'_, ()> {
        self.clock.set(self.clock.get() + time);
        Box::pin(std::future::ready(()))
    }
}
