use std::net::{IpAddr, SocketAddr};
use swarm_catalogue::{Kind, When, shows};
use swarm_facts::engine::Info;
use swarm_facts::host::{Address, NeighbourState};
use swarm_facts::link::Outcome;
use swarm_facts::log::{Line, Log, Program};
use swarm_facts::swarm::LocalState;
use swarm_facts::{Host, SignedDuration, Sourced};
use swarm_model::KnownRemedy as _;
use swarm_model::links::reachability::{Reach, by_peer};
use swarm_model::members::join_failure::{
    JoinFailure, is_about_raft, join_failure, unknown_failure,
};
use swarm_model::members::refused_requests::{is_no_older, request_and_reason};
use swarm_model::phrase::because;
use swarm_model::remedies::rejoin::join_target;
use swarm_model::remedies::retry_join::{join_again, retry_join};
use swarm_model::{CheckContext, CheckResult, Confidence, Evidence, Findings, Remedy};

/// The age up to which a failed join is reported.
const MAX_FAILURE_AGE: SignedDuration = SignedDuration::from_hours(6);
/// The age up to which the last try of a join in progress is reported.
const MAX_RETRY_AGE: SignedDuration = SignedDuration::from_mins(2);

check! {
    /// This host tried to join a swarm, and the join failed.
    ///
    /// ## Why it matters
    /// The command prints little. After 20 s it prints only "Timeout was reached": the join continues in the background,
    /// fails a minute later, and leaves the node in state error, in which a second join is refused. A worker that is promoted
    /// joins raft in the same way, and is listed as Down while that fails.
    ///
    /// ## How to fix it
    /// Fix the cause that the finding names.
    ///
    /// Then run `docker swarm leave --force`, if the state is pending or error, and
    /// join again. `swarm-doctor preflight --join` checks beforehand whether a join would succeed.
    ///
    /// ## When it is wrong
    /// When the host is not meant to join any more: failures of the last six hours are reported, unless the host joined
    /// since.
    ///
    /// Source: swarmkit `ca/certificates.go`, moby `daemon/cluster/swarm.go`, `noderunner.go`; moby#45934.
    "swarm/join-failed": Error, "the join to a swarm failed";
    healthy "no join to a swarm failed on this host";
    needs Info, Nodes, EngineLog, SwarmState, Firewall, Interfaces, Neighbours, Probes;
    shows Join;
    it measures;
    for each Host: run
}

/// The end of a join, or of one try of it.
struct Attempt<'a> {
    reason: &'a str,
    evidence: Evidence,
}

fn run(host: &Host, ctx: &CheckContext<'_>, out: &mut Findings<'_>) -> CheckResult {
    let info = host.info.get()?;
    let state = &info.swarm.state;
    let now = ctx.snapshot.taken;
    let joining = host.swarm_state.get();
    let begun = joining
        .as_ref()
        .ok()
        .and_then(|state| state.value.as_ref())
        .filter(|s| s.join_in_progress);
    let attempt = match state {
        LocalState::Active | LocalState::Locked => return Ok(()),
        LocalState::Error => {
            if begun.is_none() && !is_about_raft(&info.swarm.error) {
                // Without the file it is not known whether a join failed.
                joining?;
                return Ok(());
            }
            let shown = format!("Swarm.Error: {}", info.swarm.error);
            Some(Attempt {
                reason: &info.swarm.error,
                evidence: Evidence::value(info, shown),
            })
        }
        LocalState::Pending => last_attempt(host.log.get()?, now, MAX_RETRY_AGE, true),
        _ => last_attempt(host.log.get()?, now, MAX_FAILURE_AGE, false),
    };
    let Some(Attempt { reason, evidence }) = attempt else {
        return Ok(());
    };
    let manager = begun
        .map(|state| state.remote_addr.clone())
        .filter(|addr| !addr.is_empty());
    let Some(failure) = recognise(reason, manager.as_deref(), host, ctx) else {
        return Ok(());
    };
    let manager = manager.or_else(|| failure.addr.clone());
    let target = manager
        .as_ref()
        .and_then(|addr| addr.parse::<SocketAddr>().ok());
    let failure = failure.when(When::Proxy, uses_proxy(info, manager.as_deref()));
    let failure = narrow_by_address(failure, reason, target, host);
    let is_over =
        !failure.as_manager && failure.error.is(Kind::BlockedPort) && is_open_now(target, host);

    let through = manager
        .as_ref()
        .map(|addr| format!(" through {addr}"))
        .unwrap_or_default();
    let is_quoted = failure.error.row.id == "join/unknown";
    let why = if is_quoted {
        format!(": {}", failure.story)
    } else {
        because(&failure.story)
    };
    let summary = match state {
        LocalState::Error if is_over => format!(
            "the join{through} failed while the port was closed; it is open now, and the engine does not try again"
        ),
        LocalState::Pending => format!("the join{through} does not complete{why}"),
        LocalState::Error if begun.is_none() => {
            format!("the promotion of {} to a manager failed{why}", host.name)
        }
        _ => format!("the join{through} failed{why}"),
    };

    let finding = out.report(host, summary, evidence);
    finding.with(Evidence::value(
        info,
        format!("LocalNodeState: {}", state.as_str()),
    ));
    if let (Ok(seen), Some(begun)) = (&joining, begun) {
        let shown = format!("JoinInProgress: true, RemoteAddr {}", begun.remote_addr);
        finding.with(Evidence::value(seen, shown));
    }
    finding.known_error(&failure.error);
    if failure.error.row.ambiguous {
        finding.confidence(Confidence::Medium);
    }
    let known = join_target(&host.name, ctx);
    let again = known.map(|addr| addr.to_string());
    let better = known.and_then(|manager| nearer_address(manager, &failure, host));
    let manager = if is_about_raft(reason) {
        // The manager of the failed join may be none any more.
        again.filter(|addr| failure.addr.as_ref() != Some(addr))
    } else {
        manager
    };
    finding.remedy(match (state, better.zip(known)) {
        (_, Some((addr, manager))) => remedy!("swarm/join-with-near-address", host, addr, manager),
        (LocalState::Error, _) if is_over && begun.is_some() => remedy!("swarm/repeat-join", host)
            .then(join_again(host, true, target, failure.as_manager)),
        // The component tries again by itself.
        (LocalState::Error, _) if begun.is_none() => promotion_remedy(host, &failure),
        _ => retry_join(host, Some(state), manager.as_deref(), &failure),
    });
    Ok(())
}

/// The failure behind a message. An unknown message counts only if it answered a request to join.
fn recognise(
    reason: &str,
    manager: Option<&str>,
    host: &Host,
    ctx: &CheckContext<'_>,
) -> Option<JoinFailure> {
    let is_refusal = |line: &Line| {
        request_and_reason(line).is_some_and(|(to, why)| to == "POST /swarm/join" && why == reason)
    };
    let was_asked = host
        .log
        .get()
        .is_ok_and(|log| log.lines.iter().any(is_refusal));
    match join_failure(reason, manager, ctx.errors) {
        None if was_asked && !is_about_raft(reason) => unknown_failure(reason, ctx.errors),
        known => known,
    }
}

/// A more exact failure where the manager's address is this node's own, or that of a neighbour which answers ARP.
fn narrow_by_address(
    failure: JoinFailure,
    reason: &str,
    target: Option<SocketAddr>,
    host: &Host,
) -> JoinFailure {
    let target = target.map(|target| target.ip());
    let is_itself = own_addresses(host).any(|own| Some(own.addr) == target) && !failure.as_manager;
    let answers = host.neighbours.items().iter().any(|neighbour| {
        Some(neighbour.addr) == target
            && neighbour.state != NeighbourState::Failed
            && !neighbour.mac.is_empty()
    });
    failure
        .when(When::OwnAddress, is_itself)
        .when(When::NeighbourAnswers, answers && !is_about_raft(reason))
}

fn is_open_now(target: Option<SocketAddr>, host: &Host) -> bool {
    let Some(target) = target else { return false };
    let is_open = |reach: &Reach<'_>| {
        reach.peer.addr == target.ip() && reach.tcp(target.port()) == Some(&Outcome::Open)
    };
    by_peer(host.probes.items()).iter().any(is_open)
}

/// This node's address in the manager's own network, where the managers have failed to reach another one.
fn nearer_address(manager: SocketAddr, failure: &JoinFailure, host: &Host) -> Option<IpAddr> {
    let near = own_addresses(host)
        .find(|own| own.covers(manager.ip()))?
        .addr;
    (failure.unreached?.ip() != near).then_some(near)
}

fn own_addresses(host: &Host) -> impl Iterator<Item = &Address> {
    host.interfaces
        .items()
        .iter()
        .flat_map(|interface| &interface.addresses)
}

/// Whether dockerd sends its connections to the managers through a proxy.
fn uses_proxy(info: &Info, manager: Option<&str>) -> bool {
    let proxy = &info.proxy;
    let set = !proxy.http.is_empty() || !proxy.https.is_empty();
    let ip = manager
        .and_then(|addr| addr.rsplit_once(':'))
        .map(|(ip, _)| ip);
    let bypassed = ip.is_some_and(|ip| proxy.bypass.split(',').any(|entry| entry.trim() == ip));
    set && !bypassed
}

/// The last attempt, unless it is too old or the host joined since.
fn last_attempt<'a>(
    log: &'a Sourced<Log>,
    now: swarm_facts::Timestamp,
    max_age: SignedDuration,
    in_progress: bool,
) -> Option<Attempt<'a>> {
    for line in log
        .lines
        .iter()
        .rev()
        .filter(|line| line.program == Program::Engine)
    {
        if line
            .message
            .starts_with("manager selected by agent for new session")
        {
            return None;
        }
        let Some(reason) = error_of_join(line, in_progress) else {
            continue;
        };
        if !is_no_older(line.at?, now, max_age) {
            return None;
        }
        return Some(Attempt {
            reason,
            evidence: Evidence::log(log, line),
        });
    }
    None
}

/// The error with which a join, or one try of it, ended.
fn error_of_join(line: &Line, in_progress: bool) -> Option<&str> {
    if let Some(reason) = line.message.strip_prefix("cluster exited with error: ") {
        return Some(reason);
    }
    // A hostname that cannot be resolved is refused immediately, before the join starts.
    if let Some((request, reason)) = request_and_reason(line)
        && request == "POST /swarm/join"
    {
        return reason.contains("dial udp: lookup ").then_some(reason);
    }
    if in_progress && shows(Kind::JoinTry, &line.message) {
        line.fields.get("error").map(String::as_str)
    } else {
        None
    }
}

fn promotion_remedy(host: &Host, failure: &JoinFailure) -> Remedy {
    remedy!("swarm/fix-promotion", host).then([failure.error.step(&host.name)])
}
