//! A fix asks the installed dockerd before and after it changes daemon.json.

use crate::doctor::install;
use crate::{harm, needs_a_lab};
use std::path::Path;
use swarm_lab::{Engine, Lab, Node};

const FILE: &str = "/etc/docker/daemon.json";

/// Writes the file and runs the fix, with the confirmation that it may ask for. Returns the output in one line, and the file afterwards.
fn fix(node: &Node, text: &str) -> (String, String) {
    const CHECK: &str = "engine/daemon-json-refused";
    node.write_file(FILE, text).unwrap();
    let mut said = harm::fix(node, "disruptive", CHECK);
    if let Some(value) = swarm_bench::printed_confirmation(&said) {
        assert_eq!(node.read_file(FILE).unwrap(), text.as_bytes());
        said = harm::fix(node, "disruptive", &format!("{CHECK} --confirm {value}"));
    }
    let file = String::from_utf8(node.read_file(FILE).unwrap()).unwrap();
    (said.split_whitespace().collect::<Vec<_>>().join(" "), file)
}

#[test]
#[ignore = "live: cargo xtask live NAME"]
fn the_installed_dockerd_decides_whether_a_key_is_wrong() {
    needs_a_lab!();
    let lab = Lab::builder().managers(1).engines(&["forky"]).up().unwrap();
    let node = lab.node("node1");
    install(node);
    // As after an upgrade of the package: the running engine is older than the installed one.
    node.stop_engine().unwrap();
    node.install(&Path::new(Engine::find("trixie").unwrap().root()).join("usr/sbin/dockerd"))
        .unwrap();
    node.start_engine(&[]).unwrap();

    let valid_and_wrong = r#"{"ip-forward-no-drop": true, "nosuch-option": ""}"#;
    let (said, file) = fix(node, valid_and_wrong);
    assert!(
        said.contains(r#"dockerd --validate accepts "ip-forward-no-drop""#),
        "{said}"
    );
    assert_eq!(file, valid_and_wrong);

    // Only dockerd knows what a filter has to look like.
    let twice_wrong = r#"{"builder": {"gc": {"policy": [{"filter": "x"}]}}, "nosuch-option": ""}"#;
    let (said, file) = fix(node, twice_wrong);
    assert!(
        said.contains("dockerd --validate rejects the changed file")
            && said.contains("cannot unmarshal"),
        "{said}"
    );
    assert_eq!(file, twice_wrong);

    let (said, file) = fix(node, r#"{"log-level": "warn", "nosuch-option": ""}"#);
    assert!(said.contains("Fixed: "), "{said}");
    assert_eq!(file, r#"{"log-level": "warn"}"#);

    let two_typos = r#"{"insecure-registrys": ["a.example"], "mtuu": 1400}"#;
    let (said, file) = fix(node, two_typos);
    assert!(
        file.contains("insecure-registries") && file.contains(r#""mtu": 1400"#),
        "{said}"
    );

    // Without this key, the engine would start without its data.
    let relied_on = r#"{"root-dir": "/srv/docker"}"#;
    let (said, file) = fix(node, relied_on);
    assert_eq!(file, relied_on, "{said}");
}

/// Options with values that are right, and with values that people get wrong.
const OPTIONS: [(&str, &[&str]); 30] = [
    ("debug", &["true", r#""true""#, "{}"]),
    ("mtu", &["1450", r#""1450""#, "-1"]),
    (
        "dns",
        &[r#"["192.0.2.53"]"#, r#""192.0.2.53""#, r#"["dns.example"]"#],
    ),
    (
        "dns-search",
        &[r#"["example.org"]"#, r#"["."]"#, r#"["a b"]"#],
    ),
    ("labels", &[r#"["a=b"]"#, r#"["a"]"#, r#"["a=b", "a=c"]"#]),
    ("log-level", &[r#""warn""#, r#""warning""#, r#""loud""#]),
    ("log-opts", &[r#"{"max-file": "3"}"#, r#"{"max-file": 3}"#]),
    ("log-opt", &[r#"{"max-file": "3"}"#]),
    ("graph", &[r#""/srv/docker""#]),
    ("data-root", &[r#""/srv/docker""#, "null", "[]"]),
    (
        "hosts",
        &[
            r#"["unix:///run/a.sock"]"#,
            r#"["http://0.0.0.0:2375"]"#,
            r#"["/run/a.sock"]"#,
        ],
    ),
    (
        "registry-mirrors",
        &[r#"["https://mirror.example"]"#, r#"["mirror.example"]"#],
    ),
    (
        "exec-opts",
        &[
            r#"["native.cgroupdriver=systemd"]"#,
            r#"["cgroupdriver=systemd"]"#,
        ],
    ),
    ("default-shm-size", &[r#""64M""#, "64", r#""much""#]),
    (
        "default-address-pools",
        &[
            r#"[{"base": "172.30.0.0/16", "size": 24}]"#,
            r#"[{"base": "172.30.0.0/16", "size": "24"}]"#,
        ],
    ),
    (
        "default-ulimits",
        &[
            r#"{"nofile": {"Name": "nofile", "Hard": 9, "Soft": 9}}"#,
            r#"{"nofile": {"Hard": "9"}}"#,
        ],
    ),
    (
        "runtimes",
        &[r#"{"a": {"path": "/bin/true"}}"#, r#"{"a": "/bin/true"}"#],
    ),
    (
        "proxies",
        &[
            r#"{"no-proxy": "a"}"#,
            r#"{"no-proxy": ["a"]}"#,
            r#"{"noProxy": "a"}"#,
        ],
    ),
    (
        "node-generic-resources",
        &[
            r#"["gpu=a", "gpu=b", "ssd=2"]"#,
            r#"["gpu=a", "gpu=2"]"#,
            r#"["gpu=1", "gpu=2"]"#,
            r#"["gpu=-1"]"#,
            r#"["gpu"]"#,
        ],
    ),
    ("max-concurrent-downloads", &["3", "0", "-1", "1.5"]),
    ("max-download-attempts", &["3", "0", "-1"]),
    ("shutdown-timeout", &["15", "-1", r#""15s""#]),
    (
        "insecure-registries",
        &[
            r#"["a.example:5000"]"#,
            r#"["http://a.example"]"#,
            r#"["ftp://a.example"]"#,
            r#"["a.example:x"]"#,
        ],
    ),
    ("bip", &[r#""172.29.0.1/16""#, "1"]),
    (
        "features",
        &[
            r#"{"containerd-snapshotter": false}"#,
            r#"{"buildkit": "true"}"#,
        ],
    ),
    ("default-cgroupns-mode", &[r#""private""#, r#""shared""#]),
    ("log-format", &[r#""json""#, r#""yaml""#]),
    (
        "host-gateway-ips",
        &[
            r#"["192.0.2.1"]"#,
            r#"["192.0.2.1", "192.0.2.2"]"#,
            r#"["gateway"]"#,
        ],
    ),
    ("firewall-backend", &[r#""iptables""#]),
    ("swarm-raft-election-tick", &["20"]),
];

#[test]
#[ignore = "live: cargo xtask live NAME"]
fn a_generated_file_is_refused_exactly_if_dockerd_refuses_it() {
    needs_a_lab!();
    let lab = Lab::builder()
        .managers(1)
        .engines(&[&crate::newest_engine()])
        .up()
        .unwrap();
    let node = lab.node("node1");
    install(node);
    let mut dice = fastrand::Rng::with_seed(swarm_harness::sweep::seed());

    let (files, mut refused, mut wrong) = (crate::generated_files(), 0, Vec::new());
    for _ in 0..files {
        let count = dice.usize(1..=3);
        let entries = dice
            .choose_multiple(OPTIONS, count)
            .into_iter()
            .map(|(key, values)| {
                let value = if dice.bool() {
                    values[0]
                } else {
                    values[dice.usize(..values.len())]
                };
                format!("{key:?}: {value}")
            });
        let text = format!("{{{}}}\n", Vec::from_iter(entries).join(", "));
        node.write_file("/tmp/daemon.json", text.as_str()).unwrap();

        let dockerd = node
            .exec(&["dockerd", "--validate", "--config-file", "/tmp/daemon.json"])
            .unwrap();
        let doctor = node
            .exec(&["swarm-doctor", "run", "/tmp/daemon.json"])
            .unwrap();
        let said = Vec::from_iter(doctor.stdout.split_whitespace()).join(" ");
        let names_version = said.contains("and later refuse") || said.contains("needs engine 29");
        let is_right = if dockerd.status.success() {
            doctor.status.success()
        } else {
            doctor.status.code() == Some(1) || names_version
        };
        wrong.extend((!is_right).then(|| format!("{text}{}{said}", dockerd.stderr)));
        refused += usize::from(!dockerd.status.success());
    }
    assert!(
        wrong.is_empty(),
        "{} of {files}:\n{}",
        wrong.len(),
        wrong.join("\n")
    );
    assert!((1..files).contains(&refused), "{refused} were refused");
}
