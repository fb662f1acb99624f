//! Known regressions of engines and kernels, from `regressions.toml`.

use serde::Deserialize;
use std::sync::LazyLock;
use swarm_catalogue::embedded;
use swarm_catalogue::engine_version::EngineVersion;

/// A range of kernel releases: `5.4.0-` is followed by a number within the range, and then by the suffix.
#[derive(Debug, Deserialize)]
#[serde(deny_unknown_fields)]
struct KernelRange {
    prefix: String,
    first: u32,
    last: u32,
    suffix: String,
}

impl KernelRange {
    /// Whether a release, such as `5.4.0-1073-azure`, is in the range.
    fn contains(&self, release: &str) -> bool {
        let Some(rest) = release.strip_prefix(&self.prefix) else {
            return false;
        };

        let end = rest
            .find(|char: char| !char.is_ascii_digit())
            .unwrap_or(rest.len());
        let (number, rest) = rest.split_at(end);

        number
            .parse()
            .is_ok_and(|number: u32| (self.first..=self.last).contains(&number))
            && rest.starts_with(&self.suffix)
    }
}

/// The condition under which a regression has an effect.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Trigger {
    /// On every node.
    Always,
    /// The swarm has more than one node.
    SeveralNodes,
    /// A service publishes a port through the routing mesh.
    PublishedPort,
    /// A service publishes a UDP port through the routing mesh.
    PublishedUdpPort,
    /// An overlay network is encrypted.
    EncryptedOverlay,
    /// An overlay network is encrypted, and only some of the nodes run a version with the regression.
    EncryptedOverlayOfMixedVersions,
    /// The data path port is not 4789, and an overlay network is encrypted.
    EncryptedOverlayOnCustomPort,
    /// The node advertises an IPv6 address.
    Ipv6Address,
    /// The node has a bridge network that a user created.
    LocalNetwork,
    /// Two overlay networks have the same subnet.
    EqualSubnets,
    /// The node is one of several managers.
    SeveralManagers,
    /// Autolock is on.
    Autolock,
    /// A service has a network alias.
    Alias,
    /// A service has a placement preference.
    PlacementPreference,
    /// A service starts an image from a registry.
    RegistryImage,
    /// A proxy is set and its exceptions do not contain the managers.
    ProxyForManagers,
    /// The engine has panicked, and its stack trace contains the regression's `frame`.
    Panic,
}

impl Trigger {
    /// Whether the effect is certain as soon as the nodes talk to each other.
    pub fn is_certain(self) -> bool {
        matches!(
            self,
            Self::ProxyForManagers | Self::EncryptedOverlayOfMixedVersions
        )
    }

    /// Whether the condition is rare. If a swarm meets a rare condition and shows the effect, the regression is the probable cause.
    pub fn is_narrow(self) -> bool {
        matches!(
            self,
            Self::EncryptedOverlay
                | Self::EncryptedOverlayOfMixedVersions
                | Self::EncryptedOverlayOnCustomPort
                | Self::Ipv6Address
                | Self::EqualSubnets
        )
    }
}

/// One row of `regressions.toml`.
#[derive(Debug, Deserialize)]
#[serde(deny_unknown_fields, rename_all = "kebab-case")]
pub struct Regression {
    pub id: String,
    /// Each range with its first affected and its first fixed version.
    #[serde(default)]
    engines: Vec<(EngineVersion, EngineVersion)>,
    #[serde(default)]
    kernels: Vec<KernelRange>,
    pub condition: Trigger,
    frame: Option<String>,
    /// The effect, as a statement.
    pub effect: String,
    /// The first fixed version. If none is known, `engines` ends after the newest release that is known to be affected.
    pub fixed_in: Option<String>,
    /// The checks that find the effect.
    pub seen_by: Vec<String>,
    /// The URL of the upstream report.
    pub source: String,
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields, rename_all = "kebab-case")]
struct Table {
    newest_release: EngineVersion,
    regression: Vec<Regression>,
}

static TABLE: LazyLock<Table> = LazyLock::new(|| embedded(include_str!("regressions.toml")));

pub static REGRESSIONS: LazyLock<&[Regression]> = LazyLock::new(|| &TABLE.regression);

/// The newest release of the engine that our tables account for.
pub fn newest_known_release() -> EngineVersion {
    TABLE.newest_release
}

impl Regression {
    /// Whether this engine version is affected.
    pub(crate) fn has_engine(&self, version: EngineVersion) -> bool {
        self.engines
            .iter()
            .any(|(first, fixed)| (*first..*fixed).contains(&version))
    }

    /// Whether this kernel release is affected.
    pub(crate) fn has_kernel(&self, release: &str) -> bool {
        self.kernels.iter().any(|range| range.contains(release))
    }
}

/// Finds the regression that explains a panic with these frames, and the version that fixes it.
/// If the engine's version is unknown, the frames alone decide.
pub fn fixed_panic(
    frames: &[&str],
    version: Option<&EngineVersion>,
) -> Option<(&'static Regression, &'static str)> {
    let row = REGRESSIONS.iter().find(|row| {
        let has_frame = row
            .frame
            .as_ref()
            .is_some_and(|part| frames.iter().any(|frame| frame.contains(part)));
        has_frame && version.is_none_or(|version| row.has_engine(*version))
    })?;
    Some((row, row.fixed_in.as_deref()?))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn parses_and_orders_versions() {
        let of = |text: &str| EngineVersion::parse(text).unwrap();
        assert_eq!(of("20.10.24+dfsg1"), EngineVersion(20, 10, 24));
        assert_eq!(of("17.03.2-ce"), EngineVersion(17, 3, 2));
        assert_eq!(
            (of("19.03.15").to_string(), of("29.2.1").to_string()),
            ("19.03.15".into(), "29.2.1".into())
        );
        assert!(of("18.09.1") < of("18.09.2") && of("28.5.2") < of("29.0.0"));
        assert_eq!(
            (EngineVersion::parse("dev"), EngineVersion::parse("")),
            (None, None)
        );
    }

    #[test]
    fn every_row_has_valid_ranges_and_a_source() {
        for row in REGRESSIONS.iter() {
            assert!(
                row.source.starts_with("https://github.com/moby/"),
                "{}",
                row.source
            );
            assert_eq!(
                REGRESSIONS
                    .iter()
                    .filter(|other| other.id == row.id)
                    .count(),
                1,
                "{}",
                row.id
            );
            assert_eq!(
                row.condition == Trigger::Panic,
                row.frame.is_some(),
                "{}",
                row.id
            );
            assert_ne!(row.engines.is_empty(), row.kernels.is_empty(), "{}", row.id);
            for id in &row.seen_by {
                assert!(
                    swarm_checks::built_in().any(|check| check.meta.id == *id),
                    "no check {id}"
                );
            }
            for (first, fixed) in &row.engines {
                assert!(
                    row.has_engine(*first) && !row.has_engine(*fixed),
                    "{}",
                    row.id
                );
            }
        }
    }

    #[test]
    fn a_panic_is_known_by_its_function_and_not_by_its_package() {
        let fixed = |frame: &str| {
            let frame = format!("github.com/moby/moby/v2/daemon/libnetwork.{frame}");
            fixed_panic(
                &["net.(*UDPConn).Close(0x0)", &frame],
                Some(&EngineVersion(29, 1, 0)),
            )
            .map(|(_, version)| version)
        };
        assert_eq!(fixed("closeIngressPortsProxy({0xc0, 0x1})"), Some("29.7.0"));
        assert_eq!(
            fixed("(*Controller).getLBIndex(0xc0)"),
            Some("29.2.1 or 25.0.15")
        );
        assert_eq!(fixed("(*Endpoint).sbLeave(0xc0)"), None);
    }

    #[test]
    fn a_kernel_is_known_by_its_number_and_its_variant() {
        let kernel = |release: &str| REGRESSIONS.iter().any(|row| row.has_kernel(release));
        assert!(
            kernel("5.4.0-1073-azure") && kernel("5.4.0-105-generic") && kernel("5.10.103-1-amd64")
        );
        assert!(
            !kernel("5.4.0-1072-azure")
                && !kernel("5.4.0-113-generic")
                && !kernel("6.1.0-18-amd64")
        );
    }
}
