use swarm_facts::service::Service;
use swarm_facts::{SignedDuration, Sourced};
use swarm_model::UpdateOption;
use swarm_model::apps::configured_hosts::{configured_hosts, has_host_entry};
use swarm_model::networks::network_names::{network_name, network_names};
use swarm_model::remedy::shell_quote;
use swarm_model::service_change::update_command;
use swarm_model::{
    CheckContext, CheckResult, Confidence, Evidence, Findings, Remedy, ServiceChange, Step, Target,
};

check! {
    /// A service is configured with the name of another service, and they share no network.
    ///
    /// ## Why it matters
    /// A service name resolves only on the networks that the service is attached to. Two services of different
    /// stacks, or of one stack with a front and a back network, resolve each other only on a shared network.
    /// Otherwise the lookup ends with NXDOMAIN, although `docker service ls` shows both services as running.
    ///
    /// ## How to fix it
    /// Attach both services to one network.
    ///
    /// ## When it is wrong
    /// This finding can be wrong if the name is meant for a host outside the swarm that has the same name as a service.
    ///
    /// Source: Docker docs, "Use swarm mode networking" (service discovery is per network).
    "dns/no-common-network": Error, "a service is configured with the name of a service that shares no network with it";
    healthy "services share a network with every service they are configured with";
    needs Services, Networks;
    explains Name;
    it infers;
    for each Cluster: run
}

/// `docker stack deploy` creates the services of a stack one after the other, within this time.
const DEPLOY_GRACE: SignedDuration = SignedDuration::from_secs(10);

/// A configured host that names a service on none of the client's networks.
struct UnreachableHost<'a> {
    /// The name of the variable that contains the host, or "its command".
    variable: &'a str,
    host: &'a str,
    server: &'a Service,
}

fn run(ctx: &CheckContext<'_>, out: &mut Findings<'_>) -> CheckResult {
    let services = ctx.snapshot.services.get()?;
    for service in services
        .iter()
        .filter(|service| service.replicas != Some(0) && !service.job)
    {
        // A task with the host's network uses the node's DNS servers.
        let uses_host_network = service
            .networks
            .iter()
            .any(|id| network_name(id, ctx) == "host");
        if uses_host_network {
            continue;
        }
        let Some(unreachable) = find_unreachable_service(service, ctx) else {
            continue;
        };
        let UnreachableHost { host, server, .. } = unreachable;

        let is_of_other_stack = service.stack().is_some() && service.stack() != server.stack();
        let was_just_deployed =
            service.updated.is_some() && ctx.age_of(service.updated) < DEPLOY_GRACE;
        // The name belongs to another stack for now, but the deployment may still create a service of that name in this one.
        if is_of_other_stack && was_just_deployed {
            let reason = format!(
                "{} was just deployed, and its stack may still get its own {host}",
                service.name
            );
            out.inconclusive(service, services.starting(reason));
            continue;
        }

        report(service, &unreachable, services, ctx, out);
    }
    Ok(())
}

fn report(
    service: &Service,
    unreachable: &UnreachableHost<'_>,
    services: &Sourced<Vec<Service>>,
    ctx: &CheckContext<'_>,
    out: &mut Findings<'_>,
) {
    let UnreachableHost {
        variable,
        host,
        server,
    } = *unreachable;
    let client_networks = describe_networks(service, ctx);
    let server_networks = describe_networks(server, ctx);
    let summary = format!(
        "{} is configured with {host} ({variable}), but they share no network ({} is on {client_networks}, {} is on {server_networks})",
        service.name, service.name, server.name
    );

    let finding = out
        .report(
            service,
            summary,
            Evidence::value(
                services,
                format!("{}: {variable} contains the host {host}", service.name),
            ),
        )
        .confidence(Confidence::Medium);
    for (name, networks) in [
        (&service.name, client_networks),
        (&server.name, server_networks),
    ] {
        finding.with(Evidence::value(
            services,
            format!("{name}: networks {networks}"),
        ));
    }
    // A server without any network is at fault itself.
    if server.networks.is_empty() {
        finding.also_affects(server);
    }
    finding.remedy(share_network(service, server, ctx));
}

fn describe_networks(service: &Service, ctx: &CheckContext<'_>) -> String {
    if service.networks.is_empty() {
        "no overlay".to_owned()
    } else {
        network_names(service, ctx)
    }
}

fn share_network(service: &Service, server: &Service, ctx: &CheckContext<'_>) -> Remedy {
    let (network, to_attach) = match (server.networks.first(), service.networks.first()) {
        (Some(network), _) => (network_name(network, ctx), service),
        (None, Some(network)) => (network_name(network, ctx), server),
        (None, None) => return create_common_network(service, server),
    };
    let step = Step::update(
        &to_attach.name,
        "attach one service to a network of the other",
        [ServiceChange::Network(network.clone())],
    );
    remedy!(
        "dns/attach-to-network",
        Target::AnyManager,
        to = to_attach.name,
        add = network
    )
    .then([step])
}

/// Connects two services that have no network. The ingress network does not help, because it resolves no names.
fn create_common_network(client: &Service, server: &Service) -> Remedy {
    let network = format!("{}-net", server.name);
    let both = [client, server];
    let attach = both.map(|service| {
        update_command(
            [
                UpdateOption::Detach.on(),
                ServiceChange::Network(network.clone()),
            ],
            &service.name,
        )
    });
    let names = both.map(|service| service.name.as_str()).join(" and ");
    remedy!("dns/create-common-network", Target::AnyManager, names).with_commands(
        std::iter::once(
            format!(
                "docker network create --driver overlay {}",
                shell_quote(&network)
            )
            .into(),
        )
        .chain(attach),
    )
}

/// Finds the first configured host that names a service on none of this service's networks.
fn find_unreachable_service<'a>(
    service: &'a Service,
    ctx: &CheckContext<'a>,
) -> Option<UnreachableHost<'a>> {
    // A word in the command may mean anything, so only one of the form `tasks.NAME` counts as a host.
    let words = service
        .command
        .iter()
        .chain(&service.args)
        .flat_map(|word| word.split([',', ' ', '=', ':', '/']));
    let in_arguments = words
        .filter(|word| word.starts_with("tasks."))
        .map(|host| ("its command", host));

    for (variable, host) in configured_hosts(service).chain(in_arguments) {
        let name = host.strip_prefix("tasks.").unwrap_or(host);
        let server = ctx
            .services_called(name)
            .find(|server| server.id != service.id && server.replicas != Some(0));
        // The name still resolves if it is in `extra_hosts`, or if any service on a shared network has it.
        if let Some(server) = server
            && !has_host_entry(service, host)
            && !can_resolve(service, name, ctx)
        {
            return Some(UnreachableHost {
                variable,
                host,
                server,
            });
        }
    }
    None
}

fn can_resolve(client: &Service, name: &str, ctx: &CheckContext<'_>) -> bool {
    ctx.services_called(name).any(|server| {
        client
            .networks
            .iter()
            .any(|network| server.goes_by(name, network))
    })
}
