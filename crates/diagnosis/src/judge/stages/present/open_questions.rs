//! Detects a run that could not see what the user asked about, although none of its checks is incomplete.
//!
//! For example, a run that asks only the API skips all firewall checks, and must not pass if those were the question. Each `find_`
//! function looks for one such case, and returns it as a [`Gap`], the reason for a missing answer.
//!
//! The user selects checks with *words*: a check's ID, a category or a topic. The *vantage* is where the doctor looks from.

use crate::judge::stages::Case;
use crate::judge::{Diagnosis, Outcome, Status, Verdict};
use crate::policy::Selection;
use std::time::Duration;
use swarm_facts::app::Program;
use swarm_facts::bundle::{ArtifactStatus, Manifest};
use swarm_facts::{FactGroup, Gap, GapReason, Snapshot, Source, Vantage};
use swarm_model::apps::app_member::{Member, visible_members};
use swarm_model::conditions::Cause;
use swarm_model::vitals::{Component, Health};
use swarm_model::{CheckContext, Severity, Subject};

/// The id under which reports list such questions.
pub const NOT_SEEN: &str = "run/not-seen";

/// The id under which reports say that the engine cannot answer for a swarm, although the user has required one.
pub const NO_SWARM: &str = "run/no-swarm";

/// The verdict that makes the run incomplete, if it would pass without having seen what it was asked about.
pub(super) fn open_question_of(
    diagnosis: &Diagnosis,
    outage_elsewhere: Option<Gap>,
    case: Case<'_, '_>,
) -> Option<Verdict> {
    let Case { ctx, manifest, .. } = case;
    let (snapshot, selection) = (ctx.snapshot, &case.policy.selection);
    // A run that has found an error does not pass anyway.
    if diagnosis.outcome() == Outcome::Unhealthy {
        return None;
    }

    let wrong_engine = find_wrong_engine(diagnosis, selection, snapshot);
    let lacks_required_swarm = wrong_engine.is_some() && selection.coverage().require_swarm;
    let gap = match wrong_engine {
        Some(gap) => Some(gap),
        // Without a swarm, or without a specific question, skipped checks are expected.
        None if diagnosis.header.is_outside_swarm || selection.words().is_empty() => None,
        None => find_missing_fact(diagnosis, selection, manifest)
            .or(outage_elsewhere)
            .or_else(|| find_unseen_program(selection, ctx))
            .or_else(|| find_closed_port_of_program(diagnosis, selection, ctx))
            .or_else(|| find_failed_probe(diagnosis, selection))
            .or_else(|| find_untried_link(diagnosis, selection))
            .or_else(|| find_all_checks_skipped(diagnosis, snapshot))
            .or_else(|| find_unchecked_word(diagnosis, selection, snapshot)),
    }?;

    let check = if lacks_required_swarm {
        NO_SWARM
    } else {
        NOT_SEEN
    };
    Some(Verdict {
        check: check.into(),
        title: "the run could not see what it was asked about".into(),
        healthy: "".into(),
        status: Status::Unknown,
        unknown: vec![(Subject::Cluster, gap)],
        took: Duration::ZERO,
    })
}

/// The engine cannot answer for a swarm, and the user's options say that it has to.
fn find_wrong_engine(
    diagnosis: &Diagnosis,
    selection: &Selection,
    snapshot: &Snapshot,
) -> Option<Gap> {
    let coverage = selection.coverage();
    let name = &diagnosis.header.host;
    let host = snapshot.hosts.first()?;
    let wants_manager =
        coverage.api_only || (coverage.require_swarm && diagnosis.header.vantage == Vantage::Api);

    let is_membership_unknown = || host.own_id().is_none() && host.info.peek().is_none();

    let reason = if diagnosis.header.is_outside_swarm {
        if !coverage.require_swarm {
            return None;
        }
        format!("{name} is in no swarm; run this on a node, or name a manager with -H")
    } else if wants_manager && is_worker(snapshot) {
        format!("{name} is a worker, whose API lists no nodes or services; name a manager with -H")
    } else if coverage.require_swarm && is_membership_unknown() {
        format!(
            "nothing shows that {name} is in a swarm; run this on a node, or name a manager with -H"
        )
    } else {
        return None;
    };
    Some(open_question(FactGroup::Info, reason))
}

/// A topic depends on a kind of fact that does not exist from this vantage.
fn find_missing_fact(
    diagnosis: &Diagnosis,
    selection: &Selection,
    manifest: &Manifest,
) -> Option<Gap> {
    for need in selection.topics().iter().flat_map(|topic| &topic.needs) {
        let Some(entry) = manifest.entries.iter().find(|entry| entry.need == *need) else {
            continue;
        };
        // On a node, a container that has just stopped also makes a fact "not applicable", so only the node list counts there.
        let is_on_node = !matches!(diagnosis.header.vantage, Vantage::Api | Vantage::Copy);
        if is_on_node && *need != FactGroup::Nodes {
            continue;
        }

        let reason = match &entry.status {
            ArtifactStatus::Failed {
                why: GapReason::NotApplicable { reason },
            } => Some(reason.as_str()),
            // The API serves the output of tasks, and nothing from inside their containers.
            _ if diagnosis.header.vantage == Vantage::Api
                && matches!(need, FactGroup::Apps | FactGroup::Connections) =>
            {
                Some("only the engine's API was asked")
            }
            _ => None,
        };
        if let Some(reason) = reason {
            let words = selection.words().join(", ");
            let place = if is_on_node { "a manager" } else { "a node" };
            return Some(open_question(
                *need,
                format!(
                    "{words} cannot be examined from here ({reason}); run this as root on {place}"
                ),
            ));
        }
    }
    None
}

/// Another node is out for an unknown reason, and a topic is about a setting of each node that may be that reason.
pub(in crate::judge::stages) fn find_outage_elsewhere(
    causes: &[Cause],
    selection: &Selection,
    ctx: &CheckContext<'_>,
) -> Option<Gap> {
    causes.iter().find_map(|Cause { finding, .. }| {
        let (Subject::Node(node) | Subject::Link { to: node, .. }) = &finding.subject else {
            return None;
        };
        let is_unexplained =
            finding.severity == Severity::Error && finding.links.explains.is_empty();
        let mut topics = selection.topics().iter();
        let topic = topics.find(|topic| {
            finding
                .broken()
                .any(|broken| topic.may_cause_on_node(broken))
        })?;
        let reason = format!(
            "{}; `swarm-doctor run {}` on {node} shows whether that is the reason",
            finding.draft(),
            topic.name
        );
        (is_unexplained && !ctx.is_examined(node)).then(|| open_question(FactGroup::Probes, reason))
    })
}

fn asked_programs(selection: &Selection) -> impl Iterator<Item = &'static Program> {
    let topics = selection.topics().iter();
    topics.filter_map(|topic| Program::named(topic.program.as_ref()?))
}

fn members_of<'a>(program: &Program, ctx: &CheckContext<'a>) -> Vec<Member<'a>> {
    let mut members = visible_members(ctx, &mut |_, _| ());
    members.retain(|member| member.program.name == program.name);
    members
}

fn runs(program: &Program, ctx: &CheckContext<'_>) -> bool {
    let mut apps = ctx
        .snapshot
        .hosts
        .iter()
        .flat_map(|host| host.apps.peek())
        .flat_map(|apps| &apps.apps);
    apps.any(|app| app.program == program.name) || !members_of(program, ctx).is_empty()
}

/// A topic is about a program whose settings or tasks are on another node.
fn find_unseen_program(selection: &Selection, ctx: &CheckContext<'_>) -> Option<Gap> {
    let reason = asked_programs(selection).find_map(|program| {
        if is_worker(ctx.snapshot) && !runs(program, ctx) {
            let title = program.title;
            return Some(format!(
                "no {title} runs on this worker; a manager knows whether one runs elsewhere"
            ));
        }
        let mut own = members_of(program, ctx).into_iter();
        own.find_map(|member| Some(member.unread?.to_string()))
    })?;
    Some(open_question(FactGroup::Apps, reason))
}

/// A topic is about a program whose published port does not answer yet, and only its node can tell whether it will.
fn find_closed_port_of_program(
    diagnosis: &Diagnosis,
    selection: &Selection,
    ctx: &CheckContext<'_>,
) -> Option<Gap> {
    let program = asked_programs(selection).next()?;
    let members = members_of(program, ctx);
    let (vital, ..) = diagnosis.vitals.ports().find(|(vital, workload, _)| {
        vital.health == Health::Starting && members.iter().any(|member| member.service == *workload)
    })?;
    let reason = format!("{}; its node shows why", vital.evidence);
    Some(open_question(FactGroup::Probes, reason))
}

/// Says that a topic passes only because no service runs its program.
pub(super) fn note_absent_program(selection: &Selection, ctx: &CheckContext<'_>) -> Option<String> {
    ctx.snapshot.services.peek()?;
    let program = asked_programs(selection).find(|program| !runs(program, ctx))?;
    Some(format!(
        "no {} was found among the services. If one runs it under another name, give that service the label {}={}",
        program.title,
        swarm_facts::app::LABEL,
        program.name
    ))
}

/// A measurement that belongs to a selected topic has failed, but no check explains it.
fn find_failed_probe(diagnosis: &Diagnosis, selection: &Selection) -> Option<Gap> {
    let doubt = diagnosis.vitals.iter().find(|vital| {
        selection
            .topics()
            .iter()
            .any(|topic| topic.is_doubted_by(vital))
    })?;
    let reason = format!(
        "{} ({}), and no check confirms a cause",
        doubt.component.failure(),
        doubt.evidence
    );
    Some(open_question(FactGroup::Probes, reason))
}

/// A port between the nodes was not tried on any link. That happens until gossip has announced an endpoint to probe.
fn find_untried_link(diagnosis: &Diagnosis, selection: &Selection) -> Option<Gap> {
    let is_already_incomplete = diagnosis.open().next().is_some();
    if is_already_incomplete {
        return None;
    }

    for topic in selection.topics() {
        let mut links = diagnosis.vitals.iter().filter(|vital| {
            matches!(vital.component, Component::Link { .. }) && topic.has_vital(vital)
        });
        if links.clone().all(|link| link.health == Health::NotTried)
            && let Some(link) = links.next()
        {
            let reason = format!(
                "{} was not tried ({}); after a restart, that can take two minutes",
                link.component, link.evidence
            );
            return Some(open_question(FactGroup::Probes, reason));
        }
    }
    None
}

/// Every selected check was skipped, because this vantage lacks its facts.
fn find_all_checks_skipped(diagnosis: &Diagnosis, snapshot: &Snapshot) -> Option<Gap> {
    if diagnosis.count(Status::Skipped) < diagnosis.verdicts.len() {
        return None;
    }

    // A skipped check always has a gap. Without any gap there are no verdicts at all: no selected check was part of the run.
    let Some((_, gap)) = diagnosis
        .verdicts
        .iter()
        .flat_map(|verdict| &verdict.unknown)
        .next()
    else {
        let reason = "none of the selected checks has facts in this run; those of stacks and joins need `preflight`";
        return Some(open_question(FactGroup::Info, reason.to_owned()));
    };

    is_due_to_vantage(gap, diagnosis, snapshot).then(|| {
        open_question(
            gap.source.need,
            format!(
                "no selected check can run here ({}); run this as root on a manager",
                gap.why
            ),
        )
    })
}

/// One of several words names a check or a category that this vantage cannot run.
fn find_unchecked_word(
    diagnosis: &Diagnosis,
    selection: &Selection,
    snapshot: &Snapshot,
) -> Option<Gap> {
    for word in selection.words() {
        let is_named = |verdict: &&Verdict| {
            verdict.check == *word || verdict.check.split('/').next() == Some(word)
        };
        let mut named = diagnosis.verdicts.iter().filter(is_named);
        let are_all_skipped = named
            .clone()
            .all(|verdict| verdict.status == Status::Skipped);
        if are_all_skipped
            && let Some((_, gap)) = named.find_map(|verdict| verdict.unknown.first())
            && is_due_to_vantage(gap, diagnosis, snapshot)
        {
            let reason = format!(
                "{word} cannot run here ({}); run this as root on a manager",
                gap.why
            );
            return Some(open_question(gap.source.need, reason));
        }
    }
    None
}

/// Whether a check was skipped because of where the doctor runs, and not because there was nothing to judge.
fn is_due_to_vantage(gap: &Gap, diagnosis: &Diagnosis, snapshot: &Snapshot) -> bool {
    matches!(diagnosis.header.vantage, Vantage::Api | Vantage::Copy)
        || (crate::judge::swarm::is_cluster_wide(gap.source.need) && is_worker(snapshot))
}

fn open_question(need: FactGroup, what: String) -> Gap {
    let source = Source {
        need,
        artifact: String::new(),
        origin: need.name().to_owned(),
    };
    Gap {
        source,
        why: GapReason::Undecidable { what },
    }
}

fn is_worker(snapshot: &Snapshot) -> bool {
    snapshot
        .hosts
        .iter()
        .all(|host| host.is_manager() == Ok(false))
}
