//! Fits the remedies to this swarm, and forecasts what they cost. A consequence has no remedy of its own.

use super::Case;
use super::rank::Ranked;
use crate::judge::{Cause, Ignored};
use swarm_facts::{NodeName, Vantage};
use swarm_forecast::printed::reviewed;
use swarm_model::remedies::after_all_nodes::without_hint;
use swarm_model::{Finding, Remedy, Target, with_fitted_remedy};

pub(super) struct Advised<'c>(pub(super) Ranked<'c>);

pub(super) fn advise<'c>(ranked: Ranked<'c>, case: Case<'_, '_>) -> Advised<'c> {
    let unreached = case
        .other_nodes()
        .map(|tried| Vec::from_iter(tried.missing.into_iter().filter_map(|missing| missing.node)));
    let advised = |finding: Finding| {
        let mut finding = with_fitted_remedy(finding, case.ctx);
        finding.remedy = finding.remedy.map(|remedy| {
            let remedy = reviewed(remedy, &finding.check, case.ctx, &swarm_checks::BUILT_IN);
            let remedy = match case.header.vantage {
                Vantage::File => on_this_host(remedy, &case.manifest.host),
                _ => remedy,
            };
            match &unreached {
                Some(unreached) => without_hint(remedy, &finding.on_nodes, unreached),
                None => remedy,
            }
        });
        finding
    };

    let causes = ranked.causes.into_iter().map(|cause| Cause {
        finding: advised(cause.finding),
        ..cause
    });
    let ignored = ranked.ignored.into_iter().map(|ignored| Ignored {
        finding: advised(ignored.finding),
        ..ignored
    });
    Advised(Ranked {
        causes: causes.collect(),
        ignored: ignored.collect(),
        ..ranked
    })
}

/// A file stands for a host in its bundle, but a step cannot be carried out "on" a file.
fn on_this_host(mut remedy: Remedy, file: &NodeName) -> Remedy {
    for step in &mut remedy.steps {
        if step.on.is(file) {
            step.on = Target::Described("this host");
        }
    }
    remedy
}
