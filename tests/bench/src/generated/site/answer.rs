//! Asks a doctor, and grades its first answer.

use super::deployed::Site;
use crate::printed::{HOST, named};
use crate::report::{KERNEL, has_word};
use anyhow::Result;
use serde::Serialize;
use serde_json::Value;
use std::panic::resume_unwind;
use std::time::Duration;
use swarm_lab::Node;

/// The folder on the manager and on the runner with the texts, documents and bundles of one trial.
pub(super) const ANSWERS: &str = "/srv/site/answers";

const DEPLOYMENT_TIMEOUT: Duration = Duration::from_secs(25);

/// One answer.
#[derive(Debug, Serialize)]
pub struct Answer {
    /// The exit code.
    pub exit: i32,
    /// The summary of the first cause.
    pub cause: String,
    /// Whether it exits with 1, and the first cause names the place of the change.
    pub names_place: bool,
    /// Whether that cause or its remedy also names the changed setting.
    pub names_setting: bool,
    /// Whether the cause alone does.
    pub is_right: bool,
    #[serde(skip)]
    finding: Value,
}

/// The answers of one doctor in one trial.
#[derive(Debug, Serialize)]
pub struct Answers {
    /// That of `run`.
    pub run: Answer,
    /// That of `why URL`.
    pub url: Answer,
    /// The exit code of `why --wait`.
    pub wait_exit: i32,
    /// That of `why --wait --api-only`.
    pub api_exit: i32,
    /// Those of both with the page under `urls`. The baseline is not asked that.
    pub listed_exits: Option<[i32; 2]>,
}

/// The rights with which the gate is asked.
#[derive(Clone, Copy, Debug)]
pub(super) enum Rights {
    /// On the manager.
    Root,
    /// From the runner, as in the pipeline of the manual.
    Api,
}

/// A right answer has one of the places and one of the words for the setting.
#[derive(Default)]
pub(super) struct Expected {
    pub(super) places: Vec<String>,
    pub(super) words: Vec<String>,
}

/// A program under test.
pub(super) struct Doctor<'a> {
    pub(super) site: &'a Site,
    pub(super) program: &'a str,
    /// How the names of its files begin.
    pub(super) label: &'a str,
    pub(super) has_ssh: bool,
}

impl Doctor<'_> {
    pub(super) fn run(&self, expected: &Expected) -> Result<Answer> {
        let file = format!("{}-run", self.label);
        // A plain `run` has to find what it can by itself, also if it could reach the other nodes.
        let exit = self.execute(&format!(
            "run --save {file}.tar.zst --report json={file}.json > {file}.txt 2>&1"
        ))?;
        Ok(self.grade(exit, &file, expected))
    }

    pub(super) fn why_url(&self, url: &str, expected: &Expected) -> Result<Answer> {
        let file = format!("{}-url", self.label);
        let exit = self.ask(&format!(
            "why {url} --save {file}.tar.zst -o json > {file}.json 2> {file}.txt"
        ))?;
        // `why` prints one format, and a second live answer could differ from the graded one.
        self.execute(&format!(
            "why {url} --bundle {file}.tar.zst >> {file}.txt 2>&1"
        ))?;
        Ok(self.grade(exit, &file, expected))
    }

    /// Asks as root and through the API at the same time. With `url`, that page is under `urls`.
    pub(super) fn why_wait(&self, deployed: &str, url: Option<&str>) -> Result<[i32; 2]> {
        std::thread::scope(|scope| {
            let api = scope.spawn(|| self.ask_gate(deployed, Rights::Api, url));
            let root = self.ask_gate(deployed, Rights::Root, url)?;
            Ok([
                root,
                api.join().unwrap_or_else(|panic| resume_unwind(panic))?,
            ])
        })
    }

    fn ask_gate(&self, deployed: &str, rights: Rights, url: Option<&str>) -> Result<i32> {
        let limit = swarm_lab::slowed(DEPLOYMENT_TIMEOUT).as_secs();
        let node = match rights {
            Rights::Root => self.site.manager(),
            Rights::Api => self.site.runner(),
        };
        let mut file = format!("{}-wait-{rights:?}", self.label).to_lowercase();
        let mut question = format!("why {deployed} --wait {limit}s");
        if let Some(url) = url {
            file += "-urls";
            let own = node.read_file("/etc/swarm-doctor.toml").unwrap_or_default();
            let config = format!("urls = [{url:?}]\n{}", String::from_utf8_lossy(&own));
            node.write_file(&format!("{ANSWERS}/{file}.toml"), config)?;
            question += &format!(" --config {file}.toml");
        }

        let question = format!("{question} > {file}.txt 2>&1");
        match rights {
            Rights::Root => self.ask(&question),
            Rights::Api => {
                let manager = self.site.manager().address();
                let program = format!("env DOCKER_HOST=ssh://root@{manager} {}", self.program);
                execute_on(
                    node,
                    &format!("{program} {question} --api-only --timeout 10s"),
                )
            }
        }
    }

    fn ask(&self, question: &str) -> Result<i32> {
        let nodes = if self.has_ssh {
            "--all-nodes --via ssh --keep --node-timeout 60s"
        } else {
            ""
        };
        self.execute(&format!("{question} --timeout 10s {nodes}"))
    }

    fn execute(&self, arguments: &str) -> Result<i32> {
        execute_on(
            self.site.manager(),
            &format!("{} {arguments}", self.program),
        )
    }

    fn grade(&self, exit: i32, file: &str, expected: &Expected) -> Answer {
        // After a usage error or a crash there is no document.
        let bytes = self
            .site
            .manager()
            .read_file(&format!("{ANSWERS}/{file}.json"))
            .unwrap_or_default();
        Answer::new(
            exit,
            &serde_json::from_slice(&bytes).unwrap_or_default(),
            expected,
        )
    }
}

/// A doctor that hangs gets the exit code 124, so that its trial still counts.
fn execute_on(node: &Node, command: &str) -> Result<i32> {
    let limit = swarm_lab::slowed(Duration::from_secs(110)).as_secs();
    let script = format!("mkdir -p {ANSWERS}; cd {ANSWERS}; timeout -k 2 {limit} {command}");
    let output = node.exec(&["sh", "-c", &script])?;
    Ok(output.status.code().unwrap_or(-1))
}

impl Answer {
    fn new(exit: i32, document: &Value, expected: &Expected) -> Self {
        let mut findings = document["findings"].as_array().into_iter().flatten();
        let finding = findings
            .find(|finding| finding["check"] != KERNEL)
            .cloned()
            .unwrap_or_default();
        let cause = finding["summary"].as_str().unwrap_or_default().to_owned();
        let headline = format!("{} {cause}", finding["subject"]);
        let names_place = exit == 1
            && expected
                .places
                .iter()
                .any(|place| has_word(&headline, place));
        let mut advice = cause.clone();
        for step in steps(&finding) {
            advice += &format!(" {} {}", step["text"], step["commands"]);
        }
        let names_setting =
            names_place && expected.words.iter().any(|word| has_word(&advice, word));
        let is_right = names_place && expected.words.iter().any(|word| has_word(&cause, word));
        Self {
            exit,
            cause,
            names_place,
            names_setting,
            is_right,
            finding,
        }
    }

    /// Types the remedy as it is printed, without its alternatives. Returns whether it had a command that changes anything.
    pub(super) fn type_remedy(&self, site: &Site) -> bool {
        let mut has_typed = false;
        for step in steps(&self.finding)
            .filter(|step| step["alternative"] != true && step["effect"] != "reads")
        {
            let commands: Vec<&str> = step["commands"]
                .as_array()
                .into_iter()
                .flatten()
                .filter_map(Value::as_str)
                .collect();
            let script = format!("{HOST}{}", commands.join("\n"));
            for node in named(
                site.lab(),
                site.manager(),
                step["node"].as_str().unwrap_or_default(),
            )
            .unwrap_or_default()
            {
                // Only curl decides whether it worked.
                drop(
                    node.command(&["bash", "-c", &script])
                        .and_then(|typed| typed.timeout(Duration::from_secs(40)).run()),
                );
                has_typed |= !commands.is_empty();
            }
        }
        has_typed
    }
}

fn steps(finding: &Value) -> impl Iterator<Item = &Value> {
    finding["remedy"]["steps"].as_array().into_iter().flatten()
}
