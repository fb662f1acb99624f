//! The command line of a release, read from its help.

use crate::{Doctor, Interface};
use anyhow::{Result, ensure};

/// The commands, options, their values and the environment variables.
pub fn interface(doctor: Doctor<'_>) -> Result<Interface> {
    let mut lines = Interface::new();
    let mut commands = vec![Vec::<String>::new()];
    while let Some(command) = commands.pop() {
        let words = Vec::from_iter(
            ["help"]
                .into_iter()
                .chain(command.iter().map(String::as_str)),
        );
        let help = doctor(&words)?;
        ensure!(help.success(), "{words:?} failed: {}", help.stderr);
        for name in subcommands(&help.stdout) {
            let below = [&command[..], &[name.to_owned()]].concat();
            lines.insert(format!("command {}", below.join(" ")));
            commands.push(below);
        }
        if command.is_empty() {
            lines.extend(variables(&help.stdout));
        } else {
            lines.extend(options(&command.join(" "), &help.stdout));
        }
    }
    Ok(lines)
}

/// The lines of a part of the help, up to the next empty one.
fn section<'a>(help: &'a str, title: &'a str) -> impl Iterator<Item = &'a str> {
    help.lines()
        .skip_while(move |line| *line != title)
        .skip(1)
        .take_while(|line| !line.is_empty())
}

/// The names of the commands, and their aliases.
fn subcommands(help: &str) -> impl Iterator<Item = &str> {
    let names =
        section(help, "Commands:").filter_map(|line| line.strip_prefix("  ")?.split(' ').next());
    let aliases =
        section(help, "Commands:").filter_map(|line| line.split_once("[alias")?.1.split_once(": "));
    let aliases = aliases.flat_map(|(_, list)| list.trim_end_matches(']').split(", "));
    names
        .chain(aliases)
        .filter(|name| !["", "help"].contains(name))
}

/// The variables of swarm-doctor. The help leaves out the common beginning of most.
fn variables(help: &str) -> impl Iterator<Item = String> {
    let words = section(help, "Environment:").flat_map(|line| line.split([' ', ',']));
    let ends = words
        .map(|word| word.trim_start_matches("SWARM_DOCTOR"))
        .filter(|end| end.starts_with('_'));
    ends.map(|end| format!("variable SWARM_DOCTOR{end}"))
}

fn options(command: &str, help: &str) -> Vec<String> {
    let mut lines = Vec::new();
    let mut last = None;
    for line in help.lines() {
        let text = line.trim_start();
        // Descriptions are indented further than options, and the introduction not at all.
        let indentation = line.len() - text.len();
        if text.starts_with('-') && (1..=6).contains(&indentation) {
            let usage = text.split("  ").next().unwrap_or_default();
            let value = if usage.contains('<') { " VALUE" } else { "" };
            for name in usage
                .split([' ', ',', '['])
                .filter(|word| word.starts_with('-'))
            {
                lines.push(format!("option {command} {name}{value}"));
                last = Some(name);
            }
        }
        let described = text
            .strip_prefix("- ")
            .and_then(|rest| rest.split(':').next());
        let listed = text
            .split_once("[possible values: ")
            .and_then(|(_, rest)| rest.split(']').next());
        if let (Some(name), Some(values)) = (last, described.or(listed)) {
            lines.extend(
                values
                    .split(", ")
                    .map(|value| format!("option {command} {name} = {value}")),
            );
        }
    }
    lines
}
