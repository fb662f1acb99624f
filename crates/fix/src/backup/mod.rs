//! `backup` and `restore`: the swarm state of a manager as one file, and a new cluster from it.

mod archive;
mod freshness;
mod relocate;
mod restore;
mod save;

pub(crate) use relocate::relocate;
pub use restore::restore;
pub use save::save;

use super::error::Result;
use super::journal::{self, Outcome, Receipt, ReceiptHeader};
use super::lock::State;
use super::ops::{Operation, Planned, show_aftermath};
use super::system::real::RealSystem;
use super::{FixContext, Interrupts, run};
use crate::comeback;
use crate::consent::ask_at_terminal;
use crate::decision::{Assessment, Clearance, Cleared, Preview, Terms};
use crate::error::FixError;
use serde_json::{Value, json};
use std::io::{self, ErrorKind};
use std::path::Path;
use swarm_collect::{self, Session};
use swarm_examine::request::{ExtraFacts, options};
use swarm_options::Source;
use swarm_terminal::error::ExpectedError;
use swarm_terminal::exit::ExitCode;
use swarm_terminal::{Console, MessageKind};

type Expected<T> = std::result::Result<T, ExpectedError>;

/// Runs `work` on the host of the engine. A signal ends it between two operations.
async fn on_this_host(
    source: &Source,
    work: impl AsyncFnOnce(FixContext<'_>) -> Expected<ExitCode>,
) -> Expected<ExitCode> {
    let interrupts = Interrupts::default();
    let system = RealSystem::new(options(source, ExtraFacts::default())?);
    if let Some(why) = super::System::foreign(&system) {
        return Err(ExpectedError::usage(format!(
            "it works only on the host of the engine, and {why}"
        )));
    }
    let work =
        async { work(FixContext::new(&system, system.hostname(), interrupts.clone()).await).await };
    interrupts
        .during(work)
        .await
        .map_err(|error| ExpectedError::usage(error.to_string()))?
}

/// What the engine says of itself. If it does not answer, only its data root: the named one, or the one in its settings.
async fn info(
    source: &Source,
    data_root: Option<&Path>,
    context: &FixContext<'_>,
) -> Expected<Value> {
    if let Ok(info) = context
        .interrupts
        .unless_caught(context.get("/info"))
        .await?
    {
        return Ok(info);
    }
    let root = match data_root {
        Some(named) => named
            .canonicalize()
            .map_err(|error| ExpectedError::file("open", named, &error))?,
        None => {
            swarm_collect::data_root(&Session::open(options(source, ExtraFacts::default())?).await)
                .await
        }
    };
    // The engine reports its data root with links resolved.
    Ok(json!({"DockerRootDir": root.canonicalize().unwrap_or(root).to_string_lossy()}))
}

/// Whether an error of a copy is about the disk that is written, and not about what is read.
fn is_unwritable(error: &io::Error) -> bool {
    matches!(
        error.kind(),
        ErrorKind::StorageFull | ErrorKind::QuotaExceeded | ErrorKind::ReadOnlyFilesystem
    )
}

/// Forecasts a plan, and shows both.
async fn show(
    title: &str,
    planned: &Planned,
    context: &FixContext<'_>,
    console: &Console,
) -> Result<Assessment> {
    let assessment = assess(planned, context).await?;
    console.say(MessageKind::Plain, &format!("{title}:"));
    crate::show::forecast(console, assessment.forecast());
    console.lines(
        &planned
            .operations
            .iter()
            .map(Operation::describe)
            .collect::<Vec<_>>(),
    );
    planned
        .notes
        .iter()
        .for_each(|note| console.say(MessageKind::Plain, note));
    Ok(assessment)
}

async fn assess(planned: &Planned, context: &FixContext<'_>) -> Result<Assessment> {
    Assessment::of_this_host(&Preview::new(planned, context).await?, context).await
}

/// Fails unless the command line or the person at the terminal agrees.
pub(crate) async fn agree(
    assessment: Assessment,
    terms: &Terms<'_>,
    hint: &str,
    context: &FixContext<'_>,
    console: &Console,
) -> Result<Clearance> {
    let ask =
        async |name: Option<&str>| ask_at_terminal("Do this", name, hint, context, console).await;
    assessment
        .decide(terms, ask)
        .await
        .map_err(|error| match error {
            FixError::Interrupted(_) => error,
            why => FixError::Refused(format!("nothing was changed: {why}")),
        })
}

/// Brings each fix that was interrupted into its old or its new state.
async fn recover(state: &State, context: &FixContext<'_>, console: &Console) -> Result<()> {
    for (id, record) in journal::records(&state.receipts, context.system)? {
        let Some(record) = Some(record?).filter(|record| record.outcome.is_none()) else {
            continue;
        };
        console.say(
            MessageKind::Bad,
            &format!("An earlier change was interrupted: {id}"),
        );
        run::ensure_same_host(&record, context).await?;
        if run::recover(&state.receipts, &record, context, console).await?
            == run::Interrupted::ToVerify
        {
            run::close(&state.receipts, &record, Outcome::Unverified, context).await?;
            show_aftermath(&record, &state.receipts, context, console).await;
        }
    }
    Ok(())
}

/// Applies operations through the journal, and rolls them back where one fails. `containers` are those that the caller has stopped.
async fn apply<'a>(
    (command, title): (&str, &str),
    planned: &Cleared<Planned>,
    mut containers: Vec<String>,
    state: &State,
    context: &FixContext<'a>,
    console: &Console,
) -> Expected<Receipt<'a>> {
    let (count, identity) = (planned.operations.len(), context.system.identity().await);
    let begun = ReceiptHeader::new(
        command,
        context.here.as_str(),
        title,
        count,
        false,
        identity,
        context,
    );
    containers.extend(comeback::plain_containers(&planned.operations, context).await);
    let mut receipt = Receipt::begin(
        &state.receipts,
        ReceiptHeader {
            containers,
            ..begun
        },
        context.system,
    )?;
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
