use super::cause::{Symptom, explain_requests, follow_failure, servers_of};
use std::collections::BTreeSet;
use swarm_facts::SignedDuration;
use swarm_facts::connection::access::Requests;
use swarm_model::paths::startup::SET_UP_TIME;
use swarm_model::paths::{RunningWorkload, Server, running_workloads};
use swarm_model::tasks::task_slots::seconds_since;
use swarm_model::{CheckContext, CheckResult, Findings, Severity, Subject};

check! {
    /// A service's access log shows that most recent requests on a route fail or are slow.
    ///
    /// ## Why it matters
    /// Swarm shows 1/1 while each request gets an error. The check reads the last 100 lines of one task of each service, in
    /// the formats of nginx, Traefik, Caddy and HAProxy. It reports a route after five responses with status 500, 502, 503
    /// or 504. They must be consecutive or the majority, and continue into the last 30 s. Three are enough if none has
    /// succeeded, or if the service repeats an error. If the log omits successful requests, the finding is a warning.
    ///
    /// The check follows the requests to the last service that fails, and names its error, a limit that it has reached, and what
    /// its last update changed. Slow requests are a warning if such a reason is found, and otherwise an info.
    ///
    /// ## How to fix it
    /// Fix the problem shown in the finding. `swarm-doctor why URL` tries the request.
    ///
    /// ## When it is wrong
    /// A single client keeps sending a request that the application cannot handle, or a page for maintenance answers 503.
    ///
    /// Source: the manuals of those proxies on their access logs.
    "service/requests-failing": Error, "most recent requests on a route fail";
    healthy "no access log that was read shows a failing route";
    needs Connections, Services, Nodes, Containers, TaskNetns, Apps, Tasks;
    shows Serving;
    it measures;
    for each Cluster: run
}

/// This many failed or slow requests are needed, either in a row or as the majority on their route.
const MIN_BAD_REQUESTS: u32 = 5;
/// This many failures in a row are enough if no request has succeeded, or if the service repeats an error.
const MIN_CONFIRMED_FAILURES: u32 = 3;
/// A route whose last request is older than this says nothing about the present.
const MAX_REQUEST_AGE: SignedDuration = SignedDuration::from_secs(30);
const INTERNAL_SERVER_ERROR: u16 = 500;
const GATEWAY_TIMEOUT: u16 = 504;

/// A route with bad requests, followed to the service that causes them.
struct BadRoute<'a, 'c> {
    requests: &'c Requests,
    /// The service whose access log shows the requests.
    logger: &'c RunningWorkload<'a>,
    /// The services that pass the failure on. The last one is the culprit.
    chain: Vec<&'c RunningWorkload<'a>>,
    culprit: &'c RunningWorkload<'a>,
    /// The culprit and the servers that it connects to.
    servers: Vec<Server<'a>>,
}

fn run(ctx: &CheckContext<'_>, out: &mut Findings<'_>) -> CheckResult {
    let workloads = running_workloads(ctx, |subject, gap| out.inconclusive(subject, gap));
    // Read the access logs of all swarm services, but of plain containers only if they are proxies.
    let loggers = workloads.iter().filter(|workload| {
        let is_swarm_service = !workload.is_plain();
        is_swarm_service || workload.is_proxy()
    });

    // Several routes may lead to one culprit, which gets only one finding.
    let mut reported = BTreeSet::new();
    for logger in loggers {
        let Some((container, _)) = logger.log_source else {
            continue;
        };
        for requests in &container.requests {
            if are_failing_now(requests, ctx)
                && let Some(route) = follow_to_culprit(requests, logger, &workloads, ctx)
                && needs_finding(&route, ctx)
                && reported.insert(route.culprit.name)
            {
                report(&route, ctx, out);
            }
        }
    }
    Ok(())
}

/// Whether at least the last two requests on a route were bad, and are recent.
fn are_failing_now(requests: &Requests, ctx: &CheckContext<'_>) -> bool {
    requests.streak >= 2 && ctx.age_of(requests.at) <= MAX_REQUEST_AGE
}

/// Failures are to be expected while one of the servers is being deployed.
fn needs_finding(route: &BadRoute<'_, '_>, ctx: &CheckContext<'_>) -> bool {
    are_mostly_bad(route)
        && !route
            .servers
            .iter()
            .any(|server| is_being_deployed(server, route.requests, ctx))
}

/// Whether the requests end in an error. Otherwise they are only slow.
fn have_failed(requests: &Requests) -> bool {
    requests.status >= INTERNAL_SERVER_ERROR
}

fn symptom_of(requests: &Requests) -> Symptom {
    if have_failed(requests) && requests.status != GATEWAY_TIMEOUT {
        Symptom::Error
    } else {
        Symptom::Delay
    }
}

/// Whether there are enough bad requests. Fewer are needed if a second sign confirms the failure.
fn are_mostly_bad(route: &BadRoute<'_, '_>) -> bool {
    let Requests {
        total,
        failed,
        slow,
        streak,
        omits_successes,
        ..
    } = *route.requests;
    let is_confirmed = have_failed(route.requests)
        && !omits_successes
        && (failed == total || repeats_error(route.culprit));
    if is_confirmed && streak.min(failed) >= MIN_CONFIRMED_FAILURES {
        return true;
    }

    let bad_requests = if have_failed(route.requests) {
        failed
    } else {
        slow
    };
    bad_requests >= MIN_BAD_REQUESTS && (streak >= MIN_BAD_REQUESTS || bad_requests * 2 > total)
}

/// Follows the requests from the service that logged them to the last service that fails.
fn follow_to_culprit<'a, 'c>(
    requests: &'c Requests,
    logger: &'c RunningWorkload<'a>,
    workloads: &'c [RunningWorkload<'a>],
    ctx: &CheckContext<'a>,
) -> Option<BadRoute<'a, 'c>> {
    let chain = match find_backend(requests, logger, workloads, ctx) {
        Some(backend) => follow_failure(backend, symptom_of(requests), workloads, ctx),
        None => vec![logger],
    };
    let culprit = *chain.last()?;

    let mut servers = servers_of(culprit, ctx);
    if let Some(service) = culprit.service {
        servers.push(Server::of(service, &[], ctx));
    }
    Some(BadRoute {
        requests,
        logger,
        chain,
        culprit,
        servers,
    })
}

/// Finds the service that got the requests. Returns `None` if a proxy has several sites and nothing points to one of them.
fn find_backend<'a, 'c>(
    requests: &Requests,
    logger: &'c RunningWorkload<'a>,
    workloads: &'c [RunningWorkload<'a>],
    ctx: &CheckContext<'a>,
) -> Option<&'c RunningWorkload<'a>> {
    if !logger.is_proxy() {
        return Some(logger);
    }

    let to_workload = |server: Server<'_>| {
        workloads
            .iter()
            .find(|workload| workload.name == server.name)
    };
    if let Some(addr) = requests.upstream
        && let Some(upstream) = Server::behind(&addr.to_string(), logger, ctx).and_then(to_workload)
    {
        return Some(upstream);
    }

    let backends: Vec<_> = servers_of(logger, ctx)
        .into_iter()
        .filter_map(to_workload)
        .collect();
    // A 500 comes from a backend, while a proxy produces 502, 503 and 504 itself.
    if let [only] = backends[..]
        && requests.status == INTERNAL_SERVER_ERROR
    {
        return Some(only);
    }

    if let Some(backend) = backends
        .iter()
        .find(|backend| logs_route(backend, &requests.route))
    {
        return Some(backend);
    }
    // A backend that is slow or hangs may log nothing, so go by the proxy's routes.
    if symptom_of(requests) == Symptom::Delay
        && let Some(host) = logger.only_backend(&requests.route)
    {
        return Server::behind(host, logger, ctx).and_then(to_workload);
    }

    // If the proxy logs no error itself, the only backend that does is the best lead for a 500.
    let is_passed_on = requests.status == INTERNAL_SERVER_ERROR && !repeats_error(logger);
    let mut failing = backends
        .into_iter()
        .filter(|backend| repeats_error(backend));
    let first = failing.next()?;
    let is_only_one = failing.all(|other| other.name == first.name);
    (is_passed_on && is_only_one).then_some(first)
}

fn repeats_error(service: &RunningWorkload<'_>) -> bool {
    service
        .log_source
        .is_some_and(|(client, _)| !client.repeated.is_empty())
}

fn logs_route(service: &RunningWorkload<'_>, route: &str) -> bool {
    let Some((client, _)) = service.log_source else {
        return false;
    };
    if client
        .requests
        .iter()
        .any(|requests| requests.route == route)
    {
        return true;
    }
    // The route `/` is part of almost any error.
    route.len() > 1 && client.repeated.iter().any(|error| error.contains(route))
}

/// Whether an update is in progress, or one of the server's tasks had only just started at the time of the last request.
fn is_being_deployed(server: &Server<'_>, requests: &Requests, ctx: &CheckContext<'_>) -> bool {
    if server
        .service
        .is_some_and(|service| service.update_state().is_in_progress())
    {
        return true;
    }

    let request_age = seconds_since(requests.at, ctx);
    server
        .instances
        .iter()
        .filter_map(|task| task.age)
        .map(|task_age| task_age - request_age)
        .any(|age_at_request| age_at_request < SET_UP_TIME.as_secs())
}

fn report<'a>(bad: &BadRoute<'a, '_>, ctx: &CheckContext<'a>, out: &mut Findings<'_>) {
    let BadRoute {
        requests,
        logger,
        culprit,
        ..
    } = *bad;
    let Requests {
        route,
        total,
        failed,
        slow,
        status,
        ..
    } = requests;
    let subject_of = |name: &str| Subject::Service(name.to_owned());

    let outcome = if have_failed(requests) {
        format!("fail with {status}")
    } else {
        "are slow".to_owned()
    };
    let some = if requests.omits_successes {
        "some "
    } else {
        ""
    };
    let summary = format!("{some}requests for {route} {outcome} at {}", culprit.name);
    let counts = if requests.omits_successes {
        format!(
            "{} logs no successful requests; {failed} for {route} failed",
            logger.name
        )
    } else {
        format!(
            "the access log of {}: of the last {total} requests for {route}, {failed} failed and {slow} were slow",
            logger.name
        )
    };

    let finding = out.report(subject_of(culprit.name), summary, logger.evidence(counts));
    for workload in &bad.chain {
        finding.also_affects(subject_of(workload.name));
    }
    finding
        .also_affects(subject_of(logger.name))
        .needs_service(culprit.name);
    for server in &bad.servers {
        finding.also_affects(subject_of(server.name));
        finding.on_nodes(server.instances.iter().filter_map(|task| task.node.clone()));
    }

    let cause = explain_requests(culprit, symptom_of(requests), ctx);
    if !have_failed(requests) {
        // Long polling and downloads are slow by nature, so slow requests are a warning only if a reason is found.
        finding.severity(if cause.is_reason {
            Severity::Warning
        } else {
            Severity::Info
        });
    } else if requests.omits_successes {
        finding.severity(Severity::Warning);
    }
    cause.complete(finding);
}
