//! The inputs that tests share: the bundles and scenarios in `fixtures/`, and scripted diagnoses.
//!
//! `cargo scenarios` builds this crate, so it must not depend on the collectors or the fixes.

mod bundles;
mod diagnoses;
pub mod hostile;
mod json;
mod review;
pub mod sample;
mod scenario;

pub use bundles::{fixtures, folder_bundle, folders, healthy, hide, host_with_log, recordings};
pub use diagnoses::{diagnoses, judge_unknown_host};
pub use json::{as_json, report, report_by};
pub use review::review;
pub use scenario::{Scenario, first_scenarios, scenario, scenarios, swept_scenarios};
