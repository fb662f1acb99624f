//! Matches the messages of other programs against rows of patterns, which are kept in TOML files.
//!
//! Parsers, the timeline and the catalogue of known errors write their rows with the keys of [`Row`]. A known error has further
//! keys for its cause and its remedy.
//!
//! Start at [`Row::first`]. To match one text against many [`Pattern`]s, prepare it once as a [`Text`].

mod literal;
mod pattern;
mod row;
mod text;

pub use literal::has_part;
pub use pattern::Pattern;
pub use row::{Row, selects};
pub use text::Text;

use serde::de::DeserializeOwned;

/// Parses a TOML file that is compiled into the program.
#[expect(clippy::panic, reason = "a test reads each of these files")]
pub fn embedded<T: DeserializeOwned>(text: &str) -> T {
    toml::from_str(text).unwrap_or_else(|error| panic!("an embedded table is not valid: {error}"))
}
