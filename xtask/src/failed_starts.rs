//! The list of the labs that failed to start, and were started once more.

use anyhow::Result;
use std::fs;
use std::path::Path;
use tempfile::NamedTempFile;

/// The file that [`swarm_lab::FAILED_STARTS`] names. It is among the build's files, which a guest sees too.
pub(crate) struct FailedStarts(NamedTempFile);

impl FailedStarts {
    pub(crate) fn new() -> Result<Self> {
        Ok(Self(NamedTempFile::new_in(xtask::target_directory())?))
    }

    pub(crate) fn path(&self) -> &Path {
        self.0.path()
    }

    pub(crate) fn print(self) -> Result<()> {
        let list = fs::read_to_string(self.path())?;
        let count = list.lines().count();
        print!("== labs that needed a second start: {count}\n{list}");
        Ok(())
    }
}
