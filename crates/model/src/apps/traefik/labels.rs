//! Mistakes in the labels with which a service asks Traefik for a route.
//!
//! Each `*_flaw` function takes the service's labels as `(name, value)`, and returns the first mistake of its kind.

use super::Proxy;
use swarm_facts::connection::traefik_rule::for_version_3;

/// A problem with the route that a service asks Traefik for.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Flaw {
    /// The labels are on the containers, where the swarm provider does not look. Holds the first such label.
    OnContainers(String),
    /// The labels are on the service, and no Traefik has its swarm provider on.
    OnService,
    /// No label names the port, which the swarm provider requires. Holds the label to add.
    NoPort(String),
    /// The service shares no network with Traefik. Holds one of Traefik's networks.
    Apart(String),
    /// Traefik is on only some of the service's networks, and no label selects one. Holds the label to add and a shared network.
    NoNetwork(&'static str, String),
    /// The selected network is not shared with Traefik. Holds the label, its value and a shared network.
    WrongNetwork(String, String, String),
    /// A rule has the syntax of version 2. Holds the label and the rule for version 3.
    OldRule(String, String),
    /// A rule has single quotes. Holds the label and the rule with backticks.
    SingleQuotes(String, String),
    /// The service has labels of version 1, which later versions ignore. Holds the first such label.
    FirstVersion(String),
    /// The service has labels for both providers, so version 3 skips it.
    BothProviders,
    /// The route allows only some addresses, but Traefik cannot see those of its clients. Holds `label=value`.
    AllowList(String),
}

/// How to let Traefik see the addresses of clients.
const HOST_MODE: &str =
    "publish the ports of Traefik with mode: host, and run it on each node that clients connect to";

/// How to let Traefik read the labels of services.
const ENABLE_SWARM_PROVIDER: &str = "start Traefik with --providers.swarm=true (version 3) or --providers.docker.swarmMode=true (version 2)";

const NETWORK_LABELS: &[&str] = &["traefik.docker.network", "traefik.swarm.network"];

/// Finds a mistake in the labels that does not depend on the proxy's configuration.
pub fn label_flaw<'a>(
    labels: impl Iterator<Item = (&'a str, &'a str)> + Clone,
    on_containers: impl Iterator<Item = (&'a str, &'a str)> + Clone,
) -> Option<Flaw> {
    // If the service's labels ask for no route, they may have been put on its containers by mistake.
    if !is_routed(labels.clone()) {
        let (name, _) = on_containers
            .clone()
            .find(|(name, _)| asks_for_route(name))?;
        return is_routed(on_containers).then(|| Flaw::OnContainers(name.to_owned()));
    }

    for (name, rule) in labels.clone() {
        if is_rule_label(name) && uses_single_quotes(rule) {
            return Some(Flaw::SingleQuotes(name.to_owned(), rule.replace('\'', "`")));
        }
    }

    let names = labels.map(|(name, _)| name);
    if has_port_label(names.clone()) {
        return None;
    }
    Some(Flaw::NoPort(port_label_for(names)))
}

/// Matches `Host('a')`. In a rule that has backticks, a single quote may be part of a value.
fn uses_single_quotes(rule: &str) -> bool {
    rule.contains("('") && !rule.contains('`')
}

/// Matches a label such as `traefik.http.routers.web.rule`.
fn is_rule_label(name: &str) -> bool {
    name.contains(".routers.") && name.ends_with(".rule")
}

fn has_port_label<'a>(names: impl Iterator<Item = &'a str> + Clone) -> bool {
    let has_routers = names.clone().any(|name| name.contains(".routers."));
    names.map(str::to_ascii_lowercase).any(|name| {
        // Version 1 has `traefik.port`, which does nothing for the routers of later versions.
        let is_version_1_port =
            !has_routers && name.starts_with("traefik.") && name.ends_with(".port");
        is_version_1_port
            || name.ends_with(".loadbalancer.server.port")
            || name.ends_with(".loadbalancer.server.url")
    })
}

/// The port label that matches the service's other labels.
fn port_label_for<'a>(mut names: impl Iterator<Item = &'a str> + Clone) -> String {
    let router = names.clone().find_map(|name| {
        // `traefik.http.routers.web.rule` gives `http` and `web`.
        let (kind, rest) = name.strip_prefix("traefik.")?.split_once(".routers.")?;
        Some((kind, rest.split('.').next()?))
    });

    if let Some((kind, router)) = router {
        format!("traefik.{kind}.services.{router}.loadbalancer.server.port")
    } else if names.any(|name| name.ends_with("frontend.rule")) {
        "traefik.port".to_owned()
    } else {
        "traefik.http.services.NAME.loadbalancer.server.port".to_owned()
    }
}

/// Checks the labels for a swarm in which every Traefik reads only container labels.
pub fn flaw_without_swarm<'a>(
    labels: impl Iterator<Item = (&'a str, &'a str)> + Clone,
    on_containers: impl Iterator<Item = (&'a str, &'a str)> + Clone,
) -> Option<Flaw> {
    (is_routed(labels) && !is_routed(on_containers)).then_some(Flaw::OnService)
}

/// Finds a label that cannot work with the version or the setup of any of the proxies.
pub fn proxy_flaw<'a>(
    labels: impl Iterator<Item = (&'a str, &'a str)> + Clone,
    proxies: &[Proxy],
) -> Option<Flaw> {
    if !is_routed(labels.clone()) || proxies.is_empty() {
        return None;
    }

    // An unknown version counts as 0, so that none of the version rules applies.
    let oldest_version = proxies
        .iter()
        .map(|proxy| proxy.version.unwrap_or(0))
        .min()?;
    let has_label = |prefix| labels.clone().any(|(name, _)| name.starts_with(prefix));
    // A label of version 1, such as `traefik.frontend.rule`, does no harm if the service has a newer route as well.
    if oldest_version >= 2
        && !has_label("traefik.http.routers.")
        && let Some((name, _)) = labels
            .clone()
            .find(|(name, _)| name.ends_with("frontend.rule"))
    {
        return Some(Flaw::FirstVersion(name.to_owned()));
    }

    if oldest_version >= 3 {
        let all_read_swarm_labels = proxies.iter().all(|proxy| !proxy.ignores_swarm_labels);
        if all_read_swarm_labels && has_label("traefik.docker.") && has_label("traefik.swarm.") {
            return Some(Flaw::BothProviders);
        }
        if let Some(flaw) = find_version_2_rule(labels.clone()) {
            return Some(flaw);
        }
    }

    if proxies.iter().all(|proxy| proxy.sees_no_clients) {
        find_blocking_allow_list(labels)
    } else {
        None
    }
}

fn find_version_2_rule<'a>(
    labels: impl Iterator<Item = (&'a str, &'a str)> + Clone,
) -> Option<Flaw> {
    // With `ruleSyntax=v2`, version 3 still accepts the old rules.
    let chooses_syntax = labels
        .clone()
        .any(|(name, _)| name.to_ascii_lowercase().ends_with(".rulesyntax"));
    if chooses_syntax {
        return None;
    }

    labels
        .filter(|(name, _)| is_rule_label(name))
        .find_map(|(name, rule)| Some(Flaw::OldRule(name.to_owned(), for_version_3(rule)?)))
}

/// Finds an allow list that a route uses, and that excludes the addresses of the routing mesh.
fn find_blocking_allow_list<'a>(
    labels: impl Iterator<Item = (&'a str, &'a str)> + Clone,
) -> Option<Flaw> {
    let takes_client_from_header = labels
        .clone()
        .any(|(name, _)| name.to_ascii_lowercase().contains("list.ipstrategy"));
    if takes_client_from_header {
        return None;
    }

    for (name, value) in labels.clone() {
        if let Some(middleware) = allow_list_name(name)
            && !value.split(',').any(may_include_mesh)
            && uses_middleware(labels.clone(), &middleware)
        {
            return Some(Flaw::AllowList(format!("{name}={value}")));
        }
    }
    None
}

/// The name of the middleware, if this label defines an allow list.
fn allow_list_name(label: &str) -> Option<String> {
    let label = label.to_ascii_lowercase();
    let prefix = label
        .strip_suffix(".ipwhitelist.sourcerange")
        .or_else(|| label.strip_suffix(".ipallowlist.sourcerange"))?;
    prefix.rsplit('.').next().map(str::to_owned)
}

/// The routing mesh replaces a client's address with one of the ingress network, which is in 10.0.0.0/8 by default.
/// A range such as `0.0.0.0/0` includes every address.
fn may_include_mesh(range: &str) -> bool {
    range.trim().starts_with("10.") || range.contains("/0")
}

fn uses_middleware<'a>(labels: impl Iterator<Item = (&'a str, &'a str)>, middleware: &str) -> bool {
    // A router lists its middlewares as in `gzip@file, office`, where `@file` names a provider.
    labels
        .filter(|(name, _)| name.ends_with(".middlewares"))
        .flat_map(|(_, list)| list.split(','))
        .filter_map(|reference| reference.split('@').next())
        .any(|name| name.trim().eq_ignore_ascii_case(middleware))
}

/// Checks that Traefik will connect to the service over a network that both are on.
pub fn network_flaw<'a>(
    labels: impl Iterator<Item = (&'a str, &'a str)> + Clone,
    networks: &[String],
    proxies: &[Proxy],
) -> Option<Flaw> {
    // A service on the host's network is not reached over a network of the swarm.
    let is_on_host_network = networks.iter().any(|network| network == "host");
    if !is_routed(labels.clone()) || proxies.is_empty() || is_on_host_network {
        return None;
    }

    let has_proxy = |network: &String| proxies.iter().any(|proxy| proxy.networks.contains(network));
    let Some(shared) = networks.iter().find(|network| has_proxy(network)) else {
        let proxy_network = proxies.iter().find_map(|proxy| proxy.networks.first())?;
        return Some(Flaw::Apart(proxy_network.clone()));
    };
    // If Traefik is on all networks of the service, it may pick any of them.
    if networks.iter().all(has_proxy) {
        return None;
    }

    // Only some networks are shared, so a label or Traefik's default has to select one of them.
    let reads_swarm_labels = proxies.iter().any(|proxy| !proxy.ignores_swarm_labels);
    let mut effective_labels =
        labels.filter(|(name, _)| reads_swarm_labels || !name.starts_with("traefik.swarm."));
    let label_to_add = network_label(effective_labels.clone().map(|(name, _)| name));
    let existing_label = effective_labels.find(|(name, _)| NETWORK_LABELS.contains(name));
    let default = proxies.iter().find_map(|proxy| proxy.network.as_deref());
    let (label, selected) = match (existing_label, default) {
        (Some(label), _) => label,
        (None, Some(default)) => (label_to_add, default),
        (None, None) => return Some(Flaw::NoNetwork(label_to_add, shared.clone())),
    };

    if networks
        .iter()
        .any(|network| network == selected && has_proxy(network))
    {
        return None;
    }
    Some(Flaw::WrongNetwork(
        label.to_owned(),
        selected.to_owned(),
        shared.clone(),
    ))
}

/// The label for the network that goes with these labels. Traefik skips a service that has labels of both providers.
pub fn network_label<'a>(mut names: impl Iterator<Item = &'a str>) -> &'static str {
    if names.any(|name| name.starts_with("traefik.swarm.")) {
        "traefik.swarm.network"
    } else {
        "traefik.docker.network"
    }
}

fn asks_for_route(name: &str) -> bool {
    name.starts_with("traefik.") && (name.contains(".routers.") || name.ends_with("frontend.rule"))
}

/// Whether labels ask for a route, and do not switch it off.
pub fn is_routed<'a>(mut labels: impl Iterator<Item = (&'a str, &'a str)> + Clone) -> bool {
    let is_disabled = labels
        .clone()
        .any(|(name, value)| name == "traefik.enable" && value.eq_ignore_ascii_case("false"));
    !is_disabled && labels.any(|(name, _)| asks_for_route(name))
}

impl Flaw {
    /// The problem, worded to follow the name of the service.
    pub fn text(&self) -> String {
        match self {
            Self::OnContainers(label) => {
                format!("has the label {label} on its containers, but Traefik's swarm provider reads only service labels")
            }
            Self::OnService => {
                "asks Traefik for a route with labels of the service, but Traefik reads only container labels: its swarm provider \
                 is off"
                    .to_owned()
            }
            Self::NoPort(_) => {
                "is ignored by Traefik because its labels define a route without a port".to_owned()
            }
            Self::Apart(network) => {
                format!("cannot be reached by Traefik because it shares no network with the proxy (Traefik is on {network})")
            }
            Self::NoNetwork(_, network) => format!(
                "is on several networks and no label selects {network}, so Traefik may pick an address that it cannot reach"
            ),
            Self::WrongNetwork(label, value, network) => format!(
                "has {label}={value}, but the network that it shares with Traefik is {network}"
            ),
            Self::OldRule(label, _) => format!(
                "has no route because {label} has the syntax of Traefik 2, which Traefik 3 does not match"
            ),
            Self::SingleQuotes(label, _) => format!("has no route because {label} has single quotes, and Traefik needs backticks"),
            Self::FirstVersion(label) => {
                format!("asks for a route with {label}, a label of Traefik 1, which later versions do not read")
            }
            Self::BothProviders => {
                "has labels that begin with traefik.docker and with traefik.swarm, and Traefik 3 leaves out a service with both"
                    .to_owned()
            }
            Self::AllowList(label) => format!(
                "allows only some clients ({label}), but the routing mesh hides client addresses from Traefik"
            ),
        }
    }

    /// The fix for a flaw that [`Self::label`] cannot correct.
    pub fn advice(&self) -> Option<&'static str> {
        match self {
            Self::OnService => Some(ENABLE_SWARM_PROVIDER),
            Self::FirstVersion(_) => Some(
                "write the route as traefik.http.routers.NAME.rule=Host(`example.com`), with \
                 traefik.http.services.NAME.loadbalancer.server.port",
            ),
            Self::BothProviders => Some("remove the labels that begin with traefik.docker"),
            Self::AllowList(_) => Some(HOST_MODE),
            _ => None,
        }
    }

    /// The name and value of the label that corrects the flaw, if a label can.
    pub fn label(&self) -> Option<(String, String)> {
        match self {
            Self::OnContainers(_)
            | Self::OnService
            | Self::Apart(_)
            | Self::FirstVersion(_)
            | Self::BothProviders
            | Self::AllowList(_) => None,
            Self::OldRule(label, rule) | Self::SingleQuotes(label, rule) => {
                Some((label.clone(), rule.clone()))
            }
            Self::NoPort(label) => Some((label.clone(), "PORT".to_owned())),
            Self::NoNetwork(label, network) => Some(((*label).to_owned(), network.clone())),
            Self::WrongNetwork(label, _, network) => Some((label.clone(), network.clone())),
        }
    }
}
