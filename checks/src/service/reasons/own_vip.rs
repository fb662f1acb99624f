//! A program that listens at the name of its own service. That name resolves to the VIP, which no container has.

use super::Reason;
use swarm_facts::app::Program;
use swarm_facts::service::Service;
use swarm_model::Target;

/// Parts of the names of variables that say where to listen, the most telling first.
const LISTEN_WORDS: [&str; 4] = ["BIND", "LISTEN", "ADDR", "HOST"];

pub(super) fn reason(service: &Service) -> Option<Reason> {
    // A clustered program also advertises that address, and the checks of applications know its rules.
    if service.vips.is_empty() || Program::of_service(service, &Default::default()).is_some() {
        return None;
    }
    for word in LISTEN_WORDS {
        for (variable, value) in service.env.iter().filter(|(variable, _)| variable.contains(word)) {
            let host = value.split(':').next().unwrap_or_default();
            if service.is_called(host) && !service.has_hostname(host) {
                let setting = format!("{variable}={}", value.replacen(host, "0.0.0.0", 1));
                return Some(Reason {
                    clause: format!("{variable}={value} resolves to the VIP of the service"),
                    remedy: remedy!(
                        "service/listen-without-vip",
                        Target::AnyManager,
                        name = service.name,
                        setting
                    ),
                });
            }
        }
    }
    None
}
