//! `demo`: the real checks and fixes, on recordings of lab swarms that were really broken.

use super::fix::print_closing_report;
use super::output::{console_beside_report, print_report, stderr_console};
use super::{block_on, print};
use crate::cli::{Demonstrated, Format, Output, Run};
use crate::report;
use clap::ValueEnum as _;
use std::io::{self, IsTerminal as _};
use std::path::PathBuf;
use std::time::Instant;
use swarm_bundle::embedded;
use swarm_diagnosis::policy::Policy;
use swarm_diagnosis::{demo, diagnose, diagnose_by, show, why};
use swarm_fix::{HostRecord, Recording};
use swarm_terminal::error::ExpectedError;
use swarm_terminal::exit::ExitCode;
use swarm_terminal::{MessageKind, Terminal};

/// The files that `cargo xtask troubles --record demos` writes for one trouble.
struct Files {
    before: &'static [u8],
    after: &'static [u8],
    host: &'static [u8],
}

macro_rules! files {
    ($name:literal) => {
        Files {
            before: include_bytes!(concat!("../../fixtures/demos/", $name, "/before.tar.zst")),
            after: include_bytes!(concat!("../../fixtures/demos/", $name, "/after.tar.zst")),
            host: include_bytes!(concat!("../../fixtures/demos/", $name, "/host.json.zst")),
        }
    };
}

const HEALTHY: &[u8] = include_bytes!("../../fixtures/demos/healthy/before.tar.zst");

/// Returns `None` for a demo that has no recorded repair.
fn files_of(demo: Demonstrated) -> Option<Files> {
    Some(match demo {
        Demonstrated::Ports => files!("ports"),
        Demonstrated::LiveRestore => files!("live-restore"),
        Demonstrated::Advertise => files!("advertise"),
        Demonstrated::Ingress => files!("ingress"),
        Demonstrated::Vip => files!("vip"),
        Demonstrated::Nifi => files!("nifi"),
        Demonstrated::Quorum => files!("quorum"),
        Demonstrated::Healthy | Demonstrated::Why | Demonstrated::Show => return None,
    })
}

/// `question` is what `why` or `show` is asked about.
pub(super) fn demonstrate(
    demo: Option<Demonstrated>,
    question: Option<&str>,
    rule_folders: &[PathBuf],
    output: &Output,
    started: Instant,
) -> Result<ExitCode, ExpectedError> {
    let terminal = Terminal::stdout(output.color);
    let mut policy = Policy::default();
    // The rules in /etc would otherwise change every demo.
    if !rule_folders.is_empty() {
        policy.catalogue = super::info::load_catalogue(rule_folders)?;
    }
    match (demo, question) {
        (Some(Demonstrated::Why), _) => {
            let site = demo::site()?;
            let answer = why::explain(
                question.unwrap_or(demo::URL),
                None,
                &site.snapshot,
                &site.diagnosis,
            )?;
            print(|out| report::why(&answer, terminal, out))?;
            Ok(answer.exit_code())
        }
        (Some(Demonstrated::Show), _) => {
            let site = demo::site()?;
            let sheet = show::show(question.or(Some("api")), &site)?;
            print(|out| report::show(&sheet, terminal, out))
        }
        (_, Some(question)) => Err(ExpectedError::usage(format!(
            "only `demo why` and `demo show` take a name such as {question:?}"
        ))),
        (Some(trouble), None) => report_on(trouble, &policy, output, started),
        (None, None) => print_default_demo(&policy, output, started),
    }
}

/// Prints each demo with what it shows.
pub(super) fn list() -> Result<ExitCode, ExpectedError> {
    let demos = Demonstrated::value_variants().iter();
    print(|out| {
        for demo in demos.filter_map(Demonstrated::to_possible_value) {
            let help = demo.get_help().map(ToString::to_string).unwrap_or_default();
            writeln!(out, "{:14}{help}", demo.get_name())?;
        }
        Ok(())
    })
}

fn print_default_demo(
    policy: &Policy,
    output: &Output,
    started: Instant,
) -> Result<ExitCode, ExpectedError> {
    let code = print_report(
        &diagnose_by(&demo::bundle()?, policy),
        policy,
        output,
        started,
    )?;

    let names = all_names();
    print_remark(
        output,
        &format!("This is a recording. More: swarm-doctor demo NAME [--fix], with {names}."),
    );
    Ok(code)
}

fn report_on(
    trouble: Demonstrated,
    policy: &Policy,
    output: &Output,
    started: Instant,
) -> Result<ExitCode, ExpectedError> {
    let files = files_of(trouble);
    let bundle = embedded(files.as_ref().map_or(HEALTHY, |files| files.before))?;
    let code = print_report(&diagnose_by(&bundle, policy), policy, output, started)?;

    let mut text = "This is a recording.".to_owned();
    let has_repair = files.is_some();
    if has_repair {
        text += &format!(
            " To see the repair: swarm-doctor demo {} --fix",
            name_of(trouble)
        );
    }
    print_remark(output, &text);
    Ok(code)
}

/// Plays the repair of a trouble. Without a name, it is that of `demo ports`.
pub(super) fn play_repair(
    demo: Option<Demonstrated>,
    yes: bool,
    output: &Output,
    started: Instant,
) -> Result<ExitCode, ExpectedError> {
    let demo = demo.unwrap_or(Demonstrated::Ports);
    let Some(files) = files_of(demo) else {
        if demo == Demonstrated::Healthy {
            return report_on(demo, &Policy::default(), output, started);
        }
        return Err(ExpectedError::usage(format!(
            "`demo {}` has no repair; try `demo ports --fix`",
            name_of(demo)
        )));
    };
    let recording = Recording {
        before: embedded(files.before)?,
        after: embedded(files.after)?,
        host: HostRecord::from_bytes(files.host).map_err(|error| {
            ExpectedError::usage(format!("failed to read the recording: {error}"))
        })?,
    };

    let console = console_beside_report(output);
    console.say(
        MessageKind::Plain,
        &format!(
            "This is a recording of the swarm in `demo {}`. Nothing on this host is read or changed.",
            name_of(demo)
        ),
    );

    // Nothing is at stake, so without a terminal every question gets a yes.
    let agrees = yes || !io::stdin().is_terminal();
    let ended = block_on(swarm_fix::replay(recording, agrees, &console))?;
    let was_applied = ended.has_verdict && ended.exit.is_none();
    let run = Run {
        output: output.clone(),
        ..Run::default()
    };
    let code = print_closing_report(ended, &run, &Policy::default(), started)?;

    // A declined fix has changed nothing, so the later facts do not belong to it.
    if was_applied && output.format == Format::Human {
        let when = match demo {
            Demonstrated::Quorum => "After `docker node rm` for the lost manager, `run` said:",
            _ => "Afterwards, `run` said:",
        };
        console.say(MessageKind::Plain, "");
        console.say(MessageKind::Plain, when);
        let afterwards = diagnose(&embedded(files.after)?);
        print_report(&afterwards, &Policy::default(), output, started)?;
    }
    Ok(code)
}

/// Writes a remark to standard error, so that standard output has only the report. Only the full human report gets one.
fn print_remark(output: &Output, text: &str) {
    if output.format == Format::Human && !output.quiet {
        stderr_console(output).say(MessageKind::Plain, text);
    }
}

fn name_of(demo: Demonstrated) -> String {
    demo.to_possible_value()
        .map(|value| value.get_name().to_owned())
        .unwrap_or_default()
}

fn all_names() -> String {
    let names: Vec<String> = Demonstrated::value_variants()
        .iter()
        .copied()
        .map(name_of)
        .collect();
    names.join(", ")
}
