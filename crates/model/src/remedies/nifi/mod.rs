//! The remedy for all that is wrong with the names and addresses of a NiFi node.
//!
//! NiFi binds the host that it advertises. So its hostname, its web host, its cluster addresses, its certificate and its
//! published port depend on each other, and a change of one alone breaks another.

mod identity;
mod steps;

pub use identity::web_server;
pub use steps::is_official_image;

use crate::apps::app_member::Member;
use crate::{CheckContext, Remedy, Target};
use identity::Identity;
use swarm_facts::app::HostSetting;

/// Gives the node a working identity with one restart. `wrong` are the settings that a check has found.
pub fn working_identity(
    member: &Member<'_>,
    wrong: &[&HostSetting],
    ctx: &CheckContext<'_>,
) -> Remedy {
    let on_all_addresses = Identity::on_all_addresses(member, ctx);
    let binds_all = on_all_addresses.is_some();
    let identity = on_all_addresses.unwrap_or_else(|| Identity::plan(member, wrong, ctx));
    let service = member.service;
    let program = member.program.title;
    let name = &identity.hostname;

    let remedy = if binds_all {
        let title = format!("Let {service} listen on all addresses");
        remedy!("shared/with-task-restart", Target::AnyManager, title)
    } else if identity.is_new_hostname {
        remedy!(
            "shared/set-own-name",
            Target::AnyManager,
            service,
            program,
            name
        )
    } else if identity.hosts.is_empty() {
        // The hostname and all settings are right, so only the list of interfaces changes.
        remedy!(
            "service/listen-on-each-interface",
            Target::AnyManager,
            name = service
        )
    } else {
        remedy!(
            "shared/configure-own-name",
            Target::AnyManager,
            service,
            program,
            name
        )
    };

    let mut remedy = remedy.then(steps::apply_identity(&identity, member, ctx));
    let web_port = web_server(member).and_then(|server| server.port);
    let mut published = member.spec.iter().flat_map(|service| &service.ports);
    if published.any(|mapping| Some(mapping.target) == web_port) {
        remedy.basis = crate::remedy::Basis::PublishedPort;
    }
    if identity.opens_port || binds_all {
        remedy.warn("Everyone who reaches the published port can then reach NiFi.");
    }
    remedy
}
