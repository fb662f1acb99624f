//! Creating a folder.

use super::{Operation, PlannedOperations, Procedure, to_argv};
use crate::context::FixContext;
use crate::error::Result;
use crate::lasting::RevertReason;
use serde::{Deserialize, Serialize};
use std::path::{Path, PathBuf};
use std::time::Duration;
use swarm_options::Level;

/// A reboot may remove everything below these folders.
const VOLATILE_FOLDERS: [&str; 4] = ["/tmp", "/run", "/var/run", "/dev"];
const COMMAND_TIMEOUT: Duration = Duration::from_secs(10);

/// A new folder whose parent exists.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub(crate) struct FolderCreate {
    path: PathBuf,
}

/// Plans the folder and its parents, as far as they are missing.
pub(super) fn create(planned: &mut PlannedOperations, path: &Path, context: &FixContext<'_>) {
    let missing: Vec<&Path> = path
        .ancestors()
        .take_while(|folder| !context.system.is_directory(folder))
        .collect();
    for folder in missing.into_iter().rev() {
        let operation = Operation::Folder(FolderCreate {
            path: folder.to_owned(),
        });
        // Another folder of this plan may have the same missing parent.
        if !planned.operations.contains(&operation) {
            planned.push(operation);
        }
    }
}

/// Plans a folder that a service mounts, and warns if a reboot would remove it.
pub(super) fn plan(planned: &mut PlannedOperations, path: &Path, context: &FixContext<'_>) {
    create(planned, path, context);
    planned.notes.push(format!(
        "{} will be empty. If it should have data, mount or copy that instead.",
        path.display()
    ));

    if VOLATILE_FOLDERS
        .iter()
        .any(|volatile| path.starts_with(volatile))
    {
        planned.expiries.push(RevertReason::at_reboot(
            "let a file in /etc/tmpfiles.d create the folder",
            vec![format!("d {path:?} 0755")],
        ));
    }
}

impl FolderCreate {
    fn run(&self, command: &[&str], context: &FixContext<'_>) -> Result<()> {
        let path = self.path.to_string_lossy();
        let mut argv = to_argv(command);
        argv.extend(to_argv(&["--", &path]));
        context.system.run(&argv, COMMAND_TIMEOUT).map(drop)
    }
}

impl Procedure for FolderCreate {
    fn describe(&self) -> String {
        format!("create the folder {}", self.path.display())
    }

    fn describe_revert(&self) -> String {
        format!(
            "remove the folder {}, unless it has files",
            self.path.display()
        )
    }

    fn level(&self) -> Level {
        Level::Safe
    }

    fn settles_within(&self) -> Duration {
        Duration::from_secs(60)
    }

    async fn apply(&self, _receipt_dir: &Path, context: &FixContext<'_>) -> Result<()> {
        self.run(&["mkdir", "-m", "755"], context)
    }

    async fn is_applied(&self, context: &FixContext<'_>) -> Result<bool> {
        Ok(context.system.is_directory(&self.path))
    }

    async fn revert(&self, _receipt_dir: &Path, context: &FixContext<'_>) -> Result<()> {
        if context.system.is_directory(&self.path) {
            self.run(&["rmdir"], context)
        } else {
            Ok(())
        }
    }
}
