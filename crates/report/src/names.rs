//! Names for the nodes that findings know only by their addresses, as they do on a worker and without a leader.

use std::borrow::Cow;
use std::collections::BTreeMap;
use swarm_diagnosis::judge::Diagnosis;
use swarm_facts::NodeName;
use swarm_model::{Finding, Instruction, Step, Subject, Target};

type Names<'a> = BTreeMap<&'a str, &'a str>;

/// The diagnosis with the names of the table of peers. Formats for programs keep the addresses: baselines compare them.
pub(super) fn named(diagnosis: &Diagnosis) -> Cow<'_, Diagnosis> {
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
        std::iter::once(&mut cause.finding)
            .chain(&mut cause.consequences)
            .for_each(|it| rename(it, &names));
    }
    for map_node in &mut named.map.spots {
        if let Some(name) = names.get(map_node.label.as_str()) {
            map_node.label = (*name).to_owned();
        }
    }
    Cow::Owned(named)
}

fn rename(finding: &mut Finding, names: &Names<'_>) {
    let mut used = Names::new();
    let mut name_of = |addr: &str| {
        let (addr, name) = names.get_key_value(addr)?;
        used.insert(addr, name);
        Some(NodeName::from(*name))
    };
    let nodes = match &mut finding.subject {
        Subject::Node(node) => vec![node],
        Subject::Link { from, to } => vec![from, to],
        Subject::Cluster | Subject::Service(_) | Subject::Network(_) => Vec::new(),
    };
    for node in nodes {
        if let Some(name) = name_of(node.as_str()) {
            *node = name;
        }
    }
    for step in finding
        .remedy
        .iter_mut()
        .flat_map(|remedy| &mut remedy.steps)
    {
        if let Step::Manual(Instruction { node, .. }) | Step::Alternative(Instruction { node, .. }) =
            step
            && let Some(name) = name_of(&node.to_string())
        {
            *node = Target::Node(name);
        }
    }
    // The address stays in the sentence, which may be about the address itself.
    for (addr, name) in used {
        if let Some(at) = alone(&finding.summary, addr) {
            finding
                .summary
                .replace_range(at..at + addr.len(), &format!("{name} ({addr})"));
        }
    }
}

/// Where an address first stands as a word, without a port and outside of brackets.
fn alone(text: &str, addr: &str) -> Option<usize> {
    text.match_indices(addr).map(|(at, _)| at).find(|at| {
        let after = text[at + addr.len()..].trim_start_matches([',', ';', ':']);
        (*at == 0 || text[..*at].ends_with(' ')) && (after.is_empty() || after.starts_with(' '))
    })
}
