//! The route of a URL by the settings alone, where no request was sent.

use super::{AnswerBuilder, State};
use swarm_facts::connection::Origin;
use swarm_facts::connection::request::Url;
use swarm_facts::connection::router::Router;
use swarm_facts::service::base_name;
use swarm_model::conditions::observe::Observer;
use swarm_model::paths::Server;
use swarm_model::{Condition, Subject};

impl AnswerBuilder<'_, '_> {
    pub(super) fn url(&mut self, url: &Url) {
        let workload = self.port(url.port);
        self.way_from_outside(url.port, workload, None);
        let Some(caller) = workload.and_then(|name| self.caller(name)) else { return };
        let what =
            statement!("{} has a route for {}", "{} has no working route for {}", caller.name, url.host);
        if let Some(table) = caller.routing().filter(|table| !table.routes.is_empty()) {
            let mut published = caller.published().into_iter();
            let port =
                published.find(|(outside, _)| *outside == url.port).map_or(url.port, |(_, inside)| inside);
            let routes = table.taking(&Url { port, ..url.clone() });
            if routes.is_empty() {
                self.hop(
                    Condition::Settings,
                    caller.name,
                    State::Unknown,
                    what.clone(),
                    "none of the routes that were read matches",
                );
            }
            for route in routes {
                let state = if route.is_loaded == Some(false) { State::Unknown } else { State::Holds };
                self.hop(
                    Condition::Settings,
                    caller.name,
                    state,
                    what.clone(),
                    format!("in {}", swarm_model::paths::place_of(route)),
                );
                route
                    .backends
                    .iter()
                    .for_each(|backend| self.follow(caller, &backend.host, Some(backend.port)));
            }
            return;
        }

        // A bundle of an earlier release has only the labels and the servers in the files.
        let Some(proxy) = caller.service else {
            return self.hop(
                Condition::Settings,
                caller.name,
                State::Unknown,
                what,
                "its routes were not read",
            );
        };
        if base_name(&proxy.image) == "traefik" {
            let Some(Router { service, .. }) = Router::taking(url, self.ctx.snapshot.services.items()) else {
                return self.hop(
                    Condition::Settings,
                    caller.name,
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
            self.present(what, route);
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
            return self.not_examined(Condition::Proxy, what, &Server::of(proxy, &[], self.ctx));
        }
        if chosen.is_empty()
            && caller
                .dependencies
                .iter()
                .any(|known| matches!(known.origin, Origin::File { proxy: Some(_), .. }))
        {
            return self.hop(
                Condition::Settings,
                caller.name,
                State::Unknown,
                what,
                "none of the routes that were understood has this host",
            );
        }
        for (upstream, _) in chosen {
            self.hop(Condition::Settings, caller.name, State::Holds, what.clone(), format!("to {upstream}"));
            self.follow(caller, &upstream.host, upstream.port);
        }
    }
}
