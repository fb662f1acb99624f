use std::net::{IpAddr, Ipv4Addr};
use swarm_catalogue::{ErrorClass, first_sign, has_error};
use swarm_facts::host::{Address, Listener, Owner};
use swarm_facts::join_progress::JoinProgress;
use swarm_facts::log::Line;
use swarm_facts::network::Network;
use swarm_facts::service::Service;
use swarm_facts::swarm::{GOSSIP_PORT, LocalState};
use swarm_facts::{Gap, GapReason, Host, SignedDuration, Sourced, TaskState};
use swarm_model::members::join_evidence::{describe_join_progress, message_with_error};
use swarm_model::phrase::joined;
use swarm_model::remedies::default_bridge::move_docker0;
use swarm_model::remedies::gateway_bridge;
use swarm_model::vitals::InferredFailure;
use swarm_model::{
    Change, CheckContext, CheckResult, Confidence, Evidence, EvidenceKind, Findings, Remedy,
    Severity, Step, Subject, shell_quote,
};

check! {
    /// The ingress network is missing, so that no port is published through the ingress routing mesh.
    ///
    /// ## Why it matters
    /// Ports published in ingress mode need the ingress network. If the swarm has none, publishing fails with "no ingress
    /// network is present". If only one worker lacks the network, published ports do not answer on that worker. It did not
    /// finish joining, because its gossip did not start, `docker_gwbridge` could not be created, or a local network has the same subnet.
    ///
    /// ## How to fix it
    /// If the swarm has no ingress network, create it on a manager. If only a worker lacks it, free or open the worker's
    /// gossip port, then restart its engine.
    ///
    /// As a last resort run `docker swarm leave` and join again.
    ///
    /// ## When it is wrong
    /// A swarm whose services publish their ports only in host mode may not need the network, so there this is a warning. After the
    /// network is created again, a node joins it only with a task that publishes a port, or when its engine starts. A worker cannot
    /// tell why it lacks the network, and only warns.
    ///
    /// Source: moby `daemon/network.go`, `daemon/cluster/executor/container/executor.go`,
    /// `libnetwork/default_gateway_linux.go`; moby#40184.
    "network/ingress-missing": Error, "the ingress network is missing";
    healthy "the ingress network is present";
    needs Networks, Info, Services, EngineLog;
    shows Ingress;
    it measures;
    for each Host: run
}

/// Distinguishes three cases: the network is listed but this node has no endpoint on it; a manager does not list it, so the
/// swarm has none; or a worker does not list it, which is a fault only if its log shows a failed or stuck join.
fn run(host: &Host, ctx: &CheckContext<'_>, out: &mut Findings<'_>) -> CheckResult {
    let networks = host.networks.get()?;
    if let Some(ingress) = networks.iter().find(|network| network.ingress) {
        return report_missing_endpoint(host, networks, ingress, ctx, out);
    }

    let info = host.info.get()?;
    if info.swarm.state != LocalState::Active {
        let reason = format!("the node's swarm state is {}", info.swarm.state.as_str());
        return Err(info.not_applicable(reason));
    }

    let names = joined(networks.iter().map(|network| &network.name));
    let evidence = Evidence::absent(
        networks,
        format!("no network with Ingress: true among {names}"),
    );
    let is_manager = info.swarm.control_available;
    if is_manager {
        return report_missing_in_swarm(host, ctx, evidence, out);
    }

    if report_missing_on_worker(host, ctx, evidence.clone(), out)? {
        return Ok(());
    }
    let log = host.log.get()?;
    let is_joining = JoinProgress::of(log).is_some_and(|join| join.missing.is_some())
        || log
            .lines
            .iter()
            .any(|line| line.is_gossip_start() && ctx.age_of(line.at) < ENDPOINT_GRACE);
    if is_joining {
        return Err(networks.not_applicable("this worker is still joining its swarm"));
    }

    // The swarm has none, or has a new one that this worker has not joined. Only a manager knows whether a port is published.
    let summary = "this worker has no ingress network, so no port of the routing mesh answers here";
    out.report(host, summary, evidence)
        .severity(Severity::Warning)
        .remedy(remedy!("network/ask-manager-about-ingress", host));
    Ok(())
}

fn report_missing_in_swarm(
    host: &Host,
    ctx: &CheckContext<'_>,
    evidence: Evidence,
    out: &mut Findings<'_>,
) -> CheckResult {
    let services = ctx.snapshot.services.get();
    if let Err(gap) = &services
        && matches!(
            gap.why,
            GapReason::Refused { .. } | GapReason::TimedOut { .. }
        )
    {
        // A manager without a leader lists only its local networks, so the ingress network may still exist.
        return Err(gap.clone());
    }

    let mut networks = host.networks.listed()?.iter();
    let namesake = networks.find(|network| network.name == "ingress");
    let summary = if namesake.is_some() {
        "the swarm has no ingress network, because the network named ingress was created without --ingress"
    } else {
        "the swarm has no ingress network, so it refuses to publish any port in the routing mesh"
    };
    let finding = out.report(Subject::Cluster, summary, evidence);
    if let Ok(services) = &services {
        let publishing: Vec<_> = services
            .iter()
            .filter(|service| service.ports.iter().any(|port| port.ingress))
            .map(|service| service.name.clone())
            .collect();
        if publishing.is_empty() {
            // The managers are certain to refuse the next such service, and do not log that. Ports in host mode show that the swarm
            // does without the network.
            finding.grounds = Some(EvidenceKind::Predicted);
            if services.iter().any(|service| !service.ports.is_empty()) {
                finding.severity(Severity::Warning);
            }
            finding.with(Evidence::absent(
                services,
                "no service publishes a port in ingress mode",
            ));
        } else {
            let shown = format!(
                "services that publish a port in ingress mode: {}",
                publishing.join(", ")
            );
            finding.with(Evidence::value(services, shown));
        }
    }

    let steps = match namesake {
        Some(network) => replace_namesake(network, host, ctx),
        None => vec![Step::new(host, Change::create_ingress())],
    };
    finding.remedy(remedy!("network/create-ingress", host).then(steps));
    Ok(())
}

/// The new network keeps the settings for which somebody has made the present one. If a service uses that, it stays, because
/// the ingress network may have any name.
fn replace_namesake(network: &Network, host: &Host, ctx: &CheckContext<'_>) -> Vec<Step> {
    let mtu = network
        .mtu
        .map(|mtu| ("com.docker.network.driver.mtu", mtu.to_string()));
    let encrypted = network.encrypted.then_some(("encrypted", String::new()));
    let options = mtu.into_iter().chain(encrypted);
    let create = |name: &str, subnet: Option<&String>| Change::CreateIngress {
        name: name.to_owned(),
        subnet: subnet.cloned(),
        options: options
            .map(|(key, value)| (key.to_owned(), value))
            .collect(),
    };

    let is_it = |id: &String| id == network.id.as_str() || *id == network.name;
    let mut services = ctx.known_services().iter();
    if let Some(user) = services.find(|service| service.networks.iter().any(is_it)) {
        let text = format!(
            "{} uses the network ingress, so create the ingress network under another name",
            user.name
        );
        return vec![Step::saying(host, text, create("routing-mesh", None))];
    }

    let name = network.name.clone();
    let text = "remove the network that has taken the name";
    let subnet = network
        .subnets
        .first()
        .filter(|_| network.driver == "overlay");
    vec![
        Step::saying(host, text, Change::RemoveNetwork { name }),
        Step::new(host, create(&network.name, subnet)),
    ]
}

/// A manager lists the network even if it failed to join it; then it has no endpoint on it.
fn report_missing_endpoint(
    host: &Host,
    networks: &Sourced<Vec<Network>>,
    ingress: &Network,
    ctx: &CheckContext<'_>,
    out: &mut Findings<'_>,
) -> CheckResult {
    // The endpoints are known only if the network was inspected.
    let was_inspected = ingress.peers.is_some();
    if !was_inspected || !ingress.endpoints.is_empty() {
        return Ok(());
    }

    let log = host.log.get()?;
    let completed_join = JoinProgress::of(log).filter(|join| join.missing.is_none());
    let join_error = completed_join.and_then(|join| join.error);
    let shown = Evidence::absent(
        networks,
        format!("{}: no endpoint on this node", ingress.name),
    );

    if let Some(line) = join_error.filter(|line| !predates_network(line, ingress)) {
        let error = message_with_error(line);
        let finding = out.report(
            host,
            format!(
                "this node has no endpoint on the ingress network{}",
                explain(&error, host)
            ),
            shown,
        );
        finding
            .infers(InferredFailure::of_mesh(&host.name))
            .with(Evidence::log(log, line))
            .remedy(remedy_for_error(host, &error));
    } else if let Some((service, age)) = find_published_service(ctx) {
        if age <= ENDPOINT_GRACE {
            return Err(networks.starting(format!(
                "{} has just started, and {} has no endpoint on the ingress network yet",
                service.name, host.name
            )));
        }
        // After the network was created again, a node joins it only with a task of its own that publishes a port.
        let summary = headline!(
            "{} has no endpoint on the ingress network, so the published ports of {} do not answer there",
            host.name,
            service.name
        );
        out.report(host, summary, shown)
            .infers(InferredFailure::of_mesh(&host.name))
            .remedy(remedy!("network/join-ingress", host));
    } else if let Err(gap) = ctx.snapshot.services.get()
        && gap.why.is_inconclusive()
    {
        return Err(gap);
    }
    Ok(())
}

/// The service with a port in the routing mesh whose task has run longest, and for how long.
fn find_published_service<'a>(ctx: &CheckContext<'a>) -> Option<(&'a Service, SignedDuration)> {
    let running = ctx
        .snapshot
        .tasks
        .peek()?
        .iter()
        .filter(|task| task.state == TaskState::Running);
    let publishing = running.filter_map(|task| {
        let service = ctx
            .known_services()
            .iter()
            .find(|service| service.id == task.service)?;
        let is_in_mesh = service.ports.iter().any(|port| port.ingress);
        is_in_mesh.then(|| (service, ctx.age_of(task.since)))
    });
    publishing.max_by_key(|(_, age)| *age)
}

/// The end of a summary: the network that takes the subnet if that is known, and otherwise the engine's error.
fn explain(error: &str, host: &Host) -> String {
    match overlapping_networks(error, host).as_slice() {
        [(name, subnet)] => {
            format!(" because the local network {name} ({subnet}) overlaps its subnet")
        }
        _ => format!(": {error}"),
    }
}

/// The local networks that may be the one of the engine's error, each with its subnet. The error names neither.
fn overlapping_networks<'a>(error: &str, host: &'a Host) -> Vec<(&'a str, Address)> {
    if !has_error(ErrorClass::PoolOverlaps, error) {
        return Vec::new();
    }
    let networks = host.networks.items();
    let ingress = networks.iter().find(|network| network.ingress);
    let wanted = ingress.and_then(|network| network.cidrs().next());

    let local = networks
        .iter()
        .filter(|network| network.driver != "overlay");
    let mut subnets = Vec::from_iter(local.flat_map(|network| {
        network
            .cidrs()
            .map(|subnet| (network.name.as_str(), subnet))
    }));
    let is_suspect = |subnet: &Address| subnet.overlaps(&wanted.unwrap_or(DEFAULT_POOL));
    // A worker does not know the subnet of a network that it lacks. With another pool, each local network is a suspect.
    if wanted.is_some() || subnets.iter().any(|(_, subnet)| is_suspect(subnet)) {
        subnets.retain(|(_, subnet)| is_suspect(subnet));
    }
    subnets
}

/// A line that is older than the network is about an earlier network that was removed.
fn predates_network(line: &Line, network: &Network) -> bool {
    line.at
        .zip(network.created)
        .is_some_and(|(at, created)| at < created)
}

/// How long the nodes may take to join the ingress network once a task runs on it.
const ENDPOINT_GRACE: SignedDuration = SignedDuration::from_secs(15);
/// The addresses from which a swarm takes its subnets, unless it was created with others.
const DEFAULT_POOL: Address = Address {
    addr: IpAddr::V4(Ipv4Addr::new(10, 0, 0, 0)),
    prefix: 8,
};

/// How long a join may take.
const JOIN_GRACE: SignedDuration = SignedDuration::from_mins(1);

/// Reports a join that failed or is stuck. Returns whether there was one.
fn report_missing_on_worker(
    host: &Host,
    ctx: &CheckContext<'_>,
    evidence: Evidence,
    out: &mut Findings<'_>,
) -> Result<bool, Gap> {
    let log = host.log.get()?;
    let Some(join) = JoinProgress::of(log) else {
        return Ok(false);
    };
    // An error from before the ingress network was re-created is about the old network.
    if join
        .error
        .is_some_and(|line| was_ingress_recreated_since(line, ctx))
    {
        return Ok(false);
    }
    // The engine repeats this error while it keeps failing, so an old line does not show the present state.
    if join
        .retried_error()
        .is_some_and(|line| is_past_join_grace(line, ctx))
    {
        return Err(
            log.undecidable("whether the join has ended, because the log has none of its steps")
        );
    }

    // If lines are missing from the log, the absence of a step proves nothing, so the check stays undecided.
    let has_stopped_without_error = join.error.is_none() && join.missing.is_some();
    if has_stopped_without_error {
        let last_step_at = join.reached.and_then(|(_, line)| line.at);
        swarm_facts::log::Log::gap_since(log, last_step_at)?;
    }

    let problem = "this worker has no ingress network";
    let finding = match (join.error, join.missing, join.reached) {
        (Some(line), _, _) => {
            let summary = format!("{problem}{}", explain(&message_with_error(line), host));
            out.report(host, summary, evidence)
                .with(Evidence::log(log, line))
        }
        // The join is stuck: the line of its last step is old, and the line of the next step never came.
        (None, Some((_, expected_line)), Some((_, line))) if is_past_join_grace(line, ctx) => out
            .report(
                host,
                format!("{problem}: {}", describe_join_progress(&join)),
                evidence,
            )
            .with(Evidence::log(log, line))
            .with(Evidence::absent(
                log,
                format!("no line \"{expected_line}\" after that"),
            ))
            .confidence(Confidence::Medium),
        // The join is under way, or it succeeded and the network was re-created later. In that case the network arrives with
        // the first task that publishes a port.
        _ => return Ok(false),
    };

    let error_text = join.error.map(message_with_error).unwrap_or_default();
    finding.remedy(remedy_for_error(host, &error_text));
    Ok(true)
}

/// Whether any examined node lists an ingress network that is newer than the line.
fn was_ingress_recreated_since(line: &Line, ctx: &CheckContext<'_>) -> bool {
    ctx.snapshot
        .hosts
        .iter()
        .filter_map(|host| host.networks.get().ok())
        .flat_map(|networks| networks.iter())
        .any(|network| network.ingress && predates_network(line, network))
}

/// The remedy for the error that the engine logged.
fn remedy_for_error(host: &Host, error: &str) -> Remedy {
    let overlapping = overlapping_networks(error, host);
    if let [("bridge", _)] = overlapping[..] {
        return remedy!("network/move-predefined-bridge", host).then(move_docker0(host));
    }
    if !overlapping.is_empty() {
        let networks = joined(
            overlapping
                .iter()
                .map(|(name, subnet)| format!("{name} ({subnet})")),
        );
        let network = match overlapping.as_slice() {
            [(name, _)] => shell_quote(name),
            _ => "NETWORK".into(),
        };
        return remedy!(
            "network/remove-overlapping-network",
            host,
            networks,
            shell_network = network
        );
    }

    let causes = [
        ErrorClass::BridgeNameTaken,
        ErrorClass::NoBridgeFilter,
        ErrorClass::AddressPool,
        ErrorClass::NoGatewayBridge,
        ErrorClass::VxlanExists,
    ];
    let Some((kind, found)) = first_sign(&causes, error) else {
        return remedy_without_known_cause(host, error);
    };

    match kind {
        ErrorClass::BridgeNameTaken => {
            remedy!(
                "network/remove-gwbridge-user",
                host,
                network = found.filled("{network}")
            )
        }
        ErrorClass::NoBridgeFilter => remedy!("network/load-bridge-module", host),
        // docker_gwbridge exists by now, but the engine creates its ingress network only when it starts or joins.
        ErrorClass::AddressPool if gateway_bridge::has_gateway_bridge(host) => {
            remedy!("shared/restart-engine", host)
        }
        ErrorClass::AddressPool => match gateway_bridge::create_step(host) {
            Some(create) => remedy!("network/create-gwbridge-and-restart", host)
                .then([create, Step::restart_engine(host)]),
            None => remedy!(
                "network/create-gwbridge-outside-pools",
                host,
                shell_free = gateway_bridge::subnet_to_print(host)
            ),
        },
        ErrorClass::NoGatewayBridge => remedy!("network/fix-gwbridge-error", host),
        // Only `VxlanExists` is left.
        _ => remedy!("network/delete-vxlan-interface", host),
    }
}

/// Gossip is the suspect. If no other program holds its port, a restart is enough to try again.
fn remedy_without_known_cause(host: &Host, error: &str) -> Remedy {
    let is_engine = |socket: &Listener| matches!(&socket.owner, Owner::Process { name, .. } if name == "dockerd");
    let Some(sockets) = host.listeners.peek() else {
        return remedy!("network/check-gossip-port", host);
    };
    let holders = Vec::from_iter(sockets.iter().filter(|socket| socket.port == GOSSIP_PORT));
    let is_listed = host.networks.items().iter().any(|network| network.ingress);

    if !holders.iter().copied().all(is_engine) {
        remedy!("network/check-gossip-port", host)
    } else if holders.is_empty() || is_listed {
        remedy!("shared/restart-engine", host)
    } else if error.is_empty() {
        // The join is stuck, as it is if the managers do not answer on that port.
        remedy!("network/check-gossip-port", host)
    } else {
        // Gossip runs, so the swarm may have no such network, and no restart would bring it.
        remedy!("network/ask-manager-about-ingress", host)
    }
}

fn is_past_join_grace(line: &Line, ctx: &CheckContext<'_>) -> bool {
    ctx.age_of(line.at) > JOIN_GRACE
}
