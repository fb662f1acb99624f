//! The commands that a preflight prints if it has found no obstacle.

use swarm_collect::{Secret, StackFile};
use swarm_facts::join::Resolution;
use swarm_facts::{Host, Snapshot};
use swarm_model::{Step, Target, shell_quote, step};

/// What is printed in place of a token without `--show-token`.
const MASKED_TOKEN: &str = "SWMTKN-1-***";

pub(super) fn deploy_step(stack: &StackFile, deployed_as: Option<&str>) -> Step {
    let mut command = "docker stack deploy --with-registry-auth".to_owned();
    for (path, _) in stack.all() {
        command += &format!(" -c {}", shell_quote(&path.to_string_lossy()));
    }

    let name = shell_quote(stack.name.as_deref().or(deployed_as).unwrap_or("NAME"));
    step!("stack/deploy", Target::AnyManager).with_commands([format!("{command} {name}")])
}

/// With `--join`, says how this host joins. Without it, a manager says how other hosts join.
pub(super) fn join_steps(snapshot: &Snapshot, visible_token: Option<&Secret>) -> Vec<Step> {
    let Some(host) = snapshot.hosts.first() else {
        return Vec::new();
    };
    let Ok(join) = host.join.get() else {
        // The facts about a join are collected only with `--join`.
        return invitation_steps(host);
    };
    let Resolution::Resolved(manager) = &join.found else {
        return Vec::new();
    };

    let token = visible_token.map_or(MASKED_TOKEN, |token| token.0.trim());
    let mut command = format!("docker swarm join --token {}", shell_quote(token));
    if let Some(own_address) = manager.from {
        command += &format!(" --advertise-addr {own_address}");
    }
    command += &format!(" {}", shell_quote(&join.target));

    let mut steps = Vec::new();
    if join.token.is_none() {
        steps.push(step!("join/print-token-for-role", Target::AnyManager));
    }
    steps.push(step!("join/try-token", Target::from(&host.name)).with_commands([command]));
    steps
}

/// The steps with which another host joins this one. There are none unless this host is a manager with a known address.
fn invitation_steps(host: &Host) -> Vec<Step> {
    let Ok(info) = host.info.get() else {
        return Vec::new();
    };
    let is_manager = info.swarm.control_available;
    if !is_manager {
        return Vec::new();
    }
    let Some(addr) = info.swarm.node_addr else {
        return Vec::new();
    };

    vec![
        step!("join/print-tokens", host),
        step!(
            "join/check-with-token",
            Target::Described("the joining host"),
            addr
        ),
    ]
}
