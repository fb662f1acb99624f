//! What the page of a check has beyond its doc comment: links, and an example from its fixtures.

use anyhow::Context;
use serde_json::Value;

/// The repositories that sources cite without their owner.
const OWNERS: [(&str, &str); 3] = [
    ("moby", "moby"),
    ("swarmkit", "moby"),
    ("libnetwork", "moby"),
];

/// A line of an explanation, with links to the checks and issues that it names.
pub(crate) fn linked(line: &str, own: &str) -> String {
    let word = |word: &str| {
        let bare = word
            .trim_start_matches('(')
            .trim_end_matches([',', '.', ';', ':', ')']);
        link(bare, own).map_or_else(
            || word.to_owned(),
            |url| word.replacen(bare, &format!("[{bare}]({url})"), 1),
        )
    };
    line.split(' ').map(word).collect::<Vec<_>>().join(" ")
}

fn link(word: &str, own: &str) -> Option<String> {
    if let Some(id) = word
        .strip_prefix('`')
        .and_then(|word| word.strip_suffix('`'))
    {
        let is_other = id != own && swarm_checks::built_in().any(|check| check.meta.id == id);
        return is_other.then(|| format!("../{id}.md"));
    }
    let (name, number) = word.split_once('#')?;
    let number: u32 = number.parse().ok()?;
    let repository = match OWNERS.iter().find(|(short, _)| *short == name) {
        Some((_, owner)) => format!("{owner}/{name}"),
        None => (name.matches('/').count() == 1).then(|| name.to_owned())?,
    };
    Some(format!("https://github.com/{repository}/issues/{number}"))
}

/// The section with the finding of the check's first fixture; empty where its report does not have one.
pub(crate) fn example(id: &str) -> anyhow::Result<String> {
    let fixture = format!("fixtures/{id}/fires");
    let Ok(text) = std::fs::read_to_string(xtask::root().join(&fixture).join("report.json")) else {
        return Ok(String::new());
    };
    let report: Value =
        serde_json::from_str(&text).with_context(|| format!("failed to read {fixture}"))?;
    let causes = report["findings"].as_array().into_iter().flatten();
    let consequences = causes
        .clone()
        .flat_map(|cause| cause["consequences"].as_array().into_iter().flatten());
    let Some(finding) = causes
        .chain(consequences)
        .find(|finding| finding["check"] == id)
    else {
        return Ok(String::new());
    };
    let summary = finding["summary"].as_str().unwrap_or_default();
    let remedy = finding["remedy"]["title"]
        .as_str()
        .map(|title| format!("Remedy: {title}\n"))
        .unwrap_or_default();
    Ok(format!(
        "\n## Example\n\nFrom [a fixture](../../../{fixture}):\n\n```text\n{summary}\n{remedy}```\n"
    ))
}

/// The last line of the page, which leads to the check's code and fixtures.
pub(crate) fn code_links(check: &swarm_model::BuiltIn) -> String {
    format!(
        "\nIn the repository: [code](../../../{}), [fixtures](../../../fixtures/{}).\n",
        check.file, check.meta.id
    )
}
