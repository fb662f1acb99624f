//! Runs blocking work on threads, and joins futures.

use crate::io_gap;
use futures_util::stream::{self, StreamExt as _};
use swarm_facts::GapReason;

/// Runs blocking work on a separate thread, so that a hanging read, for example from a dead NFS server, delays neither other
/// work nor the exit of the program.
pub(crate) async fn spawn_detached<T: Send + 'static>(
    read: impl FnOnce() -> Result<T, GapReason> + Send + 'static,
) -> Result<T, GapReason> {
    let (sender, receiver) = tokio::sync::oneshot::channel();
    let work = move || {
        // The receiver is gone if the caller has timed out.
        let _ = sender.send(read());
    };
    std::thread::Builder::new()
        .spawn(work)
        .map_err(|error| io_gap(&error, "start a thread"))?;

    receiver.await.unwrap_or_else(|_| {
        Err(GapReason::Unreachable {
            what: "the thread that read it died".into(),
        })
    })
}

/// Runs the futures concurrently, and returns their results in the original order.
pub(crate) async fn join_all<F: Future>(futures: impl IntoIterator<Item = F>) -> Vec<F::Output> {
    join_at_most(usize::MAX, futures).await
}

/// Like [`join_all`], but runs at most `limit` futures at a time.
pub(crate) async fn join_at_most<F: Future>(
    limit: usize,
    futures: impl IntoIterator<Item = F>,
) -> Vec<F::Output> {
    // With `buffered`, one slow future would keep the later ones from starting.
    let numbered = futures
        .into_iter()
        .enumerate()
        .map(|(index, future)| async move { (index, future.await) });
    let finished: Vec<_> = stream::iter(numbered)
        .buffer_unordered(limit)
        .collect()
        .await;

    let mut slots: Vec<_> = finished.iter().map(|_| None).collect();
    for (index, result) in finished {
        slots[index] = Some(result);
    }
    slots.into_iter().flatten().collect()
}
