use std::iter;
use swarm_facts::app::{Endpoint, HostSetting};
use swarm_facts::container::Netns;
use swarm_facts::host::Listener;
use swarm_facts::service::Service;
use swarm_facts::{Gap, Sourced};
use swarm_model::apps::app_member::{Member, app_members, first_per_service};
use swarm_model::apps::host_scope::{HostScope, scope_of_literal};
use swarm_model::paths::running_workloads;
use swarm_model::remedies::app_naming::use_own_hostname;
use swarm_model::remedies::nifi::is_official_image;
use swarm_model::{CheckContext, CheckResult, Evidence, Findings, Headline, Severity};

check! {
    /// A clustered application listens on loopback only.
    ///
    /// ## Why it matters
    /// Connections from a published port, a service's VIP or a peer arrive at the task's addresses. Nothing listens on
    /// those addresses, so the connections are refused, although a health check inside the container succeeds. NiFi outside
    /// its official image listens at `127.0.0.1` by default.
    ///
    /// ## How to fix it
    /// Give each task a unique hostname that is not the name of a service, and configure that name.
    ///
    /// ## When it is wrong
    /// A proxy in the same container forwards incoming connections. Without a peer, a published port, a route or a client, NiFi gets
    /// a warning, which fails `run nifi`, and only a remark if something else listens in its task.
    ///
    /// Source: `nifi.web.https.host=127.0.0.1` in `nifi.properties` from 1.14.0 on.
    "apps/binds-loopback": Error, "a clustered application listens on loopback only";
    healthy "no clustered application listens on loopback only";
    needs Services, Apps, Containers, TaskNetns, Connections;
    explains Advertise, Listening;
    it infers;
    for each Cluster: run
}

const MAX_PROBES_SHOWN: usize = 6;

fn run(ctx: &CheckContext<'_>, out: &mut Findings<'_>) -> CheckResult {
    let members = app_members(ctx, out);
    let affected = first_per_service(&members, |member| find_loopback_endpoints(member, ctx));

    for (member, (endpoint, host_setting), rest) in affected {
        let sockets = listening_sockets(member, ctx, out);
        let on_port: Vec<_> = sockets
            .iter()
            .filter(|(_, listener)| Some(listener.port) == endpoint.port)
            .collect();
        let is_literal = scope_of_literal(&host_setting.host) == Some(HostScope::Loopback);
        let host = match on_port.first() {
            // The setting is a name that resolves to loopback, so show the socket's address.
            Some((_, listener)) if !is_literal => listener.addr.to_string(),
            _ => host_setting.host.clone(),
        };

        let address = super::host_and_port(&host, endpoint.port);
        let summary = headline!(
            "the {} of {} in {} listens only on {address} ({})",
            endpoint.what,
            member.program.title,
            Headline::with_ids(member.name()),
            host_setting.setting
        );
        let host_settings: Vec<&HostSetting> = iter::once(host_setting)
            .chain(rest.map(|(_, host_setting)| host_setting))
            .collect();

        let finding = out.report(
            member.subject(),
            summary,
            member.evidence(&host_setting.setting),
        );
        for (netns, listener) in on_port {
            let shown = format!(
                "a socket listens at {}:{}/{}",
                listener.addr, listener.port, listener.protocol
            );
            finding.with(Evidence::value(netns, shown));
        }
        if !has_callers(member, endpoint, ctx) {
            let listeners = sockets.iter().map(|(_, listener)| *listener);
            finding.severity(if may_have_own_proxy(member, listeners) {
                Severity::Info
            } else {
                Severity::Warning
            });
        }
        finding.with_all(probe_evidence(member));
        finding.remedy(use_own_hostname(member, &host_settings, ctx));
    }
    Ok(())
}

/// Whether another program in the task may pass connections on. Without its sockets, only the official image rules that out.
fn may_have_own_proxy<'a>(
    member: &Member<'_>,
    mut listeners: impl Iterator<Item = &'a Listener>,
) -> bool {
    /// The official image opens this port for site-to-site transfers.
    const SITE_TO_SITE_PORT: u16 = 10000;

    if member.app.is_none() {
        let is_plain = |spec: &Service| is_official_image(spec) && spec.command.is_empty();
        return !member.spec.is_some_and(is_plain);
    }
    let own_ports = member.config.endpoints.iter().filter_map(|it| it.port);
    let own_ports = Vec::from_iter(own_ports.chain([SITE_TO_SITE_PORT]));
    listeners.any(|socket| !socket.addr.is_loopback() && !own_ports.contains(&socket.port))
}

/// Quotes the results of our HTTP requests to the member, except those that imitate a browser with a `Host` header of their own.
fn probe_evidence(member: &Member<'_>) -> Vec<Evidence> {
    let probes = member
        .app
        .iter()
        .flat_map(|app| &app.http_probes)
        .filter(|probe| probe.host.is_none());

    let mut evidence = Vec::new();
    for probe in probes.take(MAX_PROBES_SHOWN) {
        let result = match &probe.result {
            Ok(reply) => reply.status.to_string(),
            Err(error) => error.clone(),
        };
        evidence.push(member.shown(format!("GET {} ({}): {result}", probe.url, probe.target)));
    }
    evidence
}

/// Finds the endpoints that peers or clients need, but that only the member itself can reach.
fn find_loopback_endpoints<'m>(
    member: &'m Member<'_>,
    ctx: &CheckContext<'_>,
) -> Vec<(&'m Endpoint, &'m HostSetting)> {
    // If a namespace is unreadable, the settings decide. `listening_sockets` records that gap for a member that is reported.
    let listeners: Vec<&Listener> = find_namespaces(member, ctx)
        .filter_map(Result::ok)
        .flat_map(|netns| &netns.listeners)
        .collect();
    member
        .bound()
        .filter(|(endpoint, _)| listens_only_on_loopback(member, endpoint, &listeners))
        // NiFi is used through its web server, so that is worth a remark even while nothing calls it.
        .filter(|(endpoint, _)| member.is_nifi() || has_callers(member, endpoint, ctx))
        .collect()
}

/// Whether peers, a published port, the route of a proxy or another service lead to the endpoint.
fn has_callers(member: &Member<'_>, endpoint: &Endpoint, ctx: &CheckContext<'_>) -> bool {
    let is_routed = member.spec.is_some_and(|spec| {
        spec.traefik_port()
            .is_some_and(|(_, port)| Some(port) == endpoint.port)
    });
    let has_client = || {
        let clients = running_workloads(ctx, |_, _| ());
        let others = clients
            .iter()
            .filter(|client| client.name != member.service);
        let mut servers = others.flat_map(|client| &client.dependencies);
        servers.any(|server| {
            server.port == endpoint.port && member.goes_by(server.host.trim_start_matches("tasks."))
        })
    };
    // Other programs may override the setting, so only their sockets tell, which the checks of services read.
    let is_called = || is_routed || !member.published_targets(ctx).is_empty() || has_client();
    member.config.clustered || member.is_published() || (member.is_nifi() && is_called())
}

/// Whether every endpoint with the same purpose as `endpoint` is bound to loopback.
fn listens_only_on_loopback(
    member: &Member<'_>,
    endpoint: &Endpoint,
    listeners: &[&Listener],
) -> bool {
    member
        .bound()
        .filter(|(other, _)| other.what == endpoint.what)
        .all(|(other, setting)| is_bound_to_loopback(&setting.host, other.port, listeners))
}

/// Trusts the sockets over the setting, which may be overridden or may be a name that resolves to loopback.
fn is_bound_to_loopback(host: &str, port: Option<u16>, listeners: &[&Listener]) -> bool {
    let on_port: Vec<_> = listeners
        .iter()
        .filter(|listener| Some(listener.port) == port)
        .collect();
    if on_port.is_empty() {
        return scope_of_literal(host) == Some(HostScope::Loopback);
    }
    on_port.iter().all(|listener| listener.addr.is_loopback())
}

/// Looks on every host for the network namespace of the member's container. Yields a gap for whatever could not be read.
fn find_namespaces<'v>(
    member: &Member<'_>,
    ctx: &CheckContext<'v>,
) -> impl Iterator<Item = Result<&'v Sourced<Netns>, Gap>> {
    let container_id = member.app.map(|app| &app.container);
    ctx.snapshot.hosts.iter().filter_map(move |host| {
        let containers = match host.containers.get() {
            Ok(containers) => containers,
            // Unreadable containers matter only if the member has a container to look for.
            Err(gap) => return container_id.map(|_| Err(gap)),
        };
        let container = containers
            .iter()
            .find(|candidate| Some(&candidate.id) == container_id)?;
        Some(container.netns.get())
    })
}

/// The sockets that listen in the container, as the kernel lists them.
fn listening_sockets<'v>(
    member: &Member<'_>,
    ctx: &CheckContext<'v>,
    out: &mut Findings<'_>,
) -> Vec<(&'v Sourced<Netns>, &'v Listener)> {
    let mut sockets = Vec::new();
    for netns in find_namespaces(member, ctx) {
        match netns {
            Ok(netns) => sockets.extend(netns.listeners.iter().map(|listener| (netns, listener))),
            Err(gap) => out.inconclusive(member.subject(), gap),
        }
    }
    sockets
}
