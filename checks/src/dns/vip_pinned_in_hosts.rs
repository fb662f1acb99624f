mod hostname_remedy;
mod other_services;
mod removal;

use hostname_remedy::{Intent, is_relied_on, unique_hostname};
use removal::remove_pin;
use std::net::IpAddr;
use swarm_facts::container::{Container, DnsAnswer, HostsFile, HostsLine};
use swarm_facts::network::Network;
use swarm_facts::service::Service;
use swarm_facts::{Host, Sourced};
use swarm_model::phrase::joined;
use swarm_model::{
    CheckContext, CheckResult, Confidence, Evidence, Findings, Headline, Severity, Subject,
};

check! {
    /// A container's /etc/hosts maps a service name to a different address than DNS does.
    ///
    /// ## Why it matters
    /// Other containers resolve a service name to its VIP. The container itself reads its `/etc/hosts` first. With
    /// `hostname:` equal to the service name, that file has the address of the container's own task. Clustered
    /// applications such as NiFi, ZooKeeper, Kafka or Galera bind to this name, advertise it or compare it, and then
    /// disagree with their peers. With several replicas each peer reaches a different task. An entry from
    /// `extra_hosts` or from a mounted file becomes stale when the address changes. That is an error if the service is configured
    /// to use the name.
    ///
    /// ## How to fix it
    /// Give each task a unique hostname, `hostname: "{{.Service.Name}}-{{.Task.Slot}}"`, and let peers use
    /// `tasks.NAME`. Or set `endpoint_mode: dnsrr`. Remove service names from `extra_hosts`.
    ///
    /// ## When it is wrong
    /// With one replica this is a known way to make an application bind to its own address. The severity is then info. An
    /// entry for a node or an outside host may be deliberate, so `--fix --yes` removes an entry only if it points to an
    /// unused overlay address. A worker learns of a service only once its tasks run. Until then, an entry for that service
    /// leaves the check incomplete.
    ///
    /// Source: moby#30963.
    "dns/vip-pinned-in-hosts": Warning, "a container's /etc/hosts overrides a service name";
    healthy "/etc/hosts of containers agrees with DNS for service names";
    needs Containers, TaskNetns, Services, Tasks, Networks, Apps, Connections;
    it infers;
    for each Host: run
}

/// One name in the hosts file of a container.
struct Entry<'a> {
    container: &'a Container,
    file: &'a Sourced<HostsFile>,
    line: &'a HostsLine,
    name: &'a str,
}

impl Entry<'_> {
    fn evidence(&self) -> Evidence {
        Evidence::line(self.file, self.line.number, &self.line.text)
    }

    /// Whether the engine wrote this entry for the hostname. Entries from `extra_hosts` or a mounted file have another address.
    fn is_hostname(&self) -> bool {
        let has_own_address = self
            .container
            .attachments
            .iter()
            .any(|attachment| attachment.addr == Some(self.line.addr));
        has_own_address && is_from_hostname(self.name, &self.container.hostname)
    }

    fn describe_mismatch(&self, in_dns: &[IpAddr]) -> Headline {
        let name = self.name;
        headline!(
            "/etc/hosts in container {} maps {name} to {}, but other containers resolve it to {}",
            Headline::with_ids(&self.container.name),
            self.line.addr,
            joined(in_dns)
        )
    }
}

fn run(host: &Host, ctx: &CheckContext<'_>, out: &mut Findings<'_>) -> CheckResult {
    let containers = host.containers.get()?;
    for container in containers.iter() {
        // Such a container has the node's hosts file and does not resolve service names.
        if uses_host_network(container) {
            continue;
        }
        let Some(file) = out.known(container, container.hosts.get()) else {
            continue;
        };

        other_services::check_hosts_file(host, container, file, ctx, out);
        if let Err(gap) = check_own_names(container, file, ctx, out) {
            out.inconclusive(Subject::Service(container.service_name.clone()), gap);
        }
    }

    check_services_on_other_nodes(host, containers, ctx, out);
    other_services::check_extra_hosts(ctx, out);
    Ok(())
}

fn uses_host_network(container: &Container) -> bool {
    container
        .attachments
        .iter()
        .any(|attachment| attachment.name == "host")
}

/// Reports the container's own names that its hosts file maps to something other than the VIP.
fn check_own_names(
    container: &Container,
    file: &Sourced<HostsFile>,
    ctx: &CheckContext<'_>,
    out: &mut Findings<'_>,
) -> CheckResult {
    let services = ctx.snapshot.services.get().ok();
    let service = services.and_then(|services| {
        services
            .iter()
            .find(|service| service.id == container.service)
    });
    let netns = container.netns.get();

    // A dnsrr service has no VIP that an entry could hide.
    if service.is_some_and(|service| service.dnsrr) {
        return Ok(());
    }

    for name in own_names(container) {
        // The first entry for a name wins, so later ones do not matter.
        let Some(line) = file.lines_for(name).next() else {
            continue;
        };

        // Prefer what DNS answered in the container, and fall back to the manager's list of VIPs.
        let vips = match (&netns, service) {
            (Ok(netns), _) => netns.vips_of(name, &container.service_name),
            (Err(_), Some(service)) => service.vips.iter().map(|(_, addr)| *addr).collect(),
            (Err(gap), None) => return Err(gap.clone()),
        };

        let hides_vip = !vips.is_empty() && !vips.contains(&line.addr);
        if hides_vip {
            let entry = Entry {
                container,
                file,
                line,
                name,
            };
            report_own_name(&entry, &vips, service, ctx, out);
        }
    }
    Ok(())
}

/// Lists the service name and the hostname. The hostname may be an alias of the service, and then also resolves to the VIP.
fn own_names(container: &Container) -> Vec<&str> {
    let mut names = vec![container.service_name.as_str()];
    for name in names_from_hostname(&container.hostname) {
        // The default hostname is the short container ID. It briefly resolves to the VIP while the service changes, so ignore it.
        let is_container_id = container.id.as_str().starts_with(name);
        if !is_container_id && !name.eq_ignore_ascii_case(&container.service_name) {
            names.push(name);
        }
    }
    names
}

fn report_own_name(
    entry: &Entry<'_>,
    vips: &[IpAddr],
    service: Option<&Service>,
    ctx: &CheckContext<'_>,
    out: &mut Findings<'_>,
) {
    let service_name = &entry.container.service_name;
    let intent = Intent::from_replicas(count_replicas(entry.container, service));
    if entry.is_hostname() && is_relied_on(service_name, intent, ctx) {
        return;
    }

    let subject = Subject::Service(service_name.clone());
    let finding = out.report(subject, entry.describe_mismatch(vips), entry.evidence());

    if let Ok(netns) = entry.container.netns.get() {
        let tasks_name = tasks_name(entry.container);
        for answer in &netns.answers {
            if answer.name == entry.name || answer.name == tasks_name {
                finding.with(Evidence::value(netns, describe_dns_answer(answer)));
            }
        }
    }

    // An entry that the user added can be removed. One that the engine wrote goes away only with another hostname.
    if !entry.is_hostname() {
        finding.remedy(remove_pin(service_name, entry.name, entry.line.addr, ctx));
        return;
    }

    if intent == Intent::MaybeDeliberate {
        finding.severity(Severity::Info);
    }
    finding.remedy(unique_hostname(service_name, service, intent, ctx));
}

fn count_replicas(container: &Container, service: Option<&Service>) -> Option<u64> {
    if let Some(service) = service {
        return service.replicas;
    }

    // A worker has no service spec, so count the tasks that DNS returns.
    let netns = container.netns.get().ok()?;
    Some(netns.addresses_of(&tasks_name(container)).len() as u64)
}

fn tasks_name(container: &Container) -> String {
    format!("tasks.{}", container.service_name)
}

/// The engine writes the hostname into the file, and after it the part before its first dot.
fn names_from_hostname(hostname: &str) -> impl Iterator<Item = &str> {
    let first_label = hostname.split_once('.').map(|(label, _)| label);
    std::iter::once(hostname).chain(first_label)
}

fn is_from_hostname(name: &str, hostname: &str) -> bool {
    names_from_hostname(hostname).any(|own| own.eq_ignore_ascii_case(name))
}

/// Checks the services without a task on this node. Their hosts files cannot be read here, but follow from their `hostname:`.
fn check_services_on_other_nodes(
    host: &Host,
    containers: &[Container],
    ctx: &CheckContext<'_>,
    out: &mut Findings<'_>,
) {
    // Only a manager lists services.
    let Ok(services) = ctx.snapshot.services.get() else {
        return;
    };
    let networks = host.networks.get();
    let networks = networks
        .as_ref()
        .map(|networks| networks.as_slice())
        .unwrap_or_default();

    for service in &services.value {
        let Some(hostname) = find_service_name_in_hostname(service) else {
            continue;
        };
        let runs_here = containers
            .iter()
            .any(|container| container.service == service.id);
        let vips = vips_in_dns(service, networks);
        let has_vip_to_hide = !service.dnsrr && !vips.is_empty();
        let intent = Intent::from_replicas(service.replicas);
        if runs_here || !has_vip_to_hide || is_relied_on(&service.name, intent, ctx) {
            continue;
        }

        let vips = joined(&vips);
        let summary = format!(
            "each task of {} resolves {hostname} to its own address, but other containers resolve it to the VIP {vips}",
            service.name
        );
        let configured = format!("hostname {hostname}, VIP {vips}");
        let finding = out.report(service, summary, Evidence::value(services, configured));

        let remedy = unique_hostname(&service.name, Some(service), intent, ctx);
        finding.confidence(Confidence::Medium).remedy(remedy);
        if intent == Intent::MaybeDeliberate {
            finding.severity(Severity::Info);
        }
    }
}

fn find_service_name_in_hostname(service: &Service) -> Option<&str> {
    let hostname = service.hostname.as_deref()?;
    names_from_hostname(hostname).find(|name| service.is_called(name))
}

/// Lists the service's VIPs, except the one on the ingress network, which DNS never returns.
fn vips_in_dns(service: &Service, networks: &[Network]) -> Vec<IpAddr> {
    let mut vips = Vec::new();
    for (network_id, vip) in &service.vips {
        let is_ingress = networks
            .iter()
            .any(|network| network.ingress && network.id == *network_id);
        if !is_ingress {
            vips.push(*vip);
        }
    }
    vips
}

fn describe_dns_answer(answer: &DnsAnswer) -> String {
    match &answer.result {
        Ok(addrs) => format!("DNS {}: {}", answer.name, joined(addrs)),
        Err(error) => format!("DNS {}: {error}", answer.name),
    }
}
