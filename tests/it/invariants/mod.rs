//! Properties that hold for every check, fixture or source file.

pub(crate) mod agreement;
mod catalogue;
mod conditions;
mod contract;
mod headlines;
mod imports;
mod laws;
mod looks;
mod no_engine;
mod scenarios;
mod vitals;
mod wording;
