use swarm_facts::Host;
use swarm_facts::swarm::LocalState;
use swarm_model::phrase::joined;
use swarm_model::remedies::leave_swarm::leave_first;
use swarm_model::{CheckContext, CheckResult, Evidence, Findings};

check! {
    /// This host is already in a swarm, or is joining one.
    ///
    /// ## Why it matters
    /// `docker swarm join` is refused: "This node is already part of a swarm". The answer is the same while the node is
    /// locked, while its swarm component is in state error, and while an earlier join continues in the background.
    ///
    /// ## How to fix it
    /// Check which swarm the host is in. To leave that swarm, drain the host, demote it if it is a manager, and leave. Then
    /// remove its entry on one of that swarm's managers.
    ///
    /// ## When it is wrong
    /// You can ignore this finding when the host is in the swarm that it is meant to join. Nothing has to be done then.
    ///
    /// Source: moby `daemon/cluster/swarm.go` (`Join`, `errSwarmExists`).
    "join/already-a-member": Error, "this host is already in a swarm";
    healthy "this host is in no swarm";
    needs Join, Info, Certificates;
    explains Outsider;
    it predicts;
    for each Host: run
}

fn run(host: &Host, _: &CheckContext<'_>, out: &mut Findings<'_>) -> CheckResult {
    let join = host.join.get()?;
    let info = host.info.get()?;
    let swarm = &info.swarm;
    if swarm.state == LocalState::Inactive {
        return Ok(());
    }

    let certificate = host
        .certificate
        .get()
        .ok()
        .and_then(|source| source.value.as_ref());
    // Only a manager reports the ID of its swarm. Every swarm certificate has that ID as its organisation (O).
    let current_swarm = swarm
        .cluster_id
        .clone()
        .filter(|id| !id.is_empty())
        .or_else(|| certificate.map(|certificate| certificate.organisation.clone()));
    let target_swarm = super::tls_answer(join)
        .ok()
        .and_then(|answer| answer.certificate.as_ref())
        .map(|certificate| &certificate.organisation);

    let which_swarm = match &current_swarm {
        Some(id) if target_swarm == Some(id) => format!("the swarm to join, {id}"),
        Some(id) => format!("swarm {id}"),
        None => "a swarm".to_owned(),
    };
    let summary = match swarm.state {
        LocalState::Active => format!("this host is already a member of {which_swarm}"),
        LocalState::Pending => format!("this host is already joining {which_swarm}"),
        ref other => format!(
            "this host is already a member of {which_swarm}, in state {}",
            other.as_str()
        ),
    };

    let mut shown = format!("LocalNodeState {}", swarm.state.as_str());
    if !swarm.managers.is_empty() {
        let managers = joined(swarm.managers.iter().map(|manager| manager.addr));
        shown.push_str(&format!(", RemoteManagers {managers}"));
    }
    let finding = out.report(host, summary, Evidence::value(info, shown));
    if let Ok(source) = host.certificate.get()
        && let Some(certificate) = certificate
    {
        let shown = format!(
            "the node certificate: O={}, OU={}",
            certificate.organisation, certificate.unit
        );
        finding.with(Evidence::value(source, shown));
    }

    let is_in_target_swarm = swarm.state == LocalState::Active
        && target_swarm.is_some()
        && target_swarm == current_swarm.as_ref();
    finding.remedy(if is_in_target_swarm {
        remedy!("join/stay", host)
    } else {
        leave_first(host)
    });
    Ok(())
}
