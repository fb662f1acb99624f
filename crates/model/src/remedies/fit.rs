//! Adapts the remedies that checks write to the examined nodes, and adds warnings about their side effects.

use crate::engine_history::has_unit_failed;
use crate::shell_quote;
use crate::{
    Change, CheckContext, Command, Consent, Effect, Finding, Remedy, Risk, ServiceChange, Step,
    Subject, Target,
};
use swarm_catalogue::package_manager::PackageManager;
use swarm_facts::Host;
use swarm_facts::engine::EngineService;
use swarm_facts::engine::ServiceManager;
use swarm_facts::log::Program;

/// Chooses the manager for each step, adapts its commands to the node's init system and package manager, and states its impact.
pub fn with_fitted_remedy(mut finding: Finding, ctx: &CheckContext<'_>) -> Finding {
    let Some(remedy) = &mut finding.remedy else {
        return finding;
    };

    // Most commands for a service are built from its settings, which a worker does not know. So refer the user to a manager.
    let mut hosts = ctx.snapshot.hosts.iter();
    let examined_only_workers = hosts.all(|host| host.is_manager() == Ok(false));
    let lacks_command = remedy.steps.iter().all(|step| step.commands().is_empty());
    if examined_only_workers && lacks_command && matches!(finding.subject, Subject::Service(_)) {
        remedy
            .steps
            .push(step!("shared/ask-manager", Target::AnyManager));
    }

    for step in &mut remedy.steps {
        step.fit_update(ctx);
        fit_service_manager(step, ctx);
        fit_packages_and_log(step, ctx);
    }
    add_impact_warnings(remedy, ctx);
    remedy.risk = remedy.risk();
    finding
}

/// Adds warnings about what the steps break or expose.
fn add_impact_warnings(remedy: &mut Remedy, ctx: &CheckContext<'_>) {
    let effect = remedy.effect();
    // Granted access gets its warning below, which names the networks if it can.
    if remedy.impact.is_empty() && effect != Effect::GrantsAccess {
        remedy.warn(match effect {
            Effect::Reads => "These commands change nothing.",
            Effect::Configures => "Running tasks are not affected.",
            _ => effect
                .warning()
                .unwrap_or("The effect depends on what you change."),
        });
    }

    let mut warnings = Vec::new();
    for step in &mut remedy.steps {
        warnings.extend(review_new_networks(step, |name| is_internal(name, ctx)));
    }
    let grants_access = remedy
        .steps
        .iter()
        .any(|step| step.effect == Effect::GrantsAccess);
    if grants_access && warnings.is_empty() {
        warnings.extend(Effect::GrantsAccess.warning().map(str::to_owned));
    }

    if remedy
        .steps
        .iter()
        .any(|step| step.is_automatic() && matches!(step.change, Change::ForceNewCluster { .. }))
    {
        // The docker CLI cannot send the setting that preserves a rotated CA.
        warnings.push(
            "If you ever rotated the CA, only --fix keeps the CA and join tokens.".to_owned(),
        );
    }
    for step in &remedy.steps {
        warnings.extend(super::trade_offs::trade_offs(step, ctx));
    }

    if let Some(risk) = higher_risk_of_alternative(remedy, effect.risk()) {
        warnings.push(format!("The alternative is {}.", risk.as_str()));
    }

    for warning in &warnings {
        remedy.warn(warning);
    }
}

/// The risk of the most serious alternative, if it exceeds both `main_risk` and that of a mere manual step.
fn higher_risk_of_alternative(remedy: &Remedy, main_risk: Risk) -> Option<Risk> {
    let alternatives = remedy.steps.iter().filter(|step| step.is_alternative);
    let risk = alternatives.map(|step| step.effect).max()?.risk();
    (risk > main_risk.max(Risk::Manual)).then_some(risk)
}

/// Returns a warning for each network that the step attaches a service to. Makes the step manual if one of them is internal.
fn review_new_networks(step: &mut Step, is_internal: impl Fn(&str) -> bool) -> Vec<String> {
    let (Consent::ByFacts, Change::UpdateService { service, changes }) =
        (step.consent, &step.change)
    else {
        return Vec::new();
    };

    let mut warnings = Vec::new();
    let mut opens_internal = false;
    for change in changes {
        if let ServiceChange::Network(network) = change {
            let kind = if is_internal(network) {
                opens_internal = true;
                "internal network"
            } else {
                "network"
            };
            warnings.push(format!(
                "{service} can then reach everything on the {kind} {network}."
            ));
        }
    }

    // Someone closed that network on purpose, so a person has to open it.
    if opens_internal {
        *step = step.clone().needs_consent();
    }
    warnings
}

fn is_internal(name: &str, ctx: &CheckContext<'_>) -> bool {
    let lists = ctx
        .snapshot
        .hosts
        .iter()
        .filter_map(|host| host.networks.get().ok());
    lists
        .flat_map(|networks| networks.iter())
        .any(|network| network.name == name && network.internal)
}

/// Makes the commands that start or reload dockerd use the node's own init system and service name.
fn fit_service_manager(step: &mut Step, ctx: &CheckContext<'_>) {
    let Some(host) = ctx
        .snapshot
        .hosts
        .iter()
        .find(|host| step.on.is(&host.name))
    else {
        return;
    };

    let host_service = EngineService {
        has_failed: host.log.peek().is_some_and(has_unit_failed),
        ..host.engine_service()
    };
    // The steps are written for a `docker` unit of systemd that has not failed, so such a host needs no change.
    if host_service.is_usual() && !host_service.has_failed {
        return;
    }

    for part in step.change.parts_mut() {
        if let Change::Engine { service, .. } = part {
            service.clone_from(&host_service);
        }
    }
}

fn fit_packages_and_log(step: &mut Step, ctx: &CheckContext<'_>) {
    // A step that may be taken on any manager is taken on the examined one.
    let node = match &step.on {
        Target::AnyManager => Target::manager(ctx.manager()),
        other => other.clone(),
    };
    let Some(host) = ctx.snapshot.hosts.iter().find(|host| node.is(&host.name)) else {
        return;
    };

    for part in step.change.parts_mut() {
        let Change::Written { command, .. } = part else {
            continue;
        };
        match command {
            Command::Log { reader, .. } => *reader = log_reader(host, &host.engine_service()),
            Command::Install { manager, .. } => {
                *manager = host.os.peek().map(PackageManager::new).unwrap_or_default()
            }
            _ => {}
        }
    }
}

/// The command that prints the engine's log, unless that is in the journal of `docker.service`.
fn log_reader(host: &Host, service: &EngineService) -> Option<String> {
    match service.manager {
        ServiceManager::Systemd => None,
        ServiceManager::Snap => Some(format!(
            "journalctl -u {}",
            shell_quote(&format!("snap.{}", service.name))
        )),
        _ => {
            let last_engine_line = host
                .log
                .peek()?
                .lines
                .iter()
                .rfind(|line| line.program == Program::Engine)?;
            // The name of a log can have a remark after its path.
            let path = last_engine_line
                .file
                .split(' ')
                .next()
                .filter(|path| path.starts_with("/var/log/"))?;
            Some(format!("cat {}", shell_quote(path)))
        }
    }
}

#[cfg(test)]
mod tests {
    use super::review_new_networks;
    use crate::{ServiceChange, Step};

    #[test]
    fn only_an_internal_network_is_called_internal() {
        let networks = ["back", "front"].map(|name| ServiceChange::Network(name.into()));
        let mut step = Step::update("web", "Attach web to both networks", networks);

        assert_eq!(
            review_new_networks(&mut step, |name| name == "back"),
            [
                "web can then reach everything on the internal network back.",
                "web can then reach everything on the network front.",
            ]
        );
        assert!(!step.is_automatic());
    }
}
