//! Sends a message when a root cause appears, and one when it is gone.

mod channel;
mod outbox;
mod tracker;

use channel::Channel;
use outbox::Outbox;
use std::path::Path;
use std::sync::Arc;
use swarm_diagnosis::judge::Diagnosis;
use swarm_model::Severity;
use swarm_options::Notify;
use swarm_terminal::error::ExpectedError;
use swarm_terminal::exit::FailOn;
use tracker::Rules;

/// The channels. Each delivers on a thread of its own, so a slow one delays neither a run nor another channel.
pub struct Notifier {
    outboxes: Vec<Arc<Outbox>>,
    rules: Rules,
}

impl Notifier {
    /// Opens the channels of the options, or else that of the environment, and goes on where an earlier process stopped.
    ///
    /// # Errors
    /// If a URL is wrong, or a test message is not accepted.
    pub fn start(
        options: &Notify,
        fail_on: FailOn,
        state_dir: &Path,
    ) -> Result<Self, ExpectedError> {
        let of_environment = std::env::var("SWARM_DOCTOR_NOTIFY")
            .ok()
            .filter(|url| options.urls.is_empty() && !url.is_empty());
        let mut outboxes = Vec::new();
        for url in std::collections::BTreeSet::from_iter(options.urls.iter().chain(&of_environment))
        {
            let channel = Channel::new(url)
                .map_err(|why| ExpectedError::usage(format!("--notify: {why}")))?;
            if options.notify_test {
                send_test(&channel)?;
            }
            let path = state_dir.join(format!("notified-{:.16}.json", swarm_os::sha256::of(url)));
            let failed = |error| {
                ExpectedError::usage(format!("cannot start to send notifications: {error}"))
            };
            let outbox = Arc::new(Outbox::open(&path));
            Arc::clone(&outbox).deliver_to(channel).map_err(failed)?;
            outboxes.push(outbox);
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
                seconds: options.notify_after.as_secs().min(86_400) as i64,
            },
        })
    }

    /// Whether it has any channel.
    pub fn is_active(&self) -> bool {
        !self.outboxes.is_empty()
    }

    /// Queues what has changed.
    pub fn observe(&self, diagnosis: &Diagnosis) {
        self.outboxes
            .iter()
            .for_each(|outbox| outbox.observe(diagnosis, self.rules));
    }
}

fn send_test(channel: &Channel) -> Result<(), ExpectedError> {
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
