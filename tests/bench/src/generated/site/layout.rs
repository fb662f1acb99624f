//! The five ways to run the site, and the names that each gives to its parts.

use serde::Serialize;
use std::str::FromStr;

/// The proxy, and the way in which services are deployed.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
#[serde(rename_all = "lowercase")]
pub enum Layout {
    /// One stack, with nginx in it.
    Nginx,
    /// Traefik in a stack of its own, with routes in labels.
    Traefik,
    /// Caddy in a stack of its own, with a Caddyfile.
    Caddy,
    /// Traefik as a plain container, with routes in files. Services belong to no stack.
    Dokploy,
    /// nginx as a service, with generated files. Services belong to no stack.
    Caprover,
}

impl Layout {
    /// Every layout.
    pub const ALL: [Self; 5] = [
        Self::Nginx,
        Self::Traefik,
        Self::Caddy,
        Self::Dokploy,
        Self::Caprover,
    ];

    /// Its name on the command line.
    #[must_use]
    pub fn name(self) -> &'static str {
        match self {
            Self::Nginx => "nginx",
            Self::Traefik => "traefik",
            Self::Caddy => "caddy",
            Self::Dokploy => "dokploy",
            Self::Caprover => "caprover",
        }
    }

    /// Its proxy, if that comes from conda-forge.
    #[must_use]
    pub fn conda_package(self) -> Option<&'static str> {
        match self {
            Self::Traefik | Self::Dokploy => Some("traefik"),
            Self::Caddy => Some("caddy"),
            Self::Nginx | Self::Caprover => None,
        }
    }

    pub(super) fn is_platform(self) -> bool {
        matches!(self, Self::Dokploy | Self::Caprover)
    }

    /// The overlay between the proxy and the API.
    pub(super) fn proxy_network(self) -> &'static str {
        match self {
            Self::Nginx => "shop_default",
            Self::Traefik => "traefik-public",
            Self::Caddy => "caddy",
            Self::Dokploy => "dokploy-network",
            Self::Caprover => "captain-overlay-network",
        }
    }

    /// The overlay on which a part of the site gets its requests.
    pub(super) fn network_of(self, part: &str) -> &'static str {
        if self.is_platform() || matches!(part, "front" | "api") {
            self.proxy_network()
        } else {
            "shop_default"
        }
    }

    /// The stack of a part, in a layout that has stacks.
    pub(super) fn stack_of(self, part: &str) -> &'static str {
        if part == "front" && self != Self::Nginx {
            "edge"
        } else {
            "shop"
        }
    }

    /// The name of the service or container.
    pub(super) fn workload(self, part: &str) -> String {
        match (self, part) {
            (Self::Dokploy, "front") => "dokploy-traefik".to_owned(),
            (Self::Dokploy, "panel") => "dokploy".to_owned(),
            (Self::Dokploy, _) => format!("shop-{part}-k3x9qa"),
            (Self::Caprover, "front") => "captain-nginx".to_owned(),
            (Self::Caprover, "panel") => "captain-captain".to_owned(),
            (Self::Caprover, _) => format!("srv-captain--{part}"),
            _ => format!("{}_{part}", self.stack_of(part)),
        }
    }

    /// The name by which the API connects to a part.
    pub(super) fn host(self, part: &str) -> String {
        if self.is_platform() {
            self.workload(part)
        } else {
            part.to_owned()
        }
    }

    /// The name by which the proxy connects to a part.
    pub(super) fn backend(self, part: &str) -> String {
        if self == Self::Nginx {
            part.to_owned()
        } else {
            self.workload(part)
        }
    }
}

impl FromStr for Layout {
    type Err = String;

    fn from_str(name: &str) -> Result<Self, String> {
        let found = Self::ALL.into_iter().find(|layout| layout.name() == name);
        found.ok_or_else(|| format!("the layouts are {}", Self::ALL.map(Self::name).join(", ")))
    }
}
