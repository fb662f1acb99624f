//! The operating system services that several crates share: files, signals, name lookups and child processes.
//!
//! Each module stands alone. Read the user's files through an [`input::Limit`], and write files with [`atomic_file::write`].
//! A [`process_group::ProcessGroup`] kills a child with all its descendants in that group, and the [`watchdog`] ends this
//! process if it does not react to a signal.

pub mod atomic_file;
pub mod container;
pub mod error_chain;
pub mod input;
pub mod memory;
pub mod name_service;
pub mod proc_table;
pub mod process_group;
pub mod sha256;
pub mod watchdog;
