//! Waits for free CPU time before a node is examined. Swarm starts the tasks of all nodes at once, and on a host that is busy with
//! that, a healthy engine answers too late.

use std::hash::{BuildHasher, RandomState};
use std::time::Duration;
use tokio::time::{sleep, timeout};

/// With more runnable threads than this, the engine's answers come too late.
const MAX_RUNNABLE_PER_PROCESSOR: usize = 6;
/// The longest pause in milliseconds. Each pause is random, so that nodes that share a kernel do not all resume at once.
const MAX_PAUSE_MS: u64 = 2000;

/// Returns at once on a host with free CPU time, and after the limit on one that stays busy.
pub(super) async fn wait_for_free_cpu(limit: Duration) {
    let processors = std::thread::available_parallelism().map_or(1, usize::from);
    let wait = async {
        while std::fs::read_to_string("/proc/loadavg").is_ok_and(|load| is_busy(&load, processors))
        {
            let pause = RandomState::new().hash_one(()) % MAX_PAUSE_MS;
            sleep(Duration::from_millis(pause)).await;
        }
    };

    let _ = timeout(limit, wait).await;
}

/// The fourth field of `/proc/loadavg` begins with the number of threads that are runnable now.
fn is_busy(load: &str, processors: usize) -> bool {
    let runnable = load
        .split([' ', '/'])
        .nth(3)
        .and_then(|number| number.parse::<usize>().ok());
    runnable.is_some_and(|runnable| runnable > MAX_RUNNABLE_PER_PROCESSOR * processors)
}

#[cfg(test)]
mod tests {
    use super::is_busy;

    #[test]
    fn only_threads_that_are_runnable_now_count() {
        assert!(is_busy("0.10 0.05 0.01 40/900 1234", 2));
        assert!(!is_busy("0.10 0.05 0.01 40/900 1234", 16));
        assert!(!is_busy("50.00 40.00 30.00 1/900 1234", 2));
        assert!(!is_busy("", 2));
    }
}
