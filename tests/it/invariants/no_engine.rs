//! Plain `cargo test` starts no engine.

use std::fs;

#[test]
fn each_live_test_is_ignored_unless_it_is_asked_for() {
    let mut tests = 0;
    for folder in ["tests/live", "tests/lab/tests"] {
        let root = glob::Pattern::escape(env!("CARGO_MANIFEST_DIR"));
        for path in glob::glob(&format!("{root}/{folder}/**/*.rs"))
            .unwrap()
            .flatten()
        {
            for test in fs::read_to_string(&path).unwrap().split("#[test]").skip(1) {
                let is_ignored = test.trim_start().starts_with("#[ignore = ");
                assert!(
                    is_ignored,
                    "{}: add #[ignore = \"live: cargo xtask live NAME\"] below #[test]",
                    path.display()
                );
                tests += 1;
            }
        }
    }
    assert!(tests > 0, "the live tests have moved");
}
