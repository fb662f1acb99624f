use std::collections::BTreeSet;
use swarm_facts::Sourced;
use swarm_facts::connection::Origin;
use swarm_facts::service::Service;
use swarm_model::apps::configured_hosts::{configured_hosts, has_host_entry};
use swarm_model::conditions::CausalLinks;
use swarm_model::networks::network_names::network_name;
use swarm_model::paths::{RunningWorkload, Trace, readdress};
use swarm_model::{
    CheckContext, CheckResult, Evidence, Findings, Remedy, ServiceChange, Severity, Step, Subject,
    Target,
};

check! {
    /// Two unrelated services have the same name or alias on one network.
    ///
    /// ## Why it matters
    /// `docker stack deploy` gives each service its short name as an alias on each of its networks. If two stacks share
    /// a network, for example behind one reverse proxy, then `db` or `web` of one stack is also `db` or `web` of the
    /// other. The embedded DNS server returns the addresses of both, so an application connects to the wrong
    /// service about half of the time.
    ///
    /// ## How to fix it
    /// Use the full service name, such as `shop_db`. Or keep services that the other stack does not need off the
    /// shared network.
    ///
    /// ## When it is wrong
    /// You can ignore this finding if one name is meant to resolve to several services. Services of one stack, or without a
    /// stack, that run the same image count as one group and are not reported.
    ///
    /// Source: moby#30134, moby `daemon/libnetwork/agent.go` (addServiceBinding), docker/cli
    /// `cli/compose/convert/service.go`.
    "dns/name-shared": Warning, "one name resolves to unrelated services on one network";
    healthy "every alias belongs to one service on each network";
    needs Services, Networks, Connections, Nodes, Containers, TaskNetns;
    explains Name;
    it infers;
    for each Cluster: run
}

/// A name that unrelated services have on one network.
struct Clash<'a> {
    name: &'a str,
    network: &'a str,
    /// All services that have the name.
    owners: Vec<&'a Service>,
    /// Two of the owners that differ in stack or image.
    first: &'a Service,
    other: &'a Service,
}

/// A service that has the shared name in a variable.
#[derive(Clone, Copy)]
struct Client<'a> {
    service: &'a Service,
    variable: &'a str,
}

fn run(ctx: &CheckContext<'_>, out: &mut Findings<'_>) -> CheckResult {
    let services = ctx.snapshot.services.get()?;
    let aliases: BTreeSet<_> = services
        .iter()
        .filter(|service| is_active(service))
        .flat_map(|service| &service.network_aliases)
        .filter(|(_, alias)| !is_template(alias))
        .map(|(network, alias)| (network.as_str(), alias.as_str()))
        .collect();

    for (network, name) in aliases {
        if let Some(clash) = find_clash(name, network, ctx) {
            report_clash(&clash, services, ctx, out);
        }
    }
    Ok(())
}

/// Whether the alias has a placeholder such as `{{.Task.Slot}}`.
fn is_template(alias: &str) -> bool {
    alias.contains('{')
}

fn is_active(service: &Service) -> bool {
    service.replicas != Some(0) && !service.job
}

fn find_clash<'a>(name: &'a str, network: &'a str, ctx: &CheckContext<'a>) -> Option<Clash<'a>> {
    let owners: Vec<_> = ctx
        .services_called(name)
        .filter(|service| is_active(service) && service.goes_by(name, network))
        .collect();
    let first = *owners.first()?;
    // Services of one stack that run the same image are a group that shares the name on purpose.
    let other = *owners
        .iter()
        .find(|other| first.stack() != other.stack() || repository(first) != repository(other))?;
    Some(Clash {
        name,
        network,
        owners,
        first,
        other,
    })
}

/// Reports each service that uses the name. If none does, reports the clash itself.
fn report_clash<'a>(
    clash: &Clash<'_>,
    services: &'a Sourced<Vec<Service>>,
    ctx: &CheckContext<'a>,
    out: &mut Findings<'_>,
) {
    let mut clients = Vec::new();
    let mut is_reported = false;
    // DNS returns all owners, so even a service in the same stack as one of them is affected.
    for service in services.iter().filter(|service| is_active(service)) {
        let is_attached = service.networks.iter().any(|id| id == clash.network);
        // A service that has the name in `extra_hosts` does not ask DNS for it.
        if !is_attached || has_host_entry(service, clash.name) {
            continue;
        }

        match configured_hosts(service).find(|(_, host)| host.eq_ignore_ascii_case(clash.name)) {
            Some((variable, _)) => clients.push(Client { service, variable }),
            None => {
                is_reported |=
                    report_use_in_file_or_command(service, clash.name, &clash.owners, ctx, out)
            }
        }
    }

    if clients.is_empty() && !is_reported {
        report(clash, None, services, ctx, out);
    }
    for client in clients {
        report(clash, Some(client), services, ctx, out);
    }
}

/// Reports `client` if it has the name in a file or in its command, and shares a stack with one owner. Returns whether it did.
fn report_use_in_file_or_command<'a>(
    client: &'a Service,
    name: &str,
    owners: &[&Service],
    ctx: &CheckContext<'a>,
    out: &mut Findings<'_>,
) -> bool {
    let Some(workload) = RunningWorkload::of_service(client, ctx) else {
        return false;
    };
    let Some(dependency) = workload
        .dependencies
        .iter()
        .filter(|dependency| matches!(dependency.origin, Origin::File { .. } | Origin::Argument))
        .find(|dependency| dependency.host.eq_ignore_ascii_case(name))
    else {
        return false;
    };
    let intended = owners.iter().find(|owner| owner.stack() == client.stack());
    let other = owners.iter().find(|owner| owner.stack() != client.stack());
    let (Some(intended), Some(other)) = (intended, other) else {
        return false;
    };

    let summary = format!(
        "{} connects to {name}, and both {} and {} have this name",
        client.name, intended.name, other.name
    );
    let evidence = workload.evidence(format!("{} names {dependency}", client.name));
    let remedy = readdress(
        &Trace::of(&workload, dependency, ctx),
        &intended.name,
        dependency.port,
        ctx,
    );
    out.report(Subject::Service(client.name.clone()), summary, evidence)
        .severity(Severity::Error)
        .remedy(remedy);
    true
}

/// The image without its tag and digest.
fn repository(service: &Service) -> &str {
    let (name, _tag) = swarm_facts::service::name_and_tag(&service.image);
    name
}

fn report(
    clash: &Clash<'_>,
    client: Option<Client<'_>>,
    services: &Sourced<Vec<Service>>,
    ctx: &CheckContext<'_>,
    out: &mut Findings<'_>,
) {
    let Clash {
        name, first, other, ..
    } = *clash;
    let network = network_name(clash.network, ctx);
    let both = format!("{} and {}", first.name, other.name);
    let summary = match &client {
        Some(Client { service, variable }) => format!(
            "{} is configured with {name} ({variable}), but both {both} have this name on {network}",
            service.name
        ),
        None => format!("both {both} have the name {name} on {network}"),
    };

    let affected = client.map_or(first, |client| client.service);
    let finding = out.report(
        Subject::Service(affected.name.clone()),
        summary,
        Evidence::value(services, describe_owner(first, name, &network)),
    );
    finding.with(Evidence::value(
        services,
        describe_owner(other, name, &network),
    ));

    if let Some(client) = client {
        finding.severity = Severity::Error;
        finding.remedy(use_full_name(clash, client));
    } else {
        // No service is known to use the name, so this finding does not explain any other.
        finding.links = CausalLinks::NONE;
        finding.remedy(remedy!(
            "dns/use-full-names",
            Target::AnyManager,
            first = first.name,
            other = other.name,
            name
        ));
    }
}

fn describe_owner(service: &Service, name: &str, network: &str) -> String {
    let stack = service
        .stack()
        .map(|stack| format!(" of the stack {stack}"))
        .unwrap_or_default();
    format!(
        "{}{stack}, image {}: has the name {name} on {network}",
        service.name,
        repository(service)
    )
}

fn use_full_name(clash: &Clash<'_>, client: Client<'_>) -> Remedy {
    let Clash {
        name, first, other, ..
    } = *clash;
    let Client { service, variable } = client;

    let in_same_stack = [first, other]
        .into_iter()
        .find(|owner| owner.stack() == service.stack());
    let intended = match in_same_stack {
        Some(owner) => owner.name.clone(),
        None => format!("{} or {}", first.name, other.name),
    };

    // Set the variable only if the name is its whole value, and not part of a URL, and if the intended service is known.
    let is_whole_value = service
        .env
        .get(variable)
        .is_some_and(|value| value.eq_ignore_ascii_case(name));
    let mut changes = Vec::new();
    if is_whole_value && let Some(owner) = in_same_stack {
        changes.push(ServiceChange::Environment {
            name: variable.to_owned(),
            value: owner.name.clone(),
        });
    }

    let text = format!("use {intended} instead of {name} in {variable}");
    remedy!(
        "dns/use-full-name",
        Target::AnyManager,
        variable,
        client = service.name,
        intended
    )
    .then([Step::update(&service.name, text, changes)])
}
