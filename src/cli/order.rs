//! Rewrites a command line into the form that clap parses, which has the command first and no short forms.

use super::Cli;
use clap::{Arg, CommandFactory as _};
use std::cell::LazyCell;
use std::ffi::{OsStr, OsString};

/// Moves the command in front of its options, and writes out short forms. Without a command, it inserts `run`.
pub fn ordered(words: impl IntoIterator<Item = OsString>) -> Vec<OsString> {
    let mut words: Vec<OsString> = words.into_iter().collect();
    let first_argument = words.get(1).and_then(|word| word.to_str());
    if matches!(first_argument, Some("-h" | "--help" | "-V" | "--version")) {
        return words;
    }

    // Building the parser takes time, and most command lines do not need it here.
    let cli: LazyCell<clap::Command> = LazyCell::new(Cli::command);
    let command = match find_command(&words, &cli) {
        Some(position) if !names_file(&words[position]) => words.remove(position),
        _ => "run".into(),
    };

    // Only the name of the program stays in `words`, if there is one.
    let arguments = words.split_off(words.len().min(1));
    match command.to_str() {
        Some("fix") if is_fix_without_check(&arguments, &cli) => {
            words.extend(fix_as_run(&arguments))
        }
        Some("preflight") => {
            words.push(command);
            words.extend(files_as_stack_options(arguments, &cli));
        }
        _ => {
            words.push(command);
            words.extend(arguments);
        }
    }
    words
}

/// Finds the first word after the program's name that is neither an option nor the value of one.
fn find_command(words: &[OsString], cli: &LazyCell<clap::Command>) -> Option<usize> {
    let mut position = 1;
    loop {
        let word = words.get(position)?.to_str().unwrap_or_default();
        if !is_option(word) || word == "--" {
            return Some(position);
        }

        // The command is not known yet, so the options of all commands count.
        let options: Vec<&Arg> = cli
            .get_subcommands()
            .flat_map(clap::Command::get_arguments)
            .collect();
        position += if takes_next_word(word, &options) {
            2
        } else {
            1
        };
    }
}

/// No command has a dot or a slash in its name.
fn names_file(word: &OsStr) -> bool {
    let word = word.to_string_lossy();
    word.contains(['.', '/']) && !word.contains("://")
}

fn is_option(word: &str) -> bool {
    word.len() > 1 && word.starts_with('-')
}

/// The options of a command, and those of `run`.
fn options_of<'a>(command: &str, cli: &'a clap::Command) -> Vec<&'a Arg> {
    [command, "run"]
        .into_iter()
        .filter_map(|name| cli.find_subcommand(name))
        .flat_map(clap::Command::get_arguments)
        .collect()
}

/// Whether `fix` has only options, and so stands for `run --fix`. A request for help does not count, because it is about `fix`.
fn is_fix_without_check(arguments: &[OsString], cli: &clap::Command) -> bool {
    let options = options_of("fix", cli);

    let mut arguments = arguments.iter().map(|word| word.to_string_lossy());
    while let Some(word) = arguments.next() {
        if !is_option(&word) || word == "-h" || word == "--help" {
            return false;
        }
        if takes_next_word(&word, &options) {
            arguments.next();
        }
    }
    true
}

/// Turns `fix --level LEVEL` into `run --fix=LEVEL`.
fn fix_as_run(options: &[OsString]) -> Vec<OsString> {
    let mut fix_option = OsString::from("--fix");
    let mut other_options = Vec::new();

    let mut options = options.iter();
    while let Some(word) = options.next() {
        let level = if word == "--level" {
            options.next().and_then(|level| level.to_str())
        } else {
            word.to_str().and_then(|word| word.strip_prefix("--level="))
        };
        match level {
            Some(level) => fix_option = format!("--fix={level}").into(),
            None => other_options.push(word.clone()),
        }
    }

    let mut words = vec![OsString::from("run"), fix_option];
    words.extend(other_options);
    words
}

/// Turns `preflight FILE` into `preflight --stack FILE`.
fn files_as_stack_options(arguments: Vec<OsString>, cli: &clap::Command) -> Vec<OsString> {
    let options = options_of("preflight", cli);

    let mut words = Vec::new();
    let mut arguments = arguments.into_iter();
    while let Some(word) = arguments.next() {
        let text = word.to_string_lossy();
        if !is_option(&text) {
            words.extend(["--stack".into(), word]);
        } else if takes_next_word(&text, &options) {
            words.push(word);
            words.extend(arguments.next());
        } else {
            words.push(word);
        }
    }
    words
}

/// Whether the word after an option is its value, as in `-o json`, but not in `-ojson` or `--output=json`.
fn takes_next_word(option: &str, known: &[&Arg]) -> bool {
    if let Some(long) = option.strip_prefix("--") {
        return known
            .iter()
            .any(|arg| arg.get_long() == Some(long) && requires_value(arg));
    }

    // In a cluster such as `-qojson`, the first letter that needs a value takes the rest of the word, if there is any.
    let mut letters = option.trim_start_matches('-').chars();
    while let Some(letter) = letters.next() {
        if known
            .iter()
            .any(|arg| arg.get_short() == Some(letter) && requires_value(arg))
        {
            return letters.next().is_none();
        }
    }
    false
}

fn requires_value(arg: &Arg) -> bool {
    let is_optional = arg
        .get_num_args()
        .is_some_and(|range| range.min_values() == 0);
    arg.get_action().takes_values() && !is_optional
}

#[cfg(test)]
mod tests {
    use super::*;

    fn line(words: &str) -> String {
        let words = words.split(' ').map(OsString::from);
        let ordered: Vec<String> = ordered(words)
            .into_iter()
            .map(|word| word.into_string().unwrap())
            .collect();
        ordered.join(" ")
    }

    #[test]
    fn options_before_the_command_go_behind_it() {
        for (typed, parsed) in [
            ("sd", "sd run"),
            ("sd run dns", "sd run dns"),
            ("sd --root /mnt run", "sd run --root /mnt"),
            ("sd --root=/mnt run dns", "sd run --root=/mnt dns"),
            ("sd -o json", "sd run -o json"),
            ("sd -ojson -q demo", "sd demo -ojson -q"),
            ("sd -qo json demo", "sd demo -qo json"),
            ("sd --fix --yes", "sd run --fix --yes"),
            ("sd -v explain dns", "sd explain -v dns"),
            ("sd --help", "sd --help"),
            ("sd --root /mnt", "sd run --root /mnt"),
            ("sd --root", "sd run --root"),
            ("sd fix", "sd run --fix"),
            (
                "sd fix -y --level safe --stack a.yml",
                "sd run --fix=safe -y --stack a.yml",
            ),
            ("sd fix -y live-restore", "sd fix -y live-restore"),
            ("sd fix -h", "sd fix -h"),
            (
                "sd preflight a.yml -o json --stack b.yml",
                "sd preflight --stack a.yml -o json --stack b.yml",
            ),
            ("sd lst", "sd lst"),
        ] {
            assert_eq!(line(typed), parsed);
        }
    }
}
