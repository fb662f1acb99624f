//! The path to a host that is no known server: a mistyped name, an outdated address, the node, or a host outside the swarm.
//!
//! The first question is whether the name resolves, and the second whether the connection succeeds. A probe answers both if there is
//! one. Otherwise the client's log has to.

use super::{PathFailure, Trace};
use crate::CheckContext;
use crate::apps::workload::{base_name, is_stateful};
use crate::paths::bridge::find_shadowing_bridge;
use crate::paths::node::NodePort;
use crate::paths::target::{implied_ports, known_networks, usual_port};
use std::net::IpAddr;
use swarm_facts::connection::{Error, Origin};
use swarm_facts::link::Outcome;
use swarm_facts::only;
use swarm_facts::service::Service;

impl<'a> Trace<'a, '_> {
    pub(super) fn find_unknown_host_fault(
        &self,
        ctx: &CheckContext<'a>,
    ) -> Option<PathFailure<'a>> {
        let was_probed = self.probe().is_some();
        let is_unresolved = if was_probed {
            self.lookup_failed()
        } else {
            self.seems_unresolved(ctx)
        };
        if is_unresolved {
            return Some(self.explain_unresolved_name(ctx));
        }

        let fails_to_connect = if was_probed {
            !self.has_connected()
        } else {
            self.keeps_failing(ctx)
        };
        if fails_to_connect {
            self.explain_failed_connection(ctx)
        } else {
            None
        }
    }

    /// Decides without a probe whether the name fails to resolve.
    fn seems_unresolved(&self, ctx: &CheckContext<'a>) -> bool {
        let Some(service) = self.workload.service else {
            return false;
        };

        // The members of a cluster call each other by hostnames such as `db{{.Task.Slot}}`, and miss one while it restarts.
        let mut templates = ctx
            .known_services()
            .iter()
            .filter_map(|it| it.hostname.as_ref()?.split_once("{{.Task.Slot}}"));
        if templates.any(|(start, _)| {
            !start.is_empty()
                && self
                    .dependency
                    .host
                    .strip_prefix(start)
                    .is_some_and(|rest| rest.starts_with(char::is_numeric))
        }) {
            return false;
        }

        let is_lookup_error_logged = !self.is_address()
            && self
                .failure()
                .is_some_and(|failure| failure.error == Error::Unresolved);
        if is_lookup_error_logged && self.keeps_failing(ctx) {
            return true;
        }

        // A manager cannot resolve names for a task on another node, but it knows the names of all services.
        // A database with a short name has to be one of those, unless `extra_hosts` defines the name.
        let was_examined_from_inside = self.workload.container.is_some();
        let should_be_service = !was_examined_from_inside
            && self.dependency.is_inner_database()
            && service.hosts.is_empty();
        (is_lookup_error_logged || should_be_service) && self.guess_meant_service(ctx).is_some()
    }

    fn explain_unresolved_name(&self, ctx: &CheckContext<'a>) -> PathFailure<'a> {
        if self.dependency.host.ends_with(".docker.internal") {
            PathFailure::DesktopName
        } else if self.wanted_name().contains('.') {
            // A name with a dot is taken for a host outside the swarm.
            PathFailure::Outside(None)
        } else {
            PathFailure::NoSuchName(self.guess_meant_service(ctx))
        }
    }

    fn explain_failed_connection(&self, ctx: &CheckContext<'a>) -> Option<PathFailure<'a>> {
        // Vacant means that the address is in an overlay of the client, but nothing has it.
        let is_vacant = self.address().is_some_and(|addr| self.is_vacant(addr, ctx));

        if let Some(addr) = self.address()
            && let Some(service) = self.find_former_owner(addr, ctx)
        {
            return Some(PathFailure::Gone(service, addr));
        }
        if let Some(port) = NodePort::find(self, ctx) {
            return Some(PathFailure::OfNode(port));
        }
        if let Some(fault) = self
            .find_shadowing_overlay(ctx)
            .or_else(|| find_shadowing_bridge(self, ctx))
        {
            return Some(fault);
        }

        // The members of a cluster keep trying a peer that has ended, so a vacant overlay address alone is no fault.
        if is_vacant {
            return None;
        }
        let probe = self.connects().next()?;
        Some(PathFailure::Outside(Some(probe.outcome.clone())))
    }

    /// Finds an overlay of the client whose subnet covers the address of a host outside the swarm.
    fn find_shadowing_overlay(&self, ctx: &CheckContext<'a>) -> Option<PathFailure<'a>> {
        let probed_addr = self.connects().next().map(|connect| connect.addr);
        let addr = probed_addr
            .or(self.address())
            .or_else(|| last_address_in(&self.failure()?.line))?;

        let client_networks = self.workload.networks();
        // A port in the routing mesh attaches the task to the ingress network, which the service does not list.
        let is_in_mesh = self
            .workload
            .service
            .is_some_and(|service| service.ports.iter().any(|port| port.ingress));
        let overlay = known_networks(ctx)
            .filter(|network| {
                client_networks.contains(&network.id.as_str()) || (network.ingress && is_in_mesh)
            })
            .find(|network| network.driver == "overlay" && network.subnet_of(addr).is_some())?;

        let is_endpoint = overlay
            .records
            .iter()
            .flatten()
            .any(|record| record.addr == addr);
        let is_refused = self
            .connects()
            .any(|connect| matches!(connect.outcome, Outcome::Refused { .. }));
        let is_outside = match self.address() {
            // Require a setting with the address, because one from the log or a socket may be that of a forgotten task.
            Some(_) => !self.is_only_observed() && !is_endpoint,
            // A dotted name is meant for outside. If an endpoint happens to have the address, only a refusal shows the mix-up.
            None if self.dependency.host.contains('.') => !is_endpoint || is_refused,
            // A short name can lead outside through a search domain or the hosts file. Require the overlay's records to be known,
            // since only they show that it is no endpoint.
            None => self.resolved().is_some() && overlay.records.is_some() && !is_endpoint,
        };
        is_outside.then_some(PathFailure::Shadowed(overlay, addr))
    }

    /// Guesses which service on the client's networks a wrong name stands for.
    pub(in crate::paths) fn guess_meant_service(
        &self,
        ctx: &CheckContext<'a>,
    ) -> Option<&'a Service> {
        // Compose calls a container `shop_db_1`, and swarm ignores `container_name`. So drop a trailing number.
        let host = normalize_name(self.wanted_name());
        let host = host
            .trim_end_matches(|char: char| char.is_ascii_digit())
            .trim_end_matches('_');
        let by_name = self
            .neighbours(ctx)
            .find(|service| service.names().any(|name| resembles(name, host)));
        if by_name.is_some() {
            return by_name;
        }

        // Without a port, the name tells the kind of server: `mysql` for a MariaDB, `database` for any.
        let ports = match self.dependency.port {
            Some(port) => vec![port],
            None => implied_ports(host),
        };
        let with_port = self
            .neighbours(ctx)
            .filter(|service| usual_port(&service.image).is_some_and(|port| ports.contains(&port)));
        if let Some(service) = only(with_port) {
            return Some(service);
        }

        // Swarm ignores `links`, whose aliases need not resemble any name. A proxy probably means the only application in its stack.
        if !self.is_upstream_of_proxy() {
            return None;
        }
        let stack = self.workload.service?.stack()?;
        only(
            self.neighbours(ctx)
                .filter(|service| service.stack() == Some(stack) && !is_stateful(&service.image)),
        )
    }

    fn is_upstream_of_proxy(&self) -> bool {
        const PROXY_IMAGES: [&str; 3] = ["nginx", "caddy", "haproxy"];

        matches!(self.dependency.origin, Origin::File { proxy: Some(_), .. })
            || self
                .workload
                .service
                .is_some_and(|service| PROXY_IMAGES.contains(&base_name(&service.image)))
            || self
                .failure()
                .is_some_and(|failure| failure.line.contains("upstream"))
    }
}

fn last_address_in(line: &str) -> Option<IpAddr> {
    line.rsplit(|char: char| !char.is_ascii_digit() && char != '.')
        .find_map(|word| word.parse().ok())
}

fn normalize_name(name: &str) -> String {
    name.to_ascii_lowercase().replace(['-', '.'], "_")
}

/// Whether a name differs from a normalized host only by a prefix or a few typos.
fn resembles(name: &str, host: &str) -> bool {
    const CHARS_PER_TYPO: usize = 4;

    let name = normalize_name(name);
    name.ends_with(&format!("_{host}"))
        || host.ends_with(&format!("_{name}"))
        || strsim::osa_distance(&name, host) <= host.len() / CHARS_PER_TYPO
}
