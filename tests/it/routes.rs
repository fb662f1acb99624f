//! The routes of proxies, as they are declared and as real proxies have loaded them.

#![expect(clippy::unwrap_used, reason = "a broken fixture has to stop the test")]

use crate::support::fixtures;
use std::collections::BTreeMap;
use swarm_facts::connection::request::Url;
use swarm_facts::connection::routes::{Labelled, RouteTable, caddy, traefik};
use swarm_facts::connection::{Proxy, traefik_flags};

const TRAEFIK: &str = "--api.insecure --entrypoints.web.address=:80 --entrypoints.websecure.address=:443 \
    --entrypoints.websecure.http.tls --providers.file.directory=/routes";

fn read(name: &str) -> String {
    std::fs::read_to_string(fixtures().join("proxies").join(name)).unwrap()
}

fn options(flags: &str) -> Vec<String> {
    traefik_flags(&flags.split_whitespace().map(str::to_owned).collect::<Vec<_>>(), &[])
}

fn backends(table: &RouteTable, url: &str) -> String {
    let routes = table.taking(&url.parse().unwrap());
    routes.iter().flat_map(|route| &route.backends).map(ToString::to_string).collect::<Vec<_>>().join(" ")
}

#[test]
fn traefik_says_which_routes_it_has_dropped_and_why() {
    let late = "[http.routers.late]\nrule = 'Host(`late.example`)'\nservice = 'shop'\nentryPoints = ['web']";
    let files = [
        ("/routes/a.yml".to_owned(), read("traefik-routes.yml")),
        ("/routes/b.toml".to_owned(), late.to_owned()),
    ];
    let mut table = traefik::declared(options(TRAEFIK), &files, &[]);
    assert_eq!(traefik::api_port(&table.options), Some(8080));
    assert!(table.routes.iter().all(|route| route.is_loaded.is_none()));

    traefik::compare(&mut table, &read("traefik-rawdata.json").parse().unwrap());
    let dropped = table.routes.iter().filter(|route| route.is_loaded == Some(false));
    let dropped: BTreeMap<&str, String> =
        dropped.map(|route| (route.name.as_str(), route.errors.concat())).collect();
    assert_eq!(
        Vec::from_iter(dropped.keys().copied()),
        ["bad@file", "late@file", "noep@file", "nomw@file", "nosvc@file"]
    );
    assert_eq!(dropped["nomw@file"], "middleware \"gone@file\" does not exist");
    assert!(
        table.routes.iter().all(|route| route.file.is_some()),
        "a router that Traefik splits is no new one"
    );
    for url in ["http://b.example/", "https://b.example/", "https://shop.example/cart"] {
        assert_eq!(backends(&table, url), "shop:3000", "{url}");
    }
}

#[test]
fn labels_count_only_for_their_provider_and_keep_no_token() {
    let labels = [
        ("traefik.enable", "true"),
        ("traefik.http.routers.a.rule", "Host(`a.example`) && Header(`X-Key`, `made-up`)"),
        ("traefik.http.routers.a.middlewares", "sleep"),
        ("traefik.http.middlewares.sleep.plugin.sablier.group", "a"),
        ("traefik.http.services.a.loadbalancer.server.port", "81"),
    ];
    let labels = labels.map(|(name, value)| (name.to_owned(), value.to_owned())).into();
    let declared = |flags| {
        traefik::declared(
            options(flags),
            &[],
            &[Labelled { name: "app", labels: &labels, is_container: false, changed: None }],
        )
    };
    assert_eq!(declared("--providers.docker").routes, []);
    assert_eq!(declared("--providers.docker.swarmMode=true").routes[0].name, "a@docker");
    let table = declared("--providers.swarm.exposedByDefault=false --providers.swarm.password=made-up");
    assert!(table.routes[0].is_on_demand && table.routes[0].backends[0].to_string() == "app:81");
    assert!(!serde_json::to_string(&table).unwrap().contains("made-up"));
}

#[test]
fn a_malformed_file_is_unknown_and_the_others_are_still_read() {
    let files = [
        ("/routes/a.yml", read("traefik-routes.yml")),
        ("/routes/b.yml", "http:\n  routers: [".into()),
        ("/routes/c.yml", String::new()),
    ];
    let table = traefik::declared(options(TRAEFIK), &files.map(|(path, text)| (path.to_owned(), text)), &[]);
    assert!(
        table.unread.as_ref().unwrap().to_string().contains("/routes/b.yml is malformed in line"),
        "{:?}",
        table.unread
    );
    assert_eq!(backends(&table, "https://shop.example/"), "shop:3000");
    let cut =
        RouteTable::from_files(Proxy::Nginx, &[("/a.conf".into(), "server { location / {".into())]).unwrap();
    assert!(cut.unread.unwrap().is_inconclusive());
}

#[test]
fn caddy_has_loaded_paths_and_lacks_a_site_that_was_added_later() {
    let edited = read("Caddyfile") + "new.example {\n reverse_proxy new:80\n}\n";
    let mut table = RouteTable::from_files(Proxy::Caddy, &[("/Caddyfile".into(), edited)]).unwrap();
    caddy::compare(&mut table, &read("caddy-loaded.json").parse().unwrap());
    assert_eq!(backends(&table, "https://shop.example/api/a"), "api:8000 spare:8000");
    assert_eq!(backends(&table, "https://shop.example/"), "web:3000");
    let missing = table.routes.iter().filter(|route| route.is_loaded == Some(false));
    assert_eq!(missing.map(ToString::to_string).collect::<Vec<_>>(), ["new.example"]);
}

#[test]
fn nginx_has_a_route_only_for_the_servers_that_a_location_uses() {
    let text = "upstream pool { server a:81; server b:81; } upstream unused { server old:81; } log_format j '{\"a\":';
        server { listen 443 ssl; server_name shop.example; set $up http://web:3000; set $api api;
          location / { proxy_pass $up; } location /api/ { auth_basic on; proxy_pass http://$api:8000$request_uri; }
          location /pool/ { proxy_pass http://pool/; } location /any/ { proxy_pass http://$host:83; } }";
    let table = RouteTable::from_files(Proxy::Nginx, &[("/a.conf".into(), text.into())]).unwrap();
    let served =
        ["", "api/", "pool/", "any/"].map(|path| backends(&table, &format!("https://shop.example/{path}")));
    assert_eq!(served, ["web:3000", "api:8000", "a:81 b:81", ""]);
    let traits: Vec<_> = table.routes.iter().map(|route| (route.is_guarded, route.resolves_once)).collect();
    assert_eq!(traits, [(false, false), (true, false), (false, true), (false, false)]);
    assert_eq!(table.unread, None);
}

#[test]
fn a_redirect_is_followed_only_within_the_site() {
    let url: Url = "http://shop.example/a/b".parse().unwrap();
    for (location, next) in [
        ("../login", Some("http://shop.example/login")),
        ("https://www.shop.example/", Some("https://www.shop.example/")),
        ("//login.example/", None),
        ("http://shop.example@203.0.113.9/", None),
        ("ftp://shop.example/", None),
    ] {
        assert_eq!(url.redirected(location).map(|next| next.to_string()).as_deref(), next, "{location}");
    }
}

#[test]
fn a_middleware_is_missing_only_if_all_files_were_read() {
    let router =
        "http:\n  routers:\n    shop:\n      rule: Host(`shop.example`)\n      middlewares: [gzip]\n";
    for (other, is_missing) in [
        ("http:\n  middlewares:\n    gzip:\n      compress: {}\n", false),
        ("http:\n  middlewares:\n    zip:\n      compress: {}\n", true),
        ("{{ template }}", false),
    ] {
        let files = [("/routes/a.yml", router), ("/routes/b.yml", other)]
            .map(|(path, text)| (path.into(), text.into()));
        let table = traefik::declared(options(TRAEFIK), &files, &[]);
        assert_eq!(table.routes[0].lacks_middleware, is_missing, "{other}");
    }
}

#[test]
fn a_server_lacks_ssl_only_if_it_has_a_certificate_that_it_does_not_use() {
    for (directives, line) in [
        ("listen 443; ssl_certificate a.crt;", Some(2)),
        ("listen 443 ssl; ssl_certificate a.crt;", None),
        ("listen 443; ssl on; ssl_certificate a.crt;", None),
        ("listen 443;", None),
    ] {
        let text = format!("server {{\n{directives}\nlocation / {{ proxy_pass http://web; }} }}");
        let table = RouteTable::from_files(Proxy::Nginx, &[("/a.conf".into(), text)]).unwrap();
        assert_eq!(table.routes[0].plain_listen_line, line, "{directives}");
    }
}
