//! `demo NAME --fix`: the real plan, forecast and dialogue, on a recording.

use crate::driver;
use crate::fix_result::FixResult;
use crate::permission::Permission;
use crate::recording::Recording;
use crate::session::{Mode, Session};
use crate::signals::Interrupts;
use crate::system::replay::Replay;
use std::cell::OnceCell;
use swarm_diagnosis::policy::Policy;
use swarm_options::{Level, Run};
use swarm_terminal::Console;
use swarm_terminal::error::ExpectedError;

/// Holds the conversation about the recorded fault, and judges the facts from after its repair. With `agrees`, the user is not asked.
///
/// # Errors
/// If it is interrupted.
pub async fn replay(
    recording: Recording,
    agrees: bool,
    console: &Console,
) -> Result<FixResult, ExpectedError> {
    let replay = Replay::new(recording, agrees);
    let run = Run::default();
    let policy = Policy::default();
    let interrupts = Interrupts::default();

    let session = Session {
        run_options: run.clone(),
        fix_options: &run.fixing,
        permission: Permission {
            yes: false,
            level: Some(Level::Destructive),
            confirm: &[],
        },
        only_check: None,
        forces_cluster: false,
        mode: Mode::Recorded(&replay),
        policy: &policy,
        console,
        interrupts: interrupts.clone(),
        may_offer_ssh: false,
        has_declined_ssh: false.into(),
        further_hosts: Vec::new(),
        moved_hosts: Vec::new(),
        looks: swarm_examine::Looks::default(),
        stack_file: None,
        state_lock: OnceCell::new(),
        unlock_key: OnceCell::new(),
    };
    let ended = interrupts
        .during(Box::pin(driver::run_recorded(session, &replay)))
        .await;
    ended.map_err(|error| ExpectedError::usage(error.to_string()))?
}
