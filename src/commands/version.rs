//! `version`: what this binary was built from.

use super::print;
use std::env::consts::{ARCH, OS};
use swarm_examine::version::{DATE, commit};
use swarm_terminal::error::ExpectedError;
use swarm_terminal::exit::ExitCode;

pub(super) fn print_version() -> Result<ExitCode, ExpectedError> {
    let library = if cfg!(target_env = "musl") {
        "musl"
    } else {
        "gnu"
    };
    let kind = if cfg!(target_feature = "crt-static") {
        "static"
    } else {
        "dynamic"
    };

    print(|out| {
        writeln!(out, "swarm-doctor {}", env!("CARGO_PKG_VERSION"))?;
        writeln!(out, "commit: {}", commit())?;
        if let Some(date) = DATE {
            writeln!(out, "date:   {date}")?;
        }
        writeln!(out, "target: {ARCH}-{OS}-{library}, {kind}")
    })
}
