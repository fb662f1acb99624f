use std::collections::{BTreeMap, BTreeSet};
use std::net::{IpAddr, Ipv4Addr, SocketAddr};
use swarm_catalogue::{ErrorClass, ErrorMatch, match_signature};
use swarm_facts::container::Container;
use swarm_facts::log::{Line, Log, Program};
use swarm_facts::network::Network;
use swarm_facts::{Host, SignedDuration, Sourced, Timestamp};
use swarm_model::UpdateOption;
use swarm_model::freshness;
use swarm_model::links::detour::Detour;
use swarm_model::phrase::joined;
use swarm_model::remedy::try_port;
use swarm_model::service_change::update_command;
use swarm_model::{
    CheckContext, CheckResult, Confidence, Evidence, Finding, Findings, Remedy, Severity, Target,
};

check! {
    /// An upstream DNS server of the node does not answer queries from containers.
    ///
    /// ## Why it matters
    /// The embedded DNS server answers service and task names itself. It forwards all other names to the servers in
    /// `dns:` of the service, in `dns` of daemon.json, or in `/etc/resolv.conf` of the node. If such a server does not
    /// answer, each lookup of an external name waits 4 s for it. If none answers, external names do not resolve in
    /// containers, while service names still do.
    ///
    /// The embedded DNS server also drops queries while more than 1024 are pending (100 before 19.03). This happens if a
    /// server is slow or a program sends too many queries. External names then fail intermittently.
    ///
    /// ## How to fix it
    /// Configure DNS servers that containers can reach: with `"dns"` in daemon.json of the node, or with `dns:` in the
    /// service. A server on 127.0.0.1 is queried from the node itself, so it has to run on the node.
    ///
    /// ## When it is wrong
    /// The node may have no Internet access, while a program keeps trying to resolve external names.
    ///
    /// Source: moby `daemon/libnetwork/resolver.go`, `exchange` (the lines, from 23.0 on; 20.10 logs them only with
    /// `debug`); moby#34972, moby#27399, moby#47716.
    "dns/upstream-unreachable": Warning, "an upstream DNS server does not answer questions from containers";
    healthy "upstream DNS servers answer questions from containers";
    needs EngineLog, ResolvConf, Networks, Containers, TaskNetns;
    shows Upstream;
    for each Host: run
}

/// The last failure must not be older than this.
const MAX_FAILURE_AGE: SignedDuration = SignedDuration::from_mins(3);
/// How many failures count as a fault of the server.
const MIN_FAILURES: u32 = 3;
/// The engine falls back to these servers if the node has none that containers can reach (`resolvconf`).
const DEFAULT_SERVERS: [&str; 4] = [
    "8.8.8.8",
    "8.8.4.4",
    "2001:4860:4860::8888",
    "2001:4860:4860::8844",
];
/// The address of the embedded DNS server.
const EMBEDDED: IpAddr = IpAddr::V4(Ipv4Addr::new(127, 0, 0, 11));
/// The error of a container whose networks have no way out.
const NO_ROUTE: &str = "network is unreachable";

/// The failed questions to one server.
struct Failures<'a> {
    count: u32,
    last: &'a Line,
    name: String,
    error: String,
}

/// Where the engine got its upstream servers from: the node's settings, or [`DEFAULT_SERVERS`].
#[derive(Clone, Copy, PartialEq)]
enum ServerOrigin {
    Configured,
    EngineDefault,
}

/// Looks in the engine's log for upstream servers that keep failing. An internal network or a forwarding loop explains
/// such failures; otherwise the servers are to blame. If the log has none, checks for dropped queries and failed probes.
fn run(host: &Host, ctx: &CheckContext<'_>, out: &mut Findings<'_>) -> CheckResult {
    let log = host.log.get()?;
    let resolv_conf = host.resolv_conf.get();
    let now = log.now(ctx.snapshot.taken);
    let mut failing_servers = failures_by_server(log, now);
    failing_servers.retain(|_, failures| {
        failures.count >= MIN_FAILURES && failures.last.age(now) <= MAX_FAILURE_AGE.as_secs()
    });

    let Some(example) = failing_servers.values().next() else {
        check_dropped_queries(host, log, now, out)?;
        return check_probes(host, out);
    };
    if let Some(network) = failing_servers
        .values()
        .find_map(|failures| internal_network(host, failures))
    {
        return report_internal_network(host, log, example, network, out);
    }
    // The embedded server appears as an upstream server only if it forwards to itself.
    if let Some(failures) = failing_servers.get(&EMBEDDED) {
        return report_forwarding_loop(host, log, failures, out);
    }

    let servers: Vec<IpAddr> = failing_servers.keys().copied().collect();
    let count: u32 = failing_servers
        .values()
        .map(|failures| failures.count)
        .sum();
    let in_resolv_conf = resolv_conf
        .as_ref()
        .map(|found| found.servers.as_slice())
        .unwrap_or_default();
    let origin = find_origin(&servers, in_resolv_conf);
    let plural = if servers.len() > 1 { "s" } else { "" };
    let note = match origin {
        ServerOrigin::EngineDefault => "; /etc/resolv.conf has no usable server",
        ServerOrigin::Configured => "",
    };
    let summary = headline!(
        "DNS server{plural} {} did not answer {count} queries on {} in 10 min, such as {}: {}{note}",
        joined(&servers),
        host.name,
        example.name,
        example.error
    );

    let finding = out.report(host, summary, Evidence::log(log, example.last));
    finding.with_all(
        failing_servers
            .values()
            .skip(1)
            .map(|failures| Evidence::log(log, failures.last)),
    );
    if let Ok(resolv_conf) = &resolv_conf {
        finding.with(Evidence::value(
            resolv_conf,
            format!("nameserver {}", in_resolv_conf.join(", ")),
        ));
    }
    finding
        .confidence(Confidence::Medium)
        .remedy(configure_server(host, &servers, origin));
    explain_wrong_route(finding, &servers, host);
    Ok(())
}

fn find_origin(servers: &[IpAddr], in_resolv_conf: &[String]) -> ServerOrigin {
    let has_only_loopback = !in_resolv_conf.is_empty()
        && in_resolv_conf
            .iter()
            .all(|server| server.parse().is_ok_and(|addr: IpAddr| addr.is_loopback()));
    let are_defaults = servers
        .iter()
        .all(|server| DEFAULT_SERVERS.contains(&server.to_string().as_str()));

    if has_only_loopback && are_defaults {
        ServerOrigin::EngineDefault
    } else {
        ServerOrigin::Configured
    }
}

/// Reports the node if no upstream server answered our probes from any container.
///
/// The log misses this if no program has asked for an external name yet, or if the engine is too old to log it.
fn check_probes(host: &Host, out: &mut Findings<'_>) -> CheckResult {
    let mut probed = Vec::new();
    for container in host
        .containers
        .get()?
        .iter()
        .filter(|container| has_process(container))
    {
        // `upstream` has our probes of the node's servers. It is empty if the service configures servers of its own.
        // A container with only internal networks has no default route, so it is not expected to reach a server.
        if let Some(netns) = out.known(container, container.netns.get())
            && netns.default_route == Some(true)
            && !netns.upstream.is_empty()
        {
            probed.push((container, netns));
        }
    }

    let Some((container, netns)) = probed.first() else {
        return Ok(());
    };
    let has_answer = probed
        .iter()
        .flat_map(|(_, netns)| &netns.upstream)
        .any(|server| server.result.is_ok());
    if has_answer {
        return Ok(());
    }

    let servers: Vec<IpAddr> = netns.upstream.iter().map(|server| server.addr).collect();
    let names = joined(servers.iter());
    let summary = headline!(
        "containers on {} cannot resolve external names because no DNS server answers them ({names})",
        host.name
    );
    let mut shown = Vec::new();
    for server in &netns.upstream {
        if let Err(error) = &server.result {
            shown.push(format!(
                "DNS question to {}:53/udp from inside {}: {error}",
                server.addr, container.name
            ));
        }
    }

    let finding = out
        .report(host, summary, Evidence::value(netns, shown.join("; ")))
        .confidence(Confidence::Medium)
        .remedy(configure_server(host, &servers, ServerOrigin::Configured));
    explain_wrong_route(finding, &servers, host);
    Ok(())
}

fn has_process(container: &Container) -> bool {
    container.pid != 0
}

/// If traffic to one of the servers takes a wrong route on this host, adds that cause and its remedy.
fn explain_wrong_route(finding: &mut Finding, servers: &[IpAddr], host: &Host) {
    if let Some(detour) = servers.iter().find_map(|server| Detour::to(*server, host)) {
        finding.remedy(detour.remedy);
        finding.also_say(detour.cause);
    }
}

/// The embedded DNS server drops questions of a container while too many of them wait for the upstream servers.
fn check_dropped_queries(
    host: &Host,
    log: &Sourced<Log>,
    now: Timestamp,
    out: &mut Findings<'_>,
) -> CheckResult {
    let engine_lines = log
        .within(now, freshness::RECENT.as_secs())
        .filter(|line| line.program == Program::Engine);
    let dropped: Vec<(&Line, ErrorMatch)> = engine_lines
        .filter_map(|line| {
            Some((
                line,
                match_signature(ErrorClass::QueriesDropped, &line.message)?,
            ))
        })
        .collect();
    let Some((last, drop_message)) = dropped
        .last()
        .filter(|(last, _)| last.age(now) <= MAX_FAILURE_AGE.as_secs())
    else {
        return Ok(());
    };
    let drop_count = dropped.iter().map(|(line, _)| line.repeated).sum();
    let has_too_few_drops = log.shows_less(drop_count, MIN_FAILURES);
    if has_too_few_drops {
        return Ok(());
    }

    let containers = host.containers.listed()?;
    let asking = describe_client(drop_message, containers);
    let summary = headline!(
        "the embedded DNS server on {} drops queries from {asking} because more than {} are waiting for an upstream server",
        host.name,
        drop_message.filled("{limit}")
    );

    let finding = out.report(host, summary, Evidence::log(log, last));
    if let Ok(resolv_conf) = host.resolv_conf.get() {
        finding.with(Evidence::value(
            resolv_conf,
            format!("nameserver {}", resolv_conf.servers.join(", ")),
        ));
    }
    finding
        .confidence(Confidence::Medium)
        .remedy(remedy!("dns/use-faster-server", host, asking));
    Ok(())
}

fn describe_client(dropped: &ErrorMatch, containers: &[Container]) -> String {
    let Some(addr) = client_of(dropped) else {
        return "a container".to_owned();
    };
    match containers
        .iter()
        .find(|container| has_address(container, addr))
    {
        Some(container) => container.service_name.clone(),
        None => format!("the container at {addr}"),
    }
}

fn has_address(container: &Container, addr: IpAddr) -> bool {
    let Ok(netns) = container.netns.get() else {
        return false;
    };
    netns
        .interfaces
        .iter()
        .any(|interface| interface.holds(addr))
}

/// The address of the container whose queries are dropped.
fn client_of(dropped: &ErrorMatch) -> Option<IpAddr> {
    let client: SocketAddr = dropped.value("client")?.parse().ok()?;
    Some(client.ip())
}

/// Finds the internal network of the container that asked, if its query failed for lack of a route.
fn internal_network<'a>(host: &'a Host, failures: &Failures<'_>) -> Option<&'a Network> {
    // The field looks like `udp:172.18.0.3:48273`.
    let (_protocol, client) = failures.last.fields.get("client-addr")?.split_once(':')?;
    let client: SocketAddr = client.parse().ok()?;
    let networks = &host.networks.get().ok()?.value;
    if failures.error != NO_ROUTE {
        return None;
    }
    networks
        .iter()
        .find(|network| network.internal && network.subnet_of(client.ip()).is_some())
}

/// Names outside the swarm do not resolve in containers that have no way out, and that is intended.
fn report_internal_network(
    host: &Host,
    log: &Sourced<Log>,
    failures: &Failures<'_>,
    network: &Network,
    out: &mut Findings<'_>,
) -> CheckResult {
    let summary = format!(
        "containers on the internal network {} cannot resolve external names such as {} because they can reach no DNS server",
        network.name, failures.name
    );
    out.report(network, summary, Evidence::log(log, failures.last))
        .severity(Severity::Info)
        .on_nodes([host.name.clone()])
        .remedy(remedy!(
            "dns/attach-external-network",
            Target::AnyManager,
            network = network.name
        ));
    Ok(())
}

/// The embedded DNS server has itself as an upstream server: engines before 26.1 forward each question without end.
fn report_forwarding_loop(
    host: &Host,
    log: &Sourced<Log>,
    failures: &Failures<'_>,
    out: &mut Findings<'_>,
) -> CheckResult {
    let containers = host.containers.get()?;
    let configured = containers
        .iter()
        .filter(|container| container.dns.contains(&EMBEDDED));
    let services: BTreeSet<&str> = configured
        .map(|container| container.service_name.as_str())
        .collect();
    let place = if services.is_empty() {
        "\"dns\" of daemon.json".to_owned()
    } else {
        format!(
            "the DNS servers of {}",
            services.iter().copied().collect::<Vec<_>>().join(", ")
        )
    };

    let summary = headline!(
        "the embedded DNS server on {} forwards queries to itself (such as {}) because {EMBEDDED} is in {place}",
        host.name,
        failures.name
    );
    let commands = services
        .iter()
        .map(|service| update_command([UpdateOption::DnsRm.with(EMBEDDED)], service));
    out.report(host, summary, Evidence::log(log, failures.last))
        .remedy(
            remedy!(
                "dns/remove-embedded-server",
                Target::AnyManager,
                embedded = EMBEDDED,
                place
            )
            .with_commands(commands),
        );
    Ok(())
}

fn configure_server(host: &Host, servers: &[IpAddr], origin: ServerOrigin) -> Remedy {
    let names = joined(servers.iter());
    let check = if servers.iter().all(IpAddr::is_loopback) {
        step!("dns/check-local-server", host, names)
    } else {
        step!("dns/check-server", host, names)
    };
    let check = check.with_commands(servers.iter().map(|server| try_port(server, 53)));

    remedy!("dns/configure-server", host).then(if origin == ServerOrigin::EngineDefault {
        [step!("dns/name-own-servers", host), check]
    } else {
        [check, step!("dns/replace-silent-server", host)]
    })
}

/// The failed questions for external names, by server.
fn failures_by_server(log: &Sourced<Log>, now: Timestamp) -> BTreeMap<IpAddr, Failures<'_>> {
    let mut servers: BTreeMap<IpAddr, Failures<'_>> = BTreeMap::new();
    for line in log
        .within(now, freshness::RECENT.as_secs())
        .filter(|line| line.program == Program::Engine)
    {
        let Some((server, name)) = parse_failed_query(line) else {
            continue;
        };
        // A failed query for a name of the swarm is ignored, because upstream servers need not know such names.
        // But if the server is the embedded one itself, any name shows a forwarding loop.
        if server != EMBEDDED && !is_external(&name) {
            continue;
        }

        let error = line
            .fields
            .get("error")
            .map_or("no answer", |error| last_error_part(error))
            .to_owned();
        let count = servers
            .get(&server)
            .map_or(0, |failures| failures.count)
            .saturating_add(line.repeated);
        servers.insert(
            server,
            Failures {
                count,
                last: line,
                name,
                error,
            },
        );
    }
    servers
}

/// `[resolver] failed to query external DNS server` has the server and the question in fields; engines before 26.0
/// have them in the message.
fn parse_failed_query(line: &Line) -> Option<(IpAddr, String)> {
    let old_format = match_signature(ErrorClass::UpstreamFailed, &line.message);
    let (server, name) = if line.message == "[resolver] failed to query external DNS server" {
        // The fields look like `udp:203.0.113.53:53` and `;example.com. IN A`.
        let server = line.fields.get("dns-server")?;
        let server = server
            .split_once(':')
            .map_or(server.as_str(), |(_, addr)| addr);
        let question = line.fields.get("question")?.trim_start_matches(';');
        (server, question.split_whitespace().next()?)
    } else {
        let found = old_format.as_ref()?;
        (found.value("server")?, found.value("name")?)
    };

    let server: SocketAddr = server.parse().ok()?;
    Some((server.ip(), name.trim_end_matches('.').to_owned()))
}

/// Whether a name belongs to an external zone. A name without a dot, `tasks.NAME` and a task such as `web.1.ID` may be
/// names of the swarm that are not published. A reverse lookup, which ends in `.arpa`, is not external either.
fn is_external(name: &str) -> bool {
    let Some((rest, zone)) = name.rsplit_once('.') else {
        return false;
    };
    // A top-level domain has at least two characters and only letters, unlike the ID at the end of a task's name.
    let is_zone = zone.len() >= 2 && zone.chars().all(|char| char.is_ascii_alphabetic());
    is_zone && rest != "tasks" && !rest.starts_with("tasks.") && zone != "arpa"
}

/// The last part of an error of Go, such as `i/o timeout`.
fn last_error_part(error: &str) -> &str {
    error.rsplit(": ").next().unwrap_or(error)
}

#[cfg(test)]
mod tests {
    use super::{ErrorClass, client_of, is_external, last_error_part, match_signature};

    #[test]
    fn names_that_may_be_services_are_not_external() {
        assert!(is_external("registry.example.com"));
        for name in [
            "web",
            "tasks.web",
            "web.1.962n2fbn4rnemq2fini6lh4dt",
            "4.1.0.10.in-addr.arpa",
        ] {
            assert!(!is_external(name), "{name}");
        }
    }

    #[test]
    fn reads_dropped_questions_of_every_version() {
        for (message, limit, client) in [
            (
                "More than 100 concurrent queries from 172.17.0.4:59235",
                "100",
                Some("172.17.0.4"),
            ),
            (
                "[resolver] more than 1024 concurrent queries from 172.21.0.10:35758",
                "1024",
                Some("172.21.0.10"),
            ),
            ("[resolver] more than 1024 concurrent queries", "1024", None),
        ] {
            let drop_message = match_signature(ErrorClass::QueriesDropped, message).unwrap();
            assert_eq!(
                (
                    drop_message.value("limit").unwrap(),
                    client_of(&drop_message).map(|client| client.to_string())
                ),
                (limit, client.map(str::to_owned))
            );
        }
    }

    #[test]
    fn the_reason_is_the_last_part_of_an_error() {
        assert_eq!(
            last_error_part("read udp 172.18.0.3:48273->203.0.113.53:53: i/o timeout"),
            "i/o timeout"
        );
    }
}
