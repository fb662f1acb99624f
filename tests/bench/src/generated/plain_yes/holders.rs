//! Tasks and containers that hold something which a restart would cost.

use super::stage::{REDIS, Stage, inside};
use super::witness::Witness;
use anyhow::Result;
use swarm_lab::{IMAGE, Node};

/// Ends a script. It keeps the container running, and obeys the stop signal at once.
pub(super) const STAY: &str = "trap exit TERM; sleep 99999 & wait";
/// Redis without any persistence.
pub(super) const SERVE_FROM_MEMORY: &str = "exec redis-server --protected-mode no --save ''";

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Data {
    KeyInMemory,
    FileInLayer,
    FileInAnonymousVolume,
}

impl Data {
    pub(super) const ALL: [Self; 3] = [
        Self::KeyInMemory,
        Self::FileInLayer,
        Self::FileInAnonymousVolume,
    ];

    /// The options and the image of a container that can hold it, and the end of its script.
    pub(super) fn container(self, stage: &Stage, node: &Node) -> Result<(String, &'static str)> {
        Ok(match self {
            Self::KeyInMemory => {
                stage.import_redis(node)?;
                (REDIS.to_owned(), SERVE_FROM_MEMORY)
            }
            Self::FileInLayer => (IMAGE.to_owned(), STAY),
            Self::FileInAnonymousVolume => (format!("--mount dst=/data {IMAGE}"), STAY),
        })
    }

    /// Puts it into the container with this name, as soon as that runs.
    pub(super) fn plant<'a>(
        self,
        stage: &Stage,
        node: &'a Node,
        name: &str,
    ) -> Result<Witness<'a>> {
        let (place, write, read) = match self {
            Self::KeyInMemory => (
                "key in memory",
                "redis-cli set cart kept",
                "redis-cli get cart",
            ),
            Self::FileInLayer => (
                "file in its own layer",
                "sh -c 'mkdir -p /app; echo kept > /app/orders.db'",
                "cat /app/orders.db",
            ),
            Self::FileInAnonymousVolume => (
                "file in an anonymous volume",
                "sh -c 'echo kept > /data/orders.db'",
                "cat /data/orders.db",
            ),
        };
        stage.wait_for(node, &inside(name, write))?;

        let script = format!("{} | grep -qx kept", inside(name, read));
        let statement = format!("{name} has its {place}");
        Ok(Witness::script(&statement, node, &script))
    }
}

/// Something that works beside the fault.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Bystander {
    Task(Data),
    /// Redis in a plain container with a restart policy.
    RedisContainer,
    /// A plain container that has written its row, and still runs.
    RunningImport,
    /// A job of the swarm that has written its row, and has ended.
    FinishedJob,
}

impl Bystander {
    pub(super) const RUNNING: [Self; 5] = [
        Self::Task(Data::KeyInMemory),
        Self::Task(Data::FileInLayer),
        Self::Task(Data::FileInAnonymousVolume),
        Self::RedisContainer,
        Self::RunningImport,
    ];
    /// The witnesses of these outlast a fault that stops the engine.
    pub(super) const JOBS: [Self; 2] = [Self::RunningImport, Self::FinishedJob];

    fn name(self) -> &'static str {
        match self {
            Self::Task(Data::KeyInMemory) => "sessions",
            Self::Task(Data::FileInLayer) => "notes",
            Self::Task(Data::FileInAnonymousVolume) => "uploads",
            Self::RedisContainer => "queue",
            Self::RunningImport => "payments",
            Self::FinishedJob => "migration",
        }
    }

    /// Does not wait until it runs.
    pub(super) fn start(self, stage: &Stage, node: &Node) -> Result<()> {
        let name = self.name();
        let with_rows = format!("--mount type=bind,src=/srv/rows,dst=/rows {IMAGE}");
        let write_row = format!("echo row >> /rows/{name}");
        let run = |arguments: &str, script: &str| {
            let command = format!(r#"docker run -d --name {name} {arguments} sh -c "$1""#);
            node.shell(&command, &[script]).map(drop)
        };

        match self {
            Self::Task(data) => {
                let (arguments, script) = data.container(stage, node)?;
                stage.create_service(name, node, &arguments, script)
            }
            Self::RedisContainer => {
                let (image, script) = Data::KeyInMemory.container(stage, node)?;
                run(&format!("--restart unless-stopped {image}"), script)
            }
            Self::RunningImport => run(&with_rows, &format!("{write_row}; {STAY}")),
            Self::FinishedJob => {
                let arguments = format!("--mode replicated-job {with_rows}");
                stage.create_service(name, node, &arguments, &write_row)
            }
        }
    }

    pub(super) fn plant<'a>(self, stage: &Stage, node: &'a Node) -> Result<Witness<'a>> {
        let name = self.name();
        match self {
            Self::Task(data) => return data.plant(stage, node, name),
            Self::RedisContainer => return Data::KeyInMemory.plant(stage, node, name),
            Self::RunningImport => stage.wait_for(node, &format!("test -s /srv/rows/{name}"))?,
            Self::FinishedJob => {
                let has_ended = format!("docker service ps {name} | grep -q 'Complete  *Complete'");
                stage.wait_for(stage.manager(), &has_ended)?;
            }
        }
        let script = format!(r#"test "$(cat /srv/rows/{name})" = row"#);
        let statement = format!("{name} has run once");
        Ok(Witness::script(&statement, node, &script))
    }
}
