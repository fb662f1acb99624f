//! What it takes to read a busy log, beside `rg -c dockerd`: `cargo speed busy_log`.
//! Run `cargo build --release` first, or name a build with `SWARM_DOCTOR_MEASURE=BINARY`. It uses ripgrep and GNU time.

use std::fs::File;
use std::io::{BufWriter, Write as _};
use std::path::{Path, PathBuf};
use swarm_facts::{SignedDuration, Timestamp};
use swarm_fuzz::Mutator;
use swarm_harness::isolated;

const ENGINE_LINES: i64 = 800_000;
const RUNS: usize = 9;
/// The one error, near the beginning. A run that names it has read all of the log.
pub(crate) const ERROR: &str = r#"level=error msg="Could not get ipvs family information from the kernel. It is possible that ipvs is not enabled in your kernel. Native loadbalancing will not work until this is fixed.""#;

fn id(dice: &mut Mutator, length: usize) -> String {
    (0..length)
        .map(|_| char::from(b"0123456789abcdef"[dice.below(16)]))
        .collect()
}

fn statistics(dice: &mut Mutator) -> String {
    format!(
        r#"level=info msg="NetworkDB stats node1(3f2a9c1d5e7b) - netID:6pz7lkdy1vmd0h3q9xw2c8ab{} leaving:false netPeers:3 entries:{} Queue qLen:0 netMsg/s:0""#,
        dice.below(5),
        dice.below(90)
    )
}

pub(crate) fn routine(dice: &mut Mutator) -> String {
    match dice.below(3) {
        0 => format!(
            r#"level=info msg="ignoring event" container={} module=libcontainerd namespace=moby topic=/tasks/delete type="*events.TaskDelete""#,
            id(dice, 64)
        ),
        1 => format!(
            r#"level=warning msg="rmServiceBinding {} possible transient state ok:false entries:0 set:false ""#,
            id(dice, 64)
        ),
        _ => r#"level=info msg="initialized VXLAN UDP port to 4789 " module=node node.id=x1y2z3a4b5c6d7e8f9g0h1i2j"#.into(),
    }
}

pub(crate) fn other(dice: &mut Mutator) -> String {
    let number = dice.below(99_999);
    match dice.below(3) {
        0 => format!("systemd[1]: Started session-{number}.scope - Session of User deploy."),
        1 => format!(
            "sshd[{number}]: Accepted publickey for deploy from 192.0.2.9 port {} ssh2: ED25519 SHA256:{}",
            dice.below(60_000),
            id(dice, 43)
        ),
        _ => format!(
            "CRON[{number}]: (root) CMD (command -v debian-sa1 > /dev/null && debian-sa1 1 1)"
        ),
    }
}

/// Writes ten lines of the engine and fifteen of other programs for each second. One in so many of the engine's has statistics.
fn write(path: &Path, one_in: i64) {
    let (mut file, dice) = (
        BufWriter::new(File::create(path).unwrap()),
        &mut Mutator::new(1),
    );
    let start = Timestamp::now() - SignedDuration::from_secs(ENGINE_LINES / 10);
    for number in 0..ENGINE_LINES {
        let at = start + SignedDuration::from_millis(number * 100);
        let stamp = at.strftime("%b %e %H:%M:%S").to_string();
        let message = match number {
            1 => ERROR.to_owned(),
            _ if number % one_in == 0 => statistics(dice),
            _ => routine(dice),
        };
        writeln!(
            file,
            "{stamp} node1 dockerd[41]: time=\"{at:.6}\" {message}"
        )
        .unwrap();
        for _ in 0..=number % 2 {
            writeln!(file, "{stamp} node1 {}", other(dice)).unwrap();
        }
    }
    file.flush().unwrap();
}

/// The seconds of CPU time and the KiB of memory that a command takes. Its output has to contain `wanted`.
pub(crate) fn cost(command: &[&str], wanted: &str) -> (f64, f64) {
    let output = isolated("time")
        .args(["--format", "%U %S %M"])
        .args(command)
        .output()
        .unwrap();
    assert!(
        String::from_utf8_lossy(&output.stdout).contains(wanted),
        "{output:?}"
    );
    let errors = String::from_utf8_lossy(&output.stderr);
    let figures: Vec<f64> = errors
        .lines()
        .last()
        .unwrap()
        .split(' ')
        .map(|it| it.parse().unwrap())
        .collect();
    (figures[0] + figures[1], figures[2])
}

pub(crate) fn measured_doctor() -> PathBuf {
    std::env::var_os("SWARM_DOCTOR_MEASURE").map_or_else(swarm_harness::built_doctor, Into::into)
}

pub(crate) fn median(figures: impl Iterator<Item = f64>) -> f64 {
    let mut figures: Vec<f64> = figures.collect();
    figures.sort_by(f64::total_cmp);
    figures[figures.len() / 2]
}

#[test]
#[ignore = "a benchmark"]
fn beside_ripgrep() {
    let doctor = measured_doctor();
    let doctor = doctor.to_str().unwrap();
    let root = tempfile::tempdir().unwrap();
    std::fs::create_dir_all(root.path().join("var/log")).unwrap();
    let log = root.path().join("var/log/messages");
    for one_in in [600, 4] {
        write(&log, one_in);
        let both = |_| {
            let rg = cost(
                &["rg", "-c", "dockerd", log.to_str().unwrap()],
                &ENGINE_LINES.to_string(),
            );
            // With the default timeout, a run on a loaded host would leave out the beginning of the log.
            let run = [
                doctor,
                "run",
                "--check-timeout",
                "60s",
                "--root",
                root.path().to_str().unwrap(),
            ];
            (rg.0, cost(&run, "host/ipvs-missing"))
        };
        let runs: Vec<_> = (0..RUNS).map(both).collect();
        let (rg, own) = (
            median(runs.iter().map(|run| run.0)),
            median(runs.iter().map(|run| run.1.0)),
        );
        println!(
            "{} MB, statistics in 1 of {one_in} engine lines: {own:.2} s of CPU, {:.1} times the {rg:.2} s of rg, {:.0} MiB",
            log.metadata().unwrap().len() / 1_000_000,
            own / rg,
            median(runs.iter().map(|run| run.1.1)) / 1024.0
        );
    }
}
