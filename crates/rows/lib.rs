//! The words of other programs as rows of data, and their matcher.
//!
//! Parsers, the timeline and the catalogue of known errors write their rows with the keys of [`Row`]. A known error has further
//! keys for its cause and its remedy.

mod literal;
mod pattern;
mod row;
mod text;

pub use literal::has_part;
pub use packed::include_packed;
pub use pattern::Pattern;
pub use row::{Row, selects};
pub use text::Text;

use serde::de::DeserializeOwned;

/// The content of a TOML file that is part of the program.
///
/// It goes through a JSON value, because toml compiles the reader of each type four times.
#[expect(clippy::panic, reason = "a test reads each of these files")]
pub fn embedded<T: DeserializeOwned>(text: &str) -> T {
    let content = untyped(text).and_then(serde_json::from_value);
    content.unwrap_or_else(|error| panic!("an embedded table is not valid: {error}"))
}

fn untyped(text: &str) -> serde_json::Result<serde_json::Value> {
    toml::from_str(text).map_err(serde::de::Error::custom)
}

/// The text of a file from [`include_packed!`].
#[expect(clippy::expect_used, reason = "a test reads each of these files")]
pub fn unpack(packed: &[u8]) -> String {
    std::io::read_to_string(flate2::bufread::DeflateDecoder::new(packed))
        .expect("the build has packed a text")
}
