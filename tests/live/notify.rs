//! `serve --notify` with a real ntfy server, and with receivers that enforce the documented limits of Slack and Discord.

use crate::doctor::install;
use crate::needs_a_lab;
use serde_json::Value;
use std::time::Duration;
use swarm_lab::{Lab, Node};

/// Takes one message a second of at most 2,000 characters, which is the stricter of each limit. It answers the first one slowly
/// and with 429, and notes a sender that does not wait.
const RECEIVER: &str = r#"#!/bin/sh
state=/srv/${0##*/}; body=$(head -c "$CONTENT_LENGTH"); now=$(date +%s)
if [ ! -e $state.next ]; then
    sleep 3; echo $((now + 9)) > $state.next; printf 'HTTP/1.0 429 Too Many Requests\r\nRetry-After: 6\r\n\r\n'
elif [ $now -lt $(cat $state.next) ] || [ ${#body} -gt 2000 ] || [ "$CONTENT_TYPE" != application/json ]; then
    echo "$0" >> /srv/violations; printf 'HTTP/1.0 400 Bad Request\r\n\r\n'
else
    echo $((now + 1)) > $state.next; printf '%s\n' "$body" >> $state; printf 'HTTP/1.0 200 OK\r\n\r\n'
fi
"#;

const RECEIVERS: &str =
    "for name in slack discord hook; do install -D /srv/receiver /srv/www/cgi-bin/$name; done
/srv/busybox httpd -p 127.0.0.1:81 -h /srv/www < /dev/null > /dev/null 2>&1
setsid ntfy serve --listen-http 127.0.0.1:82 < /dev/null > /dev/null 2>&1 &";

const SERVE: &str = "setsid swarm-doctor serve --fresh 1s --notify-after 6s --state-dir /srv/state --ignore host/ipvs-missing=lab \
    --notify ntfy+http://127.0.0.1:82/hidden --notify slack+http://127.0.0.1:81/cgi-bin/slack/hidden \
    --notify discord+http://127.0.0.1:81/cgi-bin/discord/hidden --notify http://127.0.0.1:81/cgi-bin/hook/hidden \
    < /dev/null >> /srv/log 2>&1 & echo $! > /srv/pid";

const CREATE: &str = "docker service create -d -q --no-resolve-image --name";
const STATUS: &str =
    "curl -s --noproxy '*' -o /dev/null -w '%{http_code}' http://127.0.0.1:9787/health";

/// The text of all messages of a channel.
fn texts(node: &Node, command: &str, key: &str) -> String {
    let lines = node.shell(command, &[]).unwrap_or_default();
    lines
        .lines()
        .map(|line| serde_json::from_str::<Value>(line).unwrap()[key].to_string())
        .collect()
}

#[test]
#[ignore = "live: cargo xtask live NAME"]
fn each_change_arrives_once_despite_a_restart_and_receivers_that_are_down() {
    needs_a_lab!();
    let ntfy = match swarm_lab::from_conda("ntfy") {
        Ok(program) => program,
        Err(error) => return swarm_harness::skip(&format!("{error:#}")),
    };
    let lab = Lab::builder().managers(1).up().unwrap();
    let node = lab.node("node1");
    let shell = |script: &str| node.shell(script, &[]).unwrap();
    let until = |script: &str| {
        lab.wait(script, Duration::from_secs(150), || {
            Ok(node.shell(&format!("sleep 1; {script}"), &[]).is_ok())
        })
        .unwrap()
    };
    install(node);
    node.install(&ntfy).unwrap();
    shell("docker run --rm --network none -v /srv:/srv lab/busybox:1 cp /bin/busybox /srv");
    node.write_file("/srv/said", "error: <!channel> ``` @everyone\n")
        .unwrap();
    node.write_file("/srv/receiver", RECEIVER).unwrap();
    shell(&format!("{CREATE} good lab/busybox:1 sleep 9999"));
    shell(&format!(
        "{CREATE} bad --restart-delay 1s --mount type=bind,src=/srv/said,dst=/said lab/busybox:1 sh -c 'cat /said; exit 1'"
    ));
    until("swarm-doctor run -o short | grep -q 'error.*crash-loop.*everyone'");

    // The cause comes and goes while no receiver runs.
    shell(SERVE);
    until("grep -q 'cannot notify Slack' /srv/log");
    assert_eq!(
        ["good", "bad", "none"].map(|name| shell(&format!("{STATUS}/{name}"))),
        ["200", "503", "404"]
    );
    shell("docker service rm bad");
    until(r#"[ $(grep -l '"resolved":true' /srv/state/*.json | wc -l) = 4 ]"#);
    shell("kill -9 $(cat /srv/pid); sleep 1");
    shell(RECEIVERS);
    shell(SERVE);
    until(r#"[ $(grep -lF '"waiting":[]' /srv/state/*.json | wc -l) = 4 ]"#);

    let (slack, discord) = (
        texts(node, "cat /srv/slack", "text"),
        texts(node, "cat /srv/discord", "content"),
    );
    for text in [
        &slack,
        &discord,
        &texts(
            node,
            "curl -s --noproxy '*' 'http://127.0.0.1:82/hidden/json?poll=1'",
            "message",
        ),
    ] {
        assert_eq!(
            ["Broken since", "Next: ", "Resolved at"].map(|words| text.matches(words).count()),
            [1; 3],
            "{text}"
        );
    }
    assert!(
        [&slack, &discord]
            .iter()
            .all(|text| !text.contains("everyone")),
        "{slack} {discord}"
    );
    assert_eq!(
        texts(node, "cat /srv/discord", "allowed_mentions"),
        r#"{"parse":[]}"#
    );
    assert_eq!(
        texts(node, "cat /srv/hook", "events")
            .matches("service/crash-loop")
            .count(),
        2
    );
    shell("[ ! -e /srv/violations ] && ! grep -r hidden /srv/log /srv/state");
}
