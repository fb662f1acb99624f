//! Entries that pin the name of another service. They come from `extra_hosts` or from a mounted file.

use super::removal::{is_unused_on_overlay, remove_pin, severity_of_pin};
use super::{Entry, describe_dns_answer, is_from_hostname};
use std::net::IpAddr;
use swarm_facts::container::{Container, HostsFile};
use swarm_facts::service::Service;
use swarm_facts::{Gap, Host, NetworkId, Sourced, TaskState};
use swarm_model::{CheckContext, CheckResult, Evidence, Findings, Headline, Severity, Subject};

/// A service that an entry hides from its client.
struct HiddenService<'a> {
    service: &'a Service,
    /// The addresses that DNS would return. A dnsrr service without tasks has none.
    addresses: Vec<IpAddr>,
}

/// Compares each name in a container's hosts file with the service that it would mean without the entry.
pub(super) fn check_hosts_file(
    host: &Host,
    container: &Container,
    file: &Sourced<HostsFile>,
    ctx: &CheckContext<'_>,
    out: &mut Findings<'_>,
) {
    let Some(services) = out.known(container, ctx.snapshot.services.if_collected()) else {
        return;
    };
    // Only a manager lists services. A worker has to rely on what DNS answers.
    let has_service_list = services.is_some();

    for line in &file.value.0 {
        for name in &line.names {
            // The first entry for a name wins, so later ones have no effect. `check_own_names` covers the container's own names.
            let is_first_line = file
                .lines_for(name)
                .next()
                .is_some_and(|first| first.number == line.number);
            if !is_first_line || is_own_name(name, container) {
                continue;
            }

            let entry = Entry {
                container,
                file,
                line,
                name,
            };
            let result = if has_service_list {
                compare_with_services(&entry, ctx, out)
            } else {
                compare_with_dns(&entry, host, ctx, out)
            };
            if let Err(gap) = result {
                out.inconclusive(container, gap);
            }
        }
    }
}

/// Checks the `extra_hosts` of all services, because their tasks may run elsewhere or may not have started yet.
pub(super) fn check_extra_hosts(ctx: &CheckContext<'_>, out: &mut Findings<'_>) {
    let Ok(services) = ctx.snapshot.services.get() else {
        return;
    };

    for client in services.iter().filter(|service| !service.hosts.is_empty()) {
        if is_already_reported(client, out) {
            continue;
        }

        let networks: Vec<NetworkId> = client
            .networks
            .iter()
            .map(|id| id.as_str().into())
            .collect();
        for (name, pinned) in extra_hosts(client) {
            let hidden = find_hidden_service(name, pinned, &networks, ctx);
            let Some(hidden) = out.known(client, hidden).flatten() else {
                continue;
            };

            let summary = format!(
                "/etc/hosts of {} maps {name} to {pinned}, which is not the address of {}",
                client.name, hidden.service.name
            );
            let evidence = Evidence::value(services, format!("extra_hosts: {name}:{pinned}"));
            out.report(client, summary, evidence)
                .of_object(name)
                .severity(severity_of_pin(&client.name, name, pinned, ctx))
                .remedy(remove_pin(&client.name, name, pinned, ctx));
        }
    }
}

/// Whether the service has a warning already, for example from the hosts file of one of its containers.
fn is_already_reported(service: &Service, out: &Findings<'_>) -> bool {
    let subject = Subject::from(service);
    out.found
        .iter()
        .any(|finding| finding.subject == subject && finding.severity > Severity::Info)
}

/// Parses a service's `extra_hosts`, without its own names. Swarm stores each entry as `ADDRESS NAME [NAME...]`.
fn extra_hosts(service: &Service) -> Vec<(&str, IpAddr)> {
    let mut entries = Vec::new();
    for line in &service.hosts {
        let mut words = line.split_whitespace();
        let Some(Ok(address)) = words.next().map(str::parse) else {
            continue;
        };
        for name in words.filter(|name| !service.is_called(name)) {
            entries.push((name, address));
        }
    }
    entries
}

fn is_own_name(name: &str, container: &Container) -> bool {
    let mut aliases = container
        .attachments
        .iter()
        .flat_map(|attachment| &attachment.aliases);

    name.eq_ignore_ascii_case(&container.service_name)
        || is_from_hostname(name, &container.hostname)
        || aliases.any(|alias| alias == name)
}

fn compare_with_services(
    entry: &Entry<'_>,
    ctx: &CheckContext<'_>,
    out: &mut Findings<'_>,
) -> CheckResult {
    let Entry {
        container,
        line,
        name,
        ..
    } = *entry;
    let networks: Vec<NetworkId> = container
        .attachments
        .iter()
        .map(|attachment| attachment.network.clone())
        .collect();
    let Some(hidden) = find_hidden_service(name, line.addr, &networks, ctx)? else {
        return Ok(());
    };
    // This module judges only the names of other services.
    if hidden.service.id == container.service {
        return Ok(());
    }

    let summary = if hidden.addresses.is_empty() {
        headline!(
            "/etc/hosts in container {} maps {name} to {}, which is not the address of {}",
            Headline::with_ids(&container.name),
            line.addr,
            hidden.service.name
        )
    } else {
        entry.describe_mismatch(&hidden.addresses)
    };
    out.report(container, summary, entry.evidence())
        .of_object(name)
        .severity(severity_of_pin(
            &container.service_name,
            name,
            line.addr,
            ctx,
        ))
        .remedy(remove_pin(&container.service_name, name, line.addr, ctx));
    Ok(())
}

/// Finds the service that has this name on one of the client's networks, unless the pinned address is that service's.
fn find_hidden_service<'a>(
    name: &str,
    pinned: IpAddr,
    networks: &[NetworkId],
    ctx: &CheckContext<'a>,
) -> Result<Option<HiddenService<'a>>, Gap> {
    let mut hidden = None;
    for service in ctx.services_called(name) {
        let is_visible_to_client = networks
            .iter()
            .any(|network| service.goes_by(name, network.as_str()));
        if !is_visible_to_client {
            continue;
        }

        let mut addresses = Vec::new();
        for network in networks {
            // `service.networks` omits the ingress network, so this also skips addresses that DNS never returns.
            if service.networks.iter().any(|own| own == network.as_str()) {
                addresses.extend(addresses_in_dns(service, network, ctx)?);
            }
        }

        // Several services can share a name. The entry is right if it leads to any of them.
        if addresses.contains(&pinned) {
            return Ok(None);
        }
        hidden.get_or_insert(HiddenService { service, addresses });
    }
    Ok(hidden)
}

/// The VIP of a service on a network, or with dnsrr the addresses of its tasks.
fn addresses_in_dns(
    service: &Service,
    network: &NetworkId,
    ctx: &CheckContext<'_>,
) -> Result<Vec<IpAddr>, Gap> {
    if !service.dnsrr {
        let vips = service
            .vips
            .iter()
            .filter(|(vip_network, _)| vip_network == network);
        return Ok(vips.map(|(_, vip)| *vip).collect());
    }

    let mut addresses = Vec::new();
    for task in ctx.snapshot.tasks.listed()? {
        if task.service == service.id && task.desired == TaskState::Running {
            addresses.extend(task.addresses_on(network));
        }
    }
    Ok(addresses)
}

/// A worker cannot list services, so it treats a name as a service's if `tasks.NAME` resolves.
fn compare_with_dns(
    entry: &Entry<'_>,
    host: &Host,
    ctx: &CheckContext<'_>,
    out: &mut Findings<'_>,
) -> CheckResult {
    let Entry {
        container,
        line,
        name,
        ..
    } = *entry;
    let Ok(netns) = container.netns.get() else {
        return ensure_address_is_in_use(entry, host);
    };

    let addresses = netns.addresses_of(name);
    let tasks = netns.addresses_of(&format!("tasks.{name}"));
    if addresses.is_empty() || tasks.is_empty() {
        return ensure_address_is_in_use(entry, host);
    }
    if addresses.contains(&line.addr) {
        return Ok(());
    }

    let answer = netns.answers.iter().find(|answer| answer.name == name);
    out.report(
        container,
        entry.describe_mismatch(addresses),
        entry.evidence(),
    )
    .with_all(answer.map(|answer| Evidence::value(netns, describe_dns_answer(answer))))
    .of_object(name)
    .severity(severity_of_pin(
        &container.service_name,
        name,
        line.addr,
        ctx,
    ))
    .remedy(remove_pin(&container.service_name, name, line.addr, ctx));
    Ok(())
}

/// Leaves the check incomplete if the entry leads to an unused overlay address.
///
/// DNS knows a service only while one of its tasks runs, so such an entry may be a stale pin that a worker cannot confirm.
fn ensure_address_is_in_use(entry: &Entry<'_>, host: &Host) -> CheckResult {
    let Entry {
        container,
        line,
        name,
        ..
    } = *entry;

    for network in host.networks.items() {
        let attachment = container
            .attachments
            .iter()
            .find(|attachment| attachment.network == network.id);
        // The entry can mean another service only on a network of the container, and only if the address is not its own.
        let may_be_other_service = attachment.is_some_and(|own| own.addr != Some(line.addr));

        if may_be_other_service && is_unused_on_overlay(line.addr, network) {
            return Err(entry.file.undecidable(format!(
                "whether {} is still the address of {name}, because nothing on {} uses it now; a manager can tell",
                line.addr, network.name
            )));
        }
    }
    Ok(())
}
