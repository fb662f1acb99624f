//! Shows a plan, and asks for consent and for secrets.

use super::{Expected, Session, Tally};
use crate::consent::Consent;
use crate::error::{FixError, Result};
use crate::ops::{Operation, Planned};
use crate::preview::{Preview, shown_digest};
use crate::{FixContext, Interrupts, Plan, show};
use std::io::IsTerminal as _;
use swarm_collect::Secret;
use swarm_facts::NodeName;
use swarm_model::phrase::join_names;
use swarm_model::remedies::rejoin::role_name;
use swarm_model::{Evidence, Finding, Step};
use swarm_terminal::{Console, MessageKind};

/// The answer to a plan.
pub(super) enum Decision {
    Apply(Box<Plan>, Planned),
    Skip,
    Quit,
}

impl Session<'_> {
    /// Shows a plan, and asks for consent where it is needed.
    pub(super) async fn ask(
        &self,
        plan: Plan,
        tally: &Tally,
        context: &mut FixContext<'_>,
    ) -> Expected<Decision> {
        let limited = self.permission.yes || self.permission.level.is_some();
        let plan = if limited { plan.within(self.permission.limit()) } else { plan };
        let number = tally.tried.len();
        if plan.here.is_empty() {
            show::plan(self.console, &plan, number, &[], &[]);
            if let Some(why) = plan.too_weak {
                self.console.say(MessageKind::Plain, &format!("Not applied: {why}."));
            }
            return Ok(Decision::Skip);
        }
        let check = plan.finding.check.to_string();
        let consent = self.permission.consent(
            plan.level(),
            &check,
            &context.here,
            context.cluster.as_deref(),
            "--fix=",
        );
        if !matches!(consent, Consent::Withheld(_)) {
            self.secrets(&plan, context).await;
        }
        let planned = self.prepare(&plan, context).await;
        match &planned {
            // The person has seen it on another node.
            Ok(planned) if self.fixing.agreed == Some(shown_digest(planned)) => {}
            Ok(_) if self.fixing.agreed.is_some() => return Ok(Decision::Skip),
            Ok(planned) => show::prepared(self.console, &plan, number, &Preview::of_host_fix(planned)),
            Err(_) => show::plan(self.console, &plan, number, &[], &[]),
        }
        match (consent, planned) {
            (Consent::Withheld(why), _) => {
                self.console.say(MessageKind::Plain, &format!("Not applied: {why}"));
                Ok(Decision::Skip)
            }
            (_, Err(why)) => {
                self.console.say(MessageKind::Bad, &format!("Not applied: {why}"));
                Ok(Decision::Skip)
            }
            (Consent::Given, Ok(planned)) => Ok(Decision::Apply(Box::new(plan), planned)),
            (Consent::Asked { name }, Ok(planned)) => {
                self.answer(plan, planned, name.as_deref(), context).await
            }
        }
    }

    async fn answer(
        &self,
        plan: Plan,
        planned: Planned,
        name: Option<&str>,
        context: &FixContext<'_>,
    ) -> Expected<Decision> {
        let question = question(&plan, &context.here, name);
        loop {
            let answer = self.interrupts.unless_caught(self.console.ask(&question)).await?;
            match (answer.as_deref(), name) {
                (Some(answer), Some(name)) if answer == name => {
                    return Ok(Decision::Apply(Box::new(plan), planned));
                }
                (Some("y" | "yes"), None) => return Ok(Decision::Apply(Box::new(plan), planned)),
                (Some("n" | "no"), _) => return Ok(Decision::Skip),
                (Some("q" | "quit") | None, _) => return Ok(Decision::Quit),
                (Some("s" | "show"), _) => self.show_more(&plan, &planned),
                _ => self.console.lines(&help(name)),
            }
        }
    }

    pub(crate) fn show_evidence(&self, finding: &Finding) {
        self.console.say(MessageKind::Plain, "Evidence:");
        self.console.lines(&finding.evidence().iter().map(shown).collect::<Vec<_>>());
    }

    /// The evidence, where backups go, and how to undo it.
    fn show_more(&self, plan: &Plan, planned: &Planned) {
        self.show_evidence(&plan.finding);
        self.console.say(MessageKind::Plain, "Operations, in order; then the check runs again:");
        self.console.lines(&planned.operations.iter().map(Operation::describe).collect::<Vec<_>>());
        let receipts = self.fixing.receipts.state_dir.join("receipts");
        self.console.say(MessageKind::Plain, &format!("Journal and backups: {}", receipts.display()));
        let undo = if plan.is_final() {
            "It cannot be undone."
        } else {
            "Undo: swarm-doctor undo RECEIPT. A failed fix is rolled back automatically."
        };
        self.console.say(MessageKind::Plain, undo);
    }

    /// Asks for the secrets that a plan needs.
    async fn secrets(&self, plan: &Plan, context: &mut FixContext<'_>) {
        for step in &plan.here {
            match step {
                Step::Unlock { .. } => context.key = self.secret("Unlock key:", self.fixing.key_stdin).await,
                Step::Join { manager, .. } => {
                    let (here, role) = (&context.here, role_name(*manager));
                    let question =
                        format!("{here} has to join again. Token from `docker swarm join-token -q {role}`:");
                    context.token = self.secret(&question, self.fixing.token_stdin).await
                }
                _ => {}
            }
        }
    }

    /// A secret from the terminal or standard input; never from the command line, which other users can read.
    async fn secret(&self, question: &str, piped: bool) -> Option<Secret> {
        if piped {
            let mut line = String::new();
            return std::io::stdin().read_line(&mut line).ok().map(|_| Secret(line));
        }
        if self.permission.yes || !std::io::stdin().is_terminal() {
            return None;
        }
        self.console.secret(question).await.map(Secret)
    }
}

fn question(plan: &Plan, here: &NodeName, name: Option<&str>) -> String {
    let what = match plan.lost_managers() {
        None => format!("Apply this fix on {here}?"),
        Some(lost) => {
            let who = match lost {
                [] => "Are the other managers".to_owned(),
                [one] => format!("Is {one}"),
                several => format!("Are {}", join_names(several)),
            };
            format!("{who} gone for good? This makes {here} the only manager and restarts its tasks.")
        }
    };
    match name {
        Some(name) => format!("{what} Type {name} to confirm [n/s/q/?]"),
        None => format!("{what} [y/n/s/q/?]"),
    }
}

fn help(name: Option<&str>) -> Vec<String> {
    let yes = match name {
        Some(name) => {
            format!("{name}  apply it; it is destructive, so type the node's name to confirm")
        }
        None => "y  yes, apply it".to_owned(),
    };
    let rest = ["n  no, leave it", "s  show evidence, backups and how to undo it", "q  quit", "?  this help"];
    std::iter::once(yes).chain(rest.map(str::to_owned)).collect()
}

/// Asks until the answer is clear; whether it is yes.
pub(crate) async fn confirmed(
    console: &Console,
    interrupts: &Interrupts,
    what: &str,
    here: &NodeName,
    name: Option<&str>,
) -> Result<bool> {
    let question = match name {
        Some(name) => format!("{what} on {here}? Type {name} to confirm [n]"),
        None => format!("{what} on {here}? [y/n]"),
    };
    loop {
        let answer = tokio::select! {
            answer = console.ask(&question) => answer,
            signal = interrupts.wait() => return Err(FixError::Interrupted(signal)),
        };
        match (answer.as_deref(), name) {
            (Some(answer), Some(name)) if answer == name => return Ok(true),
            (Some("y" | "yes"), None) => return Ok(true),
            (Some("n" | "no" | "q" | "quit") | None, _) => return Ok(false),
            _ => {}
        }
    }
}

/// One piece of evidence, with where it can be seen.
fn shown(evidence: &Evidence) -> String {
    match evidence {
        Evidence::Line { source, line, text, .. } => format!("{}:{line}: {text}", source.origin),
        Evidence::Value { source, shown } => format!("{}: {shown}", source.origin),
        Evidence::Absent { source, what } => format!("{}: absent: {what}", source.origin),
    }
}
