use super::{file_and_line, parsed_compose, quote_stack_line, subject_of};
use swarm_model::{CheckContext, CheckResult, Findings};

check! {
    /// A service with `endpoint_mode: dnsrr` publishes a port through the routing mesh.
    ///
    /// ## Why it matters
    /// The routing mesh delivers through the VIP of a service, and a service with `dnsrr` has none. The managers refuse
    /// the service, and the deployment stops with part of the stack created.
    ///
    /// ## How to fix it
    /// Publish the port with `mode: host`, or remove `endpoint_mode: dnsrr`.
    ///
    /// ## When it is wrong
    /// This finding is never wrong, because no engine accepts the combination.
    ///
    /// Source: swarmkit `manager/controlapi/service.go`, `validateEndpointSpec`.
    "stack/dnsrr-ingress-port": Error, "a dnsrr service publishes a port through the routing mesh";
    healthy "no dnsrr service publishes a port through the routing mesh";
    needs Stack;
    it predicts;
    for each Cluster: run
}

fn run(ctx: &CheckContext<'_>, out: &mut Findings<'_>) -> CheckResult {
    let stack = ctx.snapshot.stack.get()?;
    for service in &parsed_compose(stack)?.services {
        if !service.dnsrr {
            continue;
        }
        let Some(port) = service.ports.iter().find(|port| port.value.ingress) else {
            continue;
        };

        let name = &service.name.value;
        let target = port.value.target;
        let summary = format!(
            "{name} has endpoint_mode dnsrr and publishes port {target} through the routing mesh, which the managers refuse"
        );

        out.report(
            subject_of(service),
            summary,
            quote_stack_line(stack, port.line),
        )
        .remedy(edit!(
            "stack/host-mode",
            &file_and_line(stack, port.line),
            name,
            target
        ));
    }
    Ok(())
}
