//! `explain` for texts: each form of input, the order of causes, and nothing that the text does not say.

use crate::support::isolated::doctor;
use regex::Regex;
use std::io::Write as _;
use std::process::Stdio;
use std::sync::LazyLock;
use swarm_catalogue::{ErrorSource, KnownErrors};
use swarm_doctor::error::ExpectedError;
use swarm_doctor::explain::Explained;
use swarm_doctor::report::{self, Terminal};

const IPVS: &str = r#"time="2026-04-02T10:00:01.000000000Z" level=error msg="Could not get ipvs family information from the kernel. It is possible that ipvs is not enabled in your kernel. Native loadbalancing will not work until this is fixed.""#;

fn explain(text: &[u8]) -> Result<Explained, ExpectedError> {
    swarm_doctor::explain::explain(text, KnownErrors::BUILT_IN)
}

/// Whether a text has a destructive command, or asks for such a step in words.
fn is_destructive(text: &str) -> bool {
    static WORDS: LazyLock<Regex> = LazyLock::new(|| {
        let data = "move the (file|folder)|empty (its data|the) folder|with an empty data";
        let swarm = "drain the node|replace the snap|leave and join|remove the (old |other )?(service|network)";
        Regex::new(&format!("(?i){data}|{swarm}")).unwrap()
    });
    crate::fixes::harm::loses_state(text) || WORDS.is_match(text)
}

#[test]
fn each_row_whose_remedy_is_destructive_has_a_harmless_one() {
    let mut wrong = Vec::new();
    for row in ErrorSource::ALL.iter().flat_map(|place| place.rows()) {
        let advice = row
            .harmless
            .as_ref()
            .map_or((&row.remedy, &row.commands), |it| {
                (&it.remedy, &it.commands)
            });
        wrong.extend(is_destructive(&format!("{advice:?} {:?}", row.meanings)).then_some(&row.id));
    }
    assert!(wrong.is_empty(), "{wrong:?}");
}

fn checks_of(text: impl AsRef<[u8]>) -> Vec<String> {
    explain(text.as_ref())
        .unwrap()
        .answers
        .iter()
        .map(|answer| answer.id().to_owned())
        .collect()
}

/// The answer as it is printed, in one line.
fn printed(text: &str) -> String {
    let mut out = Vec::new();
    report::paste(
        &explain(text.as_bytes()).unwrap(),
        Terminal::PLAIN,
        &mut out,
    )
    .unwrap();
    String::from_utf8(out)
        .unwrap()
        .split_whitespace()
        .collect::<Vec<_>>()
        .join(" ")
}

#[test]
fn each_sample_of_an_output_or_a_symptom_gets_its_row() {
    let mut wrong = Vec::new();
    for row in [ErrorSource::Output, ErrorSource::Symptom]
        .into_iter()
        .flat_map(ErrorSource::rows)
        .filter(|row| row.when.is_none())
    {
        assert!(
            row.meanings.is_empty() != row.remedy.is_empty(),
            "{}: meanings or a remedy",
            row.id
        );
        let answers = explain(row.samples[0].as_bytes()).unwrap().answers;
        let found = answers.first().and_then(|first| first.row).map(|it| &it.id);
        wrong.extend((found != Some(&row.id)).then(|| format!("{}: {found:?}", row.id)));
    }
    assert!(wrong.is_empty(), "{}", wrong.join("\n"));
}

#[test]
fn a_row_that_relies_on_its_place_needs_words_that_show_the_place() {
    let error = "json: cannot unmarshal string into Go value of type bool";
    assert!(checks_of(error).is_empty());
    assert!(
        printed(&format!("failed to start daemon: {error}")).contains("dockerd does not start: ")
    );
    for row in ErrorSource::Context.rows() {
        assert!(
            ErrorSource::ALL
                .iter()
                .any(|place| row.id.split('/').nth(1) == Some(place.name())),
            "{}",
            row.id
        );
    }
}

#[test]
fn the_last_words_of_another_program_are_not_those_of_dockerd() {
    let line = r#"time="2026-04-02T10:00:01Z" level=fatal msg="the moon is in the way""#;
    assert!(checks_of(line).is_empty());
    assert_eq!(
        checks_of(format!("Apr 02 10:00:01 alpha dockerd[9]: {line}")),
        ["engine/unreachable"]
    );
}

#[test]
fn a_wrapped_error_is_read_as_one_and_a_name_is_taken_whole() {
    let wrapped = "The network app cannot be used with services. Only\nnetworks scoped to the swarm can be used";
    assert_eq!(checks_of(wrapped), ["service/change-refused"]);
    assert!(printed("getaddrinfo ENOTFOUND mongo").contains("the name mongo "));
}

#[test]
fn a_wrapped_error_comes_before_the_panic_that_follows_it() {
    let text = "Error response from daemon: client version 1.35 is too old.\nMinimum supported API version is 1.44\npanic: no events";
    assert_eq!(checks_of(text)[0], "engine/api-version-too-old");
    assert_eq!(explain(text.as_bytes()).unwrap().unknown, [""; 0]);
}

#[test]
fn a_line_that_a_pager_cut_off_is_answered_with_reserve() {
    let said = printed(
        r#"Jul 25 13:06:30 alpha dockerd[18]: time="2017-07-25T13:06:30.5Z" level=fatal msg="Error creating cluster component: --live-restore daemon co"#,
    );
    assert!(
        said.starts_with("engine/live-restore") && said.contains("if the cut message goes on"),
        "{said}"
    );
    assert!(said.contains("journalctl -u docker --no-pager"), "{said}");
}

#[test]
fn a_destructive_remedy_gives_way_to_the_harmless_one() {
    let said = printed(
        "node x1 is a cluster manager and is a member of the raft cluster. It must be demoted to worker before removal",
    );
    assert!(said.contains("emote it first"), "{said}");
    assert!(
        said.contains("can lose state") && !is_destructive(&said),
        "{said}"
    );
}

#[test]
fn a_refused_deployment_gets_only_the_harmless_remedy() {
    let said = printed("Only networks scoped to the swarm can be used");
    assert!(
        said.contains("Use an overlay") && !is_destructive(&said),
        "{said}"
    );
}

#[test]
fn no_folder_is_made_for_a_path_that_may_be_a_file() {
    let of = |path: &str| {
        printed(&format!(
            "invalid mount config: bind source path does not exist: {path}"
        ))
    };
    for path in [
        "/srv/app/.env",
        "/srv/app/.env.production",
        "/etc/timezone",
        "/srv/Caddyfile",
        "/dev/ttyUSB0",
    ] {
        assert!(
            of(path).contains(path) && !of(path).contains("mkdir"),
            "{}",
            of(path)
        );
    }
    assert!(of("/srv/data").contains("if it is a file, copy it"));
    // The effect is that of the step, whatever words its values have.
    assert!(of("/srv/fsck").contains("mkdir -p /srv/fsck"));
}

#[test]
fn an_answer_assumes_nothing_that_the_text_lacks() {
    for (text, wanted, invented) in [
        (
            "ssh: Could not resolve hostname : Name or service not known",
            "empty host name",
            "overlay",
        ),
        (
            "socket.gaierror: [Errno -2] Name or service not known",
            "resolve a host name",
            "the name NAME",
        ),
        (
            "web.1.x1@n | java.net.UnknownHostException: kafka",
            "the name kafka",
            "startup",
        ),
        (
            "ERROR: No such service: web",
            "the Compose file has no service web",
            "the swarm has",
        ),
        (
            "write /dev/stdout: input/output error",
            "a read or write failed",
            "disk-errors",
        ),
        (
            "ERROR: Couldn't connect to Docker daemon at http+docker://localhost",
            "may not open",
            "not exist",
        ),
        (
            "Error response from daemon: failed to allocate gateway (10.0.0.1): Address already in use",
            "10.0.0.1",
            "dockerd does not start",
        ),
        (
            r#"x1 web.1 a:1 n Shutdown Failed 2 seconds ago "networks have same bridge name""#,
            "",
            "dockerd does not start",
        ),
        (
            r#"level=error ts=1 msg="Unable to refresh" err="dial unix /var/run/docker.sock: connect: permission denied""#,
            "may not open",
            "does not know",
        ),
        (
            "NAME SERVICES\nError response from daemon: network app not found",
            "does not know the network app",
            "created again",
        ),
        (
            "services.web.environment.0 must be a string",
            "It is empty",
            "is a mapping in",
        ),
        (
            "desc = Permission denied: unauthorized peer role: node x1 was removed from swarm",
            "x1",
            "registry",
        ),
    ] {
        let said = printed(text);
        assert!(said.contains(wanted) && !said.contains(invented), "{said}");
    }
}

#[test]
fn the_command_before_a_line_decides_its_meaning() {
    let after = |command: &str| printed(&format!("{command}\nno such service: web"));
    assert!(after("$ docker compose logs web").contains("the Compose file has no service web"));
    assert!(after("$ docker service ps web").contains("a stack puts its own name"));
    let join = "docker swarm join --token T 192.0.2.1:2376\nremote error: tls: bad certificate";
    assert!(printed(join).contains("the join failed: "));
}

#[test]
fn an_error_is_known_inside_what_clients_and_jobs_put_around_it() {
    for text in [
        "(HTTP code 404) unexpected - network app not found ",
        r#"docker.errors.NotFound: 404 Client Error: Not Found ("network app not found")"#,
        r#"{"message":"network app not found"}"#,
        "2026-04-02T10:00:01.1234567Z err: network app not found",
        r#""Err": "network app not found","#,
    ] {
        let said = printed(text);
        assert!(
            said.contains("cannot find its network app")
                != said.contains("does not know the network app")
                && said.contains(text.trim()),
            "{said}"
        );
    }
}

#[test]
fn a_cut_message_is_known_by_its_beginning_and_the_answer_says_so() {
    let said = printed(
        r#"x1 web.1 nginx:1 n Shutdown Rejected 2 seconds ago "node is missing network attach…""#,
    );
    assert!(
        said.contains("if the cut message goes on as usual: the node got no address"),
        "{said}"
    );
    assert_eq!(
        checks_of("\"node is missing network attachâ€¦\""),
        ["network/addresses-exhausted"]
    );
    assert!(checks_of("node is…").is_empty());
}

#[test]
fn some_words_of_a_message_are_known_without_the_values_of_its_sample() {
    let said = printed("is declared as external, but could not be found");
    assert!(
        said.contains("if this is a part of the usual message"),
        "{said}"
    );
    assert!(checks_of("Error response from daemon: rpc error").is_empty());
    assert!(!printed("500 Internal Server Error").contains("certificate"));
}

#[test]
fn a_known_error_is_found_inside_unknown_words() {
    for text in [
        "step 3 of the job: network app not found.",
        r#"[deploy] failed err="network app not found" try=2"#,
    ] {
        assert!(
            printed(text).contains("does not know the network app"),
            "{text}"
        );
    }
    assert!(checks_of("rows written: 137").is_empty());
}

#[test]
fn an_unknown_reason_is_quoted_with_the_step_that_failed() {
    let said = printed(
        "Ignoring unsupported options: restart\n\
         failed to create service web: Error response from daemon: rpc error: code = Unknown desc = the moon is in the way",
    );
    assert!(said.starts_with("service/change-refused"), "{said}");
    assert!(
        said.contains("network: the moon is in the way")
            && said.contains("does not know this reason"),
        "{said}"
    );
    assert!(
        printed("starting container failed: the moon is in the way")
            .contains("container: the moon is in")
    );
    assert!(
        printed("web.1.x1@n | FATAL the moon is in the way")
            .contains("does not know: FATAL the moon")
    );
}

#[test]
fn a_failure_comes_before_a_notice_and_before_what_a_program_survives() {
    let refused = "dial tcp 10.0.1.2:5432: connect: connection refused";
    for before in [
        "Ignoring unsupported options: restart",
        "INFO no local.conf: no such file or directory",
    ] {
        let checks = checks_of(format!("{before}\n{refused}"));
        assert_eq!(
            (checks[0].as_str(), checks.len()),
            ("service/dependency-unreachable", 2),
            "{before}"
        );
    }
}

#[test]
fn a_line_that_names_a_reason_comes_before_one_that_only_shows_a_failure() {
    for (before, reason) in [
        (
            "task: non-zero exit (1)",
            "open /data/app.db: permission denied",
        ),
        ("502 Bad Gateway", "dial tcp 10.0.1.4:80: i/o timeout"),
        (
            "Error: rpc error: code = Unavailable desc = grpc: the connection is unavailable",
            "ping: bad address 'db'",
        ),
        (
            "write EPROTO ssl3_get_record:wrong version number",
            "SQLITE_CORRUPT: database disk image is malformed",
        ),
    ] {
        let answers = explain(format!("{before}\n{reason}").as_bytes())
            .unwrap()
            .answers;
        assert_eq!(answers[0].line, 2, "{answers:?}");
    }
}

#[test]
fn a_fatal_line_comes_before_a_warning_even_if_nothing_knows_it() {
    for text in [
        "task: non-zero exit (1)\nFATAL the moon is in the way",
        "WARN no local.conf: no such file or directory\nFATAL the moon is in the way",
        "WARN Unable to lock JVM Memory: error=12\nLikely root cause: java.net.UnknownHostException: es2",
        "WARN[2026-04-02T10:00:01Z] Unable to complete atomic operation, key modified\npanic: runtime error: nil map",
    ] {
        let answers = explain(text.as_bytes()).unwrap().answers;
        assert_eq!(answers[0].line, 2, "{answers:?}");
    }
}

#[test]
fn a_step_names_its_cost_and_none_takes_a_node_away() {
    for (text, wanted, risky) in [
        (
            "starting container failed: could not find bridge docker_gwbridge",
            "restarts all tasks on the node",
            "reboot",
        ),
        (
            "starting container failed: bridge docker0 failed: exchange full",
            "can lose state",
            "reboot",
        ),
        (
            "mkdir /var/lib/docker: read-o…",
            "1. The engine is a snap",
            "eplace the snap",
        ),
        (
            "Only networks scoped to the swarm can be used",
            "Use an overlay",
            "can lose state",
        ),
    ] {
        let said = printed(text);
        assert!(said.contains(wanted) && !said.contains(risky), "{said}");
    }
}

#[test]
fn a_name_or_an_address_decides_between_the_meanings_of_an_error() {
    for (text, wanted) in [
        (
            "No such image: shop_web:latest",
            "1. It was built on one node",
        ),
        (
            "No such image: registry.example.com/shop/web:1",
            "1. The registry needs a login",
        ),
        (
            "dial tcp 10.255.0.7:80: i/o timeout",
            "in the ingress network",
        ),
        ("getaddrinfo ENOTFOUND host.docker.internal", "host-gateway"),
        (
            "$ docker swarm join 192.0.2.1:2376\nTimeout was reached before node joined.",
            "that of the Docker API",
        ),
    ] {
        assert!(printed(text).contains(wanted), "{}", printed(text));
    }
}

#[test]
fn a_table_of_markdown_and_a_stamp_before_a_task_hide_nothing() {
    assert!(
        printed("| s97s24qsrync | shop_db | replicated | 0/1 | db:16 |")
            .contains("no task of shop_db runs")
    );
    let said = printed("2026-04-02T10:00:01.123Z shop_web.1.x1@node1 | Killed");
    assert!(said.contains("killed with SIGKILL"), "{said}");
}

#[test]
fn an_error_page_is_known_by_its_title() {
    assert!(
        printed("<head><title>503 Service Unavailable</title></head>")
            .contains("no running server")
    );
}

#[test]
fn a_debug_line_is_no_sign_of_a_problem() {
    assert!(
        checks_of(r#"level=debug msg="memberlist: Stream connection from=192.0.2.2:41000""#)
            .is_empty()
    );
}

#[test]
fn the_error_of_a_command_is_never_routine() {
    let said =
        printed("Error response from daemon: rpc error: code = Canceled desc = context canceled");
    assert!(!said.contains("Healthy nodes"), "{said}");
}

#[test]
fn a_cut_message_gets_none_of_the_rows_that_differ_only_after_the_cut() {
    let said =
        printed("1/1: starting container failed: error while mounting volume '/var/lib/docker/vo…");
    assert!(
        said.contains("cannot mount a volume") && !said.contains("nfs-common"),
        "{said}"
    );
    let task = |error: &str| {
        printed(&format!(
            "x1 web.1 a:1 n Shutdown Failed 2 seconds ago \"{error}\""
        ))
    };
    assert!(task("starting container failed: co…").contains("Read the whole error"));
    assert!(task("starting container failed: su...").contains("sandbox join failed"));
}

#[test]
fn a_remedy_that_stops_the_engine_starts_it_again() {
    let said = printed(
        "ERRO[0001] cluster exited with error: listen tcp 192.0.2.7:2377: bind: cannot assign requested address",
    );
    assert!(
        said.contains("systemctl stop docker") && said.contains("systemctl start docker"),
        "{said}"
    );
}

#[test]
fn the_rows_of_a_user_come_first() {
    let folder = tempfile::tempdir().unwrap();
    let rows = r#"
        [[error]]
        id = "program-exit/license"
        patterns = ['license (?<key>\S+) has expired']
        cause = "its license {key} has expired"
        remedy = "renew it"
        samples = ["license AB-12 has expired"]

        [[error]]
        id = "output/our-registry"
        patterns = ["No such image: ours/"]
        cause = "our registry is down"
        samples = ["No such image: ours/web"]
        meaning = [{ cause = "It is Sunday.", commands = ["date"] }]
    "#;
    std::fs::write(folder.path().join("errors.toml"), rows).unwrap();
    for (text, wanted) in [
        (
            "web.1.x1@node1 | license CD-3 has expired",
            "its license CD-3 has expired",
        ),
        ("No such image: ours/db", "1. It is Sunday."),
    ] {
        let output = doctor()
            .args(["explain", text, "--checks"])
            .arg(folder.path())
            .output()
            .unwrap();
        assert!(
            String::from_utf8_lossy(&output.stdout).contains(wanted),
            "{output:?}"
        );
    }
}

#[test]
fn each_format_of_the_journal_is_read() {
    let json = serde_json::to_string(IPVS).unwrap();
    let (head, tail) = IPVS.split_at(90);
    for text in [
        format!(
            "[root@alpha ~]# journalctl -u docker\r\n-- Logs begin at Thu --\r\nApr 02 10:00:01 alpha dockerd[9]: {IPVS}\r\n$"
        ),
        format!("Thu 2026-04-02 10:00:01 UTC alpha docker.service[9]: {IPVS}"),
        format!("[   12.345678] alpha dockerd[9]: {IPVS}"),
        format!("> `{IPVS}`"),
        format!("Apr 02 10:00:01 alpha dockerd[9]: {head}\n{tail}"),
        format!("data: {{\"SYSLOG_IDENTIFIER\":\"dockerd\",\"MESSAGE\":{json}}}\n"),
        format!("{{\n\t\"MESSAGE\" : {json},\n\t\"SYSLOG_IDENTIFIER\" : \"dockerd\"\n}}\n"),
        format!(
            "__CURSOR=s=1\nMESSAGE={IPVS}\nSYSLOG_IDENTIFIER=dockerd\n\n__CURSOR=s=2\nMESSAGE=x\nSYSLOG_IDENTIFIER=sshd\n"
        ),
        format!(
            "Thu 2026-04-02 10:00:01.000000 UTC [s=1;i=2]\n    _COMM=dockerd\n    MESSAGE={IPVS}\n"
        ),
    ] {
        assert_eq!(checks_of(&text), ["host/ipvs-missing"], "{text}");
    }
    let utf16: Vec<u8> = format!("\u{feff}{IPVS}\r\n")
        .encode_utf16()
        .flat_map(u16::to_le_bytes)
        .collect();
    assert_eq!(checks_of(utf16), ["host/ipvs-missing"]);
}

#[test]
fn an_error_without_its_log_line_is_known_by_the_checks() {
    for (text, wanted) in [
        (
            "invalid mount config for type \"bind\": bind source path does not exist: /srv/data",
            "service/container-not-started",
        ),
        (
            "toomanyrequests: You have reached your pull rate limit.",
            "service/image-unavailable",
        ),
        (
            "web.1.x1@n | nginx: [emerg] host not found in upstream \"api\" in /etc/nginx/nginx.conf:12",
            "service/crashing-container",
        ),
        (
            "Error response from daemon: only updates to Labels are allowed",
            "service/change-refused",
        ),
        (
            "Error response from daemon: remote CA does not match fingerprint. Expected: 57oalkpf",
            "swarm/join-failed",
        ),
        (
            "failed to start daemon: Error initializing network controller: networks have overlapping IPv4",
            "engine/unreachable",
        ),
        (
            "kernel: Out of memory: Killed process 812 (dockerd)",
            "host/out-of-memory",
        ),
        (
            "kernel: unregister_netdevice: waiting for lo to become free. Usage count = 1",
            "host/unregister-netdevice",
        ),
    ] {
        assert_eq!(
            checks_of(text).first().map(String::as_str),
            Some(wanted),
            "{text}"
        );
        let said = printed(text);
        let invented = ["2023", "2025", " times", "exit (", "node1", "192.0.2"]
            .iter()
            .find(|it| said.contains(**it));
        assert_eq!(invented, None, "{said}");
        assert!(!is_destructive(&said), "{said}");
    }
}

#[test]
fn a_service_or_a_join_is_named_only_if_the_text_has_one() {
    let port = "docker: Error response from daemon: driver failed programming external connectivity on endpoint web (e8f6): \
                Error starting userland proxy: listen tcp 0.0.0.0:22: bind: address already in use.";
    assert!(
        printed(port).contains("a container does not start: another program holds host port 22")
    );
    let refused = "Error response from daemon: rpc error: code = 13 desc = transport: remote error: tls: bad certificate";
    assert!(printed(refused).contains("if this is the answer to docker swarm join: "));
    assert!(
        printed(&format!("$ docker swarm join 192.0.2.1:2376\n{refused}"))
            .contains("the join failed: ")
    );
}

#[test]
fn tables_give_their_errors_and_the_name_of_the_service() {
    let said = printed(
        "ID    NAME          IMAGE   NODE  DESIRED STATE  CURRENT STATE           ERROR                              PORTS\n\
         x1    shop_db.1     db:16         Running        Pending 2 minutes ago   \"no suitable node (insufficien…\"",
    );
    assert!(
        said.contains("unreserved CPU")
            && said.contains("why shop_db")
            && said.contains("--no-trunc"),
        "{said}"
    );
    let info = "Server:\n Swarm: pending\n  NodeID: x\n  Error: rpc error: code = Unknown desc = The swarm does not have a leader.";
    assert_eq!(
        checks_of(info),
        ["swarm/lost-quorum", "swarm/component-failed"]
    );
}

#[test]
fn the_root_cause_comes_first_wherever_it_stands() {
    let paste = "# docker swarm leave\nError response from daemon: context deadline exceeded\n\
                 # docker node ls\nError response from daemon: rpc error: code = 2 desc = raft: no elected cluster leader";
    let answers = explain(paste.as_bytes()).unwrap().answers;
    assert_eq!((answers[0].id(), answers[0].line), ("swarm/lost-quorum", 4));
    let paste = "Cannot connect to the Docker daemon at unix:///var/run/docker.sock. Is the docker daemon running?\n\
                 Apr 02 10:00:01 alpha dockerd[9]: --live-restore daemon configuration is incompatible with swarm mode";
    let answers = explain(paste.as_bytes()).unwrap().answers;
    assert_eq!(
        (answers[0].id(), answers[1].follows),
        ("engine/live-restore", true)
    );
}

#[test]
fn routine_lines_and_unknown_errors_are_no_cause() {
    assert!(
        printed("level=error msg=\"Not continuing with pull after error: context canceled\"")
            .starts_with("Healthy nodes")
    );
    assert!(
        printed("level=error msg=\"the moon is in the way\"")
            .contains("does not know: the moon is in the way")
    );
    assert!(checks_of("level=info msg=\"Loading containers: start.\"").is_empty());
    assert!(explain(b" \n").is_err());
}

#[test]
fn the_command_takes_a_check_a_text_a_file_and_standard_input() {
    let file = tempfile::NamedTempFile::new().unwrap();
    std::fs::write(&file, IPVS).unwrap();
    let path = file.path().to_str().unwrap();
    let journal = format!("-- Logs begin at Thu --\n{IPVS}");
    for (arguments, code, begins) in [
        (&["lost-quorum"][..], 0, "swarm/lost-quorum"),
        (&["502"], 0, "service/dependency-unreachable"),
        (&[path], 0, "host/ipvs-missing"),
        (&["--log", &journal], 0, "host/ipvs-missing"),
        (&["--log", "-"], 0, "host/ipvs-missing"),
        (&["lost-qorum"], 2, ""),
        (&["--log", "missing.log"], 2, ""),
    ] {
        let mut child = doctor()
            .arg("explain")
            .args(arguments)
            .stdin(Stdio::piped())
            .stdout(Stdio::piped())
            .spawn()
            .unwrap();
        // A command that does not read it may have ended.
        drop(child.stdin.take().unwrap().write_all(IPVS.as_bytes()));
        let output = child.wait_with_output().unwrap();
        assert_eq!(output.status.code(), Some(code), "{arguments:?}");
        assert!(
            output.stdout.starts_with(begins.as_bytes()),
            "{arguments:?}"
        );
    }
}

#[test]
fn a_copied_log_names_a_cause_whose_check_needs_an_engine() {
    let root = tempfile::tempdir().unwrap();
    std::fs::create_dir_all(root.path().join("var/log")).unwrap();
    let line = r#"Apr  2 10:00:01 alpha dockerd[900]: time="2026-04-02T10:00:01Z" level=error msg="Failed allocation for service a" error="could not find an available IP while allocating VIP""#;
    std::fs::write(root.path().join("var/log/messages"), format!("{line}\n")).unwrap();
    let output = doctor()
        .args(["run", "-o", "json", "--root"])
        .arg(root.path())
        .output()
        .unwrap();
    assert!(
        String::from_utf8(output.stdout)
            .unwrap()
            .contains("the log shows that an overlay has no free address")
    );
}

#[test]
fn a_message_that_was_typed_again_is_known_by_its_words() {
    let typed = "could not choose a IP address to advertise sinse the system has multiple addresses in different interfaces";
    let said = printed(&format!("Error response from daemon: {typed}"));
    assert!(
        said.contains("if this is the known message") && said.contains("--advertise-addr"),
        "{said}"
    );
    assert!(
        checks_of("Error response from daemon: could not choose a name since this shop has multiple owners")
            .is_empty()
    );
}

#[test]
fn the_gossip_of_a_program_is_not_that_of_the_engines() {
    let line = "[INFO] memberlist: Suspect b1 has failed, no acks received";
    assert_eq!(
        checks_of(format!("2026/04/02 10:00:01 {line}")),
        ["apps/cluster-not-formed"]
    );
    assert_eq!(
        checks_of(format!(r#"level=info msg="2026/04/02 10:00:01 {line}""#)),
        ["network/gossip-degraded"]
    );
}

#[test]
fn a_node_that_is_also_listed_as_ready_has_a_stale_entry() {
    let down = "jhvdz7aav45zbgluhwa7v0228  beta  Down  Active";
    let beside = |name: &str| {
        checks_of(format!(
            "9uni3fxfkdl0beidvpvo03b9u *  {name}  Ready  Active\n{down}"
        ))
    };
    assert_eq!(
        [beside("beta"), beside("alpha")],
        [["swarm/duplicate-hostname"], ["swarm/node-down"]]
    );
}

#[test]
fn an_unknown_error_of_a_task_comes_before_the_line_that_only_counts_tasks() {
    let said = printed("overall progress: 0 out of 1 tasks\n1/1: the moon is in the way");
    assert!(
        said.starts_with("service/container-not-started") && said.contains("does not know this"),
        "{said}"
    );
}

#[test]
fn a_routine_line_of_a_pull_may_have_its_reason() {
    let lines = r#"level=error msg="Not continuing with pull after error: denied: Your authorization token has expired."
level=error msg="pulling image failed" error="pull access denied for example.com/web""#;
    let answers = explain(lines.as_bytes()).unwrap().answers;
    assert_eq!(answers[0].row.unwrap().id, "pull/login-expired");
}

#[test]
fn another_line_puts_a_meaning_first() {
    let line = "Error response from daemon: This node is already part of a swarm";
    assert!(printed(line).contains("1. An earlier init or join succeeded"));
    assert!(printed(&format!("{line}\n Swarm: pending")).contains("1. An earlier join timed out"));
}

#[test]
fn the_address_that_does_not_answer_is_the_dialled_one() {
    let said = printed("dial tcp 172.29.0.7:0->172.29.0.27:8300: connect: no route to host");
    assert!(said.contains("no answer from 172.29.0.27"), "{said}");
}

#[test]
fn an_error_keeps_its_line_wherever_it_stands_in_a_long_text() {
    let word = |number: usize| {
        String::from_iter(format!("{number:o}").bytes().map(|it| char::from(it + 49)))
    };
    let other = String::from_iter((0..4_000).map(|it| format!("copied the folder {}\n", word(it))));
    let error = "bind source path does not exist: /srv/data\n";
    for (text, line) in [
        (format!("{error}{other}"), 1),
        (format!("{other}{error}"), 4_001),
    ] {
        let explained = explain(text.as_bytes()).unwrap();
        assert_eq!(
            (explained.answers[0].line, explained.unread.len()),
            (line, 0)
        );
    }
}
