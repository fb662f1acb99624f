use swarm_catalogue::{Kind, first_sign};
use swarm_facts::join_progress::JoinProgress;
use swarm_facts::log::Line;
use swarm_facts::network::Network;
use swarm_facts::swarm::{GOSSIP_PORT, LocalState};
use swarm_facts::{Gap, GapReason, Host, SignedDuration, Sourced};
use swarm_model::members::join_evidence::{describe_join_progress, message_with_error};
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
    /// network is present". If only one worker lacks the network, published ports do not answer on that worker. It did not
    /// finish joining, because its gossip did not start or `docker_gwbridge` could not be created.
    ///
    /// ## How to fix it
    /// If the swarm has no ingress network, create it on a manager. If only a worker lacks it, free or open the worker's
    /// gossip port, then restart its engine.
    ///
    /// As a last resort run `docker swarm leave` and join again.
    ///
    /// ## When it is wrong
    /// After the ingress network is re-created, a worker does not have it until the first task with a published port
    /// arrives. The check does not report this, because the log shows no failure.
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
        return report_missing_endpoint(host, networks, ingress, out);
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

    let was_reported = report_missing_on_worker(host, ctx, evidence, out)?;
    if was_reported {
        Ok(())
    } else {
        Err(networks.not_applicable(
            "this worker has no ingress network and has logged no failure; a manager shows whether the swarm has one",
        ))
    }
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
    let finding = out.report(Subject::Cluster, summary, evidence);
    if let Ok(services) = &services {
        let publishing: Vec<_> = services
            .iter()
            .filter(|service| service.ports.iter().any(|port| port.ingress))
            .map(|service| service.name.clone())
            .collect();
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
fn report_missing_endpoint(
    host: &Host,
    networks: &Sourced<Vec<Network>>,
    ingress: &Network,
    out: &mut Findings<'_>,
) -> CheckResult {
    // The endpoints are known only if the network was inspected.
    let was_inspected = ingress.peers.is_some();
    if !was_inspected || !ingress.endpoints.is_empty() {
        return Ok(());
    }

    let log = host.log.get()?;
    // If the log has no error, the network was only re-created. The node then gets its endpoint with the first task that
    // publishes a port.
    let completed_join = JoinProgress::of(log).filter(|join| join.missing.is_none());
    let join_error = completed_join.and_then(|join| join.error);
    let Some(line) = join_error.filter(|line| !predates_network(line, ingress)) else {
        return Ok(());
    };

    let summary = format!(
        "this node has no endpoint on the ingress network: {}",
        message_with_error(line)
    );
    let shown = format!("{}: no endpoint on this node", ingress.name);
    out.report(host, summary, Evidence::absent(networks, shown))
        .infers(Outage::of_mesh(&host.name))
        .with(Evidence::log(log, line))
        .remedy(remedy_for_error(host, &message_with_error(line)));
    Ok(())
}

/// A line that is older than the network is about an earlier network that was removed.
fn predates_network(line: &Line, network: &Network) -> bool {
    line.at
        .zip(network.created)
        .is_some_and(|(at, created)| at < created)
}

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

    let summary = "this worker has no ingress network";
    let finding = match (join.error, join.missing, join.reached) {
        (Some(line), _, _) => {
            let summary = format!("{summary}: {}", message_with_error(line));
            out.report(host, summary, evidence)
                .with(Evidence::log(log, line))
        }
        // The join is stuck: the line of its last step is old, and the line of the next step never came.
        (None, Some((_, expected_line)), Some((_, line))) if is_past_join_grace(line, ctx) => out
            .report(
                host,
                format!("{summary}: {}", describe_join_progress(&join)),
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
    let causes = [
        Kind::BridgeNameTaken,
        Kind::NoBridgeFilter,
        Kind::AddressPool,
        Kind::NoGatewayBridge,
        Kind::VxlanExists,
    ];
    let Some((kind, found)) = first_sign(&causes, error) else {
        // Without a known cause, gossip is the suspect. If nothing holds its port, a restart is enough to try again.
        let is_gossip_port_free = host
            .listeners
            .peek()
            .is_some_and(|sockets| sockets.iter().all(|socket| socket.port != GOSSIP_PORT));
        return if is_gossip_port_free {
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
        // docker_gwbridge exists by now, but the engine creates its ingress network only when it starts or joins.
        Kind::AddressPool if gateway_bridge::has_gateway_bridge(host) => {
            remedy!("shared/restart-engine", host)
        }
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
        // Only `VxlanExists` is left.
        _ => remedy!("network/delete-vxlan-interface", host),
    }
}

fn is_past_join_grace(line: &Line, ctx: &CheckContext<'_>) -> bool {
    ctx.age_of(line.at) > JOIN_GRACE
}
