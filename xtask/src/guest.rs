//! `--guest`: runs the command of this process in a guest, whose kernel has IPVS.

use anyhow::Result;
use std::env;
use std::process::ExitCode;
use swarm_lab::Guest;

/// The exit code of a bench that neither passed nor failed, because its guest got too little CPU time.
pub const STARVED: u8 = 3;

/// Runs this command in the guest, with further options. They override those that were given.
pub fn repeat_in(guest: &Guest, options: &[&str]) -> Result<u8> {
    let mut words = vec![env::current_exe()?.display().to_string()];
    words.extend(env::args().skip(1));
    words.extend(options.iter().map(ToString::to_string));
    guest.run(&words)
}

/// The exit code of a bench in which so many trials were starved.
pub fn exit_code(has_failed: bool, starved: usize) -> ExitCode {
    if starved > 0 {
        println!("the guest was starved in {starved} trials, which are neither passes nor misses");
    }
    if has_failed {
        ExitCode::FAILURE
    } else if starved > 0 {
        ExitCode::from(STARVED)
    } else {
        ExitCode::SUCCESS
    }
}
