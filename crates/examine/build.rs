//! Names the commit of a build that `cargo install --git` makes. `cargo xtask dist` sets the same variables itself.

use std::path::Path;
use std::process::Command;

#[expect(clippy::disallowed_methods, reason = "git runs at build time, not on a node")]
fn main() {
    println!("cargo::rerun-if-changed=build.rs");
    // Cargo marks its checkouts with this file, and never changes one. A working tree may differ from its commit.
    if !Path::new("../../.cargo-ok").exists() || !Path::new("../../.git").exists() {
        return;
    }
    let commit = ("SWARM_DOCTOR_COMMIT", ["rev-parse", "--short=12", "HEAD"]);
    let date = ("SWARM_DOCTOR_DATE", ["log", "-1", "--format=%cI"]);
    for (name, arguments) in [commit, date] {
        let output = Command::new("git").args(arguments).output();
        if let Some(output) = output.ok().filter(|output| output.status.success()) {
            println!("cargo::rustc-env={name}={}", String::from_utf8_lossy(&output.stdout).trim());
        }
    }
}
