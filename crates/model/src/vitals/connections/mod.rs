//! Whether each proxy reaches its backends, and each client the servers that it uses.

mod database;
mod hops;
mod routes;
mod weight;

pub(super) use hops::unexamined;

use super::balancers::Balancer;
use super::{Connection, Health, Part, Vital};
use crate::conditions::observe::Observer;
use crate::paths::{ClientService, PathFailure, Trace, client_services, summary};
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
    /// The positions of the client among [`client_services`], and of the dependency in that client.
    position: (usize, usize),
}

impl WeighedConnection {
    /// Its path in detail, for a finding.
    pub fn trace<'a, 'c>(
        &self,
        client_services: &'c [ClientService<'a>],
        ctx: &CheckContext<'a>,
    ) -> Option<Trace<'a, 'c>> {
        let client_service = client_services.get(self.position.0)?;
        Some(Trace::of(
            client_service,
            client_service.dependencies.get(self.position.1)?,
            ctx,
        ))
    }
}

pub(super) fn measure(ctx: &CheckContext<'_>) -> Vec<WeighedConnection> {
    let client_services = client_services(ctx, |_, _| ());
    let mut failed_requests: Vec<SentRequest<'_>> = requests::sent(ctx);
    failed_requests.retain(|sent| {
        matches!(
            sent.request.front.reply,
            Reply::Status(500..) | Reply::Silent
        )
    });
    let balancers = Balancer::all(ctx);

    let mut measured = Vec::new();
    for (caller_at, client_service) in client_services.iter().enumerate() {
        for (at, dependency) in client_service.dependencies.iter().enumerate() {
            if !is_of_interest(client_service, dependency, ctx) {
                continue;
            }
            let trace = Trace::of(client_service, dependency, ctx);
            let is_in_question =
                trace.fault.is_some() && is_in_question(&trace, &failed_requests, ctx);
            let weight = trace
                .fault
                .as_ref()
                .map(|fault| weigh(&trace, fault, is_in_question, &client_services, ctx));
            let severity = weight.and_then(Weight::severity);
            let vital = vital(&trace, weight, &balancers, ctx);
            let order = (!is_in_question, !trace.is_tried(), client_service.name);
            measured.push((
                order,
                WeighedConnection {
                    vital,
                    severity,
                    position: (caller_at, at),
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

/// Settings name many hosts outside the swarm, which only a failure makes interesting.
fn is_of_interest(
    client_service: &ClientService<'_>,
    dependency: &Dependency,
    ctx: &CheckContext<'_>,
) -> bool {
    let is_service = || {
        ctx.services_called(dependency.host.trim_start_matches("tasks."))
            .next()
            .is_some()
    };
    let is_used =
        dependency.failure.is_some() || dependency.is_polled() || dependency.probe.is_some();
    is_asked(client_service, dependency)
        || dependency.origin != Origin::Asked
            && (is_used
                || is_service()
                || dependency.is_inner_database()
                || client_service.routing().is_some())
}

fn vital<'a>(
    trace: &Trace<'a, '_>,
    weight: Option<Weight>,
    balancers: &[Balancer<'a>],
    ctx: &CheckContext<'a>,
) -> Vital {
    let Trace {
        client_service,
        dependency,
        ..
    } = *trace;
    let connection = Connection {
        client: client_service.name.to_owned(),
        host: dependency.host.clone(),
        port: dependency.port,
        target: dependency.to_string(),
        server: trace.target().to_owned(),
    };
    let part = if trace.is_forwarding() {
        Part::Route(connection)
    } else {
        Part::Dependency(connection)
    };
    let host = client_service
        .container
        .and_then(|(_, node)| ctx.snapshot.hosts.iter().find(|host| host.name == *node));
    let observer = host.map_or_else(|| Observer::of_swarm(ctx.snapshot), Observer::on);
    let mut vital = Vital::new(part, observer, client_service.source());
    hops::note(&mut vital, trace, balancers, ctx);

    let is_other_workload = trace
        .server
        .as_ref()
        .is_some_and(|server| server.name != client_service.name);
    // Traefik connects to the tasks, and not to their VIP.
    let fault = trace.fault.as_ref().filter(|fault| {
        !matches!(
            (fault, &dependency.origin),
            (PathFailure::Vip, Origin::Label)
        )
    });
    let (Some(fault), Some(weight)) = (fault, weight) else {
        let has_result =
            trace.has_connected() || dependency.port.is_none() && trace.resolved().is_some();
        vital.is_unused = !is_other_workload && !has_result;
        return if trace
            .server
            .as_ref()
            .is_some_and(|server| !server.are_tasks_known(ctx))
        {
            vital.with(
                Health::NotTried,
                format!("the tasks of {} were not seen", trace.target()),
            )
        } else if trace.has_connected() {
            vital.with(Health::Holds, "a probe connects")
        } else {
            let evidence = hops::unprobed(client_service, &mut vital, ctx);
            vital.with(Health::NotTried, evidence)
        };
    };
    let evidence = summary(trace, fault, ctx);
    let is_stopped = trace.is_forwarding()
        && trace
            .server
            .as_ref()
            .and_then(|server| server.service?.replicas)
            == Some(0);
    vital.is_unused = weight.severity() <= Some(Severity::Info)
        && (is_stopped || !is_other_workload && !trace.is_tried());
    vital.fails_by_hosts_file = matches!(
        fault,
        PathFailure::Overridden(_) | PathFailure::OnlyInHosts(_) | PathFailure::OwnHostname
    );
    vital.may_recover = weight::may_recover(fault);
    match weight {
        Weight::Matters(Severity::Error) => vital.with(Health::Broken, evidence),
        Weight::Starting { is_needed } => {
            let (server, client) = (trace.target(), client_service.name);
            let evidence = format!(
                "{server} has just started, and does not accept connections from {client} yet"
            );
            vital.with(Health::Starting, evidence).open_if(is_needed)
        }
        Weight::Matters(_) | Weight::Unclear => vital.with(Health::NotTried, evidence),
    }
}
