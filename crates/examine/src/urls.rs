//! The URLs in the configuration. Each run requests them, so a fix counts only once they answer again.

use crate::examination_by;
use swarm_diagnosis::judge::{Diagnosis, Verdict};
use swarm_diagnosis::policy::Policy;
use swarm_diagnosis::why::explain;
use swarm_options::{Fleet, Scope, Source};
use swarm_terminal::error::ExpectedError;

/// Sets a source to mask the secret parts of the configured URLs. An earlier run's requests may have left them in logs.
pub fn masking_listed(source: &Source, policy: &Policy) -> Source {
    Source {
        masked_urls: [&source.masked_urls[..], &policy.urls].concat(),
        ..source.clone()
    }
}

/// Sets a source to send the requests that the policy asks for.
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
    let has_outcomes = !diagnosis.requested.is_empty();
    if policy.urls.is_empty() || has_outcomes {
        return Ok(());
    }

    let scope = Scope {
        source: source.clone(),
        fleet: fleet.clone(),
        bundle: Vec::new(),
    };
    let examination = examination_by(&scope, None, policy).await?;

    let mut answers = Vec::new();
    for url in &policy.urls {
        let answer = explain(
            &url.to_string(),
            None,
            &examination.snapshot,
            &examination.diagnosis,
        )?;
        answers.push((url, answer));
    }
    diagnosis.add_requests(answers);
    diagnosis.requested = examination.diagnosis.requested;

    // The old verdict on the requests was reached without sending them, so the new one replaces it.
    let is_of_requests = |verdict: &Verdict| verdict.check == "service/request-failed";
    diagnosis
        .verdicts
        .retain(|verdict| !is_of_requests(verdict));
    diagnosis.verdicts.extend(
        examination
            .diagnosis
            .verdicts
            .into_iter()
            .filter(is_of_requests),
    );
    Ok(())
}
