//! A site that fails only some requests. The one that the doctor sent may have been lucky, and the access log shows the others.

use super::{AnswerBuilder, State};
use swarm_checks::service::serving::servers;
use swarm_facts::SignedDuration;
use swarm_facts::connection::access::{Requests, route};
use swarm_facts::connection::request::Url;
use swarm_model::Condition;

/// The age up to which a failure shows the present.
const MAX_FAILURE_AGE: SignedDuration = SignedDuration::from_secs(20);

impl AnswerBuilder<'_, '_> {
    /// Adds an unknown hop if other requests on the route of the URL keep failing between those that succeed.
    pub(super) fn intermittent_failures(&mut self, url: &Url, server: &str) {
        let Some(proxy) = self.caller(server) else { return };
        let Some((logged, _)) = proxy.read else { return };
        let route = route(&url.path);
        // Every site has an occasional error.
        let is_unsteady = |requests: &&Requests| {
            requests.route == route
                && requests.failed >= 2
                && requests.failed * 10 >= requests.total
                && requests.lapsed.is_some()
                && self.ctx.age_of(requests.lapsed) <= MAX_FAILURE_AGE
        };
        let Some(Requests { failed, total, .. }) = logged.requests.iter().find(is_unsteady) else { return };
        let detail = format!("{failed} of the last {total} for {route} failed, says the log of {server}");
        self.hop(Condition::Serving, server, State::Unknown, "other requests succeed", detail);
        self.suspect(server);
        let tasks = servers(proxy, self.ctx).into_iter().flat_map(|behind| behind.instances);
        self.answer
            .elsewhere
            .extend(tasks.filter_map(|task| task.node).filter(|node| !self.ctx.is_examined(node)));
    }
}
