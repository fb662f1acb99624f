//! The site as its owner has written it down: a proxy (`front`), an API, a database (`db`) and a cache.

use super::application::{Application, Configs, image};
use super::circumstances::{Circumstances, MANAGER, Oddity};
use super::layout::Layout;
use super::proxies;
use serde_json::{Value, json};
use std::collections::BTreeMap;

/// The parts that a request passes.
pub(super) const PARTS: [&str; 4] = ["front", "api", "db", "cache"];

/// All settings of a site.
#[derive(Clone)]
pub(super) struct Setup {
    pub(super) circumstances: Circumstances,
    /// Each part, as a service of a stack file.
    pub(super) services: Value,
    pub(super) configs: Configs,
    /// The files that a platform writes on the manager for its proxy.
    pub(super) files: BTreeMap<&'static str, String>,
    /// Whether the application's stack declares the proxy's network as external.
    pub(super) joins_proxy_network: bool,
    /// The address in the site's DNS record, if it is not the right one.
    pub(super) wrong_address: Option<&'static str>,
}

impl Setup {
    pub(super) fn new(circumstances: Circumstances) -> Self {
        let layout = circumstances.layout;
        let (services, configs) = (
            circumstances.application.services(layout),
            circumstances.application.configs(),
        );
        let mut setup = Self {
            circumstances,
            services,
            configs,
            files: BTreeMap::new(),
            joins_proxy_network: true,
            wrong_address: None,
        };
        if layout.is_platform() {
            // It stands in for the platform's own web interface.
            setup.services["panel"] = json!({
                "image": image("shop:1"),
                "environment": {"PORT": "3000"},
                "ports": [{"target": 3000, "published": 3000, "mode": "host"}],
            });
        }
        setup.add_oddities();
        for part in setup.parts() {
            setup.place(&part);
        }
        proxies::configure(&mut setup);
        setup
    }

    pub(super) fn layout(&self) -> Layout {
        self.circumstances.layout
    }

    pub(super) fn parts(&self) -> Vec<String> {
        self.services
            .as_object()
            .into_iter()
            .flatten()
            .map(|(part, _)| part.clone())
            .collect()
    }

    /// Whether a part has to be deployed again to get from the other setup to this one.
    pub(super) fn differs(&self, other: &Self, part: &str) -> bool {
        self.services[part] != other.services[part]
            || self.configs.get(part) != other.configs.get(part)
            || part == "api" && self.joins_proxy_network != other.joins_proxy_network
    }

    /// The text with the route to the API, unless that is in labels.
    pub(super) fn route_file(&mut self) -> Option<&mut String> {
        match self.layout() {
            Layout::Nginx | Layout::Caddy => self.configs.get_mut("front").map(|(_, text)| text),
            Layout::Dokploy => self.files.get_mut(proxies::DOKPLOY_ROUTE),
            Layout::Caprover => self.files.get_mut(proxies::CAPROVER_ROUTES),
            Layout::Traefik => None,
        }
    }

    fn add_oddities(&mut self) {
        for oddity in &self.circumstances.oddities {
            match oddity {
                // The proxy has it.
                Oddity::BasicAuth => {}
                Oddity::LoginPage => {
                    self.services["api"]["environment"]["LOGIN"] = json!("required")
                }
                Oddity::FinishedMigration
                    if self.circumstances.application == Application::Ledger => {}
                Oddity::FinishedMigration => {
                    self.services["migrate"] = json!({
                        "image": image("shop:1"),
                        "command": ["python3", "/app/shop.py", "migrate"],
                        "environment": self.services["api"]["environment"],
                        "deploy": {"restart_policy": {"condition": "on-failure"}},
                    });
                }
                Oddity::CronService => {
                    self.services["cleanup"] = json!({
                        "image": image("shop:1"),
                        "command": ["sh", "-c", "sleep 1; echo removed 0 old carts"],
                        "deploy": {"restart_policy": {"delay": "60s"}},
                    });
                }
                Oddity::StoppedApplication => {
                    self.services["blog"] = json!({"image": image("shop:1"), "environment": {"PORT": "2368"}, "deploy": {"replicas": 0}});
                }
            }
        }
    }

    /// Gives a part its node, its networks and its way of updating.
    fn place(&mut self, part: &str) {
        let (drawn, layout) = (&self.circumstances, self.layout());
        let service = &mut self.services[part];
        service["stop_grace_period"] = json!("2s");
        service["networks"] = match (layout, part) {
            (Layout::Traefik | Layout::Caddy, "api" | "blog") => {
                json!(["default", layout.proxy_network()])
            }
            (Layout::Traefik | Layout::Caddy, "front")
            | (Layout::Dokploy | Layout::Caprover, _) => {
                json!([layout.proxy_network()])
            }
            _ => json!(["default"]),
        };
        let node = match part {
            "front" => Some(drawn.proxy_node),
            "api" => drawn.api_node,
            "db" => Some(drawn.db_node),
            "cache" => Some(drawn.cache_node),
            _ => Some(MANAGER),
        };
        let deploy = &mut service["deploy"];
        if let Some(node) = node {
            deploy["placement"]["constraints"] = json!([format!("node.hostname=={node}")]);
        }
        let is_dokploy_database = layout == Layout::Dokploy && matches!(part, "db" | "cache");
        if !drawn.has_vips || is_dokploy_database {
            deploy["endpoint_mode"] = json!("dnsrr");
        }
        deploy["update_config"] = json!({"monitor": "1s"});
        if deploy["restart_policy"].is_null() {
            deploy["restart_policy"] = json!({"delay": "2s"});
        }
        if part == "api" {
            deploy["replicas"] = json!(drawn.replicas);
        }
        if part == "api" && layout == Layout::Dokploy {
            deploy["update_config"] =
                json!({"monitor": "1s", "order": "start-first", "failure_action": "rollback"});
        }
    }
}
