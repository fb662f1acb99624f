//! Law 3: an unrelated finding changes no cause.

use super::{Case, assert_holds, judge};
use std::collections::BTreeMap;
use swarm_doctor::judge::Diagnosis;
use swarm_doctor::policy::Policy;
use swarm_facts::app::{Origin, Setting};
use swarm_facts::log::{Level, Line, Program};
use swarm_facts::{Fact, SignedDuration, Snapshot};
use swarm_model::{Finding, Severity};
use swarm_rules::Catalogue;
use swarm_support::fixtures;

/// The cases that need not hold the law: their name, and the reason.
const EXEMPTIONS: [(&str, &str); 1] = [(
    "apps/setting-malformed/fires",
    "the typo replaces the one that is the cause",
)];

const RULE: &str = "site/memory-limit";
const TYPO: &str = "nifi.remote.input.host";
/// Errors that no check knows: a plain one, one about a connection, and one about a task.
const LINES: [&str; 3] = [
    "failed to rotate the certificate of a plugin",
    "failed to reach a plugin: dial tcp 198.51.100.7:443: i/o timeout",
    "failed to start taskManager",
];

#[test]
fn a_rule_of_the_user_changes_no_cause() {
    let catalogue = Catalogue::of_files(&[fixtures().join("../docs/rules/memory-limit.toml")]);
    let with_rule = |case: &Case| {
        let policy = Policy {
            catalogue: catalogue.clone(),
            severities: BTreeMap::from([(RULE.to_owned(), Severity::Error)]),
            ..case.policy.clone()
        };
        judge(case.members.clone(), &policy)
    };
    assert_unrelated(with_rule, |finding| finding.check == RULE);
}

#[test]
fn a_typo_in_another_setting_changes_no_cause() {
    assert_unrelated(
        |case| case.judge_with(add_typo),
        |finding| finding.summary.contains(&format!("{TYPO}==typo")),
    );
}

#[test]
fn an_old_line_of_the_log_changes_no_cause() {
    assert_line_is_unrelated(LINES[0], SignedDuration::from_mins(3));
}

#[test]
fn a_new_line_of_the_log_changes_no_cause() {
    for line in LINES {
        assert_line_is_unrelated(line, SignedDuration::from_secs(1));
    }
}

fn assert_line_is_unrelated(line: &str, age: SignedDuration) {
    assert_unrelated(
        |case| case.judge_with(|snapshot| add_line(snapshot, line, age)),
        |finding| finding.summary.contains(line),
    );
}

/// Judges each case that has an error again, with an addition. Only the cases in which that gives a finding are counted.
fn assert_unrelated(
    judge_with_addition: impl Fn(&Case) -> Diagnosis,
    is_added: impl Fn(&Finding) -> bool,
) {
    let mut judged = 0;
    let mut violations = Vec::new();
    for case in Case::swept() {
        let is_exempt = EXEMPTIONS.iter().any(|(name, _)| case.name == *name);
        let Some(before) = case.first_error().filter(|_| !is_exempt) else {
            continue;
        };
        let changed = judge_with_addition(case);
        judged += usize::from(changed.all_findings().any(&is_added));

        let after = &changed.findings[0].finding;
        if (&after.check, &after.subject, &after.remedy)
            != (&before.check, &before.subject, &before.remedy)
        {
            violations.push(format!(
                "{}: {} replaces {}, or its remedy",
                case.name, after.check, before.check
            ));
        }
        for cause in &changed.findings {
            let (added, others): (Vec<_>, Vec<_>) = cause
                .consequences
                .iter()
                .chain([&cause.finding])
                .partition(|finding| is_added(finding));
            if let (Some(added), Some(other)) = (added.first(), others.first()) {
                violations.push(format!(
                    "{}: {} is linked to {}",
                    case.name, added.check, other.check
                ));
            }
        }
    }
    assert_holds(judged, &violations);
}

/// Doubles the equals sign of a setting that only site-to-site transfers use, in each NiFi.
fn add_typo(snapshot: &mut Snapshot) {
    for host in &mut snapshot.hosts {
        let Fact::Seen(apps) = &mut host.apps else {
            continue;
        };
        for app in apps
            .value
            .apps
            .iter_mut()
            .filter(|app| app.program == "nifi")
        {
            let Some(path) = app
                .settings
                .files
                .iter()
                .find(|path| path.ends_with("nifi.properties"))
                .cloned()
            else {
                continue;
            };
            app.settings.entries.retain(|setting| setting.name != TYPO);
            app.settings.entries.push(Setting {
                name: TYPO.to_owned(),
                value: "=typo".to_owned(),
                origin: Origin::File { path, line: 131 },
            });
        }
    }
}

/// Adds an error three times, a minute apart. The last one has this age.
fn add_line(snapshot: &mut Snapshot, message: &str, age: SignedDuration) {
    for host in &mut snapshot.hosts {
        let Fact::Seen(log) = &mut host.log else {
            continue;
        };
        // The last words of a dead engine are rightly taken for the reason of its exit.
        if host.info.peek().is_none() && age < SignedDuration::from_mins(1) {
            continue;
        }
        let now = log.now(host.taken);
        let lines = &mut log.value.lines;
        let Some(model) = lines
            .iter()
            .rfind(|line| line.program == Program::Engine)
            .cloned()
        else {
            continue;
        };
        for minutes in [2, 1, 0] {
            let at = Some(now - age - SignedDuration::from_mins(minutes));
            let line = Line {
                at,
                level: Level::Error,
                message: message.to_owned(),
                fields: BTreeMap::new(),
                repeated: 1,
                ..model.clone()
            };
            lines.insert(lines.partition_point(|line| line.at < at), line);
        }
    }
}
