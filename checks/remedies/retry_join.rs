//! The next attempt after a failed join.

use crate::catalogue::Node;
use crate::model::join_failure::JoinFailure;
use crate::{Remedy, Risk, Step, Target};
use facts::Host;
use facts::swarm::LocalState;

/// Removes the cause and prepares the next join. A copied log has no `state`.
pub(crate) fn retry_join(
    host: &Host,
    state: Option<&LocalState>,
    manager: Option<&str>,
    failure: &JoinFailure,
) -> Remedy {
    let node = || host.name.clone();
    let address = manager.map(|addr| addr.rsplit_once(':').map_or(addr, |(addr, _)| addr));
    let mut steps = vec![Step::Manual {
        node: if failure.error.row.on == Node::Manager {
            address.map_or(Target::Described("the manager"), |addr| Target::Peer(addr.to_owned()))
        } else {
            node().into()
        },
        text: failure.error.remedy(),
        commands: failure.error.commands(),
    }];
    let leaves = matches!(state, Some(LocalState::Pending | LocalState::Error));
    if leaves {
        steps.push(Step::Manual {
            node: node().into(),
            text: "end the failed join; if this node was a manager, back up <data-root>/swarm first".into(),
            commands: vec!["docker swarm leave --force".into()],
        });
    }
    let target = crate::shell_quote(manager.unwrap_or("MANAGER"));
    steps.push(Step::Manual {
        node: node().into(),
        text: "check whether a join would succeed now, with the token that `docker swarm join-token -q worker` prints on a \
               manager"
            .into(),
        commands: vec![format!("swarm-doctor preflight --join {target} --token TOKEN")],
    });
    let (risk, impact) = match leaves {
        true => (Risk::Disruptive, "Leaving stops the tasks of this node and deletes its swarm state."),
        false => (Risk::Safe, "Running tasks are not affected."),
    };
    Remedy { title: "Fix the cause, then join again".into(), risk, impact: impact.into(), steps }
}
