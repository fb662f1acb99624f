//! Replaces node addresses with names. On a worker, or without a leader, findings know other nodes only by address.

use std::borrow::Cow;
use std::collections::BTreeMap;
use swarm_diagnosis::judge::Diagnosis;
use swarm_facts::NodeName;
use swarm_model::{Finding, Instruction, Step, Subject, Target};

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

/// Names the nodes in the finding's subject and manual steps, and then adds those names to its summary.
fn replace_addresses(finding: &mut Finding, names: &Names<'_>) {
    let mut replaced = Names::new();
    let mut name_of = |addr: &str| {
        let (addr, name) = names.get_key_value(addr)?;
        replaced.insert(addr, name);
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
    for (addr, name) in replaced {
        if let Some(start) = find_bare_address(&finding.summary, addr) {
            finding
                .summary
                .replace_range(start..start + addr.len(), &format!("{name} ({addr})"));
        }
    }
}

/// Finds the first place where the address is a word of its own, without a port and outside of brackets.
///
/// For `10.0.0.1`, that is so in `on 10.0.0.1: down`, but not in `10.0.0.1:2377`, `(10.0.0.1)` or `10.0.0.12`.
fn find_bare_address(text: &str, addr: &str) -> Option<usize> {
    for (start, _) in text.match_indices(addr) {
        let after = text[start + addr.len()..].trim_start_matches([',', ';', ':']);
        let starts_word = start == 0 || text[..start].ends_with(' ');
        let ends_word = after.is_empty() || after.starts_with(' ');
        if starts_word && ends_word {
            return Some(start);
        }
    }
    None
}
