use swarm_facts::Host;
use swarm_facts::join_progress::since_start;
use swarm_facts::log::{Line, Log};
use swarm_facts::network::Network;
use swarm_model::{CheckContext, CheckResult, Evidence, Findings, Target};

check! {
    /// The ingress network was removed from the swarm, and this node still has it.
    ///
    /// ## Why it matters
    /// `docker network rm ingress` removes the network from the swarm at once. A node that still has an endpoint on it fails
    /// to delete it and does not try again. Then `docker network ls` lists the network, `docker service create --publish`
    /// fails with "no ingress network is present", and `docker network create --ingress` fails with "already exists".
    ///
    /// ## How to fix it
    /// Restart the engine of every node that still has the network, then create the ingress network on a manager.
    ///
    /// ## When it is wrong
    /// The network may have been deleted by hand after the failure, and after the list of networks was read.
    ///
    /// Source: moby `daemon/network.go` (`releaseIngress`), `daemon/cluster/executor/container/executor.go`.
    "network/ingress-half-removed": Error, "the ingress network was removed only in part";
    healthy "the ingress network was not removed in part";
    needs Networks, EngineLog, Info;
    it measures;
    for each Host: run
}

fn run(host: &Host, ctx: &CheckContext<'_>, out: &mut Findings<'_>) -> CheckResult {
    let networks = host.networks.get()?;
    let log = host.log.get()?;

    let leftover = networks
        .iter()
        .filter(|network| network.ingress)
        .find_map(|network| Some((network, find_failed_removal(log, network)?)));
    let Some((network, line)) = leftover else {
        return Ok(());
    };

    let summary = headline!(
        "publishing ports and re-creating the ingress network fail because the network was removed from the swarm but {} still has it",
        host.name
    );
    let endpoints = match network.endpoints.as_slice() {
        [] => "no endpoint on this node".to_owned(),
        names => format!("endpoints {}", names.join(", ")),
    };

    let finding = out.report(host, summary, Evidence::log(log, line));
    finding.with(Evidence::value(
        networks,
        format!("{} {}: {endpoints}", network.name, network.id),
    ));
    let manager = Target::manager(ctx.manager());
    finding.remedy(remedy!(
        "network/restart-and-create-ingress",
        host,
        other_site = manager
    ));
    Ok(())
}

/// Finds the engine's failure to delete this network. A failure from before the network was created does not count.
fn find_failed_removal<'a>(log: &'a Log, network: &Network) -> Option<&'a Line> {
    let start = format!("Failed to delete ingress network {}", network.id);
    let line = since_start(log)
        .iter()
        .rfind(|line| line.message.starts_with(&start))?;

    let predates_network = line
        .at
        .zip(network.created)
        .is_some_and(|(at, created)| at < created);
    (!predates_network).then_some(line)
}
