//! The dialogue of `--fix` on a terminal: yes, no, show, quit, and Ctrl-C.

use crate::doctor::install;
use crate::needs_a_lab;
use std::io::Write as _;
use std::process::{Child, ChildStdin, Stdio};
use std::thread::sleep;
use std::time::{Duration, Instant};
use swarm_lab::{Lab, Node};

const FILE: &str = "/etc/docker/daemon.json";
const OLD: &str = "{\n  \"live-restore\": true\n}\n";
const QUESTION: &str = "Apply this fix on node1? [y/n/s/q/?]";

/// A fix on a pseudo-terminal.
pub(super) struct Session<'a> {
    node: &'a Node,
    child: Child,
    keys: ChildStdin,
    seen: usize,
}

impl<'a> Session<'a> {
    fn begin(node: &'a Node) -> Self {
        node.write_file(FILE, OLD).unwrap();
        Self::of(node, "engine/live-restore")
    }

    fn of(node: &'a Node, check: &str) -> Self {
        Self::running(node, &format!("swarm-doctor fix {check}"))
    }

    pub(super) fn running(node: &'a Node, command: &str) -> Self {
        node.remove_file("/var/lib/swarm-doctor").unwrap();
        node.write_file("/run/screen", "").unwrap();
        let words = ["script", "-qefc", command, "/run/screen"];
        let mut command = node.command(&words).unwrap().into_std();
        command
            .stdin(Stdio::piped())
            .stdout(Stdio::null())
            .stderr(Stdio::null());
        let mut child = command.spawn().unwrap();
        let keys = child.stdin.take().unwrap();
        Self {
            node,
            child,
            keys,
            seen: 0,
        }
    }

    /// Waits until this text appears after the previously awaited one.
    pub(super) fn sees(&mut self, words: &str) {
        self.sees_one_of(&[words]);
    }

    /// The same for the first of these texts that appears.
    pub(super) fn sees_one_of<'w>(&mut self, texts: &[&'w str]) -> &'w str {
        let began = Instant::now();
        loop {
            let screen =
                String::from_utf8_lossy(&self.node.read_file("/run/screen").unwrap()).into_owned();
            let rest = screen.get(self.seen..).unwrap_or_default();
            if let Some((at, words)) = texts
                .iter()
                .filter_map(|words| Some((rest.find(words)?, *words)))
                .min()
            {
                self.seen += at + words.len();
                return words;
            }
            assert!(
                began.elapsed() < Duration::from_secs(120),
                "no {texts:?} in {rest}"
            );
            sleep(Duration::from_millis(100));
        }
    }

    /// Waits for the question of a decision, and types the name that it asks for.
    pub(super) fn decides(&mut self, name: &str) {
        self.sees(&format!("Type {name} to confirm"));
        self.types(&format!("{name}\n"));
    }

    pub(super) fn types(&mut self, keys: &str) {
        self.keys.write_all(keys.as_bytes()).unwrap();
        self.keys.flush().unwrap();
    }

    pub(super) fn exit_code(mut self) -> Option<i32> {
        self.child.wait().unwrap().code()
    }

    /// The exit code, and the content of the file afterwards.
    fn ends(mut self) -> (Option<i32>, String) {
        let code = self.child.wait().unwrap().code();
        (
            code,
            String::from_utf8(self.node.read_file(FILE).unwrap()).unwrap(),
        )
    }
}

#[test]
#[ignore = "live: cargo xtask live NAME"]
fn each_answer_of_the_dialogue_has_its_effect() {
    needs_a_lab!();
    let lab = Lab::builder().managers(1).up().unwrap();
    let node = lab.node("node1");
    install(node);
    if !node
        .exec(&["script", "--version"])
        .is_ok_and(|output| output.success())
    {
        swarm_harness::skip("no script, which opens a terminal");
        return;
    }
    let history = || node.exec(&["swarm-doctor", "history"]).unwrap().stdout;

    let mut no = Session::begin(node);
    no.sees(QUESTION);
    no.types("what?\n");
    no.sees(QUESTION);
    no.types("s\n");
    no.sees("Evidence:");
    no.sees(FILE);
    no.sees(QUESTION);
    no.types("n\n");
    assert_eq!(no.ends(), (Some(1), OLD.to_owned()));

    let mut quits = Session::begin(node);
    quits.sees(QUESTION);
    quits.types("q\n");
    assert_eq!(quits.ends(), (Some(1), OLD.to_owned()));

    let mut interrupts = Session::begin(node);
    interrupts.sees(QUESTION);
    interrupts.types("\u{3}");
    assert_eq!(interrupts.ends(), (Some(130), OLD.to_owned()));
    assert!(history().contains("No fixes are recorded"), "{}", history());

    let mut yes = Session::begin(node);
    yes.sees(QUESTION);
    yes.types("yes\n");
    yes.sees("Fixed");
    let (code, now) = yes.ends();
    assert_eq!(code, Some(0));
    assert!(!now.contains("true"), "{now}");
    assert!(history().contains("  fixed  "), "{}", history());

    // The doctor picks the receipt, so a yes is not enough.
    node.write_file(FILE, OLD).unwrap();
    let mut undo = Session::running(
        node,
        "swarm-doctor fix engine/live-restore --yes; swarm-doctor undo",
    );
    undo.sees("Type node1 to confirm");
    undo.types("y\n");
    undo.decides("node1");
    assert_eq!(undo.ends(), (Some(0), OLD.to_owned()));
}

#[test]
#[ignore = "live: cargo xtask live NAME"]
fn a_missing_value_is_asked_for_and_written_into_the_stack_file() {
    const STACK: &str = r#"version: "3.8"
services:
  mail:
    image: lab/busybox:1 # pinned
    command: [sh, -c, '[ "$$SMTP_HOST" ] && exec sleep 999; echo "error: SMTP_HOST is not set"; exit 1']
    deploy: {endpoint_mode: dnsrr, restart_policy: {delay: 1s}}
"#;
    needs_a_lab!();
    let lab = crate::one_manager::start_manager();
    let node = lab.node("node1");

    let shell = |script: &str| node.shell(script, &[]).unwrap();
    let file = || String::from_utf8(node.read_file("/srv/stack.yml").unwrap()).unwrap();
    let answered = |names_file: bool| {
        shell(
            "until swarm-doctor run -o short | grep -q 'crash-loop.*SMTP_HOST=VALUE'; do sleep 1; done",
        );
        let option = if names_file {
            "--stack /srv/stack.yml"
        } else {
            ""
        };
        let mut session = Session::running(
            node,
            &format!("cd /srv; swarm-doctor fix crash-loop {option}"),
        );
        session.sees("Value of SMTP_HOST");
        session.types("localhost\n");
        if !names_file {
            session.sees("Add the change of shop_mail to /srv/stack.yml too?");
            session.types("y\n");
        }
        session.sees("SMTP_HOST: (none)");
        session.sees("Apply this fix");
        session
    };
    node.write_file("/srv/stack.yml", STACK).unwrap();
    shell("docker stack deploy --resolve-image never -c /srv/stack.yml shop");

    let mut late = answered(true);
    shell("docker service update -d --label-add team=mail shop_mail");
    late.decides("shop_mail");
    late.sees("was changed by another program");
    assert_eq!((late.exit_code(), file()), (Some(5), STACK.to_owned()));

    let mut yes = answered(false);
    yes.decides("shop_mail");
    yes.sees("Fixed 1");
    yes.exit_code();
    assert_eq!(
        file(),
        format!("{STACK}    environment:\n      SMTP_HOST: localhost\n")
    );
    assert!(shell("swarm-doctor history").contains("SMTP_HOST: (none)"));
    shell(
        "r=$(ls /var/lib/swarm-doctor/receipts); swarm-doctor undo $r --yes --level disruptive --confirm $r=node1",
    );
    assert_eq!(file(), STACK);
}

#[test]
#[ignore = "live: cargo xtask live NAME"]
fn changes_between_the_plan_and_the_answer_lose_nothing() {
    needs_a_lab!();
    let lab = Lab::builder().managers(1).up().unwrap();
    let node = lab.node("node1");
    install(node);
    if !node
        .exec(&["script", "--version"])
        .is_ok_and(|output| output.success())
    {
        swarm_harness::skip("no script, which opens a terminal");
        return;
    }
    let history = || node.exec(&["swarm-doctor", "history"]).unwrap().stdout;

    // Another program changes the file.
    let mut late = Session::begin(node);
    late.sees(QUESTION);
    let other = OLD.replace('}', ", \"debug\": true }");
    node.write_file(FILE, other.as_str()).unwrap();
    late.types("y\n");
    late.sees("was changed by another program");
    // A started fix that failed has a separate exit code.
    assert_eq!(late.ends(), (Some(5), other));
    assert!(history().contains("  rolled back  "), "{}", history());

    // A second doctor runs at the same time.
    let mut first = Session::begin(node);
    first.sees(QUESTION);
    let second = node
        .exec(&["swarm-doctor", "run", "--fix=safe", "--yes"])
        .unwrap();
    assert_eq!(
        second.status.code(),
        Some(5),
        "{}{}",
        second.stdout,
        second.stderr
    );
    assert!(
        second.stderr.contains("is changing this node"),
        "{}",
        second.stderr
    );
    assert_eq!(
        String::from_utf8(node.read_file(FILE).unwrap()).unwrap(),
        OLD
    );
    first.types("y\n");
    first.sees("Fixed");
    assert_eq!(first.ends().0, Some(0));

    // The engine is killed before the fix sends its request.
    let ingress = "docker network rm ingress <<END\ny\nEND\nuntil ! docker network ls | grep -qw ingress; do sleep 0.1; done";
    node.shell(ingress, &[]).unwrap();
    let mut dies = Session::of(node, "network/ingress-missing");
    dies.sees(QUESTION);
    node.kill_engine().unwrap();
    dies.types("y\n");
    // Without the engine, the subnet that the network gets is unknown.
    dies.decides("ingress");
    dies.sees("the engine does not answer");
    dies.child.kill().unwrap();
    dies.child.wait().unwrap();
    // Whether the request took effect is visible in the engine only.
    assert!(!history().contains("interrupted"), "{}", history());
    node.start_engine(&[]).unwrap();
    // The doctor outlives its terminal until it has cleaned up.
    node.shell("flock -w 30 /var/lib/swarm-doctor/lock true", &[])
        .unwrap();
    let after = node
        .exec(&["swarm-doctor", "run", "--fix=safe", "--yes"])
        .unwrap();
    assert_eq!(
        after.status.code(),
        Some(0),
        "{}{}",
        after.stdout,
        after.stderr
    );
    assert!(
        !node
            .docker(&["network", "ls", "-q", "--filter", "name=ingress"])
            .unwrap()
            .is_empty()
    );
}

#[test]
#[ignore = "live: cargo xtask live NAME"]
fn a_hopeless_update_is_explained_and_ends_early() {
    needs_a_lab!();
    let lab = Lab::builder().managers(1).up().unwrap();
    let node = lab.node("node1");
    install(node);
    let create =
        "create='docker service create -d --no-resolve-image -p mode=host,published=80,target=80'
        $create --name first $1 httpd -f -p 80
        until docker ps -q | grep .; do sleep 1; done
        $create --name second --constraint node.hostname==gone $1 httpd -f -p 80
        until swarm-doctor run service/unschedulable | grep 'second cannot'; do sleep 1; done";
    node.shell(create, &[swarm_lab::IMAGE]).unwrap();
    let agree = || {
        let mut fix = Session::of(node, "service/unschedulable");
        fix.decides("second");
        fix.sees("Waiting for the new tasks of second");
        fix
    };
    let is_pinned = || {
        node.shell(
            "docker service inspect -f '{{json .Spec}}' second | grep gone",
            &[],
        )
        .is_ok()
    };

    let mut fix = agree();
    fix.types("\x03");
    assert_eq!(
        fix.sees_one_of(&["Rolling back: SIGINT", "no node takes"]),
        "Rolling back: SIGINT"
    );
    assert_eq!(fix.exit_code(), Some(130));
    assert!(is_pinned());

    node.shell(
        "until swarm-doctor run service/unschedulable | grep 'second cannot'; do sleep 1; done",
        &[],
    )
    .unwrap();
    let mut fix = agree();
    fix.sees("no node takes the new task of second");
    assert_eq!(fix.exit_code(), Some(5));
    assert!(is_pinned());
}
