mod no_entrance;
mod obstacles;
mod without_tls;

use super::cause::without_time;
use std::collections::BTreeSet;
use swarm_facts::connection::Proxy;
use swarm_facts::connection::routes::{Route, RouteTable};
use swarm_facts::{GapReason, SignedDuration};
use swarm_model::paths::{
    Platform, RunningWorkload, Server, place_of, running_workloads, workload_of,
};
use swarm_model::{
    CheckContext, CheckResult, Confidence, Finding, Findings, Remedy, Severity, Subject, Target,
};

check! {
    /// A route is declared in a file or in labels, and the proxy does not serve it.
    ///
    /// ## Why it matters
    /// A proxy drops a route that it cannot use, keeps running, and answers 404. The check compares what is declared with
    /// what Traefik's API lists, if `api.insecure` is on, and with the configuration that Caddy has saved. Without the API
    /// it reads Traefik's log. It also finds a route at port 443 without TLS, and a file that nginx has not read since it
    /// changed, which is a warning. Two more causes leave no error in Traefik's log. Traefik drops the routes of an
    /// unhealthy container, and before version 3.7 a wildcard in `Host` matches no request. The check traces each site in a
    /// service's labels to an entry point, and does the same for the specification from before the last update. A route
    /// file that is malformed or too large leaves the check incomplete.
    ///
    /// ## How to fix it
    /// Fix the problem that the proxy reports. Reload nginx or Caddy after you change their files.
    ///
    /// ## When it is wrong
    /// The route is left over, or is meant for another proxy. A load balancer sends plain HTTP to port 443.
    ///
    /// Source: Traefik docs, "API" and "Routers"; Caddy docs, "Conventions"; nginx docs, "Controlling nginx".
    "service/route-not-loaded": Error, "a proxy does not serve a route that is declared";
    healthy "no examined proxy has dropped a declared route";
    needs Connections, Services, Tasks, Nodes, Containers, TaskNetns, Apps, Networks;
    shows Loaded;
    it measures;
    for each Cluster: run
}

/// Traefik gathers changes for 2 s.
const LOAD_GRACE: SignedDuration = SignedDuration::from_secs(5);
/// Traefik reads the services every 15 s, and caddy-docker-proxy every 30 s.
const POLL_GRACE: SignedDuration = SignedDuration::from_secs(35);

/// How many routes of an unread file a finding shows as evidence.
const MAX_ROUTES_SHOWN: usize = 3;

/// The hosts, path and TLS flag of a route. Routes with the same key match the same requests.
type RouteKey<'a> = (&'a [String], &'a str, bool);

/// What to make of a route that the proxy has not loaded.
enum Absence {
    Overdue,
    /// The proxy has not had the time to load it.
    Pending,
    /// Its service has no task.
    Expected,
}

fn run(ctx: &CheckContext<'_>, out: &mut Findings<'_>) -> CheckResult {
    // A node whose containers were not read may hide a proxy. Gaps about single workloads are left out here, and an unread
    // route table is recorded below.
    let mut proxies = running_workloads(ctx, |subject, gap| {
        if matches!(subject, Subject::Node(_)) {
            out.inconclusive(subject, gap);
        }
    });
    // Keep one container of each workload that has a route table.
    let mut names = BTreeSet::new();
    proxies.retain(|proxy| proxy.routing().is_some() && names.insert(proxy.name));

    // A route counts as served unless it is known not to be loaded. Any proxy may serve it.
    let routes = proxies
        .iter()
        .filter_map(RunningWorkload::routing)
        .flat_map(|table| &table.routes);
    let served: BTreeSet<_> = routes
        .filter(|route| route.is_loaded != Some(false))
        .map(route_key)
        .collect();

    for proxy in &proxies {
        let Some(table) = proxy.routing() else {
            continue;
        };
        if let Some(why) = table.unread.clone() {
            out.inconclusive(Subject::workload(proxy.name), proxy.gap(why));
        }
        let missing = find_missing_routes(table, &served, proxy, ctx, out);
        report_missing_routes(missing, table, proxy, ctx, out);
        without_tls::report_all(table, proxy, ctx, out);
    }
    no_entrance::report_all(&proxies, ctx, out);

    // Only the tasks show whether a service needs its route, so the check cannot pass without them.
    match ctx.snapshot.tasks.get() {
        Err(gap) if gap.why.is_inconclusive() && !proxies.is_empty() => Err(gap),
        _ => Ok(()),
    }
}

fn route_key(route: &Route) -> RouteKey<'_> {
    (&route.hosts, &route.path, route.tls)
}

/// Returns the overdue routes, and marks the pending ones as inconclusive.
fn find_missing_routes<'a>(
    table: &'a RouteTable,
    served: &BTreeSet<RouteKey<'a>>,
    proxy: &RunningWorkload<'a>,
    ctx: &CheckContext<'a>,
    out: &mut Findings<'_>,
) -> Vec<&'a Route> {
    let mut missing = Vec::new();
    for route in &table.routes {
        let is_unserved = route.is_loaded == Some(false) && !served.contains(&route_key(route));
        if !is_unserved {
            continue;
        }

        match assess_absence(route, proxy, ctx) {
            Absence::Overdue => missing.push(route),
            Absence::Pending => {
                let what = format!("{} has yet to load the route {route}", proxy.name);
                out.inconclusive(
                    Subject::workload(workload_of(route, proxy, ctx)),
                    proxy.gap(GapReason::Starting { what }),
                );
            }
            Absence::Expected => {}
        }
    }
    missing
}

fn assess_absence<'a>(
    route: &'a Route,
    proxy: &RunningWorkload<'a>,
    ctx: &CheckContext<'a>,
) -> Absence {
    let name = workload_of(route, proxy, ctx);
    let service = ctx
        .services_called(name)
        .find(|service| service.name == name);
    let age = ctx.age_of(route.changed);
    // A route from labels appears at the proxy's next poll, once its service has a task, unless the proxy has refused it.
    let is_from_labels = route.owner.is_some();
    let is_refused = !route.errors.is_empty() || route.obstacle.is_some();
    let awaits_poll = is_from_labels && !is_refused;

    let is_overdue = match service {
        Some(service) if service.replicas == Some(0) => return Absence::Expected,
        Some(service) if awaits_poll => {
            let tasks = Server::of(service, &[], ctx).instances;
            let Some(oldest_task_secs) = tasks.iter().filter_map(|task| task.age).max() else {
                return Absence::Expected;
            };
            age.as_secs().min(oldest_task_secs) >= POLL_GRACE.as_secs()
        }
        _ => age >= LOAD_GRACE,
    };
    if is_overdue {
        Absence::Overdue
    } else {
        Absence::Pending
    }
}

/// Reports three groups: routes that Traefik drops silently (they have an obstacle), routes in unread files, and rejected routes.
fn report_missing_routes<'a>(
    mut missing: Vec<&'a Route>,
    table: &'a RouteTable,
    proxy: &RunningWorkload<'a>,
    ctx: &CheckContext<'a>,
    out: &mut Findings<'_>,
) {
    obstacles::report_all(&missing, table, proxy, ctx, out);
    missing.retain(|route| route.obstacle.is_none());

    let (in_files, others): (Vec<&Route>, Vec<&Route>) = missing
        .into_iter()
        .partition(|route| route.file.is_some() && route.errors.is_empty());
    report_files(&in_files, table, proxy, ctx, out);

    let mut reported = BTreeSet::new();
    for route in others {
        if reported.insert(workload_of(route, proxy, ctx)) {
            report_rejected(route, proxy, ctx, out);
        }
    }
}

/// Reports files that the proxy has not read, or could not read.
fn report_files<'a>(
    missing: &[&'a Route],
    table: &RouteTable,
    proxy: &RunningWorkload<'a>,
    ctx: &CheckContext<'a>,
    out: &mut Findings<'_>,
) {
    let name = proxy.name;
    // Traefik does not log that a file was corrected, so an old error counts only while something is still missing.
    let error = if !missing.is_empty() || table.unread.is_some() {
        table.errors.first()
    } else {
        None
    };

    let (summary, remedy) = match (error, missing.first(), proxy.container) {
        (Some(error), ..) => (
            format!(
                "{name} cannot load its route files: {}",
                without_time(error)
            ),
            remedy!("paths/correct-route-files", proxy.node(), name),
        ),
        // nginx and Caddy read a changed file only when they are reloaded.
        (None, Some(route), Some((client, node))) if table.proxy != Proxy::Traefik => {
            let path = route.file.as_ref().map_or("", |file| &file.path);
            let shell_reload = match table.proxy {
                Proxy::Caddy => "caddy reload --config /etc/caddy/Caddyfile",
                _ => "nginx -s reload",
            };
            let remedy = remedy!(
                "paths/reload-proxy",
                node,
                name,
                container = client.name,
                shell_reload
            );
            (
                format!("{name} has not read {path} since that file changed"),
                remedy,
            )
        }
        (None, Some(route), _) => return report_rejected(route, proxy, ctx, out),
        (None, None, _) => return,
    };

    let shown = error.cloned().into_iter().chain(
        missing
            .iter()
            .take(MAX_ROUTES_SHOWN)
            .map(|route| describe_declaration(route)),
    );
    let Some(finding) = out.report_all(
        Subject::workload(name),
        summary,
        shown.map(|text| proxy.evidence(text)),
    ) else {
        return;
    };
    finding.leads_to = missing
        .iter()
        .map(|route| workload_of(route, proxy, ctx))
        .chain([name])
        .map(Subject::workload)
        .collect();

    // The sites may still work: a proxy keeps the routes that it had, and a changed nginx file may declare the same routes.
    let is_unread_nginx_file = table.proxy == Proxy::Nginx && error.is_none();
    if missing.is_empty() || is_unread_nginx_file {
        finding.severity(Severity::Warning);
    }
    finding.remedy(remedy);
}

fn report_rejected<'a>(
    route: &'a Route,
    proxy: &RunningWorkload<'a>,
    ctx: &CheckContext<'a>,
    out: &mut Findings<'_>,
) {
    let name = proxy.name;
    let place = place_of(route);
    let Some(reason) = route.errors.first() else {
        let advice = format!("read in the log of {name} why it skips the route, and correct that");
        let remedy = remedy!("paths/correct-route", proxy.node(), route, advice, place);
        let summary = format!("{name} has not loaded the route {route} in {place}");
        report(route, summary, remedy, proxy, ctx, out)
            .confidence(Confidence::Medium)
            .needs_service(name);
        return;
    };

    let remedy = remedy!(
        "paths/correct-route",
        proxy.node(),
        route,
        advice = "correct what the error names",
        place
    );
    let summary = format!("{name} rejects the route {route}: {}", without_time(reason));
    report(route, summary, remedy, proxy, ctx, out)
        .with(proxy.evidence(format!("{name}: {reason}")));
}

fn report<'a, 'f>(
    route: &'a Route,
    summary: String,
    remedy: Remedy,
    proxy: &RunningWorkload<'a>,
    ctx: &CheckContext<'a>,
    out: &'f mut Findings<'_>,
) -> &'f mut Finding {
    let workload = Subject::workload(workload_of(route, proxy, ctx));
    let in_panel = Platform::with_proxy(proxy.name).map(|platform| {
        step!(
            "paths/change-in-panel",
            Target::AnyManager,
            platform = format!("{platform:?}")
        )
    });

    let finding = out.report(
        workload.clone(),
        summary,
        proxy.evidence(describe_declaration(route)),
    );
    // The summary is about the proxy.
    if workload != Subject::workload(proxy.name) {
        finding.may_omit_subject();
    }
    finding.leads_to.push(workload);
    finding.remedy(remedy.then(in_panel))
}

fn describe_declaration(route: &Route) -> String {
    format!("the route {route} is declared in {}", place_of(route))
}
