//! Operations that start a process. It has to get what it got before.
//!
//! The forecast compares daemon.json and the unit with the running dockerd, option by option.

use super::{ConditionFacts, UnmetCondition};
use crate::orphans::Orphan;
use serde::{Deserialize, Serialize};
use swarm_checks::engine::log_shows_failed_engine;
use swarm_facts::log::Line;
use swarm_facts::{Host, NodeName, SignedDuration};
use swarm_model::phrase::join_names;

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub(crate) enum Restart {
    /// dockerd stops and starts, with all its containers.
    Engine {
        /// The running units that systemd stops with it. `None` if systemd did not say.
        bound_units: Option<Vec<String>>,
    },
    /// A dockerd that does not run is started.
    StoppedEngine {
        orphans: Vec<Orphan>,
        /// Whether systemd says that its last start has failed, or that it has crashed.
        has_failed: bool,
        /// For how many seconds it has run under systemd.
        lifetime: Option<i64>,
    },
    /// The tasks of this service are replaced.
    Tasks(String),
}

impl Restart {
    pub(super) fn doubt(&self, situation: &ConditionFacts<'_>) -> Option<UnmetCondition> {
        let node = situation.node;
        match self {
            Self::Engine { bound_units: None } => Some(UnmetCondition::new(
                node,
                format!("systemd on {node} did not say which units stop with dockerd"),
            )),
            Self::Engine {
                bound_units: Some(units),
            } if !units.is_empty() => Some(UnmetCondition::new(
                node,
                format!(
                    "systemd on {node} stops {} with dockerd, and the doctor cannot know what that removes",
                    join_names(units)
                ),
            )),
            Self::Engine { .. } => newer_file(situation.host()?, |_| true),
            Self::StoppedEngine {
                orphans,
                has_failed,
                lifetime,
            } => {
                let is_settled = *has_failed
                    || situation.host().is_some_and(|host| {
                        host.log.peek().is_some_and(log_shows_failed_engine)
                            || has_started_with_its_settings(host, *lifetime)
                    });
                if !is_settled {
                    let summary = format!(
                        "somebody has stopped dockerd on {node} and changed its settings since its last start, and may not have finished"
                    );
                    return Some(UnmetCondition::new(node, summary));
                }
                orphans
                    .iter()
                    .find_map(|orphan| doubt_about_orphan(orphan, node))
            }
            Self::Tasks(service) => {
                let mut hosts = situation.ctx.snapshot.hosts.iter();
                hosts.find_map(|host| newer_file(host, |name| name == service))
            }
        }
    }
}

fn doubt_about_orphan(orphan: &Orphan, node: &NodeName) -> Option<UnmetCondition> {
    let name = &orphan.name;
    if orphan.is_auto_removed {
        let summary =
            format!("the start of dockerd on {node} stops {name}, and `--rm` then deletes it");
        return Some(UnmetCondition::new(name, summary));
    }
    Some(changed_since_start(
        &orphan.newer_file.as_ref()?.to_string_lossy(),
        name,
        node,
    ))
}

fn changed_since_start(path: &str, name: &str, node: &NodeName) -> UnmetCondition {
    let summary = format!(
        "{path} on {node} has changed since {name} started, so {name} may not start as it did"
    );
    UnmetCondition::new(name, summary)
}

/// The forecast reports a host whose containers are unknown.
fn newer_file(host: &Host, is_restarted: impl Fn(&str) -> bool) -> Option<UnmetCondition> {
    let inventory = host.inventory.peek()?;
    let tasks = inventory
        .tasks
        .iter()
        .map(|task| (&task.service, &task.newer_file));
    let plain = inventory
        .plain
        .iter()
        .map(|own| (&own.name, &own.newer_file));

    let mut restarted = tasks.chain(plain).filter(|(name, _)| is_restarted(name));
    let (name, path) = restarted.find_map(|(name, path)| Some((name, path.as_ref()?)))?;
    Some(changed_since_start(path, name, &host.name))
}

fn has_started_with_its_settings(host: &Host, lifetime: Option<i64>) -> bool {
    let (Some(engine), Some(file)) = (host.engine.peek(), host.daemon_json.peek()) else {
        return false;
    };
    let written = file
        .as_ref()
        .and_then(|file| file.written)
        .max(engine.unit_written);

    let last_logged = |is_wanted: fn(&Line) -> bool| {
        let mut lines = host.log.peek().into_iter().flat_map(|log| &log.lines);
        lines.rfind(|line| is_wanted(line))?.at
    };
    // The line about a start of long ago is no longer in the log.
    let started = last_logged(Line::is_engine_start).or_else(|| {
        Some(last_logged(Line::is_stop_signal)? - SignedDuration::from_secs(lifetime?))
    });
    written <= started.max(engine.booted)
}

#[cfg(test)]
mod tests {
    use super::super::UnattendedRule;
    use super::super::sample::{Change, SERVICE, assert_doubts, seen};
    use super::*;
    use swarm_facts::inventory::{PlainContainer, TaskContainer};
    use swarm_facts::log::{Level, Program};

    #[test]
    fn a_process_has_to_get_what_it_got_before() {
        let engine = |units: &[&str]| Restart::Engine {
            bound_units: Some(units.iter().map(ToString::to_string).collect()),
        };
        let stopped = |has_failed| Restart::StoppedEngine {
            orphans: Vec::new(),
            has_failed,
            lifetime: None,
        };
        let with_orphan = |is_auto_removed, newer_file: Option<&str>| Restart::StoppedEngine {
            orphans: vec![Orphan {
                name: "scratch".into(),
                is_auto_removed,
                newer_file: newer_file.map(Into::into),
                ..Orphan::default()
            }],
            has_failed: true,
            lifetime: None,
        };
        let tasks = |service: &str| Restart::Tasks(service.into());
        let edit_unit: Change = |sample| {
            let host = &mut sample.snapshot.hosts[0];
            seen(&mut host.engine).unit_written = Some(host.taken + SignedDuration::from_secs(1));
        };
        let fail_after_edit: Change = |sample| {
            let host = &mut sample.snapshot.hosts[0];
            seen(&mut host.engine).unit_written = Some(host.taken + SignedDuration::from_secs(1));
            let lines = &mut seen(&mut host.log).lines;
            let mut exit = lines[0].clone();
            (exit.program, exit.level) = (Program::Engine, Level::Fatal);
            lines.push(exit);
        };
        let edit_file_of_container: Change = |sample| {
            seen(&mut sample.snapshot.hosts[0].inventory)
                .plain
                .push(PlainContainer {
                    newer_file: Some("/srv/kv.conf".into()),
                    ..PlainContainer::default()
                });
        };
        let edit_file_of_task: Change = |sample| {
            seen(&mut sample.snapshot.hosts[0].inventory)
                .tasks
                .push(TaskContainer {
                    service: SERVICE.into(),
                    newer_file: Some("/srv/db.conf".into()),
                    ..TaskContainer::default()
                });
        };

        let cases: [(Restart, Change, Option<&str>); 15] = [
            (with_orphan(false, None), |_| (), None),
            (with_orphan(true, None), |_| (), Some("stops scratch")),
            (
                with_orphan(false, Some("/srv/a.json")),
                |_| (),
                Some("/srv/a.json"),
            ),
            (engine(&[]), |_| (), None),
            (
                engine(&["tickets.service"]),
                |_| (),
                Some("tickets.service"),
            ),
            (
                Restart::Engine { bound_units: None },
                |_| (),
                Some("did not say"),
            ),
            (engine(&[]), edit_file_of_container, Some("/srv/kv.conf")),
            (engine(&[]), edit_file_of_task, Some("/srv/db.conf")),
            (stopped(false), |_| (), None),
            (stopped(false), edit_unit, Some("may not have finished")),
            (stopped(true), edit_unit, None),
            (stopped(false), fail_after_edit, None),
            (tasks(SERVICE), |_| (), None),
            (tasks(SERVICE), edit_file_of_task, Some("/srv/db.conf")),
            (tasks("other"), edit_file_of_task, None),
        ];
        assert_doubts(cases, UnattendedRule::Restart);
    }
}
