//! The commands that add an address, as they are printed and as `--fix` runs them.

use swarm_facts::host::Address;

/// The arguments of each command. With `as_source`, packets to the subnet also leave from the new address.
pub fn add_address(device: &str, address: Address, as_source: bool) -> Vec<Vec<String>> {
    let addr = address.addr.to_string();
    let prefix = address.prefix;
    let cidr = format!("{addr}/{prefix}");

    let mut commands = vec![to_argv(&["ip", "addr", "add", &cidr, "dev", device])];
    if as_source {
        // This route goes in front of the existing one, and the kernel removes it together with the address.
        let subnet = format!("{}/{prefix}", address.network());
        commands.push(to_argv(&[
            "ip", "route", "prepend", &subnet, "dev", device, "src", &addr,
        ]));
    }
    commands
}

fn to_argv(words: &[&str]) -> Vec<String> {
    words.iter().map(ToString::to_string).collect()
}
