//! The demonstration: a bundle recorded from a lab swarm that was really broken.

use crate::diagnose_by;
use crate::judge::Diagnosis;
use crate::policy::{Policy, Selection};
use swarm_bundle::embedded;
use swarm_facts::bundle::Bundle;
use swarm_rules::Catalogue;
use swarm_terminal::error::ExpectedError;

const BUNDLE: &[u8] = include_bytes!("../../../fixtures/demo.tar.zst");

/// The recorded bundle.
pub fn bundle() -> Result<Bundle, ExpectedError> {
    embedded(BUNDLE)
}

/// Its diagnosis, without the check that would report the lab's kernel. The report says so.
pub fn diagnosis() -> Result<Diagnosis, ExpectedError> {
    let selection = Selection::of(&["!host/ipvs-missing".into()], "demo", &Catalogue::default());
    let mut diagnosis = diagnose_by(&bundle()?, &Policy::from(selection.map_err(ExpectedError::usage)?));
    diagnosis.notes = vec!["host/ipvs-missing is left out: the recorded kernel has no IPVS".into()];
    Ok(diagnosis)
}

/// A manager whose two fellow managers are down, for tests that need many findings and gaps.
pub fn without_leader() -> Result<Bundle, ExpectedError> {
    embedded(include_bytes!("../../../fixtures/no-leader.tar.zst"))
}

/// The URL that was requested from [`site`].
pub const URL: &str = "https://shop.example/api/products";

/// A web site whose API has a wrong variable since its last update.
pub fn site() -> Result<crate::Examination, ExpectedError> {
    crate::Examination::of(vec![embedded(include_bytes!("../../../fixtures/site.tar.zst"))?.into()])
}
