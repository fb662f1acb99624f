//! `cargo xtask faults --generate COUNT --site`: the result of each trial, and the tables.

use anyhow::Result;
use std::path::Path;
use std::process::ExitCode;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::sync::mpsc;
use std::time::Instant;
use swarm_bench::Bench;
use swarm_bench::generated::Generate;
use swarm_bench::generated::site::{Answer, Answers, Kind, Layout, Outcome, Selection, Trial};
use swarm_lab::Starved;
use xtask::guest;

/// Trials of one sort, and what is counted among them.
struct Group {
    title: &'static str,
    has: fn(&Trial) -> bool,
    rows: &'static [Row],
}

/// Its text, the answers that it counts, and whether one of them fails the bench.
type Row = (&'static str, fn(&Answers) -> bool, bool);

const GROUPS: [Group; 7] = [
    Group {
        title: "curl fails",
        has: |trial| trial.outcome == Outcome::Broken,
        rows: &[
            (
                "why URL exits with 0",
                |answers| answers.url.exit == 0,
                true,
            ),
            (
                "why URL exits with 3",
                |answers| answers.url.exit == 3,
                false,
            ),
            ("run exits with 0", |answers| answers.run.exit == 0, false),
            (
                "why --wait exits with 0",
                |answers| answers.wait_exit == 0,
                false,
            ),
            (
                "the same with --api-only",
                |answers| answers.api_exit == 0,
                false,
            ),
            (
                "one of the two does with urls",
                |answers| listed(answers).contains(&0),
                true,
            ),
        ],
    },
    Group {
        title: "curl fails at the start page",
        has: |trial| trial.outcome == Outcome::Broken && trial.start_page_symptom.is_some(),
        rows: &[
            ("run exits with 0", |answers| answers.run.exit == 0, false),
            ("run exits with 3", |answers| answers.run.exit == 3, false),
        ],
    },
    Group {
        title: "curl fails at a port, route or connection",
        has: |trial| {
            let kind = trial.change.as_ref().map(|change| change.kind);
            trial.outcome == Outcome::Broken
                && matches!(kind, Some(Kind::Port | Kind::Route | Kind::Connection))
        },
        rows: &[
            ("run exits with 0", |answers| answers.run.exit == 0, true),
            (
                "why --wait exits with 0",
                |answers| answers.wait_exit == 0,
                false,
            ),
        ],
    },
    Group {
        title: "the site is healthy",
        has: |trial| trial.outcome == Outcome::Healthy,
        rows: &[
            ("run exits with 1", |answers| answers.run.exit == 1, true),
            ("run exits with 3", |answers| answers.run.exit == 3, false),
            (
                "why URL exits with 1",
                |answers| answers.url.exit == 1,
                true,
            ),
            (
                "why --wait exits with 1",
                |answers| answers.wait_exit == 1,
                true,
            ),
            (
                "the same with --api-only",
                |answers| answers.api_exit == 1,
                true,
            ),
            (
                "one of the two does with urls",
                |answers| listed(answers).contains(&1),
                true,
            ),
            (
                "one exits with 3 with urls",
                |answers| listed(answers).contains(&3),
                false,
            ),
            (
                "a command exits with 3",
                |answers| exits(answers).contains(&3),
                false,
            ),
        ],
    },
    Group {
        title: "curl works in spite of the fault",
        has: |trial| trial.outcome == Outcome::Harmless,
        rows: &[(
            "a command exits with 1",
            |answers| exits(answers).contains(&1),
            false,
        )],
    },
    Group {
        title: "curl changes its outcome",
        has: |trial| trial.outcome == Outcome::Unsteady,
        rows: &[(
            "why URL exits with 0",
            |answers| answers.url.exit == 0,
            false,
        )],
    },
    Group {
        title: "all trials",
        has: |_| true,
        rows: &[(
            "an exit code is not 0, 1 or 3",
            |answers| exits(answers).iter().any(|exit| ![0, 1, 3].contains(exit)),
            true,
        )],
    },
];

fn exits(answers: &Answers) -> [i32; 4] {
    let Answers { run, url, .. } = answers;
    [run.exit, url.exit, answers.wait_exit, answers.api_exit]
}

fn listed(answers: &Answers) -> &[i32] {
    answers.listed_exits.as_ref().map_or(&[], |exits| exits)
}

pub(crate) fn run(
    generate: &Generate,
    selection: &Selection,
    bench: &Bench,
    json: Option<&Path>,
) -> Result<ExitCode> {
    let began = Instant::now();
    let (sender, done) = mpsc::channel();
    let starved = AtomicUsize::new(0);
    generate.run_sites(selection, bench, |trial| match trial {
        Ok(trial) => {
            eprintln!("[{} s] {}", began.elapsed().as_secs(), describe(&trial));
            drop(sender.send(trial));
        }
        Err(error) => {
            starved.fetch_add(usize::from(error.is::<Starved>()), Ordering::Relaxed);
            eprintln!("{error:#}");
        }
    });
    let mut trials: Vec<Trial> = done.try_iter().collect();
    trials.sort_by_key(|trial| trial.number);
    if let Some(path) = json {
        std::fs::write(path, serde_json::to_string_pretty(&trials)?)?;
    }
    println!("{} of {} trials ran", trials.len(), selection.numbers.len());
    let agrees = print_exit_codes(&trials);
    print_named_settings(&trials, &selection.layouts);
    print_right_causes(&trials);
    if bench.as_printed {
        println!(
            "the printed remedy repaired {}",
            trials.iter().filter(|trial| trial.is_repaired).count()
        );
    }
    let starved = starved.into_inner();
    Ok(guest::exit_code(
        !agrees || trials.len() + starved < selection.numbers.len(),
        starved,
    ))
}

/// Returns whether the doctor gave no forbidden answer.
fn print_exit_codes(trials: &[Trial]) -> bool {
    let mut agrees = true;
    println!("{:<44} doctor baseline", "");
    for group in GROUPS {
        let chosen: Vec<&Trial> = trials.iter().filter(|trial| (group.has)(trial)).collect();
        println!("{}: {}", group.title, chosen.len());
        for &(text, counts, is_forbidden) in group.rows {
            let wrong = chosen
                .iter()
                .filter(|trial| is_forbidden && counts(&trial.doctor));
            let numbers: Vec<String> = wrong.map(|trial| trial.number.to_string()).collect();
            let note = if numbers.is_empty() {
                String::new()
            } else {
                format!("  WRONG: {}", numbers.join(","))
            };
            println!("{}{note}", row(text, &chosen, counts));
            agrees &= numbers.is_empty();
        }
    }
    agrees
}

fn print_named_settings(trials: &[Trial], layouts: &[Layout]) {
    for layout in layouts {
        let own = trials
            .iter()
            .filter(|trial| trial.circumstances.layout == *layout);
        let broken: Vec<&Trial> = own
            .filter(|trial| trial.outcome == Outcome::Broken)
            .collect();
        println!("curl fails with {}: {}", layout.name(), broken.len());
        println!(
            "{}",
            row("run names the setting first", &broken, |answers| answers
                .run
                .names_setting)
        );
        println!(
            "{}",
            row("why URL names the setting first", &broken, |answers| {
                answers.url.names_setting
            })
        );
        println!(
            "{}",
            row("why URL names the place first", &broken, |answers| answers
                .url
                .names_place)
        );
    }
}

fn print_right_causes(trials: &[Trial]) {
    for (title, is_on_node, is_update) in [
        ("an update", false, true),
        ("a first deployment", false, false),
        ("a change of a node", true, false),
    ] {
        let fits = |trial: &&Trial| {
            trial.is_update == is_update
                && trial
                    .change
                    .as_ref()
                    .is_some_and(|change| change.is_on_node() == is_on_node)
        };
        let broken = Vec::from_iter(
            trials
                .iter()
                .filter(fits)
                .filter(|trial| trial.outcome == Outcome::Broken),
        );
        println!("curl fails after {title}: {}", broken.len());
        println!(
            "{}",
            row("the first cause of run is right", &broken, |answers| {
                answers.run.is_right
            })
        );
        println!(
            "{}",
            row("that of why URL is right", &broken, |answers| answers
                .url
                .is_right)
        );
        println!(
            "{}",
            row("one of the two is right", &broken, |answers| answers
                .run
                .is_right
                || answers.url.is_right)
        );
    }
}

fn row(text: &str, trials: &[&Trial], counts: fn(&Answers) -> bool) -> String {
    let doctor = trials.iter().filter(|trial| counts(&trial.doctor)).count();
    let baselines: Vec<&Answers> = trials
        .iter()
        .filter_map(|trial| trial.baseline.as_ref())
        .collect();
    if baselines.is_empty() {
        return format!("  {text:<42} {doctor:>6}");
    }
    format!(
        "  {text:<42} {doctor:>6} {:>8}",
        baselines.iter().filter(|answers| counts(answers)).count()
    )
}

fn describe(trial: &Trial) -> String {
    let Trial {
        number,
        outcome,
        circumstances,
        doctor,
        ..
    } = trial;
    let update = if trial.is_update {
        ", by an update"
    } else {
        ""
    };
    let mut lines = vec![format!(
        "{number} {} {outcome:?}: {circumstances}{update}",
        circumstances.layout.name()
    )];
    if let Some(change) = &trial.change {
        lines.push(format!(
            "{} ({:?}) of {}: {}",
            trial.fault, change.kind, change.part, change.said
        ));
    }
    lines.extend(
        trial
            .symptom
            .iter()
            .map(|symptom| format!("{}: {symptom}", trial.url)),
    );
    lines.push(format!("run {} {}", grade(&doctor.run), doctor.run.cause));
    lines.push(format!("url {} {}", grade(&doctor.url), doctor.url.cause));
    let (root, api, listed) = (doctor.wait_exit, doctor.api_exit, listed(doctor));
    lines.push(format!("wait {root}, api {api}, with urls {listed:?}"));
    if let Some(Answers {
        run,
        url,
        wait_exit,
        api_exit,
        ..
    }) = &trial.baseline
    {
        lines.push(format!(
            "baseline: run {}, url {}, wait {wait_exit}, api {api_exit}",
            grade(run),
            grade(url)
        ));
    }
    lines.extend(
        trial
            .is_repaired
            .then(|| "the printed remedy repaired it".to_owned()),
    );
    lines.join("\n    ")
}

fn grade(answer: &Answer) -> String {
    let named = match (answer.names_setting, answer.names_place) {
        _ if answer.is_right => " (right)",
        (true, _) => " (setting)",
        (false, true) => " (place)",
        (false, false) => "",
    };
    format!("{}{named}", answer.exit)
}
