//! Asks for the unlock key and the join token.

use super::{Session, Stage};
use crate::{FixContext, Plan};
use std::io::IsTerminal as _;
use swarm_collect::Secret;
use swarm_model::Step;
use swarm_model::remedies::rejoin::role_name;

impl Session<'_> {
    /// Asks for the secrets that a plan needs.
    pub(super) async fn secrets(&self, plan: &Plan, context: &mut FixContext<'_>) {
        for step in &plan.here {
            match step {
                Step::Unlock { .. } => {
                    context.key = self.secret("Unlock key:", self.fixing.key_stdin).await
                }
                Step::Join { manager, .. } => {
                    let (here, role) = (&context.here, role_name(*manager));
                    let question = format!(
                        "{here} has to join again. Token from `docker swarm join-token -q {role}`:"
                    );
                    context.token = self.secret(&question, self.fixing.token_stdin).await
                }
                _ => {}
            }
        }
    }

    /// The unlock key for a manager that a fix will restart. A run asks for it once.
    pub(super) async fn key_for_restart(
        &self,
        manager: &str,
    ) -> crate::error::Result<Option<&Secret>> {
        if self.unlock_key.get().is_none() && !self.fixing.dry_run {
            if !self.fixing.key_stdin {
                let how = if self.permission.yes {
                    "; pass it with --key-stdin"
                } else {
                    ""
                };
                self.console.say(swarm_terminal::MessageKind::Plain, &format!("Autolock is on, so a restart of {manager} needs the key from `docker swarm unlock-key`{how}."));
            }
            let key = self
                .interrupts
                .unless_caught(self.secret("Unlock key:", self.fixing.key_stdin))
                .await?;
            self.unlock_key
                .get_or_init(|| key.filter(|key| !key.0.trim().is_empty()));
        }
        Ok(self.unlock_key.get().and_then(Option::as_ref))
    }

    /// A secret from the terminal or standard input; never from the command line, which other users can read.
    async fn secret(&self, question: &str, piped: bool) -> Option<Secret> {
        if let Stage::Recorded(replay) = self.stage {
            self.console.say(
                swarm_terminal::MessageKind::Plain,
                &format!("{question} (from the recording)"),
            );
            return replay.token();
        }
        if piped {
            let mut line = String::new();
            return std::io::stdin()
                .read_line(&mut line)
                .ok()
                .map(|_| Secret(line));
        }
        if self.permission.yes || !std::io::stdin().is_terminal() {
            return None;
        }
        self.console.secret(question).await.map(Secret)
    }
}
