use swarm_facts::Host;
use swarm_model::{CheckContext, CheckResult, Evidence, Findings, Target};

check! {
    /// The address of the manager to join is an address of this host.
    ///
    /// ## Why it matters
    /// The join does not reach a manager. The join command takes a manager's address. The joining host's own address
    /// belongs in `--advertise-addr`.
    ///
    /// ## How to fix it
    /// Use a manager's address. Run `docker swarm join-token worker` on a manager to print the whole command.
    ///
    /// ## When it is wrong
    /// This finding can be wrong when the address moves between hosts, as with keepalived, and this host has it at present.
    /// A join to such an address is not reliable.
    ///
    /// Source: moby `daemon/cluster/swarm.go` (`Join`).
    "join/own-address": Error, "the address of the manager to join is an address of this host";
    healthy "the address of the manager to join belongs to another host";
    needs Join, Interfaces;
    shows OtherHost;
    it predicts;
    for each Host: run
}

fn run(host: &Host, _: &CheckContext<'_>, out: &mut Findings<'_>) -> CheckResult {
    let join = host.join.get()?;
    let addr = super::manager(join)?.addr.ip();
    let interfaces = host.interfaces.get()?;
    let holder = interfaces
        .iter()
        .find(|interface| interface.addresses.iter().any(|own| own.addr == addr));
    let Some(interface) = holder else {
        return Ok(());
    };

    let summary = format!(
        "{} is an address of this host, not of a manager to join",
        join.target
    );
    let shown = format!("{addr} is on {}", interface.name);
    out.report(host, summary, Evidence::value(interfaces, shown))
        .remedy(remedy!(
            "join/join-through-manager",
            Target::Described("a manager of the swarm")
        ));
    Ok(())
}
