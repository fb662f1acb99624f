use swarm_model::{CheckContext, CheckResult, Evidence, Findings, Target};

check! {
    /// daemon.json sets `default-address-pools`, and the swarm has the default pool.
    ///
    /// ## Why it matters
    /// The key applies to bridge networks. Overlay networks, the ingress network included, take their subnets from the pool
    /// that was given to `docker swarm init`, by default 10.0.0.0/8.
    ///
    /// ## How to fix it
    /// Give networks a subnet with `--subnet`, or create the swarm with `--default-addr-pool`.
    ///
    /// ## When it is wrong
    /// You can ignore this finding if the overlay subnets collide with nothing.
    ///
    /// Source: Docker docs "docker swarm init", option `--default-addr-pool`; for-linux#387.
    "posture/address-pools-not-applied": Info, "the address pools in daemon.json do not apply to overlays";
    healthy "no address pool in daemon.json is meant for overlays";
    needs DaemonJson, Swarm;
    for each Cluster: run
}

fn run(ctx: &CheckContext<'_>, out: &mut Findings<'_>) -> CheckResult {
    let cluster = ctx.snapshot.cluster.get()?;
    for host in &ctx.snapshot.hosts {
        let file = host.daemon_json.get()?;
        let pools = file
            .value
            .as_ref()
            .and_then(|file| file.key("default-address-pools"));
        let has_default_swarm_pool = cluster.address_pools == ["10.0.0.0/8"];
        if !has_default_swarm_pool {
            continue;
        }
        let Some(pools) = pools else { continue };

        let summary = headline!(
            "overlay networks take their subnets from 10.0.0.0/8, not from daemon.json of {}",
            host.name
        );
        out.report(
            host,
            summary,
            Evidence::value(file, format!("\"default-address-pools\": {pools}")),
        )
        .with(Evidence::value(cluster, "DefaultAddrPool: 10.0.0.0/8"))
        .remedy(remedy!("posture/choose-subnets", Target::AnyManager));
    }
    Ok(())
}
