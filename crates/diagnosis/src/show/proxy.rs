//! The routes of a proxy, and the facts of a plain container.

use super::SheetBuilder;
use super::sheet::{Row, Section, join_present, row};
use swarm_facts::NodeName;
use swarm_facts::connection::Client;
use swarm_facts::connection::routes::{Route, RouteTable};
use swarm_model::paths::{RunningWorkload, listening, place_of, stopped_container};

const MAX_ROUTES: usize = 200;

pub(super) fn routes(table: &RouteTable) -> Section {
    let mut routes: Vec<&Route> = table.routes.iter().collect();
    // Routes that failed to load come first.
    routes.sort_by_key(|route| (route.is_loaded != Some(false), &route.hosts));
    let unread = table.unread.iter().map(|why| row("not seen", why));
    Section::up_to(
        MAX_ROUTES,
        "Routes",
        unread.chain(routes.into_iter().map(route_row)),
    )
    .untrusted()
}

fn route_row(route: &Route) -> Row {
    let mut parts = Vec::new();
    if route.is_loaded == Some(false) {
        parts.push("not loaded".to_owned());
        parts.extend(route.errors.first().cloned());
    }
    if route.backends.is_empty() {
        parts.push("no backend".to_owned());
    } else {
        parts.push(format!("to {}", join_present(&route.backends)));
    }
    if !route.ports.is_empty() {
        parts.push(format!(
            "port {}{}",
            join_present(&route.ports),
            if route.tls { " with TLS" } else { "" }
        ));
    }
    parts.push(place_of(route));
    row(route, parts.join("; "))
}

impl SheetBuilder<'_> {
    /// The facts of a container that belongs to no service. The section is empty for a service.
    pub(super) fn plain_container(
        &self,
        name: &str,
        workload: Option<&RunningWorkload<'_>>,
    ) -> Section {
        let rows = if let Some(workload) = workload
            && workload.is_plain()
            && let Some((container, node)) = workload.container
        {
            self.running_container_rows(container, node)
        } else {
            self.stopped_container_rows(name)
        };
        Section::new("Plain container", rows).untrusted()
    }

    fn running_container_rows(&self, container: &Client, node: &NodeName) -> Vec<Row> {
        let networks = container
            .attachments
            .iter()
            .map(|attachment| &attachment.name);
        let ports = container
            .published
            .iter()
            .map(|(outside, inside)| format!("{outside}:{inside}"));
        vec![
            row("runs on", node),
            row("started", self.ago(container.started)),
            row("image", container.image.as_deref().unwrap_or_default()),
            row("networks", join_present(networks)),
            row("ports", join_present(ports)),
            row(
                "listens on",
                listening::describe_sockets(&container.listeners),
            ),
        ]
    }

    fn stopped_container_rows(&self, name: &str) -> Vec<Row> {
        let Some((host, stopped)) = stopped_container(name, &self.ctx) else {
            return Vec::new();
        };

        let exit = format!(
            "on {} {}, with exit code {}",
            host.name,
            self.ago(stopped.ended),
            stopped.exit_code
        );
        let mut rows = vec![
            row("stopped", exit),
            row("image", &stopped.image),
            row("networks", join_present(&stopped.networks)),
            row("ports", join_present(&stopped.ports)),
        ];
        for error in stopped.errors.iter().chain([&stopped.start_error]) {
            rows.push(row("error", error));
        }
        rows
    }
}
