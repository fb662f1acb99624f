use swarm_facts::join_progress::since_start;
use swarm_facts::log::{Line, Log, has_part};
use swarm_facts::network::Network;
use swarm_facts::{Host, Sourced};
use swarm_model::vitals::InferredFailure;
use swarm_model::{CheckContext, CheckResult, Confidence, Evidence, Findings, freshness};

check! {
    /// This node has an endpoint on the ingress network, and the namespace of the ingress load balancer is missing.
    ///
    /// ## Why it matters
    /// Packets for a published port are balanced in the namespace `ingress_sbox`. Without it, published ports do not answer
    /// on this node, and this node forwards nothing to tasks on other nodes, while the node is Ready and the ingress network
    /// is listed.
    ///
    /// ## How to fix it
    /// Restart the engine of this node: it creates the namespace and its rules again.
    ///
    /// ## When it is wrong
    /// This finding can be wrong in the first seconds after the engine started.
    ///
    /// Source: moby `libnetwork/service_linux.go` (`findLBEndpointSandbox`), `daemon/network.go`; moby#36876.
    "network/ingress-sandbox-missing": Error, "the ingress load balancer of a node is missing";
    healthy "the ingress load balancer is present";
    needs Overlays, Networks, EngineLog;
    shows IngressSandbox;
    it infers;
    for each Host: run
}

/// The namespace of the ingress load balancer.
const SANDBOX: &str = "ingress_sbox";

fn run(host: &Host, ctx: &CheckContext<'_>, out: &mut Findings<'_>) -> CheckResult {
    let networks = host.networks.get()?;
    let Some(ingress) = networks.iter().find(|network| network.ingress) else {
        return Ok(());
    };
    // The namespace is expected only once the node has an endpoint. `network/ingress-missing` reports a missing endpoint.
    if ingress.endpoints.is_empty() {
        return Ok(());
    }

    let log = host.log.get();
    let logged_error = match log {
        Ok(log) => find_balancer_error(log, ingress, ctx.snapshot.taken.as_second())
            .map(|line| (log, line)),
        Err(_) => None,
    };

    match host.engine_namespaces.get() {
        Ok(namespaces) => {
            // A list without any namespace is not taken as proof that this one is missing.
            if namespaces.names.is_empty() || namespaces.names.iter().any(|name| name == SANDBOX) {
                return Ok(());
            }
            let evidence = Evidence::absent(namespaces, format!("no namespace {SANDBOX}"));
            let finding = report(host, ingress, networks, evidence, out);
            if let Some((log, line)) = logged_error {
                finding.with(Evidence::log(log, line));
            }
        }
        // Bundles of older versions have no list of namespaces, so the log decides. That needs the overlays and the log to be readable.
        Err(gap) if !gap.why.is_inconclusive() => {
            host.overlays.get()?;
            if let Some((log, line)) = logged_error {
                report(host, ingress, networks, Evidence::log(log, line), out)
                    .confidence(Confidence::Medium);
            }
            log?;
        }
        Err(gap) => return Err(gap),
    }
    Ok(())
}

/// The last line in which the engine cannot find the load balancer of the ingress network:
/// `addLBBackend ID/ingress: Unable to find load balancing endpoint for network ID`.
fn find_balancer_error<'a>(log: &'a Log, ingress: &Network, now: i64) -> Option<&'a Line> {
    let line = since_start(log).iter().rfind(|line| {
        has_part(&line.message, "Unable to find load balancing endpoint")
            && line.message.contains(ingress.id.as_str())
    })?;
    let is_recent = line
        .at
        .is_none_or(|at| now - at.as_second() <= freshness::RECENT.as_secs());
    is_recent.then_some(line)
}

fn report<'f>(
    host: &Host,
    ingress: &Network,
    networks: &Sourced<Vec<Network>>,
    evidence: Evidence,
    out: &'f mut Findings<'_>,
) -> &'f mut swarm_model::Finding {
    let summary = headline!(
        "published ports do not answer because the ingress namespace {SANDBOX} is missing on {}",
        host.name
    );
    let endpoints = ingress.endpoints.join(", ");
    out.report(host, summary, evidence)
        .infers(InferredFailure::of_mesh(&host.name))
        .with(Evidence::value(
            networks,
            format!("{}: endpoints {endpoints}", ingress.name),
        ))
        .remedy(remedy!("network/restore-ingress-sandbox", host))
}
