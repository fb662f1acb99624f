//! A file is read whole, or refused with the reason.

use crate::commands::file_cases::{answer, expect_of};
use crate::commands::files::{doctor_in, expect};
use std::fs;
use swarm_support::fixtures;

const STACK: &str = "services:\n  web:\n    image: web:1\n";
const LOCKED: &str = "Error response from daemon: Swarm is encrypted and needs to be unlocked before it can be used.\n";

#[track_caller]
fn expect_preflight(name: &str, content: &str, code: i32, words: &str) {
    let folder = tempfile::tempdir().unwrap();
    fs::write(folder.path().join(name), content).unwrap();
    expect(
        folder.path(),
        &["preflight", name, "--offline"],
        code,
        words,
    );
}

#[test]
fn a_gate_takes_a_file_as_docker_does() {
    for name in ["stack.yml", "stack.tmpl"] {
        for text in [
            format!("Our shop\n{STACK}"),
            format!("{STACK}Thanks\n"),
            format!("```\n{STACK}```\n"),
        ] {
            expect_preflight(name, &text, 1, "stack/malformed");
        }
        let script = format!("{STACK}    command: |\n      ```\n      $$ ls\n# cat /etc/hosts\n");
        expect_preflight(name, &script, 0, "No fault found");
        expect_preflight(
            name,
            "{services: {web: {image: 'web:1'}}}",
            0,
            "No fault found",
        );
    }
    expect_preflight("networks.yml", "networks:\n  edge:\n", 0, "has no services");
}

#[test]
fn an_error_beside_settings_is_found() {
    for settings in [
        STACK,
        "nifi.web.http.port=8080\n",
        "{\n\"debug\": true\n}\n",
        "127.0.0.1 localhost\n",
    ] {
        for text in [
            format!("{settings}{LOCKED}"),
            format!("{LOCKED}\n{settings}"),
        ] {
            expect_of("paste.txt", text, 1, "swarm/autolock-locked");
        }
    }
    expect_of(
        "hosts",
        format!("127.0.0.1 localhost\n{LOCKED}"),
        1,
        "swarm/autolock-locked",
    );
}

#[test]
fn settings_below_a_sentence_get_advice_and_never_pass() {
    let ready = "time=\"2026-04-02T09:30:01Z\" level=info msg=\"API listen on /run/docker.sock\"\n";
    for settings in [
        STACK,
        "nifi.web.http.host=localhost\n",
        "{\n  \"live-restore\": true\n}\n",
    ] {
        expect_of(
            "paste.txt",
            format!("I have this:\n{settings}"),
            2,
            "between two lines of ```",
        );
        expect_of(
            "paste.txt",
            format!("{ready}{settings}"),
            3,
            "between two lines of ```",
        );
    }
}

#[test]
fn json_is_a_daemon_json_only_if_it_is_no_log() {
    let record = "{\"debug\":true,\"level\":\"error\",\"msg\":\"accept4: too many open files\"}\n";
    for name in ["app.json", "app.jsonl", "app"] {
        expect_of(name, record, 1, "open files");
        expect_of(name, record.repeat(2), 1, "open files");
    }
    expect_of(
        "node 1.json",
        "{\"debug\": true,}",
        1,
        "dockerd --validate --config-file './node 1.json'",
    );
}

#[test]
fn bytes_that_are_no_text_are_refused() {
    let utf16 = |text: &str| Vec::from_iter(text.encode_utf16().flat_map(u16::to_le_bytes));
    for (name, text) in [
        ("hosts", "127.0.0.1 localhost\n"),
        ("a.properties", "nifi.a=b\n"),
        ("a.log", LOCKED),
    ] {
        expect_of(name, utf16(text), 2, "save it as UTF-8");
    }
    let with_odd_byte = [utf16(&format!("\u{feff}{STACK}")), vec![b'a']].concat();
    expect_of("stack.yml", with_odd_byte, 1, "save the file as UTF-8");
}

#[test]
fn a_value_is_read_as_its_program_reads_it() {
    expect_of(
        "nifi.properties",
        "nifi.web.http.port=8080\nnifi.web.http.host=local\\\n    host\n",
        1,
        "apps/binds-loopback",
    );
    for value in ["!sorrel", "&sorrel", "!sorrel quay"] {
        let (_, report) = answer(
            "run",
            "stack.yml",
            format!("{STACK}    environment:\n      DB_PASSWORD: {value}\n"),
        );
        assert!(
            report.contains("does not get the value of DB_PASSWORD") && !report.contains("sorrel"),
            "{report}"
        );
    }
    expect_of(
        "stack.yml",
        format!("{STACK}    deploy:\n      replicas: -1\n"),
        1,
        "must not be negative",
    );
    expect_of(
        "stack.yml",
        format!("{STACK}    volumes: [data]\n"),
        1,
        "docker deploys line 4, but it cannot work",
    );
    expect_of(
        "stack.yml",
        format!("{STACK}    user: 2001-01-01\n"),
        1,
        "as a date from 28 on",
    );
    expect_of(
        "stack.yml",
        format!("{STACK}    deploy:\n      replicas: 2.0\n"),
        0,
        "No fault found",
    );
    for (text, words) in [
        (format!("version:\n{STACK}"), "must be a string or a number"),
        (
            format!("{STACK}    ulimits: {{nproc: 1.0}}\n"),
            "whole number",
        ),
    ] {
        expect_of("stack.yml", text, 1, words);
    }
    for items in [r#""gpu=2", "gpu=3""#, r#""gpu=a", "gpu=3""#, r#""gpu=-1""#] {
        expect_of(
            "daemon.json",
            format!(r#"{{"node-generic-resources": [{items}]}}"#),
            1,
            "either one count",
        );
    }
}

#[test]
fn a_good_start_ends_each_error_of_an_earlier_one() {
    let line = |minute: u8, level: &str, message: &str| {
        format!("time=\"2026-04-02T09:{minute}:01Z\" level={level} msg=\"{message}\"\n")
    };
    let failed = line(10, "info", "Starting up")
        + &line(
            11,
            "fatal",
            "Error starting cluster component: --cluster-store and --cluster-advertise daemon configurations are incompatible with swarm mode",
        );
    let started =
        line(20, "info", "Starting up") + &line(21, "info", "API listen on /run/docker.sock");
    expect_of("docker.log", &failed, 1, "cluster-store");
    for log in [format!("{failed}{started}"), format!("{started}{failed}")] {
        expect_of("docker.log", log, 0, "No fault found");
    }
}

#[test]
fn the_wrapped_last_words_of_dockerd_are_one_cause() {
    let words = "failed to start daemon: Error initializing network controller: error obtaining controller instance: failed to create \
                 NAT chain DOCKER: iptables failed: iptables -t nat -N DOCKER: iptables v1.8.9 (legacy): can't initialize iptables table \
                 `nat': Table does not exist (do you need to insmod?)";
    for width in [60, 72, 80, 100, 120, 1_000] {
        let mut lines = vec![String::new()];
        for word in words.split(' ') {
            match lines
                .last_mut()
                .filter(|line| line.len() + word.len() < width)
            {
                Some(line) => line.extend([word, " "]),
                None => lines.push(format!("{word} ")),
            }
        }
        expect_of("error.txt", lines.join("\n"), 1, "1 root cause");
    }
}

#[test]
fn the_category_of_a_rule_that_cannot_be_read_is_no_typo() {
    let folder = tempfile::tempdir().unwrap();
    fs::write(folder.path().join("a.toml"), "id = “site/a”\n").unwrap();
    let bundle = fixtures().join("healthy.tar.zst");
    for word in ["site", "site/a", "!site"] {
        let (code, said) = doctor_in(
            folder.path(),
            &[
                "run",
                word,
                "--checks",
                ".",
                "--bundle",
                bundle.to_str().unwrap(),
            ],
        );
        assert!(
            code == 3 && said.contains("a.toml"),
            "{word}: {code} {said}"
        );
    }
}

#[test]
fn settings_above_other_lines_are_never_called_malformed() {
    for settings in [STACK, "{\n  \"debug\": true\n}\n", "{\"mtu\": 1400}\n"] {
        let text = format!("{settings}Is that right?\n");
        expect_of("paste.txt", text, 2, "between two lines of ```");
    }
    expect_of(
        "paste.txt",
        "me@a ~ % cat a\n{\n\"debug\": true\n}me@a ~ % ",
        0,
        "No fault found",
    );
}

#[test]
fn a_private_key_shifts_no_line() {
    let key = "-----BEGIN PRIVATE KEY-----\nMIIEvQIBADANBgkq\nhkiG9w0BAQEFAASC\n-----END PRIVATE KEY-----\n";
    expect_of("paste.txt", format!("{key}{LOCKED}"), 1, "paste.txt:5:");
}

#[test]
fn what_a_long_text_drops_still_masks_and_explains_what_it_keeps() {
    let word = |number: usize| {
        String::from_iter(format!("{number:o}").bytes().map(|it| char::from(it + 49)))
    };
    let other = String::from_iter((0..3_000).map(|it| format!("copied the folder {}\n", word(it))));
    let (_, report) = answer(
        "run",
        "a.log",
        format!(
            "DB_PASSWORD=Hazel7Brook\n{other}bind source path does not exist: /srv/Hazel7Brook\n"
        ),
    );
    assert!(
        report.contains("/srv/") && !report.contains("Hazel"),
        "{report}"
    );
    let wrapped = "The network app cannot be used with services. Only\nnetworks scoped to the swarm can be used\n";
    expect_of(
        "a.log",
        format!("{wrapped}{other}"),
        1,
        "service/change-refused",
    );
}

#[test]
fn hosts_with_long_names_stay_apart() {
    let line = |host: u8, text: &str| {
        format!("Apr  2 09:30:01 swarm-worker-{host:02} dockerd[7]: {text}\n")
    };
    let info = |host, message: &str| {
        line(
            host,
            &format!("time=\"2026-04-02T09:30:01Z\" level=info msg=\"{message}\""),
        )
    };
    let life = |host| {
        info(host, "Starting up")
            + &line(
                host,
                "failed to start daemon: mkdir /var/lib/docker: read-only file system",
            )
    };
    let again = |host| info(host, "Starting up") + &info(host, "API listen on /run/docker.sock");
    let log = String::from_iter(
        (0..20)
            .map(life)
            .chain((0..20).filter(|it| *it != 9).map(again)),
    );
    expect_of("a.log", log, 1, "swarm-worker-09");
}

#[test]
fn a_fenced_block_is_what_all_of_it_says() {
    let fenced = |block: &str| format!("```\n{STACK}```\n```\n{block}```\n");
    let with_comment =
        format!("networks:\n  a:\n    drivr: overlay\n# docker stack deploy\n{STACK}");
    expect_of("paste.md", fenced(&with_comment), 1, "drivr");
    let with_brace = format!("{STACK}    volumes:\n      - ${{PWD}}/a:/a # site\n    replica: 2\n");
    expect_of("paste.md", fenced(&with_brace), 1, "replica");
    for block in [
        "nifi.web.http.port=8080\n# docker publishes it\nnifi.web.http.host=0.0.0.0\n",
        "{\"name\": \"shop\", \"port\": 80}\n",
        "# /etc/docker/daemon.json\n{\"debug\": true}\n",
    ] {
        expect_of("paste.md", fenced(block), 0, "No fault found");
    }
    for block in [
        "name: Tests\njobs:\n  test:\n    services:\n      db:\n        image: db:1\n",
        "{\"debug\": true, \"colour\": 1, \"size\": 2}\n",
        "my setup:\n  services:\n    shop: {}\n",
        "service:\n  web:\n    image: web:1\n",
        "     1\tservices:\n     2\t  web: {}\n",
        "services:\n  web:\n    image: a\n   ports: []\n",
        "{\n  \"max-size\": 10m\n}\n",
        "deploy:\n  replicas: two\n",
        "{\n  \"mtu\": 1400\n",
    ] {
        expect_of("paste.md", fenced(block), 3, "does not fit");
    }
    for block in [
        "{\n  \"mtu\": 1400,\n}\n",
        "{\n  \"mtu\": 1400\n  \"debug\": true\n}\n",
        "{\n  // for the VPN\n  mtu: 1400\n}\n",
        "{\n  “mtu”: 1400\n}\n",
        "{\n  \"live_restore\": true,\n}\n",
        "{\n  'live-restore': false\n}\n",
    ] {
        expect_of("paste.md", fenced(block), 1, "daemon-json-malformed");
        expect_of("paste", block, 1, "daemon-json-malformed");
    }
    expect_of("paste", "{\"mtu\":\n".repeat(50_000), 2, "does not fit");
    let error = "nifi.web.http.port=8080\njava.lang.OutOfMemoryError: Java heap space\n";
    expect_of("nifi.properties", error, 1, "OutOfMemoryError");
}

#[test]
fn last_words_without_a_time_are_not_ended_by_a_log_beside_them() {
    let line = |second: u8, message: &str| {
        format!(
            "Apr  2 09:30:0{second} a dockerd[7]: time=\"2026-04-02T09:30:0{second}Z\" level=info msg=\"{message}\"\n"
        )
    };
    let (start, ready) = (
        line(1, "Starting up"),
        line(2, "API listen on /run/docker.sock"),
    );
    let words = "failed to start daemon: mkdir /var/lib/docker/tmp: read-only file system\n";
    for text in [
        format!("{ready}{start}$ sudo dockerd\n{words}"),
        format!("{words}\n{start}{ready}"),
    ] {
        expect_of("paste.txt", text, 1, "read-only");
    }
}

#[test]
fn the_output_of_other_commands_is_no_settings() {
    let start =
        format!("$ cat > a.yml <<EOF\n{STACK}    command: scp a root@b:/srv/${{A:-a}}\nEOF\n");
    for output in [
        "$ ip route\ndefault via 10.1.0.1 dev eth0\n10.1.0.1 dev eth0 scope link\n",
        "$ fping a b\n10.1.0.1 is alive\n10.1.0.2 is alive\n",
        "$ ip neigh\n10.1.0.1 dev eth0 FAILED\n10.1.0.2 dev eth0 FAILED\n",
        "$ docker inspect a | jq .[0].State\n{\n  \"Pid\": 0\n}\n",
        "$ firewall-cmd --list-all\npublic\n  services: cockpit ssh\n",
        "$ tail a.log\n{\"ts\":1.5,\"request\":{\"tls\":{}}}\n",
    ] {
        expect_of("paste.txt", start.clone() + output, 0, "No fault found");
    }
    let absent = "cat: /etc/docker/daemon.json: No such file or directory\n";
    expect_of("paste.txt", absent, 0, "runs with its defaults");
}

#[test]
fn a_word_that_is_also_a_password_keeps_its_meaning() {
    let with = |settings: &str| {
        format!("{STACK}    environment:\n      - DB_PASSWORD=shopfloor\n{settings}")
    };
    expect_of(
        "stack.yml",
        with("    env_file: shopfloor.env\n"),
        1,
        "shopfloor.env",
    );
    for settings in [
        "      - USER=${U:-minioadmin}\n      - ROOT_PASSWORD=${P:-minioadmin}\n",
        "      - TOKEN_TTL=720h0m0s\n    stop_grace_period: 720h0m0s\n",
        "      - USER=${shopfloor_user:-app}\n",
    ] {
        expect_of("stack.yml", with(settings), 0, "No fault found");
    }
}

#[test]
fn a_part_of_a_file_is_neither_blamed_nor_passed() {
    for part in [
        "$ grep cluster nifi.properties\nnifi.cluster.is.node=true\n",
        "$ cat prod.yml\nservices:\n  web:\n    ports: ['80:80']\n",
        "$ cat daemon.json\n{\n  \"mtu\": 1400,\n  ...\n}\n",
        "$ echo '{\"log-opts\": {\"max-file\": 3}}' > daemon.json\n",
        "$ getent hosts tasks.api\n10.0.1.5 tasks.api\n",
        "$ cat b.yml\nservices:\n  web:\n    image: web:1ubuntu@a:~$ ls\n",
        "$ cat b.yml\nservices:\n  web:\n    image: web:1[root@a ~]# ls\n",
        "$ cat b.yml\nservices:\n  a:\n    image: a:1\n---\nservices: 1\n",
        "```\n10.0.1.5 tasks.api\n10.0.1.6 tasks.api\n```\n",
        "$ ./status\n10.1.0.1 up\n10.1.0.2 up\n",
        "$ cat alert\n{\n\"status\": 1,\n\"labels\": {},\n",
        "$ cat daemon.json\n{\"max-size\": \"10m\"}\n",
        "[10:32:11] node2 has {\"live-restore\": true}\n",
        "[10:32:11] it is {\"live-restore\": true} there\n",
        "$ echo \"{\\\"live-restore\\\": true}\" > daemon.json\n",
        "$ cat a.yml b.yml\nservices:\n  a: {image: a}\nservices:\n  b: {image: b}\n",
        "$ sed -n 1,3p b.yml\nservices:\n  a:\n    image: a\n",
        "$ docker inspect -f '{{json .Options}}' a\n{\"labels\":\"app\"}\n",
        "```\nports:\n  - 80:80:80:80\n```\n",
        "```\nlive-restore: true\n```\n",
        "$ git diff\n+  \"live-restore\": true\n",
    ] {
        let text = format!("{part}$ cat a.yml\n{STACK}");
        expect_of("paste.txt", text, 3, "Incomplete");
    }
    let coloured = "$ jq . daemon.json\n{\n  \x1b[34;1m\"live-restore\"\x1b[0m: true\n}\n";
    let recorded = "\x1b[?2004h\x1b]0;me@a: ~\x07me@a:~$ sudo cat daemon.json\n[sudo] password for me:\n{\"live-restore\": true}\n";
    for session in [coloured, recorded] {
        expect_of("paste.txt", session, 1, "engine/live-restore");
    }
    let secret = format!("{STACK}    environment:\n      DB_PASSWORD: sorrel: quay\n");
    expect_of("paste.txt", secret, 2, "the secret value is not valid");
}

#[test]
fn an_object_with_a_foreign_key_is_judged_only_by_the_name_of_its_file() {
    let object = "{\n\"log-level\": \"info\",\n\"port\": 80\n}\n";
    expect_of(
        "paste",
        object,
        2,
        "line 3 does not fit (dockerd has no such",
    );
    expect_of("node1.json", object, 1, "engine/daemon-json-refused");
    for other in [
        "{\n\"port\": 80,\n\"dependencies\": {\"debug\": \"4\"}\n}",
        "{\n\"port\": 80,\n\"debug\": true\n}",
        "{\n\"auths\": {},\n\"features\": {}\n}",
        "{\n// strict\n\"compilerOptions\": {}\n}",
        "$ docker inspect a\n[]",
        "{\n\"SecurityOpt\": [\"no-new-privileges\"],\n\"Source\": \"/data-root\"\n}",
    ] {
        expect_of("config.json", other, 2, "config.json");
    }
}

#[test]
fn a_fence_keeps_the_text_on_its_line() {
    for (text, check) in [
        (
            "```nifi.web.http.host=localhost\nnifi.web.http.port=8080\n```",
            "apps/binds-loopback",
        ),
        (
            "Mine:\n```{\n\"live-restore\": true\n}```\nWhy?",
            "engine/live-restore",
        ),
        (
            "```services:\n  a:\n    image: a:1\n    replica: 2```\nWhy?",
            "replica",
        ),
    ] {
        expect_of("chat.txt", text, 1, check);
    }
    for label in ["json5", "{code-block} json", "json:daemon.json"] {
        let text = format!("```{label}\n{{\"mtu\": 1400}}\n```\n");
        expect_of("notes.md", text, 0, "No fault found");
    }
}

#[test]
fn a_stack_in_two_blocks_is_not_blamed_for_its_other_half() {
    let with = |other: &str| format!("```\n{STACK}    networks: [a]\n```\n```\n{other}```\n");
    let networks = "networks:\n  a:\n";
    expect_of("issue.md", with(networks), 2, "in one piece");
    let whole = format!("{STACK}{networks}");
    expect_of("issue.md", with(&whole), 3, "in one piece");
    let unrelated = format!("{STACK}networks:\n  b:\n");
    expect_of("issue.md", with(&unrelated), 1, "network a");
    let namesake = format!("{STACK}volumes:\n  a:\n  web:\n");
    expect_of("issue.md", with(&namesake), 1, "network a");
}
