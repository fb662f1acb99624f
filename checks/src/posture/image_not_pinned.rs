use swarm_model::{CheckContext, CheckResult, Evidence, Findings, Target};

check! {
    /// The image of a service has no digest.
    ///
    /// ## Why it matters
    /// Each node pulls the tag when it starts a task. If the tag has moved, nodes run different images under one name, and
    /// a rollback starts the new image. The manager adds the digest if the client can query the registry. Version 29
    /// clients do not query it for `service update --image`.
    ///
    /// ## How to fix it
    /// Name the image by digest, or deploy with a client that resolves it.
    ///
    /// ## When it is wrong
    /// You can ignore this finding if the image is local to the nodes, or the tag never moves.
    ///
    /// Source: docker/cli#7302; Docker docs "docker service create", option `--no-resolve-image`.
    "posture/image-not-pinned": Info, "nodes may run different images of one service";
    healthy "every service names its image by digest";
    needs Services;
    for each Cluster: run
}

fn run(ctx: &CheckContext<'_>, out: &mut Findings<'_>) -> CheckResult {
    let services = ctx.snapshot.services.get()?;
    for service in services.iter().filter(|service| !service.job) {
        let lacks_digest = !service.image.is_empty() && !service.image.contains("@sha256:");
        if !lacks_digest {
            continue;
        }

        let summary = format!("{} runs {} without a digest", service.name, service.image);
        let shown = format!("Image: {}", service.image);
        out.report(service, summary, Evidence::value(services, shown))
            .remedy(remedy!(
                "posture/pin-image-digest",
                Target::AnyManager,
                name = service.name
            ));
    }
    Ok(())
}
