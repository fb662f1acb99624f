//! A client that connects to `localhost`, which inside a container is only that container.

use super::{PathFailure, Trace};
use crate::CheckContext;
use crate::paths::listening::find_listener_mismatch;
use crate::paths::{Server, usual_port};
use std::net::{Ipv4Addr, Ipv6Addr};
use swarm_facts::service::Service;

impl<'a> Trace<'a, '_> {
    pub(super) fn find_loopback_fault(&self, ctx: &CheckContext<'a>) -> Option<PathFailure<'a>> {
        let client = self.workload;
        let port = self.dependency.port?;
        // `localhost` is right if the client has the port itself, or if it uses the host network, where that name means the node.
        if self.client_listens_on(port) || self.has_connected() || client.is_on_host(ctx) {
            return None;
        }

        let networks = client.networks();
        let meant = self
            .neighbours(ctx)
            .find(|service| serves_port(service, port, &networks, ctx));
        // The address alone proves nothing: a neighbour must have the port, or the client's sockets or log must show the failure.
        let was_examined_from_inside = client.container.is_some();
        let is_confirmed = meant.is_some() || was_examined_from_inside || self.keeps_failing(ctx);
        is_confirmed.then_some(PathFailure::Itself(meant))
    }

    fn client_listens_on(&self, port: u16) -> bool {
        let client = self.workload;
        let loopback = [Ipv4Addr::LOCALHOST.into(), Ipv6Addr::LOCALHOST.into()];

        let has_socket = client.container.is_some_and(|(container, _)| {
            find_listener_mismatch(&container.listeners, &loopback, port).is_none()
        });
        let announces_port = client.log_source.is_some_and(|(container, _)| {
            container.announced.iter().any(|socket| socket.port == port)
        });
        has_socket || announces_port
    }
}

/// Whether the image, published ports, log or sockets of a service show that it has this port.
fn serves_port<'a>(
    service: &'a Service,
    port: u16,
    networks: &[&str],
    ctx: &CheckContext<'a>,
) -> bool {
    let server = Server::of(service, networks, ctx);
    let is_published = service
        .ports
        .iter()
        .any(|mapping| mapping.published == port || mapping.target == port);
    let is_announced = server.announced.iter().any(|socket| socket.port == port);
    let has_socket = server.instances.iter().any(|task| {
        task.netns.is_some_and(|netns| {
            find_listener_mismatch(&netns.listeners, &task.addrs, port).is_none()
        })
    });

    usual_port(&service.image) == Some(port) || is_published || is_announced || has_socket
}
