//! Runs the checks on facts, and answers questions from their result. Nothing here contacts a node.

mod bundles;
pub mod demo;
pub mod diff;
mod examination;
pub mod explain;
pub mod files;
pub mod judge;
pub mod matrix;
pub mod policy;
pub mod show;
pub mod timeline;
pub mod what_if;
pub mod why;

pub use bundles::{alone, diagnose, diagnose_by, judged, members, offline, together};

pub use examination::Examination;
