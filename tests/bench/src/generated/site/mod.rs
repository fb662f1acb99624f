//! Sites in random circumstances, most with one fault. `run`, `why URL` and `why --wait` have to agree with curl on another host.

mod answer;
mod application;
mod changes;
mod circumstances;
mod deploy;
mod deployed;
mod layout;
mod outside;
mod plan;
mod proxies;
mod setup;
mod soak;
mod supplies;
mod trial;

pub use answer::{Answer, Answers};
pub use application::Application;
pub use changes::{Change, Kind};
pub use circumstances::Circumstances;
pub use layout::Layout;
pub use plan::Selection;
pub use soak::{count_log_lines, soak};
pub use supplies::images;
pub use trial::{Outcome, Trial};

use super::Generate;
use super::grade::BASELINE;
use crate::run::Bench;
use anyhow::{Context, Result};
use deployed::Site;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::thread;
use swarm_lab::CpuMeter;

impl Generate {
    /// Runs trials on sites. An error is a trial that could not be carried out, or a lab that had to be replaced before one.
    pub fn run_sites(
        &self,
        selection: &Selection,
        bench: &Bench,
        report: impl Fn(Result<Trial>) + Sync,
    ) {
        let run_trial = |number: u64, used: &mut Option<Site>| {
            let plan = selection.draw(self.seed, number)?;
            if let Some(Err(error)) = used.as_ref().map(|site| site.start(&plan.before)) {
                report(Err(error.context(format!(
                    "the site of trial {number} did not start in a used lab"
                ))));
                *used = None;
            }
            let site = match used {
                Some(site) => site,
                None => {
                    let site = used.insert(self.site(selection, bench)?);
                    site.start(&plan.before)?;
                    site
                }
            };
            trial::carry_out(site, plan, self.baseline.is_some(), bench)
        };
        let next = AtomicUsize::new(0);
        let work = || {
            let mut used = None;
            while let Some(number) = selection.numbers.get(next.fetch_add(1, Ordering::Relaxed)) {
                let meter = CpuMeter::start();
                let trial = run_trial(*number, &mut used);
                let trial = meter.check().map_err(anyhow::Error::from).and(trial);
                report(trial.with_context(|| format!("trial {number}")));
            }
        };
        let labs = if selection.kept_lab.is_some() {
            1
        } else {
            bench.jobs.max(1)
        };
        thread::scope(|scope| (0..labs).for_each(|_| drop(scope.spawn(work))));
    }

    fn site(&self, selection: &Selection, bench: &Bench) -> Result<Site> {
        let site = Site::up(
            &selection.layouts,
            selection.application,
            selection.kept_lab.as_deref(),
            bench,
        )?;
        if let Some(baseline) = &self.baseline {
            for node in site.doctor_hosts() {
                node.write_file(BASELINE, std::fs::read(baseline)?)?;
                node.shell(r#"chmod 755 "$1""#, &[BASELINE])?;
            }
        }
        Ok(site)
    }
}
