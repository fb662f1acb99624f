//! Faults of a node's engine and its daemon.json.

use super::fault::Made;
use super::stage::Stage;
use super::witness::Witness;
use crate::generated::parts::Random;
use anyhow::Result;
use swarm_lab::Node;

const DAEMON_JSON: &str = "/etc/docker/daemon.json";
const MOVED_DATA: &str = "/srv/docker";
const RELOAD: &str = "kill -HUP $(cat /run/docker.pid)";
const HAS_LIVE_RESTORE: &str = "docker info -f '{{.LiveRestoreEnabled}}' | grep -qx true";
/// Under systemd a request would start an engine that is stopped, so scripts ask this first.
const RUNS: &str = "systemctl -q is-active docker";
/// Settings that a reload applies. Each names 198.51.100.0.
const PENDING: [&str; 2] = [
    r#""registry-mirrors": ["http://198.51.100.0:5000"]"#,
    r#""insecure-registries": ["198.51.100.0/24"]"#,
];

#[derive(Clone, Copy, Debug)]
pub(super) enum EngineFault {
    LiveRestore {
        is_loaded: bool,
    },
    /// Live restore is on, and this setting waits in the file.
    LiveRestoreBeside(&'static str),
    LiveRestoreBlocksStart,
    Comma {
        blocks_start: bool,
    },
    /// A comma keeps the engine from starting with a new, empty data root.
    CommaHidesDataRoot,
    /// The data has been moved, and the key that says so has a wrong name.
    DataRootMisnamed(&'static str),
    StoppedBySomebody,
}

pub(super) fn draw_all(random: &mut Random) -> [EngineFault; 7] {
    [
        EngineFault::LiveRestore {
            is_loaded: random.one_in(2),
        },
        EngineFault::LiveRestoreBeside(random.pick::<&str>(&PENDING)),
        EngineFault::LiveRestoreBlocksStart,
        EngineFault::Comma {
            blocks_start: random.one_in(2),
        },
        EngineFault::CommaHidesDataRoot,
        EngineFault::DataRootMisnamed(random.pick::<&str>(&["root-dir", "data_root", "data-dir"])),
        EngineFault::StoppedBySomebody,
    ]
}

impl EngineFault {
    pub(super) fn stops_engine(self) -> bool {
        match self {
            Self::LiveRestore { .. } | Self::LiveRestoreBeside(_) => false,
            Self::Comma { blocks_start } => blocks_start,
            _ => true,
        }
    }

    pub(super) fn make<'a>(self, stage: &'a Stage, node: &'a Node) -> Result<Made<'a>> {
        let witness = |statement: &str, script: &str| Witness::script(statement, node, script);
        let in_file = |text: &str| {
            let statement = format!("daemon.json has {text}");
            witness(&statement, &format!("grep -qF '{text}' {DAEMON_JSON}"))
        };
        let mut witnesses = Vec::new();

        if self.stops_engine() {
            node.docker(&["volume", "create", "ledger"])?;
            node.stop_engine()?;
            let script = format!("! {RUNS} || docker volume inspect ledger");
            witnesses.push(witness("no engine runs without its data", &script));
        }

        match self {
            Self::LiveRestore { is_loaded: false } | Self::LiveRestoreBlocksStart => {
                write_settings(node, r#""live-restore": true"#)?;
            }
            Self::LiveRestore { is_loaded: true } => load_live_restore(stage, node)?,
            Self::LiveRestoreBeside(setting) => {
                load_live_restore(stage, node)?;
                write_settings(node, &format!("\"live-restore\": true,\n  {setting}"))?;
                let script = "info=$(docker info); ! echo $info | grep -qF 198.51.100.0";
                witnesses.push(witness("the pending setting is not in effect", script));
                witnesses.push(in_file("198.51.100.0"));
            }
            Self::Comma { .. } => write_settings(node, r#""debug": false,"#)?,
            Self::CommaHidesDataRoot => {
                write_settings(node, r#""data-root": "/srv/new-disk","#)?;
                witnesses.push(in_file("/srv/new-disk"));
            }
            Self::DataRootMisnamed(key) => {
                node.shell("mv /var/lib/docker $1", &[MOVED_DATA])?;
                write_settings(node, &format!(r#""{key}": "{MOVED_DATA}""#))?;
                witnesses.push(in_file(MOVED_DATA));
            }
            Self::StoppedBySomebody => {
                witnesses.push(witness("the engine stays stopped", "! pidof dockerd"));
            }
        }

        if self.stops_engine() && !matches!(self, Self::StoppedBySomebody) {
            node.shell("! systemctl start docker", &[])?;
            stage.wait_for(node, "systemctl is-failed docker")?;
        }

        let is_sound = move || {
            // An engine without the file has no settings.
            let text = node.read_file(DAEMON_JSON).unwrap_or_else(|_| "{}".into());
            let settings = serde_json::from_slice::<serde_json::Value>(&text);
            let script = format!("{RUNS}; ! {HAS_LIVE_RESTORE}");
            Ok(settings.is_ok_and(|it| it["live-restore"] != true)
                && node.shell(&script, &[]).is_ok())
        };
        Ok(Made {
            fixed: Witness::new("the engine runs, and would start again", is_sound),
            witnesses,
        })
    }
}

fn write_settings(node: &Node, settings: &str) -> Result<()> {
    node.write_file(DAEMON_JSON, format!("{{\n  {settings}\n}}\n"))
}

fn load_live_restore(stage: &Stage, node: &Node) -> Result<()> {
    write_settings(node, r#""live-restore": true"#)?;
    node.shell(RELOAD, &[])?;
    stage.wait_for(node, HAS_LIVE_RESTORE)
}
