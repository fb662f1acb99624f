//! Replacing a configuration file.

use super::daemon_json::Validation;
use super::saved::Saved;
use super::{Change, Operation, Planned, json};
use crate::error::{FixError, Result};
use crate::journal::Receipt;
use crate::{FixContext, Level};
use serde::{Deserialize, Serialize};
use std::path::{Path, PathBuf};
use std::time::Duration;
use swarm_facts::JsonRepair;

/// A new content of a file.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub(crate) struct FileEdit {
    pub(super) path: PathBuf,
    before: Saved,
    after: Saved,
    /// What dockerd has to confirm, where the file is daemon.json. Only applying needs it, so no receipt has it.
    #[serde(skip)]
    validation: Option<Validation>,
}

/// Plans to set or remove a key of daemon.json; `rejected` if the reason is that dockerd rejects the key.
pub(super) fn plan_edit(
    planned: &mut Planned,
    path: &Path,
    pointer: &str,
    to: Option<&str>,
    rejected: bool,
    context: &FixContext<'_>,
) -> Result<()> {
    edit(planned, path, context, |text| {
        json::edited(text, pointer, to).map_err(|reason| FixError::Protected {
            path: path.to_owned(),
            reason,
        })
    })?;
    if let Some(edit) = begun(planned, path) {
        let key = if rejected {
            json::names(pointer).next()
        } else {
            None
        };
        edit.validation
            .get_or_insert_default()
            .rejected_keys
            .extend(key);
    }
    Ok(())
}

/// Plans to repair the syntax of daemon.json.
pub(super) fn plan_repair(
    planned: &mut Planned,
    path: &Path,
    repairs: &[JsonRepair],
    context: &FixContext<'_>,
) -> Result<()> {
    edit(
        planned,
        path,
        context,
        |text| match swarm_facts::repair_json(text) {
            Some((repaired, found)) if found == *repairs => Ok(repaired),
            _ => Err(FixError::Changed {
                what: path.display().to_string(),
            }),
        },
    )?;
    if let Some(edit) = begun(planned, path) {
        edit.validation.get_or_insert_default();
    }
    Ok(())
}

/// The change of a file that is planned already.
fn begun<'a>(planned: &'a mut Planned, path: &Path) -> Option<&'a mut FileEdit> {
    planned
        .operations
        .iter_mut()
        .find_map(|operation| match operation {
            Operation::File(edit) if edit.path == path => Some(edit),
            _ => None,
        })
}

/// Plans a change of the text of a file, or adds to the one that is planned already.
pub(super) fn edit(
    planned: &mut Planned,
    path: &Path,
    context: &FixContext<'_>,
    change: impl Fn(&str) -> Result<String>,
) -> Result<()> {
    let text = |content: Option<&[u8]>| {
        String::from_utf8(content.unwrap_or_default().to_vec()).map_err(|_| FixError::Protected {
            path: path.to_owned(),
            reason: "its content is not UTF-8".into(),
        })
    };
    if let Some(begun) = begun(planned, path) {
        begun.after = Saved::new(Some(change(&text(begun.after.planned())?)?.into_bytes()));
        return Ok(());
    }
    let before = context.system.config(path)?;
    let after = change(&text(before.as_deref())?)?.into_bytes();
    if before.as_ref() != Some(&after) {
        let (before, after) = (Saved::new(before), Saved::new(Some(after)));
        let edit = FileEdit {
            path: path.to_owned(),
            before,
            after,
            validation: None,
        };
        planned.push(Operation::File(edit));
    }
    Ok(())
}

/// Replaces a file by one of its saved contents, if it still is the other one.
pub(super) fn replace(
    path: &Path,
    expected: &Saved,
    content: Option<&[u8]>,
    context: &FixContext<'_>,
) -> Result<()> {
    let now = context.system.config(path)?;
    if !expected.is(now.as_deref()) {
        return Err(FixError::Changed {
            what: path.display().to_string(),
        });
    }
    context.system.replace(path, now.as_deref(), content)
}

impl Change for FileEdit {
    fn describe(&self) -> String {
        format!("write {}", self.path.display())
    }

    fn describe_revert(&self) -> String {
        format!("restore {}", self.path.display())
    }

    fn level(&self) -> Level {
        Level::Safe
    }

    fn settles_within(&self) -> Duration {
        Duration::from_secs(5)
    }

    fn save(&mut self, receipt: &Receipt<'_>, _context: &FixContext<'_>) -> Result<()> {
        self.before.store(receipt)
    }

    async fn apply(&self, saved: &Path, context: &FixContext<'_>) -> Result<()> {
        let write = || {
            replace(
                &self.path,
                &self.before,
                self.after.load(saved, context)?.as_deref(),
                context,
            )
        };
        match &self.validation {
            Some(validation) => validation.around(write, &self.path, saved, context),
            None => write(),
        }
    }

    async fn is_applied(&self, context: &FixContext<'_>) -> Result<bool> {
        Ok(self.after.is(context.system.config(&self.path)?.as_deref()))
    }

    async fn revert(&self, saved: &Path, context: &FixContext<'_>) -> Result<()> {
        if self
            .before
            .is(context.system.config(&self.path)?.as_deref())
        {
            return Ok(());
        }
        replace(
            &self.path,
            &self.after,
            self.before.load(saved, context)?.as_deref(),
            context,
        )
    }
}

impl FileEdit {
    /// Fails if the file has neither of the two contents.
    pub(super) fn ensure_unchanged(&self, context: &FixContext<'_>) -> Result<()> {
        let content = context.system.config(&self.path)?;
        if self.after.is(content.as_deref()) || self.before.is(content.as_deref()) {
            return Ok(());
        }
        Err(FixError::Changed {
            what: self.path.display().to_string(),
        })
    }

    /// The changed lines, with so many unchanged ones around them.
    pub(crate) fn diff(&self, around: usize) -> Vec<String> {
        let [old, new] = [&self.before, &self.after]
            .map(|content| String::from_utf8_lossy(content.planned().unwrap_or_default()));
        let path = self.path.to_string_lossy();
        diff([&path, &path], [&old, &new], around)
    }
}

/// The difference of two texts in the form of `diff -u`, without secrets.
pub(super) fn diff(names: [&str; 2], texts: [&str; 2], around: usize) -> Vec<String> {
    let [old, new] = texts.map(|text| text.lines().collect::<Vec<_>>());
    let mut diff = vec![format!("--- {}", names[0]), format!("+++ {}", names[1])];
    let hunks = similar::group_diff_ops(
        similar::capture_diff_slices(similar::Algorithm::Myers, &old, &new),
        around,
    );
    for (at, hunk) in hunks.iter().enumerate() {
        diff.extend((at > 0).then(|| "@@".to_owned()));
        let changes = hunk.iter().flat_map(|op| op.iter_changes(&old, &new));
        diff.extend(changes.map(|change| {
            format!(
                "{}{}",
                change.tag(),
                swarm_redaction::redact(change.value()).replace('\t', "    ")
            )
        }));
    }
    diff
}
