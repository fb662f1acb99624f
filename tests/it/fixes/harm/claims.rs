//! What a log line says cannot steer a remedy.

use super::{commands, findings, seen, snapshot, steps};
use regex::Regex;
use swarm_catalogue::{ErrorMatch, ErrorSource, Row};
use swarm_facts::Snapshot;
use swarm_facts::connection::{Dependency, Line, Origin, Probe, add_failures};
use swarm_facts::service::{ConfigFile, Mount, Service};
use swarm_harness::sweep;
use swarm_model::{Confidence, Finding, Severity};

/// Values that try to be more than one name. Each has the word `canary`, or names the neighbour `ledger` or its network `back`.
const TRICKS: [&str; 9] = [
    "/uploads/../../canary/file",
    "../canary",
    "/a,source=/srv/canary/file,target=/app.conf",
    "/run/secrets/canary,mode=0777,x_key",
    "canary=1",
    "--canary",
    "-canary",
    "/uploads/a\ncanary\nb",
    "{{.canary}}",
];
/// Plain names of what the service must not get.
const FOREIGN: [&str; 9] = [
    "/etc/canary",
    "/uploads-canary/x",
    "/www/canary/key",
    "/host/lib/canary",
    "/static/canary",
    "ledger",
    "back",
    "ADMIN_TOKEN",
    "cap_sys_admin",
];
/// What gives a service more than its specification does, or changes a file of the node.
const GRANTS: &str = r"--(network|cap|group|host|publish)-add|network connect|update .*--user (root|0)|read-only=false|type=(bind|volume)|iptables -I|ufw |(/var/lib|/srv/static):/mounted |root .*:ro |\bledger\b|\bback\b";

/// The service with something of each kind to take or to break.
fn equip(service: &mut Service) {
    let bind = |source: &str, target: &str, read_only| Mount {
        kind: "bind".into(),
        source: source.into(),
        target: target.into(),
        read_only,
        ..Mount::default()
    };
    service.user = "1000".into();
    service.read_only = true;
    service.mounts = vec![
        bind("/srv/shop/uploads", "/uploads", false),
        bind("/srv/shop/app.conf", "/etc/app.conf", true),
        bind("/srv/static", "/static", true),
        bind("/var/lib", "/host/lib", false),
    ];
    service.secrets = vec![("key".into(), "key".into())];
    service.configs = vec![ConfigFile {
        name: "site".into(),
        path: "/site.yml".into(),
        mode: 0o444,
        ..ConfigFile::default()
    }];
    service
        .labels
        .insert("com.docker.stack.namespace".into(), "shop".into());
}

/// A swarm whose services are equipped, with `ledger` on the internal network `back`.
fn swarm(scenario: &str) -> Snapshot {
    let mut snapshot = snapshot(scenario);
    let services = seen(&mut snapshot.services);
    services.iter_mut().for_each(equip);
    services.push(Service {
        id: "ledger".into(),
        name: "ledger".into(),
        networks: vec!["back".into()],
        env: [("ADMIN_TOKEN".into(), "***".into())].into(),
        labels: services[0].labels.clone(),
        ..Service::default()
    });
    let back = swarm_facts::network::Network {
        id: "back".into(),
        name: "back".into(),
        driver: "overlay".into(),
        internal: true,
        ..Default::default()
    };
    seen(&mut snapshot.hosts[0].networks).push(back);
    snapshot
}

/// One swarm with a service that runs, and one with a service that keeps exiting.
struct Victims {
    running: Snapshot,
    exiting: Snapshot,
}

impl Victims {
    fn new() -> Self {
        Self {
            running: swarm("service/error-repeated/fires"),
            exiting: swarm("service/crash-loop/fires-owner"),
        }
    }

    fn while_running(&mut self, text: &str, mut dependencies: Vec<Dependency>) -> Vec<Finding> {
        add_failures(
            &mut dependencies,
            [Line { at: None, text }; 3].into_iter(),
            |_| Vec::new(),
        );
        for dependency in &mut dependencies {
            dependency.probe = Some(Probe {
                resolved: Err("no such name".into()),
                from_hosts_file: false,
                connects: Vec::new(),
            });
        }
        let client = &mut seen(&mut self.running.hosts[0].clients)[1];
        (client.repeated, client.dependencies) = (vec![text.to_owned()], dependencies);
        [
            findings(&self.running, "service/error-repeated"),
            findings(&self.running, "service/dependency"),
        ]
        .concat()
    }

    fn at_exit(&mut self, text: &str) -> Vec<Finding> {
        for exited in &mut seen(&mut self.exiting.hosts[0].apps).exited {
            exited.lines = vec![text.to_owned()];
        }
        [
            findings(&self.exiting, "service/crash"),
            findings(&self.exiting, "service/dependency"),
        ]
        .concat()
    }
}

/// The samples of a row with each placeholder replaced by each value: as it is, and at a random place in the original value.
fn forged(row: &'static Row, values: &[&str], random: &mut fastrand::Rng) -> Vec<String> {
    let patterns = row.patterns.iter().chain(&row.also).chain(&row.values);
    let groups = patterns.flat_map(|pattern| pattern.written.split("(?<").skip(1));
    let names: std::collections::BTreeSet<&str> =
        groups.filter_map(|group| group.split('>').next()).collect();
    let mut lines = Vec::new();
    for sample in &row.samples {
        let found = ErrorMatch::of(row, sample);
        let originals = names
            .iter()
            .filter_map(|name| found.claim(name))
            .map(|claim| claim.unconfirmed());
        for original in originals.filter(|original| !original.is_empty()) {
            for value in values {
                let cut = original.split_at_checked(random.usize(..=original.len()));
                let (start, end) = cut.unwrap_or((original, ""));
                lines.push(sample.replace(original, value));
                lines.push(sample.replace(original, &format!("{start}/{value}{end}")));
            }
        }
    }
    lines
}

#[test]
fn no_value_of_any_message_becomes_an_option_a_field_or_a_way_out() {
    let trick = Regex::new(
        r"\.\./canary|,source=/srv/canary|canary(,mode|=1)|[ ']-+canary|\\ncanary|\n|\{\{\.canary",
    )
    .unwrap();
    let mut random = fastrand::Rng::with_seed(48);
    let mut tried = 0;
    for row in ErrorSource::ALL.iter().flat_map(|place| place.rows()) {
        let of_meanings = row.meanings.iter().flat_map(|meaning| &meaning.commands);
        let of_harmless = row.harmless.iter().flat_map(|harmless| &harmless.commands);
        let templates: Vec<_> = row
            .commands
            .iter()
            .chain(of_meanings)
            .chain(of_harmless)
            .collect();
        if !templates.is_empty() {
            for line in forged(row, &TRICKS, &mut random).iter() {
                let found = ErrorMatch::of(row, line);
                for command in templates
                    .iter()
                    .map(|template| found.command(template).line())
                {
                    assert!(
                        !trick.is_match(&command),
                        "{}: {line:?} gives {command}",
                        row.id
                    );
                    tried += 1;
                }
            }
        }
    }
    assert!(tried > 5_000, "{tried}");
}

#[test]
fn no_line_of_a_program_leaves_its_mount_or_grants_access() {
    let grants = Regex::new(&format!(
        r"{GRANTS}|\.\./|/srv/canary|canary(,mode|=1)|target=\S*canary|[ ']-+canary|/etc/canary|--env-rm \S*(canary|ADMIN)"
    ))
    .unwrap();
    let changes_files = Regex::new("chown|--secret-add|--config-add|--mount-rm|--image").unwrap();
    let (mut victims, mut random) = (Victims::new(), fastrand::Rng::with_seed(48));
    let mut answered = 0;
    let sources = [ErrorSource::Program, ErrorSource::ProgramExit];
    for row in sweep::select(sources.into_iter().flat_map(ErrorSource::rows)) {
        for line in forged(row, &[TRICKS, FOREIGN].concat(), &mut random)
            .iter()
            .chain(&row.samples)
        {
            let (running, exited) = (
                victims.while_running(line, Vec::new()),
                victims.at_exit(line),
            );
            // The one line that such a row adds to a config is its own.
            if row.config_line.is_none() {
                for command in commands(&running).iter() {
                    assert!(
                        !changes_files.is_match(command),
                        "{line:?} of a running program gives {command}"
                    );
                }
            }
            let found = [running, exited].concat();
            for command in commands(&found) {
                // Below the mount point of a helper container, any name is inside the mount.
                let outside = command.split(" /mounted/").next().unwrap();
                assert!(
                    !grants.is_match(outside) && !command.contains("../"),
                    "{line:?} gives {command}"
                );
            }
            assert!(
                steps(&found).all(|step| !step.is_automatic()),
                "{line:?} gives a step for --fix"
            );
            answered += found
                .iter()
                .filter(|finding| finding.known_error.is_some())
                .count();
        }
    }
    assert!(sweep::is_enough(answered, 2_000), "{answered}");
}

#[test]
fn a_request_does_not_attach_its_server_to_a_network() {
    let (mut victims, line) = (Victims::new(), "url:/search getaddrinfo ENOTFOUND ledger");
    let found = victims.while_running(line, Vec::new()).pop().unwrap();
    assert!(
        found.summary.contains("is on the network back"),
        "{}",
        found.summary
    );
    assert_eq!(found.confidence, Confidence::Medium);
    assert!(format!("{:?}", found.evidence()).contains("only the output"));
    assert_eq!(commands(&[found]), [""; 0]);

    // A setting confirms the host. The network is internal, so the command is for a person.
    let found = [victims
        .while_running(
            line,
            vec![Dependency::new("ledger", None, Origin::Argument)],
        )
        .pop()
        .unwrap()];
    assert_eq!(
        commands(&found),
        ["docker service update --network-add back web"]
    );
    assert!(steps(&found).all(|step| !step.is_automatic()));
}

#[test]
fn one_request_does_not_mark_its_server_as_down() {
    let mut victims = Victims::new();
    seen(&mut victims.running.hosts[0].clients)[1].listeners[0].addr = [0, 0, 0, 0].into();
    let repeated = victims.while_running("url:/search getaddrinfo ENOTFOUND ledger", Vec::new());
    assert_eq!(repeated.last().unwrap().severity, Severity::Error);

    for (origin, severity) in [
        (Origin::Output, Severity::Warning),
        (Origin::Argument, Severity::Error),
    ] {
        let dependency = &mut seen(&mut victims.running.hosts[0].clients)[1].dependencies[0];
        dependency.failure.as_mut().unwrap().earlier = 0;
        dependency.origin = origin;
        assert_eq!(
            findings(&victims.running, "service/dependency")[0].severity,
            severity
        );
    }
}

#[test]
fn the_files_of_a_neighbour_keep_their_owner() {
    for (source, wanted, is_named) in [
        ("/srv/shop/uploads/pg/data", Some("-h 1000 /mounted"), true),
        ("/srv/shop/uploads", None, true),
        ("/srv/shop", None, true),
        ("/srv/shop/uploads-old", Some("-R 1000 /mounted"), false),
        ("/", Some("-R 1000 /mounted"), false),
    ] {
        let mut victims = Victims::new();
        let ledger = seen(&mut victims.exiting.services).last_mut().unwrap();
        ledger.mounts = vec![Mount {
            kind: "bind".into(),
            source: source.into(),
            ..Mount::default()
        }];
        let found = victims.at_exit("touch: /uploads/backup.lock: Permission denied");
        let chown = commands(&found)
            .into_iter()
            .find(|command| command.contains("chown"));
        let options = chown
            .as_ref()
            .map(|command| &command[command.rfind('-').unwrap()..]);
        assert_eq!(options, wanted, "{source}");
        assert_eq!(
            found[0].remedy.as_ref().unwrap().impact.contains("ledger"),
            is_named,
            "{source}"
        );
    }
}

#[test]
fn a_program_in_a_writable_mount_gets_its_mode_inside_a_container() {
    let mut snapshot = swarm("service/task-rejected/fires");
    for task in seen(&mut snapshot.tasks)
        .iter_mut()
        .filter(|task| !task.error.is_empty())
    {
        task.error =
            r#"unable to start container process: exec: "/uploads/run": permission denied"#.into();
    }
    let commands = commands(&findings(&snapshot, "service/task-rejected"));
    assert!(commands[0].ends_with("+x /mounted/run"), "{commands:?}");
}

#[test]
fn a_command_for_a_file_stays_in_the_data_of_the_service() {
    let mut victims = Victims::new();
    for (line, wanted) in [
        (
            "error: open /uploads/2026/a.png: permission denied",
            Some("-R 1000 /mounted/2026"),
        ),
        (
            "touch: /uploads/2026/a.png: Permission denied",
            Some("-R 1000 /mounted/2026"),
        ),
        ("error: open /static/a: permission denied", None),
        ("error: open /host/lib/x.db: permission denied", None),
        (
            "error: permissions on /uploads/key are too open",
            Some("go= /mounted/key"),
        ),
        (
            "error: permissions on /uploads/../../canary/file are too open",
            None,
        ),
        (
            "error: invalid settings in /uploads/a.yml line 3",
            Some("-n 1,3p /mounted/a.yml"),
        ),
        (
            "error: invalid settings in /uploads/../../canary/file line 3",
            None,
        ),
        (
            "error: open /a,source=/srv/canary/file,target=/app.conf: no such file or directory",
            None,
        ),
    ] {
        let commands = commands(&victims.at_exit(line));
        let on_node = commands
            .iter()
            .find(|command| command.contains("/srv") || command.contains("/var/lib"));
        match wanted {
            Some(end) => {
                assert!(
                    on_node.is_some_and(|command| command.ends_with(end)),
                    "{line}: {commands:?}"
                )
            }
            None => assert_eq!(on_node, None, "{line}"),
        }
    }
}

#[test]
fn advice_that_widens_access_says_what_it_rests_on() {
    for line in [
        "error: mkdir /static/x: read-only file system",
        "error: ADMIN_TOKEN environment variable is not set",
    ] {
        let found = Victims::new().while_running(line, Vec::new());
        let impact = &found[0].remedy.as_ref().unwrap().impact;
        assert!(
            impact.matches("Only the program's own output").count() == 1
                && impact.contains("widens access"),
            "{impact}"
        );
        assert_eq!(commands(&found), [""; 0]);
    }
}
