//! Asking `dockerd --validate` before and after daemon.json is changed: the installed engine knows its options better than the
//! table of the doctor.

use crate::FixContext;
use crate::error::{CommandFailure, FixError, Result};
use serde_json::{Value, json};
use std::collections::BTreeSet;
use std::path::Path;
use std::time::Duration;

/// The time limit of `dockerd --validate`.
const VALIDATION_TIMEOUT: Duration = Duration::from_secs(30);
/// A file with one key, beside the journal.
const ONE_KEY: &str = "one-key.json";

/// What dockerd has to confirm about a change of daemon.json.
#[derive(Clone, Debug, Default, PartialEq)]
pub(super) struct Validation {
    /// The keys that are changed because dockerd is believed to reject them.
    pub(super) rejected_keys: BTreeSet<String>,
}

/// What dockerd says about a file.
#[derive(Debug, PartialEq)]
enum Verdict {
    Accepted,
    /// With its message.
    Rejected(String),
    /// dockerd is not among the programs of the system, or is older than 23.0.
    Unavailable,
}

impl Validation {
    /// Calls `write`, unless dockerd accepts a key that it is believed to reject. `saved` is the directory of the receipt.
    ///
    /// # Errors
    /// Also where dockerd rejects the written file, and either accepted the old one or was to accept the new one.
    pub(super) fn around(
        &self,
        write: impl FnOnce() -> Result<()>,
        path: &Path,
        saved: &Path,
        context: &FixContext<'_>,
    ) -> Result<()> {
        let old = context.system.read(path)?;
        // dockerd rejects a missing file that is named by a flag, and starts without one.
        let before = if old.is_some() {
            validate(path, context)?
        } else {
            Verdict::Accepted
        };
        if before == Verdict::Unavailable {
            return write();
        }
        let old: Value = serde_json::from_slice(&old.unwrap_or_default()).unwrap_or_default();
        // Each key alone: dockerd names only the first kind of error in a file.
        for (key, value) in self
            .rejected_keys
            .iter()
            .filter_map(|key| Some((key, old.get(key)?)))
        {
            if validate_alone(key, value, saved, context)? == Verdict::Accepted {
                return Err(FixError::Refused(format!(
                    "dockerd --validate accepts \"{key}\", so the finding is wrong about it; {} is not changed",
                    path.display()
                )));
            }
        }
        write()?;
        match validate(path, context)? {
            Verdict::Rejected(message)
                if before == Verdict::Accepted || !self.rejected_keys.is_empty() =>
            {
                Err(FixError::Failed(format!(
                    "dockerd --validate rejects the changed file: {message}"
                )))
            }
            // Another error of a file that was rejected before has a separate finding.
            _ => Ok(()),
        }
    }
}

fn validate_alone(
    key: &str,
    value: &Value,
    saved: &Path,
    context: &FixContext<'_>,
) -> Result<Verdict> {
    let path = saved.join(ONE_KEY);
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
