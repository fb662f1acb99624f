use swarm_facts::engine::Info;
use swarm_facts::log::Log;
use swarm_facts::swarm::LocalState;
use swarm_facts::{Gap, GapReason, Host, Sourced};
use swarm_model::engine::copied_log::{component_error, has_served, is_copy};
use swarm_model::members::state_files::{StateFile, damaged_file, file_behind_crash, start_error};
use swarm_model::remedies::state_files::replace_state_file;
use swarm_model::{CheckContext, CheckResult, Confidence, Evidence, Finding, Findings};

check! {
    /// A state file of the engine is damaged, missing, or older than the other state files.
    ///
    /// ## Why it matters
    /// After a power failure, a full disk or a restored backup a file may be empty, truncated or corrupt. With a broken
    /// certificate, key or raft log the swarm component exits, `LocalNodeState` is `error`, and commands answer only that
    /// this node is not a swarm manager. With a broken `state.json`, `docker-state.json`, `tasks.db` or `local-kv.db` the
    /// engine itself does not start, and usually does not name the file.
    ///
    /// ## How to fix it
    /// Back up the state with the engine stopped. The engine re-creates `tasks.db` and `local-kv.db` when they are moved
    /// aside. If another file in `swarm/` is damaged on a worker or on one of several managers, discard the node's identity
    /// and join again. If the node is the only manager, restore its backup.
    ///
    /// ## When it is wrong
    /// The file may be intact on a failing disk. Check the kernel log for I/O errors first.
    ///
    /// Source: swarmkit `node/node.go`, `ca/certificates.go`, `manager/state/raft/storage.go`; moby#34827, swarmkit#2959.
    "swarm/state-damaged": Error, "a state file of the engine is unusable";
    healthy "the state files of the engine are usable";
    needs Info, EngineProcess, EngineLog, SwarmState, Certificates, Nodes, Interfaces;
    shows StateFiles;
    it measures;
    for each Host: run
}

fn run(host: &Host, ctx: &CheckContext<'_>, out: &mut Findings<'_>) -> CheckResult {
    let info = match host.info.get() {
        Ok(info) => info,
        Err(gap) => return report_from_log(host, gap, ctx, out),
    };

    match info.swarm.state {
        LocalState::Error => report_component_error(host, info, ctx, out),
        LocalState::Inactive => report_missing_docker_state(host, ctx, out),
        LocalState::Pending => report_empty_manager_list(host, info, ctx, out),
        _ => Ok(()),
    }
}

fn report_component_error(
    host: &Host,
    info: &Sourced<Info>,
    ctx: &CheckContext<'_>,
    out: &mut Findings<'_>,
) -> CheckResult {
    let Some((file, why)) = damaged_file(&info.swarm.error, host)? else {
        return Ok(());
    };

    let evidence = Evidence::value(info, format!("Swarm.Error: {}", info.swarm.error));
    let summary = format!("the swarm component does not run because {why}");
    report(host, file, &summary, evidence, ctx, out);
    Ok(())
}

/// If the engine cannot be asked, its log may name the damaged file: in a crash, in an error at startup, or in an error of the
/// swarm component.
fn report_from_log(
    host: &Host,
    gap: Gap,
    ctx: &CheckContext<'_>,
    out: &mut Findings<'_>,
) -> CheckResult {
    let is_copied_log = is_copy(host, &gap);
    // A dockerd that runs but does not answer was not stopped by a file.
    if !is_copied_log && host.engine.get()?.running().is_some() {
        return Err(gap);
    }

    let log = host.log.get()?;
    if let Some((file, line)) = file_behind_crash(log) {
        let program = if file == StateFile::Containerd {
            "containerd"
        } else {
            "dockerd"
        };
        let why = format!(
            "{program} crashed while reading {}: {}",
            file.path(),
            line.message
        );
        report(host, file, &why, Evidence::log(log, line), ctx, out);
        return Ok(());
    }

    // If a copied log shows that the engine went on to serve requests, an error at startup did not stop it.
    let has_started = is_copied_log && has_served(log);
    if !has_started && let Some((file, line)) = start_error(log, host) {
        let why = format!(
            "dockerd does not start because of {}: {}",
            file.path(),
            line.message
        );
        report(host, file, &why, Evidence::log(log, line), ctx, out);
        return Ok(());
    }

    if is_copied_log {
        return report_logged_component_error(host, gap, log, ctx, out);
    }
    Ok(())
}

/// The engine in a copied log did start, so this looks at the last error of its swarm component.
fn report_logged_component_error(
    host: &Host,
    gap: Gap,
    log: &Sourced<Log>,
    ctx: &CheckContext<'_>,
    out: &mut Findings<'_>,
) -> CheckResult {
    let Some((line, error)) = component_error(log) else {
        return Err(gap);
    };
    if let Some((file, why)) = damaged_file(error, host)? {
        let why = format!("the swarm component does not run because {why}");
        report(host, file, &why, Evidence::log(log, line), ctx, out);
    }
    Ok(())
}

/// A host with a node certificate whose engine does not know that it is a member.
fn report_missing_docker_state(
    host: &Host,
    ctx: &CheckContext<'_>,
    out: &mut Findings<'_>,
) -> CheckResult {
    let state = host.swarm_state.get()?;
    let certificate = host.certificate.get()?;
    let (None, Some(identity)) = (&state.value, &certificate.value) else {
        return Ok(());
    };

    let summary = format!(
        "{} is missing, so dockerd does not know that it is node {} of a swarm",
        StateFile::DockerState.path(),
        identity.common_name
    );
    let evidence = Evidence::absent(state, "docker-state.json");
    let finding = report(host, StateFile::DockerState, &summary, evidence, ctx, out);
    finding.with(Evidence::value(
        certificate,
        format!("a certificate of node {}", identity.common_name),
    ));
    Ok(())
}

/// A node that knows its identity and no manager.
fn report_empty_manager_list(
    host: &Host,
    info: &Sourced<Info>,
    ctx: &CheckContext<'_>,
    out: &mut Findings<'_>,
) -> CheckResult {
    let managers = host.remembered_managers.get()?;
    let certificate = host.certificate.get()?;
    let is_joining = host
        .swarm_state
        .get()?
        .value
        .as_ref()
        .is_none_or(|state| state.join_in_progress);
    // A node that is still joining may not have saved any manager yet.
    if !managers.is_empty() || is_joining {
        return Ok(());
    }
    let Some(identity) = &certificate.value else {
        return Ok(());
    };

    let summary = format!(
        "{} lists no manager, so node {} cannot connect to one and waits indefinitely",
        StateFile::Managers.path(),
        identity.common_name
    );
    let evidence = Evidence::absent(managers, "a manager in state.json");
    report(host, StateFile::Managers, &summary, evidence, ctx, out).with(Evidence::value(
        info,
        "LocalNodeState: pending, RemoteManagers: none",
    ));
    Ok(())
}

fn report<'a>(
    host: &Host,
    file: StateFile,
    summary: &str,
    evidence: Evidence,
    ctx: &CheckContext<'_>,
    out: &'a mut Findings<'_>,
) -> &'a mut Finding {
    let finding = out.report(host, summary, evidence);
    finding.with_all(malformed_files(host).iter().map(Evidence::gap));
    // The certificates are intact in this case, and the error does not show why the root CAs differ.
    if file == StateFile::OtherRootCa {
        finding.confidence(Confidence::Medium);
    }
    finding.remedy(replace_state_file(host, file, ctx))
}

/// The errors of the state files that the doctor itself could not parse, as further evidence.
fn malformed_files(host: &Host) -> Vec<Gap> {
    let gaps = [
        host.swarm_state.get().err(),
        host.remembered_managers.get().err(),
        host.certificate.get().err(),
        host.root_certificate.get().err(),
    ];
    gaps.into_iter()
        .flatten()
        .filter(|gap| matches!(gap.why, GapReason::Malformed { .. }))
        .collect()
}
