//! What one channel has been sent and is still to get. It is kept in a file, so a restart repeats and loses nothing.

use crate::channel::Channel;
use crate::tracker::{Event, Rules, Tracker};
use diagnosis::judge::Diagnosis;
use serde::{Deserialize, Serialize};
use std::io;
use std::os::unix::fs::{DirBuilderExt as _, PermissionsExt as _};
use std::path::{Path, PathBuf};
use std::sync::{Arc, Condvar, Mutex, MutexGuard, PoisonError};
use std::time::Duration;
use terminal::error::notice;

const FORMAT: u32 = 1;
/// With so many changes waiting, further ones are noticed only once there is room again.
const MOST_WAITING: usize = 5_000;
const LONGEST_PAUSE: Duration = Duration::from_secs(300);

#[derive(Serialize, Deserialize)]
struct State {
    format: u32,
    causes: Tracker,
    waiting: Vec<Event>,
}

pub(crate) struct Outbox {
    path: PathBuf,
    state: Mutex<State>,
    has_mail: Condvar,
}

impl Outbox {
    pub(crate) fn open(path: &Path) -> io::Result<Self> {
        path.parent()
            .into_iter()
            .try_for_each(|folder| std::fs::DirBuilder::new().recursive(true).mode(0o700).create(folder))?;
        let state: State = match os::input::BASELINE.bytes(path) {
            Err(error) if error.kind() == io::ErrorKind::NotFound => {
                State { format: FORMAT, causes: Tracker::default(), waiting: Vec::new() }
            }
            content => serde_json::from_slice(&content?)?,
        };
        if state.format != FORMAT {
            return Err(io::Error::other("a newer release has written it"));
        }
        write(path, &state)?;
        Ok(Self { path: path.to_owned(), state: Mutex::new(state), has_mail: Condvar::new() })
    }

    fn state(&self) -> MutexGuard<'_, State> {
        self.state.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// A full disk is worth a message, so sending goes on without the file.
    fn save(&self, state: &State) {
        if let Err(error) = write(&self.path, state) {
            notice(&format!("cannot write {}: {error}", self.path.display()));
        }
    }

    pub(crate) fn observe(&self, diagnosis: &Diagnosis, rules: Rules) {
        let mut state = self.state();
        let events = if state.waiting.len() < MOST_WAITING {
            state.causes.observe(diagnosis, rules)
        } else {
            Vec::new()
        };
        if !events.is_empty() {
            state.waiting.extend(events);
            self.save(&state);
            self.has_mail.notify_one();
        }
    }

    /// Delivers in order, for as long as the process runs.
    pub(crate) fn deliver_to(self: Arc<Self>, channel: Channel) -> io::Result<()> {
        let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build()?;
        let mut pause = channel.interval();
        let deliver = move || loop {
            let state = self
                .has_mail
                .wait_while(self.state(), |state| state.waiting.is_empty())
                .unwrap_or_else(PoisonError::into_inner);
            let (count, body) = channel.message(&state.waiting);
            drop(state);
            match runtime.block_on(channel.send(body)) {
                Ok(()) => {
                    let mut state = self.state();
                    state.waiting.drain(..count);
                    self.save(&state);
                    pause = channel.interval();
                }
                Err(refusal) => {
                    pause = (pause * 2).min(LONGEST_PAUSE).max(refusal.retry_after);
                    notice(&format!(
                        "cannot notify {channel}: {}; trying again in {} s",
                        refusal.reason,
                        pause.as_secs()
                    ));
                }
            }
            std::thread::sleep(pause);
        };
        std::thread::Builder::new().spawn::<_, ()>(deliver).map(drop)
    }
}

fn write(path: &Path, state: &State) -> io::Result<()> {
    os::atomic_file::write(path, |out| Ok(serde_json::to_writer(out, state)?))?;
    std::fs::set_permissions(path, std::fs::Permissions::from_mode(0o600))
}
