use super::{file_and_line, parsed_compose, quote_stack_line, surroundings};
use std::net::IpAddr;
use swarm_facts::stack::{Kind, LOOKUP_TIMEOUT, MAX_SERVERS};
use swarm_model::{CheckContext, CheckResult, Confidence, Evidence, Findings, Severity, Subject};

check! {
    /// A volume names an NFS or CIFS server that the nodes do not resolve.
    ///
    /// ## Why it matters
    /// The host mounts the volume, not the container. The host asks its own DNS servers, which do not know the services of
    /// the swarm: a server that is named like a service is never found, and the tasks are rejected.
    ///
    /// ## How to fix it
    /// Name an IP address, or a name that every node resolves. A server that runs as a service of the swarm must publish
    /// its port, and the volume must name the address of a node.
    ///
    /// ## When it is wrong
    /// Another node resolves the name, and this one does not.
    ///
    /// Source: moby `volume/local/local_unix.go`; Docker docs, "Create a service which creates an NFS volume".
    "stack/nfs-server-unresolved": Error, "the nodes do not resolve the server of a volume";
    healthy "this node resolves the server of every volume";
    needs Stack;
    it predicts;
    for each Cluster: run
}

fn run(ctx: &CheckContext<'_>, out: &mut Findings<'_>) -> CheckResult {
    let stack = ctx.snapshot.stack.get()?;
    let compose = parsed_compose(stack)?;
    let known = surroundings(stack)?;

    for volume in compose
        .resources
        .iter()
        .filter(|resource| resource.kind == Kind::Volume && !resource.external)
    {
        let Some((server, line_number)) = volume.server() else {
            continue;
        };
        // `***` stands for a masked secret.
        let is_host_name =
            !server.is_empty() && !server.contains("***") && server.parse::<IpAddr>().is_err();
        if !is_host_name {
            continue;
        }

        // Nodes resolve neither `NAME` nor `tasks.NAME` of a service.
        let service_name = server.trim_start_matches("tasks.");
        let service = compose
            .services
            .iter()
            .find(|service| service.name.value == service_name);
        let name = &volume.key.value;
        let remedy = || {
            edit!(
                "stack/nfs-address",
                &file_and_line(stack, line_number),
                name
            )
        };

        // A server that was not looked up has no entry.
        let has_lookup_failed = known.servers.get(server) == Some(&false);
        if let Some(service) = service {
            let summary = format!(
                "volume {name} mounts from {server}, a service name, which nodes cannot resolve"
            );
            out.report(
                Subject::Cluster,
                summary,
                quote_stack_line(stack, line_number),
            )
            .with(quote_stack_line(stack, service.name.line))
            .remedy(remedy());
        } else if known.unknown_servers.iter().any(|it| it == server) {
            let what = format!(
                "{server} was not resolved; the limit is {MAX_SERVERS} servers of volumes, and {LOOKUP_TIMEOUT:?} for each"
            );
            out.inconclusive(Subject::Cluster, stack.undecidable(what));
        } else if has_lookup_failed {
            let summary = format!(
                "volume {name} mounts from {server}, a name that this host does not resolve"
            );
            out.report(
                Subject::Cluster,
                summary,
                quote_stack_line(stack, line_number),
            )
            .with(Evidence::absent(
                stack.surroundings.get()?,
                format!("no address of {server}"),
            ))
            .confidence(Confidence::Medium)
            .severity(Severity::Warning)
            .remedy(remedy());
        }
    }
    Ok(())
}
