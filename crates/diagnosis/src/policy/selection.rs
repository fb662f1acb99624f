//! Which checks run, and which facts they need.

use super::current;
use std::collections::BTreeSet;
use swarm_facts::FactGroup;
use swarm_model::conditions::Layer;
use swarm_model::phrase::and_more;
use swarm_model::{Condition, Meta};
use swarm_rules::{Catalogue, check_id};
use swarm_terminal::spelling::hint;

/// The header of a report is made of these.
const HEAD: [FactGroup; 3] = [FactGroup::Info, FactGroup::Version, FactGroup::OsRelease];

/// The category of checks that run only where they are asked for.
const ON_REQUEST: &str = "posture";

/// Which checks run: all but those on request, unless the user chooses.
#[derive(Clone, Debug, Default)]
pub struct Selection(Option<Chosen>);

#[derive(Clone, Debug)]
struct Chosen {
    /// The requested checks.
    asked: BTreeSet<&'static str>,
    /// Their possible causes, directly and indirectly. They run, too, and are shown where they explain a finding.
    behind: BTreeSet<&'static str>,
    /// The checks that were excluded with `!`.
    refused: BTreeSet<&'static str>,
    /// The kinds of artifacts that they read.
    needs: BTreeSet<FactGroup>,
    /// How many checks there are.
    all: usize,
    /// Where they were chosen.
    by: String,
    /// Checks that were named by an old id or by a topic.
    notices: BTreeSet<String>,
}

impl Selection {
    /// Selects ids, categories and topics. `!` before an id or a category excludes it, also as a possible cause.
    pub fn of(words: &[String], by: &str, catalogue: &Catalogue) -> Result<Self, String> {
        let mut wanted = BTreeSet::new();
        let mut refused = BTreeSet::new();
        let mut any = false;
        let mut notices = BTreeSet::new();
        for word in words {
            match word.strip_prefix('!') {
                Some(word) => {
                    refused.extend(named(current(word, catalogue, &mut notices), catalogue)?)
                }
                None => {
                    any = true;
                    let exact = named(current(word, catalogue, &mut notices), catalogue);
                    wanted.extend(
                        exact.or_else(|error| about(word, catalogue, &mut notices).ok_or(error))?,
                    );
                }
            }
        }
        if !any {
            wanted = catalogue
                .metas()
                .filter(|meta| category(meta) != ON_REQUEST)
                .map(id)
                .collect::<BTreeSet<_>>();
        }
        let asked: BTreeSet<&'static str> = wanted.difference(&refused).copied().collect();
        if asked.is_empty() {
            return Err(format!("{} leaves no check to run", words.join(" ")));
        }
        let mut behind = BTreeSet::new();
        let mut next: Vec<&'static str> = asked.iter().copied().collect();
        while let Some(check) = next.pop() {
            let remaining = catalogue
                .metas()
                .any(|other| id(other) == check && other.remaining);
            let causes = catalogue
                .metas()
                .filter(|other| id(other) == check)
                .flat_map(swarm_checks::possible_causes);
            // What remains unexplained depends on all other checks.
            let others: Vec<_> = if remaining {
                catalogue
                    .metas()
                    .map(id)
                    .filter(|other| *other != check)
                    .collect()
            } else {
                Vec::new()
            };
            // A request or a route fails with any error of a workload on its way.
            let is_on_route = catalogue
                .metas()
                .any(|other| id(other) == check && other.role.shows.contains(&Condition::Loaded));
            let of_workloads = catalogue
                .metas()
                .filter(|other| {
                    is_on_route
                        && other.role.layer() >= Some(Layer::Data)
                        && category(other) != ON_REQUEST
                })
                .map(id);
            // A finding names the known regression that explains it.
            let regression = swarm_checks::engine::regressions_behind(check);
            for cause in causes.chain(others).chain(of_workloads).chain(regression) {
                if !refused.contains(cause) && !asked.contains(cause) && behind.insert(cause) {
                    next.push(cause);
                }
            }
        }
        let runs = |meta: &&'static Meta| asked.contains(id(meta)) || behind.contains(id(meta));
        let needs = catalogue
            .metas()
            .filter(runs)
            .flat_map(|meta| meta.needs.iter().copied())
            .collect::<BTreeSet<_>>();
        let all = catalogue.metas().count();
        Ok(Self(Some(Chosen {
            asked,
            behind,
            refused,
            needs,
            all,
            by: by.to_owned(),
            notices,
        })))
    }

    /// Adds a check, unless it is excluded.
    pub(super) fn add(&mut self, check: &'static Meta) {
        if let Some(chosen) = self
            .0
            .as_mut()
            .filter(|chosen| !chosen.refused.contains(id(check)))
        {
            chosen.asked.insert(id(check));
            chosen.needs.extend(check.needs.iter());
        }
    }

    /// All checks but those that this one excludes.
    pub(super) fn only_exclusions(&self, catalogue: &Catalogue) -> Self {
        let Some(chosen) = self.0.as_ref().filter(|chosen| !chosen.refused.is_empty()) else {
            return Self::default();
        };
        let words: Vec<String> = chosen
            .refused
            .iter()
            .map(|check| format!("!{check}"))
            .collect();
        Self::of(&words, &chosen.by, catalogue).unwrap_or_default()
    }

    /// The notices on checks that were named by an old id.
    pub(super) fn notices(&self) -> &BTreeSet<String> {
        static NONE: BTreeSet<String> = BTreeSet::new();
        self.0.as_ref().map_or(&NONE, |chosen| &chosen.notices)
    }

    /// Whether this check was requested.
    pub fn asks(&self, check: &Meta) -> bool {
        match &self.0 {
            Some(chosen) => chosen.asked.contains(check.id.as_ref()),
            None => !check.id.starts_with(ON_REQUEST),
        }
    }

    /// Whether this check was excluded with `!`.
    pub fn excludes(&self, check: &Meta) -> bool {
        self.0
            .as_ref()
            .is_some_and(|chosen| chosen.refused.contains(check.id.as_ref()))
    }

    /// Whether this check runs: it was requested, or may be the cause of one that was.
    pub fn judges(&self, check: &Meta) -> bool {
        self.asks(check)
            || self
                .0
                .as_ref()
                .is_some_and(|chosen| chosen.behind.contains(check.id.as_ref()))
    }

    /// Whether a check that runs needs this kind of artifact.
    pub fn needs(&self, need: FactGroup) -> bool {
        self.0
            .as_ref()
            .is_none_or(|chosen| HEAD.contains(&need) || chosen.needs.contains(&need))
    }

    /// The note on what was left out.
    pub fn note(&self) -> Option<String> {
        let Chosen {
            asked,
            behind,
            all,
            by,
            ..
        } = self.0.as_ref()?;
        let behind = match behind.len() {
            0 => String::new(),
            1 => "; 1 more ran as a possible cause".to_owned(),
            more => format!("; {more} more ran as possible causes"),
        };
        Some(format!(
            "{} of {all} checks selected by {by}{behind}",
            asked.len()
        ))
    }
}

fn id(meta: &'static Meta) -> &'static str {
    meta.id.as_ref()
}

fn category(meta: &'static Meta) -> &'static str {
    id(meta).split('/').next().unwrap_or_default()
}

/// The checks about a topic, with a notice that names them. An exclusion has to be exact, so that it hides nothing by chance.
fn about(
    word: &str,
    catalogue: &Catalogue,
    notices: &mut BTreeSet<String>,
) -> Option<Vec<&'static str>> {
    const MAX_NAMED: usize = 6;
    let ids: Vec<_> = check_id::about(word, catalogue)
        .filter(|meta| category(meta) != ON_REQUEST)
        .map(id)
        .collect();
    let (first, others) = ids.split_at(ids.len().min(MAX_NAMED));
    if first.is_empty() {
        return None;
    }
    let hint = if others.is_empty() {
        String::new()
    } else {
        format!("; `list {word}` has all")
    };
    notices.insert(format!(
        "{word:?} selects {}{}{hint}",
        first.join(", "),
        and_more(others.len())
    ));
    Some(ids)
}

/// The ids that an id or a category selects.
fn named(word: &str, catalogue: &Catalogue) -> Result<Vec<&'static str>, String> {
    let all = catalogue.metas().chain([
        &swarm_checks::interrupted_fix::META,
        &swarm_checks::temporary_fix::META,
    ]);
    let found: Vec<_> = all
        .filter(|meta| id(meta) == word || category(meta) == word)
        .map(id)
        .collect();
    if found.is_empty() {
        let known: BTreeSet<_> = catalogue
            .metas()
            .flat_map(|meta| [category(meta), id(meta)])
            .collect();
        return Err(format!(
            "there is no check or category {word:?}{}",
            hint(word, known.into_iter())
        ));
    }
    Ok(found)
}
