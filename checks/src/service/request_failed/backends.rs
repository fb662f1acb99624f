//! Reports a request that reached the published port and then failed. The last workload that is seen to fail gets the finding.
//!
//! The doctor sends the request to the published port (the "front") and directly to each backend task, and compares the answers.
//! A workload is a service or a plain container. A lead is a possible cause, with its remedy.

use super::{UrlCheck, complete_with_lead, entrance};
use crate::service::cause::{self, Cause, Setting, Symptom};
use crate::service::lost_packet;
use swarm_facts::TaskState;
use swarm_facts::connection::access;
use swarm_facts::connection::request::{Backend, Exchange, Reply};
use swarm_facts::loss::Namespace;
use swarm_facts::service::{Service, Task};
use swarm_model::Condition::{Delivery, Request, Response};
use swarm_model::paths::listening::{ListenerMismatch, find_listener_mismatch};
use swarm_model::paths::{RunningWorkload, Server, Trace};
use swarm_model::requests::{FailedBackend, describe_exchange};
use swarm_model::{CausalLinks, Condition, Finding, Findings, Severity, Subject, Target};

/// Whether a workload may only be passing on the failure of one of its servers.
#[derive(Clone, Copy, PartialEq)]
enum Fault {
    Own,
    MayBeRelayed,
}

/// Decides in this order: the workload behind the port was not examined; the proxy has no route; a backend fails too; a backend
/// works, so the proxy is at fault. If none applies, only the HTTP status is left to go by.
pub(super) fn report_failure(case: &UrlCheck<'_, '_>, out: &mut Findings<'_>) {
    let request = case.visit.sent.request;
    let front = &request.front;
    let summary = format!(
        "{} {}",
        case.request_to(&case.visit.server()),
        describe_exchange(front)
    );
    let Some(proxy) = case.proxy() else {
        let finding = case.report(
            case.visit.subject(),
            summary,
            &[Request, Condition::Loaded],
            out,
        );
        finding.needs = case.visit.workload.map(Subject::workload);
        return complete_with_lead(
            finding.on_nodes([case.visit.node.clone()]),
            entrance::without_workload(case),
        );
    };

    // Traefik answers 404 for a router that it has dropped. An nginx without a server for the host may answer anything.
    let is_forwarded = request
        .backends
        .iter()
        .flat_map(|backend| &backend.tasks)
        .any(|task| task.reply == front.reply);
    let is_error_of_proxy = matches!(front.reply, Reply::Status(404 | 503)) && !is_forwarded;
    let is_nginx_routing_known = request.routing.is_some();
    if (is_error_of_proxy || is_nginx_routing_known)
        && let Some((name, lead)) = case.missing_route()
    {
        return complete_with_lead(
            case.report(Subject::workload(name), summary, &[Request], out)
                .may_omit_subject()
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
    report_by_status(case, proxy, summary, out);
}

/// No answer of a backend explains the failure, so only the status shows where the request failed.
fn report_by_status<'a>(
    case: &UrlCheck<'a, '_>,
    proxy: &RunningWorkload<'a>,
    summary: String,
    out: &mut Findings<'_>,
) {
    let request = case.visit.sent.request;
    let reply = request.front.reply;
    let is_gateway_error = matches!(reply, Reply::Status(502..=504) | Reply::Silent);
    let is_backend_unknown = request.backends.is_empty();

    // A gateway error from an unknown backend is put down to a backend that the proxy tries and fails to connect to.
    let mut traces = proxy
        .dependencies
        .iter()
        .map(|dependency| Trace::of(proxy, dependency, case.ctx));
    if let Some(broken) = traces.find(|trace| {
        is_gateway_error && is_backend_unknown && trace.is_tried() && trace.is_forwarding()
    }) {
        blame_workload(case, proxy.name, summary, Fault::Own, out).needs_service(broken.target());
        return;
    }

    let only_backend = match backend_workloads(case)[..] {
        [only] => Some(only),
        _ => None,
    };
    // A proxy passes on a 500 from its backend, and produces the other errors itself.
    if reply == Reply::Status(500) {
        blame_last_failing_dependency(case, only_backend.unwrap_or(proxy).name, summary, out);
    } else if proxy.is_proxy() {
        let finding = blame_workload(case, proxy.name, summary, Fault::Own, out);
        if let Some(backend) = only_backend {
            finding.needs_service(backend.name);
        }
    } else {
        blame_last_failing_dependency(case, proxy.name, summary, out);
    }
}

fn report_backend<'a>(
    case: &UrlCheck<'a, '_>,
    proxy: &RunningWorkload<'a>,
    failed: &FailedBackend<'a>,
    out: &mut Findings<'_>,
) {
    let request = case.visit.sent.request;
    let name = failed.name;
    let Some(answer) = failed.answer else {
        let summary = format!(
            "{} {} on its route to {name}",
            case.request_to(proxy.name),
            describe_exchange(&request.front)
        );
        return blame_last_failing_dependency(case, name, summary, out);
    };

    let summary = format!("{} {}", case.request_to(name), describe_exchange(answer));
    if let Some(limit) = blocking_limit(case, name, answer) {
        // The limit is the cause of the failed request, so this finding explains a condition and shows none.
        let finding = case.report(Subject::workload(name), summary, &[], out);
        finding.links = CausalLinks {
            explains: &[Request],
            ..CausalLinks::NONE
        };
        return complete_with_lead(finding, limit);
    }
    if answer.reply == Reply::Status(404) {
        return report_page_not_found(case, proxy, name, out);
    }

    let tasks = case.ctx.snapshot.tasks.items();
    let failed_task = tasks.iter().find(|task| {
        task.state == TaskState::Running && task.addresses.contains(&answer.addr.ip())
    });
    let another_task_serves = failed.backend.tasks.iter().any(Exchange::succeeded);
    match failed_task {
        Some(task) if another_task_serves => report_single_task(case, name, task, &summary, out),
        _ => blame_last_failing_dependency(case, name, summary, out),
    }
}

fn report_page_not_found(
    case: &UrlCheck<'_, '_>,
    proxy: &RunningWorkload<'_>,
    backend: &str,
    out: &mut Findings<'_>,
) {
    let place = match &case.visit.sent.request.routing {
        Some(routing) => format!(" (line {} of {})", routing.line, routing.file),
        None => String::new(),
    };
    let summary = format!(
        "{} forwards {}{place}, which answers 404",
        proxy.name,
        case.request_to(backend)
    );

    // A proxy that was just updated may have chosen the wrong backend.
    let is_proxy_updated = proxy
        .service
        .is_some_and(|service| service.was_just_updated(case.ctx.snapshot.taken));
    let culprit = if is_proxy_updated {
        proxy.name
    } else {
        backend
    };
    let finding = blame_workload(case, culprit, summary, Fault::Own, out);
    // A missing page has nothing to do with the connections that the service makes for other pages.
    finding.needs = None;
}

fn report_single_task(
    case: &UrlCheck<'_, '_>,
    name: &str,
    task: &Task,
    failure: &str,
    out: &mut Findings<'_>,
) {
    let node = task
        .node
        .as_ref()
        .and_then(|id| case.ctx.node(id).ok()?)
        .map_or("its node", |node| node.name.as_str());
    let summary = format!(
        "{failure} at its task {name}.{} on {node}, while another task serves it",
        task.slot
    );

    let finding = blame_workload(case, name, summary, Fault::Own, out);
    if let Some(remedy) = &mut finding.remedy {
        remedy.steps.push(step!(
            "paths/replace-odd-task",
            Target::AnyManager,
            service = name
        ));
    }
}

/// The proxy fails a request that its backend serves.
fn report_disagreement<'a>(
    case: &UrlCheck<'a, '_>,
    proxy: &RunningWorkload<'a>,
    working: &Backend,
    failure: String,
    out: &mut Findings<'_>,
) {
    let backend_workload = Server::behind(&working.host, proxy, case.ctx)
        .and_then(|server| case.workload(server.name));
    // A proxy only passes a 500 on, so a backend that logs errors fails some of its requests.
    if case.visit.sent.request.front.reply == Reply::Status(500)
        && let Some(backend) = backend_workload
        && logs_errors(backend)
    {
        return blame_last_failing_dependency(
            case,
            backend.name,
            format!("some requests to {} get HTTP 500", backend.name),
            out,
        );
    }

    let summary = format!("{failure} (its backend {} serves it)", working.host);
    let finding = blame_workload(case, proxy.name, summary, Fault::Own, out);
    // The proxy may take its settings for this route from the backend's labels, so the finding concerns the backend too.
    if let Some(backend) = backend_workload {
        finding.leads_to.push(Subject::workload(backend.name));
    }
}

fn logs_errors(workload: &RunningWorkload<'_>) -> bool {
    let Some((client, _)) = workload.log_source else {
        return false;
    };
    client.present_errors().next().is_some()
        || client
            .dependencies
            .iter()
            .any(|dependency| dependency.failure.is_some())
}

/// Reports a request that succeeds slowly, at the workload on its route that has a reason to be slow.
pub(super) fn report_delay(case: &UrlCheck<'_, '_>, out: &mut Findings<'_>) {
    let Some(proxy) = case.proxy() else { return };
    let backends = backend_workloads(case);
    let workload_with_reason = backends
        .iter()
        .copied()
        .chain([proxy])
        .find(|workload| cause::explain_requests(workload, Symptom::Delay, case.ctx).is_reason);
    let only_backend_or_proxy = match backends[..] {
        [only] => only,
        _ => proxy,
    };
    let first = workload_with_reason.unwrap_or(only_backend_or_proxy);
    let last = cause::follow_failure(first, Symptom::Delay, case.workloads, case.ctx)
        .pop()
        .unwrap_or(first);

    let summary = format!(
        "{} is slow: it {}",
        case.request_to(first.name),
        describe_exchange(&case.visit.sent.request.front)
    );
    let finding = case
        .report(Subject::workload(last.name), summary, &[Request], out)
        .severity(Severity::Warning);
    if last.name != first.name {
        finding.may_omit_subject();
    }
    complete_with_lead(
        finding,
        cause::explain_requests(last, Symptom::Delay, case.ctx),
    );
}

/// If a login stopped our request, reports a 500 that the access log shows for the last request that passed the login.
pub(super) fn report_behind_login(case: &UrlCheck<'_, '_>, out: &mut Findings<'_>) -> Option<()> {
    let request = case.visit.sent.request;
    let proxy = case.proxy()?;
    let ctx = case.ctx;
    let is_url_from_command_line = case.visit.sent.is_typed;
    if !is_url_from_command_line || !request.is_stopped_at_login() {
        return None;
    }

    // After a redirect to the login page, `first_backends` has the backends of the URL that the user asked for.
    let backend = request
        .first_backends
        .first()
        .or(request.backends.first())?;
    let application =
        RunningWorkload::failing_replica(Server::behind(&backend.host, proxy, ctx)?.name, ctx)?;
    let name = application.name;
    let route = access::route(&ctx.interest.url.as_ref()?.path);

    let logs = [proxy.log_source, application.log_source]
        .into_iter()
        .flatten()
        .flat_map(|(client, _)| &client.requests);
    // A log that omits successful requests cannot show how the last request ended.
    let last = logs
        .filter(|logged| logged.route == route && !logged.omits_successes)
        .max_by_key(|logged| logged.at)?;
    if last.status != 500 {
        return None;
    }

    let summary =
        format!("the last request for {route} that passed the login got HTTP 500 from {name}");
    let finding = case.report(Subject::workload(name), summary, &[Response], out);
    complete_with_lead(
        finding.needs_service(name),
        cause::explain_requests(&application, Symptom::Error, ctx),
    );
    Some(())
}

pub(super) fn backend_workloads<'a, 'c>(case: &UrlCheck<'a, 'c>) -> Vec<&'c RunningWorkload<'a>> {
    let workload = |backend: &Backend| {
        case.workload(Server::behind(&backend.host, case.proxy()?, case.ctx)?.name)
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
fn blame_last_failing_dependency(
    case: &UrlCheck<'_, '_>,
    name: &str,
    failure: String,
    out: &mut Findings<'_>,
) {
    let chain = case
        .workload(name)
        .map(|first| cause::follow_failure(first, symptom_of(case), case.workloads, case.ctx));
    // The chain begins with the workload itself, so only a longer chain has a failing dependency.
    match chain.as_deref() {
        Some([_, .., last]) => {
            let summary = format!("{failure}, and {name} depends on {}", last.name);
            blame_workload(case, last.name, summary, Fault::MayBeRelayed, out)
                .also_affects(Subject::workload(name))
                .leads_to
                .push(Subject::workload(name));
        }
        _ => {
            blame_workload(case, name, failure, Fault::MayBeRelayed, out);
        }
    }
}

/// Reports the failure at one workload, with the best lead there.
fn blame_workload<'f>(
    case: &UrlCheck<'_, '_>,
    name: &str,
    summary: String,
    fault: Fault,
    out: &'f mut Findings<'_>,
) -> &'f mut Finding {
    let ctx = case.ctx;
    let workload = case.workload(name);
    let involved = match workload {
        Some(workload) => workload_and_its_servers(case, workload),
        None => Vec::new(),
    };

    let shows = broken_conditions(case, fault);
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

    // Lost packets with a known reason are a better lead than anything in the workload's log.
    for (host, loss) in lost_packet::all_losses(ctx) {
        let is_involved = match &loss.end {
            Namespace::Task { service, .. } => involved.iter().any(|server| server.name == service),
            _ => false,
        };
        let loss_lead = lost_packet::explain_loss(host, loss, ctx);
        if may_lose_packets(case) && is_involved && loss_lead.is_reason {
            complete_with_lead(
                finding.with_all(lost_packet::path_evidence(host, loss)),
                loss_lead,
            );
            return finding;
        }
    }

    if let Some(workload) = workload.or(case.proxy()) {
        complete_with_lead(finding, lead_at_workload(case, workload));
    }
    finding
}

fn workload_and_its_servers<'a>(
    case: &UrlCheck<'a, '_>,
    workload: &RunningWorkload<'a>,
) -> Vec<Server<'a>> {
    let mut servers = cause::servers_of(workload, case.ctx);
    if let Some(service) = workload.service {
        servers.push(Server::of(service, &[], case.ctx));
    }
    servers
}

/// Whether the request was slow or a backend was unreachable. A prompt answer would show that no packets are lost.
fn may_lose_packets(case: &UrlCheck<'_, '_>) -> bool {
    let backends = &case.visit.sent.request.backends;
    let mut exchanges = backends.iter().flat_map(|backend| &backend.tasks);
    symptom_of(case) == Symptom::Delay
        || exchanges.any(|exchange| exchange.reply == Reply::Unreachable)
}

/// The conditions link this finding to its possible causes: `Response` to a failing server, and `Delivery` to lost packets.
fn broken_conditions(case: &UrlCheck<'_, '_>, fault: Fault) -> &'static [Condition] {
    // A status such as 404 rejects the request itself, so it does not point to a failing server behind the workload.
    let is_client_error = matches!(case.visit.sent.request.front.reply, Reply::Status(400..500));
    let may_be_relayed = fault == Fault::MayBeRelayed && !is_client_error;
    match (may_be_relayed, may_lose_packets(case)) {
        (true, true) => &[Request, Response, Delivery],
        (true, false) => &[Request, Response],
        (false, true) => &[Request, Delivery],
        (false, false) => &[Request],
    }
}

fn lead_at_workload<'a>(case: &UrlCheck<'a, '_>, workload: &RunningWorkload<'a>) -> Cause {
    let ctx = case.ctx;
    let request = case.visit.sent.request;
    let lead = cause::explain_requests(workload, symptom_of(case), ctx);

    // A proxy that fails for no known reason has the fault in its configuration.
    let has_published_port =
        |service: &&Service| Some(service.name.as_str()) == case.visit.workload;
    let forwards_to_backends = !request.backends.is_empty();
    let proxy = workload.service.filter(has_published_port);
    if proxy.is_none() || !forwards_to_backends || lead.is_reason {
        return lead;
    }
    lead.placed_in(proxy, [Setting::AnyConfig])
        .beside_predecessor(ctx)
}

/// The limit that keeps a workload from listening. One that listens somewhere else has another reason to refuse a request.
fn blocking_limit(case: &UrlCheck<'_, '_>, name: &str, answer: &Exchange) -> Option<Cause> {
    let container = case.workload(name).and_then(|workload| workload.container);
    let mismatch = container.and_then(|(task, _)| {
        find_listener_mismatch(&task.listeners, &[answer.addr.ip()], answer.addr.port())
    });
    match (answer.reply, mismatch) {
        (Reply::Refused, Some(ListenerMismatch::Silent) | None) => {
            cause::blocking_limit(name, case.ctx)
        }
        _ => None,
    }
}

fn symptom_of(case: &UrlCheck<'_, '_>) -> Symptom {
    let front = &case.visit.sent.request.front;
    if front.is_slow() || front.reply == Reply::Status(504) {
        Symptom::Delay
    } else {
        Symptom::Error
    }
}
