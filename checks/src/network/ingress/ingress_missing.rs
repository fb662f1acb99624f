use swarm_catalogue::{Kind, first_sign};
use swarm_facts::join_progress::JoinProgress;
use swarm_facts::log::Line;
use swarm_facts::network::Network;
use swarm_facts::swarm::{GOSSIP_PORT, LocalState};
use swarm_facts::{GapReason, Host, SignedDuration, Sourced};
use swarm_model::members::join_evidence::{message, progress};
use swarm_model::phrase::joined;
use swarm_model::remedies::gateway_bridge;
use swarm_model::vitals::Outage;
use swarm_model::{
    CheckContext, CheckResult, Confidence, Evidence, Findings, Remedy, Severity, Step, Subject,
};

check! {
    /// The ingress network is missing, so that no port is published through the ingress routing mesh.
    ///
    /// ## Why it matters
    /// Ports published in ingress mode need the ingress network. If the swarm has none, publishing fails with "no ingress
    /// network is present". If a single worker has none, published ports do not answer on it; that node did not finish
    /// joining: its gossip did not start, or `docker_gwbridge` could not be created.
    ///
    /// ## How to fix it
    /// If the swarm has none, create it on a manager. If a worker has none, free or open its gossip port, then restart its engine.
    ///
    /// As a last resort run `docker swarm leave` and join again.
    ///
    /// ## When it is wrong
    /// On a worker the network is absent after it was re-created, until the first task with a published port arrives. The
    /// check reports nothing then, because the log has no failure.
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

fn run(host: &Host, ctx: &CheckContext<'_>, out: &mut Findings<'_>) -> CheckResult {
    let networks = host.networks.get()?;
    if let Some(ingress) = networks.iter().find(|network| network.ingress) {
        return without_endpoint(host, networks, ingress, out);
    }
    let info = host.info.get()?;
    if info.swarm.state != LocalState::Active {
        let reason = format!("the node's swarm state is {}", info.swarm.state.as_str());
        return Err(info.not_applicable(reason));
    }
    let names = joined(networks.iter().map(|network| &network.name));
    let first = Evidence::absent(
        networks,
        format!("no network with Ingress: true among {names}"),
    );
    if info.swarm.control_available {
        return cluster(host, ctx, first, out);
    }

    let found_before = out.found.len();
    worker(host, ctx, first, out)?;
    if out.found.len() > found_before {
        Ok(())
    } else {
        Err(networks.not_applicable(
            "this worker has no ingress network and has logged no failure; a manager shows whether the swarm has one",
        ))
    }
}

fn cluster(
    host: &Host,
    ctx: &CheckContext<'_>,
    first: Evidence,
    out: &mut Findings<'_>,
) -> CheckResult {
    let services = ctx.snapshot.services.get();
    if let Err(gap) = &services
        && matches!(
            gap.why,
            GapReason::Refused { .. } | GapReason::TimedOut { .. }
        )
    {
        // A manager without a leader lists only the networks on itself.
        return Err(gap.clone());
    }

    let is_name_taken = host
        .networks
        .listed()?
        .iter()
        .any(|network| network.name == "ingress");
    let summary = if is_name_taken {
        "the swarm has no ingress network, because the network named ingress was created without --ingress"
    } else {
        "the swarm has no ingress network"
    };
    let finding = out.report(Subject::Cluster, summary, first);
    let publishing: Vec<_> = services
        .iter()
        .flat_map(|services| services.iter())
        .filter(|service| service.ports.iter().any(|port| port.ingress))
        .map(|service| service.name.clone())
        .collect();
    if let Ok(services) = &services {
        if publishing.is_empty() {
            finding.severity(Severity::Warning);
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

    let removal = is_name_taken.then(|| step!("network/remove-plain-ingress", host));
    finding.remedy(remedy!("network/create-ingress", host).then(removal).then([
        Step::CreateIngress {
            node: host.name.clone().into(),
        },
    ]));
    Ok(())
}

/// A manager lists the network even if it failed to join it; then it has no endpoint on it.
fn without_endpoint(
    host: &Host,
    networks: &Sourced<Vec<Network>>,
    ingress: &Network,
    out: &mut Findings<'_>,
) -> CheckResult {
    if ingress.peers.is_none() || !ingress.endpoints.is_empty() {
        return Ok(());
    }
    let log = host.log.get()?;
    // Without a failure the network was re-created, and the endpoint comes with the first task that publishes a port.
    let failed = JoinProgress::of(log)
        .filter(|join| join.missing.is_none())
        .and_then(|join| join.error);
    let Some(line) = failed.filter(|line| !is_older_than(line, ingress)) else {
        return Ok(());
    };
    let summary = format!(
        "this node has no endpoint on the ingress network: {}",
        message(line)
    );
    let shown = format!("{}: no endpoint on this node", ingress.name);
    out.report(host, summary, Evidence::absent(networks, shown))
        .infers(Outage::of_mesh(&host.name))
        .with(Evidence::log(log, line))
        .remedy(remedy(host, &message(line)));
    Ok(())
}

/// Whether the network was created after the line, which then is about a network that was removed.
fn is_older_than(line: &Line, network: &Network) -> bool {
    line.at
        .zip(network.created)
        .is_some_and(|(at, created)| at < created)
}

/// How long a join may take.
const JOIN_GRACE: SignedDuration = SignedDuration::from_mins(1);

fn worker(
    host: &Host,
    ctx: &CheckContext<'_>,
    first: Evidence,
    out: &mut Findings<'_>,
) -> CheckResult {
    let log = host.log.get()?;
    // If no step of the join is missing and nothing failed, the network was re-created, and it comes with the first task
    // that publishes a port.
    let Some(join) = JoinProgress::of(log) else {
        return Ok(());
    };
    // Another node that was examined with this one may list a network that is newer than the failure.
    let elsewhere = ctx
        .snapshot
        .hosts
        .iter()
        .filter_map(|other| other.networks.get().ok());
    let mut current = elsewhere
        .flat_map(|networks| networks.iter())
        .filter(|network| network.ingress);
    if join
        .error
        .is_some_and(|line| current.any(|network| is_older_than(line, network)))
    {
        return Ok(());
    }
    // An engine that still failed would have said so again.
    if join
        .retried_error()
        .is_some_and(|line| older(line, ctx, JOIN_GRACE))
    {
        return Err(
            log.undecidable("whether the join has ended, because the log has none of its steps")
        );
    }

    let summary = "this worker has no ingress network";
    // A step that is absent from the log proves nothing where lines are missing.
    if join.error.is_none() && join.missing.is_some() {
        swarm_facts::log::Log::gap_since(log, join.reached.and_then(|(_, line)| line.at))?;
    }
    let finding = match (join.error, join.missing, join.reached) {
        (Some(line), _, _) => {
            let summary = format!("{summary}: {}", message(line));
            out.report(host, summary, first)
                .with(Evidence::log(log, line))
        }
        (None, Some((_, words)), Some((_, line))) if older(line, ctx, JOIN_GRACE) => out
            .report(host, format!("{summary}: {}", progress(&join)), first)
            .with(Evidence::log(log, line))
            .with(Evidence::absent(
                log,
                format!("no line \"{words}\" after that"),
            ))
            .confidence(Confidence::Medium),
        _ => return Ok(()),
    };
    let words = join.error.map(message).unwrap_or_default();
    finding.remedy(remedy(host, &words));
    Ok(())
}

/// The remedy for the error that the engine logged.
fn remedy(host: &Host, error: &str) -> Remedy {
    let causes = [
        Kind::BridgeNameTaken,
        Kind::NoBridgeFilter,
        Kind::AddressPool,
        Kind::NoGatewayBridge,
        Kind::VxlanExists,
    ];
    let Some((kind, found)) = first_sign(&causes, error) else {
        let is_free = host
            .listeners
            .peek()
            .is_some_and(|all| all.iter().all(|socket| socket.port != GOSSIP_PORT));
        return if is_free {
            remedy!("shared/restart-engine", host)
        } else {
            remedy!("network/check-gossip-port", host)
        };
    };
    match kind {
        Kind::BridgeNameTaken => {
            remedy!(
                "network/remove-gwbridge-user",
                host,
                network = found.filled("{network}")
            )
        }
        Kind::NoBridgeFilter => remedy!("network/load-bridge-module", host),
        // The engine creates its ingress network only when it starts or joins.
        Kind::AddressPool if gateway_bridge::exists(host) => remedy!("shared/restart-engine", host),
        Kind::AddressPool => match gateway_bridge::create_step(host) {
            Some(create) => remedy!("network/create-gwbridge-and-restart", host)
                .then([create, Step::restart_engine(host)]),
            None => remedy!(
                "network/create-gwbridge-outside-pools",
                host,
                shell_free = gateway_bridge::subnet_to_print(host)
            ),
        },
        Kind::NoGatewayBridge => remedy!("network/fix-gwbridge-error", host),
        _ => remedy!("network/delete-vxlan-interface", host),
    }
}

fn older(line: &Line, ctx: &CheckContext<'_>, limit: SignedDuration) -> bool {
    ctx.age_of(line.at) > limit
}
