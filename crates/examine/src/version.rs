//! What this binary was built from.

/// Set by `build.rs`; absent in a development build.
const COMMIT: Option<&str> = option_env!("SWARM_DOCTOR_COMMIT");
/// The date of the commit, or `SOURCE_DATE_EPOCH`, so that the same commit gives the same binary.
pub const DATE: Option<&str> = option_env!("SWARM_DOCTOR_DATE");

/// The version and the commit in one line. A node's installed swarm-doctor is used only if it has the same identity.
///
/// It ends with a space, because the node compares it with the first two lines of `swarm-doctor version`, each followed by a space.
pub fn identity() -> String {
    format!(
        "swarm-doctor {} commit: {} ",
        env!("CARGO_PKG_VERSION"),
        commit()
    )
}

/// The commit, or a note that it is unknown.
pub fn commit() -> &'static str {
    COMMIT.unwrap_or("unknown (development build)")
}
