use swarm_facts::Host;
use swarm_model::engine::local_registries::{KEY, exclusive_list, unlisted_registries};
use swarm_model::phrase::join_names;
use swarm_model::{CheckContext, CheckResult, Evidence, Findings};

check! {
    /// Services pull from a registry on the loopback address, which this engine no longer treats as insecure.
    ///
    /// ## Why it matters
    /// A registry that is published through the routing mesh is often named `127.0.0.1:5000`, and speaks plain HTTP. Engines allow
    /// that for loopback addresses. From 29.10 they do so only while `insecure-registries` is not set at all. With any other entry
    /// in that list, pulls from the local registry fail, and a task starts only on a node that has its image.
    ///
    /// ## How to fix it
    /// Add the registry to `insecure-registries` on each node, and reload dockerd.
    ///
    /// ## When it is wrong
    /// You can ignore this finding if the registry has a certificate that the nodes trust.
    ///
    /// Source: the release notes of Docker Engine 29.10.0; moby#53868.
    "engine/loopback-registry-unlisted": Warning, "a registry on the loopback address is not among the insecure registries";
    healthy "no service pulls from a local registry that the engine would refuse";
    needs Version, DaemonJson, EngineProcess, Services;
    it predicts;
    for each Host: run
}

fn run(host: &Host, ctx: &CheckContext<'_>, out: &mut Findings<'_>) -> CheckResult {
    let Some(listed) = exclusive_list(host)? else {
        return Ok(());
    };
    let services = ctx.snapshot.services.get()?;
    let registries = unlisted_registries(&listed, services);
    if registries.is_empty() {
        return Ok(());
    }

    let registries = join_names(&registries);
    let version = host.version.get()?;
    let summary = headline!(
        "{} cannot pull from {registries} over plain HTTP, because {KEY} is set and engine {} no longer adds loopback addresses to it",
        host.name,
        version.engine
    );
    let in_use = format!("images of services come from {registries}");
    out.report(host, summary, Evidence::value(services, in_use))
        .with(Evidence::value(
            host.daemon_json.get()?,
            format!("{KEY}: [{}]", listed.join(", ")),
        ))
        .remedy(remedy!("engine/list-loopback-registry", host, registries));
    Ok(())
}
