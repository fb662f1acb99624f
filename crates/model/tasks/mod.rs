//! The tasks of services, and why they fail.

pub mod ending;
pub mod health_output;
pub mod last_update;
pub mod last_words;
pub mod missing_image;
pub mod mounted_files;
pub mod present;
pub mod task_slots;
