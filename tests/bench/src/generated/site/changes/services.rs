//! Faults in the specification of a service.

use super::typos::mistyped;
use super::{Change, Kind};
use crate::generated::parts::Random;
use crate::generated::site::application::image;
use crate::generated::site::layout::Layout;
use crate::generated::site::setup::Setup;
use serde_json::json;

pub(super) fn published_port(setup: &mut Setup, random: &mut Random) -> Option<Change> {
    let port = setup.circumstances.port();
    let (side, wrong) = (
        *random.pick(&["target", "target", "published"]),
        port + 9000,
    );
    let ports = setup.services["front"]["ports"].as_array_mut()?;
    ports.iter_mut().find(|entry| entry["published"] == port)?[side] = json!(wrong);
    Some(Change::new(
        Kind::Port,
        "front",
        format!("the {side} port {port} becomes {wrong}"),
        &[&wrong.to_string()],
    ))
}

pub(super) fn listener(setup: &mut Setup, random: &mut Random) -> Option<Change> {
    let (name, value) = *random.pick(&[("BIND", "127.0.0.1"), ("PORT", "5173")]);
    setup.services["api"]["environment"][name] = json!(value);
    Some(Change::new(
        Kind::Port,
        "api",
        format!("{name} becomes {value}"),
        &[name, value],
    ))
}

pub(super) fn network(setup: &mut Setup, random: &mut Random) -> Option<Change> {
    let (layout, part) = (setup.layout(), *random.pick(&["api", "api", "db", "front"]));
    setup.services[part]["networks"] = match (layout, part) {
        (Layout::Dokploy | Layout::Caprover, _) => json!([]),
        (Layout::Traefik | Layout::Caddy, "api") => json!(["default"]),
        _ => json!(["backend"]),
    };
    let network = layout.network_of(part);
    Some(Change::new(
        Kind::Connection,
        part,
        format!("it is not on {network}"),
        &[network, "shop_backend"],
    ))
}

pub(super) fn network_not_external(setup: &mut Setup, _: &mut Random) -> Option<Change> {
    if !matches!(setup.layout(), Layout::Traefik | Layout::Caddy) {
        return None;
    }
    setup.joins_proxy_network = false;
    let own = format!("shop_{}", setup.layout().proxy_network());
    Some(Change::new(
        Kind::Connection,
        "api",
        format!("its stack creates {own}"),
        &[&own, "external"],
    ))
}

pub(super) fn database_address(setup: &mut Setup, random: &mut Random) -> Option<Change> {
    let (name, value) = *random.pick(&[
        ("DB_HOST", "localhost"),
        ("DB_HOST", "postgres"),
        ("DB_PORT", "15432"),
        ("REDIS_URL", "redis://redis:6379/2"),
    ]);
    setup.services["api"]["environment"][name] = json!(value);
    Some(Change::new(
        Kind::Connection,
        "api",
        format!("{name} becomes {value}"),
        &[name],
    ))
}

pub(super) fn no_task(setup: &mut Setup, random: &mut Random) -> Option<Change> {
    let api = &mut setup.services["api"];
    let (place, value, word) = match random.pick(&[0, 1, 2, 3]) {
        0 => (&mut api["image"], json!(image("shop:2")), "shop:2"),
        1 => (
            &mut api["command"],
            json!(["python3", "/app/server.py"]),
            "/app/server.py",
        ),
        2 => (
            &mut api["deploy"]["placement"]["constraints"],
            json!(["node.labels.tier==web"]),
            "tier",
        ),
        _ => (
            &mut api["healthcheck"],
            json!({"test": ["CMD", "curl", "-f", "localhost:8000"], "interval": "1s"}),
            "curl",
        ),
    };
    let change = Change::new(
        Kind::Port,
        "api",
        format!("it is deployed with {value}"),
        &[word],
    );
    *place = value;
    Some(change)
}

pub(super) fn large_header(setup: &mut Setup, _: &mut Random) -> Option<Change> {
    if !matches!(setup.layout(), Layout::Nginx | Layout::Caprover) {
        return None;
    }
    setup.services["api"]["environment"]["PRELOAD_LINKS"] = json!("all");
    let words = ["proxy_buffer_size", "PRELOAD_LINKS"];
    Some(Change::new(
        Kind::Application,
        "front",
        "the API's headers outgrow its buffer",
        &words,
    ))
}

pub(super) fn limit(setup: &mut Setup, random: &mut Random) -> Option<Change> {
    let service = &mut setup.services["api"];
    let limits = &mut service["deploy"]["resources"];
    *limits = json!({"limits": {}});
    let (place, value, words): (_, _, &[&str]) = match random.pick(&[0, 1, 2, 3, 4]) {
        0 => (&mut limits["limits"]["cpus"], json!("0.01"), &["CPU"]),
        1 => (
            &mut limits["limits"]["memory"],
            json!(random.pick(&["48M", "64M"])),
            &["memory"],
        ),
        2 => (
            &mut limits["limits"]["pids"],
            json!(random.pick(&[1, 2])),
            &["pids", "processes"],
        ),
        3 => (
            &mut service["ulimits"]["nofile"],
            json!(random.pick(&[7, 9])),
            &["nofile", "open files"],
        ),
        _ => {
            let mut mounts = service["volumes"].as_array().cloned().unwrap_or_default();
            mounts.push(json!({"type": "tmpfs", "target": "/dev/shm", "tmpfs": {"size": 65536}}));
            (&mut service["volumes"], json!(mounts), &["/dev/shm"])
        }
    };
    let change = Change::new(
        Kind::Application,
        "api",
        format!("{} {value}", words[0]),
        words,
    );
    *place = value;
    Some(change)
}

pub(super) fn mount(setup: &mut Setup, random: &mut Random) -> Option<Change> {
    let service = &mut setup.services["api"];
    let mount = &mut service["volumes"][*random.pick(&[0, 1])];
    let old = mount.as_str().unwrap_or_default().to_owned();
    let (source, target) = old.split_once(':').unwrap_or_default();
    let ways = [
        format!("{old}:ro"),
        format!("{source}:{}", mistyped(target, random)),
        format!("/srv/site/empty:{target}"),
    ];
    *mount = json!(random.pick(&ways));
    Some(Change::new(
        Kind::Application,
        "api",
        format!("{old} becomes {mount}"),
        &[target],
    ))
}
