use super::NO_VARIABLES;
use swarm_model::apps::app_member::app_members;
use swarm_model::remedies::app_address::configure_app_address;
use swarm_model::vitals::membership::{Sign, Standing, last_sign, member_standing};
use swarm_model::{CheckContext, CheckResult, Confidence, Findings, Headline};

check! {
    /// A member of an application's cluster runs, and its own log says that it has no cluster.
    ///
    /// ## Why it matters
    /// The task is running and its service has all replicas, so swarm reports nothing. The member waits for its peers,
    /// rejects them, or works alone with data of its own.
    ///
    /// ## How to fix it
    /// Configure the names that the members use for each other, as the remedy says. For a stable name in a swarm, set a
    /// `hostname:` such as `db-{{.Task.Slot}}`. Task addresses change with every restart, and the name of a service
    /// resolves to its VIP.
    ///
    /// ## When it is wrong
    /// Another member may be restarting. In the first minute after its own start, a member counts as still starting.
    ///
    /// Source: `ClusterFormationFailureHelper` of Elasticsearch; `replication_coordinator_impl.cpp` of MongoDB;
    /// `QuorumCnxManager` of ZooKeeper; hashicorp/raft `raft.go`; `RemoteTransport` of Akka; `rabbit_table.erl` of RabbitMQ;
    /// `dcs/etcd.py` of Patroni; patroni/patroni#1939.
    "apps/cluster-not-formed": Error, "a clustered application runs without its cluster";
    healthy "no clustered application reports that it has no cluster";
    needs Services, Apps;
    shows AppCluster;
    it measures;
    for each Cluster: run
}

fn run(ctx: &CheckContext<'_>, out: &mut Findings<'_>) -> CheckResult {
    let mut reported = Vec::new();
    // A member is one instance of an application. NiFi has its own check, `apps/not-in-cluster`.
    for member in app_members(ctx, out)
        .iter()
        .filter(|member| !member.is_nifi())
    {
        let Some(app) = member.app.filter(|app| app.running) else {
            continue;
        };
        // Of the log lines that say whether the member has a cluster, only the last one counts.
        let Some(Sign::Alone(sign, line)) = last_sign(member.program.name, &app.log) else {
            continue;
        };

        let is_overdue = member_standing(member, app, ctx) == Standing::NotJoined { is_late: true };
        if !is_overdue {
            // The member has just started and may still join, so the check neither fails nor passes yet.
            if let Some(gap) = member.gap(ctx) {
                out.inconclusive(member.subject(), gap);
            }
            continue;
        }
        if reported.contains(&member.service) {
            continue;
        }
        reported.push(member.service);

        let summary = headline!(
            "{} in {} {}",
            member.program.title,
            Headline::with_ids(&app.name),
            sign.cause()
        );
        out.report(
            member.subject(),
            summary,
            member.shown(format!("its log: {line}")),
        )
        .confidence(Confidence::Medium)
        .known_error(&sign)
        .remedy(configure_app_address(
            member.service,
            "has in its cluster",
            &sign.remedy(),
            NO_VARIABLES,
        ));
    }
    Ok(())
}
