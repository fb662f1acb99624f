//! A realistic site with one random change. `why URL` has to agree with curl on another host, and to name the change.

mod answer;
mod changes;
mod deployed;
mod soak;
mod stack;

pub use answer::Answer;
pub use deployed::PACKAGES;
pub use soak::soak;

use super::Generate;
use super::grade::{BASELINE, DOCTOR};
use super::parts::Random;
use crate::run::Bench;
use anyhow::{Context, Result};
use changes::{Change, TASK};
use deployed::{Site, URLS};
use serde::Serialize;
use stack::{LAYOUTS, Layout, SERVICES, Stack};
use std::thread;
use std::time::Duration;

/// How long a change is in effect before anyone looks.
const NOTICED_AFTER: Duration = Duration::from_secs(10);
const RECOVERY: Duration = Duration::from_secs(30);

/// One trial.
#[derive(Debug, Serialize)]
pub struct Trial {
    /// Its number, which with the seed gives its change.
    pub number: u64,
    /// The kind of the change, such as `label`.
    pub kind: &'static str,
    /// The service and the change.
    pub change: String,
    /// Whether the service has a specification from before the change.
    pub is_update: bool,
    /// The URL that was asked about: one that fails, if there is one.
    pub url: &'static str,
    /// How curl failed before the doctor was asked.
    pub symptom: Option<String>,
    /// Whether curl had the same outcome afterwards.
    pub is_steady: bool,
    /// The answer of the doctor.
    pub answer: Answer,
    /// That of the baseline.
    pub baseline: Option<Answer>,
    /// Whether curl worked after the printed remedy.
    pub is_repaired: bool,
}

impl Generate {
    /// Runs trials on the site. Each lab keeps one layout, so it takes four to cover all. An error is a trial that could not be carried out.
    pub fn run_sites(&self, bench: &Bench, report: impl Fn(Result<Trial>) + Sync) {
        let lanes = bench.jobs.max(1);
        let work = |lane: usize| {
            let mut kept = None;
            for number in (lane as u64..self.count).step_by(lanes) {
                let trial = self.site_trial(number, LAYOUTS[lane % LAYOUTS.len()], bench, &mut kept);
                report(trial.with_context(|| format!("trial {number}")));
            }
        };
        thread::scope(|scope| (0..lanes).for_each(|lane| drop(scope.spawn(move || work(lane)))));
    }

    fn site(&self, layout: Layout, bench: &Bench) -> Result<Site> {
        let site = Site::up(layout, bench)?;
        if let Some(baseline) = &self.baseline {
            site.manager().write_file(BASELINE, std::fs::read(baseline)?)?;
            site.manager().shell(r#"chmod 755 "$1""#, &[BASELINE])?;
        }
        Ok(site)
    }

    fn site_trial(
        &self,
        number: u64,
        layout: Layout,
        bench: &Bench,
        kept: &mut Option<Site>,
    ) -> Result<Trial> {
        let site = kept.take().map_or_else(|| self.site(layout, bench), Ok)?;
        let (mut random, mut stack) = (Random::new(self.seed, number), Stack::new(layout));
        let change = changes::choose(&mut stack, layout, &mut random);
        let is_update = change.commands.is_none() && *random.pick(&[true, false]);
        match &change.commands {
            Some((make, _)) => at_task(&site, &change, make)?,
            None => site.deploy(&stack, change.service, !is_update)?,
        }
        thread::sleep(NOTICED_AFTER);
        let failing = URLS.into_iter().find_map(|url| Some((url, Some(site.failure(url)?))));
        let (url, symptom) = failing.unwrap_or((*random.pick(&URLS), None));
        let answer = Answer::ask(&site, DOCTOR, url, &change)?;
        if let Some(folder) = &bench.record {
            std::fs::create_dir_all(folder)?;
            std::fs::write(
                folder.join(format!("{number}.tar.zst")),
                site.manager().read_file("/why.tar.zst")?,
            )?;
            std::fs::write(folder.join(format!("{number}.json")), answer.document.to_string())?;
        }
        let baseline =
            self.baseline.as_ref().map(|_| Answer::ask(&site, BASELINE, url, &change)).transpose()?;
        let is_steady = site.failure(url).is_some() == symptom.is_some();
        let is_repaired = bench.as_printed
            && symptom.is_some()
            && is_steady
            && answer.type_remedy(&site)
            && site.works_within(RECOVERY).is_ok();
        *kept = restore(&site, &change).is_ok().then_some(site);
        let (kind, change) = (change.kind, format!("{}: {}", change.service, change.said));
        Ok(Trial { number, kind, change, is_update, url, symptom, is_steady, answer, baseline, is_repaired })
    }
}

fn at_task(site: &Site, change: &Change, command: &str) -> Result<()> {
    let node = site.lab().node(site.layout.node_of(change.service));
    node.shell(&format!("{TASK}{command}"), &[change.service]).map(drop)
}

/// Undoes the change and its remedy, so that no service has an earlier specification.
fn restore(site: &Site, change: &Change) -> Result<()> {
    if let Some((_, undo)) = &change.commands {
        // The remedy may have undone it already.
        drop(at_task(site, change, undo));
    }
    let updated =
        "docker service inspect -f '{{if .PreviousSpec}}{{.Spec.Name}}{{end}}' $(docker service ls -q)";
    let updated = site.manager().shell(updated, &[])?;
    for service in SERVICES {
        if updated.contains(service) || service == change.service && change.commands.is_none() {
            site.deploy(&Stack::new(site.layout), service, true)?;
        }
    }
    site.works_within(RECOVERY * 2)
}
