//! Whether each URL that was requested answers.

use super::{Health, Part, Site, Vital};
use crate::conditions::State;
use crate::conditions::observe::Observer;
use crate::paths::ClientService;
use crate::requests::{PublicOutcome, Visit, describe, state_of, visits};
use crate::{CheckContext, Condition};
use std::net::IpAddr;
use swarm_facts::connection::request::{Backend, Exchange, Reply};

pub(super) fn measure(ctx: &CheckContext<'_>) -> Vec<Vital> {
    visits(ctx)
        .iter()
        .map(|visit| of_visit(visit, ctx))
        .collect()
}

fn of_visit<'a>(visit: &Visit<'a>, ctx: &CheckContext<'a>) -> Vital {
    let (request, answer) = (visit.sent.request, visit.answer(ctx));
    let proxy = visit
        .workload
        .and_then(|name| ClientService::called(name, ctx));
    let proxy = if answer.state == State::Broken && visit.has_arrived() {
        proxy
    } else {
        None
    };
    let failed = proxy
        .as_ref()
        .and_then(|proxy| visit.failed_backend(proxy, ctx));
    let unreached = failed.as_ref().filter(|failed| {
        failed
            .answer
            .is_none_or(|answer| matches!(answer.reply, Reply::Refused | Reply::Unreachable))
    });
    let site = Site {
        host: visit.host().to_owned(),
        digest: request.digest.clone(),
        entrance: visit.subject(),
        unreached: unreached.map(|failed| (failed.backend.host.clone(), failed.backend.port)),
    };
    let mut vital = Vital::new(
        Part::Site(site),
        Observer::on(visit.sent.from),
        visit.sent.source,
    );
    if let Some((state, detail)) = visit.certificate() {
        vital.add(visit.observation(Condition::Certificate, state, format!("it {detail}")));
    }
    vital.add(answer);
    note_public_addresses(&mut vital, visit);
    let decisive = vital
        .raw_hops()
        .iter()
        .rev()
        .max_by_key(|hop| (hop.state, hop.condition == Condition::Request));
    let (state, evidence) = decisive.map_or((State::Unknown, String::new()), |hop| {
        (hop.state, hop.evidence.clone())
    });

    match failed {
        Some(failed) => note_backend(&mut vital, failed.backend, State::Broken, visit),
        None if proxy.is_some() => {
            let working = request
                .backends
                .iter()
                .find(|backend| backend.tasks.iter().any(Exchange::succeeded));
            working
                .into_iter()
                .for_each(|backend| note_backend(&mut vital, backend, State::Holds, visit));
        }
        None => {}
    }
    note_unread_firewall(&mut vital, visit);
    let health = match state {
        State::Holds => Health::Holds,
        State::Unknown => Health::NotTried,
        State::Broken => Health::Broken,
    };
    vital.with(health, evidence)
}

fn note_public_addresses(vital: &mut Vital, visit: &Visit<'_>) {
    for (exchange, outcome) in visit.public() {
        let remark = match outcome {
            PublicOutcome::FallsBack => ", so clients use IPv4",
            PublicOutcome::NotFromInside => {
                "; a router may treat only requests from inside that way"
            }
            PublicOutcome::OtherPage => ", with another page",
            PublicOutcome::Serves | PublicOutcome::Inconclusive | PublicOutcome::Fails => "",
        };
        let evidence = format!("there the request {}{remark}", describe(exchange));
        let hop = visit.observation(Condition::PublicAddress, outcome.state(), evidence);
        // An address of IPv6 that clients pass over is not one that leads to the site.
        vital.add(if outcome == PublicOutcome::FallsBack {
            hop
        } else {
            hop.about(exchange.addr.ip())
        });
    }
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
fn note_backend(vital: &mut Vital, backend: &Backend, state: State, visit: &Visit<'_>) {
    let Some(telling) = backend
        .tasks
        .iter()
        .max_by_key(|task| (state_of(task) == state, task.took_ms))
    else {
        return;
    };
    let (alike, all) = (
        backend
            .tasks
            .iter()
            .filter(|task| task.reply == telling.reply)
            .count(),
        backend.tasks.len(),
    );
    let evidence = format!(
        "from inside the proxy it {}, at {alike} of {all} tasks",
        describe(telling)
    );
    vital.add(
        visit
            .observation(Condition::Response, state, evidence)
            .about(format!("{}:{}", backend.host, backend.port)),
    );
}

/// A request from the node itself passes none of the rules for clients, so only reading them can clear it.
fn note_unread_firewall(vital: &mut Vital, visit: &Visit<'_>) {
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
