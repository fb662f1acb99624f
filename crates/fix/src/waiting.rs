//! Tells the user what a long wait is for.

use crate::context::FixContext;
use crate::error::Result;
use std::time::Duration;
use swarm_terminal::{Console, MessageKind};

/// How long a wait may last without a word.
pub(crate) const SILENCE: Duration = Duration::from_secs(8);
const BETWEEN_MESSAGES: Duration = Duration::from_secs(30);

/// The pauses of one loop that waits for the swarm.
pub(crate) struct PollTimer<'a> {
    context: &'a FixContext<'a>,
    console: &'a Console,
    next_message_at: Duration,
}

impl<'a> PollTimer<'a> {
    pub(crate) fn begin(context: &'a FixContext<'a>, console: &'a Console) -> Self {
        Self {
            context,
            console,
            next_message_at: context.system.uptime() + SILENCE,
        }
    }

    /// `why` is a clause that says what is not as it should be yet. Fails as soon as a signal arrives.
    pub(crate) async fn pause(&mut self, time: Duration, why: &str) -> Result<()> {
        let now = self.context.system.uptime();
        if now >= self.next_message_at {
            self.console
                .say(MessageKind::Plain, &format!("Still waiting: {why}."));
            self.next_message_at = now + BETWEEN_MESSAGES;
        }
        self.context.pause(time).await
    }
}
