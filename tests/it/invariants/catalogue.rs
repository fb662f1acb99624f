//! The catalogue of known errors: each row by its samples, the matcher, the templates, and the rows of a user.

use regex::Regex;
use serde_json::Value;
use std::collections::BTreeSet;
use swarm_catalogue::{ErrorMatch, ErrorSource, KnownErrors, Row, is_about_member};
use swarm_doctor::policy::{Policy, Selection};
use swarm_doctor::rules::Catalogue;
use swarm_facts::parse::log::{Reading, read};
use swarm_support::{fixtures, report_by, scenario};

const ERRORS: KnownErrors = KnownErrors::BUILT_IN;

fn find(place: ErrorSource, text: &str) -> ErrorMatch {
    ERRORS.find(place, text).unwrap()
}

/// The sample as a check gets it: redacted, and where dockerd logs it, read from its log. `None` where a collector drops it.
fn collected(place: ErrorSource, sample: &str) -> Option<String> {
    match place {
        ErrorSource::AppCluster | ErrorSource::Nifi => {
            is_about_member(sample).then(|| swarm_redaction::redact(sample).to_string())
        }
        ErrorSource::Program | ErrorSource::ProgramExit | ErrorSource::Health => {
            Some(swarm_redaction::redact(sample).to_string())
        }
        _ => {
            let text = format!("time=\"2026-11-22T21:00:00Z\" level=error msg={sample:?}\n");
            let reading = Reading {
                written: "2026-11-22T22:00:00Z".parse().unwrap(),
                offset_seconds: 0,
                since: None,
            };
            read("docker.log", &swarm_redaction::redact(&text), &reading)
                .lines
                .pop()
                .map(|line| line.text())
        }
    }
}

fn verified(place: ErrorSource, row: &'static Row) -> Result<(), String> {
    ERRORS.verify(row)?;
    if row.place() != Some(place) || row.source.is_empty() {
        return Err("it is in the file of another place, or has no source".into());
    }
    if row
        .check
        .as_ref()
        .is_some_and(|id| swarm_checks::built_in().all(|check| check.meta.id != *id))
    {
        return Err("its check does not exist".into());
    }
    if row
        .instead_of
        .iter()
        .any(|id| place.rows().iter().all(|other| other.id != *id))
    {
        return Err("it replaces a row that does not exist".into());
    }
    for sample in &row.samples {
        let kept =
            collected(place, sample).ok_or_else(|| format!("{sample:?} is not collected"))?;
        ERRORS
            .selected(row, &kept)
            .map_err(|why| format!("once it is collected, {why}"))?;
    }
    Ok(())
}

#[test]
fn each_sample_survives_collection_selects_its_row_and_fills_its_placeholders() {
    let rows = ErrorSource::ALL
        .iter()
        .flat_map(|place| place.rows().iter().map(|row| (*place, row)));
    let wrong = rows
        .filter_map(|(place, row)| Some(format!("{}: {}", row.id, verified(place, row).err()?)));
    let wrong: Vec<String> = wrong.collect();
    assert!(wrong.is_empty(), "{}", wrong.join("\n"));
    assert!(
        ErrorSource::ALL
            .iter()
            .all(|place| !place.rows().is_empty())
    );
}

#[test]
fn letter_case_and_wrapping_do_not_matter() {
    for text in [
        "BIND SOURCE PATH DOES NOT EXIST: /srv/Data",
        "bind source path does\n   not exist:\r\n   /srv/Data",
    ] {
        assert_eq!(
            find(ErrorSource::TaskStart, text).commands(),
            ["mkdir -p /srv/Data"],
            "{text}"
        );
    }
}

#[test]
fn a_value_that_is_cut_is_shown_and_not_put_into_a_command() {
    let cut = find(
        ErrorSource::TaskStart,
        "bind source path does not exist: /srv/da…",
    );
    assert_eq!(
        cut.cause(),
        "the mounted path /srv/da… does not exist there"
    );
    assert_eq!(cut.commands(), ["mkdir -p PATH"]);
    assert_eq!(
        find(ErrorSource::EngineExit, "Error loading key file /etc/do…").commands(),
        ["mv PATH PATH.damaged"]
    );
}

#[test]
fn a_value_is_inserted_once_and_as_one_word() {
    let full = find(
        ErrorSource::EngineExit,
        "write /mnt/COMMUNITY/docker/a.db: no space left on device",
    );
    assert_eq!(full.commands()[0], "df -h /mnt/COMMUNITY/docker");
    let missing = find(
        ErrorSource::TaskStart,
        "bind source path does not exist: /a b/{service}/$(id)",
    );
    assert_eq!(missing.commands(), ["mkdir -p '/a b/{service}/$(id)'"]);
    let runtimes = find(
        ErrorSource::TaskStart,
        "could not select device driver \"nvidia\"",
    );
    assert_eq!(
        runtimes.commands(),
        ["docker info --format '{{json .Runtimes}}'"]
    );
}

const OWN: &str = r#"
[[error]]
id = "task-start/shared-disk"
patterns = ['does not exist: (?<path>/no/.+)']
cause = "the shared disk with {path} is not mounted"
remedy = "mount it"
commands = ["ls {path}", 'echo "{path}"', "docker service ps {service}"]
samples = ["bind source path does not exist: /no/a b"]
"#;

fn loaded(text: &str) -> Catalogue {
    let folder = tempfile::tempdir().unwrap();
    let file = folder.path().join("errors.toml");
    std::fs::write(&file, text).unwrap();
    Catalogue::of_files(&[file])
}

#[test]
fn a_finding_names_its_row_and_that_of_a_user_comes_first() {
    let check = "service/task-rejected";
    let bundle = scenario(check, &fixtures().join(check).join("fires")).bundle;
    let first = |catalogue: Catalogue| {
        let report = report_by(&bundle, &Policy::of_checks(catalogue, Selection::default()));
        serde_json::from_str::<Value>(&report).unwrap()["findings"][0].take()
    };
    assert_eq!(
        first(Catalogue::default())["known_error"],
        "task-start/bind-source-missing"
    );
    let own = first(loaded(OWN));
    assert_eq!(own["known_error"], "task-start/shared-disk");
    assert!(
        own["summary"]
            .as_str()
            .unwrap()
            .ends_with("the shared disk with /no/such is not mounted"),
        "{own}"
    );
    assert_eq!(
        own["remedy"]["steps"][0]["commands"][2],
        "docker service ps web"
    );
}

#[test]
fn a_value_that_needs_quotes_is_not_put_between_those_of_a_command() {
    let found = loaded(OWN)
        .errors
        .find(ErrorSource::TaskStart, "does not exist: /no/$(id)")
        .unwrap();
    assert_eq!(found.commands()[..2], ["ls '/no/$(id)'", "echo \"PATH\""]);
}

#[test]
fn a_wrong_row_of_a_user_is_refused_with_its_place() {
    for (from, to, wanted) in [
        (
            "task-start/",
            "task-strat/",
            ":2:1: error \"task-strat/shared-disk\": the id is PLACE/NAME",
        ),
        ("shared-disk", "disk-full", "another row has this id"),
        ("/no/a b", "/srv", "selects task-start/bind-source-missing"),
        ("with {path}", "with {disk}", "no sample fills {disk}"),
        ("(?<path>", "((?<path>", "not a regular expression"),
        ("remedy =", "remedi =", ":6:1: "),
        ("remedy = \"mount it\"", "", "missing field `remedy`"),
        (
            "remedy =",
            "when = \"snap\"\nremedy =",
            "`when` has no effect",
        ),
    ] {
        let catalogue = loaded(&OWN.replace(from, to));
        let faults: Vec<String> = catalogue.faults.iter().map(ToString::to_string).collect();
        assert!(
            faults.iter().any(|fault| fault.contains(wanted)),
            "{to}: {faults:?}"
        );
        assert!(catalogue.errors.own.is_empty());
    }
}

#[test]
fn the_example_of_the_manual_is_valid() {
    let page = include_str!("../../../docs/rules/errors.md");
    let catalogue = loaded(
        page.split("```toml")
            .nth(1)
            .unwrap()
            .split("```")
            .next()
            .unwrap(),
    );
    assert_eq!(
        (catalogue.faults, catalogue.errors.own.len()),
        (Vec::new(), 2)
    );
}

/// The compiler does not check the id and the values of `remedy!`, `step!` and `edit!`.
#[test]
fn each_remedy_is_used_with_the_values_that_it_names() {
    let root = env!("CARGO_MANIFEST_DIR");
    let files = |pattern: &str| {
        glob::glob(&format!("{root}/{pattern}"))
            .unwrap()
            .map(Result::unwrap)
    };
    let code = files("checks/**/*.rs")
        .chain(files("crates/**/*.rs"))
        .chain(files("src/**/*.rs"))
        .filter(|path| !path.ends_with("remedies/tables.rs"));
    let code: String = code
        .map(|path| std::fs::read_to_string(path).unwrap())
        .collect();
    let call = Regex::new(
        r#"(?:remedy|step|edit)!\(\s*"([\w/-]+)",((?:[^()]|\((?:[^()]|\([^()]*\))*\))*)\)"#,
    )
    .unwrap();
    let (placeholder, value) = (
        Regex::new(r"[^{$]\{([a-z_]+)\}").unwrap(),
        Regex::new(r",\s*([a-z_]+)").unwrap(),
    );
    let names = |regex: &Regex, text: &str| {
        let all = regex.captures_iter(text).map(|found| found[1].to_owned());
        all.filter(|name| name.as_str() != "node")
            .collect::<BTreeSet<_>>()
    };
    // The arguments of a call inside a value are not values of the table.
    let inner = Regex::new(r"\((?:[^()]|\([^()]*\))*\)").unwrap();
    let used: BTreeSet<_> = call
        .captures_iter(&code)
        .map(|it| {
            (
                it[1].to_owned(),
                names(&value, &inner.replace_all(&it[2], "")),
            )
        })
        .collect();
    let mut written = BTreeSet::new();
    for path in files("crates/model/src/remedies/tables/*.toml") {
        let tables: toml::Table = toml::from_str(&std::fs::read_to_string(&path).unwrap()).unwrap();
        let category = path.file_stem().unwrap().display();
        let entry = |(name, table)| {
            (
                format!("{category}/{name}"),
                names(&placeholder, &format!("{table:?}")),
            )
        };
        written.extend(tables.iter().map(entry));
    }
    assert!(!used.is_empty());
    assert_eq!(
        used.symmetric_difference(&written).collect::<Vec<_>>(),
        Vec::<&(String, BTreeSet<String>)>::new()
    );
}
