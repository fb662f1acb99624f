//! Which file of the engine's state an error is about.

use swarm_catalogue::{ErrorClass, has_error, match_signature};
use swarm_facts::join_progress::since_start;
use swarm_facts::log::{Level, Line, Log, Program};
use swarm_facts::{Fact, Gap, GapReason, Host};

/// A state file, or a group of them.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum StateFile {
    /// The node's certificate or its key.
    Certificate,
    /// The root CA certificate.
    Root,
    /// The certificates are intact and have another root CA than the managers.
    OtherRootCa,
    /// The raft log and snapshots.
    Raft,
    /// The last record of the raft log, which was written only in part.
    RaftEnd,
    /// How the node joined, and its addresses.
    DockerState,
    /// The managers that the node knows.
    Managers,
    /// The tasks of this node.
    Tasks,
    /// The local networks of the engine.
    Networks,
    /// The local volumes of the engine.
    Volumes,
    /// The build cache.
    BuildCache,
    /// The containers of the containerd that dockerd starts.
    Containerd,
}

impl StateFile {
    /// Its path relative to the data root.
    pub fn path(self) -> &'static str {
        match self {
            Self::Certificate => "swarm/certificates/swarm-node.crt or .key",
            Self::Root | Self::OtherRootCa => "swarm/certificates/swarm-root-ca.crt",
            Self::Raft | Self::RaftEnd => "swarm/raft",
            Self::DockerState => "swarm/docker-state.json",
            Self::Managers => "swarm/state.json",
            Self::Tasks => "swarm/worker/tasks.db",
            Self::Networks => "network/files/local-kv.db",
            Self::Volumes => "volumes/metadata.db",
            Self::BuildCache => "buildkit",
            Self::Containerd => "containerd/daemon/io.containerd.metadata.v1.bolt/meta.db",
        }
    }

    /// Whether the engine re-creates it when it is missing.
    pub(crate) fn is_rebuilt(self) -> bool {
        matches!(
            self,
            Self::Tasks | Self::Networks | Self::Volumes | Self::BuildCache | Self::Containerd
        )
    }
}

/// Finds the file that the swarm component's error is about, and describes the damage.
pub fn damaged_file(error: &str, host: &Host) -> Result<Option<(StateFile, String)>, Gap> {
    // Go joins wrapped errors with ": ", and the last one is the reason. An error of the raft log is kept whole from "wal: " on.
    let innermost = match error.split_once("wal: ") {
        Some((_, why)) => why,
        None => error.rsplit(": ").next().unwrap_or(error),
    };
    let signatures = [
        (ErrorClass::NodeCertificateDamaged, StateFile::Certificate),
        (ErrorClass::RootCertificateDamaged, StateFile::Root),
        (ErrorClass::RaftEndIncomplete, StateFile::RaftEnd),
        (ErrorClass::RaftDamaged, StateFile::Raft),
        (ErrorClass::TaskDatabaseInvalid, StateFile::Tasks),
    ];
    for (kind, file) in signatures {
        if let Some(found) = match_signature(kind, error) {
            let cause = found
                .with("file", file.path())
                .with("why", innermost)
                .cause();
            return Ok(Some((file, cause)));
        }
    }

    if !has_error(ErrorClass::OtherRootCa, error) {
        return Ok(None);
    }

    // On a first join this error only means that the wrong manager was contacted, so no file is damaged.
    let state = host.swarm_state.get()?.value.as_ref();
    if state.is_none_or(|state| state.join_in_progress) {
        return Ok(None);
    }
    let why = "this node and the managers have different root CAs: its certificate is from another swarm, or was lost and replaced";
    Ok(Some((StateFile::OtherRootCa, why.to_owned())))
}

/// The last error about a state file of an engine that does not start.
pub fn start_error<'a>(log: &'a Log, host: &Host) -> Option<(StateFile, &'a Line)> {
    // The error about invalid JSON does not say whether it is about state.json or docker-state.json.
    let damaged_json_file = if is_malformed(&host.remembered_managers) {
        StateFile::Managers
    } else {
        StateFile::DockerState
    };
    let signatures = [
        (ErrorClass::StateJsonInvalid, damaged_json_file),
        (ErrorClass::NetworkDatabaseDamaged, StateFile::Networks),
        (ErrorClass::RaftBehind, StateFile::Raft),
        (ErrorClass::VolumeDatabaseInvalid, StateFile::Volumes),
        (ErrorClass::BuildCacheInvalid, StateFile::BuildCache),
    ];

    since_start(log)
        .iter()
        .rev()
        .filter(|line| line.program == Program::Engine)
        // Keep warnings and worse, and also the lines without a level, which the engine writes when it crashes.
        .filter(|line| !(Level::Trace..=Level::Info).contains(&line.level))
        .find_map(|line| {
            let (_, file) = signatures
                .iter()
                .find(|(kind, _)| has_error(*kind, &line.message))?;
            Some((*file, line))
        })
}

fn is_malformed<T>(fact: &Fact<T>) -> bool {
    fact.get()
        .is_err_and(|gap| matches!(gap.why, GapReason::Malformed { .. }))
}

/// Whether the Go runtime ended a program because threads or memory ran out. The stack trace then shows an arbitrary goroutine.
pub fn is_exhaustion(line: &Line) -> bool {
    line.level == Level::Unknown && has_error(ErrorClass::Exhaustion, &line.message)
}

/// Whether the Go runtime was asked for more memory at once than a host has. Such a length was read from a damaged file.
///
/// Source: Go `runtime/mheap.go`; bbolt `freelist.go`, which takes the number of free pages from the file.
fn asks_impossible_size(line: &Line) -> bool {
    const TEBIBYTE: u64 = 1 << 40;

    let rest = line
        .message
        .strip_prefix("runtime: out of memory: cannot allocate ");
    rest.and_then(|rest| rest.split_once("-byte")?.0.parse::<u64>().ok())
        .is_some_and(|bytes| bytes >= TEBIBYTE)
}

/// The file that crashed the engine, by the packages in the first stack trace.
pub fn file_behind_crash(log: &Log) -> Option<(StateFile, &Line)> {
    let lines = since_start(log);
    let (before, from_crash) = lines.split_at(lines.iter().rposition(is_engine_crash)?);
    let (crash_line, after) = from_crash.split_first()?;
    let file = file_behind_stack(&first_stack_trace(after))?;

    // A panic raised through the logger has its message in the line before.
    let logged_panic = before.last().filter(|line| line.level == Level::Panic);
    Some((file, logged_panic.unwrap_or(crash_line)))
}

fn is_engine_crash(line: &Line) -> bool {
    // A containerd that systemd starts has its own log and its own data, so its crashes do not count.
    if line.program != Program::Engine {
        return false;
    }

    let is_panic = line.message.starts_with("panic: ") || line.message.starts_with("fatal error: ");
    (is_panic && !is_exhaustion(line)) || asks_impossible_size(line)
}

/// The frames of the goroutine that crashed. Go prints it first, after a header such as `goroutine 1 [running]:`.
fn first_stack_trace(lines: &[Line]) -> Vec<&str> {
    const HEADER: &str = "goroutine ";

    lines
        .iter()
        .map(|line| line.message.as_str())
        .skip_while(|text| !text.starts_with(HEADER))
        .skip(1)
        .take_while(|text| !text.starts_with(HEADER))
        .collect()
}

fn file_behind_stack(stack: &[&str]) -> Option<StateFile> {
    const RAFT_PACKAGES: [&str; 3] = ["/manager/state/raft.", "/etcd/raft.", "/raft/v3."];
    const BOLT_PACKAGES: [&str; 2] = ["bbolt.", "boltdb"];
    /// The packages that keep a bbolt database. The first match wins.
    const BOLT_USERS: [(&str, StateFile); 5] = [
        ("/moby/buildkit/", StateFile::BuildCache),
        ("github.com/containerd/containerd", StateFile::Containerd),
        ("libnetwork", StateFile::Networks),
        ("swarmkit", StateFile::Tasks),
        ("volume/", StateFile::Volumes),
    ];

    let is_in_stack = |package: &str| stack.iter().any(|frame| frame.contains(package));
    if RAFT_PACKAGES.into_iter().any(is_in_stack) {
        return Some(StateFile::Raft);
    }
    if !BOLT_PACKAGES.into_iter().any(is_in_stack) {
        return None;
    }

    BOLT_USERS
        .into_iter()
        .find(|(package, _)| is_in_stack(package))
        .map(|(_, file)| file)
}
