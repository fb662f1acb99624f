//! The options of `collect` on another node.

use crate::request::ExtraFacts;
use std::time::Duration;
use swarm_options::Source;

/// Makes a node examine its own engine. Its current docker context may name the engine of another host.
pub(super) const OWN_ENGINE: [&str; 2] = ["--context", "default"];

/// Turns the options of this run into the arguments with which another node collects the same facts.
pub(super) fn collect_arguments(
    source: &Source,
    asked: &ExtraFacts,
    log_lines: Option<usize>,
) -> Vec<String> {
    let mut words: Vec<String> = ["--file", "-"]
        .into_iter()
        .chain(OWN_ENGINE)
        .map(str::to_owned)
        .collect();

    let mut add_option = |name: &str, value: String| words.extend([name.to_owned(), value]);
    add_option("--since", format_millis(source.since));
    add_option("--timeout", format_millis(source.timeout));
    if let Some(limit) = source.check_timeout {
        add_option("--check-timeout", format_millis(limit));
    }
    if let Some(listen) = source.listen {
        add_option("--listen", format_millis(listen));
    }
    if let Some(lines) = log_lines {
        add_option("--log-lines", lines.to_string());
    }

    for app in &source.apps {
        add_option("--app", format!("{}={}", app.program, app.service));
    }
    for connection in &source.connections {
        add_option("--connect", connection.to_string());
    }
    if let Some(url) = &source.request {
        add_option("--request", url.to_string());
    }
    if let Some(addr) = source.request_at {
        add_option("--request-at", addr.to_string());
    }
    for url in &source.masked_urls {
        add_option("--mask-url", url.to_string());
    }
    for url in &source.listed_urls {
        add_option("--request-listed", url.to_string());
    }

    words.extend(
        source
            .request_sites
            .map(|how| format!("--request-sites={}", how.as_str())),
    );
    if source.swarm_only {
        words.push("--swarm-only".to_owned());
    }
    words.extend(source.focus.iter().map(|name| format!("--focus={name}")));
    if asked.clocks {
        words.push("--clocks".to_owned());
    }
    words
}

/// Puts the subcommand in front of [`collect_arguments`].
pub(super) fn collect_command(arguments: Vec<String>) -> Vec<String> {
    let mut command = vec!["collect".to_owned(), "--for-run".to_owned()];
    command.extend(arguments);
    command
}

fn format_millis(time: Duration) -> String {
    format!("{}ms", time.as_millis())
}
