//! Single values, as the engine's API writes them.

use jiff::Timestamp;
use std::net::IpAddr;

/// Parses a time. Go writes the year 1 for "not set", so a time up to the start of 1970 gives `None`.
pub(super) fn parse_timestamp(text: &str) -> Option<Timestamp> {
    text.parse()
        .ok()
        .filter(|at: &Timestamp| at.as_second() > 0)
}

/// The address in `10.0.0.2/24`.
pub(super) fn parse_cidr_address(cidr: &str) -> Option<IpAddr> {
    cidr.split('/').next()?.parse().ok()
}
