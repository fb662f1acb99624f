//! One trial: the change, the questions and the oracle, in their order.

use super::super::grade::{BASELINE, DOCTOR};
use super::answer::{ANSWERS, Answer, Answers, Doctor, Expected};
use super::changes::{Change, Kind};
use super::circumstances::Circumstances;
use super::deployed::Site;
use super::layout::Layout;
use super::plan::Plan;
use crate::run::Bench;
use anyhow::{Context, Result, anyhow};
use serde::Serialize;
use std::path::Path;
use std::thread::{self, ScopedJoinHandle};
use std::time::Duration;

/// What the oracle makes of a trial.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
#[serde(rename_all = "lowercase")]
pub enum Outcome {
    /// There is no fault, and curl works.
    Healthy,
    /// curl fails before and after `why URL`.
    Broken,
    /// curl works in spite of the fault, as after a rollback. The doctor may report it.
    Harmless,
    /// curl works only before or only after `why URL`.
    Unsteady,
}

/// One trial.
#[derive(Debug, Serialize)]
pub struct Trial {
    /// Its number, which with the seed gives all that was drawn.
    pub number: u64,
    /// The site and the way of asking.
    pub circumstances: Circumstances,
    /// The name of the fault, or `none`.
    pub fault: &'static str,
    /// What the fault changed.
    pub change: Option<Change>,
    /// Whether a service was updated, and so has a specification from before the change.
    pub is_update: bool,
    /// The URL that was asked about: one that fails, if there is one.
    pub url: String,
    /// How curl failed.
    pub symptom: Option<String>,
    /// How curl failed to get the start page, if it did while another page failed too.
    pub start_page_symptom: Option<String>,
    /// The verdict of the oracle.
    pub outcome: Outcome,
    /// The answers of the doctor.
    pub doctor: Answers,
    /// Those of the baseline.
    pub baseline: Option<Answers>,
    /// Whether curl worked after the printed remedy.
    pub is_repaired: bool,
}

/// Changes a site that works, and asks. Requests leave lines in logs, so `why --wait` and `run` come before the oracle and `why URL`.
pub(super) fn carry_out(
    site: &Site,
    plan: Plan,
    has_baseline: bool,
    bench: &Bench,
) -> Result<Trial> {
    let drawn = &plan.before.circumstances;
    let doctor = |program, label| Doctor {
        site,
        program,
        label,
        has_ssh: drawn.has_ssh,
    };
    let mut doctors = vec![doctor(DOCTOR, "doctor")];
    doctors.extend(has_baseline.then(|| doctor(BASELINE, "baseline")));
    for node in site.doctor_hosts() {
        node.remove_file(ANSWERS)?;
    }

    let expected = make_change(site, &plan)?;
    let redeployed = plan
        .after
        .parts()
        .into_iter()
        .find(|part| plan.after.differs(&plan.before, part));
    let deployment = deployment_name(drawn.layout, redeployed.as_deref().unwrap_or("api"));
    let (runs, waits) = thread::scope(|scope| {
        let waits = Vec::from_iter(
            doctors
                .iter()
                .map(|doctor| scope.spawn(|| doctor.why_wait(&deployment, None))),
        );
        (ask_run(site, &plan, &doctors, &expected), join_all(waits))
    });
    let (runs, waits) = (runs?, waits?);

    let (failing_page, symptom) = site.outside().first_failure(drawn)?.unzip();
    let start_page_symptom = site
        .outside()
        .failure(drawn, drawn.start_page())?
        .filter(|_| symptom.is_some());
    let page = failing_page.unwrap_or(plan.page);
    let url = drawn.url(page);
    let urls = thread::scope(|scope| {
        join_all(
            doctors
                .iter()
                .map(|doctor| scope.spawn(|| doctor.why_url(&url, &expected)))
                .collect(),
        )
    })?;
    let listed_exits = doctors[0].why_wait(&deployment, Some(&url))?;
    let later_symptom = site.outside().failure(drawn, page)?;
    let outcome = match (&symptom, &later_symptom) {
        (Some(_), Some(_)) => Outcome::Broken,
        (None, None) if plan.change.is_some() => Outcome::Harmless,
        (None, None) => Outcome::Healthy,
        _ => Outcome::Unsteady,
    };

    let mut answers =
        runs.into_iter()
            .zip(urls)
            .zip(waits)
            .map(|((run, url), [wait_exit, api_exit])| Answers {
                run,
                url,
                wait_exit,
                api_exit,
                listed_exits: None,
            });
    let mut doctor = answers.next().context("no doctor was asked")?;
    doctor.listed_exits = Some(listed_exits);
    let is_repaired = bench.as_printed
        && outcome == Outcome::Broken
        && doctor.url.type_remedy(site)
        && site.wait_until_working(&plan.before).is_ok();
    let trial = Trial {
        number: plan.number,
        circumstances: drawn.clone(),
        fault: plan.fault,
        change: plan.change,
        is_update: plan.is_update && redeployed.is_some(),
        url,
        symptom: symptom.or(later_symptom),
        start_page_symptom,
        outcome,
        doctor,
        baseline: answers.next(),
        is_repaired,
    };
    let folder = bench
        .record
        .clone()
        .unwrap_or_else(|| bench.failures.join("sites"));
    record(site, &trial, &folder.join(trial.number.to_string()))?;
    Ok(trial)
}

fn make_change(site: &Site, plan: &Plan) -> Result<Expected> {
    site.change(&plan.before, &plan.after, plan.is_update)?;
    let Some(change) = &plan.change else {
        return Ok(Expected::default());
    };
    let layout = plan.after.layout();
    let mut places = vec![layout.workload(change.part)];
    places.extend(site.run_commands(&plan.after, change)?.map(str::to_owned));
    // A route is known by its host and by both of its ends.
    if matches!(change.kind, Kind::Route | Kind::Name) {
        places.extend([
            layout.workload("front"),
            layout.workload("api"),
            "shop.example".to_owned(),
        ]);
    }
    Ok(Expected {
        places,
        words: change.words.clone(),
    })
}

/// The stack or service to wait for after a part was deployed.
fn deployment_name(layout: Layout, part: &str) -> String {
    match layout {
        Layout::Dokploy if part == "front" => layout.workload("api"),
        Layout::Dokploy | Layout::Caprover => layout.workload(part),
        _ => layout.stack_of(part).to_owned(),
    }
}

fn ask_run(
    site: &Site,
    plan: &Plan,
    doctors: &[Doctor<'_>],
    expected: &Expected,
) -> Result<Vec<Answer>> {
    // A deployment that never ends is a trial too.
    drop(site.wait_for_swarm_within(Duration::from_secs(30)));
    thread::sleep(Duration::from_secs(
        plan.after.circumstances.asked_after_seconds,
    ));
    // A fault shows more clearly after a few more seconds, so neither binary may run later than the other.
    thread::scope(|scope| {
        join_all(
            doctors
                .iter()
                .map(|doctor| scope.spawn(|| doctor.run(expected)))
                .collect(),
        )
    })
}

fn join_all<T>(threads: Vec<ScopedJoinHandle<'_, Result<T>>>) -> Result<Vec<T>> {
    threads
        .into_iter()
        .map(|thread| thread.join().map_err(|_| anyhow!("a question panicked"))?)
        .collect()
}

fn record(site: &Site, trial: &Trial, folder: &Path) -> Result<()> {
    std::fs::create_dir_all(folder)?;
    for node in site.doctor_hosts() {
        for file in node.shell("ls $1", &[ANSWERS])?.lines() {
            let content = node.read_file(&format!("{ANSWERS}/{file}"))?;
            std::fs::write(folder.join(file), content)?;
        }
    }
    Ok(std::fs::write(
        folder.join("trial.json"),
        serde_json::to_string_pretty(trial)?,
    )?)
}
