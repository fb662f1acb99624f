//! The URLs in the configuration. Each run requests them, so a fix counts only once they answer again.

use crate::examination;
use swarm_diagnosis::judge::Diagnosis;
use swarm_diagnosis::policy::Policy;
use swarm_diagnosis::why::explain;
use swarm_options::{Fleet, Scope, Source};
use swarm_terminal::error::ExpectedError;

/// The source, set to take the secret parts of these URLs out of logs. An earlier run has left them there.
pub fn masking_listed(source: &Source, policy: &Policy) -> Source {
    Source { masked_urls: [&source.masked_urls[..], &policy.urls].concat(), ..source.clone() }
}

/// Asks `why` about each URL, and adds the outcomes to a diagnosis.
///
/// Each URL has its own examination, because an error counts for the request during which it was logged.
pub async fn request_listed(
    source: &Source,
    fleet: &Fleet,
    policy: &Policy,
    diagnosis: &mut Diagnosis,
) -> Result<(), ExpectedError> {
    let mut answers = Vec::new();
    for url in &policy.urls {
        let source = Source { request: Some(url.clone()), ..masking_listed(source, policy) };
        let seen = examination(&Scope { source, fleet: fleet.clone(), bundle: Vec::new() }, None).await?;
        answers.push((url, explain(&url.to_string(), None, &seen.snapshot, &seen.diagnosis)?));
    }
    diagnosis.add_requests(answers);
    Ok(())
}
