//! Asks for the unlock key and the join token.

use super::{Mode, Session};
use crate::context::FixContext;
use crate::error::Result;
use crate::plan::Plan;
use std::io::IsTerminal as _;
use swarm_collect::Secret;
use swarm_model::Step;
use swarm_model::remedies::rejoin::role_name;
use swarm_terminal::MessageKind;

impl Session<'_> {
    /// Asks for the secrets that a plan needs.
    pub(crate) async fn ask_for_secrets(&self, plan: &Plan, context: &mut FixContext<'_>) {
        for step in &plan.here {
            match step {
                Step::Unlock { .. } => {
                    context.key = self
                        .read_secret("Unlock key:", self.fix_options.key_stdin)
                        .await
                }
                Step::Join { manager, .. } => {
                    let here = &context.here;
                    let role = role_name(*manager);
                    let question = format!(
                        "{here} has to join again. Token from `docker swarm join-token -q {role}`:"
                    );
                    context.token = self
                        .read_secret(&question, self.fix_options.token_stdin)
                        .await
                }
                _ => {}
            }
        }
    }

    /// The unlock key for a manager that a fix will restart. A run asks for it once, and a dry run never does.
    pub(super) async fn key_for_restart(&self, manager: &str) -> Result<Option<&Secret>> {
        let has_asked = self.unlock_key.get().is_some();
        if !has_asked && !self.fix_options.dry_run {
            if !self.fix_options.key_stdin {
                self.explain_autolock(manager);
            }
            let key = self
                .interrupts
                .unless_interrupted(self.read_secret("Unlock key:", self.fix_options.key_stdin))
                .await?;
            self.unlock_key
                .get_or_init(|| key.filter(|key| !key.0.trim().is_empty()));
        }
        Ok(self.unlock_key.get().and_then(Option::as_ref))
    }

    fn explain_autolock(&self, manager: &str) {
        let how = if self.permission.yes {
            "; pass it with --key-stdin"
        } else {
            ""
        };
        let message = format!(
            "Autolock is on, so a restart of {manager} needs the key from `docker swarm unlock-key`{how}."
        );
        self.console.say(MessageKind::Plain, &message);
    }

    /// Reads a secret from the terminal or standard input. It never comes from the command line, which other users can read.
    async fn read_secret(&self, question: &str, from_stdin: bool) -> Option<Secret> {
        if let Mode::Recorded(replay) = self.mode {
            self.console.say(
                MessageKind::Plain,
                &format!("{question} (from the recording)"),
            );
            return replay.token();
        }

        if from_stdin {
            let mut line = String::new();
            std::io::stdin().read_line(&mut line).ok()?;
            return Some(Secret(line));
        }

        let is_unattended = self.permission.yes || !std::io::stdin().is_terminal();
        if is_unattended {
            return None;
        }
        self.console.secret(question).await.map(Secret)
    }
}
