//! Fixing: remedies are applied one after the other, the root cause first.
//!
//! Each plan is forecast, and only a [`decision`] on that forecast lets it be applied.
//! Nothing is done that was not shown, allowed and recorded before. A problem counts as fixed only where a new examination
//! does not find it, and sees the vitals hold that it had broken.

pub mod backup;
mod comeback;
mod comparison;
mod consent;
mod conversation;
pub mod decision;
pub mod error;
mod goal;
mod interrupted;
mod job;
mod journal;
pub mod lasting;
mod lock;
mod moved_tags;
mod ops;
mod order;
mod plan;
mod preview;
mod problem;
mod raft;
mod replay;
mod restart;
mod run;
mod script;
pub mod sequence;
mod session;
pub mod show;
mod signals;
pub mod spec;
pub mod stack_file;
pub mod system;
mod temporary;
mod undo;
mod unsettled;
mod work;
mod workload;

pub use interrupted::{interrupted_fixes, interrupted_fixes_on, note_interrupted_fixes};
pub use order::{serve_order, serve_preview};
pub use plan::Plan;
pub use replay::{HostRecord, Recording, replay};
pub use script::script;
pub use signals::{Interrupts, Signal};
pub use swarm_options::Level;
pub use temporary::temporary_fixes;

use consent::Permission;
use error::{FixError, Result};
use futures_util::future::LocalBoxFuture;
use hyper::Method;
use journal::Outcome;
use lock::State;
use serde_json::Value;
use session::{Session, StackFile, Stage};
use std::cell::OnceCell;
use std::collections::BTreeSet;
use std::io::IsTerminal as _;
use std::path::PathBuf;
use swarm_collect::Secret;
use swarm_diagnosis::judge::Diagnosis;
use swarm_diagnosis::policy::Policy;
use swarm_examine::request::{ExtraFacts, options};
use swarm_facts::{GapReason, NodeName};
use swarm_options::{Fixing, Receipts, Run, Source};
use swarm_terminal::error::ExpectedError;
use swarm_terminal::exit::ExitCode;
use swarm_terminal::{Console, MessageKind};
use system::real::RealSystem;
use system::{Identity, System};

/// What operations need to know beyond their own values.
pub struct FixContext<'a> {
    system: &'a dyn System,
    here: NodeName,
    cluster: Option<String>,
    identity: Identity,
    interrupts: Interrupts,
    /// The key that unlocks a manager.
    pub key: Option<Secret>,
    /// The token with which the node joins a swarm.
    pub token: Option<Secret>,
    /// The unlock key for a restart of this manager, once it is known to be right.
    restart_key: OnceCell<Secret>,
    manager: Option<String>,
    lost: Vec<String>,
    /// The hosts that were seen to be in no swarm.
    departed: Vec<std::net::IpAddr>,
    compare: Vec<PathBuf>,
    advertise: Option<String>,
    /// The services that had a task on this node before anything was changed; `None` if the engine was down.
    ran_here: Option<BTreeSet<String>>,
}

impl<'a> FixContext<'a> {
    /// On this host, with this engine.
    pub async fn new(system: &'a dyn System, here: NodeName, interrupts: Interrupts) -> Self {
        let identity = system.identity().await;
        let cluster = identity.cluster_id.clone().filter(|id| !id.is_empty());
        let mut context = Self {
            system,
            here,
            cluster,
            identity,
            interrupts,
            key: None,
            token: None,
            restart_key: OnceCell::new(),
            manager: None,
            lost: Vec::new(),
            departed: Vec::new(),
            compare: Vec::new(),
            advertise: None,
            ran_here: None,
        };
        if context.identity.node_id.is_some() {
            context.ran_here = workload::local_services(&context).await;
        }
        context
    }

    /// Binds the context to the engine as it was examined just now.
    async fn renew(&mut self, diagnosis: &Diagnosis) {
        self.identity = self.system.identity().await;
        self.cluster.clone_from(&diagnosis.header.cluster_id);
    }

    async fn get(&self, path: &str) -> Result<Value> {
        self.system.api(Method::GET, path, &Value::Null).await
    }

    /// The object at this path; `None` if the engine has none.
    async fn find(&self, path: &str) -> Result<Option<Value>> {
        match self.get(path).await {
            Err(FixError::Api {
                why: GapReason::Refused { status: 404, .. },
                ..
            }) => Ok(None),
            answer => answer.map(Some),
        }
    }

    async fn change(&self, method: Method, path: &str, body: &Value) -> Result<()> {
        self.system.api(method, path, body).await.map(drop)
    }

    /// Fails once a signal came.
    async fn ensure_not_interrupted(&self) -> Result<()> {
        // The signals are received while this task waits.
        tokio::task::yield_now().await;
        self.interrupts
            .caught()
            .map_or(Ok(()), |signal| Err(FixError::Interrupted(signal)))
    }

    /// Refuses where the engine is not the one that was examined.
    async fn ensure_same_engine(&self) -> Result<Identity> {
        let now = self.system.identity().await;
        let differs = |one: &Option<String>, other: &Option<String>| match (one, other) {
            (Some(one), Some(other)) => one != other,
            _ => false,
        };
        if now.boot_id != self.identity.boot_id
            || now.machine_id != self.identity.machine_id
            || differs(&now.node_id, &self.identity.node_id)
            || differs(&now.cluster_id, &self.identity.cluster_id)
        {
            return Err(FixError::Refused(
                "the engine is not the one that was examined; run it again".into(),
            ));
        }
        Ok(now)
    }
}

/// How a fix or an undo ended.
#[derive(Default)]
pub struct Ended {
    /// What is found afterwards; none of an undo.
    pub diagnosis: Option<Diagnosis>,
    /// The last lines.
    pub summary: String,
    /// The exit code; none where the diagnosis decides.
    pub exit: Option<ExitCode>,
    /// Whether a fix was tried, so that the summary takes the place of a healthy report.
    pub has_verdict: bool,
}

impl From<Signal> for FixError {
    fn from(signal: Signal) -> Self {
        Self::Interrupted(signal)
    }
}

impl From<Signal> for ExpectedError {
    fn from(signal: Signal) -> Self {
        FixError::from(signal).into()
    }
}

impl From<FixError> for ExpectedError {
    fn from(error: FixError) -> Self {
        match error {
            FixError::Interrupted(signal) => {
                let what = format!("interrupted by {signal}; nothing was being changed");
                Self::interrupted(&what, signal.exit_code())
            }
            error => Self::refused(error.to_string()),
        }
    }
}

/// What a run of `--fix` is about.
#[derive(Clone, Copy)]
pub enum Scope<'a> {
    /// Each root cause.
    Everything,
    /// The findings of the check with this id.
    Check(&'a str),
    /// The recovery of a swarm without a leader.
    NewCluster,
}

/// Fixes what can be fixed.
///
/// # Errors
/// Where nothing may be changed from here, or the journal cannot be read or written.
pub fn fix<'a>(
    run: &'a Run,
    fixing: &'a Fixing,
    allowed: Option<Level>,
    scope: Scope<'a>,
    policy: &'a Policy,
    console: &'a Console,
) -> LocalBoxFuture<'a, std::result::Result<Ended, ExpectedError>> {
    Box::pin(async move {
        let interrupts = Interrupts::default();
        let only = match scope {
            Scope::Everything => None,
            Scope::Check(check) => Some(check),
            Scope::NewCluster => Some(session::LOST_QUORUM),
        };
        let plans_only = fixing.dry_run || fixing.emit_script.is_some();
        let work = async {
            // The move of the only manager is made on that node, and its workers follow.
            if run.fleet.all_nodes
                && allowed == Some(Level::Destructive)
                && (fixing.yes || !std::io::stdin().is_terminal())
                && !matches!(scope, Scope::NewCluster)
                && fixing.advertise_addr.is_none()
                && fixing.confirm.is_empty()
            {
                let why = "a destructive fix must be run on its node; with --all-nodes use --fix=disruptive";
                return Err(ExpectedError::usage(why));
            }
            if !run.fleet.all_nodes && !plans_only {
                ensure_here(
                    !run.bundle.is_empty(),
                    &RealSystem::new(options(&run.source, ExtraFacts::default())?),
                )?;
            }
            if !plans_only {
                ensure_answerable(
                    fixing.yes,
                    "--fix=safe --yes applies what is safe, --fix=disruptive --yes also what restarts tasks or dockerd, and --dry-run shows it",
                )?;
            }
            let permission = Permission {
                yes: fixing.yes,
                level: allowed,
                confirm: &fixing.confirm,
            };
            let session = Session {
                run: run.clone(),
                may_offer_ssh: !run.fleet.all_nodes && only.is_none(),
                state: OnceCell::new(),
                unlock_key: OnceCell::new(),
                fixing,
                permission,
                only,
                forces_cluster: matches!(scope, Scope::NewCluster),
                stage: Stage::Live,
                policy,
                console,
                interrupts: interrupts.clone(),
                stack_file: real_stack_file(run)?,
            };
            Box::pin(session.run(plans_only)).await
        };
        interrupts
            .during(work)
            .await
            .map_err(|error| ExpectedError::usage(error.to_string()))?
    })
}

/// Reads the file of `--stack`. Refuses one that could not be edited, before anything is changed.
fn real_stack_file(run: &Run) -> std::result::Result<Option<StackFile>, ExpectedError> {
    let Some(given) = &run.stack_file else {
        return Ok(None);
    };
    let path = given
        .canonicalize()
        .map_err(|error| ExpectedError::file("read", given, &error))?;
    let refused = |why: &dyn std::fmt::Display| {
        ExpectedError::usage(format!("cannot edit {}: {why}", given.display()))
    };
    let content = RealSystem::of_files()
        .config(&path)
        .map_err(|error| ExpectedError::usage(error.to_string()))?;
    let text =
        String::from_utf8(content.unwrap_or_default()).map_err(|_| refused(&"it is not UTF-8"))?;
    stack_file::validate(&text).map_err(|obstacle| refused(&obstacle))?;
    Ok(Some(StackFile {
        path,
        text,
        origin: OnceCell::new(),
        confirmed: OnceCell::new(),
    }))
}

/// Refuses where changes of this process would not reach the host of the engine.
fn ensure_here(bundle: bool, system: &RealSystem) -> std::result::Result<(), ExpectedError> {
    let why = if bundle {
        Some("the facts come from a bundle".to_owned())
    } else {
        system.foreign()
    };
    match why {
        None => Ok(()),
        Some(why) => Err(ExpectedError::usage(format!(
            "only the host of the engine is changed, and {why}; run swarm-doctor there, or use --dry-run or \
             --emit-script FILE"
        ))),
    }
}

/// Refuses where a confirmation is needed and there is no terminal.
fn ensure_answerable(yes: bool, hint: &str) -> Result<()> {
    if yes || std::io::stdin().is_terminal() {
        return Ok(());
    }
    let why = format!(
        "standard input is not a terminal, so nothing can be confirmed. Nothing was changed; {hint}"
    );
    Err(FixError::Refused(why))
}

/// Undoes one fix. Where none is named, it offers the last one at a terminal, and otherwise lists the receipts.
///
/// # Errors
/// Where it is refused.
pub fn undo<'a>(
    receipt: Option<&'a str>,
    source: &'a Source,
    kept: &'a Receipts,
    confirmation: &'a swarm_options::Confirmation,
    console: &'a Console,
) -> LocalBoxFuture<'a, std::result::Result<Ended, ExpectedError>> {
    Box::pin(async move {
        let may_offer = receipt.is_none() && !confirmation.yes && std::io::stdin().is_terminal();
        let last = if may_offer { last_fix(kept)? } else { None };
        let Some(id) = receipt.or(last.as_deref()) else {
            let (lines, _) = history(kept)?;
            console.say(
                MessageKind::Plain,
                "Name the receipt to undo: swarm-doctor undo RECEIPT",
            );
            console.lines(&lines);
            return Ok(Ended {
                exit: Some(ExitCode::Usage),
                ..Ended::default()
            });
        };
        let interrupts = Interrupts::default();
        let work = async {
            let system = RealSystem::new(options(source, ExtraFacts::default())?);
            ensure_here(false, &system)?;
            let state = State::lock(&kept.state_dir)?;
            let context = FixContext::new(&system, system.hostname(), interrupts.clone()).await;
            undo_receipt(id, &state.receipts, confirmation, &context, console).await
        };
        interrupts
            .during(work)
            .await
            .map_err(|error| ExpectedError::usage(error.to_string()))?
    })
}

/// The newest receipt whose changes are still in place.
fn last_fix(kept: &Receipts) -> Result<Option<String>> {
    let records = journal::records(&kept.state_dir.join("receipts"), &RealSystem::of_files())?;
    let readable = records.into_iter().filter_map(|(_, record)| record.ok());
    let in_place = readable
        .filter(|record| record.outcome != Some(Outcome::RolledBack) && !record.needs_no_undo());
    Ok(in_place.map(|record| record.id).max())
}

/// Shows how a receipt would be undone, asks for consent, and undoes it. The caller holds the lock.
///
/// # Errors
/// Where it is refused.
pub async fn undo_receipt(
    id: &str,
    receipts: &std::path::Path,
    confirmation: &swarm_options::Confirmation,
    context: &FixContext<'_>,
    console: &Console,
) -> std::result::Result<Ended, ExpectedError> {
    let ended = |summary: String, exit| Ended {
        summary,
        exit: Some(exit),
        ..Ended::default()
    };
    let (record, level, lines, notes) = match undo::plan(receipts, id, context).await? {
        undo::Decision::Nothing(why) => return Ok(ended(why, ExitCode::Healthy)),
        undo::Decision::Ready {
            record,
            level,
            lines,
            notes,
        } => (record, level, lines, notes),
    };
    let assessment = undo::assess(receipts, &record, context).await?;

    let begun = &record.begun;
    console.say(
        MessageKind::Plain,
        &format!(
            "{id}: {} on {}: {}",
            begun.check, begun.subject, begun.title
        ),
    );
    console.say(MessageKind::Plain, "Undoing it brings that problem back:");
    console.lines(&lines);
    notes
        .iter()
        .for_each(|note| console.say(MessageKind::Plain, note));
    show::forecast(console, assessment.forecast());

    let Some(cleared) =
        undo::decide(assessment, *record, level, confirmation, context, console).await?
    else {
        return Ok(ended("Nothing was changed.".into(), ExitCode::Refused));
    };
    let outcome = undo::apply(receipts, &cleared, context, console).await?;
    if outcome != Outcome::RolledBack {
        return Ok(ended(
            format!("{id} is only partly undone."),
            ExitCode::Refused,
        ));
    }
    let restored = lines.len();
    Ok(ended(
        format!("Undone: {restored} of {restored} operations of {id}."),
        ExitCode::Healthy,
    ))
}

/// One line for each receipt, and whether all could be read.
///
/// # Errors
/// Where the directory cannot be read.
pub fn history(kept: &Receipts) -> std::result::Result<(Vec<String>, bool), ExpectedError> {
    let system = RealSystem::of_files();
    let directory = kept.state_dir.join("receipts");
    let records = journal::records(&directory, &system)?;
    if records.is_empty() {
        return Ok((
            vec![format!(
                "No fixes are recorded in {}.",
                kept.state_dir.display()
            )],
            true,
        ));
    }
    let readable = records.iter().all(|(_, record)| record.is_ok());
    let line = |(id, record): &(String, Result<journal::Record>)| match record {
        Ok(record) => {
            let outcome = record.outcome.map_or("interrupted", Outcome::as_str);
            let undo = match record.outcome {
                Some(
                    Outcome::Fixed | Outcome::DoneHere | Outcome::Unverified | Outcome::NotFixed,
                ) => {
                    if record.may_be_irreversible() {
                        ", cannot be undone"
                    } else if record.needs_no_undo() {
                        ", nothing to undo"
                    } else {
                        ""
                    }
                }
                _ => "",
            };
            let begun = &record.begun;
            let mut shown = begun.shown.changes.clone();
            shown.extend(lasting::limit(&begun.shown.expiries).map(str::to_owned));
            let shown = if shown.is_empty() {
                String::new()
            } else {
                format!(" ({})", shown.join("; "))
            };
            format!(
                "{id}  {outcome}{undo}  {} on {}: {}{shown}",
                begun.check, begun.subject, begun.title
            )
        }
        Err(error) => format!("{id}  damaged  {error}"),
    };
    Ok((records.iter().map(line).collect(), readable))
}
