//! Changes hosts and swarms: `--fix`, `undo`, `backup` and `restore`.
//!
//! Nothing is changed before it has been shown, allowed and recorded. A fix goes through these stages:
//!
//! 1. A [`Plan`] picks the steps of a remedy that one node can apply.
//! 2. The `ops` module turns those steps into operations ([`sequence::Planned`]), each of which knows how to revert itself.
//! 3. The steps get their kind of consent, and the operations are forecast. Only a [`decision`] on both clears them.
//! 4. A [`sequence::Sequence`] applies them. It writes each to the journal of a receipt first, and rolls back if one fails.
//! 5. The swarm is examined again. The problem counts as fixed only if its finding is gone and the vitals that it broke hold.
//!
//! Start reading at [`fix`], which holds a conversation about each root cause. Operations reach the host through the
//! [`system::System`] in their [`FixContext`], so that tests can run them on a fake host.

mod after_new_cluster;
mod after_restart;
mod api;
pub mod backup;
mod comparison;
mod consent;
mod context;
mod conversation;
pub mod decision;
mod driver;
mod engine_unit;
pub mod error;
mod fix_result;
mod hidden_state;
mod history;
mod interrupted;
mod journal;
pub mod lasting;
mod left_workers;
mod lock;
mod moved_tags;
mod node_changes;
mod ops;
mod order;
mod permission;
mod plan;
mod preview;
mod problem;
mod raft;
mod recording;
mod replay;
mod restart;
mod run;
mod script;
pub mod sequence;
mod session;
pub mod show;
mod signals;
pub mod spec;
pub mod stack_file;
mod stop_servers;
mod stopped_engine;
mod success_criteria;
pub mod system;
mod task_database;
mod temporary;
mod ufw_reload;
mod undo;
mod unsettled;
mod waiting;
mod workload;

pub use context::FixContext;
pub use driver::{Scope, fix};
pub use fix_result::FixResult;
pub use history::history;
pub use interrupted::{note_interrupted_fixes, receipts_in};
pub use order::serve_order;
pub use plan::Plan;
pub use recording::{HostRecord, Recording};
pub use replay::replay;
pub use script::script;
pub use signals::{Interrupts, Signal};
pub use swarm_options::Level;
pub use temporary::temporary_fixes;
pub use undo::{UndoRequest, undo, undo_receipt};
