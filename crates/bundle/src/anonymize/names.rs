//! Assigns pseudonyms to names. They are numbered alphabetically, so that sorted lists stay sorted.

mod learn;

use super::common_names::is_identifying;
use super::hosts;
use super::replacer::Replacer;
use std::collections::{BTreeMap, BTreeSet};

/// The names that were learned, by kind.
#[derive(Default)]
pub(super) struct Names {
    nodes: BTreeSet<String>,
    stacks: BTreeSet<String>,
    services: BTreeSet<String>,
    networks: BTreeSet<String>,
    images: BTreeSet<String>,
    domains: BTreeSet<String>,
    others: BTreeSet<String>,
    /// Hosts other than nodes, with or without a domain.
    hosts: BTreeSet<String>,
    replacer: Replacer,
}

impl Names {
    /// Gives each name its pseudonym.
    pub(super) fn settle(&mut self) {
        let in_stacks = self.split_off_stacks();
        let (plain_hosts, in_domains) = self.split_off_domains();
        let mut pseudonyms = self.number_by_kind(&plain_hosts);

        // A compound name gets a compound pseudonym, because checks compare its parts.
        let first_free_host_number = plain_hosts.len() + 1;
        for (number, (host, domain)) in (first_free_host_number..).zip(in_domains) {
            let new_host = match pseudonyms.get(&host) {
                Some(known) => known.clone(),
                None if is_identifying(&host) => format!("host-{number}"),
                None => host.clone(),
            };
            let whole = format!("{new_host}.{}", pseudonyms.get(&domain).unwrap_or(&domain));
            pseudonyms
                .entry(format!("{host}.{domain}"))
                .or_insert(whole);
        }
        for (stack, short_name) in in_stacks {
            let new_stack = pseudonyms.get(&stack).unwrap_or(&stack);
            let new_name = pseudonyms.get(&short_name).unwrap_or(&short_name);
            let whole = format!("{new_stack}_{new_name}");
            pseudonyms.insert(format!("{stack}_{short_name}"), whole);
        }

        add_uppercase_spellings(&mut pseudonyms);
        self.replacer = Replacer::new(pseudonyms);
    }

    /// Splits each name like `shop_web` into its stack and its short name, and learns the short name.
    fn split_off_stacks(&mut self) -> Vec<(String, String)> {
        let mut split = Vec::new();
        let mut short_services = Vec::new();
        for name in self
            .networks
            .iter()
            .chain(&self.services)
            .chain(&self.others)
        {
            if let Some((stack, short_name)) = self.split_at_stack(name) {
                if self.services.contains(name) {
                    short_services.push(short_name.to_owned());
                }
                split.push((stack.to_owned(), short_name.to_owned()));
            }
        }

        self.services.extend(short_services);
        self.others
            .extend(split.iter().map(|(_, short_name)| short_name.clone()));
        split
    }

    /// If the name could belong to several stacks, the longest stack name wins.
    fn split_at_stack<'a>(&'a self, name: &'a str) -> Option<(&'a str, &'a str)> {
        let candidates = self.stacks.iter().filter_map(|stack| {
            let short_name = name.strip_prefix(stack.as_str())?.strip_prefix('_')?;
            Some((stack.as_str(), short_name))
        });
        candidates.max_by_key(|(stack, _)| stack.len())
    }

    /// Learns the domains of the hosts. Returns the hosts without a domain, and the others split into host and domain.
    ///
    /// `db1.example.com` is split, and `example.com` is a domain as a whole. If a name of two parts has no known top-level
    /// domain, each part that is no ordinary word counts as a host.
    fn split_off_domains(&mut self) -> (BTreeSet<String>, Vec<(String, String)>) {
        let mut plain = BTreeSet::new();
        let mut split = Vec::new();
        for name in &self.hosts {
            let may_identify_owner = hosts::is_private(name);
            if !may_identify_owner || self.is_service_with_slot(name) {
                continue;
            }
            if let Some((host, domain)) = name.split_once('.')
                && domain.contains('.')
            {
                self.domains.insert(domain.to_owned());
                split.push((host.to_owned(), domain.to_owned()));
            } else if name.contains('.') && swarm_redaction::is_domain(name) {
                self.domains.insert(name.clone());
            } else {
                plain.extend(
                    name.split('.')
                        .filter(|part| !swarm_redaction::is_ordinary(part))
                        .map(str::to_owned),
                );
            }
        }
        (plain, split)
    }

    /// A name like `search-1` needs no pseudonym of its own, because that of the service `search` covers it.
    fn is_service_with_slot(&self, name: &str) -> bool {
        name.rsplit_once('-').is_some_and(|(service, slot)| {
            self.services.contains(service) && slot.parse::<u32>().is_ok()
        })
    }

    /// Assigns pseudonyms such as `node-2`. A name that has several kinds is numbered under the first.
    fn number_by_kind(&self, hosts: &BTreeSet<String>) -> BTreeMap<String, String> {
        let kinds = [
            ("node", &self.nodes),
            ("stack", &self.stacks),
            ("service", &self.services),
            ("network", &self.networks),
            ("domain", &self.domains),
            ("image", &self.images),
            ("name", &self.others),
            ("host", hosts),
        ];

        let mut pseudonyms = BTreeMap::new();
        for (kind, names) in kinds {
            let names: Vec<&String> = names.iter().filter(|name| is_identifying(name)).collect();
            // Leading zeros keep `node-02` before `node-10`.
            let width = names.len().to_string().len();
            for (number, name) in (1..).zip(names) {
                let top_level_domain = if kind == "domain" && name.contains('.') {
                    ".example"
                } else {
                    ""
                };
                pseudonyms
                    .entry(name.clone())
                    .or_insert_with(|| format!("{kind}-{number:0width$}{top_level_domain}"));
            }
        }
        pseudonyms
    }

    pub(super) fn replace_in(&self, text: &str) -> String {
        self.replacer.replace_in(text)
    }
}

/// Adds the spelling of each name in variables, such as `SHOP_URL`. Ordinary words are skipped, so `DB_HOST` is kept.
fn add_uppercase_spellings(pseudonyms: &mut BTreeMap<String, String>) {
    for (name, pseudonym) in pseudonyms.clone() {
        if swarm_redaction::is_ordinary(&name) {
            continue;
        }
        for capitals in [name.to_uppercase(), name.to_uppercase().replace('-', "_")] {
            pseudonyms
                .entry(capitals)
                .or_insert_with(|| pseudonym.to_uppercase());
        }
    }
}

#[cfg(test)]
mod tests {
    use super::Names;

    fn named(services: &[&str], stacks: &[&str]) -> Names {
        let mut names = Names::default();
        names.nodes.insert("db1.corp.example".into());
        names.nodes.insert("db1".into());
        names
            .services
            .extend(services.iter().map(ToString::to_string));
        names.stacks.extend(stacks.iter().map(ToString::to_string));
        names.settle();
        names
    }

    #[test]
    fn whole_names_are_replaced_and_the_longest_first() {
        let names = named(&["web", "web-front"], &[]);
        assert_eq!(
            names.replace_in("web web-front webs web.1.abc \"web\" db1.corp.example db1: x\\nweb"),
            "service-1 service-2 webs service-1.1.abc \"service-1\" node-2 node-1: x\\nservice-1"
        );
    }

    #[test]
    fn a_service_keeps_to_its_stack() {
        let names = named(&["shop_web", "shop_db", "other"], &["shop"]);
        let web = names.replace_in("shop_web");
        assert_eq!(
            web,
            format!("{}_{}", names.replace_in("shop"), names.replace_in("web"))
        );
        assert_ne!(web, names.replace_in("shop_db"));
    }

    #[test]
    fn common_words_stay() {
        let names = named(&["node", "running", "1", "x"], &[]);
        assert_eq!(names.replace_in("node running 1 x"), "node running 1 x");
    }

    #[test]
    fn images_go_in_parts() {
        let mut names = Names::default();
        names.learn_image("registry.corp.example:5000/team/nifi:1.28@sha256:00");
        names.learn_image("registry.corp.example:5000/team/front:2");
        names.settle();
        let replaced = names.replace_in("registry.corp.example:5000/team/nifi:1.28");
        assert!(
            replaced.ends_with("/nifi:1.28")
                && !replaced.contains("corp")
                && !replaced.contains("team"),
            "{replaced}"
        );
    }
}
