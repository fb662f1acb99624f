use super::facts::to_cel_value;
use super::file::parse;
use super::schema::CachedSchema;
use super::*;
use std::path::{Path, PathBuf};
use swarm_facts::{Fact, FactGroup, Gap, GapReason, Snapshot, Source};
use swarm_model::{Check, CheckContext, Findings};

fn snapshot() -> Snapshot {
    swarm_facts::Snapshot::from_bundle(&swarm_diagnosis::demo::without_leader().unwrap())
}

/// A rule with this subject and condition.
fn written(subject: &str, when: &str) -> String {
    format!(
        "id = \"site/rule\"\ntitle = \"t\"\nseverity = \"error\"\nsubject = \"{subject}\"\nmessage = \"m\"\nwhen = '{when}'\n"
    )
}

fn rule(subject: &str, when: &str) -> Rule {
    parse(&written(subject, when), "rule.toml", &|_| false)
        .unwrap_or_else(|faults| panic!("{when}: {}", RuleError::list(&faults)))
}

fn judged<'a>(rule: &'a Rule, snapshot: &Snapshot) -> Findings<'a> {
    let mut out = Findings::new(rule.meta());
    rule.judge(&CheckContext::new(snapshot), &mut out);
    out
}

#[track_caller]
fn refused(text: &str, expected: &str) {
    let faults = parse(text, "rule.toml", &|id| id == "site/taken")
        .err()
        .unwrap_or_default();
    let messages: Vec<String> = faults.iter().map(ToString::to_string).collect();
    assert_eq!(
        messages.first().map(String::as_str),
        Some(expected),
        "{messages:?}\n{text}"
    );
}

/// A rule in which one line is replaced.
#[track_caller]
fn with_line(line: usize, text: &str, expected: &str) {
    let whole = written("host", "host.disk.inodes == 0");
    let lines: Vec<&str> = whole
        .lines()
        .enumerate()
        .map(|(at, old)| if at + 1 == line { text } else { old })
        .collect();
    refused(&lines.join("\n"), expected);
}

#[track_caller]
fn condition(subject: &str, when: &str, expected: &str) {
    refused(&written(subject, when), expected);
}

#[test]
fn each_fault_of_a_file_has_its_place_and_what_may_have_been_meant() {
    const FIELDS: &str = "expected one of `id`, `title`, `healthy`, `severity`, `subject`, `when`, `message`, `evidence`, \
                          `explain`, `causes`, `remedy`, `log`";
    with_line(
        2,
        "titel = \"t\"",
        &format!("rule.toml:2:1: unknown field `titel`, {FIELDS}; did you mean title?"),
    );
    with_line(5, "", "rule.toml:1:1: missing field `message`");
    with_line(6, "", "rule.toml:1:1: missing field `when`");
    with_line(2, "title = \" \"", "rule.toml:2:9: a title is expected");
    with_line(
        2,
        "title = 5",
        "rule.toml:2:9: invalid type: integer `5`, expected a string",
    );
    with_line(
        3,
        "severity = \"warn\"",
        "rule.toml:3:12: \"warn\" is not one of info, warning, error",
    );
    with_line(
        3,
        "severity = \"waring\"",
        "rule.toml:3:12: \"waring\" is not one of info, warning, error; did you mean warning?",
    );
    with_line(
        4,
        "subject = \"hosts\"",
        "rule.toml:4:11: \"hosts\" is not one of swarm, host, node, service, task, network, link, log; did you mean host?",
    );
    with_line(
        4,
        "subject = \"log\"",
        "rule.toml:4:11: a rule about log lines needs a [log] table",
    );
    with_line(
        1,
        "id = \"rule\"",
        "rule.toml:1:6: \"rule\" is not an id: a category and a name in lower case are expected, such as site/nifi-ports",
    );
    with_line(
        1,
        "id = \"host/rule\"",
        "rule.toml:1:6: the category \"host\" belongs to swarm-doctor; use another, such as site",
    );
    with_line(
        1,
        "id = \"site/taken\"",
        "rule.toml:1:6: another rule has the id \"site/taken\"",
    );
    with_line(
        5,
        "message = \"{host.disk.inode}\"",
        "rule.toml:5:23: host.disk has no field \"inode\"; did you mean inodes?; it has available_bytes, file_system, inodes, \
         inodes_free, largest, largest_logs, path, read_only, size_bytes, task_database_bytes",
    );
    with_line(
        5,
        "message = \"{host.name\"",
        "rule.toml:5:12: a brace is not closed; write {{ or }} for a brace",
    );
    with_line(6, "when = [", "rule.toml:6:9: unclosed array, expected `]`");
    let log = |table: &str| {
        format!(
            "{}[log]\n{table}",
            written("log", "count > 1").replace("when = 'count > 1'\n", "")
        )
    };
    refused(
        &log("match = \"(\""),
        "rule.toml:7:9: the pattern is not valid: unclosed group",
    );
    refused(
        &log("match = \"x\"\ncount = 0"),
        "rule.toml:8:9: a count of at least 1 is expected",
    );
    refused(
        &log("match = \"x\"\nwindow = \"soon\""),
        "rule.toml:8:10: \"soon\" is not a duration, such as 10m",
    );
    refused(
        &log("match = \"x\"\nwidow = \"1m\""),
        "rule.toml:8:1: unknown field `widow`, expected one of `match`, `count`, `window`; did you mean window?",
    );
    refused(
        &format!(
            "{}[log]\nmatch = \"x\"",
            written("host", "host.disk.inodes == 0")
        ),
        "rule.toml:4:11: a [log] table needs subject = \"log\"",
    );
}

#[test]
fn each_fault_of_a_condition_has_its_place_and_what_may_have_been_meant() {
    condition(
        "host",
        "host.dsik.inodes == 0",
        "rule.toml:6:14: host has no field \"dsik\"; did you mean disk?; it has apps, boot_sysctls, certificate, clients, clock, clocks, \
         containers, daemon_json, disk, engine, engine_namespaces, gossip_reopened, ...",
    );
    condition(
        "host",
        "hosts.exists(h, h.memory.total == 0)",
        "rule.toml:6:34: hosts[].memory has no field \"total\"; it has available_bytes, total_bytes",
    );
    condition(
        "host",
        "host.interfaces.filter(i, i.up)[0].addreses.size() > 0",
        "rule.toml:6:44: host.interfaces[] has no field \"addreses\"; did you mean addresses?; it has addresses, blocked, driver, index, \
         kind, mac, master, mtu, name, network_file, no_arp, offloads, ...",
    );
    condition(
        "host",
        "host.name.length > 3",
        "rule.toml:6:19: host.name has no fields, so it has no \"length\"",
    );
    condition(
        "node",
        "host.name == \"a\"",
        "rule.toml:6:9: there is no variable \"host\"; did you mean hosts?; there are cluster, hosts, node, nodes, services, tasks",
    );
    condition(
        "node",
        "node.name.beginsWith(\"a\")",
        "rule.toml:6:19: there is no function \"beginsWith\"",
    );
    condition(
        "node",
        "node.name.matchs(\"a\")",
        "rule.toml:6:19: there is no function \"matchs\"; did you mean matches?",
    );
    condition(
        "node",
        "1 == 1",
        "rule.toml:6:8: the condition reads no fact",
    );
    condition(
        "host",
        "{\"a\": host}[\"a\"].name == \"\"",
        "rule.toml:6:9: a rule cannot build maps",
    );
    condition(
        "host",
        "[[host]][0][0].name == \"\"",
        "rule.toml:6:24: the fields of this value are not known, so \"name\" cannot be read",
    );
    condition("node", " ", "rule.toml:6:9: an expression is expected");
    condition(
        "node",
        "Node{name: 1}.x",
        "rule.toml:6:9: there is no type \"Node\"",
    );
    let long = format!("node.name == \"{}\"", "a".repeat(5000));
    condition(
        "node",
        &long,
        "rule.toml:6:9: the expression is longer than 4096 bytes",
    );
    for wrong in [
        "node.name ==",
        "node.name == \"",
        "node..name",
        "(node.name",
        "node.name = 1",
        "&&",
    ] {
        let faults = parse(&written("node", wrong), "rule.toml", &|_| false)
            .err()
            .unwrap_or_default();
        assert!(
            faults[0].line == 6 && faults[0].what.contains("cannot be parsed"),
            "{wrong}: {faults:?}"
        );
    }
}

#[test]
fn an_expression_that_is_nested_too_deeply_is_refused() {
    let grown = format!("[node.name]{} != []", ".map(a, a + a)".repeat(5));
    condition(
        "node",
        &grown,
        "rule.toml:6:9: more than 4 loops are inside each other",
    );
    let added = format!("node.name{} == \"\"", " + node.name".repeat(33));
    condition(
        "node",
        &added,
        "rule.toml:6:9: the expression has more than 32 additions",
    );
    for (open, close) in [("[", "]"), ("[0].exists(x, ", ")"), ("true ? true : ", "")] {
        let when = format!("{}node.name{} == 1", open.repeat(200), close.repeat(200));
        let faults = parse(&written("node", &when), "rule.toml", &|_| false)
            .err()
            .unwrap_or_default();
        assert!(!faults.is_empty(), "{open}");
    }
}

#[test]
fn a_gap_in_what_is_read_leaves_the_rule_unknown_for_the_subject() {
    let mut snapshot = snapshot();
    let firing = rule("host", "host.memory.total_bytes > 0");
    assert_eq!(judged(&firing, &snapshot).found.len(), 1);
    let why = GapReason::Denied {
        what: "a test".into(),
    };
    let source = Source {
        need: FactGroup::Memory,
        artifact: String::new(),
        origin: String::new(),
    };
    snapshot.hosts[0].memory = Fact::Unseen(Gap {
        source,
        why: why.clone(),
    });
    for when in [
        "host.memory.total_bytes > 0",
        "host.memory == host.memory",
        "has(host.memory.total_bytes)",
        "hosts.all(h, h.memory.total_bytes > 0)",
        "hosts.filter(h, true).map(h, h)[0].memory.total_bytes > 0",
        "[host][0].memory.total_bytes > 0",
    ] {
        let rule = rule("host", when);
        let out = judged(&rule, &snapshot);
        assert!(out.found.is_empty(), "{when}");
        assert_eq!(
            out.unknown.first().map(|(_, gap)| &gap.why),
            Some(&why),
            "{when}"
        );
    }
}

#[test]
fn a_condition_without_a_value_is_unknown_and_not_healthy() {
    let snapshot = snapshot();
    for when in [
        "host.interfaces[99].up",
        "host.sysctls[\"no.such.setting\"] == \"1\"",
        "host.memory.total_bytes / 0 > 1",
        "host.memory.total_bytes",
        "age(host.os.hostname) > 1",
    ] {
        let rule = rule("host", when);
        let out = judged(&rule, &snapshot);
        assert!(
            out.found.is_empty() && out.unknown.len() == 1,
            "{when}: {:?}",
            out.found
        );
    }
}

#[test]
fn loops_end_after_their_limit_of_steps() {
    let list = format!("[{}]", vec!["1"; 200].join(","));
    let when = format!(
        "host.name != \"\" && {list}.all(a, {list}.all(b, {list}.all(c, {list}.all(d, a + b + c + d > 0))))"
    );
    let rule = rule("host", &when);
    let out = judged(&rule, &snapshot());
    assert!(out.found.is_empty());
    assert!(
        out.unknown[0]
            .1
            .why
            .to_string()
            .contains("more than 20000 loop steps"),
        "{:?}",
        out.unknown
    );
}

#[test]
fn the_template_is_valid() {
    let rule = parse(TEMPLATE, "rule.toml", &|_| false).map_err(|faults| RuleError::list(&faults));
    assert_eq!(rule.unwrap().meta().needs.as_ref(), [FactGroup::Services]);
}

#[test]
fn every_fact_that_a_rule_reads_is_in_the_schema_with_the_need_it_comes_from() {
    let snapshot = snapshot();
    let host = &snapshot.hosts[0];
    struct Seen(Vec<(&'static str, FactGroup)>);
    impl swarm_facts::FactVisitor for Seen {
        fn fact<T: serde::Serialize>(&mut self, name: &'static str, fact: &Fact<T>) {
            let need = match fact {
                Fact::Seen(seen) => seen.source.need,
                Fact::Unseen(gap) => gap.source.need,
            };
            self.0.push((name, need));
        }
    }
    let mut seen = Seen(Vec::new());
    host.visit(&mut seen);
    assert_eq!(seen.0, swarm_facts::Host::FACTS);
    let mut seen = Seen(Vec::new());
    snapshot.visit(&mut seen);
    assert_eq!(seen.0, Snapshot::FACTS);
    for (name, _) in swarm_facts::Host::FACTS {
        rule("host", &format!("host.{name} == host.{name}"));
    }
}

/// The snapshot of a manager whose swarm has nodes, services and tasks.
fn healthy() -> Snapshot {
    let mut bundle = swarm_diagnosis::demo::without_leader().unwrap();
    let recorded =
        Path::new(env!("CARGO_MANIFEST_DIR")).join("../../fixtures/healthy/one-manager/node1");
    for entry in &mut bundle.manifest.entries {
        if let Ok(content) = std::fs::read(recorded.join(&entry.artifact)) {
            entry.status = swarm_facts::bundle::ArtifactStatus::Collected;
            bundle.artifacts.insert(entry.artifact.clone(), content);
        }
    }
    Snapshot::from_bundle(&bundle)
}

#[test]
fn a_fact_has_the_same_value_as_its_json() {
    struct Compared(usize);
    impl swarm_facts::FactVisitor for Compared {
        fn fact<T: serde::Serialize>(&mut self, name: &'static str, fact: &Fact<T>) {
            let Fact::Seen(seen) = fact else { return };
            let form = CachedSchema::of_swarm(name).or(CachedSchema::of_host(name));
            let json = serde_json::to_value(&seen.value).unwrap();
            let own = to_cel_value(&seen.value, &seen.source, form, None).unwrap();
            assert!(
                own.equals(
                    to_cel_value(&json, &seen.source, form, None)
                        .unwrap()
                        .as_ref()
                ),
                "{name}"
            );
            self.0 += 1;
        }
    }
    let mut compared = Compared(0);
    let snapshot = healthy();
    snapshot.visit(&mut compared);
    assert!(compared.0 >= 3, "{}", compared.0);
    snapshot
        .hosts
        .iter()
        .for_each(|host| host.visit(&mut compared));
    assert!(compared.0 > 20, "{}", compared.0);
}

#[test]
fn a_rule_has_all_fields_that_it_reads() {
    let snapshot = healthy();
    let nodes = snapshot.nodes.get().unwrap().len();
    for when in [
        "node.name != \"\" && node.labels.size() == 0",
        "node == node && node.labels.size() == 0",
        "nodes.exists(n, n == node)",
        "nodes.filter(n, n.name == node.name)[0].platform == node.platform",
        "nodes.map(n, n.name).exists(name, name == node.name)",
        "[node][0].engine == nodes[0].engine",
        "(true ? node : nodes[0]).engine != \"\"",
        "node[\"engine\"] != \"\" && tasks.exists(task, task.state == \"running\")",
    ] {
        let rule = rule("node", when);
        let out = judged(&rule, &snapshot);
        assert!(
            out.unknown.is_empty() && out.found.len() == nodes,
            "{when}: {:?} {:?}",
            out.found,
            out.unknown
        );
    }
}

#[test]
fn a_folder_that_is_named_has_to_exist() {
    assert!(Catalogue::load(&[PathBuf::from("/nonexistent")]).is_err());
}

#[test]
fn a_comparison_that_can_never_be_true_gets_a_warning() {
    for (subject, when, warning) in [
        (
            "service",
            "service.health_test == null",
            "never true, because service.health_test is a list",
        ),
        (
            "service",
            r#""3" != service.replicas"#,
            "always true, because service.replicas is a number",
        ),
        (
            "service",
            r#"service.env["PORT"] == 80"#,
            "put the value in quotes",
        ),
        ("task", r#"task.state == "Pending""#, "in lower case"),
        ("node", r#"node.state == "Down""#, "is one of"),
    ] {
        assert!(
            rule(subject, when).warnings().concat().contains(warning),
            "{when}"
        );
    }
    for when in [
        "service.replicas == null",
        "service.update == null",
        "size(service.health_test) == 0",
        r#"service.name == "a""#,
    ] {
        assert_eq!(rule("service", when).warnings(), [""; 0]);
    }
}

#[test]
fn the_examples_in_the_table_of_facts_are_valid() {
    let page = include_str!("../../../docs/rules/README.md");
    let table = page
        .split("\n## ")
        .find(|section| section.starts_with("The facts"))
        .unwrap();
    let rows: Vec<&str> = table
        .lines()
        .filter_map(|row| row.strip_prefix("| `"))
        .collect();
    assert!(rows.len() > 10);
    for row in rows {
        assert_eq!(
            rule(
                row.split('.').next().unwrap(),
                row.rsplit('`').nth(1).unwrap()
            )
            .warnings(),
            [""; 0]
        );
    }
}

#[test]
fn each_fact_in_the_table_has_the_type_and_the_default_that_it_states() {
    let path = concat!(
        env!("CARGO_MANIFEST_DIR"),
        "/../../fixtures/inquiry/services.tar.zst"
    );
    let (snapshot, _) = swarm_diagnosis::offline(&[path.into()], &Default::default()).unwrap();
    for (subject, when) in [
        (
            "service",
            r#"service.name == "db" && service.image.contains("busybox")"#,
        ),
        (
            "service",
            r#"service.hostname == "" && size(service.hostname) == 0 && service.hostname == null"#,
        ),
        ("service", r#"service.hostname.startsWith("db")"#),
        (
            "service",
            r#"service.name == "agent" && service.replicas == null"#,
        ),
        ("service", "service.replicas == 1"),
        (
            "service",
            r#""DB_PORT" in service.env && service.env["DB_PORT"] == "5432" && !("team" in service.labels)"#,
        ),
        ("service", "size(service.health_test) == 0"),
        (
            "service",
            "service.limits.memory_bytes == 0 && service.reserved.nano_cpus == 0",
        ),
        (
            "service",
            "!service.ports.exists(p, p.published == p.target && p.ingress)",
        ),
        (
            "service",
            r#"service.mounts.exists(m, m.kind == "bind" && m.source == "/srv/data" && m.target == "/data" && !m.read_only)"#,
        ),
        (
            "service",
            r#""node.hostname==node1" in service.placement.constraints"#,
        ),
        (
            "node",
            r#"!("zone" in node.labels) && node.state == "ready" && node.availability == "active""#,
        ),
        (
            "task",
            r#"task.state == "failed" && task.desired == "shutdown""#,
        ),
        (
            "network",
            r#"network.name == "app" && network.driver == "overlay""#,
        ),
    ] {
        let rule = rule(subject, when);
        let out = judged(&rule, &snapshot);
        assert!(
            !out.found.is_empty() && out.unknown.is_empty(),
            "{when}: {:?}",
            out.unknown
        );
    }
}
