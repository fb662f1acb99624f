//! Logs with their repeated lines folded.

use super::Showing;
use super::sheet::{Section, row};
use swarm_facts::connection::Line;
use swarm_facts::detail::{Folded, folded};
use swarm_facts::log::Level;
use swarm_model::tasks::exit_output::is_error;

/// How many lines stand beside other facts, and alone.
pub(super) const SHORT: usize = 20;
pub(super) const LONG: usize = 60;

impl Showing<'_> {
    pub(super) fn service_log(&self, name: &str, containing: &str, most: usize) -> Section {
        let read = self
            .details(name)
            .filter_map(|(_, detail)| detail.output.as_ref())
            .max_by_key(|lines| lines.len());
        let mut clients = self
            .client_services
            .iter()
            .filter(|client_service| client_service.name == name)
            .filter_map(|client_service| client_service.log_source);
        if read.is_none()
            && let Some(why) = clients.find_map(|(client, _)| client.unread_output.as_ref())
        {
            return Section::new("Log", [row("not seen", why.for_log_of(name))]);
        }
        let mut section = self.log(
            "Log",
            read.cloned().unwrap_or_else(|| self.errors_of(name)),
            containing,
            most,
        );
        section.rows.extend(
            self.examination
                .diagnosis
                .secrets
                .warning([name])
                .map(|text| row("warning", text)),
        );
        section
    }

    /// The lines that each run keeps.
    fn errors_of(&self, name: &str) -> Vec<Folded> {
        let exited = self
            .hosts()
            .filter_map(|host| host.apps.peek())
            .flat_map(|apps| &apps.exited);
        let own = exited.filter(|exited| {
            self.ctx
                .service(&exited.service)
                .is_some_and(|service| service.name == name)
        });
        let mut lines: Vec<&String> = own.take(1).flat_map(|exited| &exited.lines).collect();
        for (client, _) in self
            .client_services
            .iter()
            .filter(|client_service| client_service.name == name)
            .filter_map(|client_service| client_service.log_source)
            .take(1)
        {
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
        folded(lines.into_iter().map(|text| Line { at: None, text }))
    }

    pub(super) fn engine_log(&self, node: &str, containing: &str, most: usize) -> Section {
        const TITLE: &str = "Warnings and errors of the engine";
        let log = match self
            .hosts()
            .find(|host| host.name.as_str() == node)
            .map(|host| host.log.get())
        {
            Some(Ok(log)) => log,
            Some(Err(gap)) => return Section::new(TITLE, [row("not seen", gap.why)]),
            None => {
                return Section::new(
                    TITLE,
                    [row(
                        "not seen",
                        format!(
                            "the node was not examined; {}",
                            self.examination.diagnosis.hint_for_other_nodes()
                        ),
                    )],
                );
            }
        };
        let last: Vec<_> = log
            .lines
            .iter()
            .rev()
            .filter(|line| line.level >= Level::Warning)
            .take(1000)
            .map(|line| (line.at, line.text()))
            .collect();
        self.log(
            TITLE,
            folded(last.iter().rev().map(|(at, text)| Line { at: *at, text })),
            containing,
            most,
        )
    }

    /// The last lines. Where there are too many, older ones stay only if they are errors.
    fn log(&self, title: &str, mut lines: Vec<Folded>, containing: &str, most: usize) -> Section {
        // A search must not find what the answer withholds.
        let withheld = swarm_facts::hidden::withheld_on(&[self.ctx.snapshot]);
        lines.retain(|folded| {
            withheld
                .mask(&folded.line)
                .to_lowercase()
                .contains(&containing.to_lowercase())
        });
        let (omitted, mut rows) = (lines.len().saturating_sub(most), Vec::new());
        let mut to_drop = omitted;
        for Folded { at, count, line } in lines {
            if to_drop > 0 && !is_error(&line) {
                to_drop -= 1;
                continue;
            }
            let time = at
                .map(|at| at.strftime("%H:%M:%S").to_string())
                .unwrap_or_default();
            rows.push(row(
                if count > 1 {
                    format!("{time} {count} x")
                } else {
                    time
                },
                line,
            ));
        }
        rows.extend(
            rows.is_empty()
                .then(|| row("", "(no lines, apart from requests)")),
        );
        Section {
            omitted,
            ..Section::up_to(most, title, rows.into_iter().skip(to_drop)).untrusted()
        }
    }
}
