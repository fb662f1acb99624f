//! The words of other programs as rows of data, and their matcher.
//!
//! Parsers, the timeline and the catalogue of known errors write their rows with the keys of [`Row`]. A known error has further
//! keys for its cause and its remedy.

mod literal;
mod pattern;
mod row;
mod text;

pub use literal::has_part;
pub use pattern::Pattern;
pub use row::{Row, selects};
pub use text::Text;

use serde::de::DeserializeOwned;

/// The content of a TOML file that is part of the program.
#[expect(clippy::panic, reason = "a test reads each of these files")]
pub fn embedded<T: DeserializeOwned>(text: &str) -> T {
    toml::from_str(text).unwrap_or_else(|error| panic!("an embedded table is not valid: {error}"))
}
