//! A public address that does not lead to the site: a wrong DNS record, a router, or IPv6.

use super::{Case, entrance};
use swarm_model::requests::{PublicOutcome, describe};
use swarm_model::{Condition, Confidence, Findings, Severity, Target};

pub(super) fn report(case: &Case<'_, '_>, out: &mut Findings<'_>) {
    let (visit, host, server) = (case.visit, case.visit.host(), case.visit.server());
    for (exchange, outcome) in visit.public() {
        let (addr, port) = (exchange.addr.ip(), exchange.addr.port());
        let place = if host == addr.to_string() {
            format!("at {addr}")
        } else {
            format!("{host} resolves to {addr}, where")
        };
        let entrance = visit.sent.request.front.addr;
        let mut remedy = remedy!(
            "paths/point-name-at-swarm",
            Target::AnyManager,
            host,
            addr,
            port,
            entrance
        );
        let is_of_node = case
            .ctx
            .snapshot
            .hosts
            .iter()
            .flat_map(|node| node.interfaces.items())
            .any(|own| own.holds(addr));
        let summary = match outcome {
            PublicOutcome::Serves | PublicOutcome::Inconclusive | PublicOutcome::FallsBack => {
                continue;
            }
            PublicOutcome::Fails if addr.is_ipv6() && is_of_node && entrance::is_in_mesh(case) => {
                remedy = remedy!("network/connect-over-ipv4", &visit.node);
                format!(
                    "{place} the request {}, because the routing mesh forwards only IPv4",
                    describe(exchange)
                )
            }
            PublicOutcome::Fails if exchange.is_redirect() => {
                remedy = remedy!("paths/end-redirect-loop", Target::AnyManager, host);
                format!("{place} the request is redirected in a circle")
            }
            PublicOutcome::Fails | PublicOutcome::NotFromInside => {
                format!(
                    "{place} the request {}, although {server} answers at {entrance}",
                    describe(exchange)
                )
            }
            PublicOutcome::OtherPage => {
                format!("{place} another page is served than that of {server} at {entrance}")
            }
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
            finding
                .severity(Severity::Warning)
                .confidence(Confidence::Medium);
        }
    }
}
