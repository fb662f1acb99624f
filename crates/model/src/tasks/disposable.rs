//! The label by which a service says that it may lose its data, and the volumes that a release must otherwise keep.

use swarm_facts::service::Mount;

/// Its value is `true`, or the paths in the container, separated by commas.
pub const DISPOSABLE_LABEL: &str = "swarm-doctor.disposable";

/// `label` is the value of [`DISPOSABLE_LABEL`].
pub fn is_disposable(label: Option<&str>, path: &str) -> bool {
    let mut listed = label
        .into_iter()
        .flat_map(|label| label.split(','))
        .map(str::trim);
    listed.any(|it| it == "true" || it.trim_end_matches('/') == path.trim_end_matches('/'))
}

/// Whether the service writes to a named volume there. One with a `device` only names storage, which its successor may name too.
pub fn holds_data(mount: &Mount, label: Option<&str>) -> bool {
    mount.kind == "volume"
        && !mount.source.is_empty()
        && !mount.read_only
        && !mount.options.contains_key("device")
        && !is_disposable(label, &mount.target)
}
