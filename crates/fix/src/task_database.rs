//! Reads the database in which a node keeps its tasks. A worker has no other source for their settings.

use crate::api::swarm_state;
use crate::context::FixContext;

/// A worker's engine writes it all the time, and creates it if it is missing.
pub(crate) const TASK_DATABASE: &str = "worker/tasks.db";
/// It can grow to gigabytes.
const MAX_DATABASE_BYTES: u64 = 256 << 20;

pub(crate) async fn read_task_database(context: &FixContext<'_>) -> Option<Vec<u8>> {
    let path = &swarm_state(&context.get("/info").await.ok()?).join(TASK_DATABASE);
    if context.system.size(path)? > MAX_DATABASE_BYTES {
        return None;
    }
    context.system.read(path).ok()?
}
