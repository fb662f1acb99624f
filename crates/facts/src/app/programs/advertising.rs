//! Programs with one option for the address that they advertise and one for their peers.

use super::{is_peer_host, url_host_and_port};
use crate::app::program::{
    Config, Endpoint, HostSetting, Malformed, Program, Requirement, Version,
};
use crate::app::settings::{Origin, Setting, Settings};

/// The names of such a program's options, and how the program uses them.
struct Options {
    /// The purpose of the port.
    what: &'static str,
    bind: &'static [&'static str],
    /// In a value such as `name@host`, only the host counts.
    advertise: &'static [&'static str],
    peers: &'static [&'static str],
    /// The options whose value must be unique in the cluster.
    identity: &'static [&'static str],
    /// Whether a peer's name must resolve to every task instead of a VIP.
    needs_each_peer: bool,
    /// Set for a program that by default advertises the interface with the default route.
    default_route_fix: Option<DefaultRouteFix>,
    port: u16,
}

/// How to make a program advertise the address of its task.
#[derive(Clone, Copy)]
struct DefaultRouteFix {
    advice: &'static str,
    shell_argument: &'static str,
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
        read_config(
            settings,
            &Options {
                what: "node",
                bind: &["listen-addr", "host"],
                advertise: &["advertise-addr", "advertise-host"],
                peers: &["join"],
                identity: &[],
                needs_each_peer: false,
                default_route_fix: None,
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
        malformed: find_unnamed_jetstream_server(settings)
            .into_iter()
            .collect(),
        ..read_config(
            settings,
            &Options {
                what: "route",
                bind: &["cluster", "cluster_listen"],
                advertise: &["cluster_advertise"],
                peers: &["routes"],
                identity: &["server_name"],
                needs_each_peer: false,
                default_route_fix: None,
                port: 6222,
            },
        )
    },
};

/// Finds a clustered JetStream server without a name. A server with a configuration file is skipped, because the file may set one.
fn find_unnamed_jetstream_server(settings: &Settings) -> Option<Malformed> {
    let argument = |names: &[&str]| {
        settings
            .first(names)
            .filter(|setting| setting.origin == Origin::Argument)
    };
    // `--name` and `-n` name the server, and `--config` and `-c` name a file.
    let may_have_name = settings
        .first(&["server_name", "name", "n", "c", "config"])
        .is_some();
    if may_have_name || !settings.files.is_empty() {
        return None;
    }

    let jetstream = argument(&["js", "jetstream"])?;
    let is_clustered = argument(&["cluster", "cluster_listen"]).is_some();
    is_clustered.then(|| Malformed {
        setting: jetstream.clone(),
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
        read_config(
            settings,
            &Options {
                what: "node name",
                bind: &[],
                advertise: &["EMQX_NODE__NAME", "EMQX_NODE_NAME", "EMQX_HOST"],
                peers: &["EMQX_CLUSTER__STATIC__SEEDS", "EMQX_CLUSTER__DNS__NAME"],
                identity: &[],
                needs_each_peer: true,
                default_route_fix: None,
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
        read_config(
            settings,
            &Options {
                what: "node",
                bind: &[],
                advertise: &["SOLR_HOST"],
                peers: &["ZK_HOST"],
                identity: &[],
                needs_each_peer: false,
                default_route_fix: None,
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
        read_config(
            settings,
            &Options {
                what: "gossip",
                bind: &["cluster.listen-address"],
                advertise: &["cluster.advertise-address"],
                peers: &["cluster.peer"],
                identity: &[],
                needs_each_peer: true,
                default_route_fix: Some(DefaultRouteFix {
                    advice: "--cluster.advertise-address=$$(hostname -i):9094 in a command that sh runs, with its ports published with \
                             mode: host",
                    shell_argument: "--cluster.advertise-address=$(hostname -i):9094",
                }),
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
        read_config(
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
                needs_each_peer: true,
                default_route_fix: None,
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
    needs_each_peer: true,
    default_route_fix: Some(DefaultRouteFix {
        advice: "-memberlist.advertise-addr to the address of the task on the common network ($$(hostname -i) in a command that sh runs)",
        shell_argument: "-memberlist.advertise-addr=$(hostname -i)",
    }),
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
    read: |settings, _: Version| read_config(settings, &RING),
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
    read: |settings, _: Version| read_config(settings, &RING),
};

pub(in crate::app) const TEMPO: Program = Program {
    name: "tempo",
    title: "Tempo",
    images: &["tempo"],
    signature_vars: &[],
    files: &["/etc/tempo.yaml", "/etc/tempo/tempo.yaml"],
    keys: RING_KEYS,
    read: |settings, _: Version| read_config(settings, &RING),
};

fn read_config(settings: &Settings, options: &Options) -> Config {
    let peers = find_peers(settings, options);
    let requirements = find_requirements(settings, options, &peers);
    let peers: Vec<String> = peers.into_iter().map(|(_, host)| host).collect();

    Config {
        clustered: !peers.is_empty(),
        endpoints: vec![Endpoint {
            what: options.what.into(),
            bind: find_host(settings, options.bind),
            // `:9094` names a port only.
            advertise: find_host(settings, options.advertise).filter(|host| !host.host.is_empty()),
            port: Some(options.port),
        }],
        identity: settings.value(options.identity).cloned(),
        requirements,
        peers,
        ..Config::default()
    }
}

/// Each peer's host, with the setting that names it.
fn find_peers<'a>(settings: &'a Settings, options: &Options) -> Vec<(&'a Setting, String)> {
    let mut peers = Vec::new();
    for setting in &settings.entries {
        if options.peers.contains(&setting.name.as_str()) {
            peers.extend(
                parse_peer_list(&setting.value)
                    .into_iter()
                    .map(|host| (setting, host)),
            );
        }
    }
    peers
}

fn find_requirements(
    settings: &Settings,
    options: &Options,
    peers: &[(&Setting, String)],
) -> Vec<Requirement> {
    let mut requirements = Vec::new();
    if options.needs_each_peer {
        requirements.extend(peers.iter().map(|(setting, host)| Requirement::EachPeer {
            setting: (*setting).clone(),
            host: host.clone(),
        }));
    }

    let binds_one_address = settings
        .value(options.bind)
        .map(host_in)
        .is_some_and(|host| !host.is_empty() && host != "0.0.0.0");
    let picks_address_itself = settings.value(options.advertise).is_none() && !binds_one_address;
    // The program then advertises the interface with the default route. That matters only if it has a peer.
    if picks_address_itself
        && let Some(fix) = options.default_route_fix
        && let Some((setting, _)) = peers.first()
    {
        requirements.push(Requirement::OwnInterface {
            setting: (*setting).clone(),
            fix: fix.advice,
            argument: Some(fix.shell_argument),
        });
    }
    requirements
}

fn find_host(settings: &Settings, names: &[&str]) -> Option<HostSetting> {
    // The opening line of a block, such as `cluster {`, looks like an option.
    let setting = settings
        .value(names)
        .filter(|setting| !setting.value.starts_with('{'))?;
    Some(HostSetting::host(&host_in(setting), setting))
}

/// The host of `host:port`, a URL or `name@host`.
fn host_in(setting: &Setting) -> String {
    url_host_and_port(setting.value.rsplit('@').next().unwrap_or_default())
        .0
        .to_owned()
}

/// The hosts of a list of addresses, URLs or node names.
fn parse_peer_list(list: &str) -> Vec<String> {
    let parts = list
        .split([',', ' ', '[', ']', '"'])
        .map(|part| part.rsplit('@').next().unwrap_or_default());
    parts
        .map(|part| url_host_and_port(part).0.to_owned())
        .filter(|host| is_peer_host(host))
        .collect()
}
