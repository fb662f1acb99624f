//! Finding a check by what a user types: its id, an old id, or an unambiguous part of it.

use crate::Catalogue;
use swarm_checks::renamed;
use swarm_facts::app::Program;
use swarm_model::Meta;
use swarm_terminal::spelling::hint;

/// How many candidates of an ambiguous part are named.
const MAX_LISTED: usize = 8;
/// A shorter word would match by chance.
const MIN_TOPIC: usize = 3;
/// Options of docker by which people know a recovery, each with the check that offers it.
const RECOVERIES: &[(&str, &str)] = &[("force-new-cluster", "swarm/lost-quorum")];

/// A check, with the old id if it was selected by that.
#[derive(Clone, Copy)]
pub struct Resolved {
    /// The check.
    pub meta: &'static Meta,
    /// The check was named by the id that it had before it was renamed.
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

/// The check of an id, or of an old id.
pub fn exact(text: &str, catalogue: &Catalogue) -> Result<Resolved, String> {
    let of_changes = || {
        swarm_checks::what_if::metas().chain([
            &swarm_checks::interrupted_fix::META,
            &swarm_checks::temporary_fix::META,
        ])
    };
    let by_id = |id: &str| {
        catalogue
            .metas()
            .chain(of_changes())
            .find(|meta| meta.id == id)
    };
    if let Some(meta) = by_id(text) {
        return Ok(Resolved { meta, old: None });
    }
    if let Some(meta) = renamed(text).and_then(by_id) {
        let old = swarm_checks::RENAMED
            .iter()
            .find(|(old, _)| *old == text)
            .map(|(old, _)| *old);
        return Ok(Resolved { meta, old });
    }
    let hint = hint(text, catalogue.metas().map(|meta| meta.id.as_ref()));
    Err(format!("there is no check {text:?}{hint}"))
}

/// The checks in whose id or title a word begins like this one. A clustered program also has all checks of applications.
pub fn about(topic: &str, catalogue: &Catalogue) -> impl Iterator<Item = &'static Meta> {
    let topic = topic.to_ascii_lowercase();
    let is_program = Program::named(&topic).is_some();
    // With a slash, it was meant as an id.
    let is_word = topic.len() >= MIN_TOPIC && !topic.contains('/');
    catalogue.metas().filter(move |meta| {
        let text = format!("{} {}", meta.id, meta.title).to_ascii_lowercase();
        let has_word = text
            .match_indices(&topic)
            .any(|(at, _)| !text[..at].ends_with(char::is_alphanumeric));
        is_word && has_word || is_program && meta.id.starts_with("apps/")
    })
}

/// The check of an id, of an old id, or of a part that only one id has.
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
    let name = |meta: &'static Meta| meta.id.rsplit('/').next().unwrap_or_default();
    let whole: Vec<_> = catalogue
        .metas()
        .filter(|meta| name(meta) == text)
        .collect();
    let part: Vec<_> = catalogue
        .metas()
        .filter(|meta| !text.is_empty() && meta.id.contains(text))
        .collect();
    match (whole.as_slice(), part.as_slice()) {
        ([meta], _) | (_, [meta]) => Ok(Resolved { meta, old: None }),
        (_, []) => Err(error),
        (_, several) => {
            let mut ids: Vec<&str> = several
                .iter()
                .take(MAX_LISTED)
                .map(|meta| meta.id.as_ref())
                .collect();
            let more = format!("{} more", several.len().saturating_sub(MAX_LISTED));
            if several.len() > MAX_LISTED {
                ids.push(&more);
            }
            Err(format!(
                "{text:?} matches several checks: {}",
                ids.join(", ")
            ))
        }
    }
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
