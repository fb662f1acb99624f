use swarm_facts::Host;
use swarm_facts::join::{Manager, Resolution};
use swarm_facts::link::Outcome;
use swarm_facts::swarm::MANAGER_PORT;
use swarm_model::links::reachability::{describe_outcome, ensure_tested};
use swarm_model::members::join_failure::desktop_manager;
use swarm_model::remedies::join_token::name_a_manager;
use swarm_model::remedies::retry_join::retry_join;
use swarm_model::{CheckContext, CheckResult, Evidence, Findings, Headline, Remedy, Target};

check! {
    /// The manager to join is not reachable.
    ///
    /// ## Why it matters
    /// A join to a port that refuses connections fails after 10 s. A join to a port that drops packets prints "Timeout was
    /// reached before node joined" after 20 s, continues in the background, and leaves the node in state pending, then
    /// error.
    ///
    /// ## How to fix it
    /// If the host refuses the port but answers on 7946, it is a worker, so use a manager's address instead. Otherwise
    /// check that the engine runs there, and open 2377/tcp in the firewalls on the path.
    ///
    /// ## When it is wrong
    /// The manager may listen on a port other than 2377. If so, specify it as `ADDRESS:PORT`.
    ///
    /// Source: swarmkit `ca/certificates.go`, moby `daemon/cluster/swarm.go`.
    "join/manager-unreachable": Error, "the manager to join is not reachable";
    healthy "the manager to join is reachable";
    needs Join;
    shows JoinTarget;
    it measures;
    for each Host: run
}

fn run(host: &Host, _: &CheckContext<'_>, out: &mut Findings<'_>) -> CheckResult {
    let join = host.join.get()?;
    let manager = match &join.found {
        Resolution::Resolved(manager) => manager,
        Resolution::Unresolved { what } => {
            let summary = format!("the manager's hostname {} cannot be resolved", join.target);
            let shown = format!("looking up {}: {what}", join.target);
            out.report(
                super::link_to_manager(host, join),
                summary,
                Evidence::value(join, shown),
            )
            .remedy(name_a_manager());
            return Ok(());
        }
    };
    if manager.port == Outcome::Open {
        return Ok(());
    }
    ensure_tested(join, manager.addr, &manager.port)?;

    let port = manager.addr.port();
    let shown = format!("{port}/tcp {}, 7946/tcp {}", manager.port, manager.gossip);
    // A manager inside Docker Desktop has its own explanation and remedy.
    if manager.gossip != Outcome::Open
        && let Some(failure) = desktop_manager(manager.addr)
    {
        let summary = headline!(
            "{port}/tcp of {} is not reachable; {}",
            Headline::name(manager.addr.ip()),
            failure.story
        );
        let unknown_state = None;
        let no_manager_addr = None;
        out.report(
            super::link_to_manager(host, join),
            summary,
            Evidence::value(join, shown),
        )
        .known_error(&failure.error)
        .remedy(retry_join(host, unknown_state, no_manager_addr, &failure));
        return Ok(());
    }

    let (why, remedy) = explain_closed_port(host, manager);
    let summary = headline!(
        "{port}/tcp of {} is {why}",
        Headline::name(manager.addr.ip())
    );
    out.report(
        super::link_to_manager(host, join),
        summary,
        Evidence::value(join, shown),
    )
    .remedy(remedy);
    Ok(())
}

/// Compares the manager port with the gossip port, to tell a firewall from a worker or a stopped engine.
/// The returned text completes the sentence "2377/tcp of ADDRESS is ...".
fn explain_closed_port(host: &Host, manager: &Manager) -> (&'static str, Remedy) {
    let port = manager.addr.port();
    let gossip_answers = manager.gossip.is_answered();
    let has_route = manager.from.is_some();
    match (&manager.port, &manager.gossip) {
        (Outcome::Unreachable { .. }, _) if !has_route => (
            "unreachable: this host has no route to it",
            find_a_route(host, manager),
        ),
        (Outcome::Refused { .. }, Outcome::Open) if port == MANAGER_PORT => (
            "refused while 7946/tcp answers: the host is a worker, or a firewall rejects it",
            name_a_manager(),
        ),
        (Outcome::Refused { .. }, Outcome::Refused { .. }) => (
            "refused, and so is 7946/tcp: dockerd is stopped or not in a swarm, or a firewall rejects both",
            start_manager(manager),
        ),
        (Outcome::Filtered, _) if !gossip_answers => (
            "not answered, and neither is 7946/tcp: the host is down, or a firewall drops both",
            open_swarm_ports(manager),
        ),
        (outcome, _) => (
            describe_outcome(outcome),
            super::unblock_port(host, manager, outcome, port),
        ),
    }
}

fn find_a_route(host: &Host, manager: &Manager) -> Remedy {
    remedy!("join/add-route", host, ip = manager.addr.ip())
}

/// A host with a stopped dockerd would refuse the connection, so silence points to a firewall.
fn open_swarm_ports(manager: &Manager) -> Remedy {
    let addr = manager.addr.ip();
    let port = manager.addr.port();
    remedy!(
        "join/open-manager",
        Target::Peer(addr.to_string()),
        addr,
        port
    )
}

fn start_manager(manager: &Manager) -> Remedy {
    remedy!(
        "join/start-manager",
        Target::Peer(manager.addr.ip().to_string()),
        ip = manager.addr.ip()
    )
}
