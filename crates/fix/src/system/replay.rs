//! A host that exists only as a recording. It answers from its bundle, refuses each change, and never touches this machine.

use super::{Identity, NeighbourStatus, Pending, ServiceManager, System};
use crate::api::{items, text};
use crate::error::{FixError, Result};
use crate::recording::Recording;
use hyper::Method;
use serde_json::Value;
use std::cell::Cell;
use std::future::ready;
use std::io::{self, ErrorKind};
use std::net::{IpAddr, SocketAddr};
use std::path::Path;
use std::time::Duration;
use swarm_collect::Secret;
use swarm_diagnosis::judge::Diagnosis;
use swarm_diagnosis::policy::Policy;
use swarm_facts::bundle::{ArtifactStatus, Bundle};
use swarm_facts::host::{NeighbourState, Protocol, Route};
use swarm_facts::join::TlsHandshake;
use swarm_facts::link::{Attempt, Outcome};
use swarm_facts::log::Log;
use swarm_facts::swarm::RaftLog;
use swarm_facts::{GapReason, Host, Snapshot, Timestamp, engine};
use swarm_forecast::{Impact, StrandedData};

/// A recording that is being played.
pub(crate) struct Replay {
    recording: Recording,
    facts_before: Snapshot,
    facts_after: Snapshot,
    /// Whether consent is given without asking the user.
    pub(crate) agrees: bool,
    is_repaired: Cell<bool>,
    /// The simulated uptime. Sleeping only advances it.
    slept: Cell<Duration>,
}

impl Replay {
    pub(crate) fn new(recording: Recording, agrees: bool) -> Self {
        Self {
            facts_before: Snapshot::from_bundle(&recording.before),
            facts_after: Snapshot::from_bundle(&recording.after),
            recording,
            agrees,
            is_repaired: Cell::new(false),
            slept: Cell::default(),
        }
    }

    /// From now on, the facts are those that were recorded after the repair.
    pub(crate) fn skip_to_after_repair(&self) {
        self.is_repaired.set(true);
    }

    pub(crate) fn examine(&self, policy: &Policy) -> (Snapshot, Diagnosis) {
        (
            self.snapshot().clone(),
            swarm_diagnosis::diagnose_by(self.bundle(), policy),
        )
    }

    pub(crate) fn token(&self) -> Option<Secret> {
        self.recording.host.token.clone().map(Secret)
    }

    fn bundle(&self) -> &Bundle {
        if self.is_repaired.get() {
            &self.recording.after
        } else {
            &self.recording.before
        }
    }

    fn snapshot(&self) -> &Snapshot {
        if self.is_repaired.get() {
            &self.facts_after
        } else {
            &self.facts_before
        }
    }

    fn host(&self) -> &Host {
        &self.snapshot().hosts[0]
    }

    /// The bytes that the bundle has for an origin such as `GET /nodes` or `/etc/docker/daemon.json`, or why collecting them
    /// failed. `None` if the bundle has no such entry. A query such as `?all=1` in the bundle is ignored.
    fn artifact(&self, origin: &str) -> Option<std::result::Result<&Vec<u8>, GapReason>> {
        let bundle = self.bundle();
        let mut entries = bundle.manifest.entries.iter();
        let entry = entries.find(|entry| entry.origin.split('?').next() == Some(origin))?;
        match &entry.status {
            ArtifactStatus::Failed { why } => Some(Err(why.clone())),
            _ => bundle.artifacts.get(&entry.artifact).map(Ok),
        }
    }

    fn get(&self, path: &str) -> Result<Value> {
        // The answers that were recorded beside the bundles describe the host before the repair.
        if !self.is_repaired.get()
            && let Some(answer) = self.recording.host.answers.get(path)
        {
            return Ok(answer.clone());
        }
        // If the recorded engine did not answer the ping, each request fails in the same way.
        if let Err(gap) = self.host().ping.get() {
            return Err(FixError::NoEngine(gap.why));
        }

        if let Some(query) = path.strip_prefix("/tasks?") {
            return self.tasks_of_service(query);
        }

        let request = format!("GET {path}");
        match self.artifact(&request) {
            Some(Ok(bytes)) => serde_json::from_slice(bytes).map_err(|_| not_recorded(&request)),
            Some(Err(why)) => Err(FixError::Api { request, why }),
            None => self.member_of_list(path),
        }
    }

    /// The answer to a request for the tasks of one service, from the list of all tasks.
    fn tasks_of_service(&self, query: &str) -> Result<Value> {
        let is_asked_for = |task: &&Value| {
            swarm_collect::filters(&[("service", &[text(&task["ServiceID"])])]) == query
        };
        let all = self.get("/tasks")?;
        Ok(items(&all).filter(is_asked_for).cloned().collect())
    }

    /// The answer to a request such as `/services/web`, from the list of its kind.
    fn member_of_list(&self, path: &str) -> Result<Value> {
        let request = format!("GET {path}");
        let parts = path.rsplit_once('/');
        let Some((list @ ("/services" | "/networks" | "/nodes"), key)) = parts else {
            return Err(not_recorded(&request));
        };

        items(&self.get(list)?)
            .find(|object| has_id_or_name(object, key))
            .cloned()
            .ok_or_else(|| FixError::Api {
                request,
                why: GapReason::Refused {
                    status: 404,
                    what: format!("{key} not found"),
                },
            })
    }
}

fn has_id_or_name(object: &Value, key: &str) -> bool {
    let fields = [
        &object["ID"],
        &object["Id"],
        &object["Name"],
        &object["Spec"]["Name"],
    ];
    fields.into_iter().any(|field| text(field) == key)
}

fn not_recorded(what: &str) -> FixError {
    FixError::Failed(format!("the recording has no answer to {what}"))
}

fn refuse_change<T>() -> Result<T> {
    Err(FixError::Refused("a recording cannot be changed".into()))
}

impl System for Replay {
    fn config(&self, path: &Path) -> Result<Option<Vec<u8>>> {
        self.read(path)
    }

    fn replace(&self, _: &Path, _: Option<&[u8]>, _: Option<&[u8]>) -> Result<()> {
        refuse_change()
    }

    fn read(&self, path: &Path) -> Result<Option<Vec<u8>>> {
        let beside_bundle = self.recording.host.files.get(path);
        let in_bundle = || self.artifact(&path.to_string_lossy())?.ok();
        Ok(beside_bundle.or_else(in_bundle).cloned())
    }

    fn size(&self, path: &Path) -> Option<u64> {
        u64::try_from(self.read(path).ok()??.len()).ok()
    }

    /// A directory exists if the bundle has the content of a file below it.
    fn is_directory(&self, path: &Path) -> bool {
        let bundle = self.bundle();
        let is_below = |file: &Path| file.ancestors().skip(1).any(|folder| folder == path);
        bundle
            .manifest
            .entries
            .iter()
            .filter(|entry| is_below(Path::new(&entry.origin)))
            .filter_map(|entry| bundle.artifacts.get(&entry.artifact))
            // An artifact of `null` has no content.
            .any(|bytes| bytes.trim_ascii() != b"null")
    }

    fn remove_file(&self, _: &Path) -> Result<()> {
        refuse_change()
    }

    fn create_directory(&self, _: &Path) -> Result<bool> {
        refuse_change()
    }

    fn create(&self, _: &Path, _: &[u8]) -> Result<()> {
        refuse_change()
    }

    fn append(&self, _: &Path, _: &[u8]) -> Result<()> {
        refuse_change()
    }

    fn truncate(&self, _: &Path, _: u64) -> Result<()> {
        refuse_change()
    }

    /// A fix lists only the folder of receipts. That folder is empty, because the recorded repair was the first on its node.
    fn list(&self, _: &Path) -> Result<Vec<String>> {
        Ok(Vec::new())
    }

    fn copy_tree(&self, _: &Path, _: &Path, _: Option<&str>) -> Result<()> {
        refuse_change()
    }

    /// The recorded repair succeeded, so there was enough room.
    fn ensure_room_for_copy(&self, _: &Path, _: &Path) -> Result<()> {
        Ok(())
    }

    fn install_tree(&self, _: &Path, _: &Path) -> Result<()> {
        refuse_change()
    }

    fn sysctl(&self, key: &str) -> Result<String> {
        let value = self
            .host()
            .sysctls
            .peek()
            .and_then(|sysctls| sysctls.value(key));
        value.map(str::to_owned).ok_or_else(|| not_recorded(key))
    }

    fn set_sysctl(&self, _: &str, _: &str) -> Result<()> {
        refuse_change()
    }

    /// The recording has no use counts, so a loaded module counts as used once.
    fn module_users(&self, name: &str) -> Option<u64> {
        self.host().modules.peek()?.is_active(name).then_some(1)
    }

    fn run(&self, argv: &[String], _: Duration) -> Result<String> {
        Err(not_recorded(&format!("`{}`", argv.join(" "))))
    }

    fn holds(&self, addr: IpAddr) -> bool {
        self.host()
            .interfaces
            .items()
            .iter()
            .any(|interface| interface.holds(addr))
    }

    fn interface_addresses(&self, name: &str) -> Vec<IpAddr> {
        let named = self
            .host()
            .interfaces
            .items()
            .iter()
            .filter(|interface| interface.name == name);
        named
            .flat_map(|interface| &interface.addresses)
            .map(|address| address.addr)
            .collect()
    }

    fn has_route(&self, to: SocketAddr) -> bool {
        Route::to(to.ip(), self.host().routes.items()).is_some()
    }

    fn neighbour(&self, addr: IpAddr) -> io::Result<Option<NeighbourStatus>> {
        let entry = self
            .host()
            .neighbours
            .items()
            .iter()
            .find(|entry| entry.addr == addr);
        Ok(entry.map(|entry| NeighbourStatus {
            failed: entry.state == NeighbourState::Failed,
            confirmed: Duration::ZERO,
        }))
    }

    fn can_bind(&self, port: u16) -> io::Result<()> {
        if self.host().listeners.lacks(|socket| socket.port == port) {
            Ok(())
        } else {
            Err(ErrorKind::AddrInUse.into())
        }
    }

    fn engine_pid(&self) -> Option<u32> {
        Some(self.host().engine.peek()?.running()?.pid)
    }

    fn service_manager(&self) -> Option<ServiceManager> {
        let service = self.host().engine_service();
        match service.manager {
            engine::ServiceManager::Systemd => Some(ServiceManager::Systemd {
                unit: service.name,
                has_socket: false,
            }),
            engine::ServiceManager::InitScript => Some(ServiceManager::InitScript(
                Path::new("/etc/init.d").join(service.name),
            )),
            _ => None,
        }
    }

    fn reset_start_limit(&self) {}

    fn signal(&self, _: u32, _: super::ProcessSignal) -> Result<()> {
        refuse_change()
    }

    fn identity(&self) -> Pending<'_, Identity> {
        let identity = self.get("/info").map(|info| Identity::from_info(&info));
        Box::pin(ready(identity.unwrap_or_default()))
    }

    fn foreign(&self) -> Option<String> {
        Some("the facts come from a recording".into())
    }

    fn api<'a>(
        &'a self,
        method: Method,
        path: &'a str,
        _: &'a Value,
    ) -> Pending<'a, Result<Value>> {
        Box::pin(ready(if method == Method::GET {
            self.get(path)
        } else {
            refuse_change()
        }))
    }

    fn ping(&self) -> Pending<'_, Result<()>> {
        let answer = self.host().ping.get().map(drop);
        Box::pin(ready(answer.map_err(|gap| FixError::NoEngine(gap.why))))
    }

    fn connect(&self, addr: SocketAddr, _: Duration) -> Pending<'_, io::Result<()>> {
        let mut probes = self.host().probes.items().iter();
        let attempt = Attempt::Connect {
            protocol: Protocol::Tcp,
            port: addr.port(),
        };
        let probe = probes.find(|probe| probe.peer.addr == addr.ip() && probe.attempt == attempt);

        Box::pin(ready(match probe.map(|probe| &probe.outcome) {
            Some(Outcome::Open) => Ok(()),
            Some(
                Outcome::Refused { errno }
                | Outcome::Unreachable { errno }
                | Outcome::NotSent { errno },
            ) => Err(io::Error::from_raw_os_error(*errno)),
            Some(Outcome::Filtered) | None => Err(ErrorKind::TimedOut.into()),
        }))
    }

    fn greet(&self, addr: SocketAddr, _: Duration) -> Pending<'_, TlsHandshake> {
        let recorded = self.recording.host.greetings.get(&addr).cloned();
        Box::pin(ready(recorded.unwrap_or_else(|| TlsHandshake::NoTls {
            what: not_recorded("a TLS handshake").to_string(),
        })))
    }

    fn raft_log(&self, _: &Path) -> Result<Option<RaftLog>> {
        self.host()
            .raft_log
            .peek()
            .copied()
            .ok_or_else(|| not_recorded("the raft log"))
    }

    fn engine_flags(&self) -> Vec<(String, String)> {
        Vec::new()
    }

    fn impacts_of_return(&self, _: &Path, _: Option<&str>) -> Result<Vec<Impact>> {
        Ok(self.recording.host.impacts_of_return.clone())
    }

    fn forced_rotations(&self, _: &Path) -> Result<u64> {
        self.recording
            .host
            .forced_rotations
            .ok_or_else(|| not_recorded("the raft log"))
    }

    fn data_on_other_managers(&self, _: &Path) -> Result<Vec<StrandedData>> {
        self.recording
            .host
            .stranded_data
            .clone()
            .ok_or_else(|| not_recorded("the raft log"))
    }

    fn survey(&self) -> Pending<'_, Snapshot> {
        Box::pin(ready(self.snapshot().clone()))
    }

    fn engine_log(&self) -> Pending<'_, Option<Log>> {
        Box::pin(ready(self.host().log.peek().cloned()))
    }

    fn now(&self) -> Timestamp {
        self.snapshot().taken
    }

    fn uptime(&self) -> Duration {
        self.slept.get()
    }

    /// Only advances the simulated clock. The facts never change meanwhile, so short pauses are lengthened: a polling loop then
    /// reaches its deadline in fewer rounds, with the same result.
    fn sleep(&self, time: Duration) -> Pending<'_, ()> {
        const SHORTEST_PAUSE: Duration = Duration::from_secs(10);
        self.slept.set(self.slept.get() + time.max(SHORTEST_PAUSE));
        Box::pin(ready(()))
    }
}
