//! What members of a cluster report about their names, numbers and clusters.

use super::LastWords;
use super::command::Command;

pub(super) const CAUSES: &[LastWords] = &[
    LastWords {
        patterns: &["Error while creating ephemeral at /brokers/ids/"],
        name: &[("/brokers/ids/", ",")],
        state: "ZooKeeper still has a session of the Kafka broker NAME: of its last task, or of another broker with that number",
        text: "it starts as soon as the session has ended: let swarm wait that long between two starts; if it goes on, another \
               broker has the same broker.id",
        command: Command::Line("docker service update --restart-delay 30s SERVICE"),
    },
    LastWords {
        patterns: &["Invalid cluster.id in"],
        name: &[("but read ", " ")],
        state: "the data of this Kafka server belongs to the cluster NAME, and another cluster ID is configured",
        text: "set the cluster ID of its data, the same one for all servers; do not delete the data",
        command: Command::None,
    },
    LastWords {
        patterns: &["dub ensure CLUSTER_ID", "CLUSTER_ID is required"],
        name: &[],
        state: "its image requires CLUSTER_ID for a Kafka without ZooKeeper",
        text: "set one CLUSTER_ID for all servers of the cluster; kafka-storage random-uuid prints a new one",
        command: Command::None,
    },
    LastWords {
        patterns: &["nonroutable meta-address 0.0.0.0"],
        name: &[],
        state: "Kafka is configured to advertise 0.0.0.0",
        text: "set the advertised listeners to the name at which clients and other brokers reach it; only the listeners may have \
               0.0.0.0",
        command: Command::None,
    },
    LastWords {
        patterns: &["Timed out waiting for connection while in state: CONNECTING"],
        name: &[],
        state: "Kafka reaches no ZooKeeper at the addresses in zookeeper.connect",
        text: "check that ZooKeeper runs, has a leader, and shares a network with this service",
        command: Command::None,
    },
    LastWords {
        patterns: &["already exists, cancelling join"],
        name: &[("with address /", ": "), ("with address ", ": ")],
        state: "its Cassandra cluster still has a node at NAME, and its data folder is not the one of that node",
        text: "mount the volume of that node again; if its data is lost, remove it with nodetool removenode, or replace it once with \
               JVM_OPTS=-Dcassandra.replace_address_first_boot=NAME",
        command: Command::None,
    },
    LastWords {
        patterns: &["Saved cluster name ", "Cannot start node if snitch's "],
        name: &[],
        state: "the data of this Cassandra node has another cluster name, data center or rack than its settings",
        text: "set CASSANDRA_CLUSTER_NAME, CASSANDRA_DC or CASSANDRA_RACK to the value in its data, which the line names",
        command: Command::None,
    },
    LastWords {
        patterns: &["jetstream cluster requires `server_name`"],
        name: &[],
        state: "a server of a NATS cluster with JetStream needs a name of its own, and it has none",
        text: "write server_name: $NATS_ID into its configuration file, and set the variable to a name for each task",
        command: Command::Line(
            "docker service update --env-add NATS_ID='{{.Service.Name}}-{{.Task.Slot}}' SERVICE",
        ),
    },
    LastWords {
        patterns: &[
            "Invalid master URL: spark://*_",
            "Invalid Spark URL: spark://*_",
            "Service id not legal hostname (*_",
        ],
        name: &[("@", ":"), ("spark://", ":"), ("hostname (", ")")],
        state: "Java takes no host name with an underscore, such as NAME",
        text: "give that service an alias without an underscore on the common network (aliases in the stack file), and use the alias",
        command: Command::None,
    },
    LastWords {
        patterns: &["://*_*invalid hostname", "Illegal character in hostname*://*_"],
        name: &[("://", ":/\"' ")],
        state: "it takes no host name with an underscore, such as NAME",
        text: "give that service an alias without an underscore on the common network (aliases in the stack file), and use the \
               alias",
        command: Command::None,
    },
    LastWords {
        patterns: &["no hostname setting provided", "hostname is not configured; either configure"],
        name: &[],
        state: "Keycloak has no hostname",
        text: "set KC_HOSTNAME to the address that browsers use, or let it take that of each request",
        command: Command::Line("docker service update --env-add KC_HOSTNAME_STRICT=false SERVICE"),
    },
    LastWords {
        patterns: &["member count is unequal"],
        name: &[],
        state: "its etcd cluster has another number of members than --initial-cluster lists",
        text: "add it with etcdctl member add first, then start it with the list that the command prints and --initial-cluster-state \
               existing",
        command: Command::None,
    },
    LastWords {
        patterns: &["local agent IP address*address on which the agent can advertise"],
        name: &[],
        state: "the Portainer agent has no address on an overlay network",
        text: "run the agent as a global service, and attach it to a network with the driver overlay; the ingress network is \
               not enough",
        command: Command::None,
    },
];
