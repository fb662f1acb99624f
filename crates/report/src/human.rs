//! The report for people. By default it is one screen; with `-v`, and for a stack file, it has every finding in full.

mod head;
mod ignored;
mod peers;
mod screen;
mod service_map;
pub(crate) mod short;
mod summary;
mod working;

use crate::commands::timeline;
use crate::parts::grouping::{Group, group_causes};
use crate::parts::headline::headline;
use crate::parts::{finding, names, verdicts};
use crate::{Detail, Format, Page};
use screen::SCREEN_ROWS;
use std::io::{self, Write};
use swarm_diagnosis::judge::Diagnosis;
use swarm_diagnosis::judge::{Extent, Outcome};
use swarm_facts::FactGroup;
use swarm_terminal::writer::{Indent, ReportWriter, Span, Style};

/// The most lines of the service map that `-v` shows.
const MAX_VERBOSE_MAP_LINES: usize = 500;
/// The most lines of the service map in a healthy report.
const MAX_HEALTHY_MAP_LINES: usize = SCREEN_ROWS / 2;

/// The report for people.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Human {
    /// The terminal and the level of detail.
    pub page: Page,
}

impl Format for Human {
    /// Chooses one of four layouts: quiet, one screen (the default), healthy, or full.
    fn render(&self, diagnosis: &Diagnosis, out: &mut dyn Write) -> io::Result<()> {
        let page = &self.page;
        let diagnosis = &*names::with_node_names(diagnosis);
        if let Some(plan) = diagnosis.plan.as_ref().filter(|_| !page.quiet) {
            crate::parts::plan::write(plan, page.terminal, out)?;
        }
        let mut writer = ReportWriter::new(out, page.terminal);
        if page.quiet {
            return write_quiet(&mut writer, diagnosis, page);
        }

        let is_clean = diagnosis.findings.is_empty()
            && diagnosis.ignored.is_empty()
            && are_all_checks_complete(diagnosis);
        let examines_files = matches!(diagnosis.extent, Extent::Files(_))
            || diagnosis.collected.contains_key(&FactGroup::Stack);
        if !is_clean && !page.verbose && !examines_files {
            return screen::write(diagnosis, page, out);
        }

        head::write(&mut writer, diagnosis, page.verbose)?;
        if is_clean && !page.verbose {
            return write_healthy(&mut writer, diagnosis, page);
        }

        head::write_verdict(&mut writer, &headline(diagnosis), None)?;
        write_body(&mut writer, diagnosis, page)?;
        writer.items(
            Indent(0, 2),
            summary::tally_items(diagnosis, page.elapsed_ms),
        )?;
        summary::write_hints(&mut writer, diagnosis, page)
    }
}

fn are_all_checks_complete(diagnosis: &Diagnosis) -> bool {
    diagnosis.open().next().is_none()
}

/// Writes the root causes in full. Without `-v`, infos get only a line each if there are worse findings.
fn write_findings(
    writer: &mut ReportWriter<'_>,
    diagnosis: &Diagnosis,
    page: &Page,
) -> io::Result<()> {
    let verbose = page.verbose;
    let detail = Detail {
        verbose,
        taken: diagnosis.header.taken,
    };
    let (problems, infos): (Vec<_>, Vec<_>) = group_causes(&diagnosis.findings)
        .into_iter()
        .partition(Group::is_problem);
    let (in_full, in_one_line) = if verbose || problems.is_empty() {
        (problems.into_iter().chain(infos).collect(), Vec::new())
    } else {
        (problems, infos)
    };

    for (index, group) in in_full.iter().enumerate() {
        write_group(writer, index + 1, group, detail)?;
    }

    if !in_one_line.is_empty() {
        writer.blank()?;
    }
    for group in in_one_line {
        finding::write_brief(writer, &group.first.finding)?;
        if let Some(others) = group.describe_others() {
            writer.flow(Indent(2, 4), &[Span::plain(others)])?;
        }
    }
    Ok(())
}

/// Writes everything between the verdict and the tally.
fn write_body(writer: &mut ReportWriter<'_>, diagnosis: &Diagnosis, page: &Page) -> io::Result<()> {
    let verbose = page.verbose;
    write_findings(writer, diagnosis, page)?;

    if verbose && diagnosis.services.is_some() {
        writer.blank()?;
        service_map::write_inventory(writer, diagnosis)?;
        service_map::write(writer, diagnosis, MAX_VERBOSE_MAP_LINES)?;
    }

    if !diagnosis.header.peers.is_empty() {
        writer.blank()?;
    }
    peers::write(writer, &diagnosis.header, verbose)?;

    verdicts::write_incomplete(writer, diagnosis, verbose)?;
    if verbose {
        verdicts::write_skipped_and_passed(writer, diagnosis)?;
        timeline::mention_past_failures(writer, diagnosis.timeline.as_ref())?;
    }
    ignored::write(writer, diagnosis, verbose)?;
    summary::write_remaining_steps(writer, diagnosis)?;
    writer.blank()
}

/// Writes the rest of a report in which every check completed without a finding.
fn write_healthy(
    writer: &mut ReportWriter<'_>,
    diagnosis: &Diagnosis,
    page: &Page,
) -> io::Result<()> {
    // A preflight asks whether a planned step is safe. It may predict a change, such as `drain node2`, or end with the
    // steps to do next. Its report leaves out parts of the overview of the swarm.
    let judges_change = diagnosis.change.is_some();
    let has_preflight_steps = !diagnosis.next.is_empty();
    let is_full_run = diagnosis.extent == Extent::Whole;

    head::write_verdict(writer, &headline(diagnosis), page.elapsed_ms)?;
    if !judges_change && !has_preflight_steps {
        working::write(writer, diagnosis)?;
    }
    if is_full_run && !has_preflight_steps {
        service_map::write_inventory(writer, diagnosis)?;
        service_map::write(writer, diagnosis, MAX_HEALTHY_MAP_LINES)?;
    }
    if is_full_run && !judges_change {
        peers::write(writer, &diagnosis.header, page.verbose)?;
    }

    summary::write_open_look(writer, diagnosis)?;
    ignored::write(writer, diagnosis, page.verbose)?;
    summary::write_remaining_steps(writer, diagnosis)
}

/// Writes only the verdict, the causes and the next step. Writes nothing if there is nothing to do.
fn write_quiet(
    writer: &mut ReportWriter<'_>,
    diagnosis: &Diagnosis,
    page: &Page,
) -> io::Result<()> {
    let has_unfinished_fix = !diagnosis.open_steps.is_empty();
    if diagnosis.findings.is_empty() && are_all_checks_complete(diagnosis) && !has_unfinished_fix {
        return Ok(());
    }

    head::write_not_examined(writer, diagnosis)?;
    head::write_verdict(writer, &headline(diagnosis), None)?;
    let groups = group_causes(&diagnosis.findings);
    screen::write_cause_list(writer, &groups, screen::MAX_CAUSES)?;
    if diagnosis.outcome() == Outcome::Incomplete {
        for reason in crate::parts::headline::caveats(diagnosis) {
            writer.flow(Indent(0, 2), &[Span::plain(reason)])?;
        }
    }

    summary::write_open_look(writer, diagnosis)?;
    let first_problem = groups.first().filter(|group| group.is_problem());
    match first_problem.and_then(|group| group.first.finding.remedy.as_ref()) {
        Some(remedy) => summary::write_first_step(writer, remedy, diagnosis, page)?,
        None => summary::suggest_sudo(writer, diagnosis)?,
    }
    summary::write_remaining_steps(writer, diagnosis)
}

/// Writes the first cause of a group and mentions the others. With `-v`, writes all of them as 1.1, 1.2 and so on.
fn write_group(
    writer: &mut ReportWriter<'_>,
    number: usize,
    group: &Group<'_>,
    detail: Detail,
) -> io::Result<()> {
    let shown = if detail.verbose {
        group.causes().collect()
    } else {
        vec![group.first]
    };
    for (index, cause) in shown.iter().enumerate() {
        let number = if shown.len() > 1 {
            format!("{number}.{} ", index + 1)
        } else {
            format!("{number} ")
        };
        writer.blank()?;
        finding::write(writer, &number, cause, detail)?;
    }

    if let Some(others) = group.describe_others()
        && !detail.verbose
    {
        writer.blank()?;
        writer.flow(Indent(2, 4), &[Span::new(Style::Bold, others)])?;
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{Here, sample};
    use swarm_terminal::Terminal;
    use swarm_terminal::text::columns;

    const PLAIN: Page = Page {
        elapsed_ms: Some(84),
        ..Page::PLAIN
    };

    fn wide(width: u16) -> Page {
        Page {
            terminal: Terminal {
                width,
                ..Terminal::PLAIN
            },
            ..PLAIN
        }
    }

    const VERBOSE: Page = Page {
        verbose: true,
        ..PLAIN
    };
    const ASCII: Page = Page {
        terminal: Terminal {
            ascii: true,
            ..Terminal::PLAIN
        },
        ..PLAIN
    };

    fn shown(page: Page, diagnosis: &Diagnosis) -> String {
        let mut out = Vec::new();
        Human { page }.render(diagnosis, &mut out).unwrap();
        String::from_utf8(out).unwrap()
    }

    #[test]
    fn the_head_comes_first_and_what_to_do_last() {
        let here = Some(Here { fixable: true });
        let shown = shown(Page { here, ..PLAIN }, &sample::rich());
        assert!(
            shown.starts_with(concat!(
                "swarm-doctor ",
                env!("CARGO_PKG_VERSION"),
                " · m1 · manager (leader) · engine 28.5.2\n"
            )),
            "{shown}"
        );
        assert!(shown.ends_with(" swarm-doctor run --fix\n"), "{shown}");
    }

    #[test]
    fn the_first_screen_has_the_cause_its_proof_and_the_whole_first_step() {
        let demo = swarm_diagnosis::diagnose(&swarm_diagnosis::demo::without_leader().unwrap());
        for diagnosis in [sample::rich(), sample::warned(), demo] {
            let shown = shown(PLAIN, &diagnosis);
            let lines: Vec<&str> = shown.lines().collect();
            let words = |text: &str| text.split_whitespace().collect::<Vec<_>>().join(" ");
            let screen = words(&lines[..lines.len().min(SCREEN_ROWS)].join(" "));
            let named = names::with_node_names(&diagnosis);
            let first = &named.findings[0].finding;
            let proof = crate::parts::evidence::text(&first.evidence()[0]);
            assert!(screen.contains(&words(&first.summary)), "{shown}");
            assert!(screen.contains(proof.split(' ').next().unwrap()), "{shown}");
            if let Some(step) = first
                .remedy
                .as_ref()
                .and_then(|remedy| remedy.steps.first())
            {
                assert!(
                    screen.contains(&words(&format!(
                        "{} {}",
                        step.text.clone(),
                        step.commands().join(" ")
                    ))),
                    "{shown}"
                );
            }
        }
    }

    #[test]
    fn the_demo_is_a_closed_port_with_its_rule_on_one_screen() {
        let shown = shown(PLAIN, &swarm_diagnosis::demo::diagnosis().unwrap());
        assert!(shown.lines().count() <= SCREEN_ROWS, "{shown}");
        assert!(
            shown.contains("iptables -I INPUT -s 192.0.2.2 -p udp --dport 7946 -j ACCEPT\n"),
            "{shown}"
        );
    }

    #[test]
    fn a_node_has_its_name_although_no_leader_lists_it() {
        let shown = shown(
            PLAIN,
            &swarm_diagnosis::diagnose(&swarm_diagnosis::demo::without_leader().unwrap()),
        );
        assert!(
            shown.contains("node2 (192.0.2.2)") && shown.contains("On node2, then node3:"),
            "{shown}"
        );
    }

    #[test]
    fn an_info_is_no_root_cause_and_gives_no_next_step() {
        let mut diagnosis = sample::rich();
        diagnosis.findings[1].finding.severity = swarm_model::Severity::Info;
        assert!(shown(PLAIN, &diagnosis).contains("Unhealthy: 1 root cause "));
        diagnosis.findings[0].finding.severity = swarm_model::Severity::Info;
        diagnosis.findings[0].consequences.clear();
        let shown = shown(
            Page {
                here: Some(Here { fixable: true }),
                ..PLAIN
            },
            &diagnosis,
        );
        assert!(
            !shown.contains("Next") && !shown.contains("--fix"),
            "{shown}"
        );
    }

    #[test]
    fn a_quiet_report_is_the_verdict_and_the_last_lines_and_empty_where_all_passed() {
        let quiet = Page {
            quiet: true,
            ..PLAIN
        };
        assert_eq!(shown(quiet, &sample::healthy()), "");
        let brief = shown(quiet, &sample::rich());
        assert!(
            brief.starts_with("✗ Unhealthy: 2 root causes (9 findings)."),
            "{brief}"
        );
        assert!(
            brief.contains("Next, on m1 (") && !brief.contains("Evidence"),
            "{brief}"
        );
        assert!(shown(quiet, &sample::blind()).starts_with("? Incomplete"));
    }

    #[test]
    fn every_number_of_the_report_agrees() {
        let shown = shown(VERBOSE, &sample::rich());
        assert!(shown.contains("2 root causes (9 findings)"), "{shown}");
        assert!(
            shown.replace("\n  ", " ").contains(" 2 checks incomplete."),
            "{shown}"
        );
        assert!(shown.contains("\nIncomplete: 2 checks"), "{shown}");
    }

    #[test]
    fn the_cause_comes_with_evidence_remedy_and_consequences() {
        let shown = shown(VERBOSE, &sample::rich());
        for part in [
            "\n1 ✗ error · swarm/stale-advertise-addr · m3 · confidence high\n",
            "\n  raft knows this manager as 192.0.2.3:2377, which no interface holds\n",
            "\n    GET /nodes: ManagerStatus.Addr 192.0.2.3:2377\n",
            "\n    netlink: no interface with 192.0.2.3\n",
            "\n  Remedy: Rejoin the manager from its present address\n    Risk: destructive. The swarm has",
            "\n    On m1:\n      1. demote the node, from a manager that answers\n",
            "\n           docker node demote m3\n    On m3:\n",
            "\n  Consequences:\n    ✗ swarm/lost-quorum · the swarm: ",
            "network/port-closed",
            "! warning · dns/upstream-dead · service evil",
            "\n  confidence medium\n",
        ] {
            assert!(shown.contains(part), "{part:?} is missing in\n{shown}");
        }
    }

    #[test]
    fn no_line_but_a_command_is_wider_than_the_page() {
        for diagnosis in [
            sample::rich(),
            sample::healthy(),
            sample::warned(),
            sample::blind(),
        ] {
            let remedies = diagnosis
                .all_findings()
                .filter_map(|finding| finding.remedy.as_ref());
            let commands: Vec<String> = remedies
                .flat_map(|r| &r.steps)
                .flat_map(swarm_model::Step::commands)
                .collect();
            for width in [40, 80, 120] {
                for verbose in [false, true] {
                    for line in shown(
                        Page {
                            verbose,
                            ..wide(width)
                        },
                        &diagnosis,
                    )
                    .lines()
                    {
                        let command = commands.iter().any(|command| command == line.trim());
                        assert!(command || columns(line) <= usize::from(width), "{line}");
                    }
                }
            }
        }
    }

    #[test]
    fn commands_stand_whole_on_lines_of_their_own() {
        let diagnosis = sample::rich();
        let shown = shown(VERBOSE, &diagnosis);
        assert!(
            shown
                .lines()
                .any(|line| line.trim() == sample::LONG_COMMAND),
            "{shown}"
        );
    }

    #[test]
    fn an_ascii_terminal_gets_nothing_but_ascii() {
        for diagnosis in [
            sample::rich(),
            sample::healthy(),
            sample::warned(),
            sample::blind(),
        ] {
            for verbose in [false, true] {
                let shown = shown(Page { verbose, ..ASCII }, &diagnosis);
                assert!(shown.is_ascii(), "{shown}");
            }
        }
    }

    #[test]
    fn without_colour_there_is_no_escape() {
        for verbose in [false, true] {
            assert!(!shown(Page { verbose, ..PLAIN }, &sample::rich()).contains('\u{1b}'));
        }
    }

    #[test]
    fn hostile_names_are_shown_and_not_obeyed() {
        let shown = shown(
            Page {
                verbose: true,
                ..PLAIN
            },
            &sample::rich(),
        );
        assert!(
            shown.contains("evil\\u{1b}]0;pwned\\u{7}\\u{202e}"),
            "{shown}"
        );
        assert!(
            !shown.contains('\u{202e}') && !shown.contains('\u{7}'),
            "{shown}"
        );
    }

    #[test]
    fn a_healthy_swarm_is_called_healthy() {
        let shown = shown(PLAIN, &sample::healthy());
        assert!(
            shown.contains("✓ Healthy: 2 checks passed (84 ms)."),
            "{shown}"
        );
        assert!(
            shown.contains("Peers: 2 of 2 reachable on every tested path"),
            "{shown}"
        );
        assert!(
            shown.contains("✓ Swarm ports: 2377/tcp on 2 of 2 links; 7946/tcp on 2 of 2"),
            "{shown}"
        );
        assert!(
            shown.contains("? Not tried: 7946/udp to m2 and m3"),
            "{shown}"
        );
        assert!(shown.lines().count() <= 7, "{shown}");
    }

    #[test]
    fn warnings_alone_are_no_errors() {
        let shown = shown(PLAIN, &sample::warned());
        assert!(shown.contains("! No errors, 1 warning."), "{shown}");
    }

    #[test]
    fn what_was_not_seen_is_not_called_healthy() {
        let shown = shown(PLAIN, &sample::blind());
        assert!(
            shown
                .replace("\n  ", " ")
                .contains("? Incomplete: no problem found, but 12 of 12 checks did not complete."),
            "{shown}"
        );
        assert!(!shown.contains("Healthy"), "{shown}");
        assert!(shown.contains("not root"), "{shown}");
        assert_eq!(shown.matches("permission denied").count(), 1, "{shown}");
    }

    #[test]
    fn of_many_peers_only_those_that_failed_are_shown() {
        let diagnosis = sample::crowd();
        let brief = shown(PLAIN, &diagnosis);
        assert!(brief.contains("Peers: 29 of 30 reachable"), "{brief}");
        assert!(
            brief.contains("and 29 more without a broken path"),
            "{brief}"
        );
        assert!(
            brief.contains("10.0.1.7") && !brief.contains("10.0.1.8"),
            "{brief}"
        );
        assert!(
            shown(
                Page {
                    verbose: true,
                    ..PLAIN
                },
                &diagnosis
            )
            .contains("10.0.1.8")
        );
    }

    #[test]
    fn asked_for_all_it_shows_every_check() {
        let shown = shown(
            Page {
                verbose: true,
                ..PLAIN
            },
            &sample::rich(),
        );
        for verdict in &sample::rich().verdicts {
            assert!(
                shown.contains(verdict.check.as_ref()),
                "{} is missing in\n{shown}",
                verdict.check
            );
        }
    }
}
