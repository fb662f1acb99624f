//! Options of notifications.

use super::values;
use clap::Args;
use std::time::Duration;

/// Where to send a message when a root cause appears or is gone.
#[derive(Clone, Debug, Args)]
#[command(next_help_heading = "Repeat options")]
pub struct Notify {
    /// Send changes to ntfy, Slack, Discord or a webhook
    ///
    /// Repeatable. SWARM_DOCTOR_NOTIFY keeps a URL out of the process list. For your own ntfy server, write ntfy+https://HOST/TOPIC.
    #[arg(
        id = "notify",
        long = "notify",
        value_name = "URL",
        hide_short_help = true
    )]
    pub urls: Vec<String>,
    /// How long a root cause has to last before it is sent
    #[arg(long, value_name = "DURATION", default_value = "1m", value_parser = values::duration, hide_short_help = true)]
    pub notify_after: Duration,
    /// Send a test message first, and stop if it is not accepted
    #[arg(long, hide_short_help = true)]
    pub notify_test: bool,
}

impl Default for Notify {
    /// No notifications.
    fn default() -> Self {
        Self {
            urls: Vec::new(),
            notify_after: Duration::from_secs(60),
            notify_test: false,
        }
    }
}
