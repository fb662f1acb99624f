use std::collections::BTreeMap;
use std::net::SocketAddr;
use swarm_facts::engine::Info;
use swarm_facts::{Gap, Host, Sourced};
use swarm_model::conditions::CausalLinks;
use swarm_model::members::stranded::successor_of_lost_swarm;
use swarm_model::{
    Change, CheckContext, CheckResult, Condition, Evidence, Findings, Remedy, Step, Subject, Target,
};

check! {
    /// The examined hosts are members of different swarms, or the state of one host mixes two swarms.
    ///
    /// ## Why it matters
    /// Every host on which `docker swarm init` was run has a swarm of one node: `docker node ls` shows only itself, and no
    /// network or service is shared. A host whose engine and certificate name different swarms has state from two of them,
    /// usually from a restored backup; the managers reject it. `--force-new-cluster` splits a manager off from a swarm whose other
    /// managers are active: both then change their own copy of the services.
    ///
    /// ## How to fix it
    /// Leave the swarm on the hosts that belong to the wrong one, and join them to the other. If the manager was initialised
    /// again, `--fix` on it does that for each worker over ssh.
    ///
    /// ## When it is wrong
    /// You can ignore this finding when bundles of two separate swarms were merged on purpose.
    ///
    /// Source: swarmkit `ca/certificates.go` (the organisation of a node certificate is the swarm ID); swarmkit#2539.
    "swarm/different-swarms": Error, "the hosts are members of different swarms";
    healthy "the examined hosts are members of one swarm";
    needs Info, Certificates;
    explains Identity;
    it measures;
    for each Cluster: run
}

/// The swarm ID of one host, with the place where it was read.
struct Membership {
    swarm: String,
    evidence: Evidence,
}

fn run(ctx: &CheckContext<'_>, out: &mut Findings<'_>) -> CheckResult {
    report_split_swarms(ctx, out);

    let mut by_swarm: BTreeMap<String, Vec<(&Host, Evidence)>> = BTreeMap::new();
    for host in &ctx.snapshot.hosts {
        if let Some(membership) = read_membership(host, out) {
            by_swarm
                .entry(membership.swarm)
                .or_default()
                .push((host, membership.evidence));
        }
    }

    // The first host's swarm is taken as the intended one.
    let mut swarms = ctx.snapshot.hosts.iter().filter_map(Host::swarm_id);
    let Some((intended, members)) = swarms.find_map(|id| by_swarm.get_key_value(id)) else {
        return Ok(());
    };
    let are_members = describe_members(members);

    for (swarm, hosts) in by_swarm.iter().filter(|(swarm, _)| *swarm != intended) {
        for (host, evidence) in hosts {
            if let Some((manager, addr)) = successor_of_lost_swarm(host, ctx)
                && let Some((_, manager_evidence)) = members
                    .iter()
                    .find(|(member, _)| member.name == manager.name)
            {
                let summary = headline!(
                    "{} is still a worker of a swarm that ended when {} was initialised again",
                    host.name,
                    manager.name
                );
                out.report(*host, summary, evidence.clone())
                    .with(manager_evidence.clone())
                    .remedy(follow_manager(host, addr));
                continue;
            }

            let summary = headline!(
                "{} is a member of swarm {swarm}; {are_members} of swarm {intended}",
                host.name
            );
            let finding = out.report(*host, summary, evidence.clone());
            finding.remedy(rejoin(host));

            // No host can join a swarm without a leader. So rank this finding as a symptom, and let the lost quorum come first.
            if is_leaderless(members) {
                finding.links = CausalLinks::showing(&[Condition::Join]);
            }
        }
    }
    Ok(())
}

/// Reads the host's swarm ID. If the engine and the certificate disagree, reports that and returns `None`.
fn read_membership(host: &Host, out: &mut Findings<'_>) -> Option<Membership> {
    let by_engine = engine_swarm(host);
    let by_certificate = certificate_swarm(host);
    if let (Ok(Some(engine)), Ok(Some(certificate))) = (&by_engine, &by_certificate)
        && engine.swarm != certificate.swarm
    {
        let summary = headline!(
            "the engine of {} reports swarm {}, but its certificate is for swarm {}",
            host.name,
            engine.swarm,
            certificate.swarm
        );
        out.report(host, summary, engine.evidence.clone())
            .with(certificate.evidence.clone())
            .remedy(rejoin(host));
        return None;
    }

    // The engine's answer wins. A source that could not be read makes the check incomplete, unless it does not apply to this host.
    let mut first_membership = None;
    for source in [by_engine, by_certificate] {
        match source {
            Ok(membership) => first_membership = first_membership.or(membership),
            Err(gap) if gap.why.is_inconclusive() => {
                out.inconclusive(Subject::Node(host.name.clone()), gap)
            }
            Err(_) => {}
        }
    }
    first_membership
}

/// Whether a manager of this swarm was examined, and no examined host shows that the swarm has a leader.
fn is_leaderless(members: &[(&Host, Evidence)]) -> bool {
    let has_manager = members
        .iter()
        .any(|(host, _)| host.certified_manager() == Ok(true));
    // An engine reports the swarm's ID only if it can read it from raft, which needs a leader.
    let has_leader = members
        .iter()
        .any(|(host, _)| matches!(engine_swarm(host), Ok(Some(_))));
    has_manager && !has_leader
}

/// Reports managers that `docker swarm init --force-new-cluster` split off from a swarm whose other managers still run.
/// Both halves then have the same ID, but separate node lists.
fn report_split_swarms(ctx: &CheckContext<'_>, out: &mut Findings<'_>) {
    for host in &ctx.snapshot.hosts {
        let Ok(info) = host.info.get() else { continue };
        let swarm = &info.swarm;
        let knows_only_itself =
            matches!(swarm.managers.as_slice(), [manager] if manager.node_id == swarm.node_id);
        let is_lone_manager = swarm.control_available && knows_only_itself;
        if !is_lone_manager {
            continue;
        }
        let Some(other) = ctx
            .snapshot
            .hosts
            .iter()
            .find(|other| manages_same_swarm(other, info))
        else {
            continue;
        };

        let summary = headline!(
            "{} leads a swarm of its own, split off from the one of {}: docker swarm init --force-new-cluster was run there while other \
             managers were active",
            host.name,
            other.name
        );
        let finding = out.report(
            host,
            summary,
            Evidence::value(info, describe_managers(info)),
        );
        if let Ok(other_info) = other.info.get() {
            finding.with(Evidence::value(other_info, describe_managers(other_info)));
        }
        finding.remedy(remedy!(
            "swarm/rejoin-original-swarm",
            host,
            other = other.name,
            other_site = &other.name
        ));
    }
}

fn describe_managers(info: &Sourced<Info>) -> String {
    let managers: Vec<_> = info
        .swarm
        .managers
        .iter()
        .map(|manager| manager.addr.to_string())
        .collect();
    format!("Swarm.RemoteManagers: {}", managers.join(", "))
}

/// Whether `other` is a second manager with the same swarm ID as `alone`, the manager that knows only itself.
fn manages_same_swarm(other: &Host, alone: &Info) -> bool {
    let Ok(info) = other.info.get() else {
        return false;
    };

    let alone = &alone.swarm;
    let swarm = &info.swarm;
    let is_other_manager = swarm.control_available && swarm.node_id != alone.node_id;
    let has_same_swarm_id = swarm.cluster_id.is_some() && swarm.cluster_id == alone.cluster_id;
    let lists_itself_as_manager = swarm
        .managers
        .iter()
        .any(|manager| manager.node_id == swarm.node_id);
    is_other_manager && has_same_swarm_id && lists_itself_as_manager
}

fn engine_swarm(host: &Host) -> Result<Option<Membership>, Gap> {
    let info = host.info.get()?;
    let id = info.swarm.cluster_id.clone().filter(|id| !id.is_empty());
    Ok(id.map(|swarm| Membership {
        evidence: Evidence::value(info, format!("Swarm.Cluster.ID: {swarm}")),
        swarm,
    }))
}

fn certificate_swarm(host: &Host) -> Result<Option<Membership>, Gap> {
    let certificate_file = host.certificate.get()?;
    let id = certificate_file
        .value
        .as_ref()
        .map(|certificate| certificate.organisation.clone())
        .filter(|id| !id.is_empty());
    Ok(id.map(|swarm| Membership {
        evidence: Evidence::value(certificate_file, format!("node certificate: O={swarm}")),
        swarm,
    }))
}

/// `a is a member`, or `a, b are members`.
fn describe_members(hosts: &[(&Host, Evidence)]) -> String {
    let list = hosts
        .iter()
        .map(|(host, _)| host.name.as_str())
        .collect::<Vec<_>>()
        .join(", ");
    if hosts.len() == 1 {
        format!("{list} is a member")
    } else {
        format!("{list} are members")
    }
}

fn follow_manager(worker: &Host, manager: SocketAddr) -> Remedy {
    remedy!("swarm/follow-manager", worker).then([
        Step::new(worker, Change::Leave { force: false }),
        Step::new(
            worker,
            Change::Join {
                advertise: None,
                manager: false,
                through: Some(manager),
            },
        ),
    ])
}

fn rejoin(host: &Host) -> Remedy {
    remedy!(
        "swarm/leave-wrong-swarm",
        host,
        other_site = Target::Described("a manager of the intended swarm")
    )
}
