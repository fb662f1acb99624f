mod other_services;
mod removal;

use removal::remove_pin;
use std::net::IpAddr;
use swarm_facts::container::{Container, DnsAnswer, HostsFile, HostsLine};
use swarm_facts::service::Service;
use swarm_facts::{Host, Sourced};
use swarm_model::apps::app_member::visible_members;
use swarm_model::apps::configured_hosts::contains_host;
use swarm_model::phrase::joined;
use swarm_model::remedies::app_naming::own_name;
use swarm_model::{
    CheckContext, CheckResult, Confidence, Evidence, Findings, Remedy, ServiceChange, Severity,
    Step, Subject, Target,
};

check! {
    /// /etc/hosts of a container overrides a service name with another address than DNS returns.
    ///
    /// ## Why it matters
    /// Other containers resolve a service name to its VIP. The container itself reads its `/etc/hosts` first. With
    /// `hostname:` equal to the service name, that file has the address of the container's own task. Clustered
    /// applications such as NiFi, ZooKeeper, Kafka or Galera bind to this name, advertise it or compare it, and then
    /// disagree with their peers. With several replicas each peer reaches a different task. An entry from
    /// `extra_hosts` becomes stale when the address changes.
    ///
    /// ## How to fix it
    /// Give each task a unique hostname, `hostname: "{{.Service.Name}}-{{.Task.Slot}}"`, and let peers use
    /// `tasks.NAME`. Or set `endpoint_mode: dnsrr`. Remove service names from `extra_hosts`.
    ///
    /// ## When it is wrong
    /// With one replica this is a known way to make an application bind to its own address. The severity is then info.
    /// An entry for a node or an outside host may be deliberate, so `--fix --yes` removes only one for an unused overlay address.
    /// A worker learns of a service only once its tasks run. Until then, an entry for that service leaves the check incomplete.
    ///
    /// Source: moby#30963.
    "dns/vip-pinned-in-hosts": Warning, "a container's /etc/hosts overrides a service name";
    healthy "/etc/hosts of containers agrees with DNS for service names";
    needs Containers, TaskNetns, Services, Tasks, Networks, Apps;
    for each Host: run
}

fn run(host: &Host, ctx: &CheckContext<'_>, out: &mut Findings<'_>) -> CheckResult {
    let containers = host.containers.get()?;
    // A container with the host's network has the node's hosts file and does not resolve service names.
    let host_network = |container: &&Container| {
        container
            .attachments
            .iter()
            .any(|attachment| attachment.name == "host")
    };
    for container in containers.value.iter().filter(|it| !host_network(it)) {
        let subject = Subject::Service(container.service_name.clone());
        let Some(hosts) = out.known(container, container.hosts.get()) else {
            continue;
        };
        other_services::check_hosts_file(host, container, hosts, ctx, out);
        if let Err(gap) = own_names(container, hosts, ctx, out) {
            out.inconclusive(subject, gap);
        }
    }
    tasks_elsewhere(host, containers, ctx, out);
    other_services::check_extra_hosts(ctx, out);
    Ok(())
}

/// The names of the task itself. The engine writes them into the file with the task's own address.
fn own_names(
    container: &Container,
    hosts: &Sourced<HostsFile>,
    ctx: &CheckContext<'_>,
    out: &mut Findings<'_>,
) -> CheckResult {
    let service = ctx
        .snapshot
        .services
        .get()
        .ok()
        .and_then(|s| s.iter().find(|s| s.id == container.service));
    let netns = container.netns.get();
    let mut names = vec![container.service_name.as_str()];
    // The hostname may be an alias of the service, and then resolves to the VIP as well. One that the engine made of the
    // container's id is an alias of every task, and resolves to the VIP for a moment while the service changes.
    for name in names_from_hostname(&container.hostname) {
        if !name.eq_ignore_ascii_case(&container.service_name)
            && !container.id.as_str().starts_with(name)
        {
            names.push(name);
        }
    }
    for name in names {
        let Some(line) = hosts.lines_for(name).next() else {
            continue;
        };
        // DNS answers come first; the manager's list is used where DNS could not be asked.
        let vips = match (&netns, service) {
            (_, Some(service)) if service.dnsrr => continue,
            (Ok(netns), _) => netns.vips_of(name, &container.service_name),
            (Err(_), Some(service)) => service.vips.iter().map(|(_, addr)| *addr).collect(),
            (Err(gap), None) => return Err(gap.clone()),
        };
        if vips.is_empty() || vips.contains(&line.addr) {
            continue;
        }
        let evidence = Evidence::line(hosts, line.number, &line.text);
        let subject = Subject::Service(container.service_name.clone());
        let finding = out.report(
            subject,
            disagreement(container, name, line, &vips),
            evidence,
        );
        let mut tasks = None;
        if let Ok(netns) = &netns {
            let all = format!("tasks.{}", container.service_name);
            tasks = Some(netns.addresses_of(&all).len() as u64);
            for answer in netns
                .answers
                .iter()
                .filter(|a| a.name == name || a.name == all)
            {
                finding.with(Evidence::value(netns, dns_answer(answer)));
            }
        }
        let own_address = container
            .attachments
            .iter()
            .any(|attachment| attachment.addr == Some(line.addr));
        let replicas = service
            .map_or(tasks, |service| service.replicas)
            .unwrap_or(2);
        // An entry of extra_hosts or of a mounted file has another address, and comes before the engine's line.
        let is_hostname = own_address && is_from_hostname(name, &container.hostname);
        let deliberate = is_hostname && replicas <= 1;
        if deliberate {
            finding.severity(Severity::Info);
        }
        finding.remedy(if is_hostname {
            unique_hostname(&container.service_name, service, deliberate, ctx)
        } else {
            remove_pin(&container.service_name, name, line.addr, ctx)
        });
    }
    Ok(())
}

/// The engine writes the hostname into the file, and after it the part before its first dot.
fn names_from_hostname(hostname: &str) -> impl Iterator<Item = &str> {
    let first_label = hostname.split_once('.').map(|(label, _)| label);
    std::iter::once(hostname).chain(first_label)
}

fn is_from_hostname(name: &str, hostname: &str) -> bool {
    names_from_hostname(hostname).any(|own| own.eq_ignore_ascii_case(name))
}

/// Services without a task on this node. The manager knows their hostname, and so the content of their hosts files.
fn tasks_elsewhere(
    host: &Host,
    containers: &[Container],
    ctx: &CheckContext<'_>,
    out: &mut Findings<'_>,
) {
    let Ok(services) = ctx.snapshot.services.get() else {
        return;
    };
    let networks = host.networks.get();
    let networks = networks
        .as_ref()
        .map(|networks| networks.as_slice())
        .unwrap_or_default();
    // No name resolves to an address on the ingress network.
    let ingress: Vec<_> = networks
        .iter()
        .filter(|network| network.ingress)
        .map(|network| &network.id)
        .collect();
    for service in &services.value {
        let mut written = service
            .hostname
            .iter()
            .flat_map(|hostname| names_from_hostname(hostname));
        let Some(hostname) = written.find(|name| service.is_called(name)) else {
            continue;
        };
        let here = containers
            .iter()
            .any(|container| container.service == service.id);
        let resolvable = service
            .vips
            .iter()
            .filter(|(network, _)| !ingress.contains(&network));
        let vips: Vec<_> = resolvable.map(|(_, vip)| *vip).collect();
        if here || service.dnsrr || vips.is_empty() {
            continue;
        }
        let vips = joined(&vips);
        let summary = format!(
            "each task of {} resolves {hostname} to its own address, but other containers resolve it to the VIP {vips}",
            service.name
        );
        let configured = format!("hostname {hostname}, VIP {vips}");
        let finding = out.report(service, summary, Evidence::value(services, configured));
        let deliberate = service.replicas.is_some_and(|replicas| replicas <= 1);
        let remedy = unique_hostname(&service.name, Some(service), deliberate, ctx);
        finding.confidence(Confidence::Medium).remedy(remedy);
        if deliberate {
            finding.severity(Severity::Info);
        }
    }
}

/// A hostname that is unique to each task and no service name. A setup that may be deliberate gets a manual choice.
fn unique_hostname(
    service: &str,
    spec: Option<&Service>,
    deliberate: bool,
    ctx: &CheckContext<'_>,
) -> Remedy {
    if let Some(remedy) = for_application(service, deliberate, ctx) {
        return remedy;
    }

    let is_global = spec.is_some_and(|spec| spec.replicas.is_none());
    let suffix = if is_global {
        "{{.Node.Hostname}}"
    } else {
        "{{.Task.Slot}}"
    };
    let hostname = ServiceChange::Hostname(format!("{{{{.Service.Name}}}}-{suffix}"));
    let text = "give each task a unique hostname, and let peers use tasks.NAME";
    let steps = if deliberate {
        let dnsrr = Step::update_by_hand(
            service,
            "let the name resolve to the tasks",
            "--endpoint-mode dnsrr".to_owned(),
        );
        vec![
            Step::update_by_hand(service, text, hostname.flag()),
            dnsrr.instead(),
        ]
    } else if spec.is_some_and(uses_hostname) {
        let text = format!(
            "{text}; replace the old hostname in its command and health check in the same update"
        );
        vec![Step::update_by_hand(service, text, hostname.flag())]
    } else {
        vec![Step::update(service, text, [hostname])]
    };
    remedy!("dns/set-task-hostnames", Target::AnyManager, service).then(steps)
}

/// An application that binds its hostname stops working if only the hostname changes.
fn for_application(service: &str, deliberate: bool, ctx: &CheckContext<'_>) -> Option<Remedy> {
    let members = visible_members(ctx, &mut |_, _| {});
    let member = members.iter().find(|member| member.service == service)?;
    let hostname = member.hostname()?;

    let bound = member.bound().map(|(_, host)| host);
    let settings: Vec<_> = bound
        .filter(|host| is_from_hostname(&host.host, hostname))
        .collect();
    let first = settings.first()?;
    Some(if deliberate {
        remedy!(
            "dns/keep-hostname",
            Target::AnyManager,
            service,
            setting = first.setting.name
        )
    } else {
        own_name(member, &settings, ctx)
    })
}

/// Whether its health check, or a URL in its command, has its hostname, which would lead to the VIP after the hostname changed.
fn uses_hostname(service: &Service) -> bool {
    let mut urls = service
        .command
        .iter()
        .chain(&service.args)
        .filter(|word| word.contains("://"))
        .chain(&service.health_test);
    service
        .hostname
        .as_ref()
        .is_some_and(|name| urls.any(|url| contains_host(url, name)))
}

fn disagreement(container: &Container, name: &str, line: &HostsLine, vips: &[IpAddr]) -> String {
    format!(
        "/etc/hosts in container {} maps {name} to {}, but other containers resolve it to {}",
        container.name,
        line.addr,
        joined(vips)
    )
}

fn dns_answer(answer: &DnsAnswer) -> String {
    match &answer.result {
        Ok(addrs) => format!("DNS {}: {}", answer.name, joined(addrs)),
        Err(error) => format!("DNS {}: {error}", answer.name),
    }
}
