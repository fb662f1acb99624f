//! Tests of file permissions, which root ignores.

use std::os::unix::process::CommandExt;
use std::process::Command;

const NOBODY: u32 = 65534;

/// Runs the body of a test as an unprivileged user. For root it starts the running test again, as `nobody`.
///
/// # Panics
/// If the test fails.
pub fn unprivileged(body: fn()) {
    if !rustix::process::geteuid().is_root() {
        return body();
    }
    let thread = std::thread::current();
    // This path works even where `nobody` may not enter the folder of the program.
    let mut again = Command::new("/proc/self/exe");
    again
        .args(["--exact", thread.name().unwrap_or_default()])
        .env_remove("TMPDIR");
    match again.uid(NOBODY).gid(NOBODY).output() {
        Ok(output) => {
            let printed = String::from_utf8_lossy(&output.stdout);
            assert!(
                output.status.success() && printed.contains(" 1 passed"),
                "{printed}"
            );
        }
        // A user namespace may have no user but root.
        Err(error) => crate::skip(&format!("cannot run as the user {NOBODY}: {error}")),
    }
}
