//! Ends the process after a signal, even if the thread that normally handles signals is busy or blocked.

use std::io;
use std::path::{Path, PathBuf};
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Mutex, MutexGuard, PoisonError};
use std::time::Duration;
use swarm_terminal::exit::ExitCode;
use tokio::signal::unix::{SignalKind, signal};

/// How long the process gets to end by itself.
const EXIT_GRACE: Duration = Duration::from_millis(300);

static IS_PLUGIN: AtomicBool = AtomicBool::new(false);
static LEFTOVERS: Mutex<Vec<Leftover>> = Mutex::new(Vec::new());

/// Something that the process must not leave behind.
#[derive(Clone, PartialEq)]
enum Leftover {
    /// A file that is not complete.
    File(PathBuf),
    /// Something on other hosts, which only the work itself can remove.
    Remote,
}

/// Registers a leftover with the watchdog until the guard is dropped.
pub struct Guard(Leftover);

impl Guard {
    /// Makes the watchdog remove this file before it exits.
    pub fn file(path: &Path) -> Self {
        Self::new(Leftover::File(path.to_owned()))
    }

    /// Keeps the watchdog from exiting while something has to be cleaned up on other hosts.
    pub fn remote() -> Self {
        Self::new(Leftover::Remote)
    }

    fn new(leftover: Leftover) -> Self {
        lock_leftovers().push(leftover.clone());
        Self(leftover)
    }
}

impl Drop for Guard {
    fn drop(&mut self) {
        let mut leftovers = lock_leftovers();
        if let Some(index) = leftovers.iter().position(|other| *other == self.0) {
            leftovers.remove(index);
        }
    }
}

fn lock_leftovers() -> MutexGuard<'static, Vec<Leftover>> {
    LEFTOVERS.lock().unwrap_or_else(PoisonError::into_inner)
}

/// Makes the watchdog exit with the codes of a monitoring plugin.
pub fn exit_as_plugin() {
    IS_PLUGIN.store(true, Ordering::Relaxed);
}

/// Handles SIGINT, SIGTERM and SIGHUP from now on. The future ends with the exit code for the first of them.
pub fn signalled() -> io::Result<impl Future<Output = ExitCode> + Send> {
    let mut interrupted = signal(SignalKind::interrupt())?;
    let mut terminated = signal(SignalKind::terminate())?;
    let mut hung_up = if ignores_hangup() {
        None
    } else {
        Some(signal(SignalKind::hangup())?)
    };

    Ok(async move {
        tokio::select! {
            _ = interrupted.recv() => ExitCode::Interrupted,
            _ = terminated.recv() => ExitCode::Terminated,
            Some(()) = async { hung_up.as_mut()?.recv().await } => ExitCode::HungUp,
        }
    })
}

/// Whether the process is meant to outlive its terminal, as under `nohup`.
fn ignores_hangup() -> bool {
    let status = std::fs::read_to_string("/proc/self/status").unwrap_or_default();
    let mask = status
        .lines()
        .find_map(|line| u64::from_str_radix(line.strip_prefix("SigIgn:")?.trim(), 16).ok());
    // `SigIgn` is the mask of ignored signals, in which signal 1 is the lowest bit.
    mask.is_some_and(|mask| mask & (1 << (libc::SIGHUP - 1)) != 0)
}

/// Starts the watchdog; `terminated` is its exit code after SIGTERM.
pub fn start(terminated: ExitCode) -> io::Result<()> {
    let runtime = tokio::runtime::Builder::new_current_thread()
        .enable_io()
        .build()?;
    let signalled = {
        let _entered = runtime.enter();
        signalled()?
    };

    // If no thread can be started, signals are still handled between the steps of the work.
    let thread = std::thread::Builder::new().name("watchdog".into());
    let _ = thread.spawn(move || {
        let code = match runtime.block_on(signalled) {
            ExitCode::Terminated => terminated,
            code => code,
        };
        clean_up_and_exit(code);
    });
    Ok(())
}

fn clean_up_and_exit(code: ExitCode) {
    // The lock is held until the exit, so that no further leftover is registered.
    let leftovers = wait_for_remote_cleanup();
    for leftover in leftovers.iter() {
        if let Leftover::File(path) = leftover {
            // The file may have been renamed just now.
            let _ = std::fs::remove_file(path);
        }
    }

    let number = if IS_PLUGIN.load(Ordering::Relaxed) {
        code.of_plugin()
    } else {
        code.number()
    };
    std::process::exit(number.into());
}

/// Waits for [`EXIT_GRACE`], and then for as long as something is left on other hosts.
fn wait_for_remote_cleanup() -> MutexGuard<'static, Vec<Leftover>> {
    loop {
        std::thread::sleep(EXIT_GRACE);
        let leftovers = lock_leftovers();
        if !leftovers.contains(&Leftover::Remote) {
            return leftovers;
        }
    }
}
