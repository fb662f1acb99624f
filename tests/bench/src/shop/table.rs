//! The trials of the shop as a table.

use comfy_table::{Table, presets};

use super::{Answer, Question, Trial};

/// One row for each trial, with the grade and the exit code of each answer.
#[must_use]
pub fn table(trials: &[Trial], questions: &[Question]) -> String {
    let mut table = Table::new();
    table.load_style(presets::NOTHING);
    table.set_header(
        ["fault", "curl"]
            .into_iter()
            .chain(questions.iter().map(|question| question.name())),
    );
    for trial in trials {
        let curl = if trial.curl_failure.is_some() {
            "fails"
        } else {
            "works"
        };
        table.add_row(
            [trial.fault.clone(), curl.to_owned()]
                .into_iter()
                .chain(trial.answers.iter().map(grade)),
        );
    }
    table.to_string()
}

/// Whether the first cause is right, and the exit code.
#[must_use]
pub fn grade(answer: &Answer) -> String {
    match answer.exit {
        None => "NO ANSWER".to_owned(),
        Some(exit) if answer.is_right => format!("right, exit {exit}"),
        Some(exit) if answer.check.is_empty() => format!("NO CAUSE, exit {exit}"),
        Some(exit) => format!("WRONG, exit {exit}"),
    }
}
