//! Files, signals and child processes of this program, each with its limit.

pub mod atomic_file;
pub mod container;
pub mod error_chain;
pub mod input;
pub mod name_service;
pub mod proc_table;
pub mod process_group;
pub mod sha256;
pub mod watchdog;
