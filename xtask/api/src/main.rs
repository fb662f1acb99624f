//! `cargo xtask api-diff`: fails if the library has lost something that a program for an earlier release can reach.
//!
//! It reads the sources, so that no release has to be built. It compares names and the number of arguments, but neither types nor
//! module paths; the programs in `tests/it/releases/programs` cover those.
#![expect(clippy::print_stdout, reason = "a command prints")]
#![expect(
    clippy::disallowed_methods,
    reason = "git has the sources of the releases"
)]

mod items;
mod promised;
mod sources;

use anyhow::Result;
use clap::Parser;
use items::Library;
use std::process::ExitCode;

#[derive(Parser)]
#[command(bin_name = "cargo xtask")]
enum Xtask {
    /// Compare the library's reachable API with that of the last two releases
    ApiDiff {
        /// The commits to compare with [default: the last two in docs/compatibility.md]
        releases: Vec<String>,
        /// Look at this commit in place of the working tree
        #[arg(long, value_name = "COMMIT")]
        at: Option<String>,
    },
}

/// What is gone on purpose, with the reason in `docs/compatibility.md`.
const EXCEPTIONS: [&str; 1] = ["Roster::outsider_at with 3 arguments"];

fn main() -> ExitCode {
    let Xtask::ApiDiff { releases, at } = Xtask::parse();
    xtask::finish(compare(releases, at.as_deref()))
}

fn compare(mut releases: Vec<String>, at: Option<&str>) -> Result<ExitCode> {
    if releases.is_empty() {
        releases = sources::last_two_releases()?;
    }
    let now = Library::parse(&match at {
        Some(commit) => sources::of_commit(commit)?,
        None => sources::of_working_tree()?,
    })?;

    let mut new = promised::members(&now);
    let mut is_kept = true;
    for release in &releases {
        let before = Library::parse(&sources::of_commit(release)?)?;
        let members = promised::members(&before);
        println!(
            "{release} promises {} types, functions, fields and variants",
            members.len()
        );
        for member in members.iter().filter(|member| !now.offers(member)) {
            let is_excepted = EXCEPTIONS.contains(&member.to_string().as_str());
            println!(
                "  {}: {member}",
                if is_excepted { "excepted" } else { "gone" }
            );
            is_kept &= is_excepted;
        }
        new.retain(|member| !before.offers(member) && !now.has_older_name_in(member, &before));
    }

    println!(
        "the next release would promise {} more; hide what is internal",
        new.len()
    );
    for member in new {
        println!("  new: {member}");
    }
    Ok(if is_kept {
        ExitCode::SUCCESS
    } else {
        ExitCode::FAILURE
    })
}
