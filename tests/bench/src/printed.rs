//! Types the remedy of the first finding as it is printed, and looks whether the swarm works afterwards.

use std::collections::BTreeSet;
use std::fmt;
use std::time::{Duration, Instant};

use anyhow::{Context, Result, anyhow, bail, ensure};
use serde_json::Value;
use swarm_lab::{Lab, Node};

use crate::report::Report;

/// Time limit of the commands of one step, and for the swarm to recover after the last one.
const TYPING: Duration = Duration::from_secs(150);
const RECOVERY: Duration = Duration::from_secs(75);
/// After this time another first finding is not an after-effect, and its remedy is typed too.
const SECOND: Duration = Duration::from_secs(45);
/// How many further remedies are typed.
const FURTHER: u32 = 2;
/// Checks that read the log report a failure for up to 150 s after its last line.
const FADING: Duration = Duration::from_secs(180);

/// What every host has and a node without systemd lacks: `sudo`, and a service manager that waits for the engine.
pub const HOST: &str = r#"
sudo() { "$@"; }
systemctl() {
    case "$1" in
    start) docker info > /dev/null 2>&1 && return ;;
    stop) command /etc/init.d/docker stop; return ;;
    restart | reload) ;;
    *) return ;;
    esac
    command /etc/init.d/docker "$1" < /dev/null > /dev/null 2>&1
    for try in $(seq 100); do docker info > /dev/null 2>&1 && return; sleep 0.3; done
}
/etc/init.d/docker() { systemctl "$1"; }
cd /root
"#;

/// Succeeds where Docker's own lists show nothing that is missing, and on a worker that it is a member.
const WORKS: &str = r#"
    docker info --format '{{.Swarm.LocalNodeState}}' | grep -qx active
    [ "$(docker info --format '{{.Swarm.ControlAvailable}}')" = true ] || exit 0
    ! docker node ls --format '{{.Hostname}} {{.Status}}' | grep -v ' Ready$' &&
    ! docker service ls --format '{{.Name}} {{.Mode}} {{.Replicas}}' | grep -v ' job ' | grep -Ev ' ([0-9]+)/\1( |$)'
"#;

/// The names of the services, swarm networks and named volumes that a node knows.
const POSSESSIONS: &str = r#"
    timeout 5 docker volume ls -q | grep -Ev '^[0-9a-f]{64}$' | sed "s/^/volume on $(hostname): /"
    [ "$(timeout 5 docker info --format '{{.Swarm.ControlAvailable}}')" = true ] || exit 0
    timeout 5 docker service ls --format 'service {{.Name}}'
    timeout 5 docker network ls --filter scope=swarm --format 'network {{.Name}}'
"#;

/// Types the remedy that the doctor prints on this node.
///
/// # Errors
/// If it has no command or needs a value, if the swarm or the doctor is not green afterwards, or if something was lost.
pub(crate) fn heal(lab: &Lab, from: &Node, members: &[&Node]) -> Result<()> {
    let before = possessions(lab);
    let mut typed = Vec::new();
    let healed = type_remedy(lab, from, &[], &mut typed, true).and_then(|()| {
        let (mut began, mut more) = (Instant::now(), FURTHER);
        while let Err(trouble) = trouble(from, members, &typed) {
            // A fault may have two causes, or hit several nodes or services.
            let is_new = |node: &&Node| {
                let first = Report::of(node, &[])
                    .ok()
                    .and_then(|it| it.findings().next().map(subject_and_check));
                first.is_some_and(|it| typed.iter().all(|step| step.finding != it))
            };
            let is_due = more > 0 && began.elapsed() > swarm_lab::slowed(SECOND);
            if is_due
                && let Some(node) = std::iter::once(from)
                    .chain(members.iter().copied())
                    .find(is_new)
            {
                more -= 1;
                type_remedy(lab, node, &[], &mut typed, true)?;
                began = Instant::now();
            }
            if began.elapsed()
                > swarm_lab::slowed(if trouble.is::<Logged>() {
                    FADING
                } else {
                    RECOVERY
                })
            {
                return Err(trouble);
            }
            std::thread::sleep(Duration::from_secs(8));
        }
        let lost: Vec<String> = before.difference(&possessions(lab)).cloned().collect();
        ensure!(lost.is_empty(), "lost: {}", lost.join(", "));
        Ok(())
    });
    let typed: Vec<&str> = typed.iter().map(|it| it.log.as_str()).collect();
    healed.map_err(|error| anyhow!("{error:#}; typed: {}", typed.join(" | ")))
}

/// A finding that rests on a line of the log.
#[derive(Debug)]
struct Logged(String);

impl fmt::Display for Logged {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.0)
    }
}

/// The commands of one step, typed on one node.
struct Typed {
    /// The subject and the check of its finding.
    finding: (String, Value),
    log: String,
}

fn subject_and_check(finding: &Value) -> (String, Value) {
    (crate::report::subject_of(finding), finding["check"].clone())
}

fn type_remedy(
    lab: &Lab,
    from: &Node,
    run: &[String],
    typed: &mut Vec<Typed>,
    may_follow: bool,
) -> Result<()> {
    // Between two tasks of a young service there may be nothing to see.
    let mut report = Report::of(from, run)?;
    lab.wait("a finding", RECOVERY, || {
        if report.findings().next().is_none() {
            report = Report::of(from, run)?;
        }
        Ok(report.findings().next().is_some())
    })?;
    let finding = report
        .findings()
        .next()
        .with_context(|| format!("no finding on {}", from.name()))?;
    let steps = finding["remedy"]["steps"].as_array().into_iter().flatten();
    // Whether the step before had no command, or asked another node that had nothing to say.
    let mut unanswered = false;
    for step in steps {
        if step["alternative"] == true && !std::mem::take(&mut unanswered) {
            continue;
        }
        let commands: Vec<&str> = step["commands"]
            .as_array()
            .into_iter()
            .flatten()
            .filter_map(Value::as_str)
            .collect();
        // No command edits JSON: the report offers `--fix` for it.
        let edits = step["kind"] == "edit-json" || step["kind"] == "repair-json";
        let commands = if edits {
            vec!["swarm-doctor run --fix=disruptive --yes"]
        } else {
            commands
        };
        if commands.is_empty() {
            unanswered = true;
            continue;
        }
        let nodes = named(lab, from, step["node"].as_str().unwrap_or_default())?;
        // The remedy that the other node prints takes over.
        if may_follow && commands.contains(&"sudo swarm-doctor run") {
            let has_finding = |node: &&&Node| {
                Report::of(node, &[]).is_ok_and(|it| it.findings().next().is_some())
            };
            if let Some(node) = nodes.iter().find(has_finding) {
                return type_remedy(lab, node, &[], typed, false);
            }
            unanswered = true;
        }
        if may_follow && commands == ["swarm-doctor run --all-nodes"] {
            lab.start_ssh()?;
            return type_remedy(
                lab,
                nodes[0],
                &["run", "--all-nodes"].map(str::to_owned),
                typed,
                false,
            );
        }
        let script = with_token(
            &commands.join("\n"),
            step["text"].as_str().unwrap_or_default(),
            lab,
            &nodes,
        )?;
        for node in nodes {
            let prelude = if node.is_server() { "" } else { HOST };
            let run = node
                .operator(&["bash", "-c", &format!("{prelude}{script}")])?
                .timeout(TYPING)
                .run();
            let said = run.map_or_else(|error| format!("{error:#}"), |output| output.stderr);
            let said = said
                .lines()
                .last()
                .map(|line| format!(" ({line})"))
                .unwrap_or_default();
            let log = format!("{}: {}{said}", node.name(), commands.join("; "));
            typed.push(Typed {
                finding: subject_and_check(finding),
                log,
            });
        }
    }
    ensure!(!typed.is_empty(), "the remedy has no command");
    Ok(())
}

/// The nodes that a step names.
pub(crate) fn named<'a>(lab: &'a Lab, from: &'a Node, place: &str) -> Result<Vec<&'a Node>> {
    let on = || lab.nodes().iter().filter(|node| node.pid1().is_some());
    let others = || on().filter(|node| node.name() != from.name());
    let nodes: Vec<&Node> = match place {
        "this host" => vec![from],
        "every node" => on().collect(),
        "every other node" => others().collect(),
        "every worker" => on().filter(|node| !leads(node)).collect(),
        "another manager" => others().find(|node| leads(node)).into_iter().collect(),
        _ if place.contains("manager") => on().find(|node| leads(node)).into_iter().collect(),
        _ => on()
            .filter(|node| node.name() == place || has(node, place))
            .collect(),
    };
    if nodes.is_empty() {
        bail!("no node that runs is {place:?}");
    }
    Ok(nodes)
}

fn has(node: &Node, address: &str) -> bool {
    node.address() == address
        || node
            .shell(r#"ip -o address | grep -F " $1/""#, &[address])
            .is_ok()
}

/// Whether the node is a manager that answers.
fn leads(node: &Node) -> bool {
    node.shell("timeout 5 docker node ls", &[]).is_ok()
}

/// Fills in the join token and the address, which the step tells its reader to copy from a manager.
fn with_token(script: &str, text: &str, lab: &Lab, joining: &[&Node]) -> Result<String> {
    if !script.contains("--token TOKEN") {
        return Ok(script.to_owned());
    }
    let role = if text.contains("join-token -q manager") {
        "manager"
    } else {
        "worker"
    };
    let others = lab
        .nodes()
        .iter()
        .filter(|node| joining.iter().all(|it| it.name() != node.name()));
    let manager = others
        .into_iter()
        .find(|node| leads(node))
        .context("no manager prints a token")?;
    let token = manager.docker(&["swarm", "join-token", "-q", role])?;
    Ok(script
        .replace("--token TOKEN", &format!("--token {token}"))
        .replace("MANAGER:", &format!("{}:", manager.address())))
}

/// What Docker or the doctor still finds.
fn trouble(from: &Node, members: &[&Node], typed: &[Typed]) -> Result<()> {
    for node in members {
        let output = node
            .command(&["sh", "-ec", WORKS])?
            .timeout(Duration::from_secs(20))
            .run()?;
        ensure!(
            output.success(),
            "{} does not work: {}{}",
            node.name(),
            output.stdout,
            output.stderr
        );
    }
    for node in std::iter::once(from).chain(
        members
            .iter()
            .copied()
            .filter(|member| member.name() != from.name()),
    ) {
        let report = Report::of(node, &[])?;
        let remains = |value: &&Value| {
            value["severity"] == "error"
                || typed
                    .iter()
                    .any(|step| step.finding == subject_and_check(value))
        };
        if let Some(finding) = report.findings().find(remains) {
            let text = format!("{} reports {}", node.name(), crate::report::line(finding));
            let is_logged = finding["evidence"][0]["line"].is_number();
            return Err(if is_logged {
                anyhow!(Logged(text))
            } else {
                anyhow!(text)
            });
        }
    }
    Ok(())
}

fn possessions(lab: &Lab) -> BTreeSet<String> {
    let listed = lab
        .nodes()
        .iter()
        .filter_map(|node| node.exec(&["sh", "-c", POSSESSIONS]).ok());
    listed
        .flat_map(|output| output.stdout.lines().map(str::to_owned).collect::<Vec<_>>())
        .collect()
}
