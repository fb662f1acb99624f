use std::collections::BTreeSet;
use swarm_facts::Sourced;
use swarm_facts::connection::{Dependency, Origin};
use swarm_facts::service::Service;
use swarm_model::apps::configured_hosts::{configured_hosts, has_host_entry};
use swarm_model::conditions::Role;
use swarm_model::networks::network_names::network_name;
use swarm_model::paths::{ClientService, Trace, readdress};
use swarm_model::{
    CheckContext, CheckResult, Evidence, Findings, ServiceChange, Severity, Step, Subject, Target,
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
    /// If one name is meant to resolve to several services. Services of one stack, or without a stack, that run the
    /// same image count as one group and are not reported.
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

fn run(ctx: &CheckContext<'_>, out: &mut Findings<'_>) -> CheckResult {
    let services = ctx.snapshot.services.get()?;
    let is_active = |service: &&Service| service.replicas != Some(0) && !service.job;
    let active = || services.iter().filter(is_active);
    let aliases = active()
        .flat_map(|it| &it.network_aliases)
        .filter(|(_, alias)| !alias.contains('{'));
    let candidates: BTreeSet<_> = aliases
        .map(|(network, alias)| (network.as_str(), alias.as_str()))
        .collect();
    for (network, name) in candidates {
        let owners: Vec<_> = ctx
            .services_called(name)
            .filter(is_active)
            .filter(|it| it.goes_by(name, network))
            .collect();
        let Some((first, other)) = unrelated(&owners) else {
            continue;
        };
        // The answer holds both services, even for a task of the same stack as one of them.
        let variable_of = |service: &'_ Service| {
            let attached =
                service.networks.iter().any(|own| own == network) && !has_host_entry(service, name);
            let (variable, _) = configured_hosts(service)
                .find(|(_, host)| attached && host.eq_ignore_ascii_case(name))?;
            Some(variable.to_owned())
        };
        let clients: Vec<_> = active()
            .filter_map(|it| Some((it, variable_of(it)?)))
            .collect();
        let on_network = active().filter(|it| it.networks.iter().any(|own| own == network));
        let others = on_network.filter(|it| {
            clients.iter().all(|(client, _)| client.id != it.id) && !has_host_entry(it, name)
        });
        let called = others
            .filter(|it| report_client(it, name, &owners, ctx, out))
            .count();
        if clients.is_empty() && called == 0 {
            report(name, network, (first, other), None, services, ctx, out);
        }
        for client in clients {
            report(
                name,
                network,
                (first, other),
                Some(client),
                services,
                ctx,
                out,
            );
        }
    }
    Ok(())
}

/// Reports a service that has the name in a file or in its command, and belongs to the stack of one owner; returns whether it does.
fn report_client<'a>(
    client: &'a Service,
    name: &str,
    owners: &[&Service],
    ctx: &CheckContext<'a>,
    out: &mut Findings<'_>,
) -> bool {
    let Some(client_service) = ClientService::of_service(client, ctx) else {
        return false;
    };
    let is_set = |dependency: &&Dependency| {
        matches!(dependency.origin, Origin::File { .. } | Origin::Argument)
    };
    let Some(dependency) = client_service
        .dependencies
        .iter()
        .filter(is_set)
        .find(|dependency| dependency.host.eq_ignore_ascii_case(name))
    else {
        return false;
    };
    let is_own = |service: &&&Service| service.stack() == client.stack();
    let Some((own, other)) = owners
        .iter()
        .find(is_own)
        .zip(owners.iter().find(|owner| !is_own(owner)))
    else {
        return false;
    };
    let summary = format!(
        "{} connects to {name}, and both {} and {} have this name",
        client.name, own.name, other.name
    );
    let evidence = client_service.evidence(format!("{} names {dependency}", client.name));
    let remedy = readdress(
        &Trace::of(&client_service, dependency, ctx),
        &own.name,
        dependency.port,
        ctx,
    );
    out.report(Subject::Service(client.name.clone()), summary, evidence)
        .severity(Severity::Error)
        .remedy(remedy);
    true
}

/// Two services of different stacks or different images.
fn unrelated<'a>(owners: &[&'a Service]) -> Option<(&'a Service, &'a Service)> {
    let first = owners.first()?;
    let differs = |other: &&&Service| {
        first.stack() != other.stack() || repository(first) != repository(other)
    };
    Some((*first, *owners.iter().find(differs)?))
}

/// The image without its tag and digest.
fn repository(service: &Service) -> &str {
    swarm_facts::service::name_and_tag(&service.image).0
}

fn report(
    name: &str,
    network: &str,
    (first, other): (&Service, &Service),
    client: Option<(&Service, String)>,
    services: &Sourced<Vec<Service>>,
    ctx: &CheckContext<'_>,
    out: &mut Findings<'_>,
) {
    let network = network_name(network, ctx);
    let both = format!("{} and {}", first.name, other.name);
    let summary = match &client {
        Some((client, variable)) => format!(
            "{} is configured with {name} ({variable}), but both {both} have this name on {network}",
            client.name
        ),
        None => format!("both {both} have the name {name} on {network}"),
    };
    let owner = |service: &Service| {
        let stack = service
            .stack()
            .map(|stack| format!(" of the stack {stack}"))
            .unwrap_or_default();
        format!(
            "{}{stack}, image {}: has the name {name} on {network}",
            service.name,
            repository(service)
        )
    };
    let subject = Subject::Service(
        client
            .as_ref()
            .map_or(first, |(client, _)| client)
            .name
            .clone(),
    );
    let finding = out.report(subject, summary, Evidence::value(services, owner(first)));
    finding.with(Evidence::value(services, owner(other)));
    match client {
        Some(_) => finding.severity = Severity::Error,
        None => finding.role = Role::NONE,
    }
    finding.remedy(match &client {
        Some((client, variable)) => {
            // The service of the client's own stack is the intended one.
            let own = [first, other]
                .into_iter()
                .find(|it| it.stack() == client.stack());
            let intended = own.map_or_else(
                || format!("{} or {}", first.name, other.name),
                |own| own.name.clone(),
            );
            let whole_value = client
                .env
                .get(variable)
                .is_some_and(|value| value.eq_ignore_ascii_case(name));
            let change = |own: &Service| ServiceChange::Environment {
                name: variable.clone(),
                value: own.name.clone(),
            };
            let text = format!("use {intended} instead of {name} in {variable}");
            let replaced = if whole_value { own.map(change) } else { None };
            let step = Step::update(&client.name, text, Vec::from_iter(replaced));
            remedy!(
                "dns/use-full-name",
                Target::AnyManager,
                variable,
                client = client.name,
                intended
            )
            .then([step])
        }
        None => {
            remedy!(
                "dns/use-full-names",
                Target::AnyManager,
                first = first.name,
                other = other.name,
                name
            )
        }
    });
}
