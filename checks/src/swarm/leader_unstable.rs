use std::collections::BTreeSet;
use swarm_catalogue::{Kind, match_signature};
use swarm_facts::Host;
use swarm_facts::log::{Line, Program};
use swarm_model::engine::copied_log::may_be_manager;
use swarm_model::freshness;
use swarm_model::{CheckContext, CheckResult, Evidence, Findings, Subject, Target};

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
    /// During a rolling restart of the managers, such as an upgrade.
    ///
    /// Source: etcd `raft/node.go` ("elected leader", "changed leader"), swarmkit `manager/state/raft/raft.go` ("data store
    /// lock held too long").
    "swarm/leader-unstable": Warning, "the leader of the swarm changes often";
    healthy "the leader of the swarm is stable";
    needs Info, EngineLog;
    shows Leader;
    for each Host: run
}

/// The number of elections in that time that a rolling restart of three managers does not explain.
const ENOUGH: usize = 5;

fn run(host: &Host, ctx: &CheckContext<'_>, out: &mut Findings<'_>) -> CheckResult {
    // Only managers write these lines, so the log of a copy is enough.
    if !may_be_manager(host)? {
        return Ok(());
    }
    let log = host.log.get()?;
    let now = log.now(ctx.snapshot.taken);
    let recent: Vec<&Line> = log
        .lines
        .iter()
        .filter(|line| line.program == Program::Engine)
        .filter(|line| {
            line.at
                .is_some_and(|at| now.duration_since(at).as_secs() <= freshness::EVENT.as_secs())
        })
        .collect();
    let elections = elections(&recent);
    let terms: BTreeSet<u64> = elections.iter().map(|(term, _)| *term).collect();
    let wedged = recent
        .iter()
        .rev()
        .find(|line| line.message.starts_with("data store lock held too long"));
    let (summary, line) = match (elections.last(), wedged) {
        (Some((_, last)), _) if terms.len() >= ENOUGH => {
            let (first, latest) = (terms.first().copied(), terms.last().copied());
            let range = first
                .zip(latest)
                .map(|(a, b)| format!(" (terms {a} to {b})"))
                .unwrap_or_default();
            (
                format!(
                    "the managers elected a leader {} times in the last hour{range}",
                    terms.len()
                ),
                *last,
            )
        }
        (_, Some(wedged)) => (
            "the leader transferred leadership because its data store was locked too long"
                .to_owned(),
            *wedged,
        ),
        _ => return Ok(()),
    };
    let finding = out.report(Subject::Cluster, summary, Evidence::log(log, line));
    let ignored = |line: &&&Line| line.message.contains("lease is not expired");
    if let Some(line) = recent.iter().rev().find(ignored) {
        finding.with(Evidence::log(log, line));
    }
    finding.remedy(remedy!(
        "swarm/measure-managers",
        Target::Described("each manager")
    ));
    Ok(())
}

/// The elections, each with its term. The first one after a start of this engine says nothing about the others.
fn elections<'a>(lines: &[&'a Line]) -> Vec<(u64, &'a Line)> {
    let mut started = false;
    let mut elections = Vec::new();
    for line in lines {
        started |= line.is_engine_start();
        if let Some(term) = match_signature(Kind::Elected, &line.message)
            .and_then(|it| it.value("term")?.parse().ok())
            && !std::mem::take(&mut started)
        {
            elections.push((term, *line));
        }
    }
    elections
}
