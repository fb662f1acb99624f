//! Masks in findings the same secrets that a bundle withholds. Every report format is made from the result.

use crate::service_value::ServiceValue;
use crate::{Change, Evidence, Finding, ServiceChange, Step};
use swarm_facts::Snapshot;
use swarm_facts::hidden::Withheld;
use swarm_facts::service::Service;

/// The most characters of a text with long values.
const MAX_TEXT_CHARS: usize = 400;

impl Finding {
    /// Has its texts cut after they are masked. A check must not cut them itself, or the stump of a secret would stay.
    #[doc(hidden)]
    pub fn cut_after_masking(&mut self) -> &mut Self {
        self.has_long_values = true;
        self
    }

    /// Masks the withheld words in all texts. The values that `--fix` writes stay intact.
    #[doc(hidden)]
    pub fn mask_secrets(&mut self, withheld: &Withheld, snapshot: &Snapshot) {
        let has_long_values = self.has_long_values;
        let mask = |text: &mut String| {
            *text = withheld.mask(text);
            if has_long_values && let Some((end, _)) = text.char_indices().nth(MAX_TEXT_CHARS) {
                text.replace_range(end.., "...");
            }
        };

        self.mask_sentence(mask);
        self.suspicion
            .iter_mut()
            .chain(&mut self.gist)
            .for_each(mask);
        for piece in &mut self.evidence {
            match piece {
                Evidence::Line { text, .. } => mask(text),
                Evidence::Value { shown, .. } => mask(shown),
                Evidence::Absent { what, .. } => mask(what),
            }
        }
        for list in [&mut self.hops, &mut self.leads, &mut self.working] {
            list.iter_mut().for_each(mask);
        }

        let Some(remedy) = &mut self.remedy else {
            return;
        };
        let mut title = remedy.title.to_string();
        mask(&mut title);
        remedy.title = title.into();
        remedy.impact = withheld.mask(&remedy.impact).into();
        for loss in &mut remedy.losses {
            mask(&mut loss.summary);
        }
        for step in &mut remedy.steps {
            withhold_in_step(step, withheld, snapshot);
        }
    }
}

fn withhold_in_step(step: &mut Step, withheld: &Withheld, snapshot: &Snapshot) {
    step.text = withheld.mask(&step.text);
    let is_automatic = step.is_automatic();
    if is_automatic && let Change::UpdateService { service, changes } = &mut step.change {
        let listed = snapshot
            .services
            .items()
            .iter()
            .find(|listed| listed.name == *service);
        let printable: Option<Vec<ServiceChange>> = changes
            .iter()
            .map(|change| make_printable(change, listed, withheld))
            .collect();
        match printable {
            Some(printable) => *changes = printable,
            // The user cannot agree to a change that cannot be shown, so the step loses its command below.
            None => *step = step.clone().needs_consent(),
        }
    }
    if step.is_automatic() {
        return;
    }

    // Pasting a masked command would write the asterisks in place of the secret. So the commands move into the text.
    let masked = Vec::from_iter(step.commands().iter().map(|line| withheld.mask(line)));
    if masked.iter().any(|command| command.contains("***")) {
        let text = format!(
            "{}. Replace the asterisks with the real value, and run: {}",
            step.text,
            masked.join("; ")
        );
        *step = Step {
            text,
            ..step.clone().without_commands()
        };
    }
}

/// Rewrites a change so that its printed option shows no withheld word. Returns `None` if that is not possible.
fn make_printable(
    change: &ServiceChange,
    service: Option<&Service>,
    withheld: &Withheld,
) -> Option<ServiceChange> {
    let (place, new) = match change {
        ServiceChange::Environment { name, value } => (ServiceValue::Variable(name), value),
        ServiceChange::Label(name, value) => (ServiceValue::Label(name), value),
        ServiceChange::HealthCommand(line) => (ServiceValue::HealthCheck, line),
        _ => return Some(change.clone()),
    };
    let change = match service {
        Some(service) => place.change(service, new)?,
        // A worker does not have the specification.
        None => change.clone(),
    };
    withheld.places(&change.flag()).is_empty().then_some(change)
}
