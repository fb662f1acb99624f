//! Input that is damaged, too large, or saved in an unusual way.

mod blocks;
mod damaged;
mod file_limits;
mod inputs;
mod limits;
mod whole_files;
