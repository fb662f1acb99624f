//! Catches SIGINT, SIGTERM and SIGHUP during a fix. The current operation then finishes, the fix is rolled back, and the
//! process exits with the code of the signal.

use std::cell::Cell;
use std::fmt;
use std::rc::Rc;
use swarm_terminal::exit::ExitCode;
use tokio::signal::unix::{SignalKind, signal};
use tokio::sync::Notify;

/// A signal that asks swarm-doctor to end.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Signal {
    /// SIGHUP: the terminal is gone.
    Hangup,
    /// SIGINT: Ctrl-C.
    Interrupt,
    /// SIGTERM.
    Terminate,
}

impl Signal {
    /// The exit code of a process that this signal has ended.
    pub fn exit_code(self) -> ExitCode {
        match self {
            Self::Hangup => ExitCode::HungUp,
            Self::Interrupt => ExitCode::Interrupted,
            Self::Terminate => ExitCode::Terminated,
        }
    }
}

impl fmt::Display for Signal {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::Hangup => "SIGHUP",
            Self::Interrupt => "SIGINT",
            Self::Terminate => "SIGTERM",
        })
    }
}

/// Remembers the first signal. Clones share their state.
#[derive(Clone, Default)]
pub struct Interrupts {
    first: Rc<Cell<Option<Signal>>>,
    arrival: Rc<Notify>,
}

impl Interrupts {
    /// Catches signals while `work` runs. Otherwise a signal would end the process in the middle of an operation.
    ///
    /// # Errors
    /// If the handlers cannot be installed.
    pub(super) async fn during<T>(&self, work: impl Future<Output = T>) -> std::io::Result<T> {
        let mut hangup = signal(SignalKind::hangup())?;
        let mut interrupt = signal(SignalKind::interrupt())?;
        let mut terminate = signal(SignalKind::terminate())?;

        let mut work = std::pin::pin!(work);
        loop {
            let signal = tokio::select! {
                biased;
                Some(()) = hangup.recv() => Signal::Hangup,
                Some(()) = interrupt.recv() => Signal::Interrupt,
                Some(()) = terminate.recv() => Signal::Terminate,
                result = &mut work => return Ok(result),
            };
            self.raise(signal);
        }
    }

    /// Runs `work`, but abandons it if a signal arrives. So `work` must not change anything.
    pub(super) async fn unless_interrupted<T>(
        &self,
        work: impl Future<Output = T>,
    ) -> Result<T, Signal> {
        tokio::select! {
            result = work => Ok(result),
            signal = self.wait() => Err(signal),
        }
    }

    /// Records a signal.
    pub fn raise(&self, signal: Signal) {
        if self.first.get().is_none() {
            self.first.set(Some(signal));
        }
        self.arrival.notify_waiters();
    }

    /// The first signal, if one has arrived.
    pub fn caught(&self) -> Option<Signal> {
        self.first.get()
    }

    /// Waits for a signal.
    pub async fn wait(&self) -> Signal {
        loop {
            // Subscribe before looking, so that a signal between the two is not missed.
            let notified = self.arrival.notified();
            if let Some(signal) = self.caught() {
                return signal;
            }
            notified.await;
        }
    }
}
