//! What decided an expectation, stored so that it can be judged again without a lab.

use std::fs;
use std::path::Path;

use anyhow::{Context, Result};
use serde::Serialize;
use swarm_lab::Node;

use crate::fault::{Expect, Fault};
use crate::report::Report;
use crate::run::Outcome;

/// Where a run saves its bundle in the node: on a file system that no fault fills.
const BUNDLE: &str = "/dev/shm/judged.tar.zst";

/// A report with the bundle that it judged.
pub(crate) struct Recording {
    pub(crate) report: Report,
    pub(crate) bundle: Vec<u8>,
}

/// The content of `expectation.json`.
#[derive(Serialize)]
struct Expectation<'a> {
    say: &'a str,
    expect: &'a Expect,
    exit: i32,
    outcome: &'a Outcome,
}

impl Recording {
    /// Runs the doctor in a node with `--save`.
    pub(crate) fn of(node: &Node, arguments: &[String]) -> Result<Self> {
        let mut arguments = if arguments.is_empty() {
            vec!["run".to_owned()]
        } else {
            arguments.to_vec()
        };
        arguments.extend(["--save", BUNDLE].map(str::to_owned));
        let report = Report::of(node, &arguments)?;
        Ok(Self {
            report,
            bundle: node.read_file(BUNDLE)?,
        })
    }

    /// Writes `bundle.tar.zst`, `report.json` and `expectation.json` to the folder.
    pub(crate) fn write(
        &self,
        folder: &Path,
        fault: &Fault,
        expect: &Expect,
        outcome: &Outcome,
    ) -> Result<()> {
        let expectation = Expectation {
            say: &fault.say,
            expect,
            exit: self.report.exit,
            outcome,
        };
        let files = [
            ("bundle.tar.zst", &self.bundle),
            (
                "report.json",
                &serde_json::to_vec_pretty(&self.report.json)?,
            ),
            (
                "expectation.json",
                &serde_json::to_vec_pretty(&expectation)?,
            ),
        ];
        fs::create_dir_all(folder)
            .and_then(|()| {
                files
                    .iter()
                    .try_for_each(|(name, bytes)| fs::write(folder.join(name), bytes))
            })
            .with_context(|| format!("failed to record in {}", folder.display()))
    }
}
