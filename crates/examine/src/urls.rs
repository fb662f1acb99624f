//! The URLs in the configuration. Each run requests them, so a fix counts only once they answer again.

use crate::examination_by;
use swarm_diagnosis::judge::{Diagnosis, Verdict};
use swarm_diagnosis::policy::Policy;
use swarm_diagnosis::why::explain;
use swarm_options::{Fleet, Scope, Source};
use swarm_terminal::error::ExpectedError;

/// The source, set to take the secret parts of these URLs out of logs. An earlier run has left them there.
pub fn masking_listed(source: &Source, policy: &Policy) -> Source {
    Source {
        masked_urls: [&source.masked_urls[..], &policy.urls].concat(),
        ..source.clone()
    }
}

/// The source, set to send the requests that the policy asks for.
pub fn requesting(source: &Source, policy: &Policy) -> Source {
    Source {
        listed_urls: policy.urls.clone(),
        request_sites: policy.sites,
        ..source.clone()
    }
}

/// Adds the outcomes of the URLs to a diagnosis that lacks them. For programs that were written against earlier releases.
#[doc(hidden)]
pub async fn request_listed(
    source: &Source,
    fleet: &Fleet,
    policy: &Policy,
    diagnosis: &mut Diagnosis,
) -> Result<(), ExpectedError> {
    if policy.urls.is_empty() || !diagnosis.requested.is_empty() {
        return Ok(());
    }
    let scope = Scope {
        source: source.clone(),
        fleet: fleet.clone(),
        bundle: Vec::new(),
    };
    let seen = examination_by(&scope, None, policy).await?;
    let mut answers = Vec::new();
    for url in &policy.urls {
        answers.push((
            url,
            explain(&url.to_string(), None, &seen.snapshot, &seen.diagnosis)?,
        ));
    }
    diagnosis.add_requests(answers);
    diagnosis.requested = seen.diagnosis.requested;
    let is_of_requests = |verdict: &Verdict| verdict.check == "service/request-failed";
    diagnosis
        .verdicts
        .retain(|verdict| !is_of_requests(verdict));
    diagnosis
        .verdicts
        .extend(seen.diagnosis.verdicts.into_iter().filter(is_of_requests));
    Ok(())
}
