//! `cargo scenarios ID` tests the scenarios of one check or category, without building the collectors,
//! the fixes or the commands. `SWARM_DOCTOR_REWRITE=1` rewrites their reports.

use libtest_mimic::{Arguments, Trial};
use std::process::ExitCode;
use swarm_support::{fixtures, folders, review, scenario};

fn main() -> ExitCode {
    let mut trials = Vec::new();
    for check in swarm_checks::built_in() {
        let id: &str = &check.meta.id;
        for kind in folders(&fixtures().join(id)) {
            let folder = fixtures().join(id).join(&kind);
            let test = move || Ok(review(&scenario(id, &folder))?);
            trials.push(Trial::test(format!("{id}/{kind}"), test));
        }
    }
    libtest_mimic::run(&Arguments::from_args(), trials).exit_code()
}
