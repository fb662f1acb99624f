//! The pieces of a report that several formats share.

pub(crate) mod evidence;
pub(crate) mod finding;
pub(crate) mod grouping;
pub(crate) mod headline;
pub(crate) mod incomplete;
pub(crate) mod leads;
pub(crate) mod names;
pub(crate) mod open_looks;
pub(crate) mod plan;
pub(crate) mod remedy;
pub(crate) mod tally;
pub(crate) mod verdicts;
