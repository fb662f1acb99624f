//! The commands that add an address, as they are printed and as `--fix` runs them.

use swarm_facts::host::Address;

/// The words of each command. The route goes in front of the existing one, and the kernel removes it with the address.
pub fn add_address(device: &str, address: Address, as_source: bool) -> Vec<Vec<String>> {
    let (addr, prefix) = (address.addr.to_string(), address.prefix);
    let mut commands = vec![
        [
            "ip",
            "addr",
            "add",
            &format!("{addr}/{prefix}"),
            "dev",
            device,
        ]
        .map(str::to_owned)
        .to_vec(),
    ];
    if as_source {
        let subnet = format!("{}/{prefix}", address.network());
        commands.push(
            [
                "ip", "route", "prepend", &subnet, "dev", device, "src", &addr,
            ]
            .map(str::to_owned)
            .to_vec(),
        );
    }
    commands
}
