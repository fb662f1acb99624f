//! Traefik with the swarm provider: its settings, and the labels with which services ask it for a route.

mod labels;
mod options;

pub use labels::{
    Flaw, flaw_without_swarm, is_routed, label_flaw, network_flaw, network_label, proxy_flaw,
};
pub use options::{
    Provider, WrongOption, docker_provider, only_stores_settings, static_options, wrong_option,
};

/// A Traefik that reads the services of the swarm.
#[derive(Clone, Debug, Default)]
pub struct Proxy {
    /// The network that Traefik uses for a service that names none.
    pub network: Option<String>,
    /// The networks that it is attached to, by name.
    pub networks: Vec<String>,
    /// The major version, if the image tag names one.
    pub version: Option<u32>,
    /// Whether it sees an address of the ingress network in place of each client.
    pub(crate) sees_no_clients: bool,
    pub(crate) ignores_swarm_labels: bool,
}

impl Proxy {
    /// `through_mesh` says for each published port whether it uses the routing mesh.
    pub fn new(
        provider: Provider,
        networks: Vec<String>,
        mut through_mesh: impl Iterator<Item = bool>,
    ) -> Self {
        // There has to be at least one port, and all ports have to use the mesh.
        let uses_only_mesh =
            through_mesh.next() == Some(true) && through_mesh.all(|uses_mesh| uses_mesh);
        Self {
            network: provider.network,
            networks,
            version: provider.version,
            ignores_swarm_labels: provider.ignores_swarm_labels,
            sees_no_clients: uses_only_mesh && !provider.reads_forwarded_addresses,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::{Flaw, Proxy, docker_provider, label_flaw, network_flaw, proxy_flaw, wrong_option};

    const ROUTER: (&str, &str) = ("traefik.http.routers.web.rule", "Host(`a`)");
    const PORT: (&str, &str) = ("traefik.http.services.web.loadbalancer.server.port", "80");

    #[test]
    fn reads_the_provider_of_each_version() {
        let of = |words: &[&str]| {
            let words: Vec<String> = words.iter().map(|word| (*word).to_owned()).collect();
            docker_provider("traefik:v2", words.iter(), std::iter::empty())
        };
        assert!(of(&["--providers.docker.swarmMode=true"]).is_some_and(|it| it.swarm));
        assert!(
            of(&["--providers.swarm.endpoint=unix:///var/run/docker.sock"])
                .is_some_and(|it| it.swarm && !it.remote)
        );
        assert!(of(&["--docker", "--docker.swarmmode"]).is_some_and(|it| it.swarm));
        assert!(of(&["--providers.docker=true"]).is_some_and(|it| !it.swarm));
        let with_blanks = of(&[
            "--providers.swarm.endpoint",
            "unix:///a.sock",
            "--providers.swarm.network",
            "edge",
        ]);
        assert!(with_blanks.is_some_and(|it| !it.remote && it.network.as_deref() == Some("edge")));
        assert_eq!(of(&["--providers.file.directory=/etc"]), None);
    }

    #[test]
    fn an_option_belongs_to_a_version() {
        // `None` means that the option is fine. Otherwise the value says whether it is certain to be wrong.
        let of = |image: &str, word: &str| {
            let words = [word.to_owned()];
            wrong_option(image, words.iter(), std::iter::empty()).map(|it| it.certain)
        };
        assert_eq!(
            of("traefik:v3.1", "--providers.docker.swarmMode=true"),
            Some(true)
        );
        assert_eq!(
            of("traefik", "--providers.docker.swarmMode=true"),
            Some(false)
        );
        assert_eq!(
            of("traefik:v2.11", "--providers.docker.swarmMode=true"),
            None
        );
        assert_eq!(
            of("traefik:v2.11", "--providers.swarm.network=proxy"),
            Some(true)
        );
        assert_eq!(
            of(
                "traefik:v3",
                "--providers.swarm.endpoint=tcp://127.0.0.1:2377"
            ),
            Some(true)
        );
        assert_eq!(
            of(
                "traefik:v3",
                "--providers.swarm.endpoint=tcp://socket-proxy:2375"
            ),
            None
        );
        assert_eq!(
            of(
                "traefik:v3",
                "--providers.swarm.endpoint=unix:///var/run/docker.sock"
            ),
            None
        );
    }

    #[test]
    fn a_route_needs_service_labels_and_a_port() {
        let none = || std::iter::empty();
        assert_eq!(label_flaw([ROUTER, PORT].into_iter(), none()), None);
        assert_eq!(
            label_flaw([ROUTER].into_iter(), none()),
            Some(Flaw::NoPort(PORT.0.into()))
        );
        assert_eq!(
            label_flaw(none(), [ROUTER, PORT].into_iter()),
            Some(Flaw::OnContainers(ROUTER.0.into()))
        );
        assert_eq!(
            label_flaw([ROUTER, ("traefik.enable", "false")].into_iter(), none()),
            None
        );
        assert_eq!(
            label_flaw([("traefik.enable", "true")].into_iter(), none()),
            None
        );
    }

    #[test]
    fn a_route_has_the_syntax_of_its_version() {
        let of = |version: u32, labels: &[(&'static str, &'static str)]| {
            let proxy = Proxy {
                version: Some(version),
                sees_no_clients: true,
                ..Proxy::default()
            };
            proxy_flaw(labels.iter().copied(), &[proxy])
        };
        let two = ("traefik.http.routers.web.rule", "Host(`a`, `b`)");
        assert!(
            matches!(of(3, &[two]), Some(Flaw::OldRule(_, rule)) if rule == "Host(`a`) || Host(`b`)")
        );
        assert_eq!(of(2, &[two]), None);
        assert!(matches!(
            of(2, &[("traefik.frontend.rule", "Host:a")]),
            Some(Flaw::FirstVersion(_))
        ));
        assert_eq!(of(1, &[("traefik.frontend.rule", "Host:a")]), None);
        let both = [
            ROUTER,
            ("traefik.docker.network", "a"),
            ("traefik.swarm.network", "a"),
        ];
        assert_eq!(of(3, &both), Some(Flaw::BothProviders));
        assert_eq!(of(2, &both), None);
    }

    #[test]
    fn an_allow_list_needs_the_addresses_of_clients() {
        let used = ("traefik.http.routers.web.middlewares", "gzip@file, office");
        let list = |range| {
            (
                "traefik.http.middlewares.office.ipallowlist.sourcerange",
                range,
            )
        };
        let of = |sees_no_clients: bool, labels: &[(&'static str, &'static str)]| {
            proxy_flaw(
                labels.iter().copied(),
                &[Proxy {
                    sees_no_clients,
                    ..Proxy::default()
                }],
            )
        };
        assert!(matches!(
            of(true, &[ROUTER, used, list("203.0.113.0/24")]),
            Some(Flaw::AllowList(_))
        ));
        assert_eq!(of(false, &[ROUTER, used, list("203.0.113.0/24")]), None);
        assert_eq!(of(true, &[ROUTER, used, list("10.0.0.0/8")]), None);
        assert_eq!(
            of(true, &[ROUTER, list("203.0.113.0/24")]),
            None,
            "no route uses it"
        );
        let depth = (
            "traefik.http.middlewares.office.ipallowlist.ipstrategy.depth",
            "1",
        );
        assert_eq!(
            of(true, &[ROUTER, used, depth, list("203.0.113.0/24")]),
            None
        );
    }

    #[test]
    fn a_service_on_several_networks_has_to_name_the_common_one() {
        let names = |names: &[&str]| {
            names
                .iter()
                .map(|name| (*name).to_owned())
                .collect::<Vec<_>>()
        };
        let proxy = Proxy {
            networks: names(&["proxy"]),
            ..Proxy::default()
        };
        let of = |labels: &[(&'static str, &'static str)], networks: &[&str]| {
            network_flaw(
                labels.iter().copied(),
                &names(networks),
                std::slice::from_ref(&proxy),
            )
        };
        assert_eq!(of(&[ROUTER], &["proxy"]), None);
        assert_eq!(
            of(&[ROUTER], &["app", "proxy"]),
            Some(Flaw::NoNetwork("traefik.docker.network", "proxy".into()))
        );
        let beside_swarm_label = of(
            &[ROUTER, ("traefik.swarm.lbswarm", "true")],
            &["app", "proxy"],
        );
        assert_eq!(
            beside_swarm_label.unwrap().label().unwrap().0,
            "traefik.swarm.network"
        );
        assert_eq!(
            of(
                &[ROUTER, ("traefik.docker.network", "proxy")],
                &["app", "proxy"]
            ),
            None
        );
        assert_eq!(of(&[ROUTER], &["app"]), Some(Flaw::Apart("proxy".into())));
    }
}
