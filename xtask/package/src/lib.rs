//! The files of an installed swarm-doctor, and its Debian package. Releases and the servers of the lab get the same one.
#![expect(
    clippy::disallowed_methods,
    reason = "dpkg-deb builds the package, and the doctor writes its manual"
)]

mod architecture;
pub mod debian;
pub mod tree;

pub use architecture::Architecture;

use std::path::PathBuf;

/// The version of the packages.
pub const VERSION: &str = env!("CARGO_PKG_VERSION");

/// What the packages are made of.
pub struct Source {
    /// The program.
    pub binary: PathBuf,
    /// The licences of what it contains, each with the name of its file.
    pub notices: Vec<(&'static str, Vec<u8>)>,
    /// The time of every file, in seconds since 1970.
    pub time: u64,
    /// Where the packages go.
    pub folder: PathBuf,
}

impl Source {
    /// The processor of the program.
    pub fn architecture(&self) -> anyhow::Result<Architecture> {
        Architecture::of_binary(&self.binary)
    }
}

/// What runs after an installation or an upgrade, for dpkg and rpm alike.
pub const AFTER_INSTALL: &str = include_str!("../after-install.sh");
/// What runs before a removal.
pub const BEFORE_REMOVAL: &str = include_str!("../before-removal.sh");
