//! What reports, logs and saved bundles show, and what they withhold.

mod anonymous;
mod debug_log;
mod formats;
mod logged_text;
mod screen;
mod secrets_in_files;
mod withheld;
