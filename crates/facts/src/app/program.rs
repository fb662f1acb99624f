//! The known programs: how they are recognised, where their addresses are configured, and what follows.

use super::settings::{Setting, Settings};
use super::{nifi, programs};

/// A program that forms clusters of its own.
#[derive(Debug)]
pub struct Program {
    /// Its identifier, such as `nifi`.
    pub name: &'static str,
    /// Its name in a sentence.
    pub title: &'static str,
    /// Names of its images, without registry, owner and tag.
    pub images: &'static [&'static str],
    /// Variables, or properties in variables and arguments, that only its servers have.
    pub signature_vars: &'static [&'static str],
    /// Its configuration files; a mount or an argument that ends in the same name leads to one as well.
    pub files: &'static [&'static str],
    /// The settings about addresses; one that ends in `*` stands for all with that prefix.
    pub keys: &'static [&'static str],
    /// What follows from its settings.
    pub read: fn(&Settings, Version) -> Config,
}

/// The program's version, as far as the image's tag names it.
pub type Version = Option<(u32, u32)>;

/// What follows from the settings of a program.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Config {
    /// Whether it is configured to be a member of a cluster.
    pub clustered: bool,
    /// Where it listens and what it advertises.
    pub endpoints: Vec<Endpoint>,
    /// What must be unique in its cluster.
    pub identity: Option<Setting>,
    /// The hosts with which it finds its cluster; two members that share one are of the same cluster.
    pub peers: Vec<String>,
    /// Whether its web server speaks TLS.
    pub tls: bool,
    /// What its web server requires of the `Host` header of a request.
    pub host_check: Option<HostCheck>,
    /// Settings with an invalid value.
    pub malformed: Vec<Malformed>,
    /// What only works in some networks.
    pub requirements: Vec<Requirement>,
    /// Whether it is a Redis Sentinel, which tells clients the addresses that replicas report.
    pub is_sentinel: bool,
    /// Where its settings accept a hostname.
    pub addressing: Addressing,
}

/// Where the settings of a program accept a hostname. A remedy must not put one anywhere else.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Addressing {
    /// Where it listens, and in what it advertises.
    #[default]
    Names,
    /// Only in what it advertises. It may listen at 0.0.0.0.
    AdvertisedNames,
    /// Nowhere.
    Addresses {
        /// The option with which it finds its own IP address.
        option: &'static str,
        /// The value that stands for the address of eth0.
        of_eth0: &'static str,
    },
}

impl Addressing {
    /// The option with which a program that accepts no hostname finds its IP address.
    pub fn option(self) -> Option<&'static str> {
        match self {
            Self::Addresses { option, .. } => Some(option),
            Self::Names | Self::AdvertisedNames => None,
        }
    }
}

/// The template that swarm replaces with the name of the service.
pub const SERVICE_NAME: &str = "{{.Service.Name}}";

/// What a web server requires of the `Host` header of a request.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum HostCheck {
    /// A host that is its own or in this list.
    Names(String),
    /// A port that is its own or behind a host in this list.
    Ports(String),
    /// Its own port, and a host in the certificate that it generates: its hostname or localhost.
    Certificate,
}

/// What the settings of a program require of the network in which it runs.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Requirement {
    /// It advertises an address that it picks from its interfaces, so peers must reach each of them.
    OneNetwork {
        /// The setting.
        setting: Setting,
        /// How it picks.
        how: &'static str,
        /// What to configure instead.
        fix: &'static str,
        /// The variables that do so, with their values; empty if they depend on more.
        variables: &'static [(&'static str, &'static str)],
        /// Whether it picks the address of the ingress network whenever it has one.
        certain: bool,
    },
    /// It advertises the address of the interface with the default route, which leads to `docker_gwbridge`.
    OwnInterface {
        /// The setting.
        setting: Setting,
        /// What to configure instead.
        fix: &'static str,
        /// The argument that does so, as a word for a shell.
        argument: Option<&'static str>,
    },
    /// Peers take its address from its connection to this host, so the host must not be a VIP.
    DirectConnection {
        /// The setting.
        setting: Setting,
        /// The host.
        host: String,
        /// What to configure instead.
        fix: &'static str,
    },
    /// Clients that connect to this port must reach the listener that advertises it, or they get the address of another one.
    Listener {
        /// The advertised addresses.
        setting: Setting,
        /// The name of the listener.
        name: String,
        /// The port on which it listens.
        listens: u16,
        /// The port that it advertises.
        advertises: u16,
    },
    /// Its hostname must be a fully qualified domain name.
    FullHostname {
        /// The setting.
        setting: Setting,
    },
    /// One of the hosts that it lists must resolve to its own address.
    OwnEntry {
        /// The list.
        setting: Setting,
        /// The hosts.
        hosts: Vec<String>,
    },
    /// It finds its peers by this host, which must resolve to each of them and not to their VIP.
    EachPeer {
        /// The setting.
        setting: Setting,
        /// The host.
        host: String,
    },
    /// It finds its peers by multicast, which overlay networks do not carry.
    Multicast {
        /// The setting.
        setting: Setting,
        /// What to configure instead; `NAME` is its service.
        fix: &'static str,
        /// The variables that do so, with their values; empty if they depend on more.
        variables: &'static [(&'static str, &'static str)],
    },
    /// It stores its data under its hostname, so the hostname must stay.
    StableHostname {
        /// The folder of its data.
        data: &'static str,
    },
    /// Peers derive its name from its address, for which the engine's DNS server returns the name of the task.
    TaskName {
        /// The setting.
        setting: Setting,
    },
    /// The servers of its cluster need one common ID, and each generates its own where none is set.
    CommonId {
        /// The setting that is missing.
        setting: Setting,
    },
    /// Its name must be in the list of the first members.
    Listed {
        /// The list.
        setting: Setting,
        /// The names in the list.
        names: Vec<String>,
        /// Its own name.
        own: Setting,
    },
    /// It creates a new cluster at its start, which only one member may do.
    FirstMember {
        /// The setting.
        setting: Setting,
    },
    /// Its cluster is created by the nodes in this list, which must be names of nodes.
    NodeName {
        /// The list.
        setting: Setting,
        /// The names.
        names: Vec<String>,
        /// Its own name; the hostname where none is set.
        own: Option<String>,
    },
    /// It starts only with one private address, or where one of several is configured.
    ChosenAddress {
        /// What to configure.
        fix: &'static str,
        /// The folder in which a mounted file may configure it.
        folder: &'static str,
    },
}

/// A setting with an invalid value.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Malformed {
    /// The setting.
    pub setting: Setting,
    /// The effect.
    pub why: String,
    /// The intended value, where it can be derived.
    pub meant: Option<String>,
    /// What to do.
    pub advice: String,
}

/// Something that listens, and the address that it advertises.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Endpoint {
    /// Its purpose, such as `web server`.
    pub what: String,
    /// Where it is configured to listen; `None` where no address is configured.
    pub bind: Option<HostSetting>,
    /// What it is configured to advertise.
    pub advertise: Option<HostSetting>,
    /// Its port.
    pub port: Option<u16>,
}

/// A setting that names a host.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct HostSetting {
    /// The host; blank means every interface.
    pub host: String,
    /// The setting.
    pub setting: Setting,
}

impl HostSetting {
    /// A setting whose value is a host.
    pub fn of(setting: &Setting) -> Self {
        Self {
            host: setting.value.clone(),
            setting: setting.clone(),
        }
    }

    /// A setting whose value contains a host.
    pub fn host(host: &str, setting: &Setting) -> Self {
        Self {
            host: host.to_owned(),
            setting: setting.clone(),
        }
    }
}

/// All known programs.
pub static PROGRAMS: &[Program] = &[
    nifi::NIFI,
    programs::ZOOKEEPER,
    programs::KAFKA,
    programs::ELASTICSEARCH,
    programs::OPENSEARCH,
    programs::RABBITMQ,
    programs::CONSUL,
    programs::HAZELCAST,
    programs::ETCD,
    // It may have the seeds of a Cassandra in its environment.
    programs::TEMPORAL,
    programs::CASSANDRA,
    programs::REDIS,
    programs::MONGODB,
    programs::GALERA,
    programs::MINIO,
    programs::VAULT,
    programs::PATRONI,
    programs::KEYCLOAK,
    programs::CLICKHOUSE,
    programs::NOMAD,
    programs::COCKROACHDB,
    programs::SCYLLADB,
    programs::NATS,
    programs::EMQX,
    programs::VERNEMQ,
    programs::SOLR,
    programs::ALERTMANAGER,
    programs::LOKI,
    programs::MIMIR,
    programs::NEO4J,
    programs::CRATEDB,
    programs::AKKA,
    programs::TEMPO,
    programs::MILVUS,
    programs::SPARK,
    programs::SPRING_CLOUD,
];

impl Program {
    /// The program of this name.
    pub fn named(name: &str) -> Option<&'static Self> {
        PROGRAMS.iter().find(|program| program.name == name)
    }

    /// The program that an image, the names of its settings and mounts belong to.
    pub fn recognised<'a>(
        image: &str,
        names: impl Iterator<Item = &'a str> + Clone,
        targets: impl Iterator<Item = &'a str> + Clone,
    ) -> Option<&'static Self> {
        let image = image_name(image);
        PROGRAMS
            .iter()
            .find(|it| it.images.contains(&image))
            .or_else(|| {
                PROGRAMS.iter().find(|it| {
                    names.clone().any(|name| it.signature_vars.contains(&name))
                        || targets.clone().any(|target| it.files.contains(&target))
                })
            })
    }

    /// What follows from the settings of a task of this service.
    pub fn config(&self, settings: &Settings, version: Version, service: &str) -> Config {
        let mut config = (self.read)(settings, version);
        // What a shell replaces is not known.
        let is_known = |host: &HostSetting| !host.host.contains(['$', '`']);
        for endpoint in &mut config.endpoints {
            endpoint.bind = endpoint.bind.take().filter(is_known);
            endpoint.advertise = endpoint.advertise.take().filter(is_known);
            for host in endpoint.bind.iter_mut().chain(&mut endpoint.advertise) {
                host.host = host.host.replace(SERVICE_NAME, service);
            }
        }
        config
    }

    /// Whether a setting of this name is about addresses.
    pub fn wants(&self, name: &str) -> bool {
        let is = |key: &&str| match key.strip_suffix('*') {
            Some(prefix) => name.starts_with(prefix),
            None => name == *key,
        };
        self.keys.iter().any(is)
    }

    /// The names of its files.
    pub fn file_names(&self) -> impl Iterator<Item = &'static str> {
        self.files.iter().filter_map(|path| path.rsplit('/').next())
    }
}

/// The last part of an image's name, without its tag.
fn image_name(image: &str) -> &str {
    let image = image.split('@').next().unwrap_or_default();
    let last = image.rsplit('/').next().unwrap_or_default();
    last.split(':').next().unwrap_or_default()
}

/// The version in an image's tag.
pub fn version(image: &str) -> Version {
    // With a digest, `latest` may be years old.
    if matches!(
        image.trim_start_matches("docker.io/"),
        "apache/nifi" | "apache/nifi:latest"
    ) {
        return Some(nifi::LATEST);
    }
    let image = image.split('@').next().unwrap_or_default();
    let tag = image.rsplit('/').next()?.split_once(':')?.1;
    let mut numbers = tag
        .trim_start_matches('v')
        .split(['.', '-', '_'])
        .map(|part| part.parse().ok());
    Some((numbers.next()??, numbers.next().flatten().unwrap_or(0)))
}

/// The host of `host:port`, `[v6]:port` or a bare host.
pub(super) fn host_of(text: &str) -> &str {
    let text = text.trim();
    if let Some(rest) = text.strip_prefix('[') {
        return rest.split(']').next().unwrap_or_default();
    }
    match text.matches(':').count() {
        1 => text.split(':').next().unwrap_or_default(),
        _ => text,
    }
}

/// The port of `host:port`.
pub(super) fn port_of(text: &str) -> Option<u16> {
    text.trim()
        .rsplit_once(':')?
        .1
        .trim_end_matches('/')
        .parse()
        .ok()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn program(image: &str) -> Option<&'static str> {
        Program::recognised(image, [].into_iter(), [].into_iter()).map(|program| program.name)
    }

    #[test]
    fn an_image_is_known_by_its_own_name_only() {
        assert_eq!(program("apache/nifi:1.28.1"), Some("nifi"));
        assert_eq!(
            program("registry.example.com:5000/team/nifi@sha256:00"),
            Some("nifi")
        );
        assert_eq!(program("confluentinc/cp-zookeeper"), Some("zookeeper"));
        for other in [
            "apache/nifi-registry:1",
            "zookeeper/exporter",
            "kafka-ui:1",
            "nifi.example.com/web:1",
            "",
        ] {
            assert_eq!(program(other), None, "{other}");
        }
    }

    #[test]
    fn reads_versions_and_hosts() {
        assert_eq!(version("apache/nifi:1.28.1"), Some((1, 28)));
        assert_eq!(version("r:5000/nifi"), None);
        assert_eq!(version("nifi:2.0.0-M1@sha256:0"), Some((2, 0)));
        assert_eq!(version("nifi:latest"), None);
        assert!(version("apache/nifi:latest") >= Some((2, 3)));
        assert_eq!(version("apache/nifi:latest@sha256:0"), None);
        assert_eq!(host_of("[::1]:9092"), "::1");
        assert_eq!(host_of("::1"), "::1");
        assert_eq!(host_of("a:1"), "a");
        assert_eq!(port_of("a:1"), Some(1));
    }
}
