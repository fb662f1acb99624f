//! Why a program exits: one row per cause, found by the last lines that it wrote.

mod command;
mod data;
mod members;
mod peers;
mod settings;

use crate::{Evidence, View};
use command::{Command, SHOW_MOUNTS};
use facts::Seen;
use facts::app::{Apps, Exited};
use facts::service::Task;

/// The container of a task that exited, where its node was examined.
pub(crate) fn exited<'a>(
    view: &View<'a>,
    is_of: impl Fn(&Exited) -> bool,
) -> Option<(&'a Seen<Apps>, &'a Exited)> {
    let apps = view.snapshot.hosts.iter().filter_map(|host| host.apps.get().ok());
    apps.filter_map(|apps| Some((apps, apps.exited.iter().find(|exited| is_of(exited))?))).next()
}

/// Whether a health check ended the task.
pub(crate) fn unhealthy(task: &Task) -> bool {
    task.error.contains("unhealthy container")
}

/// Whether something else ended the program, so that its last lines do not tell why.
pub(crate) fn is_killed(task: &Task) -> bool {
    unhealthy(task) || task.exit_code == Some(137)
}

/// Whether the OOM killer ended it, the line that names the cause, and the other last lines that it wrote.
pub(crate) fn last_lines(
    container: Option<(&Seen<Apps>, &Exited)>,
    cause: Option<&Explained<'_>>,
) -> Vec<Evidence> {
    let Some((apps, exited)) = container else { return Vec::new() };
    let cause = cause.map(|cause| cause.line);
    let memory =
        exited.oom_killed.then(|| Evidence::value(apps, format!("{}: OOMKilled is true", exited.name)));
    let last = exited.lines.iter().skip(exited.lines.len().saturating_sub(LAST)).map(String::as_str);
    let lines = cause.into_iter().chain(last.filter(|line| Some(*line) != cause));
    let lines = lines.map(|line| Evidence::value(apps, format!("its log: {line}")));
    memory.into_iter().chain(lines).collect()
}

/// A known reason for which a program exits.
pub(crate) struct LastWords {
    /// Parts of one line; any one of them is enough. `*` stands for any text.
    patterns: &'static [&'static str],
    /// What stands directly before the name that the line is about, and the characters that end it. The first that is
    /// found counts; without one there is no name.
    name: &'static [(&'static str, &'static str)],
    /// The cause as it follows the exit code; `NAME` is the name.
    state: &'static str,
    /// What to do; `NAME` is the name.
    text: &'static str,
    command: Command,
}

impl LastWords {
    fn is_unresolved(&self) -> bool {
        [UNRESOLVED, UNRESOLVED_UPSTREAM].contains(&self.state)
    }
}

/// A cause, with the line that shows it.
pub(crate) struct Explained<'a> {
    words: &'static LastWords,
    name: &'a str,
    /// The line.
    line: &'a str,
}

const FREE_SPACE: &str = "free space on the disk of the node; if that is not full, raise the size of the tmpfs or the quota of the volume to which \
                          the program writes";
const DATA_IN_USE: &str = "another task uses the same data";
const UNRESOLVED: &str = "the name NAME, which it needs at its start, does not resolve";
const UNRESOLVED_UPSTREAM: &str = "nginx resolves its upstreams when it starts, and NAME does not resolve";
const RESOLVE: &str = "check that the service NAME runs, is healthy, and shares a network with this one: the engine's DNS server \
                       knows a service only while a task of it runs. For a name outside the swarm, check that one of its networks is \
                       not internal, and that the node itself resolves NAME";

/// More specific causes come first.
const CAUSES: &[LastWords] = &[
    LastWords {
        patterns: &["is too old. Minimum supported API version is"],
        name: &[("client version ", " ")],
        state: "it requests version NAME of the Docker API, and the engine there accepts only later ones",
        text: "update the image to a version that negotiates the API version; until then lower \"min-api-version\" in daemon.json of the \
               nodes that run it, and restart their engines",
        command: Command::None,
    },
    LastWords {
        patterns: &["is too new. Maximum supported API version is"],
        name: &[("client version ", " ")],
        state: "it requests version NAME of the Docker API, and the engine there has only earlier ones",
        text: "upgrade the engines of the nodes that run it, or set DOCKER_API_VERSION to the version that the line names",
        command: Command::None,
    },
    LastWords {
        patterns: &["memory is not locked"],
        name: &[],
        state: "it locks its memory (bootstrap.memory_lock), and the limit memlock of its container does not allow it",
        text: "raise the limit (ulimits: memlock: -1 in the stack file, which engines pass on from 20.10 on; before that, \
               default-ulimits in daemon.json of each node), or set bootstrap.memory_lock=false",
        command: Command::Line("docker service update --ulimit-add memlock=-1:-1 SERVICE"),
    },
    LastWords {
        patterns: &[
            "`swarmMode` option has been removed in v3",
            "field not found, node: swarmMode",
            "field not found, node: swarmmode",
        ],
        name: &[],
        state: "Traefik 3 has no option providers.docker.swarmMode",
        text: "replace it by --providers.swarm=true, and each other --providers.docker option by the same one of --providers.swarm",
        command: Command::None,
    },
    LastWords {
        patterns: &["has been removed in v3, please", "command traefik error: field not found, node: "],
        name: &[],
        state: "it has an option that its version of Traefik does not know",
        text: "remove the option that the line names, or replace it as the migration guide of Traefik says",
        command: Command::None,
    },
    LastWords {
        patterns: &[
            "unable to parse bindOnIP value",
            "broadcastAddress required when listening on all interfaces",
        ],
        name: &[],
        state: "Temporal does not choose between the addresses of its container on several networks",
        text: "publish its ports with mode=host and attach it to one network, or set BIND_ON_IP=0.0.0.0 together with \
               TEMPORAL_BROADCAST_ADDRESS, which is 127.0.0.1 for a single server",
        command: Command::None,
    },
    LastWords {
        patterns: &[
            "Failed to get final advertise address",
            "no private IP found, explicit advertise addr not provided",
        ],
        name: &[],
        state: "it finds no private address to advertise to its peers",
        text: "configure the address that it advertises (--cluster.advertise-address of Alertmanager), or switch its cluster off \
               with an empty --cluster.listen-address",
        command: Command::None,
    },
    LastWords {
        patterns: &["are too open", "must have file permissions 400"],
        name: &[("permissions on ", " "), ("Permissions for '", "'"), ("File ", " ")],
        state: "NAME may be read or written by others than its owner",
        text: "mount the secret with the user of the image and mode 0400, with the leading zero",
        command: Command::None,
    },
    LastWords {
        patterns: &["chown: *Read-only file system", "chmod: *Read-only file system"],
        name: &[(" of '", "'"), (" of ‘", "’"), ("chown: ", ":"), ("chmod: ", ":")],
        state: "it changes the owner or mode of NAME, which is mounted read-only, as each secret and config is",
        text: "mount it with the uid, gid and mode that the program wants, and run the service as that user, so that its \
               entrypoint changes nothing; remove chmod and chown from its command; a volume has to be writable",
        command: Command::Line("docker service update --user UID:GID SERVICE"),
    },
    LastWords {
        patterns: &[
            "Permission denied (you must be root)",
            "RTNETLINK answers: Operation not permitted",
            "ioctl TUNSETIFF*Operation not permitted",
        ],
        name: &[],
        state: "it configures its network, and lacks the capability NET_ADMIN",
        text: "add the capability, and run the program as root; engines before 20.10 ignore cap_add in a stack file",
        command: Command::Line("docker service update --cap-add NET_ADMIN SERVICE"),
    },
    LastWords {
        patterns: &["Captain health check failed"],
        name: &[(" at ", " ")],
        state: "CapRover cannot reach itself at its public name NAME",
        text: "check the DNS record of the name, and that the node reaches its own public address on port 80 (firewall, hairpin \
               NAT); behind a NAT set skipVerifyingDomains in /captain/data/config-override.json",
        command: Command::None,
    },
    LastWords {
        patterns: &["changing ownership of"],
        name: &[("changing ownership of '", "'"), ("changing ownership of ‘", "’")],
        state: "it may not change the owner of NAME, as on an NFS share with root_squash",
        text: "export the share with no_root_squash, or give the folder to the user of the image and let the service run as that \
               user",
        command: Command::Line("docker service update --user UID:GID SERVICE"),
    },
    LastWords {
        patterns: &["/dev/mem: ", "/dev/net/tun: ", "/dev/fuse: ", "/dev/kvm: "],
        name: &[("/dev/", ": ")],
        state: "it needs the device /dev/NAME, and swarm gives a service neither devices nor privileges",
        text: "run it on each node with docker run --device or --privileged instead of as a service",
        command: Command::None,
    },
    LastWords {
        patterns: &["host not found in upstream"],
        name: &[("host not found in upstream \"", "\":")],
        state: UNRESOLVED_UPSTREAM,
        text: "check that the service NAME runs and shares a network with this one; to start without it, set resolver \
               127.0.0.11 in the nginx configuration and put the upstream into a variable",
        command: Command::None,
    },
    LastWords {
        patterns: &["could not resolve address '", "'log': invalid address: '"],
        name: &[("could not resolve address '", "'"), ("invalid address: '", "'")],
        state: "HAProxy resolves its servers when it starts, and NAME does not resolve",
        text: "check that the service NAME runs and shares a network with this one; to start without it, set default-server \
               init-addr last,libc,none in the configuration of HAProxy, with a resolvers section for 127.0.0.11:53",
        command: Command::None,
    },
    LastWords {
        patterns: &["No administrator account was created", "Administrator account was not created"],
        name: &[],
        state: "Portainer ends five minutes after its start as long as it has no administrator account",
        text: "start it again, open it within five minutes, and create the account; or set its password with \
               --admin-password-file and a secret",
        command: Command::Line("docker service update --force SERVICE"),
    },
    LastWords {
        // A file that is mapped into memory, as bbolt does it, on a FUSE mount with direct I/O.
        patterns: &["failed opening store | error=\"no such device\""],
        name: &[],
        state: "its database is mapped into memory, which the file system of its mount does not support",
        text: "move its data to a local disk or to NFS, or mount GlusterFS without direct-io-mode",
        command: SHOW_MOUNTS,
    },
    LastWords {
        patterns: &["Failed to lock memory: "],
        name: &[],
        state: "Vault may not lock its memory",
        text: "give it the capability IPC_LOCK, or set disable_mlock = true in its configuration",
        command: Command::Line("docker service update --cap-add IPC_LOCK SERVICE"),
    },
    LastWords {
        patterns: &[" not in the peer list"],
        name: &[("My id ", " ")],
        state: "its number NAME is in no entry of its list of ZooKeeper servers",
        text: "list each server with its own number (server.N in ZOO_SERVERS, N in ZOO_MY_ID), and give each a volume of its own, \
               which keeps the number",
        command: Command::None,
    },
    LastWords {
        patterns: &["initdb: error: directory \"", "initdb: directory \""],
        name: &[("directory \"", "\"")],
        state: "PostgreSQL has no database in NAME, and the folder is not empty",
        text: "mount the volume that has the database; for a new one, set PGDATA to a folder below the mount, because a new file \
               system has lost+found",
        command: SHOW_MOUNTS,
    },
    LastWords {
        patterns: &["specified but the data directory has files in it"],
        name: &[],
        state: "MySQL has no database in its data folder, and the folder is not empty, as after a first start that was interrupted",
        text: "mount the volume that has the database; for a new one, empty the folder, and let a health check wait until the first \
               start is complete",
        command: Command::Line("docker service update --health-start-period 5m SERVICE"),
    },
    LastWords {
        patterns: &["invalid featureCompatibilityVersion document"],
        name: &[],
        state: "its data was written by another major version of MongoDB",
        text: "return to the image of the version that wrote the data; then upgrade by one major version at a time, each with \
               setFeatureCompatibilityVersion",
        command: Command::EarlierImage,
    },
    LastWords {
        patterns: &[
            "and downgrading is not supported",
            "Downgrade is not supported",
            "Invalid MySQL server downgrade",
            "cannot downgrade a node from version",
            "Can't handle RDB format version",
        ],
        name: &[],
        state: "its data was written by a newer version than that of its image",
        text: "use the image of the version that wrote the data; a tag such as latest may be an older image on this node",
        command: Command::EarlierImage,
    },
    LastWords {
        patterns: &[" is set but deprecated"],
        name: &[("error: ", " ")],
        state: "its image does not take the variable NAME any more",
        text: "remove the variable, and set the value in the configuration of the program (rabbitmq.conf), mounted as a config or \
               secret",
        command: Command::Line("docker service update --env-rm NAME SERVICE"),
    },
    LastWords {
        patterns: &["Key material not provided to setup HTTPS"],
        name: &[],
        state: "Keycloak has no certificate for HTTPS, and HTTP is not enabled",
        text: "behind a proxy that has the certificate, enable HTTP and set KC_PROXY_HEADERS=xforwarded; otherwise mount a \
               certificate and name it in KC_HTTPS_CERTIFICATE_FILE and KC_HTTPS_CERTIFICATE_KEY_FILE",
        command: Command::Line("docker service update --env-add KC_HTTP_ENABLED=true SERVICE"),
    },
    LastWords {
        patterns: &["the default discovery settings are unsuitable for production use"],
        name: &[],
        state: "it is configured with neither the other members of its cluster nor its first masters",
        text: "set discovery.seed_hosts to tasks. and the name of its service and cluster.initial_master_nodes to the names of the nodes; for a \
               single server, set discovery.type=single-node",
        command: Command::Line("docker service update --env-add discovery.type=single-node SERVICE"),
    },
    LastWords {
        patterns: &["Multiple private IPv4 addresses found", "Multiple private IPs found"],
        name: &[],
        state: "Consul does not choose between the several private addresses of its container",
        text: "add -bind '{{ GetAllInterfaces | include \"network\" \"SUBNET\" | attr \"address\" }}' to its command, with the subnet of \
               the network that its peers share. CONSUL_BIND_INTERFACE has no effect if the command begins with consul instead of \
               agent, and eth0 may be on the ingress network",
        command: Command::Line("docker service inspect --pretty SERVICE"),
    },
    LastWords {
        patterns: &[
            "grid: local host not found",
            "no endpoint pointing to the local machine",
            "Expected number of all hosts",
        ],
        name: &[],
        state: "MinIO finds its own address in none of its endpoints, because the names resolve to VIPs",
        text: "give each service of the cluster the hostname under which the endpoints list it: hostname: NAME in the stack \
               file",
        command: Command::None,
    },
    LastWords {
        // `memberlist` of HashiCorp, in Alertmanager, Loki, Mimir, Tempo and Weaviate.
        patterns: &[" private IP address found, and explicit IP not provided"],
        name: &[],
        state: "it advertises only a private address to its peers, and its container has none",
        text: "configure the address that it advertises, such as --cluster.advertise-address of Alertmanager or \
               memberlist.advertise_addr of Loki; or create its network with a private subnet, such as 10.20.0.0/24",
        command: Command::None,
    },
    LastWords {
        patterns: &["no useable address found for interfaces"],
        name: &[("for interfaces [", "]")],
        state: "it takes the address for its peers from the interfaces NAME, and none of them has one",
        text: "set instance_interface_names, or instance_addr, to the interface or address of the network that its peers share",
        command: Command::None,
    },
    LastWords {
        // Consul, Nomad: go-sockaddr.
        patterns: &[
            "No private IPv4 address found",
            "advertise to localhost is unsafe",
            "addresses found, please configure one",
        ],
        name: &[],
        state: "it cannot choose the address that it advertises to its peers",
        text: "configure the address in its file or command: {{ GetInterfaceIP \"eth0\" }} is that of the interface eth0",
        command: Command::None,
    },
    LastWords {
        patterns: &["is not a valid address on any local network interface"],
        name: &[("] /", " ")],
        state: "JGroups binds one address of its container, and NAME is none",
        text: "set the bind address of JGroups to SITE_LOCAL, or to match-address:10.0.1.* with the subnet that the servers \
               share; it does not take 0.0.0.0",
        command: Command::None,
    },
    LastWords {
        patterns: &["Unable to gossip with any peers", "Unable to gossip with any seeds"],
        name: &[],
        state: "Cassandra reaches none of its seeds: they do not run, or one side has its address on the ingress network",
        text: "check that a seed runs; set CASSANDRA_LISTEN_ADDRESS and CASSANDRA_BROADCAST_ADDRESS to a unique hostname of the \
               task, or publish its ports with mode: host",
        command: Command::None,
    },
    LastWords {
        patterns: &["epmd error for host "],
        name: &[("epmd error for host \"", "\""), ("epmd error for host ", ":")],
        state: "the host NAME in the name of its RabbitMQ node does not lead to its own container",
        text: "give the service the hostname NAME, which is the part behind the @ of RABBITMQ_NODENAME",
        command: Command::Line("docker service update --hostname NAME SERVICE"),
    },
    LastWords {
        patterns: &["thinks it's clustered with node"],
        name: &[("clustered with node ", ", ")],
        state: "its data says that it is in a cluster with NAME, which no longer knows it",
        text: "let it join again with an empty data directory; its queues that are not mirrored are lost",
        command: Command::None,
    },
    LastWords {
        // MariaDB itself, and the image of Bitnami.
        patterns: &[
            "may not be safe to bootstrap the cluster from this node",
            "is not safe to bootstrap form this node",
            "is not safe to bootstrap from this node",
        ],
        name: &[],
        state: "it is configured to create its Galera cluster again, and another member stopped after it or still runs",
        text: "where another member runs, let this one join it: remove --wsrep-new-cluster, or \
               MARIADB_GALERA_CLUSTER_BOOTSTRAP. Where all have stopped, compare seqno in grastate.dat of all members, set \
               safe_to_bootstrap: 1 on the one with the highest, and start that one first",
        command: Command::None,
    },
    LastWords {
        patterns: &["Will never receive state. Need to abort"],
        name: &[],
        state: "it joins its Galera cluster, and the state transfer from the donor fails",
        text: "read the lines with WSREP_SST in the log of the donor. The donor must reach this task at its wsrep_node_address on \
               4444/tcp and 4568/tcp, have the program of its wsrep_sst_method, and have a valid login in wsrep_sst_auth",
        command: Command::None,
    },
    LastWords {
        patterns: &[
            "failed to open gcomm backend connection",
            "failed to reach primary view",
            "at 'gcomm://",
        ],
        name: &[],
        state: "it reaches no running member of its Galera cluster at the addresses in wsrep_cluster_address",
        text: "check that one member runs, and that the addresses are tasks. and the names of its services. Where all have stopped, \
               start the one with the highest seqno in grastate.dat first, with gcomm:// alone",
        command: Command::None,
    },
    LastWords {
        patterns: &[
            "--initial-cluster must include",
            "but missing from --initial-advertise-peer-urls",
            "couldn't find local name",
        ],
        name: &[],
        state: "etcd does not find its own name and peer URL in --initial-cluster",
        text: "make --name and --initial-advertise-peer-urls the same as in its entry in --initial-cluster",
        command: Command::None,
    },
    LastWords {
        patterns: &["has already been bootstrapped"],
        name: &[],
        state: "its data is missing, and its etcd cluster knows it already",
        text: "mount a volume for its data; then remove it with etcdctl member remove, add it again, and start it with \
               --initial-cluster-state existing",
        command: Command::None,
    },
    LastWords {
        patterns: &["must be included in the set of voters"],
        name: &[("the node id ", " ")],
        state: "this Kafka controller has the number NAME, which controller.quorum.voters does not list",
        text: "list each controller with its number and a unique hostname in controller.quorum.voters",
        command: Command::None,
    },
    LastWords {
        patterns: &["must not contain KRaft controller listeners"],
        name: &[],
        state: "Kafka advertises the listener of its controller, which it does not allow",
        text: "remove the controller's listener from the advertised listeners",
        command: Command::None,
    },
    LastWords {
        patterns: &["No security protocol defined for listener "],
        name: &[("defined for listener ", " ")],
        state: "Kafka has a listener NAME without a security protocol",
        text: "add NAME:PLAINTEXT, or its protocol, to listener.security.protocol.map",
        command: Command::None,
    },
    LastWords {
        patterns: &["vm.max_map_count"],
        name: &[],
        state: "the kernel setting vm.max_map_count of the node is too low for it",
        text: "raise the setting on each node that may run it, and write it to /etc/sysctl.d",
        command: Command::Line("sysctl -w vm.max_map_count=262144"),
    },
    LastWords {
        patterns: &["expected IP in URL for binding"],
        name: &[("for binding (", ")")],
        state: "etcd listens only at IP addresses, and is configured with NAME",
        text: "set listen-peer-urls and listen-client-urls to 0.0.0.0 with their ports; the advertised URLs keep the name",
        command: Command::None,
    },
    LastWords {
        patterns: &[
            "database files are incompatible with server",
            "which is not compatible with this version",
        ],
        name: &[("initialized by PostgreSQL version ", ",")],
        state: "its data was written by another major version of PostgreSQL",
        text: "return to the image of the version that wrote the data; then dump and restore, or run pg_upgrade",
        command: Command::EarlierImage,
    },
    LastWords {
        patterns: &[
            "superuser password is not specified",
            "password option is not specified",
            "ALLOW_EMPTY_PASSWORD=yes",
            "No custom admin password found",
        ],
        name: &[],
        state: "the image requires a password that is not set",
        text: "set the variable that the image names, or its _FILE variable with the path of a secret; docker stack deploy reads no \
               .env file, so export each variable of the stack file before the deployment",
        command: Command::None,
    },
    LastWords {
        patterns: &["failed to obtain node lock"],
        name: &[],
        state: "it cannot lock its data folder: another task uses the folder, or its user may not write there",
        text: "give each task a folder or volume of its own ({{.Task.Slot}}), and let an update stop the old task first; a folder of \
               the node has to belong to the user of the image (1000)",
        command: SHOW_MOUNTS,
    },
    LastWords {
        patterns: &[
            "Unable to lock ./ibdata1",
            "DBPathInUse",
            "lock file \"postmaster.pid\" already exists",
            "Unable to lock the lock file",
            "lock DB directory: resource temporarily unavailable",
            "is already used by a different Redis Cluster node",
            "Failed to acquire lock on file .lock in",
        ],
        name: &[],
        state: DATA_IN_USE,
        text: "give each task its own volume, and let an update stop the old task first",
        command: Command::Line("docker service update --update-order stop-first SERVICE"),
    },
    LastWords {
        patterns: &["doesn't match stored broker.id", "doesn't match stored node.id"],
        name: &[],
        state: "its volume has the data of another Kafka broker",
        text: "give each broker a volume of its own, and keep it on the node of that volume with a constraint; do not delete the \
               data, which belongs to the other broker",
        command: SHOW_MOUNTS,
    },
    LastWords {
        patterns: &["doesn't match stored clusterId"],
        name: &[],
        state: "the data of this Kafka broker belongs to another cluster",
        text: "if ZooKeeper has lost its data, for example because it has no volume or runs on another node now, restore that; else \
               connect the broker to the cluster that wrote its data. Give it an empty volume only if its topics may be lost",
        command: Command::None,
    },
    LastWords {
        patterns: &["are already registered by broker"],
        name: &[("Configured end points ", " ")],
        state: "another broker of the cluster advertises NAME, too",
        text: "advertise a unique name for each broker, such as a hostname with {{.Task.Slot}}",
        command: Command::None,
    },
    LastWords {
        patterns: &["must be accessible by owner only"],
        name: &[],
        state: "the file with the Erlang cookie is readable by others",
        text: "mount the secret or config with mode 0400 and the uid of rabbitmq (999, in alpine images 100)",
        command: Command::None,
    },
    // docker-library/rabbitmq#318. The reason behind `cookie:`, mostly eacces, is redacted.
    LastWords {
        patterns: &["Error when reading *.erlang.cookie"],
        name: &[],
        state: "it cannot read the file with the Erlang cookie",
        text: "mount the secret or config with the uid of rabbitmq (999, in alpine images 100) and mode 0400; if the file is in a \
               volume, change its owner",
        command: Command::None,
    },
    LastWords {
        patterns: &["CPU does not support x86-64-v"],
        name: &[("CPU does not support ", " ")],
        state: "the CPU of the node is older than its image needs (NAME)",
        text: "set the CPU type of the virtual machine to that of its host (Proxmox and QEMU give an old one by default), constrain the \
               service to nodes that fit, or use an image for older CPUs",
        command: Command::Line("/lib64/ld-linux-x86-64.so.2 --help | grep supported"),
    },
    LastWords {
        patterns: &[
            "pthread_create failed (EPERM)",
            "pthread_create failed: Operation not permitted",
            "can't initialize time",
        ],
        name: &[],
        state: "the engine of the node is older than its image: its seccomp profile forbids system calls that the image needs",
        text: "upgrade the engine of the node to 20.10.10 or later, and libseccomp to 2.5 or later",
        command: Command::Line("docker version --format '{{.Server.Version}}'"),
    },
    LastWords {
        patterns: &["FATAL: kernel too old"],
        name: &[],
        state: "the kernel of the node is older than its image needs",
        text: "update the node, constrain the service to nodes with a newer kernel, or use an older image",
        command: Command::Line("uname -r"),
    },
    LastWords {
        patterns: &[
            "System limit for number of file watchers",
            "number of inotify instances",
            "fsnotify watcher: too many open files",
            "inotify_init",
            "inotify_add_watch",
        ],
        name: &[],
        state: "the limit of inotify on the node is reached, which all containers of a user share",
        text: "raise the limits on each node that may run it, and write them to /etc/sysctl.d",
        command: Command::Line(
            "sysctl -w fs.inotify.max_user_instances=1024 fs.inotify.max_user_watches=524288",
        ),
    },
    LastWords {
        patterns: &["io_setup() failed with EAGAIN", "fs.aio-max-nr"],
        name: &[],
        state: "the kernel setting fs.aio-max-nr of the node is too low for it",
        text: "raise the setting on each node that may run it, and write it to /etc/sysctl.d",
        command: Command::Line("sysctl -w fs.aio-max-nr=1048576"),
    },
    LastWords {
        patterns: &["requires a CPU with AVX support"],
        name: &[],
        state: "the CPU of the node has no AVX, which MongoDB requires from 5.0 on",
        text: "constrain the service to nodes with AVX, set the CPU type of the virtual machine to that of its host, or use \
               MongoDB 4.4",
        command: Command::Line("grep -c avx /proc/cpuinfo"),
    },
    LastWords {
        patterns: &["exec format error"],
        name: &[],
        state: "its program is built for another processor architecture",
        text: "build the image for the architecture of the node, or constrain the service to nodes that fit",
        command: Command::Line("docker node inspect --format '{{.Description.Platform.Architecture}}' self"),
    },
    LastWords {
        patterns: &["exec /*: permission denied", "exec user process caused: permission denied"],
        name: &[("exec ", ":")],
        state: "its start script may not be executed",
        text: "make the script executable in the image; mount one from a config or secret with mode 0555",
        command: Command::None,
    },
    LastWords {
        patterns: &[
            "exec user process caused: no such file",
            "exec user process caused \"no such file",
            "exec /*: no such file or directory",
        ],
        name: &[],
        state: "its start script cannot be executed: its interpreter is missing, or its lines end with CR LF",
        text: "save the script with LF line endings, and check that the image has the shell in its first line",
        command: Command::None,
    },
    LastWords {
        // The server writes it, and passes it on to its clients.
        patterns: &["could not resize shared memory segment"],
        name: &[],
        state: "the shared memory of PostgreSQL is full: /dev/shm of a container has 64 MB by default",
        text: "mount a larger tmpfs at /dev/shm of the service that runs PostgreSQL; swarm ignores shm_size",
        command: Command::Line(
            "docker service update --mount-add type=tmpfs,target=/dev/shm,tmpfs-size=256m POSTGRESQL",
        ),
    },
    LastWords {
        patterns: &[
            "Shared Sensitive Properties Key",
            "Sensitive Properties Key [nifi.sensitive.props.key] not found",
        ],
        name: &[],
        state: "the nodes of a NiFi cluster need one common key for sensitive properties, and none is set",
        text: "set the same NIFI_SENSITIVE_PROPS_KEY of at least 12 characters for every node of the cluster",
        command: Command::None,
    },
    LastWords {
        patterns: &["java.lang.OutOfMemoryError"],
        name: &[],
        state: "its Java heap is too small",
        text: "raise -Xmx, and keep the memory limit of the service above it",
        command: Command::None,
    },
    LastWords {
        patterns: &["Can't resolve instance hostname", "Can't resolve master instance hostname"],
        name: &[],
        state: "Redis Sentinel resolves no hostnames, because its option resolve-hostnames is off",
        text: "write sentinel resolve-hostnames yes into its configuration, above the line sentinel monitor; if it is there, check \
               that the service of the master runs and shares a network with this one",
        command: Command::None,
    },
    LastWords {
        patterns: &["in 18+, these Docker images are configured to store database data"],
        name: &[],
        state: "the image of PostgreSQL 18 has its data in another folder than the images before it",
        text: "return to the image of the version that wrote the data, such as postgres:17. To upgrade, use pg_upgrade or a dump, \
               and mount the volume at /var/lib/postgresql instead of /var/lib/postgresql/data",
        command: Command::EarlierImage,
    },
];

/// Errors that a program may also survive. They count only in the last [`LAST`] lines.
const COMMON: &[LastWords] = &[
    LastWords {
        patterns: &["/run/secrets/*ermission denied", "ermission denied*/run/secrets/"],
        name: &[("/run/secrets/", ":'\" ,")],
        state: "its user may not read the secret NAME",
        text: "set uid, gid or mode of the secret in the stack file to those of the user of the image",
        command: Command::ReadableSecret,
    },
    LastWords {
        patterns: &["'/*': No space left on device", "write /*: no space left on device"],
        name: &[("write /", ":"), ("'/", "'")],
        state: "no space is left for /NAME",
        text: FREE_SPACE,
        command: Command::Line("df -h"),
    },
    LastWords {
        patterns: &["No space left on device", "no space left on device"],
        name: &[],
        state: "no space is left where it writes",
        text: FREE_SPACE,
        command: Command::Line("df -h"),
    },
    LastWords {
        patterns: &[
            "BindException: Cannot assign requested address",
            "bind: cannot assign requested address",
            "bind: Cannot assign requested address",
            "bind: Address not available",
            "(99: Cannot assign requested address)",
            "(99: Address not available)",
            "failed to bind to *: Cannot assign requested address",
            "listen EADDRNOTAVAIL",
            "[Errno 99] error while attempting to bind",
        ],
        name: &[],
        state: "it listens at an address that its container does not have, such as the VIP of its service",
        text: "let it listen at 0.0.0.0; where it also advertises that address, set a hostname in the service that is not the name \
               of the service, and configure that",
        command: Command::None,
    },
    LastWords {
        patterns: &["bind() to *ermission denied", "bind: permission denied", "listen EACCES"],
        name: &[("bind() to ", " "), ("listen tcp ", " "), ("denied ", " ")],
        state: "its user may not listen at NAME: ports below 1024 need root on engines before 20.10 and on the network host",
        text: "let it listen on a port above 1023, and publish that port as the old one",
        command: Command::None,
    },
    LastWords {
        patterns: &["Address already in use", "address already in use", "EADDRINUSE"],
        name: &[],
        state: "another program holds the port on which it listens",
        text: "find the program that holds the port; tasks on the network host share the ports of their node",
        command: Command::Line("ss -lnptu"),
    },
    LastWords {
        patterns: &["Too many open files", "too many open files", "EMFILE"],
        name: &[],
        state: "its limit of open files is reached",
        text: "raise the limit of the service, or \"default-ulimits\" in daemon.json of the nodes; from containerd 2.1.5, \
               which came with engine 29, the default is 1024",
        command: Command::Line("docker service update --ulimit-add nofile=65536:65536 SERVICE"),
    },
    LastWords {
        patterns: &["Read-only file system", "read-only file system"],
        name: &[],
        state: "it writes to a file system that is mounted read-only",
        text: "mount a writable volume where it writes, or remove read_only",
        command: Command::None,
    },
    LastWords {
        patterns: &["getaddrinfo ENOTFOUND ", "getaddrinfo EAI_AGAIN "],
        name: &[("getaddrinfo ENOTFOUND ", " ]\"',"), ("getaddrinfo EAI_AGAIN ", " ]\"',")],
        state: UNRESOLVED,
        text: RESOLVE,
        command: Command::None,
    },
    LastWords {
        patterns: &["Unable to lookup '"],
        name: &[("Unable to lookup '", "'")],
        state: UNRESOLVED,
        text: RESOLVE,
        command: Command::None,
    },
    LastWords {
        patterns: &["could not translate host name \""],
        name: &[("could not translate host name \"", "\"")],
        state: UNRESOLVED,
        text: RESOLVE,
        command: Command::None,
    },
    LastWords {
        patterns: &["java.net.UnknownHostException: "],
        name: &[("java.net.UnknownHostException: ", ": ")],
        state: UNRESOLVED,
        text: RESOLVE,
        command: Command::None,
    },
    LastWords {
        patterns: &[": no such host"],
        name: &[("lookup ", " :")],
        state: UNRESOLVED,
        text: RESOLVE,
        command: Command::None,
    },
    LastWords {
        patterns: &[
            "cannot create directory '*ermission denied",
            "cannot create directory ‘*ermission denied",
            "ermission denied, open '",
            "ermission denied, mkdir '",
            "ermission denied: '/",
            "open /*: permission denied",
        ],
        name: &[
            ("cannot create directory '", "'"),
            ("cannot create directory ‘", "’"),
            ("denied, open '", "'"),
            ("denied, mkdir '", "'"),
            ("denied: '", "'"),
            ("open ", ":"),
        ],
        state: "its user has no access to NAME",
        text: "give the user of the image the folder that is mounted there (chown on the node), or set the user that owns it",
        command: Command::OwnMount,
    },
    LastWords {
        patterns: &["Permission denied", "permission denied", "EACCES"],
        name: &[],
        state: "its user has no access to a file or folder",
        text: "give the user of the image the folder that is mounted there, or set the user that owns it",
        command: Command::OwnMount,
    },
];

/// How many of the last lines may name any cause.
const LAST: usize = 5;

/// Whether a line is a part of an object that a program wrote with its error, as Node.js does.
fn is_of_object(line: &str) -> bool {
    // An error without a stack is on the line that opens its object: `[Error: ...] {`.
    let is_error = line.ends_with('{') && line.contains("Error: ");
    (line.ends_with(['{', '[', ',']) && !is_error) || line.starts_with(['}', ']'])
}

/// The cause that the last lines of a program name. The last line counts first.
///
/// Before them only the errors that end a program count: many programs report on their shutdown after the error.
pub(crate) fn explained(lines: &[String]) -> Option<Explained<'_>> {
    let lines = lines.iter().map(|line| line.trim());
    let lines: Vec<&str> = lines.filter(|line| !line.is_empty() && !is_of_object(line)).collect();
    let (earlier, last) = lines.split_at(lines.len().saturating_sub(LAST));
    let certain = || CAUSES.iter().chain(data::CAUSES).chain(members::CAUSES).chain(settings::CAUSES);
    let common = || peers::COMMON.iter().chain(settings::COMMON).chain(COMMON).chain(peers::UNNAMED);
    let of_last = || last.iter().rev().find_map(|line| cause(line, certain().chain(common())));
    let before =
        || earlier.iter().rev().filter(|line| !is_mild(line)).find_map(|line| cause(line, certain()));
    of_last().or_else(before)
}

/// The host that a line of a program reports as not resolved.
pub(crate) fn unresolved_host(line: &str) -> Option<&str> {
    let all = CAUSES.iter().chain(peers::COMMON).chain(COMMON);
    cause(line.trim(), all.filter(|words| words.is_unresolved())).map(|found| found.name)
}

/// The most characters of a line that are quoted.
const QUOTED: usize = 160;

/// The last error that a program wrote, for one whose cause is not known.
pub(crate) fn last_error(lines: &[String]) -> Option<String> {
    const ERRORS: &[&str] = &[
        "error",
        "fatal",
        "exception",
        "panic",
        "fail",
        "cannot",
        "can't",
        "unable",
        "invalid",
        "missing",
        "denied",
    ];
    let is_error = |line: &&str| {
        let lower = line.to_lowercase();
        !is_mild(line) && !line.starts_with("at ") && ERRORS.iter().any(|word| lower.contains(word))
    };
    let line = lines.iter().rev().map(|line| line.trim()).find(is_error)?;
    let mut quoted: String = line.chars().take(QUOTED).collect();
    if quoted.len() < line.len() {
        quoted.push('…');
    }
    Some(quoted)
}

/// The first of these causes that the line names.
fn cause<'a>(line: &'a str, mut causes: impl Iterator<Item = &'static LastWords>) -> Option<Explained<'a>> {
    let words = causes.find(|it| it.patterns.iter().any(|pattern| has(line, pattern)))?;
    let name = words.name.iter().find_map(|(before, ends)| {
        let (_, rest) = line.split_once(before)?;
        rest.split(|char| ends.contains(char)).next().filter(|name| !name.is_empty())
    });
    let words = peers::for_address(words, name);
    Some(Explained { words, name: name.unwrap_or("that name"), line })
}

/// Whether a line has the parts of a pattern, which `*` separates, in their order.
pub(crate) fn has(line: &str, pattern: &str) -> bool {
    let mut rest = Some(line);
    for part in pattern.split('*') {
        rest = rest.and_then(|rest| Some(rest.split_once(part)?.1));
    }
    rest.is_some()
}

/// Whether the program itself calls the line less than an error.
fn is_mild(line: &str) -> bool {
    const LEVELS: &[&str] = &[
        "WARN",
        "INFO",
        "DEBUG",
        "[Note]",
        "[Warning]",
        "[notice]",
        "[info]",
        "[warn",
        "level=info",
        "level=warn",
    ];
    const OF_MONGODB: &[&str] = &["\"s\":\"I\"", "\"s\":\"W\""];
    LEVELS.iter().chain(OF_MONGODB).any(|level| line.contains(level))
}

/// The template with the name in place of the word `NAME`, which is also a part of words such as `RABBITMQ_NODENAME`.
fn with_name(template: &str, name: &str) -> String {
    let mut text = String::new();
    let mut rest = template;
    while let Some((before, after)) = rest.split_once("NAME") {
        let is_part = before.ends_with(|char: char| char.is_ascii_alphanumeric() || char == '_');
        text.push_str(before);
        text.push_str(if is_part { "NAME" } else { name });
        rest = after;
    }
    text + rest
}

impl Explained<'_> {
    /// The cause as it follows the exit code.
    pub(crate) fn state(&self) -> String {
        with_name(self.words.state, self.name)
    }

    /// Whether it needs another program, and does not say at which host.
    pub(crate) fn lacks_host(&self) -> bool {
        peers::WITHOUT_HOST.contains(&self.words.state)
    }

    /// Whether a name that it needs does not resolve.
    pub(crate) fn is_unresolved(&self) -> bool {
        self.words.is_unresolved()
    }

    /// Whether another program holds the lock on its data.
    pub(crate) fn is_data_in_use(&self) -> bool {
        self.words.state == DATA_IN_USE
    }

    /// The host, file or number that the cause names.
    pub(crate) fn name(&self) -> &str {
        self.name
    }

    /// What to do.
    pub(crate) fn text(&self) -> String {
        with_name(self.words.text, self.name)
    }
}

#[cfg(test)]
mod tests {
    use super::{CAUSES, COMMON, data, explained, has, last_error, members, peers, settings};

    fn state(line: &str) -> String {
        explained(&[line.to_owned(), "exiting".to_owned()]).map(|it| it.state()).unwrap_or_default()
    }

    #[test]
    fn no_pattern_contains_what_is_redacted() {
        let tables = [CAUSES, data::CAUSES, members::CAUSES, settings::CAUSES];
        let common = [COMMON, peers::COMMON, peers::UNNAMED, settings::COMMON];
        let patterns = tables.into_iter().chain(common).flatten().flat_map(|words| words.patterns);
        let lost: Vec<_> =
            patterns.filter(|it| !has(&redaction::redact(&it.replace('*', "x")), it)).collect();
        assert!(lost.is_empty(), "{lost:?}");
    }

    #[test]
    fn reads_the_last_words_of_programs() {
        for (line, wanted) in [
            (
                "nginx: [emerg] host not found in upstream \"gateway:8080\" in /etc/nginx/nginx.conf:44",
                "and gateway does not resolve",
            ),
            (
                "==> Multiple private IPv4 addresses found. Please configure one with 'bind' and/or 'advertise'.",
                "Consul",
            ),
            ("ERROR Unable to configure server grid RPC services: grid: local host not found", "VIPs"),
            (
                "bootstrap check failure [1] of [1]: max virtual memory areas vm.max_map_count [65530] is too low, increase \
                 to at least [262144]",
                "vm.max_map_count",
            ),
            (
                "java.net.BindException: Cannot assign requested address: Service 'sparkMaster' failed after 16 retries",
                "VIP",
            ),
            ("listen tcp 10.0.1.4:7077: bind: cannot assign requested address", "VIP"),
            ("Error: getaddrinfo ENOTFOUND db", "the name db,"),
            ("[Error: getaddrinfo ENOTFOUND db] {", "the name db,"),
            ("Error: connect ETIMEDOUT 1.1.1.1:443", "1.1.1.1, a public address"),
            ("Error: connect ETIMEDOUT 100.64.0.7:443", "100.64.0.7 get no answer"),
            ("Error: connect ETIMEDOUT 10.0.1.7:443", "10.0.1.7 get no answer"),
            (
                "chown: changing ownership of '/a/key': Read-only file system",
                "/a/key, which is mounted read-only",
            ),
            ("can't initialize iptables table `nat': Permission denied (you must be root)", "NET_ADMIN"),
            (
                "ERROR: File /run/secrets/a from A_FILE must have file permissions 400 or 600",
                "/run/secrets/a may be read",
            ),
            ("invalid endpoint \"http://s3_a:9000\": invalid hostname", "underscore, such as s3_a"),
            ("Captain health check failed: #4 at captain.example.org", "name captain.example.org"),
            (
                "msg=\"unable to initialize gossip mesh\" err=\"create memberlist: Failed to get final advertise address: No private \
                 IP address found, and explicit IP not provided\"",
                "private address",
            ),
            (
                "java.net.BindException: [TCP] /0.0.0.0 is not a valid address on any local network interface",
                "and 0.0.0.0 is none",
            ),
            (
                "[error] <0.156.0> ERROR: epmd error for host mq-01: nxdomain (non-existing domain)",
                "the host mq-01 in the name",
            ),
            (
                "requirement failed: If process.roles contains the 'controller' role, the node id 2 must be included in the set of \
                 voters controller.quorum.voters=Set(1)",
                "has the number 2,",
            ),
            ("dial tcp: lookup redis on 127.0.0.11:53: no such host", "the name redis,"),
            (
                "django.db.utils.OperationalError: could not translate host name \"postgres\" to address: Name or service \
                 not known",
                "the name postgres,",
            ),
            ("exec /usr/local/bin/docker-entrypoint.sh: exec format error", "architecture"),
            ("Fatal glibc error: CPU does not support x86-64-v2", "(x86-64-v2)"),
            (
                "[warning][os,thread] Failed to start thread \"GC Thread#0\" - pthread_create failed (EPERM)",
                "seccomp",
            ),
            ("failed to create fsnotify watcher: too many open files", "inotify"),
            (
                "System.IO.IOException: The configured user limit (128) on the number of inotify instances has been reached",
                "inotify",
            ),
            ("standard_init_linux.go:228: exec user process caused: no such file or directory", "CR LF"),
            (
                "\"error\":\"expected IP in URL for binding (http://etcd1:2380)\"",
                "configured with http://etcd1:2380",
            ),
            ("[1]: memory locking requested for elasticsearch process but memory is not locked", "memlock"),
            (
                "Docker provider `swarmMode` option has been removed in v3, please use the Swarm Provider instead.",
                "providers.docker.swarmMode",
            ),
            (
                "\"msg\":\"ListenIP failed, unable to parse bindOnIP value %q or it is not IPv4 address\"",
                "Temporal",
            ),
            (
                "create memberlist: Failed to get final advertise address: No private IP address found, and explicit IP not provided",
                "no private address",
            ),
            ("permissions on /run/secrets/key are too open", "/run/secrets/key may be read"),
            (
                "chown: changing ownership of '/var/lib/postgresql/data': Operation not permitted",
                "the owner of /var/lib/postgresql/data",
            ),
            ("panic: failed to open stream: open /dev/mem: operation not permitted", "the device /dev/mem"),
            (
                "[ALERT] 195/185652 (1) : parsing [/usr/local/etc/haproxy/haproxy.cfg:12] : 'server app' : could not resolve \
                 address 'mqtt_1'.",
                "and mqtt_1 does not resolve",
            ),
            (
                "ERROR ==> It is not safe to bootstrap form this node ('safe_to_bootstrap=0' is set in 'grastate.dat').",
                "to create its Galera cluster again",
            ),
            (
                "[ERROR] WSREP: ./gcs/src/gcs_group.cpp:gcs_group_handle_join_msg():1225: Will never receive state. Need to abort.",
                "the state transfer from the donor fails",
            ),
            (
                "kafka.common.InconsistentBrokerIdException: Configured broker.id 2 doesn't match stored broker.id 1 in \
                 meta.properties.",
                "the data of another Kafka broker",
            ),
            (
                "[FATAL] [internal,init] No administrator account was created in 5.000000 mins. Shutting down the Portainer instance",
                "no administrator account",
            ),
            (
                "could not resize shared memory segment \"/PostgreSQL.2088012784\" to 50438144 bytes: No space left on device",
                "/dev/shm",
            ),
            ("FTL main.go:94 > failed opening store | error=\"no such device\"", "mapped into memory"),
            (
                "err=\"opening storage failed: lock DB directory: resource temporarily unavailable\"",
                "another task uses the same data",
            ),
            ("Error initializing core: Failed to lock memory: cannot allocate memory", "lock its memory"),
            ("java.lang.RuntimeException: My id 4 not in the peer list", "its number 4 is"),
            (
                "initdb: error: directory \"/var/lib/postgresql/data\" exists but is not empty",
                "in /var/lib/postgresql/data,",
            ),
            (
                "[ERROR] [MY-010457] [Server] --initialize specified but the data directory has files in it. Aborting.",
                "MySQL",
            ),
            (
                "UPGRADE PROBLEM: Found an invalid featureCompatibilityVersion document (ERROR: BadValue: Invalid value for version, \
                 found 4.0, expected '4.4' or '4.2'.",
                "another major version of MongoDB",
            ),
            (
                "Can't start Nextcloud because the version of the data (25.0.1.1) is higher than the docker image version (24.0.7.1) \
                 and downgrading is not supported.",
                "newer version",
            ),
            (
                "error: RABBITMQ_VM_MEMORY_HIGH_WATERMARK is set but deprecated",
                "the variable RABBITMQ_VM_MEMORY_HIGH_WATERMARK any more",
            ),
            (
                "ERROR: Key material not provided to setup HTTPS. Please configure your keys/certificates or start the server in \
                 development mode.",
                "no certificate",
            ),
            (
                "[1]: the default discovery settings are unsuitable for production use; at least one of [discovery.seed_hosts, \
                 discovery.seed_providers, cluster.initial_master_nodes] must be configured",
                "neither the other members",
            ),
            (
                "ERROR: Cannot open TUN/TAP dev /dev/net/tun: No such file or directory",
                "the device /dev/net/tun",
            ),
            ("Can't resolve instance hostname.", "Redis Sentinel"),
            (
                "Error: in 18+, these Docker images are configured to store database data in a",
                "in another folder",
            ),
            (
                "failed to obtain node locks, tried [/usr/share/elasticsearch/data]; maybe these locations are not writable",
                "its user may not write there",
            ),
        ] {
            assert!(state(line).contains(wanted), "{line}: {}", state(line));
        }
        let old = "client version 1.12 is too old. Minimum supported API version is 1.24, please upgrade your client to a newer version";
        assert!(state(old).contains("version 1.12 of the Docker API"));
        let new = "Error response from daemon: client version 1.52 is too new. Maximum supported API version is 1.43";
        assert!(state(new).contains("version 1.52 of the Docker API"));
        assert_eq!(state("listening on port 80"), "");
        assert_eq!(state("cannot open /dev/ttyUSB0: Device or resource busy"), "");
        let lines = ["ERROR: epmd error for host mq-01: nxdomain (non-existing domain)".to_owned()];
        assert!(explained(&lines).is_some_and(|it| it.text().contains("the @ of RABBITMQ_NODENAME")));
    }

    #[test]
    fn reads_what_programs_say_about_their_data_members_and_peers() {
        for (line, wanted) in [
            (
                "[ERROR] InnoDB: Upgrade after a crash is not supported. The redo log was created with MariaDB 10.4.12.",
                "older version",
            ),
            (
                "FATAL:  private key file \"/run/secrets/server.key\" has group or world access",
                "refuses /run/secrets/server.key",
            ),
            ("Invalid MySQL server downgrade: Cannot downgrade from 80407 to 80035.", "newer version"),
            ("panic: Unable to create mmap-ed active query log", "may not write"),
            ("A node with address /10.0.1.14:7000 already exists, cancelling join.", "a node at 10.0.1.14,"),
            ("nats-server: jetstream cluster requires `server_name` to be set", "a name of its own"),
            (
                "org.apache.spark.SparkException: Invalid Spark URL: spark://HeartbeatReceiver@spark_driver:41443",
                "as spark_driver",
            ),
            ("Command [/usr/local/bin/dub ensure CLUSTER_ID] FAILED !", "requires CLUSTER_ID"),
            ("Error: connect ECONNREFUSED 10.0.1.2:5432", "at 10.0.1.2,"),
            ("dial tcp 10.0.1.2:5432: connect: connection refused", "at 10.0.1.2,"),
            ("connection to server at \"db\" (10.0.1.2), port 5432 failed: Connection refused", "at db,"),
            ("ERROR 2003 (HY000): Can't connect to MySQL server on 'db:3306' (111)", "at db,"),
            (
                "org.postgresql.util.PSQLException: Connection to db:5432 refused. Check that the hostname and port are correct",
                "at db,",
            ),
            (
                "php_network_getaddresses: getaddrinfo for db failed: Name or service not known",
                "the name db,",
            ),
            ("Error -3 connecting to redis:6379. Temporary failure in name resolution.", "the name redis,"),
            ("socket.gaierror: [Errno -2] Name or service not known", "a name that it needs"),
            ("could not translate host name \"db\" to address: Name or service not known", "the name db,"),
            ("FATAL:  password authentication failed for user \"app\"", "refuses its password"),
            ("x509: certificate is valid for portainer, localhost, not tasks.agent", "the name tasks.agent,"),
            ("nginx: [emerg] bind() to 0.0.0.0:80 failed (13: Permission denied)", "listen at 0.0.0.0:80"),
            ("exec /entrypoint.sh: permission denied", "may not be executed"),
        ] {
            assert!(state(line).contains(wanted), "{line}: {}", state(line));
        }
    }

    #[test]
    fn reads_what_programs_say_about_their_settings_and_files() {
        for (line, wanted) in [
            (
                "library initialization failed - unable to allocate file descriptor table - out of memory",
                "limit of open files",
            ),
            (
                "Caused by: java.lang.NullPointerException: Cannot invoke \"jdk.internal.platform.CgroupInfo.getMountPoint()\" \
                 because \"anyController\" is null",
                "control groups",
            ),
            (
                "/usr/sbin/mysqld: error while loading shared libraries: libc.so.6: cannot open shared object file: Permission denied",
                "SELinux",
            ),
            (
                "/app/server: /lib/x86_64-linux-gnu/libc.so.6: version `GLIBC_2.34' not found (required by /app/server)",
                "(GLIBC_2.34)",
            ),
            ("s6-overlay-suexec: fatal: can only run as pid 1", "init system"),
            (
                "[ERROR] [Entrypoint]: Both MYSQL_ROOT_PASSWORD and MYSQL_ROOT_PASSWORD_FILE are set (but are exclusive)",
                "both MYSQL_ROOT_PASSWORD and",
            ),
            (
                "[ERROR] [MY-000067] [Server] unknown variable 'default-authentication-plugin=mysql_native_password'.",
                "no option default-authentication-plugin",
            ),
            ("*** FATAL CONFIG FILE ERROR (Redis 7.2.4) ***", "Redis refuses"),
            (
                "err=\"open /etc/prometheus/prometheus.yml: no such file or directory\"",
                "/etc/prometheus/prometheus.yml does",
            ),
            (
                "err=\"read /etc/prometheus/prometheus.yml: is a directory\"",
                "/etc/prometheus/prometheus.yml is a folder",
            ),
            ("Error: Cannot find module '/app/server.js'", "no module /app/server.js"),
            ("Error: connect ECONNREFUSED 127.0.0.1:5432", "connects to localhost"),
            ("dial tcp 10.0.1.5:5432: i/o timeout", "packets to 10.0.1.5 get no answer"),
            (
                "WARN [AdminClient clientId=adminclient-1] Connection to node 1 (localhost/127.0.0.1:9092) could not be established. \
                 Broker may not be available.",
                "sends it to localhost,",
            ),
            ("Could not connect to Redis at redis:6379: Connection refused", "nothing answers"),
            ("Error: database is locked", "SQLite"),
            ("Sentinel config file /s.conf is not writable: Read-only file system.", "state in /s.conf and"),
            ("Unable to parse INSIDE://9092 to a broker endpoint", "listener INSIDE://9092"),
            ("requirement failed: Each listener must have a different port", "two listeners"),
            ("sed: cannot rename /conf/sed4Q83NO: Device or resource busy", "mount point"),
            ("Caused by: java.nio.file.FileSystemException: a.xml: Device or resource busy", "mount point"),
            ("failed opening store | error=\"invalid database\"", "is damaged"),
            (
                "[message: Unable to retrieve local agent IP address] [error: unable to retrieve the address on which the agent \
                 can advertise. Check your network settings]",
                "overlay network",
            ),
            (
                "{\"error.message\":\"java.nio.file.AccessDeniedException: /usr/share/elasticsearch/data/node.lock\"}",
                "no access to /usr/share/elasticsearch/data/node.lock",
            ),
        ] {
            assert!(state(line).contains(wanted), "{line}: {}", state(line));
        }
    }

    #[test]
    fn the_last_error_is_quoted_and_no_other_line() {
        let lines = ["started", "Error: no FLAVOUR", "\tat main.js:7", "[info] cannot happen", "bye"]
            .map(str::to_owned);
        assert_eq!(last_error(&lines), Some("Error: no FLAVOUR".to_owned()));
        assert_eq!(last_error(&["started".to_owned()]), None);
    }

    #[test]
    fn an_error_counts_before_many_lines_about_the_shutdown() {
        let log = |first: &str| {
            let shutdown = (0..20).map(|step| {
                format!("[2021-03-12 03:11:20,0{step}] INFO shutting down (kafka.server.KafkaServer)")
            });
            std::iter::once(first.to_owned()).chain(shutdown).collect::<Vec<String>>()
        };
        let lines = log(
            "kafka.common.InconsistentClusterIdException: The Cluster ID gKMTPCdQ doesn't match stored clusterId Some(K6-IRRUx) in \
             meta.properties.",
        );
        assert!(
            explained(&lines).is_some_and(|it| it.state().contains("another cluster") && it.line == lines[0])
        );
        // It went on after these.
        assert!(explained(&log("dial tcp: lookup redis on 127.0.0.11:53: no such host")).is_none());
        assert!(
            explained(&log("[WARN ] max virtual memory areas vm.max_map_count [65530] is too low")).is_none()
        );
    }

    #[test]
    fn an_object_behind_an_error_does_not_hide_it() {
        let log = "MongooseServerSelectionError: connect ECONNREFUSED 10.0.1.2:27017\nreason: TopologyDescription {\n\
                   type: 'Unknown',\nservers: Map(1) {\n'mongo:27017' => [ServerDescription]\n},\nstale: false,\n\
                   compatible: true,\n},\ncode: undefined\n}\nNode.js v18.19.0";
        let lines: Vec<String> = log.lines().map(str::to_owned).collect();
        assert!(explained(&lines).is_some_and(|it| it.name() == "10.0.1.2"));
    }

    #[test]
    fn a_secret_is_no_folder() {
        for line in [
            "/opt/bitnami/scripts/libmongodb.sh: line 49: /run/secrets/root-password: Permission denied",
            "PermissionError: [Errno 13] Permission denied: '/run/secrets/root-password'",
            "Error: EACCES: permission denied, open '/run/secrets/root-password'",
        ] {
            assert!(state(line).contains("may not read the secret root-password"), "{line}: {}", state(line));
        }
    }
}
