//! The files of an installed swarm-doctor, and its Debian package. Releases and the servers of the lab get the same one.
#![expect(
    clippy::disallowed_methods,
    reason = "dpkg-deb builds the package, and the doctor writes its manual"
)]

pub mod debian;
pub mod tree;

use std::path::PathBuf;

/// The version of the packages.
pub const VERSION: &str = env!("CARGO_PKG_VERSION");

/// What the packages are made of.
pub struct Source {
    /// The program.
    pub binary: PathBuf,
    /// The time of every file, in seconds since 1970.
    pub time: u64,
    /// Where the packages go.
    pub folder: PathBuf,
}
