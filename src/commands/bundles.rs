//! Commands on facts: matrix, collect, diff.

use super::{block_on_interruptibly, print};
use crate::cli::{Collect, Diff, Layout, Matrix};
use crate::cli::{CollectCommand, Coverage};
use crate::report::{self, Progress};
use std::io;
use std::path::Path;
use swarm_diagnosis::diff as difference;
use swarm_diagnosis::policy::{Policy, Selection};
use swarm_examine::fleet;
use swarm_examine::request::ExtraFacts;
use swarm_rules::Catalogue;
use swarm_terminal::Terminal;
use swarm_terminal::error::{ExpectedError, notice};
use swarm_terminal::exit::ExitCode;

pub(super) fn matrix(matrix: &Matrix) -> Result<ExitCode, ExpectedError> {
    let output = &matrix.output;
    block_on_interruptibly(async {
        // Of several nodes each one has its progress.
        let one = output.format == Layout::Table && !matrix.fleet.all_nodes;
        let progress = Progress::start(one, "testing the paths to other nodes");
        let paths = swarm_examine::matrix(matrix).await;
        drop(progress);
        let paths = paths?;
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
    if command.stored_objects {
        return block_on_interruptibly(async {
            let listed = fleet::stored_objects_as_json(&collect.source).await?;
            print(|out| out.write_all(listed.as_bytes()))
        });
    }

    let coverage = Coverage {
        api_only: command.api_only,
        ..Coverage::default()
    };
    let asked = ExtraFacts {
        clocks: collect.clocks || collect.fleet.all_nodes,
        ..ExtraFacts::default()
    };
    block_on_interruptibly(async {
        if collect.fleet.all_nodes {
            return collect_all(collect, asked).await;
        }
        // The answers of programs that are checks are facts, too.
        let policy =
            Policy::of_checks(Catalogue::load(&[])?, Selection::default()).covering(coverage);
        let progress = Progress::start(true, "collecting");
        let collected = fleet::collect(&collect.source, &policy, asked).await;
        drop(progress);
        let mut collected = collected?;
        if let Some(lines) = collect.log_lines {
            swarm_bundle::shorten_logs(&mut collected, lines);
        }
        if collect.for_run && !command.api_only {
            swarm_fix::note_interrupted_fixes(&mut collected, &collect.source);
        }
        swarm_bundle::fit(&mut collected);
        if collect.anonymize {
            collected = swarm_bundle::Pseudonyms::of(&collected).bundle(collected);
        }
        if is_stdout(&collect.file) {
            let write = if collect.for_run {
                swarm_bundle::send_to
            } else {
                swarm_bundle::write_to
            };
            write(&collected, io::stdout().lock()).map_err(|error| {
                ExpectedError::usage(format!("cannot write to standard output: {error}"))
            })?;
        } else {
            swarm_bundle::write(&collected, &collect.file)?;
        }
        Ok(ExitCode::Healthy)
    })
}

/// Saves the bundles of all nodes as one. A node that is missing makes the exit code unknown.
async fn collect_all(collect: &Collect, asked: ExtraFacts) -> Result<ExitCode, ExpectedError> {
    if is_stdout(&collect.file) {
        return Err(ExpectedError::usage(
            "--all-nodes needs a file for the bundles, not standard output",
        ));
    }
    let wanted = fleet::Wanted {
        save: Some(&collect.file),
        log_lines: collect.log_lines,
        progress: true,
    };
    let gathered = fleet::gather(&collect.source, &collect.fleet, asked, wanted).await?;
    gathered
        .missing
        .iter()
        .for_each(|missing| notice(&format!("not examined: {missing}")));
    Ok(if gathered.missing.is_empty() {
        ExitCode::Healthy
    } else {
        ExitCode::Unknown
    })
}

fn is_stdout(path: &Path) -> bool {
    path == Path::new("-")
}

pub(super) fn diff(diff: &Diff) -> Result<ExitCode, ExpectedError> {
    let difference = difference::of_files(&diff.before, &diff.after)?;
    print(|out| match diff.output.format {
        Layout::Json => report::difference_json(&difference, out),
        Layout::Table => report::difference(&difference, Terminal::stdout(diff.output.color), out),
    })
}
