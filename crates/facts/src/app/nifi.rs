//! NiFi: `nifi.properties`, or the variables from which the official image writes it.

use super::program::{
    Config, Endpoint, HostCheck, HostSetting, Malformed, Program, Version, host_of,
};
use super::settings::{Origin, Setting, Settings};

pub(super) const NIFI: Program = Program {
    name: "nifi",
    title: "NiFi",
    images: &["nifi"],
    signature_vars: &[
        "NIFI_WEB_HTTP_HOST",
        "NIFI_WEB_HTTPS_HOST",
        "NIFI_CLUSTER_ADDRESS",
        "NIFI_CLUSTER_IS_NODE",
        "NIFI_CLUSTER_NODE_PROTOCOL_PORT",
    ],
    files: &[
        "/opt/nifi/nifi-current/conf/nifi.properties",
        "/opt/nifi/conf/nifi.properties",
        "/nifi/conf/nifi.properties",
    ],
    keys: &[
        "nifi.web.http.host",
        "nifi.web.http.port",
        "nifi.web.https.host",
        "nifi.web.https.port",
        "nifi.web.http.network.interface.*",
        "nifi.web.https.network.interface.*",
        "nifi.web.proxy.host",
        "nifi.cluster.is.node",
        "nifi.cluster.node.address",
        "nifi.cluster.node.protocol.port",
        "nifi.cluster.load.balance.host",
        "nifi.cluster.load.balance.port",
        "nifi.remote.input.host",
        "nifi.zookeeper.connect.string",
        "nifi.zookeeper.root.node",
        "NIFI_WEB_HTTP_HOST",
        "NIFI_WEB_HTTP_PORT",
        "NIFI_WEB_HTTPS_HOST",
        "NIFI_WEB_HTTPS_PORT",
        "NIFI_WEB_PROXY_HOST",
        "NIFI_CLUSTER_IS_NODE",
        "NIFI_CLUSTER_ADDRESS",
        "NIFI_CLUSTER_NODE_PROTOCOL_PORT",
        "NIFI_CLUSTER_LOAD_BALANCE_HOST",
        "NIFI_REMOTE_INPUT_HOST",
        "NIFI_ZK_CONNECT_STRING",
        "NIFI_ZK_ROOT_NODE",
        "KEYSTORE_PATH",
    ],
    read,
};

/// From here on the image serves HTTPS unless a port for HTTP is set.
const HTTPS_FIRST: (u32, u32) = (1, 14);
/// From here on it checks the host of requests over HTTPS, and takes a list of others.
const HOST_CHECKED: (u32, u32) = (1, 6);
/// From here on it checks the port instead.
const PORT_CHECKED: (u32, u32) = (2, 3);
/// From here on nodes listen for one another's balanced load, at the cluster address by default.
const LOAD_BALANCE: (u32, u32) = (1, 8);
/// The least version that the tag `latest` of the official image stands for.
pub(super) const LATEST: (u32, u32) = (2, 11);

/// The lines with a host that the official image writes from a variable at each start.
const WRITTEN: [(&str, &str); 5] = [
    ("nifi.web.http.host", "NIFI_WEB_HTTP_HOST"),
    ("nifi.web.https.host", "NIFI_WEB_HTTPS_HOST"),
    ("nifi.cluster.node.address", "NIFI_CLUSTER_ADDRESS"),
    (
        "nifi.cluster.load.balance.host",
        "NIFI_CLUSTER_LOAD_BALANCE_HOST",
    ),
    ("nifi.remote.input.host", "NIFI_REMOTE_INPUT_HOST"),
];

/// The variable from which the official image writes this line of nifi.properties.
pub fn nifi_variable(property: &str) -> Option<&'static str> {
    let (_, variable) = WRITTEN.iter().find(|(line, _)| *line == property)?;
    Some(variable)
}

/// The line of nifi.properties that the official image writes from this variable.
pub fn nifi_property(variable: &str) -> Option<&'static str> {
    let (line, _) = WRITTEN.iter().find(|(_, own)| *own == variable)?;
    Some(line)
}

/// The settings without the lines that only repeat a variable: a change of such a line would not last.
fn without_written(settings: &Settings) -> Settings {
    let is_written = |setting: &Setting| {
        let mut variables = WRITTEN.iter().filter(|(line, _)| *line == setting.name);
        variables.any(|(_, variable)| {
            settings
                .value(&[variable])
                .is_some_and(|value| value.value == setting.value)
        })
    };
    let mut settings = settings.clone();
    settings.entries.retain(|setting| !is_written(setting));
    settings
}

fn read(settings: &Settings, version: Version) -> Config {
    let in_file = settings
        .entries
        .iter()
        .any(|setting| matches!(setting.origin, Origin::File { .. }));
    let settings = &without_written(settings);
    let clustered = settings.is_true(&["nifi.cluster.is.node", "NIFI_CLUSTER_IS_NODE"]);
    let plain = is_plain(settings, in_file, version);
    let web = web(settings, in_file, plain, version);
    let address = host(
        settings,
        in_file,
        "nifi.cluster.node.address",
        "NIFI_CLUSTER_ADDRESS",
    );
    let mut endpoints = vec![web];
    if clustered {
        endpoints.push(Endpoint {
            what: "cluster node".into(),
            bind: None,
            advertise: address.as_ref().map(advertised),
            port: settings.port(&[
                "nifi.cluster.node.protocol.port",
                "NIFI_CLUSTER_NODE_PROTOCOL_PORT",
            ]),
        });
        endpoints.extend(load_balance(settings, address.as_ref(), version));
    }
    let remote = settings.value(&["nifi.remote.input.host", "NIFI_REMOTE_INPUT_HOST"]);
    if clustered {
        endpoints.extend(remote.map(|setting| Endpoint {
            what: "site-to-site input".into(),
            advertise: Some(HostSetting::of(setting)),
            ..Endpoint::default()
        }));
    }
    let peers = settings.value(&["nifi.zookeeper.connect.string", "NIFI_ZK_CONNECT_STRING"]);
    let host_check = if plain {
        None
    } else {
        host_check(settings, version)
    };
    Config {
        clustered,
        endpoints,
        identity: settings
            .value(&["nifi.cluster.node.address", "NIFI_CLUSTER_ADDRESS"])
            .cloned(),
        peers: peers
            .map(|setting| {
                setting
                    .value
                    .split(',')
                    .map(|it| host_of(it).to_owned())
                    .collect()
            })
            .unwrap_or_default(),
        tls: !plain,
        host_check,
        malformed: settings
            .entries
            .iter()
            .filter(|setting| is_malformed(setting))
            .map(malformed)
            .collect(),
        ..Config::default()
    }
}

/// What `HostHeaderHandler` and, in later versions, `HostPortValidatorHandler` and Jetty's check of the SNI require.
fn host_check(settings: &Settings, version: Version) -> Option<HostCheck> {
    let listed = settings.first(&["nifi.web.proxy.host", "NIFI_WEB_PROXY_HOST"]);
    let listed = listed
        .map(|setting| setting.value.clone())
        .unwrap_or_default();
    let is_generated = listed.is_empty() && settings.value(&["KEYSTORE_PATH"]).is_none();
    match version? {
        version if version >= PORT_CHECKED && is_generated => Some(HostCheck::Certificate),
        version if version >= PORT_CHECKED => Some(HostCheck::Ports(listed)),
        version if version >= HOST_CHECKED => Some(HostCheck::Names(listed)),
        _ => None,
    }
}

/// Whether it serves HTTP. The image of 2.0 and later knows no variables for that.
fn is_plain(settings: &Settings, in_file: bool, version: Version) -> bool {
    if in_file {
        settings.value(&["nifi.web.http.port"]).is_some()
    } else if version >= Some((2, 0)) {
        false
    } else {
        settings.value(&["NIFI_WEB_HTTP_PORT"]).is_some()
            || version.is_some_and(|version| version < HTTPS_FIRST)
    }
}

/// The web server binds the host that it advertises, unless interfaces are named for it.
fn web(settings: &Settings, in_file: bool, plain: bool, version: Version) -> Endpoint {
    let (scheme, variable, interfaces) = if plain {
        (
            "nifi.web.http",
            "NIFI_WEB_HTTP",
            "nifi.web.http.network.interface.",
        )
    } else {
        (
            "nifi.web.https",
            "NIFI_WEB_HTTPS",
            "nifi.web.https.network.interface.",
        )
    };
    let port = settings.port(&[&format!("{scheme}.port"), &format!("{variable}_PORT")]);
    let default = (!in_file && version.is_some()).then_some(if plain { 8080 } else { 8443 });
    let host = host(
        settings,
        in_file,
        &format!("{scheme}.host"),
        &format!("{variable}_HOST"),
    );
    let by_interface = settings
        .beginning(interfaces)
        .any(|(_, setting)| !setting.value.is_empty());
    Endpoint {
        what: super::WEB_SERVER.into(),
        bind: if by_interface {
            None
        } else {
            host.as_ref().map(HostSetting::of)
        },
        advertise: host.as_ref().map(advertised),
        port: port.or(default),
    }
}

/// This one listens at the host that it advertises, and takes the cluster's address where it has none.
fn load_balance(
    settings: &Settings,
    address: Option<&Setting>,
    version: Version,
) -> Option<Endpoint> {
    let known = settings
        .first(&["nifi.cluster.load.balance.port"])
        .is_some()
        || version >= Some(LOAD_BALANCE);
    let own = settings.value(&[
        "nifi.cluster.load.balance.host",
        "NIFI_CLUSTER_LOAD_BALANCE_HOST",
    ]);
    let setting = own.or(address).filter(|setting| !setting.value.is_empty());
    if known {
        setting.map(|setting| Endpoint {
            what: "load balancing listener".into(),
            bind: Some(HostSetting::of(setting)),
            // The cluster's address is an endpoint of its own.
            advertise: own.map(HostSetting::of),
            port: settings
                .port(&["nifi.cluster.load.balance.port"])
                .or(Some(6342)),
        })
    } else {
        None
    }
}

/// A host, from the file where there is one; a file that does not name it leaves it blank.
fn host(settings: &Settings, in_file: bool, line: &str, variable: &str) -> Option<Setting> {
    let unsaid = || Setting::unset(line);
    if in_file {
        Some(
            settings
                .first(&[line, variable])
                .cloned()
                .unwrap_or_else(unsaid),
        )
    } else {
        settings.value(&[variable]).cloned()
    }
}

/// What is blank is advertised as `localhost`.
fn advertised(setting: &Setting) -> HostSetting {
    match setting.value.as_str() {
        "" => HostSetting::host("localhost", setting),
        host => HostSetting::host(host, setting),
    }
}

fn malformed(setting: &Setting) -> Malformed {
    let meant = setting
        .value
        .trim_matches(['=', ' ', '/'])
        .rsplit("//")
        .next()
        .unwrap_or_default();
    Malformed {
        setting: setting.clone(),
        why: format!("takes {:?} for {}", setting.value, setting.name),
        advice: format!("write {}={meant}", setting.name),
        meant: Some(meant.to_owned()),
    }
}

/// A host that begins with what ends a name: the sign of a doubled `=`.
fn is_malformed(setting: &Setting) -> bool {
    let is_host = setting.name.ends_with(".host")
        || setting.name.ends_with(".address")
        || setting.name.ends_with("_HOST");
    is_host && setting.name != "nifi.web.proxy.host" && setting.value.contains(['=', ' ', '/'])
        || setting.name.ends_with(".port")
            && !setting.value.is_empty()
            && setting.value.parse::<u16>().is_err()
}
