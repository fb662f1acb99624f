//! Checks that users add: TOML files with conditions over the facts that built-in checks read.

mod answer;
mod broken;
mod budget;
mod catalogue;
pub mod check_id;
mod errors;
mod expression;
mod facts;
mod file;
mod log_lines;
mod message;
mod never_equal;
mod program;
mod rule;
mod schema;
mod serializer;
mod unset_text;
mod values;

#[cfg(test)]
mod tests;

pub use answer::answer_schema;
pub use catalogue::files_in;
pub use catalogue::{Catalogue, FOLDER};
pub use file::{Declared, RuleError, read};
pub use program::ProgramCheck;
pub use rule::Rule;
pub use schema::facts_schema;

// For programs that were written against earlier releases.
#[doc(hidden)]
pub use self::RuleError as Fault;

/// A rule with comments.
pub const TEMPLATE: &str = include_str!("template.toml");
