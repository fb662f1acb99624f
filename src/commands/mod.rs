//! The bodies of the commands: what is between the command line and the exit code.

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

pub use rules::trial::test as test_rules;

use crate::cli::{Command, Document};
use crate::report::MATRIX_SCHEMA;
use output::{print, stdout_console};
use runtime::{block_on, block_on_interruptibly};
use std::io;
use std::time::Instant;
use swarm_examine::fleet;
use swarm_os::container;
use swarm_rules::{answer_schema, facts_schema};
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
        container::use_host();
        reserve_descriptors();
    }
    if let Some(source) = command.live_source() {
        block_on(swarm_examine::sudo::ensure_same_engine(source))?;
    }

    match command {
        Command::Run(chosen) => run::execute(&chosen, started),
        Command::Why(question) => why::why(&question),
        Command::Show(asked) => show::show(&asked),
        Command::Mcp(scope) => block_on_interruptibly(swarm_mcp::serve(&scope)),
        Command::Timeline(asked) => timeline::timeline(&asked),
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
        Command::Demo {
            command,
            fix: true,
            yes,
            output,
            ..
        } => demo::repair(command, yes, &output, started),
        Command::Demo {
            command,
            name,
            output,
            ..
        } => demo::demonstrate(command, name.as_deref(), &output, started),
        Command::Merge(merge) => block_on_interruptibly(async { merge::execute(&merge, started) }),
        Command::Serve(serve) => serve::execute(&serve),
        Command::Matrix(matrix) => bundles::matrix(&matrix),
        Command::Collect(collect) => bundles::collect(&collect),
        Command::Diff(diff) => block_on_interruptibly(async { bundles::diff(&diff) }),
        Command::List {
            category,
            verbose,
            json,
            rules: folders,
        } => info::list(category.as_deref(), verbose, json, &folders.rules),
        Command::Explain {
            check,
            log,
            rules: folders,
        } => explain::explain(check.as_deref(), log.as_deref(), &folders.rules),
        Command::Rules(command) => rules::execute(&command),
        Command::Init { file, force } => info::init(&file, force),
        Command::Schema { of } => {
            let schema = match of {
                Document::Report => crate::report::schema(),
                Document::Matrix => MATRIX_SCHEMA.to_owned(),
                Document::Show => crate::report::SHOW_SCHEMA.to_owned(),
                Document::Facts => facts_schema(),
                Document::Answer => answer_schema(),
                Document::Timeline => crate::report::timeline_schema(),
            };
            print(|out| out.write_all(schema.as_bytes()))
        }
        Command::Completions { shell } => complete::script(shell),
        Command::Man { of } => info::man(of.as_deref()),
        Command::Version => version::version(),
        Command::Relay(relay) => block_on(fleet::relay(&relay)),
        Command::CollectHost(collect) => {
            container::enter_host()?;
            block_on_interruptibly(fleet::collect_as_lines(&collect))
        }
    }
}

/// Grows the table of file descriptors before threads share it: afterwards the kernel waits for an RCU grace period each time that it
/// doubles the table (`expand_fdtable`), and probes of many nodes open hundreds of sockets.
fn reserve_descriptors() {
    // With a lower limit the table grows when it has to.
    drop(rustix::io::fcntl_dupfd_cloexec(io::stderr(), 1023));
}
