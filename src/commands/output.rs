//! Writes reports and messages: to standard output, to standard error and into files.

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
use swarm_model::Target;
use swarm_os::atomic_file;
use swarm_terminal::error::ExpectedError;
use swarm_terminal::exit::ExitCode;
use swarm_terminal::{Console, Stream, Terminal, When};

/// Whether `--fix` can apply the first step of the first remedy. If it can apply only a last resort, the report must not suggest it.
fn can_fix_first_step(diagnosis: &Diagnosis) -> bool {
    let host = &diagnosis.header.host;
    let plans = Plan::all(diagnosis, host);
    let Some(plan) = plans.first() else {
        return false;
    };
    let Some(step) = plan
        .finding
        .remedy
        .as_ref()
        .and_then(|remedy| remedy.steps.first())
    else {
        return false;
    };

    // Only a manager can list the services.
    let is_manager = diagnosis.services.is_some();
    let is_for_this_node = step.on.is(host) || (is_manager && step.on == Target::AnyManager);
    let has_automatic_repair = !step.repairs().is_empty();
    let is_offered_at_terminal = is_for_this_node && has_automatic_repair;
    let is_planned_first = plan.here.first() == Some(step);
    is_planned_first || is_offered_at_terminal
}

/// Writes the report to `out`, and saves those of `--report`. A report that cannot be written does not stop the others.
/// `live` says that the facts have just been collected on this node, so that the report may suggest `--fix`.
pub fn write(
    output: &Output,
    diagnosis: &Diagnosis,
    policy: &Policy,
    live: bool,
    started: Instant,
    out: &mut dyn Write,
) -> Result<(), ExpectedError> {
    let here = live.then(|| Here {
        fixable: can_fix_first_step(diagnosis),
    });
    let page = Page {
        here,
        ..page_for_stdout(output, started)
    };
    let written = writer(output.format, page, policy)
        .render(diagnosis, out)
        .and_then(|()| out.flush());

    // A reader that has read enough, such as `head`, is no error.
    let mut failures = Vec::new();
    if let Err(error) = written
        && error.kind() != io::ErrorKind::BrokenPipe
    {
        failures.push(format!("cannot write the report: {error}"));
    }
    if let Err(message) = save(output, diagnosis, policy) {
        failures.push(message);
    }

    if failures.is_empty() {
        Ok(())
    } else {
        Err(ExpectedError::usage(failures.join("; ")))
    }
}

/// Writes the reports that go into files.
pub(super) fn save(output: &Output, diagnosis: &Diagnosis, policy: &Policy) -> Result<(), String> {
    let page = Page {
        verbose: output.verbose,
        ..Page::PLAIN
    };
    save_all(&output.reports, page, diagnosis, policy)
}

fn save_all(
    reports: &[cli::Wanted],
    page: Page,
    diagnosis: &Diagnosis,
    policy: &Policy,
) -> Result<(), String> {
    let mut failures = Vec::new();
    for wanted in reports {
        let format = writer(wanted.format, page, policy);
        if let Err(error) = atomic_file::write(&wanted.path, |out| format.render(diagnosis, out)) {
            failures.push(format!(
                "cannot write the report {}: {error}",
                wanted.path.display()
            ));
        }
    }

    if failures.is_empty() {
        Ok(())
    } else {
        Err(failures.join("; "))
    }
}

pub(super) fn exit_code(output: &Output, diagnosis: &Diagnosis, policy: &Policy) -> ExitCode {
    let is_nagios_plugin = output.format == cli::Format::Nagios;
    let fail_on = if is_nagios_plugin {
        policy.fail_on.of_plugin()
    } else {
        policy.fail_on
    };
    diagnosis.exit_code(fail_on, policy.allow_unknown)
}

fn page_for_stdout(output: &Output, started: Instant) -> Page {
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
    started: Instant,
) -> Result<ExitCode, ExpectedError> {
    let mut stdout = io::BufWriter::new(io::stdout().lock());
    write(output, diagnosis, policy, false, started, &mut stdout)?;
    Ok(exit_code(output, diagnosis, policy))
}

/// Like [`print_report`], for facts that have just been collected on this node.
pub(super) fn print_live_report(
    diagnosis: &Diagnosis,
    policy: &Policy,
    output: &Output,
    started: Instant,
) -> Result<ExitCode, ExpectedError> {
    let mut stdout = io::BufWriter::new(io::stdout().lock());
    write(output, diagnosis, policy, true, started, &mut stdout)?;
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
