//! Removes a name from the hosts file of a service.

use crate::{CheckContext, Remedy, ServiceChange, Step, Target};
use std::net::IpAddr;

/// Removes the entry from `extra_hosts`, or from a file that is mounted over `/etc/hosts`.
pub fn remove_entry(service: &str, name: &str, addr: IpAddr, ctx: &CheckContext<'_>) -> Remedy {
    remedy!(
        "shared/remove-hosts-entry",
        Target::AnyManager,
        name,
        service
    )
    .then([remove_entry_step(service, name, addr, ctx)])
}

fn remove_entry_step(service: &str, name: &str, addr: IpAddr, ctx: &CheckContext<'_>) -> Step {
    let services = ctx.snapshot.services.items();
    let spec = services.iter().find(|spec| spec.name == service);
    if spec.is_some_and(|spec| spec.mounts.iter().any(|mount| mount.target == "/etc/hosts")) {
        return step!(
            "shared/edit-mounted-hosts-file",
            Target::manager(ctx.manager()),
            name,
            service
        );
    }

    let text = format!("remove the host entry for {name} (extra_hosts) from the service");
    let change = ServiceChange::HostEntryGone {
        name: name.to_owned(),
        addr: addr.to_string(),
    };
    Step::update(service, text, vec![change])
}
