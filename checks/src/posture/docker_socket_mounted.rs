use swarm_model::{CheckContext, CheckResult, Evidence, Findings, Target};

check! {
    /// A service mounts the socket of the engine.
    ///
    /// ## Why it matters
    /// A program with the socket is root on the node, and on a manager it controls the whole swarm. A mount that is read-only
    /// does not limit this.
    ///
    /// ## How to fix it
    /// Put a proxy that allows only the needed requests between the program and the socket, and constrain the service to the
    /// nodes that need it.
    ///
    /// ## When it is wrong
    /// You can ignore this finding if the program manages the swarm, such as Portainer or Traefik, and is trusted.
    ///
    /// Source: Docker docs "Docker Engine security", section "Docker daemon attack surface".
    "posture/docker-socket-mounted": Warning, "a service has access to the Docker API of its node";
    healthy "no service mounts the Docker socket";
    needs Services;
    for each Cluster: run
}

fn run(ctx: &CheckContext<'_>, out: &mut Findings<'_>) -> CheckResult {
    let services = ctx.snapshot.services.get()?;
    for service in services.iter() {
        let Some(socket) = mounted_socket_path(service) else {
            continue;
        };

        let summary = format!("{} mounts the Docker socket", service.name);
        let shown = format!("mount {socket}");
        out.report(service, summary, Evidence::value(services, shown))
            .remedy(remedy!(
                "posture/limit-api-access",
                Target::AnyManager,
                name = service.name
            ));
    }
    Ok(())
}

fn mounted_socket_path(service: &swarm_facts::service::Service) -> Option<&str> {
    let mount = service
        .mounts
        .iter()
        .find(|mount| mount.kind == "bind" && mount.source.ends_with("/docker.sock"))?;
    Some(&mount.source)
}
