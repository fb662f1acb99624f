//! The files that users bring: what kind a file is, and what is wrong with one that holds settings.
//!
//! Begin at [`UserFile`]. `explain` judges logs and other texts, and the checks of stacks need the files beside them.

mod blocks;
mod kind;
mod refused;
mod resources;
mod settings;
mod splitter;
mod user_file;

pub use crate::judge::of_file::{combine, with_unread};
pub use kind::FileKind;
pub use settings::{examine_daemon_json, examine_hosts, examine_nifi_properties};
pub use user_file::{Otherwise, Settings, UserFile};
