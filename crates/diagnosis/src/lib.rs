//! Runs the checks on facts, and answers questions from their result. Nothing here contacts a node.
//!
//! Begin with [`diagnose`], which turns the bundle of one node into a [`judge::Diagnosis`]: the findings grouped under their
//! root causes, and a verdict for each check. [`diagnose_hosts`] does the same for several nodes. A [`policy::Policy`] holds the
//! user's choices, such as which checks run and which findings are ignored. An [`Examination`] keeps the facts beside the
//! diagnosis, for further questions.
//!
//! The other modules each serve one command:
//!
//! - [`why`] explains the state of one service, node, connection or URL, and [`show`] lists its facts.
//! - [`explain`] and [`files`] work on a pasted text or a single file, without an engine.
//! - [`timeline`] reconstructs what happened, [`diff`] compares two bundles, and [`what_if`] predicts the effect of a change.
//! - [`matrix`] lists the state of the paths between nodes.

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

pub use bundles::{diagnose, diagnose_by, diagnose_hosts, diagnose_snapshot, offline, read_hosts};

pub use examination::Examination;
