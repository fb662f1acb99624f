//! The route of a URL according to the settings alone, if no request was sent.

use super::AnswerBuilder;
use swarm_checks::service::cause::explain_missing_route;
use swarm_facts::connection::request::Url;
use swarm_model::conditions::observe::entrance::{DeclaredRoute, declared_routes};
use swarm_model::conditions::observe::workload::unknown_condition;
use swarm_model::{Clause, Condition, Subject};

impl AnswerBuilder<'_, '_> {
    pub(super) fn show_declared_route(&mut self, url: &Url) {
        let workload = self.show_port(url.port);
        self.show_way_in(url.port, workload, None);
        // Routes are known only of a workload that was examined. Otherwise the answer ends with the port.
        let Some(proxy) = workload.and_then(|name| self.workload(name)) else {
            return;
        };

        let statement = statement!(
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
            // Only this service's labels show the route, and Traefik's own routes were not read, so it may not be loaded.
            // Findings about either end, or a flaw in the labels, count against it.
            if let Some(service) = labelled {
                let ends = [Subject::from(service), Subject::workload(proxy.name)];
                let mut route = self
                    .model
                    .evaluate(&[Condition::Proxy], &|place| ends.contains(place));
                route.add(match explain_missing_route(proxy, url, None, self.ctx) {
                    Some((_, flaw)) => {
                        let reason = Clause::sentence("probably not", flaw.clauses);
                        unknown_condition(Condition::Proxy, &service.name, reason, self.ctx)
                    }
                    None => seen,
                });
                self.show_evaluation(statement.clone(), route);
            } else {
                self.show(statement.clone(), seen);
            }

            for (host, port) in &backends {
                self.show_path(proxy.name, host, *port);
            }
        }
    }
}
