use swarm_model::{CheckContext, CheckResult, Evidence, Findings, Target};

check! {
    /// A service has all capabilities, or SYS_ADMIN, or mounts the root directory of the node.
    ///
    /// ## Why it matters
    /// An attacker who breaks into the program controls the node, and on a manager the whole swarm.
    ///
    /// ## How to fix it
    /// Add only the capability that the program needs, and mount only the directories that it needs.
    ///
    /// ## When it is wrong
    /// You can ignore this finding if the program has to manage the node, such as a monitoring agent.
    ///
    /// Source: Docker docs "Docker Engine security", section "Linux kernel capabilities".
    "posture/privileged-service": Warning, "a service has rights over its node";
    healthy "no service has rights over its node";
    needs Services;
    for each Cluster: run
}

fn run(ctx: &CheckContext<'_>, out: &mut Findings<'_>) -> CheckResult {
    let services = ctx.snapshot.services.get()?;
    for service in services.iter() {
        let Some(privilege) = find_privilege(service) else {
            continue;
        };

        let summary = format!("{} has {privilege}", service.name);
        out.report(service, summary, Evidence::value(services, privilege))
            .remedy(remedy!(
                "posture/reduce-rights",
                Target::AnyManager,
                name = service.name
            ));
    }
    Ok(())
}

fn find_privilege(service: &swarm_facts::service::Service) -> Option<String> {
    for name in &service.capabilities {
        if matches!(name.trim_start_matches("CAP_"), "ALL" | "SYS_ADMIN") {
            return Some(format!("the capability {name}"));
        }
    }

    let root = service
        .mounts
        .iter()
        .find(|mount| mount.kind == "bind" && mount.source == "/")?;
    Some(format!("the root directory of the node at {}", root.target))
}
