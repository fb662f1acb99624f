//! A program that listens at the name of its own service. That name resolves to the VIP, which no container has.

use super::Reason;
use swarm_facts::app::Program;
use swarm_facts::service::Service;
use swarm_model::{Remedy, Target};

/// Parts of the names of variables that say where to listen, the most telling first.
const LISTEN_WORDS: [&str; 4] = ["BIND", "LISTEN", "ADDR", "HOST"];

pub(super) fn explain_failed_bind(service: &Service) -> Option<Reason> {
    let setting = variables_with_own_name(service).into_iter().next()?;
    let clause = format!(
        "{}={} resolves to the VIP of the service",
        setting.variable, setting.value
    );
    Some(Reason {
        clause,
        remedy: setting.listen_on_all_addresses(service),
    })
}

/// Swarm publishes the name of a service only after a task has started, so a lookup at startup fails.
pub(super) fn explain_failed_lookup(service: &Service) -> Option<Reason> {
    // A failed lookup does not show that the program was about to listen, so the variable's name must show it.
    let setting = variables_with_own_name(service)
        .into_iter()
        .find(OwnName::is_for_listening)?;
    let clause = format!(
        "{}={} tells it to listen on the name of its own service",
        setting.variable, setting.value
    );
    Some(Reason {
        clause,
        remedy: setting.listen_on_all_addresses(service),
    })
}

/// A variable whose value begins with a name of its own service.
struct OwnName<'a> {
    variable: &'a str,
    value: &'a str,
    host: &'a str,
}

impl OwnName<'_> {
    fn is_for_listening(&self) -> bool {
        self.variable == "HOST"
            || self.variable.contains("BIND")
            || self.variable.contains("LISTEN")
    }

    fn listen_on_all_addresses(&self, service: &Service) -> Remedy {
        let Self {
            variable,
            value,
            host,
        } = self;
        let setting = format!("{variable}={}", value.replacen(host, "0.0.0.0", 1));
        remedy!(
            "service/listen-without-vip",
            Target::AnyManager,
            name = service.name,
            setting
        )
    }
}

fn variables_with_own_name(service: &Service) -> Vec<OwnName<'_>> {
    let mut found = Vec::new();
    // Without a VIP, the name of a service resolves to the addresses of its tasks.
    if service.vips.is_empty() {
        return found;
    }
    // A clustered program also advertises the address that it listens on, so leave it to the checks that know the program.
    let is_clustered_program = Program::of_service(service, &Default::default()).is_some();
    if is_clustered_program {
        return found;
    }

    for word in LISTEN_WORDS {
        for (variable, value) in service
            .env
            .iter()
            .filter(|(variable, _)| variable.contains(word))
        {
            let host = value.split(':').next().unwrap_or_default();
            // If the name is also the container's hostname, it resolves to the container's own address.
            if service.is_called(host) && !service.has_hostname(host) {
                found.push(OwnName {
                    variable,
                    value,
                    host,
                });
            }
        }
    }
    found
}
