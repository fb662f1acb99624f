use super::packages::install_command;
use swarm_catalogue::package_manager::PackageManager;
use swarm_facts::Host;
use swarm_model::{CheckContext, CheckResult, Evidence, Findings};

check! {
    /// The system clock of this node is not synchronised.
    ///
    /// ## Why it matters
    /// Swarm certificates are backdated by one hour only. A node whose clock is more than one hour behind its manager
    /// cannot join. A node whose clock is ahead treats its certificate as expired too early. Log files of several nodes
    /// cannot be compared.
    ///
    /// ## How to fix it
    /// Install and start a time service such as chrony, and verify that it reaches its time servers.
    ///
    /// ## When it is wrong
    /// Something that the kernel does not know about, such as a hypervisor, may set the clock. Inside a container the check
    /// does not apply, because a container uses the clock of its host.
    ///
    /// Source: adjtimex(2), `STA_UNSYNC`; moby#25112.
    "host/clock-not-synchronised": Warning, "the system clock is not synchronised";
    healthy "the system clock is synchronised";
    needs Clock, OsRelease;
    explains Clock, Session;
    for each Host: run
}

fn run(host: &Host, _: &CheckContext<'_>, out: &mut Findings<'_>) -> CheckResult {
    let clock = host.clock.get()?;
    if clock.synchronised {
        return Ok(());
    }
    let os = host.os.get()?;
    // The time service of the host is not visible inside a container, and a container cannot set the clock.
    if os.in_container && clock.service.is_none() {
        return Err(clock.not_applicable("a container uses the clock of its host"));
    }

    let summary = match &clock.service {
        Some(service) => {
            format!("the system clock is not synchronised, although {service} is running")
        }
        None => "the system clock is not synchronised: no time service is running".to_owned(),
    };
    let shown = format!(
        "adjtimex: STA_UNSYNC is set, maximum error {} ms",
        clock.max_error_us / 1000
    );

    let package_manager = PackageManager::new(os);
    let unit = if package_manager == PackageManager::Apt {
        "chrony"
    } else {
        "chronyd"
    };
    let remedy = match (
        &clock.service,
        install_command(package_manager, &["chrony"]),
    ) {
        (Some(service), _) if service == "chronyd" => remedy!("host/check-chrony", host),
        (Some(service), _) => remedy!("host/check-time-service", host, service),
        (None, Some(shell_install)) => remedy!("host/install-chrony", host, shell_install, unit),
        (None, None) => remedy!("host/start-chrony", host),
    };

    out.report(host, summary, Evidence::value(clock, shown))
        .remedy(remedy);
    Ok(())
}
