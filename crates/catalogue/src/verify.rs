//! Validates rows, both built-in ones and those of users.

use super::found::fill;
use super::{ErrorMatch, ErrorSource, KnownErrors, Row};
use crate::Command;

impl KnownErrors {
    /// Validates a row. Each sample has to select the row, and each placeholder has to be filled by a sample.
    pub fn verify(self, row: &'static Row) -> Result<(), String> {
        let place = verify_id(row)?;
        if self.rows(place).filter(|other| other.id == row.id).count() > 1 {
            return Err("another row has this id".into());
        }
        if let Some(field) = find_missing_field(row, place) {
            return Err(format!("missing field `{field}`"));
        }
        verify_patterns(row)?;

        for sample in &row.counter_samples {
            if self.selected(row, sample).is_ok() {
                return Err(format!("the counter-sample {sample:?} selects it"));
            }
        }
        let mut matches = Vec::new();
        for sample in &row.samples {
            matches.push(self.selected(row, sample)?);
        }
        verify_placeholders(row, place, &matches)
    }

    /// Looks up a text as if the row's `when` held, and fails unless the lookup finds this row.
    pub fn selected(self, row: &Row, text: &str) -> Result<ErrorMatch, String> {
        let found = match (row.place(), row.kind) {
            // Signs are asked for by their kind, so a text may show several.
            (Some(ErrorSource::Sign), Some(kind)) => super::match_signature(kind, text),
            (place, _) => place.and_then(|place| self.find(place, text)),
        };
        let mut found = found.ok_or_else(|| format!("the sample {text:?} matches no pattern"))?;
        if let Some(when) = row.when {
            let holds = true;
            found = found.when(when, holds);
        }

        if found.row.id == row.id {
            Ok(found)
        } else {
            Err(format!("the sample {text:?} selects {}", found.row.id))
        }
    }
}

fn verify_id(row: &Row) -> Result<ErrorSource, &'static str> {
    let has_valid_chars = row
        .id
        .chars()
        .all(|char| char.is_ascii_lowercase() || char.is_ascii_digit() || "/-".contains(char));
    match row.place() {
        Some(place) if has_valid_chars && !row.id.ends_with('/') => Ok(place),
        _ => {
            Err("the id is a place, a slash and a name in lower case, such as task-start/my-error")
        }
    }
}

fn find_missing_field(row: &Row, place: ErrorSource) -> Option<&'static str> {
    let only_classifies = matches!(place, ErrorSource::EngineLog | ErrorSource::Sign);
    let needs_title = matches!(place, ErrorSource::EngineExit | ErrorSource::ContainerdExit);

    // A row that takes the place of others needs no patterns, because theirs have matched the text already.
    let replaces_other_rows = !row.instead_of.is_empty();

    if row.patterns.is_empty() && !replaces_other_rows {
        Some("patterns")
    } else if only_classifies
        && row.kind.is_none()
        && row.check.is_none()
        && row.condition.is_none()
    {
        Some("kind")
    } else if !only_classifies && row.cause.is_empty() {
        Some("cause")
    } else if !only_classifies && row.remedy.is_empty() && row.meanings.is_empty() {
        Some("remedy")
    } else if needs_title && row.title.is_empty() {
        Some("title")
    } else if row.samples.is_empty() {
        Some("samples")
    } else {
        None
    }
}

fn verify_patterns(row: &Row) -> Result<(), String> {
    let lists = [
        &row.patterns,
        &row.also,
        &row.unless,
        &row.values,
        &row.over,
    ];
    for pattern in lists.into_iter().flatten() {
        if let Some(Err(error)) = pattern.regex() {
            return Err(format!("a pattern cannot be compiled: {error}"));
        }
    }
    Ok(())
}

fn verify_placeholders(
    row: &Row,
    place: ErrorSource,
    samples: &[ErrorMatch],
) -> Result<(), String> {
    let mut result = Ok(());
    for template in collect_templates(row) {
        // `fill` only serves to visit the placeholders here.
        fill(&template, |name, _| {
            let is_filled_from_facts = place.values().contains(&name);
            let is_filled =
                is_filled_from_facts || samples.iter().any(|sample| sample.claim(name).is_some());
            if !is_filled {
                result = Err(format!("no sample fills {{{name}}}"));
            }
            None
        });
    }
    result
}

fn collect_templates(row: &Row) -> Vec<String> {
    let mut templates = vec![row.cause.clone(), row.title.clone(), row.remedy.clone()];
    templates.extend(row.commands.iter().map(Command::line));
    for meaning in &row.meanings {
        templates.extend(meaning.commands.iter().map(Command::line));
        templates.push(meaning.cause.clone());
        templates.extend(meaning.remedy.clone());
    }
    if let Some(harmless) = &row.harmless {
        templates.extend(harmless.commands.iter().map(Command::line));
        templates.push(harmless.remedy.clone());
    }
    templates
}
