//! `matrix`, `collect` and `diff`: the commands that show, save or compare facts.

use super::{block_on_interruptibly, print};
use crate::cli::{Collect, Diff, Layout, Matrix, Scope};
use crate::cli::{CollectCommand, Coverage};
use crate::report;
use std::io;
use std::path::Path;
use swarm_diagnosis::diff::{self as difference, Portraits};
use swarm_diagnosis::judge::Diagnosis;
use swarm_diagnosis::policy::{Policy, Selection};
use swarm_examine::request::ExtraFacts;
use swarm_examine::{Inquiry, fleet};
use swarm_facts::bundle::Bundle;
use swarm_rules::Catalogue;
use swarm_terminal::error::{ExpectedError, notice};
use swarm_terminal::exit::ExitCode;
use swarm_terminal::{Progress, Terminal};

pub(super) fn print_matrix(matrix: &Matrix) -> Result<ExitCode, ExpectedError> {
    let output = &matrix.output;
    block_on_interruptibly(async {
        let paths = swarm_examine::matrix(matrix).await?;
        print(|out| match (paths.as_slice(), output.format) {
            ([one], Layout::Json) => report::matrix_json(one, out),
            ([one], Layout::Table) => report::matrix(one, Terminal::stdout(output.color), out),
            (all, Layout::Json) => report::matrices_json(all, out),
            (all, Layout::Table) => report::matrices(all, Terminal::stdout(output.color), out),
        })?;
        Ok(swarm_diagnosis::matrix::exit_code(&paths))
    })
}

pub(super) fn collect(command: &CollectCommand) -> Result<ExitCode, ExpectedError> {
    let collect = &command.collect;
    // A preflight on another host uses this hidden option to list the secrets and configs.
    if command.stored_objects {
        return block_on_interruptibly(async {
            let listed = fleet::stored_objects_as_json(&collect.source).await?;
            print(|out| out.write_all(listed.as_bytes()))
        });
    }

    let scope = Scope {
        source: collect.source.clone(),
        fleet: collect.fleet.clone(),
        bundle: Vec::new(),
    };
    let inquiry = Inquiry {
        asked: ExtraFacts {
            clocks: collect.clocks,
            ..ExtraFacts::default()
        },
        log_lines: collect.log_lines,
        shows_progress: true,
        ..Inquiry::of(scope)
    };
    if collect.fleet.all_nodes {
        block_on_interruptibly(collect_all_nodes(inquiry, &collect.file))
    } else {
        block_on_interruptibly(collect_one_host(inquiry, command))
    }
}

async fn collect_one_host(
    inquiry: Inquiry<'_>,
    command: &CollectCommand,
) -> Result<ExitCode, ExpectedError> {
    let collect = &command.collect;

    let coverage = Coverage {
        api_only: command.api_only,
        ..Coverage::default()
    };
    let policy = installed_checks()?.covering(coverage);

    let mut bundle = inquiry.bundle_of_one_host(&policy).await?;
    if let Some(lines) = collect.log_lines {
        swarm_bundle::shorten_logs(&mut bundle, lines);
    }
    // A run on another node cannot read this host's receipts, so the bundle names the interrupted fixes. With `--api-only`,
    // nothing is read from the host.
    if collect.for_run && !command.api_only {
        swarm_fix::note_interrupted_fixes(&mut bundle, &collect.source);
    }
    // This drops the artifacts that exceed the size limits of a bundle.
    swarm_bundle::fit(&mut bundle);
    if collect.anonymize {
        bundle = swarm_bundle::Pseudonyms::of(&bundle).bundle(bundle);
    }

    write_bundle(&bundle, collect)?;
    Ok(ExitCode::Healthy)
}

/// The user's rules are loaded because a bundle also keeps the answers of check programs.
fn installed_checks() -> Result<Policy, ExpectedError> {
    Ok(Policy::of_checks(
        Catalogue::load(&[])?,
        Selection::default(),
    ))
}

fn write_bundle(bundle: &Bundle, collect: &Collect) -> Result<(), ExpectedError> {
    if !is_stdout(&collect.file) {
        return swarm_bundle::write(bundle, &collect.file);
    }

    let stdout = io::stdout().lock();
    let written = if collect.for_run {
        swarm_bundle::send_to(bundle, stdout)
    } else {
        swarm_bundle::write_to(bundle, stdout)
    };
    written
        .map_err(|error| ExpectedError::usage(format!("cannot write to standard output: {error}")))
}

/// Saves the bundles of all nodes as one. A node that is missing makes the exit code unknown.
async fn collect_all_nodes(inquiry: Inquiry<'_>, file: &Path) -> Result<ExitCode, ExpectedError> {
    if is_stdout(file) {
        return Err(ExpectedError::usage(
            "--all-nodes needs a file for the bundles, not standard output",
        ));
    }

    let inquiry = Inquiry {
        save: Some(file),
        ..inquiry
    };
    let record = inquiry.record(&installed_checks()?).await?;

    for missing in &record.missing {
        notice(&format!("not examined: {missing}"));
    }
    Ok(if record.missing.is_empty() {
        ExitCode::Healthy
    } else {
        ExitCode::Unknown
    })
}

fn is_stdout(path: &Path) -> bool {
    path == Path::new("-")
}

/// The facts in a bundle that `diff` compares, and what they show.
async fn side_of(path: &Path) -> Result<(Portraits, Diagnosis), ExpectedError> {
    let inquiry = Inquiry::of(Scope {
        bundle: vec![path.to_owned()],
        ..Scope::default()
    });
    let examined = inquiry.examine(&Policy::default()).await?;
    Ok((Portraits::read(path)?, examined.examination.diagnosis))
}

pub(super) async fn print_diff(diff: &Diff) -> Result<ExitCode, ExpectedError> {
    let progress = Progress::start(diff.output.format == Layout::Table, "comparing");
    let (before, after) = (side_of(&diff.before).await?, side_of(&diff.after).await?);
    let difference = difference::of(&before, &after)
        .ok_or_else(|| ExpectedError::usage("the bundle contains no node"))?;
    drop(progress);
    print(|out| match diff.output.format {
        Layout::Json => report::difference_json(&difference, out),
        Layout::Table => report::difference(&difference, Terminal::stdout(diff.output.color), out),
    })
}
