//! Thresholds that the user can set.

/// Thresholds that the user can set.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Thresholds {
    /// `host/disk-full` warns once less than this percentage of the file system is free.
    pub disk_free_percent: Option<u8>,
    /// `network/packet-loss` reports a path that loses at least this percentage of the echoes.
    pub packet_loss_percent: Option<u8>,
    /// `network/addresses-low` reports a network that needs at least this percentage of its addresses.
    pub addresses_used_percent: Option<u8>,
}

impl Thresholds {
    /// Two clocks that differ by this many milliseconds are a problem.
    pub const CLOCK_SKEW_MS: i64 = 5_000;

    /// Whether a path loses so many echoes that it is a problem. Even a healthy path loses some if a host is busy.
    pub fn is_lossy(&self, burst: swarm_facts::link::Burst) -> bool {
        const DEFAULT_LOSS_PERCENT: u32 = 20;

        let threshold = self
            .packet_loss_percent
            .map_or(DEFAULT_LOSS_PERCENT, u32::from);
        burst.loss_percent() >= threshold
    }

    /// Sets the threshold of a check.
    pub fn set(&mut self, check: &str, value: &str) -> Result<(), String> {
        let threshold = match check {
            "host/disk-full" => &mut self.disk_free_percent,
            "network/packet-loss" => &mut self.packet_loss_percent,
            "network/addresses-low" => &mut self.addresses_used_percent,
            _ => {
                return Err(format!(
                    "{check:?} has no threshold; host/disk-full, network/packet-loss and network/addresses-low have one, such as 10%"
                ));
            }
        };

        let percent = value
            .trim()
            .strip_suffix('%')
            .and_then(|number| number.trim().parse().ok());
        match percent.filter(|percent| (1..100).contains(percent)) {
            Some(percent) => {
                *threshold = Some(percent);
                Ok(())
            }
            None => Err(format!("{value:?} is not a percentage, such as 10%")),
        }
    }
}
