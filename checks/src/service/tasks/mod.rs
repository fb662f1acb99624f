//! Explains why a task is not allocated, does not start, or exits.

pub(super) mod exit;
pub(super) mod missing_folder;
pub(super) mod port_holder;
pub(super) mod start_error;
pub(super) mod stuck_by_disk;
pub(super) mod unallocated;
