//! The routes of proxies, as they are declared and as real proxies have loaded them.

use std::collections::BTreeMap;
use swarm_facts::connection::request::Url;
use swarm_facts::connection::routes::{
    Labelled, Obstacle, RouteTable, caddy, traefik, traefik_obstacles,
};
use swarm_facts::connection::{Origin, Proxy, nginx_route, traefik_flags};
use swarm_support::fixtures;

const TRAEFIK: &str = "--api.insecure --entrypoints.web.address=:80 --entrypoints.websecure.address=:443 \
    --entrypoints.websecure.http.tls --providers.file.directory=/routes";

fn read(name: &str) -> String {
    std::fs::read_to_string(fixtures().join("proxies").join(name)).unwrap()
}

fn options(flags: &str) -> Vec<String> {
    traefik_flags(
        &flags
            .split_whitespace()
            .map(str::to_owned)
            .collect::<Vec<_>>(),
        &[],
    )
}

fn backends(table: &RouteTable, url: &str) -> String {
    let routes = table.taking(&url.parse().unwrap());
    routes
        .iter()
        .flat_map(|route| &route.backends)
        .map(ToString::to_string)
        .collect::<Vec<_>>()
        .join(" ")
}

#[test]
fn traefik_says_which_routes_it_has_dropped_and_why() {
    let late = "[http.routers.late]\nrule = 'Host(`late.example`)'\nservice = 'shop'\nentryPoints = ['web']";
    let files = [
        ("/routes/a.yml".to_owned(), read("traefik-routes.yml")),
        ("/routes/b.toml".to_owned(), late.to_owned()),
    ];
    let mut table = traefik::declared_routes(options(TRAEFIK), &files, &[]);
    assert_eq!(traefik::api_port(&table.options), Some(8080));
    assert!(table.routes.iter().all(|route| route.is_loaded.is_none()));

    traefik::compare(
        &mut table,
        &read("traefik-rawdata.json").parse().unwrap(),
        |_| Vec::new(),
    );
    let dropped = table
        .routes
        .iter()
        .filter(|route| route.is_loaded == Some(false));
    let dropped: BTreeMap<&str, String> = dropped
        .map(|route| (route.name.as_str(), route.errors.concat()))
        .collect();
    assert_eq!(
        Vec::from_iter(dropped.keys().copied()),
        [
            "bad@file",
            "late@file",
            "noep@file",
            "nomw@file",
            "nosvc@file"
        ]
    );
    assert_eq!(
        dropped["nomw@file"],
        "middleware \"gone@file\" does not exist"
    );
    assert!(
        table.routes.iter().all(|route| route.file.is_some()),
        "a router that Traefik splits is no new one"
    );
    for url in [
        "http://b.example/",
        "https://b.example/",
        "https://shop.example/cart",
    ] {
        assert_eq!(backends(&table, url), "shop:3000", "{url}");
    }
}

#[test]
fn labels_count_only_for_their_provider_and_keep_no_token() {
    let labels = [
        ("traefik.enable", "true"),
        (
            "traefik.http.routers.a.rule",
            "Host(`a.example`) && Header(`X-Key`, `made-up`)",
        ),
        ("traefik.http.routers.a.middlewares", "sleep"),
        ("traefik.http.middlewares.sleep.plugin.sablier.group", "a"),
        ("traefik.http.services.a.loadbalancer.server.port", "81"),
    ];
    let labels = labels
        .map(|(name, value)| (name.to_owned(), value.to_owned()))
        .into();
    let declared = |flags| {
        traefik::declared_routes(
            options(flags),
            &[],
            &[Labelled {
                name: "app",
                labels: &labels,
                is_container: false,
                changed: None,
            }],
        )
    };
    assert_eq!(declared("--providers.docker").routes, []);
    assert_eq!(
        declared("--providers.docker.swarmMode=true").routes[0].name,
        "a@docker"
    );
    let table =
        declared("--providers.swarm.exposedByDefault=false --providers.swarm.password=made-up");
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
    let table = traefik::declared_routes(
        options(TRAEFIK),
        &files.map(|(path, text)| (path.to_owned(), text)),
        &[],
    );
    assert!(
        table
            .unread
            .as_ref()
            .unwrap()
            .to_string()
            .contains("/routes/b.yml is malformed in line"),
        "{:?}",
        table.unread
    );
    assert_eq!(backends(&table, "https://shop.example/"), "shop:3000");
    let cut = RouteTable::from_files(
        Proxy::Nginx,
        &[("/a.conf".into(), "server { location / {".into())],
    )
    .unwrap();
    assert!(cut.unread.unwrap().is_inconclusive());
}

#[test]
fn caddy_has_loaded_paths_and_lacks_a_site_that_was_added_later() {
    let edited = read("Caddyfile") + "new.example {\n reverse_proxy new:80\n}\n";
    let mut table = RouteTable::from_files(Proxy::Caddy, &[("/Caddyfile".into(), edited)]).unwrap();
    caddy::compare(&mut table, &read("caddy-loaded.json").parse().unwrap());
    assert_eq!(
        backends(&table, "https://shop.example/api/a"),
        "api:8000 spare:8000"
    );
    assert_eq!(backends(&table, "https://shop.example/"), "web:3000");
    let loaded = table.taking(&"https://shop.example/".parse().unwrap());
    assert_eq!(
        loaded[0].backends[0].file.as_ref().unwrap().written,
        "web:3000"
    );
    let missing = table
        .routes
        .iter()
        .filter(|route| route.is_loaded == Some(false));
    assert_eq!(
        missing.map(ToString::to_string).collect::<Vec<_>>(),
        ["new.example"]
    );
}

#[test]
fn nginx_has_a_route_only_for_the_servers_that_a_location_uses() {
    let text = "upstream pool { server a:81; server b:81; } upstream unused { server old:81; } log_format j '{\"a\":';
        server { listen 443 ssl; server_name shop.example; set $up http://web:3000; set $api api;
          location / { proxy_pass $up; } location /api/ { auth_basic on; proxy_pass http://$api:8000$request_uri; }
          location /pool/ { proxy_pass http://pool/; } location /any/ { proxy_pass http://$host:83; } }";
    let table = RouteTable::from_files(Proxy::Nginx, &[("/a.conf".into(), text.into())]).unwrap();
    let served = ["", "api/", "pool/", "any/"]
        .map(|path| backends(&table, &format!("https://shop.example/{path}")));
    assert_eq!(served, ["web:3000", "api:8000", "a:81 b:81", ""]);
    let traits: Vec<_> = table
        .routes
        .iter()
        .map(|route| (route.is_guarded, route.resolves_once))
        .collect();
    assert_eq!(
        traits,
        [(false, false), (true, false), (false, true), (false, false)]
    );
    assert_eq!(table.unread, None);
}

#[test]
fn a_redirect_is_followed_only_within_the_site() {
    let url: Url = "http://shop.example/a/b".parse().unwrap();
    for (location, next) in [
        ("../login", Some("http://shop.example/login")),
        (
            "https://www.shop.example/",
            Some("https://www.shop.example/"),
        ),
        ("//login.example/", None),
        ("http://shop.example@203.0.113.9/", None),
        ("ftp://shop.example/", None),
    ] {
        assert_eq!(
            url.redirected(location)
                .map(|next| next.to_string())
                .as_deref(),
            next,
            "{location}"
        );
    }
}

#[test]
fn a_middleware_is_missing_only_if_all_files_were_read() {
    let router = "http:\n  routers:\n    shop:\n      rule: Host(`shop.example`)\n      middlewares: [gzip]\n";
    for (other, is_missing) in [
        (
            "http:\n  middlewares:\n    gzip:\n      compress: {}\n",
            false,
        ),
        (
            "http:\n  middlewares:\n    zip:\n      compress: {}\n",
            true,
        ),
        ("{{ template }}", false),
    ] {
        let files = [("/routes/a.yml", router), ("/routes/b.yml", other)]
            .map(|(path, text)| (path.into(), text.into()));
        let table = traefik::declared_routes(options(TRAEFIK), &files, &[]);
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

fn files(all: &[(&str, &str)]) -> Vec<(String, String)> {
    all.iter()
        .map(|(path, text)| ((*path).to_owned(), (*text).to_owned()))
        .collect()
}

#[test]
fn a_file_that_many_servers_include_forwards_to_the_variables_of_each() {
    let site = |name: &str, port: u16| {
        format!(
            "server {{ server_name {name}.example;\nset $scheme_to http;\nset $server \"{name}\";\nset $port {port};\n\
             location / {{ include conf.d/include/proxy.conf; }} }}"
        )
    };
    let files = files(&[
        (
            "/etc/nginx/nginx.conf",
            "http { include /data/hosts/*.conf; }",
        ),
        ("/data/hosts/1.conf", &site("shop", 81)),
        ("/data/hosts/2.conf", &site("blog", 2368)),
        ("/data/hosts/3.conf.bak", &site("old", 80)),
        (
            "/etc/nginx/conf.d/include/proxy.conf",
            "include ./pass.conf;",
        ),
        (
            "/etc/nginx/pass.conf",
            "proxy_pass $scheme_to://$server:$port$request_uri;",
        ),
    ]);
    let table = RouteTable::from_files(Proxy::Nginx, &files).unwrap();
    assert_eq!((table.routes.len(), &table.unread), (2, &None));
    assert_eq!(backends(&table, "http://shop.example/"), "shop:81");
    assert_eq!(backends(&table, "http://blog.example/"), "blog:2368");
    assert_eq!(table.routes[0].other_files[0].path, "/etc/nginx/pass.conf");

    let servers = table.servers_in_files();
    let routing = nginx_route(&files, &"http://blog.example/".parse().unwrap()).unwrap();
    assert_eq!(
        (routing.file.as_str(), routing.line),
        ("/data/hosts/2.conf", 3)
    );
    let [_, server] = &servers[..] else {
        panic!("{servers:?}")
    };
    let Origin::File { at, port_line, .. } = &server.origin else {
        panic!("{server:?}")
    };
    assert_eq!(
        (at.path.as_str(), at.line, *port_line),
        ("/data/hosts/2.conf", 3, Some(4))
    );
}

#[test]
fn an_included_location_keeps_its_own_line_and_takes_the_names_of_its_servers() {
    let files = files(&[
        (
            "/etc/nginx/nginx.conf",
            "server { server_name a; include api; } server { server_name b; include api; }",
        ),
        (
            "/etc/nginx/api",
            "location /api {\nproxy_pass http://api:8000; }",
        ),
    ]);
    let table = RouteTable::from_files(Proxy::Nginx, &files).unwrap();
    let places = table
        .routes
        .iter()
        .map(|route| format!("{route} {}", swarm_model::paths::place_of(route)));
    assert_eq!(
        Vec::from_iter(places),
        [
            "a/api line 2 of /etc/nginx/api",
            "b/api line 2 of /etc/nginx/api"
        ]
    );
    let servers = table.servers_in_files();
    assert!(
        matches!(&servers[..], [only] if matches!(&only.origin, Origin::File { sites, .. } if *sites == ["a", "b"]))
    );
}

#[test]
fn includes_and_variables_that_never_end_are_cut_off() {
    let circle = files(&[
        ("/a", "server { set $a $a$a; proxy_pass $a; } include b;"),
        ("/b", "include a;"),
    ]);
    let tenfold = (0..12).map(|level| {
        (
            format!("/{level}"),
            format!("gzip on; include {};", level + 1).repeat(10),
        )
    });
    for files in [circle, tenfold.collect()] {
        let table = RouteTable::from_files(Proxy::Nginx, &files).unwrap();
        assert!(table.routes.iter().all(|route| route.backends.is_empty()));
        assert!(table.unread.unwrap().is_inconclusive());
    }
}

/// The table of a Traefik for containers that each have one router with these options.
fn of_containers(flags: &str, containers: &[(&str, &[(&str, &str)])]) -> RouteTable {
    let mut all = Vec::new();
    for (name, router) in containers {
        let mut labels = BTreeMap::from([(
            format!("traefik.http.services.{name}.loadbalancer.server.port"),
            "80".to_owned(),
        )]);
        for (option, value) in *router {
            labels.insert(
                format!("traefik.http.routers.{name}.{option}"),
                (*value).to_owned(),
            );
        }
        all.push((*name, labels));
    }
    let labelled = all.iter().map(|(name, labels)| Labelled {
        name,
        labels,
        is_container: true,
        changed: None,
    });
    traefik::declared_routes(options(flags), &[], &Vec::from_iter(labelled))
}

#[test]
fn a_route_from_labels_keeps_its_name_only_for_the_loaded_addresses_that_lead_there() {
    for (loaded, wanted) in [
        (&["10.0.1.2", "10.0.1.3"][..], "shop:80"),
        (&["172.19.0.2"], "172.19.0.2:80"),
        (&["10.0.1.2", "10.0.1.9"], "10.0.1.9:80 shop:80"),
        (&[], "shop:80"),
    ] {
        let mut table = of_containers(
            "--providers.docker",
            &[("shop", &[("rule", "Host(`a.example`)")])],
        );
        let servers = loaded
            .iter()
            .map(|addr| serde_json::json!({ "url": format!("http://{addr}:80") }));
        let answer = serde_json::json!({
            "routers": { "shop@docker": { "rule": "Host(`a.example`)", "service": "shop", "status": "enabled" } },
            "services": { "shop@docker": { "loadBalancer": { "servers": Vec::from_iter(servers) } } },
        });
        traefik::compare(&mut table, &answer, |_| {
            vec![[10, 0, 1, 2].into(), [10, 0, 1, 3].into()]
        });
        assert_eq!(backends(&table, "http://a.example/"), wanted, "{loaded:?}");
    }
}

#[test]
fn priority_0_counts_as_none_and_a_negative_one_comes_last() {
    for (priority, wanted) in [("0", "api:80"), ("-1", "web:80")] {
        let api = [
            ("rule", "Host(`a.example`) && PathPrefix(`/api`)"),
            ("priority", priority),
        ];
        let table = of_containers(
            "--providers.docker",
            &[("api", &api), ("web", &[("rule", "Host(`a.example`)")])],
        );
        assert_eq!(
            backends(&table, "http://a.example/api"),
            wanted,
            "{priority}"
        );
    }
}

#[test]
fn traefik_serves_no_unhealthy_container_unless_its_api_says_so() {
    for (flags, is_loaded, obstacle) in [
        ("--providers.docker", None, Some(Obstacle::Unhealthy)),
        ("--providers.docker", Some(true), None),
        (
            "--providers.docker.allowEmptyServices",
            Some(true),
            Some(Obstacle::Unhealthy),
        ),
    ] {
        let mut table = of_containers(
            flags,
            &[
                ("shop", &[("rule", "Host(`a`)")]),
                ("web", &[("rule", "Host(`b`)")]),
            ],
        );
        table.routes[0].is_loaded = is_loaded;
        traefik_obstacles::note_unhealthy(&mut table, &["shop"]);
        assert_eq!(
            [table.routes[0].obstacle, table.routes[1].obstacle],
            [obstacle, None],
            "{flags}"
        );
    }
}

#[test]
fn a_wildcard_host_is_served_only_from_traefik_3_7_on() {
    let wildcard = "Host(`*.a.example`)";
    for (version, syntax, rule, wanted) in [
        ("v3.6.9", "v3", wildcard, "dead *.a.example"),
        ("v2", "", wildcard, "dead *.a.example"),
        ("v3.7.0", "v3", wildcard, "served *.a.example"),
        ("v3.7.0", "v2", wildcard, "dead *.a.example"),
        ("v3", "v3", wildcard, "served *.a.example, unknown"),
        (
            "v3.0",
            "v3",
            "Host(`a.example`) || Host(`*.a.example`)",
            "dead *.a.example, served a.example",
        ),
        (
            "v3.0",
            "v3",
            "Host(`*.a.example`) || HostRegexp(`.+`)",
            "served *.a.example",
        ),
    ] {
        let mut table = of_containers(
            "--providers.docker",
            &[("shop", &[("rule", rule), ("rulesyntax", syntax)])],
        );
        traefik_obstacles::note_wildcards(&mut table, || traefik_obstacles::version_in(version));
        let mut states = Vec::new();
        for route in &table.routes {
            states.push(format!(
                "{} {route}",
                if route.obstacle.is_some() {
                    "dead"
                } else {
                    "served"
                }
            ));
        }
        states.extend(table.unread.map(|_| "unknown".to_owned()));
        assert_eq!(states.join(", "), wanted, "{version} {rule}");
    }
}

#[test]
fn a_login_guards_a_site_from_the_http_block_and_from_a_location_of_files() {
    let is_guarded = |in_http: &str, in_location: &str| {
        let text = format!(
            "http {{ {in_http} server {{ server_name a.example; location / {{ root /srv; {in_location} }} }} }}"
        );
        RouteTable::from_files(Proxy::Nginx, &files(&[("/etc/nginx/nginx.conf", &text)]))
            .unwrap()
            .routes[0]
            .is_guarded
    };
    assert!(is_guarded("auth_basic staff;", "") && is_guarded("", "auth_basic staff;"));
    assert!(!is_guarded("", "auth_basic off;"));
}
