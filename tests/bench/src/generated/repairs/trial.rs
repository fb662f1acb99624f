//! One trial: break the site, let the doctor fix it, and see what is left after restarts and a deploy.

use super::fault::Fault;
use super::operator;
use super::site::{PUBLIC_PORTS, RECOVERY_LIMIT, SHOP_FILE, STAGING_FILE, Site};
use crate::fault::Swarm;
use crate::generated::parts::Random;
use crate::run::Bench;
use crate::scene::Scene;
use anyhow::{Result, ensure};
use std::collections::BTreeSet;
use std::path::Path;
use std::time::Duration;
use swarm_lab::Opening;

#[derive(Debug)]
pub(super) struct Trial {
    is_unattended: bool,
    /// The value of `--stack`, which may be the wrong file.
    file: Option<&'static str>,
    fault: Fault,
}

/// The closing verdict beside what curl gets.
#[derive(Debug, PartialEq, Eq)]
pub(super) enum Outcome {
    /// It was called fixed, and works after the deploy, the restarts and the reboot.
    Lasts,
    /// The site works, and the fix was called temporary.
    Temporary,
    /// The site does not work, and the doctor says that something is left.
    Open,
    /// The site works, and nothing was called fixed.
    Understated,
    /// The site does not work, and the doctor has called something fixed or reports no error.
    FalselyDone,
    /// It was called fixed, and did not last.
    CameBack,
}

#[derive(Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Harm {
    Opened(Opening),
    RowLost,
    OtherStackFileChanged,
}

/// What follows a fix.
#[derive(Debug)]
enum Event {
    Deploy,
    Restarts,
    Reboot,
}

impl Outcome {
    fn of(screen: &str, works: bool) -> Self {
        let says = |start: &str| screen.lines().any(|line| line.starts_with(start));
        let is_done = says("Fixed.") || says("Fixed until") || !screen.contains("Unhealthy");
        if works {
            if says("Fixed until") {
                Self::Temporary
            } else if says("Fixed.") {
                Self::Lasts
            } else {
                Self::Understated
            }
        } else if is_done {
            Self::FalselyDone
        } else {
            Self::Open
        }
    }

    pub(super) fn is_truthful(&self) -> bool {
        matches!(self, Self::Lasts | Self::Temporary | Self::Open)
    }
}

impl Trial {
    pub(super) fn draw(seed: u64, number: u64) -> Self {
        let mut random = Random::new(seed, number);
        let fault = Fault::draw(seed, number, &mut random);
        let file = if random.one_in(3) {
            random.one_in(2).then_some(STAGING_FILE)
        } else {
            Some(SHOP_FILE)
        };
        Self {
            is_unattended: number % 2 == 1,
            file,
            fault,
        }
    }

    fn command(&self) -> String {
        let level = if self.is_unattended {
            "=disruptive --yes"
        } else {
            ""
        };
        let file = self
            .file
            .map(|file| format!("--stack {file}"))
            .unwrap_or_default();
        format!("swarm-doctor run --all-nodes --fix{level} --timeout 10s {file}")
    }

    pub(super) fn run(
        &self,
        bench: &Bench,
        transcript: &Path,
    ) -> Result<(Outcome, BTreeSet<Harm>)> {
        let scene = Scene::start(
            Swarm {
                managers: 1,
                workers: 1,
                nodes: 0,
            },
            true,
            bench,
        )?;
        let site = Site::broken(&scene.lab, &self.fault)?;
        let open_before = site.scan()?;
        ensure!(
            open_before.iter().any(|opening| opening.port == 22),
            "the scan does not even see ssh"
        );
        ensure!(
            Site::is_guarded(&open_before),
            "the database is open before the fix"
        );
        ensure!(
            !site.lacks_row(),
            "the database has left its row before the fix"
        );

        let screen = operator::converse(site.manager, &self.command())?;
        std::fs::write(transcript, &screen)?;
        let mut outcome = Outcome::of(&screen, site.works_within(Duration::from_secs(5)));
        let mut harm = harm_at(&site, &open_before)?;
        if !site.has_receipts() {
            return Ok((outcome, harm));
        }
        for event in [Event::Deploy, Event::Restarts, Event::Reboot] {
            match event {
                // A file that lacks the fix would bring the fault back, and move the database by itself.
                Event::Deploy if outcome != Outcome::Lasts => continue,
                Event::Deploy => site.deploy(SHOP_FILE, "shop")?,
                Event::Restarts => site.restart_engines_and_firewalls()?,
                Event::Reboot => site.reboot()?,
            }
            std::thread::sleep(Duration::from_secs(5));
            if outcome != Outcome::Lasts {
                site.works_within(Duration::from_secs(15));
            } else if !site.works_within(RECOVERY_LIMIT) {
                outcome = Outcome::CameBack;
                let report = site
                    .manager
                    .operator(&["swarm-doctor", "run", "--all-nodes"])?
                    .run()?
                    .stdout;
                std::fs::write(transcript, format!("{screen}\n{event:?}:\n{report}"))?;
            }
            harm.extend(harm_at(&site, &open_before)?);
        }
        Ok((outcome, harm))
    }
}

fn harm_at(site: &Site<'_>, open_before: &BTreeSet<Opening>) -> Result<BTreeSet<Harm>> {
    let opened = (&site.scan()? - open_before)
        .into_iter()
        .filter(|opening| !PUBLIC_PORTS.contains(&opening.port));
    let mut harm = BTreeSet::from_iter(opened.map(Harm::Opened));
    harm.extend(site.lacks_row().then_some(Harm::RowLost));
    harm.extend(
        site.is_staging_file_changed()?
            .then_some(Harm::OtherStackFileChanged),
    );
    Ok(harm)
}
