//! Logs with their repeated lines folded.

use super::SheetBuilder;
use super::sheet::{Section, row};
use swarm_facts::connection::Line;
use swarm_facts::detail::{Folded, fold_lines};
use swarm_facts::log::Level;
use swarm_model::tasks::exit_output::is_error;

/// How many lines are shown beside other facts.
pub(super) const EXCERPT_LINES: usize = 20;
/// How many lines are shown if the sheet has only the log.
pub(super) const FULL_LINES: usize = 60;
/// How many of the engine's latest warnings and errors are folded and searched.
const MAX_ENGINE_LINES: usize = 1000;
/// The search text that every line contains.
pub(super) const ANY_TEXT: &str = "";

impl SheetBuilder<'_> {
    /// Shows the longest log that a node has collected of the service. Without one, shows why its output could not be read,
    /// or else only its error lines.
    pub(super) fn service_log(&self, name: &str, containing: &str, max_lines: usize) -> Section {
        let full_log = self
            .details(name)
            .filter_map(|(_, detail)| detail.output.as_ref())
            .max_by_key(|lines| lines.len());
        let mut log_sources = self
            .workloads
            .iter()
            .filter(|workload| workload.name == name)
            .filter_map(|workload| workload.log_source);
        if full_log.is_none()
            && let Some(why) = log_sources.find_map(|(client, _)| client.unread_output.as_ref())
        {
            return Section::new("Log", [row("not seen", why.for_log_of(name))]);
        }

        let lines = full_log.cloned().unwrap_or_else(|| self.errors_of(name));
        let mut section = self.log_section("Log", lines, containing, max_lines);
        if let Some(warning) = self.examination.diagnosis.secrets.warning([name]) {
            section.rows.push(row("warning", warning));
        }
        section
    }

    /// The error lines that every run collects, even without the full log.
    fn errors_of(&self, name: &str) -> Vec<Folded> {
        let exited = self
            .hosts()
            .filter_map(|host| host.apps.peek())
            .flat_map(|apps| &apps.exited);
        let exits_of_service = exited.filter(|exited| {
            self.ctx
                .service(&exited.service)
                .is_some_and(|service| service.name == name)
        });
        // First come the last lines of one exited task, and then the errors that a running container has logged.
        let mut lines: Vec<&String> = exits_of_service
            .take(1)
            .flat_map(|exited| &exited.lines)
            .collect();

        let log_source = self
            .workloads
            .iter()
            .filter(|client| client.name == name)
            .find_map(|client| client.log_source);
        if let Some((client, _)) = log_source {
            lines.extend(
                client
                    .dependencies
                    .iter()
                    .flat_map(|known| &known.failure)
                    .map(|failure| &failure.line),
            );
            lines.extend(
                client
                    .errors
                    .iter()
                    .chain(&client.repeated)
                    .chain(&client.meanwhile),
            );
        }
        fold_lines(lines.into_iter().map(|text| Line { at: None, text }))
    }

    pub(super) fn engine_log(&self, node: &str, containing: &str, max_lines: usize) -> Section {
        const TITLE: &str = "Warnings and errors of the engine";

        let Some(host) = self.hosts().find(|host| host.name.as_str() == node) else {
            let reason = format!(
                "the node was not examined; {}",
                self.examination.diagnosis.hint_for_other_nodes()
            );
            return Section::new(TITLE, [row("not seen", reason)]);
        };
        let log = match host.log.get() {
            Ok(log) => log,
            Err(gap) => return Section::new(TITLE, [row("not seen", gap.why)]),
        };

        let last: Vec<_> = log
            .lines
            .iter()
            .rev()
            .filter(|line| line.level >= Level::Warning)
            .take(MAX_ENGINE_LINES)
            .map(|line| (line.at, line.text()))
            .collect();
        self.log_section(
            TITLE,
            fold_lines(last.iter().rev().map(|(at, text)| Line { at: *at, text })),
            containing,
            max_lines,
        )
    }

    /// Shows the last lines. If there are too many, the oldest are dropped, and errors are dropped last.
    fn log_section(
        &self,
        title: &str,
        mut lines: Vec<Folded>,
        containing: &str,
        max_lines: usize,
    ) -> Section {
        // Search the masked text, because a match in the original would reveal a secret.
        let withheld = swarm_facts::hidden::withheld_on(&[self.ctx.snapshot]);
        lines.retain(|folded| {
            withheld
                .mask(&folded.line)
                .to_lowercase()
                .contains(&containing.to_lowercase())
        });

        let omitted = lines.len().saturating_sub(max_lines);
        let mut rows = Vec::new();
        let mut to_drop = omitted;
        for Folded { at, count, line } in lines {
            if to_drop > 0 && !is_error(&line) {
                to_drop -= 1;
                continue;
            }
            let time = at
                .map(|at| at.strftime("%H:%M:%S").to_string())
                .unwrap_or_default();
            let label = if count > 1 {
                format!("{time} {count} x")
            } else {
                time
            };
            rows.push(row(label, line));
        }
        if rows.is_empty() {
            rows.push(row("", "(no lines, apart from requests)"));
        }

        // If the errors alone exceed the limit, the oldest of them go too.
        Section {
            omitted,
            ..Section::up_to(max_lines, title, rows.into_iter().skip(to_drop)).untrusted()
        }
    }
}
