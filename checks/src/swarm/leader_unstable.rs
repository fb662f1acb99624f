use super::line_age::is_recent;
use std::collections::BTreeSet;
use swarm_catalogue::{ErrorClass, match_signature};
use swarm_facts::Host;
use swarm_facts::log::{Line, Program};
use swarm_model::engine::copied_log::may_be_manager;
use swarm_model::{CheckContext, CheckResult, Evidence, Findings, Subject, Target, freshness};

check! {
    /// The managers elect a new leader again and again.
    ///
    /// ## Why it matters
    /// During an election no cluster state can be read or written. After each election the new leader waits for the heartbeats
    /// of all nodes: they show as Unknown, and a node that is late becomes Down and its tasks start elsewhere.
    ///
    /// ## How to fix it
    /// Find out why the leader misses its heartbeats: a slow disk, an overloaded host, packet loss or a long round-trip time
    /// between the managers, or a VM that is suspended.
    ///
    /// ## When it is wrong
    /// This finding can be wrong during a rolling restart of the managers, such as an upgrade.
    ///
    /// Source: etcd `raft/node.go` ("elected leader", "changed leader"), swarmkit `manager/state/raft/raft.go` ("data store
    /// lock held too long").
    "swarm/leader-unstable": Warning, "the leader of the swarm changes often";
    healthy "the leader of the swarm is stable";
    needs Info, EngineLog;
    shows Leader;
    for each Host: run
}

/// A rolling restart of three managers causes fewer elections in an hour than this.
const MIN_ELECTIONS: usize = 5;

fn run(host: &Host, ctx: &CheckContext<'_>, out: &mut Findings<'_>) -> CheckResult {
    // Only managers log elections. A log that was copied off a node does not show the role, so it is searched too.
    if !may_be_manager(host)? {
        return Ok(());
    }

    let log = host.log.get()?;
    let now = log.now(ctx.snapshot.taken);
    let recent: Vec<&Line> = log
        .lines
        .iter()
        .filter(|line| line.program == Program::Engine)
        .filter(|line| is_recent(line, now, freshness::EVENT))
        .collect();
    let elections = find_elections(&recent);
    // Raft numbers its elections as terms. Counting the terms counts an election once, even if several lines mention it.
    let terms: BTreeSet<u64> = elections.iter().map(|(term, _)| *term).collect();
    let store_lock_line = recent
        .iter()
        .rfind(|line| line.message.starts_with("data store lock held too long"));

    let (summary, line) = match (elections.last(), store_lock_line) {
        (Some((_, last)), _) if terms.len() >= MIN_ELECTIONS => {
            (summarize_elections(&terms), *last)
        }
        (_, Some(store_lock_line)) => (
            "the leader transferred leadership because its data store was locked too long"
                .to_owned(),
            *store_lock_line,
        ),
        _ => return Ok(()),
    };

    let finding = out.report(Subject::Cluster, summary, Evidence::log(log, line));
    // Raft logs this when it ignores a call for an election, because it still hears from its leader.
    if let Some(line) = recent
        .iter()
        .rfind(|line| line.message.contains("lease is not expired"))
    {
        finding.with(Evidence::log(log, line));
    }
    finding.remedy(remedy!(
        "swarm/measure-managers",
        Target::Described("each manager")
    ));
    Ok(())
}

fn summarize_elections(terms: &BTreeSet<u64>) -> String {
    let range = match (terms.first(), terms.last()) {
        (Some(first), Some(last)) => format!(" (terms {first} to {last})"),
        _ => String::new(),
    };
    format!(
        "the managers elected a leader {} times in the last hour{range}",
        terms.len()
    )
}

/// Lists the elections with their terms. The first one after this engine starts is skipped, because it shows no instability.
fn find_elections<'a>(lines: &[&'a Line]) -> Vec<(u64, &'a Line)> {
    let mut has_just_started = false;
    let mut elections = Vec::new();
    for line in lines {
        has_just_started |= line.is_engine_start();
        if let Some(term) = match_signature(ErrorClass::Elected, &line.message)
            .and_then(|found| found.value("term")?.parse().ok())
        {
            if !has_just_started {
                elections.push((term, *line));
            }
            has_just_started = false;
        }
    }
    elections
}
