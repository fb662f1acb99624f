//! Adding an address to an interface.

use super::{Change, Operation, Planned};
use crate::error::{FixError, Result};
use crate::lasting::Expiry;
use crate::{FixContext, Level};
use serde::{Deserialize, Serialize};
use std::io::ErrorKind;
use std::net::{IpAddr, SocketAddr};
use std::path::Path;
use std::time::Duration;
use swarm_facts::host::Address;
use swarm_model::add_address;

/// The time limit of `ip addr`.
const COMMAND_TIMEOUT: Duration = Duration::from_secs(10);
/// How long another host may take to show that it holds the address.
const PROBE_TIMEOUT: Duration = Duration::from_secs(2);
/// A port to probe; a refused connection shows a host as well.
const PORT: u16 = 2377;

/// An address of an interface.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct AddressAdd {
    pub(super) device: String,
    pub(super) addr: IpAddr,
    pub(super) prefix: u8,
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub(super) as_source: bool,
}

pub(super) async fn plan(
    planned: &mut Planned,
    add: AddressAdd,
    context: &FixContext<'_>,
) -> Result<()> {
    let addr = add.addr;
    let unusable = match addr {
        IpAddr::V4(addr) => addr.is_link_local() || addr.is_loopback() || addr.is_unspecified(),
        IpAddr::V6(addr) => {
            addr.is_unicast_link_local() || addr.is_loopback() || addr.is_unspecified()
        }
    };
    if unusable {
        return Err(FixError::Refused(format!(
            "{addr} is not an address that other nodes can use"
        )));
    }
    if context.system.holds(addr) {
        return Ok(());
    }
    if is_taken(addr, context).await {
        return Err(FixError::Refused(format!("another host holds {addr}")));
    }
    if !super::boot_address::plan(planned, &add, context)? {
        planned.expiries.push(add.expiry());
    }
    planned.push(Operation::Address(add));
    Ok(())
}

async fn is_taken(addr: IpAddr, context: &FixContext<'_>) -> bool {
    match context
        .system
        .connect(SocketAddr::from((addr, PORT)), PROBE_TIMEOUT)
        .await
    {
        Ok(()) => return true,
        Err(error) if error.kind() == ErrorKind::ConnectionRefused => return true,
        Err(_) => {}
    }
    // A host whose firewall drops everything still answers ARP.
    let neighbour = context.system.neighbour(addr);
    neighbour.is_ok_and(|entry| {
        entry.is_some_and(|entry| !entry.failed && entry.confirmed < PROBE_TIMEOUT * 2)
    })
}

impl AddressAdd {
    fn expiry(&self) -> Expiry {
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
        Expiry::at_reboot(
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

    fn removal(&self) -> Vec<String> {
        let addr = format!("{}/{}", self.addr, self.prefix);
        ["ip", "addr", "del", &addr, "dev", &self.device]
            .map(str::to_owned)
            .to_vec()
    }
}

impl Change for AddressAdd {
    fn describe(&self) -> String {
        self.commands()
            .iter()
            .map(|argv| argv.join(" "))
            .collect::<Vec<_>>()
            .join(" && ")
    }

    fn describe_revert(&self) -> String {
        self.removal().join(" ")
    }

    fn level(&self) -> Level {
        Level::Disruptive
    }

    fn settles_within(&self) -> Duration {
        Duration::from_secs(30)
    }

    async fn apply(&self, _saved: &Path, context: &FixContext<'_>) -> Result<()> {
        self.commands()
            .iter()
            .try_for_each(|argv| context.system.run(argv, COMMAND_TIMEOUT).map(drop))
    }

    async fn is_applied(&self, context: &FixContext<'_>) -> Result<bool> {
        Ok(context.system.holds(self.addr))
    }

    async fn revert(&self, _saved: &Path, context: &FixContext<'_>) -> Result<()> {
        if context.system.holds(self.addr) {
            context.system.run(&self.removal(), COMMAND_TIMEOUT)?;
        }
        Ok(())
    }
}
