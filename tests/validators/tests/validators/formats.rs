//! The programs that read each format accept our reports.

use swarm_doctor::cli::Format;
use swarm_doctor::commands::output::writer;
use swarm_doctor::policy::Policy;
use swarm_doctor::report::Page;
use swarm_support::diagnoses;
use swarm_validators::Consumer;

/// Every consumer of a format accepts every report.
fn accepted(format: Format, consumer: &Consumer) {
    if let Some(why) = consumer.missing() {
        swarm_harness::skip(&why);
        return;
    }
    for (name, diagnosis) in diagnoses() {
        let mut report = Vec::new();
        let page = Page {
            verbose: true,
            ..Page::PLAIN
        };
        writer(format, page, &Policy::default())
            .render(&diagnosis, &mut report)
            .unwrap();

        if let Err(complaint) = consumer.read(str::from_utf8(&report).unwrap()) {
            panic!("{}: {name}: {complaint}", consumer.name());
        }
    }
}

#[test]
fn the_schema_takes_json_in_both_names() {
    accepted(Format::Json, &Consumer::OwnSchema);
    accepted(Format::JsonV1, &Consumer::OwnSchema);
}

#[test]
fn the_schema_of_sarif_takes_sarif() {
    accepted(Format::Sarif, &Consumer::SarifSchema);
}

#[test]
fn xmllint_and_the_schema_of_jenkins_take_junit() {
    accepted(Format::Junit, &Consumer::Xmllint);
}

#[test]
fn promtool_takes_the_metrics() {
    accepted(Format::Prometheus, &Consumer::Promtool);
}

#[test]
fn a_reader_of_markdown_finds_no_more_than_was_meant() {
    accepted(Format::Markdown, &Consumer::CommonMark);
}

#[test]
#[ignore = "heavy: cargo xtask test --all"]
fn the_multitool_takes_sarif() {
    accepted(Format::Sarif, &Consumer::Multitool);
}

#[test]
#[ignore = "heavy: cargo xtask test --all"]
fn the_validator_of_html_takes_the_page() {
    accepted(Format::Html, &Consumer::Vnu);
}

#[test]
#[ignore = "heavy: cargo xtask test --all"]
fn a_browser_shows_the_page_and_runs_nothing() {
    accepted(Format::Html, &Consumer::Chromium);
}
