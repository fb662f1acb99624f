use swarm_facts::Host;
use swarm_model::remedy::shell_quote;
use swarm_model::{CheckContext, CheckResult, Evidence, Findings, Headline, Subject};

check! {
    /// The container of a task is paused, or a signal has stopped its program.
    ///
    /// ## Why it matters
    /// Swarm counts such a task as running, and does not replace it unless a health check fails. Connections that reach this
    /// task are accepted and get no answer.
    ///
    /// ## How to fix it
    /// Let the container continue, and find what stopped it: a backup or debugging script, or an operator.
    ///
    /// ## When it is wrong
    /// A backup has paused the container for a moment.
    ///
    /// Source: moby `daemon/pause.go`; moby `daemon/cluster/executor/container/controller.go` (events of a pause are ignored).
    "service/container-paused": Error, "the container of a task is paused";
    healthy "the programs of the tasks are not stopped";
    needs Containers, TaskNetns;
    explains Reach;
    it measures;
    for each Host: run
}

fn run(host: &Host, _: &CheckContext<'_>, out: &mut Findings<'_>) -> CheckResult {
    let containers = host.containers.get()?;
    for container in containers.iter().filter(|container| container.pid != 0) {
        let name = &container.name;
        let service = &container.service_name;

        let (state, evidence, command) = if container.paused {
            let command = format!("docker unpause {}", shell_quote(name));
            (
                "is paused",
                Evidence::value(containers, format!("{name}: State.Paused is true")),
                command,
            )
        } else {
            let netns = match container.netns.get() {
                Ok(netns) => netns,
                Err(gap) => {
                    out.inconclusive(Subject::Service(service.clone()), gap);
                    continue;
                }
            };
            // The state of the container's first process is collected together with its network namespace.
            let is_stopped_by_signal = netns.stopped;
            if !is_stopped_by_signal {
                continue;
            }

            let shown = format!(
                "process {} of {name} is in the state T (stopped)",
                container.pid
            );
            let command = format!("kill -CONT {}", container.pid);
            (
                "is stopped by a signal (SIGSTOP)",
                Evidence::value(netns, shown),
                command,
            )
        };

        let summary = headline!(
            "container {} on {} {state}, but swarm still counts its task as running",
            Headline::with_ids(name),
            host.name
        );
        out.report(Subject::Service(service.clone()), summary, evidence)
            .on_nodes([host.name.clone()])
            .remedy(remedy!("service/unpause", host, name).with_commands([command]));
    }
    Ok(())
}
