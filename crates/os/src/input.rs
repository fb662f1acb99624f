//! Files that the user names. Each kind has a limit, which docs/limits.md states.

use std::fs::File;
use std::io::{self, Read};
use std::path::Path;
use swarm_facts::encoding::{Encoding, decode, undecoded_line, unix_lines};

/// The most bytes of one kind of file.
#[derive(Clone, Copy)]
pub struct Limit(u64);

pub const BASELINE: Limit = Limit(64 << 20);
pub const CONFIGURATION: Limit = Limit(1 << 20);
pub const HOSTS: Limit = Limit(1 << 20);
pub const NODE_KEY: Limit = Limit(1 << 20);
pub const PASTE: Limit = Limit(16 << 20);
pub const RULE: Limit = Limit(64 << 10);
pub const STACK: Limit = Limit(1 << 20);
pub const TOKEN: Limit = Limit(64 << 10);
pub const ZONE: Limit = Limit(1 << 20);

impl Limit {
    /// Whether so many bytes are within it.
    pub fn allows(self, bytes: usize) -> bool {
        bytes as u64 <= self.0
    }

    /// The whole content of a file, or an error where it is larger. A pipe has no size, so the bytes are counted.
    pub fn bytes(self, path: &Path) -> io::Result<Vec<u8>> {
        self.read(File::open(path)?)
    }

    /// The same of a stream.
    pub fn read(self, from: impl Read) -> io::Result<Vec<u8>> {
        let mut content = Vec::new();
        from.take(self.0 + 1).read_to_end(&mut content)?;
        match self.0 >> 20 {
            _ if content.len() as u64 <= self.0 => Ok(content),
            0 => Err(io::Error::other(format!(
                "larger than {} KiB",
                self.0 >> 10
            ))),
            mebibytes => Err(io::Error::other(format!("larger than {mebibytes} MiB"))),
        }
    }

    /// The same as text, from UTF-8 or UTF-16 with any line endings.
    pub fn text(self, path: &Path) -> io::Result<String> {
        match decode(&self.bytes(path)?) {
            (text, Encoding::Other) => Err(io::Error::other(format!(
                "line {} is not UTF-8; save the file as UTF-8",
                undecoded_line(&text)
            ))),
            (text, _) => Ok(unix_lines(&text)),
        }
    }
}
