use swarm_facts::Host;
use swarm_facts::log::{Line, Program};
use swarm_model::engine::copied_log::{agent_id, is_copy};
use swarm_model::remedies::rejoin::{join_target, was_manager};
use swarm_model::{CheckContext, CheckResult, Evidence, Findings, Step};

check! {
    /// The managers removed this node from the swarm, and its engine has not noticed.
    ///
    /// ## Why it matters
    /// `docker node rm` was run for it, usually while it was off. The engine still shows "active" or "pending", keeps its
    /// containers for a while, and every manager rejects it. The managers show nothing: the node is not in their list.
    ///
    /// ## How to fix it
    /// Leave the swarm on this node and join again in its old role. The node gets a new ID; set its labels again.
    ///
    /// ## When it is wrong
    /// Never, while the node has the ID that the managers name.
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
    let info = host.info.get();
    let by_engine = info
        .as_ref()
        .ok()
        .map(|info| info.swarm.node_id.as_str())
        .filter(|id| !id.is_empty());
    let id = match by_engine {
        Some(id) => id.to_owned(),
        // An engine that does not answer, or without swarm component, still has its ID in its certificate.
        None => match &host.certificate.get()?.value {
            Some(certificate) => certificate.common_name.clone(),
            // Of a log that was sent, only the lines show the ID.
            None if info.as_ref().err().is_some_and(|gap| is_copy(host, gap)) => {
                match agent_id(host.log.get()?) {
                    Some(id) => id.to_owned(),
                    None => return Ok(()),
                }
            }
            None => return Ok(()),
        },
    };
    let log = host.log.get()?;
    let Some((line, what)) = log
        .lines
        .iter()
        .rev()
        .find_map(|line| Some((line, rejection(line, &id)?)))
    else {
        return Ok(());
    };
    let summary =
        format!("the managers reject this node ({id}) because it was removed from the swarm");
    let finding = out.report(host, summary, Evidence::log(log, line));
    finding.with(Evidence::value(log, what));
    if let Ok(info) = info {
        let shown = format!(
            "LocalNodeState {}, NodeID {}",
            info.swarm.state.as_str(),
            info.swarm.node_id.as_str()
        );
        finding.with(Evidence::value(info, shown));
    }
    finding.remedy(remedy!("swarm/rejoin-removed-node", host).then([
        Step::Leave {
            node: host.name.clone().into(),
            force: true,
        },
        Step::Join {
            node: host.name.clone().into(),
            advertise: None,
            manager: was_manager(host),
            through: join_target(&host.name, ctx),
        },
    ]));
    Ok(())
}

/// The permanent rejection of this node by a manager, where this line has one.
fn rejection<'a>(line: &'a Line, id: &str) -> Option<&'a str> {
    if line.program != Program::Engine {
        return None;
    }
    let what =
        Some(line.fields.get("error").unwrap_or(&line.message)).filter(|what| what.contains(id))?;
    let removed = what.contains(&format!("node {id} was removed from swarm"));
    let unknown = what.contains(&format!(
        "node {id} not found when attempting to renew certificate"
    ));
    (removed || unknown).then_some(what.as_str())
}
