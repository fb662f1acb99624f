//! What a program reports about another one that it needs. It may survive these errors.

use super::command::Command;
use super::{LastWords, RESOLVE, UNRESOLVED};
use crate::model::local_addresses::is_public;

/// What stands before the host in the errors of clients, and what ends it.
const HOST: &[(&str, &str)] = &[
    ("ECONNREFUSED ", ": "),
    ("dial tcp ", ": "),
    ("connection to server at \"", "\""),
    ("running on host \"", "\""),
    ("server on '", "':"),
    ("Connection to ", ": "),
    ("connecting to ", ": "),
];

/// Causes without a host: the settings of the service may have it.
pub(super) const WITHOUT_HOST: [&str; 2] = [
    "a name that it needs at its start does not resolve",
    "nothing answers where it connects to at its start",
];

pub(super) const COMMON: &[LastWords] = &[
    LastWords {
        patterns: &[
            "ECONNREFUSED 127.0.0.1",
            "ECONNREFUSED ::1",
            "127.0.0.1:*onnection refused",
            "localhost:*onnection refused",
            "to localhost:* refused",
            "server at \"localhost\"*onnection refused",
            "MySQL server on '127.0.0.1",
        ],
        name: &[],
        state: "it connects to localhost, which is its own container, and nothing answers there",
        text: "set the address in its settings to the name of the service that it needs",
        command: Command::Line("docker service inspect --pretty SERVICE"),
    },
    LastWords {
        patterns: &["Unknown MySQL server host '"],
        name: &[("server host '", "'")],
        state: UNRESOLVED,
        text: RESOLVE,
        command: Command::None,
    },
    LastWords {
        patterns: &["getaddrinfo for *failed"],
        name: &[("getaddrinfo for ", " ")],
        state: UNRESOLVED,
        text: RESOLVE,
        command: Command::None,
    },
    LastWords {
        patterns: &[
            "connecting to *emporary failure in name resolution",
            "connecting to *Name or service not known",
        ],
        name: &[("connecting to ", ": ")],
        state: UNRESOLVED,
        text: RESOLVE,
        command: Command::None,
    },
    LastWords {
        patterns: &[
            "connect ECONNREFUSED ",
            "dial tcp *: connection refused",
            "connection to server at \"*onnection refused",
            "Is the server running on host \"",
            "Can't connect to MySQL server on '",
            "Can't connect to server on '",
            "Connection to * refused. Check that the hostname and port",
            "connecting to *Connection refused",
        ],
        name: HOST,
        state: "nothing answers at NAME, which it needs at its start",
        text: "check that the service behind NAME runs and listens on that port; a program that repeats its first connection instead \
               of exiting needs no order of starts",
        command: Command::None,
    },
    LastWords {
        patterns: &["could not be established. Broker may not be available"],
        name: &[("(", "/:")],
        state: "a Kafka broker sends it to NAME, where none answers",
        text: "let the broker advertise an address that its clients reach, such as the name of its service (advertised.listeners); in a \
               container localhost is the container itself",
        command: Command::None,
    },
    LastWords {
        patterns: &[
            "dial tcp *: i/o timeout",
            "dial tcp *: no route to host",
            "EHOSTUNREACH ",
            "connect ETIMEDOUT ",
            "No route to host) while connecting to upstream",
            "Connection timed out) while connecting to upstream",
        ],
        name: &[("EHOSTUNREACH ", ": "), ("ETIMEDOUT ", ": "), ("dial tcp ", ": "), ("upstream: \"", "\"")],
        state: NO_ANSWER,
        text: "check that the service behind it runs, and with swarm-doctor matrix that 4789/udp and 7946 pass between the nodes; a program \
               that keeps an old address has to be restarted",
        command: Command::Line("swarm-doctor matrix"),
    },
    LastWords {
        patterns: &["is blocked because of many connection errors"],
        name: &[("Host '", "'")],
        state: "the MySQL server has blocked the address NAME after failed connections; all clients of a port in the routing mesh \
                share the address of their node",
        text: "unblock it with FLUSH HOSTS in MySQL and raise max_connect_errors; connect over a common network of the services instead \
               of a published port",
        command: Command::None,
    },
    LastWords {
        patterns: &["is not allowed to connect to this"],
        name: &[("Host '", "'")],
        state: "the MySQL server allows its user no connection from NAME",
        text: "create the user in MySQL for all addresses of the network ('user'@'10.0.1.%'), not for one: each new task has another \
               address",
        command: Command::None,
    },
    LastWords {
        patterns: &["no pg_hba.conf entry for host"],
        name: &[("entry for host \"", "\"")],
        state: "PostgreSQL allows no such connection from NAME",
        text: "add a line for the subnet of the common network to pg_hba.conf: each new task has another address",
        command: Command::None,
    },
    LastWords {
        patterns: &[
            "password authentication failed for user",
            "Access denied for user",
            "ACCESS_REFUSED - Login was refused",
            "WRONGPASS invalid username-password",
            "NOAUTH Authentication required",
        ],
        name: &[],
        state: "a server that it needs refuses its password",
        text: "compare both passwords. The image of a database uses its variable or secret only while its data folder is empty; later \
               change the password in the database itself",
        command: Command::None,
    },
    LastWords {
        patterns: &["certificate is valid for *, not "],
        name: &[(", not ", " ")],
        state: "the certificate of the server is not valid for the name NAME, with which it connects",
        text: "connect with a name that the certificate has, or issue one with that name",
        command: Command::None,
    },
    LastWords {
        patterns: &[
            "unable to contact any other agent",
            "Unable to find an agent on any manager node",
            "Unable to find the targeted agent",
        ],
        name: &[],
        state: "the agents of Portainer do not reach one another, or none runs on a manager",
        text: "check that its agent runs on each node (mode: global), that AGENT_CLUSTER_ADDR is tasks. and the name of the agent's \
               service, and with swarm-doctor matrix that 7946 and 4789 pass between the nodes; then restart the agents",
        command: Command::Line("docker service update --force portainer_agent"),
    },
    LastWords {
        patterns: &["his node is not a swarm manager"],
        name: &[],
        state: "it asks its engine about the swarm, and runs on a worker",
        text: "let it run on managers only",
        command: Command::Line("docker service update --constraint-add node.role==manager SERVICE"),
    },
    LastWords {
        patterns: &[
            "ermission denied while trying to connect to the Docker daemon socket",
            "ermission denied while trying to connect to the docker API at",
        ],
        name: &[],
        state: "its user may not use the socket of the engine",
        text: "add the group that owns /var/run/docker.sock on the nodes",
        command: Command::Line(
            "docker service update --group-add \"$(stat -c %g /var/run/docker.sock)\" SERVICE",
        ),
    },
];

/// The same errors without a host. They come last: another cause may have the same words with one.
pub(super) const UNNAMED: &[LastWords] = &[
    LastWords {
        patterns: &["Name or service not known", "emporary failure in name resolution"],
        name: &[],
        state: WITHOUT_HOST[0],
        text: "compare the names in its settings with the services on its networks: the engine's DNS server knows a service only \
               while a task of it runs",
        command: Command::Line("docker service inspect --pretty SERVICE"),
    },
    LastWords {
        patterns: &["onnection refused", "Communications link failure"],
        name: &[],
        state: WITHOUT_HOST[1],
        text: "check that the services in its settings run and listen on the configured ports",
        command: Command::Line("docker service inspect --pretty SERVICE"),
    },
];

const NO_ANSWER: &str = "its packets to NAME get no answer";

const NO_ANSWER_FROM_OUTSIDE: LastWords = LastWords {
    patterns: &[],
    name: &[],
    state: "its packets to NAME, a public address, get no answer",
    text: "try the address from the node itself, and check the firewalls and the proxy on the way; the node's own public \
               address needs hairpin NAT, and a service with only internal networks reaches nothing outside",
    command: Command::None,
};

/// The row for the address that a line names: packets to a public address pass no overlay.
pub(super) fn for_address(words: &'static LastWords, name: Option<&str>) -> &'static LastWords {
    let addr = name.and_then(|name| name.parse::<std::net::IpAddr>().ok());
    if addr.is_some_and(is_public) && words.state == NO_ANSWER { &NO_ANSWER_FROM_OUTSIDE } else { words }
}
