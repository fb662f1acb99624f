//! Explains why a task is not allocated, or does not start.

pub(super) mod missing_folder;
pub(super) mod port_holder;
pub(super) mod start_error;
pub(super) mod stuck_by_disk;
pub(super) mod unallocated;
