//! Services of Spring Cloud that register themselves in Eureka or Nacos.

use crate::app::program::{Config, Program, Requirement, Version};
use crate::app::settings::Settings;

pub(in crate::app) const SPRING_CLOUD: Program = Program {
    name: "spring-cloud",
    title: "Spring Cloud",
    images: &[],
    signature_vars: REGISTER_BY_ADDRESS,
    files: &[],
    keys: &[
        "EUREKA_INSTANCE_PREFER_IP_ADDRESS",
        "EUREKA_INSTANCE_PREFERIPADDRESS",
        "SPRING_CLOUD_NACOS_DISCOVERY_SERVER_ADDR",
        "SPRING_CLOUD_NACOS_DISCOVERY_SERVERADDR",
        "EUREKA_INSTANCE_IP_ADDRESS",
        "EUREKA_INSTANCE_IPADDRESS",
        "SPRING_CLOUD_NACOS_DISCOVERY_IP",
        "SPRING_CLOUD_NACOS_DISCOVERY_NETWORKINTERFACE",
        "SPRING_CLOUD_INETUTILS_PREFERRED_NETWORKS",
        "SPRING_CLOUD_INETUTILS_PREFERREDNETWORKS",
        "SPRING_CLOUD_INETUTILS_IGNOREDINTERFACES",
        "SPRING_CLOUD_INETUTILS_IGNORED_INTERFACES",
    ],
    read: read_config,
};

/// Settings that make a service register its IP address instead of its name.
const REGISTER_BY_ADDRESS: &[&str] = &[
    "EUREKA_INSTANCE_PREFER_IP_ADDRESS",
    "EUREKA_INSTANCE_PREFERIPADDRESS",
    "SPRING_CLOUD_NACOS_DISCOVERY_SERVER_ADDR",
    "SPRING_CLOUD_NACOS_DISCOVERY_SERVERADDR",
];

/// Unless another setting chooses an address, a service registers that of its first network interface.
///
/// Source: spring-cloud-commons `InetUtils.java`; spring-cloud/spring-cloud-netflix#1820, alibaba/nacos#310.
fn read_config(settings: &Settings, _: Version) -> Config {
    let by_address = settings
        .value(REGISTER_BY_ADDRESS)
        .filter(|setting| !setting.value.eq_ignore_ascii_case("false"));
    // The entries hold only the `keys` above, and each key that is not in `REGISTER_BY_ADDRESS` chooses an address.
    let is_address_chosen = settings.entries.iter().any(|setting| {
        !REGISTER_BY_ADDRESS.contains(&setting.name.as_str()) && !setting.value.is_empty()
    });

    let mut requirements = Vec::new();
    if !is_address_chosen && let Some(setting) = by_address {
        requirements.push(Requirement::OneNetwork {
            setting: setting.clone(),
            how: "registers the address of its first network interface",
            fix: "SPRING_CLOUD_INETUTILS_PREFERREDNETWORKS to the beginning of the subnet that the services share, such as 10.0.1",
            variables: &[],
            certain: true,
        });
    }

    Config {
        clustered: by_address.is_some(),
        requirements,
        ..Config::default()
    }
}
