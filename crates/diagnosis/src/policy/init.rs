//! Writing the commented configuration file.

use std::fs::File;
use std::io::{ErrorKind, Write as _};
use std::path::Path;
use swarm_terminal::error::ExpectedError;

/// A file in which every setting is commented out.
pub(super) const TEMPLATE: &str = include_str!("swarm-doctor.toml");

/// Writes the file. An existing one is only overwritten with `force`.
pub fn init(path: &Path, force: bool) -> Result<(), ExpectedError> {
    let mut options = File::options();
    if force {
        options.write(true).create(true).truncate(true);
    } else {
        options.write(true).create_new(true);
    }

    let written = options
        .open(path)
        .and_then(|mut file| file.write_all(TEMPLATE.as_bytes()));
    written.map_err(|error| match error.kind() {
        ErrorKind::AlreadyExists => ExpectedError::usage(format!(
            "{} already exists; use --force to overwrite it",
            path.display()
        )),
        _ => ExpectedError::file("write", path, &error),
    })
}
