//! How an engine implements its firewall rules and its load balancers.

use swarm_catalogue::engine_version::EngineVersion;
use swarm_facts::balancer::Sandbox;
use swarm_facts::{Gap, Host};

/// The first release that allows the nftables backend in a swarm, and balances with it (moby#53125).
pub const FIRST_WITH_NFTABLES_IN_SWARM: EngineVersion = EngineVersion(29, 10, 0);

/// What spreads the connections to a VIP or a published port over the tasks.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Balancing {
    /// IPVS, with rules of iptables that select a service.
    Ipvs,
    /// Maps of nftables. IPVS is not used, even if the kernel has it.
    Nftables,
}

impl Balancing {
    /// What the load balancers of a host show, or else what its engine is known to use.
    pub fn of(host: &Host) -> Result<Self, Gap> {
        match host.sandboxes.peek().and_then(|all| Self::seen_in(all)) {
            Some(seen) => Ok(seen),
            None => Ok(Self::of_backend(uses_nftables(host)?, host)),
        }
    }

    /// What the running engine shows. Returns `None` if it does not answer, and no load balancer is seen at work.
    pub fn seen_on(host: &Host) -> Option<Self> {
        let in_balancers = host.sandboxes.peek().and_then(|all| Self::seen_in(all));
        in_balancers.or_else(|| Some(Self::of_backend(host.info.peek()?.uses_nftables(), host)))
    }

    fn of_backend(is_nftables: bool, host: &Host) -> Self {
        // With the feature `swarm-nftables`, an earlier engine writes the host's rules with nftables and still balances with IPVS.
        let version = host
            .version
            .peek()
            .and_then(|version| EngineVersion::parse(&version.engine));
        if is_nftables && version.is_none_or(|version| version >= FIRST_WITH_NFTABLES_IN_SWARM) {
            Self::Nftables
        } else {
            Self::Ipvs
        }
    }

    /// Returns `None` if none of these load balancers is seen to balance anything.
    fn seen_in(sandboxes: &[Sandbox]) -> Option<Self> {
        if sandboxes.iter().any(Sandbox::has_ipvs_backends) {
            return Some(Self::Ipvs);
        }
        let mut all_maps = sandboxes.iter().filter_map(|sandbox| sandbox.maps.as_ref());
        all_maps
            .any(|maps| maps.redirects_vips || maps.redirects_ports)
            .then_some(Self::Nftables)
    }
}

/// Fails as "not applicable" on a host whose engine does not use IPVS.
pub fn ensure_ipvs_is_used(host: &Host) -> Result<(), Gap> {
    match Balancing::of(host)? {
        Balancing::Ipvs => Ok(()),
        Balancing::Nftables => {
            let reason = "the engine balances with nftables, and does not use IPVS";
            Err(match host.info.get() {
                Ok(info) => info.not_applicable(reason),
                Err(_) => host.engine.get()?.not_applicable(reason),
            })
        }
    }
}

/// Whether the firewall backend is nftables. A running engine says so itself, because daemon.json may have changed since its start.
pub fn uses_nftables(host: &Host) -> Result<bool, Gap> {
    match host.info.get() {
        Ok(info) => Ok(info.uses_nftables()),
        Err(_) => Ok(option(host, "firewall-backend")?.as_deref() == Some("nftables")),
    }
}

/// Whether the next dockerd has the backend nftables, and so needs forwarding that nothing turns on at a boot.
pub fn lacks_forwarding_after_boot(host: &Host) -> Result<bool, Gap> {
    let has_nftables = option(host, "firewall-backend")?.as_deref() == Some("nftables");
    let needs_forwarding = has_nftables && option(host, "ip-forward")?.as_deref() != Some("false");
    Ok(needs_forwarding && host.boot_sysctls.get()?.value("net.ipv4.ip_forward") != Some("1"))
}

/// Whether the engine is configured to write no firewall rules (`"iptables": false`). That holds for both backends.
pub fn writes_no_rules(host: &Host) -> Result<bool, Gap> {
    // These are the spellings of false in a flag of a Go program.
    Ok(option(host, "iptables")?
        .is_some_and(|value| matches!(value.to_lowercase().as_str(), "false" | "f" | "0")))
}

/// Reads an option from dockerd's flags, or else from daemon.json. A JSON value such as `false` becomes its text.
fn option(host: &Host, name: &str) -> Result<Option<String>, Gap> {
    let engine = host.engine.get()?;
    let file_options = host.daemon_options()?;
    if let Some(flag) = engine.running().and_then(|process| process.flag(name)) {
        return Ok(Some(flag.to_owned()));
    }

    let value = file_options.and_then(|options| options.get(name));
    Ok(value.map(|value| {
        value
            .as_str()
            .map_or_else(|| value.to_string(), str::to_owned)
    }))
}
