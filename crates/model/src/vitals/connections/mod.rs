//! Whether each proxy reaches its backends, and each client the servers that it uses.
//!
//! Each connection is traced to its first fault. That fault gets a [`Weight`], which says how much it matters, and the result becomes
//! a [`Vital`]: the health of the connection, with its evidence.

mod database;
mod hops;
mod new_task;
mod routes;
mod weight;

pub(super) use hops::note_unexamined_node;

use super::balancers::Balancer;
use super::{Component, Connection, Health, Vital};
use crate::conditions::observe::Observer;
use crate::paths::{
    PathFailure, RunningWorkload, Trace, running_workloads, summarize_path_failure,
};
use crate::requests::{self, SentRequest};
use crate::{CheckContext, Severity};
use swarm_facts::connection::request::Reply;
use swarm_facts::connection::{Dependency, Origin};
use weight::{Weight, is_asked, is_in_question, weigh};

/// A connection, with how much its failure matters.
#[derive(Debug)]
pub struct WeighedConnection {
    pub vital: Vital,
    /// `None` if it does not fail, if that may be normal, or if the failure shows better elsewhere.
    pub severity: Option<Severity>,
    /// The position of the client in [`running_workloads`].
    client_index: usize,
    dependency_index: usize,
}

impl WeighedConnection {
    /// Traces the connection again, to get the details for a finding.
    pub fn trace<'a, 'c>(
        &self,
        workloads: &'c [RunningWorkload<'a>],
        ctx: &CheckContext<'a>,
    ) -> Option<Trace<'a, 'c>> {
        let client = workloads.get(self.client_index)?;
        let dependency = client.dependencies.get(self.dependency_index)?;
        Some(Trace::of(client, dependency, ctx))
    }
}

pub(super) fn measure(ctx: &CheckContext<'_>) -> Vec<WeighedConnection> {
    let ignore_gap = |_, _| ();
    let workloads = running_workloads(ctx, ignore_gap);
    let mut failed_requests: Vec<SentRequest<'_>> = requests::sent_requests(ctx);
    failed_requests.retain(|sent| {
        matches!(
            sent.request.front.reply,
            Reply::Status(500..) | Reply::Silent
        )
    });
    let balancers = Balancer::all(ctx);

    let mut measured = Vec::new();
    for (client_index, workload) in workloads.iter().enumerate() {
        for (dependency_index, dependency) in workload.dependencies.iter().enumerate() {
            if !is_of_interest(workload, dependency, ctx) {
                continue;
            }

            let trace = Trace::of(workload, dependency, ctx);
            let is_in_question =
                trace.fault.is_some() && is_in_question(&trace, &failed_requests, ctx);
            let weight = trace
                .fault
                .as_ref()
                .map(|fault| weigh(&trace, fault, is_in_question, &workloads, ctx));
            let severity = weight.and_then(Weight::severity);
            let vital = connection_vital(&trace, weight, &balancers, ctx);

            // First come the connections that the user asks about, and then those that a client is seen to try.
            let order = (!is_in_question, !trace.is_tried(), workload.name);
            measured.push((
                order,
                WeighedConnection {
                    vital,
                    severity,
                    client_index,
                    dependency_index,
                },
            ));
        }
    }

    measured.sort_by_key(|(order, _)| *order);
    measured
        .into_iter()
        .map(|(_, connection)| connection)
        .collect()
}

/// Whether a dependency gets a vital. Settings name many hosts outside the swarm, so those are skipped without a sign of use.
fn is_of_interest(
    workload: &RunningWorkload<'_>,
    dependency: &Dependency,
    ctx: &CheckContext<'_>,
) -> bool {
    if is_asked(workload, dependency) {
        return true;
    }
    // This entry only records the user's question, and another dependency of the client is the better match for it.
    if dependency.origin == Origin::Asked {
        return false;
    }

    let is_used =
        dependency.failure.is_some() || dependency.is_polled() || dependency.probe.is_some();
    let name = dependency.host.trim_start_matches("tasks.");
    is_used
        || ctx.services_called(name).next().is_some()
        || dependency.is_inner_database()
        || workload.routing().is_some()
}

fn connection_vital<'a>(
    trace: &Trace<'a, '_>,
    weight: Option<Weight>,
    balancers: &[Balancer<'a>],
    ctx: &CheckContext<'a>,
) -> Vital {
    let Trace {
        workload,
        dependency,
        ..
    } = *trace;
    let connection = Connection {
        client: workload.name.to_owned(),
        host: dependency.host.clone(),
        port: dependency.port,
        target: dependency.to_string(),
        server: trace.target().to_owned(),
    };
    let part = if trace.is_forwarding() {
        Component::Route(connection)
    } else {
        Component::Dependency(connection)
    };

    let host = workload
        .container
        .and_then(|(_, node)| ctx.snapshot.hosts.iter().find(|host| host.name == *node));
    let observer = host.map_or_else(|| Observer::of_swarm(ctx.snapshot), Observer::on);
    let mut vital = Vital::new(part, observer, workload.source());
    hops::note_hops(&mut vital, trace, balancers, ctx);

    match (&trace.fault, weight) {
        // Traefik connects to the tasks, so a broken VIP does not affect it.
        (Some(PathFailure::Vip), _) if dependency.origin == Origin::Label => {
            conclude_without_fault(vital, trace, ctx)
        }
        (Some(fault), Some(weight)) => conclude_with_fault(vital, trace, fault, weight, ctx),
        _ => conclude_without_fault(vital, trace, ctx),
    }
}

fn leads_to_other_workload(trace: &Trace<'_, '_>) -> bool {
    trace
        .server
        .as_ref()
        .is_some_and(|server| server.name != trace.workload.name)
}

fn conclude_without_fault<'a>(
    mut vital: Vital,
    trace: &Trace<'a, '_>,
    ctx: &CheckContext<'a>,
) -> Vital {
    // Without a port there is nothing to connect to, so a successful lookup is all that can be seen.
    let is_seen_to_work =
        trace.has_connected() || (trace.dependency.port.is_none() && trace.resolved().is_some());
    vital.is_unused = !leads_to_other_workload(trace) && !is_seen_to_work;

    if let Some(server) = &trace.server
        && !server.are_tasks_known(ctx)
    {
        vital.with_health(
            Health::NotTried,
            format!("the tasks of {} were not seen", server.name),
        )
    } else if let Some(addr) = trace.find_doubtful_address(ctx) {
        let evidence = format!("it logs errors about {addr}, and the networks were not seen");
        vital.with_health(Health::NotTried, evidence)
    } else if trace
        .dependency
        .failure
        .as_ref()
        .is_some_and(|it| it.goes_on(ctx.snapshot.taken))
        && (trace.unexplained_failure(ctx).is_some()
            || trace.workload.container.is_none() && !trace.is_forwarding())
    {
        vital.with_health(Health::NotTried, "the program keeps logging that it fails")
    } else if trace.has_connected() {
        vital.with_health(Health::Holds, "a probe connects")
    } else {
        let evidence = hops::explain_unprobed(trace.workload, &mut vital, ctx);
        vital.with_health(Health::NotTried, evidence)
    }
}

fn conclude_with_fault(
    mut vital: Vital,
    trace: &Trace<'_, '_>,
    fault: &PathFailure<'_>,
    weight: Weight,
    ctx: &CheckContext<'_>,
) -> Vital {
    let evidence = summarize_path_failure(trace, fault, ctx);
    let replicas = trace
        .server
        .as_ref()
        .and_then(|server| server.service?.replicas);
    let is_stopped_site = trace.is_forwarding() && replicas == Some(0);
    let is_idle_setting = !leads_to_other_workload(trace) && !trace.is_tried();
    let is_harmless = matches!(weight.severity(), None | Some(Severity::Info));
    vital.is_unused = is_harmless && (is_stopped_site || is_idle_setting);
    vital.fails_by_hosts_file = matches!(
        fault,
        PathFailure::Overridden(_) | PathFailure::OnlyInHosts(_) | PathFailure::OwnHostname
    );
    vital.may_recover = weight::may_recover(fault);

    match weight {
        Weight::Matters(Severity::Error) => vital.with_health(Health::Broken, evidence),
        Weight::Starting { is_needed } => {
            let server = trace.target();
            let client = trace.workload.name;
            let evidence = format!(
                "{server} has just started, and does not accept connections from {client} yet"
            );
            vital
                .with_health(Health::Starting, evidence)
                .blocking_if(is_needed)
        }
        Weight::Matters(_) | Weight::Unclear => vital.with_health(Health::NotTried, evidence),
    }
}
