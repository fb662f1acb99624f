//! `backup` saves the swarm state of a manager in one file, and `restore` creates a new cluster from that file.

mod archive;
mod freshness;
mod relocate;
mod restore;
mod save;

pub(crate) use relocate::relocate;
pub use restore::restore;
pub use save::save;

use crate::after_new_cluster::show_way_back;
use crate::after_restart;
use crate::context::FixContext;
use crate::decision::{Approval, Approved, Assessment, ConsentTerms, PlanForecast, Preview};
use crate::error::{Expected, FixError, Result};
use crate::journal::{self, Outcome, Receipt, ReceiptHeader};
use crate::lock::StateLock;
use crate::ops::{Operation, PlannedOperations};
use crate::permission::ask_at_terminal;
use crate::run;
use crate::show;
use crate::signals::Interrupts;
use crate::system::System as _;
use crate::system::real::RealSystem;
use serde_json::{Value, json};
use std::io::{self, ErrorKind};
use std::path::Path;
use swarm_collect::{self, Session};
use swarm_examine::request::{ExtraFacts, options};
use swarm_options::Source;
use swarm_terminal::error::ExpectedError;
use swarm_terminal::exit::ExitCode;
use swarm_terminal::{Console, MessageKind};

/// Runs `work` on the host of the engine. A signal ends it between two operations.
async fn on_this_host(
    source: &Source,
    work: impl AsyncFnOnce(FixContext<'_>) -> Expected<ExitCode>,
) -> Expected<ExitCode> {
    let interrupts = Interrupts::default();
    let system = RealSystem::new(options(source, ExtraFacts::default())?);
    if let Some(why) = system.foreign() {
        return Err(ExpectedError::usage(format!(
            "it works only on the host of the engine, and {why}"
        )));
    }

    let work = async {
        let context = FixContext::new(&system, system.hostname(), interrupts.clone()).await;
        work(context).await
    };
    interrupts
        .during(work)
        .await
        .map_err(|error| ExpectedError::usage(error.to_string()))?
}

/// The engine's `/info`. If the engine is down, the result has only the data root, from `--data-root` or from dockerd's settings.
async fn engine_info(
    source: &Source,
    data_root: Option<&Path>,
    context: &FixContext<'_>,
) -> Expected<Value> {
    if let Ok(info) = context
        .interrupts
        .unless_interrupted(context.get("/info"))
        .await?
    {
        return Ok(info);
    }

    let root = match data_root {
        Some(named) => named
            .canonicalize()
            .map_err(|error| ExpectedError::file("open", named, &error))?,
        None => {
            let session = Session::open(options(source, ExtraFacts::default())?).await;
            swarm_collect::data_root(&session).await
        }
    };
    // The engine reports its data root with links resolved.
    Ok(json!({"DockerRootDir": root.canonicalize().unwrap_or(root).to_string_lossy()}))
}

/// Whether a copy failed because of its target disk, rather than its source.
fn is_unwritable(error: &io::Error) -> bool {
    matches!(
        error.kind(),
        ErrorKind::StorageFull | ErrorKind::QuotaExceeded | ErrorKind::ReadOnlyFilesystem
    )
}

/// Prints a plan with its forecast.
fn show_plan(title: &str, assessment: &Assessment, planned: &PlannedOperations, console: &Console) {
    console.say(MessageKind::Plain, &format!("{title}:"));
    show::forecast(console, assessment.forecast());
    let operations: Vec<_> = planned.operations.iter().map(Operation::describe).collect();
    console.lines(&operations);
    for note in &planned.notes {
        console.say(MessageKind::Plain, note);
    }
}

async fn forecast(planned: &PlannedOperations, context: &FixContext<'_>) -> Result<PlanForecast> {
    PlanForecast::of_this_host(&Preview::new(planned, context).await?, context).await
}

/// Fails unless the command line or the person at the terminal agrees.
pub(crate) async fn agree(
    assessment: Assessment,
    terms: &ConsentTerms<'_>,
    hint: &str,
    context: &FixContext<'_>,
    console: &Console,
) -> Result<Approval> {
    let ask = async |name: Option<&str>| {
        ask_at_terminal("Do this", terms.node, name, hint, context, console).await
    };
    assessment
        .decide(terms, ask)
        .await
        .map_err(|error| match error {
            FixError::Interrupted(_) => error,
            why => FixError::Refused(format!("nothing was changed: {why}")),
        })
}

/// Finishes or rolls back each interrupted fix.
async fn recover_interrupted(
    lock: &StateLock,
    context: &FixContext<'_>,
    console: &Console,
) -> Result<()> {
    for (id, record) in journal::records(&lock.receipts, context.system)? {
        let record = record?;
        // Only an interrupted fix has no outcome.
        if record.outcome.is_some() {
            continue;
        }

        console.say(
            MessageKind::Bad,
            &format!("An earlier change was interrupted: {id}"),
        );
        run::ensure_same_host(&record, context).await?;
        let recovered = run::recover(&lock.receipts, &record, context, console).await?;
        // The change stays in place. A backup or restore runs no checks, so it cannot verify that change.
        if recovered == run::Interrupted::ToVerify {
            run::close(&lock.receipts, &record, Outcome::Unverified, context).await?;
            show_way_back(&record, &lock.receipts, context, console).await;
        }
    }
    Ok(())
}

/// Applies operations through the journal, and rolls them back if one fails. `stopped_containers` are the plain
/// containers that the caller has already stopped, and that have to be started again.
async fn apply<'a>(
    command: &str,
    title: &str,
    planned: &Approved<PlannedOperations>,
    mut stopped_containers: Vec<String>,
    lock: &StateLock,
    context: &FixContext<'a>,
    console: &Console,
) -> Expected<Receipt<'a>> {
    let operation_count = planned.operations.len();
    let identity = context.system.identity().await;
    let mut header = ReceiptHeader::new(
        command,
        context.here.as_str(),
        title,
        operation_count,
        identity,
        context,
    );
    stopped_containers.extend(after_restart::plain_containers(&planned.operations, context).await);
    header.containers = stopped_containers;
    let mut receipt = Receipt::begin(&lock.receipts, header, context.system)?;

    let applied = run::apply_all(planned, &mut receipt, context, console).await;
    if let Err(error) = applied.and(context.ensure_not_interrupted().await) {
        console.say(MessageKind::Bad, &format!("Failed: {error}. Rolling back."));
        let outcome = run::roll_back(&mut receipt, context, console).await?;
        let ending = format!("{} is {}", receipt.id, outcome.as_str());
        return Err(match context.interrupts.caught() {
            Some(signal) => ExpectedError::interrupted(
                &format!("interrupted by {signal}; {ending}"),
                signal.exit_code(),
            ),
            None => ExpectedError::refused(ending),
        });
    }

    receipt.close(Outcome::Fixed).await?;
    Ok(receipt)
}
