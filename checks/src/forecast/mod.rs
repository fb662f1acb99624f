//! What a change will cost, worked out from the facts before anything is changed.
//!
//! A plan states its [`Impact`]s. [`Forecast::new`] applies them to a copy of the nodes and services,
//! and asks six questions, each in a module of its own. `--fix`, `undo`, `preflight` and the
//! [printed remedies](printed) all get their answers here.

mod anonymous_volumes;
mod control;
mod data;
mod decisions;
mod displaced_rules;
mod images;
mod impact;
mod loss;
mod membership;
mod names;
mod next_task;
mod outlook;
mod packets;
mod pending_settings;
pub mod printed;
mod restarts;
mod rule_edit;
mod schedule;
mod service_update;
mod soundness;
mod unread;
mod workloads;

pub(crate) use control::Votes;
pub use impact::{Impact, Site, StrandedData};
pub use loss::{Loss, LossKind, Pin, Prevention};
pub(crate) use outlook::Outlook;
pub use rule_edit::RuleEdit;
pub(crate) use schedule::{Fate, Obstacle, fates};
pub use service_update::{ServiceUpdate, SpecEdit};
use unread::Unread;

use swarm_model::CheckContext;

/// The answers to the six questions. Without a loss, each of them is "nothing is lost".
#[derive(Clone, Debug, Default)]
pub struct Forecast {
    /// What the plan loses, and what could not be found out.
    pub losses: Vec<Loss>,
    /// What the user should know although it needs no decision, as sentences.
    pub notes: Vec<String>,
}

impl Forecast {
    /// Forecasts a plan, each of whose impacts comes with the node that causes it.
    pub fn new(plan: &[(Site<'_>, Impact)], ctx: &CheckContext<'_>) -> Self {
        let outlook = Outlook::new(plan, ctx);
        let fates = fates(&outlook);

        let mut forecast = Self::default();
        data::what_loses_its_data(&outlook, &fates, &mut forecast);
        workloads::what_stays_down(&outlook, &fates, &mut forecast);
        control::whether_the_swarm_stays_in_control(&outlook, &mut forecast);
        packets::which_packets_pass(&outlook, &mut forecast);
        decisions::whose_decision_is_undone(&outlook, &fates, &mut forecast);
        soundness::whether_the_result_is_sound(&outlook, &mut forecast);
        forecast
    }

    /// Whether the forecast has a loss of the same kind, object and summary.
    pub fn names(&self, loss: &Loss) -> bool {
        self.losses.iter().any(|named| {
            (named.kind, &named.object, &named.summary) == (loss.kind, &loss.object, &loss.summary)
        })
    }

    /// Whether a pin of this service would prevent one of the losses.
    fn pins(&self, service: &str) -> bool {
        self.losses.iter().any(
            |loss| matches!(&loss.prevention, Some(Prevention::Pin(pin)) if pin.service == service),
        )
    }

    fn add(&mut self, loss: Loss) {
        if !self.names(&loss) {
            self.losses.push(loss);
        }
    }
}
