//! Stops a build for another operating system before the compiler reports each missing system call.

// Cargo.toml says why this is a dependency.
use memchr as _;

fn main() {
    println!("cargo::rerun-if-changed=build.rs");
    if std::env::var("CARGO_CFG_TARGET_OS").as_deref() != Ok("linux") {
        println!(
            "cargo::error=swarm-doctor runs only on Linux, so build it on a Linux host or in a Linux container."
        );
    }
}
