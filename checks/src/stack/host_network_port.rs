use super::{file_and_line, is_on_host_network, parsed_compose, quote_stack_line, subject_of};
use swarm_model::{CheckContext, CheckResult, Findings};

check! {
    /// A service on the network `host` publishes a port through the routing mesh, or is on another network too.
    ///
    /// ## Why it matters
    /// The routing mesh needs the ingress network, and a container on the network `host` can be on no other one. Every node
    /// rejects the tasks.
    ///
    /// ## How to fix it
    /// Remove the published port. The program is already reachable on its node at every port that it listens on.
    ///
    /// ## When it is wrong
    /// This finding is never wrong, because no engine accepts the combination.
    ///
    /// Source: moby `runconfig`, `ErrConflictHostNetwork`; moby#34215.
    "stack/host-network-port": Error, "a service on the network host publishes a port through the routing mesh";
    healthy "no service on the network host publishes a port through the routing mesh";
    needs Stack;
    it predicts;
    for each Cluster: run
}

fn run(ctx: &CheckContext<'_>, out: &mut Findings<'_>) -> CheckResult {
    let stack = ctx.snapshot.stack.get()?;
    let compose = parsed_compose(stack)?;
    for service in compose
        .services
        .iter()
        .filter(|service| is_on_host_network(service, compose))
    {
        let name = &service.name.value;
        if let Some(port) = service.ports.iter().find(|port| port.value.ingress) {
            let target = port.value.target;
            let summary = format!(
                "{name} is on the host network and publishes port {target} through the routing mesh: every node rejects its tasks"
            );
            out.report(
                subject_of(service),
                summary,
                quote_stack_line(stack, port.line),
            )
            .remedy(edit!(
                "stack/remove-published-port",
                &file_and_line(stack, port.line),
                name,
                target
            ));
        } else if service.networks().count() > 1 {
            let summary = format!(
                "{name} cannot start because it is on both the host network and another network"
            );
            let remedy = edit!(
                "stack/leave-host-network",
                &file_and_line(stack, service.name.line),
                name
            );
            out.report(
                subject_of(service),
                summary,
                quote_stack_line(stack, service.name.line),
            )
            .remedy(remedy);
        }
    }
    Ok(())
}
