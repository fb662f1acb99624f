//! Parsers of option values.

use super::fleet::SshArguments;
use super::output::{Format, Wanted};
use super::source::App;
use clap::ValueEnum as _;
use std::time::Duration;

/// Parses `PROGRAM=SERVICE`.
pub(super) fn parse_app(text: &str) -> Result<App, String> {
    let Some((program, service)) = text
        .split_once('=')
        .filter(|(_, service)| !service.is_empty())
    else {
        return Err("PROGRAM=SERVICE is expected, such as nifi=stack1_ingest".into());
    };

    match swarm_facts::app::Program::named(program) {
        Some(program) => Ok(App {
            program: program.name.to_owned(),
            service: service.to_owned(),
        }),
        None => {
            let known: Vec<_> = swarm_facts::app::PROGRAMS
                .iter()
                .map(|program| program.name)
                .collect();
            Err(format!("{program:?} is not one of {}", known.join(", ")))
        }
    }
}

/// Parses `FORMAT=PATH`.
pub(super) fn parse_report_file(text: &str) -> Result<Wanted, String> {
    let Some((format, path)) = text.split_once('=').filter(|(_, path)| !path.is_empty()) else {
        return Err("FORMAT=PATH is expected, such as sarif=swarm.sarif".into());
    };

    let Ok(format) = Format::from_str(format, false) else {
        return Err(format!(
            "{format:?} is not one of {}",
            format_names().join(", ")
        ));
    };
    Ok(Wanted {
        format,
        path: path.into(),
    })
}

fn format_names() -> Vec<String> {
    Format::value_variants()
        .iter()
        .filter_map(Format::to_possible_value)
        .map(|value| value.get_name().to_owned())
        .collect()
}

/// Parses the arguments of ssh, split as a shell does it.
pub(super) fn parse_ssh_arguments(text: &str) -> Result<SshArguments, String> {
    let words = shlex::split(text).ok_or("a quote is not closed")?;
    match words.last() {
        Some(last) if last.contains("{addr}") || last.contains("{name}") => Ok(SshArguments(words)),
        _ => Err("the last word is expected to be a destination with {addr} or {name}, such as admin@{addr}"
            .into()),
    }
}

/// Parses a duration such as `250ms`, `2s`, `90m`, `24h` or `7d`.
pub fn duration(text: &str) -> Result<Duration, String> {
    let digits = text
        .find(|char: char| !char.is_ascii_digit())
        .unwrap_or(text.len());
    let (number, unit) = text.split_at(digits);
    let millis_per_unit: u64 = match unit {
        "ms" => 1,
        "s" => 1_000,
        "m" => 60_000,
        "h" => 3_600_000,
        "d" => 86_400_000,
        _ => return Err("a number with ms, s, m, h or d is expected, such as 24h".into()),
    };

    let number: u64 = number
        .parse()
        .map_err(|_| "a whole number is expected before the unit".to_owned())?;

    match number.checked_mul(millis_per_unit) {
        Some(millis) if millis > 0 => Ok(Duration::from_millis(millis)),
        _ => Err("a duration above zero is expected".into()),
    }
}
