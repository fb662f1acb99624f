//! Keeps the last diagnosis, so that the checks run once at a time and not for every request.

use std::future::Future;
use std::rc::Rc;
use std::time::{Duration, Instant};
use swarm_diagnosis::judge::Diagnosis;
use tokio::sync::Mutex;

pub(super) struct Cache<Examine> {
    pub(super) max_age: Duration,
    examine: Examine,
    last: Mutex<Option<(Instant, Rc<Diagnosis>)>>,
}

impl<Examine, F> Cache<Examine>
where
    Examine: Fn() -> F,
    F: Future<Output = Result<Diagnosis, String>>,
{
    pub(super) fn new(max_age: Duration, examine: Examine) -> Self {
        Self {
            max_age,
            examine,
            last: Mutex::new(None),
        }
    }

    /// The diagnosis and its age. A request during a run waits for it.
    pub(super) async fn diagnosis(&self) -> Result<(Rc<Diagnosis>, Duration), String> {
        let mut last = self.last.lock().await;
        if let Some((finished, diagnosis)) = last.as_ref()
            && finished.elapsed() < self.max_age
        {
            return Ok((diagnosis.clone(), finished.elapsed()));
        }

        let diagnosis = Rc::new((self.examine)().await?);
        *last = Some((Instant::now(), diagnosis.clone()));
        Ok((diagnosis, Duration::ZERO))
    }
}
