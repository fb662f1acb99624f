//! The content that an operation replaces or writes. A plan holds it in memory, and a receipt in a file beside the journal.

use crate::context::FixContext;
use crate::error::{FixError, Result};
use serde::{Deserialize, Serialize};
use std::borrow::Cow;
use std::path::Path;
use swarm_os::sha256;

/// Some bytes, or the absence of a file.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub(crate) struct SavedFile {
    /// The SHA-256 of the content. `None` stands for a missing file.
    digest: Option<String>,
    /// The name of the copy beside the journal.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    file: Option<String>,
    #[serde(skip)]
    bytes: Option<Vec<u8>>,
}

impl SavedFile {
    pub(super) fn new(bytes: Option<Vec<u8>>) -> Self {
        Self {
            digest: bytes.as_deref().map(sha256::of),
            file: None,
            bytes,
        }
    }

    /// Refers to content that a journal records by its digest and the name of its copy.
    pub(super) fn stored(digest: Option<String>, file: Option<String>) -> Self {
        Self {
            digest,
            file,
            bytes: None,
        }
    }

    /// Writes the content beside the journal, unless there is none or it already has a copy there.
    pub(super) fn store(&mut self, receipt_dir: &Path, context: &FixContext<'_>) -> Result<()> {
        if let (Some(bytes), None) = (&self.bytes, &self.file) {
            // Each backup adds a file to the receipt, so the number of files makes the name unique.
            let name = format!("backup-{}", context.system.list(receipt_dir)?.len());
            context.system.create(&receipt_dir.join(&name), bytes)?;
            self.file = Some(name);
        }
        Ok(())
    }

    /// Whether `bytes` is the same content.
    pub(super) fn is(&self, bytes: Option<&[u8]>) -> bool {
        self.digest == bytes.map(sha256::of)
    }

    /// The content in memory. `None` for a missing file, or if this was read from a journal.
    pub(super) fn planned(&self) -> Option<&[u8]> {
        self.bytes.as_deref()
    }

    pub(super) fn planned_text(&self) -> Cow<'_, str> {
        String::from_utf8_lossy(self.planned().unwrap_or_default())
    }

    /// The content, from memory or from the copy.
    ///
    /// # Errors
    /// If the copy is missing or damaged.
    pub(super) fn load(
        &self,
        receipt_dir: &Path,
        context: &FixContext<'_>,
    ) -> Result<Option<Vec<u8>>> {
        // Without a digest, the file did not exist.
        let Some(expected) = &self.digest else {
            return Ok(None);
        };
        if let Some(bytes) = &self.bytes {
            return Ok(Some(bytes.clone()));
        }

        let path = receipt_dir.join(self.file.as_deref().unwrap_or_default());
        let found = context.system.read(&path)?;
        match found {
            Some(bytes) if sha256::of(&bytes) == *expected => Ok(Some(bytes)),
            _ => Err(FixError::Failed(format!(
                "the backup {} is missing or damaged",
                path.display()
            ))),
        }
    }
}
