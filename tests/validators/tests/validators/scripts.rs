//! The shell scripts of the repository pass their linter.

use std::process::Command;
use swarm_harness::checkout;

#[test]
#[expect(clippy::disallowed_methods, reason = "shellcheck is the judge here")]
fn shellcheck_accepts_the_scripts_of_the_lab_and_the_packages() {
    let scripts = [
        "assemble.sh",
        "lab-nifi",
        "start.sh",
        "zookeeper.sh",
        "../programs/lab-mesh",
        "../programs/lab-shop",
        "../guest/init.sh",
        "../guest/start.sh",
    ];
    let of_packages = ["after-install.sh", "before-removal.sh"]
        .map(|name| checkout().join("xtask/package").join(name));
    let folder = checkout().join("tests/lab/src/nifi");
    match Command::new("shellcheck")
        .current_dir(folder)
        .args(scripts)
        .args(of_packages)
        .output()
    {
        Ok(output) => assert!(
            output.status.success(),
            "{}",
            String::from_utf8_lossy(&output.stdout)
        ),
        Err(error) => swarm_harness::skip(&format!("shellcheck does not start: {error}")),
    }
}
