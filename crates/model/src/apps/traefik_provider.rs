//! The command line with which a Traefik reads the services of the swarm.

use crate::service_value::ServiceValue;
use swarm_catalogue::quote::quote_word;
use swarm_facts::app::version;
use swarm_facts::connection::with_joined_values;
use swarm_facts::service::Service;

/// The options of `docker service update` that give it the swarm provider of its version, with the settings of its present
/// provider. `None` where its command line has none, or has a secret.
pub fn with_swarm_provider(proxy: &Service) -> Option<String> {
    let (wanted, switch) = match version(&proxy.image) {
        Some((1, _)) => ("--docker", "--docker.swarmMode=true"),
        Some((2, _)) => ("--providers.docker", "--providers.docker.swarmMode=true"),
        _ => ("--providers.swarm", "--providers.swarm=true"),
    };
    let below = |arg: &str| {
        let rest = ["--providers.docker", "--providers.swarm", "--docker"]
            .iter()
            .find_map(|it| arg.strip_prefix(it));
        rest.map(str::to_owned)
    };
    let args = with_joined_values(&proxy.args);
    args.iter().find_map(|arg| below(arg))?;
    let moved = args.iter().filter_map(|arg| match below(arg) {
        Some(rest)
            if !rest.starts_with('.') || rest.to_ascii_lowercase().starts_with(".swarmmode") =>
        {
            None
        }
        Some(rest) => Some(format!("{wanted}{rest}")),
        None => Some(arg.clone()),
    });
    let line = moved
        .chain([switch.to_owned()])
        .map(|arg| quote_word(&arg))
        .collect::<Vec<_>>()
        .join(" ");
    let is_placed = proxy
        .placement
        .constraints
        .iter()
        .any(|it| it.contains("node.role"));
    let placed = if is_placed || !proxy.mounts_engine_socket() {
        ""
    } else {
        " --constraint-add node.role==manager"
    };
    Some(ServiceValue::Arguments.option(proxy, &line)? + placed)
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
