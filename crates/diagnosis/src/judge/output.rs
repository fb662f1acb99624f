//! What applications have written, and which findings may quote it.
//!
//! Anyone who can send a request to an application can write into its log, and what visitors type there may be personal or secret.
//! A finding counts as quoting by the kinds of facts that it was made from, never by its words.

use super::sighting::sources;
use std::collections::{BTreeMap, BTreeSet};
use std::net::IpAddr;
use swarm_facts::connection::Origin;
use swarm_facts::hidden::Withheld;
use swarm_facts::{FactGroup, Host, Snapshot};
use swarm_model::program_output::matched_words;
use swarm_model::{Finding, Meta, Str};

/// The kinds of facts that can have the output of applications, of their health checks and of check programs.
pub(super) const WITH_OUTPUT: [FactGroup; 4] = [
    FactGroup::Apps,
    FactGroup::Connections,
    FactGroup::Containers,
    FactGroup::Programs,
];

/// The output of applications in the facts of one diagnosis.
#[derive(Clone, Debug, Default)]
#[doc(hidden)]
pub struct ApplicationOutput {
    /// The kinds of facts that may have any.
    groups: BTreeSet<FactGroup>,
    /// The checks that read one of those.
    readers: BTreeSet<Str>,
    titles: BTreeMap<Str, Str>,
    texts: Texts,
    /// The words that are no secret in a line, because the swarm has such a name.
    names: BTreeSet<String>,
    /// A note of the diagnosis that quotes a finding.
    pub(super) quoting_note: Option<String>,
}

#[derive(Clone, Debug, Default)]
struct Texts {
    lines: BTreeSet<String>,
    /// The paths that visitors have requested.
    routes: BTreeSet<String>,
    /// The hosts that no setting names.
    hosts: BTreeSet<String>,
    /// The hosts that a setting or the swarm names.
    known_hosts: BTreeSet<String>,
}

impl ApplicationOutput {
    /// `secrets` are the words that the findings have lost already.
    pub(super) fn new(snapshot: &Snapshot, checks: &[&Meta], secrets: &Withheld) -> Self {
        let mut texts = Texts::default();
        let mut groups = BTreeSet::new();
        for host in &snapshot.hosts {
            groups.extend(texts.add(host));
        }
        let mut names = BTreeSet::new();
        if !texts.lines.is_empty() || !texts.routes.is_empty() {
            names = swarm_bundle::names_of_swarm(snapshot);
        }
        for service in snapshot.services.items() {
            for name in service.names() {
                texts.hosts.remove(name);
                texts.known_hosts.insert(name.to_owned());
            }
        }
        // A worker has no list of services.
        for host in &snapshot.hosts {
            for client in host.clients.peek().into_iter().flatten() {
                texts.hosts.remove(&client.service);
                texts.known_hosts.insert(client.service.clone());
            }
            for container in host.containers.peek().into_iter().flatten() {
                texts.hosts.remove(&container.service_name);
            }
        }
        texts.lines = texts.lines.iter().map(|line| secrets.mask(line)).collect();

        let readers = checks
            .iter()
            .filter(|meta| meta.needs.iter().any(|need| groups.contains(need)));
        Self {
            readers: readers.map(|meta| meta.id.clone()).collect(),
            titles: checks
                .iter()
                .map(|meta| (meta.id.clone(), meta.title.clone()))
                .collect(),
            groups,
            texts,
            names,
            quoting_note: None,
        }
    }

    /// Adds the lines of applications in a text that the user has given. Findings quote all of it as the engine's log.
    pub(crate) fn add_pasted<'a>(&mut self, lines: impl IntoIterator<Item = &'a String>) {
        self.texts.add_lines(lines);
        self.groups.insert(FactGroup::EngineLog);
    }

    /// Adds the output of another file.
    pub(crate) fn extend(&mut self, other: Self) {
        self.texts.lines.extend(other.texts.lines);
        self.groups.extend(other.groups);
    }

    pub(super) fn may_be_quoted_in(&self, finding: &Finding) -> bool {
        // The search for the cause of a failure reads logs, whichever check has found the failure.
        finding.is_searched
            || self.is_read_by(&finding.check)
            || sources(finding).any(|group| self.may_be_in(group))
    }

    pub(super) fn is_read_by(&self, check: &str) -> bool {
        self.readers.contains(check)
    }

    pub(super) fn may_be_in(&self, group: FactGroup) -> bool {
        self.groups.contains(&group)
    }

    pub(super) fn is_only_logged(&self, host: &str) -> bool {
        self.texts.hosts.contains(host)
    }

    /// The words of the output that may be hosts, without those that a setting or the swarm names.
    pub(super) fn logged_hosts(&self) -> BTreeSet<&str> {
        let ends_host = |char: char| !char.is_alphanumeric() && !".-_".contains(char);
        let words = self
            .texts
            .lines
            .iter()
            .flat_map(|line| line.split(ends_host));
        let unknown = words
            .map(|word| word.trim_end_matches('.'))
            .filter(|word| !self.texts.known_hosts.contains(*word));
        unknown
            .chain(self.texts.hosts.iter().map(String::as_str))
            .collect()
    }

    pub(super) fn title_of<'a>(&'a self, check: &'a Str) -> &'a str {
        self.titles.get(check).unwrap_or(check)
    }

    /// The words that no check has matched, which a bundle would not keep either.
    pub(crate) fn unmatched_words(&self) -> Withheld {
        let is_public = |word: &str| self.names.contains(word) || word.parse::<IpAddr>().is_ok();
        let mut unmatched = Withheld::default();
        for line in &self.texts.lines {
            unmatched.learn_line(line, &matched_words(line, &is_public));
        }
        for route in &self.texts.routes {
            let kept = swarm_bundle::common_words_of_route(route, &is_public);
            unmatched.learn_line(route, &kept);
        }
        unmatched
    }
}

impl Texts {
    /// Adds the output in the facts of a host, and returns the kinds of facts that may have any.
    fn add(&mut self, host: &Host) -> Vec<FactGroup> {
        let mut of_apps = Vec::new();
        if let Some(apps) = host.apps.peek() {
            for exited in &apps.exited {
                of_apps.extend(exited.lines.iter().chain([&exited.health]));
            }
            for app in &apps.apps {
                of_apps.extend(&app.log);
            }
        }
        let containers = host.containers.peek().into_iter().flatten();
        let of_health_checks: Vec<&String> = containers
            .filter_map(|container| container.health.as_ref()?.failure.as_ref())
            .collect();

        let mut groups = vec![FactGroup::Connections, FactGroup::Programs];
        if !of_apps.is_empty() || host.apps.peek().is_some_and(|apps| !apps.apps.is_empty()) {
            groups.push(FactGroup::Apps);
        }
        if !of_health_checks.is_empty() {
            groups.push(FactGroup::Containers);
        }

        self.add_lines(of_apps.into_iter().chain(of_health_checks));
        self.add_clients(host);
        groups
    }

    fn add_clients(&mut self, host: &Host) {
        for client in host.clients.peek().into_iter().flatten() {
            self.add_lines(client.present_errors().chain(&client.errors));
            self.add_lines(&client.health);
            for message in &client.long_messages {
                self.add_lines(&message.lines);
            }
            for dependency in &client.dependencies {
                self.add_lines(dependency.failure.iter().map(|failure| &failure.line));
                if dependency.origin == Origin::Output {
                    self.hosts.insert(dependency.host.clone());
                } else if dependency.origin != Origin::Socket {
                    self.known_hosts.insert(dependency.host.clone());
                }
            }
            if let Some(table) = &client.routing {
                self.add_lines(&table.errors);
                self.add_lines(table.routes.iter().flat_map(|route| &route.errors));
            }
            let routes = client
                .requests
                .iter()
                .map(|requests| requests.route.clone());
            self.routes.extend(routes);
        }
        for stopped in host.stopped.peek().into_iter().flatten() {
            self.add_lines(&stopped.errors);
        }
        for detail in host.details.peek().into_iter().flatten() {
            self.add_lines(detail.output.iter().flatten().map(|folded| &folded.line));
        }
    }

    fn add_lines<'a>(&mut self, lines: impl IntoIterator<Item = &'a String>) {
        self.lines.extend(lines.into_iter().cloned());
    }
}
