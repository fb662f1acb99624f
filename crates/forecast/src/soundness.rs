//! Predicts new errors. The checks of settings run again, on a copy of the facts with the change applied.

use super::{Forecast, Impact, Loss, LossKind, SimulatedState, Site};
use swarm_facts::engine::DaemonJson;
use swarm_facts::service::Service;
use swarm_facts::swarm::Node;
use swarm_facts::{Fact, FactGroup, Host, Snapshot, Sourced};
use swarm_model::Condition::{
    Address, ConfigOptions, ConfigSyntax, StateFiles, SwarmOptions, Unit,
};
use swarm_model::phrase::join_names;
use swarm_model::placement::satisfies_constraints;
use swarm_model::{
    BuiltIn, CausalLinks, Check, CheckContext, Condition, Finding, Findings, Meta, Severity,
    Subject,
};

/// What dockerd needs in order to start.
const NEEDED_TO_START: [Condition; 4] = [Unit, ConfigSyntax, ConfigOptions, SwarmOptions];

/// What dockerd needs in order to return to its swarm.
const NEEDED_TO_REJOIN: [Condition; 2] = [StateFiles, Address];

/// The facts that say how a swarm is set up, and not how it behaves.
const SETTINGS: [FactGroup; 6] = [
    FactGroup::Services,
    FactGroup::Nodes,
    FactGroup::Networks,
    FactGroup::Swarm,
    FactGroup::Version,
    FactGroup::Info,
];

pub(crate) fn add_losses(
    simulated: &SimulatedState<'_>,
    checks: &[&BuiltIn],
    forecast: &mut Forecast,
) {
    for site in simulated
        .sites_with(|impact| matches!(impact, Impact::RestartEngine | Impact::WriteDaemonJson(_)))
    {
        if let Some(host) = site.host {
            add_start_errors(host, site, simulated, checks, forecast);
        }
    }

    for (name, after) in &simulated.updated {
        if let Some(before) = simulated.present_service(name) {
            add_service_errors(before, after, simulated, checks, forecast);
            if let Some(loss) = super::names::ambiguous_name(before, after, simulated) {
                forecast.add(loss);
            }
        }
    }
}

/// Runs the startup checks on the host as the plan leaves it, and adds a loss for each serious finding that the plan brings out.
fn add_start_errors(
    host: &Host,
    site: &Site<'_>,
    simulated: &SimulatedState<'_>,
    checks: &[&BuiltIn],
    forecast: &mut Forecast,
) {
    let name = &site.name;
    let boots = simulated.has_impact_on(site, &Impact::Boot);
    let stops_running_engine =
        boots || (simulated.has_impact_on(site, &Impact::RestartEngine) && !site.is_engine_down());
    let is_membership_repaired = simulated.impacts_on(site).any(repairs_membership);
    // If the plan stops a running engine, even an existing error becomes its loss.
    let existing_findings = if stops_running_engine {
        Vec::new()
    } else {
        start_findings(host.clone(), simulated, checks)
    };

    for finding in start_findings(at_next_start(host, site, simulated), simulated, checks) {
        // A unit that is not enabled is only a warning until the host boots.
        let is_serious = finding.severity >= Severity::Error || boots;
        let is_new = existing_findings
            .iter()
            .all(|old| old.check != finding.check);
        if !is_serious || !is_new {
            continue;
        }

        let (kind, lead) = if !stops_running_engine {
            (LossKind::NewError, format!("{name} would have a new error"))
        } else if breaks_any(&finding.links, &NEEDED_TO_START) {
            (
                LossKind::EngineStaysDown,
                format!("dockerd would not start again on {name}"),
            )
        } else if is_membership_repaired {
            // The finding only keeps the node out of the swarm, and another step of the plan repairs that.
            continue;
        } else {
            (
                LossKind::Membership,
                format!("{name} would not return to the swarm"),
            )
        };
        let mut loss = Loss::new(
            kind,
            name,
            format!("{lead} ({}): {}", finding.check, finding.draft()),
        );
        loss.finding = Some(Box::new(finding));
        forecast.add(loss);
    }
}

fn repairs_membership(impact: &Impact) -> bool {
    matches!(
        impact,
        Impact::Leave
            | Impact::Move
            | Impact::AddAddress { .. }
            | Impact::ReplaceState
            | Impact::ForceCluster(_)
    )
}

/// The host as its next dockerd will find it: with the plan's daemon.json, and without the state of the running engine.
fn at_next_start(host: &Host, site: &Site<'_>, simulated: &SimulatedState<'_>) -> Host {
    let mut next = host.clone();
    if let Fact::Seen(info) = &mut next.info {
        // Whether the next dockerd has live restore depends only on its settings, not on what the running one reports.
        info.value.live_restore = false;
    }
    for impact in simulated.impacts_on(site) {
        if let Impact::WriteDaemonJson(text) = impact {
            let file = DaemonJson::with_text(host.daemon_json_path(), text.clone(), host.taken);
            next.daemon_json = next.daemon_json.map(|_| Some(file));
            // What dockerd has logged is about the old file.
            if let Fact::Seen(log) = &mut next.log {
                log.value.lines.clear();
            }
        }
        if *impact == Impact::RemoveLiveRestoreFlag
            && let Fact::Seen(engine) = &mut next.engine
            && let Some(process) = &mut engine.value.process
        {
            process
                .args
                .retain(|word| !word.starts_with("--live-restore"));
        }
    }
    next
}

/// Runs the checks of everything that dockerd reads when it starts.
fn start_findings(host: Host, simulated: &SimulatedState<'_>, checks: &[&BuiltIn]) -> Vec<Finding> {
    let subject = Subject::Node(host.name.clone());
    let snapshot = Snapshot {
        hosts: vec![host],
        ..swarm_settings(simulated)
    };
    let is_read_at_start = |role: &CausalLinks| {
        breaks_any(role, &NEEDED_TO_START) || breaks_any(role, &NEEDED_TO_REJOIN)
    };

    let mut found = run_checks(checks, &snapshot, |meta| is_read_at_start(&meta.links));
    // A single finding can have another role than its check, so the role is tested again.
    found.retain(|finding| finding.subject == subject && is_read_at_start(&finding.links));
    found
}

fn breaks_any(role: &CausalLinks, conditions: &[Condition]) -> bool {
    role.broken().any(|broken| conditions.contains(&broken))
}

fn add_service_errors(
    before: &Service,
    after: &Service,
    simulated: &SimulatedState<'_>,
    checks: &[&BuiltIn],
    forecast: &mut Forecast,
) {
    let name = &before.name;
    let has_node = |service: &Service, nodes: &[Node]| {
        nodes
            .iter()
            .any(|node| satisfies_constraints(&service.placement.constraints, node))
    };
    if has_node(before, simulated.ctx.snapshot.nodes.items()) && !has_node(after, &simulated.nodes)
    {
        let summary = format!(
            "{name} could not run, because no node satisfies {}",
            join_names(&after.placement.constraints)
        );
        forecast.add(Loss::new(LossKind::NewError, name, summary));
    }

    for error in setting_errors(after, simulated, checks) {
        if setting_errors(before, simulated, checks)
            .iter()
            .all(|old| old.check != error.check)
        {
            // The summary of the finding may quote a secret, so name only the check.
            forecast.add(Loss::new(
                LossKind::NewError,
                name,
                format!("{name} would fail the check {}", error.check),
            ));
        }
    }
}

/// Runs the checks that read only settings, on a swarm that has only this service.
fn setting_errors(
    service: &Service,
    simulated: &SimulatedState<'_>,
    checks: &[&BuiltIn],
) -> Vec<Finding> {
    let Ok(listed) = simulated.ctx.snapshot.services.get() else {
        return Vec::new();
    };
    let services = Fact::Seen(Sourced {
        value: vec![service.clone()],
        source: listed.source.clone(),
    });
    let snapshot = Snapshot {
        services,
        ..swarm_settings(simulated)
    };

    let mut found = run_checks(checks, &snapshot, |meta| {
        meta.severity == Severity::Error && meta.needs.iter().all(|need| SETTINGS.contains(need))
    });
    found.retain(|finding| finding.severity == Severity::Error);
    found
}

fn swarm_settings(simulated: &SimulatedState<'_>) -> Snapshot {
    let present = simulated.ctx.snapshot;
    Snapshot {
        cluster: present.cluster.clone(),
        nodes: present.nodes.clone(),
        ..Snapshot::empty(present.taken)
    }
}

fn run_checks(
    checks: &[&BuiltIn],
    snapshot: &Snapshot,
    is_wanted: impl Fn(&Meta) -> bool,
) -> Vec<Finding> {
    let ctx = CheckContext::new(snapshot);
    let mut found = Vec::new();
    // A `remaining` check needs the findings of all the others, which this partial run does not have.
    for check in checks
        .iter()
        .filter(|check| !check.meta.remaining && is_wanted(&check.meta))
    {
        let mut findings = Findings::new(&check.meta);
        check.judge(&ctx, &mut findings);
        found.extend(findings.found);
    }
    found
}
