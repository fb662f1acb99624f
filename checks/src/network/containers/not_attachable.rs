use std::collections::BTreeSet;
use swarm_facts::network::Network;
use swarm_facts::{Host, Timestamp};
use swarm_model::members::refused_requests::{is_no_older, refused_requests};
use swarm_model::remedies::remove_network::{about_services, create_again_in_use};
use swarm_model::{
    CheckContext, CheckResult, Evidence, Findings, Remedy, Subject, Target, freshness,
};

check! {
    /// A container outside of a service was refused on an overlay that is not attachable.
    ///
    /// ## Why it matters
    /// `docker run --network` and Compose on a single node cannot use an overlay that was created without `--attachable`,
    /// such as the networks of a stack. The container does not start. Services are not affected.
    ///
    /// ## How to fix it
    /// Run the container as a service, or re-create the network with `--attachable` (in a stack file: `attachable: true`).
    ///
    /// ## When it is wrong
    /// You can ignore this finding if the command was a mistake and was not repeated. A refusal is reported for ten
    /// minutes.
    ///
    /// Source: swarmkit `manager/resourceapi/allocator.go` (`AttachNetwork`); Docker docs "Overlay network driver".
    "network/not-attachable": Warning, "a container was refused on an overlay that is not attachable";
    healthy "no container was refused on an overlay";
    needs EngineLog, Info, Networks, Services;
    for each Host: run
}

/// The text before and after the network's name in the manager's error.
const REFUSAL: (&str, &str) = ("desc = network ", " not manually attachable");

fn run(host: &Host, ctx: &CheckContext<'_>, out: &mut Findings<'_>) -> CheckResult {
    let log = host.log.get()?;
    let now = log.now(ctx.snapshot.taken);

    let mut judged_networks = BTreeSet::new();
    for refused in refused_requests(log)
        .rev()
        .filter(|refused| is_no_older(refused.at, now, freshness::RECENT))
    {
        let Some(network) = parse_network_name(refused.reason) else {
            continue;
        };
        let is_newest_refusal = judged_networks.insert(network);
        if !is_newest_refusal || was_recreated_as_attachable(host, network, refused.at) {
            continue;
        }

        let summary = headline!(
            "a container on {} could not join the network {network}, which is not attachable",
            host.name
        );
        let remedy = make_attachable(network, host, ctx);
        out.report(host, summary, Evidence::log(log, refused.line))
            .also_affects(Subject::Network(network.to_owned()))
            .remedy(remedy);
    }
    Ok(())
}

fn make_attachable(network: &str, host: &Host, ctx: &CheckContext<'_>) -> Remedy {
    // A worker may not list the network. Default settings are used then.
    let listed = host.networks.get().ok().and_then(|networks| {
        networks
            .iter()
            .find(|listed| listed.name == network)
            .cloned()
    });
    let wanted = Network {
        name: network.to_owned(),
        attachable: true,
        ..listed.unwrap_or_default()
    };

    let remedy = remedy!(
        "network/make-attachable",
        Target::manager(ctx.manager()),
        network,
        services = about_services(ctx)
    );
    // The commands depend on the services that use the network, and only a manager can list those.
    match ctx.snapshot.services.get() {
        Ok(_) => remedy.with_commands(create_again_in_use(&[wanted], ctx)),
        Err(_) => remedy.then([step!("shared/ask-manager", Target::AnyManager)]),
    }
}

fn was_recreated_as_attachable(host: &Host, name: &str, refused_at: Timestamp) -> bool {
    let replaces = |network: &Network| {
        network.name == name
            && network.attachable
            && network.created.is_some_and(|created| created > refused_at)
    };
    host.networks
        .get()
        .is_ok_and(|networks| networks.iter().any(replaces))
}

/// The network in the reason: `Could not attach to network app: ... desc = network app not manually attachable`.
fn parse_network_name(reason: &str) -> Option<&str> {
    let (start, end) = REFUSAL;
    let (_, rest) = reason.split_once(start)?;
    rest.split_once(end).map(|(name, _)| name)
}
