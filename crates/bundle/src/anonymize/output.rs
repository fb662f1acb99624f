//! Reduces the output of applications to the words that a check matched.

use crate::withhold::{drop_unused_lines, hosts_in_values, known_names, note_changes};
use std::cell::LazyCell;
use std::collections::BTreeSet;
use std::net::IpAddr;
use swarm_facts::bundle::Bundle;
use swarm_facts::messages::{self, edit_under};
use swarm_facts::{FactGroup, Snapshot};
use swarm_model::program_output::matched_words;

/// Removes the words that no check matched from the output of applications, and notes in the manifest which results change
/// because of that.
pub(super) fn keep_matched_words(bundle: &mut Bundle) {
    let original = bundle.clone();
    let before = LazyCell::new(|| Snapshot::from_bundle(&original));
    let names = LazyCell::new(|| public_names(&original, &before));
    let is_public = |word: &str| names.contains(word) || word.parse::<IpAddr>().is_ok();
    // A `body` is an answer of NiFi's API. Checks parse it, so it must stay whole.
    let output_keys: Vec<&str> = messages::OF_PROGRAMS
        .into_iter()
        .filter(|key| *key != "body")
        .collect();

    drop_unused_lines(bundle);
    let mut changed = BTreeSet::new();
    let groups = [
        FactGroup::Apps,
        FactGroup::Connections,
        FactGroup::Containers,
    ];
    for entry in groups.into_iter().flat_map(|group| original.entries(group)) {
        let Some(content) = bundle.artifacts.get_mut(&entry.artifact) else {
            continue;
        };
        edit_under(&output_keys, content, &|line| {
            matched_words(line, &is_public)
        });
        if original.artifacts.get(&entry.artifact) != Some(content) {
            changed.insert(entry.need);
        }
    }

    // Without a change, the lazy snapshot `before` need not be built.
    if !changed.is_empty() {
        let keep_name = str::to_owned;
        note_changes(&before, &changed, bundle, &keep_name);
    }
}

/// The names that checks look for in a line. The bundle has each of them elsewhere.
fn public_names(bundle: &Bundle, snapshot: &Snapshot) -> BTreeSet<String> {
    let mut public = BTreeSet::from_iter(known_names(snapshot));
    public.extend(hosts_in_values(bundle, snapshot));
    for service in snapshot.services.items() {
        public.extend(service.env.keys().cloned());
    }
    for client in snapshot.hosts.iter().flat_map(|host| host.clients.items()) {
        public.extend(
            client
                .dependencies
                .iter()
                .map(|dependency| dependency.host.clone()),
        );
    }
    public
}
