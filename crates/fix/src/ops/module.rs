//! Loading a kernel module, now and at every boot.

use super::{Operation, PlannedOperations, Procedure, file};
use crate::context::FixContext;
use crate::error::Result;
use serde::{Deserialize, Serialize};
use std::path::{Path, PathBuf};
use std::time::Duration;
use swarm_options::Level;

/// The time limit of modprobe.
const MODPROBE_TIMEOUT: Duration = Duration::from_secs(20);

/// Loads a module that is not loaded yet.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub(crate) struct ModuleLoad {
    pub(super) name: String,
}

pub(super) fn plan(
    planned: &mut PlannedOperations,
    module: &str,
    context: &FixContext<'_>,
) -> Result<()> {
    if !is_loaded(module, context) {
        planned.push(Operation::Module(ModuleLoad {
            name: module.into(),
        }));
    }

    let path = format!("/etc/modules-load.d/{module}.conf");
    file::edit(planned, Path::new(&path), context, |_| {
        Ok(format!("{module}\n"))
    })
}

/// The file in which somebody has kept the module from being loaded.
pub(super) fn file_that_forbids(module: &str, context: &FixContext<'_>) -> Result<Option<PathBuf>> {
    let forbids = |line: &str| {
        let words = Vec::from_iter(line.split_whitespace());
        matches!(words[..], ["blacklist" | "install", name, ..] if name.replace('-', "_") == module)
    };
    file::find_line(
        &file::conf_files_in("/etc/modprobe.d", context)?,
        forbids,
        context,
    )
}

fn is_loaded(module: &str, context: &FixContext<'_>) -> bool {
    context.system.module_users(module).is_some()
}

impl Procedure for ModuleLoad {
    fn describe(&self) -> String {
        format!("modprobe {}", self.name)
    }

    fn describe_revert(&self) -> String {
        format!("unload the kernel module {} if it is not in use", self.name)
    }

    fn level(&self) -> Level {
        Level::Safe
    }

    fn settles_within(&self) -> Duration {
        Duration::from_secs(5)
    }

    async fn apply(&self, _receipt_dir: &Path, context: &FixContext<'_>) -> Result<()> {
        let argv = ["modprobe".into(), self.name.clone()];
        context.system.run(&argv, MODPROBE_TIMEOUT).map(drop)
    }

    async fn is_applied(&self, context: &FixContext<'_>) -> Result<bool> {
        Ok(is_loaded(&self.name, context))
    }

    /// A module that is in use stays loaded.
    async fn revert(&self, _receipt_dir: &Path, context: &FixContext<'_>) -> Result<()> {
        let is_loaded_and_unused = context.system.module_users(&self.name) == Some(0);
        if !is_loaded_and_unused {
            return Ok(());
        }

        let argv = ["modprobe".into(), "-r".into(), self.name.clone()];
        context.system.run(&argv, MODPROBE_TIMEOUT).map(drop)
    }
}
