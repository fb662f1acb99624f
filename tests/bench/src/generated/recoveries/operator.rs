//! An operator who types what the doctor prints, with a pause before each command.

use super::Way;
use super::oracle::PATIENCE;
use crate::report::Report;
use anyhow::{Context, Result, ensure};
use serde_json::Value;
use std::fmt::Write as _;
use std::thread::sleep;
use std::time::Duration;
use swarm_lab::Lab;

pub(super) const BACKUP: &str = "/root/swarm.tar.zst";
const FIX: &str =
    "swarm-doctor run swarm/lost-quorum --fix=destructive --yes --confirm swarm/lost-quorum=node1";

pub(super) struct Operator<'a> {
    pub(super) lab: &'a Lab,
    /// The hosts that the operator knows to be gone for good.
    pub(super) destroyed: &'a [&'a str],
    pub(super) pauses: Vec<Duration>,
    pub(super) transcript: &'a mut String,
}

impl Operator<'_> {
    pub(super) fn recover(&mut self, way: Way) -> Result<()> {
        match way {
            Way::Fix => self.run_and_follow(FIX),
            Way::Restore => self.run_and_follow(&format!(
                "swarm-doctor restore {BACKUP} --yes --confirm restore=node1"
            )),
            Way::Typed => self.type_remedies(),
        }
    }

    /// Runs the doctor, and then each line `on NODE: COMMAND` of its output whose condition holds.
    fn run_and_follow(&mut self, doctor: &str) -> Result<()> {
        let mut applies = true;
        for line in self.type_command("node1", doctor)?.lines().map(str::trim) {
            match line
                .strip_prefix("on ")
                .and_then(|rest| rest.split_once(": "))
            {
                Some((node, command)) if applies => drop(self.type_command(node, command)?),
                Some(_) => {}
                None => {
                    let condition = line.strip_prefix("Only if ");
                    applies = condition.is_none_or(|rest| {
                        self.destroyed.iter().any(|name| rest.starts_with(name))
                    });
                }
            }
        }
        Ok(())
    }

    fn type_remedies(&mut self) -> Result<()> {
        self.type_remedy("swarm/lost-quorum", "leader")?;
        for name in self.destroyed {
            let state = || {
                self.lab.node("node1").docker(&[
                    "node",
                    "inspect",
                    "--format",
                    "{{.Status.State}}",
                    name,
                ])
            };
            self.lab.wait("a node that is down", PATIENCE, || {
                sleep(Duration::from_secs(3));
                Ok(state()? == "down")
            })?;
            self.type_remedy("swarm/promotion-stalled", name)?;
        }
        Ok(())
    }

    /// Types the steps for node1 of the finding that has this word in its summary. The other steps are for hosts that are off.
    fn type_remedy(&mut self, check: &str, word: &str) -> Result<()> {
        let report = Report::of(self.lab.node("node1"), &[])?;
        let is_wanted = |finding: &&Value| {
            finding["check"] == check && finding["summary"].to_string().contains(word)
        };
        let finding = report
            .findings()
            .find(is_wanted)
            .with_context(|| format!("no {check} in {:?}", report.lines()))?;
        for step in finding["remedy"]["steps"]
            .as_array()
            .into_iter()
            .flatten()
            .filter(|step| step["node"] == "node1")
        {
            for command in step["commands"]
                .as_array()
                .into_iter()
                .flatten()
                .filter_map(Value::as_str)
            {
                self.type_command("node1", command)?;
            }
        }
        Ok(())
    }

    fn type_command(&mut self, node: &str, command: &str) -> Result<String> {
        self.pauses.rotate_left(1);
        sleep(self.pauses[0]);
        // A started engine would keep a pipe open.
        let script = format!(
            "cd /root; {{ {command}; }} < /dev/null > /run/typed 2>&1; code=$?; cat /run/typed; exit $code"
        );
        let typing = self
            .lab
            .node(node)
            .command(&["sh", "-c", &script])?
            .env("COLUMNS", "200");
        let output = typing.timeout(Duration::from_secs(600)).run()?;
        let (pause, status) = (self.pauses[0].as_secs(), output.status);
        writeln!(
            self.transcript,
            "after {pause} s, {node}$ {command}\n{}[{status}]",
            output.stdout
        )?;
        // The doctor exits with 1 or 3 while nodes are missing.
        let is_verdict =
            command.starts_with("swarm-doctor") && matches!(status.code(), Some(1 | 3));
        ensure!(
            status.success() || is_verdict,
            "`{command}` ended with {status}"
        );
        Ok(output.stdout)
    }
}
