//! The classes of texts that checks ask the catalogue for.

use serde::Deserialize;

/// A class of errors that checks treat specially. Words in backticks are placeholders that the matching rows fill.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum ErrorClass {
    /// The host `name` does not resolve.
    Unresolved,
    /// A host does not resolve, and the program does not say which.
    UnresolvedWithoutHost,
    /// A program needs another one, and does not say at which host.
    WithoutHost,
    /// Another program holds the lock on its data.
    DataInUse,
    /// A program's data is damaged; the update order of its service may show why.
    DamagedData,
    /// The container itself lacks something, so no client is to blame.
    OwnResource,
    /// The container cannot write to `name`; the remedy makes its mount, or the root file system, writable.
    ReadOnly,
    /// A file system of the container is full; the remedy enlarges a tmpfs.
    NoSpace,
    /// The remedy returns to the image before the last update, else to the version `name`.
    EarlierImage,
    /// The remedy gives the mount with the path `name` to the user of the container.
    OwnMount,
    /// The remedy mounts the secret `name` so that the user may read it.
    ReadableSecret,
    /// The remedy gives Traefik the swarm provider of its version.
    SwarmProvider,
    /// A server refuses the password; the settings of both ends show why.
    RefusedLogin,
    /// The file `name` is not in the container; its secrets, configs and mounts show why.
    MissingFile,
    /// Others may read the file `name`, so the program refuses it until it restarts; the remedy changes its mode.
    PrivateFile,
    /// A server refuses the name by which it is called; the settings of its clients show which does that.
    Underscore,
    /// The engine that a program asks is no manager; the mounts show which service has its socket.
    AsksWorker,
    /// A program may not listen on a port below 1024; its network and its sysctls show why.
    LowPort,
    /// A program requires the variable `name`; the other variables and the secrets show what was meant.
    MissingVariable,
    /// The remedy mounts the `volume` again, without a copy of the files of the image.
    NoCopy,
    /// The remedy is needed on each node that has the error.
    EachNode,
    /// The program of a task lacks the permission to be executed.
    NotExecutable,
    /// A health check calls a `program` that the image does not have.
    MissingProgram,
    /// A health check does not end in time.
    TooSlow,
    /// A database file of bbolt is damaged.
    DamagedDatabase,
    /// A line of any program reports an error.
    AnyError,
    /// A program logs the line at a level below error.
    Mild,
    /// A member of a cluster cannot connect to another.
    PeerUnreached,
    /// A member of a cluster cannot bind its address.
    BindFailed,
    /// A member of a cluster writes about its own address, identity or limits.
    MemberSetting,
    /// The engine has no subnet left for a network.
    NoPool,
    /// Another network of the engine has the subnet.
    PoolOverlaps,
    /// A start script cannot replace a file, because it is mounted by itself.
    CannotReplaceMount,
    /// A task was stopped while its node prepared it.
    Cancelled,
    /// dockerd exits because a flag turns live restore on, and daemon.json sets it too.
    LiveRestoreFlag,
    /// A network has no free address.
    NoAddress,
    /// A node lacks the image of a task.
    MissingImage,
    /// A program may not use the socket of the engine.
    SocketDenied,
    /// A connection could not be made or ended early.
    Connection,
    /// A firewall may block the port of the manager; the remedy opens it.
    BlockedPort,
    /// A warning reports a failure, not a fallback.
    Failure,
    /// Healthy engines log this while services, tasks and networks change.
    Routine,
    /// Like [`Self::Routine`], unless the line is repeated over a minute.
    RoutineUnlessRepeated,
    /// A healthy member logs this until it has joined its cluster.
    Joining,
    /// A member is connected to its cluster.
    Connected,
    /// The engine refused a request, and its client has the reason.
    Refusal,
    /// The request was to create a swarm, or to join one.
    Enter,
    /// The request was to demote a manager.
    Demote,
    /// The request was to remove a node.
    Remove,
    /// The request was to leave the swarm.
    Leave,
    /// The request was to unlock a manager.
    Unlock,
    /// systemd reports that a signal ended dockerd.
    Killed,
    /// systemd reports the failure of a unit that the engine may require.
    UnitFailed,
    /// systemd cannot start the unit of the engine as it is written.
    UnitRefused,
    /// The unit of the engine has failed, which counts towards systemd's start limit.
    EngineUnitFailed,
    /// systemd refuses another start of the engine.
    StartLimit,
    /// The engine does not start because of an option that swarm mode refuses, an unknown flag, or the commands of its unit.
    SettingsRefused,
    /// The error with which containerd exits.
    ContainerdExit,
    /// The program was built for another release of the distribution.
    LoaderError,
    /// The error with which dockerd exits, if the line has no log level.
    EngineExit,
    /// The Go runtime ends a program because threads or memory ran out.
    Exhaustion,
    /// The certificate or the key of the node cannot be read.
    NodeCertificateDamaged,
    /// The root CA certificate cannot be read.
    RootCertificateDamaged,
    /// The last record of the raft log is incomplete. Engines after 27 cut it off (swarmkit#3188).
    RaftEndIncomplete,
    /// The raft log or a snapshot cannot be read.
    RaftDamaged,
    /// The swarm component ends with an error of bbolt alone, which is about its tasks.
    TaskDatabaseInvalid,
    /// The certificates of a manager have another root CA than the others.
    OtherRootCa,
    /// A JSON file of the swarm component cannot be read.
    StateJsonInvalid,
    /// The database of networks is invalid, or has stale records of docker0 (moby#49291, moby#18113, moby#18283).
    NetworkDatabaseDamaged,
    /// The raft log lacks entries that it had: it lost its end, or an older copy was restored (moby#29180).
    RaftBehind,
    /// The database of volumes is invalid.
    VolumeDatabaseInvalid,
    /// A database of the build cache is invalid.
    BuildCacheInvalid,
    /// iptables lacks a chain or an extension; the message is the same.
    NoChain,
    /// The kernel or iptables lacks an extension.
    NoExtension,
    /// Another program holds the lock of iptables.
    IptablesLocked,
    /// The engine may not change firewall rules.
    IptablesDenied,
    /// A processor does not run.
    CpuStuck,
    /// A disk, a file system or a thin pool fails. Devices that are often broken or empty do not count.
    DiskError,
    /// The engine could not program a VIP.
    VipFailed,
    /// iptables lacks the match `ipvs`.
    NoIpvsMatch,
    /// The kernel lacks ip_tables.
    NoLegacyTables,
    /// The kernel lacks nf_tables.
    NoNftables,
    /// The engine rejects an encrypted network for lack of xfrm.
    IpsecMissing,
    /// The kernel does not know ESP or its algorithm.
    EspMissing,
    /// memberlist drops messages under load.
    GossipOverloaded,
    /// An interface lost its link.
    LinkLost,
    /// An interface stopped sending.
    InterfaceHang,
    /// A connection was refused.
    Refused,
    /// A connection got no answer.
    TimedOut,
    /// The network or a firewall rejected a connection.
    NoRoute,
    /// The other side reset a connection.
    Reset,
    /// The sender's own firewall blocked a packet.
    NotSent,
    /// Two nodes have different gossip keys.
    OtherKeys,
    /// A session fails because the managers are of another swarm.
    OtherSwarm,
    /// A session fails because the managers do not list the node.
    NodeUnknown,
    /// A session fails because another host answers for a manager.
    NoManager,
    /// A session fails because the tasks of the node do not fit into one message.
    TasksTooLarge,
    /// A session fails because the certificate of a manager is not valid by the node's clock.
    ClockDisagrees,
    /// The other side of a connection rejects the certificate of the node.
    CertificateRejected,
    /// The swarm component rejects its own certificate because of its dates.
    CertificateDates,
    /// The managers have no leader.
    Leaderless,
    /// Raft has elected a leader, in the `term`.
    Elected,
    /// The swarm component has ended with an error.
    ComponentExit,
    /// A heartbeat found no answer, or a manager that had marked the node as down.
    HeartbeatMissed,
    /// Another session of the same node took the place of this one.
    SessionTaken,
    /// A node begins a session with a manager.
    SessionBegins,
    /// Gossip reports its health `score`.
    ConnectivityIssues,
    /// Gossip reaches the `member` over TCP and not over UDP.
    WithoutUdp,
    /// A node learns that gossip had given it up.
    Refutation,
    /// The kernel refused the keys of an encrypted network.
    KeysRefused,
    /// The engine could not add the rule that marks packets for encryption.
    MarkRefused,
    /// An engine before 17.12 knows no endpoint for the address `addr` on an overlay.
    EndpointUnknown,
    /// Another `network` has the name of the bridge docker_gwbridge.
    BridgeNameTaken,
    /// The kernel does not filter the packets of bridges.
    NoBridgeFilter,
    /// An error is about the address pools of the engine.
    AddressPool,
    /// The engine could not create docker_gwbridge.
    NoGatewayBridge,
    /// Another VXLAN device has the VNI of an overlay.
    VxlanExists,
    /// The prefix with which a firewall logs a packet says that it does not pass.
    PacketBlocked,
    /// The engine fails for lack of a kernel module.
    ModuleNeeded,
    /// The neighbour table of the kernel overflowed.
    NeighboursFull,
    /// systemd reports that dockerd was killed, or exited as a Go program does after a panic.
    UnexpectedExit,
    /// systemd reports that dockerd dumped core.
    CoreDumped,
    /// systemd has started the engine.
    UnitStarted,
    /// dockerd cannot connect to the socket of containerd.
    ContainerdUnreached,
    /// The kernel refuses the storage driver overlay2.
    OverlayRefused,
    /// systemd stops containerd.
    ContainerdStops,
    /// The containerd that dockerd started has ended with an error or by a signal.
    ContainerdEnded,
    /// systemd does not start the engine, because a unit that it requires failed.
    DependencyFailed,
    /// The first line of a Go panic, or of a fatal error of the Go runtime.
    Panic,
    /// The engine rejects the specification of a task before it prepares a container.
    InvalidTask,
    /// dockerd exits because of daemon.json.
    ConfigRefused,
    /// An option of daemon.json is a flag of dockerd, too.
    AlsoFlag,
    /// AppArmor denies a signal that ends a container, from the profile `peer`.
    SignalDenied,
    /// The engine could not send a signal to a container.
    StopFailed,
    /// NiFi refuses the host of a request, with these `words`.
    HostRefused,
    /// NiFi refuses the host of a request because its certificate lacks the name.
    NameNotCertified,
    /// The embedded DNS server drops queries of a `client` while more than a `limit` wait.
    QueriesDropped,
    /// A DNS `server` did not answer a query for a `name`.
    UpstreamFailed,
    /// The program of a task has run, and exited with an error.
    ProgramEnded,
    /// The health check of a task has ended it.
    Unhealthy,
    /// The container of a task was lost with its engine.
    ContainerGone,
    /// Another task removed a network from the node at the same moment.
    NetworkRace,
    /// The node no longer has a network of a task that ends.
    NetworkGone,
    /// The scheduler finds no node with the CPUs, memory or devices that a task reserves.
    NoResources,
    /// Each node has as many tasks of the service as it may.
    MaxPerNode,
    /// Another task has the port in host mode on each node.
    HostPortInUse,
    /// No node has the platform of the image.
    OtherPlatform,
    /// No node has a plugin that the task needs.
    NoPlugin,
    /// No node can mount a cluster volume of the task.
    NoClusterVolume,
    /// A refused rule was to be deleted, or is one for IPVS or IPsec, which have their own checks.
    RuleElsewhere,
    /// A rule leads to the embedded DNS server.
    RuleForNames,
    /// A rule publishes a `port` on the host.
    RuleForPort,
    /// A rule marks the packets for a VIP.
    RuleForVip,
    /// A rule leads a published port to the port of a task.
    RuleForTask,
    /// One try of a join has failed; the engine tries again.
    JoinTry,
    /// A file system is full or read-only.
    WriteRefused,
    /// A program writes about a password.
    AboutPassword,
    /// A frame in the stack trace of a panic that is not part of the program itself.
    RuntimeFrame,
    /// A manager command was given to another node.
    NotManager,
    /// A manager command was run on a worker.
    AskedWorker,
    /// A manager command was run on a host that is not in a swarm.
    AskedOutsider,
    /// The engine answers a request with an error.
    Answer,
    /// The agent gave up the start of a task, which did not fail.
    StartCancelled,
    /// A database refuses a client that has reached it.
    DatabaseRefusal,
    /// A database lacks a table or a schema; its volume may show why.
    MissingData,
    /// A program logs the error once, and keeps running without the part that failed.
    Lasting,
    /// A proxy has turned a request away at a limit of its own.
    RequestLimit,
    /// The engine refuses the API version of a program.
    ApiTooOld,
    /// A program uses an address that its container lacks; its variables may show which.
    ForeignAddress,
    /// Raft lists its `voters`.
    Voters,
    /// A manager loses its session with a `node`.
    SessionDropped,
    /// The swarm component of a node ends, because the node leaves or its engine stops.
    AgentEnds,
}
