use swarm_model::apps::workload::base_name;
use swarm_model::phrase::joined;
use swarm_model::remedies::host_mode::publish_in_host_mode;
use swarm_model::{CheckContext, CheckResult, Evidence, Findings, Target};

check! {
    /// A reverse proxy publishes its port through the routing mesh.
    ///
    /// ## Why it matters
    /// The routing mesh replaces the source address of each connection by an address of the ingress network (10.0.0.x): logs,
    /// rate limits, allow lists and `X-Forwarded-For` show that address for every client.
    ///
    /// ## How to fix it
    /// Publish the port in host mode on the nodes that run the proxy (usually a global service), or let a load balancer in
    /// front of the swarm speak the PROXY protocol.
    ///
    /// ## When it is wrong
    /// You can ignore this finding if the address of clients does not matter.
    ///
    /// Source: moby#25526; Docker docs "Use swarm mode routing mesh".
    "posture/client-address-hidden": Info, "programs behind the routing mesh do not see the address of clients";
    healthy "no reverse proxy is published through the routing mesh";
    needs Services;
    for each Cluster: run
}

fn run(ctx: &CheckContext<'_>, out: &mut Findings<'_>) -> CheckResult {
    let services = ctx.snapshot.services.get()?;
    for service in services.iter().filter(|service| is_proxy(&service.image)) {
        let ports: Vec<_> = service.ports.iter().filter(|port| port.ingress).collect();
        if ports.is_empty() {
            continue;
        }

        let kept_ports = &[];
        let commands = ports.iter().flat_map(|port| {
            publish_in_host_mode(&service.name, port, port.published, port.target, kept_ports)
        });
        let summary = format!(
            "{} sees addresses of the ingress network instead of the addresses of its clients",
            service.name
        );
        let shown = format!(
            "ports in ingress mode: {}",
            joined(ports.iter().map(|port| port.published))
        );
        out.report(service, summary, Evidence::value(services, shown))
            .remedy(
                remedy!("posture/pass-client-address", Target::AnyManager).with_commands(commands),
            );
    }
    Ok(())
}

fn is_proxy(image: &str) -> bool {
    let proxies = [
        "traefik",
        "haproxy",
        "nginx",
        "nginx-proxy",
        "caddy",
        "envoy",
        "kong",
        "httpd",
    ];
    proxies.contains(&base_name(image))
}
