//! Finding a check by what a user types: its id, an old id, or an unambiguous part of it.

use crate::Catalogue;
use swarm_checks::renamed;
use swarm_facts::app::Program;
use swarm_model::Meta;
use swarm_terminal::spelling::hint;

/// How many candidates of an ambiguous part are named.
const MAX_LISTED: usize = 8;
/// A shorter topic would match by chance.
const MIN_TOPIC_LENGTH: usize = 3;
/// Options of docker by which people know a recovery, each with the check that offers it.
const RECOVERIES: &[(&str, &str)] = &[("force-new-cluster", "swarm/lost-quorum")];

/// A check, with the old id if it was selected by that.
#[derive(Clone, Copy)]
pub struct Resolved {
    pub meta: &'static Meta,
    /// The check's former ID, if the user typed that.
    pub old: Option<&'static str>,
}

impl Resolved {
    /// The present id.
    pub fn id(self) -> &'static str {
        self.meta.id.as_ref()
    }

    /// The message about a renamed id.
    pub fn notice(self) -> Option<String> {
        self.old
            .map(|old| format!("check {old} was renamed to {}", self.id()))
    }
}

/// Also finds the checks of planned changes and of fixes, which are not in the catalogue.
fn find_by_id(id: &str, catalogue: &Catalogue) -> Option<&'static Meta> {
    let fix_checks = [
        &swarm_checks::interrupted_fix::META,
        &swarm_checks::temporary_fix::META,
    ];
    catalogue
        .metas()
        .chain(swarm_checks::what_if::metas())
        .chain(fix_checks)
        .find(|meta| meta.id == id)
}

/// Finds a check by its whole ID, current or former.
pub fn exact(text: &str, catalogue: &Catalogue) -> Result<Resolved, String> {
    if let Some(meta) = find_by_id(text, catalogue) {
        return Ok(Resolved { meta, old: None });
    }
    if let Some(meta) = renamed(text).and_then(|id| find_by_id(id, catalogue)) {
        let old = swarm_checks::RENAMED
            .iter()
            .find(|(old, _)| *old == text)
            .map(|(old, _)| *old);
        return Ok(Resolved { meta, old });
    }

    let hint = hint(text, catalogue.metas().map(|meta| meta.id.as_ref()));
    Err(format!("there is no check {text:?}{hint}"))
}

/// Finds the checks whose ID or title has a word that starts with `topic`. If the topic names a clustered program,
/// all `apps/` checks are found as well.
pub fn about(topic: &str, catalogue: &Catalogue) -> impl Iterator<Item = &'static Meta> {
    let topic = topic.to_ascii_lowercase();
    let is_program = Program::named(&topic).is_some();
    // A topic with a slash was meant as an ID.
    let is_word = topic.len() >= MIN_TOPIC_LENGTH && !topic.contains('/');
    catalogue.metas().filter(move |meta| {
        (is_word && mentions(meta, &topic)) || (is_program && meta.id.starts_with("apps/"))
    })
}

fn mentions(meta: &Meta, topic: &str) -> bool {
    let text = format!("{} {}", meta.id, meta.title).to_ascii_lowercase();
    text.match_indices(topic)
        .any(|(start, _)| !text[..start].ends_with(char::is_alphanumeric))
}

/// Like [`exact`], but also accepts a part that only one ID has, and an option from `RECOVERIES`.
pub fn find(text: &str, catalogue: &Catalogue) -> Result<Resolved, String> {
    if let Some((_, id)) = RECOVERIES
        .iter()
        .find(|(option, _)| *option == text.trim_start_matches('-'))
    {
        return exact(id, catalogue);
    }
    let error = match exact(text, catalogue) {
        Ok(found) => return Ok(found),
        Err(error) => error,
    };

    // The name of `swarm/lost-quorum` is `lost-quorum`. A whole name wins over IDs that only contain the text.
    let name = |meta: &'static Meta| meta.id.rsplit('/').next().unwrap_or_default();
    let same_name: Vec<_> = catalogue
        .metas()
        .filter(|meta| name(meta) == text)
        .collect();
    let partial_matches: Vec<_> = catalogue
        .metas()
        .filter(|meta| !text.is_empty() && meta.id.contains(text))
        .collect();
    match (same_name.as_slice(), partial_matches.as_slice()) {
        ([meta], _) | (_, [meta]) => Ok(Resolved { meta, old: None }),
        (_, []) => Err(error),
        (_, several) => Err(format!(
            "{text:?} matches several checks: {}",
            list_ids(several)
        )),
    }
}

fn list_ids(checks: &[&Meta]) -> String {
    let mut ids: Vec<_> = checks
        .iter()
        .take(MAX_LISTED)
        .map(|meta| meta.id.to_string())
        .collect();
    if checks.len() > MAX_LISTED {
        ids.push(format!("{} more", checks.len() - MAX_LISTED));
    }
    ids.join(", ")
}

#[cfg(test)]
mod tests {
    use super::*;

    fn found(text: &str) -> Result<&'static str, String> {
        find(text, &Catalogue::default()).map(Resolved::id)
    }

    #[test]
    fn a_check_is_found_by_its_id_its_name_a_part_or_an_old_id() {
        for text in [
            "swarm/lost-quorum",
            "lost-quorum",
            "lost-q",
            "force-new-cluster",
        ] {
            assert_eq!(found(text), Ok("swarm/lost-quorum"), "{text}");
        }
        let old =
            find("swarm/locked", &Catalogue::default()).map(|found| (found.id(), found.notice()));
        let notice = "check swarm/locked was renamed to swarm/autolock-locked".to_owned();
        assert_eq!(old, Ok(("swarm/autolock-locked", Some(notice))));
    }

    #[test]
    fn an_ambiguous_part_names_the_candidates_and_an_exact_id_takes_no_part() {
        let error = found("firewall-drops").unwrap_err();
        assert!(
            error.starts_with("\"firewall-drops\" matches several checks: "),
            "{error}"
        );
        assert!(exact("lost-quorum", &Catalogue::default()).is_err());
        assert!(found("").is_err());
    }

    #[test]
    fn a_misspelt_id_gets_a_hint() {
        assert_eq!(
            found("swarm/lost-qorum").unwrap_err(),
            "there is no check \"swarm/lost-qorum\"; did you mean swarm/lost-quorum?"
        );
    }
}
