//! Takes secrets out of text: logs, answers of APIs, configuration files, environments and command lines.
//!
//! [`redact`] knows secrets by the name before them (`names`), by the program whose argument they are (`logins`), and by their
//! own shape (`tokens`). `corpus/` has a sample of each shape that is taken out, and text that has to stay as it is.
//!
//! [`Harmless`] works the other way round, for values that leave the host: it keeps only what cannot be a secret.
//!
//! [`Secrets`] and [`Withheld`] take what those two removed out of other texts, because programs repeat their settings.

#![warn(missing_docs)]

mod harmless;
mod literals;
mod logins;
mod marks;
mod names;
mod output;
mod redact;
mod repetitions;
mod scan;
mod search;
mod secrets;
mod shorten;
mod suspects;
mod tokens;
mod withheld;

pub use harmless::{Harmless, WITHHELD, is_domain, is_ordinary, is_plain};
pub use names::is_secret;
pub use output::{redact_output, redact_tokens};
pub use redact::redact;
pub use repetitions::repeatable_secrets;
pub use secrets::Secrets;
#[doc(hidden)]
pub use shorten::shorten;
pub use withheld::Withheld;
