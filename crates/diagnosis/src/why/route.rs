//! The route of a URL by the settings alone, where no request was sent.

use super::AnswerBuilder;
use swarm_checks::service::serving::unrouted;
use swarm_facts::connection::request::Url;
use swarm_model::conditions::observe::entrance::{DeclaredRoute, declared_routes};
use swarm_model::conditions::observe::workload::unseen;
use swarm_model::{Condition, Subject};

impl AnswerBuilder<'_, '_> {
    pub(super) fn url(&mut self, url: &Url) {
        let workload = self.port(url.port);
        self.way_from_outside(url.port, workload, None);
        let Some(proxy) = workload.and_then(|name| self.client_service(name)) else {
            return;
        };
        let what = statement!(
            "{} has a route for {}",
            "{} has no working route for {}",
            proxy.name,
            url.host
        );
        for DeclaredRoute {
            seen,
            backends,
            labelled,
        } in declared_routes(proxy, url, self.ctx)
        {
            if let Some(service) = labelled {
                let ends = [Subject::from(service), Subject::workload(proxy.name)];
                let mut route = self
                    .model
                    .evaluate(&[Condition::Proxy], &|place| ends.contains(place));
                route.add(
                    unrouted(proxy, url, None, self.ctx).map_or(seen, |(_, flaw)| {
                        unseen(
                            Condition::Proxy,
                            &service.name,
                            format!("probably not{}", flaw.clause),
                            self.ctx,
                        )
                    }),
                );
                self.present(what.clone(), route);
            } else {
                self.show(what.clone(), seen);
            }
            backends
                .iter()
                .for_each(|(host, port)| self.follow(proxy.name, host, *port));
        }
    }
}
