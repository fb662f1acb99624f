//! What all stories have in common: a swarm with a shop, an operator who asks the doctor, and a client outside.

mod all_nodes;
mod recording;
mod terminal;

use recording::Recorder;
use serde_json::Value;
use std::cell::{Cell, RefCell};
use std::time::Duration;
use swarm_lab::{Lab, Node};

/// How long the swarm may take to show a fault or its repair. The lab triples it in the guest.
const PATIENCE: Duration = Duration::from_secs(90);

/// The nodes of a guest share one CPU, so the doctor gets three times its usual time limit.
const TIMEOUT: (&str, &str) = ("SWARM_DOCTOR_TIMEOUT", "6s");

/// Succeeds if four requests to each address are answered, and by both replicas of the shop.
const BUY: &str = r#"for address; do
    url=http://$address/
    answers=$(curl -fsS -m 3 --fail-early -H 'Connection: close' "$url" "$url" "$url" "$url")
    [ "$(echo "$answers" | sort -u | wc -l)" = 2 ]
done"#;

pub(crate) const NODE1: &str = "192.0.2.1";
pub(crate) const NODE2: &str = "192.0.2.2";

/// node1 is a manager, node2 a worker or a second manager, and node3 a client outside the swarm.
pub(crate) struct Story {
    lab: Lab,
    recorder: RefCell<Option<Recorder>>,
    /// How often all nodes were saved.
    moments: Cell<usize>,
}

/// What the first answer of the doctor has to say.
pub(crate) struct Cause<'a> {
    pub(crate) topic: &'a str,
    pub(crate) check: &'a str,
    /// Words of its summary.
    pub(crate) says: &'a str,
}

impl Cause<'_> {
    fn assert_is_first(&self, report: &Value) {
        let first = &report["findings"][0];
        assert_eq!(first["check"], self.check, "{}", report["findings"]);
        assert!(
            first["summary"].as_str().unwrap().contains(self.says),
            "{first}"
        );
    }
}

impl Story {
    /// A manager and a worker, on which the shop works.
    pub(crate) fn begin() -> Self {
        Self::without_shop(1).with_shop()
    }

    /// The same with two managers.
    pub(crate) fn with_two_managers() -> Self {
        Self::without_shop(2).with_shop()
    }

    pub(crate) fn without_shop(managers: usize) -> Self {
        assert!(
            swarm_lab::balances(),
            "this kernel has no IPVS; run `cargo xtask troubles`"
        );
        let builder = Lab::builder()
            .managers(managers)
            .workers(2 - managers)
            .nodes(1);
        let story = Self {
            lab: builder.up().unwrap(),
            recorder: RefCell::default(),
            moments: Cell::default(),
        };

        for name in ["node1", "node2"] {
            story
                .node(name)
                .install(&swarm_harness::built_doctor())
                .unwrap();
        }
        story.node("node3").stop_engine().unwrap();
        story
    }

    pub(crate) fn with_shop(self) -> Self {
        self.deploy("shop", include_str!("../stacks/shop.yml"));
        self.client_can_buy_at(&[NODE1, NODE2]);
        self
    }

    pub(crate) fn lab(&self) -> &Lab {
        &self.lab
    }

    pub(crate) fn node(&self, name: &str) -> &Node {
        self.lab.node(name)
    }

    pub(crate) fn deploy(&self, stack: &str, text: &str) {
        self.node("node1")
            .write_file(&format!("/srv/{stack}.yml"), text)
            .unwrap();
        self.on(
            "node1",
            &format!("docker stack deploy --resolve-image never -c /srv/{stack}.yml {stack}"),
        );
    }

    /// Runs a script that has to succeed, and returns its output.
    pub(crate) fn on(&self, node: &str, script: &str) -> String {
        println!("{node}$ {script}");
        self.node(node).shell(script, &[]).unwrap()
    }

    /// Waits until a script succeeds.
    pub(crate) fn until(&self, node: &str, what: &str, script: &str) {
        self.until_within(PATIENCE, node, what, script);
    }

    pub(crate) fn until_within(&self, limit: Duration, node: &str, what: &str, script: &str) {
        let succeeds = || self.node(node).shell(script, &[]).map(|_| true);
        self.lab.wait(what, limit, succeeds).unwrap();
        println!("{node} sees: {what}");
    }

    /// Takes node2 out of the swarm, as if it had never joined.
    pub(crate) fn remove_worker(&self) {
        self.on("node2", "docker swarm leave");
        self.until("node1", "no old entry", "docker node rm --force node2");
    }

    /// Lets node2 join as a worker, and returns whether the engine accepts that.
    pub(crate) fn join_worker(&self) -> bool {
        let token = self.on("node1", "docker swarm join-token -q worker");
        let join = ["swarm", "join", "--token", &token, NODE1];
        self.node("node2").docker(&join).is_ok()
    }

    /// Gives a node another address while its engine is stopped, as a reboot with a new lease does.
    pub(crate) fn renumber(&self, node: &str, address: &str) {
        self.node(node).stop_engine().unwrap();
        self.on(
            node,
            &format!("ip addr flush dev eth0; ip addr add {address}/24 dev eth0"),
        );
        self.node(node).start_engine(&[]).unwrap();
    }

    pub(crate) fn client_can_buy_at(&self, addresses: &[&str]) {
        let succeeds = || self.node("node3").shell(BUY, addresses).map(|_| true);
        self.lab
            .wait("answer of both replicas", PATIENCE, succeeds)
            .unwrap();
        println!("the client gets answers of both replicas at {addresses:?}");
    }

    pub(crate) fn client_fails_at(&self, address: &str) {
        assert!(
            self.node("node3").shell(BUY, &[address]).is_err(),
            "the shop works at {address}"
        );
        println!("the client fails at {address}");
    }

    /// Makes the next diagnosis and repair the recording of this demo, if recordings are wanted.
    pub(crate) fn record_as(&self, demo: &str) {
        *self.recorder.borrow_mut() = Recorder::if_wanted(demo);
    }

    /// Asks `run`, and then the topic. Each is asked once, and has to name the cause first.
    pub(crate) fn doctor_names(&self, node: &str, cause: &Cause<'_>) {
        let plain = self.examine(node, &[]);
        self.save_all_nodes();
        if let Some(recorder) = &mut *self.recorder.borrow_mut() {
            recorder.before_repair(self.node(node), self.token_for(node));
        }

        for report in [plain, self.examine(node, &[cause.topic])] {
            cause.assert_is_first(&report);
        }
    }

    /// Asks `run` once. It has to find neither an error nor a warning.
    pub(crate) fn doctor_finds_nothing(&self, node: &str) {
        let report = self.examine(node, &[]);
        let findings = report["findings"].as_array().unwrap();
        assert!(
            findings.iter().all(|finding| finding["severity"] == "info"),
            "{findings:?}"
        );

        if let Some(recorder) = self.recorder.borrow_mut().take() {
            recorder.at_the_end(self.node(node));
        }
    }

    /// The report of one run as JSON. What the operator would read is printed.
    pub(crate) fn examine(&self, node: &str, words: &[&str]) -> Value {
        println!("{node}$ swarm-doctor run {}", words.join(" "));
        self.node(node).remove_file(recording::BUNDLE).unwrap();

        let run = [
            "swarm-doctor",
            "run",
            "--save",
            recording::BUNDLE,
            "--report",
            "json=/run/report.json",
        ];
        let command = self.node(node).command(&[&run, words].concat()).unwrap();
        let output = command.env(TIMEOUT.0, TIMEOUT.1).run().unwrap();
        println!("{}{}", output.stdout, output.stderr);

        serde_json::from_slice(&self.node(node).read_file("/run/report.json").unwrap()).unwrap()
    }

    /// The join token, which the operator of a worker gets from the manager.
    fn token_for(&self, node: &str) -> Option<String> {
        let ask = || {
            self.node("node1")
                .docker(&["swarm", "join-token", "-q", "worker"])
                .unwrap()
        };
        (node != "node1").then(ask)
    }

    /// Runs `run --fix` at a terminal. The operator agrees to one plan, and the doctor has to call it fixed.
    pub(crate) fn operator_fixes(&self, node: &str, options: &str) -> String {
        let command = format!(
            "NO_COLOR=1 {}={} swarm-doctor run --fix {options}",
            TIMEOUT.0, TIMEOUT.1
        );
        println!("{node}$ {command}");
        let screen = terminal::converse(self.node(node), &command, self.token_for(node).as_deref());
        println!("{screen}");

        assert!(
            screen.lines().any(|line| line.starts_with("Fixed 1")),
            "nothing is called fixed"
        );
        screen
    }
}
