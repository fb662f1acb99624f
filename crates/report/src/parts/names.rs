//! Replaces node addresses with names. On a worker, or without a leader, findings know other nodes only by address.

use std::borrow::Cow;
use std::collections::BTreeMap;
use swarm_diagnosis::judge::Diagnosis;
use swarm_facts::NodeName;
use swarm_model::{Finding, Target};

/// Node names by address.
type Names<'a> = BTreeMap<&'a str, &'a str>;

/// Applies the names from the table of peers. Formats for programs skip this, because baselines compare the addresses.
pub(crate) fn with_node_names(diagnosis: &Diagnosis) -> Cow<'_, Diagnosis> {
    // A peer whose name is unknown has its address as its name.
    let peers = diagnosis
        .header
        .peers
        .iter()
        .filter(|peer| peer.name != peer.addr);
    let names: Names<'_> = peers
        .map(|peer| (peer.addr.as_str(), peer.name.as_str()))
        .collect();
    if names.is_empty() || diagnosis.findings.is_empty() {
        return Cow::Borrowed(diagnosis);
    }

    let mut named = diagnosis.clone();
    for cause in &mut named.findings {
        replace_addresses(&mut cause.finding, &names);
        for consequence in &mut cause.consequences {
            replace_addresses(consequence, &names);
        }
    }
    for map_node in &mut named.map.spots {
        if let Some(name) = names.get(map_node.label.as_str()) {
            map_node.label = (*name).to_owned();
        }
    }
    Cow::Owned(named)
}

/// Names the nodes in the finding's subject and manual steps, and then in its headline.
fn replace_addresses(finding: &mut Finding, names: &Names<'_>) {
    let mut replaced = Names::new();
    let mut name_of = |addr: &str| {
        let (addr, name) = names.get_key_value(addr)?;
        replaced.insert(addr, name);
        Some(NodeName::from(*name))
    };

    for node in finding.subject.nodes_mut() {
        if let Some(name) = name_of(node.as_str()) {
            *node = name;
        }
    }

    for step in finding
        .remedy
        .iter_mut()
        .flat_map(|remedy| &mut remedy.steps)
    {
        if !step.is_automatic()
            && let Some(name) = name_of(&step.on.to_string())
        {
            step.on = Target::Node(name);
        }
    }

    for (addr, name) in replaced {
        finding.name_address(addr, name);
    }
    finding.write_summary();
}
