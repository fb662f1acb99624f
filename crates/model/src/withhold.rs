//! Takes out of findings what a bundle withholds. Every format of report is made from the result.

use crate::service_value::ServiceValue;
use crate::steps::Instruction;
use crate::{Evidence, Finding, Findings, ServiceChange, Step};
use swarm_facts::hidden::Withheld;
use swarm_facts::service::Service;
use swarm_facts::{GapReason, Snapshot};

impl Finding {
    /// Takes the withheld words out of its texts. The values that `--fix` writes stay whole.
    pub fn withhold(&mut self, withheld: &Withheld, snapshot: &Snapshot) {
        let evidence = self.evidence.iter_mut().map(|piece| match piece {
            Evidence::Line { text, .. }
            | Evidence::Value { shown: text, .. }
            | Evidence::Absent { what: text, .. } => text,
        });
        let lists = [&mut self.hops, &mut self.leads, &mut self.working]
            .into_iter()
            .flatten();
        for text in evidence
            .chain([&mut self.summary])
            .chain(&mut self.suspicion)
            .chain(lists)
        {
            *text = withheld.mask(text);
        }
        let Some(remedy) = &mut self.remedy else {
            return;
        };
        remedy.title = withheld.mask(&remedy.title).into();
        remedy.impact = withheld.mask(&remedy.impact).into();
        for loss in &mut remedy.losses {
            loss.summary = withheld.mask(&loss.summary);
        }
        for step in &mut remedy.steps {
            withhold_in_step(step, withheld, snapshot);
        }
    }
}

impl Findings<'_> {
    /// Takes the withheld words out of the reasons why the check could not decide.
    pub fn withhold_in_gaps(&mut self, withheld: &Withheld) {
        for (_, gap) in &mut self.unknown {
            if let GapReason::Undecidable { what }
            | GapReason::Starting { what }
            | GapReason::Malformed { what, .. } = &mut gap.why
            {
                *what = withheld.mask(what);
            }
        }
    }
}

fn withhold_in_step(step: &mut Step, withheld: &Withheld, snapshot: &Snapshot) {
    if let Step::UpdateService {
        service,
        text,
        changes,
        ..
    } = step
    {
        *text = withheld.mask(text);
        let listed = snapshot
            .services
            .items()
            .iter()
            .find(|listed| listed.name == *service);
        match changes
            .iter()
            .map(|change| printable(change, listed, withheld))
            .collect()
        {
            Some(printable) => *changes = printable,
            // Nobody can agree to a change that cannot be shown.
            None => *step = step.by_hand(),
        }
    }
    if let Step::Manual(instruction) | Step::Alternative(instruction) = step {
        let Instruction {
            text,
            commands,
            logged,
            ..
        } = instruction;
        *text = withheld.mask(text);
        let masked: Vec<String> = commands
            .iter()
            .map(|command| withheld.mask(&command.line()))
            .collect();
        // Pasted as it is, such a command would write the asterisks.
        if masked.iter().any(|command| command.contains("***")) {
            *text = format!(
                "{text}. Replace the asterisks with the real value, and run: {}",
                masked.join("; ")
            );
            commands.clear();
            logged.clear();
        }
    }
}

/// The change with an option that shows no withheld word; `None` where there is no such option.
fn printable(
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
    // A worker does not have the specification.
    let change = service.map_or_else(
        || Some(change.clone()),
        |service| place.change(service, new),
    )?;
    withheld.places(&change.flag()).is_empty().then_some(change)
}
