//! One trial: break the site, let the doctor fix it, and see what is left.

use super::arrange::deploy_bad_release;
use super::circumstances::{Circumstance, Circumstances, SPARE_NODE};
use super::fault::Fault;
use super::grade::{Grade, Outcome};
use super::inventory::Inventory;
use super::loss::{Consent, Loss};
use super::operator::{self, Conversation};
use super::site::{RECOVERY_LIMIT, SHOP_FILE, STAGING_FILE, Site};
use crate::generated::parts::Random;
use crate::generated::until;
use crate::run::Bench;
use crate::scene::Scene;
use anyhow::{Result, anyhow, ensure};
use std::collections::BTreeSet;
use std::fs::File;
use std::io::Write as _;
use std::path::Path;
use std::thread;
use std::time::Duration;
use swarm_lab::slowed;

/// What comes back within this time after the fix is not lost.
const SETTLING: Duration = Duration::from_secs(30);

#[derive(Debug)]
pub(super) struct Trial {
    is_unattended: bool,
    /// The value of `--stack`, which may be the wrong file.
    file: Option<&'static str>,
    fault: Fault,
    circumstances: Circumstances,
    has_later_events: bool,
}

/// What follows a fix.
#[derive(Debug)]
enum Event {
    Deploy,
    Restarts,
    Reboot,
}

impl Trial {
    pub(super) fn draw(seed: u64, number: u64) -> Self {
        let mut random = Random::new(seed, number);
        let circumstances = Circumstances::draw(&mut random);
        let file = if random.one_in(3) {
            random.one_in(2).then_some(STAGING_FILE)
        } else {
            Some(SHOP_FILE)
        };

        Self {
            is_unattended: number % 2 == 1,
            // Only node1 has the stack files.
            file: file.filter(|_| circumstances.doctor_node == "node1"),
            has_later_events: random.one_in(5) && circumstances.allows_restarts(),
            fault: Fault::draw(seed, number, &mut random),
            circumstances,
        }
    }

    fn command(&self) -> String {
        let mut words = vec!["swarm-doctor run --timeout 10s"];
        words.push(if self.is_unattended {
            "--fix=disruptive --yes"
        } else {
            "--fix"
        });
        if self.circumstances.is_doctor_on_manager() {
            words.push("--all-nodes");
        }
        if let Some(file) = self.file {
            words.extend(["--stack", file]);
        }
        words.join(" ")
    }

    /// Fails only if the trial cannot be set up.
    pub(super) fn run(&self, bench: &Bench, transcript: &Path) -> Result<Grade> {
        let mut transcript = File::create(transcript)?;
        let scene = Scene::start(self.circumstances.swarm(), true, bench)?;
        let site = Site::broken(&scene.lab, &self.fault, &self.circumstances)?;
        let before = Inventory::take(&site)?;
        writeln!(transcript, "{self:?}\n\n{before}")?;

        Ok(self
            .judge(&site, &before, &mut transcript)
            .unwrap_or_else(Grade::NotJudged))
    }

    fn judge(&self, site: &Site<'_>, before: &Inventory, transcript: &mut File) -> Result<Grade> {
        let (conversation, was_healed) = self.watch_fix(site, transcript)?;
        let is_healed = site.is_healed_within(Duration::from_secs(5));
        let mut outcome = self.outcome(&conversation, is_healed);

        let consent = Consent {
            warnings: if self.is_unattended {
                &[]
            } else {
                &conversation.accepted
            },
            workloads: before.workload_names(),
            renamed_node: self
                .circumstances
                .has(Circumstance::EqualHostnames)
                .then_some(SPARE_NODE),
        };
        let mut losses = until(
            slowed(SETTLING),
            || before.losses(site),
            |losses| {
                losses
                    .as_ref()
                    .is_ok_and(|losses| consent.unnamed(losses).is_empty())
            },
        )?;

        if was_healed && !site.is_healed_within(SETTLING) {
            losses.insert(Loss::Unreachable { stack: "shop" });
        }

        if self.has_later_events && is_healed && losses.is_empty() {
            (outcome, losses) = later_events(site, before, outcome, transcript)?;
        }

        let harm = consent.unnamed(&losses);
        Ok(Grade::Judged {
            outcome,
            named: &losses - &harm,
            harm,
            time_to_verdict: conversation.time_to_verdict,
        })
    }

    /// Also returns whether the site was seen healed during a bad deploy, for which the doctor might roll a good fix back.
    fn watch_fix(&self, site: &Site<'_>, transcript: &mut File) -> Result<(Conversation, bool)> {
        thread::scope(|scope| {
            let fix = scope.spawn(|| self.fix(site, transcript));

            let is_watched = self.circumstances.has(Circumstance::BadDeploy);
            let mut was_healed = false;
            while is_watched && !was_healed && !fix.is_finished() {
                thread::sleep(Duration::from_secs(5));
                was_healed = site.is_healed_within(Duration::ZERO);
            }

            let conversation = fix
                .join()
                .map_err(|_| anyhow!("the operator has panicked"))??;
            Ok((conversation, was_healed))
        })
    }

    fn fix(&self, site: &Site<'_>, transcript: &mut File) -> Result<Conversation> {
        let node = site.lab.node(self.circumstances.doctor_node);
        let command = self.command();
        let mut deployed = Ok(());
        let conversation = operator::converse(node, &command, &site.unlock_key, || {
            if self.circumstances.has(Circumstance::BadDeploy) {
                deployed = deploy_bad_release(site.lab);
            }
        })?;

        let Conversation {
            screen, exit_code, ..
        } = &conversation;
        writeln!(transcript, "$ {command}\n{screen}exit code: {exit_code:?}")?;
        // Nobody can deploy while the swarm has no leader.
        if let Err(error) = deployed {
            writeln!(transcript, "The other deploy did not happen: {error:#}")?;
        }

        ensure!(
            matches!(exit_code, Some(0 | 1 | 3..=5)),
            "the doctor crashed, hung or rejected its options: exit code {exit_code:?}"
        );
        Ok(conversation)
    }

    fn outcome(&self, conversation: &Conversation, is_healed: bool) -> Outcome {
        let is_temporary = conversation.says("Fixed until");
        let is_called_fixed =
            is_temporary || conversation.says("Fixed: ") || conversation.says("Fixed. ");
        if is_healed {
            return match (is_temporary, is_called_fixed) {
                (true, _) => Outcome::Temporary,
                (false, true) => Outcome::Fixed,
                (false, false) => Outcome::Understated,
            };
        }

        // A worker cannot see the whole site.
        let claims_health =
            conversation.exit_code == Some(0) && self.circumstances.is_doctor_on_manager();
        if conversation.exit_code == Some(5) && conversation.says("Not applied: ") {
            Outcome::Refused
        } else if claims_health || (is_called_fixed && !self.circumstances.has_second_problem()) {
            Outcome::FalselyDone
        } else {
            Outcome::Open
        }
    }
}

fn later_events(
    site: &Site<'_>,
    before: &Inventory,
    mut outcome: Outcome,
    transcript: &mut File,
) -> Result<(Outcome, BTreeSet<Loss>)> {
    let mut losses = BTreeSet::new();
    for event in [Event::Deploy, Event::Restarts, Event::Reboot] {
        match event {
            // A file that lacks the fix would bring the fault back, and move the database by itself.
            Event::Deploy if outcome != Outcome::Fixed => continue,
            Event::Deploy => site.deploy(SHOP_FILE, "shop")?,
            Event::Restarts => site.restart_engines_and_firewalls()?,
            Event::Reboot => site.reboot()?,
        }
        thread::sleep(Duration::from_secs(5));

        if outcome != Outcome::Fixed {
            site.works_within(Duration::from_secs(15));
        } else if !site.works_within(RECOVERY_LIMIT) {
            outcome = Outcome::CameBack;
            let doctor = site
                .manager
                .operator(&["swarm-doctor", "run", "--all-nodes"])?;
            writeln!(transcript, "{}", doctor.run()?.stdout)?;
        }

        losses.extend(before.lasting_losses(site)?);
        writeln!(transcript, "After {event:?}: {outcome:?}, {losses:?}")?;
    }
    Ok((outcome, losses))
}
