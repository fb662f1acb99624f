//! Carries out a parsed command line. [`execute`] hands each command to its module.

mod bundles;
mod complete;
mod demo;
mod explain;
mod files;
mod fix;
mod info;
mod merge;
pub mod output;
mod preflight;
mod receipts;
mod repeat;
mod rules;
mod run;
mod runtime;
mod serve;
mod show;
mod timeline;
mod version;
mod why;

pub use rules::trial::test_rules;

use crate::cli::Command;
use output::{print, stdout_console};
use runtime::{block_on, block_on_interruptibly};
use std::io;
use std::time::Instant;
use swarm_examine::fleet;
use swarm_os::container;
use swarm_terminal::error::ExpectedError;
use swarm_terminal::exit::ExitCode;

/// Runs a command and returns its exit code. `started` is when the process started.
pub fn execute(command: Command, started: Instant) -> Result<ExitCode, ExpectedError> {
    if let Command::Run(chosen) = &command
        && let Some(files) = files::NamedFiles::find(chosen)?
    {
        return files.run(chosen, started);
    }

    if command.is_about_this_host() {
        // In a container with `--pid host`, this switches to the host. Both calls must come before any thread starts.
        container::use_host();
        reserve_descriptors();
    }
    if let Some(source) = command.live_source() {
        // sudo drops `DOCKER_HOST`, so the command could otherwise examine another engine than the user has chosen.
        block_on(swarm_examine::sudo::ensure_same_engine(source))?;
    }

    match command {
        Command::Run(chosen) => run::execute(&chosen, started),
        Command::Why(question) => why::execute(&question),
        Command::Show(options) => show::execute(&options),
        Command::Mcp(scope) => block_on_interruptibly(swarm_mcp::serve(&scope, own_receipts())),
        Command::Timeline(options) => timeline::execute(&options),
        Command::Fix(fix) => fix::execute(fix, started),
        Command::Undo {
            receipt,
            source,
            receipts,
            confirmation,
        } => receipts::undo(receipt.as_deref(), &source, &receipts, &confirmation),
        Command::Backup(backup) => block_on(swarm_fix::backup::save(&backup, &stdout_console())),
        Command::Restore(restore) => {
            block_on(swarm_fix::backup::restore(&restore, &stdout_console()))
        }
        Command::History(receipts) => receipts::print_history(&receipts),
        Command::Preflight(preflight) => preflight::execute(&preflight, started),
        Command::Demo { list: true, .. } => demo::list(),
        Command::Demo {
            command,
            fix: true,
            yes,
            output,
            ..
        } => demo::play_repair(command, yes, &output, started),
        Command::Demo {
            command,
            name,
            rules,
            output,
            ..
        } => demo::demonstrate(command, name.as_deref(), &rules.rules, &output, started),
        Command::Merge(merge) => block_on_interruptibly(merge::execute(&merge, started)),
        Command::Serve(serve) => serve::execute(&serve),
        Command::Matrix(matrix) => bundles::print_matrix(&matrix),
        Command::Collect(collect) => bundles::collect(&collect),
        Command::Diff(diff) => block_on_interruptibly(bundles::print_diff(&diff)),
        Command::List {
            category,
            verbose,
            json,
            rules: folders,
        } => info::list_checks(category.as_deref(), verbose, json, &folders.rules),
        Command::Explain {
            check,
            log,
            rules: folders,
        } => explain::execute(check.as_deref(), log.as_deref(), &folders.rules),
        Command::Rules(command) => rules::execute(&command),
        Command::Init { file, force } => info::write_configuration(&file, force),
        Command::Schema { of } => info::print_schema(of),
        Command::Completions { shell } => complete::print_script(shell),
        Command::Man { of } => info::print_man_page(of.as_deref()),
        Command::Version => version::print_version(),
        Command::Relay(relay) => block_on(fleet::relay(&relay)),
        Command::CollectHost(collect) => {
            container::enter_host()?;
            block_on_interruptibly(fleet::collect_as_lines(&collect))
        }
    }
}

/// The receipts of this host, for a command that has no option for their folder.
fn own_receipts() -> swarm_examine::Receipts {
    swarm_fix::receipts_in(&swarm_options::Receipts::from_environment().state_dir)
}

/// A person who reads the report at a terminal is asked before a login to another node.
fn logins<'a>(
    output: &swarm_options::Output,
    console: &'a swarm_terminal::Console,
) -> swarm_examine::Logins<'a> {
    use std::io::IsTerminal as _;

    if io::stdin().is_terminal() && io::stdout().is_terminal() && output.wants_progress() {
        swarm_examine::Logins::AfterQuestion(console)
    } else {
        swarm_examine::Logins::IfConfigured
    }
}

/// Grows the table of file descriptors before threads share it: afterwards the kernel waits for an RCU grace period each time that it
/// doubles the table (`expand_fdtable`), and probes of many nodes open hundreds of sockets.
fn reserve_descriptors() {
    /// The highest descriptor that the usual limit of 1024 open files allows.
    const HIGH_DESCRIPTOR: i32 = 1023;

    // The copy is closed at once, but the table keeps its size. If the limit is lower, this fails and the table grows on demand.
    let _ = rustix::io::fcntl_dupfd_cloexec(io::stderr(), HIGH_DESCRIPTOR);
}
