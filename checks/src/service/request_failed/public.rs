//! A public address that does not lead to the site: a wrong DNS record, a router, or IPv6.

use super::{UrlCheck, entrance};
use std::net::IpAddr;
use swarm_facts::connection::request::Exchange;
use swarm_model::requests::{PublicOutcome, describe_exchange};
use swarm_model::{Condition, Confidence, Findings, Remedy, Severity, Target};

pub(super) fn report(case: &UrlCheck<'_, '_>, out: &mut Findings<'_>) {
    let visit = case.visit;
    for (exchange, outcome) in visit.public() {
        let Some((summary, remedy)) = explain_outcome(case, exchange, &outcome) else {
            continue;
        };

        let finding = case
            .report(
                visit.subject(),
                summary,
                &[Condition::Request, Condition::PublicAddress],
                out,
            )
            .remedy(remedy);
        if outcome != PublicOutcome::Fails {
            // The other outcomes do not prove that clients outside are affected.
            finding
                .severity(Severity::Warning)
                .confidence(Confidence::Medium);
        }
    }
}

/// Returns the summary and the remedy, or `None` if the outcome shows no problem.
fn explain_outcome(
    case: &UrlCheck<'_, '_>,
    exchange: &Exchange,
    outcome: &PublicOutcome,
) -> Option<(String, Remedy)> {
    let visit = case.visit;
    let host = visit.host();
    let server = visit.server();
    let entrance = visit.sent.request.front.addr;
    let addr = exchange.addr.ip();
    let port = exchange.addr.port();

    // Each summary starts with these words.
    let opening = if host == addr.to_string() {
        format!("at {addr}")
    } else {
        format!("{host} resolves to {addr}, where")
    };
    let point_at_swarm = remedy!(
        "paths/point-name-at-swarm",
        Target::AnyManager,
        host,
        addr,
        port,
        entrance
    );
    let is_ipv6_of_node = is_node_address(case, addr) && addr.is_ipv6();

    match outcome {
        PublicOutcome::Serves | PublicOutcome::Inconclusive | PublicOutcome::FallsBack => None,
        PublicOutcome::Fails if is_ipv6_of_node && entrance::is_in_mesh(case) => Some((
            format!(
                "{opening} the request {}, because the routing mesh forwards only IPv4",
                describe_exchange(exchange)
            ),
            remedy!("network/connect-over-ipv4", &visit.node),
        )),
        PublicOutcome::Fails if exchange.is_redirect() => Some((
            format!("{opening} the request is redirected in a circle"),
            remedy!("paths/end-redirect-loop", Target::AnyManager, host),
        )),
        PublicOutcome::Fails | PublicOutcome::NotFromInside => Some((
            format!(
                "{opening} the request {}, although {server} answers at {entrance}",
                describe_exchange(exchange)
            ),
            point_at_swarm,
        )),
        PublicOutcome::OtherPage => Some((
            format!("{opening} another page is served than that of {server} at {entrance}"),
            point_at_swarm,
        )),
    }
}

fn is_node_address(case: &UrlCheck<'_, '_>, addr: IpAddr) -> bool {
    let hosts = &case.ctx.snapshot.hosts;
    hosts
        .iter()
        .flat_map(|host| host.interfaces.items())
        .any(|interface| interface.holds(addr))
}
