//! The hops of an application that was asked over HTTP: at which names and addresses it answers, and what it says of its cluster.

use super::{AnswerBuilder, State};
use swarm_facts::app::{App, HttpProbe, Program};
use swarm_model::Condition;
use swarm_model::phrase::join_names;

impl AnswerBuilder<'_, '_> {
    /// The hops of the first task of the service that was asked.
    pub(super) fn app(&mut self, service: &str) {
        let all =
            self.ctx.snapshot.hosts.iter().filter_map(|host| host.apps.get().ok()).flat_map(|it| &it.apps);
        let Some(app) = all.filter(|it| it.service_name == service).find(|it| !it.http_probes.is_empty())
        else {
            return;
        };
        let title = Program::named(&app.program).map_or(service, |program| program.title);
        let (answered, failed): (Vec<_>, Vec<_>) = first_requests(app).partition(|it| it.result.is_ok());
        for probe in &answered {
            let status = probe.result.as_ref().map_or(0, |reply| reply.status);
            self.hop(
                Condition::Listening,
                service,
                State::Holds,
                format!("{title} answers at {}", authority(probe)),
                format!("{}: HTTP {status}", probe.target),
            );
        }
        let places = join_names(&failed.iter().map(|it| authority(it)).collect::<Vec<_>>());
        match (answered.is_empty(), failed.is_empty()) {
            // A busy server answers too late; its sockets and the findings say whether it is broken.
            (true, _) => self.hop(
                Condition::Listening,
                service,
                State::Unknown,
                format!("{title} answers"),
                format!("no answer at {places}"),
            ),
            (false, false) => self.hop(
                Condition::Listening,
                service,
                State::Holds,
                format!("{title} listens only there"),
                format!("no answer at {places}"),
            ),
            (false, true) => {}
        }
        if let Some(cluster) = app.membership().filter(|it| it.clustered) {
            let state = if cluster.connected_to_cluster { State::Holds } else { State::Broken };
            let nodes = format!(
                "{} of {} nodes are connected",
                cluster.connected_node_count, cluster.total_node_count
            );
            self.hop(
                Condition::AppCluster,
                service,
                state,
                statement!("{title} is in its cluster", "{title} is not in its cluster"),
                nodes,
            );
        }
    }
}

/// The request that goes to every name and address.
fn first_requests(app: &App) -> impl Iterator<Item = &HttpProbe> {
    let path = |probe: &HttpProbe| probe.url.splitn(4, '/').nth(3).map(str::to_owned);
    let first = app.http_probes.first().and_then(path);
    app.http_probes.iter().filter(move |it| it.host.is_none() && path(it) == first)
}

fn authority(probe: &HttpProbe) -> &str {
    probe.url.split('/').nth(2).unwrap_or_default()
}
