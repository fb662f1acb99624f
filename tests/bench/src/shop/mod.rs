//! Written faults of one stack with VIPs and the routing mesh: nginx, three replicas of an application, and Redis. curl decides
//! what is broken, and the doctor gets each question once.
//!
//! A fault is one file in `tests/live/shop/`; [`Fault`] is its format.

mod answer;
mod fault;
mod images;
mod oracle;
mod table;

pub use answer::{Answer, Question};
pub use fault::{Fault, faults};
pub use images::images;
pub use table::{grade, table};

use std::fs;
use std::path::PathBuf;
use std::thread::sleep;
use std::time::Duration;

use anyhow::{Context, Result, ensure};
use serde::Serialize;
use swarm_lab::CpuMeter;

use crate::fault::Swarm;
use crate::run::Bench;
use crate::scene::Scene;
use crate::variables::Variables;

const MANAGER: &str = "node1";
const MEMBERS: [&str; 2] = [MANAGER, "node2"];
const CLIENT: &str = "node3";

/// What curl and the doctor made of one fault.
#[derive(Debug, Serialize)]
pub struct Trial {
    /// The name of the fault.
    pub fault: String,
    /// The URL that curl requested.
    pub url: String,
    /// How curl failed; `None` if the fault broke nothing for it.
    pub curl_failure: Option<String>,
    /// One answer for each question.
    pub answers: Vec<Answer>,
    /// Why the shop did not work again after the undo.
    pub undo_failure: Option<String>,
}

/// Makes and undoes the faults, one after another in the same lab. A trial that could not be carried out is an error; that is
/// [`Starved`](swarm_lab::Starved) if the host is to blame.
pub fn run(
    bench: &Bench,
    faults: &[Fault],
    questions: &[Question],
    mut report: impl FnMut(Result<Trial>),
) -> Result<()> {
    ensure!(
        swarm_lab::balances(),
        "the shop needs a kernel with IPVS; add --guest"
    );
    let mut used = None;
    for fault in faults {
        let meter = CpuMeter::start();
        let trial = carry_out(bench, fault, questions, &mut used);
        let trial = meter.check().map_err(anyhow::Error::from).and(trial);
        report(trial.with_context(|| fault.name.clone()));
    }
    Ok(())
}

/// Leaves the lab in `used` only if the shop works again.
fn carry_out(
    bench: &Bench,
    fault: &Fault,
    questions: &[Question],
    used: &mut Option<Scene>,
) -> Result<Trial> {
    let folder = empty_folder(bench, fault)?;
    let mut scene = used
        .take()
        .map_or_else(|| new_scene(bench), Ok)
        .context("failed to start the shop")?;
    let mut variables = scene.with_addresses(Variables::default());
    scene
        .perform(&fault.make, &mut variables)
        .context("failed to make the fault")?;
    sleep(Duration::from_secs(fault.pause));

    let url = variables.substitute(&fault.url);
    let client = scene.lab.node(fault.client.as_deref().unwrap_or(CLIENT));
    let curl_failure = oracle::failure(client, &url, &fault.curl)?;
    let ask =
        |question: &Question| question.ask(scene.lab.node(MANAGER), fault, &url, folder.as_deref());
    let answers = questions.iter().map(ask).collect::<Result<_>>()?;

    let undone = scene
        .end_spawned()
        .and_then(|()| scene.perform(&fault.undo, &mut variables))
        .and_then(|()| oracle::wait_for_shop(&scene.lab));
    *used = undone.is_ok().then_some(scene);
    let undo_failure = undone.err().map(|error| format!("{error:#}"));
    Ok(Trial {
        fault: fault.name.clone(),
        url,
        curl_failure,
        answers,
        undo_failure,
    })
}

/// Where the answers about a fault are recorded, if they are. Those of an earlier run are removed.
fn empty_folder(bench: &Bench, fault: &Fault) -> Result<Option<PathBuf>> {
    let Some(record) = &bench.record else {
        return Ok(None);
    };
    let folder = record.join(&fault.name);
    if folder.exists() {
        fs::remove_dir_all(&folder)?;
    }
    fs::create_dir_all(&folder)
        .with_context(|| format!("failed to create {}", folder.display()))?;
    Ok(Some(folder))
}

fn new_scene(bench: &Bench) -> Result<Scene> {
    let scene = Scene::up(
        Swarm {
            managers: 1,
            workers: 1,
            nodes: 1,
        },
        &Bench {
            ssh: true,
            ..bench.clone()
        },
    )?;
    let (manager, client) = (scene.lab.node(MANAGER), scene.lab.node(CLIENT));
    client.stop_engine()?;
    for member in MEMBERS.map(|name| scene.lab.node(name)) {
        // The client is also the gateway, so that it can send from other networks.
        member.shell(r#"ip route add default via "$1""#, &[client.address()])?;
        if !swarm_lab::in_guest() {
            images::load(member)?;
        }
    }
    // The doctor shares a CPU with both engines, and must not make the worker miss its heartbeats.
    manager.shell(
        "docker swarm update --dispatcher-heartbeat 60s; lab-shop up",
        &[],
    )?;
    oracle::wait_for_shop(&scene.lab)?;
    Ok(scene)
}
