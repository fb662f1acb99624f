use swarm_facts::Host;
use swarm_model::members::refused_requests::{is_no_older, refused_requests};
use swarm_model::{CheckContext, CheckResult, Evidence, Findings, Subject, Target, freshness};

check! {
    /// The managers refuse a change because it is larger than a raft message may be.
    ///
    /// ## Why it matters
    /// Raft accepts changes of at most 1.5 MB. A node object grows with every network in the swarm, and removing a node or
    /// service together with its tasks counts as one change. A command that exceeds the limit fails every time.
    ///
    /// ## How to fix it
    /// Remove networks that no service uses, lower the task history limit, and repeat the command.
    ///
    /// ## When it is wrong
    /// The command may have succeeded in the meantime. Refusals older than an hour are not reported.
    ///
    /// Source: swarmkit `manager/state/raft/raft.go` (`ErrRequestTooLarge`); moby#36792, swarmkit#2655.
    "swarm/change-too-large": Error, "a change is too large for raft";
    healthy "no change is too large for raft";
    needs EngineLog;
    it measures;
    for each Host: run
}

fn run(host: &Host, ctx: &CheckContext<'_>, out: &mut Findings<'_>) -> CheckResult {
    let log = host.log.get()?;
    let refused = refused_requests(log)
        .rfind(|request| request.reason.contains("raft message is too large"))
        .filter(|request| is_no_older(request.at, ctx.snapshot.taken, freshness::EVENT));
    let Some(refused) = refused else {
        return Ok(());
    };

    let summary = format!(
        "the managers refuse {}: the change is too large for one raft message",
        refused.request
    );
    out.report(Subject::Cluster, summary, Evidence::log(log, refused.line))
        .remedy(remedy!("swarm/shrink-records", Target::AnyManager));
    Ok(())
}
