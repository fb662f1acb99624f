//! Writes what `swarm-doctor demo` plays: the facts before and after a repair, and what its plan reads beside them.

use serde_json::Value;
use std::net::SocketAddr;
use std::path::{Path, PathBuf};
use std::time::Duration;
use std::{env, fs};
use swarm_fix::HostRecord;
use swarm_fix::system::System as _;
use swarm_fix::system::real::RealSystem;
use swarm_lab::Node;

/// Where each run of a story saves its facts on the node.
pub(super) const BUNDLE: &str = "/run/facts.tar.zst";

/// `cargo xtask troubles --record demos` names the folder of the recordings in this variable.
const FOLDER_VARIABLE: &str = "SWARM_DOCTOR_DEMOS";

const SWARM_STATE: &str = "/var/lib/docker/swarm";
const FILES: [&str; 2] = [
    "/srv/nifi.properties",
    "/var/lib/docker/swarm/worker/tasks.db",
];
const MANAGER: &str = "192.0.2.1:2377";

/// Keeps the files of a demo until its story has ended well. The doctor does not compile without a whole set.
pub(super) struct Recorder {
    folder: PathBuf,
    files: Vec<(&'static str, Vec<u8>)>,
}

impl Recorder {
    pub(super) fn if_wanted(demo: &str) -> Option<Self> {
        let folder = Path::new(&env::var_os(FOLDER_VARIABLE)?).join(demo);
        Some(Self {
            folder,
            files: Vec::new(),
        })
    }

    pub(super) fn before_repair(&mut self, node: &Node, token: Option<String>) {
        let record = HostRecord {
            token: token.as_deref().map(without_secret),
            ..host_record(node)
        };
        self.files
            .push(("before.tar.zst", node.read_file(BUNDLE).unwrap()));
        self.files
            .push(("host.json.zst", record.to_bytes().unwrap()));
    }

    /// A story without a repair has only these facts.
    pub(super) fn at_the_end(mut self, node: &Node) {
        let name = if self.files.is_empty() {
            "before.tar.zst"
        } else {
            "after.tar.zst"
        };
        self.files.push((name, node.read_file(BUNDLE).unwrap()));

        fs::create_dir_all(&self.folder).unwrap();
        for (name, content) in self.files {
            fs::write(self.folder.join(name), content).unwrap();
        }
    }
}

/// The last part of a join token is its secret, which no plan reads.
fn without_secret(token: &str) -> String {
    let (public, secret) = token.rsplit_once('-').unwrap();
    format!("{public}-{}", "0".repeat(secret.len()))
}

fn host_record(node: &Node) -> HostRecord {
    let mut record = HostRecord::default();
    for path in FILES {
        record
            .files
            .extend(node.read_file(path).map(|content| (path.into(), content)));
    }
    if let Ok(containers) = node.engine_api("/containers/json", None) {
        add_images(&containers, node, &mut record);
        record.answers.insert("/containers/json".into(), containers);
    }
    if let Ok(images) = node.shell("docker image ls --format '{{.Repository}}:{{.Tag}}'", &[]) {
        for image in images.lines() {
            add_answer(format!("/images/{image}/json"), node, &mut record);
        }
    }

    let state = PathBuf::from(format!("/proc/{}/root{SWARM_STATE}", node.pid1().unwrap()));
    let system = RealSystem::of_files();
    record.forced_rotations = system.forced_rotations(&state).ok();
    record.impacts_of_return = system.impacts_of_return(&state, None).unwrap_or_default();
    record.stranded_data = system.data_on_other_managers(&state).ok();

    add_greeting(node, &mut record);
    record
}

fn add_images(containers: &Value, node: &Node, record: &mut HostRecord) {
    for container in containers.as_array().unwrap() {
        add_answer(
            format!("/images/{}/json", container["ImageID"].as_str().unwrap()),
            node,
            record,
        );
    }
}

fn add_answer(path: String, node: &Node, record: &mut HostRecord) {
    record
        .answers
        .extend(node.engine_api(&path, None).map(|answer| (path, answer)));
}

/// A plan compares the token with the root CA that the manager sends.
fn add_greeting(node: &Node, record: &mut HostRecord) {
    let manager: SocketAddr = MANAGER.parse().unwrap();
    let greet = || {
        let runtime = tokio::runtime::Builder::new_current_thread()
            .enable_all()
            .build()?;
        Ok(runtime.block_on(swarm_collect::greet(manager, Duration::from_secs(10))))
    };
    let greeting = node.in_network(greet).unwrap();

    record.greetings.insert(manager, greeting);
}
