//! Commands that end in a report: run, fix, preflight, merge, serve.

use super::output;
use super::{interruptible, interruptible_with, to_the_end};
use crate::cli::{Confirmation, Fix, Merge, Output, Preflight, Receipts, Run, Serve, Source, Via};
use crate::report::{self, Progress};
use crate::{preflight as preflights, serve as server, watch};
use std::io::{self, IsTerminal as _};
use std::time::{Duration, Instant};
use swarm_diagnosis::judge::Diagnosis;
use swarm_diagnosis::policy::Policy;
use swarm_examine::request::ExtraFacts;
use swarm_facts::Vantage;
use swarm_fix::{self as fixes, Level, Plan, Scope};
use swarm_notify::Notifier;
use swarm_rules::check_id;
use swarm_terminal::error::{ExpectedError, notice};
use swarm_terminal::exit::ExitCode;
use swarm_terminal::{Console, MessageKind, Stream, Terminal};
use tokio::signal::unix::{SignalKind, signal};

pub(super) fn run(chosen: &crate::cli::Chosen, began: Instant) -> Result<ExitCode, ExpectedError> {
    let (run, checks) = (&chosen.run, chosen.checks.as_slice());
    if let [level] = checks
        && run.fix == Some(None)
        && <Level as clap::ValueEnum>::from_str(level, false).is_ok()
    {
        return Err(ExpectedError::usage(format!(
            "a level follows --fix with an equals sign: --fix={level}"
        )));
    }
    let policy = Policy::of(&run.gate, checks).map_err(|error| match checks {
        // Only a check or a category can be wrong where the options alone are right.
        [name] if !name.contains(['/', '!']) && Policy::of(&run.gate, &[]).is_ok() => {
            ExpectedError::usage(format!(
                "{error}; to ask about a service, stack or node: swarm-doctor why {}",
                swarm_model::shell_quote(name)
            ))
        }
        _ => error,
    })?;
    let policy = policy.with_sites(run.sites).covering(chosen.coverage);
    if run.watch.is_none() && (run.notify.notify_test || !run.notify.urls.is_empty()) {
        return Err(ExpectedError::usage(
            "--notify needs --watch, such as --watch 30s",
        ));
    }

    // The option names a destructive fix, so it needs no level beside it. It still needs its confirmation.
    let (scope, level) = if chosen.force_new_cluster {
        (
            Scope::NewCluster,
            run.fix.flatten().or(Some(Level::Destructive)),
        )
    } else {
        (Scope::Everything, run.fix.flatten())
    };
    if run.fleet.all_nodes {
        let plans_only = run.fixing.dry_run || run.fixing.emit_script.is_some();
        let uses_ssh =
            run.fleet.via == Via::Ssh || run.fleet.via == Via::Auto && run.fleet.image.is_none();
        // A script that gives no consent gets the command for each node.
        let applies = run.fixing.yes
            || io::stdin().is_terminal()
            || run.fleet.via == Via::Ssh && run.fix != Some(None);
        if run.fix.is_some() && uses_ssh && applies && !plans_only {
            return to_the_end(fix_and_report(run, level, scope, &policy, began));
        }
        if plans_only || run.fixing.yes {
            let what = "with --all-nodes, fixes need --fix and ssh; --dry-run and --emit-script work only on one node";
            return Err(ExpectedError::usage(what));
        }
        return interruptible(examine_and_report(run, &policy, began));
    }
    if run.fix.is_some() || run.fixing.dry_run || run.fixing.emit_script.is_some() {
        to_the_end(fix_and_report(run, level, scope, &policy, began))
    } else {
        interruptible(examine_and_report(run, &policy, began))
    }
}

async fn examine_and_report(
    run: &Run,
    policy: &Policy,
    began: Instant,
) -> Result<ExitCode, ExpectedError> {
    let notifier = run
        .watch
        .map(|_| Notifier::start(&run.notify, policy.fail_on, &run.fixing.receipts.state_dir))
        .transpose()?;
    let examine = async || {
        // Of several nodes each one has its progress.
        let one = run.output.wants_progress() && !run.fleet.all_nodes;
        let progress = Progress::start(one, "examining the swarm");
        let examined = swarm_examine::examine(run, policy, ExtraFacts::default()).await;
        drop(progress);
        let (snapshot, mut diagnosis) = examined?;
        if run.bundle.is_empty()
            && diagnosis.header.vantage != Vantage::Api
            && let Some(findings) = fixes::interrupted_fixes_on(
                &snapshot.hosts,
                &run.source,
                &run.fixing.receipts.state_dir,
            )
        {
            diagnosis.add_first(findings, policy);
        }
        notifier
            .iter()
            .for_each(|notifier| notifier.observe(&diagnosis));
        // The report does not wait while the facts of thousands of nodes are freed.
        drop(std::thread::Builder::new().spawn(move || drop(snapshot)));
        Ok(diagnosis)
    };
    let diagnosis = patiently(&examine, policy, run.wait, &run.output).await?;
    let code = show(
        &diagnosis,
        policy,
        &run.output,
        swarm_examine::is_live(run) && diagnosis.header.vantage == Vantage::Node,
        began,
    )?;
    if run.fix.is_some() {
        commands_by_node(&diagnosis, &console(&run.output));
    }
    if run.stats {
        stats(&diagnosis, &run.output);
    }
    let Some(every) = run.watch else {
        return Ok(code);
    };
    report_changes(examine, diagnosis, every, policy, &run.output).await
}

fn stats(diagnosis: &Diagnosis, output: &Output) {
    report::stats(
        diagnosis,
        &Console::new(Terminal::stdout(output.color), Stream::Error),
    );
}

/// Examines at an interval: redraws a terminal, prints the changes into a log, and the whole report for programs.
async fn report_changes(
    examine: impl AsyncFn() -> Result<Diagnosis, ExpectedError>,
    first: Diagnosis,
    every: Duration,
    policy: &Policy,
    output: &Output,
) -> Result<ExitCode, ExpectedError> {
    let console = console(output);
    watch::watch(examine, first, every, |diagnosis, changes| {
        if output.format == crate::cli::Format::Human
            && !output.verbose
            && !output.quiet
            && io::stdout().is_terminal()
        {
            const CLEAR_SCREEN: &[u8] = b"\x1b[H\x1b[J";
            super::print(|out| out.write_all(CLEAR_SCREEN))?;
            let began = Instant::now().checked_sub(Duration::from_millis(diagnosis.header.took_ms));
            show(
                diagnosis,
                policy,
                output,
                false,
                began.unwrap_or_else(Instant::now),
            )
            .map(drop)
        } else if output.format.is_prose() {
            changes
                .iter()
                .for_each(|(kind, change)| console.say(*kind, change));
            output::save(output, diagnosis, policy).map_err(ExpectedError::usage)
        } else {
            show(diagnosis, policy, output, false, Instant::now()).map(drop)
        }
    })
    .await
}

/// Prints the command that fixes the findings of each node there.
fn commands_by_node(diagnosis: &Diagnosis, console: &Console) {
    let (host, members) = (&diagnosis.header.host, &diagnosis.header.members);
    let nodes = if members.is_empty() {
        std::slice::from_ref(host)
    } else {
        members
    };
    for node in nodes {
        let plans = Plan::all(diagnosis, node)
            .into_iter()
            .filter(|plan| !plan.here.is_empty());
        for plan in plans {
            let text = format!("On {node}: sudo swarm-doctor fix {}", plan.finding.check);
            console.say(MessageKind::Plain, &text);
        }
    }
}

/// Examines once, or until the run passes or the time is over.
async fn patiently(
    examine: impl AsyncFn() -> Result<Diagnosis, ExpectedError>,
    policy: &Policy,
    limit: Option<Duration>,
    output: &Output,
) -> Result<Diagnosis, ExpectedError> {
    match limit {
        Some(limit) => {
            let console = Console::new(Terminal::stdout(output.color), Stream::Error);
            watch::wait(examine, policy, limit, &console).await
        }
        None => examine().await,
    }
}

pub(super) fn fix(fix: Fix, began: Instant) -> Result<ExitCode, ExpectedError> {
    if let Some(order) = &fix.order {
        return to_the_end(async { answer_node(&fixes::serve_order(order, &fix).await?) });
    }
    let (name, is_preview) = (fix.check.clone(), fix.preview);
    let run = Run::from(fix);
    let policy = Policy::of(&run.gate, &[])?.for_one().with_sites(run.sites);
    let found = check_id::find(&name, &policy.catalogue).map_err(ExpectedError::usage)?;
    found.notice().iter().for_each(|text| notice(text));
    if is_preview {
        return to_the_end(async { answer_node(&fixes::serve_preview(&run, found.id()).await?) });
    }
    to_the_end(fix_and_report(
        &run,
        run.fix.flatten(),
        Scope::Check(found.id()),
        &policy,
        began,
    ))
}

fn answer_node(answer: &str) -> Result<ExitCode, ExpectedError> {
    super::print(|out| out.write_all(answer.as_bytes()))?;
    Ok(ExitCode::Healthy)
}

async fn fix_and_report(
    run: &Run,
    level: Option<Level>,
    scope: Scope<'_>,
    policy: &Policy,
    began: Instant,
) -> Result<ExitCode, ExpectedError> {
    let ended = fixes::fix(
        run,
        &run.fixing,
        level,
        scope,
        policy,
        &console(&run.output),
    )
    .await?;
    report_fix(ended, run, policy, began)
}

pub(super) fn report_fix(
    ended: fixes::Ended,
    run: &Run,
    policy: &Policy,
    began: Instant,
) -> Result<ExitCode, ExpectedError> {
    let fixes::Ended {
        diagnosis: Some(diagnosis),
        summary,
        exit,
        has_verdict,
    } = ended
    else {
        return Ok(ExitCode::Refused);
    };
    if run.fixing.dry_run && run.output.format.is_prose() {
        // The plan was the report.
        output::save(&run.output, &diagnosis, policy).map_err(ExpectedError::usage)?;
        return Ok(output::exit_code(&run.output, &diagnosis, policy));
    }
    // The conversation has shown each cause in full.
    let is_brief = run.output.format == swarm_options::Format::Human
        && !run.output.verbose
        && (has_verdict || !diagnosis.findings.is_empty() || !diagnosis.open_steps.is_empty());
    let output = Output {
        quiet: run.output.quiet || is_brief,
        ..run.output.clone()
    };
    let code = show(&diagnosis, policy, &output, false, began)?;
    summary
        .lines()
        .for_each(|line| console(&run.output).say(MessageKind::Plain, line));
    // A fix that failed differs from a finding that was not touched.
    Ok(exit.unwrap_or(code))
}

pub(super) fn undo(
    receipt: Option<&str>,
    source: &Source,
    receipts: &Receipts,
    confirmation: &Confirmation,
) -> Result<ExitCode, ExpectedError> {
    let console = super::console();
    to_the_end(async {
        let ended = fixes::undo(receipt, source, receipts, confirmation, &console).await?;
        if !ended.summary.is_empty() {
            console.say(MessageKind::Plain, &ended.summary);
        }
        Ok(ended.exit.unwrap_or(ExitCode::Healthy))
    })
}

pub(super) fn history(receipts: &Receipts) -> Result<ExitCode, ExpectedError> {
    let (lines, readable) = fixes::history(receipts)?;
    let console = super::console();
    if io::stdout().is_terminal() {
        lines
            .iter()
            .for_each(|line| console.say(MessageKind::Plain, line));
    } else {
        console.lines(&lines);
    }

    Ok(if readable {
        ExitCode::Healthy
    } else {
        ExitCode::Refused
    })
}

pub(super) fn preflight(preflight: &Preflight, began: Instant) -> Result<ExitCode, ExpectedError> {
    let policy = Policy::of(&preflight.gate, &[])?
        .asking_all()
        .covering(preflight.coverage);
    if preflight.fix.is_some() || preflight.fixing.emit_script.is_some() {
        notice("preflight changes nothing; --fix and --emit-script have no effect");
    }
    interruptible(async {
        let examine = async || {
            let progress =
                Progress::start(preflight.output.wants_progress(), "examining the target");
            let diagnosis = preflights::preflight(preflight, &policy).await;
            drop(progress);
            diagnosis
        };
        let diagnosis = patiently(&examine, &policy, preflight.wait, &preflight.output).await?;
        let code = show(&diagnosis, &policy, &preflight.output, false, began)?;
        if preflight.stats {
            stats(&diagnosis, &preflight.output);
        }
        let Some(every) = preflight.watch else {
            return Ok(code);
        };
        report_changes(examine, diagnosis, every, &policy, &preflight.output).await
    })
}

pub(super) fn merge(merge: &Merge, began: Instant) -> Result<ExitCode, ExpectedError> {
    match &merge.file {
        Some(file) => {
            swarm_bundle::merge(&merge.bundles, file, merge.anonymize).map(|()| ExitCode::Healthy)
        }
        None => {
            let policy = Policy::of(&merge.gate, &[])?;
            let (_, diagnosis) = swarm_examine::offline(&merge.bundles, &policy)?;
            show(&diagnosis, &policy, &merge.output, false, began)
        }
    }
}

/// Serves until the service manager ends it (SIGTERM), which is not an error, or the user interrupts it.
pub(super) fn serve(serve: &Serve) -> Result<ExitCode, ExpectedError> {
    interruptible_with(ExitCode::Healthy, async {
        let failed = |error| ExpectedError::usage(format!("cannot handle SIGTERM: {error}"));
        let mut ended = signal(SignalKind::terminate()).map_err(failed)?;
        let serving = server::serve(serve, |address| {
            notice(&format!("serving http://{address}"));
            // Without NOTIFY_SOCKET this does nothing.
            if let Err(error) = sd_notify::notify(&[sd_notify::NotifyState::Ready]) {
                notice(&format!("cannot notify systemd: {error}"));
            }
        });
        tokio::select! {
            never = serving => match never? {},
            _ = ended.recv() => Ok(ExitCode::Healthy),
        }
    })
}

pub(super) fn console(output: &Output) -> Console {
    let stream = if output.format.is_prose() {
        Stream::Output
    } else {
        Stream::Error
    };
    Console::new(Terminal::stdout(output.color), stream)
}

pub(super) fn show(
    diagnosis: &Diagnosis,
    policy: &Policy,
    output: &Output,
    live: bool,
    began: Instant,
) -> Result<ExitCode, ExpectedError> {
    output::write(
        output,
        diagnosis,
        policy,
        live,
        began,
        &mut io::BufWriter::new(io::stdout().lock()),
    )?;
    Ok(output::exit_code(output, diagnosis, policy))
}
