use std::net::{IpAddr, SocketAddr};
use swarm_catalogue::{ErrorClass, When, has_error};
use swarm_facts::engine::Info;
use swarm_facts::host::{Address, NeighbourState};
use swarm_facts::link::Outcome;
use swarm_facts::log::{Line, Log, Program};
use swarm_facts::swarm::MANAGER_PORT;
use swarm_facts::swarm::{LocalState, SwarmState};
use swarm_facts::{Gap, Host, SignedDuration, Sourced};
use swarm_model::KnownRemedy as _;
use swarm_model::links::reachability::{Reach, probes_by_peer};
use swarm_model::members::join_failure::{
    JoinFailure, is_about_raft, join_failure, unknown_failure,
};
use swarm_model::members::refused_requests::{is_no_older, request_and_reason};
use swarm_model::phrase::because;
use swarm_model::remedies::rejoin::join_target;
use swarm_model::remedies::retry_join::{join_again, retry_join};
use swarm_model::{
    CheckContext, CheckResult, Confidence, Evidence, Findings, Flow, Headline, Remedy,
};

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
    /// The host may no longer be meant to join. Failures from the last six hours are reported unless the host has joined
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

/// A failed join whose cause is known.
struct FailedJoin<'a> {
    host: &'a Host,
    state: &'a LocalState,
    /// The engine's error.
    reason: &'a str,
    failure: JoinFailure,
    /// The manager that the join went through, as the engine recorded it.
    manager: Option<String>,
    /// `manager` as a socket address, if it is one.
    target: Option<SocketAddr>,
    /// A promoted worker failed to join raft.
    is_promotion: bool,
    /// The engine gave up because of a blocked port, which is open now.
    has_port_opened: bool,
}

/// Takes the error of the last join from the engine or its log, looks it up in the catalogue of known errors,
/// and narrows its cause with what the host shows now.
fn run(host: &Host, ctx: &CheckContext<'_>, out: &mut Findings<'_>) -> CheckResult {
    let info = host.info.get()?;
    let state = &info.swarm.state;
    let Some(Attempt { reason, evidence }) = find_failed_attempt(host, info, ctx)? else {
        return Ok(());
    };

    let unfinished_join = unfinished_join(host);
    let manager = unfinished_join
        .map(|saved| saved.remote_addr.clone())
        .filter(|addr| !addr.is_empty());
    let Some(failure) = recognise_failure(reason, manager.as_deref(), host, ctx) else {
        return Ok(());
    };
    let manager = manager.or_else(|| failure.addr.clone());
    let target = manager
        .as_ref()
        .and_then(|addr| addr.parse::<SocketAddr>().ok());

    // `when` switches to the catalogue's more specific explanation if its second argument is true, here the one for a proxy.
    let failure = failure.when(When::Proxy, info.proxy.is_used_for(manager.as_deref()));
    let failure = narrow_by_address(failure, reason, target, host);
    // A failure to join raft may be about this node's own port, so an open port of the manager does not show that it is over.
    let failed_to_join_raft = failure.as_manager;
    let is_blocked_port_open = !failed_to_join_raft
        && failure.error.is(ErrorClass::BlockedPort)
        && is_open_now(target, host);
    let has_given_up = *state == LocalState::Error;
    let join = FailedJoin {
        host,
        state,
        reason,
        failure,
        manager,
        target,
        // If no join is in progress, the node was already a member, so it tried to join raft because it was promoted.
        is_promotion: has_given_up && unfinished_join.is_none(),
        has_port_opened: has_given_up && is_blocked_port_open,
    };

    let finding = out.report(host, join.summary(), evidence);
    finding.with(Evidence::value(
        info,
        format!("LocalNodeState: {}", state.as_str()),
    ));
    if let (Ok(state_file), Some(unfinished_join)) = (host.swarm_state.get(), unfinished_join) {
        let shown = format!(
            "JoinInProgress: true, RemoteAddr {}",
            unfinished_join.remote_addr
        );
        finding.with(Evidence::value(state_file, shown));
    }
    finding.known_error(&join.failure.error);
    if join.failure.error.is(ErrorClass::BlockedPort) {
        finding.about(Flow::tcp(MANAGER_PORT));
    }
    if join.failure.error.row.ambiguous {
        finding.confidence(Confidence::Medium);
    }
    finding.remedy(join.remedy(ctx));
    Ok(())
}

/// The saved swarm state, if it says that a join is in progress.
fn unfinished_join(host: &Host) -> Option<&SwarmState> {
    let state = host.swarm_state.get().ok()?.value.as_ref()?;
    state.join_in_progress.then_some(state)
}

/// In state error the engine reports the reason itself. A node that is pending or in no swarm has it only in its log.
fn find_failed_attempt<'a>(
    host: &'a Host,
    info: &'a Sourced<Info>,
    ctx: &CheckContext<'_>,
) -> Result<Option<Attempt<'a>>, Gap> {
    let is_joining = unfinished_join(host).is_some();
    match &info.swarm.state {
        // The node is a member, so its last join succeeded.
        LocalState::Active | LocalState::Locked => Ok(None),
        LocalState::Error if is_joining || is_about_raft(&info.swarm.error) => {
            let shown = format!("Swarm.Error: {}", info.swarm.error);
            Ok(Some(Attempt {
                reason: &info.swarm.error,
                evidence: Evidence::value(info, shown),
            }))
        }
        LocalState::Error => {
            // Without the state file, it is not known whether a join failed.
            host.swarm_state.get()?;
            Ok(None)
        }
        state => Ok(last_attempt(host.log.get()?, ctx.snapshot.taken, state)),
    }
}

impl FailedJoin<'_> {
    fn summary(&self) -> Headline {
        let through = self
            .manager
            .as_ref()
            .map(|addr| format!(" through {addr}"))
            .unwrap_or_default();
        let why = describe_cause(&self.failure);

        if self.has_port_opened {
            headline!(
                "the join{through} failed while the port was closed; it is open now, and the engine does not try again"
            )
        } else if *self.state == LocalState::Pending {
            headline!("the join{through} does not complete{why}")
        } else if self.is_promotion {
            headline!(
                "the promotion of {} to a manager failed{why}",
                self.host.name
            )
        } else {
            headline!("the join{through} failed{why}")
        }
    }

    fn remedy(self, ctx: &CheckContext<'_>) -> Remedy {
        let Self { host, failure, .. } = self;
        let known_manager = join_target(&host.name, ctx);
        if let Some(manager) = known_manager
            && let Some(addr) = nearer_address(manager, &failure, host)
        {
            return remedy!("swarm/join-with-near-address", host, addr, manager);
        }
        if self.is_promotion {
            // After a promotion, the component retries by itself, so no new join is needed.
            return promotion_remedy(host, &failure);
        }
        if self.has_port_opened {
            let must_leave_first = true;
            let steps = join_again(host, must_leave_first, self.target, failure.as_manager);
            return remedy!("swarm/repeat-join", host).then(steps);
        }

        let manager = if is_about_raft(self.reason) {
            // The node that the failed join went through may no longer be a manager, so suggest another one.
            known_manager
                .map(|addr| addr.to_string())
                .filter(|addr| failure.addr.as_ref() != Some(addr))
        } else {
            self.manager
        };
        retry_join(host, Some(self.state), manager.as_deref(), &failure)
    }
}

fn describe_cause(failure: &JoinFailure) -> String {
    // An unknown error is quoted in the engine's words, which do not fit after "because".
    if failure.error.row.id == "join/unknown" {
        format!(": {}", failure.story)
    } else {
        because(&failure.story)
    }
}

/// Looks the engine's error up in the catalogue. An error that is not there counts as a failed join only if the log shows it
/// as the answer to `docker swarm join`, and it is not about raft.
fn recognise_failure(
    reason: &str,
    manager: Option<&str>,
    host: &Host,
    ctx: &CheckContext<'_>,
) -> Option<JoinFailure> {
    let is_refusal = |line: &Line| {
        request_and_reason(line).is_some_and(|(to, why)| to == "POST /swarm/join" && why == reason)
    };
    let answered_join_request = host
        .log
        .get()
        .is_ok_and(|log| log.lines.iter().any(is_refusal));

    match join_failure(reason, manager, ctx.errors) {
        None if answered_join_request && !is_about_raft(reason) => {
            unknown_failure(reason, ctx.errors)
        }
        known => known,
    }
}

/// Refines the failure if the manager's address belongs to this node, or to a neighbour that answers ARP. Neither applies to
/// a failure to join raft, whose error may name this node's own address as the one that the leader did not reach.
fn narrow_by_address(
    failure: JoinFailure,
    reason: &str,
    target: Option<SocketAddr>,
    host: &Host,
) -> JoinFailure {
    let target = target.map(|target| target.ip());
    let is_itself =
        own_addresses(host).any(|address| Some(address.addr) == target) && !failure.as_manager;
    let answers_arp = host.neighbours.items().iter().any(|neighbour| {
        Some(neighbour.addr) == target
            && neighbour.state != NeighbourState::Failed
            && !neighbour.mac.is_empty()
    });

    failure.when(When::OwnAddress, is_itself).when(
        When::NeighbourAnswers,
        answers_arp && !is_about_raft(reason),
    )
}

/// Whether the doctor's own probe could connect to the manager's port.
fn is_open_now(target: Option<SocketAddr>, host: &Host) -> bool {
    let Some(target) = target else { return false };
    let is_open = |reach: &Reach<'_>| {
        reach.peer.addr == target.ip() && reach.tcp(target.port()) == Some(&Outcome::Open)
    };
    probes_by_peer(host.probes.items()).iter().any(is_open)
}

/// This node's address in the manager's network, if the managers failed to reach it at a different one.
fn nearer_address(manager: SocketAddr, failure: &JoinFailure, host: &Host) -> Option<IpAddr> {
    let near_addr = own_addresses(host)
        .find(|address| address.covers(manager.ip()))?
        .addr;
    let unreached_addr = failure.unreached?.ip();
    (unreached_addr != near_addr).then_some(near_addr)
}

fn own_addresses(host: &Host) -> impl Iterator<Item = &Address> {
    host.interfaces
        .items()
        .iter()
        .flat_map(|interface| &interface.addresses)
}

/// The last attempt, unless it is too old or the host joined since.
fn last_attempt<'a>(
    log: &'a Sourced<Log>,
    now: swarm_facts::Timestamp,
    state: &LocalState,
) -> Option<Attempt<'a>> {
    let in_progress = *state == LocalState::Pending;
    let max_age = if in_progress {
        MAX_RETRY_AGE
    } else {
        MAX_FAILURE_AGE
    };

    for line in log
        .lines
        .iter()
        .rev()
        .filter(|line| line.program == Program::Engine)
    {
        // The search runs backwards. If a new session comes before any failure, the host has joined since it last failed.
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
    // Of the answers to the request, only one is needed here: a hostname that cannot be resolved is refused before the join
    // starts, so no `cluster exited` line follows.
    if let Some((request, reason)) = request_and_reason(line)
        && request == "POST /swarm/join"
    {
        return reason.contains("dial udp: lookup ").then_some(reason);
    }
    // A join in progress has not exited yet, but it logs each failed try.
    if in_progress && has_error(ErrorClass::JoinTry, &line.message) {
        line.fields.get("error").map(String::as_str)
    } else {
        None
    }
}

fn promotion_remedy(host: &Host, failure: &JoinFailure) -> Remedy {
    remedy!("swarm/fix-promotion", host).then([failure.error.step(&host.name)])
}
