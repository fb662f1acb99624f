//! Compares one service or object with its deployed twin, and masks the values that differ.

use super::spec::{changed_at, image_of};
use crate::Timestamp;
use crate::compose::plan::{Action, ObjectPlan, PlannedChange, ServicePlan, Tasks};
use crate::compose::stack::Kind;
use crate::parse::stack::PlannedObject;
use crate::workload::{
    Difference, IMAGE_LABEL, NetworkNames, Part, Workload, differences, show, text,
};
use serde_json::Value;
use std::collections::BTreeMap;
use swarm_redaction::{Harmless, WITHHELD, redact};

impl ServicePlan {
    pub(super) fn new(name: &str, action: Action) -> Self {
        Self {
            name: name.to_owned(),
            action,
            tasks: Tasks::Stay,
            changes: Vec::new(),
            dropped: Vec::new(),
            unknown: Vec::new(),
            has_drifted: false,
        }
    }
}

pub(super) struct Comparison<'a> {
    pub(super) harmless: Harmless,
    pub(super) networks: &'a NetworkNames,
    pub(super) deployed_until: Option<Timestamp>,
}

impl Comparison<'_> {
    pub(super) fn service(
        &mut self,
        present: Option<&Value>,
        spec: Value,
        knows_variables: bool,
    ) -> ServicePlan {
        let name = text(&spec["Name"]).to_owned();
        let is_job = ["ReplicatedJob", "GlobalJob"]
            .iter()
            .any(|mode| spec["Mode"][mode].is_object());
        let planned = Workload::of_service(spec, self.networks);
        let Some(present) = present else {
            let mut settings = differences(&Workload::default(), &planned);
            settings.retain(|it| it.part == Part::Image);
            return ServicePlan {
                changes: settings.iter().map(|it| self.change(it, None)).collect(),
                ..ServicePlan::new(&name, Action::Create)
            };
        };

        let read = |spec: &Value| Workload::of_service(spec.clone(), self.networks);
        let mut found = differences(&read(&present["Spec"]), &planned);
        // A deploy keeps the counter of `--force`.
        found.retain(|it| it.part != Part::Force);
        found.retain(|it| knows_variables || !matches!(it.part, Part::Variable | Part::Layout));
        let previous = present
            .get("PreviousSpec")
            .filter(|_| !found.is_empty())
            .map(read);

        let tasks = if is_job {
            Tasks::RunAgain
        } else if found.iter().any(|it| it.part.replaces_tasks()) {
            Tasks::Restart
        } else if found.iter().any(|it| it.part == Part::Placement) {
            Tasks::MayMove
        } else {
            Tasks::Stay
        };
        let action = if found.is_empty() {
            Action::Keep
        } else {
            Action::Update
        };
        ServicePlan {
            tasks,
            has_drifted: !found.is_empty() && self.has_drifted(present),
            changes: found
                .iter()
                .map(|it| self.change(it, previous.as_ref()))
                .collect(),
            ..ServicePlan::new(&name, action)
        }
    }

    fn has_drifted(&self, present: &Value) -> bool {
        // Swarm's own rollback is part of the deploy that has caused it.
        if text(&present["UpdateStatus"]["State"]).starts_with("rollback") {
            return false;
        }
        let spec = &present["Spec"];
        let tag_of = |image| {
            crate::cluster::service::name_and_tag(image)
                .1
                .unwrap_or("latest")
        };
        let deployed_image = spec["Labels"][IMAGE_LABEL].as_str();
        deployed_image.is_some_and(|image| tag_of(image) != tag_of(image_of(spec)))
            || changed_at(present) > self.deployed_until
    }

    /// A deploy leaves an existing network as it is, and updates only the labels of a secret or a config.
    pub(super) fn object(
        &mut self,
        planned: &PlannedObject,
        existing: &BTreeMap<&str, &Value>,
    ) -> Option<ObjectPlan> {
        let mut plan = ObjectPlan {
            kind: planned.kind,
            name: planned.name.clone(),
            action: Action::Create,
            changes: Vec::new(),
            dropped: Vec::new(),
        };
        let Some(present) = existing.get(planned.name.as_str()) else {
            return Some(plan);
        };

        let [old, new] = [*present, &planned.spec].map(|spec| Workload::of_object(spec.clone()));
        for difference in differences(&old, &new) {
            // The engine adds options and a subnet of its own.
            let may_be_default = difference.new.is_null() && difference.key.len() > 1;
            match difference.part {
                Part::Label if planned.kind != Kind::Network => {
                    plan.changes.push(self.change(&difference, None))
                }
                Part::Other if may_be_default => {}
                _ => plan.dropped.push(difference.key.join(".")),
            }
        }
        plan.action = if plan.changes.is_empty() {
            Action::Keep
        } else {
            Action::Update
        };
        (plan.action == Action::Update || !plan.dropped.is_empty()).then_some(plan)
    }

    fn change(&mut self, difference: &Difference, previous: Option<&Workload>) -> PlannedChange {
        let Difference {
            part,
            key,
            old,
            new,
        } = difference;
        let [shown_old, shown_new] = [old, new]
            .map(|value| (!value.is_null()).then(|| self.harmless_text(difference, value)));
        let mut path = key.clone();
        if let Some(name) = path.last_mut().filter(|_| has_free_text(difference)) {
            *name = self.harmless.name(name);
        }
        PlannedChange {
            part: *part,
            path,
            old: shown_old,
            new: shown_new,
            undoes_update: old != new && previous.is_some_and(|it| it.value(key) == new),
        }
    }

    fn harmless_text(&mut self, difference: &Difference, value: &Value) -> String {
        let name = difference.name();
        match value {
            Value::Array(words) if matches!(difference.part, Part::Command | Part::HealthCheck) => {
                let words = Vec::from_iter(words.iter().map(|word| text(word).to_owned()));
                let kept = words.iter().enumerate().map(|(index, word)| match index {
                    0 => self.harmless.command(word),
                    _ => self.harmless.argument(&words[..index], word),
                });
                redact(&Vec::from_iter(kept).join(" ")).into_owned()
            }
            _ if has_free_text(difference) => {
                let entry = format!("{name}={}", show(value, ", "));
                let entry = redact(&entry);
                let value = entry
                    .strip_prefix(name)
                    .and_then(|rest| rest.strip_prefix('='));
                self.harmless.value(name, value.unwrap_or(WITHHELD))
            }
            _ => show(value, ", "),
        }
    }
}

/// Whether the user chooses the name and the value freely, as for a variable, a label or an option of a driver.
fn has_free_text(difference: &Difference) -> bool {
    let depth = difference.key.len();
    match difference.part {
        Part::Variable | Part::Label | Part::ContainerLabel => true,
        Part::Other | Part::OtherOfTask => {
            !difference.old.is_number() && !difference.old.is_boolean()
        }
        Part::Logging => depth > 2,
        Part::Mount | Part::Attachment => depth > 3,
        _ => false,
    }
}
