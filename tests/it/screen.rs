//! The default output fits a terminal of 80 by 24, with no sentence cut.

use crate::isolated::doctor;
use crate::support::fixtures;

#[test]
fn the_help_the_demo_a_healthy_swarm_and_five_faults_fit_one_screen() {
    for command in
        ["--help", "demo", "demo why", "run --bundle healthy/ipvs/node1", "run --bundle five-faults.tar.zst"]
    {
        let output =
            doctor().current_dir(fixtures()).env("COLUMNS", "80").args(command.split(' ')).output().unwrap();
        let text = String::from_utf8(output.stdout).unwrap();
        let rows: usize = text.lines().map(|line| line.chars().count().div_ceil(80).max(1)).sum();
        assert!((4..=24).contains(&rows) && !text.contains('…'), "{command} takes {rows} rows:\n{text}");
    }
}
