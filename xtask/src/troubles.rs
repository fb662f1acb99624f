//! `cargo xtask troubles`: runs the acceptance suite in a guest, whose kernel has IPVS.

use crate::live::{build_test_program, list_names};
use anyhow::{Result, ensure};
use clap::Args;
use std::time::Instant;
use swarm_lab::{Guest, Images};

const NIFI: &str = "1.18.0";

/// The options of `cargo xtask troubles`.
#[derive(Args, Default)]
pub(crate) struct Troubles {
    /// Only the stories with one of these texts in their name, such as quorum [default: all]
    pub(crate) names: Vec<String>,
    /// Write the recordings of `swarm-doctor demo` into fixtures/demos
    #[arg(long)]
    pub(crate) record: bool,
    /// Engine version, Debian suite or folder of programs
    #[arg(long, value_name = "VERSION|DIR")]
    pub(crate) engine: Option<String>,
}

impl Troubles {
    /// Runs each story once, whatever the others do. The error names those that failed.
    pub(crate) fn run(&self) -> Result<()> {
        xtask::build_doctor()?;
        let (program, _) = build_test_program("troubles")?;
        let mut stories = list_names(&program, "")?;
        stories.retain(|story| {
            self.names.is_empty() || self.names.iter().any(|name| story.contains(name))
        });
        ensure!(!stories.is_empty(), "no story has such a name");

        let needs_nifi = stories.iter().any(|story| story.starts_with("nifi::"));
        let images = if needs_nifi {
            images_of_nifi()?
        } else {
            Images::default()
        };
        let guest = Guest::boot(None, self.engine.as_slice(), false, &images)?;

        let mut failed = Vec::new();
        for story in stories {
            let mut words = vec!["env".to_owned()];
            words.extend(self.variables());
            words.push(program.display().to_string());
            words.extend(["--ignored", "--nocapture", "--exact", &story].map(str::to_owned));

            let began = Instant::now();
            let has_passed = guest.run(&words)? == 0;
            let verdict = if has_passed { "ok" } else { "FAILED" };
            println!(
                "story {story} ... {verdict}, {} s",
                began.elapsed().as_secs()
            );
            if !has_passed {
                failed.push(story);
            }
        }
        ensure!(failed.is_empty(), "failed: {}", failed.join(", "));
        Ok(())
    }

    fn variables(&self) -> Vec<String> {
        let demos = xtask::root().join("fixtures/demos");
        let record = self
            .record
            .then(|| format!("SWARM_DOCTOR_DEMOS={}", demos.display()));
        let engine = self
            .engine
            .as_ref()
            .map(|engine| format!("SWARM_LAB_ENGINE={engine}"));
        record.into_iter().chain(engine).collect()
    }
}

fn images_of_nifi() -> Result<Images> {
    Ok(Images {
        recipe: swarm_lab::fetch_nifi(NIFI)?.display().to_string(),
        load: |lab| lab.node("node1").import_nifi(NIFI),
    })
}
