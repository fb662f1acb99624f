//! Sums up the differences of a service's last update, and its own settings, in the terms that checks use.

use crate::cluster::service::{Changed, Edit, SpecPart};
use crate::workload::{Difference, Part, Workload, container_key, show};
use serde_json::Value;
use std::collections::{BTreeMap, BTreeSet};

/// What the program in the containers sees of these differences.
pub(super) fn changed_settings(differences: &[Difference]) -> Vec<Changed> {
    let changed = differences.iter().filter_map(|difference| {
        Some(match difference.part {
            Part::Image => Changed::Image,
            Part::Command => Changed::Command,
            Part::User => Changed::User,
            Part::HealthCheck => Changed::HealthCheck,
            Part::Variable => Changed::Variable(difference.name().to_owned()),
            Part::Mount | Part::Secret | Part::Config => {
                Changed::File(difference.key.get(1)?.clone())
            }
            Part::Container | Part::OtherOfTask => {
                Changed::Setting(container_key(&difference.key)?.to_owned())
            }
            _ => return None,
        })
    });
    BTreeSet::from_iter(changed).into_iter().collect()
}

/// What it does not see.
pub(super) fn changed_parts(differences: &[Difference]) -> Vec<SpecPart> {
    let parts = differences.iter().filter_map(|difference| {
        Some(match difference.part {
            Part::Mode | Part::Replicas => SpecPart::Replicas,
            Part::Ports => SpecPart::Ports,
            Part::EndpointMode => SpecPart::EndpointMode,
            Part::Label => SpecPart::Labels,
            Part::ContainerLabel => SpecPart::ContainerLabels,
            Part::Networks | Part::Attachment => SpecPart::Networks,
            Part::Placement => SpecPart::Placement,
            Part::Resources => SpecPart::Resources,
            Part::RestartPolicy => SpecPart::RestartPolicy,
            Part::StopGracePeriod => SpecPart::StopGracePeriod,
            Part::Logging => SpecPart::Logging,
            Part::UpdateConfig => SpecPart::UpdateConfig,
            Part::RollbackConfig => SpecPart::RollbackConfig,
            _ => return None,
        })
    });
    BTreeSet::from_iter(parts).into_iter().collect()
}

/// The values that a report of the update shows: first the removed ones, and then the added and changed ones.
pub(super) fn edits(differences: &[Difference]) -> Vec<Edit> {
    let mut edits = Vec::new();
    for difference in differences {
        let name = match difference.part {
            Part::Label if difference.name().starts_with("com.docker.") => continue,
            Part::Label | Part::Variable | Part::Image => Some(difference.name().to_owned()),
            part => name_of_override(part, &difference.key),
        };
        let [old, new] = [&difference.old, &difference.new].map(|value| match difference.part {
            Part::Image => Some(value.as_str()?.split('@').next()?.to_owned()),
            _ => text_of(value),
        });
        if let Some(name) = name.filter(|_| old != new) {
            edits.push(Edit { name, old, new });
        }
    }
    edits.sort_by(|a, b| (a.new.is_some(), &a.name).cmp(&(b.new.is_some(), &b.name)));
    edits
}

/// The settings by which the containers differ from the defaults of the image and the engine, such as `ulimits.nofile`.
pub(super) fn overrides(workload: &Workload) -> BTreeMap<String, String> {
    let mut values = BTreeMap::<String, String>::new();
    for (key, part, value) in workload.settings() {
        let Some((name, value)) = name_of_override(part, key).zip(text_of(value)) else {
            continue;
        };
        // All kernel settings form one override.
        if let Some(setting) = name.strip_prefix("sysctls.") {
            let all = values.entry("sysctls".to_owned()).or_default();
            let comma = if all.is_empty() { "" } else { "," };
            *all += &format!("{comma}{setting}={value}");
        } else {
            values.insert(name, value);
        }
    }
    values
}

fn name_of_override(part: Part, key: &[String]) -> Option<String> {
    match (part, key) {
        (Part::Resources, [_, _, kind, name]) if kind == "limits" => Some(format!("limits.{name}")),
        // A program runs into the soft limit.
        (Part::Container, [limit @ .., _, bound]) if limit.len() == 1 => {
            (bound == "soft").then(|| key[..2].join("."))
        }
        (Part::User | Part::Container, _) => Some(key.join(".")),
        _ => None,
    }
}

fn text_of(value: &Value) -> Option<String> {
    (!value.is_null() && *value != false).then(|| show(value, ","))
}
