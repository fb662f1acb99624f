//! Upgrades of the packages that a swarm rests on, as dpkg and dnf log them.

use jiff::tz::Offset;
use jiff::{Timestamp, civil};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

const PACKAGES: [&str; 14] = [
    "docker-ce",
    "docker.io",
    "docker",
    "moby-engine",
    "containerd.io",
    "containerd",
    "moby-containerd",
    "runc",
    "iptables",
    "iptables-legacy",
    "iptables-nft",
    "nftables",
    "firewalld",
    "ufw",
];

/// One package that has got another version.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize, JsonSchema)]
pub struct Upgrade {
    /// When it was unpacked.
    pub at: Timestamp,
    /// Its name.
    pub package: String,
    /// The new version, without the epoch and the revision of the package.
    pub version: String,
}

impl Upgrade {
    /// Reads a line of dpkg.log, which has the `local` time, or of dnf.rpm.log.
    pub fn from_line(line: &str, local: Offset) -> Option<Self> {
        let (at, package, version) = match Vec::from_iter(line.splitn(7, ' '))[..] {
            [date, time, "upgrade", package, old, new] if old != new => {
                let at: civil::DateTime = format!("{date}T{time}").parse().ok()?;
                (
                    local.to_timestamp(at).ok()?,
                    package.split(':').next()?,
                    new,
                )
            }
            [time, _, "Upgrade:" | "Downgrade:", name_version_release] => {
                let (package, version) =
                    name_version_release.rsplit_once('-')?.0.rsplit_once('-')?;
                (time.parse().ok()?, package, version)
            }
            _ => return None,
        };
        let version = version
            .rsplit(':')
            .next()?
            .split(|char: char| !char.is_ascii_digit() && char != '.')
            .next()?;
        let is_wanted = PACKAGES.contains(&package) && (1..20).contains(&version.len());
        is_wanted.then(|| Self {
            at,
            package: package.to_owned(),
            version: version.to_owned(),
        })
    }
}
