//! What reports, logs and saved bundles show, and what they withhold.

mod anonymous;
mod debug_log;
mod formats;
mod screen;
mod withheld;
