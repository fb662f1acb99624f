//! Faults on the way from the name of the site to its backend.

use super::{Change, Kind};
use crate::generated::parts::Random;
use crate::generated::site::circumstances::Entrance;
use crate::generated::site::layout::Layout;
use crate::generated::site::setup::Setup;
use serde_json::json;

/// Replaces a text in the route's file or labels.
fn replace(setup: &mut Setup, old: &str, new: &str, words: &[&str]) -> Option<Change> {
    let replaced = |text: &str| text.contains(old).then(|| text.replace(old, new));
    let said = format!("{old:?} becomes {new:?}");
    if let Some(text) = setup.route_file() {
        *text = replaced(text)?;
        return Some(Change::new(Kind::Route, "front", said, words));
    }
    let labels = &mut setup.services["api"]["deploy"]["labels"];
    *labels = serde_json::from_str(&replaced(&labels.to_string())?).ok()?;
    Some(Change::new(Kind::Route, "api", said, words))
}

fn set_label(setup: &mut Setup, name: &str, value: &str, words: &[&str]) -> Change {
    setup.services["api"]["deploy"]["labels"][format!("traefik.http.{name}")] = json!(value);
    Change::new(
        Kind::Route,
        "api",
        format!("the label {name} becomes {value}"),
        words,
    )
}

pub(super) fn wrong_port(setup: &mut Setup, random: &mut Random) -> Option<Change> {
    let port = *random.pick(&["3000", "8080"]);
    replace(setup, "8000", port, &[port])
}

pub(super) fn wrong_backend(setup: &mut Setup, random: &mut Random) -> Option<Change> {
    let wrong = *random.pick(&["localhost", "shop-backend"]);
    let old = format!("{}:8000", setup.layout().backend("api"));
    replace(setup, &old, &format!("{wrong}:8000"), &[wrong])
}

pub(super) fn wrong_host(setup: &mut Setup, random: &mut Random) -> Option<Change> {
    // nginx serves an unknown host from its first server, which is the shop in that layout.
    if setup.layout() == Layout::Nginx {
        return None;
    }
    let wrong = *random.pick(&["www.shop.example", "shpo.example"]);
    replace(setup, "shop.example", wrong, &[wrong])
}

pub(super) fn wrong_path(setup: &mut Setup, _: &mut Random) -> Option<Change> {
    replace(setup, "/api/", "/api/v1/", &["/api/v1"])
}

pub(super) fn wrong_scheme(setup: &mut Setup, _: &mut Random) -> Option<Change> {
    let backend = format!("{}:8000", setup.layout().backend("api"));
    let wrong = format!("https://{backend}");
    let words = [wrong.as_str(), "server.scheme", "plain HTTP"];
    match setup.layout() {
        Layout::Traefik => Some(set_label(
            setup,
            "services.api.loadbalancer.server.scheme",
            "https",
            &words,
        )),
        Layout::Caddy => replace(setup, &backend, &wrong, &words),
        _ => replace(setup, &format!("http://{backend}"), &wrong, &words),
    }
}

pub(super) fn syntax_error(setup: &mut Setup, _: &mut Random) -> Option<Change> {
    match setup.layout() {
        Layout::Nginx => replace(
            setup,
            "proxy_pass $upstream;",
            "proxy_pass $upstream",
            &["proxy_pass"],
        ),
        Layout::Caddy => replace(setup, "reverse_proxy", "reverse-proxy", &["reverse-proxy"]),
        // Traefik 2 took several names.
        Layout::Traefik | Layout::Dokploy => replace(
            setup,
            "`shop.example`",
            "`shop.example`, `www.shop.example`",
            &["Host"],
        ),
        // nginx would refuse the reload, and go on with the old files.
        Layout::Caprover => None,
    }
}

pub(super) fn unknown_middleware(setup: &mut Setup, _: &mut Random) -> Option<Change> {
    match setup.layout() {
        Layout::Traefik => Some(set_label(
            setup,
            "routers.api.middlewares",
            "gzip@file",
            &["gzip"],
        )),
        _ => replace(setup, "middlewares: []", "middlewares: [gzip]", &["gzip"]),
    }
}

pub(super) fn unknown_entry_point(setup: &mut Setup, _: &mut Random) -> Option<Change> {
    match setup.layout() {
        Layout::Traefik => Some(set_label(
            setup,
            "routers.api.entrypoints",
            "external",
            &["external"],
        )),
        _ => replace(
            setup,
            "- web",
            "- external-web",
            &["external-web", "external-websecure"],
        ),
    }
}

pub(super) fn without_tls(setup: &mut Setup, _: &mut Random) -> Option<Change> {
    match setup.layout() {
        Layout::Traefik => replace(setup, r#".tls":"true""#, r#".tls":"false""#, &["tls"]),
        Layout::Dokploy => replace(setup, "      tls: {}\n", "", &["tls"]),
        Layout::Nginx => replace(setup, "listen 443 ssl;", "listen 443;", &["ssl"]),
        Layout::Caddy | Layout::Caprover => None,
    }
}

/// The proxy redirects to https, although the load balancer in front has ended TLS already.
pub(super) fn redirect_loop(setup: &mut Setup, _: &mut Random) -> Option<Change> {
    if setup.circumstances.entrance != Entrance::TlsInFront {
        return None;
    }
    let words = ["redirect", "redirects", "redirected"];
    match setup.layout() {
        Layout::Traefik => {
            set_label(
                setup,
                "middlewares.to-https.redirectscheme.scheme",
                "https",
                &words,
            );
            Some(set_label(
                setup,
                "routers.api.middlewares",
                "to-https",
                &words,
            ))
        }
        Layout::Dokploy => replace(
            setup,
            "middlewares: []",
            "middlewares: [redirect-to-https]",
            &words,
        ),
        Layout::Caddy => replace(setup, "http://shop.example", "shop.example", &words),
        Layout::Nginx | Layout::Caprover => {
            let forced = "shop.example;\n  if ($scheme = http) { return 302 https://$http_host$request_uri; }";
            replace(setup, "shop.example;", forced, &words)
        }
    }
}

pub(super) fn container_labels(setup: &mut Setup, _: &mut Random) -> Option<Change> {
    if setup.layout() != Layout::Traefik {
        return None;
    }
    let api = &mut setup.services["api"];
    api["labels"] = api["deploy"].as_object_mut()?.remove("labels")?;
    Some(Change::new(
        Kind::Route,
        "api",
        "its labels are not under deploy",
        &["deploy.labels", "container labels"],
    ))
}

pub(super) fn certificate(setup: &mut Setup, random: &mut Random) -> Option<Change> {
    if !setup.circumstances.proxy_ends_tls() {
        return None;
    }
    let (file, flaw) = *random.pick(&[
        ("site-2.crt", "has expired"),
        ("site-3.crt", "is for another name"),
        ("site-4.crt", "is not valid yet"),
    ]);
    for text in setup.files.values_mut() {
        *text = text.replace("site.crt", file);
    }
    if let Some(secrets) = setup.services["front"].get_mut("secrets") {
        secrets[0]["source"] = json!(file);
    }
    Some(Change::new(
        Kind::Name,
        "front",
        format!("its certificate {flaw}"),
        &["certificate"],
    ))
}

pub(super) fn dns_record(setup: &mut Setup, _: &mut Random) -> Option<Change> {
    const FORMER_SERVER: &str = "192.0.2.77";
    setup.wrong_address = Some(FORMER_SERVER);
    Some(Change::new(
        Kind::Name,
        "front",
        format!("the DNS record has {FORMER_SERVER}"),
        &[FORMER_SERVER],
    ))
}
