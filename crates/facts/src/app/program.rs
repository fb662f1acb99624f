//! How a clustered program is recognised, and the model of its network configuration.

use super::settings::{Setting, Settings};
use super::{nifi, programs};
use crate::cluster::service::base_name;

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
    /// The usual configuration files. A mount or an argument with the same file name counts too.
    pub files: &'static [&'static str],
    /// The names of the settings about addresses. A trailing `*` matches any suffix.
    pub keys: &'static [&'static str],
    /// Derives the network configuration from the settings.
    pub read: fn(&Settings, Version) -> Config,
}

/// The major and minor version, if the image's tag names them.
pub type Version = Option<(u32, u32)>;

/// The network configuration of a program.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Config {
    /// Whether it is configured to be a member of a cluster.
    pub clustered: bool,
    /// Where it listens and what it advertises.
    pub endpoints: Vec<Endpoint>,
    /// The setting that must be unique in the cluster.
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
    /// Both the bind address and the advertised address may be hostnames.
    #[default]
    Names,
    /// Only the advertised address may be a hostname. The program may listen at 0.0.0.0.
    AdvertisedNames,
    /// Only IP addresses are accepted.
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
    /// The host must be the server's own, or in this list.
    Names(String),
    /// The port must be the server's own, or that of an entry in this list.
    Ports(String),
    /// The port must be the server's own, and the host must be in its generated certificate: its hostname or localhost.
    Certificate,
}

/// What the settings of a program require of the network in which it runs.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Requirement {
    /// The program advertises any one of its addresses, so peers must be able to reach them all.
    OneNetwork {
        setting: Setting,
        /// How the program picks the address, as part of a sentence.
        how: &'static str,
        /// What to configure instead.
        fix: &'static str,
        /// The variables and values that apply `fix`. Empty if they depend on other settings.
        variables: &'static [(&'static str, &'static str)],
        /// Whether it picks the address of the ingress network whenever it has one.
        certain: bool,
    },
    /// The program advertises the interface with the default route, which leads to `docker_gwbridge`.
    OwnInterface {
        setting: Setting,
        /// What to configure instead.
        fix: &'static str,
        /// The shell argument that applies `fix`.
        argument: Option<&'static str>,
    },
    /// Peers take its address from its connection to this host, so the host must not be a VIP.
    DirectConnection {
        setting: Setting,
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
    FullHostname { setting: Setting },
    /// One of the hosts that it lists must resolve to its own address.
    OwnEntry {
        setting: Setting,
        hosts: Vec<String>,
    },
    /// The program discovers its peers through this host, which must resolve to each peer and not to their VIP.
    EachPeer { setting: Setting, host: String },
    /// The program discovers its peers by multicast, which overlay networks do not carry.
    Multicast {
        setting: Setting,
        /// What to configure instead; `NAME` is its service.
        fix: &'static str,
        /// The variables and values that apply `fix`. Empty if they depend on other settings.
        variables: &'static [(&'static str, &'static str)],
    },
    /// The program stores its data under its hostname, so the hostname must not change.
    StableHostname {
        /// The folder of its data.
        data: &'static str,
    },
    /// Peers derive its name from its address, for which the engine's DNS server returns the name of the task.
    TaskName { setting: Setting },
    /// All servers need the same cluster ID, but each generates its own if none is set.
    CommonId {
        /// The setting that is missing.
        setting: Setting,
    },
    /// The member's name must be in the list of initial members.
    Listed {
        setting: Setting,
        /// The names in the list.
        names: Vec<String>,
        /// Its own name.
        own: Setting,
    },
    /// The program creates a new cluster at startup, which only one member may do.
    FirstMember { setting: Setting },
    /// Its cluster is created by the nodes in this list, which must be names of nodes.
    NodeName {
        setting: Setting,
        names: Vec<String>,
        /// This node's name. The program uses the hostname if none is set.
        own: Option<String>,
    },
    /// The program starts only if it has a single private address, or if one is configured.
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
    pub setting: Setting,
    /// The effect.
    pub why: String,
    /// The intended value, if it can be derived.
    pub meant: Option<String>,
    /// What to do.
    pub advice: String,
}

/// Something that listens, and the address that it advertises.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Endpoint {
    /// Its purpose, such as `web server`.
    pub what: String,
    /// The bind address, if one is configured.
    pub bind: Option<HostSetting>,
    /// What it is configured to advertise.
    pub advertise: Option<HostSetting>,
    pub port: Option<u16>,
}

/// A setting that names a host.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct HostSetting {
    /// The host; blank means every interface.
    pub host: String,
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
    // Temporal precedes Cassandra, because it may have Cassandra's seeds in its environment.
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
    pub fn named(name: &str) -> Option<&'static Self> {
        PROGRAMS.iter().find(|program| program.name == name)
    }

    /// Recognises a program by its image, or else by the names of its settings or the targets of its mounts.
    pub fn recognised<'a>(
        image: &str,
        names: impl Iterator<Item = &'a str> + Clone,
        targets: impl Iterator<Item = &'a str> + Clone,
    ) -> Option<&'static Self> {
        let image = base_name(image);
        if let Some(program) = PROGRAMS
            .iter()
            .find(|program| program.images.contains(&image))
        {
            return Some(program);
        }

        PROGRAMS.iter().find(|program| {
            names
                .clone()
                .any(|name| program.signature_vars.contains(&name))
                || targets
                    .clone()
                    .any(|target| program.files.contains(&target))
        })
    }

    /// Derives the network configuration of a task of `service`.
    pub fn config(&self, settings: &Settings, version: Version, service: &str) -> Config {
        let mut config = (self.read)(settings, version);

        // The result of a shell substitution is unknown, so such hosts are dropped.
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
        self.keys.iter().any(|key| match key.strip_suffix('*') {
            Some(prefix) => name.starts_with(prefix),
            None => name == *key,
        })
    }

    pub fn file_names(&self) -> impl Iterator<Item = &'static str> {
        self.files.iter().filter_map(|path| path.rsplit('/').next())
    }
}

/// The version in an image's tag.
pub fn version(image: &str) -> Version {
    // NiFi's `latest` is a recent version. That does not hold with a digest, which may be years old and does not match here.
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
    let major = numbers.next()??;
    let minor = numbers.next().flatten().unwrap_or(0);
    Some((major, minor))
}

/// The host of `host:port`, `[v6]:port` or a bare host.
pub(super) fn host_of(text: &str) -> &str {
    let text = text.trim();
    if let Some(rest) = text.strip_prefix('[') {
        return rest.split(']').next().unwrap_or_default();
    }
    match text.matches(':').count() {
        1 => text.split(':').next().unwrap_or_default(),
        // Without a colon there is no port, and with several it is a bare IPv6 address.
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
