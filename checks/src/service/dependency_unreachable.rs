mod database;
mod routes;

use super::serving::name_port_setting;
use routes::RouteVerdict;
use std::collections::BTreeMap;
use swarm_facts::app::Program;
use swarm_facts::connection::request::Reply;
use swarm_facts::connection::{Dependency, Origin, Proxy, sockets};
use swarm_facts::service::Service;
use swarm_facts::{GapReason, SignedDuration};
use swarm_model::paths::listening::ListenerMismatch;
use swarm_model::paths::{ClientService, PathFailure, StrayAddress, Trace, callers, is_internal, report};
use swarm_model::requests::{self, SentRequest};
use swarm_model::{CheckContext, CheckResult, Finding, Findings, Severity, Subject};

check! {
    /// A service or container cannot reach what it connects to.
    ///
    /// ## Why it matters
    /// Swarm counts a task as running while each of its requests fails: a proxy answers 502, an application waits for its database.
    /// The check takes the hosts from the environment, the command, the configuration of nginx, Caddy and HAProxy, Traefik's labels and
    /// files, mounted files, the last lines of output, and sockets that wait for an answer. It resolves and probes each from inside the
    /// container, and names the first hop that fails. For tasks on other nodes a manager reads their output and their configs.
    /// It is an error where the program is seen to fail there, where a route of a proxy leads there, or where you ask about it.
    /// It is also one where a running application cannot reach its only database, and where a variable misses a database that it named
    /// before the last update, or that nothing else in its stack names.
    /// It is a warning for any other setting alone, for one or two lines about a host that
    /// no setting names, or for a host outside the swarm.
    /// At an address of the container's own node it looks at the sockets and the firewall of that node.
    ///
    /// ## How to fix it
    /// Use the name of the service and the port inside its container, not `localhost` or the published port. Put both on one
    /// network, and let the server listen on 0.0.0.0. `swarm-doctor why CLIENT NAME:PORT` shows each hop.
    ///
    /// ## When it is wrong
    /// The setting is not used, the port is one of UDP, or the server takes minutes to open its port. A program that has
    /// opened no port since a failed connection may still be starting.
    ///
    /// Source: Docker docs, "Networking overview" (DNS services) and "Overlay network driver".
    "service/dependency-unreachable": Error, "a service or container cannot reach what it connects to";
    healthy "the examined containers reach what they connect to";
    needs Connections, Services, Tasks, Nodes, Networks, Containers, TaskNetns, Apps, Info, Interfaces, Sockets, Firewall;
    shows Reach;
    may rest on Name, Records, Overlay, Payload, Backends, Vip, Published, Upstream, Egress, Proxy;
    for each Cluster: run
}

/// How long a server has to run before its closed port counts.
const START_GRACE: SignedDuration = SignedDuration::from_secs(30);
/// The same if the client has logged a failure.
const START_GRACE_AFTER_FAILURE: SignedDuration = SignedDuration::from_secs(8);

fn run(ctx: &CheckContext<'_>, out: &mut Findings<'_>) -> CheckResult {
    let callers = callers(ctx, |subject, gap| out.inconclusive(subject, gap));
    // A worker has neither list, and judges by service discovery.
    let lists = [ctx.snapshot.services.get().map(drop), ctx.snapshot.tasks.get().map(drop)];
    if let Some(gap) = lists.into_iter().filter_map(Result::err).find(|gap| gap.why.is_inconclusive()) {
        return Err(gap);
    }
    for host in &ctx.snapshot.hosts {
        let seen =
            host.containers.get().and_then(|all| all.iter().try_for_each(|it| it.netns.get().map(drop)));
        let gaps = [seen, host.networks.get().map(drop), host.apps.get().map(drop)]
            .into_iter()
            .filter_map(Result::err);
        gaps.filter(|gap| gap.why.is_inconclusive())
            .for_each(|gap| out.inconclusive(Subject::Node(host.name.clone()), gap));
    }
    let mut reported = BTreeMap::new();
    let dependencies =
        callers.iter().flat_map(|caller| caller.dependencies.iter().map(move |it| (caller, it)));
    // Settings name many hosts outside the swarm, which only a failure makes interesting.
    let of_interest = dependencies.filter(|(caller, dependency)| {
        let is_service = ctx.services_called(dependency.host.trim_start_matches("tasks.")).next().is_some();
        let is_used = dependency.failure.is_some() || dependency.is_polled() || dependency.probe.is_some();
        is_asked(caller, dependency)
            || dependency.origin != Origin::Asked
                && (is_used || is_service || dependency.is_inner_database() || caller.routing().is_some())
    });
    let mut failed = requests::sent(ctx);
    failed.retain(|sent| matches!(sent.request.front.reply, Reply::Status(500..) | Reply::Silent));
    let mut traces: Vec<_> =
        of_interest.map(|(caller, dependency)| Trace::of(caller, dependency, ctx)).collect();
    traces.retain(|trace| trace.fault.is_some());
    traces.sort_by_cached_key(|trace| {
        (!is_in_question(trace, &failed, ctx), !trace.is_tried(), trace.caller.name)
    });
    for trace in &traces {
        let Some(fault) = &trace.fault else { continue };
        let severity = match (routes::verdict(trace, fault, ctx), severity(trace, fault, ctx)) {
            (RouteVerdict::OfLabels, usual) => usual,
            _ if is_in_question(trace, &failed, ctx) => Some(Severity::Error),
            (RouteVerdict::AtLeast(severity), usual) => usual.max(Some(severity)),
            (RouteVerdict::StoppedOnPurpose(severity), _) => Some(severity),
            (RouteVerdict::Starting, None) => {
                let what = format!(
                    "{} has just started, and does not accept connections from {} yet",
                    trace.target(),
                    trace.caller.name
                );
                out.inconclusive(
                    Subject::workload(trace.target()),
                    trace.caller.gap(GapReason::Starting { what }),
                );
                None
            }
            (RouteVerdict::Starting | RouteVerdict::NoRoute, usual) => {
                usual.max(database::severity(trace, &callers, ctx))
            }
        };
        let Some(severity) = severity else { continue };
        // One finding says that a server is deaf or stopped, however many clients it has.
        let (client, to) = match (fault, &trace.server) {
            (
                PathFailure::Refused(_, Some(ListenerMismatch::Elsewhere(_))) | PathFailure::NoTask,
                Some(server),
            ) => ("", server.name),
            (_, Some(server)) => (trace.caller.name, server.name),
            (PathFailure::NoSuchName(None), None) => {
                (trace.caller.service.and_then(Service::stack).unwrap_or(""), trace.dependency.host.as_str())
            }
            (_, None) => (trace.caller.name, trace.dependency.host.as_str()),
        };
        let at = *reported.entry((client, to)).or_insert(out.found.len());
        if at == out.found.len() {
            complete(report(trace, fault, ctx, out).severity(severity), trace, ctx);
        } else if let Some(first) = out.found.get_mut(at).filter(|_| client != trace.caller.name) {
            first.also_affects(Subject::Service(trace.caller.name.to_owned()));
        }
        let finding = &mut out.found[at];
        finding.severity = finding.severity.max(severity);
        finding.connections.push(trace.ends());
        if trace.is_forwarding() {
            finding.leads_to.push(Subject::workload(trace.target()));
        }
    }
    Ok(())
}

/// Adds what is known beyond the broken hop: where packets end, the setting with the port, and the route.
fn complete(finding: &mut Finding, trace: &Trace<'_, '_>, ctx: &CheckContext<'_>) {
    super::lost_packet::add_reason(finding, trace, ctx);
    if let Some(PathFailure::Refused(_, Some(ListenerMismatch::OtherPorts(ports)))) = &trace.fault
        && let Some(server) = trace.server.as_ref().and_then(|server| server.service)
    {
        name_port_setting(finding, server, ports);
    }
    routes::name_route(finding, trace);
}

/// Whether it is the dependency that stands for the connection in a question.
fn is_asked(caller: &ClientService<'_>, dependency: &Dependency) -> bool {
    let asked = caller.dependencies.iter().filter(|other| other.origin == Origin::Asked);
    asked
        .filter_map(|asked| caller.dependency(&asked.host, asked.port))
        .any(|best| std::ptr::eq(best, dependency))
}

/// Whether the user asks about the connection, or one of the doctor's own requests has failed at it.
fn is_in_question(trace: &Trace<'_, '_>, failed: &[SentRequest<'_>], ctx: &CheckContext<'_>) -> bool {
    let (caller, dependency) = (trace.caller, trace.dependency);
    if matches!(trace.fault, Some(PathFailure::Stray(StrayAddress::JustVacated))) {
        return false;
    }
    if is_asked(caller, dependency) {
        return true;
    }
    // The probes come after the request. By then, a task that was killed has lost its name and its address.
    let is_gone = matches!(trace.fault, Some(PathFailure::NoRecord | PathFailure::Unanswered(_)));
    if failed.is_empty() || is_gone && super::serving::blocking_limit(trace.target(), ctx).is_some() {
        return false;
    }
    let is_logged_meanwhile =
        dependency.failure.as_ref().is_some_and(|failure| failure.at >= Some(ctx.snapshot.taken));
    let through_caller = failed.iter().filter(|sent| sent.request.service.as_deref() == Some(caller.name));
    let mut backends = through_caller.flat_map(|sent| &sent.request.backends);
    trace.is_tried() && is_logged_meanwhile && !trace.is_forwarding()
        || backends.any(|backend| backend.host == dependency.host && Some(backend.port) == dependency.port)
}

/// The severity of a fault; `None` where it may be the normal state, or another check has better words for it.
fn severity(trace: &Trace<'_, '_>, fault: &PathFailure<'_>, ctx: &CheckContext<'_>) -> Option<Severity> {
    let (caller, tried) = (trace.caller, trace.is_tried());
    let is_route = trace.dependency.origin == Origin::Label;
    // The members of a cluster name each other; the checks of applications know their rules.
    if trace.server.as_ref().is_some_and(|server| server.name == caller.name) {
        return None;
    }
    // A member opens its ports one after the other, and some only while it is the leader.
    let program = |service: Option<&Service>| Some(Program::of_service(service?, &Default::default())?.name);
    let is_peer = program(caller.service)
        .is_some_and(|own| program(trace.server.as_ref().and_then(|it| it.service)) == Some(own));
    if is_peer
        && matches!(
            fault,
            PathFailure::Refused(_, Some(ListenerMismatch::OtherPorts(_) | ListenerMismatch::Silent) | None)
        )
    {
        return None;
    }
    let started = if tried { START_GRACE_AFTER_FAILURE.as_secs() } else { START_GRACE.as_secs() };
    let counts = match fault {
        PathFailure::Refused(_, Some(ListenerMismatch::Elsewhere(_))) => {
            !is_route || tried || trace.connects().next().is_some()
        }
        // `service/traefik-route` compares the labels with what examined tasks listen on.
        PathFailure::Refused(task, _) if is_route && task.netns.is_some() => false,
        PathFailure::Refused(_, Some(ListenerMismatch::Silent) | None)
            if caller.exits || !(tried || is_route) =>
        {
            false
        }
        PathFailure::Refused(task, _) | PathFailure::Unanswered(task) => {
            task.age.map_or(tried, |age| age >= started)
        }
        PathFailure::Itself(meant) => tried && (meant.is_some() || !caller.exits && !caller.is_plain()),
        PathFailure::NoSuchName(Some(_))
        | PathFailure::DesktopName
        | PathFailure::Shadowed(..)
        | PathFailure::OfNode(_)
            if !is_route =>
        {
            tried && !caller.is_plain()
        }
        PathFailure::Stray(_) => false,
        // `service/crash-loop` reads the last lines of a program that exits.
        _ if caller.exits || is_route => false,
        // `dns/no-common-network` reads the settings of services.
        PathFailure::NoSharedNetwork if caller.is_plain() => {
            tried || trace.server.as_ref().is_some_and(|server| server.name == trace.dependency.host)
        }
        PathFailure::NoSharedNetwork => {
            tried || matches!(trace.dependency.origin, Origin::File { proxy: Some(_), .. })
        }
        PathFailure::NoSuchName(_)
        | PathFailure::DesktopName
        | PathFailure::Shadowed(..)
        | PathFailure::Outside(_) => tried && !caller.is_plain(),
        PathFailure::NoTask
        | PathFailure::NoRecord
        | PathFailure::Overridden(_)
        | PathFailure::Gone(..)
        | PathFailure::Vip
        | PathFailure::OfNode(_)
        | PathFailure::OnlyInHosts(_)
        | PathFailure::GaveUp(_) => tried,
    };
    let is_certain = match fault {
        _ if may_quote_a_visitor(trace, fault) => false,
        PathFailure::Outside(_) => is_internal(trace, ctx),
        PathFailure::Itself(None) => false,
        PathFailure::GaveUp(_) => caller.container.is_some_and(|(client, _)| client.silent_since.is_some()),
        // Only the output of the client shows these.
        PathFailure::Unanswered(_) | PathFailure::Refused(_, None) => trace.connects().next().is_some(),
        PathFailure::NoSuchName(None) => trace.dependency.origin != Origin::Output,
        _ => true,
    };
    // Traefik logs no failure, and a server that listens elsewhere is a second fact.
    let is_silent = matches!(trace.dependency.origin, Origin::File { proxy: Some(Proxy::Traefik), .. });
    let is_served = is_route || is_silent && matches!(fault, PathFailure::Refused(_, Some(_)));
    counts.then_some(if is_certain && (tried || is_served) { Severity::Error } else { Severity::Warning })
}

/// Whether only a stray line names the host, in the output of a program that goes on and takes requests.
fn may_quote_a_visitor(trace: &Trace<'_, '_>, fault: &PathFailure<'_>) -> bool {
    let (caller, dependency) = (trace.caller, trace.dependency);
    let is_stray = dependency.failure.as_ref().is_some_and(|failure| failure.earlier < 2);
    let is_closed = caller.container.is_some_and(|(client, _)| {
        client.unread_inside.is_none() && sockets(&client.listeners).next().is_none()
    });
    // A proxy logs the address that it has cached, and its settings have the name.
    let is_cached = caller.is_proxy() && matches!(fault, PathFailure::Gone(..));
    dependency.origin == Origin::Output && is_stray && !(caller.exits || is_closed || is_cached)
}
