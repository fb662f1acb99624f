//! Errors that wrap other errors.

use std::error::Error;

/// Returns the error that says what happened. Those that hyper and rustls wrap around it only name the stage that failed.
pub fn innermost<'a>(mut error: &'a (dyn Error + 'static)) -> &'a (dyn Error + 'static) {
    while let Some(source) = error.source() {
        error = source;
    }
    error
}
