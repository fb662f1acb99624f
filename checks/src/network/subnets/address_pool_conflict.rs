use std::net::Ipv4Addr;
use swarm_catalogue::{ErrorClass, has_error};
use swarm_facts::host::{Address, Route};
use swarm_facts::log::{Line, Log, Program};
use swarm_facts::network::Network;
use swarm_facts::{Gap, Host, Sourced};
use swarm_model::networks::free_subnet::free_subnet;
use swarm_model::remedies::default_bridge::move_docker0;
use swarm_model::remedies::gateway_bridge::{create_step, subnet_to_print};
use swarm_model::remedies::larger_subnet::with_subnet;
use swarm_model::remedies::remove_network::{create_again_in_use, save_and_remove};
use swarm_model::tasks::present::{got_to_its_image, starts_tasks_again};
use swarm_model::{
    CheckContext, CheckResult, Confidence, Evidence, Finding, Findings, Remedy, Target, freshness,
};

check! {
    /// The engine of this node cannot create a network for a task, because its subnet is in use on the node.
    ///
    /// ## Why it matters
    /// Each node creates the overlay of a task and the bridge docker_gwbridge when the first task arrives. If a bridge network of
    /// Compose or docker0 has the subnet of the overlay, or if the engine has no free address pool, the task is rejected on this
    /// node and runs on others. A pool is not free if the routes of a VPN cover it, and `default-address-pools` in daemon.json
    /// may have room for a few networks only.
    ///
    /// ## How to fix it
    /// Re-create the overlay or the bridge network with a different subnet. For docker0, set `bip` in daemon.json. If no
    /// pool is free, create docker_gwbridge with a subnet.
    ///
    /// ## When it is wrong
    /// The error can occur when a new network gets the subnet of one that was just removed. The next attempt then works.
    /// Only errors that repeat are reported.
    ///
    /// Source: docker/for-linux#599, moby#50011, moby#33626; moby `daemon/libnetwork/ipams/defaultipam`.
    "network/address-pool-conflict": Error, "the subnet of a task's network is in use on the node";
    healthy "the engine can create the networks of its tasks";
    needs EngineLog, Networks, Routes, Interfaces, DaemonJson, Services, Containers, Tasks, Info;
    shows Network;
    it measures;
    for each Host: run
}

/// A single error may come from a network that was just being removed, so the error must repeat.
const MIN_REPEATS: usize = 2;
/// The private ranges from which the engine takes its bridge networks.
const POOLS: [(Ipv4Addr, u8); 2] = [
    (Ipv4Addr::new(172, 16, 0, 0), 12),
    (Ipv4Addr::new(192, 168, 0, 0), 16),
];
/// The range from which the swarm takes its overlays, unless `--default-addr-pool` names another.
const SWARM_POOL: (Ipv4Addr, u8) = (Ipv4Addr::new(10, 0, 0, 0), 8);
/// The prefix length of a subnet that a remedy proposes.
const NEW_SUBNET_PREFIX: u8 = 24;

/// Finds a repeated error in the log, and ignores it if a later task got past it. The error says either that no pool is free
/// for docker_gwbridge, or that the subnet of an overlay is in use.
fn run(host: &Host, ctx: &CheckContext<'_>, out: &mut Findings<'_>) -> CheckResult {
    let log = host.log.get()?;
    let networks = host.networks.get()?;
    let Some(conflict) = find_repeated_conflict(log, ctx) else {
        return Ok(());
    };

    if has_started_since(conflict, host)
        || has_run_and_exited_since(conflict, host, ctx)
        || starts_tasks_again(host, conflict, ctx)
    {
        return Ok(());
    }
    // These facts could show that the error is over, so there is no verdict without them.
    host.containers.listed()?;
    host.info.if_collected()?;
    let was_manager_examined = ctx.snapshot.services.peek().is_some();
    if was_manager_examined {
        ctx.snapshot.tasks.listed()?;
    }

    // If a later task got as far as pulling its image, its overlay was created. That does not disprove a lack of pools,
    // because docker_gwbridge is created only when a container starts.
    if !is_no_pool_error(conflict) && got_to_its_image(log, conflict) {
        return Ok(());
    }

    let proof = Evidence::log(log, conflict);
    let finding = if is_no_pool_error(conflict) {
        report_no_free_pool(host, proof, out)?
    } else {
        report_overlap(host, networks, proof, ctx, out)
    };
    if let Ok(services) = ctx.snapshot.services.get()
        && let Some(id) = conflict.fields.get("service.id")
        && let Some(service) = services.iter().find(|service| service.id.0 == *id)
    {
        finding.also_affects(service);
    }
    Ok(())
}

fn is_no_pool_error(line: &Line) -> bool {
    has_error(ErrorClass::NoPool, line.error())
}

fn find_repeated_conflict<'a>(log: &'a Log, ctx: &CheckContext<'_>) -> Option<&'a Line> {
    let now = log.now(ctx.snapshot.taken);
    let lines: Vec<&Line> = log
        .within(now, freshness::RECENT.as_secs())
        .filter(|line| line.program == Program::Engine)
        .collect();

    let last = lines.iter().rfind(|line| {
        is_no_pool_error(line) || has_error(ErrorClass::PoolOverlaps, line.error())
    })?;
    let times = lines
        .iter()
        .filter(|line| line.error() == last.error())
        .count();
    (times >= MIN_REPEATS).then_some(*last)
}

/// Whether a task of the service started on the node after the error.
fn has_started_since(error: &Line, host: &Host) -> bool {
    let Some(service) = error.fields.get("service.id") else {
        return false;
    };
    let containers = host.containers.get();
    containers.is_ok_and(|containers| {
        containers.iter().any(|container| {
            let is_running = container.pid != 0;
            container.service.as_str() == service && container.created > error.at && is_running
        })
    })
}

/// Whether a later task of the service got as far as writing output, which it can only do once it has its networks.
fn has_run_and_exited_since(error: &Line, host: &Host, ctx: &CheckContext<'_>) -> bool {
    let (Some(service), Some(apps)) = (error.fields.get("service.id"), host.apps.peek()) else {
        return false;
    };
    apps.exited
        .iter()
        .filter(|exited| exited.service.as_str() == service && !exited.lines.is_empty())
        .filter_map(|exited| ctx.task(&exited.task))
        .any(|task| task.created > error.at)
}

/// The engine has no free pool for docker_gwbridge.
fn report_no_free_pool<'f>(
    host: &Host,
    proof: Evidence,
    out: &'f mut Findings<'_>,
) -> Result<&'f mut Finding, Gap> {
    let routes = host.routes.get()?;
    // The remedy proposes a free subnet, so the host's addresses must be known.
    host.interfaces.get()?;
    let daemon_json = host.daemon_json.get()?;
    let free = subnet_to_print(host);
    let pools = daemon_json
        .value
        .as_ref()
        .and_then(|file| file.key("default-address-pools"));
    let covering_routes: Vec<String> = routes
        .iter()
        .filter(|route| covers_a_pool(route))
        .map(describe_route)
        .collect();

    let reason = match (covering_routes.as_slice(), pools) {
        ([], Some(_)) => {
            "default-address-pools in daemon.json has no free subnet for docker_gwbridge".to_owned()
        }
        ([], None) => "no address pool is free for docker_gwbridge".to_owned(),
        (routes, _) => {
            format!(
                "the routes {} cover the address pools for docker_gwbridge",
                routes.join(", ")
            )
        }
    };

    let summary = headline!("{} cannot start tasks because {reason}", host.name);
    let finding = out.report(host, summary, proof);
    if !covering_routes.is_empty() {
        finding.with(Evidence::value(routes, covering_routes.join(", ")));
    }
    if let Some(pools) = pools {
        finding.with(Evidence::value(
            daemon_json,
            format!("\"default-address-pools\": {pools}"),
        ));
    }
    Ok(finding.remedy(match create_step(host) {
        Some(create) => remedy!("network/create-missing-gwbridge", host).then([create]),
        None => remedy!("network/create-gwbridge", host, shell_free = free),
    }))
}

/// Names the holder of the overlay's subnet: a bridge network, or else another overlay, or else a removed network.
fn report_overlap<'f>(
    host: &Host,
    networks: &Sourced<Vec<Network>>,
    proof: Evidence,
    ctx: &CheckContext<'_>,
    out: &'f mut Findings<'_>,
) -> &'f mut Finding {
    let suspect_bridges: Vec<&Network> = networks
        .iter()
        .filter(|network| is_bridge_in_swarm_pool(network))
        .collect();
    let listed: Vec<String> = suspect_bridges
        .iter()
        .copied()
        .map(name_with_subnets)
        .collect();
    if listed.is_empty() {
        return match overlapping_overlays(networks) {
            Some(pair) => report_overlapping_overlays(host, networks, pair, proof, ctx, out),
            None => report_leftover_subnet(host, networks, proof, out),
        };
    }

    let shown = Evidence::value(
        networks,
        format!("bridge networks in 10.0.0.0/8: {}", listed.join(", ")),
    );
    // docker0 would overlap the next overlays too, and one setting moves it.
    let is_only_docker0 = suspect_bridges
        .iter()
        .all(|network| network.name == "bridge");
    if !is_only_docker0 && let Some(remedy) = move_overlays(networks, ctx) {
        let (overlays, mut bridges): (Vec<_>, Vec<_>) = overlays_on_bridge_subnets(networks)
            .map(|(network, bridge)| (name_with_subnets(network), name_with_subnets(bridge)))
            .unzip();
        bridges.dedup();
        let summary = headline!(
            "{} cannot start tasks: the overlay {} overlaps its bridge network {}",
            host.name,
            overlays.join(", "),
            bridges.join(", ")
        );
        return out.report(host, summary, proof).with(shown).remedy(remedy);
    }

    let summary = headline!(
        "{} cannot start tasks because their overlay subnet overlaps the local bridge network {}",
        host.name,
        listed.join(", ")
    );
    out.report(host, summary, proof)
        .with(shown)
        .remedy(move_bridges(host, &suspect_bridges))
}

fn move_bridges(host: &Host, bridges: &[&Network]) -> Remedy {
    let (predefined, user_defined): (Vec<&Network>, Vec<_>) = bridges
        .iter()
        .copied()
        .partition(|network| network.name == "bridge");

    let mut steps = Vec::new();
    if !user_defined.is_empty() {
        steps.push(
            step!("network/move-bridge-subnet", host).with_commands(
                user_defined
                    .iter()
                    .map(|network| save_and_remove(&network.name)),
            ),
        );
    }
    if !predefined.is_empty() {
        steps.extend(move_docker0(host));
    }

    let remedy = if predefined.is_empty() {
        remedy!("network/move-own-bridge", host)
    } else {
        remedy!("network/move-predefined-bridge", host)
    };
    remedy.then(steps)
}

fn name_with_subnets(network: &Network) -> String {
    format!("{} ({})", network.name, network.subnets.join(", "))
}

/// Each overlay that overlaps a bridge network, with the first such bridge.
fn overlays_on_bridge_subnets(networks: &[Network]) -> impl Iterator<Item = (&Network, &Network)> {
    let overlays = networks
        .iter()
        .filter(|network| network.driver == "overlay");
    overlays.filter_map(|overlay| {
        let bridge = networks.iter().find(|network| {
            network.driver == "bridge" && have_common_addresses(overlay, network)
        })?;
        Some((overlay, bridge))
    })
}

fn have_common_addresses(left: &Network, right: &Network) -> bool {
    left.cidrs()
        .any(|subnet| right.cidrs().any(|other| other.overlaps(&subnet)))
}

/// The remedy that gives each overlay on a bridge's subnet a free subnet. It leaves the containers on the bridges alone.
/// Returns `None` if there is no such overlay, or without the list of services, which only a manager has.
fn move_overlays(networks: &[Network], ctx: &CheckContext<'_>) -> Option<Remedy> {
    ctx.snapshot.services.get().ok()?;
    let mut moved: Vec<Network> = Vec::new();
    for (overlay, _) in overlays_on_bridge_subnets(networks) {
        let taken: Vec<Address> = moved.iter().flat_map(Network::cidrs).collect();
        moved.push(Network {
            subnets: vec![free_subnet(networks, &taken, NEW_SUBNET_PREFIX)],
            ..overlay.clone()
        });
    }
    if moved.is_empty() {
        return None;
    }

    let names = moved
        .iter()
        .map(|network| network.name.as_str())
        .collect::<Vec<_>>()
        .join(" and ");
    Some(
        remedy!(
            "network/move-overlay-subnets",
            Target::manager(ctx.manager()),
            names
        )
        .with_commands(create_again_in_use(&moved, ctx)),
    )
}

/// Two overlays with addresses in common. Engines 27.0.0 to 27.0.2 give a subnet out twice (moby#48069).
fn overlapping_overlays(networks: &[Network]) -> Option<[&Network; 2]> {
    let overlays = networks
        .iter()
        .filter(|network| network.driver == "overlay");
    let subnets = overlays.flat_map(|overlay| {
        overlay
            .subnets
            .iter()
            .filter_map(move |subnet| Some((overlay, subnet.parse().ok()?)))
    });
    let mut subnets: Vec<(&Network, Address)> = subnets.collect();

    // Sorting makes overlapping subnets adjacent. Among equal ones, the network to keep (ingress, or the older) comes first.
    subnets.sort_by_key(|(network, subnet)| {
        (
            subnet.addr,
            subnet.prefix,
            !network.ingress,
            network.created,
        )
    });
    subnets.windows(2).find_map(|pair| match pair {
        [(first, first_subnet), (second, second_subnet)]
            if first.id != second.id && first_subnet.overlaps(second_subnet) =>
        {
            Some([*first, *second])
        }
        _ => None,
    })
}

/// A node can have only one of two overlays with the same subnet.
fn report_overlapping_overlays<'f>(
    host: &Host,
    networks: &Sourced<Vec<Network>>,
    pair: [&Network; 2],
    proof: Evidence,
    ctx: &CheckContext<'_>,
    out: &'f mut Findings<'_>,
) -> &'f mut Finding {
    let both = pair.map(name_with_subnets).join(" and ");
    let summary = headline!(
        "{} cannot start tasks because the subnets of the overlay networks {both} overlap",
        host.name
    );

    let [first, second] = pair;
    let moved = if second.ingress { first } else { second };
    let title = format!("Re-create {} with another subnet", moved.name);
    let text = "re-create it, and upgrade managers with engine 27.0.0 to 27.0.2: they assign subnets twice";
    let remedy = with_subnet(
        title,
        moved,
        free_subnet(networks, &[], NEW_SUBNET_PREFIX),
        text,
        ctx,
    );
    out.report(host, summary, proof)
        .with(Evidence::value(networks, both))
        .remedy(remedy)
}

/// No bridge network is in the range of the swarm. An engine can keep the subnet of a removed overlay, which the managers give out again.
fn report_leftover_subnet<'f>(
    host: &Host,
    networks: &Sourced<Vec<Network>>,
    proof: Evidence,
    out: &'f mut Findings<'_>,
) -> &'f mut Finding {
    let summary = headline!(
        "{} cannot start tasks: the subnet of their network is in use on the node",
        host.name
    );
    out.report(host, summary, proof)
        .with(Evidence::absent(networks, "a bridge network in 10.0.0.0/8"))
        .confidence(Confidence::Medium)
        .remedy(remedy!("network/free-subnet", host))
}

/// Whether a route other than the default route covers a pool of the engine: VPN clients set `0.0.0.0/1` and `128.0.0.0/1`.
fn covers_a_pool(route: &Route) -> bool {
    let destination = Address {
        addr: route.network,
        prefix: route.prefix,
    };
    route.prefix > 0
        && POOLS
            .iter()
            .any(|(pool, prefix)| route.prefix <= *prefix && destination.covers((*pool).into()))
}

fn describe_route(route: &Route) -> String {
    let interface = route
        .interface
        .as_deref()
        .map(|name| format!(" of {name}"))
        .unwrap_or_default();
    format!("{}/{}{interface}", route.network, route.prefix)
}

fn is_bridge_in_swarm_pool(network: &Network) -> bool {
    let (addr, prefix) = SWARM_POOL;
    let pool = Address {
        addr: addr.into(),
        prefix,
    };
    let subnets = network.cidrs();
    network.driver == "bridge" && subnets.into_iter().any(|subnet| pool.overlaps(&subnet))
}
