use std::iter;
use swarm_model::apps::app_member::{first_per_service, members};
use swarm_model::apps::host_scope::{HostScope, advertised_with, listed_with};
use swarm_model::remedies::app_naming::{own_name, own_number};
use swarm_model::{CheckContext, CheckResult, Findings};

check! {
    /// A clustered application advertises `0.0.0.0`.
    ///
    /// ## Why it matters
    /// `0.0.0.0` means every interface to the program that binds it, and itself to a program that connects to it. An
    /// application that advertises what it binds, as NiFi does with `nifi.web.http.host`, sends every peer back to itself.
    /// In a ZooKeeper ensemble only a server's own entry may be 0.0.0.0. Where the entry of another server is, mostly
    /// because `ZOO_MY_ID` is another number, that server is never found.
    ///
    /// ## How to fix it
    /// Give each task a unique hostname that is not the name of a service, and configure that name. Where the program must
    /// listen on all interfaces, use the setting that only binds.
    ///
    /// ## When it is wrong
    /// A start script that is not visible from here overrides the setting.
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
    let all = members(ctx, out);
    for (member, (first, host_setting), rest) in
        first_per_service(&all, |it| advertised_with(it, &HostScope::AnyAddress))
    {
        let host = if host_setting.host.is_empty() {
            "every interface"
        } else {
            &host_setting.host
        };
        let zookeeper = member.program.name == "zookeeper";
        let identity = member.config.identity.as_ref();
        let (title, name, what, setting) = (
            member.program.title,
            member.name(),
            &first.what,
            &host_setting.setting,
        );
        let summary = if zookeeper {
            let number = identity.map_or_else(
                || "has no server number".to_owned(),
                |id| format!("is server {}", id.value),
            );
            format!("ZooKeeper in {name} {number} and has {what} at {host} ({setting})")
        } else {
            format!(
                "{title} in {name} advertises {} as its {what} ({setting})",
                super::at(host, first.port)
            )
        };
        let host_settings: Vec<_> = iter::once(host_setting)
            .chain(rest.map(|(_, host_setting)| host_setting))
            .collect();
        let finding = out.report(
            member.subject(),
            summary,
            member.evidence(&host_setting.setting),
        );
        for setting in host_settings
            .iter()
            .skip(1)
            .map(|host_setting| &host_setting.setting)
            .chain(identity)
        {
            finding.with(member.evidence(setting));
        }
        finding.with_all(listed_with(member, &HostScope::AnyAddress));
        for line in member
            .app
            .iter()
            .flat_map(|app| &app.log)
            .filter(|line| line.contains("0.0.0.0"))
            .take(1)
        {
            finding.with(member.shown(format!("its log: {line}")));
        }
        finding.remedy(if zookeeper {
            own_number(member, first.what.trim_start_matches("server."))
        } else {
            own_name(member, &host_settings, ctx)
        });
    }
    Ok(())
}
