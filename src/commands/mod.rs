//! The bodies of the commands: what is between the command line and the exit code.

mod bundles;
mod complete;
mod demo;
mod explain;
mod files;
mod info;
pub mod output;
mod report;
mod rules;
mod show;
mod timeline;
mod version;
mod why;

pub use rules::trial::test as test_rules;

use crate::cli::{Command, Document, When};
use crate::report::MATRIX_SCHEMA;
use std::io::{self, Write};
use std::time::Instant;
use swarm_examine::fleet;
use swarm_os::container;
use swarm_os::watchdog;
use swarm_rules::{answer_schema, facts_schema};
use swarm_terminal::error::ExpectedError;
use swarm_terminal::exit::ExitCode;
use swarm_terminal::{Console, Stream, Terminal};

/// Runs a command and returns its exit code. `began` is when the process started.
pub fn execute(command: Command, began: Instant) -> Result<ExitCode, ExpectedError> {
    if let Command::Run(chosen) = &command
        && let Some(files) = files::NamedFiles::find(chosen)?
    {
        return files.run(chosen, began);
    }

    if command.is_about_this_host() {
        container::use_host();
        reserve_descriptors();
    }
    if let Some(source) = command.live_source() {
        to_the_end(swarm_examine::sudo::ensure_same_engine(source))?;
    }

    match command {
        Command::Run(chosen) => report::run(&chosen, began),
        Command::Why(question) => why::why(&question),
        Command::Show(asked) => show::show(&asked),
        Command::Mcp(scope) => interruptible(swarm_mcp::serve(&scope)),
        Command::Timeline(asked) => timeline::timeline(&asked),
        Command::Fix(fix) => report::fix(fix, began),
        Command::Undo {
            receipt,
            source,
            receipts,
            confirmation,
        } => report::undo(receipt.as_deref(), &source, &receipts, &confirmation),
        Command::Backup(backup) => to_the_end(swarm_fix::backup::save(&backup, &console())),
        Command::Restore(restore) => to_the_end(swarm_fix::backup::restore(&restore, &console())),
        Command::History(receipts) => report::history(&receipts),
        Command::Preflight(preflight) => report::preflight(&preflight, began),
        Command::Demo {
            command,
            fix: true,
            yes,
            output,
            ..
        } => demo::repair(command, yes, &output, began),
        Command::Demo {
            command,
            name,
            output,
            ..
        } => demo::demonstrate(command, name.as_deref(), &output, began),
        Command::Merge(merge) => interruptible(async { report::merge(&merge, began) }),
        Command::Serve(serve) => report::serve(&serve),
        Command::Matrix(matrix) => bundles::matrix(&matrix),
        Command::Collect(collect) => bundles::collect(&collect),
        Command::Diff(diff) => interruptible(async { bundles::diff(&diff) }),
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
        Command::Relay(relay) => to_the_end(fleet::relay(&relay)),
        Command::CollectHost(collect) => {
            container::enter_host()?;
            interruptible(fleet::collect_as_lines(&collect))
        }
    }
}

fn console() -> Console {
    Console::new(Terminal::stdout(When::Auto), Stream::Output)
}

/// Grows the table of file descriptors before threads share it: afterwards the kernel waits for an RCU grace period each time that it
/// doubles the table (`expand_fdtable`), and probes of many nodes open hundreds of sockets.
fn reserve_descriptors() {
    // With a lower limit the table grows when it has to.
    drop(rustix::io::fcntl_dupfd_cloexec(io::stderr(), 1023));
}

/// Waits for the end of some work, or for the user to interrupt it. One thread is enough: the time goes into waiting.
fn interruptible(
    work: impl Future<Output = Result<ExitCode, ExpectedError>>,
) -> Result<ExitCode, ExpectedError> {
    interruptible_with(ExitCode::Terminated, work)
}

/// The same, with another exit code where SIGTERM finds the work busy.
fn interruptible_with(
    busy: ExitCode,
    work: impl Future<Output = Result<ExitCode, ExpectedError>>,
) -> Result<ExitCode, ExpectedError> {
    let failed = |error| ExpectedError::usage(format!("cannot handle signals: {error}"));
    watchdog::start(busy).map_err(failed)?;
    to_the_end(async {
        let signalled = watchdog::signalled().map_err(failed)?;
        // Where the work is dropped, it removes what it has created.
        tokio::select! {
            biased;
            outcome = work => outcome,
            code = signalled => Ok(code),
        }
    })
}

/// Waits for the end of some work that handles signals itself.
fn to_the_end<T>(work: impl Future<Output = Result<T, ExpectedError>>) -> Result<T, ExpectedError> {
    let runtime = tokio::runtime::Builder::new_current_thread()
        .enable_all()
        .build()
        .map_err(|error| ExpectedError::usage(format!("cannot start: {error}")))?;
    let outcome = runtime.block_on(fleet::sharing_connections(work));
    // A read that hangs in a dead file system must not keep the process alive.
    runtime.shutdown_background();
    outcome
}

/// Writes to standard output. A reader that closes it early, such as `head`, is not an error.
fn print(write: impl FnOnce(&mut dyn Write) -> io::Result<()>) -> Result<ExitCode, ExpectedError> {
    let mut out = io::BufWriter::new(io::stdout().lock());
    match write(&mut out).and_then(|()| out.flush()) {
        Err(error) if error.kind() != io::ErrorKind::BrokenPipe => Err(ExpectedError::usage(
            format!("cannot write to standard output: {error}"),
        )),
        _ => Ok(ExitCode::Healthy),
    }
}
