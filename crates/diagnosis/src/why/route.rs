//! The hops of a request from outside: the published port, and the route of the proxy behind it.

use super::{AnswerBuilder, State};
use swarm_facts::NodeName;
use swarm_facts::connection::Origin;
use swarm_facts::connection::request::Url;
use swarm_facts::connection::router::Router;
use swarm_facts::host::Protocol;
use swarm_facts::service::{Service, base_name};
use swarm_model::Condition;
use swarm_model::Subject;
use swarm_model::conditions::observe::Observer;
use swarm_model::paths::{Server, listening};

impl<'a> AnswerBuilder<'a, '_> {
    /// Returns the service behind the port.
    pub(super) fn port(&mut self, number: u16) -> Option<&'a Service> {
        let what = format!("port {number} is published");
        let services = match self.ctx.snapshot.services.get() {
            Ok(services) => services,
            Err(gap) => {
                self.hop(State::Unknown, what, format!("the list of services: {}", gap.why));
                return None;
            }
        };
        let publishes =
            |service: &'a Service| Some((service, service.ports.iter().find(|it| it.published == number)?));
        let Some((service, port)) = services.value.iter().find_map(publishes) else {
            if let Some((node, program)) = self.program_with_port(number) {
                self.hop(
                    State::Holds,
                    format!("port {number} is open"),
                    format!("{program} listens on {node}, outside the swarm"),
                );
                return None;
            }
            let inside = services
                .iter()
                .find_map(|it| Some((it, it.ports.iter().find(|port| port.target == number)?)));
            let instead = inside.map(|(service, port)| {
                format!("; {} publishes its port {number} as {}", service.name, port.published)
            });
            self.hop(State::Broken, what, format!("no service publishes it{}", instead.unwrap_or_default()));
            return None;
        };
        let mode = if port.ingress { "on every node" } else { "only on the nodes of its tasks" };
        self.hop(State::Holds, what, format!("by {}, {mode}", service.name));
        if port.ingress {
            self.mesh();
        }
        let server = Server::of(service, &[], self.ctx);
        if self.runs(&server) && port.protocol == Some(Protocol::Tcp) {
            self.published(&server, port);
        }
        Some(service)
    }

    /// The program on an examined host that has the port.
    fn program_with_port(&self, port: u16) -> Option<(&'a NodeName, &'a str)> {
        self.ctx.snapshot.hosts.iter().find_map(|host| {
            let listeners = host.listeners.items();
            listening::sockets(listeners).find(|socket| socket.port == port && !socket.addr.is_loopback())?;
            let program = listening::owner(listeners, port);
            Some((&host.name, if program.is_empty() { "a program" } else { program }))
        })
    }

    /// The port, and what the service behind it forwards to or needs.
    pub(super) fn behind_port(&mut self, number: u16) {
        if let Some(caller) = self.port(number).and_then(|service| self.caller(&service.name)) {
            self.dependencies(caller);
        }
    }

    /// The route of a URL by the settings alone.
    pub(super) fn url(&mut self, url: &Url) {
        let host = &url.host;
        let Some(proxy) = self.port(url.port) else { return };
        let Some(caller) = self.caller(&proxy.name) else { return };
        let what = format!("{} has a route for {host}", proxy.name);
        if base_name(&proxy.image) == "traefik" {
            let Some(Router { service, .. }) = Router::taking(url, self.ctx.snapshot.services.items()) else {
                return self.hop(
                    State::Unknown,
                    what,
                    "no rule in a label is known to match; a file of Traefik may have one",
                );
            };
            let ends = [Subject::from(service), Subject::from(proxy)];
            let mut route = self.model.evaluate(&[Condition::Proxy], &|place| ends.contains(place));
            let label = Ok(match swarm_checks::service::serving::unrouted(caller, url, None, self.ctx) {
                Some((_, lead)) => (State::Unknown, format!("probably not{}", lead.clause)),
                None => (State::Holds, format!("a label of {} has a rule for it", service.name)),
            });
            route.add(Observer::of_swarm(self.ctx.snapshot).reads(Condition::Proxy, service.into(), label));
            self.present(&what, route);
            return self.follow(caller, &service.name, service.traefik_port().map(|(_, port)| port));
        }
        let upstreams = caller.dependencies.iter().filter_map(|it| match &it.origin {
            Origin::File { proxy: Some(_), sites, .. } => Some((it, sites)),
            _ => None,
        });
        let named: Vec<_> =
            upstreams.clone().filter(|(_, sites)| sites.iter().any(|it| url.is_for(it))).collect();
        let chosen =
            if named.is_empty() { upstreams.filter(|(_, sites)| sites.is_empty()).collect() } else { named };
        if chosen.is_empty() && caller.container.is_none() {
            return self.not_examined(what, &Server::of(proxy, &[], self.ctx).instances);
        }
        if chosen.is_empty()
            && caller
                .dependencies
                .iter()
                .any(|known| matches!(known.origin, Origin::File { proxy: Some(_), .. }))
        {
            return self.hop(State::Unknown, what, "none of the routes that were understood has this host");
        }
        for (upstream, _) in chosen {
            self.hop(State::Holds, what.clone(), format!("to {upstream}"));
            self.follow(caller, &upstream.host, upstream.port);
        }
    }
}
