//! Asks for the unlock key and the join token.

use super::Session;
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

    /// A secret from the terminal or standard input; never from the command line, which other users can read.
    async fn secret(&self, question: &str, piped: bool) -> Option<Secret> {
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
