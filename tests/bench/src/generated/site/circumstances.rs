//! What differs between sites that work, and between the people who ask about them.

use super::super::parts::Random;
use super::application::Application;
use super::layout::Layout;
use serde::Serialize;
use std::fmt;

pub(super) const MANAGER: &str = "node1";
pub(super) const WORKER: &str = "node2";
pub(super) const OUTSIDE: &str = "node3";
pub(super) const MEMBERS: [&str; 2] = [MANAGER, WORKER];

/// How a client gets to the proxy.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
pub(super) enum Entrance {
    Http,
    Https,
    RedirectToHttps,
    /// A load balancer outside the swarm ends TLS.
    TlsInFront,
}

/// Something that looks like trouble and is none.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
pub(super) enum Oddity {
    BasicAuth,
    LoginPage,
    FinishedMigration,
    CronService,
    StoppedApplication,
}

/// The circumstances of one trial.
#[derive(Clone, Debug, Serialize)]
pub struct Circumstances {
    /// The proxy and the way in which services are deployed.
    pub layout: Layout,
    pub(super) application: Application,
    pub(super) entrance: Entrance,
    pub(super) oddities: Vec<Oddity>,
    pub(super) replicas: usize,
    /// Without one, swarm spreads the replicas.
    pub(super) api_node: Option<&'static str>,
    pub(super) proxy_node: &'static str,
    pub(super) db_node: &'static str,
    pub(super) cache_node: &'static str,
    /// Whether the kernel has IPVS.
    pub(super) has_vips: bool,
    pub(super) has_ssh: bool,
    pub(super) has_traffic: bool,
    pub(super) has_access_log: bool,
    /// The time from the end of the change to `run`.
    pub(super) asked_after_seconds: u64,
}

impl Circumstances {
    /// The path that the proxy's route to the shop starts with.
    pub(super) fn start_page(&self) -> &'static str {
        match self.layout {
            Layout::Nginx | Layout::Traefik | Layout::Caddy => "/api/",
            Layout::Dokploy | Layout::Caprover => "/",
        }
    }

    /// An idle site with everything on the manager.
    pub(super) fn plain(layout: Layout) -> Self {
        Self {
            layout,
            application: Application::Shop,
            entrance: Entrance::Https,
            oddities: Vec::new(),
            replicas: 1,
            api_node: Some(MANAGER),
            proxy_node: MANAGER,
            db_node: MANAGER,
            cache_node: MANAGER,
            has_vips: swarm_lab::balances(),
            has_ssh: false,
            has_traffic: false,
            has_access_log: true,
            asked_after_seconds: 0,
        }
    }

    pub(super) fn draw(layout: Layout, is_healthy: bool, random: &mut Random) -> Self {
        let mut oddities = Vec::new();
        if random.one_in(if is_healthy { 3 } else { 8 }) {
            oddities.push(*random.pick(&[Oddity::BasicAuth, Oddity::LoginPage]));
        }
        for oddity in [
            Oddity::FinishedMigration,
            Oddity::CronService,
            Oddity::StoppedApplication,
        ] {
            if random.one_in(if is_healthy { 2 } else { 5 }) {
                oddities.push(oddity);
            }
        }
        let replicas = *random.pick(&[1, 1, 2, 3]);
        let is_spread = replicas > 1 && !random.one_in(3);
        let needs_manager = !matches!(layout, Layout::Nginx | Layout::Caddy);
        Self {
            entrance: *random.pick(&[
                Entrance::Http,
                Entrance::Https,
                Entrance::RedirectToHttps,
                Entrance::TlsInFront,
            ]),
            oddities,
            replicas,
            api_node: (!is_spread).then(|| *random.pick(&MEMBERS)),
            proxy_node: if needs_manager {
                MANAGER
            } else {
                *random.pick(&[MANAGER, MANAGER, WORKER])
            },
            db_node: random.pick::<&str>(&MEMBERS),
            cache_node: random.pick::<&str>(&MEMBERS),
            has_ssh: random.one_in(2),
            has_traffic: random.one_in(2),
            has_access_log: random.one_in(2),
            // A proxy needs up to two seconds to see a change.
            asked_after_seconds: *random.pick(&[3, 3, 3, 10, 10, 30]),
            ..Self::plain(layout)
        }
    }

    pub(super) fn has(&self, oddity: Oddity) -> bool {
        self.oddities.contains(&oddity)
    }

    pub(super) fn proxy_ends_tls(&self) -> bool {
        matches!(self.entrance, Entrance::Https | Entrance::RedirectToHttps)
    }

    /// The published port that serves the pages.
    pub(super) fn port(&self) -> u16 {
        if self.proxy_ends_tls() { 443 } else { 80 }
    }

    /// The platforms publish their proxy in host mode on any kernel.
    pub(super) fn uses_mesh(&self) -> bool {
        self.has_vips && !self.layout.is_platform()
    }

    /// The node that clients connect to. With the routing mesh it is the one without the proxy.
    pub(super) fn entry_node(&self) -> &'static str {
        match self.proxy_node {
            node if !self.uses_mesh() => node,
            MANAGER => WORKER,
            _ => MANAGER,
        }
    }

    /// The URL that a user types.
    pub(super) fn url(&self, path: &str) -> String {
        match self.entrance {
            Entrance::Http | Entrance::RedirectToHttps => format!("http://shop.example{path}"),
            Entrance::Https | Entrance::TlsInFront => format!("https://shop.example{path}"),
        }
    }
}

impl fmt::Display for Circumstances {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self {
            entrance,
            proxy_node,
            replicas,
            db_node,
            cache_node,
            ..
        } = self;
        let api_node = self.api_node.unwrap_or("both");
        write!(
            out,
            "{entrance:?}, proxy {proxy_node}, {replicas} api {api_node}, db {db_node}, cache {cache_node}"
        )?;
        for (is_there, name) in [
            (self.has_ssh, "ssh"),
            (self.has_traffic, "traffic"),
            (self.has_access_log, "access log"),
        ] {
            write!(out, ", {}{name}", if is_there { "" } else { "no " })?;
        }
        for oddity in &self.oddities {
            write!(out, ", {oddity:?}")?;
        }
        write!(out, ", after {} s", self.asked_after_seconds)
    }
}
