//! Checks that users add: TOML files with conditions over the facts that built-in checks read.
//!
//! Start at [`Catalogue::load`], which reads the rule folders and lists their checks after the built-in ones. A file declares a
//! [`Rule`] with a CEL condition, a [`ProgramCheck`] that runs a program, or more known errors. [`read`] validates one file,
//! and [`check_id`] finds a check by what a user types.

mod answer;
mod broken;
mod budget;
mod catalogue;
pub mod check_id;
mod errors;
mod expression;
mod facts;
mod file;
mod headline;
mod log_lines;
mod message;
mod never_equal;
mod program;
mod rule;
mod rule_error;
mod schema;
mod serializer;
mod subjects;
mod tree;
mod unset_text;
mod values;

#[cfg(test)]
mod tests;

pub use answer::answer_schema;
pub use catalogue::files_in;
pub use catalogue::{Catalogue, FOLDER};
pub use file::{Declared, read};
pub use program::ProgramCheck;
pub use rule::Rule;
pub use rule_error::RuleError;
pub use schema::facts_schema;

/// A commented rule for users to start from.
pub const TEMPLATE: &str = include_str!("template.toml");
