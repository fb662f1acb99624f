use swarm_facts::Host;
use swarm_facts::container::ResolvConf;
use swarm_model::{CheckContext, CheckResult, Confidence, Evidence, Findings};

check! {
    /// Containers look for service names in the search domain of the node first.
    ///
    /// ## Why it matters
    /// The engine writes `ndots:0` into the `/etc/resolv.conf` of a container, so that the name `db` means the service. If
    /// the node or the service sets `ndots`, that option is kept, and with a search domain the container asks for
    /// `db.example.com` before `db`. The embedded DNS server forwards that query. If a host with that name or a wildcard
    /// record exists, the connection goes to another machine. Otherwise each lookup needs an extra query, and fails while
    /// the upstream server is slow.
    ///
    /// ## How to fix it
    /// Set the option `ndots:0` for the service, or remove `ndots` from `/etc/resolv.conf` of the nodes and replace the tasks.
    ///
    /// ## When it is wrong
    /// If none of the service names exists in the search domain, the extra query only costs time.
    ///
    /// Source: moby#41819; moby `libnetwork/internal/resolvconf`; resolv.conf(5).
    "dns/search-domain-first": Warning, "containers look for service names in the search domain first";
    healthy "containers look for service names as they are";
    needs Containers, TaskNetns, Networks;
    for each Host: run
}

const EMBEDDED_DNS: &str = "127.0.0.11";

fn run(host: &Host, _: &CheckContext<'_>, out: &mut Findings<'_>) -> CheckResult {
    let containers = host.containers.get()?;
    let networks = host.networks.get()?;
    for container in containers
        .value
        .iter()
        .filter(|container| super::resolves_services(container, networks))
    {
        let Some(conf) = out.known(container, container.resolv_conf.get()) else {
            continue;
        };
        let Some((domain, option)) = searched_first(conf) else {
            continue;
        };

        let service = &container.service_name;
        let summary = headline!(
            "containers on {} look up {service}.{domain} before {service} ({option}), so a host or wildcard record in {domain} hides the service",
            host.name
        );
        let shown = format!(
            "search {}; options {}",
            conf.search.join(" "),
            conf.options.join(" ")
        );
        out.report(host, summary, Evidence::value(conf, shown))
            .confidence(Confidence::Medium)
            .remedy(remedy!("dns/remove-ndots", host, service));

        // All containers inherit the node's resolv.conf, so one finding is enough.
        return Ok(());
    }
    Ok(())
}

/// Returns the first search domain and the `ndots` option, if that option makes a name without a dot go to the search domain first.
fn searched_first(conf: &ResolvConf) -> Option<(&str, &str)> {
    // `search .` means that there is no search domain.
    let domain = conf.search.iter().find(|domain| *domain != ".")?;
    // If `ndots` is set several times, the last one counts.
    let option = conf
        .options
        .iter()
        .rfind(|option| parse_ndots(option).is_some())?;
    // Without the embedded server no service name resolves at all, which `dns/resolver-bypassed` reports.
    let uses_embedded_dns = conf.servers.iter().any(|server| server == EMBEDDED_DNS);
    (uses_embedded_dns && parse_ndots(option)? > 0).then_some((domain, option))
}

fn parse_ndots(option: &str) -> Option<u32> {
    option.strip_prefix("ndots:")?.parse().ok()
}
