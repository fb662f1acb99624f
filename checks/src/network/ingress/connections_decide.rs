//! The tables of a load balancer only explain a failure. Connections through it decide whether there is one.

use super::outages_of;
use swarm_facts::network::VirtualServer;
use swarm_model::networks::balancers::{ConnectionTest, LoadBalancer};
use swarm_model::phrase::join_names;
use swarm_model::{CheckContext, CheckResult, Evidence, Finding, Severity};

/// Keeps a finding about the tables an error only if connections to one of these services failed. If some service could not be
/// tried instead, returns that as a gap, so that the run does not pass.
pub(super) fn let_connections_decide(
    finding: &mut Finding,
    balancer: LoadBalancer<'_>,
    trials: &[(&VirtualServer, ConnectionTest<'_>)],
    ctx: &CheckContext<'_>,
) -> CheckResult {
    let LoadBalancer { host, network, .. } = balancer;
    let sandboxes = host.sandboxes.get()?;

    let mut failures = Vec::new();
    let mut untried = Vec::new();
    for (server, trial) in trials {
        let service = &server.service;
        match trial {
            ConnectionTest::Passed => {}
            ConnectionTest::NotMade => untried.push(service),
            ConnectionTest::Failed(failure) => {
                failures.push(format!("{service}: {failure}"));
                finding
                    .outages
                    .extend(outages_of(service, network, host, ctx));
            }
        }
    }
    if !failures.is_empty() {
        finding.with(Evidence::value(sandboxes, failures.join("; ")));
        return Ok(());
    }

    finding.severity(Severity::Warning);
    if untried.is_empty() {
        return Ok(());
    }
    Err(sandboxes.undecidable(format!(
        "no connection to {} could be followed through the load balancer of {}",
        join_names(&untried),
        network.name
    )))
}
