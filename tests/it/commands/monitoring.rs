//! What notifications and `--watch` say about a series of runs.

use serde_json::Value;
use std::cell::RefCell;
use std::io::{BufRead as _, BufReader, Read as _, Write as _};
use std::net::TcpListener;
use std::path::Path;
use std::sync::mpsc::{Receiver, channel};
use std::time::Duration;
use swarm_diagnosis::diagnose;
use swarm_diagnosis::judge::{Diagnosis, ExaminedHost};
use swarm_diagnosis::policy::Policy;
use swarm_diagnosis::why::explain;
use swarm_facts::bundle::Bundle;
use swarm_facts::connection::request::{Reply, SiteRequests};
use swarm_facts::other_nodes::{Missing, OtherNodes};
use swarm_facts::{Fact, FactGroup, GapReason};
use swarm_notify::Notifier;
use swarm_support::{Scenario, fixtures, folder_bundle, hide};
use swarm_terminal::error::ExpectedError;
use swarm_terminal::exit::FailOn;

const PATIENCE: Duration = Duration::from_secs(60);

/// The URL of a server that always answers with this status, and the bodies that it gets.
fn receiver(status: u16) -> (String, Receiver<String>) {
    let listener = TcpListener::bind("127.0.0.1:0").unwrap();
    let url = format!("http://{}/", listener.local_addr().unwrap());
    let (sender, bodies) = channel();
    std::thread::spawn(move || {
        for stream in listener.incoming() {
            let mut stream = BufReader::new(stream.unwrap());
            let head = Vec::from_iter(
                (&mut stream)
                    .lines()
                    .map(Result::unwrap)
                    .take_while(|line| !line.is_empty()),
            );
            let length = head
                .iter()
                .find_map(|line| line.strip_prefix("content-length: ")?.parse().ok());
            let mut body = String::new();
            (&mut stream)
                .take(length.unwrap())
                .read_to_string(&mut body)
                .unwrap();
            write!(
                stream.get_mut(),
                "HTTP/1.1 {status} X\r\ncontent-length: 0\r\n\r\n"
            )
            .unwrap();
            drop(sender.send(body));
        }
    });
    (url, bodies)
}

fn notifier(url: &str, state_dir: &Path) -> Notifier {
    let options = swarm_options::Notify {
        urls: vec![url.to_owned()],
        notify_after: Duration::ZERO,
        notify_test: false,
    };
    Notifier::start(&options, FailOn::Warning, state_dir).unwrap()
}

/// The events about one check that these runs queue. The receiver is down, so they stay in the file.
fn events(check: &str, runs: &[&Diagnosis]) -> Vec<Value> {
    let folder = tempfile::tempdir().unwrap();
    let notifier = notifier(&receiver(503).0, folder.path());
    runs.iter().for_each(|run| notifier.observe(run));
    let file = folder
        .path()
        .read_dir()
        .unwrap()
        .next()
        .unwrap()
        .unwrap()
        .path();
    let state: Value = serde_json::from_slice(&std::fs::read(file).unwrap()).unwrap();
    state["waiting"]
        .as_array()
        .unwrap()
        .iter()
        .filter(|event| event["check"] == check)
        .cloned()
        .collect()
}

/// `+` for each "Broken", and `-` for each "Resolved".
fn notified(check: &str, runs: &[&Diagnosis]) -> String {
    events(check, runs)
        .iter()
        .map(|event| if event["resolved"] == true { '-' } else { '+' })
        .collect()
}

/// The same for the lines that `--watch` prints after the first run.
async fn watched(check: &str, runs: &[&Diagnosis]) -> String {
    let later = RefCell::new(runs[1..].iter().copied().cloned());
    let examine = async || {
        later
            .borrow_mut()
            .next()
            .ok_or_else(|| ExpectedError::usage("no more runs"))
    };
    let mut signs = String::new();
    let watch =
        swarm_doctor::watch::watch(examine, runs[0].clone(), Duration::ZERO, |_, changes| {
            let own = changes.iter().filter(|(_, line)| line.contains(check));
            signs.extend(
                own.filter_map(|(_, line)| line.split(' ').nth(1))
                    .filter(|sign| *sign != "?"),
            );
            Ok(())
        });
    assert!(watch.await.is_err());
    signs
}

const CRASH: &str = "service/crash-loop";

fn crashing(name: &str) -> &'static Scenario {
    Scenario::named(&format!("{CRASH}/{name}"))
}

fn healthy(path: &str) -> Bundle {
    folder_bundle(&fixtures().join("healthy").join(path))
}

#[tokio::test]
async fn a_cause_on_a_node_that_ssh_misses_is_not_resolved() {
    let run = |members: &[&ExaminedHost], missing: &str| {
        let why = GapReason::Unreachable {
            what: "Connection refused".into(),
        };
        let missing = vec![Missing {
            node: Some(missing.into()),
            origin: "ssh".into(),
            why,
        }];
        let mut members = Vec::from_iter(members.iter().copied().cloned());
        let tried = OtherNodes {
            are_all_asked: true,
            examined: members.len(),
            missing,
        };
        let host = &mut members[0].snapshot.hosts[0];
        host.other_nodes = host.info.clone().map(|_| tried);
        swarm_examine::diagnose_hosts(members, &Policy::default()).unwrap()
    };
    let [node1, node2] = ["three-managers/node1", "three-managers/node2"]
        .map(|path| ExaminedHost::of(healthy(path)));
    let mut faulty = node2.clone();
    let Fact::Seen(info) = &mut faulty.snapshot.hosts[0].info else {
        panic!("no info")
    };
    info.value.live_restore = true;
    // That another node is missing keeps nothing open.
    let (broken, fixed) = (
        run(&[&node1, &faulty], "node3").1,
        run(&[&node1, &node2], "node3").1,
    );
    let (snapshot, blind) = run(&[&node1], "node2");
    let runs = [&broken, &blind, &broken, &blind, &fixed];
    assert_eq!(notified("engine/live-restore", &runs), "+-");
    assert_eq!(watched("engine/live-restore", &runs).await, "-");
    assert_eq!(
        notified("swarm/node-not-examined", &[&blind, &blind, &fixed]),
        "++-"
    );
    let answer = explain("node1", None, &snapshot, &blind).unwrap();
    assert!(
        answer.exit_code().number() != 0 && answer.hops.last().unwrap().what == "node2 is examined"
    );
}

#[tokio::test]
async fn a_crash_loop_is_not_resolved_while_the_engine_is_silent() {
    let bundle = crashing("fires").bundle.clone();
    let (broken, blind) = (
        diagnose(&bundle),
        diagnose(&hide(&bundle, FactGroup::Tasks)),
    );
    let mut fixed = diagnose(&healthy("one-manager/node1"));
    fixed.header.taken = broken.header.taken;
    let runs = [&broken, &blind, &broken, &blind, &fixed];
    assert_eq!(
        (notified(CRASH, &runs), watched(CRASH, &runs).await),
        ("+-".into(), "-".into())
    );
}

#[test]
fn a_url_that_wants_a_login_does_not_keep_the_outage_of_another_open() {
    let check = "service/request-failed";
    let site = Scenario::named(&format!("{check}/fires-one-task"));
    let [down, up, limited] = [500, 200, 429].map(|status| {
        let mut snapshot = site.snapshot().clone();
        let Fact::Seen(shop) = &mut snapshot.hosts[0].request else {
            panic!("no request")
        };
        shop.value.front.reply = Reply::Status(status);
        let mut admin = shop.value.clone();
        (admin.digest, admin.front.reply) = ("of another URL".into(), Reply::Status(401));
        let requests = SiteRequests {
            sent: vec![admin],
            unsent: Vec::new(),
        };
        snapshot.hosts[0].site_requests = snapshot.hosts[0].request.clone().map(|_| requests);
        swarm_diagnosis::diagnose_snapshot(&snapshot, &site.bundle.manifest, &Policy::default())
    });
    assert_eq!(notified(check, &[&down, &up, &down]), "+-+");
    assert_eq!(notified(check, &[&down, &limited, &down]), "+");
}

#[test]
fn the_output_of_a_service_stays_out_of_messages() {
    let ExaminedHost {
        mut snapshot,
        manifest,
    } = ExaminedHost::of(crashing("fires-last-error").bundle.clone());
    let without = swarm_diagnosis::diagnose_snapshot(&snapshot, &manifest, &Policy::default());
    let Fact::Seen(services) = &mut snapshot.services else {
        panic!("no services")
    };
    services
        .value
        .iter_mut()
        .for_each(|service| service.secrets.push(("key".into(), "key".into())));
    let with = swarm_diagnosis::diagnose_snapshot(&snapshot, &manifest, &Policy::default());
    for (run, has_secret) in [(without, false), (with, true)] {
        assert!(run.findings[0].finding.summary.contains("FLAVOUR"));
        let event = &events(CRASH, &[&run])[0];
        assert_eq!(event["subject"], "service app");
        assert!(!event.to_string().contains("FLAVOUR"), "{event}");
        assert_eq!(
            run.notes.concat().contains("may contain mounted secrets"),
            has_secret
        );
        let note = explain("app", None, &snapshot, &run)
            .unwrap()
            .note
            .unwrap_or_default();
        assert_eq!(note.contains("may contain mounted secrets"), has_secret);
    }
}

#[test]
fn a_quotation_that_an_earlier_release_has_stored_is_not_sent() {
    let (folder, (url, bodies)) = (tempfile::tempdir().unwrap(), receiver(200));
    let file = folder
        .path()
        .join(format!("notified-{:.16}.json", swarm_os::sha256::of(&url)));
    let at = "2026-01-01T00:00:00Z";
    let event = serde_json::json!({"resolved": false, "at": at, "host": "node1", "check": CRASH,
        "subject": "service app", "summary": "its last error: tulip", "next": "Set tulip"});
    let tracked = serde_json::json!({"event": event, "last_seen": at, "is_announced": true, "resolutions": 0});
    let state = serde_json::json!({"format": 1, "causes": {"key": tracked}, "waiting": [event]});
    std::fs::write(&file, state.to_string()).unwrap();

    let _notifier = notifier(&url, folder.path());
    let sent = bodies.recv_timeout(PATIENCE).unwrap();
    for text in [sent, std::fs::read_to_string(file).unwrap()] {
        assert!(
            text.contains("service app") && !text.contains("tulip"),
            "{text}"
        );
    }
}

#[test]
fn messages_are_sent_without_a_usable_state_file() {
    let run = crashing("fires").diagnosis().clone();
    for (content, kept_as) in [("", "damaged"), (r#"{"format":2}"#, "json")] {
        let (folder, (url, bodies)) = (tempfile::tempdir().unwrap(), receiver(200));
        let file = folder
            .path()
            .join(format!("notified-{:.16}.json", swarm_os::sha256::of(&url)));
        std::fs::write(&file, content).unwrap();
        // No folder can be made in place of a file.
        for state_dir in [&file, folder.path()] {
            notifier(&url, state_dir).observe(&run);
            assert!(bodies.recv_timeout(PATIENCE).unwrap().contains(CRASH));
        }
        assert_eq!(
            std::fs::read_to_string(file.with_extension(kept_as)).unwrap(),
            content
        );
    }
}

#[test]
fn a_deleted_webhook_is_called_once_and_fails_the_test_message() {
    let (folder, (url, bodies)) = (tempfile::tempdir().unwrap(), receiver(404));
    let url = format!("slack+{url}");
    notifier(&url, folder.path()).observe(crashing("fires").diagnosis());
    bodies.recv_timeout(PATIENCE).unwrap();
    // A second try would come after 2 s.
    assert!(bodies.recv_timeout(Duration::from_secs(4)).is_err());
    for (url, is_accepted) in [(url, false), (receiver(200).0, true)] {
        let options = swarm_options::Notify {
            urls: vec![url],
            notify_test: true,
            ..Default::default()
        };
        assert_eq!(
            Notifier::start(&options, FailOn::Error, folder.path()).is_ok(),
            is_accepted
        );
    }
}
