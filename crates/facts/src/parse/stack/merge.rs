//! Several files of one stack, merged as `docker stack deploy -c A -c B` merges them.
//!
//! The rules are those that `docker stack config` of 28.2 and 29.7 shows. They differ from those of `docker compose`.

use super::service::{mount, ports};
use super::yaml::{Style, Yaml, YamlValue};
use std::collections::{BTreeMap, BTreeSet};
use std::mem::take;

/// Lays a later file over the earlier ones.
pub(super) fn merge(base: &mut Yaml, over: Yaml) {
    by_key(base, over, &|key, base, over| match key {
        "services" => by_key(base, over, &|_, base, over| service(base, over)),
        "networks" | "volumes" | "secrets" | "configs" => {
            by_key(base, over, &|_, base, over| *base = over)
        }
        _ => {}
    });
}

/// Adds the keys that are new, and combines the values of the others.
fn by_key(base: &mut Yaml, over: Yaml, combine: &dyn Fn(&str, &mut Yaml, Yaml)) {
    let YamlValue::Map(entries) = &mut base.kind else {
        return *base = over;
    };
    let YamlValue::Map(added) = over.kind else {
        return;
    };
    let places: BTreeMap<String, usize> = entries
        .iter()
        .map(|entry| entry.0.clone())
        .zip(0..)
        .collect();
    for (key, line, value) in added {
        match places.get(&key).and_then(|at| entries.get_mut(*at)) {
            Some((_, own_line, own)) => {
                let value_line = value.line;
                combine(&key, own, value);
                if own.line == value_line {
                    *own_line = line;
                }
            }
            None => entries.push((key, line, value)),
        }
    }
}

fn service(base: &mut Yaml, over: Yaml) {
    by_key(base, over, &setting);
    // Docker keeps one entry for each published number, whatever its protocol, even where only one file has ports.
    let YamlValue::Map(entries) = &mut base.kind else {
        return;
    };
    for (key, _, list) in entries {
        match key.as_str() {
            "ports" => keep_last(list, |it| {
                ports(it)
                    .iter()
                    .filter_map(|port| port.value.published)
                    .collect()
            }),
            "volumes" => keep_last(list, |it| {
                mount(it).map(|it| it.0.value.target).into_iter().collect()
            }),
            "secrets" | "configs" => keep_last(list, |it| {
                it.get("source")
                    .unwrap_or(it)
                    .text()
                    .map(str::to_owned)
                    .into_iter()
                    .collect()
            }),
            _ => {}
        }
    }
}

/// One key of a service, at any depth.
fn setting(key: &str, base: &mut Yaml, over: Yaml) {
    match key {
        _ if over.is_null() => {}
        "command" | "entrypoint" | "replicas" | "parallelism" => *base = over,
        "ulimits" => by_key(base, over, &|_, base, over| *base = over),
        "logging" if has_other_driver(base, &over) => *base = over,
        "networks" => {
            *base = as_map(base);
            by_key(base, as_map(&over), &|_, base, over| {
                if !over.is_null() {
                    *base = over;
                }
            });
        }
        "environment" | "labels" | "sysctls" => {
            let (mut all, added) = (as_list(base, '='), as_list(&over, '='));
            let name = |entry: &Yaml| {
                entry
                    .text()
                    .unwrap_or_default()
                    .split('=')
                    .next()
                    .map(str::to_owned)
            };
            let known: BTreeSet<_> = all.iter().map(name).collect();
            // An empty value replaces none in the environment.
            let has_value = |it: &Yaml| {
                it.text()
                    .and_then(|it| it.split_once('='))
                    .is_some_and(|it| !it.1.is_empty())
            };
            all.extend(
                added.into_iter().filter(|it| {
                    key != "environment" || has_value(it) || !known.contains(&name(it))
                }),
            );
            base.kind = YamlValue::List(all);
            keep_last(base, |entry| name(entry).into_iter().collect());
        }
        "dns" | "dns_search" | "env_file" | "extra_hosts" | "tmpfs" => append(base, &over),
        _ => match &over.kind {
            YamlValue::Map(_) => by_key(base, over, &setting),
            YamlValue::List(_) => append(base, &over),
            // Go cannot tell these from a key that is absent.
            YamlValue::Scalar(text, _) if matches!(text.as_str(), "" | "0" | "false") => {}
            YamlValue::Scalar(..) => *base = over,
        },
    }
}

fn has_other_driver(base: &Yaml, over: &Yaml) -> bool {
    let drivers = [base, over].map(|logging| logging.get("driver").and_then(Yaml::text));
    matches!(drivers, [Some(one), Some(other)] if one != other)
}

fn append(base: &mut Yaml, over: &Yaml) {
    base.kind = YamlValue::List([as_list(base, ':'), as_list(over, ':')].concat());
}

/// Removes each item that shares a key with a later one.
fn keep_last<K: Ord>(list: &mut Yaml, keys: impl Fn(&Yaml) -> Vec<K>) {
    let YamlValue::List(items) = &mut list.kind else {
        return;
    };
    let mut later = BTreeSet::new();
    let mut is_last = |item: &Yaml| {
        let keys = keys(item);
        let is_last = keys.iter().all(|key| !later.contains(key));
        later.extend(keys);
        is_last
    };
    *items = take(items)
        .into_iter()
        .rev()
        .filter(|item| is_last(item))
        .collect();
    items.reverse();
}

/// A text, a list or a mapping as a list; `between` joins a key and its value.
fn as_list(yaml: &Yaml, between: char) -> Vec<Yaml> {
    let entry = |(key, line, value): &(String, u32, Yaml)| Yaml {
        line: *line,
        kind: YamlValue::Scalar(
            format!("{key}{between}{}", value.text().unwrap_or_default()),
            Style::Quoted,
        ),
    };
    match &yaml.kind {
        YamlValue::Map(entries) => entries.iter().map(entry).collect(),
        YamlValue::List(items) => items.clone(),
        YamlValue::Scalar(..) => yaml.text().map(|_| yaml.clone()).into_iter().collect(),
    }
}

/// A list of names as a mapping without values.
fn as_map(yaml: &Yaml) -> Yaml {
    let entry = |item: &Yaml| {
        let nothing = Yaml {
            line: item.line,
            kind: YamlValue::Scalar(String::new(), Style::Plain),
        };
        Some((item.text()?.to_owned(), item.line, nothing))
    };
    let entries = yaml
        .entries()
        .iter()
        .cloned()
        .chain(yaml.items().iter().filter_map(entry));
    Yaml {
        line: yaml.line,
        kind: YamlValue::Map(entries.collect()),
    }
}

#[cfg(test)]
mod tests {
    use crate::parse::compose_files;
    use std::collections::BTreeMap;

    const BASE: &str = "services:\n  web:\n    image: nginx\n    command: [a, b]\n    environment: [A=1, B=2]\n    \
        ports: ['80:80', '53:53/udp']\n    volumes: ['/x:/b']\n    networks: [one]\n    \
        deploy: {replicas: 3, placement: {constraints: [node.role==worker]}}\nvolumes: {v: {external: true}}\n";

    #[test]
    fn a_later_file_is_merged_as_docker_stack_config_shows() {
        let over = "services:\n  web:\n    command: c\n    environment: {A: '5', B: ''}\n    ports: ['80:81']\n    \
            volumes: ['/y:/b']\n    networks: {two: }\n    \
            deploy: {replicas: 0, placement: {constraints: [node.labels.a==b]}}\nvolumes: {v: }\n";
        let compose = compose_files(&[BASE, over], &BTreeMap::new()).unwrap();
        assert_eq!(compose.faults, []);
        let web = &compose.services[0];
        assert_eq!(web.command, ["c"]);
        assert_eq!((web.env["A"].value.as_str(), web.env["A"].line), ("5", 14));
        assert_eq!(web.env["B"].value, "2");
        assert_eq!(
            web.ports
                .iter()
                .map(|port| port.value.target)
                .collect::<Vec<_>>(),
            [53, 81]
        );
        assert_eq!(
            web.mounts
                .iter()
                .map(|mount| &mount.value.source)
                .collect::<Vec<_>>(),
            ["/y"]
        );
        assert_eq!(web.networks().collect::<Vec<_>>(), ["one", "two"]);
        assert_eq!((web.replicas.value, web.constraints.len()), (0, 2));
        assert!(!compose.resources[0].external);
    }

    #[test]
    fn files_of_two_versions_are_refused() {
        let compose = compose_files(&[BASE, "version: '3.8'\n"], &BTreeMap::new()).unwrap();
        assert_eq!(
            compose
                .faults
                .iter()
                .map(|fault| fault.line)
                .collect::<Vec<_>>(),
            [11]
        );
    }
}
