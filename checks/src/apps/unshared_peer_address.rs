use super::NO_VARIABLES;
use std::net::IpAddr;
use swarm_catalogue::{ErrorClass, has_error};
use swarm_facts::app::App;
use swarm_facts::network::Network;
use swarm_facts::service::Task;
use swarm_facts::{Gap, Sourced, TaskState};
use swarm_model::apps::app_member::{Member, app_members};
use swarm_model::networks::gateway_bridge::gateway_subnet_of;
use swarm_model::remedies::app_address::configure_app_address;
use swarm_model::{
    CheckContext, CheckResult, Confidence, Evidence, Findings, Headline, Remedy, Subject,
};

check! {
    /// A clustered application connects to a peer at an address of a network that tasks do not share.
    ///
    /// ## Why it matters
    /// A task has an address on each of its service's networks, on `docker_gwbridge`, and, if it publishes a port, on the
    /// ingress network. Programs that choose the address for their peers themselves may take one of the last two.
    /// `docker_gwbridge` is local to each node. On the ingress network a task accepts only its published ports. Each task
    /// starts, and the cluster does not form.
    ///
    /// ## How to fix it
    /// Configure the address or the interface that the peer advertises: a unique hostname of the task, or the interface of
    /// the overlay network that the tasks share. Or publish its port with `mode: host`, which adds no ingress network.
    ///
    /// ## When it is wrong
    /// The log lines may come from an earlier version of the service.
    ///
    /// Source: moby `libnetwork/service_linux.go` (the rules for the ingress address of a task); hazelcast-docker#10,
    /// milvus#17191, elastic/elasticsearch#49916.
    "apps/unshared-peer-address": Error, "a clustered application connects to a peer on a network that tasks do not share";
    healthy "clustered applications connect to their peers on networks that they share";
    needs Services, Apps, Tasks, Networks;
    shows AppPeers;
    it measures;
    for each Cluster: run
}

/// The address of a peer, and the network that it is on.
struct Peer<'a> {
    addr: IpAddr,
    network: &'static str,
    /// Why a connection on that network fails.
    why: &'static str,
    /// The peer's service. Only an ingress address can be traced to one.
    service: Option<&'a str>,
    evidence: Evidence,
}

fn run(ctx: &CheckContext<'_>, out: &mut Findings<'_>) -> CheckResult {
    let mut reported: Vec<Subject> = Vec::new();
    for member in &app_members(ctx, out) {
        let Some(app) = member.app.filter(|app| app.running) else {
            continue;
        };
        let Some(found) = out.known(member.subject(), find_unreachable_peer(member, app, ctx))
        else {
            continue;
        };
        let Some((line, peer)) = found else { continue };

        // The peer's service advertises the wrong address. If that service is unknown, assume the member's own.
        let service = peer.service.unwrap_or(member.service);
        let subject = Subject::Service(service.to_owned());
        if reported.contains(&subject) {
            continue;
        }
        reported.push(subject.clone());

        let summary = headline!(
            "{} in {} fails to connect to a peer at {} on {} because {}",
            member.program.title,
            Headline::with_ids(&app.name),
            peer.addr,
            peer.network,
            peer.why
        );
        out.report(subject, summary, member.shown(format!("its log: {line}")))
            .may_omit_subject()
            .with(peer.evidence)
            .confidence(Confidence::Medium)
            .remedy(advertise_shared_address(service));
    }
    Ok(())
}

fn advertise_shared_address(service: &str) -> Remedy {
    // The remedy's title ends with this verb, and its step reads "set {what_to_set}".
    let verb = "advertises";
    let what_to_set = "the address that it advertises to its peers to a unique hostname of the task, or to the interface of the overlay \
                       network that they share; or publish its ports with mode: host";
    configure_app_address(service, verb, what_to_set, NO_VARIABLES)
}

/// Finds the newest log line about a failed connection to the ingress network or to `docker_gwbridge`.
fn find_unreachable_peer<'a>(
    member: &Member<'_>,
    app: &'a App,
    ctx: &CheckContext<'a>,
) -> Result<Option<(&'a str, Peer<'a>)>, Gap> {
    let failure_lines: Vec<&String> = app
        .log
        .iter()
        .filter(|line| has_error(ErrorClass::PeerUnreached, line))
        .collect();
    if failure_lines.is_empty() || !member.is_clustered() {
        return Ok(None);
    }
    let Some(host) = member.host(ctx) else {
        return Ok(None);
    };

    let networks = host.networks.get()?;
    let tasks = ctx.snapshot.tasks.get();
    let is_own = |addr: &IpAddr| app.addresses.iter().any(|address| address.addr == *addr);
    for line in failure_lines.into_iter().rev() {
        // A line may name both ends of the connection, so skip the member's own addresses.
        for addr in addresses(line).filter(|addr| !is_own(addr)) {
            let on_ingress = tasks
                .as_ref()
                .ok()
                .and_then(|tasks| find_on_ingress(addr, tasks, ctx));
            if let Some(peer) = on_ingress.or_else(|| find_on_gateway_bridge(addr, networks)) {
                return Ok(Some((line, peer)));
            }
        }
    }

    match tasks {
        // If reading the tasks failed, an ingress address may have been missed, so the check cannot pass. A worker never
        // has a task list, which does not count as a failure.
        Err(gap) if gap.why.is_inconclusive() => Err(gap.clone()),
        _ => Ok(None),
    }
}

/// Finds the task that has `addr` on the ingress network. Any other ingress address belongs to a load balancer, which
/// forwards the requests of clients and is not a peer.
fn find_on_ingress<'a>(
    addr: IpAddr,
    tasks: &Sourced<Vec<Task>>,
    ctx: &CheckContext<'a>,
) -> Option<Peer<'a>> {
    let holds_address = |task: &&Task| {
        task.attachments
            .iter()
            .any(|attachment| attachment.ingress && attachment.addresses.contains(&addr))
    };
    let task = tasks
        .iter()
        .filter(|task| task.desired == TaskState::Running)
        .find(holds_address)?;
    let services = ctx.snapshot.services.get().ok()?;
    let service = services
        .value
        .iter()
        .find(|service| service.id == task.service)?;

    Some(Peer {
        addr,
        network: "the ingress network",
        why: "only published ports are open there",
        service: Some(&service.name),
        evidence: Evidence::value(
            tasks,
            format!("task {} of {}: {addr} on ingress", task.id, service.name),
        ),
    })
}

/// An address of `docker_gwbridge` that is not the one of the bridge itself.
fn find_on_gateway_bridge<'a>(addr: IpAddr, networks: &Sourced<Vec<Network>>) -> Option<Peer<'a>> {
    let subnet = gateway_subnet_of(addr, networks)?;
    // Addresses that end in .0 or .1 are taken to be the subnet and the bridge.
    let is_bridge = matches!(addr, IpAddr::V4(addr) if addr.octets()[3] <= 1);
    (!is_bridge).then(|| Peer {
        addr,
        network: "docker_gwbridge",
        why: "that bridge is local to each node",
        service: None,
        evidence: Evidence::value(
            networks,
            format!("docker_gwbridge: {}/{}", subnet.addr, subnet.prefix),
        ),
    })
}

/// The IPv4 addresses in a line.
fn addresses(line: &str) -> impl Iterator<Item = IpAddr> {
    let words = line.split(|char: char| !char.is_ascii_digit() && char != '.');
    words.filter_map(|word| word.trim_matches('.').parse().ok())
}

#[cfg(test)]
mod tests {
    use super::addresses;

    #[test]
    fn finds_addresses_however_they_are_written() {
        let line =
            "[3.8] Wrong bind request from [172.18.0.3]:5701! zoo2/10.0.0.5:3888 at 10.0.0.6.";
        let found: Vec<String> = addresses(line).map(|addr| addr.to_string()).collect();
        assert_eq!(found, ["172.18.0.3", "10.0.0.5", "10.0.0.6"]);
    }
}
