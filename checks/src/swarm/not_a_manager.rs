use swarm_catalogue::{ErrorClass, has_error};
use swarm_facts::Host;
use swarm_facts::swarm::LocalState;
use swarm_model::members::refused_requests::{is_no_older, refused_requests};
use swarm_model::{CheckContext, CheckResult, Evidence, Findings, Target, freshness};

check! {
    /// A manager command was sent to a node that is not a manager.
    ///
    /// ## Why it matters
    /// Nothing is broken: `docker node`, `service` and `stack` work only on managers. On a node in no swarm they answer "Use
    /// docker swarm init or docker swarm join". A manager whose swarm component does not run gives the same answer.
    ///
    /// ## How to fix it
    /// Run the command on a manager, or with a context or `-H` that points to one.
    ///
    /// ## When it is wrong
    /// A program may be sending the command repeatedly. Point that program at a manager.
    ///
    /// Source: moby `daemon/cluster/cluster.go` (`errNoManager`).
    "swarm/not-a-manager": Info, "a manager command was sent to a node that is not a manager";
    healthy "no manager command was refused on this node";
    needs Info, EngineLog;
    for each Host: run
}

fn run(host: &Host, ctx: &CheckContext<'_>, out: &mut Findings<'_>) -> CheckResult {
    let info = host.info.get()?;
    let swarm = &info.swarm;
    if swarm.control_available {
        return Ok(());
    }

    // The engine words its refusal differently on a worker and outside a swarm. Accepting only the wording of the present
    // state skips refusals from before a join or a leave.
    let present_wording = match swarm.state {
        LocalState::Active => ErrorClass::AskedWorker,
        LocalState::Inactive => ErrorClass::AskedOutsider,
        _ => ErrorClass::NotManager,
    };
    let log = host.log.get()?;
    let now = ctx.snapshot.taken;
    let refused: Vec<_> = refused_requests(log)
        .filter(|refused| is_no_older(refused.at, now, freshness::RECENT))
        .filter(|refused| {
            has_error(ErrorClass::NotManager, refused.reason)
                && has_error(present_wording, refused.reason)
        })
        .collect();
    let Some(last) = refused.last() else {
        return Ok(());
    };

    let state = match swarm.state {
        LocalState::Active => "is a worker".to_owned(),
        LocalState::Inactive => "is in no swarm".to_owned(),
        ref other => format!("is in state {}", other.as_str()),
    };
    let at = last.at.strftime("%H:%M UTC");
    let summary = match refused.len() {
        1 => format!("1 manager command failed here at {at}: this node {state}"),
        times => {
            format!("{times} manager commands failed here, the last at {at}: this node {state}")
        }
    };

    let managers: Vec<String> = swarm
        .managers
        .iter()
        .map(|manager| manager.addr.to_string())
        .collect();
    let finding = out.report(host, summary, Evidence::log(log, last.line));
    finding.with(Evidence::value(
        log,
        format!("{}: {}", last.request, last.reason),
    ));
    let mut shown = format!(
        "LocalNodeState {}, ControlAvailable false",
        swarm.state.as_str()
    );
    if !managers.is_empty() {
        shown.push_str(&format!(", managers {}", managers.join(", ")));
    }
    finding.with(Evidence::value(info, shown));

    let node = match managers.first() {
        Some(first) => Target::Peer(without_port(first).into()),
        None => Target::AnyManager,
    };
    finding.remedy(remedy!("swarm/run-on-manager", node));
    Ok(())
}

fn without_port(addr: &str) -> &str {
    addr.rsplit_once(':').map_or(addr, |(host, _)| host)
}
