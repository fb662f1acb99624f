//! Rewrites Traefik's command line so that it reads the services of the swarm.

use crate::ServiceChange;
use crate::service_value::ServiceValue;
use swarm_catalogue::quote::quote_word;
use swarm_facts::app::version;
use swarm_facts::connection::with_joined_values;
use swarm_facts::service::Service;

/// The options of `docker service update` that switch Traefik to the swarm provider of its version, keeping the provider's settings.
/// Returns `None` if the command line has no provider, or contains a secret.
pub fn with_swarm_provider(proxy: &Service) -> Option<Vec<ServiceChange>> {
    let args = with_joined_values(&proxy.args);
    if !args.iter().any(|arg| strip_provider(arg).is_some()) {
        return None;
    }

    let (provider, switch) = match version(&proxy.image) {
        Some((1, _)) => ("--docker", "--docker.swarmMode=true"),
        Some((2, _)) => ("--providers.docker", "--providers.docker.swarmMode=true"),
        _ => ("--providers.swarm", "--providers.swarm=true"),
    };
    let mut words = Vec::new();
    for arg in &args {
        match strip_provider(arg) {
            // The new switch, which is added below, replaces the old ones.
            Some(suffix) if is_switch(suffix) => {}
            Some(suffix) => words.push(quote_word(&format!("{provider}{suffix}"))),
            None => words.push(quote_word(arg)),
        }
    }
    words.push(quote_word(switch));

    let mut options = vec![ServiceValue::Arguments.change(proxy, &words.join(" "))?];
    // Only the engine of a manager lists services, so a Traefik that uses the local socket has to run on one.
    let has_role_constraint = proxy
        .placement
        .constraints
        .iter()
        .any(|constraint| constraint.contains("node.role"));
    if proxy.mounts_engine_socket() && !has_role_constraint {
        options.push(ServiceChange::Constraint("node.role==manager".into()));
    }
    Some(options)
}

/// Turns `--providers.docker.network=a` into `.network=a`.
fn strip_provider(arg: &str) -> Option<&str> {
    ["--providers.docker", "--providers.swarm", "--docker"]
        .iter()
        .find_map(|provider| arg.strip_prefix(provider))
}

/// Whether an argument only turns the provider or its swarm mode on or off. `suffix` is what follows the provider's name:
/// nothing, `=true` or `.swarmMode=true` for a switch, and for example `.network=a` for a setting.
fn is_switch(suffix: &str) -> bool {
    !suffix.starts_with('.') || suffix.to_ascii_lowercase().starts_with(".swarmmode")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_settings_move_to_the_provider_of_the_version() {
        let of = |image: &str, args: &str| {
            let args = args.split(' ').map(str::to_owned).collect();
            with_swarm_provider(&Service {
                image: image.into(),
                args,
                ..Service::default()
            })
            .map(|changes| changes[0].flag())
        };
        assert_eq!(
            of(
                "traefik:v3.1",
                "--api --providers.docker --providers.docker.swarmMode=true --providers.docker.network=a"
            )
            .unwrap(),
            "--args '--api --providers.swarm.network=a --providers.swarm=true'"
        );
        assert_eq!(
            of("traefik:v2.11", "--providers.swarm.network=a").unwrap(),
            "--args '--providers.docker.network=a --providers.docker.swarmMode=true'"
        );
        assert_eq!(
            of("traefik:v3.1", "--providers.docker.network a").unwrap(),
            "--args '--providers.swarm.network=a --providers.swarm=true'"
        );
        assert_eq!(of("traefik:v3.1", "--configFile=/a.yml"), None);
    }
}
