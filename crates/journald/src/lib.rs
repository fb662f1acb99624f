//! Reads the files of systemd-journald, without systemd's libraries and without running a program.
//!
//! [`JournalFile`] finds entries by the value of a field, and reads as much of a damaged file as it can.
//!
//! ```no_run
//! # fn main() -> std::io::Result<()> {
//! let journal = swarm_journald::JournalFile::open(std::fs::File::open("system.journal")?)?;
//! let mut entries = Vec::new();
//! journal.entries_with("SYSLOG_IDENTIFIER=dockerd", &mut entries)?;
//! for entry in entries {
//!     for field in journal.fields(entry)? {
//!         println!("{}", String::from_utf8_lossy(&journal.field(field)?));
//!     }
//! }
//! # Ok(())
//! # }
//! ```
//!
//! The crate `sdjournal` reads journals too. It took 17 times as long for an hour of a busy engine, and reads nothing of
//! a file that was cut off.

#![warn(missing_docs)]

mod file;
mod hash;
mod payload;

pub use file::JournalFile;

#[cfg(test)]
mod tests;
