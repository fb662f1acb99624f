use swarm_facts::SignedDuration;
use swarm_facts::swarm::{Node, NodeState};
use swarm_model::{CheckContext, CheckResult, Evidence, Findings, Target};

check! {
    /// The rotation of the swarm's root CA waits for a node.
    ///
    /// ## Why it matters
    /// `docker swarm ca --rotate` completes when every listed node has a certificate from the new root CA. Until then the old
    /// root CA stays trusted, the command does not return, and a leaked CA key still opens the swarm. A node that is off or
    /// gone blocks the rotation permanently.
    ///
    /// ## How to fix it
    /// Bring the node back, and it will request its certificate by itself. Remove a node that is permanently lost from the
    /// node list.
    ///
    /// ## When it is wrong
    /// The rotation may have only just started. The check gives reachable nodes two minutes.
    ///
    /// Source: swarmkit `ca/reconciler.go`; Docker docs, `docker swarm ca`.
    "swarm/root-rotation-stuck": Warning, "the root CA rotation waits for the node";
    healthy "no root CA rotation waits for a node";
    needs Swarm, Nodes, Info;
    explains Trust;
    for each Node: run
}

/// The time that a reachable node has for a new certificate.
const RENEWAL_GRACE: SignedDuration = SignedDuration::from_mins(2);

fn run(node: &Node, ctx: &CheckContext<'_>, out: &mut Findings<'_>) -> CheckResult {
    let cluster = ctx.snapshot.cluster.get()?;
    // The issuer is the key of the CA that signed the node's certificate. It is empty if the node's entry does not name one.
    let has_old_issuer =
        cluster.rotating && !node.issuer.is_empty() && node.issuer != cluster.issuer;
    // The last update of the swarm's settings stands in for the start of the rotation.
    let rotation_age = cluster
        .updated
        .map(|at| ctx.snapshot.taken.duration_since(at).as_secs());
    let is_down = node.state != NodeState::Ready;
    let may_still_renew =
        !is_down && rotation_age.is_some_and(|seconds| seconds < RENEWAL_GRACE.as_secs());
    if !has_old_issuer || may_still_renew {
        return Ok(());
    }

    let nodes = ctx.snapshot.nodes.get()?;
    let state = if is_down {
        "is down"
    } else {
        "does not request a certificate"
    };
    let summary = headline!(
        "the root CA rotation is waiting for {}, which {state}",
        node.name
    );
    let updated_note = cluster
        .updated
        .map(|at| at.strftime("; UpdatedAt: %Y-%m-%d %H:%M UTC").to_string())
        .unwrap_or_default();

    out.report(
        node,
        summary,
        Evidence::value(
            cluster,
            format!("RootRotationInProgress: true{updated_note}"),
        ),
    )
    .with(Evidence::value(
        nodes,
        format!(
            "{} {}: CertIssuerPublicKey differs from the new root CA of the swarm",
            node.name, node.id
        ),
    ))
    .remedy(remedy!(
        "swarm/unblock-root-rotation",
        &node.name,
        id = node.id,
        other_site = Target::manager(ctx.manager().filter(|name| *name != node.name))
    ));
    Ok(())
}
