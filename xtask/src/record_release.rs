//! `cargo xtask record-release`: adds the set of a release to `fixtures/releases/`.

use anyhow::{Context as _, Result, ensure};
use std::fs;
use std::path::Path;
use swarm_lab::{Lab, Node};
use swarm_release::{FAULTS, SAMPLES, help_interface, live_interface, offline_interface};

/// Where the set is put together on the node.
const SET: &str = "/root/set";

/// Commands that store a file, with their arguments. The keys in the backup are those of a lab that is then removed.
const STORED: [(&str, &str); 2] = [
    (
        "merge",
        "-f merged.tar.zst node1.tar.zst node2.tar.zst || test -s merged.tar.zst",
    ),
    ("backup", "-f backup.tar.zst"),
];

/// A service whose task has failed, so that `why` and `timeline` have something to tell.
const FAILED_SERVICE: &str = "
docker service create -q -d --no-resolve-image --name ended --constraint node.role==manager --restart-delay 1s --restart-max-attempts 2 lab/busybox:1 false
until [ $(docker service ps ended | grep -c Failed) = 3 ]; do sleep 0.2; done";

/// Leaves the state of notifications with a message that waits, because nothing listens at the URL.
const NOTIFY: &str = r#"
cd $1
swarm-doctor serve --notify $2 --notify-after 1s --fresh 2s --state-dir notify >/dev/null 2>&1 &
trap "kill $!" EXIT
timeout 60 sh -c 'until grep -qs ended notify/notified-*.json; do sleep 0.2; done'"#;

/// A configuration with every key. It ignores the finding of the bundle.
const CONFIGURATION: &str = r#"checks = ["engine/live-restore", "host/disk-full"]
fail-on = "warning"
allow-unknown = true
baseline = "baseline.json"

[severity]
"host/disk-full" = "info"

[threshold]
"host/disk-full" = "1%"

[[ignore]]
check = "engine/live-restore"
subject = "node1"
reason = "planned"
until = 2999-01-31
"#;

pub(crate) fn record_release(name: &str, binary: &Path) -> Result<()> {
    let folder = xtask::root().join("fixtures/releases").join(name);
    record(binary, &xtask::root().join("docs/rules"), &folder)?;
    println!("wrote {}", folder.display());
    Ok(())
}

/// Records what a binary writes and accepts into a new folder. `rules` is the folder with the example rules of the release.
fn record(binary: &Path, rules: &Path, folder: &Path) -> Result<()> {
    ensure!(
        !folder.exists(),
        "{} exists; the set of a release never changes",
        folder.display()
    );
    let program = fs::read(binary).with_context(|| format!("cannot read {}", binary.display()))?;
    let lab = Lab::builder().managers(1).workers(1).up()?;
    for node in lab.nodes() {
        node.write_file("/usr/local/bin/swarm-doctor", program.clone())?;
        node.shell("chmod 755 /usr/local/bin/swarm-doctor; mkdir $1", &[SET])?;
    }
    let node = lab.node("node1");
    write_files(node, lab.node("node2"))?;

    let doctor = |words: &[&str]| node.exec(&[&["env", "-C", SET, "swarm-doctor"], words].concat());
    let mut interface = help_interface(&doctor)?;
    if interface.contains("command rules") {
        for path in fs::read_dir(rules)?
            .map(|entry| Ok(entry?.path()))
            .collect::<Result<Vec<_>>>()?
        {
            if path.extension().is_some_and(|end| end == "toml")
                && let Some(name) = path.file_name()
            {
                node.write_file(&format!("{SET}/rules/{}", name.display()), fs::read(&path)?)?;
            }
        }
        node.shell("swarm-doctor rules lint $1/rules/*", &[SET])?;
    }
    for (command, script) in STORED {
        if interface.contains(&format!("command {command}")) {
            node.shell(&format!("cd {SET}; swarm-doctor {command} {script}"), &[])?;
        }
    }
    if interface.contains("option serve --notify VALUE") {
        node.shell(NOTIFY, &[SET, swarm_release::NOTIFY_URL])?;
    }
    for (file, call) in SAMPLES {
        let printed = doctor(&call.split(' ').collect::<Vec<_>>())?.stdout;
        // An older release may not know the command.
        if !printed.is_empty() {
            node.write_file(&format!("{SET}/{file}"), printed)?;
        }
    }
    interface.extend(offline_interface(&doctor)?);
    interface.extend(live_interface(|words| node.exec(words))?);
    let lines: String = interface.into_iter().map(|line| line + "\n").collect();
    node.write_file(&format!("{SET}/interface.txt"), lines)?;

    for name in node.shell("cd $1; find . -type f", &[SET])?.lines() {
        let path = folder.join(name);
        fs::create_dir_all(path.parent().unwrap_or(folder))?;
        fs::write(path, node.read_file(&format!("{SET}/{name}"))?)?;
    }
    Ok(())
}

/// Bundles before and after a fix, a baseline, a configuration, and in `host/` the receipts with the files that an undo needs.
fn write_files(node: &Node, worker: &Node) -> Result<()> {
    let in_set = |node: &Node, script: &str| node.shell(&format!("cd {SET}; {script}"), &[]);
    let collect = |node: &Node, name: &str| {
        in_set(
            node,
            &format!("swarm-doctor collect --log-lines 20 -f {name}"),
        )
    };
    let [live_restore, _] = FAULTS;
    node.shell(live_restore.make, &[])?;
    collect(node, "node1.tar.zst")?;
    collect(worker, "node2.tar.zst")?;
    node.write_file(
        &format!("{SET}/node2.tar.zst"),
        worker.read_file(&format!("{SET}/node2.tar.zst"))?,
    )?;
    node.write_file(&format!("{SET}/config.toml"), CONFIGURATION)?;
    in_set(
        node,
        "swarm-doctor run --bundle node1.tar.zst engine/live-restore --fail-on never -o json > baseline.json",
    )?;
    for fault in FAULTS {
        node.shell(fault.make, &[])?;
        let fix = node.exec(&["swarm-doctor", "fix", fault.check, "--yes"])?;
        let is_fixed = node.shell(fault.present, &[]).is_err();
        ensure!(
            is_fixed,
            "{} was not fixed: {}{}",
            fault.check,
            fix.stdout,
            fix.stderr
        );
    }
    collect(node, "fixed.tar.zst")?;
    node.shell(FAILED_SERVICE, &[])?;
    collect(node, "service.tar.zst")?;
    in_set(
        node,
        "mkdir host; cp -r --parents /etc/docker/daemon.json /etc/machine-id /var/lib/swarm-doctor/receipts host",
    )?;
    Ok(())
}
