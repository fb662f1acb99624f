use super::lacks_ipvs;
use swarm_facts::TaskState;
use swarm_facts::service::Service;
use swarm_model::apps::workload::holds_idle_connections;
use swarm_model::networks::backend::Balancing;
use swarm_model::{CheckContext, CheckResult, Confidence, Evidence, Findings, Target};

check! {
    /// Idle connections to a database through its VIP end after 15 minutes.
    ///
    /// ## Why it matters
    /// IPVS, which serves the VIP, forgets a TCP connection that is idle for 900 s and reports nothing. The next packet
    /// gets an RST or no answer. After a quiet period, clients with a connection pool see `connection reset by peer`,
    /// `broken pipe` or timeouts. Linux sends the first keepalive only after 7200 s.
    ///
    /// ## How to fix it
    /// Set `net.ipv4.tcp_keepalive_time` below 900 in the containers of the service, or let clients connect without IPVS: by
    /// `endpoint_mode: dnsrr`, or by the name `tasks.SERVICE`. A pool can also close connections that are idle for 10 minutes.
    ///
    /// ## When it is wrong
    /// You can ignore this finding if the clients or the server send keepalives of their own, or no connection is ever
    /// idle.
    ///
    /// Source: Linux `net/netfilter/ipvs/ip_vs_proto_tcp.c` (established: 15 minutes); moby#37822, #31208, #37466.
    "network/ipvs-idle-timeout": Info, "idle connections to a database through its VIP end after 15 minutes";
    healthy "no database is reached through a VIP without keepalives";
    needs Services, Tasks, Modules;
    for each Cluster: run
}

/// The setting that keeps idle connections known to IPVS.
const KEEPALIVE: &str = "net.ipv4.tcp_keepalive_time";
/// The time after which IPVS forgets an idle TCP connection, in seconds.
const IDLE_TIMEOUT_SECS: u32 = 900;
const MAX_NAMED_CLIENTS: usize = 8;

fn run(ctx: &CheckContext<'_>, out: &mut Findings<'_>) -> CheckResult {
    let services = ctx.snapshot.services.get()?;
    // Without the task list, no service would seem to be running.
    ctx.snapshot.tasks.get()?;
    // The nftables backend relies on connection tracking, which remembers an idle connection for five days.
    let hosts = &ctx.snapshot.hosts;
    if hosts
        .iter()
        .all(|host| Balancing::seen_on(host) == Some(Balancing::Nftables))
    {
        return Err(
            services.not_applicable("the engine balances with nftables, and does not use IPVS")
        );
    }
    if hosts.iter().all(lacks_ipvs) {
        return Err(
            services.not_applicable("the kernel has no IPVS, so no connection passes a VIP")
        );
    }

    for service in services
        .iter()
        .filter(|service| loses_idle_connections(service) && has_running_task(service, ctx))
    {
        let clients = clients_without_keepalive(service, services);
        if clients.is_empty() {
            continue;
        }

        let summary = format!(
            "connections to {} through its VIP are dropped silently after being idle for {IDLE_TIMEOUT_SECS} s",
            service.name
        );
        let shown = format!("{}: endpoint mode vip, no {KEEPALIVE}", service.name);
        out.report(service, summary, Evidence::value(services, shown))
            .with(Evidence::value(
                services,
                format!("on the same network: {}", clients.join(", ")),
            ))
            .confidence(Confidence::Low)
            .remedy(remedy!(
                "network/send-keepalives",
                Target::AnyManager,
                service = service.name,
                keepalive = KEEPALIVE
            ));
    }
    Ok(())
}

fn has_running_task(service: &Service, ctx: &CheckContext<'_>) -> bool {
    ctx.tasks_of(service)
        .any(|task| task.state == TaskState::Running)
}

/// Names the first few services that share a network with `service` and send no keepalives in time. Jobs do not count.
fn clients_without_keepalive<'a>(service: &Service, services: &'a [Service]) -> Vec<&'a str> {
    services
        .iter()
        .filter(|other| other.id != service.id && !other.job && !sends_keepalives_in_time(other))
        .filter(|other| {
            other
                .networks
                .iter()
                .any(|network| service.networks.contains(network))
        })
        .map(|other| other.name.as_str())
        .take(MAX_NAMED_CLIENTS)
        .collect()
}

fn loses_idle_connections(service: &Service) -> bool {
    holds_idle_connections(&service.image)
        && !service.dnsrr
        && !service.vips.is_empty()
        && !sends_keepalives_in_time(service)
}

/// Whether the containers of the service send a keepalive before IPVS forgets an idle connection.
fn sends_keepalives_in_time(service: &Service) -> bool {
    service
        .sysctls
        .get(KEEPALIVE)
        .and_then(|seconds| seconds.trim().parse::<u32>().ok())
        .is_some_and(|seconds| seconds < IDLE_TIMEOUT_SECS)
}
