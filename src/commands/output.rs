//! Writing the reports of one run: the one on standard output, and those in files.

use crate::cli::{self, Output};
use crate::report::{
    Format, Github, Here, Html, Human, Json, JsonLines, Junit, Markdown, Nagios, Page, Prometheus,
    Sarif, Short,
};
use std::io::{self, Write};
use std::time::Instant;
use swarm_diagnosis::judge::Diagnosis;
use swarm_diagnosis::policy::Policy;
use swarm_fix::Plan;
use swarm_os::atomic_file;
use swarm_terminal::error::ExpectedError;
use swarm_terminal::exit::ExitCode;
use swarm_terminal::{Console, Stream, Terminal, When};

/// Whether a fix begins where the remedy does. One that has only the last resort of a remedy must not be offered first.
fn begins_here(plan: &Plan, diagnosis: &Diagnosis) -> bool {
    let first = plan
        .finding
        .remedy
        .as_ref()
        .and_then(|remedy| remedy.steps.first());
    let Some(first) = first else { return false };
    let is_manager = diagnosis.services.is_some();
    let is_here = first.target().is(&diagnosis.header.host)
        || *first.target() == swarm_model::Target::AnyManager && is_manager;
    plan.here.first() == Some(first) || is_here && !first.repairs().is_empty()
}

/// Writes the report to standard output and every report that goes into a file. A report that cannot be written does
/// not stop the others. `live` where the facts were collected on this host, now.
pub fn write(
    output: &Output,
    diagnosis: &Diagnosis,
    policy: &Policy,
    live: bool,
    started: Instant,
    out: &mut dyn Write,
) -> Result<(), ExpectedError> {
    let host = &diagnosis.header.host;
    let fixable = || {
        Plan::all(diagnosis, host)
            .first()
            .is_some_and(|plan| begins_here(plan, diagnosis))
    };
    let page = Page {
        here: live.then(|| Here { fixable: fixable() }),
        ..page(output, started)
    };
    let shown = writer(output.format, page, policy)
        .render(diagnosis, out)
        .and_then(|()| out.flush());
    let mut failed = Vec::new();
    match shown {
        // A reader that has read enough, such as `head`, is no error.
        Err(error) if error.kind() != io::ErrorKind::BrokenPipe => {
            failed.push(format!("cannot write the report: {error}"));
        }
        _ => {}
    }
    failed.extend(save(output, diagnosis, policy).err());
    if failed.is_empty() {
        Ok(())
    } else {
        Err(ExpectedError::usage(failed.join("; ")))
    }
}

/// Writes the reports that go into files.
pub(super) fn save(output: &Output, diagnosis: &Diagnosis, policy: &Policy) -> Result<(), String> {
    save_all(
        &output.reports,
        Page {
            verbose: output.verbose,
            ..Page::PLAIN
        },
        diagnosis,
        policy,
    )
}

pub(super) fn save_all(
    reports: &[cli::Wanted],
    page: Page,
    diagnosis: &Diagnosis,
    policy: &Policy,
) -> Result<(), String> {
    let mut failed = Vec::new();
    for wanted in reports {
        let format = writer(wanted.format, page, policy);
        if let Err(error) = atomic_file::write(&wanted.path, |out| format.render(diagnosis, out)) {
            failed.push(format!(
                "cannot write the report {}: {error}",
                wanted.path.display()
            ));
        }
    }
    if failed.is_empty() {
        Ok(())
    } else {
        Err(failed.join("; "))
    }
}

/// The exit code.
pub(super) fn exit_code(output: &Output, diagnosis: &Diagnosis, policy: &Policy) -> ExitCode {
    let plugin = output.format == cli::Format::Nagios;
    let fail_on = if plugin {
        policy.fail_on.of_plugin()
    } else {
        policy.fail_on
    };
    diagnosis.exit_code(fail_on, policy.allow_unknown)
}

fn page(output: &Output, started: Instant) -> Page {
    let elapsed_ms = u64::try_from(started.elapsed().as_millis()).ok();
    Page {
        verbose: output.verbose,
        quiet: output.quiet,
        terminal: Terminal::stdout(output.color),
        elapsed_ms,
        here: None,
    }
}

/// The writer of a format.
pub fn writer(format: cli::Format, page: Page, policy: &Policy) -> Box<dyn Format> {
    match format {
        cli::Format::Human => Box::new(Human { page }),
        cli::Format::Short => Box::new(Short { page }),
        cli::Format::Json | cli::Format::JsonV1 => Box::new(Json),
        cli::Format::Jsonl => Box::new(JsonLines),
        cli::Format::Junit => Box::new(Junit {
            fail_on: policy.fail_on,
        }),
        cli::Format::Sarif => Box::new(Sarif),
        cli::Format::Prometheus => Box::new(Prometheus),
        cli::Format::Nagios => Box::new(Nagios {
            fail_on: policy.fail_on,
            allow_unknown: policy.allow_unknown,
        }),
        cli::Format::Github => Box::new(Github),
        cli::Format::Markdown => Box::new(Markdown),
        cli::Format::Html => Box::new(Html::default()),
    }
}

/// Prints the report to standard output, and returns the exit code of the run.
pub(super) fn print_report(
    diagnosis: &Diagnosis,
    policy: &Policy,
    output: &Output,
    is_about_this_node: bool,
    started: Instant,
) -> Result<ExitCode, ExpectedError> {
    let mut stdout = io::BufWriter::new(io::stdout().lock());
    write(
        output,
        diagnosis,
        policy,
        is_about_this_node,
        started,
        &mut stdout,
    )?;
    Ok(exit_code(output, diagnosis, policy))
}

pub(super) fn print_stats(diagnosis: &Diagnosis, output: &Output) {
    crate::report::stats(diagnosis, &stderr_console(output));
}

/// Writes to standard output. A reader that closes it early, such as `head`, is not an error.
pub(super) fn print(
    write: impl FnOnce(&mut dyn Write) -> io::Result<()>,
) -> Result<ExitCode, ExpectedError> {
    let mut out = io::BufWriter::new(io::stdout().lock());
    match write(&mut out).and_then(|()| out.flush()) {
        Err(error) if error.kind() != io::ErrorKind::BrokenPipe => Err(ExpectedError::usage(
            format!("cannot write to standard output: {error}"),
        )),
        _ => Ok(ExitCode::Healthy),
    }
}

pub(super) fn stdout_console() -> Console {
    Console::new(Terminal::stdout(When::Auto), Stream::Output)
}

pub(super) fn stderr_console(output: &Output) -> Console {
    Console::new(Terminal::stdout(output.color), Stream::Error)
}

/// The console for messages around a report. They go to standard error if a program reads the report.
pub(super) fn console_beside_report(output: &Output) -> Console {
    if output.format.is_prose() {
        Console::new(Terminal::stdout(output.color), Stream::Output)
    } else {
        stderr_console(output)
    }
}
