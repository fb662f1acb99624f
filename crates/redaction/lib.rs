//! Takes secrets out of text: logs, answers of APIs, configuration files, environments and command lines.
//!
//! [`redact`] knows secrets by the name before them (`names`), by the program whose argument they are (`logins`), and by their
//! own shape (`tokens`). `corpus/` has a sample of each shape that is taken out, and text that has to stay as it is.
//!
//! [`Harmless`] works the other way round, for values that leave the host: it keeps only what cannot be a secret.

mod harmless;
mod logins;
mod names;
mod output;
mod redact;
mod search;
mod suspects;
mod tokens;

pub use harmless::{Harmless, WITHHELD, is_domain, is_ordinary, is_plain};
pub use names::is_secret;
pub use output::redact_output;
pub use redact::redact;
