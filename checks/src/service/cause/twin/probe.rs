//! The doctor's own probe as the twin of a program that keeps failing to reach a server. If the probe connects, the way is open.

use super::super::Failure;
use super::{Difference, Reach, Twin};
use swarm_facts::connection::{Error, Origin};
use swarm_model::networks::network_names::network_name;
use swarm_model::paths::{Server, Trace};
use swarm_model::{CheckContext, Target};

/// Words of a timeout that comes after the connection was made.
pub(super) const OF_READING: [&str; 6] = [
    "read",
    "reading",
    "readtimeout",
    "readtimeouterror",
    "response",
    "recv",
];
pub(super) const OF_CONNECTING: [&str; 7] = [
    "connect",
    "connecting",
    "connecttimeout",
    "connecttimeouterror",
    "dial",
    "route",
    "unreachable",
];

pub(super) fn differences<'a>(failure: &Failure<'a>, ctx: &CheckContext<'a>) -> Vec<Difference> {
    open_way(failure, ctx)
        .or_else(|| detour_by_proxy(failure, ctx))
        .into_iter()
        .collect()
}

/// The probe connects directly to a service that the program asks its HTTP proxy for.
fn detour_by_proxy<'a>(failure: &Failure<'a>, ctx: &CheckContext<'a>) -> Option<Difference> {
    let workload = &failure.workload;
    let service = workload.service?;
    let variable = |name: &str| {
        service
            .env
            .iter()
            .find(|(key, value)| key.eq_ignore_ascii_case(name) && !value.is_empty())
    };
    let (key, _) = variable("http_proxy")?;
    let exempt = variable("no_proxy").map_or("", |(_, hosts)| hosts);
    let server = workload.dependencies.iter().find(|server| {
        let Origin::Variable { variable, .. } = &server.origin else {
            return false;
        };
        let is_http = service
            .env
            .get(variable)
            .is_some_and(|url| url.starts_with("http://"));
        let is_exempt = exempt.contains('*')
            || exempt
                .split(',')
                .any(|host| host.trim().split(':').next() == Some(&server.host));
        is_http
            && !is_exempt
            && !variable.to_ascii_lowercase().ends_with("_proxy")
            && Server::behind(&server.host, workload, ctx).is_some()
    })?;

    let (name, host) = (workload.name, &server.host);
    Some(Difference {
        twin: Twin::Probe,
        reach: Reach::confirmed_if(
            failure.names(host) || failure.says(&["proxy", "proxyerror"]),
            Reach::Unknown,
        ),
        text: format!(
            "{name} has {key}, and NO_PROXY lacks {host}, so it asks that proxy for a name that only the swarm knows"
        ),
        remedy: Some(remedy!(
            "service/bypass-proxy",
            Target::AnyManager,
            name,
            host
        )),
    })
}

fn open_way<'a>(failure: &Failure<'a>, ctx: &CheckContext<'a>) -> Option<Difference> {
    let workload = &failure.workload;
    let traced = workload.dependencies.iter().find_map(|dependency| {
        let logged = dependency
            .failure
            .as_ref()
            .filter(|it| failure.errors.contains(&it.line.as_str()))?;
        let trace = Trace::of(workload, dependency, ctx);
        (trace.has_connected() && trace.unexplained_failure(ctx).is_some())
            .then_some((trace, logged))
    });
    let (trace, logged) = traced?;

    let name = workload.name;
    // The kernel accepts connections for a server that hangs, and its client then gives up reading.
    if logged.error == Error::Unanswered
        && (failure.says(&OF_READING) || !failure.says(&OF_CONNECTING))
    {
        let server = trace.target();
        return Some(Difference {
            twin: Twin::Server,
            reach: Reach::confirmed_if(failure.says(&OF_READING), Reach::Unknown),
            text: format!("a probe connects, so {server} may hang or be too slow to answer"),
            remedy: Some(remedy!(
                "service/wake-server",
                Target::AnyManager,
                name,
                server
            )),
        });
    }
    let place = match workload.container {
        Some(_) => "a probe from the same task connects, so the fault is inside the task",
        None => {
            "a probe from another task connects, so the fault is inside this task or on its node"
        }
    };

    let mut unlike = Vec::new();
    let variables = workload
        .service
        .iter()
        .flat_map(|service| service.env.keys());
    let mut proxies = variables.filter(|key| {
        ["http_proxy", "https_proxy", "all_proxy"].contains(&&*key.to_ascii_lowercase())
    });
    unlike.extend(
        proxies
            .next()
            .map(|key| format!("the program has {key}, and the probe uses no proxy")),
    );
    if trace.server.is_none() && !workload.is_on_host(ctx) && !workload.networks().is_empty() {
        let overlays = Vec::from_iter(
            workload
                .networks()
                .into_iter()
                .map(|id| network_name(id, ctx)),
        );
        unlike.push(format!(
            "unlike a plain container, a task has several interfaces: eth0 is an overlay ({}), and a later one such as eth1 is the way out",
            overlays.join(", ")
        ));
    }

    unlike.insert(0, place.to_owned());
    Some(Difference {
        twin: Twin::Probe,
        reach: Reach::Confirmed,
        text: unlike.join("; "),
        remedy: Some(remedy!(
            "service/look-into-task",
            Target::AnyManager,
            name,
            server = trace.dependency
        )),
    })
}
