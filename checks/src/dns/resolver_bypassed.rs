use std::collections::BTreeSet;
use swarm_facts::Host;
use swarm_facts::container::{Container, ResolvConf};
use swarm_model::remedy::shell_quote;
use swarm_model::{
    CheckContext, CheckResult, Evidence, Findings, Headline, Remedy, Subject, Target,
};

check! {
    /// A container on an overlay does not use the embedded DNS server of the engine.
    ///
    /// ## Why it matters
    /// Only the embedded DNS server at 127.0.0.11 knows service and task names; it forwards all other names. If
    /// `/etc/resolv.conf` is mounted from the node or rewritten in the container, queries go to other servers. Service
    /// names then do not resolve in the container, and all other names do. On engines before 26, the embedded DNS server
    /// does not start if the option `ndots` has no number, as in `options ndots: 2`. The container then keeps the node's
    /// DNS servers too.
    ///
    /// ## How to fix it
    /// Remove the mount. Configure other servers with `dns:`; the embedded DNS server forwards to them. Write `ndots:2` without
    /// a space.
    ///
    /// ## When it is wrong
    /// This finding can be wrong if the container runs its own DNS server that forwards to 127.0.0.11.
    ///
    /// Source: libnetwork `sandbox_dns_unix.go`, `rebuildDNS`; docker/for-linux#444.
    "dns/resolver-bypassed": Error, "a container does not use the embedded DNS server";
    healthy "containers use the embedded DNS server 127.0.0.11";
    needs Containers, TaskNetns, Networks, Services;
    explains Name;
    it infers;
    for each Host: run
}

const FILE: &str = "/etc/resolv.conf";

fn run(host: &Host, ctx: &CheckContext<'_>, out: &mut Findings<'_>) -> CheckResult {
    let containers = host.containers.get()?;
    let networks = host.networks.get()?;
    let mut reported = BTreeSet::new();
    for container in containers
        .value
        .iter()
        .filter(|container| super::resolves_services(container, networks))
    {
        let service = &container.service_name;
        let subject = Subject::Service(service.clone());
        let Some(conf) = out.known(container, container.resolv_conf.get()) else {
            continue;
        };
        // A server on loopback is the embedded one (127.0.0.11), or runs in the container and may forward to it.
        let has_local_server = conf.servers.iter().any(|server| server.starts_with("127."));
        let uses_only_outside_servers = !conf.servers.is_empty() && !has_local_server;
        if !uses_only_outside_servers {
            continue;
        }
        let is_first_of_service = reported.insert(service);
        if !is_first_of_service {
            continue;
        }

        let servers = conf.servers.join(", ");
        let summary = headline!(
            "service names do not resolve in {} because it uses the DNS server {servers} instead of 127.0.0.11",
            Headline::with_ids(&container.name)
        );
        let invalid_ndots = refused_ndots(conf);

        let finding = out.report(
            subject,
            summary,
            Evidence::value(conf, format!("nameserver {servers}")),
        );
        if invalid_ndots.is_some() {
            finding
                .also_say("ndots is not a valid number")
                .with(Evidence::value(
                    conf,
                    format!("options {}", conf.options.join(" ")),
                ));
        }
        finding
            .on_nodes([host.name.clone()])
            .remedy(match invalid_ndots {
                Some(option) => correct_ndots(host, container, option),
                None => remove_custom_resolv_conf(container, conf, ctx),
            });
    }
    Ok(())
}

/// Finds an `ndots` option whose value is not a non-negative number. The engine refuses such an option.
fn refused_ndots(conf: &ResolvConf) -> Option<&str> {
    let number = |option: &str| {
        option
            .split_once(':')
            .and_then(|(_, number)| number.parse::<u32>().ok())
    };
    conf.options
        .iter()
        .map(String::as_str)
        .find(|option| option.contains("ndots") && number(option).is_none())
}

fn correct_ndots(host: &Host, container: &Container, option: &str) -> Remedy {
    let service = &container.service_name;
    remedy!("dns/correct-ndots", host, file = FILE, service, option)
}

fn remove_custom_resolv_conf(
    container: &Container,
    conf: &ResolvConf,
    ctx: &CheckContext<'_>,
) -> Remedy {
    let service = &container.service_name;
    let services = ctx.snapshot.services.get().ok();
    let spec =
        services.and_then(|services| services.iter().find(|spec| spec.id == container.service));
    let is_mounted = spec.is_some_and(|spec| spec.mounts.iter().any(|mount| mount.target == FILE));

    let remove_option =
        match spec.and_then(|spec| spec.configs.iter().find(|config| config.path == FILE)) {
            Some(config) => format!(" --config-rm {}", shell_quote(&config.name)),
            // A worker cannot see the service's mounts. `--mount-rm` is safe there too, because it ignores a path that is not mounted.
            None if is_mounted || spec.is_none() => format!(" --mount-rm {FILE}"),
            None => String::new(),
        };
    let add_options: String = conf
        .servers
        .iter()
        .map(|server| format!(" --dns-add {}", shell_quote(server)))
        .collect();

    remedy!(
        "dns/remove-custom-resolv-conf",
        Target::AnyManager,
        file = FILE,
        service,
        shell_options = remove_option + &add_options
    )
}

#[cfg(test)]
mod tests {
    use super::refused_ndots;
    use swarm_facts::container::ResolvConf;

    #[test]
    fn ndots_needs_a_number_behind_the_colon() {
        let options = |text: &str| ResolvConf {
            options: text.split_whitespace().map(str::to_owned).collect(),
            ..ResolvConf::default()
        };
        assert_eq!(
            refused_ndots(&options("timeout:2 ndots: 2")),
            Some("ndots:")
        );
        for valid in ["ndots:0", "edns0 trust-ad", "ndots:2 timeout:1", ""] {
            assert_eq!(refused_ndots(&options(valid)), None, "{valid}");
        }
    }
}
