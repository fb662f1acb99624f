//! Checks a nifi.properties file on its own, without a running swarm.

use super::{File, subject};
use crate::apps::{
    advertises_loopback, advertises_wildcard, binds_foreign_address, binds_loopback,
    changing_hostname, setting_malformed,
};
use std::net::IpAddr;
use swarm_facts::app::{Config, HostSetting, Origin, Program, Setting, Settings};
use swarm_facts::host_name::{is_container_id, is_loopback};
use swarm_model::{BuiltIn, Evidence, Findings, Severity};

/// An address with which NiFi cannot work in a task.
struct WrongAddress {
    check: &'static BuiltIn,
    severity: Severity,
    usage: Usage,
    matches: fn(&str) -> bool,
    effect: &'static str,
}

#[derive(Clone, Copy)]
enum Usage {
    Bound,
    Advertised,
}

static WRONG_ADDRESSES: [WrongAddress; 5] = [
    WrongAddress {
        check: &binds_loopback::CHECK,
        severity: Severity::Error,
        usage: Usage::Bound,
        matches: is_loopback,
        effect: "which nothing outside its container reaches",
    },
    WrongAddress {
        check: &advertises_loopback::CHECK,
        severity: Severity::Error,
        usage: Usage::Advertised,
        matches: is_loopback,
        effect: "so its peers connect to themselves",
    },
    WrongAddress {
        check: &advertises_wildcard::CHECK,
        severity: Severity::Error,
        usage: Usage::Advertised,
        matches: is_wildcard,
        effect: "so its peers connect to themselves",
    },
    // This is only a warning, because a service on the host's network may bind an address of its node.
    WrongAddress {
        check: &binds_foreign_address::CHECK,
        severity: Severity::Warning,
        usage: Usage::Bound,
        matches: is_fixed_address,
        effect: "but no task can bind a VIP, and each new task gets another address",
    },
    // The image writes this name into the file at each start, so the file may be a copy from a container that works.
    WrongAddress {
        check: &changing_hostname::CHECK,
        severity: Severity::Warning,
        usage: Usage::Bound,
        matches: is_container_id,
        effect: "which is a container ID that no new task has",
    },
];

/// Looks at the addresses that NiFi would bind and advertise.
pub fn check_nifi_properties(file: &File) -> Vec<Findings<'static>> {
    let Some(nifi) = Program::named("nifi") else {
        return Vec::new();
    };
    let mut settings = Settings::default();
    settings.add_file("nifi.properties", &file.0, &|name| nifi.wants(name));
    // A file alone names neither the version of NiFi nor its service.
    let (version, service) = (None, "");
    let config = nifi.config(&settings, version, service);

    let mut malformed = Findings::new(&setting_malformed::CHECK.meta);
    for wrong in &config.malformed {
        report(
            file,
            &wrong.setting,
            format!("NiFi {}", wrong.why),
            &wrong.advice,
            &mut malformed,
        );
    }

    let mut results = vec![malformed];
    results.extend(
        WRONG_ADDRESSES
            .iter()
            .map(|wrong| wrong.find(&config, file)),
    );
    results
}

impl WrongAddress {
    fn find(&self, config: &Config, file: &File) -> Findings<'static> {
        let mut out = Findings::new(&self.check.meta);
        for endpoint in &config.endpoints {
            let (address, verb) = match self.usage {
                Usage::Bound => (&endpoint.bind, "listens only on"),
                Usage::Advertised if config.clustered => (&endpoint.advertise, "advertises"),
                // A NiFi that is not in a cluster has no peers that would use the address.
                Usage::Advertised => continue,
            };
            let Some(HostSetting { host, setting, .. }) = address
                .as_ref()
                .filter(|address| (self.matches)(&address.host))
            else {
                continue;
            };

            let reason = if setting.value.is_empty() {
                format!("because {} is blank", setting.name)
            } else {
                format!("({})", setting.name)
            };
            let summary = format!("NiFi {verb} {host} {reason}, {}", self.effect);
            let edit = advise_host(setting, config);
            report(file, setting, summary, &edit, &mut out).severity(self.severity);
        }
        out
    }
}

/// A cluster advertises what it binds, so only a single NiFi can listen on all addresses.
fn advise_host(setting: &Setting, config: &Config) -> String {
    let name = &setting.name;
    if config.clustered {
        format!(
            "write {name}=HOSTNAME with the task's hostname, which must be unique and differ from the name of its service"
        )
    } else {
        format!("write {name}=0.0.0.0")
    }
}

fn report<'f>(
    file: &File,
    setting: &Setting,
    summary: String,
    edit: &str,
    out: &'f mut Findings<'_>,
) -> &'f mut swarm_model::Finding {
    let evidence = match setting.origin {
        Origin::File { line, .. } => {
            Evidence::line(file, line, format!("{}={}", setting.name, setting.value))
        }
        _ => Evidence::absent(file, format!("no line sets {}", setting.name)),
    };
    out.report(subject(file), summary, evidence).remedy(edit!(
        "stack/correct-setting",
        &file.source.origin,
        name = setting.name,
        edit
    ))
}

fn is_wildcard(host: &str) -> bool {
    host.parse().is_ok_and(|addr: IpAddr| addr.is_unspecified())
}

fn is_fixed_address(host: &str) -> bool {
    host.parse::<IpAddr>().is_ok() && !is_loopback(host) && !is_wildcard(host)
}
