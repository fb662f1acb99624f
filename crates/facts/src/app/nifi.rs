//! NiFi: `nifi.properties`, or the variables from which the official image writes it.

use super::program::{
    Config, Endpoint, HostCheck, HostSetting, Malformed, Program, Version, host_of,
};
use super::settings::{Origin, Setting, Settings};
use swarm_redaction::WITHHELD;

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

/// Since this version, the image serves HTTPS unless an HTTP port is set.
const HTTPS_FIRST: (u32, u32) = (1, 14);
/// Since this version, NiFi checks the host of HTTPS requests, and accepts a list of further hosts.
const HOST_CHECKED: (u32, u32) = (1, 6);
/// Since this version, NiFi checks the port instead of the host.
const PORT_CHECKED: (u32, u32) = (2, 3);
/// Since this version, nodes have a listener for load balancing, by default at the cluster address.
const LOAD_BALANCE: (u32, u32) = (1, 8);
/// Since this version, the image has no variables for HTTP.
const HTTPS_ONLY: (u32, u32) = (2, 0);
/// The oldest version that the tag `latest` of the official image can mean.
pub(super) const LATEST: (u32, u32) = (2, 11);

const DEFAULT_LOAD_BALANCE_PORT: u16 = 6342;

/// The host properties that the official image overwrites from a variable at each start.
const GENERATED_PROPERTIES: [(&str, &str); 5] = [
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
    let (_, variable) = GENERATED_PROPERTIES
        .iter()
        .find(|(line, _)| *line == property)?;
    Some(variable)
}

/// The variable of the official image that holds the host of the web server.
pub fn nifi_web_host_variable(has_tls: bool) -> &'static str {
    if has_tls {
        "NIFI_WEB_HTTPS_HOST"
    } else {
        "NIFI_WEB_HTTP_HOST"
    }
}

/// The line of nifi.properties that the official image writes from this variable.
pub fn nifi_property(variable: &str) -> Option<&'static str> {
    let (line, _) = GENERATED_PROPERTIES
        .iter()
        .find(|(_, name)| *name == variable)?;
    Some(line)
}

/// What a setting of NiFi is for.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum NifiPurpose {
    /// The web server, without which NiFi does not start.
    WebServer,
    /// The connections between the nodes of a cluster.
    Cluster,
    /// Something that NiFi runs without, such as site-to-site transfers.
    Feature,
}

impl NifiPurpose {
    /// The purpose of a property or of the image's variable.
    pub fn of(setting: &str) -> Self {
        let name = setting.to_ascii_lowercase().replace('_', ".");
        if name.starts_with("nifi.web.") {
            Self::WebServer
        } else if name.starts_with("nifi.cluster.") {
            Self::Cluster
        } else {
            Self::Feature
        }
    }
}

/// Where the settings were found.
#[derive(Clone, Copy, PartialEq)]
enum Source {
    PropertiesFile,
    VariablesOnly,
}

#[derive(Clone, Copy, PartialEq)]
enum Scheme {
    Http,
    Https,
}

/// Drops the properties that only repeat a variable, because the image would undo a change to them.
fn without_generated_properties(settings: &Settings) -> Settings {
    let mut kept = settings.clone();
    kept.entries
        .retain(|property| !repeats_variable(property, settings));
    kept
}

fn repeats_variable(property: &Setting, settings: &Settings) -> bool {
    nifi_variable(&property.name)
        .and_then(|name| settings.value(&[name]))
        .is_some_and(|variable| variable.value == property.value)
}

fn read(settings: &Settings, version: Version) -> Config {
    let has_file = settings
        .entries
        .iter()
        .any(|setting| matches!(setting.origin, Origin::File { .. }));
    let source = if has_file {
        Source::PropertiesFile
    } else {
        Source::VariablesOnly
    };
    let settings = &without_generated_properties(settings);
    let clustered = settings.is_true(&["nifi.cluster.is.node", "NIFI_CLUSTER_IS_NODE"]);
    let scheme = web_scheme(settings, source, version);

    let mut endpoints = vec![web_endpoint(settings, source, scheme, version)];
    if clustered {
        endpoints.extend(cluster_endpoints(settings, source, version));
    }

    let host_check = match scheme {
        Scheme::Http => None,
        Scheme::Https => host_check(settings, version),
    };
    Config {
        clustered,
        endpoints,
        identity: settings
            .value(&["nifi.cluster.node.address", "NIFI_CLUSTER_ADDRESS"])
            .cloned(),
        peers: zookeeper_hosts(settings),
        tls: scheme == Scheme::Https,
        host_check,
        malformed: settings
            .entries
            .iter()
            .filter(|setting| is_malformed(setting))
            .map(describe_malformed)
            .collect(),
        ..Config::default()
    }
}

fn cluster_endpoints(settings: &Settings, source: Source, version: Version) -> Vec<Endpoint> {
    let address = find_host_setting(
        settings,
        source,
        "nifi.cluster.node.address",
        "NIFI_CLUSTER_ADDRESS",
    );
    let mut endpoints = vec![Endpoint {
        what: "cluster node".into(),
        bind: None,
        advertise: address.as_ref().map(advertised_host),
        port: settings.port(&[
            "nifi.cluster.node.protocol.port",
            "NIFI_CLUSTER_NODE_PROTOCOL_PORT",
        ]),
    }];
    endpoints.extend(load_balance_endpoint(settings, address.as_ref(), version));

    if let Some(setting) = settings.value(&["nifi.remote.input.host", "NIFI_REMOTE_INPUT_HOST"]) {
        endpoints.push(Endpoint {
            what: "site-to-site input".into(),
            advertise: Some(HostSetting::of(setting)),
            ..Endpoint::default()
        });
    }
    endpoints
}

fn zookeeper_hosts(settings: &Settings) -> Vec<String> {
    let Some(servers) =
        settings.value(&["nifi.zookeeper.connect.string", "NIFI_ZK_CONNECT_STRING"])
    else {
        return Vec::new();
    };
    servers
        .value
        .split(',')
        .map(|server| host_of(server).to_owned())
        .collect()
}

/// What this version of NiFi requires of the `Host` header of an HTTPS request.
///
/// Source: NiFi's `HostHeaderHandler` and, in later versions, `HostPortValidatorHandler` and Jetty's check of the SNI.
fn host_check(settings: &Settings, version: Version) -> Option<HostCheck> {
    let proxy_hosts = settings
        .first(&["nifi.web.proxy.host", "NIFI_WEB_PROXY_HOST"])
        .map(|setting| setting.value.clone())
        .unwrap_or_default();
    // Without a keystore, the image generates a certificate. Without proxy hosts, that names only the hostname and localhost.
    let generates_certificate =
        proxy_hosts.is_empty() && settings.value(&["KEYSTORE_PATH"]).is_none();
    match version? {
        version if version >= PORT_CHECKED && generates_certificate => Some(HostCheck::Certificate),
        version if version >= PORT_CHECKED => Some(HostCheck::Ports(proxy_hosts)),
        version if version >= HOST_CHECKED => Some(HostCheck::Names(proxy_hosts)),
        _ => None,
    }
}

fn web_scheme(settings: &Settings, source: Source, version: Version) -> Scheme {
    let serves_http = match source {
        Source::PropertiesFile => settings.value(&["nifi.web.http.port"]).is_some(),
        Source::VariablesOnly if version >= Some(HTTPS_ONLY) => false,
        Source::VariablesOnly => {
            settings.value(&["NIFI_WEB_HTTP_PORT"]).is_some()
                || version.is_some_and(|version| version < HTTPS_FIRST)
        }
    };
    if serves_http {
        Scheme::Http
    } else {
        Scheme::Https
    }
}

/// The web server binds the host that it advertises, unless interfaces are configured for it.
fn web_endpoint(settings: &Settings, source: Source, scheme: Scheme, version: Version) -> Endpoint {
    let (property, variable, image_port) = match scheme {
        Scheme::Http => ("nifi.web.http", "NIFI_WEB_HTTP", 8080),
        Scheme::Https => ("nifi.web.https", "NIFI_WEB_HTTPS", 8443),
    };
    let port = settings.port(&[&format!("{property}.port"), &format!("{variable}_PORT")]);
    // nifi.properties would name the port itself. Without a version, the scheme and with it the default port are uncertain.
    let default_port = (source == Source::VariablesOnly && version.is_some()).then_some(image_port);
    let host = find_host_setting(
        settings,
        source,
        &format!("{property}.host"),
        &format!("{variable}_HOST"),
    );
    let by_interface = settings
        .beginning(&format!("{property}.network.interface."))
        .any(|(_, setting)| !setting.value.is_empty());

    Endpoint {
        what: super::WEB_SERVER.into(),
        bind: if by_interface {
            None
        } else {
            host.as_ref().map(HostSetting::of)
        },
        advertise: host.as_ref().map(advertised_host),
        port: port.or(default_port),
    }
}

/// The load balancing listener binds the host that it advertises, or else the node's cluster address.
fn load_balance_endpoint(
    settings: &Settings,
    address: Option<&Setting>,
    version: Version,
) -> Option<Endpoint> {
    let has_listener = settings
        .first(&["nifi.cluster.load.balance.port"])
        .is_some()
        || version >= Some(LOAD_BALANCE);
    if !has_listener {
        return None;
    }

    let configured_host = settings.value(&[
        "nifi.cluster.load.balance.host",
        "NIFI_CLUSTER_LOAD_BALANCE_HOST",
    ]);
    let setting = configured_host
        .or(address)
        .filter(|setting| !setting.value.is_empty())?;
    Some(Endpoint {
        what: "load balancing listener".into(),
        bind: Some(HostSetting::of(setting)),
        // The cluster address is already advertised by another endpoint.
        advertise: configured_host.map(HostSetting::of),
        port: settings
            .port(&["nifi.cluster.load.balance.port"])
            .or(Some(DEFAULT_LOAD_BALANCE_PORT)),
    })
}

/// A property that is missing from nifi.properties counts as blank.
fn find_host_setting(
    settings: &Settings,
    source: Source,
    property: &str,
    variable: &str,
) -> Option<Setting> {
    match source {
        Source::PropertiesFile => {
            let setting = settings.first(&[property, variable]).cloned();
            Some(setting.unwrap_or_else(|| Setting::unset(property)))
        }
        Source::VariablesOnly => settings.value(&[variable]).cloned(),
    }
}

/// NiFi advertises a blank host as `localhost`.
fn advertised_host(setting: &Setting) -> HostSetting {
    match setting.value.as_str() {
        "" => HostSetting::host("localhost", setting),
        host => HostSetting::host(host, setting),
    }
}

fn describe_malformed(setting: &Setting) -> Malformed {
    // Guess the intended value, such as `nifi1` for `=nifi1` or `http://nifi1/`.
    // A comment counts as such only at the start of a line.
    let (value, _) = setting
        .value
        .split_once('#')
        .unwrap_or((&setting.value, ""));
    let meant = without_scheme(value).trim_end_matches(['=', ' ', '/']);
    let name = &setting.name;
    let guess = Setting {
        value: meant.to_owned(),
        ..setting.clone()
    };
    let (advice, meant) = if !is_malformed(&guess) && quotable(meant) == meant {
        (format!("write {name}={meant}"), Some(guess.value))
    } else if name.ends_with(".port") {
        // NiFi does not expand `${PORT:8080}`, but its number is what was meant.
        let mut words = meant.split(|letter: char| !letter.is_ascii_digit());
        let port = words.find_map(|word| word.parse::<u16>().ok());
        let port = port.map_or("PORT".to_owned(), |port| port.to_string());
        (format!("write a plain number: {name}={port}"), None)
    } else {
        let host = meant.split(|char| !is_in_host(char)).next();
        let host = host.filter(|host| !host.is_empty()).unwrap_or("HOST");
        (
            format!("write {name}={host}, and give anything else a line of its own"),
            None,
        )
    };

    let shown = if name.ends_with(".port") {
        quotable_port(&setting.value)
    } else {
        quotable(&setting.value)
    };
    Malformed {
        why: format!("takes {shown:?} for {name}"),
        setting: Setting {
            value: shown,
            ..setting.clone()
        },
        advice,
        meant,
    }
}

fn is_in_host(char: char) -> bool {
    char.is_ascii_alphanumeric() || "-._".contains(char)
}

/// The value from where its host should begin.
fn without_scheme(value: &str) -> &str {
    let value = value.trim_start_matches(['=', ' ', '/']);
    match value.split_once("://") {
        Some((scheme, rest)) if scheme.chars().all(|char| char.is_ascii_alphabetic()) => rest,
        _ => value,
    }
}

/// A host up to its first wrong character. What follows may be anything, such as a login.
fn quotable(value: &str) -> String {
    mask_from(value, without_scheme(value).trim_start_matches(is_in_host))
}

/// A port up to its first wrong character.
fn quotable_port(value: &str) -> String {
    let rest = value.trim_start_matches(['=', ' ']);
    let rest = rest.trim_start_matches(|char: char| char.is_ascii_digit());
    mask_from(value, rest)
}

/// Masks `rest`, the end of the value, unless it is only a port, a variable, an IPv6 address or punctuation.
fn mask_from(value: &str, rest: &str) -> String {
    let core = rest.trim_matches(|char: char| !char.is_alphanumeric());
    let is_variable = rest.starts_with("${") && rest.find([' ', '}']) == Some(rest.len() - 1);
    let is_address = value
        .trim_matches(['=', ' ', '/'])
        .parse::<std::net::IpAddr>()
        .is_ok();
    if core.is_empty() || core.parse::<u16>().is_ok() || is_variable || is_address {
        return value.to_owned();
    }

    let wrong = rest.chars().next().filter(|char| !char.is_alphanumeric());
    let start = &value[..value.len() - rest.len()];
    format!("{start}{}{WITHHELD}", String::from_iter(wrong))
}

/// Detects a port that is not a number, and a host with a stray character, such as from a doubled `=`.
fn is_malformed(setting: &Setting) -> bool {
    let Setting { name, value, .. } = setting;
    if name.ends_with(".port") {
        return !value.is_empty() && value.parse::<u16>().is_err();
    }

    let is_host = name.ends_with(".host") || name.ends_with(".address") || name.ends_with("_HOST");
    let is_list = name == "nifi.web.proxy.host" || name == "NIFI_WEB_PROXY_HOST";
    is_host && !is_list && value.contains(['=', ' ', '/'])
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_malformed_value_is_quoted_up_to_its_first_wrong_character() {
        for (name, value, shown) in [
            ("a.host", "edge2 (admin / tulip)", "edge2 ****"),
            ("a.host", "edge2 # tulip", "edge2 ****"),
            ("a.host", "=ann:tulip@edge2", "=ann:****"),
            ("a.host", "edge2 //tulip", "edge2 ****"),
            ("a.host", "http://edge2/tulip", "http://edge2/****"),
            ("a.host", "http://edge2:8080/", "http://edge2:8080/"),
            ("a.host", "=edge2", "=edge2"),
            ("a.port", "8080 tulip", "8080 ****"),
            ("a.port", "tulip", "****"),
            ("a.port", "${PORT:8080}", "${PORT:8080}"),
        ] {
            let malformed = describe_malformed(&Setting {
                value: value.into(),
                ..Setting::unset(name)
            });
            assert_eq!(malformed.setting.value, shown);
            assert!(!format!("{malformed:?}").contains("tulip"), "{malformed:?}");
        }
    }

    #[test]
    fn only_the_proxy_hosts_may_be_a_list() {
        let list = |name| Setting {
            value: "a, b".into(),
            ..Setting::unset(name)
        };
        assert!(!is_malformed(&list("nifi.web.proxy.host")));
        assert!(!is_malformed(&list("NIFI_WEB_PROXY_HOST")));
        assert!(is_malformed(&list("NIFI_WEB_HTTP_HOST")));
    }
}
