use swarm_facts::engine::Info;
use swarm_facts::join_progress::{JoinProgress, Step as JoinStep};
use swarm_facts::log::Log;
use swarm_facts::swarm::LocalState;
use swarm_facts::{Gap, GapReason, Host, SignedDuration, Sourced};
use swarm_model::engine::copied_log::component_error;
use swarm_model::members::join_evidence::{
    add_evidence, describe_join_progress, message_with_error,
};
use swarm_model::members::join_failure::{JoinFailure, is_about_raft, join_failure};
use swarm_model::remedies::rejoin::{join_command, join_target, role_name, was_manager};
use swarm_model::remedies::retry_join::retry_join;
use swarm_model::{CheckContext, CheckResult, Confidence, Evidence, Findings, Remedy};

check! {
    /// The node started to join the swarm and did not complete the join.
    ///
    /// ## Why it matters
    /// A node joins in steps: certificate, session with a manager, gossip keys, gossip, ingress network. When a step fails,
    /// the later ones do not happen: without gossip a worker has no ingress network, although `docker node ls` shows it as
    /// Ready.
    ///
    /// ## How to fix it
    /// If the join stopped before the node got its certificate, check the token and 2377/tcp on the manager.
    ///
    /// If it stopped between the certificate and gossip, the node did not receive the gossip keys. Run `docker swarm leave`
    /// and join again. If it stopped at gossip, check the advertised address and which program listens on 7946.
    ///
    /// ## When it is wrong
    /// This finding can be wrong when the log was copied during a join.
    ///
    /// Source: moby `daemon/cluster/noderunner.go`, `libnetwork/agent.go`; swarmkit `node/node.go`.
    "swarm/join-stalled": Error, "the node did not complete its join";
    healthy "the last join of this node completed";
    needs Info, EngineLog, Nodes, SwarmState;
    shows Joined;
    it measures;
    for each Host: run
}

/// The time after which a step counts as stalled.
const MAX_STEP_DURATION: SignedDuration = SignedDuration::from_mins(1);

/// Follows the last join through the log: `join.reached` is its last step, and `join.missing` the step that did not follow.
/// The join has stalled if it logged an error, or if the next step is overdue.
fn run(host: &Host, ctx: &CheckContext<'_>, out: &mut Findings<'_>) -> CheckResult {
    if !may_be_joining(host)? {
        return Ok(());
    }

    let log = host.log.get()?;
    let Some(join) = JoinProgress::of(log) else {
        return Ok(());
    };
    let info = host.info.get().ok();
    if !may_have_stalled(&join, log, info) {
        return Ok(());
    }

    // The cause of the error is looked up only for a copied log. If the engine can be asked, `swarm/join-failed` names it.
    let is_copied_log = info.is_none();
    let failure = component_error(log)
        .filter(|(line, _)| is_copied_log && join.error == Some(*line))
        .and_then(|(_, error)| join_failure(error, None, ctx.errors));

    let last_line = join
        .error
        .or(join.reached.map(|(_, line)| line))
        .or(join.response);
    let Some(last_line) = last_line else {
        return Ok(());
    };
    if join.error.is_none() {
        let now = ctx.snapshot.taken.as_second();
        let is_under_way = last_line
            .at
            .is_some_and(|at| now - at.as_second() < MAX_STEP_DURATION.as_secs());
        if is_under_way {
            return Ok(());
        }
        // If the log has gaps since the last step, the absence of the next one proves nothing, so this ends the check as unknown.
        Log::gap_since(log, join.reached.and_then(|(_, line)| line.at))?;
    }

    let summary = summarize(&join, failure.as_ref());
    let finding = out.report(host, summary, Evidence::log(log, last_line));
    add_evidence(&join, log, finding);
    if let Some(info) = info
        && !info.swarm.error.is_empty()
    {
        finding.with(Evidence::value(
            info,
            format!("Swarm.Error: {}", info.swarm.error),
        ));
    }
    finding.known_error(failure.as_ref().map(|failure| &failure.error));

    let remedy = match failure {
        Some(failure) => {
            // After an error of raft, the address in the error may not be a manager to join through.
            let manager = if is_about_raft(&last_line.message) {
                None
            } else {
                failure.addr.clone()
            };
            let unknown_state = None;
            retry_join(host, unknown_state, manager.as_deref(), &failure)
        }
        None => repeat_join(host, &join, ctx),
    };
    finding.confidence(Confidence::Medium).remedy(remedy);
    Ok(())
}

fn may_be_joining(host: &Host) -> Result<bool, Gap> {
    let info = match host.info.get() {
        Ok(info) => info,
        // With a copied log there is no engine to ask, so the log alone decides.
        Err(gap) if matches!(gap.why, GapReason::NotApplicable { .. }) => return Ok(true),
        Err(gap) => return Err(gap),
    };

    match &info.swarm.state {
        // The node has its certificate, so the join got through. Raft refused the node, or a later start failed.
        LocalState::Error if is_about_raft(&info.swarm.error) || has_joined(host) => Ok(false),
        LocalState::Pending | LocalState::Error => Ok(true),
        other => Err(info.not_applicable(format!("the node's swarm state is {}", other.as_str()))),
    }
}

/// Whether the join lacks a step or has an error of its own. `info` is `None` for a copied log, which has no engine to ask.
fn may_have_stalled(join: &JoinProgress<'_>, log: &Log, info: Option<&Sourced<Info>>) -> bool {
    let has_all_steps = join.missing.is_none();
    if has_all_steps && join.error.is_none() {
        return false;
    }
    let Some(info) = info else {
        return copied_log_shows_stalled_join(join, log);
    };

    // If all steps succeeded, an error of the engine came later and is no fault of the join.
    let has_failed_after_join = has_all_steps && !info.swarm.error.is_empty();
    !has_failed_after_join
}

fn copied_log_shows_stalled_join(join: &JoinProgress<'_>, log: &Log) -> bool {
    // A member whose session fails must not be advised to leave its swarm. `swarm/session-failed` reports it.
    let is_session_error = join
        .error
        .is_some_and(|line| line.message.starts_with("agent: session failed"));
    if is_session_error {
        return false;
    }

    // A member also connects to the managers when its engine starts, and that is not a join.
    let may_be_restart_of_member = !JoinProgress::is_requested(log);
    let lacks_step = join.missing.is_some();
    if lacks_step && may_be_restart_of_member {
        return false;
    }

    // People copy parts of a log. A step that is absent proves nothing unless the part includes the request to join.
    let includes_request_line = JoinProgress::has_request(log);
    join.error.is_some() || includes_request_line
}

fn summarize(join: &JoinProgress<'_>, failure: Option<&JoinFailure>) -> String {
    let progress = describe_join_progress(join);
    let consequence = match join.reached {
        Some((step, _)) if step >= JoinStep::CertificateReceived => {
            ", so it has no ingress network"
        }
        _ => "",
    };

    match (failure, join.error) {
        (Some(failure), _) => format!("{progress}{consequence}: {}", failure.story),
        (None, Some(line)) => format!("{progress}{consequence}: {}", message_with_error(line)),
        (None, None) => format!("{progress}{consequence}"),
    }
}

/// Whether the state file shows that the last join of the node completed.
fn has_joined(host: &Host) -> bool {
    let Ok(state_file) = host.swarm_state.get() else {
        return false;
    };
    state_file
        .value
        .as_ref()
        .is_some_and(|saved| !saved.join_in_progress)
}

fn repeat_join(host: &Host, join: &JoinProgress<'_>, ctx: &CheckContext<'_>) -> Remedy {
    let role = role_name(was_manager(host));
    let first = match join.reached.map(|(step, _)| step) {
        None | Some(JoinStep::Started | JoinStep::CertificateRequested) => {
            step!("swarm/check-port-and-token", host, role)
        }
        Some(_) => step!("swarm/check-gossip-port", host),
    };
    let shell_join = join_command(None, join_target(&host.name, ctx));
    remedy!("swarm/repeat-stalled-join", host).then([
        first,
        step!("swarm/join-with-new-token", host, role, shell_join),
    ])
}
