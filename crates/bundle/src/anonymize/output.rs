//! Of what applications wrote, an anonymized bundle keeps only the words that a check matched.

use crate::withhold::{drop_unused, hosts_in_values, names, note_changes};
use std::cell::LazyCell;
use std::collections::BTreeSet;
use std::net::IpAddr;
use swarm_facts::bundle::Bundle;
use swarm_facts::messages::{OF_PROGRAMS, edit_under};
use swarm_facts::{FactGroup, Snapshot};
use swarm_model::program_output::matched_words;

/// Takes all other words out, and notes the results that change by it.
pub(super) fn keep_matched_words(bundle: &mut Bundle) {
    let whole = bundle.clone();
    let before = LazyCell::new(|| Snapshot::from_bundle(&whole));
    let names = LazyCell::new(|| public_names(&whole, &before));
    let is_public = |word: &str| names.contains(word) || word.parse::<IpAddr>().is_ok();
    // The answers of NiFi's API are documents, which are parsed.
    let keys: Vec<&str> = OF_PROGRAMS
        .into_iter()
        .filter(|key| *key != "body")
        .collect();
    drop_unused(bundle);
    let mut changed = BTreeSet::new();
    for entry in [
        FactGroup::Apps,
        FactGroup::Connections,
        FactGroup::Containers,
    ]
    .into_iter()
    .flat_map(|need| whole.entries(need))
    {
        let Some(content) = bundle.artifacts.get_mut(&entry.artifact) else {
            continue;
        };
        edit_under(&keys, content, &|line| matched_words(line, &is_public));
        if whole.artifacts.get(&entry.artifact) != Some(content) {
            changed.insert(entry.need);
        }
    }
    if !changed.is_empty() {
        note_changes(&before, &changed, bundle, &str::to_owned);
    }
}

/// The names that checks look for in a line. The bundle has each of them elsewhere.
fn public_names(bundle: &Bundle, snapshot: &Snapshot) -> BTreeSet<String> {
    let mut public = BTreeSet::from_iter(names(snapshot));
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
