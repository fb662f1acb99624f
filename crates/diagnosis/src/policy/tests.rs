use super::init::TEMPLATE;
use super::*;
use swarm_facts::FactGroup;
use swarm_model::Meta;

/// Parses a configuration file. An error begins with its line number.
fn parse_file(text: &str) -> Result<File, String> {
    let path = Path::new("/etc/swarm-doctor.toml");
    File::parse(text, path, &Catalogue::default()).map_err(|(offset, message)| {
        let line = text[..offset].matches('\n').count() + 1;
        format!("{line}: {message}")
    })
}

#[track_caller]
fn assert_refused(text: &str, expected_start: &str) {
    let error = parse_file(text).err().unwrap_or_default();
    assert!(error.starts_with(expected_start), "{error}");
}

/// In the template, an example begins with `#`, and an explanation with `# `.
fn uncomment_examples(template: &str) -> String {
    let mut text = String::new();
    for line in template.lines() {
        match line.strip_prefix('#') {
            Some(example) if !example.starts_with(' ') => text.push_str(example),
            _ => text.push_str(line),
        }
        text.push('\n');
    }
    text
}

#[test]
fn the_template_can_be_read_as_it_is_and_with_its_examples() {
    assert!(parse_file(TEMPLATE).unwrap().ignores.is_empty());

    let file = parse_file(&uncomment_examples(TEMPLATE)).unwrap();
    assert_eq!(file.fail_on, Some(FailOn::Error));
    assert_eq!(file.severities["swarm/even-managers"], Severity::Info);
    assert_eq!(file.thresholds.disk_free_percent, Some(10));

    let why = file.ignores[0].why();
    assert_eq!(why.until, Some("2027-01-31".parse().unwrap()));
    assert!(why.by.starts_with("/etc/swarm-doctor.toml:"), "{}", why.by);

    let (checks, by) = file.checks.unwrap();
    Selection::of(&checks, &by, &Catalogue::default()).unwrap();
}

#[test]
fn an_error_in_a_file_has_its_line_and_a_suggestion() {
    assert_refused(
        "\nchekcs = []",
        "2: unknown field `chekcs`, expected one of",
    );
    assert!(
        parse_file("chekcs = []")
            .err()
            .unwrap()
            .ends_with("; did you mean checks?")
    );
    assert_refused(
        "fail-on = \"warn\"",
        "1: \"warn\" is not one of error, warning, never",
    );
    assert_refused(
        "[severity]\n\"swarm/even-manager\" = \"info\"",
        "2: there is no check \"swarm/even-manager\"; did you mean swarm/even-managers?",
    );
    assert_refused(
        "[threshold]\n\"swarm/autolock-locked\" = \"1%\"",
        "2: \"swarm/autolock-locked\" has no threshold",
    );
    assert_refused(
        "[threshold]\n\"host/disk-full\" = \"200%\"",
        "2: \"200%\" is not a percentage, such as 10%",
    );
    assert_refused(
        "[[ignore]]\ncheck = \"swarm/autolock-locked\"",
        "1: missing field `reason`",
    );
    assert_refused(
        "[[ignore]]\ncheck = \"swarm/autolock-locked\"\nreason = \" \"",
        "1: a reason is expected",
    );
    assert_refused(
        "[[ignore]]\ncheck = \"swarm/autolock-locked\"\nreason = \"x\"\nuntil = 07:30:00",
        "4: a day is expected",
    );
    assert_refused("checks = [", "1: ");
    assert_refused("checks = 5", "1: invalid type");
}

fn parse_ignore(text: &str) -> Result<Ignore, String> {
    Ignore::parse(text, &Catalogue::default())
}

fn select_checks(words: &[&str]) -> Result<Selection, String> {
    let words: Vec<String> = words.iter().map(|word| (*word).to_owned()).collect();
    Selection::of(&words, "a test", &Catalogue::default())
}

fn check_meta(id: &str) -> &'static Meta {
    &swarm_checks::built_in()
        .find(|check| check.meta.id == id)
        .unwrap()
        .meta
}

#[test]
fn checks_are_chosen_by_id_and_category_and_left_out_with_a_bang() {
    let dns = select_checks(&["dns"]).unwrap();
    assert!(
        dns.asks(check_meta("dns/vip-pinned-in-hosts"))
            && !dns.asks(check_meta("swarm/autolock-locked"))
    );

    let rest = select_checks(&["!dns", "!swarm/autolock-locked"]).unwrap();
    assert!(
        !rest.asks(check_meta("dns/vip-pinned-in-hosts"))
            && !rest.judges(check_meta("swarm/autolock-locked"))
    );
    assert!(rest.asks(check_meta("swarm/lost-quorum")));

    for (topic, check) in [
        ("firewall", "host/firewall-drops-swarm"),
        ("NiFi", "apps/binds-foreign-address"),
    ] {
        let about = select_checks(&[topic]).unwrap();
        assert!(
            about.asks(check_meta(check)) && !about.asks(check_meta("swarm/lost-quorum")),
            "{topic}"
        );
    }

    for (words, why) in [
        (
            &["netwrok"][..],
            "there is no check or category \"netwrok\"; did you mean network?",
        ),
        (
            &["!path-mtu"],
            "there is no check or category \"path-mtu\"; did you mean network/path-mtu?",
        ),
        (&["!xyzzy"], "there is no check or category \"xyzzy\""),
        (&["dns", "!dns"], "dns !dns leaves no check to run"),
    ] {
        assert_eq!(select_checks(words).err().as_deref(), Some(why));
    }
}

#[test]
fn possible_causes_of_a_selected_check_run_unless_they_are_excluded() {
    let peer = select_checks(&["swarm/session-failed"]).unwrap();
    let causes = swarm_checks::possible_causes(check_meta("swarm/session-failed"));
    assert!(!causes.is_empty());
    for cause in causes.iter() {
        assert!(
            peer.judges(check_meta(cause)) && !peer.asks(check_meta(cause)),
            "{cause}"
        );
    }

    let category = format!("!{}", causes[0].split('/').next().unwrap());
    let without = select_checks(&["swarm/session-failed", &category]);
    assert!(without.is_err() || !without.unwrap().judges(check_meta(causes[0])));
}

#[test]
fn only_the_facts_for_the_selected_checks_are_collected() {
    let disk = select_checks(&["host/disk-full"]).unwrap();
    let needs: Vec<FactGroup> = FactGroup::ALL
        .into_iter()
        .filter(|need| disk.needs(*need))
        .collect();
    assert_eq!(
        needs,
        [
            FactGroup::Info,
            FactGroup::Version,
            FactGroup::Containers,
            FactGroup::OsRelease,
            FactGroup::Disk,
            FactGroup::EngineLog
        ]
    );
}

#[test]
fn an_ignore_names_a_check_a_subject_a_reason_and_a_last_day() {
    let ignore = parse_ignore("swarm/node-down@node3=its disk comes, until 2027-01-31").unwrap();
    let why = ignore.why();
    assert_eq!(
        (why.reason.as_str(), why.by.as_str()),
        ("its disk comes", "--ignore")
    );
    assert!(
        ignore.holds("2027-01-31".parse().unwrap()) && !ignore.holds("2027-02-01".parse().unwrap())
    );

    let plain = parse_ignore("swarm/node-down=wait until the end").unwrap();
    assert_eq!(
        (plain.why().reason.as_str(), plain.why().until),
        ("wait until the end", None)
    );

    for wrong in [
        "swarm/node-down",
        "swarm/node-down=",
        "swarm/node-dwon=x",
        "=x",
        "swarm/node-down= until 2027-01-31",
    ] {
        assert!(parse_ignore(wrong).is_err(), "{wrong}");
    }
}

#[test]
fn old_ids_are_accepted_everywhere_with_a_notice() {
    let file =
        parse_file("checks = [\"swarm/locked\"]\n[severity]\n\"network/vip-silent\" = \"info\"")
            .unwrap();
    assert_eq!(file.severities["network/vip-unreachable"], Severity::Info);
    assert_eq!(
        file.notices.first().unwrap(),
        "check network/vip-silent was renamed to network/vip-unreachable"
    );

    let selection = select_checks(&["swarm/locked"]).unwrap();
    assert!(selection.asks(check_meta("swarm/autolock-locked")));

    let config = tempfile::NamedTempFile::new().unwrap();
    let gate = Gate {
        ignore: vec!["swarm/identity-shared=known".into()],
        severity: vec!["service/replicas-short=info".into()],
        config: Some(config.path().to_owned()),
        ..Gate::default()
    };
    let policy = Policy::of(&gate, &["swarm/locked".to_owned()]).unwrap();
    assert_eq!(
        policy.severities["service/replicas-missing"],
        Severity::Info
    );

    let diagnosis = crate::diagnose_by(&crate::demo::bundle().unwrap(), &policy);
    let renamed = diagnosis
        .notes
        .iter()
        .filter(|note| note.contains(" was renamed to "))
        .count();
    assert_eq!(renamed, 3, "{:?}", diagnosis.notes);
}
