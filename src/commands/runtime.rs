//! Runs the asynchronous work of a command. One thread is enough, because most of the time goes into waiting.

use swarm_examine::fleet;
use swarm_os::watchdog;
use swarm_terminal::error::ExpectedError;
use swarm_terminal::exit::ExitCode;

/// Runs work to its end. The work has to handle signals itself, as a fix does.
pub(super) fn block_on<T>(
    work: impl Future<Output = Result<T, ExpectedError>>,
) -> Result<T, ExpectedError> {
    let runtime = tokio::runtime::Builder::new_current_thread()
        .enable_all()
        .build()
        .map_err(|error| ExpectedError::usage(format!("cannot start: {error}")))?;
    let outcome = runtime.block_on(fleet::sharing_connections(work));

    // A read that hangs in a dead file system must not keep the process alive.
    runtime.shutdown_background();
    outcome
}

/// Runs work until it ends or a signal arrives.
pub(super) fn block_on_interruptibly(
    work: impl Future<Output = Result<ExitCode, ExpectedError>>,
) -> Result<ExitCode, ExpectedError> {
    block_on_until_signal(ExitCode::Terminated, work)
}

/// Like [`block_on_interruptibly`], but exits with `code_if_busy` if the work is too busy to react to SIGTERM.
pub(super) fn block_on_until_signal(
    code_if_busy: ExitCode,
    work: impl Future<Output = Result<ExitCode, ExpectedError>>,
) -> Result<ExitCode, ExpectedError> {
    watchdog::start(code_if_busy).map_err(signal_setup_error)?;

    block_on(async {
        let signal = watchdog::signalled().map_err(signal_setup_error)?;

        // A signal drops the work, which then removes its partial files.
        tokio::select! {
            biased;
            outcome = work => outcome,
            code = signal => Ok(code),
        }
    })
}

fn signal_setup_error(error: std::io::Error) -> ExpectedError {
    ExpectedError::usage(format!("cannot handle signals: {error}"))
}
