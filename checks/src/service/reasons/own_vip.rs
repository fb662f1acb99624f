//! A program that listens at the name of its own service. That name resolves to the VIP, which no container has.

use super::Reason;
use swarm_facts::app::Program;
use swarm_facts::service::Service;
use swarm_model::Target;

/// Parts of the names of variables that say where to listen, the most telling first.
const LISTEN_WORDS: [&str; 4] = ["BIND", "LISTEN", "ADDR", "HOST"];

/// Why the program cannot bind its address.
pub(super) fn reason(service: &Service) -> Option<Reason> {
    let setting = own_names(service).into_iter().next()?;
    Some(setting.reason("resolves to the VIP of the service", service))
}

/// Why a lookup fails at its start: swarm publishes the name of a service only after a task has started.
pub(super) fn unresolved(service: &Service) -> Option<Reason> {
    // This error does not show that the program was about to listen, so the variable has to.
    let is_for_listening = |setting: &OwnName<'_>| {
        setting.variable == "HOST"
            || setting.variable.contains("BIND")
            || setting.variable.contains("LISTEN")
    };
    let setting = own_names(service).into_iter().find(is_for_listening)?;
    Some(setting.reason("tells it to listen on the name of its own service", service))
}

/// A variable whose value begins with a name of its own service.
struct OwnName<'a> {
    variable: &'a str,
    value: &'a str,
    host: &'a str,
}

impl OwnName<'_> {
    fn reason(&self, effect: &str, service: &Service) -> Reason {
        let Self {
            variable,
            value,
            host,
        } = self;
        let setting = format!("{variable}={}", value.replacen(host, "0.0.0.0", 1));
        Reason {
            clause: format!("{variable}={value} {effect}"),
            remedy: remedy!(
                "service/listen-without-vip",
                Target::AnyManager,
                name = service.name,
                setting
            ),
        }
    }
}

fn own_names(service: &Service) -> Vec<OwnName<'_>> {
    let mut found = Vec::new();
    // A clustered program also advertises that address, and the checks of applications know its rules.
    if service.vips.is_empty() || Program::of_service(service, &Default::default()).is_some() {
        return found;
    }
    for word in LISTEN_WORDS {
        for (variable, value) in service
            .env
            .iter()
            .filter(|(variable, _)| variable.contains(word))
        {
            let host = value.split(':').next().unwrap_or_default();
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
