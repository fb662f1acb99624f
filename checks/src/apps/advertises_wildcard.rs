use std::iter;
use swarm_facts::app::{Endpoint, HostSetting};
use swarm_model::apps::app_member::{Member, app_members, first_per_service};
use swarm_model::apps::host_scope::{HostScope, advertised_with, listed_with};
use swarm_model::remedies::app_naming::{set_server_number, use_own_hostname};
use swarm_model::{CheckContext, CheckResult, Findings};

check! {
    /// A clustered application advertises `0.0.0.0`.
    ///
    /// ## Why it matters
    /// Binding `0.0.0.0` means listening on every interface, but a program that connects to `0.0.0.0` reaches itself. An
    /// application that advertises what it binds, as NiFi does with `nifi.web.http.host`, sends every peer back to itself.
    /// In a ZooKeeper ensemble, only a server's own entry may be 0.0.0.0. If another server's entry is 0.0.0.0, usually
    /// because `ZOO_MY_ID` has the wrong number, that server is never found.
    ///
    /// ## How to fix it
    /// Give each task a unique hostname that is not the name of a service, and configure that name. If the program must
    /// listen on all interfaces, use the setting that only binds.
    ///
    /// ## When it is wrong
    /// A start script that the doctor cannot see may override the setting.
    ///
    /// Source: `NiFiProperties.getNodeApiAddress`; 31z4/zookeeper-docker#115.
    "apps/advertises-wildcard": Error, "a clustered application advertises 0.0.0.0";
    healthy "no clustered application advertises 0.0.0.0";
    needs Services, Apps, Info;
    shows Advertise;
    it infers;
    for each Cluster: run
}

fn run(ctx: &CheckContext<'_>, out: &mut Findings<'_>) -> CheckResult {
    let members = app_members(ctx, out);
    let affected = first_per_service(&members, |member| {
        advertised_with(member, &HostScope::AnyAddress)
    });

    for (member, (endpoint, first), rest) in affected {
        let summary = summarize(member, endpoint, first);
        let host_settings: Vec<_> = iter::once(first)
            .chain(rest.map(|(_, host_setting)| host_setting))
            .collect();

        let finding = out.report(member.subject(), summary, member.evidence(&first.setting));
        for host_setting in &host_settings[1..] {
            finding.with(member.evidence(&host_setting.setting));
        }
        if let Some(identity) = &member.config.identity {
            finding.with(member.evidence(identity));
        }
        let cluster_nodes_at_wildcard = listed_with(member, &HostScope::AnyAddress);
        finding.with_all(cluster_nodes_at_wildcard);
        if let Some(app) = member.app
            && let Some(line) = app.log.iter().find(|line| line.contains("0.0.0.0"))
        {
            finding.with(member.shown(format!("its log: {line}")));
        }

        finding.remedy(if is_zookeeper(member) {
            // The endpoint is an entry such as `server.2`. Only a server's own entry may be 0.0.0.0, so 2 should be its number.
            let server_number = endpoint.what.trim_start_matches("server.");
            set_server_number(member, server_number)
        } else {
            use_own_hostname(member, &host_settings, ctx)
        });
    }
    Ok(())
}

fn summarize(member: &Member<'_>, endpoint: &Endpoint, host_setting: &HostSetting) -> String {
    let name = member.name();
    let purpose = &endpoint.what;
    let setting = &host_setting.setting;
    let host = if host_setting.host.is_empty() {
        "every interface"
    } else {
        &host_setting.host
    };

    if is_zookeeper(member) {
        let number = match &member.config.identity {
            Some(id) => format!("is server {}", id.value),
            None => "has no server number".to_owned(),
        };
        return format!("ZooKeeper in {name} {number} and has {purpose} at {host} ({setting})");
    }

    let title = member.program.title;
    let address = super::host_and_port(host, endpoint.port);
    format!("{title} in {name} advertises {address} as its {purpose} ({setting})")
}

fn is_zookeeper(member: &Member<'_>) -> bool {
    member.program.name == "zookeeper"
}
