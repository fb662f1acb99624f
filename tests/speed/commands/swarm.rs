//! A real swarm that grows. Two cores cannot run thousands of containers, so most tasks wait for a node that does not exist.

use serde_json::{Value, json};
use std::path::Path;
use std::time::Duration;
use swarm_fuzz::Mutator;
use swarm_lab::{Lab, Node};

/// One in so many services has tasks. The others are scaled to 0.
const SERVICES_PER_STACK: usize = 10;
const WAITING_TASKS: usize = 100;
/// A task that has waited for so long counts as stuck, and no longer as starting.
const SETTLING_TIME: Duration = Duration::from_secs(32);

pub(super) const STACK_FILE: &str = "/root/shop.yml";
const STACK: &str = "services:
  web:
    image: lab/busybox:1
    command: httpd -f -p 80
    deploy: {replicas: 2, endpoint_mode: dnsrr}
  worker:
    image: lab/busybox:1
    command: sleep 1d
    environment: {WEB_URL: 'http://web:80'}
    deploy: {mode: global, endpoint_mode: dnsrr}
";

/// A swarm with a shop that works, and one host outside it. node1 is a manager.
pub(super) struct Swarm {
    pub(super) lab: Lab,
    dice: Mutator,
    added: usize,
}

impl Swarm {
    pub(super) fn start(managers: usize, workers: usize, doctor: &Path) -> Self {
        let lab = Lab::builder()
            .managers(managers)
            .workers(workers)
            .nodes(1)
            .up()
            .unwrap();
        for node in lab.nodes() {
            node.install(doctor).unwrap();
            node.install(Path::new("/usr/bin/time")).unwrap();
            node.write_file(STACK_FILE, STACK).unwrap();
        }
        let swarm = Self {
            lab,
            dice: Mutator::new(swarm_harness::sweep::seed()),
            added: 0,
        };
        swarm.outsider().stop_engine().unwrap();
        let deploy = [
            "stack",
            "deploy",
            "--resolve-image=never",
            "-c",
            STACK_FILE,
            "shop",
        ];
        swarm.manager().docker(&deploy).unwrap();
        swarm
    }

    pub(super) fn manager(&self) -> &Node {
        self.lab.node("node1")
    }

    pub(super) fn outsider(&self) -> &Node {
        self.lab.nodes().last().unwrap()
    }

    /// Adds services up to this number, with ten times as many tasks, and waits until the swarm has settled.
    pub(super) fn grow_to(&mut self, services: usize) {
        for number in self.added..services {
            let spec = self.service(number);
            self.manager()
                .engine_api("/services/create", Some(&spec))
                .unwrap();
        }
        self.added = services;

        let last = format!(
            "/tasks?filters=%7B%22label%22%3A%5B%22number={}%22%5D%7D",
            services.saturating_sub(SERVICES_PER_STACK)
        );
        let has_all_tasks = || {
            let tasks = self.manager().engine_api(&last, None)?;
            let is_waiting = |task: &&Value| task["Status"]["Err"].is_string();
            Ok(services == 0
                || tasks.as_array().unwrap().iter().filter(is_waiting).count() == WAITING_TASKS)
        };
        self.lab
            .wait("all tasks", Duration::from_mins(10), has_all_tasks)
            .unwrap();
        std::thread::sleep(SETTLING_TIME);
    }

    fn service(&mut self, number: usize) -> Value {
        let stack = format!("team{}", number / SERVICES_PER_STACK);
        let name = format!("{stack}_{}{number}", self.word());
        let variables = Vec::from_iter(
            (0..4 + self.dice.below(16)).map(|at| format!("SETTING_{at}={}", self.word())),
        );
        let replicas = if number.is_multiple_of(SERVICES_PER_STACK) {
            WAITING_TASKS
        } else {
            0
        };
        json!({
            "Name": name,
            "Labels": {"com.docker.stack.namespace": stack, "number": number.to_string()},
            "Mode": {"Replicated": {"Replicas": replicas}},
            "EndpointSpec": {"Mode": "dnsrr"},
            "TaskTemplate": {
                "Placement": {"Constraints": [format!("node.labels.zone=={}", self.word())]},
                "ContainerSpec": {"Image": "lab/busybox:1", "Command": ["sleep", "1d"], "Env": variables},
            },
        })
    }

    fn word(&mut self) -> String {
        (0..8)
            .map(|_| char::from(b'a' + self.dice.below(26) as u8))
            .collect()
    }
}
