use std::net::SocketAddr;
use swarm_catalogue::{ErrorClass, ErrorMatch, ErrorSource, has_error};
use swarm_facts::engine::Info;
use swarm_facts::join_progress::JoinProgress;
use swarm_facts::log::{Line, Program};
use swarm_facts::swarm::LocalState;
use swarm_facts::{Gap, Host, Sourced};
use swarm_model::KnownRemedy as _;
use swarm_model::engine::copied_log::{component_error, is_copy, is_locked};
use swarm_model::members::join_failure::{is_about_raft, join_failure};
use swarm_model::members::state_files::damaged_file;
use swarm_model::phrase::{because, format_minute, innermost_error};
use swarm_model::{CheckContext, CheckResult, Effect, Evidence, Finding, Findings, Remedy, Step};

check! {
    /// The swarm component of the engine exited with an error.
    ///
    /// ## Why it matters
    /// The engine itself runs and answers. `LocalNodeState` is `error`: the node takes no part in the swarm, receives no
    /// tasks, and the managers show it as Down. Commands answer only that this node is not a swarm manager.
    ///
    /// ## How to fix it
    /// Fix the cause of the error, then restart the engine. If the error persists, leave the swarm and join again. If this
    /// node is the only manager, restore its backup instead.
    ///
    /// ## When it is wrong
    /// The component may be about to restart. The engine retries after at most 30 s.
    ///
    /// Source: moby `daemon/cluster/noderunner.go`, `daemon/cluster/cluster.go`, `daemon/cluster/swarm.go` (`Init`); moby#36852.
    "swarm/component-failed": Error, "the swarm component of the engine does not run";
    healthy "the swarm component of the engine runs";
    needs Info, SwarmState, EngineLog, Certificates, Interfaces;
    shows Component;
    it measures;
    for each Host: run
}

/// Three causes get their own wording: a failed command, a wrong clock at startup, and an address that came too late.
/// Any other error is looked up in the catalogue of known errors, unless another check explains it.
fn run(host: &Host, ctx: &CheckContext<'_>, out: &mut Findings<'_>) -> CheckResult {
    let info = match host.info.get() {
        Err(gap) if is_copy(host, &gap) => return report_from_log(host, gap, ctx, out),
        info => info?,
    };
    match info.swarm.state {
        LocalState::Error => {}
        LocalState::Inactive => return report_stopped_by_command(host, info, out),
        _ => return Ok(()),
    }

    let error = info.swarm.error.as_str();
    if has_error(ErrorClass::CertificateDates, error) {
        return report_start_with_wrong_clock(host, info, ctx, out);
    }
    if is_left_to_other_check(error, host, ctx) {
        return Ok(());
    }
    if error.contains("bind: cannot assign requested address")
        && report_start_before_address(host, info, out)?
    {
        return Ok(());
    }

    let shown = format!("LocalNodeState: error; Swarm.Error: {error}");
    let finding = report(host, error, Evidence::value(info, shown), ctx, out);
    let is_exit = |line: &&Line| {
        line.program == Program::Engine && has_error(ErrorClass::ComponentExit, &line.message)
    };
    if let Ok(log) = host.log.get()
        && let Some(line) = log.lines.iter().rfind(is_exit)
    {
        finding.with(Evidence::log(log, line));
    }
    Ok(())
}

/// With a copied log there is no engine to ask, so the error comes from the log.
fn report_from_log(
    host: &Host,
    gap: Gap,
    ctx: &CheckContext<'_>,
    out: &mut Findings<'_>,
) -> CheckResult {
    let log = host.log.get()?;
    let Some((line, error)) = component_error(log) else {
        return Err(gap);
    };

    let is_failed_join =
        JoinProgress::is_requested(log) && join_failure(error, None, ctx.errors).is_some();
    // `swarm/certificate-expired`, `swarm/join-stalled` and `swarm/autolock-locked` report the first three cases.
    let has_own_check = has_error(ErrorClass::CertificateDates, error)
        || is_failed_join
        || is_locked(error)
        || is_leaderless_or_damaged(error, host);
    if !has_own_check {
        report(host, error, Evidence::log(log, line), ctx, out);
    }
    Ok(())
}

fn report<'f>(
    host: &Host,
    error: &str,
    evidence: Evidence,
    ctx: &CheckContext<'_>,
    out: &'f mut Findings<'_>,
) -> &'f mut Finding {
    let cause = ctx.errors.find(ErrorSource::Component, error);
    let summary = match &cause {
        Some(cause) => format!(
            "the swarm component does not run{}",
            because(&cause.cause())
        ),
        None if error.is_empty() => {
            "the swarm component does not run, and dockerd reports no error for it".to_owned()
        }
        None => format!(
            "the swarm component does not run: {}",
            innermost_error(error)
        ),
    };
    out.report(host, summary, evidence)
        .known_error(&cause)
        .remedy(
            remedy!("swarm/fix-and-restart", host)
                .then([first_step(host, cause), Step::restart_engine(&host.name)]),
        )
}

/// What to do before the restart.
fn first_step(host: &Host, cause: Option<ErrorMatch>) -> Step {
    cause
        .map(|cause| cause.step(&host.name))
        .unwrap_or_else(|| step!("swarm/read-component-error", host))
}

/// A command such as `docker swarm init --force-new-cluster` first stops the component. If the new one fails, the engine reports
/// no swarm but keeps its state files. That tells it apart from `docker swarm leave`, which removes them.
fn report_stopped_by_command(
    host: &Host,
    info: &Sourced<Info>,
    out: &mut Findings<'_>,
) -> CheckResult {
    let state_file = host.swarm_state.get()?;
    let certificate = host.certificate.get()?;
    // The state is complete if the last join has finished and the node has its certificate.
    let has_joined = state_file
        .value
        .as_ref()
        .is_some_and(|state| !state.join_in_progress);
    let Some(certificate) = certificate.value.as_ref() else {
        return Ok(());
    };
    if !has_joined {
        return Ok(());
    }

    let node = host.name.clone();
    let summary = format!(
        "the swarm component does not run, although the state of node {} is complete: a failed command such as --force-new-cluster stopped it",
        certificate.common_name
    );
    let shown = "docker-state.json and the node certificate exist";
    out.report(
        host,
        summary,
        Evidence::value(info, "LocalNodeState: inactive"),
    )
    .with(Evidence::value(state_file, shown))
    .remedy(remedy!(
        "swarm/restart-and-force-new-cluster",
        node.clone(),
        shell_backup = swarm_model::remedies::BACKUP
    ));
    Ok(())
}

/// The component loads the certificate once. On a host without a battery-backed clock dockerd starts before the time is set,
/// and the component stays down although the certificate is valid by now.
fn report_start_with_wrong_clock(
    host: &Host,
    info: &Sourced<Info>,
    ctx: &CheckContext<'_>,
    out: &mut Findings<'_>,
) -> CheckResult {
    let certificate_file = host.certificate.get()?;
    let Some(certificate) = &certificate_file.value else {
        return Ok(());
    };
    let now = ctx.snapshot.taken;
    // `swarm/certificate-expired` reports a certificate that is still invalid.
    if now < certificate.not_before || now > certificate.not_after {
        return Ok(());
    }

    let summary =
        "the swarm component does not run because this host's clock was wrong when dockerd started";

    let shown = format!(
        "valid from {} to {}",
        format_minute(certificate.not_before),
        format_minute(certificate.not_after)
    );
    let evidence = Evidence::value(info, format!("Swarm.Error: {}", info.swarm.error));
    out.report(host, summary, evidence).with(Evidence::value(certificate_file, shown)).remedy(start_later(
        host,
        "let dockerd start after the time is set: add After=time-sync.target to its unit, and enable the service that waits for it",
        [
            "systemctl edit docker.service  # [Unit] / After=time-sync.target / Wants=time-sync.target",
            "systemctl enable systemd-time-wait-sync.service",
        ],
    ));
    Ok(())
}

/// The component listens once, when dockerd starts. At boot that may be before DHCP or a VPN gives the host its address.
/// Returns whether that was reported.
fn report_start_before_address(
    host: &Host,
    info: &Sourced<Info>,
    out: &mut Findings<'_>,
) -> Result<bool, Gap> {
    let error = info.swarm.error.as_str();
    let interfaces = host.interfaces.get()?;
    let Some(listen) = parse_listen_address(error) else {
        return Ok(false);
    };
    // If no interface has the address even now, it was lost rather than late.
    let Some(holder) = interfaces
        .iter()
        .find(|interface| interface.holds(listen.ip()))
    else {
        return Ok(false);
    };

    let addr = listen.ip();
    let summary = format!(
        "the swarm component does not run because this host did not have {addr} yet when dockerd started ({} has it now)",
        holder.name
    );
    out.report(
            host,
            summary,
            Evidence::value(info, format!("Swarm.Error: {error}")),
    )
    .with(Evidence::value(interfaces, format!("{} {addr}", holder.name)))
    .remedy(start_later(
        host,
        "let dockerd start after the network: add After=network-online.target to its unit, and the unit of the VPN if the address \
         belongs to one",
        [
            "systemctl edit docker.service  # [Unit] / After=network-online.target / Wants=network-online.target",
            "systemctl is-enabled NetworkManager-wait-online systemd-networkd-wait-online",
        ],
    ));
    Ok(true)
}

/// Reads the address in `listen tcp 192.0.2.1:2377: bind: cannot assign requested address`.
fn parse_listen_address(error: &str) -> Option<SocketAddr> {
    let (_, rest) = error.split_once("listen tcp ")?;
    let (addr, _) = rest.split_once(": ")?;
    addr.parse().ok()
}

/// Restarts the component now, and delays dockerd's start at the next boot.
fn start_later(host: &Host, at_boot: &str, commands: [&str; 2]) -> Remedy {
    let node = &host.name;
    remedy!("swarm/restart-component", node).then([Step::manual(
        node,
        Effect::Configures,
        at_boot,
        commands.map(str::to_owned),
    )])
}

/// Whether another check explains the error. `swarm/join-failed` covers a join or a promotion that failed with a known error.
fn is_left_to_other_check(error: &str, host: &Host, ctx: &CheckContext<'_>) -> bool {
    let saved_state = host
        .swarm_state
        .get()
        .ok()
        .and_then(|state| state.value.as_ref());
    let join_in_progress = saved_state.is_some_and(|state| state.join_in_progress);
    let may_be_failed_join = join_in_progress || is_about_raft(error);
    is_leaderless_or_damaged(error, host)
        || (may_be_failed_join && join_failure(error, None, ctx.errors).is_some())
}

/// Whether the error belongs to `swarm/lost-quorum` or `swarm/state-damaged`.
fn is_leaderless_or_damaged(error: &str, host: &Host) -> bool {
    has_error(ErrorClass::Leaderless, error)
        || damaged_file(error, host).is_ok_and(|file| file.is_some())
}
