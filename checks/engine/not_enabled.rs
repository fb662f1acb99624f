use facts::Host;
use model::{Confidence, Evidence, Findings, Judged, Subject, View};

check! {
    /// The systemd unit of the engine is not enabled on a member of a swarm.
    ///
    /// ## Why it matters
    /// After a reboot dockerd does not start, and the node stays Down. Where `docker.socket` is enabled, the first `docker`
    /// command on the node starts it, so the node looks healthy as soon as an operator logs in. Flatcar, Fedora CoreOS and the
    /// RPM packages do not enable the unit.
    ///
    /// ## How to fix it
    /// Enable the unit.
    ///
    /// ## When it is wrong
    /// Another unit names it under `Wants=` or `Requires=`, or a cluster manager starts it.
    ///
    /// Source: flatcar/Flatcar#705; Docker docs, "Linux post-installation steps".
    "engine/not-enabled": Info, "the engine does not start at boot";
    healthy "the engine is not disabled in systemd";
    needs EngineProcess, SwarmState;
    for each Host: run
}

fn run(host: &Host, _: &View<'_>, out: &mut Findings<'_>) -> Judged {
    let engine = host.engine.get()?;
    let Some(service) = engine.service.as_ref().filter(|service| service.disabled) else { return Ok(()) };
    if host.swarm_state.get()?.value.is_none() {
        return Ok(());
    }
    let (unit, node) = (&service.name, &host.name);
    let summary = format!(
        "{node} will stay Down after a reboot until you start dockerd, because {unit} is not enabled"
    );
    let evidence = Evidence::absent(engine, format!("no link to {unit} in a .wants directory of systemd"));
    out.report(Subject::Node(node.clone()), summary, evidence)
        .confidence(Confidence::Medium)
        .remedy(remedy!("engine/enable-unit", host, unit));
    Ok(())
}
