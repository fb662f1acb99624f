//! Reads the files of a proxy, up to a limit.

use super::Files;
use crate::netns::Process;
use std::collections::BTreeSet;
use std::path::{Path, PathBuf};
use swarm_facts::GapReason;
use swarm_facts::connection::{Proxy, includes};

const MAX_FILES: usize = 1_024;
const MAX_TOTAL_BYTES: usize = 4 << 20;
const MAX_FOLDERS: usize = 64;

pub(super) struct Reader<'p> {
    process: &'p Process,
    seen: BTreeSet<PathBuf>,
    bytes: usize,
    /// Why a file was left out.
    pub(super) unread: Option<GapReason>,
}

impl<'p> Reader<'p> {
    pub(super) fn new(process: &'p Process) -> Self {
        Self { process, seen: BTreeSet::new(), bytes: 0, unread: None }
    }

    /// A file, and all that it includes.
    pub(super) fn with_includes(&mut self, proxy: Proxy, main: &str) -> Files {
        let folder = Path::new(main).parent().unwrap_or(Path::new("/"));
        let (mut files, mut waiting) = (Vec::new(), vec![PathBuf::from(main)]);
        while let Some(path) = waiting.pop() {
            let Some((path, text)) = self.read(path) else { continue };
            for pattern in BTreeSet::from_iter(includes(proxy, &text)).into_iter().take(MAX_FILES) {
                waiting.extend(self.matching(&folder.join(pattern)));
            }
            files.push((path, text));
        }
        files
    }

    /// The files that match a pattern. One with a wildcard also applies to the folders below its own.
    pub(super) fn below(&mut self, pattern: &str) -> Files {
        let mut files = Vec::new();
        let mut waiting = vec![Path::new("/").join(pattern)];
        for _ in 0..MAX_FOLDERS {
            let Some(next) = waiting.pop() else { break };
            for path in self.matching(&next) {
                files.extend(self.read(path));
            }
            if let (true, Some(folder), Some(name)) = (pattern.contains('*'), next.parent(), next.file_name())
            {
                let inner =
                    self.process.list(folder, MAX_FILES).into_iter().filter(|inner| !inner.contains('.'));
                waiting.extend(inner.map(|inner| folder.join(inner).join(name)));
            }
        }
        files
    }

    /// The paths that one with wildcards in its last part stands for.
    fn matching(&self, pattern: &Path) -> Vec<PathBuf> {
        let name = pattern.file_name().and_then(|name| glob::Pattern::new(name.to_str()?).ok());
        let Some((folder, name)) = pattern.parent().zip(name) else { return Vec::new() };
        let names = self.process.list(folder, 4 * MAX_FILES).into_iter().filter(|own| name.matches(own));
        names.map(|name| folder.join(name)).collect()
    }

    fn read(&mut self, path: PathBuf) -> Option<(String, String)> {
        if self.seen.len() >= MAX_FILES || self.bytes > MAX_TOTAL_BYTES {
            let what =
                format!("the proxy has more than the {MAX_FILES} files or 4 MiB that swarm-doctor reads");
            self.unread = Some(GapReason::Undecidable { what });
            return None;
        }
        let shown = path.display().to_string();
        if !self.seen.insert(path) {
            return None;
        }
        match self.process.file(shown.trim_start_matches('/')) {
            Ok(content) => {
                let text = String::from_utf8_lossy(&content?).into_owned();
                self.bytes += text.len();
                Some((shown, text))
            }
            // A pattern may match a folder.
            Err(GapReason::Malformed { .. }) => None,
            Err(why) => {
                self.unread = Some(why);
                None
            }
        }
    }
}
