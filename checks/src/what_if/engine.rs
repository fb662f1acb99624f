//! Predicts what a reboot or an upgrade does to the quorum and to the engine.

use super::{Change, Hazard, Prediction, examined_host, meta};
use crate::built_in;
use swarm_catalogue::engine_version::EngineVersion;
use swarm_facts::swarm::Node;
use swarm_facts::{Fact, FactGroup, Gap, GapReason, Host, Snapshot};
use swarm_forecast::{Loss, LossKind, Votes};
use swarm_model::engine::regressions::newest_known_release;
use swarm_model::networks::backend::lacks_forwarding_after_boot;
use swarm_model::phrase::join_names;
use swarm_model::{
    Check, CheckContext, CheckResult, Effect, Evidence, Finding, Findings, Headline, Severity,
    Step, Subject, Target,
};

pub(super) static QUORUM: Hazard = Hazard {
    meta: meta(
        "change/quorum-lost",
        Severity::Error,
        [
            "the managers would lose their quorum",
            "the other managers keep their quorum",
            "More than half of the managers have to run. With fewer, running tasks go on, none is replaced, and no \
             command about the swarm works.",
        ],
    ),
    run: check_quorum,
};

pub(super) static STAYS_DOWN: Hazard = Hazard {
    meta: meta(
        "change/node-stays-down",
        Severity::Error,
        [
            "the node would not come back by itself",
            "the engine starts and rejoins by itself",
            "An engine reads its options, its state files and its address when it starts. A mistake in them has no \
             effect until then. With autolock a manager also waits for the unlock key.",
        ],
    ),
    run: check_next_start,
};

pub(super) static UPGRADE_BREAKS: Hazard = Hazard {
    meta: meta(
        "change/upgrade-breaks",
        Severity::Error,
        [
            "something would not work with that version",
            "no known change of that version affects this swarm",
            "The checks that read the version of the engine run again on the same facts, with the new version. This is \
             what they find only then.",
        ],
    ),
    run: check_new_version,
};

fn check_quorum(
    prediction: &Prediction<'_>,
    ctx: &CheckContext<'_>,
    out: &mut Findings<'_>,
) -> CheckResult {
    let nodes = ctx.snapshot.nodes.get()?;
    // Nodes go down one at a time, and each voting manager takes one vote with it, so the first one stands for all.
    let Some(node) = prediction
        .change
        .nodes(ctx)?
        .into_iter()
        .find(|node| Votes::can_vote(node))
    else {
        return Ok(());
    };

    let Votes { all, reachable } = Votes::among(&nodes.value);
    let is_only_manager = all == 1;
    let down: Vec<_> = nodes
        .iter()
        .filter(|node| node.manager.is_some() && !Votes::can_vote(node))
        .map(|node| &node.name)
        .collect();

    let quorum_loss = prediction
        .change
        .losses(node, ctx)
        .into_iter()
        .find(|loss| loss.kind == LossKind::QuorumGap);
    let (summary, step_text) = match quorum_loss {
        Some(loss) if down.is_empty() => (
            loss.summary.into(),
            "promote a further manager, and save the swarm state".to_owned(),
        ),
        Some(loss) => (
            loss.summary.into(),
            format!("bring back {}, and save the swarm state", join_names(&down)),
        ),
        None if is_only_manager => (
            headline!(
                "{} is the only manager: while it is down, tasks keep running and none is replaced",
                node.name
            ),
            "save the swarm state".to_owned(),
        ),
        None => return Ok(()),
    };

    let shown = Evidence::value(nodes, format!("{all} managers, {reachable} reachable"));
    let step = Step::manual(
        &node.name,
        Effect::Reads,
        step_text,
        [swarm_model::remedies::BACKUP.to_owned()],
    );
    out.report(Subject::Node(node.name.clone()), summary, shown)
        .severity(if is_only_manager {
            Severity::Warning
        } else {
            Severity::Error
        })
        .remedy(remedy!("what-if/protect-state", Target::AnyManager).then([step]));
    Ok(())
}

fn check_next_start(
    prediction: &Prediction<'_>,
    ctx: &CheckContext<'_>,
    out: &mut Findings<'_>,
) -> CheckResult {
    let nodes = ctx.snapshot.nodes.get()?;
    // Without the swarm's settings, the forecast would miss autolock, so the check cannot pass.
    ctx.snapshot.cluster.get()?;

    for node in prediction.change.nodes(ctx)? {
        if examined_host(node, ctx).is_none() {
            let what = format!("{} was not examined", node.name);
            out.wants(swarm_model::Look::Node(node.name.clone()));
            out.inconclusive(
                Subject::Node(node.name.clone()),
                Gap {
                    source: nodes.source.clone(),
                    why: GapReason::Undecidable { what },
                },
            );
        }

        for loss in prediction.change.losses(node, ctx) {
            report_start_loss(loss, node, ctx, out)?;
        }
        if let (Change::Reboot(_), Some(host)) = (&prediction.change, examined_host(node, ctx)) {
            report_lost_forwarding(host, out)?;
        }
    }
    Ok(())
}

/// It is a warning, because a script or a network manager may turn forwarding on.
fn report_lost_forwarding(host: &Host, out: &mut Findings<'_>) -> CheckResult {
    const KEY: &str = "net.ipv4.ip_forward";
    if lacks_forwarding_after_boot(host) != Ok(true) {
        return Ok(());
    }
    let summary = headline!(
        "dockerd on {} may not start after a boot: with nftables it needs {KEY}, and no sysctl file turns that on",
        host.name
    );
    let evidence = Evidence::absent(host.boot_sysctls.get()?, format!("no line {KEY} = 1"));
    out.report(host, summary, evidence)
        .severity(Severity::Warning)
        .remedy(remedy!("host/enable-forwarding", host).then([Step::set_sysctl(host, KEY, 1)]));
    Ok(())
}

/// Reports a loss if it concerns the next start of the engine. Other hazards report the other kinds.
fn report_start_loss(
    loss: Loss,
    node: &Node,
    ctx: &CheckContext<'_>,
    out: &mut Findings<'_>,
) -> CheckResult {
    // Such a loss is a problem that another check has found, and that takes effect at the next start.
    if let Some(finding) = &loss.finding {
        let prefix = headline!("{} would not come back", node.name);
        if let Some(copy) = report_copy(finding, &prefix, out) {
            copy.severity(Severity::Error);
        }
        return Ok(());
    }

    let subject = Subject::Node(node.name.clone());
    if loss.kind == LossKind::Locked {
        let evidence = Evidence::value(ctx.snapshot.cluster.get()?, "AutoLockManagers: true");
        out.report(subject, loss.summary, evidence)
            .severity(Severity::Warning)
            .remedy(remedy!("what-if/have-unlock-key", Target::AnyManager));
        return Ok(());
    }

    // The forecast also has this kind of loss if the settings could not be read. It is reported only if they were.
    if loss.kind == LossKind::PendingSetting
        && let Some(host) = examined_host(node, ctx)
        && let Ok(engine) = host.engine.get()
        && host.daemon_json.get().is_ok()
    {
        let evidence = Evidence::value(engine, "the settings are newer than the running dockerd");
        out.report(subject, loss.summary, evidence)
            .severity(Severity::Warning)
            .remedy(remedy!("what-if/review-settings", host));
    }
    Ok(())
}

/// Reports the finding of another check, with its evidence and its remedy. `prefix` and a colon go before its summary.
fn report_copy<'f>(
    finding: &Finding,
    prefix: &Headline,
    out: &'f mut Findings<'_>,
) -> Option<&'f mut Finding> {
    let summary = headline!("{}: {}", prefix, finding.wording());
    let copy = out.report_all(
        finding.subject.clone(),
        summary,
        finding.evidence().to_vec(),
    )?;
    copy.remedy.clone_from(&finding.remedy);
    copy.severity(finding.severity)
        .confidence(finding.confidence);
    Some(copy)
}

/// Runs each check that reads the engine's version with the old and the new one, and reports the findings that are new.
fn check_new_version(
    prediction: &Prediction<'_>,
    ctx: &CheckContext<'_>,
    out: &mut Findings<'_>,
) -> CheckResult {
    let Change::Upgrade(version) = prediction.change else {
        return Ok(());
    };

    // Without these facts the checks would find nothing, which must not pass for a safe upgrade.
    ctx.snapshot.services.get()?;
    for host in &ctx.snapshot.hosts {
        host.version.get()?;
    }

    let newest_known = newest_known_release();
    if EngineVersion::parse(version) > Some(newest_known) {
        let reason = format!(
            "this swarm-doctor knows the engine's changes only up to {newest_known}; read the release notes from there to {version}"
        );
        out.inconclusive(
            Subject::Cluster,
            ctx.snapshot.nodes.get()?.undecidable(reason),
        );
    }

    let upgraded = with_engine_version(ctx.snapshot, version);
    let upgraded_ctx = CheckContext {
        thresholds: ctx.thresholds,
        ..CheckContext::new(&upgraded)
    };

    // A `remaining` check reports only what other checks leave unexplained, so it cannot run alone.
    for check in built_in()
        .filter(|check| check.meta.needs.contains(&FactGroup::Version) && !check.meta.remaining)
    {
        let present_findings = findings_of(check, ctx);
        let upgraded_findings = findings_of(check, &upgraded_ctx);
        let is_new = |finding: &&Finding| {
            present_findings.iter().all(|present| {
                present.subject != finding.subject || present.known_error != finding.known_error
            })
        };
        for finding in upgraded_findings.iter().filter(is_new) {
            report_copy(finding, &headline!("after the upgrade to {version}"), out);
        }
    }
    Ok(())
}

fn findings_of(check: &impl Check, ctx: &CheckContext<'_>) -> Vec<Finding> {
    let mut findings = Findings::new(check.meta());
    check.judge(ctx, &mut findings);
    findings.found
}

/// The oldest API version that an engine accepts by default.
///
/// Source: moby `daemon/config/config.go` (`defaultMinAPIVersion`).
fn default_min_api(engine: &str) -> &'static str {
    match EngineVersion::parse(engine) {
        Some(version) if version >= EngineVersion(29, 3, 0) => "1.40",
        Some(version) if version >= EngineVersion(29, 0, 0) => "1.44",
        _ => "1.24",
    }
}

/// The oldest API version that the operator has chosen, which an upgrade keeps.
fn chosen_min_api(host: &Host) -> Option<String> {
    let version = host.version.get().ok()?;
    let file = host
        .daemon_json
        .get()
        .ok()
        .and_then(|file| file.value.as_ref());
    let is_in_file = file.is_some_and(|file| file.text.0.contains("\"min-api-version\""));
    // From 25.0 on, a minimum that differs from the default must have been chosen. That shows a `DOCKER_MIN_API_VERSION`
    // even if the environment of dockerd cannot be read.
    let is_in_effect = EngineVersion::parse(&version.engine) >= Some(EngineVersion(25, 0, 0))
        && version.min_api != default_min_api(&version.engine);
    if is_in_file || is_in_effect {
        return Some(version.min_api.clone());
    }

    let process = host.engine.get().ok()?.process.as_ref()?;
    process.min_api_variable.clone()
}

fn with_engine_version(snapshot: &Snapshot, version: &str) -> Snapshot {
    let mut upgraded = snapshot.clone();
    for host in &mut upgraded.hosts {
        let min_api = chosen_min_api(host).unwrap_or_else(|| default_min_api(version).to_owned());
        if let Fact::Seen(host_version) = &mut host.version {
            version.clone_into(&mut host_version.value.engine);
            host_version.value.min_api = min_api;
        }
        if let Fact::Seen(info) = &mut host.info {
            version.clone_into(&mut info.value.server_version);
        }
    }
    if let Fact::Seen(nodes) = &mut upgraded.nodes {
        for node in &mut nodes.value {
            version.clone_into(&mut node.engine);
        }
    }
    upgraded
}
