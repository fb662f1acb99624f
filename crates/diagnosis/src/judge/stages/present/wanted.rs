//! Finds the looks that may settle what a run has left open.

use crate::judge::stages::Case;
use crate::judge::stages::assess::CheckRun;
use crate::judge::{Cause, Diagnosis, NOT_SEEN, Outcome};
use swarm_facts::{FactGroup, GapReason, NodeName, TaskState, Vantage};
use swarm_model::remedies::after_all_nodes::examines_all_nodes;
use swarm_model::vitals::{Health, Vital};
use swarm_model::{
    CheckContext, Condition, ExplanationDepth, Finding, Look, Severity, Str, Subject, Wanted,
};

/// The most nodes that one finding points at. Further replicas seldom show more.
const MAX_NODES: usize = 3;

/// The looks for the worst cause come first, and those at which nothing points come last.
pub(super) fn wanted_looks(
    diagnosis: &Diagnosis,
    checks: &[CheckRun<'_>],
    case: Case<'_, '_>,
) -> Vec<Wanted> {
    let ctx = case.ctx;
    let mut all: Vec<Wanted> = Vec::new();
    let mut add = |check: Option<&Str>, looks: Vec<Look>| {
        for look in looks {
            if is_open(&look, case) && all.iter().all(|known| known.look != look) {
                all.push(Wanted {
                    look,
                    check: check.cloned(),
                });
            }
        }
    };

    for cause in &diagnosis.findings {
        add(Some(&cause.finding.check), for_cause(cause, diagnosis, ctx));
    }
    for verdict in &diagnosis.verdicts {
        let run = checks.iter().find(|run| run.meta.id == verdict.check);
        let mut looks = run.map_or_default(|run| run.wanted.clone());
        if verdict.check == NOT_SEEN {
            looks = for_question(diagnosis, ctx);
        }
        add(Some(&verdict.check), looks);
    }
    if diagnosis.outcome() != Outcome::Unhealthy {
        let doubts = diagnosis
            .vitals
            .iter()
            .filter(|vital| vital.fails_on_unexamined_node());
        add(
            Some(&swarm_checks::service::UNEXPLAINED_FAILURE.id),
            nodes_behind(doubts),
        );
    }

    add(
        None,
        diagnosis
            .header
            .other_task_node_names
            .iter()
            .cloned()
            .map(Look::Node)
            .collect(),
    );
    add(
        None,
        Vec::from_iter(is_lone_worker(ctx).then_some(Look::Manager)),
    );
    if diagnosis.header.vantage == Vantage::Api {
        // The API shows no host, not even that of its own engine.
        let listed = ctx
            .snapshot
            .nodes
            .items()
            .iter()
            .map(|node| node.name.clone());
        add(
            None,
            listed
                .chain([diagnosis.header.host.clone()])
                .map(Look::Node)
                .collect(),
        );
    }
    all
}

/// Whether the run has not taken this look yet, and a run from its vantage could.
fn is_open(look: &Look, case: Case<'_, '_>) -> bool {
    let Case { ctx, header, .. } = case;
    let tried = case.other_nodes();
    if matches!(header.vantage, Vantage::File | Vantage::Copy) {
        return false;
    }
    match look {
        Look::SlowSites => true,
        Look::Gossip => ctx.snapshot.hosts.iter().any(|host| {
            let is_unasked = |gap: swarm_facts::Gap| matches!(gap.why, GapReason::NotAsked { .. });
            header.vantage != Vantage::Api
                && !header.unprivileged
                && host.gossip_capture.get().is_err_and(is_unasked)
        }),
        _ if tried.as_ref().is_some_and(|tried| tried.are_all_asked) => false,
        Look::Node(node) => {
            let mut missing = tried.iter().flat_map(|tried| &tried.missing);
            let is_seen = ctx.is_examined(node) && header.vantage != Vantage::Api;
            !is_seen && !missing.any(|missing| missing.node.as_ref() == Some(node))
        }
        Look::Manager => ctx.snapshot.nodes.peek().is_none() && tried.is_none(),
        Look::AllNodes => header.members.is_empty() && tried.is_none(),
    }
}

fn for_cause(cause: &Cause, diagnosis: &Diagnosis, ctx: &CheckContext<'_>) -> Vec<Look> {
    let root = &cause.finding;
    let mut looks = root.wanted.clone();
    if cause.severity() < Severity::Error {
        return looks;
    }

    let mut steps = root.remedy.iter().flat_map(|remedy| &remedy.steps);
    let advises_other_nodes = steps.any(examines_all_nodes);
    let is_explained = match root.subject {
        Subject::Service(_) => root.depth > ExplanationDepth::Symptom,
        _ => !root.links.explains.is_empty() || root.known_error.is_some(),
    };
    if is_explained && !advises_other_nodes {
        return looks;
    }

    if root.broken().any(|broken| {
        matches!(
            broken,
            Condition::Gossip | Condition::Discovery | Condition::Fdb
        )
    }) {
        looks.push(Look::Gossip);
    }
    let mut nodes = nodes_of(root, ctx);
    let explained = diagnosis
        .vitals
        .iter()
        .filter(|vital| vital.health == Health::Broken && vital.is_explained_by(root));
    nodes.extend(explained.flat_map(|vital| vital.elsewhere.clone()));
    nodes.retain(|node| !ctx.is_examined(node) || diagnosis.header.vantage == Vantage::Api);
    let has_nodes = !nodes.is_empty();
    looks.extend(nodes.into_iter().take(MAX_NODES).map(Look::Node));

    if is_lone_worker(ctx) && matches!(root.subject, Subject::Service(_)) {
        looks.push(Look::Manager);
    } else if advises_other_nodes && !has_nodes {
        looks.push(Look::AllNodes);
    }
    looks
}

/// The nodes on which the problem of a finding shows. For a service, those of its newest tasks.
fn nodes_of(finding: &Finding, ctx: &CheckContext<'_>) -> Vec<NodeName> {
    let mut nodes = [&finding.on_nodes[..], &finding.peers].concat();
    for subject in finding.affected_subjects().chain(&finding.needs) {
        match subject {
            Subject::Node(node) => nodes.push(node.clone()),
            Subject::Link { from, to } => nodes.extend([from.clone(), to.clone()]),
            Subject::Service(name) => {
                let tasks = ctx
                    .service_named(name)
                    .into_iter()
                    .flat_map(|service| ctx.tasks_of(service));
                let mut tasks = Vec::from_iter(tasks.filter(|task| {
                    task.state == TaskState::Running || task.desired == TaskState::Running
                }));
                tasks.sort_by_key(|task| std::cmp::Reverse(task.created));
                nodes.extend(
                    tasks
                        .iter()
                        .filter_map(|task| Some(ctx.node(task.node.as_ref()?).ok()??.name.clone())),
                );
            }
            Subject::Cluster | Subject::Network(_) => {}
        }
    }
    let mut seen = std::collections::BTreeSet::new();
    nodes.retain(|node| seen.insert(node.clone()));
    nodes
}

/// The looks for a topic that has stayed open.
fn for_question(diagnosis: &Diagnosis, ctx: &CheckContext<'_>) -> Vec<Look> {
    if diagnosis.header.is_outside_swarm {
        return Vec::new();
    }
    let doubts = diagnosis
        .vitals
        .iter()
        .filter(|vital| vital.health != Health::Holds);
    let mut looks = nodes_behind(doubts);
    let unread = swarm_model::apps::app_member::unread_settings(ctx).into_iter();
    looks.extend(
        unread
            .flat_map(|settings| settings.nodes)
            .take(MAX_NODES)
            .map(Look::Node),
    );

    let open = diagnosis
        .verdicts
        .iter()
        .filter(|verdict| verdict.check == NOT_SEEN);
    let needs_probes = open
        .flat_map(|verdict| &verdict.unknown)
        .any(|(_, gap)| gap.source.need == FactGroup::Probes);
    if is_lone_worker(ctx) {
        looks.push(Look::Manager);
    } else if looks.is_empty() && needs_probes {
        looks.push(Look::AllNodes);
    }
    looks
}

fn nodes_behind<'v>(vitals: impl Iterator<Item = &'v Vital>) -> Vec<Look> {
    let nodes = vitals.flat_map(|vital| vital.elsewhere.clone());
    nodes.take(MAX_NODES).map(Look::Node).collect()
}

fn is_lone_worker(ctx: &CheckContext<'_>) -> bool {
    let mut hosts = ctx.snapshot.hosts.iter();
    hosts.all(|host| host.is_manager() != Ok(true) && host.own_id().is_some())
}
