//! Reads and writes bundles: the collected facts of one or more machines, as a `.tar.zst`.
//!
//! The bundle of one machine has a manifest next to its artifacts. A bundle of several machines has a folder for each.
//!
//! - Start with [`read()`] and [`write()`] for one machine, or with [`each`] and [`Writer`] for several.
//! - Writing removes values that may be secrets, as [`withheld`] describes.
//! - [`Pseudonyms`] also replaces names and addresses.

#![warn(missing_docs)]

mod anonymize;
mod fit;
mod folder;
mod json_list;
mod merge;
mod read;
mod sums;
mod upgrade;
mod withhold;
mod write;

pub use anonymize::Pseudonyms;
pub use fit::{fit, shorten_logs};
pub use merge::merge;
pub use read::{each, each_from, embedded, read, read_from, skim};
pub use upgrade::{is_format_1, upgrade};
pub use withhold::withheld;
#[doc(hidden)]
pub use withhold::{common_words_of_route, names_of_swarm, without_secrets};
pub use withhold::{harmless, leave_unknown, withheld_words};
pub use write::send_to;
pub use write::{Writer, write, write_to};

use serde::{Deserialize, Serialize};

/// The manifest's name in the archive.
const MANIFEST: &str = "manifest.json";

/// The top folder of the archive.
const FOLDER: &str = "swarm-doctor";

/// The subfolder that holds a folder for each machine, if there are several.
const NODES: &str = "nodes";

/// The digests of all other files, in the format of sha256sum(1).
const SUMS: &str = "SHA256SUMS";

/// The layout of a bundle of several machines; a reader refuses one it does not know.
const MERGED: &str = "swarm-doctor.merged/v2";

/// The layouts of bundles written before 0.1.0, which are upgraded while they are read.
const FORMAT_1: &str = "swarm-doctor.bundle/v1";
const MERGED_1: &str = "swarm-doctor.merged/v1";

/// Maximum size of an artifact in bytes. A larger one is left out when writing.
const MAX_ARTIFACT_BYTES: u64 = 128 << 20;
/// Maximum total size of the artifacts of one host in bytes.
const MAX_MACHINE_BYTES: u64 = 256 << 20;
/// Maximum number of artifacts of one host.
const MAX_ARTIFACTS: usize = 20_000;

/// The manifest of a bundle of several hosts, each of which has a separate manifest.
#[derive(Debug, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
struct Merged {
    /// [`MERGED`].
    schema: String,
    /// The version of swarm-doctor that wrote it.
    tool: String,
}

#[cfg(test)]
mod tests;
