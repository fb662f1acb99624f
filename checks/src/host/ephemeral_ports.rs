//! The ports from which the kernel takes the source port of an outgoing connection.

use std::ops::RangeInclusive;
use swarm_facts::host::Sysctls;

pub(super) const RANGE: &str = "net.ipv4.ip_local_port_range";
pub(super) const RESERVED: &str = "net.ipv4.ip_local_reserved_ports";
/// The first port of the default range.
pub(super) const DEFAULT_START: u16 = 32768;

/// The ephemeral port range of a host.
#[derive(Clone, Copy)]
pub(super) struct EphemeralPorts<'a> {
    pub(super) start: u16,
    pub(super) end: u16,
    /// The ports that the kernel leaves out, as a list such as `8080,30000-30010`.
    pub(super) reserved: &'a str,
}

impl<'a> EphemeralPorts<'a> {
    /// `None` if the range was not collected or is malformed.
    pub(super) fn find(sysctls: &'a Sysctls) -> Option<Self> {
        let mut ends = sysctls.value(RANGE)?.split_whitespace().map(str::parse);
        let start = ends.next()?.ok()?;
        let end = ends.next()?.ok()?;
        Some(Self {
            start,
            end,
            reserved: sysctls.value(RESERVED).unwrap_or_default(),
        })
    }

    pub(super) fn is_reserved(&self, port: u16) -> bool {
        self.reserved_ranges().any(|range| range.contains(&port))
    }

    /// The number of ports in the range, the reserved ones included.
    pub(super) fn size(&self) -> usize {
        (self.start..=self.end).len()
    }

    /// The number of ports in the range that are not reserved. The kernel lists each reserved port once.
    pub(super) fn usable(&self) -> usize {
        let reserved = self.reserved_ranges().map(|range| self.overlap_with(range));
        self.size().saturating_sub(reserved.sum())
    }

    fn overlap_with(&self, range: RangeInclusive<u16>) -> usize {
        let start = self.start.max(*range.start());
        let end = self.end.min(*range.end());
        (start..=end).len()
    }

    fn reserved_ranges(&self) -> impl Iterator<Item = RangeInclusive<u16>> {
        self.reserved.split(',').map(str::trim).filter_map(|part| {
            let (from, to) = part.split_once('-').unwrap_or((part, part));
            Some(from.parse().ok()?..=to.parse().ok()?)
        })
    }
}

#[cfg(test)]
mod tests {
    use super::EphemeralPorts;

    fn ports(reserved: &str) -> EphemeralPorts<'_> {
        EphemeralPorts {
            start: 30005,
            end: 30104,
            reserved,
        }
    }

    #[test]
    fn a_reserved_port_is_in_a_list_of_ports_and_ranges() {
        assert!(ports("8080,30000-30010").is_reserved(30005) && ports("8080").is_reserved(8080));
        assert!(!ports("8080,30000-30010").is_reserved(30011));
        assert!(!ports("").is_reserved(1) && !ports("x-y,z").is_reserved(1));
    }

    #[test]
    fn only_reserved_ports_inside_the_range_reduce_it() {
        assert_eq!(ports("").usable(), 100);
        assert_eq!(ports("8080,30000-30010,30050").usable(), 93);
        assert_eq!(ports("1-65535,1-65535").usable(), 0);
    }
}
