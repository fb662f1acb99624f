//! Reads the node's operating system, files and disks, and runs the user's own check programs.

pub(crate) mod disk;
pub(crate) mod files;
pub(crate) mod in_root;
pub(crate) mod largest_files;
pub(crate) mod os;
pub(crate) mod programs;
pub(crate) mod time_sync;
pub(crate) mod upgrades;
