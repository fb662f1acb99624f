//! Finds the client that calls a server by a name with an underscore, which is not a valid host name.

use super::Reason;
use swarm_facts::service::Service;
use swarm_model::CheckContext;
use swarm_model::paths::{RunningWorkload, Trace, readdress, running_workloads};

pub(super) fn explain<'a>(server: &'a Service, ctx: &CheckContext<'a>) -> Option<Reason> {
    let ignore_unread_facts = |_, _| ();
    running_workloads(ctx, ignore_unread_facts)
        .iter()
        .find_map(|workload| suggest_alias(workload, server, ctx))
}

fn suggest_alias<'a>(
    workload: &RunningWorkload<'a>,
    server: &Service,
    ctx: &CheckContext<'a>,
) -> Option<Reason> {
    let dependency = workload
        .dependencies
        .iter()
        .find(|dependency| dependency.host.contains('_') && server.is_called(&dependency.host))?;
    let trace = Trace::of(workload, dependency, ctx);
    // Suggest an alias without an underscore that the server has on the network between the two.
    let network = trace.server.as_ref()?.network?;
    let alias = server
        .aliases()
        .find(|alias| !alias.contains('_') && server.goes_by(alias, network))?;

    Some(Reason {
        clause: format!("{} calls it {}", workload.name, trace.dependency.host),
        remedy: readdress(&trace, alias, trace.dependency.port, ctx),
    })
}
