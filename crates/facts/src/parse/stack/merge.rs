//! Several files of one stack, merged as `docker stack deploy -c A -c B` merges them.
//!
//! The rules are those that `docker stack config` of 28.2 and 29.7 shows. They differ from those of `docker compose`.
//!
//! Services are merged key by key: mappings recursively, lists by appending, and scalars by replacing. `merge_setting` lists the
//! exceptions. A network, volume, secret or config is replaced as a whole.

use super::values::{parse_mount, parse_ports};
use super::yaml::{Style, Yaml, YamlValue};
use std::collections::{BTreeMap, BTreeSet};

/// Lays a later file over the earlier ones.
pub(super) fn merge(base: &mut Yaml, overriding: Yaml) {
    merge_by_key(base, overriding, &|key, base, overriding| match key {
        "services" => merge_by_key(base, overriding, &|_, base, overriding| {
            merge_service(base, overriding)
        }),
        "networks" | "volumes" | "secrets" | "configs" => replace_by_key(base, overriding),
        _ => {}
    });
}

fn replace_by_key(base: &mut Yaml, overriding: Yaml) {
    merge_by_key(base, overriding, &|_, base, overriding| *base = overriding);
}

/// Adds the keys that are new, and combines the values of the others.
///
/// If `base` is not a mapping, it is replaced. Otherwise, an `overriding` that is not a mapping changes nothing.
fn merge_by_key(base: &mut Yaml, overriding: Yaml, combine: &dyn Fn(&str, &mut Yaml, Yaml)) {
    let YamlValue::Map(entries) = &mut base.kind else {
        *base = overriding;
        return;
    };
    let YamlValue::Map(added) = overriding.kind else {
        return;
    };

    let positions: BTreeMap<String, usize> = entries
        .iter()
        .map(|(key, ..)| key.clone())
        .zip(0..)
        .collect();
    for (key, line, value) in added {
        match positions
            .get(&key)
            .and_then(|index| entries.get_mut(*index))
        {
            Some((_, key_line, base_value)) => {
                let value_line = value.line;
                combine(&key, base_value, value);
                // If the later value has won, the key takes its line too.
                if base_value.line == value_line {
                    *key_line = line;
                }
            }
            None => entries.push((key, line, value)),
        }
    }
}

fn merge_service(base: &mut Yaml, overriding: Yaml) {
    merge_by_key(base, overriding, &merge_setting);

    // Docker keeps only the last entry for each published port, mount target, and secret or config. For ports, it ignores the
    // protocol, and does so even if only one file has ports.
    let YamlValue::Map(entries) = &mut base.kind else {
        return;
    };
    for (key, _, list) in entries {
        match key.as_str() {
            "ports" => keep_last(list, published_ports),
            "volumes" => keep_last(list, mount_target),
            "secrets" | "configs" => keep_last(list, source_name),
            _ => {}
        }
    }
}

fn published_ports(entry: &Yaml) -> Vec<u16> {
    parse_ports(entry)
        .iter()
        .filter_map(|port| port.value.published)
        .collect()
}

fn mount_target(entry: &Yaml) -> Option<String> {
    parse_mount(entry).map(|mount| mount.value.target)
}

/// The name of a secret or config: `source` in the long form, and the whole entry in the short form.
fn source_name(entry: &Yaml) -> Option<String> {
    entry
        .get("source")
        .unwrap_or(entry)
        .text()
        .map(str::to_owned)
}

/// Merges one key of a service, at any depth.
fn merge_setting(key: &str, base: &mut Yaml, overriding: Yaml) {
    match key {
        _ if overriding.is_null() => {}
        "command" | "entrypoint" | "replicas" | "parallelism" => *base = overriding,
        "ulimits" => replace_by_key(base, overriding),
        "logging" if has_other_driver(base, &overriding) => *base = overriding,
        // A network's later settings replace its earlier ones. Naming the network without settings keeps them.
        "networks" => {
            *base = as_map(base);
            merge_by_key(base, as_map(&overriding), &|_, base, overriding| {
                if !overriding.is_null() {
                    *base = overriding;
                }
            });
        }
        "environment" => merge_environment(base, &overriding),
        "labels" | "sysctls" => merge_assignments(base, as_list(&overriding, '=')),
        "dns" | "dns_search" | "env_file" | "extra_hosts" | "tmpfs" => append(base, &overriding),
        _ => match &overriding.kind {
            YamlValue::Map(_) => merge_by_key(base, overriding, &merge_setting),
            YamlValue::List(_) => append(base, &overriding),
            // Go cannot tell these values from an absent key, so the earlier value stays.
            YamlValue::Scalar(text, _) if matches!(text.as_str(), "" | "0" | "false") => {}
            YamlValue::Scalar(..) => *base = overriding,
        },
    }
}

/// In the environment, an empty value does not replace an earlier one.
fn merge_environment(base: &mut Yaml, overriding: &Yaml) {
    let known: BTreeSet<_> = as_list(base, '=').iter().map(assigned_name).collect();
    let mut added = as_list(overriding, '=');
    added.retain(|entry| assigns_value(entry) || !known.contains(&assigned_name(entry)));
    merge_assignments(base, added);
}

/// Adds `NAME=value` entries, each of which replaces an earlier one with the same name.
fn merge_assignments(base: &mut Yaml, added: Vec<Yaml>) {
    let mut entries = as_list(base, '=');
    entries.extend(added);
    base.kind = YamlValue::List(entries);
    keep_last(base, assigned_name);
}

fn assigned_name(entry: &Yaml) -> Option<String> {
    entry
        .text()
        .unwrap_or_default()
        .split('=')
        .next()
        .map(str::to_owned)
}

fn assigns_value(entry: &Yaml) -> bool {
    entry
        .text()
        .and_then(|text| text.split_once('='))
        .is_some_and(|(_, value)| !value.is_empty())
}

fn has_other_driver(base: &Yaml, overriding: &Yaml) -> bool {
    match (base.text_of("driver"), overriding.text_of("driver")) {
        (Some(earlier), Some(later)) => earlier != later,
        _ => false,
    }
}

fn append(base: &mut Yaml, overriding: &Yaml) {
    base.kind = YamlValue::List([as_list(base, ':'), as_list(overriding, ':')].concat());
}

/// Removes each item that shares a key with a later one.
fn keep_last<Keys: IntoIterator<Item: Ord>>(list: &mut Yaml, keys_of: impl Fn(&Yaml) -> Keys) {
    let YamlValue::List(items) = &mut list.kind else {
        return;
    };

    let mut later = BTreeSet::new();
    items.reverse();
    items.retain(|item| {
        let keys: Vec<_> = keys_of(item).into_iter().collect();
        let is_last = keys.iter().all(|key| !later.contains(key));
        later.extend(keys);
        is_last
    });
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
    let mut entries = yaml.entries().to_vec();
    for item in yaml.items() {
        if let Some(name) = item.text() {
            entries.push((name.to_owned(), item.line, Yaml::null(item.line)));
        }
    }
    Yaml {
        line: yaml.line,
        kind: YamlValue::Map(entries),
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
        let overriding = "services:\n  web:\n    command: c\n    environment: {A: '5', B: ''}\n    ports: ['80:81']\n    \
            volumes: ['/y:/b']\n    networks: {two: }\n    \
            deploy: {replicas: 0, placement: {constraints: [node.labels.a==b]}}\nvolumes: {v: }\n";
        let compose = compose_files(&[BASE, overriding], &BTreeMap::new()).unwrap();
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
