//! Reduces the output of applications to the words that a check matched, because the rest may be what a visitor typed.

use super::{hosts_in_values, known_names};
use std::collections::BTreeSet;
use std::net::IpAddr;
use swarm_checks::service::cause::is_telling_word;
use swarm_facts::artifact::{self, Artifact as _};
use swarm_facts::bundle::Bundle;
use swarm_facts::messages::{self, edit_under};
use swarm_facts::{FactGroup, Snapshot};
use swarm_model::program_output::{matched_words, word_ranges};

const GROUPS_WITH_OUTPUT: [FactGroup; 3] = [
    FactGroup::Apps,
    FactGroup::Connections,
    FactGroup::Containers,
];

/// Removes the words that no check matched and that are not `public`.
pub(crate) fn keep_matched_words(bundle: &mut Bundle, public: &BTreeSet<String>) {
    let is_public = |word: &str| public.contains(word) || word.parse::<IpAddr>().is_ok();
    // A `body` is an answer of NiFi's API. Checks parse it, so it must stay whole.
    let line_keys: Vec<&str> = messages::OF_PROGRAMS
        .into_iter()
        .filter(|key| !["body", "route"].contains(key))
        .collect();

    for entry in &bundle.manifest.entries {
        if GROUPS_WITH_OUTPUT.contains(&entry.need)
            && let Some(content) = bundle.artifacts.get_mut(&entry.artifact)
        {
            edit_under(&line_keys, content, &|line| {
                matched_words(line, &|word| is_public(word) || is_telling_word(word))
            });
        }
    }

    // These routes are from access logs. Those in other artifacts are from the user's own URLs.
    if let Some(clients) = bundle.artifacts.get_mut(artifact::Clients::PATH) {
        edit_under(&["route"], clients, &|route| {
            common_words_of_route(route, &is_public)
        });
    }
}

/// Masks each part of a visitor's path that is neither public nor a common word such as `api`.
pub fn common_words_of_route(route: &str, is_public: &dyn Fn(&str) -> bool) -> String {
    let parts = route.split('/').map(|part| {
        let is_kept = part.is_empty() || is_public(part) || swarm_redaction::is_ordinary(part);
        if is_kept {
            part
        } else {
            swarm_redaction::WITHHELD
        }
    });
    Vec::from_iter(parts).join("/")
}

/// The names that checks look for in a line. The bundle has each of them elsewhere.
pub(crate) fn public_names(bundle: &Bundle, snapshot: &Snapshot) -> BTreeSet<String> {
    let mut public = names_of_swarm(snapshot);
    public.extend(hosts_in_values(bundle, snapshot));
    public
}

/// The names of the swarm's objects and variables, and the hosts that its containers connect to.
pub fn names_of_swarm(snapshot: &Snapshot) -> BTreeSet<String> {
    let mut names = BTreeSet::from_iter(known_names(snapshot));
    for service in snapshot.services.items() {
        names.extend(service.env.keys().cloned());
    }
    for client in snapshot.hosts.iter().flat_map(|host| host.clients.items()) {
        names.extend(client.dependencies.iter().map(|to| to.host.clone()));
    }
    names
}

/// The words of texts that the bundle shows anyway. Checks look for them in a line, to find the setting that it is about.
pub(super) fn words_in<'t>(texts: impl Iterator<Item = &'t String>) -> BTreeSet<String> {
    let mut words = BTreeSet::new();
    for text in texts {
        words.extend(word_ranges(text).into_iter().map(|word| &text[word]));
    }
    words.into_iter().map(str::to_owned).collect()
}
