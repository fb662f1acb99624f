//! Traefik with the swarm provider: its settings, and the labels with which services ask it for a route.

use super::workload::base_name;
use swarm_catalogue::programs::PROGRAMS;
use swarm_facts::app::version;
use swarm_facts::connection::traefik_arguments;
use swarm_facts::connection::traefik_rule::for_version_3;

/// A Traefik that reads the services of the swarm.
#[derive(Clone, Debug, Default)]
pub struct Proxy {
    /// The network that it uses where a service names none.
    pub network: Option<String>,
    /// The networks that it is attached to, by name.
    pub networks: Vec<String>,
    /// Its major version, where its image names it.
    pub version: Option<u32>,
    /// Whether it sees an address of the ingress network in place of each client.
    pub(crate) sees_no_clients: bool,
    pub(crate) ignores_swarm_labels: bool,
}

impl Proxy {
    /// A proxy on these networks, which publishes ports through the routing mesh or not.
    pub fn new(
        provider: Provider,
        networks: Vec<String>,
        mut through_mesh: impl Iterator<Item = bool>,
    ) -> Self {
        let first = through_mesh.next() == Some(true);
        Self {
            network: provider.network,
            networks,
            version: provider.version,
            ignores_swarm_labels: provider.ignores_swarm_labels,
            sees_no_clients: first && through_mesh.all(|port| port) && !provider.reads_clients,
        }
    }
}

/// How a Traefik is configured to talk to the engine.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Provider {
    /// Whether it reads services and not only the containers of its node.
    pub swarm: bool,
    /// Whether it reads the containers of its node as well.
    pub both: bool,
    /// Whether its endpoint is on another host.
    pub remote: bool,
    /// The network that it uses where a service names none.
    pub network: Option<String>,
    /// The major version, where the image names it and its routes have the syntax of that version.
    pub version: Option<u32>,
    /// Whether a proxy in front of it passes the addresses of clients on.
    pub(crate) reads_clients: bool,
    /// Whether it is older than 3.2.2, which added the labels `traefik.swarm.*`.
    pub(crate) ignores_swarm_labels: bool,
}

/// The provider of a Traefik, from its image, arguments and environment; `None` where it has none for Docker.
pub fn provider<'a>(
    image: &str,
    words: impl Iterator<Item = &'a String>,
    env: impl Iterator<Item = (&'a str, &'a str)>,
) -> Option<Provider> {
    let settings = settings(image, words, env)?;
    let has = |prefix: &str| {
        settings.iter().any(|(name, _)| {
            name.strip_prefix(prefix)
                .is_some_and(|rest| rest.is_empty() || rest.starts_with('.'))
        })
    };
    let is_true = |name: &str| {
        settings
            .iter()
            .any(|(it, value)| it == name && value == "true")
    };
    let swarm = has("providers.swarm")
        || is_true("providers.docker.swarmmode")
        || is_true("docker.swarmmode");
    let remote = settings.iter().any(|(name, value)| {
        ["swarm.endpoint", "docker.endpoint"]
            .iter()
            .any(|end| name.ends_with(end))
            && !value.starts_with("unix:")
    });
    let network = settings.iter().find(|(name, _)| {
        matches!(
            name.as_str(),
            "providers.swarm.network" | "providers.docker.network" | "docker.network"
        )
    });
    (swarm || has("providers.docker") || has("docker")).then(|| Provider {
        swarm,
        both: has("providers.swarm") && has("providers.docker"),
        remote,
        // A tag without a minor version is the newest of its major version.
        ignores_swarm_labels: image
            .split('@')
            .next()
            .and_then(|name| name.rsplit_once(':'))
            .is_some_and(|(_, tag)| {
                let numbers = tag
                    .trim_start_matches('v')
                    .split('.')
                    .map_while(|part| part.parse::<u32>().ok());
                numbers
                    .chain(std::iter::repeat(u32::MAX))
                    .take(3)
                    .lt([3, 2, 2])
            }),
        network: network.map(|(_, value)| value.clone()),
        version: if has("core.defaultrulesyntax") {
            None
        } else {
            version(image).map(|(major, _)| major)
        },
        reads_clients: settings
            .iter()
            .any(|(name, _)| name.contains("proxyprotocol") || name.contains("forwardedheaders")),
    })
}

/// Whether the command is that of Traefik 1 which writes its options to a key-value store and exits.
pub fn only_stores_settings<'a>(mut words: impl Iterator<Item = &'a String>) -> bool {
    words.any(|word| word == "storeconfig")
}

/// The static options of a Traefik in lower case, from its arguments and environment; `None` where the image is another.
pub fn settings<'a>(
    image: &str,
    words: impl Iterator<Item = &'a String>,
    env: impl Iterator<Item = (&'a str, &'a str)>,
) -> Option<Vec<(String, String)>> {
    let words: Vec<&String> = words.collect();
    if base_name(image) != "traefik" || only_stores_settings(words.iter().copied()) {
        return None;
    }
    let flags = traefik_arguments(words);
    // Traefik reads its variables only where it has no flag.
    if !flags.is_empty() {
        return Some(flags);
    }
    let variables = env.filter_map(|(key, value)| {
        Some((
            key.strip_prefix("TRAEFIK_")?
                .replace('_', ".")
                .to_ascii_lowercase(),
            value.to_owned(),
        ))
    });
    Some(variables.collect())
}

/// An option with which a Traefik does not start, or finds no service.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct WrongOption {
    /// The option in lower case.
    pub name: String,
    /// The effect, as it follows the option.
    pub effect: &'static str,
    /// What to do.
    pub fix: String,
    /// Whether the tag of the image names the version.
    pub certain: bool,
}

/// The first option that the version of a Traefik refuses, or that leads it to no engine.
pub fn wrong_option<'a>(
    image: &str,
    words: impl Iterator<Item = &'a String>,
    env: impl Iterator<Item = (&'a str, &'a str)>,
) -> Option<WrongOption> {
    let settings = settings(image, words, env)?;
    let major = version(image).map(|(major, _)| major);
    let is_below = |name: &str, prefix: &str| {
        name.strip_prefix(prefix)
            .is_some_and(|rest| rest.is_empty() || rest.starts_with('.'))
    };
    let removed = settings.iter().find_map(|(name, _)| {
        let (_, fix) = PROGRAMS
            .traefik_removed
            .iter()
            .find(|(prefix, _)| is_below(name, prefix))?;
        Some(WrongOption {
            name: name.clone(),
            effect: "an option that Traefik 3 has removed: it exits at startup",
            fix: fix.clone(),
            certain: major.is_some(),
        })
    });
    // Without a version the tag is `latest`, which is 3.
    if let Some(removed) = removed
        && major.is_none_or(|major| major >= 3)
    {
        return Some(removed);
    }
    let newer = settings
        .iter()
        .find(|(name, _)| major == Some(2) && is_below(name, "providers.swarm"));
    if let Some((name, _)) = newer {
        return Some(WrongOption {
            name: name.clone(),
            effect: "an option that Traefik 2 does not know: it exits at startup",
            fix: "use --providers.docker.swarmMode=true and the options of --providers.docker, or version 3"
                .to_owned(),
            certain: true,
        });
    }
    let endpoint = settings.iter().find(|(name, value)| {
        let address = value.split_once("://").map_or("", |(_, rest)| rest);
        matches!(
            name.as_str(),
            "providers.swarm.endpoint" | "providers.docker.endpoint" | "docker.endpoint"
        ) && (address.starts_with("127.")
            || address.starts_with("localhost")
            || address.ends_with(":2377"))
    });
    let (name, value) = endpoint?;
    Some(WrongOption {
        name: format!("{name}={value}"),
        effect: if value.ends_with(":2377") {
            "and port 2377 is the manager port, not the Docker API: it finds no service"
        } else {
            "the address of its own container, where no engine listens: it finds no service"
        },
        fix: format!("set --{name}=unix:///var/run/docker.sock, and mount the socket"),
        certain: true,
    })
}

/// What is wrong with the route that a service asks for.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Flaw {
    /// The labels are on the containers, which the swarm provider does not read: the first of them.
    OnContainers(String),
    /// The labels are on the service, and no Traefik has its swarm provider on.
    OnService,
    /// No label names the port, which the swarm provider requires: the label to add.
    NoPort(String),
    /// It shares no network with Traefik: one of Traefik's.
    Apart(String),
    /// No label chooses between its networks, of which Traefik is not on all: the one that both are on.
    NoNetwork(&'static str, String),
    /// The label names a network that it is not on, or one without Traefik: the label, its value, and the right one.
    WrongNetwork(String, String, String),
    /// Its rule has the syntax of version 2: the label and the rule for version 3.
    OldRule(String, String),
    /// Its rule has single quotes: the label and the rule with backticks.
    SingleQuotes(String, String),
    /// It has labels of version 1, which later versions do not read: the first of them.
    FirstVersion(String),
    /// It has labels for both providers, with which version 3 leaves it out.
    BothProviders,
    /// It allows only some addresses, and Traefik sees none of any client: the label with its value.
    AllowList(String),
}

/// How to let Traefik see the addresses of clients.
const HOST_MODE: &str =
    "publish the ports of Traefik with mode: host, and run it on each node that clients connect to";

/// How to let Traefik read the labels of services.
pub(crate) const SWITCH_ON: &str = "start Traefik with --providers.swarm=true (version 3) or --providers.docker.swarmMode=true (version 2)";

/// Labels that name the network.
const NETWORK: &[&str] = &["traefik.docker.network", "traefik.swarm.network"];

/// What is wrong with the labels themselves.
pub fn flaw<'a>(
    labels: impl Iterator<Item = (&'a str, &'a str)> + Clone,
    on_containers: impl Iterator<Item = (&'a str, &'a str)> + Clone,
) -> Option<Flaw> {
    if !is_routed(labels.clone()) {
        let first = on_containers
            .clone()
            .find(|(name, _)| asks_for_route(name))?;
        return is_routed(on_containers).then(|| Flaw::OnContainers(first.0.to_owned()));
    }
    let is_misquoted = |(name, rule): &(&str, &str)| {
        name.contains(".routers.")
            && name.ends_with(".rule")
            && rule.contains("('")
            && !rule.contains('`')
    };
    if let Some((name, rule)) = labels.clone().find(is_misquoted) {
        return Some(Flaw::SingleQuotes(name.to_owned(), rule.replace('\'', "`")));
    }
    let has_routers = labels.clone().any(|(name, _)| name.contains(".routers."));
    let names_port = |name: &str| {
        let name = name.to_ascii_lowercase();
        name.ends_with(".loadbalancer.server.port")
            || name.ends_with(".loadbalancer.server.url")
            || (!has_routers && name.starts_with("traefik.") && name.ends_with(".port"))
    };
    if labels.clone().any(|(name, _)| names_port(name)) {
        return None;
    }
    let router = labels.clone().find_map(|(name, _)| {
        let (kind, rest) = name.strip_prefix("traefik.")?.split_once(".routers.")?;
        Some((kind, rest.split('.').next()?))
    });
    let first_version = labels
        .clone()
        .any(|(name, _)| name.ends_with("frontend.rule"));
    Some(Flaw::NoPort(match router {
        Some((kind, router)) => {
            format!("traefik.{kind}.services.{router}.loadbalancer.server.port")
        }
        None if first_version => "traefik.port".to_owned(),
        None => "traefik.http.services.NAME.loadbalancer.server.port".to_owned(),
    }))
}

/// What is wrong with the labels where each Traefik reads only those of containers.
pub fn flaw_without_swarm<'a>(
    labels: impl Iterator<Item = (&'a str, &'a str)> + Clone,
    on_containers: impl Iterator<Item = (&'a str, &'a str)> + Clone,
) -> Option<Flaw> {
    (is_routed(labels) && !is_routed(on_containers)).then_some(Flaw::OnService)
}

/// What is wrong with the labels for the version of each proxy, or because of what the proxies see.
pub fn proxy_flaw<'a>(
    labels: impl Iterator<Item = (&'a str, &'a str)> + Clone,
    proxies: &[Proxy],
) -> Option<Flaw> {
    if !is_routed(labels.clone()) || proxies.is_empty() {
        return None;
    }
    let from = |major: u32| {
        proxies
            .iter()
            .all(|proxy| proxy.version.is_some_and(|version| version >= major))
    };
    let has = |prefix: &str| labels.clone().any(|(name, _)| name.starts_with(prefix));
    let first = labels
        .clone()
        .find(|(name, _)| name.ends_with("frontend.rule"));
    if let Some((name, _)) = first
        && from(2)
        && !has("traefik.http.routers.")
    {
        return Some(Flaw::FirstVersion(name.to_owned()));
    }
    if from(3)
        && !proxies.iter().any(|proxy| proxy.ignores_swarm_labels)
        && has("traefik.docker.")
        && has("traefik.swarm.")
    {
        return Some(Flaw::BothProviders);
    }
    let keeps_syntax = labels
        .clone()
        .any(|(name, _)| name.to_ascii_lowercase().ends_with(".rulesyntax"));
    let mut rules = labels
        .clone()
        .filter(|(name, _)| name.contains(".routers.") && name.ends_with(".rule"));
    if from(3)
        && !keeps_syntax
        && let Some((name, rule)) =
            rules.find_map(|(name, rule)| Some((name, for_version_3(rule)?)))
    {
        return Some(Flaw::OldRule(name.to_owned(), rule));
    }
    let allowed = if proxies.iter().all(|proxy| proxy.sees_no_clients) {
        allow_list(labels)
    } else {
        None
    };
    allowed.map(|(name, value)| Flaw::AllowList(format!("{name}={value}")))
}

/// The label with the only addresses that a route of the service allows, where none of them is of an overlay and no header names
/// the client.
fn allow_list<'a>(
    mut labels: impl Iterator<Item = (&'a str, &'a str)> + Clone,
) -> Option<(&'a str, &'a str)> {
    let used = labels.clone();
    labels.find(|(name, value)| {
        let lower = name.to_ascii_lowercase();
        let before = [".ipwhitelist.sourcerange", ".ipallowlist.sourcerange"]
            .into_iter()
            .find_map(|option| lower.strip_suffix(option));
        let Some(before) = before else { return false };
        let middleware = before.rsplit('.').next().unwrap_or_default();
        let is_used = |(name, value): (&str, &str)| {
            let mut names = value
                .split(',')
                .map(|it| it.split('@').next().unwrap_or_default().trim());
            name.ends_with(".middlewares")
                && names.any(|name| name.eq_ignore_ascii_case(middleware))
        };
        let by_header =
            |(name, _): (&str, &str)| name.to_ascii_lowercase().contains("list.ipstrategy");
        let of_mesh = |range: &str| range.trim().starts_with("10.") || range.contains("/0");
        !value.split(',').any(of_mesh) && used.clone().any(is_used) && !used.clone().any(by_header)
    })
}

/// What is wrong between the networks of a service and those of the proxies.
pub fn network_flaw<'a>(
    labels: impl Iterator<Item = (&'a str, &'a str)> + Clone,
    networks: &[String],
    proxies: &[Proxy],
) -> Option<Flaw> {
    if !is_routed(labels.clone())
        || proxies.is_empty()
        || networks.iter().any(|network| network == "host")
    {
        return None;
    }
    let reached = |network: &String| {
        proxies
            .iter()
            .any(|proxy| proxy.networks.iter().any(|other| other == network))
    };
    let Some(common) = networks.iter().find(|network| reached(network)) else {
        return Some(Flaw::Apart(
            proxies
                .iter()
                .find_map(|proxy| proxy.networks.first())?
                .clone(),
        ));
    };
    if networks.iter().all(reached) {
        return None;
    }
    let is_old = proxies.iter().all(|proxy| proxy.ignores_swarm_labels);
    let labels = labels.filter(move |(name, _)| !(is_old && name.starts_with("traefik.swarm.")));
    let label = labels.clone().find(|(name, _)| NETWORK.contains(name));
    let new_label = network_label(labels.map(|(name, _)| name));
    let default = proxies.iter().find_map(|proxy| proxy.network.as_deref());
    match label.map(|(_, value)| value).or(default) {
        None => Some(Flaw::NoNetwork(new_label, common.clone())),
        Some(chosen)
            if networks
                .iter()
                .any(|network| network == chosen && reached(network)) =>
        {
            None
        }
        Some(chosen) => {
            let name = label.map_or(new_label, |(name, _)| name);
            Some(Flaw::WrongNetwork(
                name.to_owned(),
                chosen.to_owned(),
                common.clone(),
            ))
        }
    }
}

/// The label for the network that goes with these labels. Traefik skips a service that has labels of both providers.
pub fn network_label<'a>(mut names: impl Iterator<Item = &'a str>) -> &'static str {
    if names.any(|name| name.starts_with("traefik.swarm.")) {
        "traefik.swarm.network"
    } else {
        "traefik.docker.network"
    }
}

/// Whether a label defines a route.
fn asks_for_route(name: &str) -> bool {
    name.starts_with("traefik.") && (name.contains(".routers.") || name.ends_with("frontend.rule"))
}

/// Whether labels ask for a route, and do not switch it off.
pub fn is_routed<'a>(mut labels: impl Iterator<Item = (&'a str, &'a str)> + Clone) -> bool {
    let off = labels
        .clone()
        .any(|(name, value)| name == "traefik.enable" && value.eq_ignore_ascii_case("false"));
    !off && labels.any(|(name, _)| asks_for_route(name))
}

impl Flaw {
    /// The problem, as it follows the name of the service.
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
                "has several values in one matcher of {label}, and Traefik 3 takes one in each: it ignores the route"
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

    /// What to change instead of a label that [`Self::label`] gives.
    pub fn advice(&self) -> Option<&'static str> {
        match self {
            Self::OnService => Some(SWITCH_ON),
            Self::FirstVersion(_) => Some(
                "write the route as traefik.http.routers.NAME.rule=Host(`example.com`), with \
                 traefik.http.services.NAME.loadbalancer.server.port",
            ),
            Self::BothProviders => Some("remove the labels that begin with traefik.docker"),
            Self::AllowList(_) => Some(HOST_MODE),
            _ => None,
        }
    }

    /// The label that corrects it, with its value; `None` where another change does.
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

#[cfg(test)]
mod tests {
    use super::{Flaw, Proxy, flaw, network_flaw, provider, proxy_flaw, wrong_option};

    const ROUTER: (&str, &str) = ("traefik.http.routers.web.rule", "Host(`a`)");
    const PORT: (&str, &str) = ("traefik.http.services.web.loadbalancer.server.port", "80");

    #[test]
    fn reads_the_provider_of_each_version() {
        let of = |words: &[&str]| {
            let words: Vec<String> = words.iter().map(|word| (*word).to_owned()).collect();
            provider("traefik:v2", words.iter(), std::iter::empty())
        };
        assert!(of(&["--providers.docker.swarmMode=true"]).is_some_and(|it| it.swarm));
        assert!(
            of(&["--providers.swarm.endpoint=unix:///var/run/docker.sock"])
                .is_some_and(|it| it.swarm && !it.remote)
        );
        assert!(of(&["--docker", "--docker.swarmmode"]).is_some_and(|it| it.swarm));
        assert!(of(&["--providers.docker=true"]).is_some_and(|it| !it.swarm));
        let with_blanks = of(&[
            "--providers.swarm.endpoint",
            "unix:///a.sock",
            "--providers.swarm.network",
            "edge",
        ]);
        assert!(with_blanks.is_some_and(|it| !it.remote && it.network.as_deref() == Some("edge")));
        assert_eq!(of(&["--providers.file.directory=/etc"]), None);
    }

    #[test]
    fn an_option_belongs_to_a_version() {
        let of = |image: &str, word: &str| {
            let words = [word.to_owned()];
            wrong_option(image, words.iter(), std::iter::empty()).map(|it| it.certain)
        };
        assert_eq!(
            of("traefik:v3.1", "--providers.docker.swarmMode=true"),
            Some(true)
        );
        assert_eq!(
            of("traefik", "--providers.docker.swarmMode=true"),
            Some(false)
        );
        assert_eq!(
            of("traefik:v2.11", "--providers.docker.swarmMode=true"),
            None
        );
        assert_eq!(
            of("traefik:v2.11", "--providers.swarm.network=proxy"),
            Some(true)
        );
        assert_eq!(
            of(
                "traefik:v3",
                "--providers.swarm.endpoint=tcp://127.0.0.1:2377"
            ),
            Some(true)
        );
        assert_eq!(
            of(
                "traefik:v3",
                "--providers.swarm.endpoint=tcp://socket-proxy:2375"
            ),
            None
        );
        assert_eq!(
            of(
                "traefik:v3",
                "--providers.swarm.endpoint=unix:///var/run/docker.sock"
            ),
            None
        );
    }

    #[test]
    fn a_route_needs_service_labels_and_a_port() {
        let none = || std::iter::empty();
        assert_eq!(flaw([ROUTER, PORT].into_iter(), none()), None);
        assert_eq!(
            flaw([ROUTER].into_iter(), none()),
            Some(Flaw::NoPort(PORT.0.into()))
        );
        assert_eq!(
            flaw(none(), [ROUTER, PORT].into_iter()),
            Some(Flaw::OnContainers(ROUTER.0.into()))
        );
        assert_eq!(
            flaw([ROUTER, ("traefik.enable", "false")].into_iter(), none()),
            None
        );
        assert_eq!(flaw([("traefik.enable", "true")].into_iter(), none()), None);
    }

    #[test]
    fn a_route_has_the_syntax_of_its_version() {
        let of = |version: u32, labels: &[(&'static str, &'static str)]| {
            let proxy = Proxy {
                version: Some(version),
                sees_no_clients: true,
                ..Proxy::default()
            };
            proxy_flaw(labels.iter().copied(), &[proxy])
        };
        let two = ("traefik.http.routers.web.rule", "Host(`a`, `b`)");
        assert!(
            matches!(of(3, &[two]), Some(Flaw::OldRule(_, rule)) if rule == "Host(`a`) || Host(`b`)")
        );
        assert_eq!(of(2, &[two]), None);
        assert!(matches!(
            of(2, &[("traefik.frontend.rule", "Host:a")]),
            Some(Flaw::FirstVersion(_))
        ));
        assert_eq!(of(1, &[("traefik.frontend.rule", "Host:a")]), None);
        let both = [
            ROUTER,
            ("traefik.docker.network", "a"),
            ("traefik.swarm.network", "a"),
        ];
        assert_eq!(of(3, &both), Some(Flaw::BothProviders));
        assert_eq!(of(2, &both), None);
    }

    #[test]
    fn an_allow_list_needs_the_addresses_of_clients() {
        let used = ("traefik.http.routers.web.middlewares", "gzip@file, office");
        let list = |range| {
            (
                "traefik.http.middlewares.office.ipallowlist.sourcerange",
                range,
            )
        };
        let of = |sees_no_clients: bool, labels: &[(&'static str, &'static str)]| {
            proxy_flaw(
                labels.iter().copied(),
                &[Proxy {
                    sees_no_clients,
                    ..Proxy::default()
                }],
            )
        };
        assert!(matches!(
            of(true, &[ROUTER, used, list("203.0.113.0/24")]),
            Some(Flaw::AllowList(_))
        ));
        assert_eq!(of(false, &[ROUTER, used, list("203.0.113.0/24")]), None);
        assert_eq!(of(true, &[ROUTER, used, list("10.0.0.0/8")]), None);
        assert_eq!(
            of(true, &[ROUTER, list("203.0.113.0/24")]),
            None,
            "no route uses it"
        );
        let depth = (
            "traefik.http.middlewares.office.ipallowlist.ipstrategy.depth",
            "1",
        );
        assert_eq!(
            of(true, &[ROUTER, used, depth, list("203.0.113.0/24")]),
            None
        );
    }

    #[test]
    fn a_service_on_several_networks_has_to_name_the_common_one() {
        let names = |names: &[&str]| {
            names
                .iter()
                .map(|name| (*name).to_owned())
                .collect::<Vec<_>>()
        };
        let proxy = Proxy {
            networks: names(&["proxy"]),
            ..Proxy::default()
        };
        let of = |labels: &[(&'static str, &'static str)], networks: &[&str]| {
            network_flaw(
                labels.iter().copied(),
                &names(networks),
                std::slice::from_ref(&proxy),
            )
        };
        assert_eq!(of(&[ROUTER], &["proxy"]), None);
        assert_eq!(
            of(&[ROUTER], &["app", "proxy"]),
            Some(Flaw::NoNetwork("traefik.docker.network", "proxy".into()))
        );
        let beside_swarm_label = of(
            &[ROUTER, ("traefik.swarm.lbswarm", "true")],
            &["app", "proxy"],
        );
        assert_eq!(
            beside_swarm_label.unwrap().label().unwrap().0,
            "traefik.swarm.network"
        );
        assert_eq!(
            of(
                &[ROUTER, ("traefik.docker.network", "proxy")],
                &["app", "proxy"]
            ),
            None
        );
        assert_eq!(of(&[ROUTER], &["app"]), Some(Flaw::Apart("proxy".into())));
    }
}
