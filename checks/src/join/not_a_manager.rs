use std::net::{IpAddr, SocketAddr};
use swarm_facts::Host;
use swarm_facts::join::TlsHandshake;
use swarm_facts::swarm::{GOSSIP_PORT, MANAGER_PORT};
use swarm_model::remedies::join_token::name_a_manager;
use swarm_model::{CheckContext, CheckResult, Evidence, Findings, Remedy};

check! {
    /// The program that listens on the given port is not a swarm manager.
    ///
    /// ## Why it matters
    /// The join fails after 10 s: with "first record does not look like a TLS handshake" if the port does not use TLS, or with
    /// "certificate is not valid for any names, but wanted to match swarm-manager" if it has another certificate.
    ///
    /// ## How to fix it
    /// Give the address of a manager and its port, by default 2377 (`--listen-addr`). 7946 is the gossip port and 4789 the
    /// VXLAN port. A proxy on the path has to forward the port without changes.
    ///
    /// ## When it is wrong
    /// This finding can be wrong when the manager is too slow to answer within seconds.
    ///
    /// Source: swarmkit `ca/certificates.go`, moby#38967.
    "join/not-a-manager": Error, "the endpoint is not a swarm manager";
    healthy "the endpoint is a swarm manager";
    needs Join;
    shows JoinTarget;
    it measures;
    for each Host: run
}

fn run(host: &Host, _: &CheckContext<'_>, out: &mut Findings<'_>) -> CheckResult {
    let join = host.join.get()?;
    let manager = super::manager(join)?;
    let endpoint = manager.addr;

    let (summary, shown) = match &manager.greeting {
        // No TLS handshake is tried on the gossip port.
        None if endpoint.port() == GOSSIP_PORT => (
            format!("{endpoint} is the gossip port, not the manager port (2377)"),
            format!("given port: {GOSSIP_PORT}"),
        ),
        // The port is not open, which `join/manager-unreachable` reports.
        None => return Ok(()),
        Some(TlsHandshake::NoTls { what }) => (
            format!(
                "{endpoint} is not a manager because it accepts connections but completes no TLS handshake"
            ),
            format!("TLS: {what}"),
        ),
        Some(TlsHandshake::Tls(answer)) => match &answer.certificate {
            None => (
                format!("{endpoint} uses TLS with a certificate that cannot be parsed"),
                "no certificate that can be parsed".to_owned(),
            ),
            Some(certificate) if certificate.unit == "swarm-manager" => return Ok(()),
            Some(certificate) => (
                format!(
                    "{endpoint} presents a TLS certificate that is not a manager certificate (CN={})",
                    certificate.common_name
                ),
                format!(
                    "its certificate: CN={}, O={}, OU={}; expected OU=swarm-manager",
                    certificate.common_name, certificate.organisation, certificate.unit
                ),
            ),
        },
    };

    let finding = out.report(
        super::link_to_manager(host, join),
        summary,
        Evidence::value(join, shown),
    );
    match endpoint.port() {
        2375 | 2376 => finding
            .also_say("this is the port of the Docker API")
            .remedy(use_manager_port(host, endpoint.ip())),
        _ => finding.remedy(name_a_manager()),
    };
    Ok(())
}

fn use_manager_port(host: &Host, addr: IpAddr) -> Remedy {
    let endpoint = SocketAddr::new(addr, MANAGER_PORT);
    remedy!("join/use-manager-port", host, endpoint)
}
