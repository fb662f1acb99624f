use swarm_facts::Host;
use swarm_model::members::node_entries::{is_former_self, replacing_entry};
use swarm_model::remedies::remove_node::remove_node;
use swarm_model::{
    Change, CheckContext, CheckResult, Confidence, Evidence, Findings, Remedy, Step, Target,
};

check! {
    /// A host left the swarm while it was a manager, and its old entry is still a member of raft.
    ///
    /// ## Why it matters
    /// `docker swarm leave --force` does not inform the other managers. The swarm still counts the old entry, so a majority
    /// needs one more manager, and the other managers keep dialing the host. After the host has rejoined as a worker, it
    /// learns of a manager at its own address and dials itself.
    ///
    /// ## How to fix it
    /// Demote the old entry by its ID on a manager, and remove it. Demote a manager before it leaves for good.
    ///
    /// ## When it is wrong
    /// This finding can be wrong when two hosts have the same hostname, and the one that is down will return.
    ///
    /// Source: Docker docs "Administer and maintain a swarm" ("Forcibly remove a node"); moby `daemon/cluster/swarm.go`
    /// (`Leave`).
    "swarm/stale-manager-entry": Error, "a host that left as a manager is still counted as one";
    healthy "every manager entry belongs to a present manager";
    needs Nodes, Info, Interfaces, EngineLog;
    explains Commands;
    it measures;
    for each Host: run
}

fn run(host: &Host, ctx: &CheckContext<'_>, out: &mut Findings<'_>) -> CheckResult {
    let nodes = match ctx.snapshot.nodes.get() {
        Ok(nodes) => nodes,
        Err(gap) if gap.why.is_inconclusive() => return Err(gap),
        // Only a manager has a node list.
        Err(_) => return report_own_old_entry(host, ctx, out),
    };
    // All hosts share the node list, so only the first one reports it.
    if ctx
        .snapshot
        .hosts
        .first()
        .is_some_and(|first| first.name != host.name)
    {
        return Ok(());
    }

    for node in nodes.iter().filter(|node| node.manager.is_some()) {
        let Some(new_entry) = replacing_entry(node, nodes) else {
            continue;
        };

        let summary = headline!(
            "the old entry of {} ({}) still counts as a manager because the node left without being demoted and rejoined as {}",
            node.name,
            node.id,
            new_entry.id
        );
        let shown = format!("{} {}: Status.State: down; a manager", node.name, node.id);
        let evidence = Evidence::value(nodes, shown);
        let step = remove_node(host.name.clone().into(), node, new_entry);
        out.report(node, summary, evidence)
            .of_object(&node.id)
            .remedy(remove_old_manager(node.name.as_str(), step));
    }
    Ok(())
}

/// A worker has no node list, but may find its own old entry among the managers that it knows.
fn report_own_old_entry(
    host: &Host,
    ctx: &CheckContext<'_>,
    out: &mut Findings<'_>,
) -> CheckResult {
    let info = host.info.get()?;
    for manager in &info.swarm.managers {
        if !is_former_self(manager, host)? {
            continue;
        }

        let id = &manager.node_id;
        let addr = manager.addr;
        let summary = format!(
            "this host left while it was a manager: its old entry {id} at {addr} still counts as a manager, and this node \
             dials itself"
        );
        let shown = format!(
            "Swarm.RemoteManagers: {id} at {addr}; Swarm.NodeID: {}",
            info.swarm.node_id
        );

        // The old entry has to be removed on a real manager, which is one at another address.
        let other = info.swarm.managers.iter().find(|other| other.addr != addr);
        let target = other.map_or_else(
            || Target::AnyManager,
            |other| ctx.name_of(other.addr.ip()).into(),
        );
        let finding = out
            .report(host, summary, Evidence::value(info, shown))
            .remedy(remove_old_manager(
                host.name.as_str(),
                Step::new(
                    target,
                    Change::RemoveNode {
                        id: id.to_string(),
                        manager: true,
                        waits: false,
                    },
                ),
            ));

        // A log line with the old node ID proves that this host was that node.
        if let Ok(log) = host.log.get()
            && let Some(line) = log
                .lines
                .iter()
                .rfind(|line| line.fields.get("node.id") == Some(&id.0))
        {
            finding.with(Evidence::log(log, line));
        } else {
            finding.confidence(Confidence::Medium);
        }
    }
    Ok(())
}

fn remove_old_manager(name: &str, step: Step) -> Remedy {
    remedy!("swarm/remove-old-manager", Target::AnyManager, name).then([step])
}
