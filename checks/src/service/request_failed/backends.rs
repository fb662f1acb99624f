//! A request that reached the published port. It breaks at the last workload that is seen to fail.

use super::{Case, complete, entrance};
use crate::service::lost_packet;
use crate::service::serving::{self, Hypothesis, Symptom};
use swarm_facts::connection::access;
use swarm_facts::connection::request::{Backend, Exchange, Reply};
use swarm_facts::loss::Namespace;
use swarm_model::Condition::{Delivery, Request, Response};
use swarm_model::paths::listening::{ListenerMismatch, deaf};
use swarm_model::paths::{ClientService, Server, Trace};
use swarm_model::remedies::roll_back::roll_back;
use swarm_model::requests::{FailedBackend, describe};
use swarm_model::{Condition, Finding, Findings, Role, Severity, Subject, Target};

pub(super) fn report_failure(case: &Case<'_, '_>, out: &mut Findings<'_>) {
    let (request, front) = (case.visit.sent.request, &case.visit.sent.request.front);
    let summary = format!(
        "{} {}",
        case.request_to(&case.visit.server()),
        describe(front)
    );
    let Some(proxy) = case.proxy() else {
        let finding = case.report(
            case.visit.subject(),
            summary,
            &[Request, Condition::Loaded],
            out,
        );
        finding.needs = case.visit.workload.map(Subject::workload);
        return complete(
            finding.on_nodes([case.visit.node.clone()]),
            entrance::without_workload(case),
        );
    };
    // A router that Traefik has dropped leaves a 404, and a server without the host in nginx any answer.
    let is_forwarded = request
        .backends
        .iter()
        .flat_map(|backend| &backend.tasks)
        .any(|task| task.reply == front.reply);
    if (matches!(front.reply, Reply::Status(404 | 503)) && !is_forwarded
        || request.routing.is_some())
        && let Some((name, lead)) = case.missing_route()
    {
        return complete(
            case.report(Subject::workload(name), summary, &[Request], out)
                .needs_service(name),
            lead,
        );
    }
    if let Some(failed) = case.visit.failed_backend(proxy, case.ctx) {
        return report_backend(case, proxy, &failed, out);
    }
    if let Some(working) = request
        .backends
        .iter()
        .find(|backend| backend.tasks.iter().any(Exchange::succeeded))
    {
        return report_disagreement(case, proxy, working, summary, out);
    }
    // No backend was asked. A proxy makes the other errors itself, but it only passes a 500 on.
    let mut traces = proxy
        .dependencies
        .iter()
        .map(|dependency| Trace::of(proxy, dependency, case.ctx));
    let is_gateway_error = matches!(front.reply, Reply::Status(502..=504) | Reply::Silent)
        && request.backends.is_empty();
    match (
        &named(case)[..],
        traces.find(|trace| is_gateway_error && trace.is_tried() && trace.is_forwarding()),
    ) {
        (_, Some(broken)) => {
            report_at(case, proxy.name, summary, false, out).needs_service(broken.target());
        }
        ([only], _) if front.reply == Reply::Status(500) => {
            report_application(case, only.name, summary, out)
        }
        _ if !proxy.is_proxy() || front.reply == Reply::Status(500) => {
            report_application(case, proxy.name, summary, out)
        }
        ([only], _) => {
            report_at(case, proxy.name, summary, false, out).needs_service(only.name);
        }
        _ => {
            report_at(case, proxy.name, summary, false, out);
        }
    }
}

fn report_backend<'a>(
    case: &Case<'a, '_>,
    proxy: &ClientService<'a>,
    failed: &FailedBackend<'a>,
    out: &mut Findings<'_>,
) {
    let (request, name) = (case.visit.sent.request, failed.name);
    let Some(answer) = failed.answer else {
        let summary = format!(
            "{} {} on its route to {name}",
            case.request_to(proxy.name),
            describe(&request.front)
        );
        return report_application(case, name, summary, out);
    };
    let summary = format!("{} {}", case.request_to(name), describe(answer));
    if let Some(limit) = blocking_limit(case, name, answer) {
        let finding = case.report(Subject::workload(name), summary, &[], out);
        finding.role = Role {
            explains: &[Request],
            ..Role::NONE
        };
        return complete(finding, limit);
    }
    // A backend that does not know the page may be the wrong one, and the proxy chose it.
    if answer.reply == Reply::Status(404) {
        let is_new = proxy
            .service
            .is_some_and(|service| service.was_just_updated(case.ctx.snapshot.taken));
        let place = request
            .routing
            .as_ref()
            .map(|at| format!(" (line {} of {})", at.line, at.file))
            .unwrap_or_default();
        let summary = format!(
            "{} forwards {}{place}, which answers 404",
            proxy.name,
            case.request_to(name)
        );
        // A page that is not found has nothing to do with the connections that the service makes for other pages.
        report_at(
            case,
            if is_new { proxy.name } else { name },
            summary,
            false,
            out,
        )
        .needs = None;
        return;
    }
    let mut tasks = case
        .ctx
        .snapshot
        .tasks
        .items()
        .iter()
        .filter(|task| task.state == swarm_facts::TaskState::Running);
    let only_one = tasks.find(|task| task.addresses.contains(&answer.addr.ip()));
    match only_one {
        Some(task) if failed.backend.tasks.iter().any(Exchange::succeeded) => {
            let node = task
                .node
                .as_ref()
                .and_then(|id| case.ctx.node(id).ok()?)
                .map_or("its node", |node| node.name.as_str());
            let summary = format!(
                "{summary} at its task {name}.{} on {node}, while another task serves it",
                task.slot
            );
            if let Some(remedy) = &mut report_at(case, name, summary, false, out).remedy {
                remedy.steps.push(step!(
                    "paths/replace-odd-task",
                    Target::AnyManager,
                    service = name
                ));
            }
        }
        _ => report_application(case, name, summary, out),
    }
}

/// The proxy fails a request that its backend serves.
fn report_disagreement<'a>(
    case: &Case<'a, '_>,
    proxy: &ClientService<'a>,
    working: &Backend,
    summary: String,
    out: &mut Findings<'_>,
) {
    let behind = Server::behind(&working.host, proxy, case.ctx)
        .and_then(|server| case.client_service(server.name));
    // A proxy only passes a 500 on, so a backend that logs errors fails some of its requests.
    if case.visit.sent.request.front.reply == Reply::Status(500)
        && let Some(backend) = behind
        && let Some((client, _)) = backend.log_source
        && (client.present_errors().next().is_some()
            || client
                .dependencies
                .iter()
                .any(|known| known.failure.is_some()))
    {
        return report_application(
            case,
            backend.name,
            format!("some requests to {} get HTTP 500", backend.name),
            out,
        );
    }
    let summary = format!("{summary} (its backend {} serves it)", working.host);
    let finding = report_at(case, proxy.name, summary, false, out);
    // The labels of a backend are settings of the proxy.
    if let Some(backend) = behind {
        finding.leads_to.push(Subject::workload(backend.name));
    }
}

/// Reports a request that succeeds slowly, at the workload on its route that has a reason to be slow.
pub(super) fn report_delay(case: &Case<'_, '_>, out: &mut Findings<'_>) {
    let Some(proxy) = case.proxy() else { return };
    let backends = named(case);
    let with_reason = backends
        .iter()
        .copied()
        .chain([proxy])
        .find(|client_service| serving::lead(client_service, Symptom::Delay, case.ctx).is_reason);
    let first = with_reason.unwrap_or(if let [only] = backends[..] {
        only
    } else {
        proxy
    });
    let last = serving::chain(first, Symptom::Delay, case.client_services, case.ctx)
        .pop()
        .unwrap_or(first);
    let summary = format!(
        "{} is slow: it {}",
        case.request_to(first.name),
        describe(&case.visit.sent.request.front)
    );
    let finding = case
        .report(Subject::workload(last.name), summary, &[Request], out)
        .severity(Severity::Warning);
    complete(finding, serving::lead(last, Symptom::Delay, case.ctx));
}

/// A login has stopped our request, but the access log shows that the last one to get past it failed, and the application says why.
pub(super) fn report_behind_login(case: &Case<'_, '_>, out: &mut Findings<'_>) -> Option<()> {
    let (request, proxy, ctx) = (case.visit.sent.request, case.proxy()?, case.ctx);
    if !case.visit.sent.is_typed || !request.is_stopped_at_login() {
        return None;
    }
    let backend = request
        .first_backends
        .first()
        .or(request.backends.first())?;
    let application =
        ClientService::failing_replica(Server::behind(&backend.host, proxy, ctx)?.name, ctx)?;
    let (name, route) = (
        application.name,
        access::route(&ctx.interest.url.as_ref()?.path),
    );
    let logs = [proxy.log_source, application.log_source]
        .into_iter()
        .flatten()
        .flat_map(|(client, _)| &client.requests);
    let last = logs
        .filter(|logged| logged.route == route && !logged.omits_successes)
        .max_by_key(|logged| logged.at)?;
    if last.status != 500 {
        return None;
    }
    let summary =
        format!("the last request for {route} that passed the login got HTTP 500 from {name}");
    let finding = case.report(Subject::workload(name), summary, &[Response], out);
    complete(
        finding.needs_service(name),
        serving::lead(&application, Symptom::Error, ctx),
    );
    Some(())
}

/// The workloads behind the backends of the route.
pub(super) fn named<'a, 'c>(case: &Case<'a, 'c>) -> Vec<&'c ClientService<'a>> {
    let workload = |backend: &Backend| {
        case.client_service(Server::behind(&backend.host, case.proxy()?, case.ctx)?.name)
    };
    case.visit
        .sent
        .request
        .backends
        .iter()
        .filter_map(workload)
        .collect()
}

/// Reports at the last workload behind this one whose log or limits show it to fail too.
fn report_application(case: &Case<'_, '_>, name: &str, summary: String, out: &mut Findings<'_>) {
    let chain = case
        .client_service(name)
        .map(|first| serving::chain(first, symptom(case), case.client_services, case.ctx));
    match chain.unwrap_or_default()[..] {
        [_, .., last] => {
            let summary = format!("{summary}, and {name} depends on {}", last.name);
            report_at(case, last.name, summary, true, out)
                .also_affects(Subject::workload(name))
                .leads_to
                .push(Subject::workload(name));
        }
        _ => {
            report_at(case, name, summary, true, out);
        }
    }
}

/// Reports the failure at one workload, with the best lead there. `may_relay` says that it may only pass on that of a server.
fn report_at<'f>(
    case: &Case<'_, '_>,
    name: &str,
    summary: String,
    may_relay: bool,
    out: &'f mut Findings<'_>,
) -> &'f mut Finding {
    let (request, ctx, client_service) =
        (case.visit.sent.request, case.ctx, case.client_service(name));
    let mut asked = request.backends.iter().flat_map(|backend| &backend.tasks);
    // A prompt answer shows that packets pass.
    let may_lose_packets =
        symptom(case) == Symptom::Delay || asked.any(|task| task.reply == Reply::Unreachable);
    let shows: &[Condition] = match (
        may_relay && !matches!(request.front.reply, Reply::Status(400..500)),
        may_lose_packets,
    ) {
        (true, true) => &[Request, Response, Delivery],
        (true, false) => &[Request, Response],
        (false, true) => &[Request, Delivery],
        (false, false) => &[Request],
    };
    let mut involved = client_service
        .map(|client_service| serving::servers(client_service, ctx))
        .unwrap_or_default();
    involved.extend(
        client_service
            .and_then(|client_service| Some(Server::of(client_service.service?, &[], ctx))),
    );
    let finding = case
        .report(Subject::workload(name), summary, shows, out)
        .needs_service(name);
    let nodes = involved
        .iter()
        .flat_map(|server| &server.instances)
        .filter_map(|task| task.node.clone());
    finding.on_nodes(std::collections::BTreeSet::from_iter(
        nodes.chain([case.visit.node.clone()]),
    ));

    for (host, loss) in lost_packet::losses(ctx) {
        let is_involved = matches!(&loss.end, Namespace::Task { service, .. } if involved.iter().any(|server| server.name == service));
        let lost = lost_packet::lead(host, loss, ctx);
        if may_lose_packets && is_involved && lost.is_reason {
            complete(finding.with_all(lost_packet::evidence(host, loss)), lost);
            return finding;
        }
    }
    let Some(client_service) = client_service.or(case.proxy()) else {
        return finding;
    };
    let mut lead = serving::lead(client_service, symptom(case), ctx);
    // The proxy itself goes wrong, and its config is new.
    if let Some(proxy) = client_service
        .service
        .filter(|service| Some(service.name.as_str()) == case.visit.workload)
        && proxy.was_just_updated(ctx.snapshot.taken)
        && !proxy.replaced_configs.is_empty()
        && !lead.is_reason
        && !request.backends.is_empty()
    {
        lead.remedy = roll_back(proxy);
    }
    complete(finding, lead);
    finding
}

/// The limit that keeps a workload from listening. One that listens somewhere else has another reason to refuse a request.
fn blocking_limit(case: &Case<'_, '_>, name: &str, answer: &Exchange) -> Option<Hypothesis> {
    let inside = case
        .client_service(name)
        .and_then(|client_service| client_service.container);
    match (
        answer.reply,
        inside.and_then(|(task, _)| deaf(&task.listeners, &[answer.addr.ip()], answer.addr.port())),
    ) {
        (Reply::Refused, Some(ListenerMismatch::Silent) | None) => {
            serving::blocking_limit(name, case.ctx)
        }
        _ => None,
    }
}

fn symptom(case: &Case<'_, '_>) -> Symptom {
    let front = &case.visit.sent.request.front;
    if front.is_slow() || front.reply == Reply::Status(504) {
        Symptom::Delay
    } else {
        Symptom::Error
    }
}
