//! Draws a trial from its seed and its number.

use super::super::parts::Random;
use super::application::Application;
use super::changes::{Change, FAULTS};
use super::circumstances::Circumstances;
use super::layout::Layout;
use super::outside::PAGES;
use super::setup::Setup;
use anyhow::{Result, bail, ensure};
use serde_json::json;

const NO_FAULT: &str = "none";
const MAX_DRAWS: usize = 500;

/// Which trials to run.
pub struct Selection {
    /// Their numbers.
    pub numbers: Vec<u64>,
    /// The layouts, which take turns.
    pub layouts: Vec<Layout>,
    /// The programs behind the proxy.
    pub application: Application,
    /// Faults that take turns. Without any, each third trial of a layout is healthy and the others draw their fault.
    pub faults: Vec<String>,
    /// The name of a lab that stays up.
    pub kept_lab: Option<String>,
}

/// One trial before it is carried out.
pub(super) struct Plan {
    pub(super) number: u64,
    pub(super) before: Setup,
    pub(super) after: Setup,
    pub(super) fault: &'static str,
    pub(super) change: Option<Change>,
    pub(super) is_update: bool,
    /// The page to ask about if none fails.
    pub(super) page: &'static str,
}

impl Selection {
    fn setup(&self, layout: Layout, is_healthy: bool, random: &mut Random) -> Setup {
        Setup::new(Circumstances {
            application: self.application,
            ..Circumstances::draw(layout, is_healthy, random)
        })
    }

    pub(super) fn draw(&self, seed: u64, number: u64) -> Result<Plan> {
        let (mut random, turn) = (Random::new(seed, number), usize::try_from(number)?);
        let wanted = self.faults.iter().cycle().nth(turn);
        let (round, position) = (turn / self.layouts.len(), turn % self.layouts.len());
        let (is_update, page) = (random.one_in(2), *random.pick(&PAGES));
        let is_healthy = wanted.map_or((round + position).is_multiple_of(3), |name| {
            name == NO_FAULT
        });
        let mut before = self.setup(self.layouts[position], is_healthy, &mut random);
        if is_healthy {
            let mut after = before.clone();
            if is_update {
                after.services["api"]["environment"]["RELEASE"] = json!("2");
            }
            return Ok(Plan {
                number,
                before,
                after,
                fault: NO_FAULT,
                change: None,
                is_update,
                page,
            });
        }
        let mut lots = Vec::new();
        for (name, share, make) in FAULTS
            .iter()
            .filter(|(name, ..)| wanted.is_none_or(|wanted| wanted == name))
        {
            lots.extend(std::iter::repeat_n(
                (*name, make),
                (*share).max(usize::from(wanted.is_some())),
            ));
        }
        ensure!(
            !lots.is_empty(),
            "the faults are {}",
            Vec::from_iter(FAULTS.iter().map(|(name, ..)| *name)).join(", ")
        );
        for _ in 0..MAX_DRAWS {
            let ((fault, make), mut after) = (*random.pick(&lots), before.clone());
            if let Some(change) = make(&mut after, &mut random) {
                return Ok(Plan {
                    number,
                    before,
                    after,
                    fault,
                    change: Some(change),
                    is_update,
                    page,
                });
            }
            if wanted.is_some() {
                before = self.setup(*random.pick(&self.layouts), false, &mut random);
            }
        }
        bail!("none of these layouts can have the fault {}", lots[0].0)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn selection(faults: Vec<String>) -> Selection {
        Selection {
            numbers: Vec::new(),
            layouts: Layout::ALL.to_vec(),
            application: Application::Shop,
            faults,
            kept_lab: None,
        }
    }

    #[test]
    fn a_third_of_the_trials_of_each_layout_are_healthy() {
        let plans =
            Vec::from_iter((0..120).map(|number| selection(Vec::new()).draw(1, number).unwrap()));
        for layout in Layout::ALL {
            let own = plans.iter().filter(|plan| plan.before.layout() == layout);
            assert_eq!(own.clone().count(), 24);
            assert_eq!(own.filter(|plan| plan.change.is_none()).count(), 8);
        }
    }

    #[test]
    fn each_fault_fits_a_site_and_changes_it() {
        for (name, ..) in FAULTS {
            let Plan {
                before,
                after,
                change,
                ..
            } = selection(vec![(*name).to_owned()]).draw(1, 0).unwrap();
            let is_changed = change.unwrap().commands.is_some()
                || after
                    .parts()
                    .iter()
                    .any(|part| after.differs(&before, part))
                || after.files != before.files
                || after.wrong_address.is_some();
            assert!(is_changed, "{name}");
        }
    }
}
