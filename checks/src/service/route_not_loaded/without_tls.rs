//! A route at the port of https that takes only plain HTTP.

use super::{declaration, is_due, report};
use swarm_facts::connection::routes::{Route, RouteTable};
use swarm_facts::connection::{FileLine, Proxy};
use swarm_model::paths::{ClientService, edit, place_of};
use swarm_model::service_change::update_command;
use swarm_model::{CheckContext, Findings, Subject, Target, shell_quote};

pub(super) fn report_all<'a>(
    table: &'a RouteTable,
    proxy: &ClientService<'a>,
    ctx: &CheckContext<'a>,
    out: &mut Findings<'_>,
) {
    for route in table
        .routes
        .iter()
        .filter(|route| lacks_tls(route, table, proxy))
    {
        if is_due(route, proxy, ctx).is_some() {
            report_router(route, proxy, ctx, out);
        }
    }
    if let Some((route, listen)) = plain_listen(table, proxy) {
        let FileLine { path, line, .. } = &listen;
        let summary = format!(
            "{} speaks plain HTTP on port 443 because `listen 443` lacks ssl in line {line} of {path}",
            proxy.name
        );
        let remedy = remedy!("paths/add-listen-ssl", proxy.node(), name = proxy.name)
            .then(edit(proxy, &listen, "443 ssl", ctx));
        out.report(
            Subject::workload(proxy.name),
            summary,
            proxy.evidence(declaration(route)),
        )
        .remedy(remedy);
    }
}

/// The directive of nginx that lacks `ssl`. One server that has it turns TLS on for all at that port.
fn plain_listen<'a>(
    table: &'a RouteTable,
    proxy: &ClientService<'_>,
) -> Option<(&'a Route, FileLine)> {
    let has_tls = table
        .routes
        .iter()
        .any(|route| route.tls && route.has_port(443));
    if has_tls || table.unread.is_some() || !proxy.published().contains(&(443, 443)) {
        return None;
    }
    table
        .routes
        .iter()
        .filter(|route| route.is_loaded != Some(false))
        .find_map(|route| {
            Some((
                route,
                FileLine {
                    line: route.plain_listen_line?,
                    written: "443".into(),
                    ..route.file.clone()?
                },
            ))
        })
}

/// Whether a router of Traefik is only at the port of https, and takes only plain HTTP there.
fn lacks_tls(route: &Route, table: &RouteTable, proxy: &ClientService<'_>) -> bool {
    let [port] = route.ports[..] else {
        return false;
    };
    table.proxy == Proxy::Traefik
        && !route.tls
        && route.is_loaded != Some(false)
        && proxy.published().contains(&(443, port))
        && !table
            .routes
            .iter()
            .any(|other| other.tls && (&other.hosts, &other.path) == (&route.hosts, &route.path))
}

fn report_router<'a>(
    route: &'a Route,
    proxy: &ClientService<'a>,
    ctx: &CheckContext<'a>,
    out: &mut Findings<'_>,
) {
    let router = route.name.split('@').next().unwrap_or_default();
    let summary = format!(
        "{} answers 404 for https://{route} because the router {router} has no tls key",
        proxy.name
    );
    let label = |option: &str| format!("traefik.http.routers.{router}.{option}");
    let service = route
        .owner
        .as_ref()
        .and_then(|name| ctx.service_meant(name))
        .filter(|service| service.labels.contains_key(&label("rule")));
    let (site, command) = match (
        service,
        route
            .file
            .as_ref()
            .and_then(|file| Some((file.line, file.source.as_ref()?))),
    ) {
        (Some(service), _) => (
            Target::AnyManager,
            Some(update_command(
                format!("--label-add {}", shell_quote(&label("tls=true"))),
                &service.name,
            )),
        ),
        (None, Some((line @ 1.., source)))
            if proxy.routing().is_some_and(RouteTable::watches_folder) =>
        {
            let script = format!("{line}s/^\\( *\\)rule:/\\1tls: {{}}\\n&/");
            (
                proxy.node(),
                Some(format!(
                    "sed -i {} {}",
                    shell_quote(&script),
                    shell_quote(source)
                )),
            )
        }
        _ => (proxy.node(), None),
    };
    let remedy =
        remedy!("paths/add-router-tls", site, route, place = place_of(route)).running(command);
    report(route, summary, remedy, proxy, ctx, out);
}
