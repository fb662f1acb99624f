//! Whether each URL that was requested answers.
//!
//! A [`UrlProbes`] holds the doctor's requests for one URL. Its [`Vital`] is the verdict, with one *hop* for each thing that was seen:
//! the certificate, the answer, the public addresses and the backend.

use super::{Component, Health, Site, Vital};
use crate::conditions::State;
use crate::conditions::observe::Observer;
use crate::paths::RunningWorkload;
use crate::requests::{
    FailedBackend, Outcome, PublicOutcome, UrlProbes, describe_exchange, state_of, visits,
};
use crate::{CheckContext, Condition};
use std::net::IpAddr;
use swarm_facts::connection::request::{Backend, Exchange, Reply};

pub(super) fn measure(ctx: &CheckContext<'_>) -> Vec<Vital> {
    visits(ctx)
        .iter()
        .map(|visit| site_vital(visit, ctx))
        .collect()
}

fn site_vital<'a>(visit: &UrlProbes<'a>, ctx: &CheckContext<'a>) -> Vital {
    let request = visit.sent.request;
    let answer = visit.answer(ctx);
    let fails_at_proxy = answer.state == State::Broken && visit.has_arrived();
    let failing_proxy = visit
        .workload
        .and_then(|name| RunningWorkload::called(name, ctx))
        .filter(|_| fails_at_proxy);
    let failed_backend = failing_proxy
        .as_ref()
        .and_then(|proxy| visit.failed_backend(proxy, ctx));

    let site = Site {
        host: visit.name(),
        digest: request.digest.clone(),
        entrance: visit.subject(),
        unreached: failed_backend.as_ref().and_then(unreached_address),
    };
    let mut vital = Vital::new(
        Component::Site(site),
        Observer::on(visit.sent.from),
        visit.sent.source,
    );

    if let Some((state, detail)) = visit.certificate() {
        vital.add(visit.observation(Condition::Certificate, state, format!("it {detail}")));
    }
    vital.add(answer);
    note_public_addresses(&mut vital, visit);
    let mut vital = conclude_from_hops(vital);
    if fails_while_starting(visit, ctx) {
        vital.health = Health::Starting;
    }

    // The remaining hops only add details, and do not change the verdict.
    if let Some(failed) = failed_backend {
        note_backend(&mut vital, failed.backend, State::Broken, visit);
    } else if failing_proxy.is_some()
        && let Some(working) = request
            .backends
            .iter()
            .find(|backend| backend.tasks.iter().any(Exchange::succeeded))
    {
        note_backend(&mut vital, working, State::Holds, visit);
    }
    note_unread_firewall(&mut vital, visit);
    vital
}

/// Whether a site that nobody has asked for fails while the service that has its port, or one behind that, is still starting.
pub fn fails_while_starting(visit: &UrlProbes<'_>, ctx: &CheckContext<'_>) -> bool {
    if !visit.sent.request.is_discovered || visit.outcome(ctx) != Outcome::Failed {
        return false;
    }
    let backends = visit.sent.request.backends.iter();
    let behind =
        backends.flat_map(|backend| ctx.services_called(backend.host.trim_start_matches("tasks.")));
    let names = Vec::from_iter(
        visit
            .workload
            .into_iter()
            .chain(behind.map(|service| service.name.as_str())),
    );

    let ports = ctx.port_vitals().iter().map(|port| &port.vital);
    let connections = ctx
        .connection_vitals()
        .iter()
        .map(|connection| &connection.vital);
    let mut vitals = ctx.service_vitals().iter().chain(ports).chain(connections);
    vitals.any(|vital| {
        vital.health == Health::Starting
            && !vital.is_unused
            && names.iter().any(|name| vital.belongs_to(name))
    })
}

/// The host and port of a backend, if it took no connection.
fn unreached_address(failed: &FailedBackend<'_>) -> Option<(String, u16)> {
    let is_unreached = failed
        .answer
        .is_none_or(|answer| matches!(answer.reply, Reply::Refused | Reply::Unreachable));
    is_unreached.then(|| (failed.backend.host.clone(), failed.backend.port))
}

/// The worst hop decides. Of equally bad hops, the one for the request itself wins, or else the earliest.
fn conclude_from_hops(vital: Vital) -> Vital {
    // `max_by_key` returns the last of equal elements, hence `rev`.
    let worst = vital
        .hops
        .iter()
        .rev()
        .max_by_key(|hop| (hop.state, hop.condition == Condition::Request));
    let Some(hop) = worst.cloned() else {
        return vital;
    };

    let health = match hop.state {
        State::Holds => Health::Holds,
        State::Unknown => Health::NotTried,
        State::Broken => Health::Broken,
    };
    vital.with_health(health, hop.evidence)
}

fn note_public_addresses(vital: &mut Vital, visit: &UrlProbes<'_>) {
    for (exchange, outcome) in visit.public() {
        let remark = match outcome {
            PublicOutcome::FallsBack => ", so clients use IPv4",
            PublicOutcome::NotFromInside => {
                "; a router may treat only requests from inside that way"
            }
            PublicOutcome::OtherPage => ", with another page",
            PublicOutcome::Serves | PublicOutcome::Inconclusive | PublicOutcome::Fails => "",
        };
        let evidence = format!("there the request {}{remark}", describe_exchange(exchange));
        let hop = visit.observation(Condition::PublicAddress, outcome.state(), evidence);
        // Clients fall back from this IPv6 address to IPv4, so do not name it as one that leads to the site.
        vital.add(if outcome == PublicOutcome::FallsBack {
            hop
        } else {
            hop.about(exchange.addr.ip())
        });
    }

    // The URL names an IP address to which no request was sent, so the answer says nothing about that address.
    if let Ok(addr) = visit.host().parse::<IpAddr>()
        && visit.public().next().is_none()
        && visit
            .all
            .iter()
            .all(|other| other.request.front.addr.ip() != addr)
    {
        let evidence = format!(
            "it is no known address of a node and was not asked; the request went to {}",
            visit.node
        );
        vital.add(
            visit
                .observation(Condition::PublicAddress, State::Unknown, evidence)
                .about(addr),
        );
    }
}

/// Notes what the tasks of a backend answered when they were asked from inside the proxy.
fn note_backend(vital: &mut Vital, backend: &Backend, state: State, visit: &UrlProbes<'_>) {
    // Quote the slowest of the tasks whose answer has this state, or the slowest of all if none has.
    let Some(example) = backend
        .tasks
        .iter()
        .max_by_key(|task| (state_of(task) == state, task.took_ms))
    else {
        return;
    };

    let total = backend.tasks.len();
    let with_same_reply = backend
        .tasks
        .iter()
        .filter(|task| task.reply == example.reply)
        .count();
    let evidence = format!(
        "from inside the proxy it {}, at {with_same_reply} of {total} tasks",
        describe_exchange(example)
    );
    vital.add(
        visit
            .observation(Condition::Response, state, evidence)
            .about(format!("{}:{}", backend.host, backend.port)),
    );
}

/// A node's request to itself bypasses the firewall rules for clients, so it proves little if those rules were not read.
fn note_unread_firewall(vital: &mut Vital, visit: &UrlProbes<'_>) {
    if visit.sent.request.front.succeeded()
        && !visit.has_crossed_firewall()
        && let Err(gap) = visit.sent.from.firewall.get()
        && gap.why.is_inconclusive()
    {
        let evidence = format!("the firewall of {}: {}", visit.node, gap.why);
        vital.add(
            visit
                .observation(Condition::Entrance, State::Unknown, evidence)
                .about(visit.port()),
        );
    }
}
