use swarm_facts::log::{Line, Program};
use swarm_facts::{Gap, Host};
use swarm_model::engine::copied_log::{agent_id, is_copy};
use swarm_model::remedies::rejoin::{join_target, was_manager};
use swarm_model::{Change, CheckContext, CheckResult, Evidence, Findings, Step};

check! {
    /// The managers removed this node from the swarm, and its engine has not noticed.
    ///
    /// ## Why it matters
    /// Someone ran `docker node rm` for this node, usually while it was off. Its engine still shows "active" or "pending"
    /// and keeps its containers for a while, but every manager rejects it. The managers show no problem, because the node
    /// is no longer in their list.
    ///
    /// ## How to fix it
    /// Leave the swarm on this node and join again in its old role. The node gets a new ID; set its labels again.
    ///
    /// ## When it is wrong
    /// This finding is never wrong as long as the node has the ID that the managers report.
    ///
    /// Source: swarmkit `ca/auth.go`, `ca/server.go`.
    "swarm/removed-from-swarm": Error, "the managers removed this node from the swarm";
    healthy "the managers accept the identity of this node";
    needs Info, EngineLog, Certificates, Nodes, SwarmState;
    explains Identity;
    it measures;
    for each Host: run
}

fn run(host: &Host, ctx: &CheckContext<'_>, out: &mut Findings<'_>) -> CheckResult {
    let Some(id) = find_node_id(host)? else {
        return Ok(());
    };
    let log = host.log.get()?;
    let Some((line, error)) = log
        .lines
        .iter()
        .rev()
        .find_map(|line| Some((line, find_rejection(line, id)?)))
    else {
        return Ok(());
    };

    let summary =
        format!("the managers reject this node ({id}) because it was removed from the swarm");
    let finding = out.report(host, summary, Evidence::log(log, line));
    finding.with(Evidence::value(log, error));
    if let Ok(info) = host.info.get() {
        let shown = format!(
            "LocalNodeState {}, NodeID {}",
            info.swarm.state.as_str(),
            info.swarm.node_id.as_str()
        );
        finding.with(Evidence::value(info, shown));
    }

    finding.remedy(remedy!("swarm/rejoin-removed-node", host).then([
        Step::new(host.name.clone(), Change::Leave { force: true }),
        Step::new(
            host.name.clone(),
            Change::Join {
                advertise: None,
                manager: was_manager(host),
                through: join_target(&host.name, ctx),
            },
        ),
    ]));
    Ok(())
}

fn find_node_id(host: &Host) -> Result<Option<&str>, Gap> {
    let info = host.info.get();
    if let Ok(info) = info
        && !info.swarm.node_id.as_str().is_empty()
    {
        return Ok(Some(info.swarm.node_id.as_str()));
    }

    // If the engine or its swarm component does not run, the certificate still has the ID.
    if let Some(certificate) = &host.certificate.get()?.value {
        return Ok(Some(&certificate.common_name));
    }

    // Files copied off a node may lack the certificate too, but the log names the ID.
    match info {
        Err(gap) if is_copy(host, &gap) => Ok(agent_id(host.log.get()?)),
        _ => Ok(None),
    }
}

/// Returns the line's error if it says that a manager has rejected this node for good.
fn find_rejection<'a>(line: &'a Line, id: &str) -> Option<&'a str> {
    if line.program != Program::Engine {
        return None;
    }
    let error = line.fields.get("error").unwrap_or(&line.message);
    if !error.contains(id) {
        return None;
    }

    let removed = error.contains(&format!("node {id} was removed from swarm"));
    let unknown = error.contains(&format!(
        "node {id} not found when attempting to renew certificate"
    ));
    (removed || unknown).then_some(error.as_str())
}
