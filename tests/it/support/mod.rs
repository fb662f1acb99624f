//! Helpers that the tests of several folders share.

pub(crate) mod isolated;
pub(crate) mod reads;
