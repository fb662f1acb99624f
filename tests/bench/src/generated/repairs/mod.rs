//! Whether one `run --all-nodes --fix` repairs a site, and whether what it calls fixed outlasts a reboot and the next deploy.

mod operator;
mod site;

use super::parts::Random;
use super::until;
use crate::fault::Swarm;
use crate::run::Bench;
use crate::scene::Scene;
use anyhow::{Result, ensure};
use site::{API, Fault, STACK, WEB};
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::mpsc;
use std::thread;
use std::time::Duration;
use swarm_lab::Lab;

const FILE: &str = "/home/admin/stack.yml";
/// How long the site has been down when the operator comes.
const NOTICED_AFTER: Duration = Duration::from_secs(30);
const RECOVERY_LIMIT: Duration = Duration::from_secs(150);

#[derive(Debug, PartialEq, Eq)]
enum Outcome {
    /// It was called fixed, and works after the reboot and the deploy.
    Lasts,
    /// The site works, and the fix was called temporary or left something open.
    Temporary,
    /// The site does not work, and the doctor says that something is left.
    Open,
    /// The doctor has left nothing to do, and the site does not work.
    FalselyDone,
    /// It was called fixed, and did not last.
    CameBack,
}

/// Runs each trial on new servers. Returns those in which the doctor has claimed too much, or that could not be carried out.
///
/// # Errors
/// If the transcripts cannot be saved.
pub fn repairs(bench: &Bench, count: u64, seed: u64, progress: impl Fn(&str)) -> Result<Vec<String>> {
    std::fs::create_dir_all(&bench.failures)?;
    let (next, (sender, results)) = (&AtomicU64::new(0), mpsc::channel());
    thread::scope(|scope| {
        for sender in std::iter::repeat_n(sender, bench.jobs.max(1)) {
            scope.spawn(move || {
                for number in std::iter::repeat_with(|| next.fetch_add(1, Ordering::Relaxed))
                    .take_while(|number| *number < count)
                {
                    let mut random = Random::new(seed, number);
                    let (fault, names_file) = (Fault::draw(seed, number, &mut random), !random.one_in(4));
                    let outcome = trial(&fault, names_file, &format!("repair-{seed}-{number}.txt"), bench)
                        .map_err(|error| format!("{error:#}"));
                    drop(
                        sender.send((
                            format!("{number}: {outcome:?}, --stack: {names_file}, {fault:?}"),
                            outcome,
                        )),
                    );
                }
            });
        }
        let reported = results.iter().inspect(|(line, _)| progress(line));
        let wrong = reported.filter(|(_, outcome)| {
            !matches!(outcome, Ok(Outcome::Lasts | Outcome::Temporary | Outcome::Open))
        });
        Ok(wrong.map(|(line, _)| line).collect())
    })
}

fn trial(fault: &Fault, names_file: bool, transcript: &str, bench: &Bench) -> Result<Outcome> {
    let scene = Scene::start(Swarm { managers: 1, workers: 1, nodes: 0 }, true, bench)?;
    let lab = &scene.lab;
    break_site(lab, fault)?;
    let option = if names_file { format!("--stack {FILE}") } else { String::new() };
    let screen = operator::converse(
        lab.node("node1"),
        &format!("swarm-doctor run --all-nodes --fix --timeout 10s {option}"),
    )?;
    std::fs::write(bench.failures.join(transcript), &screen)?;
    let is_done = screen.contains(", 0 left for you.");
    let is_called_fixed = is_done || screen.contains("Fixed.") && !screen.contains("only for now");
    match works_within(lab, Duration::from_secs(15)) {
        true if is_called_fixed => {}
        true => return Ok(Outcome::Temporary),
        false if is_done => return Ok(Outcome::FalselyDone),
        false => return Ok(Outcome::Open),
    }
    // The deploy comes first, so that no old task can answer afterwards.
    deploy(lab)?;
    thread::sleep(Duration::from_secs(5));
    for node in lab.nodes() {
        node.reboot()?;
        node.wait_for_boot()?;
    }
    Ok(if works_within(lab, RECOVERY_LIMIT) { Outcome::Lasts } else { Outcome::CameBack })
}

fn break_site(lab: &Lab, fault: &Fault) -> Result<()> {
    let manager = lab.node("node1");
    for node in lab.nodes() {
        // The lab has neither IPVS nor a time service.
        node.write_file(
            "/etc/swarm-doctor.toml",
            r#"checks = ["!host/ipvs-missing", "!host/clock-not-synchronised"]"#,
        )?;
        node.shell("mkdir -p /srv/data", &[])?;
    }
    for (path, text) in [(FILE, STACK), ("/home/admin/web.sh", WEB), ("/home/admin/api.sh", API)] {
        manager.write_file(path, text)?;
    }
    if !matches!(fault, Fault::InStack { is_update: false, .. }) {
        deploy(lab)?;
        ensure!(works_within(lab, RECOVERY_LIMIT), "the site does not work before the fault");
    }
    match fault {
        Fault::OnHost { node, script } => drop(lab.node(node).shell(script, &[])?),
        Fault::InStack { old, new, .. } => {
            manager.write_file(FILE, STACK.replace(old, new))?;
            deploy(lab)?;
        }
    }
    manager.shell("chown admin $1", &[FILE])?;
    thread::sleep(NOTICED_AFTER);
    ensure!(!works_within(lab, Duration::ZERO), "the site works in spite of the fault");
    Ok(())
}

fn deploy(lab: &Lab) -> Result<()> {
    lab.node("node1").docker(&["stack", "deploy", "--resolve-image", "never", "-c", FILE, "shop"]).map(drop)
}

fn works_within(lab: &Lab, limit: Duration) -> bool {
    let has_tasks =
        || lab.node("node1").shell("docker service ls | grep -c ' 1/1 ' | grep -qx 2", &[]).is_ok();
    let request = || {
        lab.node("node2")
            .shell(
                "curl -fsS -m 5 http://$1:8000/cgi-bin/page | grep -qx api",
                &[lab.node("node1").address()],
            )
            .is_ok()
    };
    until(limit, || request() && has_tasks(), |works| *works)
}
