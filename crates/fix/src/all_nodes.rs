//! Fixes on all nodes, one node at a time. Each node examines itself, applies, verifies and rolls back as it does for a person
//! who is logged in there. The next node is touched only when the swarm has no problem that it did not have before.
//!
//! Ordinary repairs rest on what all nodes have found, so they are a [`Conversation`] here, with orders to the nodes.

use super::plan::note_open_steps;
use super::unsettled::OutOfSight;
use super::{
    Ended, FixContext, Interrupts, Level, Plan, ensure_answerable, ensure_here, fix, real_stack_file,
};
use crate::consent::Permission;
use crate::conversation::{Conversation, Nodes, REMOTE_FIX_TIMEOUT, Turn, is_unique, query};
use crate::journal::Shown;
use crate::order::Order;
use crate::preview::{Preview, host_fix};
use crate::session::{Session, Tally};
use crate::show;
use crate::system::real::RealSystem;
use std::collections::BTreeSet;
use std::time::{Duration, Instant};
use swarm_diagnosis::judge::{Diagnosis, MapNode, NOT_EXAMINED, Role};
use swarm_diagnosis::policy::Policy;
use swarm_examine::fleet::Reach;
use swarm_examine::request::{ExtraFacts, options};
use swarm_facts::swarm::NodeState;
use swarm_facts::{NodeName, Snapshot};
use swarm_model::{Finding, Severity};
use swarm_options::{Fixing, Fleet, Run};
use swarm_terminal::error::ExpectedError;
use swarm_terminal::exit::ExitCode;
use swarm_terminal::{Console, MessageKind};

/// How long the swarm may take to recover from a fix.
const SETTLE_TIMEOUT: Duration = Duration::from_secs(60);
/// The pause between two examinations.
const POLL_INTERVAL: Duration = Duration::from_secs(2);

type Expected<T> = Result<T, ExpectedError>;

/// Applies the remedies up to a level on the nodes that they name. Destructive remedies are left to a person on the node.
///
/// # Errors
/// Where nothing can be confirmed, no node can be examined, or a signal comes between two fixes.
pub async fn fix_all_nodes(run: &Run, level: Level, policy: &Policy, console: &Console) -> Expected<Ended> {
    if level == Level::Destructive {
        return Err(ExpectedError::usage(
            "a destructive fix must be run on its node; with --all-nodes use --fix=disruptive",
        ));
    }
    ensure_answerable(run.fixing.yes, "--yes applies the fixes without asking")?;
    let rollout = Rollout { run, level, policy, console, interrupts: Interrupts::default() };
    rollout.interrupts.during(rollout.run()).await.map_err(|error| ExpectedError::usage(error.to_string()))?
}

struct Rollout<'a> {
    run: &'a Run,
    level: Level,
    policy: &'a Policy,
    console: &'a Console,
    interrupts: Interrupts,
}

/// One examination of all nodes.
struct Swarm {
    snapshot: Snapshot,
    diagnosis: Diagnosis,
    reach: Vec<(NodeName, Reach)>,
}

/// A plan with its node.
struct NodeFix {
    node: NodeName,
    reach: Reach,
    plan: Plan,
}

impl Rollout<'_> {
    async fn run(&self) -> Expected<Ended> {
        let mut swarm = self.examine().await?;
        let here =
            swarm.reach.iter().find(|(_, reach)| matches!(reach, Reach::Here)).map(|(name, _)| name.clone());
        let system = match here {
            Some(_) => RealSystem::new(options(&self.run.source, ExtraFacts::default())?),
            None => RealSystem::of_files(),
        };
        here.iter().try_for_each(|_| ensure_here(false, &system))?;
        let mut context =
            FixContext::new(&system, here.unwrap_or_else(|| system.hostname()), self.interrupts.clone())
                .await;
        let session = self.session()?;
        let (mut tally, mut tried, mut failure) = (Tally::default(), BTreeSet::new(), None);
        tally.earlier = swarm.diagnosis.findings.iter().map(|cause| cause.finding.clone()).collect();
        let mut out_of_sight = OutOfSight::default();
        while failure.is_none() && !out_of_sight.has_outage() {
            context.renew(&swarm.diagnosis).await;
            let Swarm { snapshot, diagnosis, reach } = &swarm;
            let key = |finding: &Finding| (finding.check.to_string(), finding.subject.to_string());
            let Some(finding) = diagnosis
                .findings
                .iter()
                .map(|cause| &cause.finding)
                .find(|finding| !tally.tried.contains(&key(finding)))
            else {
                break;
            };
            let nodes = Nodes {
                reach,
                context: &context,
                console: self.console,
                state_dir: &self.run.fixing.receipts.state_dir,
                state: None,
            };
            let conversation =
                Conversation { session: &session, nodes: &nodes, snapshot, diagnosis, finding };
            if conversation.is_due() {
                tally.tried.insert(key(finding));
                match Box::pin(conversation.hold(&mut tally)).await? {
                    Turn::Tried => swarm = self.after_start().await?,
                    Turn::Left => {}
                    Turn::Quit => break,
                }
                failure = (self.run.fixing.yes && tally.failed > 0)
                    .then(|| " Stopped after the failure.".to_owned());
                continue;
            }
            let is_new = |fix: &NodeFix| tried.insert((fix.node.clone(), key(finding)));
            let Some(mut next) = swarm.fixes(finding, self.level).find(is_new) else {
                tally.tried.insert(key(finding));
                continue;
            };
            self.console.say(MessageKind::Plain, &format!("On {}:", next.node));
            let mut agreed = None;
            if !self.run.fixing.yes {
                let Some(preview) = self.interrupts.unless_caught(self.preview(&next)).await? else {
                    continue;
                };
                show::prepared(self.console, &next.plan, tally.tried.len() + tried.len(), &preview);
                match self.confirm(&next.node).await? {
                    Some(true) => agreed = Some(preview.digest),
                    Some(false) => continue,
                    None => break,
                }
            }
            let applied = self.apply(&next, agreed).await?;
            let time = if applied { SETTLE_TIMEOUT } else { Duration::ZERO };
            let (after, problem) = self.settled(&swarm, &next.plan, time).await?;
            let problem = if applied { problem } else { Some("the fix failed".to_owned()) };
            failure = problem.map(|problem| format!(" Stopped after {}: {problem}.", next.node));
            if failure.is_none() {
                let shown: Shown = nodes.send(&next.reach, Order::Recall).await?;
                tally.note_expiries(&mut next.plan, &shown.expiries, &next.node.into());
                tally.note_fixed(next.plan);
            }
            out_of_sight = OutOfSight::between(diagnosis, &after.diagnosis);
            swarm = after;
        }
        let mut lines = out_of_sight.note(&tally.earlier, &mut swarm.diagnosis);
        let left = swarm.diagnosis.findings.iter().filter(|cause| cause.severity() > Severity::Info).count()
            + lines.len()
            + note_open_steps(&tally.applied, &mut swarm.diagnosis);
        lines.push(tally.summary(left) + failure.as_deref().unwrap_or_default());
        Ok(Ended {
            diagnosis: Some(swarm.diagnosis),
            exit: (failure.is_some() || tally.failed > 0).then_some(ExitCode::Refused),
            summary: lines.join("\n"),
        })
    }

    /// The session of the repairs, which all nodes verify together.
    fn session(&self) -> Expected<Session<'_>> {
        let Self { run, policy, console, .. } = *self;
        let permission = Permission { yes: run.fixing.yes, level: Some(self.level), confirm: &[] };
        Ok(Session {
            run,
            fixing: &run.fixing,
            permission,
            only: None,
            policy,
            console,
            interrupts: self.interrupts.clone(),
            stack_file: real_stack_file(run)?,
        })
    }

    async fn examine(&self) -> Expected<Swarm> {
        let run =
            Run { source: swarm_examine::requesting(&self.run.source, self.policy), ..self.run.clone() };
        let mut gathered = self.interrupts.unless_caught(swarm_examine::gather(&run)).await??;
        let reach = std::mem::take(&mut gathered.reach);
        let (snapshot, diagnosis) = swarm_examine::all_nodes(gathered, self.policy)?;
        Ok(Swarm { snapshot, diagnosis, reach })
    }

    /// The swarm once it is no longer too early to tell, or at the time limit.
    async fn after_start(&self) -> Expected<Swarm> {
        let began = Instant::now();
        loop {
            let swarm = self.examine().await?;
            if swarm.diagnosis.is_settled() || began.elapsed() >= SETTLE_TIMEOUT {
                return Ok(swarm);
            }
            self.interrupts.unless_caught(tokio::time::sleep(POLL_INTERVAL)).await?;
        }
    }

    fn local_run(&self) -> Run {
        Run { fleet: Fleet::default(), save: None, ..self.run.clone() }
    }

    /// What the node would do. Says why if it cannot.
    async fn preview(&self, next: &NodeFix) -> Option<Preview> {
        let (check, level) = (next.plan.finding.check.as_ref(), next.plan.level());
        let preview = match &next.reach {
            Reach::Here => Box::pin(host_fix(&self.local_run(), check, level, self.policy)).await,
            Reach::Ssh(login) => query(login, &["fix", check, "--level", level.as_str(), "--preview"], false)
                .await
                .map_err(Into::into),
        };
        preview
            .inspect_err(|why| self.console.say(MessageKind::Bad, &format!("{check} is not applied: {why}")))
            .ok()
    }

    /// `None` to quit.
    async fn confirm(&self, node: &NodeName) -> Expected<Option<bool>> {
        let question = format!("Apply this fix on {node}? [y/n/q]");
        loop {
            match self.interrupts.unless_caught(self.console.ask(&question)).await?.as_deref() {
                Some("y" | "yes") => return Ok(Some(true)),
                Some("n" | "no") => return Ok(Some(false)),
                Some("q" | "quit") | None => return Ok(None),
                Some(_) => {}
            }
        }
    }

    /// Runs the fix on its node and shows its messages. Returns whether it ended without a failure.
    async fn apply(&self, next: &NodeFix, agreed: Option<String>) -> Expected<bool> {
        // Unattended, the node may find more to do than this plan, but nothing of a higher risk.
        let (check, level) = (next.plan.finding.check.as_ref(), next.plan.level());
        let Reach::Ssh(login) = &next.reach else {
            let fixing = Fixing { yes: true, agreed, ..self.run.fixing.clone() };
            let ended =
                fix(&self.local_run(), &fixing, Some(level), Some(check), self.policy, self.console).await?;
            return Ok(ended.exit.is_none());
        };
        let mut command = vec!["fix", check, "--level", level.as_str(), "-o", "short", "--yes"];
        command.extend(agreed.iter().flat_map(|digest| ["--agreed", digest]));
        // An undo needs the program on the node.
        let output = login.run(&command, REMOTE_FIX_TIMEOUT, true).await?;
        let text = String::from_utf8_lossy(&output.bytes);
        self.console.lines(&text.lines().map(str::to_owned).collect::<Vec<_>>());
        output.failure.iter().for_each(|why| self.console.say(MessageKind::Bad, &why.to_string()));
        Ok(output.failure.is_none())
    }

    /// Examines until nothing speaks against the next fix, or the time is over. Returns what still does.
    async fn settled(
        &self,
        before: &Swarm,
        plan: &Plan,
        time: Duration,
    ) -> Expected<(Swarm, Option<String>)> {
        let mut accepted = before.problems(before.diagnosis.all_findings());
        accepted.remove(&plan.key());
        let began = Instant::now();
        loop {
            let after = self.examine().await?;
            // The consequences of the other causes change with each fix.
            let causes = after.diagnosis.findings.iter().map(|cause| &cause.finding);
            let is_same =
                |one: &&Finding| one.check == plan.finding.check && one.subject == plan.finding.subject;
            let found = causes.chain(after.diagnosis.all_findings().filter(is_same));
            let problem = after.problems(found).difference(&accepted).next().cloned();
            let is_settled =
                problem.is_none() && !OutOfSight::between(&before.diagnosis, &after.diagnosis).has_outage();
            if is_settled || began.elapsed() >= time {
                return Ok((after, problem.map(|(check, subject)| format!("{check} is found on {subject}"))));
            }
            self.interrupts.unless_caught(tokio::time::sleep(POLL_INTERVAL)).await?;
        }
    }
}

impl Swarm {
    /// What can be applied up to a level.
    fn fixes(&self, finding: &Finding, level: Level) -> impl Iterator<Item = NodeFix> {
        self.reach.iter().filter_map(move |(node, reach)| {
            let level =
                if is_needed_for_quorum(node, &self.diagnosis.map.spots) { Level::Safe } else { level };
            let plan = Plan::of(finding, node).within(level);
            let applies = !plan.here.is_empty() && plan.level() <= level && is_unique(node, &self.reach);
            applies.then(|| NodeFix { node: node.clone(), reach: reach.clone(), plan })
        })
    }

    /// The warnings and errors among these findings, and the nodes that were not examined, each by check and subject.
    fn problems<'a>(&'a self, found: impl Iterator<Item = &'a Finding>) -> BTreeSet<(String, String)> {
        let found = found.filter(|finding| finding.severity >= Severity::Warning);
        let found = found.map(|finding| (finding.check.as_ref(), &finding.subject));
        let missing = self.diagnosis.not_examined().map(|(subject, _)| (NOT_EXAMINED, subject));
        found.chain(missing).map(|(check, subject)| (check.to_owned(), subject.to_string())).collect()
    }
}

/// Whether the node is a working manager while another manager does not work: its restart would make two.
fn is_needed_for_quorum(node: &NodeName, spots: &[MapNode]) -> bool {
    let managers = spots.iter().filter(|spot| spot.role <= Role::Manager);
    let ready = Some(NodeState::Ready.as_str());
    let (working, others): (Vec<_>, Vec<_>) =
        managers.partition(|spot| spot.looked_at && spot.state.as_deref() == ready);
    !others.is_empty() && working.iter().any(|spot| spot.label == node.as_str())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn no_manager_restarts_while_another_is_down_or_not_examined() {
        let needed = |state: &str, looked_at| {
            let spot = |label: &str, role, state: &str, looked_at| MapNode {
                label: label.into(),
                addr: None,
                role,
                state: Some(state.into()),
                availability: None,
                looked_at,
            };
            let spots = [
                spot("leader", Role::Leader, "ready", true),
                spot("manager", Role::Manager, state, looked_at),
                spot("worker", Role::Worker, "down", true),
            ];
            ["leader", "manager", "worker"].map(|name| is_needed_for_quorum(&name.into(), &spots))
        };
        assert_eq!(needed("ready", true), [false; 3]);
        assert_eq!(needed("down", true), [true, false, false]);
        assert_eq!(needed("ready", false), [true, false, false]);
    }
}
