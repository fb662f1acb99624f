//! What `why URL` answers, and whether that names a change.

use super::changes::Change;
use super::deployed::Site;
use crate::printed::{HOST, named};
use anyhow::{Context, Result};
use serde::Serialize;
use serde_json::Value;
use std::time::Duration;

/// The answer on the manager, or that of `--all-nodes` where the first one says to ask all nodes.
#[derive(Debug, Serialize)]
pub struct Answer {
    /// The exit code.
    pub exit: i32,
    /// Whether all nodes had to be asked.
    pub all_nodes: bool,
    /// Whether the first cause names the changed service or, for a change of the path, has its node as the subject.
    pub names_place: bool,
    /// Whether that cause or its remedy also names the changed setting.
    pub names_setting: bool,
    /// The answer as JSON.
    pub document: Value,
}

impl Answer {
    pub(super) fn ask(site: &Site, program: &str, url: &str, change: &Change) -> Result<Self> {
        let ask = |more: &[&str]| -> Result<(i32, Value)> {
            let words =
                [&[program, "why", url, "-o", "json", "--timeout", "10s", "--save", "/why.tar.zst"], more]
                    .concat();
            site.manager().shell("rm -f /why.tar.zst", &[])?;
            let output = site.manager().command(&words)?.timeout(Duration::from_secs(120)).run()?;
            Ok((
                output.status.code().unwrap_or(-1),
                serde_json::from_str(&output.stdout).context(output.stderr)?,
            ))
        };
        let (mut exit, mut document) = ask(&[])?;
        let all_nodes = exit != 0 && document["elsewhere"].get(0).is_some();
        if all_nodes {
            (exit, document) = ask(&["--all-nodes", "--via", "ssh"])?;
        }
        let cause = &document["findings"][0];
        let (subject, summary) =
            (cause["subject"].to_string(), cause["summary"].as_str().unwrap_or_default());
        let is_on_node = change.commands.is_some() && subject.contains(site.layout.node_of(change.service));
        let names_place = exit == 1
            && (is_on_node || format!("{subject} {summary}").contains(&format!("shop_{}", change.service)));
        let remedy = steps(&document)
            .map(|step| format!(" {} {}", step["text"], step["commands"]))
            .collect::<String>();
        let names_setting =
            names_place && change.words.iter().any(|word| has_word(&format!("{summary}{remedy}"), word));
        Ok(Self { exit, all_nodes, names_place, names_setting, document })
    }

    /// Types the remedy as it is printed, without its alternatives. Returns whether it had a command that changes anything.
    pub(super) fn type_remedy(&self, site: &Site) -> bool {
        let mut has_typed = false;
        for step in
            steps(&self.document).filter(|step| step["alternative"] != true && step["effect"] != "reads")
        {
            let commands: Vec<&str> =
                step["commands"].as_array().into_iter().flatten().filter_map(Value::as_str).collect();
            let script = format!("{HOST}{}", commands.join("\n"));
            for node in named(site.lab(), site.manager(), step["node"].as_str().unwrap_or_default())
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

fn steps(document: &Value) -> impl Iterator<Item = &Value> {
    document["findings"][0]["remedy"]["steps"].as_array().into_iter().flatten()
}

fn has_word(text: &str, word: &str) -> bool {
    let is_letter = |char: char| char.is_alphanumeric() || char == '_';
    text.match_indices(word)
        .any(|(at, _)| !text[..at].ends_with(is_letter) && !text[at + word.len()..].starts_with(is_letter))
}
