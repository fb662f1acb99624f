use swarm_model::{CheckContext, CheckResult, Evidence, Findings, Subject, Target};

check! {
    /// Autolock is off.
    ///
    /// ## Why it matters
    /// A person who has a disk, snapshot or backup of a manager can decrypt all secrets and configs of the swarm, and join it with
    /// the keys of the manager.
    ///
    /// ## How to fix it
    /// Run `docker swarm update --autolock=true`, and keep the unlock key outside the swarm. You will need the key every
    /// time a manager restarts.
    ///
    /// ## When it is wrong
    /// You can ignore this finding if the disks of the managers are encrypted, or unattended restarts matter more.
    ///
    /// Source: Docker docs "Lock your swarm to protect its encryption key".
    "posture/autolock-off": Info, "the raft log and the TLS keys can be read from a copy of the disk";
    healthy "the managers are locked at rest";
    needs Swarm;
    for each Cluster: run
}

fn run(ctx: &CheckContext<'_>, out: &mut Findings<'_>) -> CheckResult {
    let cluster = ctx.snapshot.cluster.get()?;
    if !cluster.autolock {
        let shown = "Spec.EncryptionConfig.AutoLockManagers: false";
        out.report(
            Subject::Cluster,
            "autolock is off",
            Evidence::value(cluster, shown),
        )
        .remedy(remedy!("posture/lock-managers", Target::AnyManager));
    }
    Ok(())
}
