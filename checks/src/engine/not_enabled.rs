use swarm_facts::Host;
use swarm_model::engine_history::idle_since_boot;
use swarm_model::phrase::format_minute;
use swarm_model::{
    CausalLinks, Change, CheckContext, CheckResult, Confidence, Evidence, Findings, Severity, Step,
};

check! {
    /// The systemd unit of the engine is not enabled on a member of a swarm.
    ///
    /// ## Why it matters
    /// After a reboot dockerd does not start, and the node stays Down. If `docker.socket` is enabled, the first `docker`
    /// command on the node starts it, so the node looks healthy as soon as an operator logs in. Flatcar, Fedora CoreOS and the
    /// RPM packages do not enable the unit.
    ///
    /// ## How to fix it
    /// Enable the unit. If the host has already booted without the engine, the finding is an error: start the engine too.
    ///
    /// ## When it is wrong
    /// Another unit may list the engine's unit under `Wants=` or `Requires=`, or a cluster manager may start the engine.
    ///
    /// Source: flatcar/Flatcar#705; Docker docs, "Linux post-installation steps".
    "engine/not-enabled": Info, "the engine does not start at boot";
    healthy "the engine is not disabled in systemd";
    needs EngineProcess, SwarmState, EngineLog;
    shows Unit;
    it predicts;
    for each Host: run
}

fn run(host: &Host, _: &CheckContext<'_>, out: &mut Findings<'_>) -> CheckResult {
    let engine = host.engine.get()?;
    let Some(service) = engine.service.as_ref().filter(|service| service.disabled) else {
        return Ok(());
    };
    let is_swarm_member = host.swarm_state.get()?.value.is_some();
    if !is_swarm_member {
        return Ok(());
    }

    let unit = &service.name;
    let node = &host.name;
    let evidence = Evidence::absent(
        engine,
        format!("no link to {unit} in a .wants directory of systemd"),
    );
    let enable = Step::new(host, Change::EnableUnit { unit: unit.clone() });

    let idle_since = host
        .log
        .get()
        .ok()
        .and_then(|log| idle_since_boot(engine, log));
    // If a unit that the engine needs is masked, dockerd would not have started even with its own unit enabled.
    if let Some(booted) = idle_since
        && service.masked.is_empty()
    {
        let summary =
            format!("dockerd did not start when {node} booted, because {unit} is not enabled");
        out.report(host, summary, evidence)
            .with(Evidence::absent(
                engine,
                format!(
                    "dockerd has not run since the boot at {}",
                    format_minute(booted)
                ),
            ))
            .severity(Severity::Error)
            .remedy(
                remedy!("engine/enable-and-start", host, unit)
                    .then([enable, Step::start_engine(host)]),
            );
        return Ok(());
    }

    let summary = headline!(
        "{} will stay Down after a reboot until you start dockerd, because {unit} is not enabled",
        node
    );
    let finding = out.report(host, summary, evidence);
    // Nothing breaks before the next boot, so this finding explains no other.
    finding.links = CausalLinks::NONE;
    finding
        .confidence(Confidence::Medium)
        .remedy(remedy!("engine/enable-unit", host, unit).then([enable]));
    Ok(())
}
