//! The main loop of `--fix`: examines the swarm, and holds a conversation about each root cause in turn.

use crate::context::FixContext;
use crate::conversation::{Conversation, ConversationEnd};
use crate::error::{Expected, FixError};
use crate::fix_result::FixResult;
use crate::journal::Record;
use crate::permission::{Permission, ensure_terminal};
use crate::problem::Problem;
use crate::session::{
    AgreedMove, Applied, LOST_QUORUM, Mode, Move, SETTLE_TIMEOUT, Session, StackFile, Swarm, Tally,
};
use crate::show;
use crate::signals::Interrupts;
use crate::success_criteria::SuccessCriteria;
use crate::system::real::{RealSystem, not_on_engine_host};
use crate::system::replay::Replay;
use crate::unsettled::UnseenTasks;
use crate::waiting::PollTimer;
use futures_util::future::LocalBoxFuture;
use std::cell::OnceCell;
use std::io::IsTerminal as _;
use std::ops::ControlFlow;
use swarm_diagnosis::judge::Cause;
use swarm_diagnosis::policy::Policy;
use swarm_examine::request::{ExtraFacts, options};
use swarm_options::{Fixing, Level, Run};
use swarm_terminal::error::ExpectedError;
use swarm_terminal::{Console, MessageKind};

const UNATTENDED_HINT: &str = "--fix=safe --yes applies what is safe, --fix=disruptive --yes also what restores a broken setting, and --dry-run shows it";

/// The problems that a run of `--fix` deals with.
#[derive(Clone, Copy)]
pub enum Scope<'a> {
    /// Each root cause.
    Everything,
    /// The findings of the check with this id.
    Check(&'a str),
    /// The recovery of a swarm without a leader.
    NewCluster,
}

/// Fixes the problems in `scope`, the root causes first.
///
/// # Errors
/// If nothing may be changed from this host, or the journal cannot be read or written.
pub fn fix<'a>(
    run: &'a Run,
    fixing: &'a Fixing,
    allowed: Option<Level>,
    scope: Scope<'a>,
    policy: &'a Policy,
    console: &'a Console,
) -> LocalBoxFuture<'a, Expected<FixResult>> {
    Box::pin(async move {
        let interrupts = Interrupts::default();
        interrupts.answer_on(console);
        let only_check = match scope {
            Scope::Everything => None,
            Scope::Check(check) => Some(check),
            Scope::NewCluster => Some(LOST_QUORUM),
        };

        let work = async {
            reject_destructive_fleet_fix(run, fixing, allowed, scope)?;
            if !is_preview_only(fixing) {
                ensure_can_apply(run, fixing)?;
            }

            let session = Session {
                run_options: run.clone(),
                may_offer_ssh: !run.fleet.all_nodes && only_check.is_none(),
                has_declined_ssh: false.into(),
                further_hosts: Vec::new(),
                moved_hosts: Vec::new(),
                looks: swarm_examine::Looks::default(),
                state_lock: OnceCell::new(),
                unlock_key: OnceCell::new(),
                fix_options: fixing,
                permission: Permission {
                    yes: fixing.yes,
                    level: allowed,
                    confirm: &fixing.confirm,
                },
                only_check,
                forces_cluster: matches!(scope, Scope::NewCluster),
                mode: Mode::Live,
                policy,
                console,
                interrupts: interrupts.clone(),
                stack_file: run.stack_file.as_deref().map(StackFile::read).transpose()?,
            };
            Box::pin(run_live(session)).await
        };
        interrupts
            .during(work)
            .await
            .map_err(|error| ExpectedError::usage(error.to_string()))?
    })
}

fn is_preview_only(fixing: &Fixing) -> bool {
    fixing.dry_run || fixing.emit_script.is_some()
}

/// Refuses an unattended `--fix=destructive --all-nodes`, unless the command line names the fix that is meant.
fn reject_destructive_fleet_fix(
    run: &Run,
    fixing: &Fixing,
    allowed: Option<Level>,
    scope: Scope<'_>,
) -> Expected<()> {
    if !run.fleet.all_nodes || allowed != Some(Level::Destructive) {
        return Ok(());
    }

    let is_unattended = fixing.yes || !std::io::stdin().is_terminal();
    // These options each ask for one particular fix. `--advertise-addr` moves the only manager, which is this node, and
    // the workers only follow it.
    let names_the_fix = matches!(scope, Scope::NewCluster)
        || fixing.advertise_addr.is_some()
        || !fixing.confirm.is_empty();
    if is_unattended && !names_the_fix {
        return Err(ExpectedError::usage(
            "an unattended destructive fix needs --confirm CHECK=NODE; without that, use --fix=disruptive",
        ));
    }
    Ok(())
}

/// Refuses if changes would not reach the engine's host, or cannot be confirmed.
fn ensure_can_apply(run: &Run, fixing: &Fixing) -> Expected<()> {
    // With `--all-nodes`, this host need not be a node. If it is one, `open_system` checks it.
    if !run.fleet.all_nodes {
        let system = RealSystem::new(options(&run.source, ExtraFacts::default())?);
        if !run.bundle.is_empty() {
            return Err(not_on_engine_host("the facts come from a bundle"));
        }
        system.ensure_is_engine_host()?;
    }
    if !fixing.yes {
        ensure_terminal(UNATTENDED_HINT)?;
    }
    Ok(())
}

/// Runs `--fix` on a real swarm.
///
/// A move that the command line asks for and a dry run each replace the main loop. Otherwise, the work of interrupted runs is
/// finished first, and then each root cause gets its turn.
async fn run_live(mut session: Session<'_>) -> Expected<FixResult> {
    let mut swarm = session.examine().await?;
    if session.forces_cluster {
        swarm.ask_for_new_cluster()?;
    }

    let system = open_system(&session.run_options, &swarm)?;
    let here = swarm.here().cloned().unwrap_or_else(|| system.hostname());
    let mut context = session.context(&system, here, &swarm).await;

    let findings = || {
        swarm
            .diagnosis
            .all_findings()
            .filter(|finding| session.is_in_scope(finding))
    };
    let offer = match session.requested_move(findings(), &swarm) {
        None if is_preview_only(session.fix_options) => {
            session.needed_move(findings(), &swarm, &context).await
        }
        requested => requested,
    };
    if let Some(offer) = offer {
        return match Box::pin(session.propose_move(offer, &swarm, &context)).await? {
            Some(agreed) => Box::pin(session.move_swarm(agreed, &mut context)).await,
            None => Ok(FixResult::without_changes(swarm.diagnosis)),
        };
    }
    if is_preview_only(session.fix_options) {
        session.show_plans(&swarm.diagnosis, &context).await?;
        return Ok(FixResult::without_changes(swarm.diagnosis));
    }

    let mut tally = Tally::default();
    let is_node_of_swarm = swarm.here().is_some();
    if is_node_of_swarm && resume_interrupted(&session, &context, &mut tally).await? {
        swarm = session.examine().await?;
    }
    if let Some(moved) = session.unfinished_move(&swarm, &context).await? {
        return Box::pin(session.finish_move(moved, &mut context)).await;
    }

    // The problems of a swarm that is starting may pass by themselves. Wait for that, unless one can be fixed right away.
    if !swarm.diagnosis.is_settled() && !has_automatic_fix(&session, &swarm) {
        session.console.say(
            MessageKind::Plain,
            "The swarm is still starting. Waiting to see what stays broken...",
        );
        let mut waiting = PollTimer::begin(&context, session.console);
        swarm = session.examine_after_start(&mut waiting, &context).await?;
    }
    fix_and_summarize(&mut session, swarm, &mut context, tally).await
}

/// Holds the conversations on a recording.
pub(crate) async fn run_recorded(mut session: Session<'_>, replay: &Replay) -> Expected<FixResult> {
    let swarm = session.examine().await?;
    let here = swarm.here().cloned().unwrap_or_default();
    let mut context = session.context(replay, here, &swarm).await;
    fix_and_summarize(&mut session, swarm, &mut context, Tally::default()).await
}

/// Opens this host for changes. If it is not a node of the swarm, the result has no engine and can only edit files.
fn open_system(run: &Run, swarm: &Swarm) -> Expected<RealSystem> {
    if swarm.here().is_none() {
        return Ok(RealSystem::of_files());
    }

    let system = RealSystem::new(options(&run.source, ExtraFacts::default())?);
    // Without `--all-nodes`, `ensure_can_apply` has checked this already, unless the run is only a preview.
    if run.fleet.all_nodes {
        system.ensure_is_engine_host()?;
    }
    Ok(system)
}

/// Finishes or rolls back the interrupted fixes, and returns whether there were any.
async fn resume_interrupted(
    session: &Session<'_>,
    context: &FixContext<'_>,
    tally: &mut Tally,
) -> Expected<bool> {
    let verify = async |record: &Record| {
        let goal = SuccessCriteria::without_vitals(Problem::of_receipt(record));
        // The check of the interrupted fix has to run, whichever checks are selected now.
        let policy = session.policy.clone().for_one();
        session
            .verify(&goal, &policy, SETTLE_TIMEOUT, context)
            .await
    };

    let executor = session.executor(context)?;
    let mut sequence = executor.sequence();
    let outcomes = sequence.resume(verify).await?;

    tally.engine_restarted_at = sequence.engine_restarted_at;
    tally.reverts_of_interrupted = sequence.reverts_of_interrupted;
    Ok(!outcomes.is_empty())
}

fn has_automatic_fix(session: &Session<'_>, swarm: &Swarm) -> bool {
    let causes = swarm.diagnosis.findings.iter();
    causes
        .filter(|cause| session.is_in_scope(&cause.finding))
        .map(|cause| swarm.plan(&cause.finding, Level::Destructive))
        .any(|plan| {
            !plan.here.is_empty() || (session.may_offer_ssh && !plan.finding.moved.is_empty())
        })
}

async fn fix_and_summarize(
    session: &mut Session<'_>,
    mut swarm: Swarm,
    context: &mut FixContext<'_>,
    mut tally: Tally,
) -> Expected<FixResult> {
    let causes = swarm.diagnosis.findings.iter();
    tally.earlier_causes = causes.map(|cause| cause.finding.clone()).collect();
    let unseen_tasks = match fix_each_cause(session, &mut swarm, context, &mut tally).await? {
        ControlFlow::Continue(unseen_tasks) => unseen_tasks,
        ControlFlow::Break(agreed) => {
            let mut lines = tally.verdicts(&swarm.diagnosis);
            let mut ended = Box::pin(session.move_swarm(agreed, context)).await?;
            lines.push(ended.summary);
            ended.summary = lines.join("\n");
            return Ok(ended);
        }
    };

    // `--force-new-cluster` has made a new cluster the remedy in the diagnosis. If that was refused, examine the swarm again,
    // so that the report does not recommend it.
    if session.forces_cluster && !tally.refused.is_empty() {
        swarm = session.examine().await?;
    }
    Ok(session.summarize(swarm, &unseen_tasks, tally))
}

/// Holds a conversation about each root cause. Returns the tasks that the last examination could not see, because they are
/// down or on other nodes. A move that the user has agreed to ends the conversations.
async fn fix_each_cause(
    session: &mut Session<'_>,
    swarm: &mut Swarm,
    context: &mut FixContext<'_>,
    tally: &mut Tally,
) -> Expected<ControlFlow<AgreedMove, UnseenTasks>> {
    context.renew(&swarm.diagnosis).await;
    while let Some(cause) = next_cause(session, swarm, tally) {
        if let Some(offer) = session.needed_move(cause.findings(), swarm, context).await {
            tally.tried.insert(Problem::of(&cause.finding));
            show::problem(session.console, &cause.finding, tally.tried.len());
            tally.open_move = Some(offer.relocation.new);
            if let Some(agreed) = ask_for_move(session, offer, swarm, context).await? {
                return Ok(ControlFlow::Break(agreed));
            }
            if session.permission.yes {
                tally.refused.insert(Problem::of(&cause.finding));
            }
            continue;
        }

        let moved = Vec::from_iter(cause.findings().flat_map(|finding| finding.moved.clone()));
        if session.run_options.fleet.all_nodes && session.locate(moved.clone(), swarm).await? {
            *swarm = session.examine().await?;
            continue;
        }

        context.departed = swarm.departed();
        let plan = swarm.plan(
            &cause.finding,
            session.permission.limit_for(&cause.finding.check),
        );
        let opening = Conversation {
            session,
            context,
            swarm,
            cause,
        };
        // A manager that ssh reaches has the token.
        if opening.question_of_ssh(&plan).is_none() {
            session.get_secrets(&plan, swarm, context).await;
        }

        tally.tried.insert(Problem::of(&cause.finding));
        let conversation = Conversation {
            session,
            context,
            swarm,
            cause,
        };
        match Box::pin(conversation.hold(plan, tally)).await? {
            ConversationEnd::Left => {}
            ConversationEnd::Quit => break,
            ConversationEnd::NeedsSecret => drop(tally.tried.remove(&Problem::of(&cause.finding))),
            ConversationEnd::ExamineOtherNodes => {
                // The same problem gets another turn once the other nodes are examined.
                tally.tried.remove(&Problem::of(&cause.finding));
                session
                    .further_hosts
                    .extend(swarm.unlisted_hosts(&cause.finding));
                session.locate(moved, swarm).await?;
                session.extend_to_all_nodes(swarm).await;
            }
            end @ (ConversationEnd::Tried | ConversationEnd::ConfirmOnOtherNodes) => {
                if end == ConversationEnd::ConfirmOnOtherNodes {
                    session.extend_to_all_nodes(swarm).await;
                }
                let lost_tasks = examine_after_fix(session, swarm, tally, context).await?;
                // A recording has only one repair.
                if matches!(session.mode, Mode::Recorded(_)) {
                    break;
                }
                context.renew(&swarm.diagnosis).await;

                if tally.applied.last().is_some_and(Applied::is_forced_cluster)
                    && let Some(offer) = session.move_after_forced_cluster(swarm, context)
                    && let Some(agreed) = ask_for_move(session, offer, swarm, context).await?
                {
                    return Ok(ControlFlow::Break(agreed));
                }

                // A fix that has gone wrong on one node is not repeated on the next.
                if swarm.uses_ssh() && has_gone_wrong(session, &lost_tasks, tally) {
                    session
                        .console
                        .say(MessageKind::Bad, "No further node is changed after that.");
                    return Ok(ControlFlow::Continue(lost_tasks));
                }
            }
        }
    }

    // After a restart of dockerd, tasks may have moved to nodes that this run does not examine.
    let has_restarted_engine = tally.engine_restarted_at.is_some();
    if has_restarted_engine && !swarm.uses_ssh() {
        Ok(ControlFlow::Continue(UnseenTasks::now(context).await))
    } else {
        Ok(ControlFlow::Continue(UnseenTasks::default()))
    }
}

/// A move that is declined or refused does not end the run.
async fn ask_for_move(
    session: &Session<'_>,
    offer: Move,
    swarm: &Swarm,
    context: &FixContext<'_>,
) -> Expected<Option<AgreedMove>> {
    match Box::pin(session.propose_move(offer, swarm, context)).await {
        Ok(agreed) => Ok(agreed),
        Err(FixError::Interrupted(signal)) => Err(signal.into()),
        Err(why) => {
            session
                .console
                .say(MessageKind::Bad, &format!("Not applied: {why}"));
            Ok(None)
        }
    }
}

/// The first root cause that has not been tried. The user is not asked to restore a manager that they have just given up.
fn next_cause<'s>(session: &Session<'_>, swarm: &'s Swarm, tally: &Tally) -> Option<&'s Cause> {
    swarm.diagnosis.findings.iter().find(|cause| {
        let finding = &cause.finding;
        let is_given_up = tally.has_forced_a_cluster() && swarm.is_of_absent_manager(finding);
        session.is_in_scope(finding) && !is_given_up && !tally.tried.contains(&Problem::of(finding))
    })
}

/// Replaces `swarm` with a new examination, and returns the services that have lost tasks in between.
async fn examine_after_fix(
    session: &Session<'_>,
    swarm: &mut Swarm,
    tally: &Tally,
    context: &FixContext<'_>,
) -> Expected<UnseenTasks> {
    let mut after = session.examine_when_settled(swarm, tally, context).await?;
    // The log lines of a problem that is now fixed would otherwise be reported as unexplained.
    if !tally.resolved().is_empty() {
        after.drop_new_unexplained_errors(&swarm.diagnosis);
    }

    let lost_tasks = UnseenTasks::between(&swarm.diagnosis, &after.diagnosis);
    *swarm = after;
    Ok(lost_tasks)
}

/// An unattended run stops after any outage or failed fix. At a terminal, only an outage after a restart of dockerd stops it.
fn has_gone_wrong(session: &Session<'_>, lost_tasks: &UnseenTasks, tally: &Tally) -> bool {
    if session.permission.yes {
        lost_tasks.has_outage() || tally.failed() > 0
    } else {
        lost_tasks.has_outage() && tally.engine_restarted_at.is_some()
    }
}
