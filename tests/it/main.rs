//! The integration tests, as one program: one link instead of seven. `cargo test --test it contract::` runs one module;
//! the tests in `live::` start engines, and are ignored unless `cargo xtask test` or `cargo xtask live` runs them.

mod agreement;
mod anonymous;
mod busy_log;
mod catalogue;
mod conditions;
mod contract;
mod damaged;
mod explain;
mod field;
mod formats;
mod harm;
mod imports;
mod inputs;
mod isolated;
mod limits;
#[path = "../live/mod.rs"]
mod live;
mod merged;
mod no_engine;
mod policy;
mod preflight;
mod releases;
mod remedies;
mod rollback;
mod rules;
mod scale;
mod scripts;
mod side_effects;
mod support;
mod timeline;
mod what_if;
mod why;
mod withheld;
mod wording;
