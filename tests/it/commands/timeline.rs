//! `timeline`: recorded incidents, logs that a lab cannot write, and times as people type them.

use crate::support::isolated::doctor;
use jiff::tz::{TimeZone, offset};
use serde_json::Value;
use swarm_doctor::cli::Moment;
use swarm_doctor::examine::read_hosts;
use swarm_doctor::timeline::{Kind, Timeline, Window};
use swarm_facts::{Fact, SignedDuration, Snapshot, Timestamp};
use swarm_support::fixtures;

/// What was done to the lab of `fixtures/timeline`, from when to when, and words of the cause or the effect.
const INCIDENTS: [(Kind, &str, &str, &str, &str); 15] = [
    (Kind::Engine, "node4", "16:18:24", "16:19:01", "SIGKILL"),
    (
        Kind::Engine,
        "node1",
        "16:19:46",
        "16:20:28",
        "stopped with a signal",
    ),
    (
        Kind::Election,
        "",
        "16:19:46",
        "16:19:55",
        "node2 was elected",
    ),
    (Kind::Update, "shop_web", "16:21:18", "16:21:39", ""),
    (
        Kind::Heartbeat,
        "node4",
        "16:22:09",
        "16:22:54",
        "shop_web moved to node3",
    ),
    (
        Kind::Rollback,
        "shop_api",
        "16:24:09",
        "16:24:17",
        "non-zero exit (1)",
    ),
    (
        Kind::Gossip,
        "node3",
        "16:24:47",
        "16:25:27",
        "its own firewall",
    ),
    (
        Kind::Task,
        "shop_job",
        "16:26:42",
        "16:26:57",
        "non-zero exit (3)",
    ),
    (
        Kind::Heartbeat,
        "node3",
        "16:27:32",
        "16:28:17",
        "stood still",
    ),
    (
        Kind::Heartbeat,
        "node2",
        "16:27:32",
        "16:28:17",
        "stood still",
    ),
    (
        Kind::Election,
        "",
        "16:27:32",
        "16:28:37",
        "node3 did not answer",
    ),
    (
        Kind::Task,
        "shop_cache",
        "16:29:38",
        "16:29:43",
        "out of memory",
    ),
    (Kind::Scale, "shop_web", "16:30:12", "16:30:12", ""),
    (
        Kind::Drain,
        "node2",
        "16:30:42",
        "16:31:07",
        "shop_web moved to node3, node4",
    ),
    (Kind::Engine, "node3", "16:31:37", "16:31:49", "SIGABRT"),
];

fn at(time: &str) -> Timestamp {
    format!("2026-12-26T{time}Z").parse().unwrap()
}

fn recorded() -> Vec<Snapshot> {
    read_hosts(&[fixtures().join("timeline/incidents.tar.zst")])
        .unwrap()
        .into_iter()
        .map(|it| it.snapshot)
        .collect()
}

fn timeline(nodes: &[Snapshot], since: &str, until: &str) -> Timeline {
    Timeline::of(
        &nodes.iter().collect::<Vec<_>>(),
        Window {
            since: at(since),
            until: at(until),
        },
    )
}

fn assert_incidents(nodes: &[Snapshot]) {
    let episodes = timeline(nodes, "16:00:00", "16:36:00").episodes;
    assert_eq!(episodes.len(), INCIDENTS.len(), "{episodes:#?}");
    for (episode, (kind, subject, start, end, words)) in episodes.iter().zip(INCIDENTS) {
        let is_near = |seen: Timestamp, time| {
            seen.duration_since(at(time)).abs() <= SignedDuration::from_secs(5)
        };
        assert_eq!((episode.kind, episode.subject.as_str()), (kind, subject));
        assert!(
            is_near(episode.start, start) && is_near(episode.end.unwrap(), end),
            "{episode:#?}"
        );
        assert!(
            format!("{:?} {:?}", episode.cause, episode.effects).contains(words),
            "{episode:#?}"
        );
    }
}

#[test]
fn each_incident_is_an_episode_and_a_quiet_time_has_none() {
    let nodes = recorded();
    assert_incidents(&nodes);
    assert!(timeline(&nodes, "16:32:00", "16:36:00").episodes.is_empty());
}

#[test]
fn a_run_on_bundles_of_several_nodes_has_the_same_episodes() {
    let bundles = [fixtures().join("timeline/incidents.tar.zst")];
    let (_, diagnosis) = swarm_doctor::examine::offline(&bundles, &Default::default()).unwrap();
    let whole = Timeline::recent(&recorded().iter().collect::<Vec<_>>());
    let [found, wanted] = [diagnosis.timeline, whole].map(|timeline| {
        timeline
            .unwrap()
            .episodes
            .into_iter()
            .map(|it| (it.what, it.start, it.end, it.cause))
            .collect::<Vec<_>>()
    });
    assert!(wanted.len() >= 10);
    assert_eq!(found, wanted);
}

#[test]
fn a_clock_that_is_ahead_is_corrected() {
    let mut nodes = recorded();
    let ahead = SignedDuration::from_secs(90);
    for host in nodes.iter_mut().flat_map(|node| &mut node.hosts) {
        let is_ahead = host.name.as_str() == "node4";
        let (Fact::Seen(log), Fact::Seen(clocks)) = (&mut host.log, &mut host.clocks) else {
            unreachable!()
        };
        for clock in clocks
            .value
            .iter_mut()
            .filter(|it| is_ahead || it.addr.to_string() == "192.0.2.4")
        {
            clock.ahead_ms = Some(if is_ahead { -90_000 } else { 90_000 });
        }
        if is_ahead {
            log.value
                .lines
                .iter_mut()
                .for_each(|line| line.at = line.at.map(|at| at + ahead));
        }
    }
    assert_incidents(&nodes);
    let holes = timeline(&nodes, "16:00:00", "16:36:00").holes;
    assert!(
        holes
            .iter()
            .any(|it| it.node.as_deref() == Some("node4") && it.what.contains("1 min 30 s ahead"))
    );
}

#[test]
fn without_events_the_tasks_show_updates() {
    let mut nodes = recorded();
    for host in nodes.iter_mut().flat_map(|node| &mut node.hosts) {
        let Fact::Seen(events) = &mut host.events else {
            unreachable!()
        };
        events.value.events.clear();
    }
    let episodes = timeline(&nodes, "16:00:00", "16:36:00").episodes;
    let changes = episodes
        .iter()
        .filter(|episode| matches!(episode.kind, Kind::Update | Kind::Rollback));
    let changes: Vec<_> = changes
        .map(|it| (it.what.as_str(), it.start.strftime("%T").to_string()))
        .collect();
    assert_eq!(
        changes,
        [
            ("shop_web was updated", "16:21:18".into()),
            ("shop_api was rolled back", "16:24:09".into())
        ]
    );
}

#[test]
fn a_copied_log_shows_the_kernel_a_reboot_and_its_holes() {
    let root = swarm_support::host_with_log("timeline/killed-and-rebooted.txt");
    let run = |words: &[&str]| {
        String::from_utf8(
            doctor()
                .args(words)
                .arg("--root")
                .arg(root.path())
                .output()
                .unwrap()
                .stdout,
        )
        .unwrap()
    };
    let json: Value =
        serde_json::from_str(&run(&["timeline", "--since", "03:00 UTC", "-o", "json"])).unwrap();
    let [killed, reboot] = &json["episodes"].as_array().unwrap()[..] else {
        unreachable!("{json}")
    };
    assert_eq!(killed["cause"], "the kernel killed dockerd: out of memory");
    assert_eq!(
        [&killed["start"], &killed["end"]],
        ["2026-04-02T03:02:00Z", "2026-04-02T03:03:00Z"]
    );
    assert_eq!(reboot["what"], "h went silent and later rebooted");
    assert_eq!(
        [&reboot["start"], &reboot["end"]],
        ["2026-04-02T03:15:00Z", "2026-04-02T04:00:25Z"]
    );
    assert!(
        json["holes"]
            .to_string()
            .contains("Suppressed 12 messages from docker.service)")
    );
    assert!(run(&["run", "-v"]).contains("Earlier: 2 episodes"));
    assert!(run(&["run", "-o", "html"]).contains("<h2>What happened</h2>"));
}

#[test]
fn times_are_read_as_people_type_them() {
    let (now, zone) = (at("08:00:00"), TimeZone::fixed(offset(2)));
    let read = |text: &str, since| {
        text.parse::<Moment>()
            .map(|it| it.resolve(now, &zone, since).unwrap().to_string())
    };
    for (text, wanted) in [
        ("2h", "2026-12-26T06:00:00Z"),
        ("90 minutes ago", "2026-12-26T06:30:00Z"),
        ("-1d", "2026-12-25T08:00:00Z"),
        ("3:00", "2026-12-26T01:00:00Z"),
        ("03:00:15 UTC", "2026-12-26T03:00:15Z"),
        ("23:00", "2026-12-25T21:00:00Z"),
        ("yesterday 22:00", "2026-12-25T20:00:00Z"),
        ("today", "2026-12-25T22:00:00Z"),
        ("2026-12-01 03:00", "2026-12-01T01:00:00Z"),
        ("2026-12-01T03:00", "2026-12-01T01:00:00Z"),
        ("2026-12-01T03:00:00-05:00", "2026-12-01T08:00:00Z"),
    ] {
        assert_eq!(read(text, None).as_deref(), Ok(wanted), "{text}");
    }
    assert_eq!(
        read("11:00", Some(at("01:00:00"))).as_deref(),
        Ok("2026-12-26T09:00:00Z")
    );
    for text in ["", "25:00", "3", "last night", "2026-13-01"] {
        assert!(read(text, None).is_err(), "{text}");
    }
}
