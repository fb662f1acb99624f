use super::{Area, Difference, Portraits, of};
use swarm_facts::bundle::Bundle;

fn demo() -> Bundle {
    crate::demo::without_leader().unwrap()
}

fn demo_with_edit(artifact: &str, from: &str, to: &str) -> Bundle {
    let mut bundle = demo();
    let content = bundle
        .artifacts
        .get_mut(artifact)
        .unwrap_or_else(|| unreachable!("{artifact} is there"));

    let text = String::from_utf8_lossy(content).into_owned();
    assert!(text.contains(from), "{artifact} has no {from}");
    *content = text.replace(from, to).into_bytes();
    bundle
}

fn compare_demo_with(after: Bundle) -> Difference {
    let side = |bundle: Bundle| {
        let mut portraits = Portraits::default();
        portraits.add_node(&bundle);
        (portraits, crate::diagnose(&bundle))
    };
    of(&side(demo()), &side(after)).unwrap()
}

#[test]
fn equal_bundles_have_no_changes() {
    let difference = compare_demo_with(demo());
    assert!(difference.changes.is_empty(), "{:?}", difference.changes);
    assert!(
        difference.new.is_empty()
            && difference.resolved.is_empty()
            && !difference.unchanged.is_empty()
    );
    assert!(difference.notes.is_empty(), "{:?}", difference.notes);
}

#[test]
fn a_setting_that_changed_is_named_with_both_values() {
    let sysctl = "\"net.ipv4.ip_forward\": \"1\"";
    let difference = compare_demo_with(demo_with_edit(
        "host/sysctls.json",
        sysctl,
        "\"net.ipv4.ip_forward\": \"0\"",
    ));

    let [change] = difference.changes.as_slice() else {
        unreachable!("{:?}", difference.changes)
    };
    assert_eq!(
        (change.area, change.key.as_str()),
        (Area::Sysctls, "net.ipv4.ip_forward")
    );
    assert_eq!(
        (change.before.as_deref(), change.after.as_deref()),
        (Some("1"), Some("0"))
    );
    assert!(
        difference
            .new
            .iter()
            .any(|finding| finding.check == "host/ip-forward-off"),
        "{:?}",
        difference.new
    );
}

#[test]
fn an_unreadable_fact_is_a_note_and_not_a_change() {
    let mut blind = demo();
    for entry in blind
        .manifest
        .entries
        .iter_mut()
        .filter(|entry| entry.need == swarm_facts::FactGroup::Sysctls)
    {
        entry.status = swarm_facts::bundle::ArtifactStatus::Failed {
            why: swarm_facts::GapReason::Denied {
                what: "a test".into(),
            },
        };
    }

    let difference = compare_demo_with(blind);

    assert!(difference.changes.is_empty(), "{:?}", difference.changes);
    assert!(
        difference
            .notes
            .iter()
            .any(|note| note.contains("kernel settings")),
        "{:?}",
        difference.notes
    );
}

#[test]
fn another_host_and_an_earlier_time_each_get_a_note() {
    let mut other = demo();
    other.manifest.host = "another".into();
    other.manifest.taken = swarm_facts::Timestamp::UNIX_EPOCH;

    let difference = compare_demo_with(other);

    assert!(difference.changes.is_empty());
    assert_eq!(difference.notes.len(), 3, "{:?}", difference.notes);
}

#[test]
fn a_limit_is_compared_and_a_counter_is_not() {
    let limit = demo_with_edit(
        "host/sysctls.json",
        r#"map_count": "65530""#,
        r#"map_count": "262144""#,
    );
    let counter = demo_with_edit(
        "host/sysctls.json",
        r#"track_count": "59""#,
        r#"track_count": "60""#,
    );

    assert_eq!(compare_demo_with(limit).changes[0].key, "vm.max_map_count");
    assert!(compare_demo_with(counter).changes.is_empty());
}
