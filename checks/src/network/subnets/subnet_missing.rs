use swarm_catalogue::engine_version::EngineVersion;
use swarm_facts::log::{Line, Log};
use swarm_facts::network::Network;
use swarm_facts::{Host, SignedDuration, Sourced};
use swarm_model::networks::free_subnet::free_subnet;
use swarm_model::remedies::remove_network::create_again_in_use;
use swarm_model::{
    CheckContext, CheckResult, Confidence, Evidence, Findings, Remedy, Subject, Target,
};

check! {
    /// The swarm assigned no subnet to a network, so that no task on the network ever starts.
    ///
    /// ## Why it matters
    /// `docker network create` succeeds with any subnet. If the subnet overlaps the subnet of another overlay, or if the
    /// address pool of the swarm is exhausted, the leader cannot allocate the network: its tasks stay New permanently,
    /// without an error.
    ///
    /// ## How to fix it
    /// Find out which other network has its subnet, with `docker network inspect`.
    ///
    /// Remove the network (`docker network rm`) and create it again with a subnet that no other network uses.
    ///
    /// ## When it is wrong
    /// This finding can be wrong while the swarm has no leader, or in the first seconds after the network was created.
    ///
    /// Source: swarmkit `manager/allocator/network.go`.
    "network/subnet-missing": Error, "the swarm assigned no subnet to a network";
    healthy "every overlay has a subnet";
    needs Networks, Services, EngineLog, Version, Info;
    shows Subnet;
    it measures;
    for each Host: run
}

/// How long the allocation may take.
const ALLOCATION_GRACE: SignedDuration = SignedDuration::from_secs(10);
/// The prefix length of the subnet that the remedy proposes.
const NEW_SUBNET_PREFIX: u8 = 24;

fn run(host: &Host, ctx: &CheckContext<'_>, out: &mut Findings<'_>) -> CheckResult {
    let networks = host.networks.get()?;
    for network in networks.iter() {
        if is_unallocated(network) && !is_new(network, ctx) {
            report(host, network, networks, ctx, out);
        }
    }
    Ok(())
}

/// A network that was not allocated has no subnet, and may have no driver either.
fn is_unallocated(network: &Network) -> bool {
    network.scope == "swarm"
        && matches!(network.driver.as_str(), "overlay" | "")
        && network.subnets.is_empty()
}

fn is_new(network: &Network, ctx: &CheckContext<'_>) -> bool {
    let now = ctx.snapshot.taken.as_second();
    network
        .created
        .is_some_and(|created| now - created.as_second() < ALLOCATION_GRACE.as_secs())
}

/// The last log line about the network, which it names by its id. The reason is in the line's field `error`.
fn find_allocation_error<'a>(
    host: &'a Host,
    network: &Network,
) -> Option<(&'a Sourced<Log>, &'a Line)> {
    let log = host.log.get().ok()?;
    let mention = format!("for network {}", network.id);
    let line = log
        .lines
        .iter()
        .rfind(|line| line.message.contains(&mention))?;
    Some((log, line))
}

fn report(
    host: &Host,
    network: &Network,
    networks: &Sourced<Vec<Network>>,
    ctx: &CheckContext<'_>,
    out: &mut Findings<'_>,
) {
    let services = ctx.snapshot.services.get();
    let names_network = |name: &String| *name == network.name || *name == network.id.0;
    let waiting: Vec<_> = services
        .iter()
        .flat_map(|services| services.iter())
        .filter(|service| service.networks.iter().any(names_network))
        .map(|service| service.name.as_str())
        .collect();

    let logged = find_allocation_error(host, network);
    let error = logged.and_then(|(_, line)| line.fields.get("error"));
    // The managers allocate IPv4 subnets only, and engines from 29 fail at an IPv6 one: `poolID:fd00::/64/invalid Prefix`.
    let has_ipv6_subnet =
        error.is_some_and(|error| error.contains("/invalid Prefix") && error.contains("::"));
    let reason = match error {
        Some(_) if has_ipv6_subnet => {
            " because it has an IPv6 subnet, and the managers assign only IPv4 subnets".to_owned()
        }
        Some(error) => format!(": {error}"),
        None => " because it overlaps another network or the address pool is exhausted".to_owned(),
    };
    let consequence = if waiting.is_empty() {
        String::new()
    } else {
        format!(", so tasks of {} stay New", waiting.join(", "))
    };
    let summary = format!(
        "the swarm assigned no subnet to the network {}{reason}{consequence}",
        network.name
    );

    let evidence = Evidence::absent(networks, format!("{}: IPAM.Config is empty", network.name));
    let finding = out.report(network, summary, evidence);
    match logged {
        Some((log, line)) => finding.with(Evidence::log(log, line)),
        None => finding.confidence(Confidence::Medium),
    };
    finding.also_affects_all(
        waiting
            .into_iter()
            .map(|service| Subject::Service(service.to_owned())),
    );
    finding.remedy(recreate_with_subnet(
        host,
        network,
        networks,
        has_ipv6_subnet,
        ctx,
    ));
}

fn recreate_with_subnet(
    host: &Host,
    network: &Network,
    networks: &[Network],
    has_ipv6_subnet: bool,
    ctx: &CheckContext<'_>,
) -> Remedy {
    let text = if has_ipv6_subnet {
        "re-create the network without --ipv6 and its IPv6 subnet, and update the stack file too"
    } else {
        "re-create the network with a free subnet, and update the stack file too"
    };
    let mut commands = create_again_in_use(
        &[Network {
            subnets: vec![free_subnet(networks, &[], NEW_SUBNET_PREFIX)],
            ..network.clone()
        }],
        ctx,
    );

    // The docker client inspects a network before it detaches a service from it. From API 1.52 (engine 29) on, that fails with
    // "not found" if the network has no subnet, so the commands use API 1.51.
    if EngineVersion::of_host(host).is_some_and(|EngineVersion(major, ..)| major >= 29) {
        commands.insert(0, "export DOCKER_API_VERSION=1.51".into());
        commands.push("unset DOCKER_API_VERSION".into());
    }
    remedy!(
        "network/assign-subnet",
        Target::manager(ctx.manager()),
        network = network.name,
        text
    )
    .with_commands(commands)
}
