//! Where tests find the checkout and what was built from it.

use std::path::{Path, PathBuf};

/// The root of the checkout.
pub fn checkout() -> &'static Path {
    let package = Path::new(env!("CARGO_MANIFEST_DIR"));
    package
        .ancestors()
        .nth(2)
        .expect("this package has moved out of tests/")
}

/// The folder of the running test's profile, such as `target/debug`.
pub fn build_folder() -> PathBuf {
    let test = std::env::current_exe().expect("cannot find the test program");
    // Cargo puts it in build/PACKAGE/HASH/out.
    test.ancestors()
        .nth(5)
        .expect("the test program is not in Cargo's folder")
        .to_owned()
}

/// The doctor, for tests in other packages than its own. Cargo does not rebuild it for them, so
/// `cargo xtask live` and `cargo xtask test` do that first.
pub fn built_doctor() -> PathBuf {
    let doctor = build_folder().join("swarm-doctor");
    assert!(
        doctor.is_file(),
        "{} is missing; run `cargo build` first, with --release for `cargo speed`",
        doctor.display()
    );
    doctor
}
