//! Which checks run, and which facts they need.
//!
//! The user selects with *words*: the ID of a check, a category such as `host`, or a [`Topic`] such as `ports`. The checks that
//! they select are *asked*. Checks that may find the cause of an asked check's finding run as well.

use super::Topic;
use super::current_check_id;
use std::collections::BTreeSet;
use swarm_facts::FactGroup;
use swarm_model::conditions::Layer;
use swarm_model::phrase::and_more;
use swarm_model::{Condition, Meta};
use swarm_options::Coverage;
use swarm_rules::{Catalogue, check_id};
use swarm_terminal::spelling::hint;

/// The facts that the header of every report needs.
const HEADER_FACTS: [FactGroup; 3] = [FactGroup::Info, FactGroup::Version, FactGroup::OsRelease];

/// The category of checks that run only where they are asked for.
const OPT_IN_CATEGORY: &str = "posture";

/// How much the user asked about.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum Extent {
    /// Everything, perhaps without a few excluded checks.
    Whole,
    /// These topics or checks, or the subject of `why`.
    Narrowed(Vec<String>),
    /// These files.
    Files(Vec<String>),
}

/// Which checks run: all but those on request, unless the user chooses.
#[derive(Clone, Debug, Default)]
pub struct Selection {
    /// `None` if the user made no choice.
    chosen: Option<Chosen>,
    coverage: Coverage,
}

#[derive(Clone, Debug, Default)]
struct Chosen {
    /// The words that narrow the run. Exclusions are not among them.
    words: Vec<String>,
    /// The topics among those words, with the topics that they include.
    topics: Vec<&'static Topic>,
    /// The requested checks whose findings count only if they belong to one of the topics.
    only_for_topics: BTreeSet<&'static str>,
    /// The requested checks.
    asked: BTreeSet<&'static str>,
    /// Their possible causes, directly and indirectly. They run, too, and are shown where they explain a finding.
    possible_causes: BTreeSet<&'static str>,
    /// The checks that were excluded with `!`.
    excluded: BTreeSet<&'static str>,
    /// The kinds of artifacts that they read.
    needs: BTreeSet<FactGroup>,
    /// How many checks there are.
    total: usize,
    /// Where the checks were chosen, such as "the command line".
    by: String,
    /// Notices on checks that were named by an old id, or found by a word in their id or title.
    notices: BTreeSet<String>,
}

impl Selection {
    /// Selects ids, categories and topics. `!` before an id or a category excludes it, also as a possible cause.
    pub fn of(words: &[String], by: &str, catalogue: &Catalogue) -> Result<Self, String> {
        let mut chosen = Chosen {
            total: catalogue.metas().count(),
            by: by.to_owned(),
            ..Chosen::default()
        };
        for word in words {
            chosen.add_word(word, catalogue)?;
        }

        chosen.add_implied_checks(catalogue);
        // Nothing shows what an unreadable rule is about, so it belongs to every selection.
        chosen.asked.extend(catalogue.unreadable_rules());

        chosen
            .asked
            .retain(|check| !chosen.excluded.contains(check));
        if chosen.asked.is_empty() {
            return Err(format!("{} leaves no check to run", words.join(" ")));
        }

        chosen.add_possible_causes(catalogue);
        for check in catalogue.metas() {
            if chosen.asked.contains(id(check)) || chosen.possible_causes.contains(id(check)) {
                chosen.needs.extend(check.needs.iter());
            }
        }
        Ok(Self {
            chosen: Some(chosen),
            coverage: Coverage::default(),
        })
    }

    /// Whether a word names a check, a category or a topic. Such a word is never taken for a file name.
    /// A topic with a dot, such as `daemon.json`, does not count, so that the word can still name the file.
    pub fn is_name(word: &str, catalogue: &Catalogue) -> bool {
        (Topic::named(word).is_some() && !word.contains('.'))
            || check_id::exact(word, catalogue).is_ok()
            || checks_named(word, catalogue).is_ok()
    }

    pub(super) fn covering(self, coverage: Coverage) -> Self {
        Self { coverage, ..self }
    }

    /// What the run has to see before it may pass.
    pub fn coverage(&self) -> Coverage {
        self.coverage
    }

    /// The words that narrow the run; none if it only leaves some checks out.
    pub(crate) fn words(&self) -> &[String] {
        self.chosen.as_ref().map_or(&[], |chosen| &chosen.words)
    }

    pub(crate) fn extent(&self) -> Extent {
        match self.words() {
            [] => Extent::Whole,
            words => Extent::Narrowed(words.to_vec()),
        }
    }

    pub(crate) fn topics(&self) -> &[&'static Topic] {
        self.chosen.as_ref().map_or(&[], |chosen| &chosen.topics)
    }

    /// Whether every finding of this check was asked for, whatever it is about.
    pub(crate) fn asks_all_of(&self, check: &str) -> bool {
        self.chosen.as_ref().is_none_or(|chosen| {
            chosen.asked.contains(check) && !chosen.only_for_topics.contains(check)
        })
    }

    /// Whether all findings of this check were asked for, in a selection that does not consist of topics alone.
    /// A topic's word also selects the checks that have it in their title, and that does not count as naming them.
    pub(crate) fn names(&self, check: &str) -> bool {
        let has_only_topics = !self.words().is_empty()
            && self.words().iter().all(|word| Topic::named(word).is_some());
        self.asks_all_of(check) && !has_only_topics
    }

    /// Adds a check, unless it is excluded.
    pub(super) fn add(&mut self, check: &'static Meta) {
        if let Some(chosen) = &mut self.chosen
            && !chosen.excluded.contains(id(check))
        {
            chosen.asked.insert(id(check));
            chosen.needs.extend(check.needs.iter());
        }
    }

    /// The words that exclude the same checks.
    pub(super) fn exclusions(&self) -> Vec<String> {
        let excluded = self.chosen.iter().flat_map(|chosen| &chosen.excluded);
        excluded.map(|check| format!("!{check}")).collect()
    }

    /// All checks but those that this one excludes.
    pub(super) fn only_exclusions(&self, catalogue: &Catalogue) -> Self {
        let Some(chosen) = self
            .chosen
            .as_ref()
            .filter(|chosen| !chosen.excluded.is_empty())
        else {
            return Self::default();
        };
        Self::of(&self.exclusions(), &chosen.by, catalogue).unwrap_or_default()
    }

    /// The notices on checks that were named by an old id.
    pub(super) fn notices(&self) -> &BTreeSet<String> {
        static NONE: BTreeSet<String> = BTreeSet::new();
        self.chosen.as_ref().map_or(&NONE, |chosen| &chosen.notices)
    }

    /// Whether this check was requested.
    pub fn asks(&self, check: &Meta) -> bool {
        match &self.chosen {
            Some(chosen) => chosen.asked.contains(check.id.as_ref()),
            None => !check.id.starts_with(OPT_IN_CATEGORY),
        }
    }

    /// Whether this check was excluded with `!`.
    pub fn excludes(&self, check: &Meta) -> bool {
        self.chosen
            .as_ref()
            .is_some_and(|chosen| chosen.excluded.contains(check.id.as_ref()))
    }

    /// Whether this check runs: it was requested, or may be the cause of one that was.
    pub fn judges(&self, check: &Meta) -> bool {
        self.asks(check)
            || self
                .chosen
                .as_ref()
                .is_some_and(|chosen| chosen.possible_causes.contains(check.id.as_ref()))
    }

    /// Whether a check that runs needs this kind of artifact.
    pub fn needs(&self, need: FactGroup) -> bool {
        self.chosen.as_ref().is_none_or(|chosen| {
            // The remedy for a connection replaces tasks, and has to say what they hold.
            let is_for_remedy =
                need == FactGroup::Inventory && chosen.needs.contains(&FactGroup::Connections);
            HEADER_FACTS.contains(&need) || chosen.needs.contains(&need) || is_for_remedy
        })
    }

    /// The note on what was left out.
    pub fn note(&self) -> Option<String> {
        let Chosen {
            asked,
            possible_causes,
            total,
            by,
            ..
        } = self.chosen.as_ref()?;
        let suffix = match possible_causes.len() {
            0 => String::new(),
            1 => "; 1 more ran as a possible cause".to_owned(),
            more => format!("; {more} more ran as possible causes"),
        };
        Some(format!(
            "{} of {total} checks selected by {by}{suffix}",
            asked.len()
        ))
    }
}

impl Chosen {
    fn add_word(&mut self, word: &str, catalogue: &Catalogue) -> Result<(), String> {
        if let Some(excluded) = word.strip_prefix('!') {
            let id = current_check_id(excluded, catalogue, &mut self.notices);
            self.excluded
                .extend(unless_unreadable(checks_named(id, catalogue), catalogue)?);
            return Ok(());
        }

        self.words.push(word.to_owned());
        let topic = Topic::named(word);
        self.topics
            .extend(topic.into_iter().flat_map(Topic::with_included));

        let checks = match checks_named(
            current_check_id(word, catalogue, &mut self.notices),
            catalogue,
        ) {
            Ok(checks) => checks,
            // Users' scripts rely on a topic's word also selecting the checks that have it in their title. That needs no notice.
            Err(_) if topic.is_some() => {
                search_checks(word, catalogue, &mut BTreeSet::new()).unwrap_or_default()
            }
            Err(error) => unless_unreadable(
                search_checks(word, catalogue, &mut self.notices).ok_or(error),
                catalogue,
            )?,
        };
        self.asked.extend(checks);
        Ok(())
    }

    /// Asks for the checks of the chosen topics, or for all usual checks if the user has only excluded some.
    fn add_implied_checks(&mut self, catalogue: &Catalogue) {
        for check in catalogue
            .metas()
            .filter(|check| category(check) != OPT_IN_CATEGORY)
        {
            // `words` holds no exclusions, so it is empty if the user gave nothing else.
            if self.words.is_empty() {
                self.asked.insert(id(check));
            } else if self.topics.iter().any(|topic| topic.has_check(check)) {
                let is_newly_asked = self.asked.insert(id(check));
                if is_newly_asked {
                    self.only_for_topics.insert(id(check));
                }
            }
        }
    }

    /// Adds the causes of the asked checks, the causes of those, and so on.
    fn add_possible_causes(&mut self, catalogue: &Catalogue) {
        let mut unvisited: Vec<&'static str> = self.asked.iter().copied().collect();
        if !self.topics.is_empty() {
            // Any check may be the one that finds a topic's trouble.
            for check in
                swarm_checks::built_in().filter(|check| category(&check.meta) != OPT_IN_CATEGORY)
            {
                self.add_cause(id(&check.meta));
            }
            // That covers the built-in checks, so only the causes of the user's rules are left to follow.
            unvisited.retain(|check| catalogue.rules().any(|rule| rule.meta().id == *check));
        }

        while let Some(next) = unvisited.pop() {
            for check in catalogue.metas().filter(|check| id(check) == next) {
                for cause in direct_causes(check, catalogue) {
                    if self.add_cause(cause) {
                        unvisited.push(cause);
                    }
                }
            }
        }
    }

    /// Returns whether the check would not have run otherwise.
    fn add_cause(&mut self, check: &'static str) -> bool {
        !self.excluded.contains(check)
            && !self.asked.contains(check)
            && self.possible_causes.insert(check)
    }
}

/// A word that selects nothing may be the id or the category of a rule that cannot be read. The run is incomplete then anyway.
fn unless_unreadable(
    selected: Result<Vec<&'static str>, String>,
    catalogue: &Catalogue,
) -> Result<Vec<&'static str>, String> {
    match selected {
        Err(_) if !catalogue.unreadable_rules().is_empty() => Ok(Vec::new()),
        selected => selected,
    }
}

/// The checks whose findings can explain those of this one.
fn direct_causes(check: &'static Meta, catalogue: &Catalogue) -> Vec<&'static str> {
    // What remains unexplained depends on all other checks.
    if check.remaining {
        return catalogue.metas().map(id).collect();
    }

    let mut causes = swarm_checks::possible_causes(check);
    causes.extend(swarm_checks::engine::regressions_behind(id(check)));

    // A request or a route fails with any error of a workload on its way.
    let judges_routes = check.links.shows.contains(&Condition::Loaded);
    if judges_routes {
        // The layers are ordered from the host upwards, so these are the overlay networks and all that runs on them.
        let is_of_workloads = |other: &&'static Meta| {
            other.links.layer() >= Some(Layer::Data) && category(other) != OPT_IN_CATEGORY
        };
        causes.extend(catalogue.metas().filter(is_of_workloads).map(id));
    }
    causes
}

fn id(meta: &'static Meta) -> &'static str {
    meta.id.as_ref()
}

fn category(meta: &'static Meta) -> &'static str {
    id(meta).split('/').next().unwrap_or_default()
}

/// Finds the checks with a word in their id or title, and adds a notice that names them.
/// Exclusions do not use this search, so that they hide nothing by chance.
fn search_checks(
    word: &str,
    catalogue: &Catalogue,
    notices: &mut BTreeSet<String>,
) -> Option<Vec<&'static str>> {
    const MAX_NAMED: usize = 6;
    let ids: Vec<_> = check_id::about(word, catalogue)
        .filter(|meta| category(meta) != OPT_IN_CATEGORY)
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
fn checks_named(word: &str, catalogue: &Catalogue) -> Result<Vec<&'static str>, String> {
    // Two checks of earlier fixes are not in the catalogue, but users can name them too.
    let checks = catalogue.metas().chain([
        &swarm_checks::interrupted_fix::META,
        &swarm_checks::temporary_fix::META,
    ]);
    let found: Vec<_> = checks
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
