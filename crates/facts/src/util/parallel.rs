//! Runs jobs on several threads. If the host cannot start threads, the calling thread runs all jobs.

use std::sync::{LazyLock, Mutex, PoisonError};
use std::thread;

/// A computation that stores its own result.
pub type Job<'a> = Box<dyn FnOnce() + Send + 'a>;

/// More threads take longer to start than they save.
const MAX_THREADS: usize = 4;

static THREADS: LazyLock<usize> = LazyLock::new(|| {
    thread::available_parallelism()
        .map_or(1, usize::from)
        .min(MAX_THREADS)
});

/// Starts the jobs in their order, and returns when all are done.
pub fn run(jobs: Vec<Job<'_>>) {
    let threads = jobs.len().min(*THREADS);
    let waiting = Mutex::new(jobs.into_iter());
    let next = || {
        waiting
            .lock()
            .unwrap_or_else(PoisonError::into_inner)
            .next()
    };
    let work = || {
        while let Some(job) = next() {
            job();
        }
    };

    thread::scope(|scope| {
        // The calling thread works too, so one thread fewer is started.
        for _ in 1..threads {
            // If a thread cannot be started, the others take its jobs.
            let _ = thread::Builder::new().spawn_scoped(scope, work);
        }
        work();
    });
}

/// The results of two computations that run side by side.
pub fn both<A: Send, B: Send>(
    compute_first: impl FnOnce() -> A + Send,
    compute_second: impl FnOnce() -> B + Send,
) -> (A, B) {
    let mut first = None;
    let mut second = None;
    run(vec![
        Box::new(|| first = Some(compute_first())),
        Box::new(|| second = Some(compute_second())),
    ]);
    first
        .zip(second)
        .unwrap_or_else(|| unreachable!("both jobs are done"))
}
