//! The demonstration: a bundle recorded from a lab swarm that was really broken.

use crate::diagnose;
use crate::judge::Diagnosis;
use swarm_bundle::embedded;
use swarm_facts::bundle::Bundle;
use swarm_terminal::error::ExpectedError;

const BUNDLE: &[u8] = include_bytes!("../../../fixtures/demo.tar.zst");

/// The recorded bundle.
pub fn bundle() -> Result<Bundle, ExpectedError> {
    embedded(BUNDLE)
}

/// The diagnosis of the recorded bundle.
pub fn diagnosis() -> Result<Diagnosis, ExpectedError> {
    Ok(diagnose(&bundle()?))
}

/// A manager whose two fellow managers are down, for tests that need many findings and gaps.
pub fn without_leader() -> Result<Bundle, ExpectedError> {
    embedded(include_bytes!("../../../fixtures/no-leader.tar.zst"))
}

/// The URL that was requested from [`site`].
pub const URL: &str = "https://shop.example/api/products";

/// A web site whose API has a wrong variable since its last update.
pub fn site() -> Result<crate::Examination, ExpectedError> {
    crate::Examination::of(vec![
        embedded(include_bytes!("../../../fixtures/site.tar.zst"))?.into(),
    ])
}
