//! Carries a change of the members through on the further nodes that it needs, one part after the other.

use super::{Conversation, ConversationEnd, EarlyExit, Reply};
use crate::error::FixError;
use crate::plan::Plan;
use crate::session::{Mode, Tally};
use swarm_terminal::MessageKind;

impl Conversation<'_> {
    /// Goes on with the fix that was applied last. If a part is left out, its steps stay open in the report.
    pub(super) async fn apply_later_parts(&self, tally: &mut Tally) -> Reply<ConversationEnd> {
        loop {
            self.hand_over_unreached_part(tally).await?;
            let last_fix = tally.last_success();
            let Some(part) = last_fix.and_then(|fix| self.swarm.next_part(&fix.plan)) else {
                break;
            };
            let earlier_count = tally.applied.len();
            match self.apply_part(&part, tally).await {
                Ok(()) if tally.applied.len() > earlier_count => tally.join_last_parts(),
                Ok(()) | Err(EarlyExit::Declined | EarlyExit::Chosen(_)) => break,
                Err(exit @ (EarlyExit::Quit | EarlyExit::Error(FixError::Interrupted(_)))) => {
                    return Err(exit);
                }
                Err(EarlyExit::Error(why) | EarlyExit::Outdated(why)) => {
                    let console = self.session.console;
                    console.say(MessageKind::Bad, &format!("Not applied: {why}"));
                    break;
                }
            }
        }
        match tally.applied.last() {
            Some(fix) if self.wants_confirmation(fix).await? => {
                Ok(ConversationEnd::ConfirmOnOtherNodes)
            }
            _ => Ok(ConversationEnd::Tried),
        }
    }

    /// Prints the next steps if this run does not reach their node, and waits until the user has pasted them there.
    async fn hand_over_unreached_part(&self, tally: &mut Tally) -> Reply {
        let has_user = !self.session.permission.yes && matches!(self.session.mode, Mode::Live);
        let Some(fix) = tally
            .last_success()
            .filter(|fix| has_user && fix.plan.is_shared())
        else {
            return Ok(());
        };
        let mut steps = fix.plan.open_steps();
        let count = steps
            .iter()
            .take_while(|step| self.swarm.find(&step.on).is_none())
            .count();
        let later = steps.split_off(count);
        match self.wait_for_user(&steps).await {
            Err(EarlyExit::Declined) => return Ok(()),
            answer => answer?,
        }
        if let Some(fix) = tally.applied.last_mut() {
            fix.plan.rest = later;
        }
        Ok(())
    }

    async fn apply_part(&self, part: &Plan, tally: &mut Tally) -> Reply {
        // If the time is up, the operations refuse what is not safe.
        self.session.wait_for_turn(&part.here, self.context).await?;
        self.offer_until_answered(part, tally).await
    }
}
