//! The engines: the host's own, those of other Debian releases, unpacked beside it, and those in a folder of programs.

use std::env;
use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;

use anyhow::{Context, Result, bail, ensure};
use serde::{Deserialize, Serialize};

use crate::program::run;
use crate::static_archive::Programs;
use crate::{cache, debian, server};

/// The Debian suites with an engine of their own, and its version when this was written.
pub const SUITES: [(&str, &str); 4] = [
    ("bullseye", "20.10.5"),
    ("bookworm", "20.10.24"),
    ("trixie", "26.1.5"),
    ("forky", "28.5.2"),
];

/// An installed engine: a root file system with `dockerd` in it.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Engine {
    version: String,
    root: String,
    /// The folder whose programs replace those of Debian.
    #[serde(skip)]
    folder: Option<PathBuf>,
    #[serde(default)]
    has_systemd: bool,
}

impl Engine {
    /// The engine installed on the host.
    pub fn host() -> Result<Self> {
        let printed = run(Command::new("dockerd").arg("--version"))
            .context("failed to find the host's engine")?;
        Ok(Self {
            version: version(&printed)?,
            root: "/".to_owned(),
            folder: None,
            has_systemd: false,
        })
    }

    /// The engine of a lab that names none: the one that `SWARM_LAB_ENGINE` names, else that of the host.
    pub fn standard() -> Result<Self> {
        env::var("SWARM_LAB_ENGINE").map_or_else(|_| Self::host(), |wanted| Self::find(&wanted))
    }

    /// The engine of this version or of this Debian suite; fetched, if neither the host nor the cache has it. A text with a
    /// slash is a folder with the programs of an engine.
    pub fn find(wanted: &str) -> Result<Self> {
        if wanted.contains('/') {
            return Self::of_folder(Path::new(wanted), || Self::fetch(BASE));
        }
        if let Ok(host) = Self::host()
            && host.version == wanted
        {
            return Ok(host);
        }
        let suite = SUITES
            .iter()
            .find(|(suite, version)| [*suite, *version].contains(&wanted));
        let Some((suite, _)) = suite else {
            let known: Vec<&str> = SUITES.iter().map(|(_, version)| *version).collect();
            bail!(
                "no engine {wanted}: there are {}, or name a folder such as ./docker",
                known.join(", ")
            )
        };
        let engine = Self::fetch(suite)?;
        let right = [suite, engine.version.as_str()].contains(&wanted);
        ensure!(
            right,
            "Debian {suite} has engine {} now, not {wanted}: ask for `{suite}`",
            engine.version
        );
        Ok(engine)
    }

    /// The engines of these names; the standard one if there is no name.
    pub fn find_all(wanted: &[String]) -> Result<Vec<Self>> {
        if wanted.is_empty() {
            return Ok(vec![Self::standard()?]);
        }
        wanted.iter().map(|name| Self::find(name)).collect()
    }

    /// The same engine, installed on a server of its Debian suite.
    pub(crate) fn on_server(&self) -> Result<Self> {
        let base =
            || Self::in_root(&server::root(&self.suite()?)?).context("the server is incomplete");
        let engine = match &self.folder {
            Some(folder) => Self::of_folder(folder, base)?,
            None => base()?,
        };
        Ok(Self {
            has_systemd: true,
            ..engine
        })
    }

    pub(crate) fn has_systemd(&self) -> bool {
        self.has_systemd
    }

    /// The programs of a folder over a root of [`BASE`], which has containerd and runc where the folder lacks them.
    fn of_folder(folder: &Path, base: impl FnOnce() -> Result<Self>) -> Result<Self> {
        let programs = Programs::of(folder)?;
        let base = base()?;
        let name = debian::name_of(BASE, &format!("{}\n{}", base.root, programs.fingerprint()?));
        let root = cache::item(&name, |root| {
            programs.lay_over(Path::new(&base.root), root)?;
            fs::remove_file(root.join(VERSION))?;
            note_version(root)
        });
        let step = || format!("failed to install the engine in {}", folder.display());
        let engine = Self::in_root(&root.with_context(step)?).with_context(step)?;
        Ok(Self {
            folder: Some(folder.to_owned()),
            ..engine
        })
    }

    fn fetch(suite: &str) -> Result<Self> {
        let install =
            |root: &Path| debian::install(suite, PACKAGES, root).and_then(|()| note_version(root));
        let root = cache::item(&root_of(suite), install)
            .with_context(|| format!("failed to fetch the engine of Debian {suite}"))?;
        Self::in_root(&root).with_context(|| format!("the engine of Debian {suite} is incomplete"))
    }

    /// The engine of this Debian suite, if it is in the cache.
    #[must_use]
    pub fn fetched(suite: &str) -> Option<Self> {
        Self::in_root(&cache::place(&root_of(suite)))
    }

    fn in_root(root: &Path) -> Option<Self> {
        let version = fs::read_to_string(root.join(VERSION)).ok()?;
        Some(Self {
            version,
            root: root.to_str()?.to_owned(),
            folder: None,
            has_systemd: false,
        })
    }

    /// Its version, without Debian's suffix: `20.10.24`.
    #[must_use]
    pub fn version(&self) -> &str {
        &self.version
    }

    /// The Debian suite that it is from.
    pub(crate) fn suite(&self) -> Result<String> {
        if self.root != "/" {
            let name = Path::new(&self.root)
                .file_name()
                .and_then(|name| name.to_str());
            let suite = name
                .and_then(|name| name.rsplit_once('-'))
                .map(|(suite, _)| suite.to_owned());
            return suite.with_context(|| format!("{} is named after no suite", self.root));
        }
        let text =
            fs::read_to_string("/etc/os-release").context("failed to read the host's suite")?;
        let suite = text
            .lines()
            .find_map(|line| line.strip_prefix("VERSION_CODENAME="));
        Ok(suite.context("the host is no Debian release")?.to_owned())
    }

    /// The root directory that it is installed in; `/` for the host's own.
    #[must_use]
    pub fn root(&self) -> &str {
        &self.root
    }
}

/// The suite below the programs of a folder.
const BASE: &str = "forky";

/// In the root directory of a fetched engine.
const VERSION: &str = "engine-version";

/// Everything a node runs, besides what these depend on.
pub(crate) const PACKAGES: &str = "docker.io iptables iproute2 tini rsyslog bsdutils util-linux mount procps bash coreutils dash \
                        sed grep gawk findutils hostname openssl nftables firewalld dbus ufw curl arptables e2fsprogs conntrack \
                        ipvsadm";

/// The name of a suite's root in the cache. One that was made of other packages has another.
fn root_of(suite: &str) -> String {
    debian::name_of(suite, PACKAGES)
}

/// `Docker version 20.10.24+dfsg1, build 297e128` -> `20.10.24`.
fn version(printed: &str) -> Result<String> {
    let word = printed
        .split_whitespace()
        .nth(2)
        .and_then(|word| word.split([',', '+']).next());
    Ok(word
        .with_context(|| format!("failed to understand {printed:?}"))?
        .to_owned())
}

/// Also proves that `docker` and `dockerd` run in this root.
pub(crate) fn note_version(root: &Path) -> Result<()> {
    let inside = |program: &str| {
        run(Command::new("chroot")
            .arg(root)
            .args([program, "--version"]))
    };
    inside("docker")?;
    fs::write(root.join(VERSION), version(&inside("dockerd")?)?)
        .context("failed to note its version")
}

#[cfg(test)]
mod tests {
    use super::version;

    #[test]
    fn the_version_is_without_debians_suffix() {
        assert_eq!(
            version("Docker version 20.10.24+dfsg1, build 297e128").unwrap(),
            "20.10.24"
        );
        assert_eq!(
            version("Docker version 28.2.2, build e6534b4\n").unwrap(),
            "28.2.2"
        );
        assert!(version("dockerd").is_err());
    }
}
