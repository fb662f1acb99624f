//! A file with known errors of a user: rows as those of the built-in catalogue.

use super::file::RuleError;
use serde::Deserialize;
use serde::de::IgnoredAny;
use swarm_catalogue::{ErrorSource, Kind, KnownErrors, Row};
use swarm_checks::built_in;
use swarm_terminal::spelling::hint;
use swarm_terminal::toml_place::{place, wrong};
use toml::Spanned;

/// The places for which a user may add rows. The checks of the others need more than a row says.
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
struct Written {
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
    taken: &dyn Fn(&str) -> bool,
) -> Result<&'static [Row], Vec<RuleError>> {
    let fault = |(at, what): (usize, String)| {
        let (line, column) = place(text, at);
        RuleError {
            file: file.to_owned(),
            line,
            column,
            what,
            id: None,
        }
    };
    let written: Written =
        toml::from_str(text).map_err(|error| vec![fault(wrong(text, &error))])?;
    let (starts, rows): (Vec<_>, Vec<_>) = written
        .error
        .into_iter()
        .map(|row| {
            (
                row.span().start,
                Row {
                    is_own: true,
                    ..row.into_inner()
                },
            )
        })
        .unzip();
    let rows: &'static [Row] = rows.leak();
    let own: Vec<_> = rows.iter().collect();
    let errors = KnownErrors { own: own.leak() };
    let wrong = |(at, row): (usize, &'static Row)| {
        let why = allowed(row, taken)
            .and_then(|()| errors.verify(row))
            .err()?;
        Some(fault((at, format!("error {:?}: {why}", row.id))))
    };
    let faults: Vec<RuleError> = starts.into_iter().zip(rows).filter_map(wrong).collect();
    if faults.is_empty() {
        Ok(rows)
    } else {
        Err(faults)
    }
}

/// Whether a row has only what takes effect in the row of a user.
fn allowed(row: &Row, taken: &dyn Fn(&str) -> bool) -> Result<(), String> {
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
    if taken(&row.id) {
        return Err("another row has this id".to_owned());
    }
    let is_explained = matches!(place, ErrorSource::Output | ErrorSource::Symptom);
    if let Some(check) = row
        .check
        .as_ref()
        .filter(|id| is_explained && built_in().all(|it| it.meta.id != **id))
    {
        return Err(format!("there is no built-in check {check:?}"));
    }
    if let Some(name) = row
        .condition
        .as_ref()
        .filter(|name| swarm_model::Condition::named(name).is_none())
    {
        return Err(format!("there is no condition {name:?}"));
    }
    let of_checks = [
        ("when", row.when.is_some()),
        ("instead-of", !row.instead_of.is_empty()),
        ("programs", !row.programs.is_empty()),
        ("over", !row.over.is_empty()),
        ("check", !is_explained && row.check.is_some()),
        ("severity", !is_explained && row.severity.is_some()),
        ("meaning", !is_explained && !row.meanings.is_empty()),
        (
            "commands",
            place == ErrorSource::Pull && !row.commands.is_empty(),
        ),
    ];
    if let Some((field, _)) = of_checks.iter().find(|(_, is_set)| *is_set) {
        return Err(format!("`{field}` has no effect in this row"));
    }
    let is_of_place = |kind: Kind| place.rows().iter().any(|row| row.kind == Some(kind));
    if row.kind.is_none_or(is_of_place) {
        Ok(())
    } else {
        Err(format!("rows of {} do not have this `kind`", place.name()))
    }
}
