//! Input that is damaged, too large, or saved in an unusual way.

mod damaged;
mod inputs;
mod limits;
