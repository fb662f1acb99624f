//! What was written against a release keeps working, and what a release stored opens: `docs/compatibility.md`. The sets are in
//! `fixtures/releases/`; what needs an engine is in `tests/live/one_manager`.

mod formats;

use clap::CommandFactory as _;
use std::path::Path;
use swarm_doctor::cli::Cli;
use swarm_harness::sweep;
use swarm_release::{Interface, entries, promised, sets};

fn doctor(set: &Path, words: &[&str]) -> swarm_harness::Output {
    let output = crate::support::isolated::doctor()
        .args(words)
        .current_dir(set)
        .output()
        .unwrap();
    let text = |bytes| String::from_utf8(bytes).unwrap();
    swarm_harness::Output {
        status: output.status,
        stdout: text(output.stdout),
        stderr: text(output.stderr),
    }
}

/// The command line as the parser has it: the help leaves out what only older scripts use.
fn command_line(parent: &str, command: &clap::Command, lines: &mut Interface) {
    for command in command.get_subcommands() {
        for name in command.get_all_aliases().chain([command.get_name()]) {
            let name = format!("{parent}{name}");
            lines.insert(format!("command {name}"));
            for option in command.get_arguments() {
                lines.extend(
                    option
                        .get_env()
                        .map(|variable| format!("variable {}", variable.display())),
                );
                let longs = option
                    .get_all_aliases()
                    .into_iter()
                    .flatten()
                    .chain(option.get_long());
                let short = option.get_short().map(|letter| format!("-{letter}"));
                for flag in longs.map(|long| format!("--{long}")).chain(short) {
                    let value = if option.get_action().takes_values() {
                        " VALUE"
                    } else {
                        ""
                    };
                    lines.insert(format!("option {name} {flag}{value}"));
                    if option.get_num_args().is_some_and(|it| it.min_values() == 0) {
                        lines.insert(format!("option {name} {flag}"));
                    }
                    for value in option.get_possible_values() {
                        lines.extend(
                            value
                                .get_name_and_aliases()
                                .map(|value| format!("option {name} {flag} = {value}")),
                        );
                    }
                }
            }
            command_line(&format!("{name} "), command, lines);
        }
    }
}

#[test]
fn commands_options_ids_exit_codes_keys_and_metrics_of_each_release_work() {
    let mut cli = Cli::command();
    cli.build();
    let mut tested_sets = sets();
    if sweep::is_sampled() {
        // Each release only adds promises, so the set with the most has nearly all of them.
        let newest = tested_sets
            .into_iter()
            .max_by_key(|set| promised(set).len());
        tested_sets = Vec::from_iter(newest);
    }

    for set in tested_sets {
        let mut kept = swarm_release::offline_interface(&|words| Ok(doctor(&set, words))).unwrap();
        command_line("", &cli, &mut kept);
        // The parser does not read these. `tests/live/one_manager` sets the first.
        kept.insert("variable SWARM_DOCTOR_NOTIFY".to_owned());
        kept.insert("variable SWARM_DOCTOR_TOKEN".to_owned());
        kept.extend(
            swarm_checks::RENAMED
                .iter()
                .map(|(old, _)| format!("check {old}")),
        );
        let promised = promised(&set);
        let broken: Vec<_> = promised
            .difference(&kept)
            .filter(|line| !swarm_release::is_live(line))
            .collect();
        assert!(broken.is_empty(), "{} promises {broken:#?}", set.display());
    }
}

#[test]
fn the_bundles_of_each_release_open_whole() {
    for set in sets() {
        let later: &[&str] = if formats::has_all(&set) {
            &["service.tar.zst", "merged.tar.zst"]
        } else {
            &[]
        };
        for name in ["node1.tar.zst", "node2.tar.zst", "fixed.tar.zst"]
            .iter()
            .chain(later)
        {
            let path = set.join(name);
            let (_, diagnosis) =
                swarm_doctor::examine::offline(std::slice::from_ref(&path), &Default::default())
                    .unwrap();
            let gaps = diagnosis
                .verdicts
                .iter()
                .flat_map(|verdict| &verdict.unknown);
            let unread: Vec<_> = gaps
                .filter(|(_, gap)| matches!(gap.why, swarm_facts::GapReason::Malformed { .. }))
                .collect();
            assert!(unread.is_empty(), "{}: {unread:#?}", path.display());
        }
    }
}

#[test]
fn the_receipts_of_each_release_are_listed_with_their_outcome() {
    for set in sets() {
        let history = doctor(
            &set,
            &["history", "--state-dir", "host/var/lib/swarm-doctor"],
        )
        .stdout;
        for fault in swarm_release::FAULTS {
            assert!(
                history.contains(&format!("  fixed  {} on node1", fault.check)),
                "{}: {history}",
                set.display()
            );
        }
    }
}

#[test]
fn the_rules_of_each_release_are_valid() {
    let sets: Vec<_> = sets()
        .into_iter()
        .filter(|set| promised(set).contains("command rules"))
        .collect();
    assert!(!sets.is_empty());
    for set in sets {
        let rules = entries(&set.join("rules"));
        let words: Vec<&str> = ["rules", "lint"]
            .into_iter()
            .chain(rules.iter().filter_map(|path| path.to_str()))
            .collect();
        let lint = doctor(&set, &words);
        assert!(lint.success(), "{}{}", lint.stdout, lint.stderr);
    }
}
