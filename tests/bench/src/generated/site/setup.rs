//! The stack of the site: a proxy with TLS, an API, PostgreSQL, Redis and a client.

use serde_json::{Value, json};
use std::collections::BTreeMap;

/// Which proxy is in front, and the node of each service.
#[derive(Clone, Copy, Debug)]
pub(super) struct Layout {
    pub(super) traefik: bool,
    nodes: [&'static str; 4],
}

/// The services that a request passes.
pub(super) const SERVICES: [&str; 4] = ["front", "api", "db", "cache"];

pub(super) const LAYOUTS: [Layout; 4] = [
    Layout { traefik: false, nodes: ["node1", "node2", "node1", "node2"] },
    Layout { traefik: true, nodes: ["node1", "node1", "node2", "node1"] },
    Layout { traefik: false, nodes: ["node2", "node1", "node1", "node2"] },
    Layout { traefik: true, nodes: ["node1", "node2", "node2", "node1"] },
];

impl Layout {
    /// The nodes that clients connect to: that of the proxy, or both with the routing mesh.
    pub(super) fn entrances(self) -> Vec<&'static str> {
        if swarm_lab::balances() { vec!["node1", "node2"] } else { vec![self.node_of("front")] }
    }

    pub(super) fn node_of(self, service: &str) -> &'static str {
        SERVICES.iter().position(|name| *name == service).map_or("node1", |at| self.nodes[at])
    }
}

const NGINX: &str = "user root;
pid /tmp/nginx.pid;
events {}
http {
  access_log /dev/stdout;
  resolver 127.0.0.11 valid=1s ipv6=off;
  ssl_certificate /run/secrets/site.crt;
  ssl_certificate_key /run/secrets/site.key;
  server { listen 443 ssl default_server; return 404; }
  server {
    listen 443 ssl;
    server_name shop.example;
    set $backend api;
    location /api/ {
      proxy_read_timeout 6s;
      proxy_pass http://$backend:8000;
    }
  }
}
";

const TRAEFIK_TLS: &str = "tls:
  certificates:
    - certFile: /run/secrets/site.crt
      keyFile: /run/secrets/site.key
";

const API: &str = r#"{
  "table": "products",
  "column": "title",
  "template": "/assets/report.html",
  "version": 1 }
"#;

const REDIS: &str = "port 6379\nprotected-mode no\nmaxmemory 64000000\ndatabases 16\n";

/// A stack file in parts.
#[derive(Clone)]
pub(super) struct Stack {
    pub(super) services: Value,
    /// The path and the text of the config of each service that has one.
    pub(super) configs: BTreeMap<&'static str, (&'static str, String)>,
}

impl Stack {
    pub(super) fn new(layout: Layout) -> Self {
        let (publishing, endpoint) =
            if swarm_lab::balances() { ("ingress", "vip") } else { ("host", "dnsrr") };
        let mut services = json!({
            "front": {
                "image": "nginx:1.22",
                "command": ["nginx", "-e", "stderr", "-g", "daemon off; error_log stderr;"],
                "secrets": [{"source": "site.crt", "target": "site.crt"}, "site.key"],
                "ports": [{"target": 443, "published": 443, "mode": publishing}],
            },
            "api": {
                "image": "example/shop:1",
                "command": ["python3", "/app/shop.py", "api"],
                "environment": {
                    "PORT": "8000", "DB_HOST": "db", "DB_PORT": "5432", "DB_USER": "clerk", "DB_NAME": "store",
                    "DB_PASSWORD": "made-up-4-the-lab", "REDIS_URL": "redis://cache:6379/2", "SPOOL_DIR": "/spool",
                },
                "volumes": ["/srv/site/assets:/assets", "spool:/spool"],
            },
            "db": {
                "image": "postgres:15",
                "command": ["sh", "/app/postgres.sh"],
                "user": "999",
                "stop_signal": "SIGINT",
                "environment": {"POSTGRES_PASSWORD": "made-up-4-the-lab"},
                "volumes": ["db:/var/lib/postgresql/data"],
            },
            "cache": {"image": "redis:7", "command": ["redis-server", "/etc/redis.conf"]},
            "client": {
                "image": "example/shop:1",
                "command": ["python3", "/app/shop.py", "client", "/api/products", "/api/cart"],
            },
        });
        for (name, service) in services.as_object_mut().into_iter().flatten() {
            service["stop_grace_period"] = json!("1s");
            service["deploy"] = json!({
                "endpoint_mode": endpoint,
                "update_config": {"monitor": "1s"},
                "restart_policy": {"delay": "2s"},
                "placement": {"constraints": [format!("node.hostname=={}", layout.node_of(name))]},
            });
        }
        let mut configs = BTreeMap::from([
            ("front", ("/etc/nginx/nginx.conf", NGINX.to_owned())),
            ("api", ("/etc/shop/api.json", API.to_owned())),
            ("cache", ("/etc/redis.conf", REDIS.to_owned())),
        ]);
        if layout.traefik {
            configs.insert("front", ("/etc/tls.yml", TRAEFIK_TLS.to_owned()));
            services["front"]["image"] = json!("traefik:v3.7");
            services["front"]["volumes"] = json!(["/var/run/docker.sock:/var/run/docker.sock"]);
            services["front"]["command"] = json!([
                "traefik",
                "--accesslog",
                "--entrypoints.secure.address=:443",
                "--global.checknewversion=false",
                "--providers.file.filename=/etc/tls.yml",
                "--providers.swarm.exposedbydefault=false",
                "--providers.swarm.refreshseconds=2",
            ]);
            services["api"]["deploy"]["labels"] = json!({
                "traefik.enable": "true",
                "traefik.http.routers.api.rule": "Host(`shop.example`) && PathPrefix(`/api`)",
                "traefik.http.routers.api.entrypoints": "secure",
                "traefik.http.routers.api.tls": "true",
                "traefik.http.services.api.loadbalancer.server.port": "8000",
            });
        }
        Self { services, configs }
    }

    /// The stack file of one service, whose config is the file `config` and gets this name.
    pub(super) fn file(&self, name: &str, config: &str) -> String {
        let mut file = json!({"version": "3.9", "services": {name: self.services[name]}, "volumes": {"db": {}, "spool": {}}});
        for secret in ["site.key", "site.crt", "site-2.crt", "site-3.crt", "site-4.crt"] {
            file["secrets"][secret] = json!({"external": true});
        }
        if let Some((path, _)) = self.configs.get(name) {
            file["configs"] = json!({config: {"file": "config"}});
            file["services"][name]["configs"] = json!([{"source": config, "target": path}]);
        }
        file.to_string()
    }
}
