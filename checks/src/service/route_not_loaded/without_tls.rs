//! Finds routes on the HTTPS port that accept only plain HTTP.

use super::{Absence, assess_absence, describe_declaration, report};
use swarm_facts::connection::routes::{Route, RouteTable};
use swarm_facts::connection::{FileLine, Proxy};
use swarm_model::Change;
use swarm_model::ServiceChange;
use swarm_model::paths::{RunningWorkload, edit_address_steps, place_of};
use swarm_model::service_change::update_command;
use swarm_model::{CheckContext, Findings, Subject, Target, shell_quote};

pub(super) fn report_all<'a>(
    table: &'a RouteTable,
    proxy: &RunningWorkload<'a>,
    ctx: &CheckContext<'a>,
    out: &mut Findings<'_>,
) {
    for route in table
        .routes
        .iter()
        .filter(|route| lacks_tls(route, table, proxy))
    {
        let has_no_task = matches!(assess_absence(route, proxy, ctx), Absence::Expected);
        if !has_no_task {
            report_router(route, proxy, ctx, out);
        }
    }

    if let Some((route, listen)) = find_listen_without_ssl(table, proxy) {
        let FileLine { path, line, .. } = &listen;
        let summary = format!(
            "{} speaks plain HTTP on port 443 because `listen 443` lacks ssl in line {line} of {path}",
            proxy.name
        );
        let remedy = remedy!("paths/add-listen-ssl", proxy.node(), name = proxy.name)
            .then(edit_address_steps(proxy, &listen, "443 ssl", ctx));
        out.report(
            Subject::workload(proxy.name),
            summary,
            proxy.evidence(describe_declaration(route)),
        )
        .remedy(remedy);
    }
}

/// Finds the `listen 443` of nginx that lacks `ssl`. If any server has `ssl`, TLS is on for all servers on that port.
fn find_listen_without_ssl<'a>(
    table: &'a RouteTable,
    proxy: &RunningWorkload<'_>,
) -> Option<(&'a Route, FileLine)> {
    let has_tls = table
        .routes
        .iter()
        .any(|route| route.tls && route.has_port(443));
    // A file that could not be read may have the `ssl`.
    let may_have_tls = has_tls || table.unread.is_some();
    let publishes_443_to_443 = proxy.published().contains(&(443, 443));
    if may_have_tls || !publishes_443_to_443 {
        return None;
    }

    for route in &table.routes {
        let may_be_loaded = route.is_loaded != Some(false);
        if may_be_loaded
            && let Some(line) = route.plain_listen_line
            && let Some(file) = &route.file
        {
            let listen = FileLine {
                line,
                written: "443".into(),
                ..file.clone()
            };
            return Some((route, listen));
        }
    }
    None
}

/// Whether a Traefik router is bound only to the HTTPS port, and no router serves its site with TLS.
fn lacks_tls(route: &Route, table: &RouteTable, proxy: &RunningWorkload<'_>) -> bool {
    let [port] = route.ports[..] else {
        return false;
    };
    let may_be_loaded = route.is_loaded != Some(false);
    let is_plain_router = table.proxy == Proxy::Traefik && !route.tls && may_be_loaded;
    let serves_site_with_tls =
        |other: &Route| other.tls && other.hosts == route.hosts && other.path == route.path;

    // `published` lists pairs of a published port and a container port.
    is_plain_router
        && proxy.published().contains(&(443, port))
        && !table.routes.iter().any(serves_site_with_tls)
}

fn report_router<'a>(
    route: &'a Route,
    proxy: &RunningWorkload<'a>,
    ctx: &CheckContext<'a>,
    out: &mut Findings<'_>,
) {
    // Traefik appends the provider to the name of a router, as in `web@swarm`.
    let router = route.name.split('@').next().unwrap_or_default();
    let summary = format!(
        "{} answers 404 for https://{route} because the router {router} has no tls key",
        proxy.name
    );
    let (target, command) = command_to_add_tls(router, route, proxy, ctx);
    let remedy = remedy!(
        "paths/add-router-tls",
        target,
        route,
        place = place_of(route)
    )
    .with_commands(command);
    report(route, summary, remedy, proxy, ctx, out);
}

/// There is a command only if the router comes from a service label, or from a file that Traefik watches.
fn command_to_add_tls(
    router: &str,
    route: &Route,
    proxy: &RunningWorkload<'_>,
    ctx: &CheckContext<'_>,
) -> (Target, Option<Change>) {
    let label = |option: &str| format!("traefik.http.routers.{router}.{option}");
    if let Some(owner) = &route.owner
        && let Some(service) = ctx.resolve_service(owner)
        && service.labels.contains_key(&label("rule"))
    {
        let change = ServiceChange::Label(label("tls"), "true".into());
        return (
            Target::AnyManager,
            Some(update_command([change], &service.name)),
        );
    }

    // Editing the file needs a line number, which counts from 1, and the path of the file on the node (`source`).
    if let Some(FileLine {
        line: line @ 1..,
        source: Some(source),
        ..
    }) = &route.file
        && proxy.routing().is_some_and(RouteTable::watches_folder)
    {
        // Insert `tls: {}` above the router's `rule:`, with the same indentation.
        let script = format!("{line}s/^\\( *\\)rule:/\\1tls: {{}}\\n&/");
        let command = format!("sed -i {} {}", shell_quote(&script), shell_quote(source));
        return (proxy.node(), Some(command.into()));
    }
    (proxy.node(), None)
}
