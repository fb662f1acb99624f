//! Remedies for a ZooKeeper server's own entry in the server list, `server.N=HOST:PORT:PORT`.

use super::replace_host;
use crate::UpdateOption;
use crate::apps::app_member::Member;
use crate::{CheckContext, Remedy, ServiceChange, Step, Target};
use swarm_facts::app::{HostSetting, Origin};

/// A ZooKeeper server that cannot bind its own entry listens on all addresses instead; its peers keep the name.
pub(super) fn bind_zookeeper_wildcard(
    member: &Member<'_>,
    host_settings: &[&HostSetting],
    ctx: &CheckContext<'_>,
) -> Option<Remedy> {
    let host_setting = host_settings.first()?;
    if member.program.name != "zookeeper" {
        return None;
    }

    let name = &host_setting.setting.name;
    let entry = &host_setting.setting.value;
    let wild = replace_host(entry, &host_setting.host, "0.0.0.0");
    let list = member
        .written(name)
        .filter(|list| list.contains(entry.as_str()));

    let step = match (&host_setting.setting.origin, list) {
        (Origin::Environment, Some(list)) => {
            let value = replace_list_entry(&list, entry, &wild);
            let text =
                format!("replace its own entry {entry} with {wild}, and keep the other entries");
            Step::update(
                member.service,
                text,
                vec![ServiceChange::Environment {
                    name: name.clone(),
                    value,
                }],
            )
        }
        // All servers may share one file, so leave it alone and change what the name resolves to. That needs a service with
        // one task, and without published ports, since the routing mesh does not work with dnsrr.
        _ if member.is_behind_vip(&host_setting.host)
            && !member.has_twins()
            && !member.is_published() =>
        {
            let text = format!(
                "let {} resolve to its task (endpoint_mode: dnsrr), and update the stack file too",
                host_setting.host
            );
            Step::update_by_hand(
                member.service,
                text,
                [UpdateOption::EndpointMode.with("dnsrr")],
            )
        }
        _ => step!(
            "shared/replace-own-entry",
            Target::manager(ctx.manager()),
            name,
            entry,
            wild
        ),
    };
    Some(
        remedy!(
            "shared/listen-for-peers",
            Target::AnyManager,
            service = member.service
        )
        .then([step]),
    )
}

/// Replaces a whole entry in a list that spaces separate. In any other list, it replaces the first occurrence.
fn replace_list_entry(list: &str, old: &str, new: &str) -> String {
    if !list.contains(' ') {
        return list.replacen(old, new, 1);
    }

    let entries: Vec<&str> = list
        .split(' ')
        .map(|entry| if entry == old { new } else { entry })
        .collect();
    entries.join(" ")
}

/// Makes a server of ZooKeeper the one with this number.
pub fn set_server_number(member: &Member<'_>, number: &str) -> Remedy {
    // `myid` is a file and no variable, so the variable of the official image stands in for it.
    let name = match &member.config.identity {
        Some(setting) if setting.name != "myid" => setting.name.as_str(),
        _ => "ZOO_MY_ID",
    };

    remedy!(
        "shared/set-server-number",
        Target::AnyManager,
        service = member.service,
        number
    )
    .then([Step::update(
        member.service,
        "set the number of the server's own entry; a file myid in its data overrides it",
        vec![ServiceChange::Environment {
            name: name.to_owned(),
            value: number.to_owned(),
        }],
    )])
}

/// The number of the entry in ZooKeeper's list that names the server's own hostname.
pub fn own_server_number<'m>(member: &'m Member<'_>) -> Option<&'m str> {
    let hostname = member.hostname()?;
    let host_settings = member.bound().chain(member.advertised());
    host_settings
        .filter(|(_, setting)| setting.host.eq_ignore_ascii_case(hostname))
        .find_map(|(endpoint, _)| endpoint.what.strip_prefix("server."))
}
