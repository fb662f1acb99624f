//! Keeps a second address through a reboot, where systemd-networkd or NetworkManager says that it configures the interface.
//!
//! Neither is made to reload, because that can cut off the operator.

use super::address::AddressAdd;
use super::{Change, Operation, Planned, file, folder};
use crate::error::Result;
use crate::{FixContext, Level};
use serde::{Deserialize, Serialize};
use std::net::{IpAddr, Ipv4Addr};
use std::path::Path;
use std::time::Duration;
use swarm_facts::host::Address;

const COMMAND_TIMEOUT: Duration = Duration::from_secs(10);

/// An address in a connection profile of NetworkManager.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct ProfileAddress {
    uuid: String,
    address: AddressAdd,
}

/// Returns false if the owner of the interface is not clear.
pub(super) fn plan(
    planned: &mut Planned,
    address: &AddressAdd,
    context: &FixContext<'_>,
) -> Result<bool> {
    match (
        network_file(&address.device, context),
        profile(&address.device, context),
    ) {
        (Some(name), None) => {
            let folder = Path::new("/etc/systemd/network").join(format!("{name}.d"));
            folder::create(planned, &folder, context);
            let path = folder.join(format!("swarm-doctor-{}.conf", address.addr));
            file::edit(planned, &path, context, |_| Ok(drop_in(address)))?;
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
    context.system.run(
        &Vec::from_iter(words.iter().map(|word| (*word).to_owned())),
        COMMAND_TIMEOUT,
    )
}

/// The name of the file by which networkd configures this interface, and no other. netplan generates such files too.
fn network_file(device: &str, context: &FixContext<'_>) -> Option<String> {
    let status = |what| {
        run(
            &[
                "networkctl",
                "status",
                "--no-pager",
                "--full",
                "--lines=0",
                what,
            ],
            context,
        )
        .ok()
    };
    let files = |text: String| -> Vec<String> {
        text.lines()
            .filter_map(|line| line.trim().strip_prefix("Network File: /"))
            .map(str::to_owned)
            .collect()
    };
    let own = files(status(device)?).pop()?;
    let users = files(status("--all")?)
        .iter()
        .filter(|other| **other == own)
        .count();
    (users == 1).then(|| own.rsplit('/').next().map(str::to_owned))?
}

/// The UUID of the active profile, if that is saved and starts at boot.
fn profile(device: &str, context: &FixContext<'_>) -> Option<String> {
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
    let (uuid, file) = active
        .lines()
        .find_map(|line| line.strip_prefix(&format!("{device}:yes:")))?
        .split_once(':')?;
    file.starts_with("/etc/").then(|| uuid.to_owned())
}

/// The routes that make it the source of packets: both halves of its subnet, which win over the whole one in any order.
fn source_routes(address: &AddressAdd) -> Vec<String> {
    let network = Address {
        addr: address.addr,
        prefix: address.prefix,
    }
    .network();
    if !address.as_source {
        return Vec::new();
    }
    let (IpAddr::V4(network), prefix @ 1..31) = (network, address.prefix) else {
        return Vec::new();
    };
    let (network, half) = (network.to_bits(), 1 << (31 - prefix));
    [network, network + half]
        .map(|start| format!("{}/{}", Ipv4Addr::from_bits(start), prefix + 1))
        .to_vec()
}

fn drop_in(address: &AddressAdd) -> String {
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
        (
            if addr.is_ipv4() {
                "ipv4.addresses"
            } else {
                "ipv6.addresses"
            },
            format!("{addr}/{prefix}"),
        )
    }

    /// `sign` is `+` to add the address, and `-` to remove it.
    fn command(&self, sign: char) -> Vec<String> {
        let (property, item) = self.setting();
        let mut argv = ["nmcli", "connection", "modify", &self.uuid]
            .map(str::to_owned)
            .to_vec();
        argv.extend([format!("{sign}{property}"), item]);
        for half in source_routes(&self.address) {
            argv.extend([
                format!("{sign}ipv4.routes"),
                format!("{half} src={}", self.address.addr),
            ]);
        }
        argv
    }

    fn shown(&self, sign: char) -> String {
        Vec::from_iter(
            self.command(sign)
                .iter()
                .map(|word| swarm_model::shell_quote(word)),
        )
        .join(" ")
    }

    fn is_saved(&self, context: &FixContext<'_>) -> Result<bool> {
        let (property, item) = self.setting();
        let saved = run(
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
        Ok(saved.split(',').any(|one| one.trim() == item))
    }
}

impl Change for ProfileAddress {
    fn describe(&self) -> String {
        self.shown('+')
    }

    fn describe_revert(&self) -> String {
        self.shown('-')
    }

    fn level(&self) -> Level {
        Level::Safe
    }

    fn settles_within(&self) -> Duration {
        Duration::ZERO
    }

    async fn apply(&self, _saved: &Path, context: &FixContext<'_>) -> Result<()> {
        context
            .system
            .run(&self.command('+'), COMMAND_TIMEOUT)
            .map(drop)
    }

    async fn is_applied(&self, context: &FixContext<'_>) -> Result<bool> {
        self.is_saved(context)
    }

    async fn revert(&self, _saved: &Path, context: &FixContext<'_>) -> Result<()> {
        if self.is_saved(context)? {
            context.system.run(&self.command('-'), COMMAND_TIMEOUT)?;
        }
        Ok(())
    }
}
