//! Attempts to reach the other nodes.

use crate::system::errno;
use crate::system::host::Protocol;
use crate::{NodeId, NodeName};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use std::fmt;
use std::net::IpAddr;

/// Another node, as this one knows it.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize, JsonSchema)]
pub struct Peer {
    /// Its address.
    pub addr: IpAddr,
    /// Its hostname, if the node list has it.
    pub name: Option<NodeName>,
    /// Its node id, if it is known.
    pub node_id: Option<NodeId>,
    /// Its manager port, if it is a manager.
    pub manager_port: Option<u16>,
}

impl Peer {
    /// The name in a report: its hostname, else its address.
    pub fn label(&self) -> String {
        self.name
            .as_ref()
            .map_or_else(|| self.addr.to_string(), ToString::to_string)
    }
}

/// The clock of another node, compared with the clock of this node.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct PeerClock {
    /// The node's address.
    pub addr: IpAddr,
    /// By how many milliseconds it is ahead; `None` if its kernel did not report the time.
    pub ahead_ms: Option<i64>,
}

/// One attempt from this node to another.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct Probe {
    /// The node that was probed.
    pub peer: Peer,
    /// What was tried.
    pub attempt: Attempt,
    /// The outcome.
    pub outcome: Outcome,
    /// How long it took, in microseconds.
    pub took_us: u64,
    /// A burst of echoes to the peer. Absent if the first echo was not answered, if a burst over an overlay lost nothing,
    /// and in older bundles.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub burst: Option<Burst>,
    /// The node id in the certificate at a manager port. It is asked for only if this node has no working swarm, or gossip lacks the manager.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub answered_by: Option<NodeId>,
    /// The swarm ID in that certificate. Older bundles lack it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub answered_for: Option<String>,
}

impl Probe {
    /// Whether the certificate at the probed port is for another swarm than `own`.
    pub fn shows_other_swarm(&self, own: Option<&str>) -> bool {
        match (&self.answered_for, own) {
            (Some(shown), Some(own)) => !shown.is_empty() && shown != own,
            _ => false,
        }
    }
}

/// The result of several small echoes to one peer within a second.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct Burst {
    /// The number of echoes sent.
    pub sent: u32,
    /// The number of replies.
    pub received: u32,
    /// The mean round-trip time in microseconds.
    pub rtt_us: u64,
    /// The longest round-trip time in microseconds.
    pub max_us: u64,
    /// The mean difference of successive round-trip times in microseconds.
    pub jitter_us: u64,
}

impl Burst {
    /// The result for the round-trip times in microseconds, in the order sent; `None` for a lost echo.
    pub fn of(times: &[Option<u64>]) -> Self {
        let received: Vec<u64> = times.iter().flatten().copied().collect();
        let differences: Vec<u64> = received
            .iter()
            .zip(received.iter().skip(1))
            .map(|(time, next)| time.abs_diff(*next))
            .collect();
        let count = |number: usize| u32::try_from(number).unwrap_or(u32::MAX);

        Self {
            sent: count(times.len()),
            received: count(received.len()),
            rtt_us: mean(&received),
            max_us: received.iter().copied().max().unwrap_or(0),
            jitter_us: mean(&differences),
        }
    }

    /// Whether echoes take 300 ms or more: with the time that a busy engine needs to answer, probes of gossip time out.
    pub fn is_slow(&self) -> bool {
        self.rtt_us >= 300_000
    }

    /// Chooses between a slow burst and its repetition. A busy host sometimes reads replies late, but a slow path delays both bursts,
    /// so the faster one counts unless it lost more.
    pub fn or_faster(self, again: Self) -> Self {
        // The repetition may have fewer echoes, so it is also enough if all of those were answered.
        let has_enough_replies = again.received >= self.received.min(again.sent);
        if has_enough_replies && again.rtt_us < self.rtt_us {
            again
        } else {
            self
        }
    }

    /// The number of echoes without a reply.
    pub fn lost(&self) -> u32 {
        self.sent.saturating_sub(self.received)
    }

    /// The loss in percent, rounded down.
    pub fn loss_percent(&self) -> u32 {
        (self.lost() * 100).checked_div(self.sent).unwrap_or(0)
    }
}

fn mean(values: &[u64]) -> u64 {
    let sum: u64 = values.iter().sum();
    sum.checked_div(values.len() as u64).unwrap_or(0)
}

impl fmt::Display for Burst {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let millis = |us: u64| format!("{}.{}", us / 1000, us % 1000 / 100);
        write!(
            f,
            "{} of {} echoes lost ({} %)",
            self.lost(),
            self.sent,
            self.loss_percent()
        )?;
        if self.received > 0 {
            write!(
                f,
                ", RTT {} ms, jitter {} ms",
                millis(self.rtt_us),
                millis(self.jitter_us)
            )?;
        }
        Ok(())
    }
}

/// What was tried.
#[derive(
    Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize, JsonSchema,
)]
#[serde(tag = "kind", rename_all = "kebab-case")]
pub enum Attempt {
    /// An ICMP echo.
    Echo,
    /// A connection to a port.
    Connect {
        /// The protocol.
        protocol: Protocol,
        /// The port.
        port: u16,
    },
}

impl fmt::Display for Attempt {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Echo => f.write_str("icmp echo"),
            Self::Connect { protocol, port } => write!(f, "{port}/{protocol}"),
        }
    }
}

/// The outcome of an attempt.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(tag = "kind", rename_all = "kebab-case")]
pub enum Outcome {
    /// It was answered.
    Open,
    /// The peer refused (`ECONNREFUSED`): nothing listens, or a firewall answers with a reset.
    Refused {
        /// The errno.
        errno: i32,
    },
    /// No answer before the timeout: a firewall drops the packets, or the host is down.
    Filtered,
    /// The network rejected it (`EHOSTUNREACH`, `ENETUNREACH`, `EACCES` from an ICMP answer).
    Unreachable {
        /// The errno.
        errno: i32,
    },
    /// This node did not send it (`EPERM`: its own firewall, or a missing privilege).
    NotSent {
        /// The errno.
        errno: i32,
    },
}

impl Outcome {
    /// Whether the other side accepted or refused the connection, so that packets pass both ways.
    #[must_use]
    #[doc(hidden)]
    pub fn is_answered(&self) -> bool {
        matches!(self, Self::Open | Self::Refused { .. })
    }

    /// Whether the attempt shows nothing about the path, because this node lacked a source port, a file descriptor or memory.
    #[must_use]
    pub fn is_untested(&self) -> bool {
        use errno::{EACCES, EHOSTUNREACH, EINVAL, ENETUNREACH, EPERM};
        const FROM_FIREWALL_OR_ROUTE: [i32; 5] = [EPERM, EACCES, EINVAL, ENETUNREACH, EHOSTUNREACH];

        matches!(self, Self::NotSent { errno } if !FROM_FIREWALL_OR_ROUTE.contains(errno))
    }
}

impl fmt::Display for Outcome {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Open => f.write_str("open"),
            Self::Refused { errno } => write!(f, "refused ({})", errno::name(*errno)),
            Self::Filtered => f.write_str("filtered (no answer)"),
            Self::Unreachable { errno } => write!(f, "unreachable ({})", errno::name(*errno)),
            Self::NotSent { errno } => write!(f, "not sent ({})", errno::name(*errno)),
        }
    }
}

#[cfg(test)]
mod tests {
    #[test]
    fn a_slow_burst_gives_way_only_to_a_faster_one_without_more_loss() {
        let [slow, fast, lost] =
            [Some(500_000), Some(200), None].map(|time| super::Burst::of(&[time; 10]));
        assert_eq!(
            [
                slow.or_faster(fast),
                fast.or_faster(slow),
                slow.or_faster(lost)
            ],
            [fast, fast, slow]
        );
    }
}
