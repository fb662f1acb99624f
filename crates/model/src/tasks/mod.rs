//! The tasks of services, and why they fail.

pub mod disposable;
pub mod ending;
pub mod exit_output;
pub mod health_output;
pub mod history;
pub mod last_update;
pub mod local_data;
pub mod missing_image;
pub mod mounted_files;
pub mod pending;
pub mod present;
pub mod purpose;
pub mod state;
pub mod task_slots;
pub mod usage;

pub use purpose::{Purpose, purpose};
