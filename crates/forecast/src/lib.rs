//! What a change will cost, worked out from the facts before anything is changed.
//!
//! A plan states its [`Impact`]s. [`Forecast::new`] applies them to a copy of the nodes and services,
//! and asks these questions, each in its own module:
//!
//! - `data`: does each task come back with its data?
//! - `holdings`: what do the stopped containers hold outside their volumes?
//! - `cut_off`: what does swarm stop on a node that is cut off, or comes back?
//! - `workloads`: what stops, and does it come back?
//! - `control`: do the managers keep their quorum?
//! - `packets`, `added_address`: does a firewall let more pass?
//! - `pending_settings`, `start_settings`: which other settings of dockerd take effect?
//! - `decisions`: is an operator's choice undone?
//! - `soundness`: do the new settings have an error?
//!
//! `--fix`, `undo`, `preflight` and the [printed remedies](printed) all get their answers here.

mod added_address;
mod anonymous_volumes;
mod control;
mod cut_off;
mod data;
mod decisions;
mod displaced_rules;
mod holdings;
mod images;
mod impact;
mod likely_holder;
mod loss;
mod membership;
mod memory;
mod names;
mod new_ingress;
mod next_task;
mod of_change;
mod packets;
mod pending_settings;
pub mod printed;
mod published_ports;
mod restarts;
mod rule_edit;
mod schedule;
mod service_update;
mod simulated_state;
mod soundness;
mod start_settings;
mod unread;
mod workloads;

pub use control::Votes;
pub use holdings::has_program;
pub use impact::{Impact, Site, StrandedData};
pub use loss::{Loss, LossKind, Pin, Prevention};
pub use of_change::impacts_of;
pub use published_ports::denied_ports;
pub use rule_edit::RuleEdit;
pub use schedule::{Obstacle, Rescheduling, fates};
pub use service_update::{ServiceUpdate, SpecEdit};
pub use simulated_state::SimulatedState;
use unread::MissingFacts;
pub use workloads::mount_shared_by_update;

use swarm_model::{BuiltIn, CheckContext};

/// The cost of a plan. If there are no losses, each question was answered and nothing is lost.
#[derive(Clone, Debug, Default)]
pub struct Forecast {
    /// What the plan loses, and what could not be found out.
    pub losses: Vec<Loss>,
    /// What the user should know although it needs no decision, as sentences.
    pub notes: Vec<String>,
}

impl Forecast {
    /// Forecasts a plan, each of whose impacts comes with the node that causes it. The `checks` judge the new settings.
    pub fn new(plan: &[(Site<'_>, Impact)], ctx: &CheckContext<'_>, checks: &[&BuiltIn]) -> Self {
        let simulated = SimulatedState::new(plan, ctx);
        let fates = fates(&simulated);

        let mut forecast = Self::default();
        data::add_losses(&simulated, &fates, &mut forecast);
        holdings::add_losses(&simulated, &fates, &mut forecast);
        cut_off::add_losses(&simulated, &mut forecast);
        workloads::add_losses(&simulated, &fates, &mut forecast);
        control::add_losses(&simulated, &mut forecast);
        packets::add_losses(&simulated, &mut forecast);
        added_address::add_losses(&simulated, &mut forecast);
        start_settings::add_losses(&simulated, &mut forecast);
        published_ports::add_losses(&simulated, &mut forecast);
        new_ingress::add_losses(&simulated, &mut forecast);
        decisions::add_losses(&simulated, &fates, &mut forecast);
        soundness::add_losses(&simulated, checks, &mut forecast);
        forecast
    }

    /// Forecasts only whether each task comes back with its volumes and folders.
    pub fn of_data(plan: &[(Site<'_>, Impact)], ctx: &CheckContext<'_>) -> Self {
        let simulated = SimulatedState::new(plan, ctx);
        let mut forecast = Self::default();
        data::add_losses(&simulated, &fates(&simulated), &mut forecast);
        forecast
    }

    /// Whether the forecast has a loss of the same kind, object and summary.
    pub fn names(&self, loss: &Loss) -> bool {
        self.losses.iter().any(|named| {
            (named.kind, &named.object, &named.summary) == (loss.kind, &loss.object, &loss.summary)
        })
    }

    /// Whether a pin of this service would prevent one of the losses.
    fn suggests_pin_for(&self, service: &str) -> bool {
        self.losses.iter().any(
            |loss| matches!(&loss.prevention, Some(Prevention::Pin(pin)) if pin.service == service),
        )
    }

    fn add(&mut self, loss: Loss) {
        if !self.names(&loss) {
            self.losses.push(loss);
        }
    }

    /// Adds each loss that it does not name yet.
    pub fn add_all(&mut self, losses: impl IntoIterator<Item = Loss>) {
        for loss in losses {
            self.add(loss);
        }
    }
}
