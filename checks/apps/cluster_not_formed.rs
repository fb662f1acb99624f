use crate::model::app_member::members;
use crate::remedies::app_address::configure_in;
use crate::{Confidence, Findings, Judged, View};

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
    /// In the first minute after a start, and while another member restarts.
    ///
    /// Source: `ClusterFormationFailureHelper` of Elasticsearch; `replication_coordinator_impl.cpp` of MongoDB;
    /// `QuorumCnxManager` of ZooKeeper; hashicorp/raft `raft.go`; `RemoteTransport` of Akka; `rabbit_table.erl` of RabbitMQ;
    /// `dcs/etcd.py` of Patroni; patroni/patroni#1939.
    "apps/cluster-not-formed": Error, "a clustered application runs without its cluster";
    healthy "no clustered application reports that it has no cluster";
    needs Services, Apps, Info;
    shows AppCluster;
    for each Cluster: run
}

/// What a member logs without its cluster.
struct Sign {
    /// The programs, by [`facts::app::Program::name`].
    programs: &'static [&'static str],
    contains: &'static str,
    /// What it logs once it has its cluster.
    over: &'static [&'static str],
    /// What stands before and behind the part that is shown as `NAME`.
    name: (&'static str, &'static str),
    story: &'static str,
    fix: &'static str,
}

const SIGNS: &[Sign] = &[
    Sign {
        programs: &["elasticsearch", "opensearch"],
        contains: "not discovered yet, this node has not previously joined a bootstrapped",
        over: &["node changed {previous"],
        name: ("-eligible nodes [", "]"),
        story: "waits for the first master nodes NAME, and has not found them",
        fix: "cluster.initial_master_nodes to the node.name of the first masters, letter for letter, and discovery.seed_hosts to \
              tasks.NAME of their services",
    },
    Sign {
        programs: &["mongodb"],
        contains: "does not have a valid entry for the current node",
        over: &[
            "transition to PRIMARY",
            "transition to SECONDARY",
            "\"newState\":\"SECONDARY\"",
            "\"newState\":\"PRIMARY\"",
        ],
        name: ("", ""),
        story: "finds no host in the configuration of its replica set that leads to itself, and takes no part in it",
        fix: "a hostname for each member that stays, and with rs.reconfig() that name in the replica set; {force: true} where \
              there is no primary",
    },
    Sign {
        programs: &["mongodb"],
        contains: "No host described in new configuration",
        over: &["transition to PRIMARY", "\"newState\":\"PRIMARY\""],
        name: ("for replica set ", " "),
        story: "was to initiate the replica set NAME, and none of the listed hosts leads to itself",
        fix: "a hostname for each member that is not the name of its service, and list those names in rs.initiate()",
    },
    Sign {
        programs: &["rabbitmq"],
        contains: "timeout_waiting_for_tables",
        over: &["Server startup complete"],
        name: ("", ""),
        story: "waits for the members that stopped after it, and does not find them",
        fix: "a hostname for each broker that stays, and start all of them; where the others are lost, run rabbitmqctl force_boot \
              in this one",
    },
    Sign {
        programs: &["zookeeper"],
        contains: "Cannot open channel to ",
        over: &["LEADING", "FOLLOWING"],
        name: ("Cannot open channel to ", " at "),
        story: "does not reach server NAME of its ensemble",
        fix: "the host of each other server in its list to the name of its service, its own entry to 0.0.0.0, and attach all of \
              them to one network",
    },
    Sign {
        programs: &["consul", "nomad", "vault"],
        contains: "no known peers, aborting election",
        over: &["New leader elected", "new leader elected", "entering leader state"],
        name: ("", ""),
        story: "has no peers in its raft configuration: it has not reached the other servers, or their addresses changed",
        fix: "retry_join to tasks.NAME and bootstrap_expect to the number of servers; with old data recover the servers with \
              raft/peers.json",
    },
    Sign {
        programs: &["patroni"],
        contains: "404 page not found",
        over: &["no action. I am"],
        name: ("list of machines from ", ": "),
        story: "asks etcd at NAME for its API v2, which etcd from 3.4 on has only with --enable-v2",
        fix: "ETCD3_HOSTS in place of ETCD_HOSTS, or etcd3 in place of etcd in its configuration file",
    },
    Sign {
        programs: &["patroni"],
        contains: "Failed to get list of machines from ",
        over: &["no action. I am"],
        name: ("list of machines from ", ": "),
        story: "does not reach etcd at NAME",
        fix: "its etcd hosts to the names of the services of etcd, attach both to one network, and let etcd advertise those names to \
              its clients (advertise-client-urls)",
    },
    Sign {
        programs: &["akka"],
        contains: "for non-local recipient",
        over: &[],
        name: ("arriving at [", "]"),
        story: "drops messages for NAME, because that is not its canonical hostname",
        fix: "the canonical hostname to the name in the list of seed nodes, letter for letter, and the bind hostname to 0.0.0.0",
    },
];

fn run(view: &View<'_>, out: &mut Findings<'_>) -> Judged {
    let mut reported = Vec::new();
    for member in &members(view, out) {
        let Some(app) = member.app.filter(|app| app.running) else { continue };
        let Some((sign, line)) = last_sign(member.program.name, &app.log) else { continue };
        if reported.contains(&member.service) {
            continue;
        }
        reported.push(member.service);
        let (before, behind) = sign.name;
        let name =
            line.split_once(before).and_then(|(_, rest)| rest.split(behind).next()).unwrap_or_default();
        let story = sign.story.replace("NAME", if before.is_empty() { "" } else { name });
        let summary = format!("{} in {} {story}", member.program.title, app.name);
        out.report(member.subject(), summary, member.shown(format!("its log: {line}")))
            .confidence(Confidence::Medium)
            .remedy(configure_in(member.service, "has in its cluster", sign.fix, view));
    }
    Ok(())
}

/// The newest line that tells whether a program has its cluster, where it has none.
fn last_sign<'a>(program: &str, log: &'a [String]) -> Option<(&'static Sign, &'a str)> {
    let signs = || SIGNS.iter().filter(|sign| sign.programs.contains(&program));
    for line in log.iter().rev() {
        if let Some(sign) = signs().find(|sign| line.contains(sign.contains)) {
            return Some((sign, line));
        }
        if signs().any(|sign| sign.over.iter().any(|over| line.contains(over))) {
            return None;
        }
    }
    None
}

#[cfg(test)]
mod tests {
    use super::{SIGNS, last_sign};
    use facts::app::CLUSTER_SIGNS;

    #[test]
    fn a_member_that_found_its_cluster_later_is_in_order() {
        let waits = "Cannot open channel to 2 at election address zoo2/10.0.1.5:3888".to_owned();
        let follows = "[QuorumPeer] INFO FOLLOWING - LEADER ELECTION TOOK - 212 MS".to_owned();
        let log = [waits.clone(), follows.clone()];
        assert!(last_sign("zookeeper", &log).is_none());
        assert!(last_sign("zookeeper", &[follows, waits]).is_some());
        assert!(last_sign("kafka", &log).is_none());
    }

    #[test]
    fn what_is_read_is_collected() {
        for sign in SIGNS {
            for words in sign.over.iter().chain([&sign.contains]) {
                assert!(CLUSTER_SIGNS.contains(words), "{words} is not collected");
            }
        }
    }
}
