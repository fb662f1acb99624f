//! Installs the Debian packages that labs and tests need.

use crate::consumers;
use anyhow::bail;
use std::process::Command;

/// Installs packages for the live tests and the format tests with apt. Without root, these tests are skipped with a reason.
pub(crate) fn install(heavy: bool) -> anyhow::Result<()> {
    let mut missing = swarm_lab::missing();
    missing.extend(swarm_lab::missing_for_servers());
    missing.extend(swarm_lab::missing_for_guest());
    let mut packages = [&swarm_lab::APT_PACKAGES[..], &swarm_lab::GUEST_APT_PACKAGES].concat();
    for package in consumers::missing(heavy) {
        missing.push(format!("no {package}"));
        packages.push(package);
    }
    if missing.is_empty() {
        return Ok(());
    }
    println!("missing here: {}", missing.join("; "));
    if !rustix::process::geteuid().is_root() {
        println!("only root can install it and run engines; live tests will be skipped");
        return Ok(());
    }
    let apt = |arguments: &[&str]| {
        // Debian's docker.io would start an engine on this host; `policy-rc.d` with exit code 101 prevents it.
        Command::new("apt-get")
            .args(["-q", "-y"])
            .args(arguments)
            .env("DEBIAN_FRONTEND", "noninteractive")
            .status()
    };
    let policy = Policy::forbid_services()?;
    let done = apt(&["update"]).and_then(|_| {
        let mut install = vec!["install", "--no-install-recommends"];
        install.extend_from_slice(&packages);
        apt(&install)
    });
    drop(policy);
    match done {
        Ok(status) if status.success() => Ok(()),
        Ok(status) => bail!("apt-get ended with {status}"),
        Err(error) => {
            println!("there is no apt-get here ({error}); live tests that need more are skipped");
            Ok(())
        }
    }
}

/// A temporary `policy-rc.d`, unless the host already has one; removed on drop.
struct Policy(Option<&'static str>);

impl Policy {
    fn forbid_services() -> anyhow::Result<Self> {
        use std::os::unix::fs::PermissionsExt;
        const PATH: &str = "/usr/sbin/policy-rc.d";
        if std::fs::exists(PATH)? {
            return Ok(Self(None));
        }
        std::fs::write(PATH, "#!/bin/sh\nexit 101\n")?;
        std::fs::set_permissions(PATH, std::fs::Permissions::from_mode(0o755))?;
        Ok(Self(Some(PATH)))
    }
}

impl Drop for Policy {
    fn drop(&mut self) {
        if let Some(path) = self.0 {
            drop(std::fs::remove_file(path));
        }
    }
}
