//! Traefik's static options: which provider it uses, and which options keep it from working.

use crate::apps::workload::base_name;
use swarm_catalogue::programs::PROGRAMS;
use swarm_facts::app::version;
use swarm_facts::connection::traefik_arguments;

// Each list has the names of one option, the newest first: `providers.swarm` is Traefik 3, `providers.docker` is Traefik 2 and 3,
// and `docker` is Traefik 1.
const SWARM_MODE_OPTIONS: [&str; 2] = ["providers.docker.swarmmode", "docker.swarmmode"];
const NETWORK_OPTIONS: [&str; 3] = [
    "providers.swarm.network",
    "providers.docker.network",
    "docker.network",
];
const ENDPOINT_OPTIONS: [&str; 3] = [
    "providers.swarm.endpoint",
    "providers.docker.endpoint",
    "docker.endpoint",
];

/// How a Traefik is configured to talk to the engine.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Provider {
    /// Whether it reads services and not only the containers of its node.
    pub swarm: bool,
    /// Whether it reads the containers of its node as well.
    pub both: bool,
    /// Whether its endpoint is on another host.
    pub remote: bool,
    /// The network that Traefik uses for a service that names none.
    pub network: Option<String>,
    /// The major version, if the image tag names one and no option changes the rule syntax.
    pub version: Option<u32>,
    /// Whether it takes the addresses of clients from a proxy in front of it, by the PROXY protocol or forwarded headers.
    pub(crate) reads_forwarded_addresses: bool,
    /// Whether it is older than 3.2.2, which added the labels `traefik.swarm.*`.
    pub(crate) ignores_swarm_labels: bool,
}

/// Reads Traefik's Docker or Swarm provider from its image, arguments and environment.
pub fn docker_provider<'a>(
    image: &str,
    words: impl Iterator<Item = &'a String>,
    env: impl Iterator<Item = (&'a str, &'a str)>,
) -> Option<Provider> {
    let settings = static_options(image, words, env)?;
    let has_section = |section| {
        settings
            .iter()
            .any(|(name, _)| is_in_section(name, section))
    };
    let has_swarm_mode = settings
        .iter()
        .any(|(name, value)| SWARM_MODE_OPTIONS.contains(&name.as_str()) && value == "true");
    let reads_services = has_section("providers.swarm") || has_swarm_mode;
    let reads_containers = has_section("providers.docker") || has_section("docker");
    if !reads_services && !reads_containers {
        return None;
    }

    let remote = settings
        .iter()
        .filter(|(name, _)| name.ends_with("swarm.endpoint") || name.ends_with("docker.endpoint"))
        .any(|(_, endpoint)| !endpoint.starts_with("unix:"));
    let network = settings
        .iter()
        .find(|(name, _)| NETWORK_OPTIONS.contains(&name.as_str()))
        .map(|(_, network)| network.clone());
    let reads_forwarded_addresses = settings
        .iter()
        .any(|(name, _)| name.contains("proxyprotocol") || name.contains("forwardedheaders"));
    // With this option, the version of the image no longer shows which syntax the rules have.
    let overrides_rule_syntax = has_section("core.defaultrulesyntax");
    let version = if overrides_rule_syntax {
        None
    } else {
        version(image).map(|(major, _)| major)
    };

    Some(Provider {
        swarm: reads_services,
        both: has_section("providers.swarm") && has_section("providers.docker"),
        remote,
        network,
        version,
        reads_forwarded_addresses,
        ignores_swarm_labels: predates_swarm_labels(image),
    })
}

/// Whether a dotted option name is `section` itself or an option inside it.
fn is_in_section(name: &str, section: &str) -> bool {
    name.strip_prefix(section)
        .is_some_and(|rest| rest.is_empty() || rest.starts_with('.'))
}

/// Whether the tag of the image, as in `traefik:v3.1@sha256:...`, names a version before 3.2.2.
fn predates_swarm_labels(image: &str) -> bool {
    let without_digest = image.split('@').next().unwrap_or_default();
    let Some((_, tag)) = without_digest.rsplit_once(':') else {
        return false;
    };

    let numbers = tag
        .trim_start_matches('v')
        .split('.')
        .map_while(|part| part.parse::<u32>().ok());
    // A short tag such as `v3` stands for the newest 3.x.y, so missing numbers count as the highest possible.
    let padded = numbers.chain(std::iter::repeat(u32::MAX)).take(3);
    padded.lt([3, 2, 2])
}

/// Traefik 1's `storeconfig` command only writes the options to a key-value store and exits.
pub fn only_stores_settings<'a>(mut words: impl Iterator<Item = &'a String>) -> bool {
    words.any(|word| word == "storeconfig")
}

/// Reads Traefik's static options from its arguments or environment, with names in lower case.
/// Returns `None` if the container does not run Traefik as a proxy.
pub fn static_options<'a>(
    image: &str,
    words: impl Iterator<Item = &'a String>,
    env: impl Iterator<Item = (&'a str, &'a str)>,
) -> Option<Vec<(String, String)>> {
    let words: Vec<&String> = words.collect();
    if base_name(image) != "traefik" || only_stores_settings(words.iter().copied()) {
        return None;
    }

    let flags = traefik_arguments(words);
    // Traefik ignores its environment if it has any flag.
    if !flags.is_empty() {
        return Some(flags);
    }

    let variables = env.filter_map(|(key, value)| {
        let name = key.strip_prefix("TRAEFIK_")?.replace('_', ".");
        Some((name.to_ascii_lowercase(), value.to_owned()))
    });
    Some(variables.collect())
}

/// An option with which a Traefik does not start, or finds no service.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct WrongOption {
    /// The option in lower case.
    pub name: String,
    /// The effect, worded to follow the option's name in a message.
    pub effect: &'static str,
    pub fix: String,
    /// Whether the tag of the image names the version.
    pub certain: bool,
}

/// Finds the first option that this version of Traefik rejects, or that points it away from the Docker API.
pub fn wrong_option<'a>(
    image: &str,
    words: impl Iterator<Item = &'a String>,
    env: impl Iterator<Item = (&'a str, &'a str)>,
) -> Option<WrongOption> {
    let settings = static_options(image, words, env)?;
    let major = version(image).map(|(major, _)| major);

    let rejected = match major {
        // A tag that names no version is taken for `latest`, which is Traefik 3.
        None | Some(3..) => find_removed_option(&settings, major),
        Some(2) => find_option_of_version_3(&settings),
        Some(0 | 1) => None,
    };
    rejected.or_else(|| find_wrong_endpoint(&settings))
}

fn find_removed_option(settings: &[(String, String)], major: Option<u32>) -> Option<WrongOption> {
    settings.iter().find_map(|(name, _)| {
        let (_, fix) = PROGRAMS
            .traefik_removed
            .iter()
            .find(|(section, _)| is_in_section(name, section))?;
        Some(WrongOption {
            name: name.clone(),
            effect: "an option that Traefik 3 has removed: it exits at startup",
            fix: fix.clone(),
            certain: major.is_some(),
        })
    })
}

fn find_option_of_version_3(settings: &[(String, String)]) -> Option<WrongOption> {
    let (name, _) = settings
        .iter()
        .find(|(name, _)| is_in_section(name, "providers.swarm"))?;
    let fix =
        "use --providers.docker.swarmMode=true and the options of --providers.docker, or version 3";
    Some(WrongOption {
        name: name.clone(),
        effect: "an option that Traefik 2 does not know: it exits at startup",
        fix: fix.to_owned(),
        certain: true,
    })
}

/// Whether an endpoint, such as `tcp://127.0.0.1:2375`, is Traefik's own container or the port of the managers. Neither has the API.
fn is_loopback_or_manager_port(endpoint: &str) -> bool {
    let address = endpoint.split_once("://").map_or("", |(_, rest)| rest);
    address.starts_with("127.") || address.starts_with("localhost") || address.ends_with(":2377")
}

fn find_wrong_endpoint(settings: &[(String, String)]) -> Option<WrongOption> {
    let (name, value) = settings.iter().find(|(name, value)| {
        ENDPOINT_OPTIONS.contains(&name.as_str()) && is_loopback_or_manager_port(value)
    })?;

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
