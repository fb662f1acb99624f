//! etcd.

use super::{is_loopback, is_peer_host, url_host_and_port};
use crate::app::program::{
    Addressing, Config, Endpoint, HostSetting, Program, Requirement, Version,
};
use crate::app::settings::{Setting, Settings};
use std::net::IpAddr;

pub(in crate::app) const ETCD: Program = Program {
    name: "etcd",
    title: "etcd",
    images: &["etcd"],
    signature_vars: &["ETCD_INITIAL_CLUSTER", "ETCD_INITIAL_ADVERTISE_PEER_URLS"],
    files: &[],
    keys: &[
        "listen-peer-urls",
        "listen-client-urls",
        "initial-advertise-peer-urls",
        "advertise-client-urls",
        "initial-cluster",
        "name",
        "ETCD_LISTEN_PEER_URLS",
        "ETCD_LISTEN_CLIENT_URLS",
        "ETCD_INITIAL_ADVERTISE_PEER_URLS",
        "ETCD_ADVERTISE_CLIENT_URLS",
        "ETCD_INITIAL_CLUSTER",
        "ETCD_NAME",
    ],
    read: read_config,
};

/// One URL of a comma-separated list.
struct Url {
    host: HostSetting,
    port: Option<u16>,
}

fn read_config(settings: &Settings, _: Version) -> Config {
    let members = settings.value(&["initial-cluster", "ETCD_INITIAL_CLUSTER"]);
    let name = settings.value(&["name", "ETCD_NAME"]);
    let peers = members.map(member_hosts).unwrap_or_default();

    let mut requirements = Vec::new();
    if let (Some(members), Some(name)) = (members, name) {
        requirements.push(membership_requirement(members, name));
    }

    Config {
        clustered: peers.len() > 1,
        endpoints: find_endpoints(settings),
        requirements,
        identity: name.cloned(),
        peers: peers
            .into_iter()
            .filter(|host| is_peer_host(host))
            .collect(),
        addressing: Addressing::AdvertisedNames,
        ..Config::default()
    }
}

/// The hosts in `name=URL,name=URL`.
fn member_hosts(members: &Setting) -> Vec<String> {
    members
        .value
        .split(',')
        .filter_map(|member| member.split_once('='))
        .map(|(_, url)| url_host_and_port(url).0.to_owned())
        .collect()
}

fn find_endpoints(settings: &Settings) -> Vec<Endpoint> {
    let peer_binds = parse_urls(settings, "listen-peer-urls", "ETCD_LISTEN_PEER_URLS");
    let client_binds = parse_urls(settings, "listen-client-urls", "ETCD_LISTEN_CLIENT_URLS");
    let for_peers = parse_urls(
        settings,
        "initial-advertise-peer-urls",
        "ETCD_INITIAL_ADVERTISE_PEER_URLS",
    );

    let mut for_clients = parse_urls(
        settings,
        "advertise-client-urls",
        "ETCD_ADVERTISE_CLIENT_URLS",
    );
    // Clients may ask any member, so a hostname that resolves to all of them is fine. Only other hosts are kept for the checks.
    for_clients.retain(|url| !is_peer_hostname(&url.host.host));

    let mut endpoints = bound_endpoints("peer port", peer_binds);
    endpoints.extend(bound_endpoints("client port", client_binds));
    endpoints.extend(advertised_endpoints("peer port", for_peers));
    endpoints.extend(advertised_endpoints("client port", for_clients));
    endpoints
}

/// Whether the host is a name other than `localhost`, as opposed to an IP address or a wildcard.
fn is_peer_hostname(host: &str) -> bool {
    is_peer_host(host) && host.parse::<IpAddr>().is_err()
}

fn parse_urls(settings: &Settings, flag: &str, variable: &str) -> Vec<Url> {
    let Some(setting) = settings.value(&[flag, variable]) else {
        return Vec::new();
    };
    setting
        .value
        .split(',')
        .map(url_host_and_port)
        .map(|(host, port)| Url {
            host: HostSetting::host(host, setting),
            port,
        })
        .collect()
}

fn bound_endpoints(purpose: &str, urls: Vec<Url>) -> Vec<Endpoint> {
    urls.into_iter()
        .map(|url| Endpoint {
            what: purpose.into(),
            bind: Some(url.host),
            advertise: None,
            port: url.port,
        })
        .collect()
}

fn advertised_endpoints(purpose: &str, mut urls: Vec<Url>) -> Vec<Endpoint> {
    // A loopback URL is fine as long as there is also one that others can reach.
    let is_reachable = |url: &Url| !is_loopback(&url.host.host);
    if urls.iter().any(is_reachable) {
        urls.retain(is_reachable);
    }

    urls.into_iter()
        .map(|url| Endpoint {
            what: purpose.into(),
            bind: None,
            advertise: Some(url.host),
            port: url.port,
        })
        .collect()
}

/// A member finds its own peer URLs by looking up its name in the list of initial members.
fn membership_requirement(members: &Setting, own: &Setting) -> Requirement {
    let names = members
        .value
        .split(',')
        .filter_map(|member| Some(member.split_once('=')?.0.trim().to_owned()));
    Requirement::Listed {
        setting: members.clone(),
        names: names.collect(),
        own: own.clone(),
    }
}
