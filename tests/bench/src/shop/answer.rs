//! Asks the doctor on the manager once, and grades that answer.

use std::fs;
use std::path::Path;
use std::time::Instant;

use anyhow::Result;
use serde::Serialize;
use swarm_lab::Node;

use super::fault::Fault;
use crate::report::{Report, subject_of};

const BUNDLE: &str = "/run/lab/answer.tar.zst";

/// A command of the doctor.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
#[serde(rename_all = "kebab-case")]
pub enum Question {
    /// `run`
    Run,
    /// `run --all-nodes`
    AllNodes,
    /// `why URL`
    WhyUrl,
    /// `why STACK --wait 20s`
    WhyWait,
}

/// The first answer to a question.
#[derive(Debug, Serialize)]
pub struct Answer {
    /// The question.
    pub question: Question,
    /// The exit code; `None` if the doctor printed no document.
    pub exit: Option<i32>,
    /// The check of the first cause; empty if there is none.
    pub check: String,
    /// The subject of the first cause. A summary often leaves out the node that it is about.
    pub subject: String,
    /// The summary of the first cause, or why there is no document.
    pub summary: String,
    /// Whether the first cause is the true one, whatever the exit code is.
    pub is_right: bool,
    /// How long the doctor took.
    pub seconds: u64,
}

impl Question {
    /// All of them, in the order in which they are asked.
    pub const ALL: [Self; 4] = [Self::Run, Self::AllNodes, Self::WhyUrl, Self::WhyWait];

    /// Its name in tables and in the names of files.
    #[must_use]
    pub fn name(self) -> &'static str {
        match self {
            Self::Run => "run",
            Self::AllNodes => "all-nodes",
            Self::WhyUrl => "why-url",
            Self::WhyWait => "why-wait",
        }
    }

    /// With a folder, it also stores the document and the bundle behind the answer there.
    pub(super) fn ask(
        self,
        manager: &Node,
        fault: &Fault,
        url: &str,
        folder: Option<&Path>,
    ) -> Result<Answer> {
        let mut arguments = match self {
            Self::Run => vec!["run"],
            Self::AllNodes => vec![
                "run",
                "--all-nodes",
                "--via",
                "ssh",
                "--keep",
                "--node-timeout",
                "90s",
            ],
            Self::WhyUrl => vec!["why", url],
            Self::WhyWait => vec![
                "why",
                fault.service.as_deref().unwrap_or("shop"),
                "--wait",
                "20s",
            ],
        };
        // `why --wait` examines the swarm many times, and saves no bundle.
        let saves_bundle = folder.is_some() && self != Self::WhyWait;
        if saves_bundle {
            arguments.extend(["--save", BUNDLE]);
        }
        let began = Instant::now();
        let report = Report::of(
            manager,
            &Vec::from_iter(arguments.into_iter().map(str::to_owned)),
        );
        let seconds = began.elapsed().as_secs();
        let (exit, check, subject, summary) = match &report {
            Ok(report) => {
                let first = report.findings().next().cloned().unwrap_or_default();
                let text = |key: &str| first[key].as_str().unwrap_or_default().to_owned();
                (
                    Some(report.exit),
                    text("check"),
                    subject_of(&first),
                    text("summary"),
                )
            }
            Err(error) => (None, String::new(), String::new(), format!("{error:#}")),
        };
        if let (Some(folder), Ok(report)) = (folder, &report) {
            let file = folder.join(self.name());
            fs::write(file.with_extension("json"), format!("{:#}", report.json))?;
            if saves_bundle {
                fs::write(file.with_extension("tar.zst"), manager.read_file(BUNDLE)?)?;
                manager.remove_file(BUNDLE)?;
            }
        }
        let is_right = exit.is_some()
            && fault
                .cause
                .accepts(&check, &format!("{subject}: {summary}"));
        Ok(Answer {
            question: self,
            exit,
            check,
            subject,
            summary,
            is_right,
            seconds,
        })
    }
}
