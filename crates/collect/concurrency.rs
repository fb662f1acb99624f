//! Doing several things at once.
//!
//! Each function boxes its work, so that the machinery of threads and streams is compiled once and not for each caller.

use crate::why;
use facts::Why;
use futures_util::future::LocalBoxFuture;
use futures_util::stream::{self, StreamExt as _};

/// Runs blocking work on a separate thread, so that a hanging read, for example from a dead NFS server, delays neither other
/// work nor the exit of the program.
pub(crate) async fn apart<T: Send + 'static>(
    read: impl FnOnce() -> Result<T, Why> + Send + 'static,
) -> Result<T, Why> {
    let (send, received) = tokio::sync::oneshot::channel();
    let work: Box<dyn FnOnce() + Send> = Box::new(move || drop(send.send(read())));
    std::thread::Builder::new().spawn(work).map_err(|error| why(&error, "start a thread"))?;
    received.await.unwrap_or_else(|_| Err(Why::Unreachable { what: "the thread that read it died".into() }))
}

/// The results of all futures, in their order.
pub(crate) async fn join_all<F: Future>(futures: impl IntoIterator<Item = F>) -> Vec<F::Output> {
    join_at_most(usize::MAX, futures).await
}

/// The same, with at most `limit` of them under way at a time.
pub(crate) async fn join_at_most<F: Future>(
    limit: usize,
    futures: impl IntoIterator<Item = F>,
) -> Vec<F::Output> {
    let (mut boxed, mut results) = (Vec::<LocalBoxFuture<'_, F::Output>>::new(), Vec::new());
    for future in futures {
        boxed.push(Box::pin(future));
        results.push(None);
    }
    let mut work = Vec::<LocalBoxFuture<'_, ()>>::new();
    for (future, result) in boxed.into_iter().zip(&mut results) {
        work.push(Box::pin(async move { *result = Some(future.await) }));
    }
    finish(limit, work).await;
    results.into_iter().flatten().collect()
}

async fn finish(limit: usize, work: Vec<LocalBoxFuture<'_, ()>>) {
    stream::iter(work).buffer_unordered(limit).collect().await
}
