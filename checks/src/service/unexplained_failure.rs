use super::cause::{Symptom, explain_requests};
use crate::vital::report_broken_vital;
use swarm_model::paths::RunningWorkload;
use swarm_model::vitals::{Component, Health};
use swarm_model::{CheckContext, CheckResult, Findings, Target};

check! {
    /// A service, a published port, a route, a connection or a member of a cluster does not work, and no other check knows why.
    ///
    /// ## Why it matters
    /// The doctor tests whether these work before it looks for causes, so a failure is an error even if the cause is
    /// unknown. The finding shows what was observed, along with the service's last error and last update. It appears only
    /// if no other finding explains the failure. If you exclude the check that does, this one reports the failure instead.
    /// To accept a failure, ignore that check's finding rather than excluding the check.
    ///
    /// ## How to fix it
    /// Read the output of the service, and compare it with its last change.
    ///
    /// ## When it is wrong
    /// A program takes more than a minute to open its port, and is not known to be slow.
    ///
    /// Source: swarmkit `api/types.proto`, the states of a task.
    "service/unexplained-failure": Error, "a service does not work, and the cause is not known";
    healthy "nothing that was measured about services is broken without a known cause";
    needs Services, Tasks, Nodes, Connections, Containers, TaskNetns, Apps, Networks, Interfaces, Sockets, Firewall, EngineLog;
    shows Replicas, Entrance, Mesh, Reach, Request, AppCluster;
    it measures;
    for each Cluster: run
}

fn run(ctx: &CheckContext<'_>, out: &mut Findings<'_>) -> CheckResult {
    for vital in ctx
        .workload_vitals()
        .filter(|vital| vital.health == Health::Broken)
    {
        let finding = report_broken_vital(vital, out);
        let Some(name) = responsible_workload(&vital.component) else {
            continue;
        };

        // If the output of one of its containers was read, add what it suggests. Otherwise ask the user to read the output.
        if let Some(workload) = RunningWorkload::called(name, ctx) {
            explain_requests(&workload, Symptom::Error, ctx).complete(finding);
        } else if ctx.resolve_service(name).is_some() {
            finding.remedy(remedy!("service/read-output", Target::AnyManager, name));
        }
    }

    // The check cannot pass without these lists.
    ctx.snapshot.services.get()?;
    ctx.snapshot.tasks.get()?;
    ctx.snapshot.nodes.get()?;
    Ok(())
}

/// The name of the service or container that has to work for this part. For a connection, that is the server.
fn responsible_workload(part: &Component) -> Option<&str> {
    match part {
        Component::Service(name)
        | Component::Port { workload: name, .. }
        | Component::Member { service: name, .. } => Some(name),
        Component::Route(connection) | Component::Dependency(connection) => {
            Some(&connection.server)
        }
        _ => None,
    }
}
