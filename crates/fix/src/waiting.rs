//! Tells the user what a long wait is for.

use crate::context::FixContext;
use crate::error::Result;
use std::time::Duration;
use swarm_terminal::{Console, MessageKind};

/// How long a wait may last without a word.
pub(crate) const SILENCE: Duration = Duration::from_secs(8);
/// How long a loop keeps a new reason to itself. Most waits are over by then.
const BEFORE_NEWS: Duration = Duration::from_secs(2);
const BEFORE_REPETITION: Duration = Duration::from_secs(30);

/// The pauses of one loop that waits for the swarm.
pub(crate) struct PollTimer<'a> {
    context: &'a FixContext<'a>,
    console: &'a Console,
    verb: &'static str,
    /// When the loop began or last spoke. `None` if it speaks at its first pause.
    silent_since: Option<Duration>,
    /// The last reason that it gave, without its numbers.
    said: String,
}

impl<'a> PollTimer<'a> {
    pub(crate) fn begin(context: &'a FixContext<'a>, console: &'a Console) -> Self {
        Self {
            context,
            console,
            verb: "waiting",
            silent_since: Some(context.system.uptime()),
            said: String::new(),
        }
    }

    /// For a wait after the symptom has gone, which gives its reason at once.
    pub(crate) fn watching(context: &'a FixContext<'a>, console: &'a Console) -> Self {
        Self {
            verb: "watching",
            silent_since: None,
            ..Self::begin(context, console)
        }
    }

    /// `why` is a clause that says what is not as it should be yet. Fails as soon as a signal arrives.
    pub(crate) async fn pause(&mut self, time: Duration, why: &str) -> Result<()> {
        let now = self.context.system.uptime();
        let reason = why.replace(|char: char| char.is_ascii_digit(), "");
        let silence = if reason == self.said {
            BEFORE_REPETITION
        } else {
            BEFORE_NEWS
        };
        if self.silent_since.is_none_or(|since| now >= since + silence) {
            let message = format!("Still {}: {why}.", self.verb);
            self.console.say(MessageKind::Plain, &message);
            (self.silent_since, self.said) = (Some(now), reason);
        }
        self.context.pause(time).await
    }
}
