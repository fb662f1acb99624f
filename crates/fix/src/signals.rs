//! Catches SIGINT, SIGTERM and SIGHUP during a fix. The current operation then finishes, the fix is rolled back, and the
//! process exits with the code of the signal.

use std::cell::Cell;
use std::fmt;
use std::rc::Rc;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use swarm_terminal::exit::ExitCode;
use swarm_terminal::{Console, MessageKind};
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
    duties: Duties,
}

/// What has to be done between a signal and the exit, as imperatives. The last one comes first.
#[derive(Clone, Default)]
struct Duties(Arc<Mutex<Vec<String>>>);

impl Duties {
    fn list(&self) -> MutexGuard<'_, Vec<String>> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }

    async fn show_at_each_ctrl_c(&self, console: &Console) -> std::io::Result<()> {
        let mut interrupt = signal(SignalKind::interrupt())?;
        while interrupt.recv().await.is_some() {
            let duties = Vec::from_iter(self.list().iter().rev().cloned());
            if !duties.is_empty() {
                console.lines(&[String::new()]);
                console.say(
                    MessageKind::Bad,
                    "Stopping. Before it exits, the doctor has to:",
                );
                console.lines(&duties);
            }
        }
        Ok(())
    }
}

impl Interrupts {
    /// Lets another thread answer Ctrl-C, because a command such as `systemctl restart` blocks this one.
    pub(super) fn answer_on(&self, console: &Console) {
        let (duties, console) = (self.duties.clone(), console.clone());
        let answer = move || {
            let runtime = tokio::runtime::Builder::new_current_thread()
                .enable_io()
                .build()?;
            runtime.block_on(duties.show_at_each_ctrl_c(&console))
        };
        // Without the thread, Ctrl-C is only answered later.
        let _ = std::thread::Builder::new().spawn(answer);
    }

    /// Notes something that a signal would leave to do.
    pub(super) fn add_duty(&self, duty: String) {
        self.duties.list().push(duty);
    }

    pub(super) fn clear_duties(&self) {
        self.duties.list().clear();
    }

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
