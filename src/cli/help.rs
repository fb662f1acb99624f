//! The first page of help, and suggestions for what people guess.

use clap::error::{ContextKind, ContextValue, ErrorKind};
use std::ffi::OsString;
use swarm_terminal::spelling::nearest;

/// What `--help` prints.
pub const OVERVIEW: &str = "\
Finds out why a Docker Swarm is broken, and what to do about it.

Usage: sudo swarm-doctor COMMAND [OPTIONS]

Start here:
  run        Name the root causes        run
             Repair them, asking first   run --fix
  why        Follow one URL or service   why https://shop.example/cart
             Judge a deployment          why shop --wait 5m
  show       Show all facts about one    show web
  explain    Explain an error or a log   explain 'no suitable node'
  preflight  Check a change beforehand   preflight --drain node2

Look closer:  timeline, matrix, diff
Repair:       fix, undo, history, backup, restore
Share:        collect, merge, mcp
Automate:     serve, rules, list, init, schema
Other:        demo, completions, man, version

No swarm at hand? Try `demo`, and `demo quorum --fix`.
`COMMAND --help` has its options. `help` has all commands and exit codes.
";

/// What `run --help` prints.
pub const RUN_OVERVIEW: &str = "\
Examines this node, and names the root causes. Only --fix changes anything.

Usage: sudo swarm-doctor run [OPTIONS] [CHECK]...

A CHECK is a topic such as ports, an id, or a file such as ./daemon.json.

  --all-nodes          Examine every node of the swarm
  -H ssh://USER@NODE   Examine that node instead of this one
  --bundle PATH        Examine saved facts instead of this node
  --fix                Apply the remedies, asking before each one
  --force-new-cluster  With --fix, recover a swarm that has no leader
  -y, --yes            With --fix, apply the safe ones without asking
  --dry-run            Show what --fix would do
  -v, --verbose        Show all evidence and every check
  -o, --output FORMAT  human, short, json, jsonl, junit, sarif, github,
                       markdown, html, prometheus or nagios
  --wait DURATION      Retry until the run passes, such as --wait 2m
  --fail-on SEVERITY   error (the default), warning or never
  --checks DIR         Also run the rules in this folder

Exits with 0 if all is well, 1 for an error, and 3 if a check is incomplete.
`swarm-doctor help run` has all options.
";

/// Makes `--help` and `run --help` print one screen. clap's override would also replace the full pages of `help` and `help run`,
/// so it is set only if the arguments may ask for a short page.
pub(super) fn with_overviews(parser: clap::Command, arguments: &[OsString]) -> clap::Command {
    if !arguments.iter().any(|it| it == "-h" || it == "--help") {
        return parser;
    }
    parser
        .override_help(OVERVIEW)
        .mut_subcommand("run", |run| run.override_help(RUN_OVERVIEW))
}

/// Commands of other tools, each with its counterpart here.
const GUESSED_COMMANDS: [(&[&str], &str); 7] = [
    (
        &["status", "health", "diagnose", "doctor", "analyze", "scan"],
        "run",
    ),
    (
        &[
            "inspect", "describe", "logs", "log", "ps", "ls", "info", "get",
        ],
        "show",
    ),
    (&["drain"], "preflight --drain"),
    (&["deploy", "wait"], "why STACK --wait 5m"),
    (&["lint", "validate"], "preflight --stack FILE --offline"),
    (&["repair"], "run --fix"),
    (&["watch", "monitor"], "run --watch 30s"),
];

/// The same for options.
const GUESSED_OPTIONS: [(&[&str], &str); 3] = [
    (&["--force-new-cluster"], "--fix"),
    (&["--json"], "-o json"),
    (&["--all", "-a", "-A"], "--all-nodes"),
];

/// A better message for a command or an option that does not exist.
pub fn suggestion(error: &clap::Error) -> Option<String> {
    match error.kind() {
        ErrorKind::InvalidSubcommand => {
            let typed = typed_word(error, ContextKind::InvalidSubcommand)?;
            let meant = guess_meaning(typed, &GUESSED_COMMANDS, &super::command_names())?;
            Some(format!(
                "there is no command {typed:?}; did you mean `{meant}`?"
            ))
        }
        ErrorKind::UnknownArgument => {
            let typed = typed_word(error, ContextKind::InvalidArg)?;
            // Of the options, only `--fix` is searched for misspellings. Others get the message of clap.
            let meant = guess_meaning(typed, &GUESSED_OPTIONS, &["--fix".to_owned()])?;
            Some(format!(
                "there is no option {typed:?}; did you mean `{meant}`?"
            ))
        }
        _ => None,
    }
}

fn typed_word(error: &clap::Error, kind: ContextKind) -> Option<&str> {
    match error.get(kind)? {
        ContextValue::String(word) => Some(word),
        _ => None,
    }
}

/// Looks a word up among the usual guesses, and then among misspellings of the known words.
fn guess_meaning(typed: &str, guesses: &[(&[&str], &str)], known: &[String]) -> Option<String> {
    if let Some((_, meant)) = guesses.iter().find(|(words, _)| words.contains(&typed)) {
        return Some((*meant).to_owned());
    }

    let similar = nearest(typed, known.iter().map(String::as_str))?;
    // A known word can be rejected too, such as `--fix` after a command without that option. Suggesting it would not help.
    (similar != typed).then(|| similar.to_owned())
}

#[cfg(test)]
mod tests {
    use super::*;
    use clap::Parser as _;

    #[test]
    fn the_overview_has_every_command_on_one_screen() {
        assert!(OVERVIEW.lines().count() < 24 && OVERVIEW.lines().all(|line| line.len() <= 80));
        for command in crate::cli::command_names() {
            assert!(
                OVERVIEW.split([' ', ',', '\n']).any(|word| word == command),
                "{command}"
            );
        }
    }

    #[test]
    fn the_overview_of_run_has_real_options_on_one_screen() {
        assert!(
            RUN_OVERVIEW.lines().count() < 24 && RUN_OVERVIEW.lines().all(|line| line.len() <= 80)
        );
        let whole = crate::cli::Cli::try_parse_from(["swarm-doctor", "help", "run"])
            .unwrap_err()
            .to_string();
        for option in RUN_OVERVIEW
            .split([' ', ',', '`'])
            .filter(|word| word.starts_with("--"))
        {
            assert!(whole.contains(option), "{option}");
        }
    }

    #[test]
    fn a_guess_or_a_typo_gets_a_suggestion() {
        for (typed, meant) in [
            ("rnu", "run"),
            ("wyh", "why"),
            ("status", "run"),
            ("drain node2", "preflight --drain"),
            ("run --fxi", "--fix"),
            ("run --json", "-o json"),
            ("run --all", "--all-nodes"),
        ] {
            let error = crate::cli::Cli::try_parse_from(
                ["swarm-doctor"].into_iter().chain(typed.split(' ')),
            )
            .unwrap_err();
            assert!(
                suggestion(&error)
                    .unwrap()
                    .ends_with(&format!("`{meant}`?")),
                "{typed}"
            );
        }
    }
}
