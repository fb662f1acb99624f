//! Keeps a second address across reboots, if systemd-networkd or NetworkManager configures the interface.
//!
//! The configuration is only saved. Neither program is asked to reload it, because that can cut the operator's connection.

use super::address::AddressAdd;
use super::{Operation, PlannedOperations, Procedure, command_line, file, folder, to_argv};
use crate::context::FixContext;
use crate::error::Result;
use serde::{Deserialize, Serialize};
use std::net::{IpAddr, Ipv4Addr};
use std::path::Path;
use std::time::Duration;
use swarm_facts::host::Address;
use swarm_options::Level;

const COMMAND_TIMEOUT: Duration = Duration::from_secs(10);

/// An address in a connection profile of NetworkManager.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct ProfileAddress {
    uuid: String,
    address: AddressAdd,
}

/// Plans to save the address. Returns false unless exactly one of the two programs configures the interface.
pub(super) fn plan(
    planned: &mut PlannedOperations,
    address: &AddressAdd,
    context: &FixContext<'_>,
) -> Result<bool> {
    match (
        network_file(&address.device, context),
        active_profile(&address.device, context),
    ) {
        (Some(name), None) => {
            let folder = Path::new("/etc/systemd/network").join(format!("{name}.d"));
            folder::create(planned, &folder, context);
            let path = folder.join(format!("swarm-doctor-{}.conf", address.addr));
            file::edit(planned, &path, context, |_| Ok(networkd_drop_in(address)))?;
        }
        (None, Some(uuid)) => {
            let change = ProfileAddress {
                uuid,
                address: address.clone(),
            };
            if !change.is_saved(context)? {
                planned.push(Operation::ProfileAddress(change));
            }
        }
        _ => return Ok(false),
    }
    Ok(true)
}

fn run(words: &[&str], context: &FixContext<'_>) -> Result<String> {
    context.system.run(&to_argv(words), COMMAND_TIMEOUT)
}

/// The name of the file by which networkd configures this interface, and no other. netplan generates such files too.
fn network_file(device: &str, context: &FixContext<'_>) -> Option<String> {
    let path = networkd_files(device, context)?.pop()?;
    let all_paths = networkd_files("--all", context)?;
    // A drop-in for a file that matches several interfaces would give the address to all of them.
    let interface_count = all_paths.iter().filter(|other| **other == path).count();
    if interface_count != 1 {
        return None;
    }
    path.rsplit('/').next().map(str::to_owned)
}

/// The network file of each interface that `networkctl status` shows for a device name or `--all`.
fn networkd_files(selection: &str, context: &FixContext<'_>) -> Option<Vec<String>> {
    let argv = [
        "networkctl",
        "status",
        "--no-pager",
        "--full",
        "--lines=0",
        selection,
    ];
    let status = run(&argv, context).ok()?;
    let paths = status
        .lines()
        .filter_map(|line| line.trim().strip_prefix("Network File: /"));
    Some(paths.map(str::to_owned).collect())
}

/// The UUID of the active profile, if that is saved and starts at boot.
fn active_profile(device: &str, context: &FixContext<'_>) -> Option<String> {
    let fields = "DEVICE,AUTOCONNECT,UUID,FILENAME";
    let active = run(
        &[
            "nmcli",
            "--get-values",
            fields,
            "connection",
            "show",
            "--active",
        ],
        context,
    )
    .ok()?;

    // A line looks like `eth0:yes:UUID:/etc/NetworkManager/system-connections/eth0.nmconnection`.
    let (uuid, file) = active
        .lines()
        .find_map(|line| line.strip_prefix(&format!("{device}:yes:")))?
        .split_once(':')?;
    let survives_reboot = file.starts_with("/etc/");
    survives_reboot.then(|| uuid.to_owned())
}

/// The routes that make the address the source of packets. They cover the two halves of its subnet, because a more
/// specific route wins over the subnet's own route, whatever their order: 10.0.0.0/24 gives 10.0.0.0/25 and 10.0.0.128/25.
///
/// Empty for IPv6.
fn source_routes(address: &AddressAdd) -> Vec<String> {
    let AddressAdd { addr, prefix, .. } = *address;
    // A /0 is not a subnet, and a /31 or /32 is too small to have two networks in it.
    let can_be_halved = (1..31).contains(&prefix);
    if !address.as_source || !can_be_halved {
        return Vec::new();
    }
    let subnet = Address { addr, prefix };
    let IpAddr::V4(network) = subnet.network() else {
        return Vec::new();
    };

    let network = network.to_bits();
    let half_prefix = prefix + 1;
    let addresses_per_half = 1 << (32 - half_prefix);
    [network, network + addresses_per_half]
        .map(|start| format!("{}/{half_prefix}", Ipv4Addr::from_bits(start)))
        .to_vec()
}

fn networkd_drop_in(address: &AddressAdd) -> String {
    let AddressAdd { addr, prefix, .. } = address;
    let route = |half| format!("[Route]\nDestination={half}\nPreferredSource={addr}\n");
    let routes: String = source_routes(address).into_iter().map(route).collect();
    format!(
        "# The swarm knows this node by this address.\n[Address]\nAddress={addr}/{prefix}\n{routes}"
    )
}

impl ProfileAddress {
    /// The name of the property, and the item in it.
    fn setting(&self) -> (&'static str, String) {
        let AddressAdd { addr, prefix, .. } = self.address;
        let property = if addr.is_ipv4() {
            "ipv4.addresses"
        } else {
            "ipv6.addresses"
        };
        (property, format!("{addr}/{prefix}"))
    }

    /// `sign` is `+` to add the address, and `-` to remove it.
    fn command(&self, sign: char) -> Vec<String> {
        let (property, item) = self.setting();
        let mut argv = to_argv(&["nmcli", "connection", "modify", &self.uuid]);
        argv.extend([format!("{sign}{property}"), item]);
        for half in source_routes(&self.address) {
            argv.extend([
                format!("{sign}ipv4.routes"),
                format!("{half} src={}", self.address.addr),
            ]);
        }
        argv
    }

    fn is_saved(&self, context: &FixContext<'_>) -> Result<bool> {
        let (property, item) = self.setting();
        let output = run(
            &[
                "nmcli",
                "--escape",
                "no",
                "--get-values",
                property,
                "connection",
                "show",
                &self.uuid,
            ],
            context,
        )?;
        Ok(output.split(',').any(|entry| entry.trim() == item))
    }
}

impl Procedure for ProfileAddress {
    fn describe(&self) -> String {
        command_line(&self.command('+'))
    }

    fn describe_revert(&self) -> String {
        command_line(&self.command('-'))
    }

    fn level(&self) -> Level {
        Level::Safe
    }

    fn settles_within(&self) -> Duration {
        Duration::ZERO
    }

    async fn apply(&self, _receipt_dir: &Path, context: &FixContext<'_>) -> Result<()> {
        context
            .system
            .run(&self.command('+'), COMMAND_TIMEOUT)
            .map(drop)
    }

    async fn is_applied(&self, context: &FixContext<'_>) -> Result<bool> {
        self.is_saved(context)
    }

    async fn revert(&self, _receipt_dir: &Path, context: &FixContext<'_>) -> Result<()> {
        if self.is_saved(context)? {
            context.system.run(&self.command('-'), COMMAND_TIMEOUT)?;
        }
        Ok(())
    }
}
