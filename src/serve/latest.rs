//! Examines the swarm at an interval, and keeps the latest result. No client waits for an examination but the first.

use std::rc::Rc;
use std::time::{Duration, Instant};
use swarm_diagnosis::judge::Diagnosis;
use swarm_terminal::text::duration;
use tokio::sync::watch;

/// A result that is older than this many intervals says nothing about the present.
const MAX_INTERVALS: u32 = 3;

type Outcome = Result<Rc<Diagnosis>, String>;

pub(super) struct Latest {
    pub(super) interval: Duration,
    result: watch::Sender<Option<(Instant, Outcome)>>,
}

impl Latest {
    pub(super) fn new(interval: Duration) -> Self {
        Self {
            interval,
            result: watch::Sender::new(None),
        }
    }

    /// Examines again and again, with a pause of one interval.
    pub(super) async fn keep_fresh(
        &self,
        examine: impl AsyncFn() -> Result<Diagnosis, String>,
    ) -> ! {
        loop {
            let outcome = examine().await.map(Rc::new);
            self.result.send_replace(Some((Instant::now(), outcome)));
            swarm_os::memory::release_freed();
            tokio::time::sleep(self.interval).await;
        }
    }

    /// The diagnosis and its age.
    pub(super) async fn diagnosis(&self) -> Result<(Rc<Diagnosis>, Duration), String> {
        let mut results = self.result.subscribe();
        let latest = results.wait_for(Option::is_some).await;
        let (finished, outcome) = latest
            .ok()
            .and_then(|latest| latest.clone())
            .ok_or("the server is ending")?;

        let age = finished.elapsed();
        if age > self.interval.saturating_mul(MAX_INTERVALS) {
            let age = duration(u64::try_from(age.as_millis()).unwrap_or(u64::MAX));
            return Err(format!(
                "the last examination ended {age} ago, and the next one has not"
            ));
        }
        Ok((outcome?, age))
    }
}
