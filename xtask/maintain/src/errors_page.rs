//! The page of the known errors, from the rows of the catalogue.

use swarm_catalogue::{ErrorSource, KnownErrors, Row};

/// `docs/errors.md`. Each row is shown with the values of its first sample.
pub(crate) fn page() -> String {
    let places = || {
        ErrorSource::ALL.iter().filter(|place| {
            !matches!(place, ErrorSource::Context | ErrorSource::Sign)
                && place.rows().iter().any(|row| !row.cause.is_empty())
        })
    };
    let mut page = String::from(
        "# Known errors\n\nGenerated from `crates/catalogue/errors` by `cargo xtask generate`. A finding names its row in the JSON key \
         `known_error`. Words in capitals stand for your own values. Rows of your own: [rules](rules/errors.md).\n\n",
    );
    for place in places() {
        page += &format!(
            "- [{0}](#{0}): {1} ({2})\n",
            place.name(),
            place.text(),
            place.rows().len()
        );
    }
    for place in places() {
        page += &format!("\n## {}\n\n{}.\n", place.name(), place.text());
        page.extend(place.rows().iter().filter_map(entry));
    }
    page
}

fn entry(row: &Row) -> Option<String> {
    let sample = row.samples.first()?;
    let found = KnownErrors::BUILT_IN.selected(row, sample).ok()?;
    let commands = match found.commands().as_slice() {
        [] => String::new(),
        commands => format!("\n```sh\n{}\n```\n", commands.join("\n")),
    };
    let prose = |text: String| {
        text.replace('<', "\\<")
            .replace('*', "\\*")
            .replace('\n', " ")
    };
    let meanings = found
        .meanings()
        .into_iter()
        .map(|meaning| format!("\n  - {}", prose(meaning.cause)));
    let remedy = if row.meanings.is_empty() {
        format!("Remedy: {}.", prose(found.remedy()))
    } else {
        format!("Meanings:{}", meanings.collect::<String>())
    };
    Some(format!(
        "\n### {}\n\n```text\n{sample}\n```\n\n- Cause: {}.\n- {remedy}\n- Source of the words: {}.\n{commands}",
        row.id,
        prose(found.cause()),
        row.source
    ))
}
