use std::iter;
use swarm_facts::app::{Endpoint, HostSetting};
use swarm_model::apps::app_member::{Member, app_members, first_per_service};
use swarm_model::apps::host_scope::{HostScope, advertised_with, listed_with};
use swarm_model::remedies::app_naming::use_own_hostname;
use swarm_model::{CheckContext, CheckResult, Findings, Headline};

check! {
    /// A clustered application advertises `localhost`.
    ///
    /// ## Why it matters
    /// Peers connect to the address that a member advertises. A peer that connects to `localhost` reaches itself. As a
    /// result, members do not see one another, appear under one name, replace one another, or stay alone. From outside all
    /// looks healthy, because the port answers. NiFi advertises `localhost` when `nifi.web.http.host` or
    /// `nifi.cluster.node.address` is blank.
    ///
    /// ## How to fix it
    /// Give each task a unique hostname that is not the name of a service, and configure that name.
    ///
    /// ## When it is wrong
    /// A start script that the doctor cannot see may override the setting.
    ///
    /// Source: `NiFiProperties.getNodeApiAddress`, `getClusterNodeProtocolAddress`.
    "apps/advertises-loopback": Error, "a clustered application advertises localhost";
    healthy "no clustered application advertises localhost";
    needs Services, Apps, Containers;
    shows Advertise;
    it infers;
    for each Cluster: run
}

/// Finds the endpoints that the member (one instance of the application) advertises at loopback. Finds none for a single
/// Kafka broker that serves only clients on its own host, because `localhost` is right for them.
fn find_loopback_endpoints<'m>(
    member: &'m Member<'_>,
    ctx: &CheckContext<'_>,
) -> Vec<(&'m Endpoint, &'m HostSetting)> {
    let found = advertised_with(member, &HostScope::Loopback);
    let serves_only_own_host = found
        .iter()
        .all(|(endpoint, _)| member.is_for_its_host(endpoint.port, ctx));
    if serves_only_own_host {
        Vec::new()
    } else {
        found
    }
}

fn run(ctx: &CheckContext<'_>, out: &mut Findings<'_>) -> CheckResult {
    let members = app_members(ctx, out);
    let affected = first_per_service(&members, |member| find_loopback_endpoints(member, ctx));

    for (member, (endpoint, host_setting), rest) in affected {
        let setting = &host_setting.setting;
        let address = super::host_and_port(&host_setting.host, endpoint.port);
        let why = if setting.value.is_empty() {
            format!(", because {} is blank", setting.name)
        } else {
            format!(" ({setting})")
        };
        let summary = headline!(
            "{} in {} advertises {address} as its {}{why}",
            member.program.title,
            Headline::with_ids(member.name()),
            endpoint.what
        );
        let host_settings: Vec<_> = iter::once(host_setting)
            .chain(rest.map(|(_, host_setting)| host_setting))
            .collect();

        let finding = out.report(
            member.subject(),
            summary,
            member.evidence(&host_setting.setting),
        );
        for host_setting in host_settings.iter().skip(1) {
            finding.with(member.evidence(&host_setting.setting));
        }
        let cluster_nodes_at_loopback = listed_with(member, &HostScope::Loopback);
        finding.with_all(cluster_nodes_at_loopback);
        finding.remedy(use_own_hostname(member, &host_settings, ctx));
    }
    Ok(())
}
