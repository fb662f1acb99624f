//! Sends a message when a root cause appears, and one when it is gone.
//!
//! Start at [`Notifier`], which is given each new diagnosis. For each URL it has an `Outbox`, whose `Tracker` decides which
//! changes are worth a message. The outbox keeps them in a file until its `Channel` has delivered them.

mod channel;
mod outbox;
mod tracker;

use channel::Channel;
use outbox::Outbox;
use std::collections::BTreeSet;
use std::path::Path;
use std::sync::Arc;
use swarm_diagnosis::judge::Diagnosis;
use swarm_model::Severity;
use swarm_options::Notify;
use swarm_terminal::error::ExpectedError;
use swarm_terminal::exit::FailOn;
use tracker::Rules;

/// A longer `--notify-after` counts as one day.
const MAX_NOTIFY_AFTER_SECONDS: u64 = 24 * 60 * 60;

/// Notifies all channels. Each has its own thread, so a slow one delays neither a run nor another channel.
pub struct Notifier {
    outboxes: Vec<Arc<Outbox>>,
    rules: Rules,
}

impl Notifier {
    /// Opens the channels, and resumes the deliveries that an earlier process has not finished.
    ///
    /// # Errors
    /// If a URL is wrong, or a test message is not accepted.
    pub fn start(
        options: &Notify,
        fail_on: FailOn,
        state_dir: &Path,
    ) -> Result<Self, ExpectedError> {
        let mut outboxes = Vec::new();
        for url in configured_urls(options) {
            let channel = Channel::new(&url)
                .map_err(|why| ExpectedError::usage(format!("--notify: {why}")))?;
            if options.notify_test {
                send_test(&channel)?;
            }
            // The URL is a secret, so the file is named after the start of its digest.
            let path = state_dir.join(format!("notified-{:.16}.json", swarm_os::sha256::of(url)));
            outboxes.push(start_outbox(&path, channel)?);
        }
        if options.notify_test && outboxes.is_empty() {
            return Err(ExpectedError::usage(
                "--notify-test needs --notify or SWARM_DOCTOR_NOTIFY",
            ));
        }

        let lowest = if fail_on == FailOn::Warning {
            Severity::Warning
        } else {
            Severity::Error
        };
        Ok(Self {
            outboxes,
            rules: Rules {
                lowest,
                seconds: options.notify_after.as_secs().min(MAX_NOTIFY_AFTER_SECONDS) as i64,
            },
        })
    }

    /// Whether any channel is configured.
    pub fn is_active(&self) -> bool {
        !self.outboxes.is_empty()
    }

    /// Queues a message for each root cause that has appeared or gone.
    pub fn observe(&self, diagnosis: &Diagnosis) {
        for outbox in &self.outboxes {
            outbox.observe(diagnosis, self.rules);
        }
    }
}

/// The URLs of `--notify`, or else the one in the environment.
fn configured_urls(options: &Notify) -> BTreeSet<String> {
    let mut urls: BTreeSet<String> = options.urls.iter().cloned().collect();
    if urls.is_empty()
        && let Ok(url) = std::env::var("SWARM_DOCTOR_NOTIFY")
        && !url.is_empty()
    {
        urls.insert(url);
    }
    urls
}

fn start_outbox(path: &Path, channel: Channel) -> Result<Arc<Outbox>, ExpectedError> {
    let outbox = Arc::new(Outbox::open(path));
    Arc::clone(&outbox).deliver_to(channel).map_err(|error| {
        ExpectedError::usage(format!("cannot start to send notifications: {error}"))
    })?;
    Ok(outbox)
}

fn send_test(channel: &Channel) -> Result<(), ExpectedError> {
    // Sending starts its own runtime, which is not allowed on a thread that already has one.
    let sent =
        std::thread::scope(|scope| scope.spawn(|| channel.send(channel.test_message())).join());
    sent.unwrap_or_else(|panic| std::panic::resume_unwind(panic))
        .map_err(|refusal| {
            ExpectedError::usage(format!(
                "cannot notify {channel}: {}; check its URL",
                refusal.reason
            ))
        })
}
