//! Reads a user's file of known errors, whose rows have the format of the built-in catalogue.

use super::rule_error::RuleError;
use serde::Deserialize;
use serde::de::IgnoredAny;
use swarm_catalogue::{ErrorClass, ErrorSource, KnownErrors, Row};
use swarm_checks::built_in;
use swarm_terminal::spelling::hint;
use swarm_terminal::toml_place::describe_error;
use toml::Spanned;

/// The places for which a user may add rows. A place is where a message occurs, such as the error of a pull. The checks
/// of the other places need more information than a row can give.
const PLACES: [ErrorSource; 13] = [
    ErrorSource::EngineExit,
    ErrorSource::ContainerdExit,
    ErrorSource::Component,
    ErrorSource::Join,
    ErrorSource::Request,
    ErrorSource::Deployment,
    ErrorSource::Pull,
    ErrorSource::TaskStart,
    ErrorSource::ProgramExit,
    ErrorSource::Program,
    ErrorSource::EngineLog,
    ErrorSource::Output,
    ErrorSource::Symptom,
];

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct ErrorsFile {
    error: Vec<Spanned<Row>>,
}

/// Whether a file has `[[error]]` tables.
pub(super) fn has_errors(text: &str) -> bool {
    #[derive(Deserialize)]
    struct Tables {
        error: Option<IgnoredAny>,
    }
    toml::from_str::<Tables>(text).is_ok_and(|tables| tables.error.is_some())
}

/// The rows of a file, each verified by its samples. They live as long as the process, as built-in rows do.
pub(super) fn read(
    text: &str,
    file: &str,
    is_taken: &dyn Fn(&str) -> bool,
) -> Result<&'static [Row], Vec<RuleError>> {
    let written: ErrorsFile = toml::from_str(text).map_err(|error| {
        let (offset, what) = describe_error(text, &error);
        vec![RuleError::at_offset(file, text, offset, what)]
    })?;

    let mut offsets = Vec::new();
    let mut rows = Vec::new();
    for row in written.error {
        offsets.push(row.span().start);
        rows.push(Row {
            is_own: true,
            ..row.into_inner()
        });
    }
    let rows: &'static [Row] = rows.leak();
    let known_errors = KnownErrors {
        own: Vec::from_iter(rows).leak(),
    };

    let mut faults = Vec::new();
    for (offset, row) in offsets.into_iter().zip(rows) {
        if let Err(why) = validate_user_row(row, is_taken).and_then(|()| known_errors.verify(row)) {
            let what = format!("error {:?}: {why}", row.id);
            faults.push(RuleError::at_offset(file, text, offset, what));
        }
    }
    if faults.is_empty() {
        Ok(rows)
    } else {
        Err(faults)
    }
}

/// Rejects unknown names, and anything that would have no effect in a user's row.
fn validate_user_row(row: &Row, is_taken: &dyn Fn(&str) -> bool) -> Result<(), String> {
    let Some(place) = row.place().filter(|place| PLACES.contains(place)) else {
        let names = PLACES.map(ErrorSource::name);
        let hint = hint(
            row.id.split('/').next().unwrap_or_default(),
            names.into_iter(),
        );
        return Err(format!(
            "the id is PLACE/NAME, and the places are {}{hint}",
            names.join(", ")
        ));
    };
    if is_taken(&row.id) {
        return Err("another row has this id".to_owned());
    }

    let is_for_pasted_text = matches!(place, ErrorSource::Output | ErrorSource::Symptom);
    if is_for_pasted_text
        && let Some(check) = &row.check
        && !built_in().any(|known| known.meta.id == *check)
    {
        return Err(format!("there is no built-in check {check:?}"));
    }
    if let Some(name) = &row.condition
        && swarm_model::Condition::named(name).is_none()
    {
        return Err(format!("there is no condition {name:?}"));
    }

    let ineffective_fields = [
        ("when", row.when.is_some()),
        ("instead-of", !row.instead_of.is_empty()),
        ("programs", !row.programs.is_empty()),
        ("over", !row.over.is_empty()),
        ("check", !is_for_pasted_text && row.check.is_some()),
        ("severity", !is_for_pasted_text && row.severity.is_some()),
        ("meaning", !is_for_pasted_text && !row.meanings.is_empty()),
        // The check of pulls adds its own commands.
        (
            "commands",
            place == ErrorSource::Pull && !row.commands.is_empty(),
        ),
    ];
    if let Some((field, _)) = ineffective_fields.iter().find(|(_, is_set)| *is_set) {
        return Err(format!("`{field}` has no effect in this row"));
    }

    // Checks recognize errors by their kind, so a kind that no built-in row of this place has would have no effect.
    let is_used_in_place = |kind: ErrorClass| place.rows().iter().any(|row| row.kind == Some(kind));
    if row.kind.is_none_or(is_used_in_place) {
        Ok(())
    } else {
        Err(format!("rows of {} do not have this `kind`", place.name()))
    }
}
