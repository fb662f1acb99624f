//! The proxy of each layout, with its routes.

use super::application::image;
use super::circumstances::{Circumstances, Entrance, Oddity};
use super::layout::Layout;
use super::setup::Setup;
use serde_json::json;

pub(super) const DOKPLOY_ROUTE: &str = "/etc/dokploy/traefik/dynamic/shop-api-k3x9qa.yml";
pub(super) const CAPROVER_ROUTES: &str = "/captain/generated/nginx/conf.d/captain.conf";

/// The login of the site's visitors, and the same with bcrypt.
pub(super) const LOGIN: &str = "guest:made-up";
pub(super) const HASHED_LOGIN: &str =
    "guest:$2b$04$ouyHPLnCQgLUhPjlS3VpMevBxm19vAyNcR0ZRF.K9w3SUbCcVMVHe";

const ENGINE_SOCKET: &str = "/var/run/docker.sock:/var/run/docker.sock";

const DOKPLOY_SETTINGS: &str = "global:
  checkNewVersion: false
  sendAnonymousUsage: false
providers:
  providersThrottleDuration: 200ms
  swarm:
    exposedByDefault: false
    watch: true
  docker:
    exposedByDefault: false
    watch: true
    network: dokploy-network
  file:
    directory: /etc/dokploy/traefik/dynamic
    watch: true
entryPoints:
  web:
    address: ':80'
  websecure:
    address: ':443'
api:
  insecure: true
";

pub(super) fn configure(setup: &mut Setup) {
    let drawn = setup.circumstances.clone();
    let mode = if drawn.uses_mesh() { "ingress" } else { "host" };
    let has_only_http =
        !drawn.proxy_ends_tls() && matches!(drawn.layout, Layout::Nginx | Layout::Caddy);
    let ports: &[u16] = if has_only_http { &[80] } else { &[80, 443] };
    let front = &mut setup.services["front"];
    front["ports"] = ports
        .iter()
        .map(|port| json!({"target": port, "published": port, "mode": mode}))
        .collect();
    if !drawn.layout.is_platform() {
        front["secrets"] =
            json!([{"source": "site.crt", "target": "site.crt"}, "site.key", "htpasswd"]);
    }
    match drawn.layout {
        Layout::Nginx => nginx(setup, &drawn),
        Layout::Traefik => traefik(setup, &drawn),
        Layout::Caddy => caddy(setup, &drawn),
        Layout::Dokploy => dokploy(setup, &drawn),
        Layout::Caprover => caprover(setup, &drawn),
    }
}

fn nginx(setup: &mut Setup, drawn: &Circumstances) {
    setup.services["front"]["image"] = json!(image("nginx:1.22"));
    let text = nginx_conf(drawn, &nginx_servers(drawn, "/run/secrets"));
    setup
        .configs
        .insert("front", ("/etc/nginx/nginx.conf", text));
}

fn caprover(setup: &mut Setup, drawn: &Circumstances) {
    const DEFAULT_SITE: &str = "server {
  listen 80 default_server;
  listen 443 ssl default_server;
  ssl_certificate /certs/placeholder.crt;
  ssl_certificate_key /certs/site.key;
  server_name _;
  return 200 'Nothing here yet :/';
}
";
    setup.services["front"]["image"] = json!(image("nginx:1.22"));
    setup.services["front"]["volumes"] = json!([
        "/captain/generated/nginx/nginx.conf:/etc/nginx/nginx.conf",
        "/captain/generated/nginx/conf.d:/etc/nginx/conf.d",
        "/srv/site/certs:/certs",
    ]);
    let panel = nginx_side_site(drawn, "captain.example", "panel", 3000);
    setup.files.extend([
        (
            "/captain/generated/nginx/nginx.conf",
            nginx_conf(drawn, "include /etc/nginx/conf.d/*.conf;\n"),
        ),
        (
            "/captain/generated/nginx/conf.d/captain-root.conf",
            format!("{DEFAULT_SITE}{panel}"),
        ),
        (CAPROVER_ROUTES, nginx_servers(drawn, "/certs")),
    ]);
    for part in setup.parts() {
        setup.services[&part]["deploy"]["labels"] = json!({"com.caprover.managed": "true"});
    }
}

fn nginx_conf(drawn: &Circumstances, servers: &str) -> String {
    let log = if drawn.has_access_log {
        "/dev/stdout"
    } else {
        "off"
    };
    format!(
        "user root;\npid /tmp/nginx.pid;\nerror_log stderr notice;\nevents {{}}\nhttp {{\naccess_log {log};\n{servers}}}\n"
    )
}

fn nginx_servers(drawn: &Circumstances, secrets: &str) -> String {
    let mut text = "server {\n  listen 80;\n  server_name shop.example;\n".to_owned();
    if drawn.entrance == Entrance::RedirectToHttps {
        text += "  return 302 https://$http_host$request_uri;\n}\nserver {\n  server_name shop.example;\n";
    }
    if drawn.proxy_ends_tls() {
        text += &format!(
            "  listen 443 ssl;\n  ssl_certificate {secrets}/site.crt;\n  ssl_certificate_key {secrets}/site.key;\n"
        );
    }
    if drawn.has(Oddity::BasicAuth) {
        text += &format!("  auth_basic Restricted;\n  auth_basic_user_file {secrets}/htpasswd;\n");
    }
    text += &nginx_location(drawn, drawn.start_page(), "api", 8000);
    text += "}\n";
    if drawn.has(Oddity::StoppedApplication) {
        text += &nginx_side_site(drawn, "blog.example", "blog", 2368);
    }
    text
}

fn nginx_side_site(drawn: &Circumstances, host: &str, part: &str, port: u16) -> String {
    format!(
        "server {{\n  listen 80;\n  server_name {host};\n{}}}\n",
        nginx_location(drawn, "/", part, port)
    )
}

fn nginx_location(drawn: &Circumstances, path: &str, part: &str, port: u16) -> String {
    let backend = drawn.layout.backend(part);
    format!(
        "  resolver 127.0.0.11 valid=1s;
  set $upstream http://{backend}:{port};
  location {path} {{
    proxy_pass $upstream;
    proxy_set_header Host $host;
  }}
"
    )
}

fn caddy(setup: &mut Setup, drawn: &Circumstances) {
    let mut text = "{\n\tauto_https disable_certs\n}\n\n".to_owned();
    text += if drawn.proxy_ends_tls() {
        "shop.example {\n\ttls /run/secrets/site.crt /run/secrets/site.key\n"
    } else {
        "http://shop.example {\n"
    };
    if drawn.has_access_log {
        text += "\tlog\n";
    }
    if drawn.has(Oddity::BasicAuth) {
        text += &format!(
            "\tbasic_auth {{\n\t\t{}\n\t}}\n",
            HASHED_LOGIN.replace(':', " ")
        );
    }
    text += "\treverse_proxy /api/* shop_api:8000\n}\n";
    if drawn.has(Oddity::StoppedApplication) {
        text += "\nhttp://blog.example {\n\treverse_proxy shop_blog:2368\n}\n";
    }
    setup
        .configs
        .insert("front", ("/etc/caddy/Caddyfile", text));
    setup.services["front"]["image"] = json!(image("caddy:latest"));
    setup.services["front"]["command"] = json!([
        "run",
        "--config",
        "/etc/caddy/Caddyfile",
        "--adapter",
        "caddyfile"
    ]);
}

fn traefik(setup: &mut Setup, drawn: &Circumstances) {
    setup.configs.insert(
        "front",
        ("/etc/tls.yml", traefik_certificate("/run/secrets")),
    );
    let front = &mut setup.services["front"];
    front["image"] = json!(image("traefik:latest"));
    front["volumes"] = json!([ENGINE_SOCKET]);
    let mut flags = vec![
        "--entrypoints.web.address=:80",
        "--entrypoints.websecure.address=:443",
        "--global.checknewversion=false",
        "--providers.providersthrottleduration=200ms",
        "--providers.file.filename=/etc/tls.yml",
        "--providers.swarm.exposedbydefault=false",
        "--providers.swarm.refreshseconds=1",
    ];
    flags.extend(drawn.has_access_log.then_some("--accesslog"));
    front["command"] = json!(flags);

    let route = |name: &str, rule: &str, port: &str| {
        json!({
            "traefik.enable": "true",
            "traefik.swarm.network": "traefik-public",
            format!("traefik.http.routers.{name}.rule"): rule,
            format!("traefik.http.routers.{name}.entrypoints"): "web",
            format!("traefik.http.services.{name}.loadbalancer.server.port"): port,
        })
    };
    let mut labels = route("api", "Host(`shop.example`) && PathPrefix(`/api/`)", "8000");
    if drawn.proxy_ends_tls() {
        labels["traefik.http.routers.api.entrypoints"] = json!("websecure");
        labels["traefik.http.routers.api.tls"] = json!("true");
    }
    if drawn.entrance == Entrance::RedirectToHttps {
        labels["traefik.http.routers.api-http.rule"] = json!("Host(`shop.example`)");
        labels["traefik.http.routers.api-http.entrypoints"] = json!("web");
        labels["traefik.http.routers.api-http.middlewares"] = json!("https-redirect");
        labels["traefik.http.middlewares.https-redirect.redirectscheme.scheme"] = json!("https");
    }
    if drawn.has(Oddity::BasicAuth) {
        labels["traefik.http.routers.api.middlewares"] = json!("login");
        labels["traefik.http.middlewares.login.basicauth.users"] = json!(HASHED_LOGIN);
    }
    setup.services["api"]["deploy"]["labels"] = labels;
    if drawn.has(Oddity::StoppedApplication) {
        setup.services["blog"]["deploy"]["labels"] = route("blog", "Host(`blog.example`)", "2368");
    }
}

fn traefik_certificate(folder: &str) -> String {
    format!(
        "tls:\n  certificates:\n    - certFile: {folder}/site.crt\n      keyFile: {folder}/site.key\n"
    )
}

fn dokploy(setup: &mut Setup, drawn: &Circumstances) {
    setup.services["front"]["image"] = json!(image("traefik:latest"));
    setup.services["front"]["volumes"] = json!([
        "/etc/dokploy/traefik/traefik.yml:/etc/traefik/traefik.yml",
        "/etc/dokploy/traefik/dynamic:/etc/dokploy/traefik/dynamic",
        "/srv/site/certs:/certs",
        ENGINE_SOCKET,
    ]);
    let log = if drawn.has_access_log {
        "accessLog: {}\n"
    } else {
        ""
    };
    let middlewares = format!(
        "http:
  middlewares:
    redirect-to-https:
      redirectScheme:
        scheme: https
        permanent: true
    login:
      basicAuth:
        users:
          - {HASHED_LOGIN}
"
    );
    let login = if drawn.has(Oddity::BasicAuth) {
        "login"
    } else {
        ""
    };
    let routers: &[_] = if drawn.proxy_ends_tls() {
        &[("web", "redirect-to-https"), ("websecure", login)]
    } else {
        &[("web", login)]
    };
    setup.files.extend([
        (
            "/etc/dokploy/traefik/traefik.yml",
            format!("{DOKPLOY_SETTINGS}{log}"),
        ),
        ("/etc/dokploy/traefik/dynamic/middlewares.yml", middlewares),
        (
            "/etc/dokploy/traefik/dynamic/certificate.yml",
            traefik_certificate("/certs"),
        ),
        (
            "/etc/dokploy/traefik/dynamic/dokploy.yml",
            dokploy_route("panel", "dokploy.docker.localhost", 3000, &[("web", "")]),
        ),
        (
            DOKPLOY_ROUTE,
            dokploy_route("api", "shop.example", 8000, routers),
        ),
    ]);
    if drawn.has(Oddity::StoppedApplication) {
        let route = dokploy_route("blog", "blog.example", 2368, &[("web", "")]);
        setup
            .files
            .insert("/etc/dokploy/traefik/dynamic/shop-blog-k3x9qa.yml", route);
    }
}

/// The file of one application. A router is given by its entry point and its middleware.
fn dokploy_route(part: &str, host: &str, port: u16, routers: &[(&str, &str)]) -> String {
    let name = Layout::Dokploy.workload(part);
    let mut text = "http:\n  routers:\n".to_owned();
    for (entry_point, middleware) in routers {
        let (infix, tls) = if *entry_point == "web" {
            ("", "")
        } else {
            ("-websecure", "      tls: {}\n")
        };
        text += &format!(
            "    {name}-router{infix}-1:
      rule: Host(`{host}`)
      service: {name}-service-1
      middlewares: [{middleware}]
      entryPoints:
        - {entry_point}
{tls}"
        );
    }
    format!(
        "{text}  services:
    {name}-service-1:
      loadBalancer:
        servers:
          - url: http://{name}:{port}
        passHostHeader: true
"
    )
}
