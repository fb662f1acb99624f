use super::serving::{Symptom, chain, lead, servers};
use facts::connection::access::Requests;
use model::paths::{Caller, Server, callers};
use model::tasks::task_slots::seconds_since;
use model::{Findings, Judged, Severity, Subject, View};
use std::collections::BTreeSet;

check! {
    /// Most recent requests on a route fail or are slow, by the access log of a service.
    ///
    /// ## Why it matters
    /// Swarm shows 1/1 while each request gets an error. The check reads the last 100 lines of one task of each service, in the
    /// formats of nginx, Traefik, Caddy and HAProxy. It wants five answers with 500, 502, 503 or 504 on one route, in a row or as the
    /// majority, up to the last 30 s. It follows them to the last service that fails, and names its error, a limit that it has
    /// reached, and what its last update changed. Slow requests are a warning where such a reason is found, and otherwise an info.
    ///
    /// ## How to fix it
    /// Correct what the finding names. `swarm-doctor why URL` tries the request.
    ///
    /// ## When it is wrong
    /// A single client keeps sending a request that the application cannot handle, or a page for maintenance answers 503.
    ///
    /// Source: the manuals of those proxies on their access logs.
    "service/requests-failing": Error, "most recent requests on a route fail";
    healthy "no access log that was read shows a failing route";
    needs Connections, Services, Nodes, Containers, TaskNetns, Apps;
    shows Serving;
    for each Cluster: run
}

const FEWEST: u32 = 5;
/// The age in seconds up to which the last request shows the present.
const RECENT: i64 = 30;
/// For how many seconds after the start of a task requests may still fail.
const STARTING: i64 = 10;

fn run(view: &View<'_>, out: &mut Findings<'_>) -> Judged {
    let callers = callers(view, |subject, gap| out.inconclusive(subject, gap));
    let mut reported = BTreeSet::new();
    for logger in callers.iter().filter(|caller| !caller.is_plain()) {
        for requests in logger
            .read
            .iter()
            .flat_map(|(client, _)| &client.requests)
            .filter(|requests| are_bad(requests, view))
        {
            let has_failed = requests.status >= 500;
            let symptom = if has_failed && requests.status != 504 { Symptom::Error } else { Symptom::Delay };
            let first = backend(logger, requests, &callers, view);
            let chain =
                first.map_or_else(|| vec![logger], |first| chain(first, symptom, &callers, &|_| false, view));
            let Some(last) = chain.last() else { continue };
            let mut involved = servers(last, view);
            involved.extend(last.service.map(|service| Server::of(service, &[], view)));
            if involved.iter().any(|server| is_starting(server, requests, view))
                || !reported.insert(last.name)
            {
                continue;
            }
            let Requests { route, total, failed, slow, status, .. } = requests;
            let outcome = if has_failed { format!("fail with {status}") } else { "are slow".to_owned() };
            let summary = format!("requests for {route} {outcome} at {}", last.name);
            let shown = format!(
                "the access log of {}: of the last {total} requests for {route}, {failed} failed and {slow} were slow",
                logger.name
            );
            let finding = out.report(Subject::Service(last.name.to_owned()), summary, logger.evidence(shown));
            let names = chain
                .iter()
                .map(|caller| caller.name)
                .chain([logger.name])
                .chain(involved.iter().map(|server| server.name));
            finding
                .also_affects_all(names.map(|name| Subject::Service(name.to_owned())))
                .needs_service(last.name);
            finding.on_nodes(
                involved.iter().flat_map(|server| &server.instances).filter_map(|task| task.node.clone()),
            );
            let lead = lead(last, symptom, view);
            if !has_failed {
                // Long polling and downloads look the same.
                finding.severity(if lead.is_reason { Severity::Warning } else { Severity::Info });
            }
            lead.complete(finding);
        }
    }
    Ok(())
}

fn are_bad(requests: &Requests, view: &View<'_>) -> bool {
    let bad = if requests.status >= 500 { requests.failed } else { requests.slow };
    let are_most = requests.streak >= FEWEST || requests.streak >= 2 && bad * 2 > requests.total;
    bad >= FEWEST && are_most && seconds_since(requests.at, view) <= RECENT
}

/// The service that got these requests: the one in the log, else one that logs the same route, else the only one behind a proxy.
/// `None` for a proxy with several sites, of which another one may be logging errors.
fn backend<'a, 'c>(
    logger: &'c Caller<'a>,
    requests: &Requests,
    callers: &'c [Caller<'a>],
    view: &View<'a>,
) -> Option<&'c Caller<'a>> {
    let caller = |server: Server<'_>| callers.iter().find(|caller| caller.name == server.name);
    if !logger.is_proxy() {
        return Some(logger);
    }
    let behind: Vec<_> = servers(logger, view).into_iter().filter_map(caller).collect();
    let logs_it = |server: &&Caller<'_>| {
        server.read.is_some_and(|(client, _)| {
            client.requests.iter().any(|own| own.route == requests.route)
                || requests.route.len() > 1
                    && client.repeated.iter().any(|error| error.contains(&requests.route))
        })
    };
    let logged = requests.upstream.and_then(|addr| caller(Server::behind(&addr.to_string(), logger, view)?));
    logged.or_else(|| {
        behind.iter().copied().find(|server| logs_it(server) || behind.len() == 1 && requests.status == 500)
    })
}

/// Whether a deployment accounts for the failures.
fn is_starting(server: &Server<'_>, requests: &Requests, view: &View<'_>) -> bool {
    let is_updating = server
        .service
        .and_then(|service| service.update.as_ref())
        .is_some_and(|update| update.state == "updating");
    is_updating
        || server
            .instances
            .iter()
            .filter_map(|task| task.age)
            .any(|age| age - seconds_since(requests.at, view) < STARTING)
}
