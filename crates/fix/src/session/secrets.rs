//! Gets the unlock key and the join token.

use super::{Mode, ReachableNode, Session, Swarm};
use crate::context::FixContext;
use crate::error::Result;
use crate::node_changes::Invitation;
use crate::order::Order;
use crate::plan::Plan;
use std::io::IsTerminal as _;
use swarm_collect::Secret;
use swarm_examine::fleet::Reach;
use swarm_model::remedies::rejoin::role_name;
use swarm_model::{Change, Target};
use swarm_terminal::MessageKind;

pub(super) async fn invitation_from(
    manager: &ReachableNode,
    as_manager: bool,
    context: &FixContext<'_>,
) -> Result<Invitation> {
    match manager {
        (_, Reach::Here) => Invitation::of_this_swarm(as_manager, context).await,
        (_, Reach::Ssh(login)) => Order::Invite { as_manager }.send(login).await,
    }
}

impl Session<'_> {
    /// Gets the secrets that a plan needs. A manager that this run reaches gives the token, and the user is asked for the rest.
    pub(crate) async fn get_secrets(
        &self,
        plan: &Plan,
        swarm: &Swarm,
        context: &mut FixContext<'_>,
    ) {
        let check = &plan.finding.check;
        if plan.here.is_empty() || plan.level() > self.permission.limit_for(check) {
            return;
        }
        for step in plan.here.iter().chain(&plan.rest) {
            // With `--yes`, another node's part is confirmed by that node's name.
            let is_confirmed =
                !step.on.is(&context.here) || self.may_apply(plan.level(), check, context);
            let may_ask = plan.here.contains(step) && is_confirmed;
            match step.change {
                Change::Unlock if may_ask => {
                    context.key = self
                        .read_secret("Unlock key:", self.fix_options.key_stdin)
                        .await
                }
                Change::Join { manager, .. } if step.is_automatic() => {
                    if let Some(invitation) = self.invite(&step.on, manager, swarm, context).await {
                        context.token = Some(Secret(invitation.token));
                        let named = self.fix_options.manager.clone();
                        context.manager_addr = named.or(Some(invitation.manager));
                    } else if may_ask {
                        let question = format!(
                            "{} has to join again. Token from `docker swarm join-token -q {}`:",
                            step.on,
                            role_name(manager)
                        );
                        context.token = self
                            .read_secret(&question, self.fix_options.token_stdin)
                            .await
                    }
                }
                _ => {}
            }
        }
    }

    /// `None` if the user gives a token, or no other manager answers.
    async fn invite(
        &self,
        node: &Target,
        as_manager: bool,
        swarm: &Swarm,
        context: &FixContext<'_>,
    ) -> Option<Invitation> {
        if self.fix_options.token_stdin || matches!(self.mode, Mode::Recorded(_)) {
            return None;
        }
        let manager = swarm.manager_other_than(node)?;
        invitation_from(manager, as_manager, context).await.ok()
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
