//! Adding an address to an interface.

use super::{Operation, PlannedOperations, Procedure};
use crate::context::FixContext;
use crate::error::{FixError, Result};
use crate::lasting::RevertReason;
use serde::{Deserialize, Serialize};
use std::io::ErrorKind;
use std::net::{IpAddr, SocketAddr};
use std::path::Path;
use std::time::Duration;
use swarm_facts::host::Address;
use swarm_model::add_address;
use swarm_options::Level;

/// The time limit of `ip addr`.
const COMMAND_TIMEOUT: Duration = Duration::from_secs(10);
/// How long another host may take to show that it holds the address.
const PROBE_TIMEOUT: Duration = Duration::from_secs(2);
/// The port to probe. A refused connection also shows that a host has the address.
const PROBE_PORT: u16 = 2377;
/// A neighbour (ARP) entry that was confirmed within this time counts as an answer to the probe.
const RECENT_ANSWER: Duration = PROBE_TIMEOUT.saturating_mul(2);

/// Adds an address to an interface.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct AddressAdd {
    pub(super) device: String,
    pub(super) addr: IpAddr,
    pub(super) prefix: u8,
    /// Packets to the subnet have to leave from this address.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub(super) as_source: bool,
}

pub(super) async fn plan(
    planned: &mut PlannedOperations,
    add: AddressAdd,
    context: &FixContext<'_>,
) -> Result<()> {
    let addr = add.addr;
    if is_local_only(addr) {
        return Err(FixError::Refused(format!(
            "{addr} is not an address that other nodes can use"
        )));
    }
    if context.system.holds(addr) {
        return Ok(());
    }
    if is_held_by_other_host(addr, context).await {
        return Err(FixError::Refused(format!("another host holds {addr}")));
    }

    let survives_reboot = super::boot_address::plan(planned, &add, context)?;
    if !survives_reboot {
        planned.expiries.push(add.expiry());
    }
    planned.push(Operation::Address(add));
    Ok(())
}

/// Whether other nodes cannot reach a host at this address.
pub(super) fn is_local_only(addr: IpAddr) -> bool {
    let is_link_local = match addr {
        IpAddr::V4(addr) => addr.is_link_local(),
        IpAddr::V6(addr) => addr.is_unicast_link_local(),
    };
    is_link_local || addr.is_loopback() || addr.is_unspecified()
}

pub(crate) async fn is_held_by_other_host(addr: IpAddr, context: &FixContext<'_>) -> bool {
    let target = SocketAddr::from((addr, PROBE_PORT));
    match context.system.connect(target, PROBE_TIMEOUT).await {
        Ok(()) => return true,
        Err(error) if error.kind() == ErrorKind::ConnectionRefused => return true,
        Err(_) => {}
    }

    // A host whose firewall drops everything still answers ARP.
    let Ok(Some(neighbour)) = context.system.neighbour(addr) else {
        return false;
    };
    let has_just_answered = neighbour.confirmed < RECENT_ANSWER;
    !neighbour.failed && has_just_answered
}

impl AddressAdd {
    fn expiry(&self) -> RevertReason {
        let Self {
            device,
            addr,
            prefix,
            as_source,
        } = self;
        let order = if *as_source {
            ", before its other addresses, so that packets leave from it"
        } else {
            ""
        };
        let lines = vec![
            format!("netplan, under addresses of {device}:  - {addr}/{prefix}"),
            format!("systemd-networkd, under [Network]:  Address={addr}/{prefix}"),
        ];
        RevertReason::at_reboot(
            format!("add {addr}/{prefix} to the network configuration of {device}{order}"),
            lines,
        )
    }

    fn commands(&self) -> Vec<Vec<String>> {
        add_address(
            &self.device,
            Address {
                addr: self.addr,
                prefix: self.prefix,
            },
            self.as_source,
        )
    }

    fn removal_command(&self) -> Vec<String> {
        let addr = format!("{}/{}", self.addr, self.prefix);
        ["ip", "addr", "del", &addr, "dev", &self.device]
            .map(str::to_owned)
            .to_vec()
    }
}

impl Procedure for AddressAdd {
    fn describe(&self) -> String {
        self.commands()
            .iter()
            .map(|argv| argv.join(" "))
            .collect::<Vec<_>>()
            .join(" && ")
    }

    fn describe_revert(&self) -> String {
        self.removal_command().join(" ")
    }

    fn level(&self) -> Level {
        Level::Disruptive
    }

    fn settles_within(&self) -> Duration {
        Duration::from_secs(30)
    }

    async fn apply(&self, _receipt_dir: &Path, context: &FixContext<'_>) -> Result<()> {
        for argv in self.commands() {
            context.system.run(&argv, COMMAND_TIMEOUT)?;
        }
        Ok(())
    }

    async fn is_applied(&self, context: &FixContext<'_>) -> Result<bool> {
        Ok(context.system.holds(self.addr))
    }

    async fn revert(&self, _receipt_dir: &Path, context: &FixContext<'_>) -> Result<()> {
        if context.system.holds(self.addr) {
            context
                .system
                .run(&self.removal_command(), COMMAND_TIMEOUT)?;
        }
        Ok(())
    }
}
