//! `version`: what this binary was built from.

use super::print;
use swarm_examine::version::{DATE, commit};
use swarm_terminal::error::ExpectedError;
use swarm_terminal::exit::ExitCode;

pub(super) fn version() -> Result<ExitCode, ExpectedError> {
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
        let (arch, os) = (std::env::consts::ARCH, std::env::consts::OS);
        writeln!(out, "target: {arch}-{os}-{library}, {kind}")
    })
}
