//! Known regressions of engines and kernels: one row each, with the versions that have it, the condition under which it has
//! an effect, the effect, and the version that fixes it.

use super::engine_version::EngineVersion;

/// The versions that have a regression.
#[derive(Clone, Copy, Debug)]
pub(crate) enum Affected {
    /// Engines: each range with its first affected and its first fixed version.
    Engine(&'static [(EngineVersion, EngineVersion)]),
    /// Kernels: the parts that a release has to contain, all of one row: `5.4.0-` with the numbers 105 to 110.
    Kernel(&'static [KernelRange]),
}

/// A range of kernel releases: `5.4.0-` is followed by a number within the range, and then by the suffix.
#[derive(Clone, Copy, Debug)]
pub(crate) struct KernelRange {
    pub(crate) prefix: &'static str,
    pub(crate) first: u32,
    pub(crate) last: u32,
    pub(crate) suffix: &'static str,
}

impl KernelRange {
    /// Whether a release, such as `5.4.0-1073-azure`, is in the range.
    pub(crate) fn contains(self, release: &str) -> bool {
        let Some(rest) = release.strip_prefix(self.prefix) else { return false };
        let end = rest.find(|char: char| !char.is_ascii_digit()).unwrap_or(rest.len());
        let (number, rest) = rest.split_at(end);
        number.parse().is_ok_and(|number: u32| (self.first..=self.last).contains(&number))
            && rest.starts_with(self.suffix)
    }
}

/// The condition under which a regression has an effect.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Condition {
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
    /// Only with a panic whose goroutine has a frame with this text.
    Panic(&'static str),
}

impl Condition {
    /// Whether the effect is certain as soon as the nodes talk to each other.
    pub(crate) fn is_certain(self) -> bool {
        matches!(self, Self::ProxyForManagers | Self::EncryptedOverlayOfMixedVersions)
    }

    /// Whether so few swarms meet the condition that the regression is the probable cause of the effect in one that does.
    pub(crate) fn is_narrow(self) -> bool {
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

/// A regression.
#[derive(Debug)]
pub(crate) struct Regression {
    pub(crate) affected: Affected,
    pub(crate) condition: Condition,
    /// The effect, as a statement.
    pub(crate) effect: &'static str,
    /// The first version without it; where none is known, the range ends after the newest release that was seen to have it.
    pub(crate) fixed_in: Option<&'static str>,
    /// The checks that find the effect.
    pub(crate) seen_by: &'static [&'static str],
    /// The report of it.
    pub(crate) source: &'static str,
}

const fn v(major: u16, minor: u16, patch: u16) -> EngineVersion {
    EngineVersion(major, minor, patch)
}

use Affected::{Engine, Kernel};
use Condition as When;

#[rustfmt::skip]
pub(crate) const REGRESSIONS: &[Regression] = &[
    Regression {
        affected: Engine(&[(v(29, 8, 0), v(29, 8, 1))]),
        condition: When::PublishedPort,
        effect: "a service cannot reach a published port at the address of the node that it runs on",
        fixed_in: Some("a release after 29.8.0"),
        seen_by: &["network/vip-unreachable"],
        source: "https://github.com/moby/moby/issues/53713",
    },
    Regression {
        affected: Engine(&[(v(29, 0, 0), v(29, 0, 1))]),
        condition: When::LocalNetwork,
        effect: "on a member of a swarm, names of containers on local networks do not resolve",
        fixed_in: Some("29.0.1"),
        seen_by: &[],
        source: "https://github.com/moby/moby/issues/51491",
    },
    Regression {
        affected: Engine(&[(v(29, 0, 0), v(29, 8, 0))]),
        condition: When::SeveralNodes,
        effect: "after a node was unreachable for a few seconds, names of services with tasks on it stay NXDOMAIN",
        fixed_in: Some("a release after 29.7.2"),
        seen_by: &["dns/server-unreachable", "network/gossip-port-blocked", "dns/stale-record", "dns/record-missing", "network/endpoint-missing"],
        source: "https://github.com/moby/moby/issues/53141",
    },
    Regression {
        affected: Engine(&[(v(29, 6, 0), v(29, 7, 0))]),
        condition: When::RegistryImage,
        effect: "a task fails when the registry answers 401, although the node has the image",
        fixed_in: Some("29.7.0"),
        seen_by: &["service/image-unavailable", "service/task-rejected"],
        source: "https://github.com/moby/moby/commit/898a7d799e",
    },
    Regression {
        affected: Engine(&[(v(23, 0, 0), v(29, 5, 0))]),
        condition: When::Alias,
        effect: "a network alias stays in DNS after a rolling update removed it from its service",
        fixed_in: Some("29.5.0"),
        seen_by: &[],
        source: "https://github.com/moby/moby/commit/1143f413f6",
    },
    Regression {
        affected: Engine(&[(v(29, 7, 0), v(29, 7, 3))]),
        condition: When::RegistryImage,
        effect: "after a temporary pull error, a task stays in the state preparing and its image is not pulled again",
        fixed_in: None,
        seen_by: &[],
        source: "https://github.com/moby/moby/commit/898a7d799e",
    },
    Regression {
        affected: Engine(&[(v(29, 1, 0), v(29, 5, 0))]),
        condition: When::SeveralManagers,
        effect: "a large raft snapshot is corrupted when the leader sends it to another manager",
        fixed_in: Some("29.5.0"),
        seen_by: &[],
        source: "https://github.com/moby/moby/pull/52441",
    },
    Regression {
        affected: Engine(&[(v(17, 3, 0), v(29, 5, 0))]),
        condition: When::Autolock,
        effect: "leaving a locked swarm can leave encrypted state behind, which blocks docker swarm init",
        fixed_in: Some("29.5.0"),
        seen_by: &[],
        source: "https://github.com/moby/moby/pull/52479",
    },
    Regression {
        affected: Engine(&[(v(26, 0, 0), v(28, 3, 0)), (v(17, 4, 0), v(25, 0, 12))]),
        condition: When::PlacementPreference,
        effect: "the scheduler can loop without end on a service with placement preferences, and tasks stay pending",
        fixed_in: Some("28.3.0 or 25.0.12"),
        seen_by: &["service/replicas-missing"],
        source: "https://github.com/moby/moby/pull/50202",
    },
    Regression {
        affected: Engine(&[(v(29, 0, 0), v(29, 1, 5)), (v(25, 0, 13), v(25, 0, 15))]),
        condition: When::PublishedPort,
        effect: "connections through the routing mesh are cut as soon as a task stops, without its grace period",
        fixed_in: Some("29.1.5 or 25.0.15"),
        seen_by: &[],
        source: "https://github.com/moby/moby/pull/51843",
    },
    Regression {
        affected: Engine(&[(v(29, 0, 0), v(29, 2, 1)), (v(28, 2, 2), v(28, 3, 0)), (v(25, 0, 13), v(25, 0, 15))]),
        condition: When::EncryptedOverlayOfMixedVersions,
        effect: "encrypted overlay networks do not connect nodes of this version with nodes of other versions (SPI mismatch)",
        fixed_in: Some("29.2.1, 28.3.0 or 25.0.15"),
        seen_by: &["network/esp-blocked", "network/vxlan-blocked"],
        source: "https://github.com/moby/moby/issues/51798",
    },
    Regression {
        affected: Engine(&[(v(29, 1, 0), v(29, 1, 1))]),
        condition: When::LocalNetwork,
        effect: "the embedded DNS server answers SERVFAIL for external names on user-defined bridge networks",
        fixed_in: Some("29.1.1"),
        seen_by: &["dns/embedded-resolver-unreachable", "dns/server-unreachable"],
        source: "https://github.com/moby/moby/issues/51614",
    },
    Regression {
        affected: Engine(&[(v(28, 2, 0), v(28, 3, 0)), (v(25, 0, 11), v(25, 0, 12))]),
        condition: When::SeveralNodes,
        effect: "names of services and tasks on other nodes resolve only now and then, and overlay peers are dropped",
        fixed_in: Some("28.3.0 or 25.0.12"),
        seen_by: &["dns/server-unreachable", "network/fdb-stale", "network/vxlan-blocked", "network/vip-unreachable"],
        source: "https://github.com/moby/moby/issues/50129",
    },
    Regression {
        affected: Engine(&[(v(28, 0, 0), v(28, 0, 1))]),
        condition: When::PublishedPort,
        effect: "a DROP rule for docker_gwbridge precedes DOCKER-INGRESS, so published ports are not reachable from outside",
        fixed_in: Some("28.0.1"),
        seen_by: &["host/forward-drop", "host/docker-chains-missing"],
        source: "https://github.com/moby/moby/issues/49536",
    },
    Regression {
        affected: Engine(&[(v(27, 0, 0), v(27, 0, 3))]),
        condition: When::EqualSubnets,
        effect: "two overlay networks get the same subnet",
        fixed_in: Some("27.0.3"),
        seen_by: &["network/subnet-overlap", "network/subnet-missing", "network/address-pool-conflict"],
        source: "https://github.com/moby/moby/issues/48069",
    },
    Regression {
        affected: Engine(&[(v(25, 0, 0), v(25, 0, 4))]),
        condition: When::SeveralNodes,
        effect: "the engine rejects existing swarm networks because of new validation rules",
        fixed_in: Some("25.0.4"),
        seen_by: &["service/task-rejected", "network/ingress-missing"],
        source: "https://github.com/moby/moby/commit/571af915d5",
    },
    Regression {
        affected: Engine(&[(v(1, 12, 0), v(25, 0, 0))]),
        condition: When::Ipv6Address,
        effect: "overlay networks do not connect nodes that advertise IPv6 addresses (no VXLAN over IPv6)",
        fixed_in: Some("25.0.0"),
        seen_by: &["network/vxlan-blocked", "network/fdb-stale"],
        source: "https://github.com/moby/moby/pull/46790",
    },
    Regression {
        affected: Engine(&[(v(24, 0, 0), v(24, 0, 1))]),
        condition: When::Always,
        effect: "the embedded DNS server answers SERVFAIL instead of NXDOMAIN, and programs with musl (Alpine) give up",
        fixed_in: Some("24.0.1"),
        seen_by: &["dns/embedded-resolver-unreachable"],
        source: "https://github.com/moby/moby/issues/45553",
    },
    Regression {
        affected: Engine(&[(v(24, 0, 0), v(24, 0, 3)), (v(17, 3, 0), v(23, 0, 7))]),
        condition: When::EncryptedOverlayOnCustomPort,
        effect: "encryption of overlay networks works on the data path port 4789 only",
        fixed_in: Some("24.0.3 or 23.0.7"),
        seen_by: &["network/esp-blocked"],
        source: "https://github.com/moby/moby/commit/9a692a3802",
    },
    Regression {
        affected: Engine(&[(v(23, 0, 0), v(23, 0, 3)), (v(1, 12, 0), v(20, 10, 24))]),
        condition: When::EncryptedOverlay,
        effect: "traffic of encrypted overlay networks may be sent unencrypted",
        fixed_in: Some("23.0.3 or 20.10.24"),
        seen_by: &[],
        source: "https://github.com/moby/moby/security/advisories/GHSA-33pg-m6jh-5237",
    },
    Regression {
        affected: Engine(&[(v(1, 12, 0), v(18, 6, 0))]),
        condition: When::PublishedUdpPort,
        effect: "when the tasks of a UDP service are replaced, clients that keep their source port lose it for up to five minutes",
        fixed_in: Some("18.06.0"),
        seen_by: &[],
        source: "https://github.com/moby/moby/issues/36878",
    },
    Regression {
        affected: Engine(&[(v(17, 7, 0), v(18, 9, 2))]),
        condition: When::ProxyForManagers,
        effect: "the connections between managers go through the HTTP proxy of dockerd",
        fixed_in: Some("18.09.2"),
        seen_by: &["swarm/join-failed", "swarm/manager-unreachable", "swarm/session-failed"],
        source: "https://github.com/moby/swarmkit/pull/2802",
    },
    Regression {
        affected: Kernel(&[
            KernelRange { prefix: "5.4.0-", first: 1073, last: 1076, suffix: "-azure" },
            KernelRange { prefix: "5.4.0-", first: 105, last: 109, suffix: "-generic" },
            KernelRange { prefix: "5.10.", first: 103, last: 107, suffix: "" },
            KernelRange { prefix: "5.10.0-", first: 12, last: 13, suffix: "-amd64" },
        ]),
        condition: When::EncryptedOverlay,
        effect: "the kernel drops the traffic of encrypted overlay networks between nodes (ESP in transport mode)",
        fixed_in: Some("Linux 5.10.108, or the next kernel of the distribution"),
        seen_by: &["network/esp-blocked", "network/vxlan-blocked"],
        source: "https://github.com/moby/moby/issues/43443",
    },
    Regression {
        affected: Engine(&[(v(1, 12, 0), v(20, 10, 0))]),
        condition: When::Panic("swarmkit/manager/allocator"),
        effect: "a manager crashes in the network allocator when a node has an attachment without a network",
        fixed_in: Some("20.10.0"),
        seen_by: &["engine/unreachable"],
        source: "https://github.com/moby/swarmkit/pull/2819",
    },
    Regression {
        affected: Engine(&[(v(1, 12, 0), v(29, 7, 0))]),
        condition: When::Panic("closeIngressPortsProxy"),
        effect: "dockerd crashes when it removes a published port whose bind had failed",
        fixed_in: Some("29.7.0"),
        seen_by: &["engine/unreachable"],
        source: "https://github.com/moby/moby/commit/a0559c361e",
    },
    Regression {
        affected: Engine(&[(v(26, 0, 0), v(29, 2, 1)), (v(1, 12, 0), v(25, 0, 15))]),
        condition: When::Panic("getLBIndex"),
        effect: "dockerd crashes when a network is inspected with --verbose while one of its services is removed",
        fixed_in: Some("29.2.1 or 25.0.15"),
        seen_by: &["engine/unreachable"],
        source: "https://github.com/moby/moby/commit/21dd960a73",
    },
];

impl Affected {
    /// Whether an engine of this version has it.
    pub(crate) fn has_engine(self, version: EngineVersion) -> bool {
        matches!(self, Self::Engine(ranges) if ranges.iter().any(|(first, fixed)| (*first..*fixed).contains(&version)))
    }

    /// Whether a kernel of this release has it.
    pub(crate) fn has_kernel(self, release: &str) -> bool {
        matches!(self, Self::Kernel(ranges) if ranges.iter().any(|range| range.contains(release)))
    }
}

/// The regression that explains a panic with these frames, and the version that fixes it; without a version, any that is known.
pub(crate) fn fixed_panic(
    frames: &[&str],
    version: Option<&EngineVersion>,
) -> Option<(&'static Regression, &'static str)> {
    let row = REGRESSIONS.iter().find(|row| {
        let has_frame = matches!(row.condition, Condition::Panic(part) if frames.iter().any(|frame| frame.contains(part)));
        has_frame && version.is_none_or(|version| row.affected.has_engine(*version))
    })?;
    Some((row, row.fixed_in?))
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
        assert_eq!((EngineVersion::parse("dev"), EngineVersion::parse("")), (None, None));
    }

    #[test]
    fn every_row_has_valid_ranges_and_a_source() {
        for row in REGRESSIONS {
            assert!(row.source.starts_with("https://github.com/moby/"), "{}", row.source);
            assert!(!row.effect.ends_with('.') && row.fixed_in != Some(""));
            for id in row.seen_by {
                assert!(crate::built_in().any(|check| check.meta.id == *id), "no check {id}");
            }
            match row.affected {
                Affected::Engine(ranges) => {
                    assert!(ranges.iter().all(|(first, fixed)| first < fixed), "{}", row.effect);
                }
                Affected::Kernel(ranges) => assert!(ranges.iter().all(|range| range.first <= range.last)),
            }
        }
    }

    #[test]
    fn a_panic_is_known_by_its_function_and_not_by_its_package() {
        let fixed = |frame: &str| {
            let frame = format!("github.com/moby/moby/v2/daemon/libnetwork.{frame}");
            fixed_panic(&["net.(*UDPConn).Close(0x0)", &frame], Some(&v(29, 1, 0)))
                .map(|(_, version)| version)
        };
        assert_eq!(fixed("closeIngressPortsProxy({0xc0, 0x1})"), Some("29.7.0"));
        assert_eq!(fixed("(*Controller).getLBIndex(0xc0)"), Some("29.2.1 or 25.0.15"));
        assert_eq!(fixed("(*Endpoint).sbLeave(0xc0)"), None);
    }

    #[test]
    fn rows_hold_for_their_versions_and_not_for_the_fixed_ones() {
        let rows = |version: &str, words: &str| {
            let version = EngineVersion::parse(version).unwrap();
            REGRESSIONS.iter().any(|row| row.effect.contains(words) && row.affected.has_engine(version))
        };
        for (words, has, fixed) in [
            ("published port at the address", "29.8.0", "29.8.1"),
            ("NXDOMAIN", "29.6.2", "29.8.0"),
            ("local networks", "29.0.0", "29.0.1"),
            ("SPI", "28.2.2", "28.3.0"),
            ("401", "29.6.1", "29.7.0"),
            ("alias", "28.5.2", "29.5.0"),
            ("grace period", "25.0.14", "29.2.0"),
            ("grace period", "29.1.4", "29.1.5"),
            ("not pulled again", "29.7.2", "29.6.2"),
            ("raft snapshot", "29.4.3", "29.5.0"),
            ("encrypted state", "29.4.3", "29.5.0"),
            ("preferences", "28.2.2", "28.3.0"),
            ("--verbose", "29.2.0", "29.2.1"),
            ("SPI", "29.2.0", "29.2.1"),
            ("SERVFAIL", "29.1.0", "29.1.1"),
            ("now and then", "28.2.2", "28.3.0"),
            ("docker_gwbridge", "28.0.0", "28.0.1"),
            ("same subnet", "27.0.2", "27.0.3"),
            ("validation", "25.0.3", "25.0.4"),
            ("over IPv6", "24.0.9", "25.0.0"),
            ("musl", "24.0.0", "24.0.1"),
            ("4789 only", "24.0.2", "24.0.3"),
            ("unencrypted", "20.10.23", "20.10.24"),
            ("HTTP proxy", "18.09.1", "18.09.2"),
            ("UDP service", "18.03.1", "18.06.0"),
            ("allocator", "19.03.15", "20.10.0"),
            ("bind had failed", "28.5.2", "29.7.0"),
        ] {
            assert!(rows(has, words) && !rows(fixed, words), "{words}");
        }
        let kernel = |release: &str| REGRESSIONS.iter().any(|row| row.affected.has_kernel(release));
        assert!(kernel("5.4.0-1073-azure") && kernel("5.4.0-105-generic") && kernel("5.10.103-1-amd64"));
        assert!(!kernel("5.4.0-1072-azure") && !kernel("5.4.0-113-generic") && !kernel("6.1.0-18-amd64"));
    }
}
