//! Checks of single files, without the container that would use them. The findings have the ids of the checks that find
//! the same faults in a running swarm.

mod daemon_json;
mod hosts;
mod nifi;

pub use daemon_json::check_daemon_json;
pub use hosts::{check_hosts, note_on_possible_vips};
pub use nifi::check_nifi_properties;

use swarm_facts::{Sourced, Text};
use swarm_model::{Evidence, Subject};

/// The text of a file, with its path as the origin.
pub type File = Sourced<Text>;

fn subject(file: &File) -> Subject {
    Subject::Node(file.source.origin.as_str().into())
}

fn quote(file: &File, line: u32) -> Evidence {
    let text = file.line(line).unwrap_or_default().trim();
    Evidence::line(file, line, text.replace('\t', " "))
}
