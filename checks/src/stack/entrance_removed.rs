use super::{plan_of, stack_file_names, surroundings};
use std::net::IpAddr;
use swarm_facts::TaskState;
use swarm_facts::connection::access::Requests;
use swarm_facts::plan::{Entrance, Plan};
use swarm_facts::service::Service;
use swarm_facts::stack::Surroundings;
use swarm_model::{CheckContext, CheckResult, Evidence, Findings, Severity, Subject};

check! {
    /// After the deployment, no service answers at a host name or a published port that one answers at now.
    ///
    /// ## Why it matters
    /// A typo in a rule or a lost line takes a site down, while each task runs and the new name works. The finding is an error
    /// if the name still resolves to a node, or to the address of a site that stays. It is an error too if an access log shows
    /// visitors in the last two minutes, and the service keeps none of its names and ports. Otherwise it is a warning.
    ///
    /// ## How to fix it
    /// Keep the name or the port beside the new one. To retire a name, remove its DNS record first.
    ///
    /// ## When it is wrong
    /// The site is meant to end, or a route in a proxy's own files takes it over. Only the labels for Traefik and
    /// caddy-docker-proxy are compared.
    ///
    /// Source: Traefik's manual, "Rules and priority".
    "stack/entrance-removed": Error, "the deployment removes a host name or a published port";
    healthy "each host name and published port stays";
    needs Stack, Services, Nodes, Connections;
    it predicts;
    for each Cluster: run
}

fn run(ctx: &CheckContext<'_>, out: &mut Findings<'_>) -> CheckResult {
    let stack = ctx.snapshot.stack.get()?;
    let services = ctx.snapshot.services.get()?;
    let plan = plan_of(stack)?;
    let known = surroundings(stack)?;

    for removed in &plan.removed {
        let Some(service) = ctx.service_named(&removed.service) else {
            continue;
        };
        let name = &service.name;
        let (entrance, address) = match &removed.entrance {
            Entrance::Site(site) => (site.clone(), address_in_swarm(site, plan, known, ctx)),
            Entrance::Port(port) => (format!("port {port}"), None),
        };
        let still_used = match address {
            Some(address) => Some(format!(", which still leads to the swarm at {address}")),
            None => (removed.is_last && has_visitors(service, ctx))
                .then(|| ", which still has visitors".to_owned()),
        };

        let summary = format!(
            "{name} would no longer answer at {entrance}{}",
            still_used.as_deref().unwrap_or_default()
        );
        let key = plan.key_of(name);
        let shown = Evidence::value(
            services,
            format!("{name} has {entrance}, which is not in the file"),
        );
        let finding = out.report(Subject::Service(key.to_owned()), summary, shown);
        if still_used.is_none() {
            finding.severity(Severity::Warning);
        }
        finding.of_object(&entrance).remedy(edit!(
            "stack/keep-entrance",
            &stack_file_names(stack),
            name = key,
            entrance
        ));
    }
    Ok(())
}

/// The address of the name, if a node has it, or a name that stays has it too.
fn address_in_swarm(
    site: &str,
    plan: &Plan,
    known: &Surroundings,
    ctx: &CheckContext<'_>,
) -> Option<IpAddr> {
    let is_removed = |name: &String| {
        plan.removed
            .iter()
            .any(|it| it.entrance == Entrance::Site(name.clone()))
    };
    let kept = known.sites.iter().filter(|(name, _)| !is_removed(name));
    let of_nodes = ctx.snapshot.nodes.items().iter().flat_map(|node| {
        let of_manager = node.manager.as_ref().and_then(|manager| manager.addr);
        node.addr
            .into_iter()
            .chain(of_manager.map(|addr| addr.ip()))
    });
    let own = Vec::from_iter(
        kept.flat_map(|(_, addresses)| addresses)
            .copied()
            .chain(of_nodes),
    );

    let (_, addresses) = known.sites.iter().find(|(name, _)| name == site)?;
    addresses
        .iter()
        .copied()
        .find(|address| own.contains(address))
}

/// Whether a proxy has logged requests to its tasks, or the service itself has logged some that are not its health check.
fn has_visitors(service: &Service, ctx: &CheckContext<'_>) -> bool {
    let running = ctx
        .tasks_of(service)
        .filter(|task| task.state == TaskState::Running);
    let addresses = Vec::from_iter(running.flat_map(|task| &task.addresses));
    let health_check = service.health_test.join(" ");
    let may_be_health_check = |requests: &Requests| match requests.route.as_str() {
        "/" => !health_check.is_empty(),
        route => health_check.contains(route) || route.contains("health"),
    };

    let mut clients = ctx
        .snapshot
        .hosts
        .iter()
        .flat_map(|host| host.clients.items());
    clients.any(|client| {
        client
            .requests
            .iter()
            .any(|requests| match requests.upstream {
                Some(upstream) if addresses.contains(&&upstream) => true,
                _ => client.service == service.name && !may_be_health_check(requests),
            })
    })
}
