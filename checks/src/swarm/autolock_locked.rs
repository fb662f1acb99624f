use swarm_facts::Host;
use swarm_facts::swarm::LocalState;
use swarm_model::engine::copied_log::{component_error, is_copy, is_locked};
use swarm_model::{Change, CheckContext, CheckResult, Evidence, Findings, Step, Target};

check! {
    /// The manager restarted with autolock enabled and waits for the unlock key.
    ///
    /// ## Why it matters
    /// A locked manager takes no part in raft, does not listen on the swarm ports and starts none of its tasks. The other
    /// managers see it as down and unreachable, and it counts against the quorum.
    ///
    /// ## How to fix it
    /// Run `docker swarm unlock` with the key. To get the key, run `docker swarm unlock-key` on another manager that is
    /// unlocked.
    ///
    /// ## When it is wrong
    /// Never.
    ///
    /// Source: Docker docs "Lock your swarm", moby `daemon/cluster/errors.go`.
    "swarm/autolock-locked": Error, "the manager is locked and waits for its unlock key";
    healthy "the swarm state of this node is not locked";
    needs Info, EngineLog;
    explains Identity;
    it measures;
    for each Host: run
}

fn run(host: &Host, _: &CheckContext<'_>, out: &mut Findings<'_>) -> CheckResult {
    let evidence = match host.info.get() {
        Ok(info) if info.swarm.state == LocalState::Locked => {
            let shown = format!(
                "Swarm.LocalNodeState: locked; Swarm.Error: {}",
                info.swarm.error
            );
            Evidence::value(info, shown)
        }
        Ok(_) => return Ok(()),
        // Files copied off a node have no engine to ask, so the last error of the swarm component in the log decides.
        Err(gap) if is_copy(host, &gap) => {
            let log = host.log.get()?;
            let Some((line, error)) = component_error(log) else {
                return Err(gap);
            };
            if !is_locked(error) {
                return Ok(());
            }
            Evidence::log(log, line)
        }
        Err(gap) => return Err(gap),
    };

    let steps = [
        Step::new(&host.name, Change::Unlock),
        step!("swarm/print-unlock-key", Target::OtherManager),
    ];
    out.report(
        host,
        "the swarm state of this manager is encrypted and locked",
        evidence,
    )
    .remedy(remedy!("swarm/unlock-manager", host).then(steps));
    Ok(())
}
