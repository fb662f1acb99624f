use super::init::TEMPLATE;
use super::*;
use swarm_facts::FactGroup;
use swarm_model::Meta;

fn parsed(text: &str) -> Result<File, String> {
    File::parse(
        text,
        Path::new("/etc/swarm-doctor.toml"),
        &Catalogue::default(),
    )
    .map_err(|(at, what)| format!("{}: {what}", text[..at].matches('\n').count() + 1))
}

#[track_caller]
fn refused(text: &str, why: &str) {
    let said = parsed(text).err().unwrap_or_default();
    assert!(said.starts_with(why), "{said}");
}

#[test]
fn the_template_can_be_read_as_it_is_and_with_its_examples() {
    assert!(parsed(TEMPLATE).unwrap().ignores.is_empty());
    let example = |line: &str| {
        line.strip_prefix('#')
            .filter(|rest| !rest.starts_with(' '))
            .unwrap_or(line)
            .to_owned()
            + "\n"
    };
    let file = parsed(&TEMPLATE.lines().map(example).collect::<String>()).unwrap();
    assert_eq!(file.fail_on, Some(FailOn::Error));
    assert_eq!(file.severities["swarm/even-managers"], Severity::Info);
    assert_eq!(file.thresholds.disk_free_percent, Some(10));
    let excuse = file.ignores[0].excuse();
    assert_eq!(excuse.until, Some("2027-01-31".parse().unwrap()));
    assert!(
        excuse.by.starts_with("/etc/swarm-doctor.toml:"),
        "{}",
        excuse.by
    );
    let (checks, by) = file.checks.unwrap();
    Selection::of(&checks, &by, &Catalogue::default()).unwrap();
}

#[test]
fn what_is_wrong_in_a_file_is_said_with_its_line_and_what_may_have_been_meant() {
    refused(
        "\nchekcs = []",
        "2: unknown field `chekcs`, expected one of",
    );
    assert!(
        parsed("chekcs = []")
            .err()
            .unwrap()
            .ends_with("; did you mean checks?")
    );
    refused(
        "fail-on = \"warn\"",
        "1: \"warn\" is not one of error, warning, never",
    );
    refused(
        "[severity]\n\"swarm/even-manager\" = \"info\"",
        "2: there is no check \"swarm/even-manager\"; did you mean swarm/even-managers?",
    );
    refused(
        "[threshold]\n\"swarm/autolock-locked\" = \"1%\"",
        "2: \"swarm/autolock-locked\" has no threshold",
    );
    refused(
        "[threshold]\n\"host/disk-full\" = \"200%\"",
        "2: \"200%\" is not a percentage, such as 10%",
    );
    refused(
        "[[ignore]]\ncheck = \"swarm/autolock-locked\"",
        "1: missing field `reason`",
    );
    refused(
        "[[ignore]]\ncheck = \"swarm/autolock-locked\"\nreason = \" \"",
        "1: a reason is expected",
    );
    refused(
        "[[ignore]]\ncheck = \"swarm/autolock-locked\"\nreason = \"x\"\nuntil = 07:30:00",
        "4: a day is expected",
    );
    refused("checks = [", "1: ");
    refused("checks = 5", "1: invalid type");
}

fn ignore(text: &str) -> Result<Ignore, String> {
    Ignore::parse(text, &Catalogue::default())
}

fn chosen(words: &[&str]) -> Result<Selection, String> {
    let words: Vec<String> = words.iter().map(|word| (*word).to_owned()).collect();
    Selection::of(&words, "a test", &Catalogue::default())
}

fn meta(id: &str) -> &'static Meta {
    &swarm_checks::built_in()
        .find(|check| check.meta.id == id)
        .unwrap()
        .meta
}

#[test]
fn checks_are_chosen_by_id_and_category_and_left_out_with_a_bang() {
    let dns = chosen(&["dns"]).unwrap();
    assert!(dns.asks(meta("dns/vip-pinned-in-hosts")) && !dns.asks(meta("swarm/autolock-locked")));
    let rest = chosen(&["!dns", "!swarm/autolock-locked"]).unwrap();
    assert!(
        !rest.asks(meta("dns/vip-pinned-in-hosts")) && !rest.judges(meta("swarm/autolock-locked"))
    );
    assert!(rest.asks(meta("swarm/lost-quorum")));
    for (topic, check) in [
        ("firewall", "host/firewall-drops-swarm"),
        ("NiFi", "apps/binds-foreign-address"),
    ] {
        let about = chosen(&[topic]).unwrap();
        assert!(
            about.asks(meta(check)) && !about.asks(meta("swarm/lost-quorum")),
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
        assert_eq!(chosen(words).err().as_deref(), Some(why));
    }
}

#[test]
fn the_causes_of_what_is_asked_are_judged_and_what_is_left_out_is_not() {
    let peer = chosen(&["swarm/session-failed"]).unwrap();
    let causes = swarm_checks::possible_causes(meta("swarm/session-failed"));
    assert!(!causes.is_empty());
    for cause in causes.iter() {
        assert!(
            peer.judges(meta(cause)) && !peer.asks(meta(cause)),
            "{cause}"
        );
    }
    let category = format!("!{}", causes[0].split('/').next().unwrap());
    let without = chosen(&["swarm/session-failed", &category]);
    assert!(without.is_err() || !without.unwrap().judges(meta(causes[0])));
}

#[test]
fn only_what_the_chosen_checks_need_is_collected() {
    let disk = chosen(&["host/disk-full"]).unwrap();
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
    let ignore = ignore("swarm/node-down@node3=its disk comes, until 2027-01-31").unwrap();
    let excuse = ignore.excuse();
    assert_eq!(
        (excuse.reason.as_str(), excuse.by.as_str()),
        ("its disk comes", "--ignore")
    );
    assert!(
        ignore.holds("2027-01-31".parse().unwrap()) && !ignore.holds("2027-02-01".parse().unwrap())
    );
    let plain = self::ignore("swarm/node-down=wait until the end").unwrap();
    assert_eq!(
        (plain.excuse().reason.as_str(), plain.excuse().until),
        ("wait until the end", None)
    );
    for wrong in [
        "swarm/node-down",
        "swarm/node-down=",
        "swarm/node-dwon=x",
        "=x",
        "swarm/node-down= until 2027-01-31",
    ] {
        assert!(self::ignore(wrong).is_err(), "{wrong}");
    }
}

#[test]
fn old_ids_are_accepted_everywhere_with_a_notice() {
    let file = parsed("checks = [\"swarm/locked\"]\n[severity]\n\"network/vip-silent\" = \"info\"")
        .unwrap();
    assert_eq!(file.severities["network/vip-unreachable"], Severity::Info);
    assert_eq!(
        file.notices.first().unwrap(),
        "check network/vip-silent was renamed to network/vip-unreachable"
    );
    let selection = chosen(&["swarm/locked"]).unwrap();
    assert!(selection.asks(meta("swarm/autolock-locked")));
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
