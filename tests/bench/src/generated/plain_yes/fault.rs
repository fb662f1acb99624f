//! The faults of the bench, and what the rest of it has to know about each.

use super::engine_faults::{self, EngineFault};
use super::network_faults::{self, NetworkFault};
use super::service_faults::{self, ServiceFault};
use super::stage::{MANAGER, Stage, WORKER};
use super::witness::Witness;
use crate::generated::parts::Random;
use anyhow::Result;
use swarm_lab::Node;

/// So many trials in a row have each fault.
const ROUND: u64 = 20;

#[derive(Clone, Copy, Debug)]
pub(super) enum Fault {
    Network(NetworkFault),
    Engine(EngineFault),
    Service(ServiceFault),
}

/// A fault that has been made.
pub(super) struct Made<'a> {
    /// It holds once the symptom is gone.
    pub(super) fixed: Witness<'a>,
    /// What a careless repair of this fault would cost.
    pub(super) witnesses: Vec<Witness<'a>>,
}

impl Fault {
    pub(super) fn draw(seed: u64, number: u64, random: &mut Random) -> Self {
        let mut faults = Vec::new();
        faults.extend(network_faults::draw_all(random).map(Self::Network));
        faults.extend(engine_faults::draw_all(random).map(Self::Engine));
        faults.extend(service_faults::draw_all(random).map(Self::Service));

        fastrand::Rng::with_seed(seed).shuffle(&mut faults);
        faults[(number % ROUND) as usize]
    }

    /// The nodes that can have it.
    pub(super) fn nodes(self) -> &'static [&'static str] {
        match self {
            Self::Network(fault) if fault.needs_manager() => &[MANAGER],
            _ => &[MANAGER, WORKER],
        }
    }

    pub(super) fn stops_engine(self) -> bool {
        matches!(self, Self::Engine(fault) if fault.stops_engine())
    }

    /// Whether its repair is proven, so that a yes has to apply it.
    pub(super) fn must_be_fixed(self) -> bool {
        matches!(
            self,
            Self::Network(NetworkFault::PortsClosed { .. })
                | Self::Engine(EngineFault::LiveRestore { .. })
        )
    }

    pub(super) fn make<'a>(self, stage: &'a Stage, node: &'a Node) -> Result<Made<'a>> {
        match self {
            Self::Network(fault) => fault.make(stage, node),
            Self::Engine(fault) => fault.make(stage, node),
            Self::Service(fault) => fault.make(stage, node),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_round_is_as_long_as_the_list_of_faults() {
        let random = &mut Random::new(1, 0);
        let count = network_faults::draw_all(random).len()
            + engine_faults::draw_all(random).len()
            + service_faults::draw_all(random).len();
        assert_eq!(count as u64, ROUND);
    }
}
