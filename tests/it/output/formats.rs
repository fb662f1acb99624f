//! What holds for every format. `tests/validators` gives the reports to the programs that read them.

use clap::{Parser, ValueEnum};
use std::collections::BTreeSet;
use std::path::Path;
use std::time::Instant;
use swarm_doctor::cli::{Cli, Command, Format, Output};
use swarm_doctor::commands::output::{write, writer};
use swarm_doctor::judge::Diagnosis;
use swarm_doctor::policy::Policy;
use swarm_doctor::report::Page;
use swarm_support::{diagnoses, hostile};

/// What the command line makes of no flags at all, and of these.
fn output(flags: &[&str]) -> Output {
    let words = ["swarm-doctor", "demo"].iter().chain(flags);
    match Cli::try_parse_from(words).unwrap().command {
        Command::Demo { output, .. } => output,
        other => panic!("{other:?}"),
    }
}

fn rendered(diagnosis: &Diagnosis, format: Format) -> String {
    let mut out = Vec::new();
    let page = Page {
        verbose: true,
        ..Page::PLAIN
    };
    writer(format, page, &Policy::default())
        .render(diagnosis, &mut out)
        .unwrap();
    String::from_utf8(out).unwrap()
}

/// The alerts and the dashboard that are shipped ask for nothing else.
#[test]
fn alerts_and_dashboard_use_metrics_that_exist() {
    let all: String = diagnoses()
        .iter()
        .map(|(_, diagnosis)| rendered(diagnosis, Format::Prometheus))
        .collect();
    let words = |text: &str| -> BTreeSet<String> {
        let words = text.split(|c: char| !c.is_ascii_lowercase() && c != '_');
        words
            .filter(|word| word.starts_with("swarm_doctor_"))
            .map(str::to_owned)
            .collect()
    };
    let written = words(&all);
    for file in ["alerts.yml", "dashboard.json"] {
        let path = Path::new(env!("CARGO_MANIFEST_DIR"))
            .join("docs/monitoring")
            .join(file);
        let used = words(&std::fs::read_to_string(path).unwrap());
        assert!(
            !used.is_empty() && used.is_subset(&written),
            "{file}: {used:?}"
        );
    }
}

/// What could steer a terminal, end a line or hide text is in no format; each other mark has its own way out.
#[test]
fn nothing_hostile_gets_through() {
    let diagnosis = hostile::diagnosis();
    for format in Format::value_variants() {
        let report = rendered(&diagnosis, *format);
        let steers = |char: &char| char.is_control() && *char != '\n';
        assert_eq!(report.chars().find(steers), None, "{format:?}");
        for hidden in [
            '\u{202e}', '\u{2066}', '\u{200b}', '\u{feff}', '\u{ffff}', '\u{2028}',
        ] {
            assert!(!report.contains(hidden), "{format:?} has {hidden:?}");
        }
        match format {
            Format::Html => {
                assert!(
                    !report.contains("<script")
                        && !report.contains("onerror=\"")
                        && !report.contains("<img")
                );
                assert!(
                    !report.contains("src=\"") && !report.contains("url("),
                    "the page may fetch nothing"
                );
                let links = report.split("href=\"").skip(1);
                for link in links.map(|rest| rest.split('"').next().unwrap_or_default()) {
                    assert!(link.starts_with("#finding-"), "{link}");
                }
            }
            Format::Junit => {
                assert!(
                    !report.contains("<script")
                        && !report.contains("]]>")
                        && !report.contains("<!"),
                    "{report}"
                );
            }
            Format::Github => {
                let command = |line: &str| {
                    ["::error ", "::warning ", "::notice "]
                        .iter()
                        .any(|c| line.starts_with(c))
                };
                assert!(report.lines().all(command), "{report}");
                assert!(
                    report
                        .lines()
                        .all(|line| line.matches("::").next().is_some())
                );
            }
            Format::Prometheus => {
                let series =
                    |line: &str| line.starts_with("# ") || line.starts_with("swarm_doctor_");
                assert!(report.lines().all(series), "{report}");
                let injected = |line: &str| line.starts_with("swarm_doctor_fake");
                assert!(!report.lines().any(injected), "{report}");
            }
            Format::Nagios => {
                assert_eq!(report.matches('|').count(), 1, "{report}");
                assert!(report.is_ascii() && report.len() < 8192, "{report}");
            }
            Format::Jsonl => {
                for line in report.lines() {
                    serde_json::from_str::<serde_json::Value>(line).unwrap();
                }
            }
            Format::Human
            | Format::Short
            | Format::Json
            | Format::JsonV1
            | Format::Sarif
            | Format::Markdown => {}
        }
    }
}

#[test]
fn one_run_feeds_every_file_and_one_that_fails_stops_no_other() {
    let folder = tempfile::tempdir().unwrap();
    let at = |name: &str| folder.path().join(name).display().to_string();
    let names: Vec<String> = Format::value_variants()
        .iter()
        .map(|format| format.to_possible_value().unwrap().get_name().to_owned())
        .collect();
    let mut flags: Vec<String> = vec![format!("--report=html={}", at("none/page.html"))];
    flags.extend(
        names
            .iter()
            .map(|name| format!("--report={name}={}", at(name))),
    );
    let flags: Vec<&str> = flags.iter().map(String::as_str).collect();
    let demo = swarm_doctor::examine::diagnose(&swarm_doctor::demo::bundle().unwrap());
    let mut shown = Vec::new();
    let error = write(
        &output(&flags),
        &demo,
        &Policy::default(),
        false,
        Instant::now(),
        &mut shown,
    )
    .unwrap_err();
    assert!(
        error
            .to_string()
            .contains("none/page.html: No such file or directory"),
        "{error}"
    );
    assert!(String::from_utf8(shown).unwrap().contains(" passed"));
    for name in names {
        assert!(
            Path::new(&at(&name)).metadata().unwrap().len() > 0,
            "{name}"
        );
    }
}

#[test]
fn a_report_without_a_format_or_a_file_is_refused_with_a_hint() {
    for (flag, hint) in [
        ("--report=sarif", "FORMAT=PATH is expected"),
        ("--report=sarif=", "FORMAT=PATH is expected"),
        (
            "--report=xml=x",
            "\"xml\" is not one of human, short, json, json-v1, jsonl, junit, sarif",
        ),
    ] {
        let error = Cli::try_parse_from(["swarm-doctor", "run", flag])
            .unwrap_err()
            .to_string();
        assert!(error.contains(hint), "{error}");
    }
}

/// bash is on every machine where this is tried; its script is the one that once knew no subcommand's flags.
#[test]
fn bash_completes_the_flags_of_a_subcommand() {
    let script = r#"source <("$0" completions bash)
        COMP_WORDS=(swarm-doctor run --fail) COMP_CWORD=2
        _swarm__doctor swarm-doctor --fail run
        echo "${COMPREPLY[@]}""#;
    let bash = crate::support::isolated::isolated("bash")
        .args(["-c", script, env!("CARGO_BIN_EXE_swarm-doctor")])
        .output();
    assert_eq!(
        String::from_utf8_lossy(&bash.unwrap().stdout),
        "--fail-on\n"
    );
}
