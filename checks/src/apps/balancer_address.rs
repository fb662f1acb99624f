use super::NO_VARIABLES;
use swarm_facts::app::Requirement;
use swarm_model::apps::app_member::app_members;
use swarm_model::phrase::joined;
use swarm_model::remedies::app_address::configure_app_address;
use swarm_model::{CheckContext, CheckResult, Findings};

check! {
    /// Redis replicas connect to their primary through a VIP, so that Sentinel learns the balancer's address.
    ///
    /// ## Why it matters
    /// The primary learns a replica's address from the replica's connection. Behind a VIP, it sees the load balancer's
    /// address instead. Sentinel passes this address to clients and reconfigures replicas with it, so failover does not
    /// work.
    ///
    /// ## How to fix it
    /// Let each replica announce its own name with `replica-announce-ip` (`REDIS_REPLICA_IP` in bitnami's image), or
    /// connect to `tasks.NAME` of the primary.
    ///
    /// ## When it is wrong
    /// If no Sentinel monitors the primary, nothing is reported.
    ///
    /// Source: redis/redis#6218; bitnami/bitnami-docker-redis-sentinel#13.
    "apps/balancer-address": Error, "replicas are known by the address of the load balancer";
    healthy "no Redis replica is known by the address of the load balancer";
    needs Services, Apps;
    explains AppCluster;
    it infers;
    for each Cluster: run
}

fn run(ctx: &CheckContext<'_>, out: &mut Findings<'_>) -> CheckResult {
    let members = app_members(ctx, out);
    // Only Sentinel passes the replicas' addresses on to clients, so without it a wrong address does no harm.
    let Some(sentinel) = members.iter().find(|member| member.config.is_sentinel) else {
        return Ok(());
    };

    let mut reported = Vec::new();
    for member in members
        .iter()
        .filter(|member| member.service != sentinel.service)
    {
        for requirement in &member.config.requirements {
            // A replica has this requirement, and `host` is the name by which it connects to its primary.
            let Requirement::DirectConnection { setting, host, fix } = requirement else {
                continue;
            };
            let Some(spec) = member.spec else { continue };
            if reported.contains(&member.service) {
                continue;
            }

            let services = ctx.snapshot.services.get()?;
            let primary = services.iter().find(|other| {
                let is_behind_vip = !other.dnsrr && !other.vips.is_empty();
                other.stack() == spec.stack() && is_behind_vip && other.is_called(host)
            });
            let Some(primary) = primary else { continue };
            reported.push(member.service);

            let summary = format!(
                "{} connects to {} through its VIP ({setting}), and {} reports the load balancer's address to clients",
                member.service, primary.name, sentinel.service
            );
            let finding = out.report(member.subject(), summary, member.evidence(setting));
            let vips = joined(primary.vips.iter().map(|(_, vip)| vip));
            finding.with(member.shown(format!("{}: VIP {vips}", primary.name)));
            finding.remedy(configure_app_address(
                member.service,
                "announces",
                fix,
                NO_VARIABLES,
            ));
        }
    }
    Ok(())
}
