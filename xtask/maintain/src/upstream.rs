//! `cargo xtask upstream DIR`: where the catalogue differs from a checkout of the engine's source.

use anyhow::{Context, ensure};
use regex::Regex;
use std::collections::{BTreeMap, BTreeSet};
use std::path::Path;
use std::process::ExitCode;
use swarm_catalogue::{ErrorSource, KnownErrors, Row};

/// The folders whose error lines concern a swarm.
const OF_SWARM: [&str; 6] = [
    "daemon/cluster/",
    "daemon/libnetwork/agent.go",
    "daemon/libnetwork/service_",
    "daemon/libnetwork/drivers/overlay/",
    "daemon/libnetwork/networkdb/",
    "vendor/github.com/moby/swarmkit/",
];

/// The Go files of a checkout without its tests, by their path in it.
type Sources = BTreeMap<String, String>;

/// Prints the three lists. Lost phrases and missing keys are defects and fail the command. An error line without a row is
/// reported by `engine/unexplained-errors`, so that list is for reading.
pub(crate) fn upstream(checkout: &Path) -> anyhow::Result<ExitCode> {
    let mut sources = Sources::new();
    read(checkout, checkout, &mut sources)
        .with_context(|| format!("cannot read {}", checkout.display()))?;
    let has = |folder: &str| sources.keys().any(|path| path.starts_with(folder));
    ensure!(
        has("daemon/command/") && has("vendor/"),
        "{} is no checkout of moby 29 or later: it lacks daemon/command or vendor",
        checkout.display()
    );
    let (lost, keys) = (lost_phrases(&sources)?, missing_keys(&sources)?);
    for (title, list) in [
        ("Rows whose words the engine no longer has", &lost),
        (
            "Keys of daemon.json that checks/src/engine/daemon-json.toml lacks",
            &keys,
        ),
        (
            "Error lines about the swarm that no row knows",
            &unknown_lines(&sources)?,
        ),
    ] {
        println!("{title}: {}", list.len());
        list.iter().for_each(|line| println!("  {line}"));
    }
    Ok(if lost.is_empty() && keys.is_empty() {
        ExitCode::SUCCESS
    } else {
        ExitCode::FAILURE
    })
}

fn read(checkout: &Path, folder: &Path, sources: &mut Sources) -> anyhow::Result<()> {
    for entry in std::fs::read_dir(folder)? {
        let entry = entry?;
        let path = entry.path();
        let name = path.strip_prefix(checkout)?.to_string_lossy().into_owned();
        if entry.file_type()?.is_dir() {
            if !name.starts_with(['.']) && !name.starts_with("integration") {
                read(checkout, &path, sources)?;
            }
        } else if name.ends_with(".go")
            && !["_test.go", "_test_suite.go", "_windows.go", ".pb.go"]
                .iter()
                .any(|it| name.ends_with(it))
        {
            sources.insert(
                name,
                String::from_utf8_lossy(&std::fs::read(&path)?).into_owned(),
            );
        }
    }
    Ok(())
}

/// The rows with the source `moby FILE` for which no string of the checkout fits a sample any more. A row with a version, as in
/// `moby 20.10 FILE`, is about older engines.
fn lost_phrases(sources: &Sources) -> anyhow::Result<Vec<String>> {
    let string = Regex::new(r#"(?m)^[ \t]*//.*|"((?:[^"\\\n]|\\.)*)"|`([^`\n]*)`|'\\?.'"#)?;
    let verb = Regex::new(r"%[-+#.\d\[\]]*[a-zA-Z]|\\n")?;
    let strings = sources.values().flat_map(|text| string.captures_iter(text));
    let strings = strings.filter_map(|found| Some(found.get(1).or(found.get(2))?.as_str()));
    let strings: BTreeSet<String> = strings
        .filter(|it| it.contains(' '))
        .map(|it| it.replace("\\\"", "\"").to_lowercase())
        .collect();
    let pieces: BTreeSet<&str> = strings
        .iter()
        .flat_map(|it| verb.split(it))
        .map(str::trim)
        .filter(|it| it.len() >= 8)
        .collect();
    let is_present = |row: &Row| {
        let samples = row.samples.join("\n").to_lowercase();
        let replaced = row
            .place()
            .map(ErrorSource::rows)
            .unwrap_or_default()
            .iter()
            .filter(|it| row.instead_of.contains(&it.id));
        let patterns = std::iter::once(row)
            .chain(replaced)
            .flat_map(|row| row.patterns.iter().chain(&row.also));
        let phrases: Vec<&str> = patterns
            .flat_map(|pattern| &pattern.phrases)
            .map(|it| it.trim_matches([' ', ':']))
            .collect();
        // A phrase may span the words of two errors, of which one wraps the other.
        let shares = |piece: &str, phrase: &str| {
            let length = phrase.len().clamp(8, 12);
            let mut parts = (0..phrase.len()).filter_map(|at| phrase.get(at..at + length));
            samples.contains(phrase) && parts.any(|part| piece.contains(part))
        };
        let fits =
            |piece: &&str| samples.contains(*piece) && phrases.iter().any(|it| shares(piece, it));
        pieces.iter().any(fits)
            || phrases
                .iter()
                .any(|it| it.len() >= 16 && pieces.iter().any(|piece| piece.contains(it)))
    };
    let is_of_engine = |row: &&Row| {
        row.source
            .strip_prefix("moby ")
            .is_some_and(|file| !file.starts_with(|it: char| it.is_ascii_digit()))
    };
    let rows = ErrorSource::ALL
        .iter()
        .flat_map(|place| place.rows())
        .filter(is_of_engine);
    Ok(rows
        .filter(|row| !is_present(row))
        .map(|row| format!("{} ({})", row.id, row.source))
        .collect())
}

/// dockerd accepts as keys the names of its flags and of their options, and those that it exempts from this test. The JSON tags of
/// its configuration have further names, which it rejects.
fn missing_keys(sources: &Sources) -> anyhow::Result<Vec<String>> {
    let exempt = Regex::new(r#"(?m)^\t"([a-z][a-z0-9-]+)": +true,"#)?;
    let flag = Regex::new(
        r#"\b[fF]lags(?:\(\))?\.\w*Var\w*\((?:[^"\n(]|\([^)\n]*\))*\)?, "([a-z][a-z0-9-]+)""#,
    )?;
    let named = Regex::new(r#"\bNewNamed\w+\("([a-z][a-z0-9-]+)""#)?;
    let mut missing = BTreeMap::new();
    for (path, text) in sources {
        let patterns = match path {
            _ if path == "daemon/config/config.go" => vec![&exempt],
            _ if path.starts_with("daemon/command/") => vec![&flag, &named],
            _ => continue,
        };
        let keys = patterns
            .into_iter()
            .flat_map(|pattern| pattern.captures_iter(text))
            .map(|found| found[1].to_owned());
        missing.extend(
            keys.filter(|key| !swarm_checks::engine::is_daemon_option(key))
                .map(|key| (key, path)),
        );
    }
    Ok(missing
        .into_iter()
        .map(|(key, path)| format!("{key} ({path})"))
        .collect())
}

/// The messages that a logger writes as errors, unless a row has them.
fn unknown_lines(sources: &Sources) -> anyhow::Result<Vec<String>> {
    let call = Regex::new(
        r#"(?:\)|[lL]ogger|log|\.L)\s*\.\s*(?:Error|Fatal)f?\(\s*"((?:[^"\\\n]|\\.)+)""#,
    )?;
    let rows = [
        ErrorSource::EngineLog,
        ErrorSource::Output,
        ErrorSource::Symptom,
    ]
    .into_iter()
    .flat_map(ErrorSource::rows);
    // The other parts of such a row are in the error, which the source does not show.
    let begun: Vec<&String> = rows
        .filter(|row| !row.also.is_empty())
        .flat_map(|row| &row.patterns)
        .flat_map(|it| &it.phrases)
        .collect();
    let is_known = |message: &str| {
        let (line, lower) = (format!("{message}: "), message.to_lowercase());
        [
            ErrorSource::EngineLog,
            ErrorSource::Output,
            ErrorSource::Symptom,
        ]
        .into_iter()
        .any(|place| KnownErrors::BUILT_IN.find(place, &line).is_some())
            || begun.iter().any(|phrase| lower.contains(*phrase))
    };
    let mut unknown = BTreeSet::new();
    for (path, text) in sources
        .iter()
        .filter(|(path, _)| OF_SWARM.iter().any(|it| path.starts_with(it)))
    {
        let messages = call.captures_iter(text).map(|found| found[1].to_owned());
        unknown.extend(
            messages
                .filter(|it| !is_known(it))
                .map(|message| format!("{path}: {message}")),
        );
    }
    Ok(unknown.into_iter().collect())
}

#[cfg(test)]
mod tests {
    use super::*;

    fn sources(path: &str, text: &str) -> Sources {
        [(path.to_owned(), text.to_owned())].into()
    }

    #[test]
    fn a_row_is_lost_when_its_words_are_only_in_a_comment() {
        let is_lost = |text: &str| {
            let lost = lost_phrases(&sources("a.go", text)).unwrap();
            lost.iter()
                .any(|line| line.starts_with("deployment/renamed "))
        };
        assert!(!is_lost(
            r#"return errors.New("renaming services is not supported")"#
        ));
        assert!(is_lost(r#"// "renaming services is not supported""#));
    }

    #[test]
    fn only_new_keys_and_lines_are_listed() {
        let flags = "flags.BoolVar(&a, \"live-restore\", false, \"\")\nflags.Var(opts.NewNamedMapOpts(\"news\", b, nil), \"new\", \"\")";
        let keys = missing_keys(&sources("daemon/command/config.go", flags)).unwrap();
        assert_eq!(
            keys,
            [
                "new (daemon/command/config.go)",
                "news (daemon/command/config.go)"
            ]
        );
        let code = "log.G(ctx).Error(\"agent: exiting\")\nlog.G(ctx).Errorf(\"new %s\", a)\nfmt.Errorf(\"returned\")";
        assert_eq!(
            unknown_lines(&sources("daemon/cluster/a.go", code)).unwrap(),
            ["daemon/cluster/a.go: new %s"]
        );
    }
}
