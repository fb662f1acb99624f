//! A guest with IPVS, which VIPs and the routing mesh need: Debian's user-mode Linux, an ordinary process of the host.
//!
//! The guest sees the files of the host at their own paths, so a program runs in it with the arguments that it has on the
//! host. Labs that it starts there are on a disk of the guest. The guest's only network is a link for ssh, which ends in a
//! network namespace of its own.

mod cpu_meter;
mod kernel;
pub(crate) mod stock;

pub use cpu_meter::{CpuMeter, Starved};
pub use stock::Images;

use std::io::{self, IsTerminal};
use std::os::unix::fs::PermissionsExt;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::thread::sleep;
use std::time::{Duration, Instant};
use std::{env, fs};

use anyhow::{Context, Result, ensure};

use crate::engine::Engine;
use crate::process::Process;
use crate::requirements::is_installed;
use crate::{cache, image, image_registry, namespaces, registry, ssh};

/// The Debian packages that a guest needs on its host, besides those of a lab.
pub const GUEST_APT_PACKAGES: [&str; 4] = ["e2fsprogs", "kmod", "openssh-client", "patchelf"];

const PROGRAMS: [&str; 4] = ["mke2fs", "modprobe", "ssh", "patchelf"];

/// Where the guest mounts its disk. `init.sh` and the `boot.sh` of a node know this path too.
const DISK: &str = "/run/guest";

/// The guest's end of its link; `start.sh` and `init.sh` set it up.
const ADDRESS: &str = "198.51.100.2";

/// Time limits are this many times as long in the guest, where one CPU carries all nodes.
const SLOWNESS: &str = "3";

/// The variables of the host that hold in the guest too.
const VARIABLES: [&str; 4] = [
    "CARGO_TARGET_DIR",
    "SWARM_LAB_CACHE",
    "SWARM_LAB_ENGINE",
    "TERM",
];

const BOOT_TIMEOUT: Duration = Duration::from_secs(120);

/// Whether this process runs in a guest.
#[must_use]
pub fn in_guest() -> bool {
    Path::new(DISK).is_dir()
}

/// The missing requirements of a guest on this host, besides those of a lab.
#[must_use]
pub fn missing_for_guest() -> Vec<String> {
    let absent = PROGRAMS.iter().filter(|program| !is_installed(program));
    let mut reasons: Vec<String> = absent.map(|program| format!("no {program}")).collect();
    if env::consts::ARCH != "x86_64" {
        reasons.push("no user-mode Linux for this architecture".to_owned());
    }
    reasons
}

/// A running guest. On the host it counts as a lab. Dropping it ends the guest, unless it is kept.
#[derive(Debug)]
pub struct Guest {
    dir: PathBuf,
    kernel: Process,
    is_kept: bool,
}

impl Guest {
    /// Fetches what labs of these engines need, and boots a guest in which their nodes have the images from the start.
    pub fn boot(
        name: Option<&str>,
        engines: &[String],
        systemd: bool,
        images: &Images,
    ) -> Result<Self> {
        let missing = [crate::missing(), missing_for_guest()].concat();
        let packages = GUEST_APT_PACKAGES.join(" ");
        ensure!(
            missing.is_empty(),
            "no guest can run here: {}; it needs {packages}",
            missing.join(", ")
        );
        fetch_for_labs(engines, systemd)?;
        let (kernel, disk) = (kernel::fetch()?, stock::disk(engines, images)?);
        let sshd = ssh::programs(&Engine::host()?)?;

        registry::sweep()?;
        let dir = registry::claim(name)?;
        let keys = ssh::keys(&dir)?;
        let host_key = fs::read_to_string(keys.join("host.pub"))?;
        fs::write(keys.join("known_hosts"), format!("{ADDRESS} {host_key}"))?;
        write_init(
            &dir,
            &[
                ("kernel", &kernel),
                ("sshd", &sshd),
                ("keys", &keys),
                ("cache", &cache::directory()),
            ],
        )?;

        let arguments = [&dir, &kernel, &disk].map(|path| path.to_string_lossy());
        let kernel = namespaces::start(
            &["--net", "--mount", "--pid"],
            include_str!("start.sh"),
            &arguments.each_ref().map(AsRef::as_ref),
            &dir.join("console.log"),
            |process| registry::set_guest(&dir, process),
        )?;
        let guest = Self {
            dir,
            kernel,
            is_kept: false,
        };
        guest.wait_for_boot()?;
        Ok(guest)
    }

    /// The guest that holds the lab of this name, if there is one. Dropping it leaves it up.
    #[must_use]
    pub fn open(name: &str) -> Option<Self> {
        let dir = registry::directory(name).ok()?;
        let kernel = registry::record(&dir).ok()?.guest?;
        Some(Self {
            dir,
            kernel,
            is_kept: true,
        })
    }

    /// Leaves the guest up when it is dropped and when this process ends.
    pub fn keep(&mut self) -> Result<()> {
        self.is_kept = true;
        registry::disown(&self.dir)
    }

    /// Runs a program of the host in the guest, with the folder, input and output of this process. Returns its exit code.
    pub fn run(&self, words: &[String]) -> Result<u8> {
        ensure!(
            self.kernel.running(),
            "the guest has ended:\n{}",
            self.console_tail()
        );
        let folder = quoted(&env::current_dir()?.to_string_lossy());
        let mut script =
            format!("cd {folder} && SWARM_LAB_DIR={DISK}/labs SWARM_LAB_SLOWNESS={SLOWNESS}");
        for name in VARIABLES {
            if let Ok(value) = env::var(name) {
                script += &format!(" {name}={}", quoted(&value));
            }
        }
        script += " exec";
        for word in words {
            script += &format!(" {}", quoted(word));
        }
        let status = self
            .ssh()
            .arg(script)
            .status()
            .context("failed to start ssh")?;
        ensure!(
            self.kernel.running(),
            "the guest has ended:\n{}",
            self.console_tail()
        );
        Ok(status
            .code()
            .and_then(|code| u8::try_from(code).ok())
            .unwrap_or(1))
    }

    fn ssh(&self) -> Command {
        let keys = self.dir.join("ssh");
        let mut ssh = namespaces::enter(self.kernel, &["--net"]);
        ssh.args(["ssh", "-F", "none", "-e", "none", "-i"])
            .arg(keys.join("user"));
        ssh.arg(format!(
            "-oUserKnownHostsFile={}",
            keys.join("known_hosts").display()
        ));
        ssh.args([
            "-oBatchMode=yes",
            "-oIdentitiesOnly=yes",
            "-oLogLevel=error",
            "-oServerAliveInterval=60",
        ]);
        if io::stdin().is_terminal() && io::stdout().is_terminal() {
            ssh.arg("-t");
        }
        ssh.arg(format!("root@{ADDRESS}"));
        ssh
    }

    fn wait_for_boot(&self) -> Result<()> {
        let deadline = Instant::now() + BOOT_TIMEOUT;
        while !self.console_tail().contains("the guest is up") {
            let is_booting = self.kernel.running() && Instant::now() < deadline;
            ensure!(
                is_booting,
                "the guest does not boot:\n{}",
                self.console_tail()
            );
            sleep(Duration::from_millis(100));
        }
        Ok(())
    }

    fn console_tail(&self) -> String {
        let bytes = fs::read(self.dir.join("console.log")).unwrap_or_default();
        let text = String::from_utf8_lossy(&bytes);
        let lines: Vec<&str> = text.lines().collect();
        lines[lines.len().saturating_sub(30)..].join("\n")
    }
}

impl Drop for Guest {
    fn drop(&mut self) {
        if !self.is_kept {
            // What cannot be removed now is swept up after this process has ended.
            drop(registry::remove(&self.dir));
        }
    }
}

/// Fills the cache, because the guest cannot download anything.
fn fetch_for_labs(engines: &[String], systemd: bool) -> Result<()> {
    image::tar()?;
    image_registry::programs()?;
    for engine in Engine::find_all(engines)? {
        ssh::programs(&engine)?;
        if systemd {
            engine.on_server()?;
        }
    }
    Ok(())
}

/// Writes the first program of the guest, with the paths that it needs as variables.
fn write_init(dir: &Path, paths: &[(&str, &PathBuf)]) -> Result<()> {
    let mut script = "#!/bin/sh\n".to_owned();
    for (name, path) in paths {
        script += &format!("{name}={}\n", quoted(&path.to_string_lossy()));
    }
    let init = dir.join("init");
    fs::write(&init, script + include_str!("init.sh"))?;
    Ok(fs::set_permissions(
        init,
        fs::Permissions::from_mode(0o755),
    )?)
}

fn quoted(word: &str) -> String {
    format!("'{}'", word.replace('\'', r"'\''"))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::program::run;

    #[test]
    fn a_word_arrives_in_the_shell_as_it_was() {
        let word = "it's $HOME; \"a\"\n\\*";
        let script = format!("printf %s {}", quoted(word));
        assert_eq!(run(Command::new("sh").args(["-c", &script])).unwrap(), word);
    }
}
