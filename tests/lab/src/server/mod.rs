//! Nodes that are servers: systemd is process 1, with journald, networkd, sshd, Debian's units and the user `admin` with sudo.

use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::thread::sleep;
use std::time::{Duration, Instant};

use anyhow::{Context, Result, ensure};

use crate::engine::{self, Engine};
use crate::exec::Exec;
use crate::node::Node;
use crate::program::run;
use crate::time_limit::seconds;
use crate::{cache, debian, switch};

/// What a server has besides the packages of every node.
const PACKAGES: &str =
    "systemd systemd-sysv passwd sudo openssh-server openssh-client netbase kmod ipset";
const CONFIGURE: &str = include_str!("configure.sh");
pub(crate) const INIT: &str = include_str!("init.sh");

/// The root file system of a server in the cache. Unlike that of other nodes it is really installed, with maintainer scripts.
pub(crate) fn root(suite: &str) -> Result<PathBuf> {
    let mut packages: Vec<&str> = engine::PACKAGES
        .split_whitespace()
        .chain(PACKAGES.split(' '))
        .collect();
    // A pattern, because older suites have the command in docker.io.
    packages.push("?exact-name(docker-cli)");
    let name = debian::name_of(suite, &format!("{packages:?}{CONFIGURE}"));
    cache::item(&name, |root| {
        // mmdebstrap ignores the configuration of the host's apt, which says how its mirror is reached.
        let of_mirror = [
            "Acquire::http",
            "Acquire::https",
            "Acquire::Check-Date",
            "Acquire::Check-Valid-Until",
        ];
        let settings = run(Command::new("apt-config")
            .args(["dump", "--no-empty"])
            .args(of_mirror))?;
        run(Command::new("unshare")
            .args([
                "--mount",
                "mmdebstrap",
                "--quiet",
                "--mode=root",
                "--variant=apt",
                "--dpkgopt=force-unsafe-io",
            ])
            .args([
                "--hook-dir=/usr/share/mmdebstrap/hooks/maybe-merged-usr",
                "--aptopt=APT::Sandbox::User \"root\"",
            ])
            .args(
                packages
                    .iter()
                    .map(|package| format!("--include={package}")),
            )
            .args(
                settings
                    .lines()
                    .map(|setting| format!("--aptopt={setting}")),
            )
            .arg(suite)
            .arg(root)
            .arg(debian::source(suite)?))?;
        run(Command::new("chroot")
            .arg(root)
            .args(["sh", "-c", CONFIGURE]))?;
        engine::note_version(root)
    })
    .with_context(|| format!("failed to install a server with Debian {suite}"))
}

/// Adds the files of a server to those of a new node.
pub(crate) fn lay_out(dir: &Path, engine: &Engine, number: usize) -> Result<()> {
    let installed = ["var", "home"].map(|top| Path::new(engine.root()).join(top));
    run(Command::new("cp")
        .args(["--archive", "--remove-destination"])
        .args(installed)
        .arg(dir.join("root")))?;
    let networks = dir.join("etc.upper/systemd/network");
    fs::create_dir_all(&networks)?;
    let address = switch::address(number);
    let eth0 = format!("[Match]\nName=eth0\n\n[Network]\nAddress={address}/24\nIPv6AcceptRA=no\n");
    Ok(fs::write(networks.join("10-eth0.network"), eth0)?)
}

/// Whether the kernel has time namespaces. That of the guest has none.
pub(crate) fn has_own_uptime() -> bool {
    Path::new("/proc/self/ns/time").exists()
}

/// The options of `unshare` with which the uptime of a node begins at one second.
pub(crate) fn fresh_uptime() -> Result<[String; 2]> {
    let uptime = fs::read_to_string("/proc/uptime")?;
    let seconds: i64 = uptime.split('.').next().unwrap_or_default().parse()?;
    Ok(["--time".to_owned(), format!("--boottime={}", 1 - seconds)])
}

impl Node {
    /// Whether systemd is its first process.
    #[must_use]
    pub fn is_server(&self) -> bool {
        self.engine().has_systemd()
    }

    /// A program as an operator runs it: on a server, `admin` calls it with sudo.
    pub fn operator(&self, words: &[&str]) -> Result<Exec> {
        const SUDO: [&str; 6] = [
            "runuser",
            "-u",
            "admin",
            "--",
            "sudo",
            "--preserve-env=SWARM_DOCTOR_TIMEOUT",
        ];
        if self.is_server() {
            self.command(&[&SUDO, words].concat())
        } else {
            self.command(words)
        }
    }

    /// Shuts a server down in order, and switches it on again. Does not wait for the end of the boot.
    pub fn reboot(&self) -> Result<()> {
        ensure!(
            self.is_server(),
            "{}: only a node with systemd can reboot",
            self.name()
        );
        // The shutdown may end the command too, so its exit code says nothing.
        self.exec(&["systemctl", "--no-block", "reboot"])?;
        let deadline = Instant::now() + seconds(200);
        while self.pid1().is_some() {
            ensure!(
                Instant::now() < deadline,
                "{}: does not shut down:\n{}",
                self.name(),
                self.log_tail()
            );
            sleep(Duration::from_millis(50));
        }
        self.power_on()
    }

    /// Waits until systemd has started all units, or has given up on them.
    pub fn wait_for_boot(&self) -> Result<()> {
        let script =
            "until systemctl is-system-running | grep -qE 'running|degraded'; do sleep 0.2; done";
        self.shell(script, &[])
            .map(drop)
            .with_context(|| self.log_tail())
    }

    /// Installs a Debian package of the host.
    pub fn install_package(&self, package: &Path) -> Result<()> {
        let pid1 = self.pid1().context("it is switched off")?;
        fs::copy(package, format!("/proc/{pid1}/root/run/lab/package.deb"))?;
        self.shell(r#"dpkg --install "$1"; rm "$1""#, &["/run/lab/package.deb"])
            .map(drop)
    }

    /// Starts the unit of the engine. Its flags go where Debian's unit reads them.
    pub(crate) fn start_engine_unit(&self, flags: &[&str]) -> Result<()> {
        self.write_file(
            "/etc/default/docker",
            format!("DOCKER_OPTS=\"{}\"\n", flags.join(" ")),
        )?;
        // systemd may be in the middle of another try with the old flags.
        let script = "systemctl is-active docker || systemctl stop docker; systemctl reset-failed docker || true; systemctl start docker";
        let started = self.shell(script, &[]);
        started.map(drop).with_context(|| self.log_tail())
    }
}
