//! Puts the looks that a run has not taken into one sentence.

use swarm_diagnosis::judge::{Diagnosis, Outcome};
use swarm_facts::Vantage;
use swarm_model::phrase::join_names;
use swarm_model::remedies::after_all_nodes::examines_all_nodes;
use swarm_model::{Look, Wanted};
use swarm_terminal::text::count;

const MAX_NAMES: usize = 2;

/// `None` if nothing is left out, or if the report says so in another place.
pub(crate) fn describe(diagnosis: &Diagnosis) -> Option<String> {
    let first = diagnosis.wanted.first()?;
    let is_like_first =
        |wanted: &&Wanted| wanted.check == first.check && matches!(wanted.look, Look::Node(_));
    let nodes = Vec::from_iter(
        diagnosis
            .wanted
            .iter()
            .filter(is_like_first)
            .map(|wanted| &wanted.look),
    );
    let what = match first.look {
        Look::Node(_) if nodes.len() > MAX_NAMES => count(nodes.len(), "other node"),
        Look::Node(_) => join_names(&nodes),
        _ => first.look.to_string(),
    };
    let advice = first.look.advice();

    let header = &diagnosis.header;
    // A note says what the API does not show.
    if header.vantage == Vantage::Api && first.look.is_on_other_node() && diagnosis.change.is_none()
    {
        return None;
    }
    if first.check.is_some() {
        let first_remedy = diagnosis
            .findings
            .first()
            .and_then(|cause| cause.finding.remedy.as_ref());
        let is_in_remedy =
            first_remedy.is_some_and(|remedy| remedy.steps.iter().any(examines_all_nodes));
        return (!is_in_remedy || !first.look.is_on_other_node())
            .then(|| format!("To see what {what} can show, {advice}."));
    }

    // An idle worker has a note of its own.
    if diagnosis.outcome() == Outcome::Unhealthy
        || diagnosis.not_examined().next().is_some()
        || header.is_idle_worker
    {
        return None;
    }
    Some(match first.look {
        Look::Node(_) => format!("Tasks on {what} were not examined: {advice}."),
        _ => "Other nodes and their tasks were not examined: run this on a manager.".to_owned(),
    })
}
