//! The queue of one channel. It is kept in a file, so that a restart neither repeats nor loses a message.

use crate::channel::{Channel, Outlook, Refusal};
use crate::tracker::{Event, Rules, Tracker};
use serde::{Deserialize, Serialize};
use std::io;
use std::os::unix::fs::{DirBuilderExt as _, PermissionsExt as _};
use std::path::{Path, PathBuf};
use std::sync::{Arc, Condvar, Mutex, MutexGuard, PoisonError};
use std::time::Duration;
use swarm_diagnosis::judge::Diagnosis;
use swarm_terminal::error::notice;

const FORMAT: u32 = 1;
/// While this many changes are waiting, new diagnoses are ignored.
const MAX_WAITING: usize = 5_000;
const LONGEST_PAUSE: Duration = Duration::from_secs(300);
/// After so many rejections in a row, only the next change leads to another try.
const MAX_REJECTIONS: u32 = 10;

#[derive(Serialize, Deserialize)]
struct State {
    format: u32,
    causes: Tracker,
    waiting: Vec<Event>,
    /// Whether no event quotes the log of an application. Up to release 1.3.0, any could.
    #[serde(default)]
    is_without_quotes: bool,
    /// Whether the last attempt to write the file failed.
    #[serde(skip)]
    is_unsaved: bool,
}

impl State {
    fn empty() -> Self {
        Self {
            format: FORMAT,
            causes: Tracker::default(),
            waiting: Vec::new(),
            is_without_quotes: true,
            is_unsaved: false,
        }
    }

    fn without_quotes(mut self) -> Self {
        if !self.is_without_quotes {
            let events = self.waiting.iter_mut().chain(self.causes.events_mut());
            events.for_each(Event::drop_quotes);
            self.is_without_quotes = true;
        }
        self
    }
}

pub(crate) struct Outbox {
    /// `None` if the file could not be read, and so must not be overwritten.
    path: Option<PathBuf>,
    state: Mutex<State>,
    has_mail: Condvar,
}

impl Outbox {
    /// Resumes from the file. If that fails, the outbox works without it, because a broken disk has to be reported too.
    pub(crate) fn open(path: &Path) -> Self {
        let (path, stored) = match read_state(path) {
            Ok(stored) => (Some(path.to_owned()), stored),
            Err(error) => {
                notice(&format!(
                    "cannot use {}: {error}; messages may be repeated after a restart",
                    path.display()
                ));
                (None, None)
            }
        };

        let outbox = Self {
            path,
            state: Mutex::new(stored.map_or_else(State::empty, State::without_quotes)),
            has_mail: Condvar::new(),
        };
        outbox.save(&mut outbox.lock_state());
        outbox
    }

    fn lock_state(&self) -> MutexGuard<'_, State> {
        self.state.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Writes the file. A failure is reported once and does not stop the deliveries, because users must hear of a full disk too.
    fn save(&self, state: &mut State) {
        let Some(path) = &self.path else { return };
        let written = write_state(path, state);
        if let Err(error) = &written
            && !state.is_unsaved
        {
            notice(&format!(
                "cannot write {}: {error}; messages may be repeated after a restart",
                path.display()
            ));
        }
        state.is_unsaved = written.is_err();
    }

    pub(crate) fn observe(&self, diagnosis: &Diagnosis, rules: Rules) {
        let mut state = self.lock_state();
        let events = if state.waiting.len() < MAX_WAITING {
            state.causes.observe(diagnosis, rules)
        } else {
            Vec::new()
        };
        // A write that failed is tried again even if nothing has changed.
        if !events.is_empty() || state.is_unsaved {
            state.waiting.extend(events);
            self.save(&mut state);
            self.has_mail.notify_one();
        }
    }

    /// Delivers in order, for as long as the process runs and the channel exists.
    pub(crate) fn deliver_to(self: Arc<Self>, channel: Channel) -> io::Result<()> {
        std::thread::Builder::new()
            .spawn(move || self.deliver(&channel))
            .map(drop)
    }

    /// Blocks until the queue has more than `changes` entries.
    fn wait_for_more_than(&self, changes: usize) -> MutexGuard<'_, State> {
        self.has_mail
            .wait_while(self.lock_state(), |state| state.waiting.len() <= changes)
            .unwrap_or_else(PoisonError::into_inner)
    }

    fn remove_delivered(&self, count: usize) {
        let mut state = self.lock_state();
        state.waiting.drain(..count);
        self.save(&mut state);
    }

    fn deliver(&self, channel: &Channel) {
        let mut pause = channel.interval();
        let mut rejections = 0;
        loop {
            let state = self.wait_for_more_than(0);
            let (count, body) = channel.message(&state.waiting);
            let queue_length = state.waiting.len();
            drop(state);

            let Err(refusal) = channel.send(body) else {
                self.remove_delivered(count);
                rejections = 0;
                pause = channel.interval();
                std::thread::sleep(pause);
                continue;
            };

            let warn = |next: &str| warn_of_refusal(channel, &refusal, next);
            rejections = match refusal.outlook {
                Outlook::Gone => {
                    warn("its URL is no longer valid, so nothing more is sent to it");
                    return;
                }
                Outlook::Rejected => rejections + 1,
                Outlook::Temporary => 0,
            };

            if rejections >= MAX_REJECTIONS {
                warn("check its URL; trying again at the next change");
                drop(self.wait_for_more_than(queue_length));
            } else {
                pause = (pause * 2).min(LONGEST_PAUSE).max(refusal.retry_after);
                warn(&format!("trying again in {} s", pause.as_secs()));
                std::thread::sleep(pause);
            }
        }
    }
}

fn warn_of_refusal(channel: &Channel, refusal: &Refusal, next: &str) {
    notice(&format!(
        "cannot notify {channel}: {}; {next}",
        refusal.reason
    ));
}

/// `None` if there is no file, or if it was damaged and has been set aside.
fn read_state(path: &Path) -> io::Result<Option<State>> {
    #[derive(Deserialize)]
    struct Version {
        format: u32,
    }

    // The file has no size limit of its own, and shares that of a baseline.
    let content = match swarm_os::input::BASELINE.bytes(path) {
        Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(None),
        content => content?,
    };
    if serde_json::from_slice(&content).is_ok_and(|version: Version| version.format > FORMAT) {
        return Err(io::Error::other("a newer release has written it"));
    }

    serde_json::from_slice(&content).or_else(|error| {
        let aside = path.with_extension("damaged");
        std::fs::rename(path, &aside)?;
        notice(&format!(
            "{} is damaged ({error}) and was moved to {}",
            path.display(),
            aside.display()
        ));
        Ok(None)
    })
}

fn write_state(path: &Path, state: &State) -> io::Result<()> {
    if let Some(folder) = path.parent() {
        std::fs::DirBuilder::new()
            .recursive(true)
            .mode(0o700)
            .create(folder)?;
    }
    swarm_os::atomic_file::write(path, |out| Ok(serde_json::to_writer(out, state)?))?;
    std::fs::set_permissions(path, std::fs::Permissions::from_mode(0o600))
}
