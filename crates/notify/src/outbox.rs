//! What one channel has been sent and is still to get. It is kept in a file, so a restart repeats and loses nothing.

use crate::channel::{Channel, Outlook};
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
/// With so many changes waiting, further ones are noticed only once there is room again.
const MAX_WAITING: usize = 5_000;
const LONGEST_PAUSE: Duration = Duration::from_secs(300);
/// After so many rejections in a row, only the next change leads to another try.
const MAX_REJECTIONS: u32 = 10;

#[derive(Serialize, Deserialize)]
struct State {
    format: u32,
    causes: Tracker,
    waiting: Vec<Event>,
    /// Whether the last attempt to write the file failed.
    #[serde(skip)]
    is_unsaved: bool,
}

pub(crate) struct Outbox {
    /// `None` where the file must not be overwritten.
    path: Option<PathBuf>,
    state: Mutex<State>,
    has_mail: Condvar,
}

impl Outbox {
    /// Goes on from the file, or without it: a broken disk is just what has to be reported.
    pub(crate) fn open(path: &Path) -> Self {
        let stored = read(path).inspect_err(|error| {
            notice(&format!(
                "cannot use {}: {error}; messages may be repeated after a restart",
                path.display()
            ));
        });
        let path = stored.is_ok().then(|| path.to_owned());
        let empty = || State {
            format: FORMAT,
            causes: Tracker::default(),
            waiting: Vec::new(),
            is_unsaved: false,
        };
        let outbox = Self {
            path,
            state: Mutex::new(stored.ok().flatten().unwrap_or_else(empty)),
            has_mail: Condvar::new(),
        };
        outbox.save(&mut outbox.state());
        outbox
    }

    fn state(&self) -> MutexGuard<'_, State> {
        self.state.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// A full disk is worth a message, so sending goes on without the file.
    fn save(&self, state: &mut State) {
        let Some(path) = &self.path else { return };
        let written = write(path, state);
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
        let mut state = self.state();
        let events = if state.waiting.len() < MAX_WAITING {
            state.causes.observe(diagnosis, rules)
        } else {
            Vec::new()
        };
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

    /// Waits until more than so many changes are waiting.
    fn wait_for_more_than(&self, changes: usize) -> MutexGuard<'_, State> {
        self.has_mail
            .wait_while(self.state(), |state| state.waiting.len() <= changes)
            .unwrap_or_else(PoisonError::into_inner)
    }

    fn deliver(&self, channel: &Channel) {
        let (mut pause, mut rejections) = (channel.interval(), 0);
        loop {
            let state = self.wait_for_more_than(0);
            let ((count, body), waiting) = (channel.message(&state.waiting), state.waiting.len());
            drop(state);
            let Err(refusal) = channel.send(body) else {
                let mut state = self.state();
                state.waiting.drain(..count);
                self.save(&mut state);
                drop(state);
                (pause, rejections) = (channel.interval(), 0);
                std::thread::sleep(pause);
                continue;
            };
            let warn = |next: &str| {
                notice(&format!(
                    "cannot notify {channel}: {}; {next}",
                    refusal.reason
                ))
            };
            rejections = match refusal.outlook {
                Outlook::Gone => {
                    return warn("its URL is no longer valid, so nothing more is sent to it");
                }
                Outlook::Rejected => rejections + 1,
                Outlook::Temporary => 0,
            };
            if rejections >= MAX_REJECTIONS {
                warn("check its URL; trying again at the next change");
                drop(self.wait_for_more_than(waiting));
                continue;
            }
            pause = (pause * 2).min(LONGEST_PAUSE).max(refusal.retry_after);
            warn(&format!("trying again in {} s", pause.as_secs()));
            std::thread::sleep(pause);
        }
    }
}

/// The stored state; `None` where there is none, or where a damaged file was set aside.
fn read(path: &Path) -> io::Result<Option<State>> {
    #[derive(Deserialize)]
    struct Version {
        format: u32,
    }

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

fn write(path: &Path, state: &State) -> io::Result<()> {
    if let Some(folder) = path.parent() {
        std::fs::DirBuilder::new()
            .recursive(true)
            .mode(0o700)
            .create(folder)?;
    }
    swarm_os::atomic_file::write(path, |out| Ok(serde_json::to_writer(out, state)?))?;
    std::fs::set_permissions(path, std::fs::Permissions::from_mode(0o600))
}
