//! The URLs in the configuration. Each run requests them, so a fix counts only once they answer again.

use crate::examination;
use diagnosis::judge::Diagnosis;
use diagnosis::policy::Policy;
use diagnosis::why::explain;
use options::{Fleet, Scope, Source};
use terminal::error::ExpectedError;

/// Asks `why` about each URL, and adds the outcomes to a diagnosis.
pub async fn request_listed(
    source: &Source,
    fleet: &Fleet,
    policy: &Policy,
    diagnosis: &mut Diagnosis,
) -> Result<(), ExpectedError> {
    let mut answers = Vec::new();
    for url in &policy.urls {
        let source = Source { request: Some(url.clone()), ..source.clone() };
        let seen = examination(&Scope { source, fleet: fleet.clone(), bundle: Vec::new() }, None).await?;
        answers.push((url, explain(&url.to_string(), None, &seen.snapshot, &seen.diagnosis)?));
    }
    diagnosis.add_requests(answers);
    Ok(())
}
