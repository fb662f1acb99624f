//! The integration tests that need no engine. They are one program, so that it is linked once and each
//! scenario is judged once. `cargo test --test it contract::` runs one module.

mod commands;
mod diagnoses;
mod fixes;
mod input;
mod invariants;
mod output;
mod releases;
mod support;
