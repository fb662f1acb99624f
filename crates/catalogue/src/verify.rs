//! What makes a row valid, a built-in one as well as that of a user.

use super::found::fill;
use super::{ErrorMatch, ErrorSource, KnownErrors, Row};
use crate::Command;

impl KnownErrors {
    /// Checks one of its rows: each sample has to select it, and each placeholder has to be filled by a sample.
    pub fn verify(self, row: &'static Row) -> Result<(), String> {
        let is_id = row
            .id
            .chars()
            .all(|it| it.is_ascii_lowercase() || it.is_ascii_digit() || "/-".contains(it));
        let place = match row.place() {
            Some(place) if is_id && !row.id.ends_with('/') => place,
            _ => {
                return Err(
                    "the id is a place, a slash and a name in lower case, such as task-start/my-error".into(),
                );
            }
        };
        if self.rows(place).filter(|other| other.id == row.id).count() > 1 {
            return Err("another row has this id".into());
        }
        let classifies = matches!(place, ErrorSource::EngineLog | ErrorSource::Sign);
        let missing = [
            (
                "patterns",
                row.patterns.is_empty() && row.instead_of.is_empty(),
            ),
            (
                "kind",
                classifies && row.kind.is_none() && row.check.is_none(),
            ),
            ("cause", !classifies && row.cause.is_empty()),
            (
                "remedy",
                !classifies && row.remedy.is_empty() && row.meanings.is_empty(),
            ),
            (
                "title",
                matches!(place, ErrorSource::EngineExit | ErrorSource::ContainerdExit)
                    && row.title.is_empty(),
            ),
            ("samples", row.samples.is_empty()),
        ];
        if let Some((field, _)) = missing.iter().find(|(_, is_missing)| *is_missing) {
            return Err(format!("missing field `{field}`"));
        }
        let mut patterns = [
            &row.patterns,
            &row.also,
            &row.unless,
            &row.values,
            &row.over,
        ]
        .into_iter()
        .flatten();
        if let Some(error) = patterns.find_map(|pattern| pattern.regex()?.as_ref().err()) {
            return Err(format!("a pattern cannot be compiled: {error}"));
        }
        if let Some(sample) = row
            .counter_samples
            .iter()
            .find(|it| self.selected(row, it).is_ok())
        {
            return Err(format!("the counter-sample {sample:?} selects it"));
        }
        let found = row
            .samples
            .iter()
            .map(|it| self.selected(row, it))
            .collect::<Result<Vec<_>, _>>()?;
        let mut unfilled = None;
        let mut templates = vec![row.cause.clone(), row.title.clone(), row.remedy.clone()];
        templates.extend(row.commands.iter().map(Command::line));
        for meaning in &row.meanings {
            templates.extend(
                meaning
                    .commands
                    .iter()
                    .map(Command::line)
                    .chain([meaning.cause.clone()])
                    .chain(meaning.remedy.clone()),
            );
        }
        if let Some(harmless) = &row.harmless {
            templates.extend(
                harmless
                    .commands
                    .iter()
                    .map(Command::line)
                    .chain([harmless.remedy.clone()]),
            );
        }
        for template in &templates {
            fill(template, |name, _| {
                if !place.values().contains(&name)
                    && found.iter().all(|it| it.claim(name).is_none())
                {
                    unfilled = Some(format!("no sample fills {{{name}}}"));
                }
                None
            });
        }
        unfilled.map_or(Ok(()), Err)
    }

    /// What a text means, if it selects this row in the row's circumstance.
    pub fn selected(self, row: &Row, text: &str) -> Result<ErrorMatch, String> {
        let found = match (row.place(), row.kind) {
            // Signs are asked for by their kind, so a text may show several.
            (Some(ErrorSource::Sign), Some(kind)) => super::match_signature(kind, text),
            (place, _) => place.and_then(|place| self.find(place, text)),
        };
        let found = found.ok_or_else(|| format!("the sample {text:?} matches no pattern"))?;
        let found = row
            .when
            .into_iter()
            .fold(found, |found, when| found.when(when, true));
        if found.row.id == row.id {
            Ok(found)
        } else {
            Err(format!("the sample {text:?} selects {}", found.row.id))
        }
    }
}
