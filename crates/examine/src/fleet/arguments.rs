//! The options of `collect` on another node.

use crate::request::ExtraFacts;
use std::time::Duration;
use swarm_options::Source;

/// The current docker context of a node may name the engine of another host.
pub(super) const OWN_ENGINE: [&str; 2] = ["--context", "default"];

/// The arguments of collecting on the other nodes.
pub(super) fn arguments(
    source: &Source,
    asked: &ExtraFacts,
    log_lines: Option<usize>,
) -> Vec<String> {
    let millis = |time: Duration| format!("{}ms", time.as_millis());
    let mut words: Vec<String> = ["--file", "-"]
        .into_iter()
        .chain(OWN_ENGINE)
        .map(str::to_owned)
        .collect();
    let mut option = |name: &str, value: String| words.extend([name.to_owned(), value]);
    option("--since", millis(source.since));
    option("--timeout", millis(source.timeout));
    if let Some(limit) = source.check_timeout {
        option("--check-timeout", millis(limit));
    }
    if let Some(listen) = source.listen {
        option("--listen", millis(listen));
    }
    if let Some(lines) = log_lines {
        option("--log-lines", lines.to_string());
    }
    for app in &source.apps {
        option("--app", format!("{}={}", app.program, app.service));
    }
    for connection in &source.connections {
        option("--connect", connection.to_string());
    }
    if let Some(url) = &source.request {
        option("--request", url.to_string());
    }
    if let Some(addr) = source.request_at {
        option("--request-at", addr.to_string());
    }
    for url in &source.masked_urls {
        option("--mask-url", url.to_string());
    }
    for url in &source.listed_urls {
        option("--request-listed", url.to_string());
    }
    if source.request_sites {
        words.push("--request-sites".to_owned());
    }
    if source.swarm_only {
        words.push("--swarm-only".to_owned());
    }
    words.extend(source.focus.iter().map(|name| format!("--focus={name}")));
    if asked.clocks {
        words.push("--clocks".to_owned());
    }
    words
}

/// The command that takes these arguments.
pub(super) fn collecting(arguments: Vec<String>) -> Vec<String> {
    ["collect", "--for-run"]
        .map(str::to_owned)
        .into_iter()
        .chain(arguments)
        .collect()
}
