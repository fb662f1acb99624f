use swarm_facts::network::Network;
use swarm_facts::service::Service;
use swarm_model::links::local_addresses::is_public;
use swarm_model::remedies::remove_network::create_again_in_use;
use swarm_model::{CheckContext, CheckResult, Evidence, Findings, Remedy, Target};

check! {
    /// An overlay network is not encrypted while the nodes have public addresses.
    ///
    /// ## Why it matters
    /// Packets between tasks on two nodes cross the network of the provider, or the Internet, in clear text.
    ///
    /// ## How to fix it
    /// Create the network again with `--opt encrypted`, or use a private network or VPN between the nodes.
    ///
    /// ## When it is wrong
    /// You can ignore this finding if the programs encrypt their traffic with TLS.
    ///
    /// Source: Docker docs "Overlay network driver", section "Encrypt traffic on an overlay network".
    "posture/unencrypted-overlay": Info, "containers talk in clear text between the nodes";
    healthy "no service uses an unencrypted overlay between public addresses";
    needs Networks, Nodes, Services;
    for each Cluster: run
}

const MAX_SERVICES_LISTED: usize = 8;

fn run(ctx: &CheckContext<'_>, out: &mut Findings<'_>) -> CheckResult {
    let nodes = ctx.snapshot.nodes.get()?;
    let services = ctx.snapshot.services.get()?;
    let public_node = nodes.iter().find(|node| node.addr.is_some_and(is_public));

    for host in &ctx.snapshot.hosts {
        let networks = host.networks.get()?;
        let Some(public_node) = public_node else {
            continue;
        };
        for network in networks
            .iter()
            .filter(|network| network.driver == "overlay" && !network.ingress && !network.encrypted)
        {
            let users: Vec<&str> = services
                .iter()
                .filter(|service| is_attached(service, network))
                .take(MAX_SERVICES_LISTED)
                .map(|service| service.name.as_str())
                .collect();
            if users.is_empty() {
                continue;
            }

            let summary = format!(
                "{} is not encrypted, and {} has a public address",
                network.name, public_node.name
            );
            out.report(
                network,
                summary,
                Evidence::value(networks, format!("{}: no option encrypted", network.name)),
            )
            .with(Evidence::value(
                services,
                format!("services on it: {}", users.join(", ")),
            ))
            .remedy(encrypt(network, ctx));
        }
    }
    Ok(())
}

fn is_attached(service: &Service, network: &Network) -> bool {
    service
        .networks
        .iter()
        .any(|target| *target == network.id.as_str() || *target == network.name)
}

fn encrypt(network: &Network, ctx: &CheckContext<'_>) -> Remedy {
    let encrypted = Network {
        encrypted: true,
        ..network.clone()
    };
    remedy!("posture/encrypt-overlay", Target::AnyManager)
        .with_commands(create_again_in_use(&[encrypted], ctx))
}
