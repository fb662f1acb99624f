//! The dialogue of a fix: each plan is shown and confirmed, applied, checked again, and rolled back where it fails.

use super::backup::relocate;
use super::consent::{Consent, Permission};
use super::error::{FixError, Result};
use super::journal::{self, Begun, Outcome, Receipt, Record};
use super::lock::State;
use super::ops::{FileEdit, Operation, Planned, show_aftermath};
use super::plan::{Verification, note_open_steps, returned, verification};
use super::run::{self, Interrupted, Progress};
use super::system::real::RealSystem;
use super::unsettled::{OutOfSight, vanished};
use super::{Ended, FixContext, Interrupts, Level, Plan, script, show, workload};
use collect::Secret;
use diagnosis::judge::Diagnosis;
use diagnosis::policy::{Policy, Selection};
use examine::examine;
use examine::request::Asked;
use facts::NodeName;
use model::phrase::join_names;
use model::remedies::rejoin::{promote_again, role_name};
use model::remedy::Relocation;
use model::{Evidence, Finding, Severity, Step, Subject};
use options::{Fixing, Run};
use std::collections::BTreeSet;
use std::io::IsTerminal as _;
use std::path::Path;
use std::time::Duration;
use terminal::error::ExpectedError;
use terminal::exit::ExitCode;
use terminal::{Console, MessageKind};

/// How long the effects of a fix on other checks may take to settle.
const SETTLES: Duration = Duration::from_secs(15);
/// How long new tasks are watched for a problem that the old ones had. Checks give a young task some time.
const WARMS_UP: Duration = Duration::from_secs(30);
/// How much longer a fix waits for a swarm that is still starting.
const STARTING_GRACE: Duration = Duration::from_secs(100);
/// The checks that find a running dockerd unable to start again.
const NEXT_START: [&str; 5] = [
    "engine/unit-refused",
    "engine/daemon-json-malformed",
    "engine/daemon-json-refused",
    "engine/live-restore",
    "engine/nftables-backend",
];
/// The pause between two examinations.
const PAUSE: Duration = Duration::from_millis(700);

const MOVED: &str =
    "The swarm has moved. Let each worker join again first, with the commands above this report.";

/// The answer to a plan.
enum Answer {
    Apply(Box<Plan>, Planned),
    Skip,
    Quit,
}

/// One run of `--fix`.
pub(super) struct Session<'a> {
    pub(super) run: &'a Run,
    pub(super) fixing: &'a Fixing,
    pub(super) permission: Permission<'a>,
    pub(super) only: Option<&'a str>,
    pub(super) policy: &'a Policy,
    pub(super) console: &'a Console,
    pub(super) interrupts: Interrupts,
}

/// What was done so far.
#[derive(Default)]
struct Tally {
    tried: BTreeSet<(String, String)>,
    applied: Vec<Plan>,
    /// The last receipt that can be undone.
    undoable: Option<String>,
    /// The findings, by check and subject, that these fixes resolved.
    resolved: BTreeSet<(String, String)>,
    failed: usize,
    /// The root causes from before the first fix, without those that a fix resolved.
    earlier: Vec<Finding>,
    /// When the wait for the tasks ended, if a fix stopped or started dockerd.
    engine_cycled: Option<Duration>,
}

/// Messages of operations at the terminal.
pub(super) struct Reporter<'a>(pub(super) &'a Console);

impl Progress for Reporter<'_> {
    fn step(&self, text: &str) {
        self.0.say(MessageKind::Plain, &format!("... {text}"));
    }

    fn problem(&self, text: &str) {
        self.0.say(MessageKind::Bad, text);
    }
}

type Expected<T> = std::result::Result<T, ExpectedError>;

impl Session<'_> {
    pub(super) async fn run(&self, system: &RealSystem, plans_only: bool) -> Expected<Ended> {
        let (mut diagnosis, here) = self.examine_all().await?;
        let mut context = FixContext::new(system, here, self.interrupts.clone()).await;
        context.cluster = diagnosis.header.cluster_id.clone();
        context.manager = self.fixing.manager.clone();
        context.lost = self.fixing.lost.clone();
        context.compare = self.fixing.compare.clone();
        context.advertise = self.fixing.advertise_addr.clone();
        if let Some((check, relocation)) = self.requested_move(&diagnosis, &context.here) {
            let consent = self.permission.consent(
                Level::Destructive,
                check,
                &context.here,
                context.cluster.as_deref(),
                "--fix=",
            );
            relocate(relocation, consent, &self.run.source, self.fixing, &context, self.console).await?;
            let summary = if plans_only { String::new() } else { MOVED.to_owned() };
            return Ok(Ended { diagnosis: Some(self.examine().await?), summary, exit: None });
        }
        if plans_only {
            self.show(&diagnosis, &context).await?;
            return Ok(Ended { diagnosis: Some(diagnosis), summary: String::new(), exit: None });
        }
        let state = State::lock(&self.fixing.receipts.state_dir)?;
        let mut tally = Tally::default();
        if self.recover(&state.receipts, &context, &mut tally).await? {
            // What was rolled back may have been the membership.
            diagnosis = self.examine().await?;
            context.renew(&diagnosis).await;
        }
        let has_work = |plan: &Plan| self.wanted(plan) && !plan.here.is_empty();
        if diagnosis.is_starting() && !Plan::all(&diagnosis, &context.here).iter().any(has_work) {
            self.console
                .say(MessageKind::Plain, "The swarm is still starting. Waiting to see what stays broken...");
            diagnosis = self.after_start(&context).await?;
            context.renew(&diagnosis).await;
        }
        let familiar: BTreeSet<_> = Plan::all(&diagnosis, &context.here).iter().map(Plan::key).collect();
        tally.earlier = diagnosis.findings.iter().map(|cause| cause.finding.clone()).collect();
        while let Some(plan) = self.next(&diagnosis, &context, &tally) {
            tally.tried.insert(plan.key());
            match self.ask(plan, &tally, &mut context).await? {
                Answer::Apply(plan, planned) => {
                    self.apply(&plan, planned, &state.receipts, &context, &mut tally).await?;
                    diagnosis = self.settled(&familiar, &tally, &context).await?;
                    context.renew(&diagnosis).await;
                }
                Answer::Skip => {}
                Answer::Quit => break,
            }
        }
        Ok(self.ended(diagnosis, &context, &tally).await)
    }

    /// The move of the swarm that `--advertise-addr` asks for, with the check that offers it.
    fn requested_move<'d>(
        &self,
        diagnosis: &'d Diagnosis,
        here: &NodeName,
    ) -> Option<(&'d str, &'d Relocation)> {
        let addr = self.fixing.advertise_addr.as_ref().filter(|_| self.fixing.emit_script.is_none())?;
        diagnosis.all_findings().find_map(|finding| {
            let offer = finding.remedy.as_ref()?.relocation.as_ref()?;
            let is_wanted = self.only.is_none_or(|only| finding.check == only);
            (is_wanted && offer.manager == *here && addr.parse() == Ok(offer.new))
                .then_some((&*finding.check, offer))
        })
    }

    /// The last line, and the exit code where a fix failed.
    async fn ended(&self, mut diagnosis: Diagnosis, context: &FixContext<'_>, tally: &Tally) -> Ended {
        let mut plans = Plan::all(&diagnosis, &context.here);
        plans.retain(|plan| self.wanted(plan));
        let reason = |plan: &Plan| {
            format!(
                "Left: {} ({}): {}.\n",
                plan.finding.subject,
                plan.finding.check,
                plan.why_left(&context.here)
            )
        };
        let mut reasons: String = plans.iter().map(reason).collect();
        let out_of_sight = if tally.engine_cycled.is_some() {
            OutOfSight::now(context).await
        } else {
            OutOfSight::default()
        };
        let unsettled = out_of_sight.note(&tally.earlier, &mut diagnosis);
        reasons.extend(unsettled.iter().flat_map(|line| [line.as_str(), "\n"]));
        let left = plans.len() + unsettled.len() + note_open_steps(&tally.applied, &mut diagnosis);
        let failed = if tally.failed > 0 { format!(", {} failed", tally.failed) } else { String::new() };
        let undo =
            tally.undoable.as_ref().map(|id| format!(" Undo: swarm-doctor undo {id}")).unwrap_or_default();
        Ended {
            diagnosis: Some(diagnosis),
            summary: format!("{reasons}Fixed {}{failed}, {left} left for you.{undo}", tally.applied.len()),
            // A fix that failed must not look like a finding that was left alone.
            exit: (tally.failed > 0).then_some(ExitCode::Refused),
        }
    }

    async fn examine_all(&self) -> Expected<(Diagnosis, NodeName)> {
        let work = examine(self.run, self.policy, Asked::default());
        let (snapshot, diagnosis) = self.interrupts.unless_caught(work).await??;
        Ok((diagnosis, snapshot.hosts.first().map(|host| host.name.clone()).unwrap_or_default()))
    }

    async fn examine(&self) -> Expected<Diagnosis> {
        Ok(self.examine_all().await?.0)
    }

    /// The diagnosis once the swarm has started, or at the time limit.
    async fn after_start(&self, context: &FixContext<'_>) -> Expected<Diagnosis> {
        let deadline = context.system.uptime() + STARTING_GRACE;
        loop {
            let diagnosis = self.examine().await?;
            if !diagnosis.is_starting() || context.system.uptime() >= deadline {
                return Ok(diagnosis);
            }
            self.interrupts.unless_caught(context.system.sleep(PAUSE)).await?;
        }
    }

    /// Prints all plans, or writes them as a script. Nothing else is touched.
    async fn show(&self, diagnosis: &Diagnosis, context: &FixContext<'_>) -> Expected<()> {
        let plans: Vec<_> =
            Plan::all(diagnosis, &context.here).into_iter().filter(|plan| self.wanted(plan)).collect();
        if let Some(path) = &self.fixing.emit_script {
            let allowed = self.permission.level.unwrap_or(Level::Safe);
            let text = script(&plans, allowed, &diagnosis.header.taken.to_string());
            return std::fs::write(path, text).map_err(|error| ExpectedError::file("write", path, &error));
        }
        for (number, plan) in plans.iter().enumerate() {
            // Only file changes are prepared: the others ask programs, and a dry run starts none.
            let of_files = |step: &&Step| matches!(step, Step::EditJson { .. } | Step::RepairJson { .. });
            let steps: Vec<Step> = plan.here.iter().filter(of_files).cloned().collect();
            let (diff, why) = match Planned::of(&steps, context).await {
                Ok(planned) => (planned.files().flat_map(FileEdit::diff).collect(), None),
                Err(why) => (Vec::new(), Some(why)),
            };
            show::plan(self.console, plan, number + 1, &[], &diff);
            why.iter().for_each(|why| {
                self.console.say(MessageKind::Bad, &format!("This fix would be refused: {why}"))
            });
        }
        if plans.is_empty() {
            self.console.say(MessageKind::Good, "There is nothing to fix.");
        } else {
            self.console.say(MessageKind::Plain, "Nothing was changed.");
        }
        Ok(())
    }

    fn wanted(&self, plan: &Plan) -> bool {
        self.only.is_none_or(|only| plan.finding.check == only)
    }

    /// The next plan that has not been answered yet.
    fn next(&self, diagnosis: &Diagnosis, context: &FixContext<'_>, tally: &Tally) -> Option<Plan> {
        let mut plans = Plan::all(diagnosis, &context.here).into_iter();
        plans.find(|plan| self.wanted(plan) && !tally.tried.contains(&plan.key()))
    }

    /// Shows a plan, and asks for consent where it is needed.
    async fn ask(&self, plan: Plan, tally: &Tally, context: &mut FixContext<'_>) -> Expected<Answer> {
        let limited = self.permission.yes || self.permission.level.is_some();
        let plan = if limited { plan.within(self.permission.limit()) } else { plan };
        let number = tally.tried.len();
        if plan.here.is_empty() {
            show::plan(self.console, &plan, number, &[], &[]);
            if let Some(why) = plan.too_weak {
                self.console.say(MessageKind::Plain, &format!("Not applied: {why}."));
            }
            return Ok(Answer::Skip);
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
        let (operations, diff) = match &planned {
            Ok(planned) => (
                planned.operations.iter().map(Operation::describe).collect(),
                planned.files().flat_map(FileEdit::diff).collect(),
            ),
            Err(_) => (Vec::new(), Vec::new()),
        };
        show::plan(self.console, &plan, number, &operations, &diff);
        for note in planned.iter().flat_map(|planned| &planned.notes) {
            self.console.say(MessageKind::Plain, note);
        }
        match (consent, planned) {
            (Consent::Withheld(why), _) => {
                self.console.say(MessageKind::Plain, &format!("Not applied: {why}"));
                Ok(Answer::Skip)
            }
            (_, Err(why)) => {
                self.console.say(MessageKind::Bad, &format!("Not applied: {why}"));
                Ok(Answer::Skip)
            }
            (Consent::Given, Ok(planned)) => Ok(Answer::Apply(Box::new(plan), planned)),
            (Consent::Asked { name }, Ok(planned)) => {
                self.answer(plan, planned, name.as_deref(), context).await
            }
        }
    }

    /// The operations of a plan, once all that they need is known to be there.
    async fn prepare(&self, plan: &Plan, context: &FixContext<'_>) -> Result<Planned> {
        let planned = Planned::of(&plan.here, context).await?;
        planned.ensure_room(&self.fixing.receipts.state_dir, context)?;
        // A fix that edits the engine's configuration has dockerd validate it.
        if planned.operations.iter().any(Operation::cycles_engine) && planned.files().next().is_none() {
            self.ensure_engine_would_start(plan, context).await?;
        }
        Ok(planned)
    }

    /// Refuses to stop a dockerd that would stay down, whichever checks the user has selected or ignored.
    async fn ensure_engine_would_start(&self, plan: &Plan, context: &FixContext<'_>) -> Result<()> {
        if context.system.engine_pid().is_none() || NEXT_START.contains(&&*plan.finding.check) {
            return Ok(());
        }
        let catalogue = self.policy.catalogue.clone();
        let selection =
            Selection::of(&NEXT_START.map(str::to_owned), "the fix", &catalogue).map_err(FixError::Failed)?;
        let (run, policy) = (Run { save: None, ..self.run.clone() }, Policy::of_checks(catalogue, selection));
        let examined = self.interrupts.unless_caught(examine(&run, &policy, Asked::default())).await?;
        let (_, diagnosis) = examined.map_err(|error| FixError::Failed(error.to_string()))?;
        let is_obstacle =
            |finding: &&Finding| finding.severity == Severity::Error && NEXT_START.contains(&&*finding.check);
        let Some(obstacle) = diagnosis.all_findings().find(is_obstacle) else { return Ok(()) };
        Err(FixError::Refused(format!(
            "dockerd would not start again; first run `swarm-doctor fix {}`",
            obstacle.check
        )))
    }

    async fn answer(
        &self,
        plan: Plan,
        planned: Planned,
        name: Option<&str>,
        context: &FixContext<'_>,
    ) -> Expected<Answer> {
        let question = question(&plan, &context.here, name);
        loop {
            let answer = self.interrupts.unless_caught(self.console.ask(&question)).await?;
            match (answer.as_deref(), name) {
                (Some(answer), Some(name)) if answer == name => {
                    return Ok(Answer::Apply(Box::new(plan), planned));
                }
                (Some("y" | "yes"), None) => return Ok(Answer::Apply(Box::new(plan), planned)),
                (Some("n" | "no"), _) => return Ok(Answer::Skip),
                (Some("q" | "quit") | None, _) => return Ok(Answer::Quit),
                (Some("s" | "show"), _) => self.show_more(&plan, &planned),
                _ => self.console.lines(&help(name)),
            }
        }
    }

    /// The evidence, where backups go, and how to undo it.
    fn show_more(&self, plan: &Plan, planned: &Planned) {
        self.console.say(MessageKind::Plain, "Evidence:");
        self.console.lines(&plan.finding.evidence().iter().map(shown).collect::<Vec<_>>());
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

    /// Applies a plan, runs its check again, and rolls it back where the check still finds it.
    async fn apply(
        &self,
        plan: &Plan,
        mut planned: Planned,
        receipts: &Path,
        context: &FixContext<'_>,
        tally: &mut Tally,
    ) -> Expected<()> {
        let reporter = Reporter(self.console);
        let identity = context.ensure_same_engine().await?;
        let (check, subject) = plan.key();
        let title = plan.finding.remedy.as_ref().map(|remedy| remedy.title.to_string()).unwrap_or_default();
        let count = planned.operations.len();
        let begun = Begun::new(&check, &subject, &title, count, plan.is_shared(), identity, context);
        let mut receipt = Receipt::begin(receipts, begun, context.system)?;
        let applied = run::apply_all(&mut planned.operations, &mut receipt, context, &reporter).await;
        if applied.is_ok() && planned.operations.iter().any(Operation::cycles_engine) {
            self.wait_for_tasks(context, tally).await;
        }
        let outcome = match applied {
            Ok(()) => self.verified(plan, &planned.operations, &tally.resolved, context).await,
            Err(error) => Err(error),
        };
        let error = match outcome {
            Ok(outcome) => {
                receipt.close(outcome).await?;
                self.report(&with_lost_role(plan, context).await, outcome, &receipt, tally)?;
                show_aftermath(&receipt.record()?, receipts, context, self.console).await;
                return Ok(());
            }
            Err(error) => error,
        };
        tally.failed += 1;
        self.console.say(MessageKind::Bad, &format!("Failed: {error}"));
        let record = receipt.record()?;
        let is_final = record.irreversible(context).await.is_some();
        if is_final {
            show_aftermath(&record, receipts, context, self.console).await;
        }
        if let FixError::Interrupted(signal) = error
            && is_final
        {
            let what = format!(
                "interrupted by {signal}. {} was applied and cannot be rolled back; run swarm-doctor run --fix to check it",
                receipt.id
            );
            return Err(ExpectedError::interrupted(&what, signal.exit_code()));
        }
        self.console.say(MessageKind::Plain, "Rolling back.");
        let rolled_back = run::roll_back(&mut receipt, context, &reporter).await?;
        self.console.say(MessageKind::Plain, &format!("{}: {}", receipt.id, rolled_back.as_str()));
        match error {
            FixError::Interrupted(signal) => {
                let what = format!(
                    "interrupted by {signal}. {} is {}; run the same command again to continue",
                    receipt.id,
                    rolled_back.as_str()
                );
                Err(ExpectedError::interrupted(&what, signal.exit_code()))
            }
            _ => Ok(()),
        }
    }

    async fn wait_for_tasks(&self, context: &FixContext<'_>, tally: &mut Tally) {
        self.console.say(MessageKind::Plain, "Waiting for the tasks...");
        if let Some(outage) = workload::wait(context).await {
            self.console.say(MessageKind::Bad, &format!("So far, {outage}."));
        }
        tally.engine_cycled = Some(context.system.uptime());
    }

    fn report(
        &self,
        plan: &Plan,
        outcome: Outcome,
        receipt: &Receipt<'_>,
        tally: &mut Tally,
    ) -> Expected<()> {
        let id = &receipt.id;
        let record = receipt.record()?;
        let undo = if record.may_be_irreversible() {
            format!("It cannot be undone (receipt {id}).")
        } else if record.needs_no_undo() {
            format!("Nothing to undo (receipt {id}).")
        } else {
            tally.undoable = Some(id.clone());
            format!("Undo: swarm-doctor undo {id}")
        };
        let result = match outcome {
            Outcome::DoneHere => "Done on this node. The other nodes still need their steps.",
            _ if !plan.open_steps().is_empty() => {
                "The check passes now, but the steps by hand are still open."
            }
            _ => "Fixed.",
        };
        self.console.say(MessageKind::Good, &format!("{result} {undo}"));
        tally.applied.push(plan.clone());
        if outcome == Outcome::Fixed {
            tally.resolved.insert(plan.key());
            tally
                .earlier
                .retain(|old| old.check != plan.finding.check || old.subject != plan.finding.subject);
        }
        Ok(())
    }

    /// Runs the check again until it no longer finds it, as long as the operations may take to show. What earlier fixes
    /// resolved has to stay away as well.
    async fn verified(
        &self,
        plan: &Plan,
        operations: &[Operation],
        resolved: &BTreeSet<(String, String)>,
        context: &FixContext<'_>,
    ) -> Result<Outcome> {
        if plan.is_shared() {
            // This part alone cannot resolve the finding.
            return Ok(Outcome::DoneHere);
        }
        let limit = operations.iter().map(Operation::settles_within).max().unwrap_or_default();
        match self.verify(&plan.key(), resolved, self.policy, limit, context).await? {
            Verification::Fixed => Ok(Outcome::Fixed),
            Verification::StillFound(why) | Verification::Unknown(why) => Err(FixError::Failed(why)),
        }
    }

    /// What the check says by the end of the limit, or once it no longer finds it.
    async fn verify(
        &self,
        (check, subject): &(String, String),
        resolved: &BTreeSet<(String, String)>,
        policy: &Policy,
        limit: Duration,
        context: &FixContext<'_>,
    ) -> Result<Verification> {
        self.console.say(MessageKind::Plain, "Checking again...");
        let deadline = context.system.uptime() + limit;
        loop {
            let work = examine(self.run, policy, Asked::default());
            let (_, diagnosis) = self
                .interrupts
                .unless_caught(work)
                .await?
                .map_err(|error| FixError::Failed(error.to_string()))?;
            let verification = match verification(check, subject, &diagnosis) {
                Verification::Fixed => returned(resolved, &diagnosis).unwrap_or(Verification::Fixed),
                other => other,
            };
            let is_too_early = matches!(verification, Verification::Unknown(_)) && diagnosis.is_starting();
            let deadline = if is_too_early { deadline + STARTING_GRACE } else { deadline };
            if verification == Verification::Fixed || context.system.uptime() >= deadline {
                return Ok(verification);
            }
            self.interrupts.unless_caught(context.system.sleep(PAUSE)).await?;
        }
    }

    /// Closes what earlier fixes left open; whether there was something.
    async fn recover(&self, receipts: &Path, context: &FixContext<'_>, tally: &mut Tally) -> Expected<bool> {
        let mut open = Vec::new();
        for (_, record) in journal::records(receipts, context.system)? {
            let record = record?;
            if record.outcome.is_none() {
                open.push(record);
            }
        }
        for record in &open {
            self.recover_one(receipts, record, context, tally).await?;
        }
        Ok(!open.is_empty())
    }

    async fn recover_one(
        &self,
        receipts: &Path,
        record: &Record,
        context: &FixContext<'_>,
        tally: &mut Tally,
    ) -> Expected<()> {
        let id = &record.id;
        self.console.say(MessageKind::Bad, &format!("An earlier fix was interrupted: {id}"));
        run::ensure_same_host(record, context).await?;
        let reporter = Reporter(self.console);
        let cycles_engine = record.steps.iter().any(|step| step.operation.cycles_engine());
        if let Interrupted::RolledBack(outcome) = run::recover(receipts, record, context, &reporter).await? {
            if cycles_engine {
                tally.engine_cycled = Some(context.system.uptime());
            }
            self.console.say(MessageKind::Plain, &format!("{id}: {}", outcome.as_str()));
            return Ok(());
        }
        if cycles_engine {
            self.wait_for_tasks(context, tally).await;
        }
        // The check of that fix runs, whichever checks are selected now.
        let policy = self.policy.clone().for_one();
        let begun = &record.begun;
        let final_step = record.irreversible(context).await.is_some();
        let verification = if begun.shared {
            Verification::Unknown(String::new())
        } else {
            let key = (begun.check.clone(), begun.subject.clone());
            self.verify(&key, &BTreeSet::new(), &policy, SETTLES, context).await?
        };
        let outcome = match verification {
            Verification::Fixed => Outcome::Fixed,
            Verification::Unknown(_) if begun.shared => Outcome::DoneHere,
            Verification::Unknown(_) => Outcome::Unverified,
            Verification::StillFound(_) if final_step => Outcome::NotFixed,
            Verification::StillFound(_) => {
                let mut receipt = Receipt::resume(receipts, id, context.system)?;
                let outcome = run::roll_back(&mut receipt, context, &reporter).await?;
                self.console.say(MessageKind::Plain, &format!("{id}: {}", outcome.as_str()));
                return Ok(());
            }
        };
        run::close(receipts, record, outcome, context).await?;
        self.console.say(MessageKind::Plain, &format!("{id}: {}", outcome.as_str()));
        show_aftermath(record, receipts, context, self.console).await;
        Ok(())
    }

    /// The diagnosis once it finds nothing new and new tasks had the time to fail like the old ones, or after some time.
    async fn settled(
        &self,
        familiar: &BTreeSet<(String, String)>,
        tally: &Tally,
        context: &FixContext<'_>,
    ) -> Expected<Diagnosis> {
        let deadline = context.system.uptime() + SETTLES;
        loop {
            let diagnosis = self.after_start(context).await?;
            let plans = Plan::all(&diagnosis, &context.here);
            let known = plans.iter().all(|plan| familiar.contains(&plan.key()));
            let now = context.system.uptime();
            let may_return = tally.engine_cycled.is_some_and(|since| now < since + WARMS_UP)
                && vanished(&tally.earlier, &diagnosis)
                    .iter()
                    .any(|old| matches!(old.subject, Subject::Service(_)));
            if !may_return && (known || now >= deadline) {
                return Ok(diagnosis);
            }
            self.interrupts.unless_caught(context.system.sleep(PAUSE)).await?;
        }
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

/// The plan with a promotion left to do, if a manager was given the token of a worker.
async fn with_lost_role(plan: &Plan, context: &FixContext<'_>) -> Plan {
    let mut plan = plan.clone();
    if plan.here.iter().any(|step| matches!(step, Step::Join { manager: true, .. }))
        && let Ok(info) = context.get("/info").await
        && info["Swarm"]["ControlAvailable"] == false
        && let Some(id) = info["Swarm"]["NodeID"].as_str()
    {
        plan.rest.push(promote_again(&context.here, id));
    }
    plan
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
pub(super) async fn confirmed(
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
