//! Says which node can read the settings that this run could not.

use swarm_model::apps::unread_settings::UnreadSettings;
use swarm_model::conditions::Cause;
use swarm_model::phrase::counted;
use swarm_model::{ExplanationDepth, Look, Severity};

/// Points each unexplained failure of such a service at its node. Also returns a note on the other services.
pub(super) fn pointing_at_nodes(
    mut causes: Vec<Cause>,
    unread: &[UnreadSettings],
) -> (Vec<Cause>, Option<String>) {
    let mut others = Vec::new();
    for settings in unread {
        let mut is_mentioned = false;
        for cause in causes
            .iter_mut()
            .filter(|cause| cause.severity() > Severity::Info)
        {
            let root = &mut cause.finding;
            let is_symptom = root.links.explains.is_empty() && !root.links.shows.is_empty();
            let is_unexplained = root.known_error.is_none()
                && (is_symptom || root.depth < ExplanationDepth::Setting);
            if root.subject == settings.subject() && is_unexplained {
                root.unsettled = Some(format!("The cause may be in a file: {settings}."));
                root.wanted
                    .extend(settings.nodes.iter().cloned().map(Look::Node));
                is_mentioned = true;
            }
        }
        if !is_mentioned {
            others.push(settings);
        }
    }

    let note = others.split_first().map(|(first, rest)| match rest.len() {
        0 => first.to_string(),
        more => format!(
            "{first}. The same holds for {}",
            counted(more, "other service")
        ),
    });
    (causes, note)
}
