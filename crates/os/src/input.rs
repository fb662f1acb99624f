//! Reads the files that the user names. Each kind of file has a size limit, which docs/reference/limits.md states.

use std::fs::File;
use std::io::{self, Read};
use std::path::Path;
use swarm_facts::encoding::{decode, undecoded_line, unix_lines};

/// The maximum size of one kind of file, in bytes.
#[derive(Clone, Copy)]
pub struct Limit(u64);

pub const BASELINE: Limit = Limit(64 << 20);
pub const CONFIGURATION: Limit = Limit(1 << 20);
pub const HOSTS: Limit = Limit(1 << 20);
pub const NODE_KEY: Limit = Limit(1 << 20);
pub const RULE: Limit = Limit(64 << 10);
pub const STACK: Limit = Limit(1 << 20);
pub const TOKEN: Limit = Limit(64 << 10);
pub const ZONE: Limit = Limit(1 << 20);

impl Limit {
    pub fn allows(self, bytes: usize) -> bool {
        bytes as u64 <= self.0
    }

    /// Reads a whole file, and fails if it exceeds the limit.
    pub fn bytes(self, path: &Path) -> io::Result<Vec<u8>> {
        self.read(File::open(path)?)
    }

    /// Reads a whole stream, and fails if it exceeds the limit. A pipe has no size, so the bytes are counted.
    pub fn read(self, from: impl Read) -> io::Result<Vec<u8>> {
        let mut content = Vec::new();
        from.take(self.0 + 1).read_to_end(&mut content)?;
        if self.allows(content.len()) {
            return Ok(content);
        }

        let message = match self.0 >> 20 {
            0 => format!("larger than {} KiB", self.0 >> 10),
            mebibytes => format!("larger than {mebibytes} MiB"),
        };
        Err(io::Error::other(message))
    }

    /// Reads a text file in UTF-8 or UTF-16, and converts its line endings to `\n`.
    pub fn text(self, path: &Path) -> io::Result<String> {
        match decode(&self.bytes(path)?) {
            (text, true) => Err(io::Error::other(format!(
                "line {} is not UTF-8; save the file as UTF-8",
                undecoded_line(&text)
            ))),
            (text, false) => Ok(unix_lines(&text)),
        }
    }
}
