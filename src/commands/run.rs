//! `run`: examines this node, all nodes or saved bundles, and prints the report. With `--fix` it hands over to [`super::fix`].

use super::fix::fix_and_report;
use super::output::{
    console_beside_report, print_live_report, print_report, print_stats, stderr_console,
};
use super::repeat::{examine_until_passed, watch_changes};
use super::runtime::{block_on, block_on_interruptibly};
use crate::cli::{Format, Run, RunCommand, Via};
use crate::watch::outlast_probation;
use clap::ValueEnum as _;
use std::io::{self, IsTerminal as _};
use std::time::Instant;
use swarm_diagnosis::Examination;
use swarm_diagnosis::judge::Diagnosis;
use swarm_diagnosis::policy::Policy;
use swarm_examine::{Inquiry, Logins};
use swarm_facts::Vantage;
use swarm_fix::{Level, Plan, Scope};
use swarm_notify::Notifier;
use swarm_terminal::error::ExpectedError;
use swarm_terminal::exit::{ExitCode, FailOn};
use swarm_terminal::{Console, MessageKind};

/// What a run does with its findings.
enum Mode {
    /// Print them. If `--fix` cannot reach the other nodes, also print the command to run on each.
    Report,
    /// Apply their remedies, or show the plans of a dry run.
    Fix,
}

pub(super) fn execute(command: &RunCommand, started: Instant) -> Result<ExitCode, ExpectedError> {
    let run = &command.run;
    reject_detached_fix_level(command)?;
    let policy = load_policy(command)?;

    let wants_notifications = run.notify.notify_test || !run.notify.urls.is_empty();
    if wants_notifications && run.watch.is_none() {
        return Err(ExpectedError::usage(
            "--notify needs --watch, such as --watch 30s",
        ));
    }

    let level = run.fix.flatten();
    match choose_mode(run)? {
        Mode::Report => block_on_interruptibly(examine_and_report(run, &policy, started)),
        Mode::Fix if command.force_new_cluster => {
            // The option itself names a destructive fix. That fix still asks for its confirmation.
            let level = level.or(Some(Level::Destructive));
            block_on(fix_and_report(
                run,
                level,
                Scope::NewCluster,
                &policy,
                started,
            ))
        }
        Mode::Fix => block_on(fix_and_report(
            run,
            level,
            Scope::Everything,
            &policy,
            started,
        )),
    }
}

/// Whether the user typed `--fix` without a level.
fn has_bare_fix(run: &Run) -> bool {
    run.fix == Some(None)
}

/// In `--fix safe`, clap takes the level for the name of a check.
fn reject_detached_fix_level(command: &RunCommand) -> Result<(), ExpectedError> {
    if has_bare_fix(&command.run)
        && let [level] = command.checks.as_slice()
        && Level::from_str(level, false).is_ok()
    {
        return Err(ExpectedError::usage(format!(
            "a level follows --fix with an equals sign: --fix={level}"
        )));
    }
    Ok(())
}

fn load_policy(command: &RunCommand) -> Result<Policy, ExpectedError> {
    let run = &command.run;
    let error = match Policy::of(&run.gate, &command.checks) {
        Ok(policy) => return Ok(policy.with_sites(run.sites).covering(command.coverage)),
        Err(error) => error,
    };

    // If the policy loads without the only argument, that argument is wrong. Unless it looks like an ID (`/`) or an exclusion
    // (`!`), the user has probably named a service instead of a check.
    if let [name] = command.checks.as_slice()
        && !name.contains(['/', '!'])
        && Policy::of(&run.gate, &[]).is_ok()
    {
        return Err(ExpectedError::usage(format!(
            "{error}; to ask about a service, stack or node: swarm-doctor why {}",
            swarm_model::shell_quote(name)
        )));
    }
    Err(error)
}

fn choose_mode(run: &Run) -> Result<Mode, ExpectedError> {
    let only_plans = run.fixing.dry_run || run.fixing.emit_script.is_some();
    if !run.fleet.all_nodes {
        let wants_fix = run.fix.is_some() || only_plans;
        return Ok(if wants_fix { Mode::Fix } else { Mode::Report });
    }

    if run.fix.is_some() && !only_plans && can_fix_other_nodes(run) {
        return Ok(Mode::Fix);
    }
    if only_plans || run.fixing.yes {
        return Err(ExpectedError::usage(
            "with --all-nodes, fixes need --fix and ssh; --dry-run and --emit-script work only on one node",
        ));
    }
    Ok(Mode::Report)
}

/// Fixes on other nodes need ssh and consent. A script that gives no consent gets a command for each node instead.
fn can_fix_other_nodes(run: &Run) -> bool {
    let can_get_consent = run.fixing.yes || io::stdin().is_terminal();
    match run.fleet.via {
        // A level, as in `--fix=safe`, also counts as a request to fix over ssh.
        Via::Ssh => can_get_consent || !has_bare_fix(run),
        // With an image, the nodes may be reached through a service instead of ssh.
        Via::Auto => can_get_consent && run.fleet.image.is_none(),
        Via::Swarm => false,
    }
}

async fn examine_and_report(
    run: &Run,
    policy: &Policy,
    started: Instant,
) -> Result<ExitCode, ExpectedError> {
    let state_dir = &run.fixing.receipts.state_dir;
    let notifier = match run.watch {
        Some(_) => Some(Notifier::start(&run.notify, policy.fail_on, state_dir)?),
        None => None,
    };
    let console = console_beside_report(&run.output);
    let is_repeated = run.wait.is_some() || run.watch.is_some();
    let inquiry = Inquiry {
        shows_progress: run.output.wants_progress(),
        logins: if is_repeated {
            Logins::IfConfigured
        } else {
            super::logins(&run.output, &console)
        },
        receipts: Some(swarm_fix::receipts_in(state_dir)),
        ..Inquiry::of_run(run)
    };
    let examine = async || {
        let Examination {
            snapshot,
            diagnosis,
            ..
        } = inquiry.examine(policy).await?.examination;
        if let Some(notifier) = &notifier {
            notifier.observe(&diagnosis);
        }
        // Freeing the facts of thousands of nodes takes a while, and the report need not wait for it.
        let _ = std::thread::Builder::new().spawn(move || drop(snapshot));
        Ok(diagnosis)
    };

    // A monitor asks again soon, and gives up on a slow answer.
    let is_monitor = matches!(run.output.format, Format::Nagios | Format::Prometheus)
        || policy.fail_on == FailOn::Never;
    let diagnosis = if is_repeated || is_monitor || !run.bundle.is_empty() {
        examine_until_passed(&examine, policy, run.wait, &run.output).await?
    } else {
        outlast_probation(&examine, policy, &stderr_console(&run.output)).await?
    };

    let is_about_this_node =
        inquiry.is_about_this_host() && diagnosis.header.vantage == Vantage::Node;
    let code = if is_about_this_node {
        print_live_report(&diagnosis, policy, &run.output, started)?
    } else {
        print_report(&diagnosis, policy, &run.output, started)?
    };

    // `--fix` gets here only with `--all-nodes`, when it cannot fix the other nodes itself.
    if run.fix.is_some() {
        print_fix_command_for_each_node(&diagnosis, &console);
    }
    if run.stats {
        print_stats(&diagnosis, &run.output);
    }

    match run.watch {
        Some(interval) => watch_changes(examine, diagnosis, interval, policy, &run.output).await,
        None => Ok(code),
    }
}

fn print_fix_command_for_each_node(diagnosis: &Diagnosis, console: &Console) {
    let header = &diagnosis.header;
    let nodes = if header.members.is_empty() {
        std::slice::from_ref(&header.host)
    } else {
        &header.members
    };

    for node in nodes {
        for plan in Plan::all(diagnosis, node) {
            if !plan.here.is_empty() {
                let text = format!("On {node}: sudo swarm-doctor fix {}", plan.finding.check);
                console.say(MessageKind::Plain, &text);
            }
        }
    }
}
