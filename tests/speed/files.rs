//! How `run FILE` grows with a log and with a stack: `cargo speed files`. It needs a build, as `busy_log` does.

use crate::busy_log::{ERROR, cost, measured_doctor, median, other, routine};
use std::path::Path;
use swarm_fuzz::Mutator;

const RUNS: usize = 3;

fn measure(kind: &str, file: &Path, content: &str, wanted: &str) {
    let doctor = measured_doctor();
    std::fs::write(file, content).unwrap();
    let command = [doctor.to_str().unwrap(), "run", file.to_str().unwrap()];
    let runs = Vec::from_iter((0..RUNS).map(|_| cost(&command, wanted)));
    println!(
        "{kind}, {:.1} MB: {:.2} s of CPU, {:.0} MiB",
        content.len() as f64 / 1e6,
        median(runs.iter().map(|run| run.0)),
        median(runs.iter().map(|run| run.1)) / 1024.0
    );
}

fn of_node(dice: &mut Mutator) -> String {
    match dice.below(2) {
        0 => format!(
            "Apr  2 09:30:01 node1 dockerd[41]: time=\"2026-04-02T09:30:01Z\" {}",
            routine(dice)
        ),
        _ => format!("Apr  2 09:30:01 node1 {}", other(dice)),
    }
}

/// No two lines are alike.
fn of_application(dice: &mut Mutator) -> String {
    let word = String::from_iter((0..9).map(|_| char::from(b'a' + dice.below(26) as u8)));
    format!(
        "2026-04-02 09:30:01 INFO 10.0.{}.{} has asked for /shop/{word}",
        dice.below(250),
        dice.below(250)
    )
}

#[test]
#[ignore = "a benchmark"]
fn logs() {
    let folder = tempfile::tempdir().unwrap();
    let dice = &mut Mutator::new(swarm_harness::sweep::seed());
    let kinds = [
        ("a node", of_node as fn(&mut Mutator) -> String),
        ("an application", of_application),
    ];
    for (kind, line) in kinds {
        // Only a run that has kept the first line names the error.
        let mut log = format!("time=\"2026-04-02T09:30:01Z\" {ERROR}\n");
        for bytes in [100_000, 1_000_000, 10_000_000, 100_000_000] {
            while log.len() < bytes {
                log.extend([&line(dice), "\n"]);
            }
            measure(
                &format!("the log of {kind}"),
                &folder.path().join("a.log"),
                &log,
                "host/ipvs-missing",
            );
        }
    }
}

#[test]
#[ignore = "a benchmark"]
fn stacks() {
    let folder = tempfile::tempdir().unwrap();
    for count in [400, 4_000] {
        let service = |at: usize| {
            let (server, port) = (at / 2, 10_000 + at);
            format!(
                "  s{at}:\n    image: shop/s{at}:1\n    ports: ['{port}:80']\n    environment:\n      API_URL: http://s{server}:80\n      DB_HOST: db.example\n"
            )
        };
        let stack = "services:\n".to_owned() + &String::from_iter((0..count).map(service));
        measure(
            &format!("{count} services"),
            &folder.path().join("a.yml"),
            &stack,
            "No fault found",
        );
    }
}
