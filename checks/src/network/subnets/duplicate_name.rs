use std::collections::BTreeMap;
use swarm_facts::network::Network;
use swarm_facts::service::Service;
use swarm_facts::{Host, Sourced};
use swarm_model::remedies::remove_network::save_and_remove;
use swarm_model::remedy::shell_quote;
use swarm_model::{CheckContext, CheckResult, Evidence, Findings, Severity, Subject};

check! {
    /// Several networks have the same name.
    ///
    /// ## Why it matters
    /// A command or a stack file that refers to the name fails ("network NAME is ambiguous"), or takes one of the networks:
    /// services that should share a network are then on different ones and cannot resolve each other. Two ingress networks
    /// make published ports work on some nodes only.
    ///
    /// ## How to fix it
    /// Find the network that is in use, and remove the other one by its id.
    ///
    /// ## When it is wrong
    /// You can ignore this finding if services and containers refer to the networks by id only.
    ///
    /// Source: moby `daemon/cluster/networks.go`, `daemon/network.go` (`FindNetwork`); moby#18864.
    "network/duplicate-name": Warning, "several networks have the same name";
    healthy "the names of the networks are unique";
    needs Networks, Services;
    it predicts;
    for each Host: run
}

/// The length of an id as `docker network ls` prints it.
const SHORT_ID_LEN: usize = 12;

fn run(host: &Host, ctx: &CheckContext<'_>, out: &mut Findings<'_>) -> CheckResult {
    let networks = host.networks.get()?;
    // The services only add to a finding, so the check also runs on a worker, which cannot list them.
    let services = ctx
        .snapshot
        .services
        .get()
        .map(|services| services.as_slice())
        .unwrap_or_default();

    for (name, duplicates) in group_by_name(networks) {
        // Two local networks of one name concern this host alone, and swarm does not use them.
        let concerns_swarm = duplicates.iter().any(|network| network.scope == "swarm");
        if duplicates.len() > 1 && concerns_swarm {
            report(host, name, &duplicates, networks, services, out);
        }
    }
    Ok(())
}

/// A swarm may have only one ingress network, so several of them count as `ingress`, whatever their names.
fn group_by_name(networks: &[Network]) -> BTreeMap<&str, Vec<&Network>> {
    let has_several_ingress = networks.iter().filter(|network| network.ingress).count() > 1;
    let mut by_name: BTreeMap<&str, Vec<&Network>> = BTreeMap::new();
    for network in networks.iter().filter(|network| !network.name.is_empty()) {
        let name = if network.ingress && has_several_ingress {
            "ingress"
        } else {
            network.name.as_str()
        };
        by_name.entry(name).or_default().push(network);
    }
    by_name
}

fn report(
    host: &Host,
    name: &str,
    duplicates: &[&Network],
    networks: &Sourced<Vec<Network>>,
    services: &[Service],
    out: &mut Findings<'_>,
) {
    let are_all_ingress = duplicates.iter().all(|network| network.ingress);
    let ids: Vec<_> = duplicates
        .iter()
        .map(|network| {
            network
                .id
                .as_str()
                .get(..SHORT_ID_LEN)
                .unwrap_or("")
                .to_owned()
        })
        .collect();
    let kind = if are_all_ingress {
        "ingress networks"
    } else {
        "networks"
    };
    let summary = format!(
        "{} {kind} have the name {name} ({})",
        duplicates.len(),
        ids.join(", ")
    );
    let evidence = duplicates
        .iter()
        .map(|network| Evidence::value(networks, describe_network(network)));
    let Some(finding) = out.report_all(Subject::Network(name.to_owned()), summary, evidence) else {
        return;
    };

    finding.also_affects(host);
    if are_all_ingress {
        finding.severity(Severity::Error);
    }
    for service in services {
        if service.networks.iter().any(|used| used == name) {
            finding.also_affects(service);
        }
    }

    let commands = removal_commands(duplicates, &ids);
    finding.remedy(remedy!("network/remove-unused-network", host, name).with_commands(commands));
}

fn describe_network(network: &Network) -> String {
    format!(
        "{} {} driver {} scope {}{}",
        network.id,
        network.name,
        network.driver,
        network.scope,
        if network.endpoints.is_empty() {
            ", no endpoint here"
        } else {
            ", in use here"
        }
    )
}

/// Removes the duplicate if it is clear which one is unused. Otherwise the user has to inspect them and choose.
fn removal_commands(duplicates: &[&Network], ids: &[String]) -> Vec<String> {
    // The engine refuses to remove a network that a container or a service uses.
    let mut unused = duplicates
        .iter()
        .filter(|network| network.endpoints.is_empty() && !network.ingress);
    match (unused.next(), unused.next()) {
        // A swarm network without an endpoint on this node may still be in use on another node.
        (Some(only), None) if only.scope != "swarm" => vec![save_and_remove(only.id.as_str())],
        _ => {
            let inspect = ids
                .iter()
                .map(|id| format!("docker network inspect --verbose {}", shell_quote(id)));
            inspect.chain(["docker network rm ID".to_owned()]).collect()
        }
    }
}
