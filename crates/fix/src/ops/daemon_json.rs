//! Runs `dockerd --validate` before and after daemon.json is changed, because the installed engine knows its options best.

use crate::context::FixContext;
use crate::error::{CommandFailure, FixError, Result};
use serde_json::{Value, json};
use std::collections::BTreeSet;
use std::path::Path;
use std::time::Duration;

/// The time limit of `dockerd --validate`.
const VALIDATION_TIMEOUT: Duration = Duration::from_secs(30);
/// A temporary file beside the journal, for validating a single key.
const ONE_KEY: &str = "one-key.json";

/// The assumptions behind a change of daemon.json that dockerd has to confirm.
#[derive(Clone, Debug, Default, PartialEq)]
pub(super) struct Validation {
    /// The keys that are changed because dockerd is believed to reject them.
    pub(super) rejected_keys: BTreeSet<String>,
}

/// The result of `dockerd --validate`.
#[derive(Debug, PartialEq)]
enum Verdict {
    Accepted,
    Rejected(String),
    /// dockerd is not among the programs of the system, or is older than 23.0.
    Unavailable,
}

impl Validation {
    /// Calls `write`, unless dockerd accepts a key that it is believed to reject.
    ///
    /// # Errors
    /// Also if dockerd rejects the new file, although it accepted the old one or the change was meant to make it valid.
    pub(super) fn write_validated(
        &self,
        write: impl FnOnce() -> Result<()>,
        path: &Path,
        receipt_dir: &Path,
        context: &FixContext<'_>,
    ) -> Result<()> {
        let old = context.system.read(path)?;
        // dockerd starts without a daemon.json, but `--validate` would reject the missing file.
        let before = if old.is_some() {
            validate(path, context)?
        } else {
            Verdict::Accepted
        };
        if before == Verdict::Unavailable {
            return write();
        }

        let old_options: Value =
            serde_json::from_slice(&old.unwrap_or_default()).unwrap_or_default();
        self.ensure_keys_are_rejected(&old_options, path, receipt_dir, context)?;
        write()?;

        let is_meant_to_make_valid = !self.rejected_keys.is_empty();
        let must_be_valid = before == Verdict::Accepted || is_meant_to_make_valid;
        match validate(path, context)? {
            Verdict::Rejected(message) if must_be_valid => Err(FixError::Failed(format!(
                "dockerd --validate rejects the changed file: {message}"
            ))),
            // If the old file was already rejected, its other errors have their own findings.
            _ => Ok(()),
        }
    }

    /// Validates each key alone, because dockerd names only the first kind of error in a file.
    fn ensure_keys_are_rejected(
        &self,
        options: &Value,
        path: &Path,
        receipt_dir: &Path,
        context: &FixContext<'_>,
    ) -> Result<()> {
        for key in &self.rejected_keys {
            if let Some(value) = options.get(key)
                && validate_alone(key, value, receipt_dir, context)? == Verdict::Accepted
            {
                return Err(FixError::Refused(format!(
                    "dockerd --validate accepts \"{key}\", so the finding is wrong about it; {} is not changed",
                    path.display()
                )));
            }
        }
        Ok(())
    }
}

fn validate_alone(
    key: &str,
    value: &Value,
    receipt_dir: &Path,
    context: &FixContext<'_>,
) -> Result<Verdict> {
    let path = receipt_dir.join(ONE_KEY);
    context
        .system
        .create(&path, json!({ key: value }).to_string().as_bytes())?;
    let verdict = validate(&path, context);
    context.system.remove_file(&path)?;
    verdict
}

fn validate(path: &Path, context: &FixContext<'_>) -> Result<Verdict> {
    let argv = [
        "dockerd",
        "--validate",
        "--config-file",
        &path.to_string_lossy(),
    ]
    .map(str::to_owned);

    match context.system.run(&argv, VALIDATION_TIMEOUT) {
        Ok(_) => Ok(Verdict::Accepted),
        Err(FixError::Command {
            failure: CommandFailure::Start(_),
            ..
        }) => Ok(Verdict::Unavailable),
        // Only an exit status is a verdict. A dockerd that a signal has killed has none.
        Err(FixError::Command {
            failure:
                CommandFailure::Exit {
                    status: Some(_),
                    output,
                },
            ..
        }) => {
            let is_too_old = output.contains("unknown flag: --validate");
            Ok(if is_too_old {
                Verdict::Unavailable
            } else {
                Verdict::Rejected(output)
            })
        }
        Err(error) => Err(error),
    }
}
