//! Programs with one option for the address that they advertise and one for their peers.

use super::{host_of_url, is_name};
use crate::app::program::{
    Config, Endpoint, HostSetting, Malformed, Program, Requirement, Version,
};
use crate::app::settings::{Origin, Setting, Settings};

/// The options of such a program.
struct Options {
    /// The purpose of the port.
    what: &'static str,
    /// What it binds.
    bind: &'static [&'static str],
    /// What it advertises; for `name@host` the host counts.
    advertise: &'static [&'static str],
    /// Where it finds its peers.
    peers: &'static [&'static str],
    /// What must be unique in its cluster.
    identity: &'static [&'static str],
    /// Whether the peers have to resolve to each of them.
    each: bool,
    /// What to set where it advertises the address of the interface with the default route unless it is configured,
    /// and the same as a word for a shell.
    own: Option<(&'static str, &'static str)>,
    port: u16,
}

pub(in crate::app) const COCKROACHDB: Program = Program {
    name: "cockroachdb",
    title: "CockroachDB",
    images: &["cockroach"],
    signature_vars: &[],
    files: &[],
    keys: &[
        "listen-addr",
        "host",
        "advertise-addr",
        "advertise-host",
        "join",
    ],
    read: |settings, _: Version| {
        read(
            settings,
            &Options {
                what: "node",
                bind: &["listen-addr", "host"],
                advertise: &["advertise-addr", "advertise-host"],
                peers: &["join"],
                identity: &[],
                each: false,
                own: None,
                port: 26257,
            },
        )
    },
};

pub(in crate::app) const NATS: Program = Program {
    name: "nats",
    title: "NATS",
    images: &["nats"],
    signature_vars: &[],
    files: &[
        "/etc/nats/nats-server.conf",
        "/nats-server.conf",
        "/etc/nats/nats.conf",
    ],
    keys: &[
        "cluster",
        "cluster_listen",
        "cluster_advertise",
        "routes",
        "server_name",
        "name",
        "n",
        "js",
        "jetstream",
        "c",
        "config",
    ],
    read: |settings, _: Version| Config {
        malformed: without_name(settings).into_iter().collect(),
        ..read(
            settings,
            &Options {
                what: "route",
                bind: &["cluster", "cluster_listen"],
                advertise: &["cluster_advertise"],
                peers: &["routes"],
                identity: &["server_name"],
                each: false,
                own: None,
                port: 6222,
            },
        )
    },
};

/// A server of a cluster with JetStream that has no name of its own. A configuration file may have one that was not read.
fn without_name(settings: &Settings) -> Option<Malformed> {
    let option = |names: &[&str]| {
        settings
            .first(names)
            .filter(|setting| setting.origin == Origin::Argument)
    };
    let named = settings
        .first(&["server_name", "name", "n", "c", "config"])
        .is_some();
    if named || !settings.files.is_empty() {
        return None;
    }
    let stored = option(&["js", "jetstream"])?;
    option(&["cluster", "cluster_listen"]).map(|_| Malformed {
        setting: stored.clone(),
        why: "exits at startup: a cluster with JetStream needs a name for each server".into(),
        meant: None,
        advice: "mount a configuration file with server_name: $NATS_ID, and set NATS_ID: \"{{.Service.Name}}-{{.Task.Slot}}\" under \
                 environment"
            .into(),
    })
}

pub(in crate::app) const EMQX: Program = Program {
    name: "emqx",
    title: "EMQX",
    images: &["emqx", "emqx-ee", "emqx-enterprise"],
    signature_vars: &["EMQX_NODE_NAME", "EMQX_NODE__NAME"],
    files: &[],
    keys: &[
        "EMQX_NODE_NAME",
        "EMQX_NODE__NAME",
        "EMQX_HOST",
        "EMQX_CLUSTER__STATIC__SEEDS",
        "EMQX_CLUSTER__DNS__NAME",
        "EMQX_CLUSTER__DNS__RECORD",
    ],
    read: |settings, _: Version| {
        read(
            settings,
            &Options {
                what: "node name",
                bind: &[],
                advertise: &["EMQX_NODE__NAME", "EMQX_NODE_NAME", "EMQX_HOST"],
                peers: &["EMQX_CLUSTER__STATIC__SEEDS", "EMQX_CLUSTER__DNS__NAME"],
                identity: &[],
                each: true,
                own: None,
                port: 4370,
            },
        )
    },
};

pub(in crate::app) const SOLR: Program = Program {
    name: "solr",
    title: "Solr",
    images: &["solr"],
    signature_vars: &[],
    files: &[],
    keys: &["SOLR_HOST", "ZK_HOST"],
    read: |settings, _: Version| {
        read(
            settings,
            &Options {
                what: "node",
                bind: &[],
                advertise: &["SOLR_HOST"],
                peers: &["ZK_HOST"],
                identity: &[],
                each: false,
                own: None,
                port: 8983,
            },
        )
    },
};

/// Source: prometheus/alertmanager `cluster/advertise.go`; prometheus/alertmanager#1909.
pub(in crate::app) const ALERTMANAGER: Program = Program {
    name: "alertmanager",
    title: "Alertmanager",
    images: &["alertmanager"],
    signature_vars: &[],
    files: &[],
    keys: &[
        "cluster.listen-address",
        "cluster.advertise-address",
        "cluster.peer",
    ],
    read: |settings, _: Version| {
        read(
            settings,
            &Options {
                what: "gossip",
                bind: &["cluster.listen-address"],
                advertise: &["cluster.advertise-address"],
                peers: &["cluster.peer"],
                identity: &[],
                each: true,
                own: Some((
                    "--cluster.advertise-address=$$(hostname -i):9094 in a command that sh runs, with its ports published with \
                     mode: host",
                    "--cluster.advertise-address=$(hostname -i):9094",
                )),
                port: 9094,
            },
        )
    },
};

pub(in crate::app) const NEO4J: Program = Program {
    name: "neo4j",
    title: "Neo4j",
    images: &["neo4j"],
    signature_vars: &[],
    files: &[],
    keys: &[
        "NEO4J_causalClustering_initialDiscoveryMembers",
        "NEO4J_causal__clustering_initial__discovery__members",
        "NEO4J_dbms_cluster_discovery_endpoints",
        "NEO4J_causalClustering_discoveryAdvertisedAddress",
        "NEO4J_causal__clustering_discovery__advertised__address",
        "NEO4J_server_discovery_advertised__address",
        "NEO4J_dbms_default__advertised__address",
        "NEO4J_server_default__advertised__address",
    ],
    read: |settings, _: Version| {
        read(
            settings,
            &Options {
                what: "discovery",
                bind: &[],
                advertise: &[
                    "NEO4J_causalClustering_discoveryAdvertisedAddress",
                    "NEO4J_causal__clustering_discovery__advertised__address",
                    "NEO4J_server_discovery_advertised__address",
                    "NEO4J_dbms_default__advertised__address",
                    "NEO4J_server_default__advertised__address",
                ],
                peers: &[
                    "NEO4J_causalClustering_initialDiscoveryMembers",
                    "NEO4J_causal__clustering_initial__discovery__members",
                    "NEO4J_dbms_cluster_discovery_endpoints",
                ],
                identity: &[],
                each: true,
                own: None,
                port: 5000,
            },
        )
    },
};

/// Loki, Mimir and Tempo have the same library for their rings.
///
/// Source: grafana/dskit `kv/memberlist/tcp_transport.go`, `FinalAdvertiseAddr`.
const RING: Options = Options {
    what: "ring",
    bind: &[],
    advertise: &[
        "instance_addr",
        "memberlist.advertise-addr",
        "advertise_addr",
    ],
    peers: &["join_members", "memberlist.join"],
    identity: &[],
    each: true,
    own: Some((
        "-memberlist.advertise-addr to the address of the task on the common network ($$(hostname -i) in a command that sh runs)",
        "-memberlist.advertise-addr=$(hostname -i)",
    )),
    port: 9095,
};
const RING_KEYS: &[&str] = &[
    "instance_addr",
    "memberlist.advertise-addr",
    "advertise_addr",
    "join_members",
    "memberlist.join",
];

pub(in crate::app) const LOKI: Program = Program {
    name: "loki",
    title: "Loki",
    images: &["loki"],
    signature_vars: &[],
    files: &[
        "/etc/loki/local-config.yaml",
        "/etc/loki/config.yaml",
        "/etc/loki/loki.yaml",
    ],
    keys: RING_KEYS,
    read: |settings, _: Version| read(settings, &RING),
};

pub(in crate::app) const MIMIR: Program = Program {
    name: "mimir",
    title: "Mimir",
    images: &["mimir"],
    signature_vars: &[],
    files: &[
        "/etc/mimir/config.yaml",
        "/etc/mimir/mimir.yaml",
        "/etc/mimir.yaml",
    ],
    keys: RING_KEYS,
    read: |settings, _: Version| read(settings, &RING),
};

pub(in crate::app) const TEMPO: Program = Program {
    name: "tempo",
    title: "Tempo",
    images: &["tempo"],
    signature_vars: &[],
    files: &["/etc/tempo.yaml", "/etc/tempo/tempo.yaml"],
    keys: RING_KEYS,
    read: |settings, _: Version| read(settings, &RING),
};

fn read(settings: &Settings, options: &Options) -> Config {
    let listed = settings
        .entries
        .iter()
        .filter(|setting| options.peers.contains(&setting.name.as_str()));
    let listed: Vec<(&Setting, String)> = listed
        .flat_map(|setting| {
            hosts(&setting.value)
                .into_iter()
                .map(move |host| (setting, host))
        })
        .collect();
    let each = if options.each { &listed[..] } else { &[] };
    let mut requirements: Vec<Requirement> = each
        .iter()
        .map(|(setting, host)| Requirement::EachPeer {
            setting: (*setting).clone(),
            host: host.clone(),
        })
        .collect();
    let binds_one = settings.value(options.bind).is_some_and(|setting| {
        let host = host_in(setting);
        !host.is_empty() && host != "0.0.0.0"
    });
    let is_open = settings.value(options.advertise).is_none() && !binds_one;
    if let Some((fix, argument)) = options.own
        && let Some((setting, _)) = listed.first()
        && is_open
    {
        requirements.push(Requirement::OwnInterface {
            setting: (*setting).clone(),
            fix,
            argument: Some(argument),
        });
    }
    let peers: Vec<String> = listed.into_iter().map(|(_, host)| host).collect();
    let host = |names: &[&str]| {
        // A block `cluster {` has the name of an option.
        let setting = settings
            .value(names)
            .filter(|setting| !setting.value.starts_with('{'))?;
        Some(HostSetting::host(&host_in(setting), setting))
    };
    Config {
        clustered: !peers.is_empty(),
        endpoints: vec![Endpoint {
            what: options.what.into(),
            bind: host(options.bind),
            // `:9094` names a port only.
            advertise: host(options.advertise).filter(|host| !host.host.is_empty()),
            port: Some(options.port),
        }],
        identity: settings.value(options.identity).cloned(),
        requirements,
        peers,
        ..Config::default()
    }
}

/// The host of `host:port`, a URL or `name@host`.
fn host_in(setting: &Setting) -> String {
    host_of_url(setting.value.rsplit('@').next().unwrap_or_default())
        .0
        .to_owned()
}

/// The hosts of a list of addresses, URLs or node names.
fn hosts(list: &str) -> Vec<String> {
    let parts = list
        .split([',', ' ', '[', ']', '"'])
        .map(|part| part.rsplit('@').next().unwrap_or_default());
    parts
        .map(|part| host_of_url(part).0.to_owned())
        .filter(|host| is_name(host))
        .collect()
}
