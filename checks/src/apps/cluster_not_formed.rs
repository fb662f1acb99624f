use swarm_catalogue::{ErrorMatch, ErrorSource, KnownErrors, Row};
use swarm_facts::SignedDuration;
use swarm_facts::app::App;
use swarm_model::apps::app_member::members;
use swarm_model::remedies::app_address::configure;
use swarm_model::{CheckContext, CheckResult, Confidence, Findings};

check! {
    /// A member of an application's cluster runs, and its own log says that it has no cluster.
    ///
    /// ## Why it matters
    /// The task is running and its service has all replicas, so swarm reports nothing. The member waits for its peers,
    /// rejects them, or works alone with data of its own.
    ///
    /// ## How to fix it
    /// Configure the names by which the members call each other, as the remedy says. In a swarm a name that stays is a
    /// `hostname:`, such as `db-{{.Task.Slot}}`: the addresses of tasks change with every restart, and the name of a service
    /// resolves to its VIP.
    ///
    /// ## When it is wrong
    /// While another member restarts. The first minute after its own start does not count.
    ///
    /// Source: `ClusterFormationFailureHelper` of Elasticsearch; `replication_coordinator_impl.cpp` of MongoDB;
    /// `QuorumCnxManager` of ZooKeeper; hashicorp/raft `raft.go`; `RemoteTransport` of Akka; `rabbit_table.erl` of RabbitMQ;
    /// `dcs/etcd.py` of Patroni; patroni/patroni#1939.
    "apps/cluster-not-formed": Error, "a clustered application runs without its cluster";
    healthy "no clustered application reports that it has no cluster";
    needs Services, Apps;
    shows AppCluster;
    for each Cluster: run
}

/// Members that start together miss each other for a while.
const FORMATION_GRACE: SignedDuration = SignedDuration::from_mins(1);

fn run(ctx: &CheckContext<'_>, out: &mut Findings<'_>) -> CheckResult {
    let mut reported = Vec::new();
    for member in &members(ctx, out) {
        let has_settled =
            |app: &&App| app.running && app.running_seconds.is_none_or(|it| it >= FORMATION_GRACE.as_secs());
        let Some(app) = member.app.filter(has_settled) else { continue };
        let Some((sign, line)) = last_sign(member.program.name, &app.log) else { continue };
        if reported.contains(&member.service) {
            continue;
        }
        reported.push(member.service);
        let summary = format!("{} in {} {}", member.program.title, app.name, sign.cause());
        out.report(member.subject(), summary, member.shown(format!("its log: {line}")))
            .confidence(Confidence::Medium)
            .known_error(&sign)
            .remedy(configure(member.service, "has in its cluster", &sign.remedy(), &[]));
    }
    Ok(())
}

/// The newest line that tells whether a program has its cluster, where it has none.
fn last_sign<'a>(program: &str, log: &'a [String]) -> Option<(ErrorMatch, &'a str)> {
    let is_own = |row: &&Row| row.programs.iter().any(|name| name == program);
    for line in log.iter().rev() {
        if let Some(row) = KnownErrors::BUILT_IN.matching(ErrorSource::AppCluster, line).find(is_own) {
            return Some((ErrorMatch::of(row, line), line));
        }
        if ErrorSource::AppCluster.rows().iter().filter(is_own).any(|row| row.is_ended_by(line)) {
            return None;
        }
    }
    None
}

#[cfg(test)]
mod tests {
    use super::last_sign;

    #[test]
    fn a_member_that_found_its_cluster_later_is_in_order() {
        let waits = "Cannot open channel to 2 at election address zoo2/10.0.1.5:3888".to_owned();
        let follows = "[QuorumPeer] INFO FOLLOWING - LEADER ELECTION TOOK - 212 MS".to_owned();
        let log = [waits.clone(), follows.clone()];
        assert!(last_sign("zookeeper", &log).is_none());
        assert!(last_sign("zookeeper", &[follows, waits]).is_some());
        assert!(last_sign("kafka", &log).is_none());
    }
}
