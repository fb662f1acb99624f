//! Forecasts the remedies that a report prints, because people paste them.

mod impacts;
mod order;

pub use order::{Blocker, first_blocked_step};

use super::{Forecast, Impact, Loss, LossKind, Prevention, Site};
use swarm_facts::NodeName;
use swarm_model::remedy::StatedLoss;
use swarm_model::{BuiltIn, Change, CheckContext, Remedy, Step, Target};

/// Adds the losses to each remedy, and removes the commands of any steps that cannot run or would cause a new error.
pub fn reviewed(
    mut remedy: Remedy,
    check: &str,
    ctx: &CheckContext<'_>,
    checks: &[&BuiltIn],
) -> Remedy {
    for step_indexes in step_indexes_by_alternative(&remedy) {
        withhold_blocked_steps(&mut remedy, &step_indexes, ctx);
        review_steps(&mut remedy, &step_indexes, check, ctx, checks);
    }
    remedy
}

/// The steps after a blocked one rely on it, so they lose their commands too.
fn withhold_blocked_steps(remedy: &mut Remedy, step_indexes: &[usize], ctx: &CheckContext<'_>) {
    let steps = Vec::from_iter(step_indexes.iter().map(|index| &remedy.steps[*index]));
    let Some((position, blocker)) = first_blocked_step(&steps, ctx) else {
        return;
    };
    for &index in &step_indexes[position..] {
        remedy.steps[index] = remedy.steps[index].clone().without_commands();
    }
    remedy.warn(&blocker.warning());
}

/// Reviews either the main steps of a remedy, or one of its alternatives.
fn review_steps(
    remedy: &mut Remedy,
    step_indexes: &[usize],
    check: &str,
    ctx: &CheckContext<'_>,
    checks: &[&BuiltIn],
) {
    let steps = step_indexes.iter().map(|index| &remedy.steps[*index]);
    let in_alternative = steps.clone().all(|step| step.is_alternative);
    let repairs = Vec::from_iter(steps.clone().flat_map(Step::repairs).cloned());
    let mut losses = forecast_steps(steps, ctx, checks).losses;
    losses.retain(|loss| is_worth_printing(loss, check));

    if let Some(error) = losses.iter().find(|loss| loss.kind == LossKind::NewError) {
        for &index in step_indexes {
            remedy.steps[index] = remedy.steps[index].clone().without_commands();
        }
        let which = if in_alternative {
            " for the alternative"
        } else {
            ""
        };
        remedy.warn(&format!(
            "No command is given{which}, because that step alone would do harm: {}.",
            error.summary
        ));
        return;
    }

    for mut loss in losses {
        let service = loss.object.clone();
        if repairs.contains(&Change::RollBack { service }) {
            withhold_update_before_rollback(&mut loss);
        }
        let is_stated = remedy
            .losses
            .iter()
            .any(|stated| stated.summary == loss.summary);
        if !is_stated {
            remedy.losses.push(StatedLoss {
                object: loss.object,
                summary: loss.summary,
                commands: loss.commands,
                in_alternative,
            });
        }
    }
}

/// A rollback takes back only the last update. If that were the one that avoids the loss, the failed settings would stay.
fn withhold_update_before_rollback(loss: &mut Loss) {
    let commands = std::mem::take(&mut loss.commands);
    if let (Some(Prevention::Pin(_)), [pin]) = (&loss.prevention, &commands[..]) {
        loss.summary += &format!(". Right after the rollback, and not before it, run `{pin}`");
    }
}

fn is_worth_printing(loss: &Loss, remedied_check: &str) -> bool {
    // A manual step may resolve the remedy's own finding in a way that the forecast cannot see, so ignore that finding.
    let is_own_finding = loss
        .finding
        .as_ref()
        .is_some_and(|finding| finding.check == remedied_check);
    // Of the uncertain losses, a printed remedy lists only data whose node is unknown.
    let is_mere_doubt = loss.is_unknown && loss.kind != LossKind::LocalData;
    !is_own_finding && !is_mere_doubt && !loss.is_only_a_question()
}

/// A remedy offers one main way, and each alternative step is another. Returns the step indexes of each, the main way first.
pub fn step_indexes_by_alternative(remedy: &Remedy) -> Vec<Vec<usize>> {
    let (alternatives, main): (Vec<usize>, _) =
        (0..remedy.steps.len()).partition(|index| remedy.steps[*index].is_alternative);
    let mut ways = vec![main];
    ways.extend(alternatives.into_iter().map(|index| vec![index]));
    ways
}

/// What these steps cost if a person runs their commands.
pub fn forecast_steps<'s>(
    steps: impl IntoIterator<Item = &'s Step>,
    ctx: &CheckContext<'_>,
    checks: &[&BuiltIn],
) -> Forecast {
    let plan = impacts_of_steps(steps, ctx);
    if plan.is_empty() {
        Forecast::default()
    } else {
        Forecast::new(&plan, ctx, checks)
    }
}

/// What these steps do, each impact with the machine that causes it.
pub fn impacts_of_steps<'s, 'a>(
    steps: impl IntoIterator<Item = &'s Step>,
    ctx: &CheckContext<'a>,
) -> Vec<(Site<'a>, Impact)> {
    let mut plan = Vec::new();
    for step in steps {
        let site = match &step.on {
            Target::Node(name) => Site::named(name, ctx),
            // A target such as "any manager" names no single machine, so it has no facts.
            other => Site {
                name: NodeName(other.to_string()),
                host: None,
                node: None,
            },
        };
        let earlier: Vec<&Impact> = plan.iter().map(|(_, impact)| impact).collect();
        for impact in impacts::impacts_of_step(step, &site, &earlier, ctx) {
            plan.push((site.clone(), impact));
        }
    }
    plan
}
