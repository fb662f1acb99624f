//! The remedy for a known error of a task, with the values of its service.

use crate::catalogue::Found;
use crate::{Step, Target, port_option};
use facts::service::Service;

/// What to do about an error on this node. A command that names a network or a published port is repeated for each.
pub(super) fn start_step(error: &Found, service: &Service, node: Target) -> Step {
    let mount = service.mounts.iter().find(|mount| Some(mount.source.as_str()) == error.value("volume"));
    let error = error.clone().with("service", &service.name).with("image", &service.image);
    let error = error.with("mounted_at", mount.map_or("TARGET", |mount| &mount.target));
    let commands = error.row.commands.iter().flat_map(|command| {
        let with = |name: &str, value: String| error.clone().with(name, value).command(command);
        if command.contains("{each_network}") {
            service.networks.iter().map(|id| with("each_network", id.to_string())).collect()
        } else if command.contains("{each_port}") {
            service.ports.iter().map(|port| with("each_port", port_option::removed(port))).collect()
        } else {
            vec![error.command(command)]
        }
    });
    Step::Manual { node: error.target(node), text: error.remedy(), commands: commands.collect() }
}
