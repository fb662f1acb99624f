//! The doctor's own probe as the twin of a program that keeps failing to reach a server. If the probe connects, the way is open.

use super::super::Failure;
use super::{Difference, Reach, Twin};
use swarm_facts::connection::Error;
use swarm_model::networks::network_names::network_name;
use swarm_model::paths::Trace;
use swarm_model::{CheckContext, Target};

pub(super) fn differences<'a>(failure: &Failure<'a>, ctx: &CheckContext<'a>) -> Vec<Difference> {
    let workload = &failure.workload;
    let traced = workload.dependencies.iter().find_map(|dependency| {
        let logged = dependency
            .failure
            .as_ref()
            .filter(|it| failure.errors.contains(&it.line.as_str()))?;
        let trace = Trace::of(workload, dependency, ctx);
        (trace.has_connected() && trace.unexplained_failure(ctx).is_some())
            .then_some((trace, logged))
    });
    let Some((trace, logged)) = traced else {
        return Vec::new();
    };

    let name = workload.name;
    // A server that hangs still accepts connections, and its client then gives up reading.
    let is_of_connecting =
        logged.error != Error::Unanswered || logged.line.to_ascii_lowercase().contains("connect");
    let place = match (workload.container, is_of_connecting) {
        (_, false) => format!(
            "a probe connects, so {} is slow to answer, or the fault is inside the task",
            trace.target()
        ),
        (Some(_), true) => {
            "a probe from the same task connects, so the fault is inside the task".to_owned()
        }
        (None, true) => {
            "a probe from another task connects, so the fault is inside this task or on its node"
                .to_owned()
        }
    };

    let mut unlike = Vec::new();
    let variables = workload
        .service
        .iter()
        .flat_map(|service| service.env.keys());
    let mut proxies = variables.filter(|key| {
        ["http_proxy", "https_proxy", "all_proxy"].contains(&&*key.to_ascii_lowercase())
    });
    unlike.extend(
        proxies
            .next()
            .map(|key| format!("the program has {key}, and the probe uses no proxy")),
    );
    if trace.server.is_none() && !workload.is_on_host(ctx) && !workload.networks().is_empty() {
        let overlays = Vec::from_iter(
            workload
                .networks()
                .into_iter()
                .map(|id| network_name(id, ctx)),
        );
        unlike.push(format!(
            "unlike a plain container, a task has several interfaces: eth0 is an overlay ({}), and a later one such as eth1 is the way out",
            overlays.join(", ")
        ));
    }

    let text = [vec![place], unlike].concat().join("; ");
    vec![Difference {
        twin: Twin::Probe,
        reach: if is_of_connecting {
            Reach::Confirmed
        } else {
            Reach::Unknown
        },
        text,
        remedy: Some(remedy!(
            "service/look-into-task",
            Target::AnyManager,
            name,
            server = trace.dependency
        )),
    }]
}
