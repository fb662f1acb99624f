use swarm_facts::engine::Info;
use swarm_facts::swarm::LocalState;
use swarm_facts::{Host, SignedDuration};
use swarm_model::members::refused_requests::{is_no_older, refused_requests};
use swarm_model::remedies::leave_swarm::leave_first;
use swarm_model::{CheckContext, CheckResult, Evidence, Findings, Severity};

/// The age up to which a refused command is reported.
const MAX_REFUSAL_AGE: SignedDuration = SignedDuration::from_mins(30);
/// The time from the start of a certificate's validity to its issue. Swarm backdates a certificate by an hour, and this is
/// a minute less because certificate dates are rounded to minutes.
const CERTIFICATE_BACKDATING: SignedDuration = SignedDuration::from_mins(59);

check! {
    /// A `docker swarm join` or `init` was refused because this node is already in a swarm.
    ///
    /// ## Why it matters
    /// The engine answers "This node is already part of a swarm". It gives the same answer while the node is locked, while
    /// its swarm component is in state error, and while an earlier join continues in the background.
    ///
    /// ## How to fix it
    /// Check which swarm the node is in. To move it to another swarm: drain and demote it, leave, remove its entry on a
    /// manager, and join.
    ///
    /// ## When it is wrong
    /// You can ignore this finding when the node is in the intended swarm. Nothing has to be done then, and nothing was
    /// changed.
    ///
    /// Source: moby `daemon/cluster/errors.go` (`errSwarmExists`).
    "swarm/already-a-member": Warning, "the node is already in a swarm and cannot join another";
    healthy "no join or init was refused on this node";
    needs Info, EngineLog, Certificates;
    shows Commands;
    it measures;
    for each Host: run
}

fn run(host: &Host, ctx: &CheckContext<'_>, out: &mut Findings<'_>) -> CheckResult {
    let info = host.info.get()?;
    let swarm = &info.swarm;
    if swarm.state == LocalState::Inactive {
        return Ok(());
    }

    let log = host.log.get()?;
    let now = ctx.snapshot.taken;
    let refused = refused_requests(log).rfind(|refused| {
        matches!(
            refused.request.as_str(),
            "POST /swarm/join" | "POST /swarm/init"
        ) && refused.reason.contains("already part of a swarm")
    });
    let Some(refused) = refused.filter(|refused| is_no_older(refused.at, now, MAX_REFUSAL_AGE))
    else {
        return Ok(());
    };

    // A certificate issued after the refusal means that the node left and joined again.
    // Its validity starts an hour before it was issued, so the comparison allows for that.
    let certificate_file = host.certificate.get().ok();
    let valid_from = certificate_file
        .and_then(|file| file.value.as_ref())
        .map(|certificate| certificate.not_before);
    let has_joined_since = valid_from
        .is_some_and(|valid_from| refused.at.duration_since(valid_from) < CERTIFICATE_BACKDATING);
    if has_joined_since {
        return Ok(());
    }

    // Only a manager reports the swarm's ID, but every node has it as the organisation of its certificate.
    let swarm_id = swarm
        .cluster_id
        .clone()
        .filter(|id| !id.is_empty())
        .or_else(|| Some(certificate_file?.value.as_ref()?.organisation.clone()));
    let command = if refused.request.ends_with("init") {
        "docker swarm init"
    } else {
        "docker swarm join"
    };
    let at = refused.at.strftime("%H:%M UTC");
    let summary = format!(
        "{command} was refused at {at}: this node is already {}",
        describe_membership(info, swarm_id)
    );

    let finding = out.report(host, summary, Evidence::log(log, refused.line));
    finding.with(Evidence::value(log, refused.reason));
    finding.with(Evidence::value(info, describe_state(info)));
    if let (Some(file), Some(valid_from)) = (certificate_file, valid_from) {
        let shown = format!(
            "the node certificate is valid from {}",
            valid_from.strftime("%Y-%m-%d %H:%M UTC")
        );
        finding.with(Evidence::value(file, shown));
    }
    // A node that is pending, locked or in state error neither works in its swarm nor can join another one.
    if swarm.state != LocalState::Active {
        finding.severity(Severity::Error);
    }
    finding.remedy(leave_first(host));
    Ok(())
}

fn describe_membership(info: &Info, swarm_id: Option<String>) -> String {
    let swarm = &info.swarm;
    let cluster = swarm_id
        .map(|id| format!("swarm {id}"))
        .unwrap_or_else(|| "a swarm".into());
    let role = if swarm.control_available {
        "a manager"
    } else {
        "a worker"
    };

    match &swarm.state {
        LocalState::Active => format!("{role} of {cluster}"),
        other => format!("a member of {cluster}, in state {}", other.as_str()),
    }
}

fn describe_state(info: &Info) -> String {
    let swarm = &info.swarm;
    let managers: Vec<String> = swarm
        .managers
        .iter()
        .map(|manager| manager.addr.to_string())
        .collect();

    let mut shown = format!(
        "LocalNodeState {}, NodeID {}",
        swarm.state.as_str(),
        swarm.node_id.as_str()
    );
    if !managers.is_empty() {
        shown.push_str(&format!(", managers {}", managers.join(", ")));
    }
    shown
}
