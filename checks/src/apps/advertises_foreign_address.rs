use std::iter;
use std::net::IpAddr;
use swarm_facts::app::{App, Endpoint, HostSetting};
use swarm_model::apps::app_member::{Member, app_members, first_per_service};
use swarm_model::apps::host_scope::{HostScope, scope_inside};
use swarm_model::remedies::app_naming::use_own_hostname;
use swarm_model::{CheckContext, CheckResult, Confidence, Findings, Headline};

check! {
    /// A clustered application advertises an address that leads to another task, or to none.
    ///
    /// ## Why it matters
    /// Peers connect to the address that a member advertises. The name of a service with several tasks resolves to its VIP,
    /// so any of them answers. The name of another service leads to another application. A fixed IP address belongs to
    /// whichever task holds it now, and task addresses change with every restart. A name that does not resolve leads
    /// nowhere. Each member starts, but the cluster does not form or falls apart again.
    ///
    /// ## How to fix it
    /// Give each task a unique hostname that is not the name of a service, and advertise that name.
    ///
    /// ## When it is wrong
    /// Another service, such as a proxy, may forward the connections that arrive under its name. A single task behind a VIP
    /// is reachable there and is not reported; nor are addresses outside the task's own networks.
    ///
    /// Source: Docker docs, "Use swarm mode networking" (the name of a service resolves to its VIP).
    "apps/advertises-foreign-address": Error, "a clustered application advertises an address that it does not hold";
    healthy "every clustered application advertises an address that it holds";
    needs Services, Apps, Info;
    shows Advertise;
    it infers;
    for each Cluster: run
}

/// An advertised address that does not lead to the member (one instance of the application) that advertises it.
struct ForeignAddress<'m> {
    endpoint: &'m Endpoint,
    host_setting: &'m HostSetting,
    destination: Destination,
}

/// Where a peer ends up when it connects to an advertised host.
struct Destination {
    /// Completes the sentence "advertises HOST, which is ...".
    description: String,
    confidence: Confidence,
}

fn run(ctx: &CheckContext<'_>, out: &mut Findings<'_>) -> CheckResult {
    let members = app_members(ctx, out);
    let affected = first_per_service(&members, |member| find_foreign_addresses(member, ctx));

    for (member, first, rest) in affected {
        let setting = &first.host_setting.setting;
        let summary = headline!(
            "{} in {} advertises {} as its {} ({}), which is {}",
            member.program.title,
            Headline::with_ids(member.name()),
            super::host_and_port(&first.host_setting.host, first.endpoint.port),
            first.endpoint.what,
            setting,
            first.destination.description
        );
        let host_settings: Vec<&HostSetting> = iter::once(first.host_setting)
            .chain(rest.map(|address| address.host_setting))
            .collect();

        let finding = out
            .report(member.subject(), summary, member.evidence(setting))
            .confidence(first.destination.confidence)
            .remedy(use_own_hostname(member, &host_settings, ctx));
        if let Some(app) = member.app.filter(|app| !app.addresses.is_empty()) {
            finding.with(member.addresses(app));
        }
    }
    Ok(())
}

fn find_foreign_addresses<'m>(
    member: &'m Member<'_>,
    ctx: &CheckContext<'_>,
) -> Vec<ForeignAddress<'m>> {
    // The addresses in a ZooKeeper server's list are those of its peers, so they are meant to lead to other tasks.
    if !member.is_clustered() || member.program.name == "zookeeper" {
        return Vec::new();
    }

    let mut foreign = Vec::new();
    let mut reachable_endpoints = Vec::new();
    for (endpoint, host_setting) in member.advertised() {
        match find_wrong_destination(&host_setting.host, member, ctx) {
            Some(destination) => foreign.push(ForeignAddress {
                endpoint,
                host_setting,
                destination,
            }),
            None => reachable_endpoints.push(&endpoint.what),
        }
    }

    // If one address of an endpoint leads to the member, the others are meant for other callers.
    foreign.retain(|address| !reachable_endpoints.contains(&&address.endpoint.what));
    foreign
}

/// Says where `host` leads, if that is not (or not only) the member's own container.
fn find_wrong_destination(
    host: &str,
    member: &Member<'_>,
    ctx: &CheckContext<'_>,
) -> Option<Destination> {
    if let Some(description) = describe_shared_name(host, member) {
        return Some(Destination {
            description,
            confidence: Confidence::High,
        });
    }

    let (description, confidence) = match scope_inside(host, member, ctx) {
        // The service's own VIP is only a problem if there are several tasks behind it.
        HostScope::Vip { what, own: true } if member.has_twins() => (
            format!("{what}, which reaches any of its tasks"),
            Confidence::High,
        ),
        // The VIP of another service may be intended, because that service may be a proxy that forwards to this one.
        HostScope::Vip { what, own: false } => (what, Confidence::Medium),
        HostScope::Foreign { what, addrs }
            if are_in_own_subnets(&addrs, member) || is_unresolved_short_name(host, &addrs) =>
        {
            (what, Confidence::High)
        }
        // The host leads to the member, lies outside its networks, is unknown, or is loopback or 0.0.0.0, which have their own checks.
        _ => return None,
    };
    Some(Destination {
        description,
        confidence,
    })
}

/// Describes `host` if that name also leads to other tasks of the member's service.
fn describe_shared_name(host: &str, member: &Member<'_>) -> Option<String> {
    let has_several_tasks = member.has_twins();
    if !has_several_tasks {
        return None;
    }

    if let Some(app) = member.app {
        let other_tasks = other_addresses_of_own_name(host, app);
        if !other_tasks.is_empty() {
            return Some(format!(
                "also {}, another task of the service",
                other_tasks.join(", ")
            ));
        }
    }

    let service_name = host.strip_prefix("tasks.").unwrap_or(host);
    let resolves_to_tasks =
        host.starts_with("tasks.") || member.spec.is_some_and(|spec| spec.dnsrr);
    let is_round_robin = resolves_to_tasks && member.goes_by(service_name);
    // A hostname without a template is the same in every task.
    let is_common_hostname = member
        .spec
        .and_then(|spec| spec.hostname.as_deref())
        .is_some_and(|name| name.eq_ignore_ascii_case(host) && !name.contains("{{"));

    (is_round_robin || is_common_hostname)
        .then(|| "a name that can reach any of its tasks".to_owned())
}

/// If Docker's DNS resolves `host` to this container, returns the other task addresses in its answer.
fn other_addresses_of_own_name(host: &str, app: &App) -> Vec<String> {
    let (own, others): (Vec<IpAddr>, Vec<IpAddr>) = app
        .names
        .iter()
        .filter(|name| name.name.eq_ignore_ascii_case(host))
        .flat_map(|name| name.dns.clone().unwrap_or_default())
        .partition(|addr| app.addresses.iter().any(|address| address.addr == *addr));
    if own.is_empty() {
        return Vec::new();
    }

    // The answer may also contain a VIP, which is not the address of a task.
    let vips: Vec<IpAddr> = app.names.iter().flat_map(|name| name.vips()).collect();
    others
        .iter()
        .filter(|addr| !vips.contains(addr))
        .map(ToString::to_string)
        .collect()
}

/// A foreign address in one of the container's subnets belongs to another task, or to none.
fn are_in_own_subnets(addrs: &[IpAddr], member: &Member<'_>) -> bool {
    let Some(app) = member.app else {
        return false;
    };
    !addrs.is_empty()
        && addrs
            .iter()
            .all(|addr| app.addresses.iter().any(|address| address.covers(*addr)))
}

/// A name with dots need not resolve here, because it may be meant for callers outside the swarm.
fn is_unresolved_short_name(host: &str, addrs: &[IpAddr]) -> bool {
    addrs.is_empty() && !host.contains(['.', ':'])
}
